package exec

import (
	"context"
	"crypto/sha256"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/explain"
	"github.com/kalamdb/kalamdb-go/services/query/internal/optimize"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// Package dml binds its own plans (bind.Write). This file optimizes them, runs them over scans in the query role, and
// addresses them to the leader of a shard.

// WritePlan is an optimized plan of a write. It is safe for concurrent use.
type WritePlan struct {
	plan *prepared
	// constants follow the statement's parameters. They were taken out of the plan.
	constants []datum.Datum
	// encode sets the encoded form and the id of plan.
	encode func() error
}

// BindInput is the binder's input for a statement.
func (r *Runner) BindInput(state *catalogview.State, env *plan.Env) bind.Input {
	return r.bindInput(state, env, &sqlfront.Select{})
}

// Guarded returns the error of f, or a panic in f as an error.
func Guarded(f func() error) (err error) {
	guarded(&err, f)
	return err
}

// NewWritePlan optimizes a plan.
func NewWritePlan(ctx context.Context, state *catalogview.State, env *plan.Env, q *bind.Query) (*WritePlan, error) {
	if err := optimize.Query(ctx, q, optimize.Options{Staged: env.Staged()}); err != nil {
		return nil, err
	}
	p := &prepared{Query: q, scans: make([]*tree.Node, len(q.Tables))}
	p.state.Store(state)
	q.Plan.Walk(func(n *tree.Node) {
		if n.Op == tree.TableScan {
			p.scans[n.Scan.Table] = n
		}
	})
	q.Plan.WalkExprs(func(e *tree.Expr) { p.needsSession = p.needsSession || e.Func != nil && e.Func.NeedsSession })
	return &WritePlan{plan: p, encode: sync.OnceValue(func() (err error) {
		p.encoded, err = q.Plan.Encode()
		id := sha256.Sum256(p.encoded)
		p.id = id[:]
		return err
	})}, nil
}

// LiftConstants turns the constants of the plan into parameters, which follow those of the statement. Statements that
// differ only in their literals then share one compiled plan on a storage node. Call it before the plan is used.
func (w *WritePlan) LiftConstants(params int) {
	lift := func(e **tree.Expr) {
		*e = (*e).Replace(func(part *tree.Expr) *tree.Expr {
			switch {
			case part.Op == tree.ViaText && part.Args[0].Unlabeled().Op == tree.Const: // its error depends on being one
				return part
			case part.Op != tree.Const:
				return nil
			}
			w.constants = append(w.constants, part.Value.Datum)
			return &tree.Expr{Op: tree.Param, Type: part.Type, Index: params + len(w.constants) - 1}
		})
	}
	p := w.plan.Plan
	p.Walk(func(n *tree.Node) { n.EachExpr(lift) })
	for i := range p.Output {
		lift(&p.Output[i])
	}
	p.Params = params + len(w.constants)
}

// Env returns env with the parameters that the plan reads. The other methods need such an Env.
func (w *WritePlan) Env(env *plan.Env) *plan.Env {
	if len(w.constants) == 0 {
		return env
	}
	with := *env
	with.Params = slices.Concat(env.Params, w.constants)
	return &with
}

// Current reports whether the tables and views that the plan reads are unchanged.
func (w *WritePlan) Current(state *catalogview.State) bool { return w.plan.current(state) }

// Authorize checks the caller's privileges on the tables that the plan reads.
func (w *WritePlan) Authorize(env *plan.Env) error { return w.plan.authorize(env) }

// Filter is the part of a scan's condition that is known before the statement starts.
func (w *WritePlan) Filter(ctx context.Context, env *plan.Env, table int) *exprv1.Expr {
	if w.plan.scans[table] == nil {
		return nil
	}
	return fixedFilter(ctx, env, w.plan.scans[table].Scan)
}

// Portable reports whether a storage node has all that the plan needs.
func (w *WritePlan) Portable() bool {
	return !w.plan.needsSession && !slices.ContainsFunc(w.plan.Tables, func(t *bind.Table) bool { return t.Stored == nil || t.AllUsers })
}

// Returned describes the result of RETURNING. formable says that package rowform can write it.
func (w *WritePlan) Returned() (schema *arrow.Schema, columns []catalog.Column, formable bool, err error) {
	shown := &prepared{Query: &bind.Query{Columns: w.plan.Columns, Plan: &tree.Plan{}}}
	for _, r := range w.plan.Plan.Write.Returning {
		shown.Plan.Output = append(shown.Plan.Output, w.plan.Plan.Output[r.Output])
	}
	if schema, err = shown.describe(); err != nil {
		return nil, nil, false, err
	}
	return schema, shown.layout.Columns, shown.formable, nil
}

// WriteRequest addresses a portable plan to the storage role; nil if it reads several partitions of a table.
func (r *Runner) WriteRequest(ctx context.Context, state *catalogview.State, env *plan.Env, w *WritePlan) (_ *storagev1.PlanRequest, err error) {
	if err := w.encode(); err != nil {
		return nil, err
	}
	p := w.plan
	req := &storagev1.PlanRequest{Identity: catalog.IdentityToProto(env.Identity), PlanId: p.id, Plan: p.encoded, Namespace: env.Namespace,
		NowUs: env.NowUS, CatalogVersion: state.Version, Tables: make([]*storagev1.PlanTable, len(p.Tables)), Params: make([]byte, 0, paramsBytes)}
	for _, d := range env.Params {
		req.Params = datum.Append(req.Params, d)
	}
	for i, t := range p.Tables {
		if req.Tables[i], err = r.planTable(ctx, state, env, t.Stored, p.scans[i]); req.Tables[i] == nil {
			return nil, err
		}
	}
	return req, nil
}

// paramsBytes is room for the encoded parameters of most statements.
const paramsBytes = 64

// RunWrite calls use with an execution of the plan that has begun (see rowexec.Execution.Begin). Unless it is known to
// be short, use runs behind other statements once it has taken some time.
func (r *Runner) RunWrite(ctx context.Context, state *catalogview.State, env *plan.Env, w *WritePlan, short bool, use func(*rowexec.Execution) error) error {
	x, err := r.startLocal(state, env, w.plan)
	if err != nil {
		return err
	}
	defer x.end()
	if !short {
		x.work = r.Long.Begin(env.Identity.UserID)
	}
	x.work.Try(func() {
		guarded(&err, func() error {
			if err := x.Begin(x.functionEnv(ctx, nil), env.Params); err != nil {
				return err
			}
			return use(x.Execution)
		})
	})
	return err
}

// ExplainWrite describes the operators of a plan. beside says that it runs on a storage node.
func (r *Runner) ExplainWrite(ctx context.Context, state *catalogview.State, env *plan.Env, w *WritePlan, beside bool) (lines []string, err error) {
	guarded(&err, func() error {
		lines = explain.Lines(explain.Input{Query: w.plan.Query, Beside: beside, Shards: state.Shards.Shards(),
			Value: func(e *tree.Expr) (datum.Datum, bool) { return fixedValue(ctx, env, e) }})
		return nil
	})
	return lines, err
}
