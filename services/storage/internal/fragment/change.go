package fragment

import (
	"context"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/rowwrite"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cursor"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/lease"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/scan"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/shard"
	streamtable "github.com/kalamdb/kalamdb-go/services/storage/internal/stream"
)

// The plan of an UPDATE, DELETE or upsert arrives at the leader of its shard. This file runs it on a snapshot, as often as
// the shard asks for the statement's rows (shard.Finder), and makes the response of the write's outcome.

// change is one ChangeRows request.
type change struct {
	server *Server
	ctx    context.Context
	leader *shard.Shard
	leases *lease.Leases
	req    *storagev1.ChangeRowsRequest

	// The following are those of the last Find. part is nil if it has failed.
	table    *catalog.Table
	conflict *tree.Conflict
	part     *rowwrite.Part
	rowsRead []uint64
	leased   func(*shard.Pending)
}

// ChangeRows runs the plan of a write at the leader of its shard.
func (s *Server) ChangeRows(ctx context.Context, leader *shard.Shard, leases *lease.Leases, req *storagev1.ChangeRowsRequest) (*storagev1.ChangeRowsResponse, error) {
	if n := len(req.GetWrite().GetWrites()); n != 1 && n != 2 {
		return nil, dberr.New(dberr.InvalidArgument, "a statement has one or two writes, not %d", n)
	}
	c := &change{server: s, ctx: ctx, leader: leader, leases: leases, req: req}
	pending, err := leader.BeginFound(ctx, req.GetWrite(), c)
	if errors.Is(err, cursor.ErrLarge) && !req.GetLong() {
		return &storagev1.ChangeRowsResponse{Large: true}, nil
	}
	if err != nil {
		return nil, err
	}
	if pending.Remembered() {
		// Storage does not remember the rows that stayed as they were, so they are found again if that is possible.
		_, _ = c.Find()
	}
	if c.leased != nil {
		c.leased(pending)
	}
	written, err := pending.Wait(ctx)
	if err != nil {
		return nil, err
	}
	if c.part == nil {
		c.part = &rowwrite.Part{}
	}
	if !pending.Remembered() && c.part.Empty() && c.part.Lease == nil && !req.GetWrite().GetFence() {
		written.Position = 0 // there is no write to resume from
	}
	written.Results = append(written.GetResults()[:0:0], c.part.Outcome(written.GetResults()))
	return &storagev1.ChangeRowsResponse{Write: written, RowsRead: c.rowsRead}, nil
}

// Raced implements shard.Finder.
func (c *change) Raced(err error) error { return rowwrite.Raced(c.table, c.conflict, err) }

// Find implements shard.Finder.
func (c *change) Find() (_ *storagev1.WriteRequest, err error) {
	c.part, c.leased = nil, nil
	asked := c.req.GetWrite()
	b, err := c.newBatch()
	if err != nil {
		return nil, err
	}
	number, _ := partition.Parse(c.table, asked.GetUserId())
	part := b.Partition(number)
	var options cursor.Options
	if !c.req.GetLong() {
		options.ColdWithin = shortWithin
	}
	err = c.server.runAt(c.ctx, c.leader, c.req.GetPlan(), options, func(x *execution, env builtin.Env) (err error) {
		if !c.req.GetLong() {
			x.short.since, env.Checkpoint = time.Time{}, x.short.checkpoint
			return c.compute(x, env, b, part)
		}
		work := c.server.cfg.Long.Begin(env.Identity.UserID)
		env.Checkpoint = cursor.TakeTurns(work)
		work.Steadily(func() { err = c.compute(x, env, b, part) })
		return err
	})
	if err != nil {
		return nil, err
	}
	if len(b.Parts) > 1 {
		return nil, dberr.New(dberr.InvalidArgument, "the statement has rows of %s for other partitions than %d", c.table.QualifiedName(), number)
	}
	found := &storagev1.WriteRequest{Identity: asked.GetIdentity(), Shard: asked.GetShard(), UserId: asked.GetUserId(), Writes: part.Writes,
		ReturnRows: asked.GetReturnRows(), Fence: asked.GetFence(), Lease: part.Lease}
	if part.Lease != nil {
		if c.leased, err = c.leases.Prepare(c.ctx, c.leader, found); err != nil {
			return nil, err
		}
	}
	c.part = part
	return found, nil
}

