package exec

import (
	"cmp"
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// Most reads of an application are short. One call to the storage role answers them in the caller's goroutine, with the
// rows already in the form that the client reads.

// ArrowForm asks for a whole Arrow IPC stream.
var ArrowForm = &storagev1.RowForm{Format: storagev1.RowFormat_ROW_FORMAT_ARROW}

// shortStepsMax bounds the work of a short plan without tables.
const shortStepsMax = 8 * builtin.CheckpointSteps

var errLong = dberr.New(dberr.LimitExceeded, "the statement is too long for one message")

// Read is a SELECT that was short when it last ran. It is the same for all accounts.
type Read = prepared

// Short runs a SELECT and returns its rows in a form. They are nil if it is not short; Select runs it then.
func (r *Runner) Short(ctx context.Context, env *plan.Env, sel *sqlfront.Select, form *storagev1.RowForm) (*storagev1.ReadResponse, *Read, error) {
	if env.Transaction != nil {
		return nil, nil, nil
	}
	state := r.Catalog.State()
	p, err := r.prepare(ctx, state, env, sel)
	if err != nil {
		return nil, nil, err
	}
	resp, err := r.readShort(ctx, state, env, p, form)
	return resp, p, err
}

// Again runs a short read that has run before. Its rows are nil if a table has changed; Short finds out what then.
func (r *Runner) Again(ctx context.Context, env *plan.Env, p *Read, form *storagev1.RowForm) (*storagev1.ReadResponse, error) {
	state := r.Catalog.State()
	if !p.current(state) {
		return nil, nil
	}
	if err := cmp.Or(access.Can(env.Identity.Role, access.UseOwnRows), p.authorize(env)); err != nil {
		return nil, err
	}
	return r.readShort(ctx, state, env, p, form)
}

func (r *Runner) readShort(ctx context.Context, state *catalogview.State, env *plan.Env, p *prepared, form *storagev1.RowForm) (resp *storagev1.ReadResponse, err error) {
	if form.GetFormat() == storagev1.RowFormat_ROW_FORMAT_POSTGRES && !p.formable || env.Consistency == storagev1.Consistency_CONSISTENCY_STALE {
		return nil, nil // any replica may serve a stale read, and only streams look for one
	}
	if len(p.Tables) == 0 && !p.needsSession {
		guarded(&err, func() error {
			resp, err = r.computeShort(ctx, state, env, p, form)
			return err
		})
	} else {
		var req *storagev1.PlanRequest
		if req, err = r.planRequest(ctx, state, env, p); req != nil {
			resp, err = r.tryShort(ctx, env, p, req, p.shown.Form(form))
		}
	}
	if resp != nil {
		resp.Rows = p.shown.With(resp.GetRows(), form)
	}
	return resp, err
}

func shortCheckpoint(steps int64) error {
	if steps > shortStepsMax {
		return errLong
	}
	return nil
}

// computeShort runs a plan that reads no table.
func (r *Runner) computeShort(ctx context.Context, state *catalogview.State, env *plan.Env, p *prepared, form *storagev1.RowForm) (*storagev1.ReadResponse, error) {
	x, err := r.startLocal(state, env, p)
	if err != nil {
		return nil, err
	}
	defer x.end()
	out, err := p.layout.NewShort(p.shown.Form(form))
	if err != nil {
		return nil, err
	}
	defer out.Release()
	err = x.start(ctx, shortCheckpoint)
	for fits := true; fits && err == nil; {
		var row []datum.Datum
		var more bool
		if row, more, err = x.Next(); more {
			fits, err = out.Add(row)
		} else if err == nil {
			return out.Response()
		}
	}
	if errors.Is(err, errLong) {
		err = nil
	}
	return nil, err
}
