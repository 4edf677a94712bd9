package migrations

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/script"
)

// kind is what a statement is about.
type kind int

const (
	// definitions are types, tables, indexes, policies and topics: several of them are made in one transaction.
	definition kind = iota
	// namespaces are made and chosen by the commands themselves.
	namespace
	rows
	transaction
	// other statements are those about accounts, storages and the cluster.
	other
)

// statement is one of a file.
type statement struct {
	script.SQL
	kind
	file string
}

func (s statement) at(line int) string { return fmt.Sprintf("%s:%d", s.file, line) }

// statementsOf cuts the text of a file.
func statementsOf(tokens []script.Token, file string) (all []statement) {
	for _, sql := range script.Statements(tokens) {
		all = append(all, statement{SQL: sql, kind: kindOf(sql), file: file})
	}
	return all
}

func kindOf(s script.SQL) kind {
	words := s.Words(1)
	switch {
	case s.Begins("create|alter|drop", "namespace|schema"), s.Begins("use"):
		return namespace
	case s.Begins("create|alter|drop", "table|index|policy|topic|view|type"), s.Begins("create", "or", "replace", "view"), s.Begins("create|drop", "user|shared|stream", "table"), s.Begins("create", "unique"),
		s.Begins("grant|revoke", "consume"):
		return definition
	case words[0].Is("insert", "update", "delete", "truncate", "with", "select", "execute"):
		return rows
	case words[0].Is("begin", "start", "commit", "end", "rollback", "abort", "savepoint", "release"):
		return transaction
	}
	return other
}

// markers begin the two parts of a migration.
var markers = regexp.MustCompile(`(?i)^--\s*(UP|DOWN)\s*$`)

// parts cuts a migration at its markers. Without -- UP everything up to -- DOWN is to be applied.
func parts(tokens []script.Token) (up, down []script.Token) {
	into := &up
	for _, t := range tokens {
		if m := markers.FindStringSubmatch(strings.TrimSpace(t.Text)); t.Kind == script.Comment && m != nil {
			if strings.EqualFold(m[1], "down") {
				into = &down
			} else {
				up, into = nil, &up
			}
			continue
		}
		*into = append(*into, t)
	}
	return up, down
}

// read reads a file of SQL. The text of one that does not exist is empty.
func read(path string) ([]script.Token, error) {
	raw, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return script.Tokens(strings.ReplaceAll(strings.TrimPrefix(string(raw), "\ufeff"), "\r\n", "\n")), err
}
