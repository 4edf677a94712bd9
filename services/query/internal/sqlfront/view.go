package sqlfront

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// CreateView is CREATE [OR REPLACE] VIEW [IF NOT EXISTS] name [(column, …)] AS SELECT ….
type CreateView struct {
	Source
	View ast.Name
	// Written is the view's own name as it was written.
	Written                string
	OrReplace, IfNotExists bool
	// Columns are the names that the first results get.
	Columns []string
	Query   *Select
	// Stored is the query as it was parsed, for the catalog: Query's own tree has comparisons written out.
	Stored *ast.Tree `json:"-"`
}

// AlterView is ALTER VIEW name RENAME [COLUMN column] TO name.
type AlterView struct {
	Source
	View     ast.Name
	IfExists bool
	// Column is empty where the view itself gets another name.
	Column, To string
}

// DropView is DROP VIEW [IF EXISTS] name, … [CASCADE].
type DropView struct {
	Source
	Views             []ast.Name
	IfExists, Cascade bool
}

// Command names CREATE OR REPLACE VIEW so, too, as PostgreSQL does.
func (*CreateView) Command() string { return "CREATE VIEW" }

// Command names the statement.
func (*AlterView) Command() string { return "ALTER VIEW" }

// Command names the statement.
func (*DropView) Command() string { return "DROP VIEW" }

// viewKinds are the words between CREATE and VIEW that are not supported, and what does the same.
var viewKinds = map[string]string{
	"materialized": "materialized views are not supported: a view runs its query on every read, and a live query keeps a result up to date",
	"temp":         "temporary views are not supported: use a WITH query",
	"temporary":    "temporary views are not supported: use a WITH query",
	"recursive":    "CREATE RECURSIVE VIEW is not supported: write CREATE VIEW … AS WITH RECURSIVE …",
}

func (d *translator) createView() (Statement, error) {
	s := &CreateView{Source: d.source()}
	for !d.accept("view") {
		d.pos++
	}
	if s.IfNotExists = d.ifNotExists(); s.IfNotExists {
		d.hide(d.pos-3, d.pos)
	}
	at := d.pos - 1
	if _, err := d.name("the name of a view"); err != nil {
		return nil, err
	}
	for !d.done() && !d.accept("as") {
		d.pos = max(d.pos+1, d.afterParentheses(d.pos))
	}
	if !d.done() { // the query is parsed by itself
		d.hide(d.pos, len(d.tokens))
		d.spelled[d.pos] = "SELECT"
	}
	stmt, err := d.parse("", 0, len(d.tokens))
	if err != nil {
		return nil, err
	}
	n := stmt.GetViewStmt()
	if s.OrReplace = n.GetReplace(); s.OrReplace && s.IfNotExists {
		return nil, d.failAt(at, dberr.InvalidSQL, "OR REPLACE and IF NOT EXISTS exclude each other")
	}
	if s.View, s.Written, err = d.newRelation("view", n.GetView()); err != nil {
		return nil, err
	}
	if s.Columns, err = d.viewColumns(n.GetAliases(), at); err != nil {
		return nil, err
	}
	for _, o := range n.GetOptions() {
		if err := d.checkViewOption(o.GetDefElem()); err != nil {
			return nil, err
		}
	}
	return s, d.viewQuery(s)
}

func (d *translator) viewColumns(list []*pg.Node, from int) (names []string, err error) {
	seen := map[string]bool{}
	for _, column := range stringsOf(list) {
		name, err := d.declared("column", column, from, checkColumnName)
		if err != nil {
			return nil, err
		}
		if seen[catalog.FoldName(name)] {
			return nil, d.failAt(d.tokenOf(column, from), dberr.InvalidSQL, "column \"%s\" specified more than once", name)
		}
		seen[catalog.FoldName(name)] = true
		names = append(names, name)
	}
	return names, nil
}

var trueWords, falseWords = set("true on yes 1"), set("false off no 0")

// checkViewOption accepts only the values that hold for all views.
func (d *translator) checkViewOption(o *pg.DefElem) error {
	at, value := d.tokenAt(o.GetLocation()), strings.ToLower(d.optionValue(o))
	switch name, on := d.folded(o.GetDefname()), o.GetArg() == nil || trueWords[value]; {
	case name != "security_invoker" && name != "security_barrier":
		return d.failAt(at, dberr.Unsupported, "the option %s of views is not supported", name)
	case !on && !falseWords[value]:
		return d.failAt(at, dberr.InvalidSQL, "option %s takes true or false", name)
	case name == "security_invoker" && !on:
		return d.failAt(at, dberr.Unsupported, "security_invoker = false is not supported: a view always runs with the privileges of its reader")
	case name == "security_barrier" && on:
		return d.failAt(at, dberr.Unsupported, "security_barrier is not supported: a view hides no rows from readers of its tables; policies do")
	}
	return nil
}

// viewQuery reads what stands behind AS.
func (r *reader) viewQuery(s *CreateView) error {
	tokens := r.tokens[r.pos:]
	if n := len(tokens); n > 2 && r.word(n-2) == "check" && r.word(n-1) == "option" {
		return r.fail(dberr.Unsupported, n-2, "WITH CHECK OPTION is supported only on automatically updatable views, and there are none: write to the view's table")
	}
	if s.Params() > 0 {
		at := slices.IndexFunc(tokens, func(t token) bool { return t.kind == tokParam })
		return r.fail(dberr.InvalidSQL, max(at, 0), "there is no parameter %s: a view cannot have parameters, so write the value as a literal", r.raw(r.at(max(at, 0))))
	}
	tree, err := r.parseResolved("", tokens)
	if err != nil {
		return err
	}
	if tree.Stmt.GetSelectStmt() == nil {
		return r.fail(dberr.InvalidSQL, 0, "a view is a SELECT")
	}
	s.Stored = tree.With(ast.Clone(tree.Stmt))
	query, err := fromTree(Source{text: r.request[tokens[0].start:tokens[len(tokens)-1].end], offset: tokens[0].start,
		resolution: r.resolution}, tree)
	if err != nil {
		return err
	}
	var ok bool
	if s.Query, ok = query.(*Select); !ok {
		return r.fail(dberr.Unsupported, 0, "views must not contain data-modifying statements in WITH")
	}
	s.Query.Declared = true
	ast.Walk(s.Stored.Stmt, func(m proto.Message) bool {
		if q, ok := m.(*pg.SelectStmt); ok {
			q.LockingClause = nil // see checkInner
		}
		return true
	})
	return nil
}

// ParseView reads the query of a view as the catalog keeps it.
func ParseView(text string) (*ast.Tree, error) {
	statements, err := Parse(text, Limits{})
	if err != nil {
		return nil, err
	}
	query, ok := statements[0].(*Select)
	if !ok || len(statements) != 1 {
		return nil, dberr.New(dberr.Corrupt, "the query of a view is no SELECT")
	}
	return query.Tree, nil
}
