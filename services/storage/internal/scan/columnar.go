package scan

import (
	"context"
	"runtime"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/compute"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/segment"
)

// groupsAheadMax bounds the row groups that one scan reads at a time, whatever the number of processors: each holds some megabytes.
const groupsAheadMax = 8

// columnar reads row groups of segments column by column, where nothing else has versions of their rows. Rows are not decoded one by one then.
type columnar struct {
	plan  *plan
	alloc memory.Allocator
	// filterIDs and outputIDs are what is read of a file; filterSchema has the fields of filterIDs.
	filterIDs, outputIDs []uint32
	filterSchema         *arrow.Schema
	// ahead are the row groups that are being read, in order.
	ahead []*frozenGroup
}

// frozenGroup is a row group that is being read, by a goroutine that ends with read.
type frozenGroup struct {
	group *cold.Group
	read  chan struct{}
	// batches, of the plan's schema, and err are set before read is closed.
	batches []arrow.RecordBatch
	err     error
}

// newColumnar is nil when the plan cannot be read that way: in another order than the key's, backwards, with a limit that few rows fulfil, or
// across partitions.
func newColumnar(p *plan, alloc memory.Allocator) (*columnar, error) {
	if p.sortBy != nil || p.reverse || p.req.GetOffset() > 0 || p.req.GetLimit() > 0 || p.req.GetAllUsers() || p.req.GetCatchUp() != storagev1.CatchUp_CATCH_UP_UNSPECIFIED {
		return nil, nil
	}
	c := &columnar{plan: p, alloc: alloc, outputIDs: p.req.GetColumnIds()}
	for _, id := range c.outputIDs {
		if id == catalog.UpdatedColumnID || id == catalog.UserIDColumnID { // are in no file
			return nil, nil
		}
	}
	if p.filter == nil {
		return c, nil
	}
	columns := make([]catalog.Column, 0, len(p.filter.Columns()))
	for _, id := range p.filter.Columns() {
		column, ok := p.table.AnyColumn(id)
		if !ok || id == catalog.UpdatedColumnID || id == catalog.UserIDColumnID {
			return nil, nil
		}
		columns = append(columns, *column)
	}
	c.filterIDs = p.filter.Columns()
	var err error
	c.filterSchema, err = rowbatch.SchemaOf(columns)
	return c, err
}

// usable reports whether a file has what is asked for as it is asked for: columns that were added or widened since are not.
func (c *columnar) usable(r *segment.Reader) bool {
	for i, f := range c.plan.schema.Fields() {
		if !r.Has(c.outputIDs[i], f) {
			return false
		}
	}
	for i, id := range c.filterIDs {
		if !r.Has(id, c.filterSchema.Field(i)) {
			return false
		}
	}
	return true
}

// stream sends all rows, in the order of their keys: row groups that overlap with no others as they are, and the others one by one.
func (c *columnar) stream(ctx context.Context, in *merged, out *output) error {
	defer c.drop()
	size := min(runtime.GOMAXPROCS(0), groupsAheadMax)
	rows := newMatcher(c.plan, in)
	for {
		g, ok, err := in.nextGroup(ctx, c.usable)
		if err != nil {
			return err
		}
		if ok {
			if c.ahead = append(c.ahead, c.begin(ctx, g)); len(c.ahead) >= size {
				err = c.send(out)
			}
			if err != nil {
				return err
			}
			continue
		}
		for len(c.ahead) > 0 {
			if err := c.send(out); err != nil {
				return err
			}
		}
		more, err := rows.step(ctx)
		if err != nil || !more {
			return err
		}
		if rows.match {
			if err := out.add(rows.row); err != nil {
				return err
			}
		}
	}
}

// begin reads a row group in the background.
func (c *columnar) begin(ctx context.Context, g *cold.Group) *frozenGroup {
	f := &frozenGroup{group: g, read: make(chan struct{})}
	go func() {
		defer close(f.read)
		f.batches, f.err = c.load(ctx, g)
	}()
	return f
}

// send sends the first row group that is being read, behind the rows that came before it.
func (c *columnar) send(out *output) error {
	f := c.ahead[0]
	c.ahead = c.ahead[1:]
	defer f.release()
	<-f.read
	if f.err != nil {
		return f.err
	}
	if err := out.flush(); err != nil {
		return err
	}
	for _, rec := range f.batches {
		if err := out.send(rec); err != nil {
			return err
		}
	}
	return nil
}

