package optimize

import (
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
)

// Assumed sizes. They only need to rank a lookup by key before a lookup by index, and both before a full scan.
const (
	tableRows   = 100_000
	indexRows   = 100 // for one value of an index's first column
	derivedRows = 100 // of a function or a subquery that is not looked into
	limitRows   = 20  // of a LIMIT that is a parameter
	// seekCost is the time to find a row by its key, in rows read one after the other.
	seekCost = 8
	// equalShare and otherShare are the parts of the rows that pass a condition.
	equalShare = 0.05
	otherShare = 0.5
)

// path is what the best key or index of a table does for some terms.
type path struct {
	// equal is the number of leading columns that have given values, and ranged says that the next one is bounded.
	equal  int
	ranged bool
	// unique says that the terms name at most one row, and listed that they do so for each value of a list.
	unique, listed bool
	// ordered says that an index which uses no fewer equalities returns the rows in the wanted order.
	ordered bool
}

func (p path) rows() float64 {
	rows := float64(tableRows)
	switch {
	case p.unique:
		return 1
	case p.listed:
		return limitRows
	case p.equal > 0:
		rows = indexRows / float64(p.equal)
	}
	if p.ranged {
		rows /= 4
	}
	return rows
}

// indexesOf lists the orders in which a table can be read, each followed by the primary key.
func indexesOf(t *catalog.Table) (indexes []catalog.Index) {
	var key []catalog.IndexColumn
	for i := range t.Key() {
		key = append(key, catalog.IndexColumn{ID: t.KeyColumn(i).ID})
	}
	indexes = append(indexes, catalog.Index{Columns: key, Unique: true})
	for _, x := range t.Indexes {
		if x.Job == "" {
			indexes = append(indexes, x)
		}
	}
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Unique && !c.PrimaryKey {
			indexes = append(indexes, catalog.Index{Columns: []catalog.IndexColumn{{ID: c.ID}}, Unique: true})
		}
	}
	return indexes
}

func (s scanned) path(terms []tree.Term, order []tree.ColumnOrder) (best path) {
	t := s.table.Stored
	if t == nil || s.table.AllUsers || t.Kind == catalog.StreamTable {
		return best
	}
	has := func(column uint32, ops ...tree.ExprOp) bool {
		return slices.ContainsFunc(terms, func(term tree.Term) bool { return term.Column == column && slices.Contains(ops, term.Op) })
	}
	order = slices.DeleteFunc(slices.Clone(order), func(key tree.ColumnOrder) bool { return has(key.Column, tree.Eq, tree.IsNull) })
	indexes, orderedEqual := indexesOf(t), -1
	if s.Scan.IncludeDeleted { // deleted rows have no index entries
		indexes = indexes[:1]
	}
	for i, x := range indexes {
		var p path
		single := 0
		for p.equal < len(x.Columns) && has(x.Columns[p.equal].ID, tree.Eq, tree.IsNull, tree.In) {
			if single == p.equal && has(x.Columns[p.equal].ID, tree.Eq, tree.IsNull) {
				single++
			}
			p.equal++
		}
		p.ranged = p.equal < len(x.Columns) && has(x.Columns[p.equal].ID, tree.Lt, tree.Le, tree.Gt, tree.Ge)
		p.listed = x.Unique && p.equal == len(x.Columns) && !slices.ContainsFunc(x.Columns, func(c catalog.IndexColumn) bool { return has(c.ID, tree.IsNull) })
		if p.unique = p.listed && single == p.equal; p.rows() < best.rows() {
			best = p
		}
		following := x.Columns[single:]
		if i > 0 {
			following = slices.Concat(following, indexes[0].Columns)
		}
		if p.unique || provides(t, following, order) {
			orderedEqual = max(orderedEqual, p.equal)
		}
	}
	best.ordered = orderedEqual >= min(best.equal, 1)
	return best
}

// provides reports whether index columns, read forwards or backwards, begin with an order.
func provides(t *catalog.Table, columns []catalog.IndexColumn, order []tree.ColumnOrder) bool {
	if len(order) > len(columns) {
		return false
	}
	for i, key := range order {
		c, backwards := columns[i], order[0].Descending != columns[0].Descending
		column, _ := t.AnyColumn(c.ID)
		nullsMatter := column == nil || !column.NotNull && !column.PrimaryKey
		if c.ID != key.Column || c.Descending != key.Descending != backwards || nullsMatter && c.NullsFirst != key.NullsFirst != backwards {
			return false
		}
	}
	return true
}

