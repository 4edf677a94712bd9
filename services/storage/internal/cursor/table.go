package cursor

// This file reads spans of the primary key. It merges the hot store with the segments, and returns the newer version of
// a row that is in both. The rows of a STREAM table take the place of the hot store.

import (
	"bytes"
	"slices"
	"sort"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/manifest"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/stream"
)

// testWork is the work of testing a row inside its segment, in the bytes of builtin.Env.Work.
const testWork = 64

// tableRows reads the table in the order of its primary key, or in the reverse order.
type tableRows struct {
	reverse bool
	// hotOnly leaves the segments to best.go.
	hotOnly bool
	// left are the spans after current.
	left    []span
	current span
	// unboundedLeft counts down to ErrLarge, if it is not zero.
	unboundedLeft int

	hot, cold head
	// it is over the current span. entered says that it has been positioned.
	it       *pebble.Iterator
	entered  bool
	streamed []stream.Row
	// streamKey is the memory of the key of a STREAM row.
	streamKey []byte
	merge     *cold.Merge

	// without and wanted are the callbacks of cold.Range. They are made once, because closures allocate.
	without func(cold.Between) bool
	wanted  func(predicate.RowReader) bool
	segment segmentRow
	tested  int
}

// head is the next row of one tier.
type head struct {
	key     []byte
	version keycodec.Version
	// loaded says that the row has not been returned yet, and ended that the span has no further row.
	loaded, ended bool
}

func (t *tableRows) start(c *Cursor, p *path) error {
	partition := c.partition
	t.endMerge()
	t.reverse, t.hotOnly, t.unboundedLeft = p.Reverse && c.access.method == byKey, false, 0
	t.hot.loaded, t.hot.ended, t.cold.loaded, t.cold.ended = false, true, false, true
	if err := c.buildSpans(p, partition.prefix, t.reverse); err != nil {
		return err
	}
	t.left = c.spans.list
	limit := partition.view.options.UnboundedRowsMax
	if limit > 0 && len(t.left) == 1 && len(t.left[0].start) == len(partition.prefix) {
		if t.unboundedLeft = limit; c.request.Rows == 0 && partition.segments.rows > limit {
			return ErrLarge
		}
	}
	return nil
}

// next reads the next version into c.row. It may be deleted.
func (t *tableRows) next(c *Cursor) (bool, error) {
	for {
		if !t.hot.ended || !t.cold.ended {
			if from, err := t.nextInSpan(c); err != nil {
				return false, err
			} else if from != nil {
				from.loaded, c.row.key, c.row.version = false, from.key, from.version
				return true, t.count()
			}
		}
		if len(t.left) == 0 {
			return false, nil
		}
		t.current, t.left = t.left[0], t.left[1:]
		if t.current.point && c.table.Kind != catalog.StreamTable {
			if found, err := c.fetch(t.current.start[len(c.partition.prefix):], 0); found || err != nil {
				return found, err
			}
		} else if err := t.enter(c); err != nil {
			return false, err
		}
	}
}

func (t *tableRows) count() error {
	if t.unboundedLeft > 0 {
		if t.unboundedLeft--; t.unboundedLeft == 0 {
			return ErrLarge
		}
	}
	return nil
}

// keys returns the current span without the partition's prefix. An open end is nil.
func (t *tableRows) keys(prefix []byte) (low, high []byte) {
	if len(t.current.start) > len(prefix) {
		low = t.current.start[len(prefix):]
	}
	if bytes.HasPrefix(t.current.end, prefix) {
		high = t.current.end[len(prefix):]
	}
	return low, high
}

// enter begins to read the current span.
func (t *tableRows) enter(c *Cursor) (err error) {
	p := c.partition
	low, high := t.keys(p.prefix)
	t.hot.ended, t.entered = false, false
	if c.table.Kind == catalog.StreamTable {
		rows := p.streamed
		if high != nil {
			rows = rows[:sort.Search(len(rows), func(i int) bool { return rows[i].Key >= string(high) })]
		}
		t.streamed = rows[sort.Search(len(rows), func(i int) bool { return rows[i].Key >= string(low) }):]
		return c.env.Step()
	}
	s := &p.segments
	t.cold.ended = t.hotOnly || len(s.entries) == 0 || bytes.Compare(s.keyMax, low) < 0 || high != nil && bytes.Compare(s.keyMin, high) >= 0
	if t.it, err = c.lookup.iterator(p); err != nil {
		return err
	}
	t.it.SetBounds(t.current.start, t.current.end)
	return c.env.Work(seekWork)
}

