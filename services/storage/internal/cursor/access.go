package cursor

// This file chooses how a scan reads its rows. The choice depends on the table's definition and on the shape of the
// terms, never on their values, so it is made once for a cached plan.

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/indexuse"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
)

// path is the primary key or an index, with the conditions that bound it.
type path struct {
	*indexuse.Use
	// bounding are the columns for which spans may have values.
	bounding []catalog.IndexColumn
	// alternatives are the positions in Scan.AnyOf whose spans are read. Without any, the terms alone give the spans.
	alternatives []int
}

// method is how an access finds rows.
type method uint8

const (
	// byKey reads the table in the order of its primary key.
	byKey method = iota
	// byIndex follows an index, and fetches each row that its entry does not cover.
	byIndex
	// byPicking collects the keys from one or more paths, sorts them, and then fetches the rows.
	byPicking
)

// access is one way to produce the rows of a scan.
type access struct {
	method method
	paths  []path
	// sorted says that the rows must be sorted afterwards. picksInOrder says that byPicking sorts the keys by the scan's
	// order instead of the primary key.
	sorted, picksInOrder bool
	// covering says that index entries have all needed values. entry decodes those that they have; it may be nil.
	covering bool
	entry    *entryLayout
	// entryTests and rowTests are the columns whose ranges are checked on index entries and on rows.
	entryTests, rowTests []uint32
	// tested decodes what is needed to accept and to sort a row, and all also what is returned. tested is nil if it would
	// have no columns.
	tested, all *rowcodec.Projection
}

// strategy has the accesses of a scan.
type strategy struct {
	// first is tried first. If there is a rival, the two take turns with a growing allowance of work: see Cursor.retry.
	first, rival *access
	// table needs no index.
	table *access
	// columns are all that the scan reads, for segments.
	columns []uint32
}

// chooser makes a strategy.
type chooser struct {
	table *catalog.Table
	scan  *tree.Scan
	order []catalog.IndexColumn
	// shape is that of the terms and of the partition's condition.
	shape     indexuse.Shape
	condition []uint32
	limited   bool
	columns   []uint32
}

func choose(n *tree.Node, order []catalog.IndexColumn, p *Partition) strategy {
	scan := n.Scan
	h := chooser{table: p.Table, scan: scan, order: order, shape: shapeOf(p.condition.shape, scan.Terms),
		condition: p.condition.columns, limited: n.Limit != nil}
	h.columns = cold.Columns(slices.Concat(scan.Columns, h.condition, termColumns(scan.Terms), idsOf(order)))
	// The optimizer asks for an order without a limit only when it expects an index to have it.
	wanted := indexuse.ForShape(h.table, h.shape, order, len(order) > 0 || h.limited && !scan.AnyOrder)
	s := strategy{columns: h.columns, table: h.access(h.refined(wanted.ByKey()))}
	if h.table.Kind == catalog.StreamTable || scan.IncludeDeleted { // such rows have no index entries
		s.first = s.table
		return s
	}
	best := wanted.Choose()
	rival := wanted.Rival(best)
	if paths := h.alternativePaths(wanted, best); paths == nil {
		s.first = h.access(h.refined(best))
	} else if s.first = h.access(paths...); !s.first.collects() {
		rival = nil
	} else if best.Ordered {
		rival = best
	}
	if rival != nil && h.limited && !h.anyOrder() {
		s.rival = h.access(h.refined(rival))
	}
	return s
}

// collects reports whether the access reads all of its spans before it returns a row.
func (a *access) collects() bool { return a.sorted || a.method == byPicking }

func (h *chooser) anyOrder() bool { return h.scan.AnyOrder && len(h.order) == 0 }

// alternativePaths returns paths that together have the rows of all alternatives, if each reads less than base.
func (h *chooser) alternativePaths(wanted *indexuse.Wanted, base *indexuse.Use) (paths []path) {
	for i, terms := range h.scan.AnyOf {
		use := indexuse.ForShape(h.table, shapeOf(h.shape, terms), nil, false).Choose()
		if !use.Narrower(base) {
			return nil
		}
		at := slices.IndexFunc(paths, func(p path) bool { return indexID(p.Use) == indexID(use) })
		if at < 0 {
			at, paths = len(paths), append(paths, h.refined(wanted.Over(use)))
			paths[at].alternatives = nil
		}
		paths[at].alternatives = append(paths[at].alternatives, i)
	}
	return paths
}

func indexID(u *indexuse.Use) uint32 {
	if u.Index == nil {
		return 0
	}
	return u.Index.ID
}