// newBatch authorizes the write, and makes a batch for its rows.
func (c *change) newBatch() (_ *rowwrite.Batch, err error) {
	asked := c.req.GetWrite()
	writes, id, now := asked.GetWrites(), catalog.IdentityFromProto(asked.GetIdentity()), c.req.GetPlan().GetNowUs()
	if c.table, err = c.leader.Authorize(asked, writes[0]); err != nil {
		return nil, err
	}
	cfg := rowwrite.Config{Table: c.table, Identity: id, Shards: c.leader.Shards(), Operation: writes[0].GetOperation(), Upsert: len(writes) > 1,
		Returns: asked.GetReturnRows(), Lease: asked.GetLease(), Checks: writes[0].GetChecks(), ChangedChecks: writes[len(writes)-1].GetChecks(),
		Env: predicate.Env{Context: c.ctx, NowUS: now, UserID: id.UserID, Role: id.Role}, Fill: c.fillDefaults}
	if using := c.req.GetUsing(); using != nil {
		if cfg.Using, err = predicate.CompileFilter(using, c.table); err != nil {
			return nil, err
		}
	}
	return rowwrite.NewBatch(cfg), nil
}

func (c *change) fillDefaults(t *catalog.Table, row *rowcodec.Row) error {
	f := c.leader.Filler(c.ctx, c.req.GetWrite().GetIdentity())
	f.Now = time.UnixMicro(c.req.GetPlan().GetNowUs())
	return f.Fill(t, row)
}

// compute runs the plan, which adds the statement's rows to a part of the batch.
func (c *change) compute(x *execution, env builtin.Env, b *rowwrite.Batch, part *rowwrite.Part) (err error) {
	if err := x.rows.Begin(env, x.params); err != nil {
		return err
	}
	s, asked := &rowwrite.Statement{Write: x.plan.Write, Execution: x.rows}, c.req.GetWrite()
	if c.conflict = s.Conflict; c.conflict == nil {
		err = s.Change(b)
	} else {
		err = s.Upsert(b, asked.GetWrites()[0].GetRows(), c.leader.Lookup(c.ctx, asked, c.table, c.conflict.Keys))
	}
	if c.req.GetPlan().GetCountRows() {
		c.rowsRead = x.rows.RowsRead()
	}
	if err != nil || !b.Returns {
		return err
	}
	return c.checkReturned(s, b, part)
}

// These bound the encoded result of RETURNING in every format: the schema for each column, and for each value its
// framing and the growth of its string.
const (
	returnedColumnBytes = 1 << 10
	returnedValueBytes  = 64
	returnedExpansion   = 5
)

// checkReturned evaluates RETURNING, which the query role is going to do after the write. It must not fail then.
func (c *change) checkReturned(s *rowwrite.Statement, b *rowwrite.Batch, part *rowwrite.Part) error {
	row, values := rowwrite.NewRow(c.table), make([]datum.Datum, len(s.Returning))
	row.Deleted = b.Operation == storagev1.Operation_OPERATION_DELETE
	size := returnedColumnBytes * len(values)
	for _, encoded := range part.AppendReturned(nil) {
		if _, err := rowcodec.DecodeShared(encoded, c.table, &row.Row); err != nil {
			return err
		}
		if err := s.Returned(row, false, values); err != nil {
			return err
		}
		for _, d := range values {
			size += returnedValueBytes + returnedExpansion*d.Size()
		}
		if uint64(size) > c.req.GetReturnedBytesMax() {
			return dberr.New(dberr.Unsupported, "the result of RETURNING may have more than %d bytes", c.req.GetReturnedBytesMax())
		}
	}
	return nil
}

// leaderShards are the shards of the node as one execution reads them.
type leaderShards struct {
	scan.Shards
	// leader is the shard that a write changes, and nil for a query.
	leader *shard.Shard
}

// Reader implements cursor.Shards. See shard.Finder for why the written shard needs no read barrier.
func (l *leaderShards) Reader(ctx context.Context, id uint32, want storagev1.Consistency, maxAge time.Duration) (pebble.Reader, error) {
	if l.leader != nil && l.leader.ID() == id {
		return l.leader.Reader(), nil
	}
	reader, err := l.Shards.Reader(ctx, id, want, maxAge)
	return reader, l.refused(id, err)
}

// Streams implements cursor.Shards.
func (l *leaderShards) Streams(ctx context.Context, id uint32) (*streamtable.Store, error) {
	store, err := l.Shards.Streams(ctx, id)
	return store, l.refused(id, err)
}

// refused keeps the router from taking another shard's refusal for a change of the written shard's leader.
func (l *leaderShards) refused(id uint32, err error) error {
	if l.leader != nil && l.leader.ID() != id && (dberr.Is(err, dberr.NotLeader) || dberr.Is(err, dberr.Unavailable)) {
		return dberr.New(dberr.Unsupported, "this node cannot read shard %d while it writes shard %d: %v", id, l.leader.ID(), err)
	}
	return err
}
