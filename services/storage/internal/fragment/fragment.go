// Package fragment runs query plans beside their rows (see proto/storage/v1/SCAN.md).
//
// A request arrives with a plan, its parameters and the partitions of its tables. This file finds the compiled plan
// (cache.go), authorizes each table as a scan does, and opens one snapshot (package cursor). short.go runs the plan at
// once and gives up when it turns out to be large. stream.go runs it behind short statements and sends Arrow batches.
// change.go runs the plan of a write at the leader of its shard.
package fragment

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/result"
	"github.com/kalamdb/kalamdb-go/internal/sql/budget"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	_ "github.com/kalamdb/kalamdb-go/internal/sql/builtin/all" // plans name their functions
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cursor"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowcache"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/scan"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/shard"
)

// Config has the parts and the limits of a Server.
type Config struct {
	Shards scan.Shards
	// Scans authorizes tables, and serves the Flight calls that are not plans.
	Scans *scan.Server
	Cold  *cold.Readers
	// Rows may be nil.
	Rows *rowcache.Cache
	// Long has the turns of streamed plans. If it is nil, none wait.
	Long *longwork.Queue
	// Memory limits running plans, and CacheBytes the compiled ones.
	Memory     budget.Limits
	CacheBytes int64
	Logger     *slog.Logger
}

// Server runs plans. It is the storage role's Flight service, and is safe for concurrent use.
type Server struct {
	*scan.Server

	cfg    Config
	memory *budget.Pool
	cache  cache
}

// NewServer makes a server.
func NewServer(cfg Config) *Server {
	return &Server{Server: cfg.Scans, cfg: cfg, memory: budget.NewPool(cfg.Memory),
		cache: cache{bytesMax: cfg.CacheBytes, plans: map[string]*compiled{}}}
}

// Metrics are those of running and cached plans.
func (s *Server) Metrics() []prometheus.Collector {
	gauge := func(name, help string, value func() int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(value()) })
	}
	return []prometheus.Collector{
		gauge("kalamdb_storage_statement_memory_bytes",
			"Memory that running statements hold on this node. The limit is storage.statements_memory_bytes.", s.memory.Used),
		gauge("kalamdb_storage_plan_cache_bytes",
			"Estimated size of the cached query plans. The limit is storage.plan_cache_bytes.", s.cache.size),
		gauge("kalamdb_storage_row_cache_bytes",
			"Size of the cache of recently read rows. The limit is storage.row_cache_bytes.", s.cfg.Rows.Bytes),
	}
}

// Forget empties the caches. Rows, constants and idle buffers may hold values of a user who has been erased.
func (s *Server) Forget() {
	s.cache.clear()
	s.cfg.Rows.Clear()
}

// execution is a compiled plan with its own state. It serves one request at a time.
type execution struct {
	*compiled
	rows   *rowexec.Execution
	view   *cursor.View
	params []datum.Datum
	short  shortLimit
	shards leaderShards
}

// run calls use with an execution whose view is open. use starts the execution.
func (s *Server) run(ctx context.Context, req *storagev1.PlanRequest, options cursor.Options, use func(*execution, builtin.Env) error) error {
	return s.runAt(ctx, nil, req, options, use)
}

// runAt is run for the plan of a write, if leader is not nil.
func (s *Server) runAt(ctx context.Context, leader *shard.Shard, req *storagev1.PlanRequest, options cursor.Options, use func(*execution, builtin.Env) error) (err error) {
	var x *execution
	defer func() {
		p := recover()
		if x != nil {
			if closeErr := x.close(); err == nil {
				err = closeErr
			}
		}
		if p != nil {
			s.cfg.Logger.Error("a query plan panicked", "panic", p, "stack", string(debug.Stack()))
			err = dberr.New(dberr.Internal, "the statement failed because of a bug; the storage node's log has the details")
		} else if x != nil && !dberr.Is(err, dberr.Internal) {
			s.cache.put(x)
		}
	}()
	if err := s.cfg.Shards.WaitBound(ctx, req.GetCatalogVersion()); err != nil {
		return err
	}
	if x, err = s.execution(req); err != nil {
		return err
	}
	if x.shards.leader = leader; (x.plan.Write != nil) != (leader != nil) {
		return dberr.New(dberr.InvalidArgument, "the plan of a write needs ChangeRows, and that of a query RunPlan or a stream")
	}
	if err := s.bind(x, req); err != nil {
		return err
	}
	identity := catalog.IdentityFromProto(req.GetIdentity())
	options.Env = predicate.Env{NowUS: req.GetNowUs(), UserID: identity.UserID, Role: identity.Role}
	options.Consistency, options.MaxStaleness = req.GetConsistency(), time.Duration(req.GetMaxStalenessMs())*time.Millisecond
	if err := x.view.Open(ctx, options); err != nil {
		return err
	}
	return use(x, builtin.Env{Context: ctx, Identity: identity, Namespace: req.GetNamespace(), NowUS: req.GetNowUs(),
		Budget: s.memory.Begin(identity.UserID)})
}

