package ast

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// Comparisons of rows, (a, b) > ($1, $2), are written out as comparisons of their columns as soon as a statement is
// parsed. So they mean the same wherever they stand, NULLs included, storage evaluates them, and their first column
// bounds what is read.

// rowListMax is how many rows of a list are written out. Longer lists become the rows of a subquery, which the engine
// looks up: it plans an OR of so many parts for seconds.
const rowListMax = 200

// rowWriter writes out the comparisons of rows of one statement.
type rowWriter struct {
	tree *Tree
	err  error
}

// WriteOutRows replaces every comparison of rows in the statement.
func (t *Tree) WriteOutRows() error {
	w := &rowWriter{tree: t}
	Walk(t.Stmt, func(m proto.Message) bool {
		if n, ok := m.(*pg.Node); ok && w.err == nil {
			w.node(n)
		}
		return w.err == nil
	})
	return w.err
}

// node writes out a node that compares rows; others stay. What takes its place is walked next.
func (w *rowWriter) node(n *pg.Node) {
	switch e := n.GetNode().(type) {
	case *pg.Node_NullTest:
		if row := e.NullTest.GetArg().GetRowExpr(); row != nil {
			w.put(n, w.each(row, func(v *Node) *Node {
				return &Node{Node: &pg.Node_NullTest{NullTest: &pg.NullTest{Arg: v, Nulltesttype: e.NullTest.GetNulltesttype(), Location: e.NullTest.GetLocation()}}}
			}))
		}
	case *pg.Node_AExpr:
		if k := e.AExpr.GetKind(); k == pg.A_Expr_Kind_AEXPR_BETWEEN_SYM || k == pg.A_Expr_Kind_AEXPR_NOT_BETWEEN_SYM {
			w.put(n, w.symmetric(e.AExpr))
			return
		}
		if e.AExpr.GetLexpr().GetRowExpr() != nil || e.AExpr.GetRexpr().GetRowExpr() != nil {
			w.put(n, w.comparison(e.AExpr))
		}
	}
}

func (w *rowWriter) put(n, written *Node) {
	if written != nil && w.err == nil {
		n.Node = written.Node
	}
}

func (w *rowWriter) each(row *pg.RowExpr, f func(*Node) *Node) *Node {
	all := make([]*Node, len(row.GetArgs()))
	for i, v := range row.GetArgs() {
		all[i] = f(v)
	}
	return And(all)
}

// symmetric writes out BETWEEN SYMMETRIC, whose bounds may stand in either order.
func (w *rowWriter) symmetric(e *pg.A_Expr) *Node {
	between := func(value, low, high *Node) *Node {
		return pg.MakeAExprNode(pg.A_Expr_Kind_AEXPR_BETWEEN, []*Node{pg.MakeStrNode("BETWEEN")}, value, pg.MakeListNode([]*Node{low, high}), e.GetLocation())
	}
	bounds := e.GetRexpr().GetList().GetItems()
	either := Or([]*Node{between(e.GetLexpr(), bounds[0], bounds[1]), between(w.copy(e.GetLexpr()), w.copy(bounds[1]), w.copy(bounds[0]))})
	if e.GetKind() == pg.A_Expr_Kind_AEXPR_NOT_BETWEEN_SYM {
		return pg.MakeBoolExprNode(pg.BoolExprType_NOT_EXPR, []*Node{either}, e.GetLocation())
	}
	return either
}

// comparison writes out one operator; nil when it is none that compares rows.
func (w *rowWriter) comparison(e *pg.A_Expr) *Node {
	at, left, right := e.GetLocation(), e.GetLexpr(), e.GetRexpr()
	switch e.GetKind() {
	case pg.A_Expr_Kind_AEXPR_OP:
		if n := rowSubquery(OperatorName(e), left, right, at); n != nil {
			return n
		}
		return w.compare(OperatorName(e), left, right, at)
	case pg.A_Expr_Kind_AEXPR_IN:
		in := w.in(left, right.GetList().GetItems(), at)
		if in != nil && OperatorName(e) == "<>" {
			return pg.MakeBoolExprNode(pg.BoolExprType_NOT_EXPR, []*Node{in}, at)
		}
		return in
	case pg.A_Expr_Kind_AEXPR_BETWEEN, pg.A_Expr_Kind_AEXPR_NOT_BETWEEN:
		low := w.compare(">=", left, right.GetList().GetItems()[0], at)
		high := w.compare("<=", w.copy(left), right.GetList().GetItems()[1], at)
		if w.err != nil {
			return nil
		}
		if e.GetKind() == pg.A_Expr_Kind_AEXPR_BETWEEN {
			return And([]*Node{low, high})
		}
		return pg.MakeBoolExprNode(pg.BoolExprType_NOT_EXPR, []*Node{And([]*Node{low, high})}, at)
	case pg.A_Expr_Kind_AEXPR_DISTINCT, pg.A_Expr_Kind_AEXPR_NOT_DISTINCT:
		return w.distinct(e)
	}
	return nil
}

