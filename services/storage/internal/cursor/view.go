package cursor

// A statement arrives with the partitions that it reads. This file waits until their shards are as consistent as it
// asks, opens one snapshot of the hot store, and finds the segments that each partition has in that snapshot.

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/changelog"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowcache"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/storeread"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/stream"
)

// Shards is what reading needs from the node.
type Shards interface {
	// Reader waits until the local state of the shard is as consistent as wanted, and returns the store to read from.
	// maxAge is for CONSISTENCY_STALE.
	Reader(ctx context.Context, shard uint32, want storagev1.Consistency, maxAge time.Duration) (pebble.Reader, error)
	// SegmentChanges counts how often a change of a shard's segments, of its tables' schema versions or of the whole
	// shard began and ended. It is odd during such a change.
	SegmentChanges(shard uint32) uint64
	// Streams returns the shard's STREAM tables, or NotLeader if this node does not lead it.
	Streams(ctx context.Context, shard uint32) (*stream.Store, error)
}

// Options say how a statement reads.
type Options struct {
	Env          predicate.Env
	Consistency  storagev1.Consistency
	MaxStaleness time.Duration
	// ColdWithin, if not zero, makes cursors fail with ErrLarge when they wait longer for segments.
	ColdWithin time.Duration
	// UnboundedRowsMax, if not zero, makes a cursor fail with ErrLarge when it reads more rows without any bounds.
	UnboundedRowsMax int
}

// ErrLarge ends a read that has passed a limit of its Options.
var ErrLarge = dberr.New(dberr.LimitExceeded, "the statement reads too much for a single response")

// View is one snapshot of some partitions. It can be opened again after Close, and keeps its cursors and their memory.
// It is for one goroutine.
type View struct {
	// Partitions have one element for each table reference. Set their Targets before Open.
	Partitions []Partition

	node    Shards
	cold    *cold.Readers
	cache   *rowcache.Cache
	options Options
	ctx     context.Context
	// coldCtx is ctx with the limit ColdWithin. It is made when a segment is first read.
	coldCtx *waitLimit

	// shards are those of the stored partitions, ascending. readers and roots have one element for each.
	shards  []shardState
	readers []pebble.Reader
	roots   []*pebble.Iterator
	// lent are the iterators that cursors use.
	lent []*pebble.Iterator
	// end is scratch memory for an upper bound.
	end []byte
}

// shardState is what the view knows of a shard.
type shardState struct {
	id uint32
	// changes is the result of SegmentChanges. settled says that it was even and the same before and after the snapshot
	// was taken, so that everything read at this count is also true of the snapshot.
	changes uint64
	settled bool
	stamp   rowcache.Stamp
	// position is zero until it was read.
	position uint64
}

// NewView makes a closed view of so many partitions. cache may be nil.
func NewView(node Shards, readers *cold.Readers, cache *rowcache.Cache, partitions int) *View {
	v := &View{node: node, cold: readers, cache: cache, Partitions: make([]Partition, partitions)}
	for i := range v.Partitions {
		v.Partitions[i].view = v
	}
	return v
}

// Open takes the snapshot. The caller must call Close, also after an error.
func (v *View) Open(ctx context.Context, options Options) error {
	options.Env.Context = ctx
	v.ctx, v.options, v.shards = ctx, options, v.shards[:0]
	for i := range v.Partitions {
		if p := &v.Partitions[i]; p.Table.Kind != catalog.StreamTable {
			if at, found := v.findShard(p.Shard); !found {
				v.shards = slices.Insert(v.shards, at, shardState{id: p.Shard})
			}
		}
	}
	for i := range v.shards {
		s := &v.shards[i]
		reader, err := v.node.Reader(ctx, s.id, options.Consistency, options.MaxStaleness)
		if err != nil {
			return v.refused(s.id, err)
		}
		s.changes, s.stamp = v.node.SegmentChanges(s.id), storeread.StampOf(reader)
		v.readers, v.roots = append(v.readers, reader), append(v.roots, nil)
	}
	if err := storeread.OpenTogether(ctx, v.readers, v.roots); err != nil {
		return err
	}
	for i := range v.shards {
		s := &v.shards[i]
		s.settled = s.changes%2 == 0 && s.changes == v.node.SegmentChanges(s.id)
	}
	for i := range v.Partitions {
		if err := v.Partitions[i].open(); err != nil {
			return err
		}
	}
	return nil
}

func (v *View) findShard(id uint32) (at int, found bool) {
	for at < len(v.shards) && v.shards[at].id < id {
		at++
	}
	return at, at < len(v.shards) && v.shards[at].id == id
}

