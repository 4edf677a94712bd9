package cursor_test

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cursor"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/readtest"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowcache"
)

var seeds = flag.Int("seeds", 10, "number of random tables")

// The ids of the columns of the random table. Each is at position id - 1.
const (
	room uint32 = iota + 1
	id
	number
	price
	weight
	token
	tag
	body
	columnCount = int(body)
)

// generator makes tables, rows and scans whose values repeat, so that terms and orders meet ties and NULLs.
type generator struct {
	*rand.Rand
	table *catalog.Table
	size  int
	seqs  []uint64
}

func newGenerator(seed uint64, size int) *generator {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 36)), size: size}
	g.table = &catalog.Table{ID: 1, Name: "random", Columns: []catalog.Column{
		{ID: room, Name: "room", Type: catalog.Type{Kind: catalog.Text}, PrimaryKey: seed%2 == 1},
		{ID: id, Name: "id", Type: catalog.Type{Kind: catalog.BigInt}, PrimaryKey: true},
		{ID: number, Name: "number", Type: catalog.Type{Kind: catalog.Int}},
		{ID: price, Name: "price", Type: catalog.Type{Kind: catalog.Decimal, Precision: 3, Scale: 1}},
		{ID: weight, Name: "weight", Type: catalog.Type{Kind: catalog.Double}},
		{ID: token, Name: "token", Type: catalog.Type{Kind: catalog.UUID}},
		{ID: tag, Name: "tag", Type: catalog.Type{Kind: catalog.Text}, Unique: true},
		{ID: body, Name: "body", Type: catalog.Type{Kind: catalog.Text}},
	}}
	for i := range uint32(1 + g.IntN(4)) {
		x := catalog.Index{ID: 100 + i, Name: fmt.Sprint("x", i)}
		for _, at := range g.Perm(int(token))[:1+g.IntN(3)] {
			x.Columns = append(x.Columns, g.sorted(uint32(at+1)))
		}
		switch g.IntN(6) {
		case 0:
			x.Columns = append(x.Columns, catalog.IndexColumn{ID: catalog.SeqColumnID})
		case 1:
			x.Columns = []catalog.IndexColumn{{ID: catalog.SeqColumnID}}
		case 2:
			x.Unique, x.Columns = true, append(x.Columns[:g.IntN(2)], g.sorted(body))
		}
		g.table.Indexes = append(g.table.Indexes, x)
	}
	return g
}

func (g *generator) sorted(column uint32) catalog.IndexColumn {
	return catalog.IndexColumn{ID: column, Descending: g.IntN(2) == 0, NullsFirst: g.IntN(2) == 0}
}

func decimal(v int64, scale uint8) datum.Datum { return datum.Decimal(v>>63, uint64(v), scale) }

// value returns a value that a column may hold.
func (g *generator) value(column uint32) datum.Datum {
	switch column {
	case room:
		return datum.Text([]string{"", "a", "a\x01", "ab", "b", "ÿ"}[g.IntN(6)])
	case id:
		return datum.Int(g.Int64N(int64(g.size)))
	case number:
		return datum.Int(g.Int64N(6) - 3)
	case price:
		return decimal(g.Int64N(9)-4, 1)
	case weight:
		return datum.Float([]float64{math.Copysign(0, -1), 0, -1.5, 2, math.Inf(1)}[g.IntN(5)])
	case token:
		return datum.UUID([16]byte{byte(g.IntN(2) * 255), 15: byte(g.IntN(2) * 255)})
	case catalog.SeqColumnID:
		if g.IntN(8) == 0 {
			return datum.Int(g.Int64N(3) - 1)
		}
		return datum.Int(int64(g.seqs[g.IntN(len(g.seqs))]))
	}
	return uniqueText(g.value(room), g.value(id), g.table)
}

func uniqueText(room, id datum.Datum, t *catalog.Table) datum.Datum {
	if len(t.Key()) == 1 {
		room = datum.Null
	}
	return datum.Text(fmt.Sprint(id.AsInt(), "/", room.AsText()))
}

