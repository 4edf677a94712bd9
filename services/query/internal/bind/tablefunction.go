package bind

import (
	"cmp"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// functionsInFrom binds function calls in FROM: one, or several side by side with ROWS FROM.
func (b *binder) functionsInFrom(s *scope, f *pg.RangeFunction) (source, error) {
	defer s.level.enter("functions in FROM")()
	calls, err := b.tableCalls(s, f)
	if err != nil {
		return source{}, err
	}
	r := &relation{node: unary(tree.Expand, oneRow())}
	it := &item{alias: calls[0].name}
	if len(calls) == 1 && !returnsSet(calls[0].expr) {
		r.node.Op = tree.Project
	}
	for _, call := range calls {
		if r.node.Op == tree.Expand && !returnsSet(call.expr) {
			return source{}, b.unsupported(-1, "ROWS FROM with a function that returns no set")
		}
		value := b.newSlot(s.level, call.expr.Type)
		r.node.Slots, r.node.Exprs = append(r.node.Slots, value.Slot), append(r.node.Exprs, call.expr)
		if value.Type.Is(types.Int8) && (call.name == "range" || call.name == "generate_series") {
			b.counters.Add(value.Slot)
		}
		if value.Type.Is(types.Record) {
			r.columns = append(r.columns, fields(value)...)
			continue
		}
		name := call.name
		if len(calls) == 1 {
			name, it.whole = cmp.Or(f.GetAlias().GetAliasname(), name), value
		}
		if returnsSet(call.expr) {
			name = cmp.Or(call.expr.Func.ColumnName, name)
		}
		r.columns = append(r.columns, &column{name: name, expr: value})
	}
	if f.GetOrdinality() {
		number := tree.NewConst(datum.Int(1), types.Int8)
		if r.node.Op == tree.Expand {
			number = b.newSlot(s.level, types.Int8)
			r.node.Slots = append(r.node.Slots, number.Slot)
		}
		r.columns, it.whole = append(r.columns, &column{name: "ordinality", expr: number}), nil
	}
	out, err := b.derived(s, r, it.alias, f.GetAlias())
	if err == nil {
		out.items[0].whole = it.whole
	}
	return out, err
}

func returnsSet(e *tree.Expr) bool { return e.Op == tree.Call && e.Func.Rows != nil }

// fields are the columns of a record.
func fields(row *tree.Expr) []*column {
	columns := make([]*column, len(row.Type.Fields))
	for i, f := range row.Type.Fields {
		columns[i] = &column{name: f.Name, expr: &tree.Expr{Op: tree.Part, Type: f.Type, Args: []*tree.Expr{row}, Index: i}}
	}
	return columns
}

func (b *binder) tableCalls(s *scope, f *pg.RangeFunction) ([]*column, error) {
	var calls []*column
	for _, entry := range f.GetFunctions() {
		items := entry.GetList().GetItems()
		nodes := items[:1]
		if call := items[0].GetFuncCall(); call != nil && ast.FunctionName(call) == "unnest" && len(call.GetArgs()) > 1 {
			nodes = nil // unnest(a, b) is ROWS FROM (unnest(a), unnest(b))
			for _, arg := range call.GetArgs() {
				nodes = append(nodes, pg.MakeFuncCallNode(call.GetFuncname(), []*pg.Node{arg}, call.GetLocation()))
			}
		}
		for _, n := range nodes {
			e, err := b.tableCall(s, n, slices.Concat(items[1].GetList().GetItems(), f.GetColdeflist()))
			if err != nil {
				return nil, err
			}
			calls = append(calls, &column{name: ast.ResultName(n), expr: e})
		}
	}
	return calls, nil
}

// tableCall binds one call. A column definition list gives the fields of a function that returns any record.
func (b *binder) tableCall(s *scope, n *pg.Node, definitions []*pg.Node) (e *tree.Expr, err error) {
	if call := n.GetFuncCall(); call != nil && !hasAggregateSyntax(call) && call.GetOver() == nil {
		if e, err = b.plainCall(s, call); err == nil && e.Func != nil && e.Func.Aggregate != nil {
			err = b.errorAt(dberr.InvalidSQL, "42803", call.GetLocation(), "aggregate functions are not allowed in functions in FROM")
		}
	} else {
		e, err = b.typedExpr(s, n)
	}
	if err != nil {
		return nil, err
	}
	open := e.Type.Is(types.Record) && len(e.Type.Fields) == 0
	switch {
	case open && len(definitions) == 0:
		return nil, b.errorAt(dberr.InvalidSQL, "42601", ast.Location(n), "a column definition list is required for functions returning \"record\"")
	case !open && len(definitions) > 0:
		return nil, b.errorAt(dberr.InvalidSQL, "42601", ast.Location(n), "a column definition list is only allowed for functions returning \"record\"")
	}
	for _, d := range definitions {
		t, err := b.typeName(d.GetColumnDef().GetTypeName())
		if err != nil {
			return nil, err
		}
		e.Type.Fields = append(e.Type.Fields, types.Field{Name: d.GetColumnDef().GetColname(), Type: t})
	}
	return e, nil
}
