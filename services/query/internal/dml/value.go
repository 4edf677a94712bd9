package dml

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/bindlimit"
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/expression"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// Params checks and converts bind parameters.
func Params(in []*queryv1.Param) ([]datum.Datum, error) {
	if len(in) > bindlimit.ParamsMax {
		return nil, dberr.New(dberr.LimitExceeded, "%d parameters are given, at most %d are allowed", len(in), bindlimit.ParamsMax)
	}
	if len(in) == 0 {
		return nil, nil
	}
	out := make([]datum.Datum, len(in))
	for i, p := range in {
		if n := max(len(p.GetText()), len(p.GetBinary())); n > bindlimit.ParamBytesMax {
			return nil, dberr.New(dberr.LimitExceeded, "parameter $%d has %d bytes, at most %d are allowed", i+1, n, bindlimit.ParamBytesMax)
		}
		if out[i] = paramDatum(p); p.GetForm() == queryv1.ParamForm_PARAM_FORM_INTERVAL {
			var err error
			if out[i], err = datum.ParseInterval(p.GetText()); err != nil {
				return nil, dberr.New(dberr.CodeOf(err), "parameter $%d: %w", i+1, err)
			}
		}
	}
	return out, nil
}

func paramDatum(p *queryv1.Param) datum.Datum {
	switch v := p.GetValue().(type) {
	case *queryv1.Param_Boolean:
		return datum.Bool(v.Boolean)
	case *queryv1.Param_Integer:
		return datum.Int(v.Integer)
	case *queryv1.Param_Float:
		return datum.Float(v.Float)
	case *queryv1.Param_Text:
		return datum.Text(v.Text)
	case *queryv1.Param_Binary:
		return datum.Bytes(v.Binary)
	}
	return datum.Null
}

// put converts a value to its column's type and sets it. Row counts from 1.
func (b *batch) put(position int, v datum.Datum, row int) error {
	c := &b.table.Columns[position]
	if !takesAny(c, v.Kind()) {
		var err error
		if v, err = datum.Assign(v, c); err != nil {
			return assignError(err, c, row)
		}
	}
	b.row.Put(position, v)
	return nil
}

// takesAny reports whether a column takes every value of a kind as it is.
func takesAny(c *catalog.Column, k datum.Kind) bool {
	return k == datum.KindOf(c.Type) && plain(c.Type) && c.Modifier == (catalog.Modifier{})
}

// plain reports whether every value of the type's kind is a value of the type, so that nothing needs
// to be checked.
func plain(t catalog.Type) bool {
	switch t.Kind {
	case catalog.Boolean, catalog.BigInt, catalog.Double, catalog.Text, catalog.Bytes, catalog.Timestamp,
		catalog.DateTime, catalog.Date, catalog.Time, catalog.UUID:
		return true
	}
	return false
}

func assignError(err error, c *catalog.Column, row int) error {
	return dberr.New(dberr.CodeOf(err), "column '%s' (%s), row %d: %w", c.Name, c.TypeText(), row, err)
}

// writable finds a column by name for a list of columns to write. System columns and the hidden key
// belong to the server.
func writable(t *catalog.Table, name string) (int, error) {
	if c, ok := t.Column(name); ok {
		for i := range t.Columns {
			if &t.Columns[i] == c {
				return i, nil
			}
		}
	}
	if _, ok := catalog.SystemColumn(name); ok || name == catalog.HiddenKeyColumn {
		return 0, dberr.New(dberr.InvalidOperation, "column '%s' is set by the server and cannot be written", name)
	}
	return 0, dberr.New(dberr.ColumnNotFound, "column \"%s\" of relation \"%s\" does not exist", name, t.QualifiedName())
}

// writableAll finds a list of columns, each named once. No list means all columns, in order.
func writableAll(t *catalog.Table, names []string) ([]int, error) {
	if len(names) == 0 {
		positions := make([]int, 0, len(t.Columns))
		for i := range t.Columns {
			if !t.Columns[i].Hidden {
				positions = append(positions, i)
			}
		}
		return positions, nil
	}
	positions := make([]int, len(names))
	seen := make(map[int]bool, len(names))
	for i, name := range names {
		p, err := writable(t, name)
		if err != nil {
			return nil, err
		}
		if seen[p] {
			return nil, dberr.New(dberr.InvalidSQL, "column \"%s\" is named more than once", name)
		}
		positions[i], seen[p] = p, true
	}
	return positions, nil
}

