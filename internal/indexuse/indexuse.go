// Package indexuse chooses the order of rows that serves a scan best: the primary key's or an index's. It reads no data. Scans follow its
// choice and EXPLAIN shows it, so both say the same.
package indexuse

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// Use is how an order of a partition's rows serves a scan: which stretch of it has all rows that can match, and in which direction to read.
type Use struct {
	// Index is nil for the primary key.
	Index *catalog.Index
	// UniqueColumn says that Index stands for the entries of a UNIQUE column and has its id. They hold no _seq, and NULL has none.
	UniqueColumn bool
	// Columns are what the rows are ordered by. An index that does not end with _seq is ordered by the primary key behind its own columns.
	Columns []catalog.IndexColumn
	// Equal are the values that the first columns have in all rows that can match; NULL is one.
	Equal []datum.Datum
	// Next bounds the column behind them; nil when the filter does not.
	Next *predicate.Range
	// Empty: no row can match.
	Empty bool

	// Ordered: the rows come in the wanted order, backwards with Reverse.
	Ordered, Reverse bool
	// Ties is how many of the first columns have the wanted order backwards while the rest has it forwards: rows that are equal in these
	// columns are read forwards. Zero when all are read alike.
	Ties int

	table   *catalog.Table
	named   bool // the values name single rows
	limited bool
	asked   bool // for an order
}

// Choose returns the order that serves a scan of one partition best. An empty order asks for the primary key's. limit is zero when all rows are
// wanted. An index is chosen for values that the filter gives its first columns, or when it saves sorting all rows for the first few.
func Choose(t *catalog.Table, filter *exprv1.Expr, order []*exprv1.OrderBy, limit uint64) *Use {
	return New(t, filter, order, limit).Choose()
}

// Choose returns the order that serves best; see there.
func (w *Wanted) Choose() *Use {
	best := w.ByKey()
	if best.Empty {
		return best
	}
	for _, u := range w.indexUses() {
		if u.helps() && u.better(best) {
			best = u
		}
	}
	return best
}

// indexUses are the uses of the indexes that may help.
func (w *Wanted) indexUses() (uses []*Use) {
	for i := range w.table.Indexes {
		if x := &w.table.Indexes[i]; x.Ready() && w.concerns(x) {
			uses = append(uses, w.byIndex(x))
		}
	}
	if w.uniqueColumns {
		uses = append(uses, w.uniqueColumnUses()...)
	}
	return uses
}

// concerns reports whether an index can help: its first column is bound by the filter, or comes first in the wanted order.
func (w *Wanted) concerns(x *catalog.Index) bool {
	c, first := x.Columns[0].ID, w.table.KeyColumn(0).ID
	if len(w.order) > 0 {
		first = w.order[0].ID
	}
	return c == first || slices.Contains(w.nulls, c) || slices.ContainsFunc(w.Ranges, func(r predicate.Range) bool { return r.Column == c })
}

// Wanted is what a scan asks for.
type Wanted struct {
	table *catalog.Table
	// Ranges are the bounds that the filter puts on columns.
	Ranges []predicate.Range
	// nulls are the columns that have to be NULL.
	nulls   []uint32
	order   []catalog.IndexColumn
	limited bool
	// uniqueColumns says that the reader can use the entries of UNIQUE columns.
	uniqueColumns bool
}

// New looks at a filter once for all ways to read a table; see Choose for the arguments.
func New(t *catalog.Table, filter *exprv1.Expr, order []*exprv1.OrderBy, limit uint64) *Wanted {
	w := &Wanted{table: t, limited: limit > 0}
	for _, e := range predicate.Conjuncts(filter) {
		if call := e.GetCall(); call.GetName() == "is null" && len(call.GetArgs()) == 1 && call.GetArgs()[0].GetColumnId() != 0 {
			w.nulls = append(w.nulls, call.GetArgs()[0].GetColumnId())
		}
	}
	w.Ranges = predicate.Ranges(filter, t)
	for _, o := range order {
		w.order = append(w.order, catalog.IndexColumn{ID: o.GetColumnId(), Descending: o.GetDescending(), NullsFirst: o.GetNullsFirst()})
	}
	return w
}

// ByKey returns how the primary key serves the scan, whatever the indexes.
func (w *Wanted) ByKey() *Use {
	u := &Use{table: w.table, Columns: keyColumns(w.table), limited: w.limited, asked: len(w.order) > 0}
	w.bound(u, len(u.Columns))
	w.direct(u)
	if u.Ties > 0 { // rows of segments are read in one direction
		u.Ordered, u.Reverse, u.Ties = false, false, 0
	}
	return u
}

func (w *Wanted) byIndex(x *catalog.Index) *Use {
	u := &Use{table: w.table, Index: x, Columns: x.Columns, limited: w.limited, asked: len(w.order) > 0}
	if !x.ByPosition() {
		u.Columns = slices.Concat(x.Columns, keyColumns(w.table))
	}
	boundable := len(u.Columns)
	if x.Unique { // the key stands only behind NULLs
		boundable = len(x.Columns)
	}
	w.bound(u, boundable)
	w.direct(u)
	return u
}

func keyColumns(t *catalog.Table) []catalog.IndexColumn {
	out := make([]catalog.IndexColumn, len(t.Key()))
	for i := range out {
		out[i].ID = t.KeyColumn(i).ID
	}
	return out
}

// bound finds the stretch of the order that the filter leaves. Only the first max columns can be bound.
func (w *Wanted) bound(u *Use, max int) {
	for i := range w.Ranges {
		u.Empty = u.Empty || w.Ranges[i].Empty
	}
	unique := len(w.table.Key())
	if u.Index != nil && u.Index.Unique {
		unique = len(u.Index.Columns)
	} else if u.Index != nil {
		unique = len(u.Columns)
	}
	for i, c := range u.Columns[:max] {
		at := slices.IndexFunc(w.Ranges, func(r predicate.Range) bool { return r.Column == c.ID })
		switch {
		case at >= 0 && len(w.Ranges[at].Points) == 1:
			u.Equal = append(u.Equal, w.Ranges[at].Points[0])
			continue
		case at >= 0:
			u.Next = &w.Ranges[at]
			u.named = u.Next.Points != nil && i+1 == unique && !slices.ContainsFunc(u.Equal, datum.Datum.IsNull)
		case slices.Contains(w.nulls, c.ID):
			u.Equal = append(u.Equal, datum.Null)
			continue
		}
		return
	}
	u.named = len(u.Equal) == unique && !slices.ContainsFunc(u.Equal, datum.Datum.IsNull)
}

// helps reports whether reading an index can be less work than reading the table.
func (u *Use) helps() bool { return len(u.Equal) > 0 || u.Next != nil || u.Ordered && u.limited }

// better reports whether u is to be preferred to another way: values that name single rows, then equality on more columns, then an order that
// saves sorting for the first few rows, then bounds.
func (u *Use) better(than *Use) bool {
	a, b := u.rank(), than.rank()
	return slices.Compare(a[:], b[:]) > 0
}

// orderRank is the element of a rank that says whether the order saves sorting.
const orderRank = 2

func (u *Use) rank() [4]int {
	var r [4]int
	switch {
	case u.named && u.Next == nil:
		return [4]int{2}
	case u.named:
		return [4]int{1}
	}
	r[1] = len(u.Equal)
	if u.Ordered && u.limited {
		r[orderRank] = 1
	}
	switch next := u.Next; {
	case next == nil:
	case next.Points != nil:
		r[3] = 3
	case next.Low.Set && next.Top.Set:
		r[3] = 2
	default:
		r[3] = 1
	}
	return r
}
