package tree

import (
	"slices"
)

// Equal reports whether two expressions are written alike, as GROUP BY and DISTINCT require. Two subqueries are equal
// only if they are the same one, or have the same number in Index.
func Equal(a, b *Expr) bool { return equal(a, b, nil) }

// equal compares under a renaming of the slots that the expressions bind themselves.
func equal(a, b *Expr, renamed [][2]Slot) bool {
	if a == b || a == nil || b == nil {
		return a == b
	}
	if a.Query != nil && b.Query != nil && a.Index > 0 {
		return a.Index == b.Index && a.Type.Equal(b.Type)
	}
	if a.Op != b.Op || a.Value != b.Value || a.Index != b.Index || a.Func != b.Func || a.Query != b.Query || len(a.Args) != len(b.Args) {
		return false
	}
	if a.Binds() {
		renamed = append(renamed, [2]Slot{a.Slot, b.Slot})
	} else if a.Slot != b.Slot && !slices.Contains(renamed, [2]Slot{a.Slot, b.Slot}) {
		return false
	}
	return a.Type.Equal(b.Type) && slices.EqualFunc(a.Args, b.Args, func(x, y *Expr) bool { return equal(x, y, renamed) })
}

// EqualOrder reports whether two orders are written alike.
func EqualOrder(a, b []SortKey) bool {
	return slices.EqualFunc(a, b, func(x, y SortKey) bool {
		return x.Descending == y.Descending && x.NullsFirst == y.NullsFirst && Equal(x.Expr, y.Expr)
	})
}

// Replace returns e with the parts exchanged for which replacement returns an expression, from the outside in. It does
// not look into the operators of subqueries.
func (e *Expr) Replace(replacement func(*Expr) *Expr) *Expr {
	if other := replacement(e); other != nil {
		return other
	}
	out := e
	for i, arg := range e.Args {
		if other := arg.Replace(replacement); other != arg {
			if out == e {
				changed := *e
				changed.Args, out = slices.Clone(e.Args), &changed
			}
			out.Args[i] = other
		}
	}
	return out
}

// HasSubquery reports whether a part of e runs a query. Such an expression must stand in a plan only once.
func (e *Expr) HasSubquery() bool {
	return e.Query != nil || slices.ContainsFunc(e.Args, (*Expr).HasSubquery)
}