// operand returns a value to compare a column with. Decimals may have another scale, or be out of range.
func (g *generator) operand(column uint32) datum.Datum {
	if column == price && g.IntN(2) == 0 {
		return []datum.Datum{decimal(g.Int64N(20)*5-50, 2), decimal(0, 0), decimal(5000, 0), decimal(-5000, 0)}[g.IntN(4)]
	}
	return g.value(column)
}

// rows returns rows with distinct keys.
func (g *generator) rows(n int) [][]datum.Datum {
	byKey := map[string][]datum.Datum{}
	for range n {
		row := make([]datum.Datum, columnCount)
		for i := range row {
			if g.table.Columns[i].PrimaryKey || g.IntN(6) > 0 {
				if row[i] = g.value(uint32(i + 1)); uint32(i+1) >= tag {
					row[i] = uniqueText(row[room-1], row[id-1], g.table)
				}
			}
		}
		byKey[readtest.Key(g.table, row)] = row
	}
	rows := make([][]datum.Datum, 0, len(byKey))
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		rows = append(rows, byKey[key])
	}
	g.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	return rows
}

// column prefers the first columns of an index, so that terms and orders can use it.
func (g *generator) column(x *catalog.Index, position int) uint32 {
	switch {
	case position < len(x.Columns) && g.IntN(4) > 0:
		return x.Columns[position].ID
	case g.IntN(10) == 0:
		return catalog.SeqColumnID
	case g.IntN(4) == 0:
		return id
	}
	return uint32(1 + g.IntN(columnCount))
}

func (g *generator) terms(x *catalog.Index, from, n int) (terms []tree.Term) {
	ops := []tree.ExprOp{tree.Eq, tree.Eq, tree.Eq, tree.In, tree.In, tree.Lt, tree.Le, tree.Gt, tree.Ge, tree.IsNull, tree.IsNull}
	for i := range n {
		terms = append(terms, tree.Term{Column: g.column(x, max(from+i-g.IntN(5)/4, 0)), Op: ops[g.IntN(len(ops))]})
	}
	return terms
}

func (g *generator) scan() *tree.Node {
	x := &g.table.Indexes[g.IntN(len(g.table.Indexes))]
	s := &tree.Scan{Terms: g.terms(x, 0, g.IntN(4)), IncludeDeleted: g.IntN(12) == 0}
	n := &tree.Node{Op: tree.TableScan, Scan: s}
	for i := range g.IntN(4) {
		s.Columns, n.Slots = append(s.Columns, g.column(x, i)), append(n.Slots, tree.Slot(i))
	}
	if g.IntN(4) == 0 {
		for range 2 + g.IntN(2) {
			s.AnyOf = append(s.AnyOf, g.terms(x, len(s.Terms), 1+g.IntN(2)))
		}
	}
	switch backwards, from := g.IntN(2) == 0, g.IntN(len(s.Terms)+1); g.IntN(4) {
	case 0:
		s.AnyOrder = true
	case 1, 2:
		for i := range 1 + g.IntN(2) {
			by := g.sorted(g.column(x, from+i))
			if from+i < len(x.Columns) && by.ID == x.Columns[from+i].ID {
				by.Descending, by.NullsFirst = x.Columns[from+i].Descending != backwards, x.Columns[from+i].NullsFirst != backwards
			}
			s.Order = append(s.Order, tree.ColumnOrder{Column: by.ID, Descending: by.Descending, NullsFirst: by.NullsFirst})
		}
	}
	if g.IntN(3) > 0 {
		n.Limit, s.Exact = &tree.Expr{}, s.AnyOf == nil && g.IntN(3) > 0
	}
	if s.AnyOf != nil || s.AnyOrder { // the test identifies these rows by _seq
		s.Columns, n.Slots = append(s.Columns, catalog.SeqColumnID), append(n.Slots, tree.Slot(len(n.Slots)))
	}
	return n
}

