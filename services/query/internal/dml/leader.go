package dml

import (
	"context"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/internal/rowwrite"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/storageclient"
)

// An UPDATE, DELETE or upsert of one partition is one call: the shard's leader finds, computes and decides its rows. The
// statement runs in the query role instead if the leader answers Unsupported, as one of an earlier release does.

// atLeader reports whether this attempt may be left to a leader.
func (r *running) atLeader() bool {
	return r.env.Transaction == nil && len(r.sent.done) == 0 && r.usesLeader()
}

// askLeader has the leader of a part's shard run the statement. The part has the rows that an upsert proposes. The
// result and the error are nil if the leader cannot run it.
func (r *running) askLeader(ctx context.Context, b *rowwrite.Batch, p *rowwrite.Part) (*Result, error) {
	planned, err := r.writer.Runner.WriteRequest(ctx, r.state, r.rowsEnv, r.rows)
	if planned == nil {
		return nil, err
	}
	measures := storageclient.Measuring(ctx)
	planned.CountRows = measures != nil
	write := b.Request(p, requestid.From(ctx))
	write.Fence, write.Lease = requestid.Repeated(ctx), b.Lease
	resp, err := r.writer.Storage.ChangeRows(ctx, &storagev1.ChangeRowsRequest{Plan: planned, Write: write, Using: r.using,
		ReturnedBytesMax: uint64(max(r.sent.Output.BytesLeft, 0))})
	if r.declined = dberr.Is(err, dberr.Unsupported); r.declined {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for i := range min(len(resp.GetRowsRead()), len(r.Tables)) {
		measures.Add(storageclient.Scan{Table: r.Tables[i].Stored.ID, Shard: planned.GetTables()[i].GetShard(), Rows: int64(resp.GetRowsRead()[i])})
	}
	written := resp.GetWrite()
	if n := len(written.GetResults()); n != 1 {
		return nil, dberr.New(dberr.Internal, "the storage role answered a statement with %d results", n)
	}
	result := &Result{Verb: verbs[r.operation], Rows: affected(written), Durability: written.GetDurability(), Position: written.GetPosition()}
	if r.returning != nil {
		result.Returning, err = r.returned(ctx, r.sent, []outcome{{p, written.GetResults()[0]}})
	}
	return result, err
}
