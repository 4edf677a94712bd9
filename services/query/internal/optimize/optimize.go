// Package optimize rewrites a bound query so that it reads few rows. It moves conditions, orders and limits down to the
// scans (this file, scan.go), orders joins and chooses between index lookups and hashing (join.go), and removes unused
// columns (prune.go).
//
// It has no statistics, because one plan serves all users of a table. It prefers plans that are safe at every size:
// lookups by keys and indexes, and laziness under a LIMIT. The estimates in estimate.go only rank such choices.
package optimize

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
)

// Options describe the execution that a plan is for.
type Options struct {
	// Staged says that a transaction's own rows are read beside the stored ones, so scans have no order.
	Staged bool
}

type optimizer struct {
	ctx    context.Context
	tables []*bind.Table
	Options
	// planned are the subqueries that are done.
	planned map[*tree.Expr]bool
	// slots is the size of the frame.
	slots *int
	// copied is the size of the conditions that were repeated, as for the inputs of a union.
	copied int
}

// Query rewrites the plan of q in place.
func Query(ctx context.Context, q *bind.Query, options Options) error {
	o := &optimizer{ctx: ctx, tables: q.Tables, Options: options, slots: &q.Plan.Slots, planned: map[*tree.Expr]bool{}}
	p := q.Plan
	p.Root, _ = o.plan(p.Root, demand{})
	top := &tree.Node{Op: tree.Project, Inputs: []*tree.Node{p.Root}, Exprs: p.Output}
	o.subqueries(top)
	if !o.cancelled() {
		o.prune(top, nil)
	}
	if o.cancelled() {
		return dberr.FromStatus(ctx.Err())
	}
	p.Root = top.Inputs[0]
	return nil
}

// cancelled makes the recursive functions return at once. Query discards their result then.
func (o *optimizer) cancelled() bool { return o.ctx.Err() != nil }

// demand is what the operators above want of a subtree.
type demand struct {
	// conditions must be applied.
	conditions []*tree.Expr
	// order is wanted. The subtree may decline it.
	order []tree.SortKey
	// limit and offset say how many rows are likely to be read; exact says that no more are.
	limit, offset *tree.Expr
	exact         bool
	// anyOrder says that the result does not depend on the order of the rows.
	anyOrder bool
	// repeated says that the subtree is restarted for each row of an outer query or join.
	repeated bool
	// joined says that the subtree is an input of a join, whose rows have no promised order.
	joined bool
}

// whole is the demand of an operator that reads all of its input.
func (d demand) whole(conditions []*tree.Expr) demand {
	return demand{conditions: conditions, repeated: d.repeated}
}

// plan rewrites a subtree, and reports whether its rows come in the wanted order.
func (o *optimizer) plan(n *tree.Node, d demand) (_ *tree.Node, ordered bool) {
	if o.cancelled() {
		return n, false
	}
	switch n.Op {
	case tree.TableScan:
		return o.scan(n, d)
	case tree.Filter:
		d.conditions = slices.Concat(n.Exprs, d.conditions)
		return o.plan(n.Inputs[0], d)
	case tree.InnerJoin, tree.LeftJoin:
		return o.joins(n, d)
	case tree.FullJoin:
		return filter(o.fullJoin(n, d), d.conditions), false
	case tree.Project, tree.Expand, tree.Distinct:
		return o.streaming(n, d)
	case tree.Sort:
		return o.sort(n, d)
	case tree.Limit:
		return filter(o.limit(n, d), d.conditions), false
	case tree.Aggregate:
		return o.aggregate(n, d), false
	case tree.Window:
		below, above := splitFor(n, d.conditions)
		n.Inputs[0], _ = o.plan(n.Inputs[0], d.whole(below))
		return filter(n, above), false
	case tree.Append:
		return o.union(n, d), false
	case tree.With:
		n.Inputs[0], _ = o.plan(n.Inputs[0], d.whole(nil))
		n.Inputs[1], ordered = o.plan(n.Inputs[1], d)
		return n, ordered
	}
	for i := range n.Inputs {
		n.Inputs[i], _ = o.plan(n.Inputs[i], demand{repeated: d.repeated || n.Op == tree.Recursive && i > 0})
	}
	return filter(n, d.conditions), false
}

