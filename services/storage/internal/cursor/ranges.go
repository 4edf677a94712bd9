package cursor

// The values of a Seek arrive as terms. This file intersects them with the partition's condition into one range for
// each column, without allocating.

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
)

// pointBytes is charged for each element of a list, and covers its span.
const pointBytes = 160

// onlyNull are the Points of a column that must be NULL. No other Points contain NULL.
var onlyNull = []datum.Datum{datum.Null}

func isNull(r *predicate.Range) bool { return len(r.Points) == 1 && r.Points[0].IsNull() }

// ranges say where the values of columns must lie. Points and bounds have the kind and the scale of their column.
type ranges struct {
	list []predicate.Range
	// points is the memory of the Points that were made here. Other Points are shared and never changed.
	points []datum.Datum
	// empty says that no row can match.
	empty bool
}

func (r *ranges) reset(from []predicate.Range) {
	r.list, r.points, r.empty = append(r.list[:0], from...), r.points[:0], false
	for i := range from {
		r.empty = r.empty || from[i].Empty
	}
}

// of returns the range of a column, or nil.
func (r *ranges) of(column uint32) *predicate.Range {
	for i := range r.list {
		if r.list[i].Column == column {
			return &r.list[i]
		}
	}
	return nil
}

// restrict applies terms with their values.
func (r *ranges) restrict(c *Cursor, terms []tree.Term, values []datum.Datum) error {
	for i := 0; i < len(terms) && !r.empty; i++ {
		term := &terms[i]
		to := r.of(term.Column)
		switch {
		case to != nil && isNull(to) != (term.Op == tree.IsNull): // NULL satisfies no comparison
			r.empty = true
			continue
		case to == nil:
			r.list = append(r.list, predicate.Range{Column: term.Column})
			to = &r.list[len(r.list)-1]
		}
		if term.Op == tree.IsNull {
			to.Points, r.empty = onlyNull, neverNull(c.table, term.Column)
			continue
		}
		if term.Op != tree.Eq && term.Op != tree.In {
			r.cut(c.table, to, term.Op, values[i])
			continue
		}
		from := len(r.points)
		if term.Op == tree.Eq {
			r.addPoint(c.table, to, values[i])
		} else if err := r.addList(c, to, values[i]); err != nil {
			return err
		}
		to.Points = r.points[from:]
		r.empty = len(to.Points) == 0
	}
	return nil
}

// neverNull reports whether a column is one of those for which keys have no encoding of NULL.
func neverNull(t *catalog.Table, column uint32) bool {
	c, ok := t.ColumnByID(column)
	return column == catalog.SeqColumnID || ok && c.PrimaryKey
}

func (r *ranges) addList(c *Cursor, to *predicate.Range, list datum.Datum) error {
	if err := c.hold(list.Len() * pointBytes); err != nil {
		return err
	}
	from := len(r.points)
	for _, d := range list.Elements() {
		r.addPoint(c.table, to, d)
	}
	if err := sortFunc(c.env, r.points[from:], compare); err != nil {
		return err
	}
	distinct := slices.CompactFunc(r.points[from:], func(a, b datum.Datum) bool { return compare(a, b) == 0 })
	r.points = r.points[:from+len(distinct)]
	return nil
}

func (r *ranges) addPoint(t *catalog.Table, to *predicate.Range, d datum.Datum) {
	if d, off, _ := fit(t, to.Column, d); off == 0 && contains(to, d) {
		r.points = append(r.points, d)
	}
}

// cut applies an inequality.
func (r *ranges) cut(t *catalog.Table, to *predicate.Range, op tree.ExprOp, d datum.Datum) {
	// inward is the direction from the bound into the range.
	bound, inward := &to.Low, 1
	if op == tree.Lt || op == tree.Le {
		bound, inward = &to.Top, -1
	}
	d, off, ok := fit(t, to.Column, d)
	if !ok { // every value is on the same side of d
		r.empty = off != inward
		return
	}
	inclusive := off == inward || off == 0 && (op == tree.Le || op == tree.Ge)
	if order := compare(d, bound.Value); !bound.Set || order == inward || order == 0 && !inclusive {
		*bound = predicate.Bound{Set: true, Value: d, Inclusive: inclusive}
	}
	if to.Points == nil {
		return
	}
	for len(to.Points) > 0 && !within(to, to.Points[0]) {
		to.Points = to.Points[1:]
	}
	for n := len(to.Points); n > 0 && !within(to, to.Points[n-1]); n-- {
		to.Points = to.Points[:n-1]
	}
	r.empty = len(to.Points) == 0
}

// fit gives a decimal the scale that its column has in keys. off compares the result with d. If d is beyond all values
// of the column, ok is false and off compares those values with d.
func fit(t *catalog.Table, column uint32, d datum.Datum) (fitted datum.Datum, off int, ok bool) {
	if d.Kind() != datum.KindDecimal {
		return d, 0, true
	}
	c, _ := t.AnyColumn(column)
	if _, _, scale := d.AsDecimal(); scale == c.Type.Scale {
		return d, 0, true
	}
	fitted, err := datum.Rounded(d, c.Type)
	if err != nil { // it fails only for values that are too large
		return d, compare(datum.Int(0), d), false
	}
	return fitted, compare(fitted, d), true
}

func compare(a, b datum.Datum) int {
	order, _ := datum.Compare(a, b)
	return order
}

func within(r *predicate.Range, d datum.Datum) bool {
	if r.Low.Set {
		if order := compare(d, r.Low.Value); order < 0 || order == 0 && !r.Low.Inclusive {
			return false
		}
	}
	if r.Top.Set {
		if order := compare(d, r.Top.Value); order > 0 || order == 0 && !r.Top.Inclusive {
			return false
		}
	}
	return true
}

// contains reports whether a value is in a range.
func contains(r *predicate.Range, d datum.Datum) bool {
	switch {
	case d.IsNull() || isNull(r):
		return d.IsNull() && isNull(r)
	case r.Points == nil:
		return within(r, d)
	case len(r.Points) == 1:
		return compare(r.Points[0], d) == 0
	}
	_, found := slices.BinarySearchFunc(r.Points, d, compare)
	return found
}

// exclude reports whether the statistics of some rows prove that none of them matches.
func (r *ranges) exclude(t *catalog.Table, between cold.Between) bool {
	for i := range r.list {
		least, greatest, ok := between(r.list[i].Column) // these say nothing of NULL
		if ok && !isNull(&r.list[i]) && Comparable(t, r.list[i].Column, least) && !r.list[i].Meets(least, greatest) {
			return true
		}
	}
	return false
}

// Comparable reports whether a value from a segment's statistics has the column's current kind and scale. Others are
// from before the column's type was changed.
func Comparable(t *catalog.Table, column uint32, d datum.Datum) bool {
	c, ok := t.AnyColumn(column)
	if !ok || d.Kind() != datum.KindOf(c.Type) {
		return false
	}
	_, _, scale := d.AsDecimal()
	return c.Type.Kind != catalog.Decimal || scale == c.Type.Scale
}
