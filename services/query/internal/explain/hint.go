package explain

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/indexuse"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// reading is how a scan finds its rows. The storage role decides by the same rules.
type reading struct {
	table  *catalog.Table
	filter *exprv1.Expr
	order  []*exprv1.OrderBy
	limit  uint64
}

func (r *reading) use(t *catalog.Table) *indexuse.Use {
	return indexuse.Choose(t, r.filter, r.order, r.limit)
}

// with returns how the rows would be found with one more index, nil when it would not help.
func (r *reading) with(columns []catalog.IndexColumn) *indexuse.Use {
	more := *r.table
	more.Indexes = append(slices.Clip(r.table.Indexes), catalog.Index{Columns: columns})
	if u := r.use(&more); u.Index == &more.Indexes[len(more.Indexes)-1] {
		return u
	}
	return nil
}

// hint is the statement that makes an index for a scan that has none: for its filter, or for an order of which only the first rows are wanted. Empty where
// an index or the primary key serves it, or none would.
func (r *reading) hint() string {
	sorts := len(r.order) > 0 && r.limit > 0
	if now := r.use(r.table); now.Empty || now.Index != nil && (now.Ordered || !sorts) {
		return ""
	}
	equal, bounded := r.conditions()
	best := append(equal, bounded...)
	if sorts {
		if ordered := append(slices.Clip(equal), r.sorted(equal)...); r.ordered(ordered) {
			for len(ordered) > 1 && r.ordered(ordered[:len(ordered)-1]) { // the primary key stands behind the columns of an index
				ordered = ordered[:len(ordered)-1]
			}
			best = ordered
		}
	}
	if len(best) == 0 || r.with(best) == nil || slices.ContainsFunc(r.table.Indexes, func(x catalog.Index) bool { return slices.Equal(x.Columns, best) }) {
		return "" // the last is being built
	}
	t := r.table
	return "CREATE INDEX ON " + sqlfront.QuoteName(t.ShownNamespace()) + "." + sqlfront.QuoteName(t.ShownName()) + " (" +
		sqlfront.IndexColumnsText(t, &catalog.Index{Columns: best}) + ")"
}

func (r *reading) ordered(columns []catalog.IndexColumn) bool {
	u := r.with(columns)
	return u != nil && u.Ordered
}

// conditions are the columns that an index could find rows by: those that the filter gives one value, and one that it bounds.
func (r *reading) conditions() (equal, bounded []catalog.IndexColumn) {
	bare := *r.table
	bare.Indexes = nil // which would be preferred to an index of one column
	for i := range r.table.Columns {
		column := []catalog.IndexColumn{{ID: r.table.Columns[i].ID}}
		if !indexable(&r.table.Columns[i]) {
			continue
		}
		switch u := (&reading{table: &bare, filter: r.filter}).with(column); {
		case u == nil:
		case len(u.Equal) > 0:
			equal = append(equal, column...)
		case bounded == nil:
			bounded = column
		}
	}
	return equal, bounded
}

// sorted are the columns of the wanted order, the first of them ascending: an index is read in both directions.
func (r *reading) sorted(equal []catalog.IndexColumn) (columns []catalog.IndexColumn) {
	turned := r.order[0].GetDescending()
	for _, o := range r.order {
		c := catalog.IndexColumn{ID: o.GetColumnId(), Descending: o.GetDescending() != turned, NullsFirst: o.GetNullsFirst() != turned}
		if column, ok := r.table.ColumnByID(c.ID); ok && (column.Hidden || !indexable(column)) || !ok && c.ID != catalog.SeqColumnID {
			return nil
		}
		if ok := slices.ContainsFunc(slices.Concat(equal, columns), func(o catalog.IndexColumn) bool { return o.ID == c.ID }); !ok {
			columns = append(columns, c)
		}
	}
	return columns
}

// indexable reports whether a column can be in an index.
func indexable(c *catalog.Column) bool {
	k := c.Type.Kind
	return !c.Hidden && k != catalog.JSON && k != catalog.Embedding && k != catalog.File && !c.Modifier.Padded
}
