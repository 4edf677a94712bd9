package ast

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"
)

// This file writes out ANY and ALL of an ARRAY[…], so that each item takes the type of the other operand.

// isMembership reports whether ANY or ALL means IN or NOT IN.
func isMembership(e *pg.A_Expr) bool {
	name, all := OperatorName(e), e.GetKind() == pg.A_Expr_Kind_AEXPR_OP_ALL
	return name == "=" && !all || (name == "<>" || name == "!=") && all
}

// listed compares with each item of a list in the place of ANY and ALL.
func listed(n *Node, e *pg.A_Expr, items []*Node) {
	all := e.GetKind() == pg.A_Expr_Kind_AEXPR_OP_ALL
	switch {
	case isMembership(e):
		e.Kind, e.Rexpr = pg.A_Expr_Kind_AEXPR_IN, pg.MakeListNode(items)
		e.Name = []*Node{pg.MakeStrNode(map[bool]string{false: "=", true: "<>"}[all])}
	default:
		each := make([]*Node, len(items))
		for i, item := range items {
			each[i] = pg.MakeAExprNode(pg.A_Expr_Kind_AEXPR_OP, e.GetName(), Clone(e.GetLexpr()), item, e.GetLocation())
		}
		logic := pg.BoolExprType_OR_EXPR
		if all {
			logic = pg.BoolExprType_AND_EXPR
		}
		if n.Node = each[0].GetNode(); len(each) > 1 {
			n.Node = pg.MakeBoolExprNode(logic, each, e.GetLocation()).GetNode()
		}
	}
}

// ListArrays writes ANY and ALL of an ARRAY[…] as comparisons with its items. Arrays of
// arrays, casts of arrays, and comparisons that would need too many copies are left to the binder.
func (t *Tree) ListArrays() {
	Walk(t.Stmt, func(m proto.Message) bool {
		n, ok := m.(*pg.Node)
		e := n.GetAExpr()
		if !ok || e.GetKind() != pg.A_Expr_Kind_AEXPR_OP_ANY && e.GetKind() != pg.A_Expr_Kind_AEXPR_OP_ALL {
			return true
		}
		items := e.GetRexpr().GetAArrayExpr().GetElements()
		if len(items) == 0 || slices.ContainsFunc(items, func(item *Node) bool { return item.GetAArrayExpr() != nil }) {
			return true
		}
		if isMembership(e) || t.reserveCopies(e.GetLexpr(), len(items), t.copyLimit()) {
			listed(n, e, items)
		}
		return true
	})
}
