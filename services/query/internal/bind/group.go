package bind

import (
	"cmp"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// grouping rewrites the expressions above an Aggregate, so that they read its keys and results only.
type grouping struct {
	b    *binder
	s    *scope
	node *tree.Node
	// input are the slots of the rows being grouped, and keys those of them that are still readable.
	input, keys tree.SlotSet
	// setNumber reads the number of the grouping set, if there are several.
	setNumber *tree.Expr
	err       error
}

// group binds GROUP BY and HAVING, and adds the Aggregate if the query has one.
func (b *binder) group(s *scope, sel *selection, q *pg.SelectStmt) error {
	g := &grouping{b: b, s: s, node: unary(tree.Aggregate, sel.node), input: sel.node.Defined()}
	sets, err := g.sets(sel, q.GetGroupClause())
	if err != nil {
		return err
	}
	g.useSets(sets, q.GetGroupDistinct())
	var having *tree.Expr
	if q.GetHavingClause() != nil {
		if having, err = b.condition(s, q.GetHavingClause(), "HAVING"); err != nil {
			return err
		}
	}
	aggregates := &s.level.aggregates
	if len(q.GetGroupClause()) == 0 && len(aggregates.Calls) == 0 && having == nil && len(s.level.groupings) == 0 {
		return nil
	}
	for _, c := range sel.columns {
		if g.rewrite(&c.expr); g.setNumber != nil {
			c.mayBeNull()
		}
	}
	for _, n := range slices.Concat(s.level.windows, s.level.expansions) {
		n.EachExpr(g.rewrite)
	}
	if having != nil {
		g.rewrite(&having)
	}
	g.node.Slots, g.node.Calls = append(g.node.Slots, aggregates.Slots...), aggregates.Calls
	grouped, err := g.withGroupings()
	sel.node = filtered(grouped, having)
	return cmp.Or(g.err, err)
}

// bindKey binds a term of GROUP BY, and returns its position among the keys. A bare name means an input column before
// it means an entry of the select list.
func (g *grouping) bindKey(sel *selection, n *pg.Node) (int, error) {
	defer g.s.level.enter("GROUP BY")()
	var named *column
	var err error
	if parts, _ := ast.Path(n.GetColumnRef()); len(parts) != 1 || !g.isInput(parts[0]) {
		named, err = g.b.namedResult(sel, n, "GROUP BY")
	}
	if named == nil && err == nil {
		named = &column{}
		named.expr, err = g.b.typedExpr(g.s, n)
	}
	if err != nil {
		return 0, err
	}
	for _, slot := range tree.Outer(named.expr).List() {
		if g.b.owners[slot] == g.s.level && !g.input.Has(slot) {
			return 0, g.b.errorAt(dberr.InvalidSQL, "42803", ast.Location(n), "aggregate, window and set-returning functions are not allowed in GROUP BY")
		}
	}
	return g.addKey(named.expr), nil
}

func (g *grouping) isInput(name string) bool {
	c, ambiguous := findColumn(g.s.columns, name)
	return c != nil || ambiguous
}

// addKey groups by an expression. A plain column keeps its slot, so subqueries that read it need no rewriting.
func (g *grouping) addKey(e *tree.Expr) (position int) {
	if i := slices.IndexFunc(g.node.Keys, func(key *tree.Expr) bool { return tree.Equal(key, e) }); i >= 0 {
		return i
	}
	slot := e
	if e.Op != tree.Column || !g.input.Has(e.Slot) {
		slot = g.b.newSlot(g.s.level, e.Type)
	}
	g.keys.Add(slot.Slot)
	g.node.Keys, g.node.Slots = append(g.node.Keys, e), append(g.node.Slots, slot.Slot)
	return len(g.node.Keys) - 1
}

func (g *grouping) rewrite(e **tree.Expr) {
	*e = (*e).Replace(func(part *tree.Expr) *tree.Expr {
		if g.err = cmp.Or(g.err, g.b.step()); g.err != nil {
			return part
		}
		if part.Op == tree.Const && part != *e { // it keeps its value where a grouping set leaves out an equal key
			return part
		}
		if i := slices.IndexFunc(g.node.Keys, func(key *tree.Expr) bool { return tree.Equal(key, part) }); i >= 0 {
			return tree.NewColumn(g.node.Slots[i], part.Type)
		}
		return nil
	})
	for _, slot := range tree.Outer(*e).List() {
		if g.input.Has(slot) && !g.keys.Has(slot) && g.err == nil {
			g.err = g.addDependent(slot)
		}
	}
}

// addDependent makes a column readable that is not grouped. That is allowed if its table's primary key is grouped.
func (g *grouping) addDependent(slot tree.Slot) error {
	name := "?column?"
	for _, it := range g.s.items {
		if it.present != nil && it.present.Slot == slot && it.key == nil && g.setNumber == nil { // the marker of a padded row
			g.addKey(it.present)
			return nil
		}
		for _, c := range it.columns {
			if c.expr.Op != tree.Column || c.expr.Slot != slot {
				continue
			}
			if len(it.key) > 0 && g.setNumber == nil && !slices.ContainsFunc(it.key, func(k tree.Slot) bool { return !g.keys.Has(k) }) {
				g.addKey(c.expr)
				return nil
			}
			name = it.alias + "." + c.name
		}
	}
	return g.b.errorAt(dberr.InvalidSQL, "42803", cmp.Or(g.s.level.reads[slot], -1), "column \"%s\" must appear in the GROUP BY clause or be used in an aggregate function", name)
}
