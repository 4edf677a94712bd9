package analytic

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
)

// Scan is what a subtree reads of a stored table.
type Scan struct {
	Table *bind.Table
	// Columns are those that DuckDB may ask for. The SQL names each with ColumnName.
	Columns        []*catalog.Column
	IncludeDeleted bool
	Order          []*exprv1.OrderBy

	conditions []storageExpr
	count      rowCount
}

// Request holds the values of one execution of a Scan.
type Request struct {
	Filter *exprv1.Expr
	// Limit is zero for all rows.
	Limit, Offset uint64
}

// ColumnName is the name of a table's column in the generated SQL.
func ColumnName(c *catalog.Column) string { return "a" + strconv.FormatUint(uint64(c.ID), 10) }

func (s *Scan) bind(values []datum.Datum, evaluate Evaluate) (_ Request, ok bool) {
	filter := predicate.And(build(s.conditions, values)...)
	_, err := predicate.CompileFilter(filter, s.Table.Stored)
	limit, offset, ok := s.count.evaluate(evaluate)
	return Request{Filter: filter, Limit: uint64(limit % unlimited), Offset: uint64(offset)}, ok && limit > 0 && err == nil
}

// scanned is a TableScan with its terms as ordinary conditions.
type scanned struct {
	*Scan
	// ids are the columns by slot. A column that only a term reads has no slot in the plan, and gets one beyond the frame.
	ids      map[tree.Slot]uint32
	nextSlot tree.Slot
	terms    []*tree.Expr
	// step is the name of the step that has the rows as storage sends them.
	step string
}

// newScanned returns nil for a system table. Its own slots begin at firstSlot.
func newScanned(n *tree.Node, table *bind.Table, firstSlot tree.Slot) *scanned {
	if table.Stored == nil {
		return nil
	}
	s := &scanned{Scan: &Scan{Table: table, IncludeDeleted: n.Scan.IncludeDeleted}, ids: map[tree.Slot]uint32{}, nextSlot: firstSlot}
	for i, slot := range n.Slots {
		s.ids[slot] = n.Scan.Columns[i]
	}
	for _, t := range n.Scan.Terms {
		term := tree.NewCondition(t.Op, s.read(t.Column), t.Value)
		if t.Op == tree.IsNull {
			term.Args = term.Args[:1]
		}
		s.terms = append(s.terms, term)
	}
	return s
}

func (s *scanned) column(id uint32) *catalog.Column {
	c, _ := s.Table.Stored.AnyColumn(id)
	return c
}

// read returns an expression for a column, in a new slot.
func (s *scanned) read(id uint32) *tree.Expr {
	s.ids[s.nextSlot] = id
	s.nextSlot++
	return tree.NewColumn(s.nextSlot-1, types.OfColumn(s.column(id)))
}

// push gives storage the conditions that it can evaluate, and returns the others.
func (s *scanned) push(to *Subtree, conditions []*tree.Expr) (rest []*tree.Expr) {
	for _, c := range conditions {
		values := len(to.values)
		if e := s.storageExpr(to, c, 0); e != nil {
			s.conditions = append(s.conditions, e)
		} else {
			to.values, rest = to.values[:values], append(rest, c)
		}
	}
	return rest
}

// orderKeysMax is the most sort keys that a storage node accepts.
const orderKeysMax = 64

// sortInStorage has storage apply an order and a row count, if it can.
func (s *scanned) sortInStorage(keys []tree.SortKey, count rowCount) bool {
	var order []*exprv1.OrderBy
	for _, key := range keys {
		e := key.Expr.Unlabeled()
		id, ok := s.ids[e.Slot]
		if e.Op != tree.Column || !ok || !isComparable(e.Type) {
			return false
		}
		order = append(order, &exprv1.OrderBy{ColumnId: id, Descending: key.Descending, NullsFirst: key.NullsFirst})
	}
	if len(order) > orderKeysMax || !isFixed(count.limit) || !isFixed(count.offset) {
		return false
	}
	s.Order, s.count = order, count
	return true
}

// order returns the order in which the row executor gets the rows.
func (s *scanned) order(scan *tree.Scan) (keys []tree.SortKey) {
	for _, o := range scan.Order {
		keys = append(keys, tree.SortKey{Expr: s.read(o.Column), Descending: o.Descending, NullsFirst: o.NullsFirst})
	}
	if s.Table.AllUsers {
		keys = append(keys, tree.SortKey{Expr: s.read(catalog.UserIDColumnID)})
	}
	for i := range s.Table.Stored.Key() {
		keys = append(keys, tree.SortKey{Expr: s.read(s.Table.Stored.KeyColumn(i).ID)})
	}
	return keys
}

// scan translates a TableScan with the conditions of the Filter above it.
func (g *generator) scan(n *tree.Node, conditions []*tree.Expr) relation {
	s := newScanned(n, g.tables[n.Scan.Table], g.nextSlot)
	// A scan under a LIMIT stops early in the row executor. That of EXISTS becomes a semi-join here.
	if !g.require(s != nil && len(g.out.Scans) < tablesMax && len(n.Slots) <= columnsMax && (n.Limit == nil || g.inSubquery || g.Always)) {
		return relation{}
	}
	rest := s.push(g.out, s.terms)
	if !g.Always {
		conditions = s.push(g.out, conditions)
	}
	order := s.order(n.Scan)
	g.nextSlot = s.nextSlot
	r := relation{columns: scope{}, required: len(n.Scan.Order)}
	var list []string
	defined := map[uint32]fragment{}
	for _, slot := range slices.Sorted(maps.Keys(s.ids)) {
		c := s.column(s.ids[slot])
		if _, ok := defined[c.ID]; !ok {
			s.Columns = append(s.Columns, c)
			defined[c.ID] = g.define(&list, g.cast(fragment{text: ColumnName(c), size: 1}, types.OfColumn(c)))
		}
		r.columns[slot] = defined[c.ID]
	}
	r.name = g.step("SELECT " + strings.Join(list, ", ") + " FROM kalam_scan(" + strconv.Itoa(len(g.out.Scans)) + ")")
	g.out.Scans = append(g.out.Scans, s.Scan)
	if !n.Scan.AnyOrder {
		r.order = g.sortKeys(&r, order)
	}
	if r = g.where(r, slices.Concat(rest, conditions)); len(rest)+len(conditions) == 0 {
		s.step, r.source = r.name, s
	}
	g.whole = g.whole || g.Whole(n)
	g.indexJoin = g.indexJoin || slices.ContainsFunc(rest, func(term *tree.Expr) bool { return !isFixed(term.Args[len(term.Args)-1]) })
	return r
}
