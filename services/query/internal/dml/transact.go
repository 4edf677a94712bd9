package dml

import (
	"context"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/internal/rowwrite"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/transaction"
)

// stage keeps a statement's rows for the transaction's end. Every statement has its writes in the request, also one
// without rows: so a repeated request has the writes of the one before it.
func (r *running) stage(ctx context.Context, b *rowwrite.Batch, scope []uint32) (*Result, error) {
	p, err := onlyPart(b, scope)
	if err != nil {
		return nil, err
	}
	if p == nil {
		p = b.NewPart(0, partition.Place{})
	} else if err := r.env.Transaction.Enter(b.Identity, r.table, p.Place); err != nil {
		return nil, err
	}
	first, results := 0, []*storagev1.TableWriteResult{}
	for i, write := range p.Writes {
		n, seqs, err := r.env.Transaction.Stage(r.table, b.CatalogVersion, write)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			first = n
		}
		results = append(results, &storagev1.TableWriteResult{RowsAffected: uint64(len(seqs)), Rows: write.GetRows(), Seqs: seqs})
	}
	complete := func(ctx context.Context, resp *storagev1.WriteResponse) (*Result, error) {
		s := &Sent{done: []writtenPart{{p, resp}}, early: r.sent.early, Output: Output{BytesLeft: r.sent.Output.BytesLeft, TooLarge: r.sent.Output.TooLarge}}
		return r.result(ctx, s, nil)
	}
	result, err := complete(ctx, &storagev1.WriteResponse{Results: results, Durability: durabilityOf(r.table)})
	if err != nil {
		return nil, err
	}
	result.Writes = len(results)
	result.Committed = func(resp *storagev1.WriteResponse) (*Result, error) {
		if first+len(results) > len(resp.GetResults()) {
			return nil, dberr.New(dberr.Internal, "the storage role answered a transaction with %d results", len(resp.GetResults()))
		}
		// The statement has ended, and the same computation has fitted into its time before.
		return complete(context.WithoutCancel(ctx), &storagev1.WriteResponse{Results: resp.GetResults()[first : first+len(results)], Durability: resp.GetDurability(),
			Position: resp.GetPosition()})
	}
	return result, nil
}

// onlyPart is the part of a batch that a transaction writes; nil when the statement found no row and does not say in
// which partition it looked.
func onlyPart(b *rowwrite.Batch, scope []uint32) (*rowwrite.Part, error) {
	if len(b.Parts) == 0 && len(scope) == 1 {
		return b.Partition(scope[0]), nil
	}
	switch len(b.Parts) {
	case 0:
		return nil, nil
	case 1:
		return b.Parts[0], nil
	}
	return nil, dberr.New(dberr.InvalidOperation, "a transaction writes one partition of %s, and the statement's rows belong to %d",
		b.Table.QualifiedName(), len(b.Parts)).With(dberr.FieldApart, "yes")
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