// refused explains why a shard cannot be read. Requests are routed by the first partition's shard, so the router must
// not take another shard's refusal for a change of leader.
func (v *View) refused(shard uint32, err error) error {
	if shard != v.Partitions[0].Shard && (dberr.Is(err, dberr.NotLeader) || dberr.Is(err, dberr.Unavailable)) {
		return dberr.New(dberr.Unsupported, "this node cannot read shard %d together with shard %d: %v", shard, v.Partitions[0].Shard, err)
	}
	return err
}

// position returns the highest _seq that a shard has applied. It fails if the snapshot has only a part of the shard.
func (v *View) position(shard int) (uint64, error) {
	s := &v.shards[shard]
	if s.position != 0 {
		return s.position, nil
	}
	value, found, err := v.get(shard, keycodec.AppliedKey(s.id))
	var applied keycodec.Applied
	switch {
	case err != nil:
	case found:
		applied, err = keycodec.DecodeApplied(value)
	default: // a leader's snapshot brings the rows first and the position last
		if _, found, err = v.get(shard, keycodec.RestoringKey(s.id)); found {
			err = dberr.New(dberr.Unavailable, "shard %d is being replaced by its leader's snapshot here", s.id)
		}
	}
	if err != nil {
		return 0, v.refused(s.id, err)
	}
	s.position = max(applied.Seq, changelog.Beginning)
	return s.position, nil
}

// schemaVersion returns the earliest version of a table that a shard accepts writes for.
func (v *View) schemaVersion(shard int, table uint32) (uint32, error) {
	value, found, err := v.get(shard, keycodec.SchemaKey(v.shards[shard].id, table))
	if err != nil || !found {
		return 0, err
	}
	if len(value) != 4 {
		return 0, dberr.New(dberr.Corrupt, "the schema version of table %d has %d bytes instead of 4", table, len(value))
	}
	return binary.BigEndian.Uint32(value), nil
}

// get reads a key. It moves the shard's root iterator, so it must not be called once cursors have started.
func (v *View) get(shard int, key []byte) (value []byte, found bool, err error) {
	it := v.roots[shard]
	it.SetBounds(nil, nil)
	if !it.SeekPrefixGE(key) || !bytes.Equal(it.Key(), key) {
		return nil, false, failed(it.Error())
	}
	value, err = it.ValueAndErr()
	return value, err == nil, failed(err)
}

// iterator lends an iterator over a shard's snapshot until Close. Its bounds are undefined.
func (v *View) iterator(shard int) (it *pebble.Iterator, err error) {
	if it = v.roots[shard]; slices.Contains(v.lent, it) {
		if it, err = it.CloneWithContext(v.ctx, pebble.CloneOptions{}); err != nil {
			return nil, failed(err)
		}
	}
	v.lent = append(v.lent, it)
	return it, nil
}

// bound limits an iterator to the keys with a prefix.
func (v *View) bound(it *pebble.Iterator, prefix []byte) {
	v.end = increment(append(v.end[:0], prefix...))
	it.SetBounds(prefix, v.end)
}

// coldContext is the context for reading segments.
func (v *View) coldContext() context.Context {
	if v.options.ColdWithin == 0 {
		return v.ctx
	}
	if v.coldCtx == nil {
		v.coldCtx = &waitLimit{Context: v.ctx, within: v.options.ColdWithin}
	}
	return v.coldCtx
}

// explain replaces an error that ColdWithin has caused.
func (v *View) explain(err error) error {
	if v.coldCtx != nil && v.coldCtx.expired() {
		return ErrLarge
	}
	return err
}

// Close releases the snapshot. The cursors must have been closed.
func (v *View) Close() (err error) {
	for _, it := range v.roots {
		if it != nil && !slices.Contains(v.lent, it) {
			v.lent = append(v.lent, it)
		}
	}
	for _, it := range v.lent {
		err = errors.Join(err, it.Close())
	}
	if v.coldCtx != nil {
		v.coldCtx.stop()
	}
	for i := range v.Partitions {
		v.Partitions[i].streamed = nil
	}
	v.readers, v.roots, v.lent = emptied(v.readers), emptied(v.roots), emptied(v.lent)
	v.ctx, v.coldCtx = nil, nil
	return failed(err)
}

// emptied keeps the memory of a slice, but not what its elements point to.
func emptied[T any](s []T) []T {
	clear(s)
	return s[:0]
}

// failed gives an error of the hot store its code.
func failed(err error) error {
	if err == nil || dberr.CodeOf(err) != dberr.Internal {
		return err
	}
	return dberr.New(dberr.Internal, "read the hot store: %w", err)
}