func (g *generator) values(terms []tree.Term) []datum.Datum {
	values := make([]datum.Datum, len(terms))
	for i, term := range terms {
		if values[i] = g.operand(term.Column); term.Op == tree.In {
			list := []datum.Datum{values[i]}
			for range g.IntN(4) {
				list = append(list, g.operand(term.Column))
			}
			values[i] = datum.List(list...)
		} else if term.Op == tree.IsNull {
			values[i] = datum.Bool(true)
		}
	}
	return values
}

func (g *generator) request(n *tree.Node) *rowexec.Request {
	r := &rowexec.Request{Terms: g.values(n.Scan.Terms), AnyOf: make([][]datum.Datum, len(n.Scan.AnyOf))}
	for i, terms := range n.Scan.AnyOf {
		if g.IntN(8) > 0 {
			r.AnyOf[i] = g.values(terms)
		}
	}
	if n.Limit != nil {
		r.Rows = []int64{1, 3, 20, 700}[g.IntN(4)]
	}
	return r
}

func (g *generator) condition() *exprv1.Expr {
	literal := func(column uint32) *exprv1.Expr { return predicate.Literal(g.value(column)) }
	switch g.IntN(12) {
	case 0:
		return predicate.Call("in", predicate.Column(room), literal(room), literal(room))
	case 1:
		return predicate.Call(">", predicate.Column(number), literal(number))
	case 2:
		return predicate.Call("is null", predicate.Column(uint32(1+g.IntN(columnCount))))
	case 3:
		return predicate.Call("=", predicate.Call("%", predicate.Column(id), predicate.Literal(datum.Int(97))), literal(number))
	case 4: // reads no column
		return predicate.Literal(datum.Bool(g.IntN(2) == 0))
	}
	return nil
}

// modelRow implements predicate.RowReader.
type modelRow readtest.Row

func (r *modelRow) Column(id uint32) datum.Datum {
	if int(id) <= columnCount {
		return r.Values[id-1]
	}
	return cursor.SystemColumn(id, &keycodec.Version{Seq: r.Seq, Deleted: r.Deleted}, datum.Text(readtest.User))
}

func (r *modelRow) satisfies(terms []tree.Term, values []datum.Datum) bool {
	for i, term := range terms {
		list := values[i : i+1]
		if term.Op == tree.In {
			list = values[i].AsList()
		}
		if !slices.ContainsFunc(list, func(d datum.Datum) bool {
			order, ok := datum.Compare(r.Column(term.Column), d)
			switch term.Op {
			case tree.IsNull:
				return r.Column(term.Column).IsNull()
			case tree.Lt, tree.Gt:
				return ok && order != 0 && (order < 0) == (term.Op == tree.Lt)
			case tree.Le, tree.Ge:
				return ok && (order == 0 || (order < 0) == (term.Op == tree.Le))
			}
			return ok && order == 0
		}) {
			return false
		}
	}
	return true
}

func (r *modelRow) satisfiesAny(s *tree.Scan, req *rowexec.Request) bool {
	for i, values := range req.AnyOf {
		if values != nil && r.satisfies(s.AnyOf[i], values) {
			return true
		}
	}
	return s.AnyOf == nil
}

// bruteForce filters and sorts rows that are in key order. It ignores Scan.AnyOf.
func bruteForce(t *testing.T, rows []*modelRow, s *tree.Scan, req *rowexec.Request, condition *predicate.Program) []*modelRow {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r *modelRow) bool {
		visible, err := condition.Matches(&predicate.Env{}, r)
		check(t, err)
		return !visible || r.Deleted && !s.IncludeDeleted || !r.satisfies(s.Terms, req.Terms)
	})
	slices.SortStableFunc(rows, func(a, b *modelRow) int {
		for _, by := range s.Order {
			x, y := a.Column(by.Column), b.Column(by.Column)
			order, ok := datum.Compare(x, y)
			if !ok {
				order = cmp.Compare(y.Kind(), x.Kind())
			}
			if ok && by.Descending || !ok && by.NullsFirst {
				order = -order
			}
			if order != 0 {
				return order
			}
		}
		return 0
	})
	return rows
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// read returns at most limit rows of a cursor; all if it is zero.
func read(t testing.TB, c rowexec.Cursor, width int, limit int64) (rows [][]datum.Datum) {
	t.Helper()
	for frame := make([]datum.Datum, width); limit == 0 || int64(len(rows)) < limit; {
		ok, err := c.Next(frame)
		if check(t, err); !ok {
			break
		}
		row := make([]datum.Datum, width)
		for i, d := range frame {
			row[i] = d.Clone()
		}
		rows = append(rows, row)
	}
	return rows
}