// drop waits for what is being read and lets go of it.
func (c *columnar) drop() {
	for _, f := range c.ahead {
		f.release()
	}
	c.ahead = nil
}

func (f *frozenGroup) release() {
	<-f.read
	for _, rec := range f.batches {
		rec.Release()
	}
	f.group.Close()
}

// load reads what is wanted of a row group: the columns that decide, and the others when a row is left.
func (c *columnar) load(ctx context.Context, g *cold.Group) (out []arrow.RecordBatch, err error) {
	if c.plan.without(g.Between) {
		g.Skip()
		return nil, nil
	}
	ids, decided, wanted, err := c.decide(ctx, g)
	defer releaseAll(decided)
	if err != nil || wanted != nil && !slices.Contains(wanted, true) {
		return nil, err
	}
	if len(c.outputIDs) == 0 { // counting
		n := g.Rows()
		if wanted != nil {
			n = count(wanted)
		}
		return []arrow.RecordBatch{array.NewRecordBatch(c.plan.schema, nil, int64(n))}, nil
	}
	batches, err := c.output(ctx, g, ids, decided)
	if err != nil {
		return nil, err
	}
	defer releaseAll(batches)
	first := 0
	for _, rec := range batches {
		last := first + int(rec.NumRows())
		made, err := c.cut(ctx, rec, wanted, first, last)
		if err != nil {
			releaseAll(out)
			return nil, err
		}
		if made != nil {
			out = append(out, made)
		}
		first = last
	}
	return out, nil
}

// output reads the columns to send, but for those that deciding has read: its batches have the columns ids.
func (c *columnar) output(ctx context.Context, g *cold.Group, ids []uint32, decided []arrow.RecordBatch) ([]arrow.RecordBatch, error) {
	var missing []uint32
	for _, id := range c.outputIDs {
		if !slices.Contains(ids, id) {
			missing = append(missing, id)
		}
	}
	if len(decided) != 1 || len(missing) == len(c.outputIDs) {
		return g.Read(ctx, c.outputIDs)
	}
	from := decided[0].Columns()
	if len(missing) > 0 {
		more, err := g.Read(ctx, missing)
		if err != nil {
			return nil, err
		}
		defer releaseAll(more)
		if len(more) != 1 { // cut elsewhere
			return g.Read(ctx, c.outputIDs)
		}
		ids, from = slices.Concat(ids, missing), slices.Concat(from, more[0].Columns())
	}
	columns := make([]arrow.Array, len(c.outputIDs))
	for i, id := range c.outputIDs {
		columns[i] = from[slices.Index(ids, id)]
	}
	return []arrow.RecordBatch{array.NewRecordBatch(c.plan.schema, columns, decided[0].NumRows())}, nil
}

// cut is the wanted rows of a batch, which are first to last of the row group; nil when there are none.
func (c *columnar) cut(ctx context.Context, rec arrow.RecordBatch, wanted []bool, first, last int) (arrow.RecordBatch, error) {
	if wanted != nil {
		wanted = wanted[first:last]
	}
	left := count(wanted)
	if wanted == nil || left == len(wanted) {
		return array.NewRecordBatch(c.plan.schema, rec.Columns(), rec.NumRows()), nil
	}
	if left == 0 {
		return nil, nil
	}
	cut := cutter{alloc: c.alloc, wanted: wanted, left: left}
	defer cut.release()
	columns := make([]arrow.Array, rec.NumCols())
	for i, column := range rec.Columns() {
		made, err := cut.column(ctx, column)
		if err != nil {
			return nil, err
		}
		defer made.Release()
		columns[i] = made
	}
	return array.NewRecordBatch(c.plan.schema, columns, int64(left)), nil
}

