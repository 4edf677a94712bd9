package dml

import (
	"context"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/transaction"
)

// stage keeps a statement's rows for the transaction's end. Every statement has its writes in the request, also one
// without rows: so a repeated request has the writes of the one before it.
func (w *Writer) stage(env *plan.Env, b *batch, verb string, ret *returning) (*Result, error) {
	p, err := b.only()
	if err != nil {
		return nil, err
	}
	if p == nil {
		p = b.newPart(0, partition.Place{})
	} else if err := env.Transaction.Enter(b.id, b.table, p.place); err != nil {
		return nil, err
	}
	first, results := 0, []*storagev1.TableWriteResult{}
	for i, write := range p.writes() {
		n, seqs, err := env.Transaction.Stage(b.table, b.version, write)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			first = n
		}
		results = append(results, &storagev1.TableWriteResult{RowsAffected: uint64(len(seqs)), Rows: write.GetRows(), Seqs: seqs})
	}
	complete := func(resp *storagev1.WriteResponse) (*Result, error) {
		s := &Sent{done: map[uint32]writtenPart{p.number: {p, resp}}}
		return s.result(env, b, verb, ret)
	}
	result, err := complete(&storagev1.WriteResponse{Results: results, Durability: durabilityOf(b.table)})
	if err != nil {
		return nil, err
	}
	result.Writes = len(results)
	result.Committed = func(resp *storagev1.WriteResponse) (*Result, error) {
		if first+len(results) > len(resp.GetResults()) {
			return nil, dberr.New(dberr.Internal, "the storage role answered a transaction with %d results", len(resp.GetResults()))
		}
		return complete(&storagev1.WriteResponse{Results: resp.GetResults()[first : first+len(results)], Durability: resp.GetDurability(),
			Position: resp.GetPosition()})
	}
	return result, nil
}

// only is the part of a batch that a transaction writes; nil when the statement found no row and does not say in
// which partition it looked.
func (b *batch) only() (*part, error) {
	if len(b.parts) == 0 && len(b.scope) == 1 {
		return b.partition(b.scope[0]), nil
	}
	switch len(b.parts) {
	case 0:
		return nil, nil
	case 1:
		return b.parts[0], nil
	}
	return nil, dberr.New(dberr.InvalidOperation, "a transaction writes one partition of %s, and the statement's rows belong to %d",
		b.table.QualifiedName(), len(b.parts)).With(dberr.FieldApart, "yes")
}

// complete fills in the columns an INSERT leaves out, as the storage role does for other statements.
func (w *Writer) complete(env *plan.Env, b *batch, row *rowcodec.Row) error {
	for i := range b.table.Columns {
		if row.Set[i] {
			continue
		}
		c := &b.table.Columns[i]
		if c.Hidden && c.Default.Kind == catalog.NoDefault {
			row.Put(i, datum.Int(w.NextID()))
			continue
		}
		v, err := w.generated(env, c)
		if err == nil {
			err = b.put(i, v, b.rows+1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Commit writes what the transaction staged, once; nil when it touched nothing. A Conflict says that what it read
// has changed: it may be run again from its first statement. remembered says that an earlier attempt of the request had
// committed it, so what this attempt read is not what that one had read.
func (w *Writer) Commit(ctx context.Context, tx *transaction.Transaction, returnRows bool) (resp *storagev1.WriteResponse, remembered bool, err error) {
	repeated := requestid.Repeated(ctx)
	req := tx.Request(requestid.From(ctx), repeated, returnRows)
	if req == nil {
		return tx.Answered(&storagev1.WriteResponse{}), false, nil
	}
	resp, remembered, err = w.commit(ctx, req)
	if err == nil {
		resp = tx.Answered(resp)
	}
	return resp, remembered, err
}

// Check finds out whether a transaction that has defined something can be committed, as far as storage knows its tables.
func (w *Writer) Check(ctx context.Context, tx *transaction.Transaction) error {
	req := tx.Trial(w.Catalog.Stored)
	if req == nil {
		return nil
	}
	return w.Storage.CheckCommit(ctx, req)
}

// Confirm checks that what a transaction read was so at one moment; it writes nothing.
func (w *Writer) Confirm(ctx context.Context, tx *transaction.Transaction) error {
	req := tx.Confirmation()
	if req == nil {
		return nil
	}
	_, _, err := w.commit(ctx, req)
	return err
}

func (w *Writer) commit(ctx context.Context, req *storagev1.CommitRequest) (*storagev1.WriteResponse, bool, error) {
	resp, err := w.Storage.Commit(ctx, req)
	if err != nil {
		return nil, false, err
	}
	return resp.GetWrite(), resp.GetRemembered() && requestid.Repeated(ctx), nil
}
