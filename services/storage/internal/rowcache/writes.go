// Package rowcache remembers recently read rows and spans of indexes, because a seek costs ten times as much as a copy.
//
// Writes numbers the commits of a shard, and notes each row that a commit changes before the change can be seen. A
// snapshot has a Stamp: the last commit that had ended before the snapshot was taken. The Cache keeps a value with the
// stamp of the snapshot that it was read from. Another snapshot may use the value if the row's note is at most the lower
// of the two stamps. Both snapshots then have every noted change, and neither can have another one, because that would
// have been noted first.
package rowcache

import (
	"hash/maphash"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
)

const (
	// noteCount is the number of notes in a shard. Rows share them by hash, so a value is lost after about as many
	// writes to other rows. A batch with more records invalidates everything at once.
	noteCount = 1 << 13
	// groupNoteCount is the same for the groups of index entries: see keycodec.IndexGroups.
	groupNoteCount = 1 << 12
	// commitBits of a number count commits. The bits above tell apart the times that shards were opened.
	commitBits = 44
)

var (
	seed     = maphash.MakeSeed()
	openings atomic.Uint64
)

// Writes tracks the commits of one shard. One goroutine commits at a time, and any number may read.
type Writes struct {
	// ended is the number of the last commit that has ended.
	ended atomic.Uint64
	// all is the last commit that may have changed any row, and notes has that for the rows of each hash.
	all   atomic.Uint64
	notes [noteCount]atomic.Uint64
	// groupNotes have that for the index entries of each hash of a group.
	groupNotes [groupNoteCount]atomic.Uint64
	decoder    keycodec.Decoder
}

// NewWrites starts tracking a shard that was just opened.
func NewWrites() *Writes {
	w := &Writes{}
	w.ended.Store(openings.Add(1) << commitBits)
	return w
}

// Note must be called for each batch of a commit before the first one is committed.
func (w *Writes) Note(b *pebble.Batch) {
	if b.Count() > noteCount {
		w.NoteAll()
		return
	}
	commit := w.ended.Load() + 1
	for records := b.Reader(); ; {
		switch kind, key, end, ok, err := records.Next(); {
		case err != nil || kind == pebble.InternalKeyKindRangeDelete && ok &&
			(keycodec.SpansRows(key, end) || keycodec.SpansIndexes(key, end)):
			w.NoteAll()
			return
		case !ok:
			return
		case keycodec.IsRowKey(key):
			w.notes[maphash.Bytes(seed, key)%noteCount].Store(commit)
		case keycodec.IsIndexKey(key):
			partition, firstValue := keycodec.IndexGroups(key, &w.decoder)
			if w.groupNote(partition).Store(commit); firstValue != nil {
				w.groupNote(firstValue).Store(commit)
			}
		}
	}
}

func (w *Writes) groupNote(group []byte) *atomic.Uint64 {
	return &w.groupNotes[maphash.Bytes(seed, group)%groupNoteCount]
}

// NoteAll is Note for a commit that may change any row.
func (w *Writes) NoteAll() { w.all.Store(w.ended.Load() + 1) }

// End must be called once new snapshots see the whole commit.
func (w *Writes) End() { w.ended.Add(1) }

// Stamp says which commits of a shard a snapshot has for certain. With the zero value nothing is cached.
type Stamp struct {
	writes *Writes
	ended  uint64
}

// Stamp must be called before the snapshot is taken. w may be nil.
func (w *Writes) Stamp() Stamp {
	if w == nil {
		return Stamp{}
	}
	return Stamp{writes: w, ended: w.ended.Load()}
}

// agrees reports whether the snapshot has the same value as one with another stamp, given the value's note.
func (s Stamp) agrees(other, note uint64) bool {
	return s.ended>>commitBits == other>>commitBits && max(s.writes.all.Load(), note) <= min(s.ended, other)
}