// decide says which rows of a row group are wanted; nil means all. batches are what it has read, the columns ids. Rows that are not there for
// the reader do not meet the filter, which could fail on what they hold.
func (c *columnar) decide(ctx context.Context, g *cold.Group) (ids []uint32, batches []arrow.RecordBatch, wanted []bool, err error) {
	after := c.plan.req.GetAfterSeq()
	if !c.plan.req.GetIncludeDeleted() && g.Segment.GetTombstones() > 0 {
		ids = append(ids, catalog.DeletedColumnID)
	}
	if after > 0 && g.Segment.GetSeqMin() <= after {
		ids = append(ids, catalog.SeqColumnID)
	}
	own := len(ids)
	if ids = append(ids, c.filterIDs...); c.plan.filter == nil && own == 0 {
		return nil, nil, nil, nil
	}
	if batches, err = g.Read(ctx, ids); err != nil {
		return nil, nil, nil, err
	}
	for _, rec := range batches {
		rows := make([]bool, rec.NumRows())
		for i := range rows {
			rows[i] = true
		}
		for _, column := range rec.Columns()[:own] {
			hide(rows, column, after)
		}
		if c.plan.filter != nil {
			of := array.NewRecordBatch(c.filterSchema, rec.Columns()[own:], rec.NumRows())
			err = c.plan.filter.NarrowBatch(&c.plan.env, of, rows)
			of.Release()
		}
		if err != nil {
			return ids, batches, nil, err
		}
		wanted = append(wanted, rows...)
	}
	return ids, batches, wanted, nil
}

// hide takes out the rows that _deleted or _seq says are not there for the reader.
func hide(rows []bool, column arrow.Array, after uint64) {
	switch values := column.(type) {
	case *array.Boolean:
		for i := range rows {
			rows[i] = !values.Value(i)
		}
	case *array.Int64:
		for i := range rows {
			rows[i] = rows[i] && uint64(values.Value(i)) > after
		}
	}
}

func count(rows []bool) (n int) {
	for _, wanted := range rows {
		if wanted {
			n++
		}
	}
	return n
}

func releaseAll(batches []arrow.RecordBatch) {
	for _, b := range batches {
		b.Release()
	}
}

// cutter leaves only the wanted rows of columns.
type cutter struct {
	alloc  memory.Allocator
	wanted []bool
	left   int
	// places are those of the wanted rows, made when a column needs them.
	places arrow.Array
}

func (c *cutter) release() {
	if c.places != nil {
		c.places.Release()
	}
}

// column is what is left of one. Numbers without NULLs take a fraction here of what Arrow needs for any column. Its filter is not asked: in
// version 18.8.0 it loses track of which truth values are NULL.
func (c *cutter) column(ctx context.Context, from arrow.Array) (arrow.Array, error) {
	if data := from.Data(); from.NullN() == 0 {
		switch from.DataType().ID() {
		case arrow.INT32, arrow.DATE32, arrow.FLOAT32:
			return numbersLeft(c, data, arrow.Int32Traits), nil
		case arrow.INT64, arrow.TIMESTAMP, arrow.TIME64, arrow.FLOAT64:
			return numbersLeft(c, data, arrow.Int64Traits), nil
		}
	}
	if c.places == nil {
		c.places = c.placesOfWanted()
	}
	return compute.TakeArrayOpts(compute.WithAllocator(ctx, c.alloc), from, c.places, compute.TakeOptions{})
}

func (c *cutter) placesOfWanted() arrow.Array {
	b := array.NewInt32Builder(c.alloc)
	defer b.Release()
	b.Reserve(c.left)
	for i, wanted := range c.wanted {
		if wanted {
			b.UnsafeAppend(int32(i))
		}
	}
	return b.NewArray()
}

// traits are how Arrow sees numbers in bytes.
type traits[T any] interface {
	CastFromBytes(b []byte) []T
	CastToBytes(b []T) []byte
}

func numbersLeft[T int32 | int64](c *cutter, data arrow.ArrayData, of traits[T]) arrow.Array {
	from := of.CastFromBytes(data.Buffers()[1].Bytes())[data.Offset():][:len(c.wanted)]
	to, n := make([]T, c.left+1), 0 // one more, as each row is written before it is known to stay
	for i, wanted := range c.wanted {
		to[n] = from[i]
		step := 0
		if wanted {
			step = 1
		}
		n += step
	}
	left := array.NewData(data.DataType(), n, []*memory.Buffer{nil, memory.NewBufferBytes(of.CastToBytes(to[:n]))}, nil, 0, 0)
	defer left.Release()
	return array.MakeFromData(left)
}