// toExpr translates an expression over t's columns; a nil t allows none. Unsupported means that the
// query engine may know it.
func toExpr(node *ast.Node, tree *ast.Tree, t *catalog.Table, alias string, env *plan.Env) (*exprv1.Expr, error) {
	return expression.ToPredicate(node, expression.Scope{Table: t, Alias: alias, Params: env.Params, Tree: tree})
}

// compile makes an expression ready to run.
func compile(node *ast.Node, tree *ast.Tree, t *catalog.Table, alias string, env *plan.Env) (*predicate.Program, error) {
	e, err := toExpr(node, tree, t, alias, env)
	if err != nil {
		return nil, err
	}
	return predicate.Compile(e, t)
}

// callName is the folded name of a function called without arguments, or "".
func callName(n *ast.Node) string {
	call := n.GetFuncCall()
	if call == nil || len(call.GetArgs()) > 0 || len(call.GetFuncname()) != 1 {
		return ""
	}
	return strings.ToLower(call.GetFuncname()[0].GetString_().GetSval())
}

// chooseQuery is SELECT _seq, value… FROM table AS alias, from… WHERE …, behind the statement's WITH. It numbers the values.
func chooseQuery(c *change, sets []assignment) *sqlfront.Select {
	targets := []*pg.Node{resultTarget(c.column(catalog.SeqColumn))}
	for i := range sets {
		if sets[i].kind == cellExpr {
			sets[i].computed = len(targets) - 1
			targets = append(targets, resultTarget(sets[i].node))
		}
	}
	return c.query(targets, c.where)
}

// nameOf is a table's name as the parser would read it.
func nameOf(t *catalog.Table) ast.Name {
	return ast.Name{Namespace: catalog.FoldName(t.Namespace), Name: catalog.FoldName(t.Name)}
}

// column names a column of the row to change; other tables may have one of that name, too.
func (c *change) column(name string) *pg.Node {
	table := c.alias
	if table == "" {
		table = c.name.Name
	}
	return pg.MakeColumnRefNode([]*pg.Node{pg.MakeStrNode(table), pg.MakeStrNode(name)}, -1)
}

// query selects from what the statement's expressions can name.
func (c *change) query(targets []*pg.Node, where *pg.Node) *sqlfront.Select {
	ref := &pg.RangeVar{Schemaname: c.name.Namespace, Relname: c.name.Name, Inh: true, Relpersistence: "p"}
	if c.alias != "" {
		ref.Alias = &pg.Alias{Aliasname: c.alias}
	}
	stmt := &pg.SelectStmt{TargetList: targets, FromClause: append([]*pg.Node{{Node: &pg.Node_RangeVar{RangeVar: ref}}}, c.from...),
		WhereClause: where, WithClause: c.with, LimitOption: pg.LimitOption_LIMIT_OPTION_DEFAULT, Op: pg.SetOperation_SETOP_NONE}
	return &sqlfront.Select{Tree: c.tree.With(&pg.Node{Node: &pg.Node_SelectStmt{SelectStmt: stmt}})}
}

func resultTarget(value *pg.Node) *pg.Node {
	return &pg.Node{Node: &pg.Node_ResTarget{ResTarget: &pg.ResTarget{Val: value}}}
}

// valuesQuery is an INSERT's VALUES as a query of its own. A text beside expressions in the same column gets the column's type, which it has in an INSERT
// and not in a query.
func (p *PreparedInsert) valuesQuery(s *sqlfront.Insert) *sqlfront.Select {
	query := ast.Clone(s.Tree.Stmt.GetInsertStmt().GetSelectStmt())
	rows := query.GetSelectStmt().GetValuesLists()
	for i, position := range p.positions {
		to := textTypes[p.table.Columns[position].Type.Kind]
		item := func(row *pg.Node) **pg.Node { return &row.GetList().Items[i] }
		if to == "" || !slices.ContainsFunc(rows, func(row *pg.Node) bool { return (*item(row)).GetAConst() == nil }) {
			continue
		}
		for _, row := range rows {
			n := item(row)
			if _, text := ast.TextOf(*n); text {
				*n = ast.Cast(*n, to)
			}
		}
	}
	return &sqlfront.Select{Tree: s.Tree.With(query)}
}

// textTypes are the types of columns whose values a text in VALUES may stand for.
var textTypes = map[catalog.TypeKind]string{catalog.Boolean: "bool", catalog.SmallInt: "int2", catalog.Int: "int4", catalog.BigInt: "int8", catalog.Float: "float4",
	catalog.Double: "float8", catalog.Timestamp: "timestamp", catalog.DateTime: "timestamp", catalog.Date: "date", catalog.Time: "time", catalog.UUID: "uuid"}
