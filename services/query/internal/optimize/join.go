package optimize

import (
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// A tree of inner and left joins is flattened into a list of members, which are then joined one at a time.

// member is an input of the joins.
type member struct {
	node *tree.Node
	// defines are its slots. needs are the slots of other members that must be joined before it.
	defines, needs tree.SlotSet
	// lateral says that its rows depend on those of other members.
	lateral bool
	// optional marks the right side of a left join, whose conditions are on.
	optional bool
	on       []*tree.Expr
}

// condition is a condition of the joins, with the slots of the members that it reads.
type condition struct {
	expr  *tree.Expr
	reads []tree.Slot
}

type joinGraph struct {
	*optimizer
	members    []*member
	conditions []condition
	// all are the slots of all members.
	all tree.SlotSet
}

// searchedMembersMax is the number of members up to which every one is tried as the first.
const searchedMembersMax = 10

func (o *optimizer) joins(n *tree.Node, d demand) (_ *tree.Node, ordered bool) {
	d.joined = true
	g := &joinGraph{optimizer: o, all: n.Defined()}
	movable, volatile := partition(g.flatten(n, d.conditions), func(c *tree.Expr) bool { return !c.Volatile() })
	for _, c := range movable {
		g.conditions = append(g.conditions, condition{c, g.within(tree.Outer(c)).List()})
	}
	sequence := g.bestSequence(d)
	var joined tree.SlotSet
	for i, m := range sequence {
		conditions := g.applicable(joined, m, i == 0)
		if i == 0 {
			n, ordered = g.first(m, conditions, d)
		} else {
			n = g.attach(n, joined, m, conditions, d)
		}
		joined = joined.Union(m.defines)
	}
	return filter(n, volatile), ordered
}

func (g *joinGraph) within(set tree.SlotSet) tree.SlotSet { return set.Without(set.Without(g.all)) }

// flatten adds the members of a subtree, and returns the conditions with those of its inner joins.
func (g *joinGraph) flatten(n *tree.Node, conditions []*tree.Expr) []*tree.Expr {
	if n.Op != tree.InnerJoin && n.Op != tree.LeftJoin {
		needs := g.within(n.Outer())
		g.members = append(g.members, &member{node: n, defines: n.Defined(), needs: needs, lateral: !needs.Empty()})
		return conditions
	}
	right := n.Inputs[1]
	padded := right.Defined()
	if n.Op == tree.InnerJoin || slices.ContainsFunc(conditions, func(c *tree.Expr) bool { return rejectsNull(c, padded) }) {
		return g.flatten(right, g.flatten(n.Inputs[0], slices.Concat(n.Exprs, conditions)))
	}
	conditions = g.flatten(n.Inputs[0], conditions)
	lateral := g.within(right.Outer())
	g.members = append(g.members, &member{node: right, defines: padded, lateral: !lateral.Empty(), optional: true, on: n.Exprs,
		needs: n.Inputs[0].Defined().Union(g.within(right.Outer(n.Exprs...)))})
	return conditions
}

// rejectsNull reports whether a condition cannot be true when the slots are NULL.
func rejectsNull(c *tree.Expr, slots tree.SlotSet) bool {
	isSlot := func(e *tree.Expr) bool { return e.Unlabeled().Op == tree.Column && slots.Has(e.Unlabeled().Slot) }
	switch c.Op {
	case tree.Eq, tree.Ne, tree.Lt, tree.Le, tree.Gt, tree.Ge:
		return slices.ContainsFunc(c.Args, isSlot)
	case tree.In:
		return isSlot(c.Args[0])
	case tree.Not:
		return c.Args[0].Op == tree.IsNull && isSlot(c.Args[0].Args[0])
	}
	return isSlot(c)
}

// applicable returns the conditions that can be evaluated once m is joined, and not before.
func (g *joinGraph) applicable(joined tree.SlotSet, m *member, isFirst bool) (list []*tree.Expr) {
	missing := func(slot tree.Slot) bool { return !joined.Has(slot) && !m.defines.Has(slot) }
	for _, c := range g.conditions {
		if (isFirst || slices.ContainsFunc(c.reads, m.defines.Has)) && !slices.ContainsFunc(c.reads, missing) {
			list = append(list, c.expr)
		}
	}
	return list
}

// access is how the rows of a member are found for each row that has been joined.
type access struct {
	// own are the conditions on the member alone, and linking those that also read the joined rows.
	own, linking []*tree.Expr
	// restarted says that the member runs for each joined row. Otherwise it runs once, into a hash table.
	restarted bool
}

func (g *joinGraph) access(joined tree.SlotSet, m *member, conditions []*tree.Expr) (a access) {
	if m.optional {
		conditions = m.on
	}
	a.linking, a.own = partition(conditions, func(c *tree.Expr) bool { return tree.Outer(c).Meets(joined) || c.Volatile() })
	a.restarted = m.lateral || len(a.linking) > 0 && !volatile(m.node) && g.servedByIndex(m.node, a.own, a.linking)
	return a
}

func volatile(n *tree.Node) bool { return (&tree.Expr{Query: n}).Volatile() }

// step estimates the rows after m is joined to so many, and the cost of doing so: once, and for all rows.
func (g *joinGraph) step(joined tree.SlotSet, rows float64, m *member) (after, fixed, perRows float64) {
	conditions := g.applicable(joined, m, false)
	a := g.access(joined, m, conditions)
	var matches float64
	if a.restarted {
		e := g.estimate(m.node, slices.Concat(a.own, a.linking), nil)
		matches, perRows = e.rows, rows*e.cost
	} else {
		e := g.estimate(m.node, a.own, nil)
		keys, _, rest := equalities(a.linking, m.defines)
		if matches = e.rows; len(keys) > 0 {
			matches = min(matches*equalShare, indexRows)
		}
		fixed, perRows = e.cost, rows*(1+matches)
		matches *= share(rest)
	}
	if m.optional {
		matches = max(matches, 1) * share(conditions)
	}
	return max(rows*matches, 1), fixed, perRows
}

// bestSequence tries each possible first member, and continues greedily. On a tie the order of the text wins.
func (g *joinGraph) bestSequence(d demand) []*member {
	best, lowest := g.members, math.Inf(1)
	for _, first := range g.members {
		if first.optional || !first.needs.Empty() || g.cancelled() {
			continue
		}
		if sequence, cost := g.sequenceFrom(first, d); cost < lowest {
			best, lowest = sequence, cost
		}
		if len(g.members) > searchedMembersMax {
			break
		}
	}
	return best
}

func (g *joinGraph) sequenceFrom(first *member, d demand) (sequence []*member, cost float64) {
	start := g.estimate(first.node, g.applicable(nil, first, true), d.order)
	sequence, joined, rows := []*member{first}, first.defines, start.rows
	var fixed, lazy float64
	for len(sequence) < len(g.members) {
		var next *member
		var nextRows, nextFixed, nextLazy float64
		for _, m := range g.members {
			if slices.Contains(sequence, m) || !m.needs.Without(m.defines).Without(joined).Empty() {
				continue
			}
			if r, f, l := g.step(joined, rows, m); next == nil || r+f+l < nextRows+nextFixed+nextLazy {
				next, nextRows, nextFixed, nextLazy = m, r, f, l
			}
		}
		if next == nil || g.cancelled() {
			return nil, math.Inf(1)
		}
		sequence, joined, rows = append(sequence, next), joined.Union(next.defines), nextRows
		fixed, lazy = fixed+nextFixed, lazy+nextLazy
	}
	switch needed := min(rowCount(d.limit)/rows, 1); {
	case len(d.order) == 0 || start.ordered:
		return sequence, fixed + (start.cost+lazy)*needed
	case g.sortsFirst(first, d):
		return sequence, fixed + start.cost + start.rows + lazy*needed
	}
	return sequence, fixed + start.cost + lazy + rows
}

// sortsFirst reports whether the order depends on one member alone. Joins keep the order of their outer side.
func (g *joinGraph) sortsFirst(m *member, d demand) bool {
	return len(d.order) > 0 && g.within(tree.Outer(orderExprs(d.order)...)).Without(m.defines).Empty()
}

func (g *joinGraph) first(m *member, conditions []*tree.Expr, d demand) (_ *tree.Node, ordered bool) {
	sorts := g.sortsFirst(m, d)
	if d.conditions, d.exact = conditions, false; sorts {
		return g.planSorted(m.node, d), true
	}
	if len(d.order) > 0 {
		d.order, d.limit, d.offset = nil, nil, nil
	}
	n, _ := g.plan(m.node, d)
	return n, false
}

// attach joins a member to the rows so far.
func (g *joinGraph) attach(outer *tree.Node, joined tree.SlotSet, m *member, conditions []*tree.Expr, d demand) *tree.Node {
	a := g.access(joined, m, conditions)
	n := &tree.Node{Op: tree.InnerJoin, Inputs: []*tree.Node{outer, nil}}
	if a.restarted {
		n.Inputs[1], _ = g.plan(m.node, demand{conditions: slices.Concat(a.own, a.linking), anyOrder: d.anyOrder, repeated: true})
	} else {
		hash := &tree.Node{Op: tree.Hash, All: volatile(m.node)}
		hash.Keys, hash.Exprs, n.Exprs = equalities(a.linking, m.defines)
		inner, _ := g.plan(m.node, demand{conditions: a.own, anyOrder: d.anyOrder, repeated: d.repeated, joined: true})
		hash.Inputs, n.Inputs[1] = []*tree.Node{inner}, hash
	}
	if !m.optional {
		return n
	}
	n.Op = tree.LeftJoin
	return filter(n, conditions)
}

func (o *optimizer) fullJoin(n *tree.Node, d demand) *tree.Node {
	hash := &tree.Node{Op: tree.Hash, All: true, Inputs: []*tree.Node{nil}}
	hash.Keys, hash.Exprs, n.Exprs = equalities(n.Exprs, n.Inputs[1].Defined())
	hash.Inputs[0], _ = o.plan(n.Inputs[1], d.whole(nil))
	n.Inputs[0], _ = o.plan(n.Inputs[0], d.whole(nil))
	n.Inputs[1] = hash
	return n
}