// estimate describes one pass over a subtree that has not been planned yet.
type estimate struct {
	rows, cost float64
	// indexed says that an index narrows its scan, and ordered that one provides the wanted order.
	indexed, ordered bool
}

func share(conditions []*tree.Expr) float64 {
	part := 1.0
	for _, c := range conditions {
		if c.Op == tree.Eq {
			part *= equalShare
		} else {
			part *= otherShare
		}
	}
	return part
}

// estimate follows conditions and an order down as plan would, without changing anything.
func (o *optimizer) estimate(n *tree.Node, conditions []*tree.Expr, order []tree.SortKey) (e estimate) {
	if o.cancelled() {
		return e
	}
	var above []*tree.Expr
	switch n.Op {
	case tree.TableScan:
		return o.estimateScan(o.scanned(n), conditions, order)
	case tree.Filter:
		return o.estimate(n.Inputs[0], slices.Concat(n.Exprs, conditions), order)
	case tree.With:
		return o.estimate(n.Inputs[1], conditions, order)
	case tree.Values:
		e, above = estimate{rows: float64(n.Count), cost: float64(n.Count)}, conditions
	case tree.Project, tree.Expand, tree.Sort, tree.Aggregate, tree.Window, tree.Distinct, tree.Limit:
		conditions, above = splitFor(n, conditions)
		if n.Op != tree.Project {
			order = nil
		}
		e = resized(n, o.estimate(n.Inputs[0], conditions, order))
	default:
		e, above = estimate{rows: derivedRows, cost: derivedRows}, conditions
	}
	e.rows = max(e.rows*share(above), 1)
	return e
}

// resized applies an operator to the estimate of its input.
func resized(n *tree.Node, e estimate) estimate {
	switch {
	case n.Op == tree.Expand:
		e.rows *= limitRows
	case n.Op == tree.Aggregate && len(n.Keys) == 0:
		e.rows = 1
	case n.Op == tree.Aggregate || n.Op == tree.Distinct:
		e.rows = math.Sqrt(e.rows)
	case n.Op == tree.Limit:
		e.rows = min(e.rows, rowCount(n.Limit))
	}
	return e
}

func rowCount(limit *tree.Expr) float64 {
	switch {
	case limit == nil:
		return math.Inf(1)
	case limit.Unlabeled().Op == tree.Const && !limit.Value.IsNull():
		return float64(limit.Value.AsInt())
	}
	return limitRows
}

func (o *optimizer) estimateScan(s scanned, conditions []*tree.Expr, order []tree.SortKey) estimate {
	terms, rest := o.terms(s, conditions)
	columns := o.columnOrder(s, terms, order)
	p := s.path(terms, columns)
	read := p.rows()
	if arms := s.alternatives(terms, rest); arms != nil {
		read = 0
		for _, arm := range arms {
			read += s.path(slices.Concat(terms, arm), nil).rows()
		}
	}
	unused := math.Pow(otherShare, float64(max(len(terms)-p.equal, 0)))
	return estimate{rows: max(read*share(rest)*unused, 1), cost: seekCost + read, indexed: read < tableRows, ordered: columns != nil && p.ordered}
}

// servedByIndex reports whether conditions on outer rows let an index narrow the subtree's scan further.
func (o *optimizer) servedByIndex(n *tree.Node, own, outer []*tree.Expr) bool {
	with := o.estimate(n, slices.Concat(own, outer), nil)
	hasEquality := slices.ContainsFunc(outer, func(c *tree.Expr) bool { return c.Op == tree.Eq })
	// A range alone leaves too many rows when an equality could be hashed instead.
	return with.cost < o.estimate(n, own, nil).cost && (with.cost <= seekCost+indexRows || !hasEquality)
}

// Bulk reports whether a planned query reads all rows of a stored table, so that its time grows with the table.
func Bulk(q *bind.Query) (bulk bool) {
	q.Plan.Walk(func(n *tree.Node) { bulk = bulk || n.Op == tree.TableScan && Whole(q, n) })
	return bulk
}

// Whole reports whether a planned scan reads all rows of a stored table.
func Whole(q *bind.Query, n *tree.Node) bool {
	if q.Tables[n.Scan.Table].Stored == nil {
		return false
	}
	p := (&optimizer{tables: q.Tables}).scanned(n).path(n.Scan.Terms, n.Scan.Order)
	return p.equal == 0 && len(n.Scan.AnyOf) == 0 && (n.Limit == nil || !p.ordered)
}
