package ast

import (
	"strconv"

	pg "github.com/pganalyze/pg_query_go/v6"
)

// Short constructors and readers for parse trees.

// Number is an integer constant.
func Number(v int64) *pg.Node { return pg.MakeAConstIntNode(v, -1) }

// Cast is arg::typeName.
func Cast(arg *pg.Node, typeName string) *pg.Node {
	to := &pg.TypeName{Names: []*pg.Node{pg.MakeStrNode(typeName)}, Typemod: -1, Location: -1}
	return &pg.Node{Node: &pg.Node_TypeCast{TypeCast: &pg.TypeCast{Arg: arg, TypeName: to, Location: -1}}}
}

// Column refers to a column, perhaps behind the name of its table.
func Column(names ...string) *pg.Node {
	fields := make([]*pg.Node, len(names))
	for i, n := range names {
		fields[i] = pg.MakeStrNode(n)
	}
	return pg.MakeColumnRefNode(fields, -1)
}

// Names reads a list of names.
func Names(list []*pg.Node) []string {
	out := make([]string, 0, len(list))
	for _, n := range list {
		out = append(out, n.GetString_().GetSval())
	}
	return out
}

// Path reads a column reference: its names, and whether it ends in a star.
func Path(ref *pg.ColumnRef) (parts []string, star bool) {
	fields := ref.GetFields()
	if n := len(fields); n > 0 && fields[n-1].GetAStar() != nil {
		return Names(fields[:n-1]), true
	}
	return Names(fields), false
}

func parseInt(digits string) (int64, bool) {
	v, err := strconv.ParseInt(digits, 10, 64)
	return v, err == nil
}

// TextOf reads a text constant.
func TextOf(n *pg.Node) (string, bool) {
	c := n.GetAConst()
	if c == nil || c.GetIsnull() {
		return "", false
	}
	v, ok := c.GetVal().(*pg.A_Const_Sval)
	if !ok {
		return "", false
	}
	return v.Sval.GetSval(), true
}

// IsNull reports whether a node is the constant NULL.
func IsNull(n *pg.Node) bool { return n.GetAConst().GetIsnull() }

// Conjuncts splits a condition at its top-level ANDs.
func Conjuncts(n *pg.Node) []*pg.Node {
	if n == nil {
		return nil
	}
	b := n.GetBoolExpr()
	if b == nil || b.GetBoolop() != pg.BoolExprType_AND_EXPR {
		return []*pg.Node{n}
	}
	var out []*pg.Node
	for _, a := range b.GetArgs() {
		out = append(out, Conjuncts(a)...)
	}
	return out
}

// And is the opposite of Conjuncts; nothing gives nil.
func And(list []*pg.Node) *pg.Node { return joined(pg.BoolExprType_AND_EXPR, list) }

// Or is true if one of the list is; nothing gives nil.
func Or(list []*pg.Node) *pg.Node { return joined(pg.BoolExprType_OR_EXPR, list) }

func joined(op pg.BoolExprType, list []*pg.Node) *pg.Node {
	switch len(list) {
	case 0:
		return nil
	case 1:
		return list[0]
	}
	return pg.MakeBoolExprNode(op, list, -1)
}

// Has reports whether f is true for a node of the expression; it does not look into subqueries.
func Has(n *pg.Node, f func(*pg.Node) bool) bool {
	if n == nil {
		return false
	}
	if f(n) {
		return true
	}
	for _, c := range children(n) {
		if Has(c, f) {
			return true
		}
	}
	return false
}

// children lists the expressions directly below an expression.
func children(n *pg.Node) []*pg.Node {
	switch e := n.GetNode().(type) {
	case *pg.Node_AExpr:
		return []*pg.Node{e.AExpr.GetLexpr(), e.AExpr.GetRexpr()}
	case *pg.Node_BoolExpr:
		return e.BoolExpr.GetArgs()
	case *pg.Node_NullTest:
		return []*pg.Node{e.NullTest.GetArg()}
	case *pg.Node_BooleanTest:
		return []*pg.Node{e.BooleanTest.GetArg()}
	case *pg.Node_TypeCast:
		return []*pg.Node{e.TypeCast.GetArg()}
	case *pg.Node_CollateClause:
		return []*pg.Node{e.CollateClause.GetArg()}
	case *pg.Node_FuncCall:
		list := append(append([]*pg.Node{}, e.FuncCall.GetArgs()...), e.FuncCall.GetAggOrder()...)
		return append(append(list, e.FuncCall.GetAggFilter()), windowParts(e.FuncCall.GetOver())...)
	case *pg.Node_SortBy:
		return []*pg.Node{e.SortBy.GetNode()}
	case *pg.Node_CaseExpr:
		return append(append([]*pg.Node{e.CaseExpr.GetArg()}, e.CaseExpr.GetArgs()...), e.CaseExpr.GetDefresult())
	case *pg.Node_CaseWhen:
		return []*pg.Node{e.CaseWhen.GetExpr(), e.CaseWhen.GetResult()}
	case *pg.Node_CoalesceExpr:
		return e.CoalesceExpr.GetArgs()
	case *pg.Node_MinMaxExpr:
		return e.MinMaxExpr.GetArgs()
	case *pg.Node_List:
		return e.List.GetItems()
	case *pg.Node_RowExpr:
		return e.RowExpr.GetArgs()
	case *pg.Node_AArrayExpr:
		return e.AArrayExpr.GetElements()
	case *pg.Node_AIndirection:
		return append([]*pg.Node{e.AIndirection.GetArg()}, e.AIndirection.GetIndirection()...)
	case *pg.Node_AIndices:
		return []*pg.Node{e.AIndices.GetLidx(), e.AIndices.GetUidx()}
	case *pg.Node_ResTarget:
		return []*pg.Node{e.ResTarget.GetVal()}
	case *pg.Node_SubLink:
		return []*pg.Node{e.SubLink.GetTestexpr()}
	case *pg.Node_GroupingFunc:
		return e.GroupingFunc.GetArgs()
	case *pg.Node_NamedArgExpr:
		return []*pg.Node{e.NamedArgExpr.GetArg()}
	}
	return nil
}

// WalkColumns calls f for the column references of an expression, without those of subqueries.
func WalkColumns(n *pg.Node, f func(*pg.ColumnRef)) {
	switch e := n.GetNode().(type) {
	case *pg.Node_ColumnRef:
		f(e.ColumnRef)
	case *pg.Node_SubLink:
		WalkColumns(e.SubLink.GetTestexpr(), f)
	default:
		for _, c := range children(n) {
			WalkColumns(c, f)
		}
	}
}

func windowParts(w *pg.WindowDef) []*pg.Node {
	if w == nil {
		return nil
	}
	list := append(append([]*pg.Node{}, w.GetPartitionClause()...), w.GetOrderClause()...)
	return append(list, w.GetStartOffset(), w.GetEndOffset())
}

// Untyped reports whether an expression is a text that takes the type of what it meets: a constant,
// or a parameter, to which param gives a type when it is something else.
func Untyped(n *pg.Node) bool {
	_, ok := TextOf(n)
	return ok || n.GetParamRef() != nil
}

// Integer reads an integer constant.
func Integer(n *pg.Node) (int64, bool) {
	c := n.GetAConst()
	if c == nil || c.GetIsnull() {
		return 0, false
	}
	if v, ok := c.GetVal().(*pg.A_Const_Ival); ok {
		return int64(v.Ival.GetIval()), true
	}
	if v, ok := c.GetVal().(*pg.A_Const_Fval); ok { // beyond 32 bits the parser keeps the digits
		return parseInt(v.Fval.GetFval())
	}
	return 0, false
}
