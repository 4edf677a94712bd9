package exec

import (
	"context"
	"math"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/storageclient"
)

// A plan runs beside its rows when one storage node has them all. Otherwise it runs here and reads scans (local.go).
// The planner has no statistics, so the storage node decides whether the input is large. If it is, a form of the plan
// that works on columns takes over (columnar.go).

// planRequest addresses a plan to the storage role; nil if it has to run here.
func (r *Runner) planRequest(ctx context.Context, state *catalogview.State, env *plan.Env, p *prepared) (*storagev1.PlanRequest, error) {
	if p.encoded == nil || env.Transaction != nil || r.Force == ForceDuckDB && r.columnar(ctx, p).variant != nil {
		return nil, nil
	}
	req := &storagev1.PlanRequest{Identity: catalog.IdentityToProto(env.Identity), PlanId: p.id, Plan: p.encoded, Namespace: env.Namespace,
		NowUs: env.NowUS, CatalogVersion: state.Version, Consistency: env.Consistency, MaxStalenessMs: env.MaxStalenessMS,
		Analytic: p.bulk && *r.columnar(ctx, p) != columnar{}, Tables: make([]*storagev1.PlanTable, len(p.Tables))}
	for _, d := range env.Params {
		req.Params = datum.Append(req.Params, d)
	}
	for i, t := range p.Tables {
		var err error
		if req.Tables[i], err = r.planTable(ctx, state, env, t.Stored, p.scans[i]); req.Tables[i] == nil {
			return nil, err
		}
	}
	return req, nil
}

// planTable finds the partition that a scan reads, and the caller's policies; nil if it reads several partitions.
func (r *Runner) planTable(ctx context.Context, state *catalogview.State, env *plan.Env, t *catalog.Table, scan *tree.Node) (*storagev1.PlanTable, error) {
	var known *exprv1.Expr
	guarded := t.Guards(env.Identity.Role)
	if scan != nil && (guarded || t.Partitioned()) {
		known = fixedFilter(ctx, env, scan.Scan)
	}
	var place partition.Place
	if t.Partitioned() {
		chosen, all, err := partition.Matching(t, known)
		if err != nil || all || len(chosen) != 1 {
			return nil, err
		}
		place = partition.At(state.Shards, t, chosen[0])
	} else {
		place = partition.Home(state.Shards, t, env.Identity.UserID)
	}
	out := &storagev1.PlanTable{Shard: place.Shard, UserId: place.Owner, Policies: true}
	if guarded {
		seen, err := r.Policies.Seen(ctx, callerOf(env), t, known)
		if err != nil {
			return nil, err
		}
		out.Policy = seen.Filter
	}
	return out, nil
}

// readBeside runs a plan on a storage node in one call. large is set if the result or the work is too much for that.
// Both results are zero if no single node can run it.
func (r *Runner) readBeside(ctx context.Context, p *prepared, req *storagev1.PlanRequest, form *storagev1.RowForm) (resp *storagev1.ReadResponse, large bool, err error) {
	measures := storageclient.Measuring(ctx)
	req.Form, req.CountRows = form, measures != nil
	resp, err = r.Storage.RunPlan(ctx, req)
	switch {
	case dberr.Is(err, dberr.Unsupported):
		return nil, false, nil
	case err != nil || resp.GetLarge():
		return nil, err == nil, err
	}
	for i := 0; measures != nil && i < min(len(resp.GetRowsRead()), len(p.Tables)); i++ {
		measures.Add(storageclient.Scan{Table: p.Tables[i].Stored.ID, Shard: req.GetTables()[i].GetShard(), Rows: int64(resp.GetRowsRead()[i])})
	}
	return resp, false, nil
}

// tryShort is readBeside for a caller that reads a large result with another call.
func (r *Runner) tryShort(ctx context.Context, env *plan.Env, p *prepared, req *storagev1.PlanRequest, form *storagev1.RowForm) (*storagev1.ReadResponse, error) {
	if p.wasLarge(env) {
		return nil, nil
	}
	resp, large, err := r.readBeside(ctx, p, req, form)
	if large {
		user := env.Identity.UserID
		p.largeFor.Store(&user)
	}
	return resp, err
}

// takeLarge reports whether the statement follows a short read that was large.
func (p *prepared) takeLarge(env *plan.Env) bool {
	return p.wasLarge(env) && p.largeFor.Swap(nil) != nil
}

// openPrepared starts a plan.
func (r *Runner) openPrepared(ctx context.Context, state *catalogview.State, env *plan.Env, p *prepared, m *readSet) (Rows, error) {
	large := p.takeLarge(env)
	req, err := r.planRequest(ctx, state, env, p)
	if err != nil {
		return nil, err
	}
	if req == nil {
		return r.openHere(ctx, state, env, p, m)
	}
	if env.Consistency == storagev1.Consistency_CONSISTENCY_STALE { // any replica may serve it, and only streams look for one
		large = req.GetAnalytic()
	} else if !large && (!env.Streamed || req.GetAnalytic()) {
		var resp *storagev1.ReadResponse
		switch resp, large, err = r.readBeside(ctx, p, req, ArrowForm); {
		case err != nil:
			return nil, err
		case resp != nil:
			return r.decoded(p, resp)
		case !large:
			return r.openHere(ctx, state, env, p, m)
		}
	}
	if large {
		if rows, err := r.openColumnar(ctx, state, env, p, m); rows != nil || err != nil {
			return rows, err
		}
	}
	rows, err := r.Storage.StreamPlan(ctx, req)
	if dberr.Is(err, dberr.Unsupported) {
		return r.openHere(ctx, state, env, p, m)
	}
	if err != nil {
		return nil, err
	}
	return relabeled(rows, p.shown.Schema), nil
}

// openHere starts a plan in the query role, which does not know the sizes of tables. Transactions mostly read few rows.
func (r *Runner) openHere(ctx context.Context, state *catalogview.State, env *plan.Env, p *prepared, m *readSet) (Rows, error) {
	if p.bulk && env.Transaction == nil || r.Force == ForceDuckDB {
		if rows, err := r.openColumnar(ctx, state, env, p, m); rows != nil || err != nil {
			return rows, err
		}
	}
	return r.openLocal(ctx, state, env, p, m)
}

// decoded is the result of a short plan as a stream.
func (r *Runner) decoded(p *prepared, resp *storagev1.ReadResponse) (Rows, error) {
	stream := p.shown.With(resp.GetRows(), ArrowForm)
	_, batches, err := rowbatch.Decode(r.alloc, stream, math.MaxInt32)
	if err != nil || len(batches) == 0 {
		return &fixed{schema: p.shown.Schema}, err
	}
	return &fixed{schema: p.shown.Schema, batch: batches[0]}, nil
}
