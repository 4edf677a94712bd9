package exec

import (
	"context"
	"io"
	"log/slog"
	"runtime/debug"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
)

// A plan runs in the query role when it reads no table, a system table, the rows of a transaction, or the rows of
// several storage nodes.

const (
	// firstBatchRows is small, so that a client has something to do while the rest is computed.
	firstBatchRows = 256
	batchRows      = 4096
	batchBytes     = 1 << 20
)

// localExecution is a compiled plan with the state of the statement that is using it.
type localExecution struct {
	*rowexec.Execution
	runner   *Runner
	prepared *prepared

	state *catalogview.State
	env   *plan.Env
	reads *readSet
	work  *longwork.Work
	// engineRows is the last result that DuckDB has started.
	engineRows *engineRows
}

// Cursor implements rowexec.Source.
func (x *localExecution) Cursor(n *tree.Node) (rowexec.Cursor, error) {
	if n.Op == tree.External {
		return newExternalCursor(x, n), nil
	}
	t := x.prepared.Tables[n.Scan.Table]
	if t.System != nil {
		return newSystemCursor(x, n, t.System), nil
	}
	return newRemoteCursor(x, n, t), nil
}

// startLocal begins a statement. The caller must call end, unless it fails.
func (r *Runner) startLocal(state *catalogview.State, env *plan.Env, p *prepared) (x *localExecution, err error) {
	x, ok := p.executions.Get().(*localExecution)
	if !ok {
		x = &localExecution{runner: r, prepared: p}
		if x.Execution, err = rowexec.New(p.Plan, x); err != nil {
			return nil, err
		}
	}
	x.state, x.env = state, env
	return x, nil
}

func (x *localExecution) start(ctx context.Context, checkpoint func(steps int64) error) error {
	return x.Start(x.functionEnv(ctx, checkpoint), x.env.Params)
}

func (x *localExecution) functionEnv(ctx context.Context, checkpoint func(steps int64) error) builtin.Env {
	env := functionEnv(ctx, x.env)
	env.Budget, env.Checkpoint = x.runner.Memory.Begin(env.Identity.UserID), checkpoint
	if x.prepared.needsSession && x.runner.Session != nil {
		env.Session = x.runner.Session(ctx, x.env)
	}
	return env
}

func (x *localExecution) end() {
	err := x.Close()
	x.state, x.env, x.reads, x.work = nil, nil, nil, nil
	if err == nil {
		x.prepared.executions.Put(x)
	}
}

// guarded turns a panic in planning, a function or an operator into an error of its statement.
func guarded(err *error, f func() error) {
	defer func() {
		if cause := recover(); cause != nil {
			slog.Error("a plan panicked", "cause", cause, "stack", string(debug.Stack()))
			*err = dberr.New(dberr.Internal, "internal fault in the statement: %v", cause)
		}
	}()
	*err = f()
}

// localRows computes a result batch by batch, as long work once it has used some time.
type localRows struct {
	x       *localExecution
	ctx     context.Context
	builder *rowbatch.Builder
	started bool
	ended   bool
}

func (r *Runner) openLocal(ctx context.Context, state *catalogview.State, env *plan.Env, p *prepared, m *readSet) (Rows, error) {
	x, err := r.startLocal(state, env, p)
	if err != nil {
		return nil, err
	}
	if x.reads = m; r.Long != nil {
		x.work = r.Long.Begin(env.Identity.UserID)
	}
	return &localRows{x: x, ctx: ctx, builder: rowbatch.NewBuilder(r.alloc, p.shown.Schema, p.layout.Columns)}, nil
}

func (l *localRows) Schema() *arrow.Schema { return l.x.prepared.shown.Schema }

func (l *localRows) Next(context.Context) (_ arrow.RecordBatch, err error) {
	if !l.ended {
		l.x.work.Try(func() { guarded(&err, l.fill) })
	}
	if err != nil {
		l.ended = true
		return nil, err
	}
	if l.builder.Rows() == 0 {
		return nil, io.EOF
	}
	return l.builder.NewBatch(), nil
}

func (l *localRows) fill() error {
	rows := batchRows
	if !l.started {
		l.started, rows = true, firstBatchRows
		if err := l.x.start(l.ctx, nil); err != nil {
			return err
		}
	}
	for l.builder.Rows() < rows && l.builder.Bytes() < batchBytes {
		row, ok, err := l.x.Next()
		if l.ended = !ok; !ok {
			return err
		}
		for i, d := range row {
			if err := l.builder.Append(i, d); err != nil {
				return err
			}
		}
		l.builder.EndRow()
	}
	return nil
}

func (l *localRows) Release() {
	if l.x != nil {
		l.builder.Release()
		l.x.end()
		l.x = nil
	}
}
