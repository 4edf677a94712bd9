package optimize

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
)

// This file turns conditions into the terms of a scan, and finds out what the table's indexes can do with them.

var mirrored = map[tree.ExprOp]tree.ExprOp{tree.Eq: tree.Eq, tree.Lt: tree.Gt, tree.Le: tree.Ge, tree.Gt: tree.Lt, tree.Ge: tree.Le}

// scanned is a scan with what is known of its table.
type scanned struct {
	*tree.Node
	table *bind.Table
	slots tree.SlotSet
}

func (o *optimizer) scanned(n *tree.Node) scanned {
	return scanned{Node: n, table: o.tables[n.Scan.Table], slots: slotSet(n.Slots)}
}

// column returns the column that an expression reads, if stored values of its type are ordered as SQL orders them.
func (s scanned) column(e *tree.Expr) (id uint32, ok bool) {
	e = e.Unlabeled()
	if e.Op != tree.Column || !s.slots.Has(e.Slot) {
		return 0, false
	}
	if !e.Type.StoredInOrder() {
		return 0, false
	}
	return s.Scan.Columns[slices.Index(s.Slots, e.Slot)], true
}

// term reads a condition as a comparison of a column with a value that is known before the scan starts.
func (s scanned) term(c *tree.Expr) (tree.Term, bool) {
	truth := func(b bool) *tree.Expr { return tree.NewConst(datum.Bool(b), types.Bool) }
	try := func(column *tree.Expr, op tree.ExprOp, value *tree.Expr) (tree.Term, bool) {
		id, ok := s.column(column)
		return tree.Term{Column: id, Op: op, Value: value}, ok && !tree.Outer(value).Meets(s.slots) && !value.Volatile()
	}
	switch c.Op {
	case tree.Column:
		return try(c, tree.Eq, truth(true))
	case tree.Not:
		return try(c.Args[0], tree.Eq, truth(false))
	case tree.IsNull:
		return try(c.Args[0], tree.IsNull, truth(true))
	case tree.In:
		return try(c.Args[0], tree.In, c.Args[1])
	case tree.Eq, tree.Lt, tree.Le, tree.Gt, tree.Ge:
		if t, ok := try(c.Args[0], c.Op, c.Args[1]); ok {
			return t, true
		}
		return try(c.Args[1], mirrored[c.Op], c.Args[0])
	}
	return tree.Term{}, false
}

// terms splits conditions into terms and the rest. A subquery that can name the rows to read becomes a term if an index
// makes use of it.
func (o *optimizer) terms(s scanned, conditions []*tree.Expr) (terms []tree.Term, rest []*tree.Expr) {
	for _, c := range conditions {
		if t, ok := s.term(c); ok {
			terms = append(terms, t)
		} else {
			rest = append(rest, c)
		}
	}
	for _, c := range rest {
		terms = append(terms, s.prefixRange(c, terms)...)
	}
	rest = slices.DeleteFunc(rest, func(c *tree.Expr) bool {
		before := s.path(terms, nil)
		if before.unique || !c.HasSubquery() {
			return false
		}
		t, ok := o.membership(s, c, before.equal > 0)
		if ok = ok && s.path(append(slices.Clip(terms), t), nil).equal > before.equal; ok {
			terms = append(terms, t)
		}
		return ok
	})
	return terms, rest
}

// membership reads column IN (subquery) as a term. So it does EXISTS (… WHERE inner = column), if the subquery finds its
// rows by an index and the scan does not.
func (o *optimizer) membership(s scanned, c *tree.Expr, indexed bool) (tree.Term, bool) {
	in := func(column, value *tree.Expr, query *tree.Node) (tree.Term, bool) {
		return s.term(tree.NewCondition(tree.In, column, &tree.Expr{Op: tree.ArrayOf, Type: types.ArrayOf(value.Type), Query: query, Args: []*tree.Expr{value}}))
	}
	if c.Op == tree.InRows {
		return in(c.Args[1], c.Args[0], c.Query)
	}
	if c.Op != tree.Exists || c.Query.Op != tree.Filter || indexed {
		return tree.Term{}, false
	}
	correlated, own := partition(c.Query.Exprs, func(e *tree.Expr) bool { return tree.Outer(e).Meets(s.slots) })
	if len(correlated) != 1 || correlated[0].Op != tree.Eq || !o.estimate(c.Query.Inputs[0], own, nil).indexed {
		return tree.Term{}, false
	}
	column, value := correlated[0].Args[0], correlated[0].Args[1]
	if _, ok := s.column(column); !ok {
		column, value = value, column
	}
	return in(column, value, filter(c.Query.Inputs[0], own))
}

