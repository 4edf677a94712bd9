package rowcache

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
)

func rowKey(id int) []byte {
	return keycodec.AppendRowKey(nil, 0, 1, "ann", []datum.Datum{datum.Int(int64(id))})
}

func version(seq uint64, bytes int) []byte {
	return keycodec.AppendVersion(nil, &keycodec.Version{Seq: seq, Row: make([]byte, bytes)})
}

// TestEveryInterleavingReadsItsSnapshot runs the steps of a writer and of several readers in random order. A reader takes
// its stamp, then its snapshot, and reads from it much later.
func TestEveryInterleavingReadsItsSnapshot(t *testing.T) {
	const rows = 4
	type reader struct {
		stamp    Stamp
		snapshot *[rows][]byte
	}
	random, cache, writes := rand.New(rand.NewPCG(1, 2)), New(2<<20), NewWrites()
	var state, next [rows][]byte
	var readers [5]reader
	phase, hits := 0, 0
	for step := range uint64(200_000) {
		r, id := &readers[random.IntN(len(readers))], random.IntN(rows)
		switch writer := random.IntN(6) == 0; {
		case writer && phase == 0:
			next = change(t, writes, state, id, version(step+1, 0), random.IntN(8))
			phase++
		case writer && phase == 1:
			state = next
			phase++
		case writer:
			writes.End()
			phase = 0
		case r.stamp == Stamp{} || random.IntN(10) == 0:
			*r = reader{stamp: writes.Stamp()}
		case r.snapshot == nil:
			r.snapshot = new(state)
		default:
			got, ok := cache.Get(nil, rowKey(id), r.stamp, 0)
			if !ok {
				cache.Put(rowKey(id), r.snapshot[id], r.stamp)
			} else if hits++; !bytes.Equal(got, r.snapshot[id]) {
				t.Fatalf("step %d: row %d is %x, but its snapshot has %x", step, id, got, r.snapshot[id])
			}
		}
	}
	if hits < 10_000 {
		t.Errorf("only %d reads were answered by the cache", hits)
	}
}

// change notes a batch that writes or removes rows, and returns the state after it.
func change(t *testing.T, writes *Writes, state [4][]byte, id int, value []byte, kind int) [4][]byte {
	var b pebble.Batch
	var err error
	switch kind {
	case 0:
		state[id], err = nil, b.Delete(rowKey(id), nil)
	case 1:
		state, err = [4][]byte{}, b.DeleteRange([]byte{0}, []byte{0xFF}, nil)
	default:
		state[id], err = value, b.Set(rowKey(id), value, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	writes.Note(&b)
	return state
}

func TestOnlyAKnownVersionOutlivesWritesAndReopening(t *testing.T) {
	cache, writes := New(2<<20), NewWrites()
	cache.Put(rowKey(1), version(7, 3), writes.Stamp())
	writes.NoteAll()
	writes.End()
	for _, at := range []Stamp{writes.Stamp(), NewWrites().Stamp()} {
		for seq, want := range map[uint64]bool{0: false, 7: true, 8: false} {
			if _, ok := cache.Get(nil, rowKey(1), at, seq); ok != want {
				t.Errorf("a read of position %d found the row: %v", seq, ok)
			}
		}
	}
}

func TestTheCacheKeepsTheNewestRowsWithinItsSize(t *testing.T) {
	const limit, rows = 4 << 20, 60_000
	cache, at := New(limit), NewWrites().Stamp()
	value := func(id int) []byte { return fmt.Append(version(1, id%300), id) }
	for id := range rows {
		cache.Put(rowKey(id), value(id), at)
	}
	var old, recent int
	for id := range rows {
		got, ok := cache.Get(nil, rowKey(id), at, 0)
		switch {
		case ok && !bytes.Equal(got, value(id)):
			t.Fatalf("row %d is %x", id, got)
		case ok && id < 1000:
			old++
		case ok && id >= rows-1000:
			recent++
		}
	}
	if old > 0 || recent < 990 || cache.Bytes() > limit {
		t.Errorf("%d of the first and %d of the last 1000 rows are kept, in %d bytes", old, recent, cache.Bytes())
	}
	if cache.Clear(); cache.Bytes() != 0 {
		t.Error("the cache is not empty after Clear")
	}
}
