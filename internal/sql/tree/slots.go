package tree

import (
	"math/bits"
	"slices"
)

// SlotSet is a set of slots. The zero value is empty.
type SlotSet []uint64

// Add inserts slots.
func (s *SlotSet) Add(slots ...Slot) {
	for _, slot := range slots {
		for int(slot>>6) >= len(*s) {
			*s = append(*s, 0)
		}
		(*s)[slot>>6] |= 1 << (slot & 63)
	}
}

// Has reports whether the set holds a slot.
func (s SlotSet) Has(slot Slot) bool { return int(slot>>6) < len(s) && s[slot>>6]&(1<<(slot&63)) != 0 }

// Union returns the slots of both sets.
func (s SlotSet) Union(other SlotSet) SlotSet {
	if len(s) < len(other) {
		s, other = other, s
	}
	out := slices.Clone(s)
	for i, word := range other {
		out[i] |= word
	}
	return out
}

// Without returns the slots that are not in other.
func (s SlotSet) Without(other SlotSet) SlotSet {
	out := slices.Clone(s)
	for i := range min(len(s), len(other)) {
		out[i] &^= other[i]
	}
	return out
}

// Meets reports whether the sets have a slot in common.
func (s SlotSet) Meets(other SlotSet) bool {
	for i := range min(len(s), len(other)) {
		if s[i]&other[i] != 0 {
			return true
		}
	}
	return false
}

// Empty reports whether the set has no slot.
func (s SlotSet) Empty() bool { return !s.Meets(s) }

// List returns the slots in order.
func (s SlotSet) List() []Slot {
	var list []Slot
	for i, word := range s {
		for ; word != 0; word &= word - 1 {
			list = append(list, Slot(i<<6+bits.TrailingZeros64(word)))
		}
	}
	return list
}

// usage collects the slots that a part of a tree reads and defines.
type usage struct{ read, defined SlotSet }

func (u *usage) expr(e *Expr) {
	switch {
	case e.Op == Column:
		u.read.Add(e.Slot)
	case e.Binds():
		u.defined.Add(e.Slot)
	case e.Query != nil:
		u.node(e.Query)
	}
	for _, arg := range e.Args {
		u.expr(arg)
	}
}

func (u *usage) node(n *Node) {
	u.defined.Add(n.Slots...)
	switch n.Op {
	case With, Recursive:
		u.defined.Add(n.Store)
	case Reference:
		u.read.Add(n.Store)
	}
	n.EachExpr(func(e **Expr) { u.expr(*e) })
	for _, in := range n.Inputs {
		u.node(in)
	}
}

// Outer returns the slots that the expressions read and do not define themselves.
func Outer(exprs ...*Expr) SlotSet {
	var u usage
	for _, e := range exprs {
		u.expr(e)
	}
	return u.read.Without(u.defined)
}

// Outer returns the slots that the subtree reads and does not define, together with further expressions over its rows.
func (n *Node) Outer(over ...*Expr) SlotSet {
	var u usage
	u.node(n)
	for _, e := range over {
		u.expr(e)
	}
	return u.read.Without(u.defined)
}

// Defined returns the slots that the operators of the subtree write, apart from those of subqueries.
func (n *Node) Defined() (set SlotSet) {
	var add func(n *Node)
	add = func(n *Node) {
		set.Add(n.Slots...)
		for _, in := range n.Inputs {
			add(in)
		}
	}
	add(n)
	return set
}
