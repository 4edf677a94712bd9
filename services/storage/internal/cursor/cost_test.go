package cursor_test

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cursor"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/readtest"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowcache"
)

const historyRows = 10_000

// history has rows whose number falls with the id. The ten oldest are in room "old", and all others in "new".
func history(t testing.TB) (*readtest.Node, *catalog.Table) {
	table := newGenerator(0, 0).table
	table.Indexes = []catalog.Index{{ID: 100, Columns: []catalog.IndexColumn{{ID: room}}}, {ID: 101, Columns: []catalog.IndexColumn{{ID: number}}}}
	node, rows := readtest.Open(t, table), make([][]datum.Datum, historyRows)
	for i := range rows {
		rows[i] = make([]datum.Datum, columnCount)
		rows[i][room-1] = datum.Text(map[bool]string{true: "old", false: "new"}[i < 10])
		rows[i][id-1], rows[i][number-1], rows[i][tag-1] = datum.Int(int64(i)), datum.Int(int64(historyRows-i)), datum.Text(fmt.Sprint(i))
	}
	for i := range 3 {
		rows[historyRows/2+i][number-1] = datum.Null
	}
	node.Put(table, rows...)
	return node, table
}

// selective is a scan that needs few rows of history.
type selective struct {
	scan      tree.Scan
	request   rowexec.Request
	condition *exprv1.Expr
	want      int
}

func selectiveScans() map[string]selective {
	term := func(column uint32, op tree.ExprOp) []tree.Term { return []tree.Term{{Column: column, Op: op}} }
	values := func(d ...datum.Datum) []datum.Datum { return d }
	rooms := func(name string) datum.Datum { return datum.List(datum.Text(name), datum.Text("none")) }
	newest, byNumber := []tree.ColumnOrder{{Column: id, Descending: true}}, []tree.ColumnOrder{{Column: number}}
	return map[string]selective{
		"the key":         {scan: tree.Scan{Terms: term(id, tree.Eq)}, request: rowexec.Request{Terms: values(datum.Int(7))}, want: 1},
		"a UNIQUE column": {scan: tree.Scan{Terms: term(tag, tree.Eq)}, request: rowexec.Request{Terms: values(datum.Text("7"))}, want: 1},
		"IS NULL":         {scan: tree.Scan{Terms: term(number, tree.IsNull)}, request: rowexec.Request{Terms: values(datum.Bool(true))}, want: 3},
		"OR with IS NULL": {scan: tree.Scan{AnyOf: [][]tree.Term{term(number, tree.IsNull), term(number, tree.Le)}}, want: 5,
			request: rowexec.Request{AnyOf: [][]datum.Datum{values(datum.Bool(true)), values(datum.Int(2))}}},
		"a policy": {want: 10, condition: predicate.Call("in", predicate.Column(room),
			predicate.Literal(datum.Text("old")), predicate.Literal(datum.Text("none")))},
		"OR on one index": {scan: tree.Scan{AnyOf: [][]tree.Term{term(number, tree.Le), term(number, tree.Gt)}}, want: 5,
			request: rowexec.Request{AnyOf: [][]datum.Datum{values(datum.Int(2)), values(datum.Int(historyRows - 3))}}},
		"OR on two indexes": {scan: tree.Scan{AnyOf: [][]tree.Term{term(room, tree.Eq), term(id, tree.Lt)}}, want: 12,
			request: rowexec.Request{AnyOf: [][]datum.Datum{values(datum.Text("old")), values(datum.Int(12))}}},
		"the order wins": {scan: tree.Scan{Terms: term(room, tree.Eq), Order: byNumber, Exact: true}, want: 5,
			request: rowexec.Request{Terms: values(datum.Text("new")), Rows: 5}},
		"the bounds win": {scan: tree.Scan{Terms: term(room, tree.In), Order: newest, Exact: true}, want: 5,
			request: rowexec.Request{Terms: values(rooms("old")), Rows: 5}},
	}
}

// pass returns a function that reads the scan once, in an execution that ends with the test.
func (s selective) pass(t testing.TB, node *readtest.Node, table *catalog.Table, checkpoint func(int64) error) func() {
	s.scan.Columns = []uint32{room, body}
	n := &tree.Node{Op: tree.TableScan, Scan: &s.scan, Slots: []tree.Slot{0, 1}}
	if s.scan.Exact {
		n.Limit = &tree.Expr{}
	}
	view := cursor.NewView(node, node.Cold, rowcache.New(2<<20), 1)
	view.Partitions[0].Target = cursor.Target{Table: table, Owner: readtest.User, Condition: s.condition}
	c := view.NewCursor(n)
	t.Cleanup(func() { check(t, cmp.Or(c.Close(), view.Close())) })
	check(t, view.Open(t.Context(), cursor.Options{}))
	env, frame := &builtin.Env{Context: t.Context(), Checkpoint: checkpoint}, make([]datum.Datum, 2)
	return func() {
		rows, err := 0, c.Seek(env, &s.request)
		for ok := true; ok && err == nil && (!s.scan.Exact || rows < s.want); {
			if ok, err = c.Next(frame); ok {
				rows++
			}
		}
		if err != nil || rows != s.want {
			t.Fatalf("%d rows, %v; want %d", rows, err, s.want)
		}
	}
}

func TestSelectiveScansReadLittle(t *testing.T) {
	node, table := history(t)
	for _, tier := range []string{"hot", "cold"} {
		for name, s := range selectiveScans() {
			t.Run(tier+"/"+name, func(t *testing.T) {
				s.pass(t, node, table, func(steps int64) error {
					if steps > historyRows/5 {
						return fmt.Errorf("%d steps for a table of %d rows", steps, historyRows)
					}
					return nil
				})()
			})
		}
		node.FlushTable(table)
	}
}

// A restart should allocate nothing. That is no test, because with the race detector pools drop objects at random.
func BenchmarkRestartOnHotRows(b *testing.B) {
	node, table := history(b)
	for name, s := range selectiveScans() {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			pass := s.pass(b, node, table, nil)
			for b.Loop() {
				pass()
			}
		})
	}
}