func filter(n *tree.Node, conditions []*tree.Expr) *tree.Node {
	if len(conditions) == 0 {
		return n
	}
	// Subqueries are the expensive conditions, so they see only the rows that pass the others.
	expensive, cheap := partition(conditions, (*tree.Expr).HasSubquery)
	return &tree.Node{Op: tree.Filter, Inputs: []*tree.Node{n}, Exprs: append(cheap, expensive...)}
}

func partition[T any](list []T, test func(T) bool) (yes, no []T) {
	for _, v := range list {
		if test(v) {
			yes = append(yes, v)
		} else {
			no = append(no, v)
		}
	}
	return yes, no
}

func slotSet(slots []tree.Slot) (set tree.SlotSet) {
	set.Add(slots...)
	return set
}

// splitFor separates the conditions that give the same result below an operator with one input.
func splitFor(n *tree.Node, conditions []*tree.Expr) (below, above []*tree.Expr) {
	if len(conditions) == 0 {
		return nil, nil
	}
	barred := slotSet(n.Slots)
	switch n.Op {
	case tree.Project, tree.Expand, tree.Sort, tree.Filter:
	case tree.Aggregate, tree.Window, tree.Distinct: // a condition on the keys removes whole groups
		var keys tree.SlotSet
		for _, key := range n.Keys {
			if key.Op == tree.Column {
				keys.Add(key.Slot)
			}
		}
		if barred = n.Defined().Without(keys); len(n.Keys) == 0 || n.Sets != nil {
			return nil, conditions
		}
	default:
		return nil, conditions
	}
	return partition(conditions, func(c *tree.Expr) bool { return !tree.Outer(c).Meets(barred) && !c.Volatile() })
}

func orderExprs(order []tree.SortKey) []*tree.Expr {
	exprs := make([]*tree.Expr, len(order))
	for i, key := range order {
		exprs[i] = key.Expr
	}
	return exprs
}

// streaming plans an operator that keeps the order of its input.
func (o *optimizer) streaming(n *tree.Node, d demand) (_ *tree.Node, ordered bool) {
	var above []*tree.Expr
	d.conditions, above = splitFor(n, d.conditions)
	d.exact = d.exact && n.Op == tree.Project && len(above) == 0
	sortedBelow := n.Op == tree.Distinct && n.Inputs[0].Op == tree.Sort // DISTINCT ON, where the order chooses the rows
	if len(d.order) > 0 && (sortedBelow || tree.Outer(orderExprs(d.order)...).Meets(slotSet(n.Slots))) {
		d.order, d.limit, d.offset, d.exact = nil, nil, nil, false
	}
	d.anyOrder = d.anyOrder && !sortedBelow
	n.Inputs[0], ordered = o.plan(n.Inputs[0], d)
	return filter(n, above), ordered && len(d.order) > 0
}

func (o *optimizer) sort(n *tree.Node, d demand) (_ *tree.Node, ordered bool) {
	wanted := len(d.order) > 0 && len(d.order) <= len(n.Order) && tree.EqualOrder(d.order, n.Order[:len(d.order)])
	if len(d.order) > 0 && !wanted { // the rows will be sorted again
		d.limit, d.offset, d.exact = nil, nil, false
	}
	d.order, d.anyOrder = n.Order, false
	return o.planSorted(n.Inputs[0], d), wanted
}

// planSorted is plan with a Sort if the subtree declines the order.
func (o *optimizer) planSorted(n *tree.Node, d demand) *tree.Node {
	n, ordered := o.plan(n, d)
	if ordered {
		return n
	}
	sorted := &tree.Node{Op: tree.Sort, Inputs: []*tree.Node{n}, Order: slices.Clone(d.order)}
	if d.exact {
		sorted.Limit, sorted.Offset = d.limit, d.offset
	}
	return sorted
}

// repeatable reports whether an expression, which may be nil, can stand in a plan several times.
func repeatable(e *tree.Expr) bool { return e == nil || !e.HasSubquery() && !e.Volatile() }

func (o *optimizer) limit(n *tree.Node, d demand) *tree.Node {
	below := d.whole(nil)
	if n.Limit != nil && repeatable(n.Limit) && repeatable(n.Offset) {
		below.limit, below.offset, below.exact = n.Limit, n.Offset, len(n.Order) == 0
	}
	n.Inputs[0], _ = o.plan(n.Inputs[0], below)
	return n
}

