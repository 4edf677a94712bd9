package exec

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/services/query/internal/analytic"
	"github.com/kalamdb/kalamdb-go/services/query/internal/optimize"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
)

// A plan over many rows may have two faster forms, which work on columns: a single scan request, and a variant whose
// analytic subtrees DuckDB computes. They are derived when they are first needed, as most plans never read many rows.

// columnar has the faster forms of a plan. Either may be nil.
type columnar struct {
	plain   *analytic.Plain
	variant *prepared
}

// routing is what a prepared plan knows about the choice of an engine.
type routing struct {
	// subtrees are those of the External operators, in a variant.
	subtrees []*analytic.Subtree
	forms    atomic.Pointer[columnar]
	// largeFor is the account whose short read has just turned out large. Its next statement, which reads the same as
	// a stream, need not find that out again. It is only a hint: every route gives the same rows.
	largeFor atomic.Pointer[string]
}

func (r *routing) wasLarge(env *plan.Env) bool {
	user := r.largeFor.Load()
	return user != nil && *user == env.Identity.UserID
}

func (r *Runner) columnar(ctx context.Context, p *prepared) *columnar {
	if forms := p.forms.Load(); forms != nil {
		return forms
	}
	forms := &columnar{}
	if r.Force == ForceRows {
		return forms
	}
	forms.plain = analytic.AsPlain(p.Query)
	whole := func(scan *tree.Node) bool { return optimize.Whole(p.Query, scan) }
	if v := analytic.Split(ctx, p.Query, analytic.Options{Whole: whole, Always: r.Force == ForceDuckDB}); v != nil {
		forms.variant = p.withPlan(v)
	}
	if ctx.Err() == nil { // otherwise the search was cut short
		p.forms.Store(forms)
	}
	return forms
}

func (p *prepared) withPlan(v *analytic.Variant) *prepared {
	q := *p.Query
	q.Plan = v.Plan
	out := &prepared{Query: &q, layout: p.layout, needsSession: p.needsSession}
	out.subtrees = v.Subtrees
	_ = out.shown.Once(func() (*arrow.Schema, error) { return p.shown.Schema, nil }) // it has worked for p
	return out
}

func evaluator(ctx context.Context, env *plan.Env) analytic.Evaluate {
	return func(e *tree.Expr) (datum.Datum, error) { return eval.Once(e, functionEnv(ctx, env), env.Params) }
}

// openColumnar starts a faster form of a plan. The rows are nil if it has none for these parameters, or if it
// might have to wait for the clients of other statements.
func (r *Runner) openColumnar(ctx context.Context, state *catalogview.State, env *plan.Env, p *prepared, m *readSet) (Rows, error) {
	if r.Force != ForceDuckDB {
		if rows, err := r.openPlain(ctx, state, env, p); rows != nil || err != nil {
			return rows, err
		}
	}
	variant := r.columnar(ctx, p).variant
	if variant == nil {
		return nil, nil
	}
	for _, s := range variant.subtrees {
		if s.SQL != "" && r.Engine.Congested() || s.Bind(evaluator(ctx, env)) == nil {
			return nil, nil
		}
	}
	return r.openLocal(ctx, state, env, variant, m)
}

// boundScan is a scan with its values and the caller's policies.
func (r *Runner) boundScan(ctx context.Context, env *plan.Env, s *analytic.Scan, values analytic.Request) (*tableScan, error) {
	seen, err := r.Policies.Seen(ctx, callerOf(env), s.Table.Stored, values.Filter)
	if err != nil {
		return nil, err
	}
	return &tableScan{Table: s.Table.Stored, AllUsers: s.Table.AllUsers, IncludeDeleted: s.IncludeDeleted, Order: s.Order,
		Filter: values.Filter, Limit: values.Limit, Offset: values.Offset, Visible: seen.Visible}, nil
}

// usesDuckDB reports whether a plan hands a subtree to DuckDB when its tables are large.
func (r *Runner) usesDuckDB(ctx context.Context, p *prepared) bool {
	variant := r.columnar(ctx, p).variant
	return variant != nil && slices.ContainsFunc(variant.subtrees, func(s *analytic.Subtree) bool { return s.SQL != "" })
}
