package fragment

import (
	"context"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cursor"
)

// A short plan runs in the goroutine of its call and takes no turn. The limits below keep it from delaying others. They
// are also what it costs to find out that a plan has to be streamed.

const (
	// shortStepsMax is about 10 ms of work. A count, unlike a clock, gives the same answer on a busy machine.
	shortStepsMax = 64 * builtin.CheckpointSteps
	// shortWithin bounds waiting for segments, and work that takes much longer than its steps say.
	shortWithin = 250 * time.Millisecond
	// analyticRowsMax is the size of an unbounded scan from which a columnar engine is faster.
	analyticRowsMax = 4096
)

// shortLimit ends a plan that is not short.
type shortLimit struct {
	// checkpoint is the method value of check, which would be allocated with each use.
	checkpoint func(steps int64) error
	// since is the time of the first checkpoint. Most plans never reach one.
	since time.Time
}

func (l *shortLimit) check(steps int64) error {
	if l.since.IsZero() {
		l.since = time.Now()
	}
	if steps > shortStepsMax || time.Since(l.since) > shortWithin {
		return cursor.ErrLarge
	}
	return nil
}

// RunPlan returns the rows of a short plan in one response, or says that the plan is large.
func (s *Server) RunPlan(ctx context.Context, req *storagev1.PlanRequest) (resp *storagev1.ReadResponse, err error) {
	options := cursor.Options{ColdWithin: shortWithin}
	if req.GetAnalytic() {
		options.UnboundedRowsMax = analyticRowsMax
	}
	err = s.run(ctx, req, options, func(x *execution, env builtin.Env) (err error) {
		if resp, err = x.runShort(env, req.GetForm()); err == nil && req.GetCountRows() {
			resp.RowsRead = x.rows.RowsRead()
		}
		return err
	})
	switch {
	case errors.Is(err, cursor.ErrLarge):
		return &storagev1.ReadResponse{Large: true}, nil
	case err != nil:
		return nil, err
	}
	return resp, nil
}

func (x *execution) runShort(env builtin.Env, form *storagev1.RowForm) (*storagev1.ReadResponse, error) {
	out, err := x.layout.NewShort(form)
	if err != nil {
		return nil, err
	}
	defer out.Release()
	x.short.since, env.Checkpoint = time.Time{}, x.short.checkpoint
	if err := x.rows.Start(env, x.params); err != nil {
		return nil, err
	}
	for {
		row, ok, err := x.rows.Next()
		if err != nil {
			return nil, err
		}
		if !ok {
			return out.Response()
		}
		if fits, err := out.Add(row); err != nil {
			return nil, err
		} else if !fits {
			return nil, cursor.ErrLarge
		}
	}
}
