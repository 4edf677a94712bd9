package entry

import (
	"context"
	"runtime"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowcache"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/storeread"
)

// State is the shard that entries are applied to: its store, and what applying keeps in memory of it. Only the goroutine that applies uses it.
type State struct {
	shard uint32
	db    *pebble.DB
	// dropped are tables that were purged; schemas the earliest schema version with which rows of a table are taken.
	dropped map[uint32]bool
	schemas map[uint32]uint32
	// buckets of remembered requests, ascending.
	buckets []uint32
	covered coveredRun
}

// Load reads the state of a shard.
func Load(db *pebble.DB, shard uint32) (*State, error) {
	s := &State{shard: shard, db: db, dropped: map[uint32]bool{}, schemas: map[uint32]uint32{}}
	err := storeread.Each(context.Background(), db, keycodec.PrefixSpan(keycodec.DroppedPrefix(shard)), func(k, _ []byte) error {
		table, err := keycodec.DecodeDroppedKey(k)
		s.dropped[table] = true
		return err
	})
	if err != nil {
		return nil, err
	}
	err = storeread.Each(context.Background(), db, keycodec.PrefixSpan(keycodec.SchemaPrefix(shard)), func(k, v []byte) error {
		table, version, err := keycodec.DecodeSchema(k, v)
		s.schemas[table] = version
		return err
	})
	if err != nil {
		return nil, err
	}
	s.buckets, err = loadBuckets(db, shard)
	return s, err
}

// checkTable refuses entries of a table that was dropped: none of its rows may come back.
func (s *State) checkTable(table uint32) error {
	if s.dropped[table] {
		return dberr.New(dberr.TableNotFound, "table %d was dropped", table)
	}
	return nil
}

// Buckets are the buckets of remembered requests, ascending. Do not change them.
func (s *State) Buckets() []uint32 { return s.buckets }

// Batch collects what entries change. None of it can be read before Commit.
type Batch struct {
	state *State
	batch *pebble.Batch
	// steps are committed before batch, one after the other, if it may have some; see step.
	steps   []*pebble.Batch
	mayStep bool
	// Applied is what the shard has applied when the batch is committed. Entries counts those of the batch, refused ones too.
	Applied keycodec.Applied
	Entries int

	// The following is what the shard has to tell then. Changes are those of rows, in order.
	Changes []Change
	// Purged are tables, Erased users that are gone.
	Purged []uint32
	Erased []string
	// Reshapes says that lists of segments change, Segments how those of partitions did.
	Reshapes bool
	Segments []SegmentsChanged
	// Ranged counts rows that range deletions remove from the hot store because segments have them.
	Ranged int
	// Imported says that there are new rows besides Changes.
	Imported bool
	// Topics have new messages, or groups of theirs have done some.
	Topics []uint32
	// Published counts the messages.
	Published int
	// Requests are remembered from now on.
	Requests []Request
	// Verify is the entry behind which the state is to be summed up: commit the batch then.
	Verify *Verify

	// lists have the events of Changes.
	lists        [][]storagev1.Change
	scratch, key []byte
}

// Change is a change of a row.
type Change struct {
	Table uint32
	User  string
	Key   []byte // the row's
	Event *storagev1.Change
}

// spareBytes is how much memory a batch leaves to the next one: an import applies several MB in each.
const spareBytes = 4 << 20

// NewBatch begins behind what is applied.
func (s *State) NewBatch(applied keycodec.Applied) *Batch {
	return &Batch{state: s, batch: s.db.NewBatch(pebble.WithMaxRetainedSizeBytes(spareBytes)), Applied: applied}
}

// Apply adds an entry that Raft logged in a term. An error is the entry's outcome, the same on every replica, unless its code is Corrupt: then
// this replica cannot go on.
func (b *Batch) Apply(h Header, e Entry, term uint64) error {
	b.Entries++
	if h.Term != term {
		return dberr.New(dberr.Unavailable, "shard %d changed leaders while the write was being prepared: nothing was written", b.state.shard)
	}
	return e.apply(b, h.FirstSeq)
}

// stepBytes is the size of a step: about a hundred rows, which the hot store takes in within some hundred microseconds.
const stepBytes = 32 << 10

// step ends a step of a large write. The hot store makes batches visible in their order, so those of all other shards wait while it takes in a large one. Steps
// have rows alone, their changes and entries of indexes: when a crash leaves some of them, a start applies the entry again to a state that decides the same.
func (b *Batch) step() {
	if b.mayStep && b.batch.Len() >= stepBytes {
		b.steps = append(b.steps, b.batch)
		b.batch = b.state.db.NewBatchWithSize(stepBytes + stepBytes/8)
	}
}

// InSteps says that Commit makes parts of the batch visible before the whole. Nothing may be added to it, and readers have to be kept from the store meanwhile.
func (b *Batch) InSteps() bool { return len(b.steps) > 0 }

// Note tells the row cache which rows Commit is about to change. A large write invalidates all of them, which costs less.
func (b *Batch) Note(w *rowcache.Writes) {
	if b.InSteps() {
		w.NoteAll()
	} else {
		w.Note(b.batch)
	}
}

// Bytes is the size of the batch.
func (b *Batch) Bytes() int {
	n := b.batch.Len()
	for _, s := range b.steps {
		n += s.Len()
	}
	return n
}

// Commit makes the batch visible, with what the shard has applied. The hot store has no log of its own: the entries are in Raft's.
func (b *Batch) Commit() error {
	for _, s := range b.steps {
		if err := s.Commit(pebble.NoSync); err != nil {
			return err
		}
		runtime.Gosched() // those that have waited for the step go on first
	}
	b.scratch = keycodec.AppendApplied(b.scratch[:0], b.Applied)
	if err := b.batch.Set(keycodec.AppliedKey(b.state.shard), b.scratch, nil); err != nil {
		return err
	}
	return b.batch.Commit(pebble.NoSync)
}

// Close releases memory.
func (b *Batch) Close() {
	for _, s := range append(b.steps, b.batch) {
		_ = s.Close() // what is not committed is given up
	}
}

func (b *Batch) set(key, value []byte) error {
	if err := b.batch.Set(key, value, nil); err != nil {
		return applyFailed(err)
	}
	return nil
}

func (b *Batch) delete(key []byte) error {
	if err := b.batch.Delete(key, nil); err != nil {
		return applyFailed(err)
	}
	return nil
}

func (b *Batch) deleteSpan(span keycodec.Span) error {
	if err := b.batch.DeleteRange(span.Start, span.End, nil); err != nil {
		return applyFailed(err)
	}
	return nil
}

// reach makes seq a position that the shard has come to.
func (b *Batch) reach(seq uint64) { b.Applied.Seq = max(b.Applied.Seq, seq) }

// applyFailed is an error that no replica may pass over.
func applyFailed(err error) error { return dberr.New(dberr.Corrupt, "apply: %w", err) }