// nextInSpan returns the tier that has the next row, or nil at the end of the span.
func (t *tableRows) nextInSpan(c *Cursor) (*head, error) {
	if !t.hot.loaded && !t.hot.ended {
		if err := t.loadHot(c); err != nil {
			return nil, err
		}
	}
	if !t.cold.loaded && !t.cold.ended && (t.hot.ended || t.merge != nil || !t.beforeSegments(c)) {
		if err := t.loadCold(c); err != nil {
			return nil, err
		}
	}
	switch {
	case !t.cold.loaded && !t.hot.loaded:
		return nil, nil
	case !t.cold.loaded:
		return &t.hot, nil
	case !t.hot.loaded:
		return &t.cold, nil
	}
	order := bytes.Compare(t.hot.key, t.cold.key)
	if order == 0 {
		if t.hot.loaded, t.cold.loaded = false, false; t.cold.version.Seq > t.hot.version.Seq {
			return &t.cold, nil
		}
		return &t.hot, nil
	}
	if (order < 0) != t.reverse {
		return &t.hot, nil
	}
	return &t.cold, nil
}

// beforeSegments reports whether the hot row precedes all segments. The newest rows are then read without opening one.
func (t *tableRows) beforeSegments(c *Cursor) bool {
	if t.reverse {
		return bytes.Compare(t.hot.key, c.partition.segments.keyMax) > 0
	}
	return bytes.Compare(t.hot.key, c.partition.segments.keyMin) < 0
}

func (t *tableRows) loadHot(c *Cursor) error {
	if c.table.Kind == catalog.StreamTable {
		t.loadStreamed()
		return nil
	}
	ok := move(t.it, t.entered, t.reverse)
	if t.entered, t.hot.loaded, t.hot.ended = true, ok, !ok; !ok {
		return failed(t.it.Error())
	}
	value, err := t.it.ValueAndErr()
	if err != nil {
		return failed(err)
	}
	t.hot.key = t.it.Key()[len(c.partition.prefix):]
	t.hot.version, err = keycodec.DecodeVersion(value)
	return err
}

// move goes to the first key within the bounds, or to the next one if the iterator has entered them.
func move(it *pebble.Iterator, entered, reverse bool) bool {
	switch {
	case entered && reverse:
		return it.Prev()
	case entered:
		return it.Next()
	case reverse:
		return it.Last()
	}
	return it.First()
}

func (t *tableRows) loadStreamed() {
	n := len(t.streamed)
	if t.hot.loaded, t.hot.ended = n > 0, n == 0; n == 0 {
		return
	}
	var r *stream.Row
	if t.reverse {
		r, t.streamed = &t.streamed[n-1], t.streamed[:n-1]
	} else {
		r, t.streamed = &t.streamed[0], t.streamed[1:]
	}
	t.streamKey = append(t.streamKey[:0], r.Key...)
	t.hot.key, t.hot.version = t.streamKey, r.Version
}

func (t *tableRows) loadCold(c *Cursor) (err error) {
	p := c.partition
	if t.merge == nil {
		t.merge = p.view.cold.NewMerge(p.Shard, c.newEnoughSegments(), t.coldRange(c))
	}
	t.tested = 0
	if t.cold.key, t.cold.version, t.cold.loaded, err = t.merge.Next(p.view.coldContext()); err != nil {
		return err
	}
	if t.cold.ended = !t.cold.loaded; t.cold.ended {
		t.endMerge()
	}
	c.wasted += t.tested / coldPerHot
	if t.tested > 1 && t.unboundedLeft > 0 {
		t.unboundedLeft = max(t.unboundedLeft-t.tested, 1)
	}
	return c.env.Work(t.tested * testWork)
}

// newEnoughSegments leaves out the segments below a lower bound on _seq. They have no wanted row, and hide none.
func (c *Cursor) newEnoughSegments() []manifest.Entry {
	entries, seqs := c.partition.segments.entries, c.ranges.of(catalog.SeqColumnID)
	if seqs == nil || !seqs.Low.Set {
		return entries
	}
	return slices.DeleteFunc(slices.Clone(entries), func(e manifest.Entry) bool { return int64(e.GetSeqMax()) < seqs.Low.Value.AsInt() })
}

func (t *tableRows) coldRange(c *Cursor) cold.Range {
	if t.wanted == nil {
		t.without = func(between cold.Between) bool { return c.ranges.exclude(c.table, between) }
		t.wanted = func(cells predicate.RowReader) bool {
			t.tested++
			t.segment.cells = cells
			return c.mayAccept(&t.segment)
		}
	}
	t.segment.user = c.partition.user
	r := cold.Range{Table: c.table, Columns: c.columns, Reverse: t.reverse}
	r.Low, r.High = t.keys(c.partition.prefix)
	if len(c.ranges.list) > 0 {
		r.Without = t.without
	}
	if !c.node.Scan.IncludeDeleted {
		r.Wanted = t.wanted
	}
	return r
}

func (t *tableRows) endMerge() {
	if t.merge != nil {
		t.merge.Close()
		t.merge = nil
	}
}

func (t *tableRows) close() {
	t.endMerge()
	t.it, t.streamed, t.left, t.segment, t.hot, t.cold = nil, nil, nil, segmentRow{}, head{}, head{}
}
