package raftgroup

import (
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftlog"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/transport"
)

const (
	// cacheEntriesMax is how many of the newest entries a group keeps in memory, so that replication need not read
	// the store; raft sends as many at once at most as fit ApplyQueueMax.
	cacheEntriesMax = 512
	// cacheBytesMax bounds them, for each of a node's groups, and cacheEntryBytesMax one of them: reading a large
	// entry costs little beside sending it.
	cacheBytesMax      = 4 << 20
	cacheEntryBytesMax = 64 << 10
)

// logCache keeps the newest entries of a log in memory and counts what is stored. It is safe for concurrent use.
//
// Commands are durable some time after StoreLogs returns: a leader's go to the followers while its own disk still writes them, and a follower takes in more meanwhile.
// Raft's library takes what StoreLogs returns for as durable. Nothing builds on that before it is so:
//
//   - a command is applied, and its writer answered, once it is durable here (fsm.ApplyBatch);
//   - a follower's answer leaves once its log is durable (transport.replicated);
//   - followers hear no more of what is committed than the leader has (transport.bound);
//   - a vote, the own one too, is stored with a sync of the log that all groups share (raftlog), which has the entries that it was given for.
//
// Raft's own entries, which take effect without being applied, are durable when StoreLogs returns.
type logCache struct {
	*raftlog.Store
	stall *stall
	// full gets a token when the bytes stored since the last snapshot pass limit.
	full  chan struct{}
	limit int64
	// alone is set when this node begins to lead as the only voter, until Raft logs an entry of its own.
	alone atomic.Bool

	mu sync.RWMutex
	// stored is since the last snapshot. Both numbers change together: their quotient says how many entries a snapshot leaves.
	stored logSize
	ring   [cacheEntriesMax]*raft.Log // an entry is at its index modulo the size
	held   int                        // bytes
	// What is held lies from low to before next. An entry that does not follow the last one empties the ring.
	low, next uint64
}

func newLogCache(store *raftlog.Store, limit int64) *logCache {
	return &logCache{Store: store, limit: limit, stall: newStall(store), full: make(chan struct{}, 1)}
}

// GetLog reads one entry.
func (c *logCache) GetLog(index uint64, l *raft.Log) error {
	c.mu.RLock()
	held := c.ring[index%cacheEntriesMax]
	c.mu.RUnlock()
	if held != nil && held.Index == index {
		*l = *held
		return nil
	}
	return c.Store.GetLog(index, l)
}

// StoreLog stores one entry.
func (c *logCache) StoreLog(l *raft.Log) error { return c.StoreLogs([]*raft.Log{l}) }

// StoreLogs stores entries, and keeps them once they can be read.
func (c *logCache) StoreLogs(logs []*raft.Log) error {
	store := c.Append
	if slices.ContainsFunc(logs, func(l *raft.Log) bool { return l.Type != raft.LogCommand }) {
		store = c.Store.StoreLogs
		c.alone.Store(false) // the members may change
	}
	c.stall.watch()
	idle := c.alone.Load() && c.Durable() == math.MaxUint64
	if err := store(logs); err != nil {
		return err
	}
	c.mu.Lock()
	for _, l := range logs {
		c.stored = c.stored.plus(logSize{1, int64(transport.EntryBytes(l))})
		c.put(l)
	}
	full := c.stored.bytes >= c.limit
	c.mu.Unlock()
	if full {
		select {
		case c.full <- struct{}{}:
		default:
		}
	}
	if idle {
		// The log's writer was just made ready on this processor. With no follower to send to, its sync is the longest
		// step of a write, so it starts first, and Raft's remaining work overlaps with it.
		runtime.Gosched()
	}
	return nil
}

// since is what was stored since the last snapshot.
func (c *logCache) since() logSize {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.stored
}

// count adds to what was stored since the last snapshot.
func (c *logCache) count(s logSize) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stored = c.stored.plus(s)
}

// put takes an entry in, in place of the one cacheEntriesMax before it, and of the oldest as bytes go. mu is held.
func (c *logCache) put(l *raft.Log) {
	if l.Index != c.next { // the end of the log was cut, or a snapshot took the place of its beginning
		clear(c.ring[:])
		c.held, c.low = 0, l.Index
	}
	c.next = l.Index + 1
	c.drop(l.Index)
	if transport.EntryBytes(l) > cacheEntryBytesMax {
		return
	}
	c.ring[l.Index%cacheEntriesMax] = l
	c.held += transport.EntryBytes(l)
	for ; c.held > cacheBytesMax; c.low++ {
		if old := c.ring[c.low%cacheEntriesMax]; old != nil && old.Index == c.low {
			c.drop(c.low)
		}
	}
}

// drop empties the place of an index. mu is held.
func (c *logCache) drop(index uint64) {
	if old := c.ring[index%cacheEntriesMax]; old != nil {
		c.held -= transport.EntryBytes(old)
		c.ring[index%cacheEntriesMax] = nil
	}
}

// DeleteRange removes entries, both ends included.
func (c *logCache) DeleteRange(lo, hi uint64) error {
	c.mu.Lock()
	for _, l := range c.ring {
		if l != nil && l.Index >= lo && l.Index <= hi {
			c.drop(l.Index)
		}
	}
	c.mu.Unlock()
	return c.Store.DeleteRange(lo, hi)
}

// logSize is a number of entries and their bytes.
type logSize struct{ entries, bytes int64 }

func (s logSize) plus(t logSize) logSize { return logSize{s.entries + t.entries, s.bytes + t.bytes} }

// newest is about how much the newest n of them are.
func (s logSize) newest(n int64) logSize {
	if n >= s.entries {
		return s
	}
	return logSize{n, s.bytes / s.entries * n}
}
