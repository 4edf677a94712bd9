package scan

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cursor"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
)

// cancelEvery is how many rows are looked at between two looks at the context: about 100 µs of work.
const cancelEvery = 256

// pieceRows are looked at in one go, some milliseconds of work. A scan that goes on then is long.
const pieceRows = 4096

// run feeds the matching rows to the sink, in order, within offset and limit.
func (p *plan) run(ctx context.Context, in rows, out *output, cfg *Config) error {
	if p.sortBy == nil {
		return p.streamed(ctx, in, out, cfg.Allocator)
	}
	s := newSorter(p, cfg.SortBytesMax)
	err := p.each(ctx, in, func(r *row, key []byte) (bool, error) {
		return true, s.add(r, key)
	})
	if err != nil {
		return err
	}
	return p.sorted(ctx, s, out)
}

// streamed passes rows on, those of segments by columns where that is possible.
func (p *plan) streamed(ctx context.Context, in rows, out *output, alloc memory.Allocator) error {
	if both, frozen := in.(*merged); frozen {
		c, err := newColumnar(p, alloc)
		if err != nil {
			return err
		}
		if c != nil {
			return c.stream(ctx, both, out)
		}
	}
	return p.stream(ctx, in, out)
}

// stream passes rows on as they come, and stops reading at the limit.
func (p *plan) stream(ctx context.Context, in rows, out *output) error {
	skip, left := p.req.GetOffset(), p.req.GetLimit()
	return p.each(ctx, in, func(r *row, _ []byte) (bool, error) {
		if skip > 0 {
			skip--
			return true, nil
		}
		if err := out.add(r); err != nil {
			return false, err
		}
		if left == 0 { // no limit
			return true, nil
		}
		left--
		return left > 0, nil
	})
}

// each calls visit for every row that matches, until it returns false.
func (p *plan) each(ctx context.Context, in rows, visit func(r *row, key []byte) (bool, error)) error {
	m := newMatcher(p, in)
	more, err := m.piece(ctx, pieceRows, visit)
	for more && err == nil {
		p.work.Do(func() { more, err = m.piece(ctx, pieceRows, visit) })
	}
	return err
}

// piece visits the next rows; more says that others may follow.
func (m *matcher) piece(ctx context.Context, rows int, visit func(r *row, key []byte) (bool, error)) (more bool, err error) {
	for range rows {
		if more, err = m.step(ctx); err == nil && more && m.match {
			more, err = visit(m.row, m.key)
		}
		if err != nil || !more {
			return false, err
		}
	}
	return true, nil
}

// matcher goes over rows one by one.
type matcher struct {
	plan *plan
	in   rows
	n    int
	// row and key are where it stands; match says whether the plan wants the row.
	row   *row
	key   []byte
	match bool
}

func newMatcher(p *plan, in rows) *matcher { return &matcher{plan: p, in: in, row: newRow(p)} }

// step goes to the next row; false at the end.
func (m *matcher) step(ctx context.Context) (more bool, err error) {
	if m.n++; m.n%cancelEvery == 0 {
		if err := ctx.Err(); err != nil {
			return false, err
		}
	}
	key, v, ok, err := m.in.next()
	if err != nil || !ok {
		return false, err
	}
	m.key, m.row.user = key, m.in.user()
	m.match, err = m.plan.matches(m.row, v)
	return err == nil, err
}

func (p *plan) matches(r *row, v keycodec.Version) (bool, error) {
	if v.Seq <= p.req.GetAfterSeq() {
		return false, nil
	}
	r.version, r.whole = v, false
	if p.req.GetCatchUp() == storagev1.CatchUp_CATCH_UP_REMOVED {
		if v.Deleted {
			return true, nil
		}
		wanted, err := p.wants(r, v)
		return !wanted, err
	}
	if v.Deleted && !p.req.GetIncludeDeleted() {
		return false, nil
	}
	return p.wants(r, v)
}

// wants evaluates the filter.
func (p *plan) wants(r *row, v keycodec.Version) (bool, error) {
	if p.filter == nil {
		return true, nil
	}
	// Behind a row that matches the next one often does, too: it is decoded once then.
	columns, whole := p.filterColumns, r.wanted && p.sortBy == nil
	if whole {
		columns = p.allColumns
	}
	if err := r.load(v, columns); err != nil {
		return false, err
	}
	r.whole = whole
	var err error
	r.wanted, err = p.filter.Matches(&p.env, r)
	return r.wanted, err
}

// sorted passes on what the sorter kept.
func (p *plan) sorted(ctx context.Context, s *sorter, out *output) error {
	kept := s.finish()
	kept = kept[min(p.req.GetOffset(), uint64(len(kept))):]
	if limit := p.req.GetLimit(); limit > 0 && limit < uint64(len(kept)) {
		kept = kept[:limit]
	}
	r := newRow(p)
	for i := range kept {
		if i%cancelEvery == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		r.version, r.user = kept[i].version, kept[i].user
		if err := out.add(r); err != nil {
			return err
		}
	}
	return nil
}

// row is the row under the cursor, as predicates and the output see it.
type row struct {
	values  rowcodec.Row
	version keycodec.Version
	user    datum.Datum
	places  []int32 // see layout
	// whole says that what the scan returns is decoded, wanted that the filter matched the last row.
	whole, wanted bool
}

func newRow(p *plan) *row {
	return &row{values: rowcodec.NewRow(p.table), places: p.places}
}

// load makes the chosen columns of a version readable, until src's memory changes.
func (r *row) load(v keycodec.Version, columns *rowcodec.Projection) error {
	r.version, r.whole = v, false
	return columns.DecodeShared(v.Row, &r.values)
}

// loadOutput makes what the scan returns readable.
func (r *row) loadOutput(p *plan) error {
	if r.whole {
		return nil
	}
	return r.load(r.version, p.outputColumns)
}

// Column implements predicate.RowReader.
func (r *row) Column(id uint32) datum.Datum {
	if id < uint32(len(r.places)) {
		if i := r.places[id]; i >= 0 {
			return r.values.Values[i]
		}
		return datum.Null
	}
	return cursor.SystemColumn(id, &r.version, r.user)
}
