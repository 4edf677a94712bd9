package exec

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/util"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/services/query/internal/analytic"
	"github.com/kalamdb/kalamdb-go/services/query/internal/engine"
)

// An External operator runs its subtree in DuckDB, which opens the scans when it gets to them, or reads the one scan
// that is all of the subtree.

// externalCursor reads the result of a subtree.
type externalCursor struct {
	batchCursor
	subtree *analytic.Subtree
	// count is the result of a subtree that counts rows, and counted says that Next has yet to produce it.
	count   int64
	counted bool
}

func newExternalCursor(x *localExecution, n *tree.Node) *externalCursor {
	c := &externalCursor{batchCursor: batchCursor{x: x, node: n, row: make([]datum.Datum, len(n.Slots))}, subtree: x.prepared.subtrees[n.Count]}
	for i, t := range c.subtree.Columns {
		c.columns, c.positions = append(c.columns, catalog.Column{Type: t}), append(c.positions, i)
	}
	return c
}

// Seek implements rowexec.Cursor.
func (c *externalCursor) Seek(env *builtin.Env, _ *rowexec.Request) error {
	c.stop()
	x := c.x
	defer x.work.Pause()()
	bound := c.subtree.Bind(evaluator(env.Context, x.env))
	if bound == nil { // it has worked before the plan was chosen
		if err := env.Context.Err(); err != nil {
			return dberr.FromStatus(err)
		}
		return dberr.New(dberr.Internal, "the values of a subtree cannot be computed")
	}
	tables := make([]engine.Table, len(c.subtree.Scans))
	for i, scan := range c.subtree.Scans {
		request, err := x.runner.boundScan(env.Context, x.env, scan, bound.Requests[i])
		if err != nil {
			return err
		}
		tables[i] = x.engineTable(scan, request)
	}
	if c.env = env; bound.SQL == "" {
		return c.scan(tables[0])
	}
	return c.query(engine.Statement{User: x.env.Identity.UserID, SQL: bound.SQL, Params: bound.Params, Tables: tables})
}

func (c *externalCursor) query(statement engine.Statement) error {
	x := c.x
	// Statements that each held one of the engine's connections and waited for another could block each other.
	if err := x.engineRows.readAhead(math.MaxInt); err != nil {
		return err
	}
	if err := c.start(statement, nil); err != nil || x.engineRows.rows == nil {
		return err
	}
	if held, account := x.runner.held, statement.User; held != nil && x.env.Streamed { // The client sets the pace (held.go).
		release := func() { held.release(account) }
		if held.try(account) == nil {
			x.engineRows.finished = release
		} else {
			c.stop() // No row was returned yet, so the subtree can wait without a connection and run again.
			if err := held.wait(c.env.Context, account); err != nil {
				return err
			}
			if err := c.start(statement, release); err != nil {
				return err
			}
		}
	}
	if rows := x.engineRows.rows; rows != nil {
		rows.Park()
	}
	return nil
}

// start runs a statement and reads ahead. finished, unless nil, is called when its connection is free again.
func (c *externalCursor) start(statement engine.Statement, finished func()) (err error) {
	result := &engineRows{env: c.env, finished: finished}
	if result.rows, err = c.x.runner.Engine.Query(c.env.Context, statement); err != nil {
		result.disconnect()
		return err
	}
	c.x.engineRows, c.source = result, result
	return result.readAhead(readAheadBytes)
}

func (c *externalCursor) scan(t engine.Table) error {
	source, err := t.Open(c.env.Context, c.positions[:len(t.Columns)])
	if err != nil {
		return err
	}
	if c.source = source; !c.subtree.Counts {
		return nil
	}
	for c.count = 0; ; {
		batch, err := source.Next(c.env.Context)
		if err != nil {
			c.stop()
			if c.counted = errors.Is(err, io.EOF); c.counted {
				return nil
			}
			return err
		}
		c.count += batch.NumRows()
		batch.Release()
	}
}

// Next implements rowexec.Cursor.
func (c *externalCursor) Next(frame []datum.Datum) (bool, error) {
	if c.counted {
		frame[c.node.Slots[0]], c.counted = datum.Int(c.count), false
		return true, nil
	}
	more, err := c.advance()
	c.produce(c.row, frame)
	return more, err
}

func (x *localExecution) engineTable(scan *analytic.Scan, request *tableScan) engine.Table {
	t := engine.Table{Countable: true, Signature: fmt.Sprintf("%d.%d", request.Table.ID, request.Table.SchemaVersion)}
	for _, c := range scan.Columns {
		stored := c.Type
		if stored.Kind.Derived() { // DuckDB knows only the kind in which such values are encoded
			stored = catalog.Type{Kind: stored.Kind.Physical()}
		}
		t.Columns = append(t.Columns, engine.Column{Name: analytic.ColumnName(c), Type: stored})
	}
	runner, state, env, reads := x.runner, x.state, x.env, x.reads
	t.Open = func(ctx context.Context, columns []int) (engine.Reader, error) {
		ids := make([]uint32, len(columns))
		for i, c := range columns {
			ids[i] = scan.Columns[c].ID
		}
		return runner.openScan(ctx, state, env, request, ids, reads)
	}
	return t
}

// readAheadBytes is the size up to which a result gives its connection back before the client reads any of it.
const readAheadBytes = 1 << 20

// engineRows is a result of DuckDB of which some batches may have been read ahead.
type engineRows struct {
	// rows is nil once all batches have been read.
	rows    *engine.Rows
	env     *builtin.Env
	batches []arrow.RecordBatch
	charged int
	// finished, unless nil, is called when the connection has been given back.
	finished func()
}

// readAhead reads until the result ends or the batches reach a size. It does nothing for nil.
func (e *engineRows) readAhead(bytes int) error {
	for e != nil && e.rows != nil && e.charged < bytes {
		batch, err := e.fetch(e.env.Context)
		if batch == nil {
			return err
		}
		size := int(util.TotalRecordSize(batch))
		if err := e.env.Budget.Charge(size); err != nil {
			batch.Release()
			return err
		}
		e.batches, e.charged = append(e.batches, batch), e.charged+size
	}
	return nil
}

// fetch returns nil at the end.
func (e *engineRows) fetch(ctx context.Context) (arrow.RecordBatch, error) {
	batch, err := e.rows.Next(ctx)
	if errors.Is(err, io.EOF) {
		e.disconnect()
		err = nil
	}
	return batch, err
}

func (e *engineRows) disconnect() {
	if e.rows != nil {
		e.rows.Release()
	}
	if e.finished != nil {
		e.finished()
	}
	e.rows, e.finished = nil, nil
}

func (e *engineRows) Next(ctx context.Context) (batch arrow.RecordBatch, err error) {
	switch {
	case len(e.batches) > 0:
		batch, e.batches = e.batches[0], e.batches[1:]
	case e.rows != nil:
		batch, err = e.fetch(ctx)
	}
	if batch == nil && err == nil {
		err = io.EOF
	}
	return batch, err
}

func (e *engineRows) Release() {
	for _, batch := range e.batches {
		batch.Release()
	}
	e.disconnect()
	e.env.Budget.Release(e.charged)
	*e = engineRows{}
}