// close releases the snapshot and the memory, even if an operator was left inconsistent by a panic.
func (x *execution) close() (err error) {
	defer func() {
		if p := recover(); p != nil {
			x.rows.Env.Budget.End()
			err = dberr.New(dberr.Internal, "close a query plan: %v", p)
		}
		if closeErr := x.view.Close(); closeErr != nil {
			err = errors.Join(err, closeErr)
		}
		clear(x.params)
		x.shards.leader = nil
	}()
	return x.rows.Close()
}

// execution returns an idle execution of the request's plan, or compiles one.
func (s *Server) execution(req *storagev1.PlanRequest) (_ *execution, err error) {
	p, x := s.cache.take(req.GetPlanId())
	if x != nil {
		return x, nil
	}
	cached := p != nil
	if !cached {
		if p, err = decode(req); err != nil {
			return nil, err
		}
	}
	x = &execution{compiled: p, shards: leaderShards{Shards: s.cfg.Shards}}
	x.view = cursor.NewView(&x.shards, s.cfg.Cold, s.cfg.Rows, len(p.plan.Tables))
	x.short.checkpoint = x.short.check
	if x.rows, err = rowexec.New(p.plan, x.view); err != nil {
		return nil, err
	}
	if !cached {
		s.cache.add(p)
	}
	return x, nil
}

func decode(req *storagev1.PlanRequest) (*compiled, error) {
	if len(req.GetPlanId()) == 0 || len(req.GetPlan()) == 0 {
		return nil, dberr.New(dberr.InvalidArgument, "a plan request needs both plan_id and plan")
	}
	plan, err := tree.Decode(req.GetPlan())
	if err != nil {
		return nil, err
	}
	if plan.Root == nil || len(plan.Tables) == 0 && plan.Write == nil {
		return nil, dberr.New(dberr.InvalidArgument, "a plan for a storage node must read at least one table")
	}
	p := &compiled{id: string(req.GetPlanId()), plan: plan, unitBytes: expansion*int64(len(req.GetPlan())) + executionBytes}
	if plan.Write == nil {
		p.layout, err = layoutOf(plan, nil)
	}
	return p, err
}

func layoutOf(plan *tree.Plan, names []string) (*result.Layout, error) {
	columns := make([]catalog.Column, len(plan.Output))
	for i, e := range plan.Output {
		name := ""
		if i < len(names) {
			name = names[i]
		}
		columns[i] = e.Type.ResultColumn(name)
	}
	return result.NewLayout(columns, memory.DefaultAllocator)
}

// bind gives an execution the request's parameters and partitions.
func (s *Server) bind(x *execution, req *storagev1.PlanRequest) (err error) {
	if len(req.GetTables()) != len(x.plan.Tables) {
		return dberr.New(dberr.InvalidArgument, "the plan has %d tables, but the request names %d partitions", len(x.plan.Tables), len(req.GetTables()))
	}
	for i, at := range req.GetTables() {
		asScan := storagev1.ScanRequest{Identity: req.GetIdentity(), TableId: x.plan.Tables[i].ID,
			SchemaVersion: x.plan.Tables[i].SchemaVersion, UserId: at.GetUserId(), Policies: at.GetPolicies()}
		table, err := s.Authorize(&asScan)
		if err != nil {
			return err
		}
		x.view.Partitions[i].Target = cursor.Target{Table: table, Shard: at.GetShard(), Owner: at.GetUserId(), Condition: at.GetPolicy()}
	}
	x.params = x.params[:0]
	for rest := req.GetParams(); len(rest) > 0; {
		x.params = append(x.params, datum.Null)
		if rest, err = datum.DecodeShared(rest, &x.params[len(x.params)-1]); err != nil {
			return dberr.New(dberr.InvalidArgument, "parameter $%d of a plan: %v", len(x.params), err)
		}
	}
	return nil
}
