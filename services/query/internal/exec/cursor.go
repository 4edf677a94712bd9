package exec

import (
	"errors"
	"io"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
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