var one = tree.NewConst(datum.Int(1), types.Int8)

func (o *optimizer) aggregate(n *tree.Node, d demand) *tree.Node {
	conditions, above := splitFor(n, d.conditions)
	below := d.whole(conditions)
	below.anyOrder = !slices.ContainsFunc(n.Calls, func(c *tree.Fold) bool { return c.Func.OrderSensitive })
	if len(n.Keys) > 0 || len(n.Calls) != 1 {
		n.Inputs[0], _ = o.plan(n.Inputs[0], below)
		return filter(n, above)
	}
	call := n.Calls[0]
	extreme := (call.Func.Name == "min" || call.Func.Name == "max") && call.Filter == nil && call.Args[0].Op == tree.Column
	if extreme {
		// The aggregate is the first value in an order. If an index has that order, one row is enough.
		descending := call.Func.Name == "max"
		order := []tree.SortKey{{Expr: call.Args[0], Descending: descending, NullsFirst: descending}}
		if e := o.estimate(n.Inputs[0], conditions, order); e.ordered {
			notNull := tree.NewCondition(tree.Not, tree.NewCondition(tree.IsNull, call.Args[0]))
			below = demand{conditions: append(conditions, notNull), order: order, limit: one, exact: true, repeated: d.repeated}
			n.Inputs[0] = &tree.Node{Op: tree.Limit, Limit: one, Inputs: []*tree.Node{o.planSorted(n.Inputs[0], below)}}
			return filter(n, above)
		}
	}
	if len(call.Order) > 0 && o.estimate(n.Inputs[0], conditions, call.Order).ordered {
		below.order, below.anyOrder = call.Order, false
	}
	var ordered bool
	if n.Inputs[0], ordered = o.plan(n.Inputs[0], below); ordered && below.order != nil {
		call.Order = nil
	}
	return filter(n, above)
}

// copiedMax keeps a long condition over a long union from making a plan as large as their product.
const copiedMax = 1 << 14

func (o *optimizer) mayCopy(e *tree.Expr) bool {
	size := e.Size()
	if o.copied+size > copiedMax {
		return false
	}
	o.copied += size
	return true
}

// union gives each input of a UNION ALL the conditions, written in terms of its own columns.
func (o *optimizer) union(n *tree.Node, d demand) *tree.Node {
	plain := func(e *tree.Expr) bool { return e.Unlabeled().Op == tree.Column || e.Op == tree.Const }
	below, above := partition(d.conditions, func(c *tree.Expr) bool {
		reads := tree.Outer(c)
		for i, e := range n.Exprs {
			if reads.Has(n.Slots[i%len(n.Slots)]) && !plain(e) {
				return false
			}
		}
		return repeatable(c) && o.mayCopy(c)
	})
	for i := range n.Inputs {
		branch := demand{repeated: d.repeated, anyOrder: d.anyOrder}
		if len(d.order) == 0 {
			branch.limit, branch.offset = d.limit, d.offset
		}
		for _, c := range below {
			branch.conditions = append(branch.conditions, c.Replace(func(e *tree.Expr) *tree.Expr {
				if at := slices.Index(n.Slots, e.Slot); e.Op == tree.Column && at >= 0 {
					return n.Exprs[i*len(n.Slots)+at]
				}
				return nil
			}))
		}
		n.Inputs[i], _ = o.plan(n.Inputs[i], branch)
	}
	return filter(n, above)
}

// subqueries plans the queries within the expressions of a subtree that has been planned.
func (o *optimizer) subqueries(n *tree.Node) {
	n.EachExpr(func(e **tree.Expr) { o.subqueriesOf(*e) })
	for _, in := range n.Inputs {
		o.subqueries(in)
	}
}

func (o *optimizer) subqueriesOf(e *tree.Expr) {
	for _, arg := range e.Args {
		o.subqueriesOf(arg)
	}
	if e.Query == nil || o.planned[e] || o.cancelled() {
		return
	}
	o.planned[e] = true
	d := demand{repeated: !e.Query.Outer().Empty(), anyOrder: e.Op != tree.ArrayOf}
	if e.Op == tree.Exists {
		d.limit, d.exact = one, true
	}
	e.Query, _ = o.plan(e.Query, d)
	o.subqueries(e.Query)
}
