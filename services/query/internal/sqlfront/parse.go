// Package sqlfront turns SQL text into statements. Parse is given a request. Its text is cut into tokens, and limits on
// size, depth and count are checked on these first (lexer.go), because no parser may be handed text that could exhaust
// its stack. The first words of a statement then decide who reads it:
//
//	SELECT, INSERT, UPDATE, DELETE, TRUNCATE, COPY   PostgreSQL's parser (query.go, package ast)
//	DDL that PostgreSQL has                          PostgreSQL's parser, after KalamDB's own clauses are taken out
//	                                                 (translate.go, respell.go; clauses.go lists what is implemented)
//	topics, storages, accounts, jobs, backups        a small recursive-descent reader over the tokens (reader.go)
//
// Only the schemas of a database are looked up here (names.go): privileges, tables and types are the business of access, ddl, dml and the planner.
//
// It is one package because all statements share the tokens and the steps of one reader: apart, they would need each
// of its thirty steps exported.
package sqlfront

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// Parse reads a request: one statement or several, separated by semicolons. Errors are InvalidSQL
// with the line and column of the request, LimitExceeded, or Unsupported for what the grammar knows
// and this version refuses.
func Parse(text string, limits Limits) ([]Statement, error) { return ParseIn(text, limits, nil) }

// ParseIn is Parse for a request in a database, whose names are resolved by names.
func ParseIn(text string, limits Limits, names Names) ([]Statement, error) {
	limits = limits.withDefaults()
	if err := limits.checkText(text); err != nil {
		return nil, err
	}
	tokens, err := lex(text)
	if err != nil {
		return nil, err
	}
	pieces := split(text, tokens)
	if len(pieces) == 0 {
		return nil, dberr.New(dberr.InvalidSQL, "the SQL text contains no statement").With(dberr.FieldStatements, "0").At(1, 1)
	}
	if len(pieces) > limits.Statements {
		return nil, dberr.New(dberr.LimitExceeded, "the request has %d statements, the limit is %d", len(pieces), limits.Statements)
	}
	out := make([]Statement, 0, len(pieces))
	for _, piece := range pieces {
		if err := limits.checkDepth(text, piece); err != nil {
			return nil, err
		}
		s, err := readStatement(text, piece, names)
		if err != nil {
			return nil, err
		}
		out = append(out, s)
	}
	return out, nil
}

// split cuts the tokens at semicolons and leaves out empty statements.
func split(text string, tokens []token) [][]token {
	var out [][]token
	start := 0
	for i, t := range tokens {
		if t.kind != tokEnd && (t.kind != tokPunct || text[t.start] != ';') {
			continue
		}
		if i > start {
			out = append(out, tokens[start:i:i])
		}
		start = i + 1
	}
	return out
}

// parseTree parses one statement with PostgreSQL's parser. The tokens are those of
// request[from:to]; prefix is put before it.
func parseTree(request, prefix string, tokens []token) (*ast.Tree, error) {
	from, to := tokens[0].start, tokens[len(tokens)-1].end
	long := &ast.LongNames{}
	text, err := rewrite(request, from, to, tokens, long)
	if err != nil {
		return nil, err
	}
	quoted := slices.ContainsFunc(tokens, func(t token) bool { return t.kind == tokQuoted })
	return ast.Parse(request, prefix+text, from-len(prefix), long, quoted)
}

// parseResolved is parseTree for tokens of the reader's statement.
func (r *reader) parseResolved(prefix string, tokens []token) (*ast.Tree, error) {
	tree, err := parseTree(r.request, prefix, tokens)
	if err == nil {
		_, err = r.resolveTree(tree)
	}
	return tree, err
}

// callableKeywords may be written with empty parentheses here, which PostgreSQL does not allow.
var callableKeywords = map[string]bool{"current_user": true, "current_role": true, "current_timestamp": true,
	"current_date": true, "current_time": true, "localtimestamp": true, "session_user": true}

// rewrite turns our dialect into PostgreSQL's without moving a byte, so that positions stay right: backquotes become
// double quotes, CURRENT_USER() loses its parentheses, trailing commas become spaces, and long names are put aside.
func rewrite(request string, from, to int, tokens []token, long *ast.LongNames) (string, error) {
	out := []byte(request[from:to])
	is := func(i int, s string) bool {
		return i < len(tokens) && strings.EqualFold(request[tokens[i].start:tokens[i].end], s)
	}
	for i, t := range tokens {
		switch t.kind {
		case tokQuoted:
			if request[t.start] == '`' && strings.ContainsAny(request[t.start+1:t.end-1], "`\"") {
				return "", syntaxError(request, t.start, "an identifier in backquotes must not contain a quote")
			}
			out[t.start-from], out[t.end-1-from] = '"', '"'
			long.PutAside(request, out[t.start-from:t.end-from], unquoteName(request[t.start:t.end]))
		case tokWord:
			long.PutAside(request, out[t.start-from:t.end-from], catalog.FoldName(request[t.start:t.end]))
			if callableKeywords[strings.ToLower(request[t.start:t.end])] && is(i+1, "(") && is(i+2, ")") {
				out[tokens[i+1].start-from], out[tokens[i+2].start-from] = ' ', ' '
			}
		case tokPunct:
			if is(i, ",") && (i+1 == len(tokens) || is(i+1, ")") || is(i+1, "from")) {
				out[t.start-from] = ' '
			}
		}
	}
	return string(out), nil
}

