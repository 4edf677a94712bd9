package dml

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/pgrow"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/rowform"
	"github.com/kalamdb/kalamdb-go/internal/rowwrite"
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

// RETURNING is computed from the rows that storage has stored. Entries that read other tables are computed earlier,
// together with their row, and kept by the row's key.

// returning describes the result of RETURNING.
type returning struct {
	schema  *arrow.Schema
	columns []catalog.Column
	// types are those of the columns as PostgreSQL's clients see them; nil if the gateway has to write the rows.
	types []catalog.Type
	// encodedSchema returns the first message of an Arrow IPC stream.
	encodedSchema func() ([]byte, error)
	// versioned says that a value depends on the _seq of its row, and early that one is a tree.Returned with Early.
	versioned, early bool
}

func newReturning(p *prepared) (*returning, error) {
	schema, columns, formable, err := p.rows.Returned()
	if err != nil {
		return nil, err
	}
	r, w := &returning{schema: schema, columns: columns}, p.Plan.Write
	for i := 0; formable && i < len(columns); i++ {
		r.types = append(r.types, pgrow.TypeOf(&columns[i]))
	}
	r.encodedSchema = sync.OnceValues(func() ([]byte, error) { return rowbatch.EncodeSchema(schema, memory.DefaultAllocator) })
	r.early = slices.ContainsFunc(w.Returning, func(e tree.Returned) bool { return e.Early })
	r.versioned = slices.ContainsFunc(w.Written, func(at tree.RowSlot) bool {
		return at.Column == catalog.SeqColumnID || at.Column == catalog.UpdatedColumnID
	})
	return r, nil
}

// Output says how the caller wants the rows of RETURNING.
type Output struct {
	// Postgres, if set, is a form of ROW_FORMAT_POSTGRES in which the rows are written, up to postgresBytesMax. Otherwise
	// they are an Arrow IPC stream.
	Postgres *storagev1.RowForm
	// BytesLeft bounds the result, and TooLarge is the error of a larger one. That is found out before anything is written.
	BytesLeft int
	TooLarge  error
}

func (o *Output) fits(bytes int) error {
	if bytes > o.BytesLeft {
		return o.TooLarge
	}
	return nil
}

// postgresBytesMax bounds rows in PostgreSQL's form, as for short reads: the gateway sends them at once, and charges only Arrow
// results to its budget of unsent rows.
const postgresBytesMax = 1 << 20

// Returned is the rows of RETURNING: an Arrow IPC stream, or DataRow messages if Postgres is set.
type Returned struct {
	Encoded  []byte
	Postgres bool
}

// outcome is the rows of one part, in the statement's order.
type outcome struct {
	part *rowwrite.Part
	*storagev1.TableWriteResult
}

// earlyKey names the row that early values belong to.
type earlyKey struct {
	part *rowwrite.Part
	key  string
}

func keyOf(p *rowwrite.Part, row *rowwrite.Row) earlyKey {
	var key []byte
	for _, position := range row.Table.Key() {
		key = datum.Append(key, row.Values[position])
	}
	return earlyKey{p, string(key)}
}

// earlyValueBytes is counted for each early value besides its string.
const earlyValueBytes = 8

// keepEarly returns a rowwrite.Batch.Added that evaluates the early entries for each row.
func (r *running) keepEarly(s *rowwrite.Statement, b *rowwrite.Batch) func(*rowwrite.Part) error {
	if r.sent.early == nil {
		r.sent.early = map[earlyKey][]datum.Datum{}
	}
	size := 0
	return func(p *rowwrite.Part) error {
		row := &rowwrite.Row{Row: b.Row, Table: r.table, Deleted: r.operation == storagev1.Operation_OPERATION_DELETE}
		key, values := keyOf(p, row), make([]datum.Datum, len(s.Returning))
		if r.sent.early[key] != nil { // storage keeps the first of two rows with one key, or neither
			return nil
		}
		if err := s.Returned(row, true, values); err != nil {
			return err
		}
		for i, d := range values {
			values[i], size = d.Clone(), size+earlyValueBytes+d.Size()
		}
		r.sent.early[key] = values
		return r.sent.Output.fits(size)
	}
}

// preview is the result of RETURNING for rows that were about to be written.
type preview struct {
	of       *running
	rows     [][]byte
	returned *Returned
}

