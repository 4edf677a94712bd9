package exec

import (
	"context"
	"errors"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
)

// begun is a result whose first batch has been computed, so that what fails at the start can be tried
// again.
type begun struct {
	Rows
	first arrow.RecordBatch
	err   error // io.EOF of a result without rows
}

// begin computes the first batch; on failure it releases the rows.
func begin(ctx context.Context, rows Rows) (Rows, error) {
	first, err := rows.Next(ctx)
	if err != nil && !errors.Is(err, io.EOF) {
		rows.Release()
		return nil, err
	}
	return &begun{Rows: rows, first: first, err: err}, nil
}

func (b *begun) Next(ctx context.Context) (arrow.RecordBatch, error) {
	if b.err != nil {
		return nil, b.err
	}
	if first := b.first; first != nil {
		b.first = nil
		return first, nil
	}
	return b.Rows.Next(ctx)
}

func (b *begun) Release() {
	if b.first != nil {
		b.first.Release()
		b.first = nil
	}
	b.Rows.Release()
}

// fixed is a result of at most one batch.
type fixed struct {
	schema *arrow.Schema
	batch  arrow.RecordBatch
}

func (f *fixed) Schema() *arrow.Schema { return f.schema }

func (f *fixed) Next(context.Context) (arrow.RecordBatch, error) {
	if f.batch == nil {
		return nil, io.EOF
	}
	b := f.batch
	f.batch = nil
	return b, nil
}

func (f *fixed) Release() {
	if f.batch != nil {
		f.batch.Release()
		f.batch = nil
	}
}

// labeled gives batches another schema of the same types: other names, other metadata.
type labeled struct {
	Rows
	schema *arrow.Schema
}

func relabeled(rows Rows, schema *arrow.Schema) Rows {
	if rows.Schema().Equal(schema) && rows.Schema().Metadata().Equal(schema.Metadata()) {
		return rows
	}
	return &labeled{Rows: rows, schema: schema}
}

func (l *labeled) Schema() *arrow.Schema { return l.schema }

func (l *labeled) Next(ctx context.Context) (arrow.RecordBatch, error) {
	batch, err := l.Rows.Next(ctx)
	if err != nil {
		return nil, err
	}
	defer batch.Release()
	return array.NewRecordBatch(l.schema, batch.Columns(), batch.NumRows()), nil
}

// padded shows the values of CHAR(n) columns in their length. What other statements read stays as it is stored.
type padded struct{ Rows }

func shown(rows Rows) Rows {
	if !rowbatch.HasPadded(rows.Schema()) {
		return rows
	}
	return &padded{rows}
}

func (p *padded) Next(ctx context.Context) (arrow.RecordBatch, error) {
	batch, err := p.Rows.Next(ctx)
	if err != nil {
		return nil, err
	}
	defer batch.Release()
	return rowbatch.Pad(batch), nil
}

func sameTypes(a, b *arrow.Schema) bool {
	if a.NumFields() != b.NumFields() {
		return false
	}
	for i := range a.NumFields() {
		if !arrow.TypeEqual(a.Field(i).Type, b.Field(i).Type) {
			return false
		}
	}
	return true
}
