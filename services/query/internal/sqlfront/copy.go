package sqlfront

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// Copy is COPY … FROM STDIN and COPY … TO STDOUT. The door that the client came by moves the rows.
type Copy struct {
	Source
	// From: the rows come from the client.
	From bool
	// Table and Columns are what is read or written; Columns is nil when none are listed.
	Table   ast.Name
	Columns []string
	// Query is the text of COPY (query) TO; empty for a table.
	Query string
	// Options are those of the format, e.g. format, delimiter, null, header.
	Options map[string]string
}

// Command is the statement's name.
func (*Copy) Command() string { return "COPY" }

func (r *reader) copy() (Statement, error) {
	src, tokens := r.source(), r.tokens[r.pos:]
	tree, err := r.parseResolved("", tokens)
	if err != nil {
		return nil, err
	}
	n := tree.Stmt.GetCopyStmt()
	if n.GetFilename() != "" || n.GetIsProgram() { // of the server's machine
		return nil, r.fail(dberr.InvalidSQL, 0, "COPY is not allowed")
	}
	if n.GetWhereClause() != nil {
		return nil, r.fail(dberr.Unsupported, 0, "COPY … WHERE is not supported")
	}
	s := &Copy{Source: src, From: n.GetIsFrom(), Options: map[string]string{}}
	for _, o := range n.GetOptions() {
		if err := s.option(r, o.GetDefElem()); err != nil {
			return nil, err
		}
	}
	if n.GetQuery() != nil {
		s.Query = r.between(tokens[1:])
		return s, nil
	}
	if s.Table, err = tableName(tree, n.GetRelation()); err != nil {
		return nil, err
	}
	for _, c := range n.GetAttlist() {
		s.Columns = append(s.Columns, c.GetString_().GetSval())
	}
	return s, nil
}

func (s *Copy) option(r *reader, o *pg.DefElem) error {
	name := strings.ToLower(o.GetDefname())
	switch name {
	case "format", "delimiter", "null", "header", "quote", "escape", "encoding":
	default:
		return r.fail(dberr.Unsupported, 0, "COPY with the option %s is not supported", strings.ToUpper(name))
	}
	value := "true"
	switch v := o.GetArg().GetNode().(type) {
	case *pg.Node_String_:
		value = v.String_.GetSval()
	case *pg.Node_Boolean:
		if !v.Boolean.GetBoolval() {
			value = "false"
		}
	case *pg.Node_Integer:
		if v.Integer.GetIval() == 0 {
			value = "false"
		}
	}
	s.Options[name] = value
	return nil
}

// between is the text inside the parentheses that tokens begin with.
func (r *reader) between(tokens []token) string {
	depth := 0
	for _, t := range tokens {
		switch r.raw(t) {
		case "(":
			depth++
		case ")":
			if depth--; depth == 0 {
				return r.request[tokens[0].end:t.start]
			}
		}
	}
	return ""
}