// preview computes the result from the rows that are about to be written, except their versions. A result that cannot be
// computed or returned has to be found now: afterwards the statement would fail, and have written.
func (r *running) preview(ctx context.Context, b *rowwrite.Batch) (err error) {
	seen, outcomes := preview{of: r}, make([]outcome, 0, len(b.Parts))
	for _, p := range b.Parts {
		if !r.sent.has(p.Number) {
			first := len(seen.rows)
			seen.rows = p.AppendReturned(seen.rows)
			rows := seen.rows[first:]
			outcomes = append(outcomes, outcome{p, &storagev1.TableWriteResult{Rows: rows, Seqs: make([]uint64, len(rows))}})
		}
	}
	if seen.returned, err = r.encode(ctx, r.sent, outcomes); err != nil {
		return err
	}
	r.sent.preview = seen
	return r.sent.Output.fits(len(seen.returned.Encoded))
}

// returned computes the result. That is the preview if storage has stored the same rows, and their versions are not shown.
func (r *running) returned(ctx context.Context, s *Sent, outcomes []outcome) (*Returned, error) {
	same, rest := s.preview.of == r && !r.returning.versioned, s.preview.rows
	for _, o := range outcomes {
		n := len(o.GetRows())
		if n != len(o.GetSeqs()) {
			return nil, dberr.New(dberr.Internal, "the storage role returned %d rows for %d versions", n, len(o.GetSeqs()))
		}
		if same = same && n <= len(rest) && slices.EqualFunc(rest[:n], o.GetRows(), bytes.Equal); same {
			rest = rest[n:]
		}
	}
	if same && len(rest) == 0 {
		return s.preview.returned, nil
	}
	return r.encode(ctx, s, outcomes)
}

// encode computes the rows and writes them in PostgreSQL's form, or as Arrow if that is not wanted or they are too large.
func (r *running) encode(ctx context.Context, s *Sent, outcomes []outcome) (*Returned, error) {
	if s.Output.Postgres != nil && r.returning.types != nil {
		w, err := rowform.New(s.Output.Postgres, r.returning.types)
		if err != nil {
			return nil, err
		}
		err = r.eachReturned(ctx, s, outcomes, func(values []datum.Datum) error {
			if w.Len() > postgresBytesMax {
				return nil
			}
			return w.Append(values)
		})
		if err != nil {
			return nil, err
		}
		if w.Len() <= postgresBytesMax {
			return &Returned{Encoded: w.Finish(), Postgres: true}, nil
		}
	}
	return r.encodeArrow(ctx, s, outcomes)
}

func (r *running) encodeArrow(ctx context.Context, s *Sent, outcomes []outcome) (*Returned, error) {
	schema, err := r.returning.encodedSchema()
	if err != nil {
		return nil, err
	}
	b := rowbatch.NewBuilder(memory.DefaultAllocator, r.returning.schema, r.returning.columns)
	defer b.Release()
	err = r.eachReturned(ctx, s, outcomes, func(values []datum.Datum) error {
		size := 0
		for i, v := range values {
			size += v.Size()
			if err := s.Output.fits(size); err != nil {
				return err
			}
			if err := b.Append(i, v); err != nil {
				return err
			}
		}
		b.EndRow()
		return s.Output.fits(b.Bytes() / 2) // an estimate, which bounds the memory. The encoded size decides.
	})
	if err != nil {
		return nil, err
	}
	batch := b.NewBatch()
	defer batch.Release()
	message, err := rowbatch.EncodeMessage(batch, memory.DefaultAllocator)
	if err != nil {
		return nil, err
	}
	return &Returned{Encoded: rowbatch.Stream(schema, message)}, nil
}

var errEarlyGone = dberr.New(dberr.InvalidOperation, "an earlier attempt of the request has written its rows, but the values that RETURNING takes from "+
	"other tables are not stored with them: read them with a query")

// eachReturned computes the values of each row. visit must not keep them.
func (r *running) eachReturned(ctx context.Context, sent *Sent, outcomes []outcome, visit func([]datum.Datum) error) error {
	rows := 0
	for _, o := range outcomes {
		rows += len(o.GetRows())
	}
	row, values := rowwrite.NewRow(r.table), make([]datum.Datum, len(r.returning.columns))
	row.Deleted = r.operation == storagev1.Operation_OPERATION_DELETE
	return r.writer.Runner.RunWrite(ctx, r.state, r.rowsEnv, r.rows, rows <= shortRowsMax, func(x *rowexec.Execution) error {
		s := rowwrite.Statement{Write: r.Plan.Write, Execution: x}
		for _, o := range outcomes {
			for i, encoded := range o.GetRows() {
				if err := rowcodec.DecodeStored(encoded, r.table, &row.Row); err != nil {
					return err
				}
				if row.Seq = o.GetSeqs()[i]; r.returning.early && copy(values, sent.early[keyOf(o.part, row)]) == 0 {
					return errEarlyGone
				}
				if err := s.Returned(row, false, values); err != nil {
					return err
				}
				if err := visit(values); err != nil {
					return err
				}
			}
		}
		return nil
	})
}
