// Package exec runs SELECTs and returns their rows as Arrow batches, or in the client's own format if they are few.
//
// prepared.go binds and optimizes a statement, caches the plan and checks the caller's privileges. placement.go sends
// the plan to a storage node if one has all its rows. Otherwise it runs here (local.go) over scans (cursor.go). Plans
// over many rows have faster forms (columnar.go): a single scan request, or subtrees that DuckDB computes.
//
// The first batch is computed before anything is returned. Until then, package attempt can retry a statement that was
// planned with an outdated schema.
//
// It is one package because all routes share the cached plan and the rules for opening scans in transactions.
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
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/engine"
	"github.com/kalamdb/kalamdb-go/services/query/internal/explain"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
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
	bind.Systems
	// Read starts reading a table; it checks the caller's rights.
	Read(id catalog.Identity, table *systemtable.Table, wanted systemtable.Equal) (*systemtable.Stream, error)
}

// Config is what a Runner works with; all fields are needed.
type Config struct {
	Catalog *catalogview.View
	Systems Systems
	Engine  *engine.Engine
	Storage *storageclient.Client
	// Session makes the builtin.Env.Session of a statement. If it is nil, functions that need one fail.
	Session func(ctx context.Context, env *plan.Env) any
	// Logger is told of reads across users. Nil means slog.Default.
	Logger *slog.Logger
	// Audit is told, too; it may be nil.
	Audit *audit.Log
	// Memory limits the plans that run in the query role, and Long schedules them. Both may be nil.
	Memory *budget.Pool
	Long   *longwork.Queue
	// EngineConnections is the number of connections of Engine. If it is zero, slow clients may hold all of them.
	EngineConnections int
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
	prepared *lru.Cache[preparedKey, *prepared]
	alloc    memory.Allocator
	held     *heldConnections
}

// New makes a runner.
func New(cfg Config) (*Runner, error) {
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
	return &Runner{Config: cfg, Policies: policies, prepared: plans, alloc: memory.DefaultAllocator,
		held: newHeldConnections(cfg.EngineConnections)}, nil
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
	rows, err := r.openPrepared(ctx, state, env, p, m)
	if err != nil {
		return nil, err
	}
	return begin(ctx, rows)
}

// Describe returns the schema of a SELECT's result without running it.
func (r *Runner) Describe(ctx context.Context, env plan.Env, sel *sqlfront.Select) (*arrow.Schema, error) {
	p, err := r.prepare(ctx, r.Catalog.State(), &env, sel)
	if err != nil {
		return nil, err
	}
	return p.shown.Schema, nil
}

// ParamTypes returns the types that a SELECT gives its text and NULL parameters; the zero type where it gives none.
func (r *Runner) ParamTypes(ctx context.Context, env plan.Env, sel *sqlfront.Select) ([]types.Type, error) {
	p, err := r.prepare(ctx, r.Catalog.State(), &env, sel)
	if err != nil {
		return nil, err
	}
	return p.ParamTypes, nil
}

// Explain describes the plan of a SELECT.
func (r *Runner) Explain(ctx context.Context, env plan.Env, sel *sqlfront.Select) ([]string, error) {
	state := r.Catalog.State()
	p, err := r.prepare(ctx, state, &env, sel)
	if err != nil {
		return nil, err
	}
	req, err := r.planRequest(ctx, state, &env, p)
	if err != nil {
		return nil, err
	}
	var lines []string
	guarded(&err, func() error {
		lines = explain.Lines(explain.Input{Query: p.Query, Beside: req != nil, Analytic: r.usesDuckDB(ctx, p), Shards: state.Shards.Shards(),
			Value: func(e *tree.Expr) (datum.Datum, bool) { return fixedValue(ctx, &env, e) }})
		return nil
	})
	return lines, err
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

func callerOf(env *plan.Env) rowpolicy.Caller {
	return rowpolicy.Caller{Identity: env.Identity, NowUS: env.NowUS}
}

// tableScan is what one execution reads of a stored table.
type tableScan struct {
	Table                    *catalog.Table
	AllUsers, IncludeDeleted bool
	Filter                   *exprv1.Expr
	Order                    []*exprv1.OrderBy
	// Limit is zero for all rows.
	Limit, Offset uint64
	// Visible is what the table's policies let the caller see.
	Visible storageclient.Visible
}

// requests are the scans of one table.
func requests(s *tableScan, columns []uint32, state *catalogview.State, env *plan.Env) ([]*storagev1.ScanRequest, error) {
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
