package erasure

import (
	"context"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/faultpoint"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftgroup"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/replica"
)

// scrubSpansMax is how many spans of the hot store are compacted one by one. Tables on the disk are wide, so each span rewrites some that
// others do as well; beyond it all that the shard has is.
const scrubSpansMax = 64

// ScrubUser removes the bytes of what was erased from this node's disks.
func (e *Eraser) ScrubUser(ctx context.Context, req *storagev1.ScrubUserRequest) (*storagev1.ScrubUserResponse, error) {
	if err := e.check(ctx, req); err != nil {
		return nil, err
	}
	if resp := e.confirmed.answer(req, e.node.Replicas); resp != nil {
		return resp, nil
	}
	if err := e.scrubbing.Acquire(ctx, 1); err != nil {
		return nil, dberr.New(dberr.Unavailable, "wait for another user's bytes to be removed: %w", err)
	}
	defer e.scrubbing.Release(1)
	moves, still := e.node.Replicas.Moves(req.GetShard())
	if !still {
		return nil, dberr.New(dberr.Unavailable, "a replica of shard %d comes to this node now, or leaves it", req.GetShard())
	}
	w := &scrubber{node: &e.node, req: req, resp: &storagev1.ScrubUserResponse{}}
	if err := faultpoint.Run(ctx, "scrub", faultpoint.Step{Name: "applied", Do: w.awaitApplied}, faultpoint.Step{Name: "files", Do: w.removeFiles},
		faultpoint.Step{Name: "logs", Do: w.cutLogs}, faultpoint.Step{Name: "rows", Do: w.cleanRows},
		faultpoint.Step{Name: "catalog", Do: w.cleanCatalog}); err != nil {
		return nil, err
	}
	e.confirmed.add(req, moves, w.resp, e.node.Catalog)
	return w.resp, nil
}

// scrubber is one ScrubUser.
type scrubber struct {
	node *Node
	req  *storagev1.ScrubUserRequest
	resp *storagev1.ScrubUserResponse
	// replica is the shard's here, or nil.
	replica *replica.Replica
}

func (w *scrubber) group() uint32 { return replica.FirstShardGroup + w.req.GetShard() }

// awaitApplied returns when this node's replica, if it is to have one, has applied Erase, and no state from before is on its way.
func (w *scrubber) awaitApplied(ctx context.Context) error {
	r, open := w.node.Replicas.Get(w.req.GetShard())
	if !open && w.placed() {
		return dberr.New(dberr.Unavailable, "this node's replica of shard %d is not open yet", w.req.GetShard())
	}
	if open {
		if err := r.Shard.WaitApplied(ctx, w.req.GetEraseIndex()); err != nil {
			return err
		}
		r.Stream.EraseUser(w.req.GetUserId())
		w.replica = r
	}
	for _, group := range []uint32{replica.CatalogGroup, w.group()} {
		spooled, err := raftgroup.Spooled(w.node.FS, w.node.Spool, group)
		if err != nil {
			return err
		}
		if spooled {
			return dberr.New(dberr.Unavailable, "a snapshot of group %d, which may predate the erasure, is being transferred", group)
		}
	}
	return nil
}

// placed reports whether the catalog wants a replica of the shard here.
func (w *scrubber) placed() bool {
	for _, r := range w.node.Catalog.Placement(w.group()).GetReplicas() {
		if r.GetServerId() == w.node.ServerID {
			return true
		}
	}
	return false
}

func (w *scrubber) removeFiles(ctx context.Context) error {
	w.node.Cold.ForgetUser(w.req.GetUserId())
	n, err := w.node.Files.RemoveUser(w.req.GetUserId())
	w.resp.Files = uint64(n)
	if err == nil {
		err = w.node.Storages.Clear()
	}
	if err == nil && w.replica != nil { // what was on its way from here while the lists were emptied
		n, w.resp.Kept, err = w.node.Storages.RemoveUser(ctx, w.req.GetShard(), w.req.GetUserId(), w.node.Catalog.Tables(), nil)
		w.resp.Files += uint64(n)
	}
	return err
}

// cutLogs truncates both logs and takes what they had from the disk.
func (w *scrubber) cutLogs(ctx context.Context) (err error) {
	if w.replica != nil {
		if w.resp.ShardLogCut, err = w.replica.Group.Cut(ctx, w.req.GetEraseIndex()); err != nil {
			return err
		}
	}
	if w.node.CutCatalogLog != nil {
		if w.resp.CatalogLogCut, err = w.node.CutCatalogLog(ctx, w.beginIndex()); err != nil {
			return err
		}
	}
	if err := w.node.RaftLog.Clean(ctx, w.group(), w.resp.GetShardLogCut()); err != nil {
		return err
	}
	return w.node.RaftLog.Clean(ctx, replica.CatalogGroup, w.resp.GetCatalogLogCut())
}

// beginIndex is the entry that closed the account: what says more of the user came before it.
func (w *scrubber) beginIndex() uint64 {
	e, err := w.node.Catalog.Erasure(w.req.GetJobId())
	if err != nil || e == nil {
		return w.req.GetCatalogVersion()
	}
	return e.GetBeginIndex()
}

func (w *scrubber) cleanRows(ctx context.Context) error {
	spans, err := w.spans()
	if err != nil {
		return err
	}
	if err := w.node.Hot.Clean(ctx, spans); err != nil {
		return err
	}
	// This node may never have applied Erase: it may have got a snapshot instead, or have lost its replica before.
	w.node.ForgetReads()
	return nil
}

// spans are where the user's keys were: in every table there is, and, as it may not have been compacted since, in every one there was.
func (w *scrubber) spans() (spans []keycodec.Span, err error) {
	id, user := w.req.GetShard(), w.req.GetUserId()
	next, err := w.node.Catalog.NextTable()
	if err != nil {
		return nil, err
	}
	unique, live := map[uint32]bool{}, map[uint32]*catalog.Table{}
	for _, t := range w.node.Catalog.Tables() {
		live[t.ID] = t
	}
	var tables []uint32
	for table := uint32(1); table < next; table++ {
		t := live[table]
		if t == nil || t.Kind == catalog.UserTable {
			tables = append(tables, table)
			unique[table] = t == nil || slices.ContainsFunc(t.Columns, func(c catalog.Column) bool { return c.Unique })
		}
	}
	spans = append(spans, keycodec.PrefixSpan(keycodec.ChangePrefix(id)), keycodec.PrefixSpan(keycodec.PartPrefix(id)), keycodec.PrefixSpan(keycodec.LeasePrefix(id)),
		keycodec.PrefixSpan(keycodec.MessagesPrefix(id)))
	if 2*len(tables)+len(unique) > scrubSpansMax {
		return append(spans, keycodec.PrefixSpan(keycodec.RowPrefix(id)), keycodec.PrefixSpan(keycodec.UniquePrefix(id)),
			keycodec.PrefixSpan(keycodec.SegmentPrefix(id))), nil
	}
	for _, table := range tables {
		spans = append(spans, keycodec.PrefixSpan(keycodec.PartitionPrefix(nil, id, table, user)),
			keycodec.PrefixSpan(keycodec.PartitionSegmentPrefix(nil, id, table, user)))
	}
	for _, table := range slices.Sorted(maps.Keys(unique)) {
		if unique[table] {
			spans = append(spans, keycodec.PrefixSpan(keycodec.TableUniquePrefix(id, table)))
		}
	}
	return spans, nil
}

func (w *scrubber) cleanCatalog(context.Context) error { return w.node.Catalog.Compact() }