// alternatives finds an OR each of whose arms an index can serve, together with the terms.
func (s scanned) alternatives(terms []tree.Term, conditions []*tree.Expr) [][]tree.Term {
	without := s.path(terms, nil)
	for _, c := range conditions {
		if c.Op != tree.Or || !repeatable(c) {
			continue
		}
		var all [][]tree.Term
		for _, arm := range c.Args {
			var own []tree.Term
			for _, part := range tree.Conjuncts(arm) {
				if t, ok := s.term(part); ok {
					own = append(own, t)
				}
				own = append(own, s.prefixRange(part, slices.Concat(terms, own))...)
			}
			if s.path(slices.Concat(terms, own), nil).rows() >= without.rows() {
				break
			}
			all = append(all, own)
		}
		if len(all) == len(c.Args) {
			return all
		}
	}
	return nil
}

// columnOrder translates an order; nil if a key is no column of the scan, or if the rows come from several sources.
func (o *optimizer) columnOrder(s scanned, terms []tree.Term, order []tree.SortKey) []tree.ColumnOrder {
	if !o.oneSource(s, terms) {
		return nil
	}
	var out []tree.ColumnOrder
	for _, key := range order {
		id, ok := s.column(key.Expr)
		if !ok {
			return nil
		}
		out = append(out, tree.ColumnOrder{Column: id, Descending: key.Descending, NullsFirst: key.NullsFirst})
	}
	return out
}

// oneSource reports whether a scan reads one stored partition and nothing else.
func (o *optimizer) oneSource(s scanned, terms []tree.Term) bool {
	t := s.table.Stored
	if t == nil || o.Staged || s.table.AllUsers {
		return false
	}
	return !t.Partitioned() || slices.ContainsFunc(terms, func(term tree.Term) bool { return term.Column == t.PartitionColumnID && term.Op == tree.Eq })
}

// scanOrderMax is the most sort keys that a storage node accepts.
const scanOrderMax = 64

func (o *optimizer) scan(n *tree.Node, d demand) (_ *tree.Node, ordered bool) {
	s := o.scanned(n)
	keys, probes, conditions := o.hashable(s, d)
	terms, rest := o.terms(s, conditions)
	if s.table.System != nil { // it may use terms to compute less, but does not enforce them
		terms = slices.DeleteFunc(terms, func(t tree.Term) bool { return !repeatable(t.Value) })
		rest = conditions
	}
	n.Scan.Terms, n.Scan.AnyOf = terms, s.alternatives(terms, rest)
	o.guard(s, probes, d.conditions)
	exact := d.exact && d.limit != nil && len(rest) == 0 && len(keys) == 0 && o.oneSource(s, terms)
	if order := o.columnOrder(s, terms, d.order); order != nil && len(order) <= scanOrderMax && (exact || s.path(terms, order).ordered) {
		n.Scan.Order, ordered = order, true
	}
	if (ordered || len(d.order) == 0) && len(keys) == 0 {
		n.Limit, n.Offset, n.Scan.Exact = d.limit, d.offset, exact
	}
	n.Scan.AnyOrder = d.anyOrder && !ordered
	if t := s.table; t.Stored != nil && !t.AllUsers && !o.oneSource(s, terms) && len(d.order) == 0 && !d.anyOrder && !d.repeated && !d.joined {
		return o.sortedByKey(s, filter(n, rest), d), false
	}
	if len(keys) == 0 {
		return filter(n, rest), ordered
	}
	correlated, own := partition(rest, func(c *tree.Expr) bool { return !tree.Outer(c).Without(s.slots).Empty() })
	return filter(&tree.Node{Op: tree.Hash, Inputs: []*tree.Node{filter(n, own)}, Keys: keys, Exprs: probes}, correlated), ordered
}

