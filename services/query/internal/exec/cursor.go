package exec

import (
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// These cursors give a plan that runs in the query role the rows of scans.

// batchCursor reads batches row by row.
type batchCursor struct {
	x       *localExecution
	node    *tree.Node
	columns []catalog.Column
	// positions are those of the columns in a batch.
	positions []int

	env    *builtin.Env
	source Source
	batch  arrow.RecordBatch
	at     int
	row    []datum.Datum
}

// advance reads the next row into c.row.
func (c *batchCursor) advance() (bool, error) {
	for c.batch == nil || c.at == int(c.batch.NumRows()) {
		c.releaseBatch()
		if c.source == nil {
			return false, nil
		}
		resume := c.x.work.Pause()
		batch, err := c.source.Next(c.env.Context)
		resume()
		if errors.Is(err, io.EOF) {
			c.stop()
			return false, nil
		}
		if err != nil {
			return false, err
		}
		c.batch, c.at = batch, 0
	}
	for i := range c.columns {
		c.row[i] = rowbatch.DatumShared(c.batch.Column(c.positions[i]), c.at, c.columns[i].Type)
	}
	c.at++
	return true, nil
}

func (c *batchCursor) produce(row, frame []datum.Datum) {
	for i, slot := range c.node.Slots {
		frame[slot] = row[i]
	}
}

func (c *batchCursor) releaseBatch() {
	if c.batch != nil {
		c.batch.Release()
		c.batch = nil
	}
}

func (c *batchCursor) stop() {
	c.releaseBatch()
	clear(c.row)
	if c.source != nil {
		c.source.Release()
		c.source = nil
	}
}

// Close implements rowexec.Cursor.
func (c *batchCursor) Close() error {
	c.stop()
	return nil
}

// systemCursor reads a system table, whose rows are computed whole.
type systemCursor struct {
	batchCursor
	table *systemtable.Table
}

func newSystemCursor(x *localExecution, n *tree.Node, t *systemtable.Table) *systemCursor {
	c := &systemCursor{batchCursor{x: x, node: n, row: make([]datum.Datum, len(n.Slots))}, t}
	for _, position := range n.Scan.Columns {
		c.columns, c.positions = append(c.columns, t.Columns[position]), append(c.positions, int(position))
	}
	return c
}

// Seek implements rowexec.Cursor.
func (c *systemCursor) Seek(env *builtin.Env, r *rowexec.Request) error {
	c.stop()
	wanted := systemtable.Equal{}
	for i, t := range c.node.Scan.Terms {
		if t.Op == tree.Eq && r.Terms[i].Kind() == datum.KindText {
			wanted[c.table.Columns[t.Column].Name] = strings.Clone(r.Terms[i].AsText())
		}
	}
	rows, err := c.x.runner.Systems.Read(env.Identity, c.table, wanted)
	if err == nil {
		c.env, c.source = env, rows
	}
	return err
}

// Next implements rowexec.Cursor.
func (c *systemCursor) Next(frame []datum.Datum) (bool, error) {
	more, err := c.advance()
	c.produce(c.row, frame)
	return more, err
}

const (
	// copyAfterSeeks is the first number of requests after which a cursor tries to copy its table. It tries again
	// whenever the number has quadrupled.
	copyAfterSeeks = 8
	// rowsPerSeek is how many rows are copied in the time of one request.
	rowsPerSeek = 256
)

// remoteCursor reads a stored table with scan requests. As the inner side of a join it sends one request for each outer
// row, until copying the table has become cheaper than the requests so far.
type remoteCursor struct {
	batchCursor
	table *bind.Table
	ids   []uint32
	// termColumns are the positions of the terms' columns in a row, and values the terms' current values.
	termColumns []int
	values      [][]datum.Datum
	// checked are the terms that the request does not enforce.
	checked []int

	seeks, nextCopy int
	// copied holds the rows by the value of the term keyTerm, or all under one key if that is -1.
	copied  map[string][][]datum.Datum
	keyTerm int
	matches [][]datum.Datum
}

func newRemoteCursor(x *localExecution, n *tree.Node, t *bind.Table) *remoteCursor {
	c := &remoteCursor{batchCursor: batchCursor{x: x, node: n}, table: t, ids: slices.Clone(n.Scan.Columns), nextCopy: copyAfterSeeks}
	for _, term := range n.Scan.Terms {
		if !slices.Contains(c.ids, term.Column) && (!isFixed(term) || term.Op == tree.In) {
			c.ids = append(c.ids, term.Column)
		}
		c.termColumns = append(c.termColumns, slices.Index(c.ids, term.Column))
	}
	for i, id := range c.ids {
		column, _ := t.Stored.AnyColumn(id)
		c.columns, c.positions = append(c.columns, *column), append(c.positions, i)
	}
	c.keyTerm = slices.IndexFunc(n.Scan.Terms, func(t tree.Term) bool { return t.Op == tree.Eq && !isFixed(t) })
	c.row, c.values = make([]datum.Datum, len(c.ids)), make([][]datum.Datum, len(n.Scan.Terms))
	return c
}

// Seek implements rowexec.Cursor.
func (c *remoteCursor) Seek(env *builtin.Env, r *rowexec.Request) error {
	c.stop()
	c.env = env
	if c.seeks++; c.copied == nil && c.seeks == c.nextCopy && (len(c.node.Scan.Order) == 0 || !c.table.Stored.Partitioned()) {
		c.nextCopy *= 4
		if err := c.copyTable(r); err != nil {
			return err
		}
	}
	if c.copied == nil {
		return c.request(r, false)
	}
	c.check(r, func(t tree.Term, d datum.Datum) bool { return !isFixed(t) || !sendable(t, d) })
	var key []byte
	if c.keyTerm >= 0 {
		key = c.node.Scan.Terms[c.keyTerm].Value.Type.KeyEncoder()(nil, r.Terms[c.keyTerm])
	}
	c.matches = c.copied[string(key)]
	return nil
}

// check notes the terms that Next has to evaluate, and returns the filter of the others.
func (c *remoteCursor) check(r *rowexec.Request, here func(tree.Term, datum.Datum) bool) (sent []tree.Term, values []datum.Datum) {
	c.checked = c.checked[:0]
	for i, t := range c.node.Scan.Terms {
		if !here(t, r.Terms[i]) {
			sent, values = append(sent, t), append(values, r.Terms[i])
			continue
		}
		if c.checked, c.values[i] = append(c.checked, i), r.Terms[i:i+1]; t.Op == tree.In {
			c.values[i] = r.Terms[i].AsList()
			slices.SortFunc(c.values[i], compareValues)
		}
	}
	return sent, values
}

// request starts a scan: for the current values, or with all set for every value that outer rows can give the terms.
func (c *remoteCursor) request(r *rowexec.Request, all bool) (err error) {
	scan, x := c.node.Scan, c.x
	s := &tableScan{Table: c.table.Stored, AllUsers: c.table.AllUsers, IncludeDeleted: scan.IncludeDeleted}
	s.Filter = plan.TermFilter(c.check(r, func(t tree.Term, d datum.Datum) bool { return all && !isFixed(t) || !sendable(t, d) }))
	for _, o := range scan.Order {
		s.Order = append(s.Order, &exprv1.OrderBy{ColumnId: o.Column, Descending: o.Descending, NullsFirst: o.NullsFirst})
	}
	if scan.Exact && !all && len(c.checked) == 0 {
		s.Limit = uint64(r.Rows)
	}
	defer x.work.Pause()()
	seen, err := x.runner.Policies.Seen(c.env.Context, callerOf(x.env), s.Table, s.Filter)
	if err != nil {
		return err
	}
	s.Visible = seen.Visible
	source, err := x.runner.openScan(c.env.Context, x.state, x.env, s, c.ids, x.reads)
	if err == nil {
		c.source = source
	}
	return err
}

// copyTable copies the rows, unless they are too many for the requests that it would save or for the budget.
func (c *remoteCursor) copyTable(r *rowexec.Request) error {
	defer c.stop()
	if err := c.request(r, true); err != nil {
		return err
	}
	copied, charged := map[string][][]datum.Datum{}, 0
	for range c.seeks * rowsPerSeek {
		more, err := c.advance()
		if err != nil {
			return err
		}
		if !more {
			c.copied = copied
			return nil
		}
		row, size := make([]datum.Datum, len(c.row)), copiedRowBytes*(len(c.row)+1)
		for i, d := range c.row {
			row[i], size = d.Clone(), size+d.Size()
		}
		if charged+size > copiedBytesMax || c.env.Budget.Charge(size) != nil {
			break
		}
		charged += size
		var key []byte
		if c.keyTerm >= 0 {
			key = c.node.Scan.Terms[c.keyTerm].Value.Type.KeyEncoder()(nil, row[c.termColumns[c.keyTerm]])
		}
		copied[string(key)] = append(copied[string(key)], row)
	}
	c.env.Budget.Release(charged)
	return nil
}

const (
	// copiedRowBytes is charged for each copied value besides its string.
	copiedRowBytes = 64
	// copiedBytesMax leaves most of a statement's budget to the operators that cannot do without it.
	copiedBytesMax = 32 << 20
)

// Next implements rowexec.Cursor.
func (c *remoteCursor) Next(frame []datum.Datum) (bool, error) {
	for {
		row := c.row
		if c.copied == nil {
			if more, err := c.advance(); !more || err != nil {
				return false, err
			}
		} else if len(c.matches) == 0 {
			return false, nil
		} else {
			row, c.matches = c.matches[0], c.matches[1:]
		}
		fails := func(i int) bool { return !satisfies(c.node.Scan.Terms[i].Op, row[c.termColumns[i]], c.values[i]) }
		if !slices.ContainsFunc(c.checked, fails) {
			c.produce(row, frame)
			return true, nil
		}
		if err := c.env.Step(); err != nil {
			return false, err
		}
	}
}

// Close implements rowexec.Cursor.
func (c *remoteCursor) Close() error {
	c.seeks, c.nextCopy, c.copied, c.matches = 0, copyAfterSeeks, nil, nil
	clear(c.values)
	return c.batchCursor.Close()
}