// differs compares a cursor's rows with those of bruteForce, and describes the first difference.
func differs(got [][]datum.Datum, all []*modelRow, s *tree.Scan, req *rowexec.Request) string {
	want := all
	if s.AnyOf != nil || s.AnyOrder { // the cursor has a choice, which must be valid
		at := map[int64]int{}
		for i, row := range got {
			at[row[len(row)-1].AsInt()] = i + 1
		}
		partial := s.Exact && int64(len(got)) == req.Rows && s.AnyOrder
		want = slices.DeleteFunc(slices.Clone(all), func(r *modelRow) bool {
			return at[int64(r.Seq)] == 0 && (partial || !r.satisfiesAny(s, req))
		})
		if s.AnyOrder {
			slices.SortFunc(want, func(a, b *modelRow) int { return at[int64(a.Seq)] - at[int64(b.Seq)] })
		}
	}
	if s.Exact {
		want = want[:min(int64(len(want)), req.Rows)]
	}
	for i := range min(len(got), len(want)) {
		for j, column := range s.Columns {
			if got[i][j] != want[i].Column(column) {
				return fmt.Sprintf("row %d has %v in column %d, want the row %v", i, got[i][j], column, *want[i])
			}
		}
	}
	if len(got) != len(want) {
		return fmt.Sprintf("%d rows, want %d", len(got), len(want))
	}
	return ""
}

// change writes, deletes and flushes some rows, and returns all rows in key order.
func (g *generator) change(node *readtest.Node, rounds int, flushes bool) (rows []*modelRow) {
	for range rounds {
		if flushes && g.IntN(3) > 0 {
			node.FlushTable(g.table)
		}
		node.Put(g.table, g.rows(g.size/4)...)
		node.Delete(g.table, g.rows(g.size/12)...)
	}
	model := node.Model[g.table.ID]
	for _, key := range slices.Sorted(maps.Keys(model)) {
		row := modelRow(model[key])
		rows, g.seqs = append(rows, &row), append(g.seqs, row.Seq)
	}
	return rows
}

// TestCursorsAgreeWithBruteForce uses each cursor for several executions and seeks, while rows are written and flushed.
func TestCursorsAgreeWithBruteForce(t *testing.T) {
	// In seed 19, a scan with alternatives uses up its allowance after it has returned rows.
	list := []uint64{19}
	for seed := range uint64(*seeds) {
		list = append(list, seed)
	}
	slices.Sort(list)
	for _, seed := range slices.Compact(list) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			size, scans := 300, 150
			if seed%5 == 4 { // enough rows for accesses to give up
				size, scans = 5000, 40
			}
			g := newGenerator(seed, size)
			node := readtest.Open(t, g.table)
			view := cursor.NewView(node, node.Cold, rowcache.New(2<<20), 1)
			cursors := make([]rowexec.Cursor, scans)
			nodes := make([]*tree.Node, scans)
			for i := range nodes {
				var err error
				nodes[i] = g.scan()
				cursors[i], err = view.Cursor(nodes[i])
				check(t, err)
			}
			// Each scan repeats its last request after the writes, when the cache has spans of it.
			last := make([]*rowexec.Request, scans)
			for _, rounds := range []int{4, 1} {
				rows := g.change(node, rounds, seed%3 > 0)
				for i := range nodes {
					last[i] = g.execute(t, view, cursors[i], nodes[i], last[i], rows)
				}
			}
		})
	}
}