// rowSubquery is (a, b) = (SELECT x, y …) as PostgreSQL's analysis has it, after the parser; nil for other comparisons.
func rowSubquery(op string, left, right *Node, at int32) *Node {
	if left.GetRowExpr() == nil {
		left, right, op = right, left, mirrored[op]
	}
	sub := right.GetSubLink()
	if sub.GetSubLinkType() != pg.SubLinkType_EXPR_SUBLINK || op == "" {
		return nil
	}
	return &Node{Node: &pg.Node_SubLink{SubLink: &pg.SubLink{SubLinkType: pg.SubLinkType_ROWCOMPARE_SUBLINK, Testexpr: left,
		OperName: []*Node{pg.MakeStrNode(op)}, Subselect: sub.GetSubselect(), Location: at}}}
}

// mirrored are the operators with their sides exchanged.
var mirrored = map[string]string{"=": "=", "<>": "<>", "!=": "<>", "<": ">", "<=": ">=", ">": "<", ">=": "<="}

// pairs matches the columns of two rows; ok is false when they are not two rows of the same length.
func (w *rowWriter) pairs(op string, left, right *Node, at int32) (l, r []*Node, ok bool) {
	a, b := left.GetRowExpr(), right.GetRowExpr()
	switch {
	case w.err != nil:
	case a == nil || b == nil:
		w.err = w.tree.ErrorAt(dberr.InvalidSQL, at, "operator %s compares a row with a row: write as many values in parentheses on both sides", op)
	case len(a.GetArgs()) != len(b.GetArgs()):
		w.err = w.tree.ErrorAt(dberr.InvalidSQL, at, "unequal number of entries in row expressions: %d and %d", len(a.GetArgs()), len(b.GetArgs()))
	case len(a.GetArgs()) == 0:
		w.err = w.tree.ErrorAt(dberr.InvalidSQL, at, "cannot compare rows of zero length")
	default:
		return a.GetArgs(), b.GetArgs(), true
	}
	return nil, nil, false
}

// compare writes out =, <> and the four that order. Other operators are refused.
func (w *rowWriter) compare(op string, left, right *Node, at int32) *Node {
	l, r, ok := w.pairs(op, left, right, at)
	if !ok {
		return nil
	}
	switch op {
	case "=", "<>", "!=":
		all := make([]*Node, len(l))
		for i := range l {
			all[i] = comparisonNode(op, l[i], r[i], at)
		}
		if op == "=" {
			return And(all)
		}
		return Or(all)
	case "<", "<=", ">", ">=":
		return w.ordered(op, l, r, at)
	}
	w.err = w.tree.ErrorAt(dberr.InvalidSQL, at, "operator %s does not compare rows", op)
	return nil
}

// ordered writes (a, b) > (x, y) as a >= x AND (a > x OR b > y): the first pair that differs, or has a NULL,
// decides. The condition on a alone tells storage where to begin.
func (w *rowWriter) ordered(op string, l, r []*Node, at int32) *Node {
	last := len(l) - 1
	out := comparisonNode(op, l[last], r[last], at)
	strict := op[:1]
	for i := last - 1; i >= 0 && w.err == nil; i-- {
		decided := comparisonNode(strict, w.copy(l[i]), w.copy(r[i]), at)
		out = And([]*Node{comparisonNode(strict+"=", l[i], r[i], at), Or([]*Node{decided, out})})
	}
	return out
}