// later are statements of the language that this version answers with Unsupported, by their first
// words; the longest match names the feature.
var later = [][]string{
	{"merge"},
}

// forbidden are statements of PostgreSQL and of the query engine that this server never runs.
var forbidden = set(`analyze analyse attach call checkpoint close cluster comment deallocate declare detach discard do
	export fetch force grant import install listen load lock move notify pragma prepare reassign refresh reindex
	reset revoke security set show table unlisten vacuum execute create drop alter kill`)

func (r *reader) statement() (Statement, error) {
	first := r.word(0)
	switch first {
	case "select", "with", "values", "insert", "update", "delete", "truncate":
		return r.query()
	case "create", "drop", "alter":
		return r.definition()
	case "use":
		return r.use()
	case "set":
		if r.word(1) == "namespace" {
			return r.use()
		}
	case "show":
		return r.show()
	case "describe", "desc":
		return r.describe()
	case "execute":
		if r.word(1) == "as" {
			return r.executeAs()
		}
	case "subscribe":
		return r.subscribe()
	case "kill":
		return r.kill()
	case "flush":
		r.pos++
		return r.flush(false)
	case "storage":
		return r.storage()
	case "backup", "restore":
		return r.backupOrRestore()
	case "cluster":
		return r.cluster()
	case "erase":
		if r.accept("erase", "user") {
			return r.eraseUser()
		}
	case "export":
		src := r.source()
		if r.accept("export", "user", "data") {
			return r.end(&Export{Source: src})
		}
	case "clear", "consume", "ack", "reset", "grant", "revoke":
		return r.topic()
	case "explain":
		return r.explain()
	case "copy":
		return r.copy()
	case "begin", "start", "commit", "end", "rollback", "abort", "savepoint", "release":
		return r.transaction()
	case "":
		if t := r.at(0); t.kind == tokPunct && r.raw(t) == "(" {
			return r.query()
		}
	}
	return r.other()
}

// kindModifiers may stand between the verb of a DDL statement and the kind of its object.
var kindModifiers = set(`or replace unique temp temporary global local unlogged materialized recursive`)

// objectKind is the word that says what CREATE, ALTER or DROP is about.
func (r *reader) objectKind() string {
	if tableKinds[r.wordAt(1)] != 0 && r.wordAt(2) == "table" && r.wordAt(0) != "alter" {
		return "table"
	}
	i := 1
	for kindModifiers[r.wordAt(i)] {
		i++
	}
	return r.wordAt(i)
}

// definition reads CREATE, ALTER and DROP.
func (r *reader) definition() (Statement, error) {
	kind := r.objectKind()
	for i := 1; kind == "view" && r.word(i) != "view"; i++ {
		if why := viewKinds[r.word(i)]; why != "" {
			return nil, r.fail(dberr.Unsupported, i, "%s", why)
		}
	}
	if read := postgresDDL[r.word(0)+" "+kind]; read != nil {
		s, err := read(newTranslator(r))
		if err != nil {
			return nil, err
		}
		return s, nil
	}
	switch r.word(0) + " " + r.word(1) {
	case "create topic":
		return r.createTopic()
	case "alter topic":
		return r.alterTopic()
	case "drop topic":
		return r.dropTopic()
	case "create user":
		return r.createUser()
	case "drop user":
		return r.dropUser()
	case "create storage":
		return r.createStorage()
	case "drop storage":
		return r.dropStorage()
	}
	switch {
	case r.accept("alter", "user"), r.accept("alter", "role"):
		return r.alterUser()
	case r.accept("alter", "namespace"):
		return r.alterNamespace()
	case r.accept("alter", "storage"):
		return r.alterStorage()
	}
	return r.other()
}

// postgresDDL has the statements that PostgreSQL's parser reads. Each function first respells KalamDB's own clauses.
var postgresDDL = map[string]func(*translator) (Statement, error){
	"create table":     (*translator).createTable,
	"alter table":      (*translator).alterTable,
	"drop table":       func(d *translator) (Statement, error) { d.tableKind(); return d.translate() },
	"create index":     (*translator).createIndex,
	"alter index":      (*translator).translate,
	"drop index":       (*translator).translate,
	"create view":      (*translator).createView,
	"alter view":       (*translator).translate,
	"drop view":        (*translator).translate,
	"create policy":    (*translator).policy,
	"alter policy":     (*translator).policy,
	"drop policy":      (*translator).translate,
	"create schema":    (*translator).createNamespace,
	"drop schema":      (*translator).translate,
	"create namespace": (*translator).createNamespace,
	"drop namespace":   func(d *translator) (Statement, error) { d.spellAsSchema(); return d.translate() },
	"create type":      (*translator).translate,
	"alter type":       (*translator).translate,
	"drop type":        (*translator).translate,
	"create database":  (*translator).translate,
	"drop database":    (*translator).translate,
}

