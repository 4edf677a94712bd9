package analytic

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// The row plan puts the condition of a join into its inner side: as the terms of a scan, or as the keys of a Hash. Here
// these conditions are pending until they reach the join, or the subquery expression, whose ON or WHERE they become.

func (g *generator) hash(n *tree.Node) relation {
	r := g.relation(n.Inputs[0])
	conditions := make([]*tree.Expr, len(n.Keys))
	for i, key := range n.Keys {
		conditions[i] = tree.NewCondition(tree.Eq, key, n.Exprs[i])
	}
	return g.where(r, conditions)
}

var joinKeywords = map[tree.NodeOp]string{tree.InnerJoin: " JOIN ", tree.LeftJoin: " LEFT JOIN ", tree.FullJoin: " FULL JOIN "}

func (g *generator) join(n *tree.Node) relation {
	outer, inner := g.relation(n.Inputs[0]), g.relation(n.Inputs[1])
	if g.refused {
		return outer
	}
	r := relation{columns: outer.columns.with(inner.columns), order: slices.Concat(outer.order, inner.order), required: outer.required,
		joined: true, worthwhile: true}
	on, pending := r.columns.split(slices.Concat(inner.pending, n.Exprs))
	r.pending = slices.Concat(outer.pending, pending)
	g.require(n.Op == tree.InnerJoin || len(pending) == 0)
	g.require(n.Op != tree.FullJoin || len(r.pending) == 0)
	// Only an inner join can have a subquery in its condition, and only one with an equality avoids comparing all pairs.
	g.require(n.Op == tree.InnerJoin || !slices.ContainsFunc(on, (*tree.Expr).HasSubquery))
	g.require(slices.ContainsFunc(on, isEquality) || n.Inputs[1].Op == tree.Hash && n.Op == tree.InnerJoin)
	r.name = g.step("SELECT * FROM " + outer.name + joinKeywords[n.Op] + inner.name + " ON " + g.conjunction(on, r.columns))
	return r
}

func isEquality(e *tree.Expr) bool { return e.Op == tree.Eq }

// union translates UNION ALL. Its rows are in the order of the inputs, and in no order within one.
func (g *generator) union(n *tree.Node) relation {
	r := relation{columns: scope{}}
	var branches []string
	for i, in := range n.Inputs {
		branch := g.complete(in)
		if !g.require(branch.required == 0) {
			return r
		}
		var list []string
		number := g.define(&list, fragment{text: strconv.Itoa(i)})
		if i == 0 {
			r.order = ascending([]fragment{number})
		}
		for j, slot := range n.Slots {
			column := g.define(&list, g.expr(n.Exprs[i*len(n.Slots)+j], branch.columns))
			if first, ok := r.columns[slot]; ok {
				g.require(sqlType(first.typ) == sqlType(column.typ))
				column.text, column.size, column.depth = first.text, first.size+column.size, max(first.depth, column.depth)
			}
			r.columns[slot] = column
		}
		branches = append(branches, "SELECT "+strings.Join(list, ", ")+" FROM "+branch.name)
	}
	r.name = g.step(strings.Join(branches, " UNION ALL "))
	return r
}

// subquerySize counts for a subquery in the size of an expression, so that only a few fit into one.
const subquerySize = sizeMax / 5

// subquery translates EXISTS, IN and scalar subqueries. DuckDB's time to plan doubles with each level, so they do not
// nest. value is evaluated for the query's rows, and tested is the left operand of IN.
func (g *generator) subquery(op tree.ExprOp, query *tree.Node, value, tested *tree.Expr, outer scope) fragment {
	if !g.require(!g.inSubquery) {
		return fragment{}
	}
	g.inSubquery = true
	r := g.relation(query)
	g.require(len(r.pending) == 0 || op == tree.Exists && slices.ContainsFunc(r.pending, isEquality))
	out, selected := fragment{typ: types.Bool, size: subquerySize, depth: 1}, fragment{text: "1"}
	if value != nil {
		selected = g.expr(value, r.columns)
	}
	rows := "(SELECT " + selected.text + " FROM " + r.name + " WHERE " + g.conjunction(r.pending, outer.with(r.columns)) + ")"
	g.inSubquery = false
	switch op {
	case tree.Exists:
		out.text = "(EXISTS " + rows + ")"
	case tree.Scalar:
		out.text, out.typ = rows, selected.typ
	default:
		g.require(isComparable(selected.typ))
		out.text = rows
		return g.combine(types.Bool, "($1 IN $2)", g.translate(tested, outer, 1), out)
	}
	return out
}

// conjunction is true without conditions.
func (g *generator) conjunction(conditions []*tree.Expr, columns scope) string {
	list := make([]string, len(conditions))
	for i, c := range conditions {
		list[i] = g.expr(c, columns).text
	}
	return cmp.Or(strings.Join(list, " AND "), "true")
}
