package exec

import (
	"context"
	"errors"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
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

// Sender receives a Flight stream.
type Sender interface {
	Send(*flight.FlightData) error
}

// SelectFlight runs a SELECT and sends its result as a Flight stream. What the storage role answers
// alone is passed on message by message, without decoding it.
func (r *Runner) SelectFlight(ctx context.Context, env plan.Env, sel *sqlfront.Select, to Sender) error {
	env.Streamed = true
	sent, err := r.passThrough(ctx, env, sel, to)
	if sent || err != nil {
		return err
	}
	rows, err := r.Select(ctx, env, sel)
	if err != nil {
		return err
	}
	rows = shown(rows)
	defer rows.Release()
	return SendRows(ctx, rows, to)
}

// SendRows sends rows as a Flight stream.
func SendRows(ctx context.Context, rows Rows, to Sender) error {
	w := rowbatch.NewFlightWriter(to, memory.DefaultAllocator)
	if err := w.Start(rowbatch.SchemaHeader(rows.Schema(), memory.DefaultAllocator), nil); err != nil {
		return err
	}
	for {
		batch, err := rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		err = w.Write(batch)
		batch.Release()
		if err != nil {
			return err
		}
	}
}

// passThrough sends a fast scan's messages with the schema message replaced: names may be aliases. sent
// is false when the statement is not such a scan.
func (r *Runner) passThrough(ctx context.Context, env plan.Env, sel *sqlfront.Select, to Sender) (sent bool, err error) {
	state := r.Catalog.State()
	if p, err := r.prepare(ctx, state, &env, sel); err != nil || p != nil && (!p.bulk || r.Force == ForceRows) {
		return false, err
	}
	b, err := r.bind(ctx, state, &env, sel)
	if err != nil || b.Kind != plan.FastScan || b.Scans[0].Empty {
		return false, nil // Select reports an error
	}
	schema, err := fastSchema(b)
	if err != nil || rowbatch.HasPadded(schema) {
		return false, err
	}
	s := &b.Scans[0]
	reqs, err := requests(s, s.IDs, state, &env)
	if err != nil || len(reqs) != 1 {
		return false, err
	}
	raw, err := r.Storage.ScanRaw(ctx, reqs[0])
	if err != nil {
		return false, err
	}
	defer raw.Release()
	if err := to.Send(&flight.FlightData{DataHeader: rowbatch.SchemaHeader(schema, r.alloc), AppMetadata: raw.First().GetAppMetadata()}); err != nil {
		return true, err
	}
	for {
		m := new(rowbatch.Message)
		if err = raw.RecvMsg(m); err != nil {
			break
		}
		if err := rowbatch.Forward(to, m); err != nil {
			return true, err
		}
	}
	if errors.Is(err, io.EOF) {
		return true, nil
	}
	if dberr.Is(err, dberr.SchemaChanged) { // rows are out: trying again would repeat them
		return true, dberr.New(dberr.Unavailable, "the table changed while it was read: %w", err)
	}
	return true, err
}