// in writes (a, b) IN ((1, 2), (3, 4)) as an OR of equal rows. What follows from it for each column by itself stands
// before: it changes nothing, but it bounds what is read, and is quick to check in a long list.
func (w *rowWriter) in(left *Node, items []*Node, at int32) *Node {
	var alternatives []*Node
	long := len(items) > rowListMax && uniform(items)
	columns := make([][]*Node, len(left.GetRowExpr().GetArgs()))
	for _, item := range items {
		l, r, ok := w.pairs("IN", left, item, at)
		if !ok {
			return nil
		}
		all := make([]*Node, len(l))
		for i := range l {
			if len(items) > 1 && constantNode(r[i]) {
				columns[i] = append(columns[i], w.copy(r[i]))
			}
			if !long {
				all[i] = comparisonNode("=", w.copy(l[i]), r[i], at)
			}
		}
		if !long {
			alternatives = append(alternatives, And(all))
		}
	}
	var all []*Node
	for i, values := range columns {
		if len(items) > 1 && len(values) == len(items) {
			all = append(all, pg.MakeAExprNode(pg.A_Expr_Kind_AEXPR_IN, []*Node{pg.MakeStrNode("=")},
				w.copy(left.GetRowExpr().GetArgs()[i]), pg.MakeListNode(values), at))
		}
	}
	if long {
		return And(append(all, w.among(left, items, at)))
	}
	return And(append(all, Or(alternatives)))
}

// uniform reports whether the rows of a list have texts without a type in the same places: to the engine a column of
// VALUES has one type.
func uniform(items []*Node) bool {
	first := items[0].GetRowExpr().GetArgs()
	return !slices.ContainsFunc(items, func(item *Node) bool {
		row := item.GetRowExpr().GetArgs()
		return !slices.EqualFunc(row, first, func(a, b *Node) bool { return Untyped(a) == Untyped(b) })
	})
}

// among writes (a, b) IN (list) as (a, b) IN (VALUES list).
func (w *rowWriter) among(left *Node, items []*Node, at int32) *Node {
	list := make([]*Node, len(items))
	for i, item := range items {
		list[i] = pg.MakeListNode(item.GetRowExpr().GetArgs())
	}
	values := &pg.SelectStmt{ValuesLists: list, Op: pg.SetOperation_SETOP_NONE, LimitOption: pg.LimitOption_LIMIT_OPTION_DEFAULT}
	return &Node{Node: &pg.Node_SubLink{SubLink: &pg.SubLink{SubLinkType: pg.SubLinkType_ANY_SUBLINK, Testexpr: w.copy(left),
		Subselect: &Node{Node: &pg.Node_SelectStmt{SelectStmt: values}}, Location: at}}}
}

func constantNode(n *Node) bool { return n.GetAConst() != nil || n.GetParamRef() != nil }

// distinct writes out IS [NOT] DISTINCT FROM. A row is never NULL itself.
func (w *rowWriter) distinct(e *pg.A_Expr) *Node {
	at, differ := e.GetLocation(), e.GetKind() == pg.A_Expr_Kind_AEXPR_DISTINCT
	if e.GetLexpr().GetAConst().GetIsnull() || e.GetRexpr().GetAConst().GetIsnull() {
		return &Node{Node: &pg.Node_AConst{AConst: &pg.A_Const{Val: &pg.A_Const_Boolval{Boolval: &pg.Boolean{Boolval: differ}}, Location: at}}}
	}
	l, r, ok := w.pairs("IS DISTINCT FROM", e.GetLexpr(), e.GetRexpr(), at)
	if !ok {
		return nil
	}
	all := make([]*Node, len(l))
	for i := range l {
		all[i] = pg.MakeAExprNode(e.GetKind(), e.GetName(), l[i], r[i], at)
	}
	if differ {
		return Or(all)
	}
	return And(all)
}

// copy repeats an expression.
func (w *rowWriter) copy(n *Node) *Node {
	if !w.tree.reserveCopies(n, 1, w.tree.copyLimit()) {
		if w.err == nil {
			w.err = w.tree.tooManyCopies(Location(n))
		}
		return n
	}
	return Clone(n)
}

func comparisonNode(op string, l, r *Node, at int32) *Node {
	return pg.MakeAExprNode(pg.A_Expr_Kind_AEXPR_OP, []*Node{pg.MakeStrNode(op)}, l, r, at)
}
