package exec

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/transaction"
)

// A transaction may read tables that it has made or altered, which storage does not know yet. One that it has made is empty but for the transaction's own
// rows. Of one that it has altered the stored columns are read, and those that it has added hold what all rows from before them do.

// scanStored runs a scan on what storage has of a table.
func (r *Runner) scanStored(ctx context.Context, tx *transaction.Transaction, t *catalog.Table, req *storagev1.ScanRequest) (Rows, error) {
	stored := r.Catalog.Stored(t)
	if stored != nil && stored.SchemaVersion == t.SchemaVersion {
		rows, err := r.Storage.Scan(ctx, req)
		if err != nil {
			return nil, err
		}
		tx.Read(t, placeOf(req), rows.Position())
		return rows, nil
	}
	w := &widened{at: make([]int, len(req.GetColumnIds()))}
	var kept []uint32
	columns := make([]catalog.Column, len(req.GetColumnIds()))
	for i, id := range req.GetColumnIds() {
		c, ok := t.AnyColumn(id)
		if !ok {
			return nil, dberr.New(dberr.Internal, "%s has no column %d", t.QualifiedName(), id)
		}
		columns[i], w.at[i] = *c, -1
		if stored == nil {
			continue
		}
		there, err := storedColumn(stored, c)
		if err != nil {
			return nil, err
		}
		if there {
			w.at[i] = len(kept)
			kept = append(kept, id)
		} else {
			w.added = append(w.added, *c)
		}
	}
	var err error
	if w.schema, err = rowbatch.SchemaOf(columns); err != nil {
		return nil, err
	}
	if stored == nil {
		return &fixed{schema: w.schema}, nil
	}
	if w.values, err = rowbatch.SchemaOf(w.added); err != nil {
		return nil, err
	}
	req.ColumnIds, req.SchemaVersion = kept, stored.SchemaVersion
	if req.Filter, err = withoutAdded(req.GetFilter(), t, stored); err != nil {
		return nil, err
	}
	order := req.GetOrder()
	req.Order = nil
	for _, o := range order { // all rows are equal in a column that was added
		if _, there := stored.AnyColumn(o.GetColumnId()); there {
			req.Order = append(req.Order, o)
		}
	}
	rows, err := r.Storage.Scan(ctx, req)
	if err != nil {
		return nil, err
	}
	tx.Read(t, placeOf(req), rows.Position())
	w.Rows, w.runner = rows, r
	return w, nil
}

// storedColumn reports whether storage has a column, as the transaction knows it.
func storedColumn(stored *catalog.Table, c *catalog.Column) (bool, error) {
	s, there := stored.AnyColumn(c.ID)
	if there && !c.Type.Reads(s.Type) {
		return false, dberr.New(dberr.Unsupported, "column \"%s\" of %s has got another type in this transaction, which cannot read it before COMMIT", c.Name, stored.QualifiedName())
	}
	return there, nil
}

// withoutAdded puts the value of the rows there are in the place of each column that the transaction has added.
func withoutAdded(e *exprv1.Expr, t, stored *catalog.Table) (*exprv1.Expr, error) {
	switch n := e.GetNode().(type) {
	case *exprv1.Expr_ColumnId:
		c, ok := t.AnyColumn(n.ColumnId)
		if !ok {
			return e, nil
		}
		if there, err := storedColumn(stored, c); there || err != nil {
			return e, err
		}
		value := c.Missing
		if len(value) == 0 {
			value = datum.Append(nil, datum.Null)
		}
		return &exprv1.Expr{Node: &exprv1.Expr_Literal{Literal: value}}, nil
	case *exprv1.Expr_Call:
		args := make([]*exprv1.Expr, len(n.Call.GetArgs()))
		for i, a := range n.Call.GetArgs() {
			var err error
			if args[i], err = withoutAdded(a, t, stored); err != nil {
				return nil, err
			}
		}
		return &exprv1.Expr{Node: &exprv1.Expr_Call{Call: &exprv1.Call{Name: n.Call.GetName(), Args: args}}}, nil
	}
	return e, nil
}

// widened is a scan with the columns that the transaction has added.
type widened struct {
	Rows
	runner *Runner
	schema *arrow.Schema
	// at is where the scan has a column, -1 for those that were added; values describes these.
	at     []int
	added  []catalog.Column
	values *arrow.Schema
}

func (w *widened) Schema() *arrow.Schema { return w.schema }

func (w *widened) Next(ctx context.Context) (arrow.RecordBatch, error) {
	batch, err := w.Rows.Next(ctx)
	if err != nil {
		return nil, err
	}
	defer batch.Release()
	b := rowbatch.NewBuilder(w.runner.alloc, w.values, w.added)
	defer b.Release()
	for range batch.NumRows() {
		for i := range w.added {
			value := datum.Null
			if missing := w.added[i].Missing; len(missing) > 0 {
				if value, _, err = datum.Decode(missing); err != nil {
					return nil, err
				}
			}
			if err := b.Append(i, value); err != nil {
				return nil, err
			}
		}
		b.EndRow()
	}
	values := b.NewBatch()
	defer values.Release()
	columns, next := make([]arrow.Array, len(w.at)), 0
	for i, at := range w.at {
		if at >= 0 {
			columns[i] = batch.Column(at)
			continue
		}
		columns[i] = values.Column(next)
		next++
	}
	return array.NewRecordBatch(w.schema, columns, batch.NumRows()), nil
}