// refined returns the path of a use, narrowed by all alternatives.
func (h *chooser) refined(u *indexuse.Use) path {
	p := path{Use: u, bounding: u.Columns}
	if u.Index != nil && u.Index.Unique { // its entries end with the primary key only after a NULL
		p.bounding = u.Index.Columns
	}
	for i := range h.scan.AnyOf {
		p.alternatives = append(p.alternatives, i)
	}
	// A run of ties must lie in one span. Alternatives, or a list for a later column, would split it.
	listed := func(c catalog.IndexColumn) bool { return h.shape.Of(c.ID)&indexuse.InList != 0 }
	if u.Ties > 0 && u.Ties < len(p.bounding) && (len(p.alternatives) > 0 || slices.ContainsFunc(p.bounding[u.Ties:], listed)) {
		p.bounding = p.bounding[:u.Ties]
	}
	return p
}

func (h *chooser) access(paths ...path) *access {
	a, p := &access{paths: paths}, &paths[0]
	inOrder := p.Ordered || h.anyOrder()
	var known, inEntry []uint32
	if len(paths) == 1 {
		known = idsOf(enforced(p.bounding, h.shape))
		inEntry = entryColumns(h.table, p.Use)
	}
	switch {
	case len(paths) == 1 && p.Index == nil:
		if a.method, a.sorted = byKey, !inOrder; a.sorted {
			known = nil // segments may be read best first, without spans
		}
	case len(paths) == 1 && len(without(h.columns, inEntry)) == 0:
		a.method, a.covering, a.sorted = byIndex, true, !inOrder
	case len(paths) == 1 && (p.Ordered || inOrder && (h.limited || p.Named())):
		a.method = byIndex
	default:
		a.method = byPicking
		a.picksInOrder = len(h.order) > 0 && len(without(idsOf(h.order), inEntry)) == 0
		a.sorted = len(h.order) > 0 && !a.picksInOrder
	}
	tests := without(termColumns(h.scan.Terms), known)
	a.rowTests = without(tests, inEntry)
	a.entryTests = without(tests, a.rowTests)
	h.project(a)
	return a
}

// project decides which columns are decoded at which point.
func (h *chooser) project(a *access) {
	tested, fromEntry := slices.Concat(a.rowTests, h.condition), a.entryTests
	if a.sorted {
		tested = append(tested, idsOf(h.order)...)
	}
	all := slices.Concat(tested, h.scan.Columns)
	if a.all = rowcodec.NewProjection(h.table, all); len(tested) > 0 {
		a.tested = rowcodec.NewProjection(h.table, tested)
	}
	if a.covering {
		fromEntry = slices.Concat(fromEntry, all)
	} else if a.picksInOrder {
		fromEntry = slices.Concat(fromEntry, idsOf(h.order))
	}
	if len(fromEntry) > 0 {
		a.entry = newEntryLayout(h.table, a.paths[0].Index, fromEntry)
	}
}

// entryColumns are the columns whose values follow from an entry of an index.
func entryColumns(t *catalog.Table, u *indexuse.Use) []uint32 {
	if u.Index == nil {
		return nil
	}
	ids := append(idsOf(u.Index.Columns), catalog.DeletedColumnID, catalog.UserIDColumnID)
	for i := range t.Key() {
		ids = append(ids, t.KeyColumn(i).ID)
	}
	if !u.UniqueColumn {
		ids = append(ids, catalog.SeqColumnID, catalog.UpdatedColumnID)
	}
	return slices.DeleteFunc(ids, func(id uint32) bool { // keys do not tell 0 from -0
		c, ok := t.ColumnByID(id)
		return ok && (c.Type.Kind == catalog.Double || c.Type.Kind == catalog.Float)
	})
}

var restrictions = map[tree.ExprOp]indexuse.Restriction{
	tree.Eq: indexuse.Equal, tree.In: indexuse.InList, tree.IsNull: indexuse.IsNull,
	tree.Gt: indexuse.LowerBound, tree.Ge: indexuse.LowerBound, tree.Lt: indexuse.UpperBound, tree.Le: indexuse.UpperBound,
}

func shapeOf(base indexuse.Shape, terms []tree.Term) indexuse.Shape {
	shape := slices.Clone(base)
	for _, term := range terms {
		shape = shape.With(term.Column, restrictions[term.Op])
	}
	return shape
}

func termColumns(terms []tree.Term) (ids []uint32) {
	for _, term := range terms {
		if !slices.Contains(ids, term.Column) {
			ids = append(ids, term.Column)
		}
	}
	return ids
}

func idsOf(columns []catalog.IndexColumn) (ids []uint32) {
	for _, c := range columns {
		ids = append(ids, c.ID)
	}
	return ids
}

func without(ids, others []uint32) []uint32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id uint32) bool { return slices.Contains(others, id) })
}
