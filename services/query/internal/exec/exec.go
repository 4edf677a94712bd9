// Package exec runs SELECTs: it plans them, checks the caller's rights on every table, opens the scans
// and returns a stream of Arrow batches. The first batch is computed before anything is returned: until then a
// statement that was planned with an outdated schema can be run again, which package attempt does.
//
// A SELECT arrives as a parse tree. exec.go has it planned, checks the caller's rights on every table, and runs the plan: one scan whose rows are the
// result (fast.go), or a statement of the engine, which opens its scans itself.
package exec

import (
	"context"
	"log/slog"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/internal/audit"
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	"github.com/kalamdb/kalamdb-go/internal/sql/budget"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/engine"
	"github.com/kalamdb/kalamdb-go/services/query/internal/explain"
	"github.com/kalamdb/kalamdb-go/services/query/internal/function"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/planner"
	"github.com/kalamdb/kalamdb-go/services/query/internal/rowpolicy"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/storageclient"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// Rows is a result that is being computed. It is not safe for concurrent use.
type Rows interface {
	// Schema describes the batches; the metadata of its fields is that of internal/rowbatch.
	Schema() *arrow.Schema
	// Next returns the next batch, which the caller releases, or io.EOF.
	Next(ctx context.Context) (arrow.RecordBatch, error)
	// Release ends the statement; it must be called.
	Release()
}

// Systems are the system tables.
type Systems interface {
	planner.Systems
	// Read starts reading a table; it checks the caller's rights.
	Read(id catalog.Identity, table *systemtable.Table, wanted systemtable.Equal) (*systemtable.Stream, error)
}

// Config is what a Runner works with; all fields are needed.
type Config struct {
	Catalog *catalogview.View
	Systems Systems
	Engine  *engine.Engine
	Storage *storageclient.Client
	// Session makes what answers the functions about the catalog. Nil: they cannot be called.
	Session func(ctx context.Context, env *plan.Env) function.Session
	// Logger is told of reads across users. Nil means slog.Default.
	Logger *slog.Logger
	// Audit is told, too; it may be nil.
	Audit *audit.Log
	// Memory limits the plans that run in the query role, and Long schedules them. Both may be nil.
	Memory *budget.Pool
	Long   *longwork.Queue
	// Force overrides the choice of an engine.
	Force Force
}

// Force names the engine that runs every SELECT.
type Force string

// The values of the setting query.engine.
const (
	ForceNone   Force = "auto"
	ForceRows   Force = "rows"
	ForceDuckDB Force = "duckdb"
)

// Runner runs SELECTs. It is safe for concurrent use.
type Runner struct {
	Config
	// Policies decide which rows of a table are read and written.
	Policies *rowpolicy.Rules
	planner  *planner.Planner
	prepared *lru.Cache[preparedKey, *prepared]
	alloc    memory.Allocator
}

// New makes a runner.
func New(cfg Config) (*Runner, error) {
	planner, err := planner.New(cfg.Systems)
	if err != nil {
		return nil, err
	}
	policies, err := rowpolicy.New(cfg.Catalog, cfg.Storage)
	if err != nil {
		return nil, err
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	plans, err := lru.New[preparedKey, *prepared](preparedMax)
	if err != nil {
		return nil, dberr.New(dberr.Internal, "make the cache of plans: %w", err)
	}
	return &Runner{Config: cfg, Policies: policies, planner: planner, prepared: plans, alloc: memory.DefaultAllocator}, nil
}

// Select runs a SELECT. Each of its scans reads when the engine gets to it; see SelectWhole.
func (r *Runner) Select(ctx context.Context, env plan.Env, sel *sqlfront.Select) (Rows, error) {
	env.Unpadded = true
	return r.start(ctx, &env, sel, nil)
}

// start runs a SELECT up to its first batch; m, which may be nil, notes what the engine reads.
func (r *Runner) start(ctx context.Context, env *plan.Env, sel *sqlfront.Select, m *readSet) (Rows, error) {
	state := r.Catalog.State()
	p, err := r.prepare(ctx, state, env, sel)
	if err != nil {
		return nil, err
	}
	var rows Rows
	if p != nil {
		rows, err = r.openPrepared(ctx, state, env, p, m)
	} else {
		rows, err = r.openRewritten(ctx, state, env, sel, m)
	}
	if err != nil {
		return nil, err
	}
	return begin(ctx, rows)
}

// openRewritten starts a statement that the binder refuses.
func (r *Runner) openRewritten(ctx context.Context, state *catalogview.State, env *plan.Env, sel *sqlfront.Select, m *readSet) (Rows, error) {
	b, err := r.bind(ctx, state, env, sel)
	if err != nil {
		return nil, err
	}
	return r.open(ctx, state, env, b, m)
}

// Describe returns the schema of a SELECT's result without running it.
func (r *Runner) Describe(ctx context.Context, env plan.Env, sel *sqlfront.Select) (*arrow.Schema, error) {
	state := r.Catalog.State()
	if p, err := r.prepare(ctx, state, &env, sel); err != nil {
		return nil, err
	} else if p != nil {
		return p.shown.Schema, nil
	}
	b, err := r.bind(ctx, state, &env, sel)
	if err != nil {
		return nil, err
	}
	if b.Kind != plan.Engine {
		return fastSchema(b)
	}
	schema, err := r.Engine.Describe(r.withSession(ctx, &env, b), r.statement(state, &env, b, nil))
	if err != nil {
		return nil, b.ExplainError(err)
	}
	return described(schema, b.Output), nil
}

// Explain describes the plan of a SELECT.
func (r *Runner) Explain(ctx context.Context, env plan.Env, sel *sqlfront.Select) ([]string, error) {
	state := r.Catalog.State()
	p, err := r.prepare(ctx, state, &env, sel)
	if p == nil && err == nil {
		_, err = bind.Select(ctx, r.bindInput(state, &env, sel), sel.Tree)
	}
	if err != nil {
		return nil, err
	}
	req, err := r.planRequest(ctx, state, &env, p)
	if err != nil {
		return nil, err
	}
	return explain.Lines(explain.Input{Query: p.Query, Beside: req != nil, Shards: state.Shards.Shards(),
		Value: func(e *tree.Expr) (datum.Datum, bool) { return fixedValue(ctx, &env, e) }}), nil
}

// ScanTable reads what the caller sees of a table; the request holds what to read, and is addressed here. UPDATE
// and DELETE read with it what they are going to write, so a changed schema is their matter.
func (r *Runner) ScanTable(ctx context.Context, env *plan.Env, t *catalog.Table, what *storagev1.ScanRequest) (Source, error) {
	if err := access.Read(env.Identity, t); err != nil {
		return nil, err
	}
	seen, err := r.Policies.Seen(ctx, callerOf(env), t, what.GetFilter())
	if err != nil {
		return nil, err
	}
	return r.scanTable(ctx, env, t, what, seen.Visible)
}

// ScanAll is ScanTable with the rows that policies hide from the caller: ON CONFLICT has to know which keys are taken.
func (r *Runner) ScanAll(ctx context.Context, env *plan.Env, t *catalog.Table, what *storagev1.ScanRequest) (Source, error) {
	return r.scanTable(ctx, env, t, what, storageclient.Visible{Decided: true})
}

func (r *Runner) scanTable(ctx context.Context, env *plan.Env, t *catalog.Table, what *storagev1.ScanRequest, visible storageclient.Visible) (Source, error) {
	reqs, err := storageclient.Address(what, r.Catalog.State(), env.Identity, t, visible)
	if err != nil {
		return nil, err
	}
	return r.read(ctx, env, t, reqs)
}

// plan plans the statement and asks for the caller's rights.
func (r *Runner) plan(state *catalogview.State, env *plan.Env, sel *sqlfront.Select) (*plan.Plan, error) {
	p, err := r.planner.Plan(state, env, sel)
	if err != nil {
		return nil, err
	}
	for _, s := range p.Scans {
		if err := transactional(env, s); err != nil {
			return nil, err
		}
		switch {
		case s.AllUsers:
			err = access.ReadAcrossUsers(env.Identity, s.Table)
		case s.Table != nil:
			err = access.Read(env.Identity, s.Table)
		default:
			err = systemtable.CanRead(env.Identity, s.System)
		}
		if err != nil {
			return nil, err
		}
	}
	return p, nil
}

// bind is plan with the values filled in.
func (r *Runner) bind(ctx context.Context, state *catalogview.State, env *plan.Env, sel *sqlfront.Select) (*plan.Bound, error) {
	p, err := r.plan(state, env, sel)
	if err != nil {
		return nil, err
	}
	b, err := r.bindPlan(ctx, env, p)
	if err != nil || b.Kind != plan.FastScan || p.Spread == nil {
		return b, err
	}
	reqs, err := requests(&b.Scans[0], nil, state, env)
	if err == nil && len(reqs) != 1 {
		return r.bindPlan(ctx, env, p.Spread)
	}
	return b, err
}

// bindPlan fills in the values of a plan, and what the caller sees of its tables.
func (r *Runner) bindPlan(ctx context.Context, env *plan.Env, p *plan.Plan) (*plan.Bound, error) {
	b, err := p.Bind(env)
	if err != nil {
		return nil, err
	}
	for i := range b.Scans {
		s := &b.Scans[i]
		if s.Table == nil || !s.Table.Guards(env.Identity.Role) {
			continue
		}
		seen, err := r.Policies.Seen(ctx, callerOf(env), s.Table, s.Filter)
		if err != nil {
			return nil, err
		}
		s.Visible = seen.Visible
	}
	return b, nil
}

func callerOf(env *plan.Env) rowpolicy.Caller {
	return rowpolicy.Caller{Identity: env.Identity, NowUS: env.NowUS}
}

// open starts a bound plan.
func (r *Runner) open(ctx context.Context, state *catalogview.State, env *plan.Env, b *plan.Bound, m *readSet) (Rows, error) {
	switch b.Kind {
	case plan.FastScan:
		return r.openFast(ctx, state, env, b)
	case plan.FastCount:
		return r.count(ctx, state, env, b)
	}
	rows, err := r.Engine.Query(r.withSession(ctx, env, b), r.statement(state, env, b, m))
	if err != nil {
		return nil, b.ExplainError(err)
	}
	return &explained{Rows: relabeled(rows, described(rows.Schema(), b.Output)), plan: b.Plan}, nil
}

// withSession lets the functions of a plan ask about the catalog and the caller, if they do.
func (r *Runner) withSession(ctx context.Context, env *plan.Env, b *plan.Bound) context.Context {
	if !b.Session || r.Session == nil {
		return ctx
	}
	return function.WithSession(ctx, r.Session(ctx, env))
}

// explained gives errors that come while reading the user's words.
type explained struct {
	Rows
	plan *plan.Plan
}

func (e *explained) Next(ctx context.Context) (arrow.RecordBatch, error) {
	batch, err := e.Rows.Next(ctx)
	if err != nil {
		err = e.plan.ExplainError(err)
	}
	return batch, err
}

// requests are the scans of one table.
func requests(s *plan.BoundScan, columns []uint32, state *catalogview.State, env *plan.Env) ([]*storagev1.ScanRequest, error) {
	what := &storagev1.ScanRequest{ColumnIds: columns, Filter: s.Filter, Order: s.Order, Limit: s.Limit, Offset: s.Offset,
		IncludeDeleted: s.IncludeDeleted, NowUs: env.NowUS, Consistency: env.Consistency, MaxStalenessMs: env.MaxStalenessMS,
		AllUsers: s.AllUsers}
	return storageclient.Address(what, state, env.Identity, s.Table, s.Visible)
}

// Source is batches being read from storage.
type Source interface {
	// Next returns the next batch, which the caller releases, or io.EOF.
	Next(ctx context.Context) (arrow.RecordBatch, error)
	// Release ends the reading; it must be called.
	Release()
}

// read runs the scans of a table: one as it is, several at the same time, in no particular order.
func (r *Runner) read(ctx context.Context, env *plan.Env, t *catalog.Table, reqs []*storagev1.ScanRequest) (Source, error) {
	switch {
	case len(reqs) == 0:
		return &fixed{}, nil
	case len(reqs) == 1:
		return r.scan(ctx, env, t, reqs[0])
	case env.Transaction != nil:
		return nil, dberr.New(dberr.InvalidOperation, "a transaction reads one partition of %s: say which one in the condition, by %s = …",
			t.QualifiedName(), t.PartitionColumn().Name).With(dberr.FieldApart, "yes")
	}
	return r.scatter(ctx, reqs), nil
}

// scan runs one scan.
func (r *Runner) scan(ctx context.Context, env *plan.Env, t *catalog.Table, req *storagev1.ScanRequest) (Rows, error) {
	if env.Transaction != nil {
		return r.scanWithin(ctx, env, t, req)
	}
	return r.Storage.Scan(ctx, req)
}