// guard keeps the values that are computed from an outer row from failing where a condition on that row excludes it, as
// in outer.n <> 0 AND id = 10 / outer.n. They are NULL then, which matches no row.
func (o *optimizer) guard(s scanned, probes, conditions []*tree.Expr) {
	guards, _ := partition(conditions, func(c *tree.Expr) bool {
		reads := tree.Outer(c)
		return !reads.Empty() && !reads.Meets(s.slots) && repeatable(c)
	})
	if len(guards) == 0 {
		return
	}
	passes := tree.NewCondition(tree.And, guards...)
	protect := func(value **tree.Expr) {
		if e := *value; e.Unlabeled().Op != tree.Column && !tree.Outer(e).Empty() && o.mayCopy(passes) {
			*value = &tree.Expr{Op: tree.Case, Type: e.Type, Args: []*tree.Expr{passes, e, tree.NewConst(datum.Null, e.Type)}}
		}
	}
	(&tree.Node{Scan: s.Scan, Exprs: probes}).EachExpr(protect)
}

// sortedByKey restores the order of the primary key, which a table's rows have without ORDER BY, for rows that come from
// several partitions or from a transaction.
func (o *optimizer) sortedByKey(s scanned, input *tree.Node, d demand) *tree.Node {
	sorted := &tree.Node{Op: tree.Sort, Inputs: []*tree.Node{input}}
	if s.Limit, s.Offset = nil, nil; d.exact {
		sorted.Limit, sorted.Offset = d.limit, d.offset
	}
	for i := range s.table.Stored.Key() {
		c := s.table.Stored.KeyColumn(i)
		if c.Hidden {
			s.Scan.Columns, s.Slots = append(s.Scan.Columns, c.ID), append(s.Slots, tree.Slot(*o.slots))
			*o.slots++
		}
		key := tree.NewColumn(s.Slots[slices.Index(s.Scan.Columns, c.ID)], types.OfColumn(c))
		sorted.Order = append(sorted.Order, tree.SortKey{Expr: key})
	}
	return sorted
}

// hashable decorrelates a scan that is repeated for outer rows and has no index for them. Its equalities with outer
// values become the keys of a hash table, which is built once.
func (o *optimizer) hashable(s scanned, d demand) (keys, probes, rest []*tree.Expr) {
	if !d.repeated {
		return nil, nil, d.conditions
	}
	correlated, own := partition(d.conditions, func(c *tree.Expr) bool { return !tree.Outer(c).Without(s.slots).Empty() })
	if len(correlated) == 0 || o.servedByIndex(s.Node, own, correlated) {
		return nil, nil, d.conditions
	}
	keys, probes, rest = equalities(correlated, s.slots)
	if len(keys) == 0 {
		return nil, nil, d.conditions
	}
	for _, c := range rest { // wrapped, so that they do not become terms, which would rebuild the table for each row
		own = append(own, tree.NewCondition(tree.And, c))
	}
	return keys, probes, own
}

// equalities finds the conditions inner = outer, where one side reads inner slots only, and
// the other side reads no inner slot.
func equalities(conditions []*tree.Expr, inner tree.SlotSet) (keys, probes, rest []*tree.Expr) {
	isKey := func(e *tree.Expr) bool {
		reads := tree.Outer(e)
		return reads.Meets(inner) && reads.Without(inner).Empty()
	}
	for _, c := range conditions {
		switch {
		case c.Op != tree.Eq || c.Volatile():
			rest = append(rest, c)
		case isKey(c.Args[0]) && !tree.Outer(c.Args[1]).Meets(inner):
			keys, probes = append(keys, c.Args[0]), append(probes, c.Args[1])
		case isKey(c.Args[1]) && !tree.Outer(c.Args[0]).Meets(inner):
			keys, probes = append(keys, c.Args[1]), append(probes, c.Args[0])
		default:
			rest = append(rest, c)
		}
	}
	return keys, probes, rest
}
