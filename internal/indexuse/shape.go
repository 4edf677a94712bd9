package indexuse

// A plan is compiled before the values of its parameters are known, and a join reads a table with new values for each
// outer row. This file chooses from the shape of the conditions alone, so that the choice is made once.

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
)

// Restriction is a set of the ways in which conditions restrict a column.
type Restriction uint8

// The restrictions.
const (
	Equal Restriction = 1 << iota
	InList
	LowerBound
	UpperBound
	IsNull
)

// Restricted is a column with its restrictions.
type Restricted struct {
	Column uint32
	By     Restriction
}

// Shape lists the restricted columns, each once.
type Shape []Restricted

// With adds a restriction. Like append, it may change s.
func (s Shape) With(column uint32, by Restriction) Shape {
	for i := range s {
		if s[i].Column == column {
			s[i].By |= by
			return s
		}
	}
	return append(s, Restricted{column, by})
}

// Of returns the restrictions of a column.
func (s Shape) Of(column uint32) Restriction {
	for _, r := range s {
		if r.Column == column {
			return r.By
		}
	}
	return 0
}

// ForShape is New for conditions whose values are not known. The values in its uses are placeholders. limited says that
// only the first rows in the order are needed. The entries of UNIQUE columns count as indexes.
func ForShape(t *catalog.Table, shape Shape, order []catalog.IndexColumn, limited bool) *Wanted {
	w := &Wanted{table: t, order: order, limited: limited, uniqueColumns: true}
	placeholder := datum.Bool(true)
	for _, c := range shape {
		r := predicate.Range{Column: c.Column}
		switch {
		case c.By == IsNull:
			w.nulls = append(w.nulls, c.Column)
			continue
		case c.By&Equal != 0:
			r.Points = []datum.Datum{placeholder}
		case c.By&InList != 0:
			r.Points = []datum.Datum{placeholder, placeholder}
		default:
			r.Low.Set, r.Top.Set = c.By&LowerBound != 0, c.By&UpperBound != 0
		}
		w.Ranges = append(w.Ranges, r)
	}
	return w
}

// Over returns how the order that another use reads serves this scan.
func (w *Wanted) Over(other *Use) *Use {
	if other.Index == nil {
		return w.ByKey()
	}
	u := w.byIndex(other.Index)
	u.UniqueColumn = other.UniqueColumn
	return u
}

// Rival returns the use that is faster than best for other values or other data, or nil. When few rows are needed, one
// of the two has the order and stops early if many rows match, and the other has bounds and reads little if few match.
func (w *Wanted) Rival(best *Use) *Use {
	if !w.limited || best.named {
		return nil
	}
	var rival *Use
	for _, u := range append(w.indexUses(), w.ByKey()) {
		suits := u.Ordered && !best.Ordered || best.Ordered && !u.Ordered && u.Narrower(best)
		if suits && (rival == nil || !rival.better(u)) {
			rival = u
		}
	}
	return rival
}

// Narrower reports whether u is expected to leave fewer rows than another use, whatever their order.
func (u *Use) Narrower(than *Use) bool {
	a, b := u.rank(), than.rank()
	a[orderRank], b[orderRank] = 0, 0
	return slices.Compare(a[:], b[:]) > 0
}

// Named reports whether the values identify single rows.
func (u *Use) Named() bool { return u.named }

// uniqueColumnUses are the uses of the UNIQUE columns in which no wanted row has NULL.
func (w *Wanted) uniqueColumnUses() (uses []*Use) {
	for i := range w.table.Columns {
		c := &w.table.Columns[i]
		if !c.Unique || c.PrimaryKey && len(w.table.Key()) == 1 {
			continue
		}
		x := &catalog.Index{ID: c.ID, Name: c.Name, Unique: true, Columns: []catalog.IndexColumn{{ID: c.ID}}}
		bounded := slices.ContainsFunc(w.Ranges, func(r predicate.Range) bool { return r.Column == c.ID })
		if (bounded || c.NotNull) && w.concerns(x) {
			uses = append(uses, w.Over(&Use{Index: x, UniqueColumn: true}))
		}
	}
	return uses
}