func (g *generator) execute(t *testing.T, view *cursor.View, c rowexec.Cursor, n *tree.Node, req *rowexec.Request, rows []*modelRow) *rowexec.Request {
	target := cursor.Target{Table: g.table, Owner: readtest.User, Condition: g.condition()}
	condition, err := predicate.CompileFilter(target.Condition, g.table)
	check(t, err)
	view.Partitions[0].Target = target
	defer func() { check(t, cmp.Or(c.Close(), view.Close())) }()
	check(t, view.Open(t.Context(), cursor.Options{}))
	env := &builtin.Env{Context: t.Context()}
	// An abandoned pass must leave nothing behind but the beginning of a span in the cache.
	compare := func(abandonedAfter ...int64) {
		check(t, c.Seek(env, req))
		for _, count := range abandonedAfter {
			read(t, c, len(n.Slots), count)
			check(t, c.Seek(env, req))
		}
		limit := int64(0)
		if n.Scan.Exact {
			limit = req.Rows
		}
		if problem := differs(read(t, c, len(n.Slots), limit), bruteForce(t, rows, n.Scan, req, condition), n.Scan, req); problem != "" {
			t.Fatalf("%s\nkey %v, indexes %+v\nscan %+v\nrequest %+v\ncondition %v", problem, g.table.Key(), g.table.Indexes, *n.Scan, *req, target.Condition)
		}
	}
	if req != nil {
		compare()
	}
	for range 3 {
		if req = g.request(n); g.IntN(5) == 0 {
			compare(2)
		} else {
			compare(1, 3, 5)
		}
	}
	compare()
	return req
}

// A list with one element is a single value, so a second list could split its run of ties into several spans.
func TestTiesAscendUnderTwoLists(t *testing.T) {
	g := newGenerator(1, 300)
	g.table.Indexes = []catalog.Index{{ID: 100, Columns: []catalog.IndexColumn{{ID: number}}}}
	node := readtest.Open(t, g.table)
	rows := g.change(node, 2, false)
	s := &tree.Scan{Columns: []uint32{room, id}, Terms: []tree.Term{{Column: number, Op: tree.In}, {Column: room, Op: tree.In}},
		Order: []tree.ColumnOrder{{Column: number, Descending: true, NullsFirst: true}}, Exact: true}
	req := &rowexec.Request{Terms: []datum.Datum{datum.List(datum.Int(1)), datum.List(datum.Text("a"), datum.Text("b"))}, Rows: 100}
	view := cursor.NewView(node, node.Cold, nil, 1)
	view.Partitions[0].Target = cursor.Target{Table: g.table, Owner: readtest.User}
	c := view.NewCursor(&tree.Node{Op: tree.TableScan, Scan: s, Slots: []tree.Slot{0, 1}, Limit: &tree.Expr{}})
	defer func() { check(t, cmp.Or(c.Close(), view.Close())) }()
	check(t, view.Open(t.Context(), cursor.Options{}))
	check(t, c.Seek(&builtin.Env{Context: t.Context()}, req))
	all, err := predicate.CompileFilter(nil, g.table)
	check(t, err)
	if problem := differs(read(t, c, 2, req.Rows), bruteForce(t, rows, s, req, all), s, req); problem != "" {
		t.Error(problem)
	}
}

// A stream cannot fall back after its header, so a plan must be refused when it is compiled.
func TestUnknownOperatorsAreRefusedBeforeTheFirstSeek(t *testing.T) {
	unknown := []tree.Term{{Column: id, Op: "overlaps"}}
	for _, s := range []tree.Scan{{Terms: unknown}, {AnyOf: [][]tree.Term{{{Column: id, Op: tree.Eq}}, unknown}}} {
		if _, err := cursor.NewView(nil, nil, nil, 1).Cursor(&tree.Node{Op: tree.TableScan, Scan: &s}); !dberr.Is(err, dberr.Unsupported) {
			t.Errorf("scan %+v: got %v, want Unsupported", s, err)
		}
	}
}
