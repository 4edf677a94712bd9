package exec

import (
	"context"
	"errors"
	"fmt"
	"io"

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

// An External operator runs its subtree in DuckDB, which opens the scans when it gets to them.

// externalCursor reads the result of a subtree.
type externalCursor struct {
	batchCursor
	subtree *analytic.Subtree
}

func newExternalCursor(x *localExecution, n *tree.Node) *externalCursor {
	c := &externalCursor{batchCursor{x: x, node: n, row: make([]datum.Datum, len(n.Slots))}, x.prepared.subtrees[n.Count]}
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
	// Statements that each held one of the engine's connections and waited for another could block each other.
	if err := x.engineRows.readAhead(allBytes); err != nil {
		return err
	}
	statement, err := x.engineStatement(env.Context, c.subtree)
	if err != nil {
		return err
	}
	rows, err := x.runner.Engine.Query(env.Context, statement)
	if err != nil {
		return err
	}
	x.engineRows = &engineRows{rows: rows, env: env}
	c.env, c.source = env, x.engineRows
	return x.engineRows.readAhead(readAheadBytes)
}

// Next implements rowexec.Cursor.
func (c *externalCursor) Next(frame []datum.Datum) (bool, error) {
	more, err := c.advance()
	c.produce(c.row, frame)
	return more, err
}

func (x *localExecution) engineStatement(ctx context.Context, subtree *analytic.Subtree) (engine.Statement, error) {
	bound := subtree.Bind(evaluator(ctx, x.env))
	if bound == nil { // it has worked before the plan was chosen
		return engine.Statement{}, dberr.New(dberr.Internal, "the values of an analytic subtree cannot be computed: %w", context.Cause(ctx))
	}
	s := engine.Statement{User: x.env.Identity.UserID, SQL: bound.SQL, Params: bound.Params}
	for i, scan := range subtree.Scans {
		request, err := x.runner.boundScan(ctx, x.env, scan, bound.Requests[i])
		if err != nil {
			return s, err
		}
		s.Tables = append(s.Tables, x.engineTable(scan, request))
	}
	return s, nil
}

func (x *localExecution) engineTable(scan *analytic.Scan, request *tableScan) engine.Table {
	t := engine.Table{Countable: true, Signature: fmt.Sprintf("%d.%d", request.Table.ID, request.Table.SchemaVersion)}
	for _, c := range scan.Columns {
		column := engine.Column{Name: analytic.ColumnName(c), Type: c.Type}
		if c.Type.Kind == catalog.JSON || c.Type.Kind == catalog.File { // these only pass through
			column.Type = catalog.Type{Kind: catalog.Text}
		}
		t.Columns = append(t.Columns, column)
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

const (
	// readAheadBytes is the size up to which a result gives its connection back before the client reads any of it.
	readAheadBytes = 1 << 20
	// allBytes leaves the limit to the statement's budget.
	allBytes = 1 << 62
)

// engineRows is a result of DuckDB of which some batches may have been read ahead.
type engineRows struct {
	// rows is nil once all batches have been read.
	rows    *engine.Rows
	env     *builtin.Env
	batches []arrow.RecordBatch
	charged int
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
		e.rows.Release()
		e.rows, err = nil, nil
	}
	return batch, err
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
	if e.rows != nil {
		e.rows.Release()
	}
	e.env.Budget.Release(e.charged)
	*e = engineRows{}
}
