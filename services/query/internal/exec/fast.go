package exec

import (
	"context"
	"errors"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
)

// A plan arrives that one scan answers, as that of the newest rows of a table. This file addresses the scan to the partition's shard and
// passes on what storageclient receives: batches, or for a Flight stream the messages as they are.

// fastSchema is the schema of a fast plan's result.
func fastSchema(b *plan.Bound) (*arrow.Schema, error) {
	err := b.Shown.Once(func() (*arrow.Schema, error) { return schemaOf(b.Output) })
	return b.Shown.Schema, err
}

func schemaOf(output []plan.Output) (*arrow.Schema, error) {
	columns := make([]catalog.Column, len(output))
	for i, o := range output {
		if o.Column == nil { // count(*)
			columns[i] = catalog.Column{Type: catalog.Type{Kind: catalog.BigInt}, NotNull: true}
		} else {
			columns[i] = *o.Column
		}
		columns[i].Name = o.Name
	}
	return rowbatch.ShownSchema(columns)
}

// openFast opens the one scan that is the whole result.
func (r *Runner) openFast(ctx context.Context, state *catalogview.State, env *plan.Env, b *plan.Bound) (Rows, error) {
	schema, err := fastSchema(b)
	if err != nil {
		return nil, err
	}
	s := &b.Scans[0]
	if s.Empty {
		return &fixed{schema: schema}, nil
	}
	reqs, err := requests(s, s.IDs, state, env)
	if err != nil {
		return nil, err
	}
	if len(reqs) != 1 {
		return nil, dberr.New(dberr.Internal, "a fast plan of %s takes %d scans", s.Table.QualifiedName(), len(reqs))
	}
	rows, err := r.scan(ctx, env, s.Table, reqs[0])
	if err != nil {
		return nil, err
	}
	if !sameTypes(rows.Schema(), schema) {
		rows.Release()
		return nil, dberr.New(dberr.Internal, "scan of %s returned other columns than asked for", s.Table.QualifiedName())
	}
	return relabeled(rows, schema), nil
}

// count adds up the rows of a scan without columns.
func (r *Runner) count(ctx context.Context, state *catalogview.State, env *plan.Env, b *plan.Bound) (Rows, error) {
	schema, err := fastSchema(b)
	if err != nil {
		return nil, err
	}
	reqs, err := requests(&b.Scans[0], nil, state, env)
	if err != nil {
		return nil, err
	}
	rows, err := r.read(ctx, env, b.Scans[0].Table, reqs)
	if err != nil {
		return nil, err
	}
	defer rows.Release()
	var n int64
	for {
		batch, err := rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		n += batch.NumRows()
		batch.Release()
	}
	return &fixed{schema: schema, batch: counted(schema, n)}, nil
}

// counted is the one row that count(*) gives.
func counted(schema *arrow.Schema, n int64) arrow.RecordBatch {
	b := array.NewInt64Builder(memory.DefaultAllocator)
	defer b.Release()
	b.Append(n)
	column := b.NewArray()
	defer column.Release()
	return array.NewRecordBatch(schema, []arrow.Array{column}, 1)
}
