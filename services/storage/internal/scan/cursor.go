package scan

// A scan of one partition that has an order, a limit or a useful index is read by package cursor, as the scans of query
// plans are. So are short reads and STREAM tables. The request's filter is the cursor's condition.

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/result"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cursor"
)

const (
	// shortStepsMax is a few milliseconds of work. A scan that needs more is long.
	shortStepsMax = 16 * builtin.CheckpointSteps
	// shortColdWithin bounds how long a short read waits for segments, which may have to be fetched from far away.
	shortColdWithin = 250 * time.Millisecond
)

// reader returns the rows of a request within its offset and limit.
type reader struct {
	plan    *plan
	view    *cursor.View
	cursor  *cursor.Cursor
	env     builtin.Env
	request rowexec.Request
	row     []datum.Datum
	// passed counts the rows since start. The first skipped of them are those of the offset and those already sent.
	passed, skipped uint64
	long            bool
}

// openReader takes the snapshot. The caller must call close, also after an error.
func (s *Server) openReader(ctx context.Context, p *plan, options cursor.Options) (r *reader, err error) {
	req := p.req
	r = &reader{plan: p, skipped: req.GetOffset(), view: cursor.NewView(s.shards, s.cfg.Cold, s.cfg.Rows, 1), row: make([]datum.Datum, len(p.columns)),
		env: builtin.Env{Context: ctx, Budget: s.sorts.Begin(p.env.UserID), Checkpoint: whileShort}}
	n := &tree.Node{Op: tree.TableScan, Scan: &tree.Scan{Columns: req.GetColumnIds(), IncludeDeleted: req.GetIncludeDeleted(),
		AnyOrder: len(r.row) == 0}}
	for i := range r.row {
		n.Slots = append(n.Slots, tree.Slot(i))
	}
	for _, o := range req.GetOrder() {
		if !n.Scan.AnyOrder { // rows that are counted have no order
			n.Scan.Order = append(n.Scan.Order, tree.ColumnOrder{Column: o.GetColumnId(), Descending: o.GetDescending(), NullsFirst: o.GetNullsFirst()})
		}
	}
	if after := req.GetAfterSeq(); after > 0 {
		n.Scan.Terms = []tree.Term{{Column: catalog.SeqColumnID, Op: tree.Gt}}
		r.request.Terms = []datum.Datum{datum.Int(int64(min(after, math.MaxInt64)))}
	}
	if wanted := p.wanted(); wanted <= math.MaxInt64 {
		n.Limit, n.Scan.Exact, r.request.Rows = &tree.Expr{}, true, int64(wanted)
	}
	r.view.Partitions[0].Target = cursor.Target{Table: p.table, Shard: req.GetShard(), Owner: p.user, Condition: req.GetFilter()}
	r.cursor = r.view.NewCursor(n)
	options.Env, options.Consistency = p.env, req.GetConsistency()
	options.MaxStaleness = time.Duration(req.GetMaxStalenessMs()) * time.Millisecond
	return r, r.view.Open(ctx, options)
}

func whileShort(steps int64) error {
	if steps > shortStepsMax {
		return cursor.ErrLarge
	}
	return nil
}

func (r *reader) start() error {
	r.passed = 0
	return r.cursor.Seek(&r.env, &r.request)
}

// next reads the next row into r.row.
func (r *reader) next() (bool, error) {
	for r.passed < r.plan.wanted() {
		if ok, err := r.cursor.Next(r.row); !ok || err != nil {
			return false, err
		}
		if r.passed++; r.passed > r.skipped {
			return true, nil
		}
	}
	return false, nil
}

// close sets *err if it is nil and closing fails.
func (r *reader) close(err *error) {
	closeErr := errors.Join(r.cursor.Close(), r.view.Close())
	if r.env.Budget.End(); *err == nil {
		*err = closeErr
	}
}

// Read answers a short scan in one message, with its rows in the form that the client reads.
func (s *Server) Read(ctx context.Context, req *storagev1.ReadRequest) (*storagev1.ReadResponse, error) {
	if req.GetScan().GetAllUsers() || req.GetScan().GetCatchUp() != storagev1.CatchUp_CATCH_UP_UNSPECIFIED {
		return nil, dberr.New(dberr.InvalidArgument, "a short read is of one partition, as it is")
	}
	if req.GetScan().GetLimit() > result.ShortRowsMax {
		return &storagev1.ReadResponse{Large: true}, nil
	}
	p, err := s.plan(ctx, req.GetScan())
	if err != nil {
		return nil, err
	}
	out, err := p.result.NewShort(req.GetForm())
	if err != nil {
		return nil, err
	}
	defer out.Release()
	if err := s.readShort(ctx, p, &out); errors.Is(err, cursor.ErrLarge) {
		return &storagev1.ReadResponse{Large: true}, nil
	} else if err != nil {
		return nil, err
	}
	return out.Response()
}

func (s *Server) readShort(ctx context.Context, p *plan, out *result.Short) (err error) {
	r, err := s.openReader(ctx, p, cursor.Options{ColdWithin: shortColdWithin})
	defer r.close(&err)
	if err == nil {
		err = r.start()
	}
	for err == nil {
		var ok bool
		if ok, err = r.next(); !ok {
			break
		}
		for i := range r.row {
			if c := &p.columns[i]; c.Modifier.Padded {
				r.row[i] = datum.Shown(r.row[i], c)
			}
		}
		if ok, err = out.Add(r.row); !ok {
			return cursor.ErrLarge
		}
	}
	return err
}

// streamByCursor sends the rows of a scan. With orByColumns it sends nothing and returns false if the table is faster
// than any index, because its segments can then be read by columns.
func (s *Server) streamByCursor(ctx context.Context, p *plan, out *output, orByColumns bool) (done bool, err error) {
	r, err := s.openReader(ctx, p, cursor.Options{})
	defer r.close(&err)
	if err != nil {
		return true, err
	}
	position, err := r.view.Partitions[0].Position()
	if err == nil && p.table.Kind != catalog.StreamTable {
		err = checkCatchUp(r.view.Partitions[0].Store(), p, position)
	}
	if err == nil && orByColumns {
		var wide bool
		probe := func() (err error) {
			wide, err = r.cursor.PrefersTable(&r.env, &r.request)
			return err
		}
		if err = r.do(probe, probe); wide {
			return false, err
		}
	}
	if err == nil {
		err = out.start(position)
	}
	if err != nil {
		return true, err
	}
	return true, r.stream(out)
}

// do does some work at once while the scan is short. When that turns out to be long, it calls restart and does this and all
// further work behind short statements.
func (r *reader) do(work, restart func() error) (err error) {
	if r.long {
		r.plan.work.Steadily(func() { err = work() })
		return err
	}
	if err = work(); !errors.Is(err, cursor.ErrLarge) {
		return err
	}
	r.long, r.env.Checkpoint = true, cursor.TakeTurns(r.plan.work)
	return r.do(restart, nil)
}

func (r *reader) stream(out *output) error {
	more := true
	fill := func() (err error) {
		for full := false; !full && err == nil; {
			if more, err = r.next(); !more {
				break
			}
			full, err = out.stream.Add(r.row)
		}
		return err
	}
	restart := func() error {
		out.stream.Discard()
		if err := r.start(); err != nil {
			return err
		}
		return fill()
	}
	err := r.do(restart, restart)
	for err == nil {
		if err = out.flush(); !more || err != nil {
			break
		}
		r.skipped = r.passed
		err = r.do(fill, restart)
	}
	return err
}
