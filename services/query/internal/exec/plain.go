package exec

import (
	"context"
	"errors"
	"io"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// One scan request answers a plain plan, such as that of an export. This file addresses the request and passes on what
// storage sends: batches, or for a Flight stream the messages as they are.

// plainRequest returns the request that answers a plan; nil if there is none, or if it would take several.
func (r *Runner) plainRequest(ctx context.Context, state *catalogview.State, env *plan.Env, p *prepared) (*storagev1.ScanRequest, error) {
	if env.Transaction != nil || r.Force == ForceDuckDB && r.columnar(ctx, p).variant != nil {
		return nil, nil
	}
	plain := r.columnar(ctx, p).plain
	if plain == nil || plain.Table.AllUsers {
		return nil, nil
	}
	values := plain.Bind(evaluator(ctx, env))
	if values == nil {
		return nil, nil
	}
	s, err := r.boundScan(ctx, env, plain.Scan, *values)
	if err != nil {
		return nil, err
	}
	reqs, err := requests(s, plain.IDs, state, env)
	if err != nil || len(reqs) != 1 {
		return nil, err
	}
	return reqs[0], nil
}

// openPlain opens the scan that is the whole result. The rows are nil if there is none.
func (r *Runner) openPlain(ctx context.Context, state *catalogview.State, env *plan.Env, p *prepared) (Rows, error) {
	req, err := r.plainRequest(ctx, state, env, p)
	if req == nil {
		return nil, err
	}
	rows, err := r.Storage.Scan(ctx, req)
	if err != nil {
		return nil, err
	}
	if !sameTypes(rows.Schema(), p.shown.Schema) {
		rows.Release()
		return nil, dberr.New(dberr.Internal, "the scan of table %d returned other columns than it was asked for", req.GetTableId())
	}
	return relabeled(rows, p.shown.Schema), nil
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

// passThrough sends a plain scan's messages with the schema message replaced: names may be aliases. sent
// is false when the statement is not such a scan.
func (r *Runner) passThrough(ctx context.Context, env plan.Env, sel *sqlfront.Select, to Sender) (sent bool, err error) {
	state := r.Catalog.State()
	p, err := r.prepare(ctx, state, &env, sel)
	if err != nil || rowbatch.HasPadded(p.shown.Schema) {
		return false, err
	}
	req, err := r.plainRequest(ctx, state, &env, p)
	if req == nil {
		return false, err
	}
	p.takeLarge(&env)
	raw, err := r.Storage.ScanRaw(ctx, req)
	if err != nil {
		return false, err
	}
	defer raw.Release()
	if err := to.Send(&flight.FlightData{DataHeader: rowbatch.SchemaHeader(p.shown.Schema, r.alloc), AppMetadata: raw.First().GetAppMetadata()}); err != nil {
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
