package shard

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/manifest"
)

// coldRows finds rows in segments for one decision. A row may move to a segment at any time, so the list of segments must be at least as
// new as the look into the hot store that did not find the row: a list is kept only as long as no segment changes.
type coldRows struct {
	ctx     context.Context
	shard   uint32
	db      manifest.Reader
	readers *cold.Readers
	changes *segmentChanges
	lists   map[keyPartition]segmentList
}

// segmentList is a partition's segments as of a state of segmentChanges.
type segmentList struct {
	at      uint64
	entries []manifest.Entry
}

// segmentChanges counts how often segments began and ended to change: it is odd while a batch that changes some is committed.
type segmentChanges struct{ n atomic.Uint64 }

// counts are where shards begin to count, so that a replica that went and came back is not taken for the former one.
var counts atomic.Uint64

func (c *segmentChanges) start() { c.n.Store(counts.Add(1 << 32)) }

func (c *segmentChanges) begin() { c.n.Add(1) }
func (c *segmentChanges) end()   { c.n.Add(1) }

// SegmentChanges counts how often segments, or the whole shard, began and ended to be replaced. What was read of them is good for as long as it stays the same.
func (s *Shard) SegmentChanges() uint64 { return s.segmentChanges.n.Load() }

// segments are those of a partition, as new as the call.
func (c *coldRows) segments(p keyPartition) ([]manifest.Entry, error) {
	now := c.changes.n.Load()
	settled := now%2 == 0
	if list, ok := c.lists[p]; ok && settled && list.at == now {
		return list.entries, nil
	}
	entries, err := c.list(p, now)
	if err != nil || !settled {
		return entries, err
	}
	if c.lists == nil {
		c.lists = map[keyPartition]segmentList{}
	}
	c.lists[p] = segmentList{at: now, entries: entries}
	return entries, nil
}

// list returns the segments of a partition as of a count of changes, or newer. Every INSERT asks, so short lists are
// cached across decisions, in the cache that scans use.
func (c *coldRows) list(p keyPartition, changes uint64) ([]manifest.Entry, error) {
	if c.readers == nil {
		return manifest.Read(c.db, c.shard, p.table, p.user)
	}
	of := manifest.Partition{Shard: c.shard, Table: p.table, User: p.user}
	if entries, known := c.readers.Lists.List(of, changes); known {
		return entries, nil
	}
	entries, err := manifest.Read(c.db, c.shard, p.table, p.user)
	if err == nil && c.changes.n.Load() == changes { // scans take a cached list as exact for its count
		c.readers.Lists.KeepList(of, changes, entries)
	}
	return entries, err
}

// current returns a row that is not in the hot store.
func (c *coldRows) current(it *item, owner string) (*current, error) {
	entries, err := c.segments(keyPartition{it.table.ID, owner})
	if err != nil || len(entries) == 0 {
		return &current{}, err
	}
	encoded := it.key[len(keycodec.PartitionPrefix(nil, c.shard, it.table.ID, owner)):]
	key := make([]datum.Datum, 0, len(it.table.Key()))
	for rest := encoded; len(rest) > 0; {
		var d datum.Datum
		if d, rest, err = keycodec.DecodeDatum(rest); err != nil {
			return nil, err
		}
		key = append(key, d)
	}
	if len(key) != len(it.table.Key()) {
		return nil, dberr.New(dberr.Corrupt, "a key of %s has %d values", it.table.QualifiedName(), len(key))
	}
	v, ok, err := c.readers.Find(c.ctx, c.shard, it.table, entries, key, encoded)
	if err != nil || !ok {
		return &current{}, err
	}
	schema := v.SchemaVersion // the table's: rows of segments are encoded anew
	for _, e := range entries {
		schema = max(schema, e.GetSchemaVersion())
	}
	return &current{live: !v.Deleted, seq: v.Seq, schema: schema, row: v.Row}, nil
}

// Row is the newest version of a row; the zero Row is none.
type Row struct {
	Live bool
	Seq  uint64
	Row  []byte
}

// Rows finds rows as they are now, which a write that follows can expect. For one goroutine.
type Rows struct{ d decider }

// NewRows returns one for a few decisions: it keeps the lists of segments that it has read.
func (s *Shard) NewRows(ctx context.Context) *Rows {
	return &Rows{decider{shard: s.id, db: s.DB, cold: s.coldRows(ctx)}}
}

// Find returns the row that has a primary key in a user's partition.
func (r *Rows) Find(t *catalog.Table, user string, key []byte) (*Row, error) {
	r.d.user = user
	cur, err := r.d.current(&item{table: t, key: append(keycodec.PartitionPrefix(nil, r.d.shard, t.ID, user), key...)})
	if err != nil {
		return nil, err
	}
	return &Row{Live: cur.live, Seq: cur.seq, Row: cur.row}, nil
}

func (s *Shard) coldRows(ctx context.Context) *coldRows {
	return &coldRows{ctx: ctx, shard: s.id, db: s.DB, readers: s.Cold, changes: &s.segmentChanges}
}

// segmentLocks are by table. They are kept for good: a table has a few bytes in each shard.
type segmentLocks struct{ byTable sync.Map }

// LockSegments lets one caller at a time change the segments of a table, or rely on them: two flushes would write the same rows twice. Call the result
// at the end.
func (s *Shard) LockSegments(ctx context.Context, table uint32) (release func(), err error) {
	l, ok := s.segmentLocks.byTable.Load(table)
	if !ok {
		l, _ = s.segmentLocks.byTable.LoadOrStore(table, semaphore.NewWeighted(1))
	}
	lock := l.(*semaphore.Weighted)
	if err := lock.Acquire(ctx, 1); err != nil {
		return nil, dberr.New(dberr.CodeOf(dberr.FromStatus(err)), "wait for another flush of the table: %w", err)
	}
	return func() { lock.Release(1) }, nil
}
