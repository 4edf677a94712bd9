package optimize

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// prune removes the columns that nothing reads, and tells the operators that store rows which slots to keep. needed are
// the slots that are read above n. It returns the operator that takes the place of n.
func (o *optimizer) prune(n *tree.Node, needed tree.SlotSet) *tree.Node {
	if o.cancelled() {
		return n
	}
	switch n.Op {
	case tree.TableScan:
		n.Scan.Columns = kept(n.Scan.Columns, n.Slots, needed)
		n.Slots = kept(n.Slots, n.Slots, needed)
	case tree.Project:
		if len(n.Slots) == 0 { // the output of the plan
			break
		}
		n.Exprs = kept(n.Exprs, n.Slots, needed)
		if n.Slots = kept(n.Slots, n.Slots, needed); len(n.Slots) == 0 {
			return o.prune(n.Inputs[0], needed)
		}
	case tree.Append:
		if len(n.Slots) > 0 {
			n.Exprs = kept(n.Exprs, n.Slots, needed)
			n.Slots = kept(n.Slots, n.Slots, needed)
		}
	}
	below := needed
	var exprs []*tree.Expr
	n.EachExpr(func(e **tree.Expr) {
		o.pruneSubqueries(*e)
		exprs = append(exprs, *e)
	})
	below = below.Union(tree.Outer(exprs...))
	for i := range slices.Backward(n.Inputs) {
		if n.Inputs[i] = o.prune(n.Inputs[i], below); i > 0 { // the inner side of a join reads the outer side
			below = below.Union(n.Inputs[i].Outer())
		}
	}
	if n.Op == tree.Sort || n.Op == tree.Window || n.Op == tree.Hash {
		defined := n.Inputs[0].Defined()
		n.Keep = defined.Without(defined.Without(needed)).List()
	}
	return n
}

// kept filters a list that has one or more runs of an entry for each slot.
func kept[T any](list []T, slots []tree.Slot, needed tree.SlotSet) (out []T) {
	for i, v := range list {
		if needed.Has(slots[i%len(slots)]) {
			out = append(out, v)
		}
	}
	return out
}

func (o *optimizer) pruneSubqueries(e *tree.Expr) {
	for _, arg := range e.Args {
		o.pruneSubqueries(arg)
	}
	if e.Query != nil {
		e.Query = o.prune(e.Query, tree.Outer(e.Args...))
	}
}
