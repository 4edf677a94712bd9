package predicate

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
)

// NarrowBatch sets keep[i] to false for the rows for which the condition is not TRUE. Rows for which it is false already are not looked at.
// keep must be as long as the batch.
func (p *Program) NarrowBatch(env *Env, rec arrow.RecordBatch, keep []bool) error {
	if int64(len(keep)) != rec.NumRows() {
		return dberr.New(dberr.Internal, "a batch of %d rows was given %d marks", rec.NumRows(), len(keep))
	}
	row, err := newBatchRow(p.columns, rec)
	if err != nil {
		return err
	}
	if err := p.checkCondition(); err != nil {
		return err
	}
	for i := range p.tests {
		p.tests[i].narrow(env, row, keep)
	}
	if p.rest == nil {
		return nil
	}
	x, err := p.acquire(env)
	if err != nil {
		return err
	}
	defer p.release(x)
	for row.at = range keep {
		if keep[row.at] {
			if keep[row.at], err = x.matches(row); err != nil {
				return err
			}
		}
	}
	return nil
}

// batchRow reads one row of a batch after the other.
type batchRow struct {
	columns []batchColumn
	at      int
}

type batchColumn struct {
	id   uint32
	typ  catalog.Type
	data arrow.Array
	text *array.String // data, when it is text: read without a copy
}

func newBatchRow(ids []uint32, rec arrow.RecordBatch) (*batchRow, error) {
	row := &batchRow{columns: make([]batchColumn, 0, len(ids))}
	fields := map[uint32]int{}
	for i, f := range rec.Schema().Fields() {
		if id, ok := rowbatch.ColumnID(f); ok {
			fields[id] = i
		}
	}
	for _, id := range ids {
		i, ok := fields[id]
		if !ok {
			return nil, dberr.New(dberr.Internal, "the batch lacks column %d, which the expression reads", id)
		}
		c := batchColumn{id: id, typ: rowbatch.TypeOf(rec.Schema().Field(i)), data: rec.Column(i)}
		c.text, _ = c.data.(*array.String)
		row.columns = append(row.columns, c)
	}
	return row, nil
}

// array is a column's values; nil when the batch does not have it.
func (r *batchRow) array(id uint32) arrow.Array {
	for i := range r.columns {
		if r.columns[i].id == id {
			return r.columns[i].data
		}
	}
	return nil
}

// Column implements RowReader. Expressions read few columns, so a search beats a map.
func (r *batchRow) Column(id uint32) datum.Datum {
	for i := range r.columns {
		c := &r.columns[i]
		if c.id != id {
			continue
		}
		if c.text == nil {
			return rowbatch.DatumAt(c.data, r.at, c.typ)
		}
		if c.text.IsNull(r.at) {
			return datum.Null
		}
		return datum.Text(c.text.Value(r.at))
	}
	return datum.Null
}

// narrow takes out of keep the rows for which the test does not hold.
func (t *columnTest) narrow(env *Env, row *batchRow, keep []bool) {
	if t.numbers != nil && t.numbers.narrow(row.array(t.numbers.column), keep) {
		return
	}
	for row.at = range keep {
		keep[row.at] = keep[row.at] && t.holds(env, row)
	}
}

// narrow returns false for an array of another form.
func (a *numberTest) narrow(values arrow.Array, keep []bool) bool {
	kind := a.value.Kind()
	switch v := values.(type) {
	case *array.Int16:
		return kind == datum.KindInt && narrowTo(v.Values(), v, a, keep)
	case *array.Int32:
		return kind == datum.KindInt && narrowTo(v.Values(), v, a, keep)
	case *array.Int64:
		return kind == datum.KindInt && narrowTo(v.Values(), v, a, keep)
	case *array.Date32:
		return kind == datum.KindDate && narrowTo(v.Values(), v, a, keep)
	case *array.Timestamp:
		return kind == datum.KindTimestamp && v.DataType().(*arrow.TimestampType).Unit == arrow.Microsecond && narrowTo(v.Values(), v, a, keep)
	case *array.Time64:
		return kind == datum.KindTime && v.DataType().(*arrow.Time64Type).Unit == arrow.Microsecond && narrowTo(v.Values(), v, a, keep)
	}
	return false
}

func narrowTo[T ~int16 | ~int32 | ~int64](values []T, of arrow.Array, a *numberTest, keep []bool) bool {
	value, accept := a.value.AsInt(), [...]uint8{bit(a.accept[0]), bit(a.accept[1]), bit(a.accept[2])}
	for i, v := range values { // without branches: no processor foresees which values are below
		keep[i] = bit(keep[i])&accept[bit(int64(v) >= value)+bit(int64(v) > value)] != 0
	}
	if of.NullN() > 0 {
		for i := range keep {
			keep[i] = keep[i] && of.IsValid(i)
		}
	}
	return true
}

func bit(b bool) uint8 {
	if b {
		return 1
	}
	return 0
}