// storage reads STORAGE FLUSH, COMPACT and CHECK.
func (r *reader) storage() (Statement, error) {
	switch {
	case r.accept("storage", "flush"):
		return r.flush(true)
	case r.accept("storage", "compact"):
		return r.compact()
	case r.accept("storage", "check"):
		return r.checkStorage()
	}
	return r.other()
}

func (r *reader) backupOrRestore() (Statement, error) {
	src := r.source()
	switch {
	case r.accept("backup", "database"):
		return r.backup(src)
	case r.accept("restore", "database"):
		return r.restore(src)
	case r.accept("restore", "user"):
		return r.restoreUserRows(src)
	}
	return r.other()
}

// insteadOf says what to use for kinds of objects that are not there.
var insteadOf = map[string]string{"sequence": "BIGSERIAL columns and DEFAULT SNOWFLAKE_ID() number rows automatically"}

// other reads what only has a name here.
func (r *reader) other() (Statement, error) {
	for _, words := range later {
		if r.accept(words...) {
			return &Later{Source: r.source(), Feature: strings.ToUpper(strings.Join(words, " "))}, nil
		}
	}
	first := r.word(0)
	if !forbidden[first] {
		return nil, r.unexpected("a statement")
	}
	if instead := insteadOf[r.word(1)]; instead != "" && (first == "create" || first == "alter") {
		return nil, r.fail(dberr.Unsupported, 0, "%s %s is not supported: %s", strings.ToUpper(first), strings.ToUpper(r.word(1)), instead)
	}
	if second := r.word(1); second != "" && (first == "create" || first == "drop" || first == "alter" || first == "show") {
		return nil, r.fail(dberr.InvalidSQL, 0, "%s %s is not allowed", strings.ToUpper(first), strings.ToUpper(second))
	}
	return nil, r.fail(dberr.InvalidSQL, 0, "%s is not allowed", strings.ToUpper(first))
}

// transaction reads BEGIN, COMMIT and ROLLBACK in their spellings.
func (r *reader) transaction() (Statement, error) {
	src := r.source()
	var s Statement
	switch {
	case r.accept("begin"):
		if !r.accept("transaction") {
			r.accept("work")
		}
		return r.modes(&Begin{Source: src})
	case r.accept("start"):
		if err := r.expect("transaction"); err != nil {
			return nil, err
		}
		return r.modes(&Begin{Source: src})
	case r.accept("savepoint"):
		return r.savepoint(src, SavepointSet)
	case r.accept("release"):
		r.accept("savepoint")
		return r.savepoint(src, SavepointRelease)
	case r.accept("commit"), r.accept("end"):
		s = &Commit{Source: src}
	case r.accept("rollback"), r.accept("abort"):
		s = &Rollback{Source: src}
	}
	if !r.accept("transaction") {
		r.accept("work")
	}
	if _, back := s.(*Rollback); back && r.accept("to") {
		r.accept("savepoint")
		return r.savepoint(src, SavepointBack)
	}
	if r.accept("and") {
		if r.word(0) == "chain" {
			return nil, r.fail(dberr.Unsupported, 0, "AND CHAIN is not supported: send BEGIN")
		}
		if err := r.expect("no"); err != nil {
			return nil, err
		}
		if err := r.expect("chain"); err != nil {
			return nil, err
		}
	}
	return r.end(s)
}

func (r *reader) savepoint(src Source, action string) (Statement, error) {
	name, err := r.written("the name of a savepoint")
	if err != nil {
		return nil, err
	}
	return r.end(&Savepoint{Source: src, Name: name, Action: action})
}

// modes reads what stands behind BEGIN: ISOLATION LEVEL …, READ ONLY, DEFERRABLE.
func (r *reader) modes(s *Begin) (Statement, error) {
	for {
		var err error
		switch {
		case r.accept("read"):
			if s.ReadOnly = r.accept("only"); !s.ReadOnly {
				err = r.expect("write")
			}
		case r.accept("isolation"):
			if err = r.expect("level"); err == nil && !r.accept("serializable") {
				if r.accept("repeatable") {
					err = r.expect("read")
				} else if err = r.expect("read"); err == nil && !r.accept("committed") {
					err = r.expect("uncommitted")
				}
			}
		case r.accept("deferrable"):
		case r.accept("not"):
			err = r.expect("deferrable")
		default:
			return r.end(s)
		}
		if err != nil {
			return nil, err
		}
		r.acceptPunct(",")
	}
}
