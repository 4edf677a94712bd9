package cold

import (
	"bytes"
	"context"
	"math"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/manifest"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/segment"
)

// Fetcher finds versions of rows whose keys and positions are known, as entries of an index tell them. It is quickest when the keys come in
// order: each row group is looked up once then.
type Fetcher struct {
	Readers *Readers
	Shard   uint32
	Table   *catalog.Table
	// Entries are the partition's segments.
	Entries []manifest.Entry
	// Columns are the ids of those that are read (see Columns).
	Columns []uint32

	// from is the segment of the version before, and rows are those of its row group number group.
	from  *source
	entry manifest.Entry
	group int
	rows  *segment.Rows
	// last is the row of that group that was found last.
	last int
	// memory has the row that was returned last, which is valid until the next call.
	memory []byte
}

// Fetch returns the version that a key has at a position; found is false when no segment has it.
func (f *Fetcher) Fetch(ctx context.Context, key []byte, seq uint64) (v keycodec.Version, found bool, err error) {
	if f.rows != nil && mayHave(f.entry, key, seq) && f.from.GroupOf(key) == f.group {
		if v, found, err = f.version(key, seq, seq); found || err != nil {
			return v, found, err
		}
	}
	for _, e := range f.Entries {
		if !mayHave(e, key, seq) {
			continue
		}
		if err := f.enter(ctx, e, key); err != nil {
			return v, false, err
		}
		if v, found, err = f.version(key, seq, seq); found || err != nil {
			return v, found, err
		}
	}
	return v, false, nil
}

// Newest returns the newest version of a key whose position is above after.
func (f *Fetcher) Newest(ctx context.Context, key []byte, after uint64) (v keycodec.Version, found bool, err error) {
	for i := len(f.Entries) - 1; i >= 0; i-- {
		e := f.Entries[i]
		if e.GetSeqMax() <= after || !mayHave(e, key, e.GetSeqMax()) {
			continue
		}
		if err := f.enter(ctx, e, key); err != nil {
			return v, false, err
		}
		if may, err := f.mayHold(ctx, key); err != nil {
			return v, false, err
		} else if !may {
			continue
		}
		newer, ok, err := f.version(key, after+1, math.MaxUint64)
		if err != nil {
			return v, false, err
		}
		if ok {
			v, found, after = newer, true, newer.Seq
		}
	}
	return v, found, nil
}

// mayHold asks the Bloom filters of the current row group for a key, unless the group's keys are in memory.
func (f *Fetcher) mayHold(ctx context.Context, key []byte) (bool, error) {
	if f.rows == nil || f.rows.KeysInMemory() {
		return f.rows != nil, nil
	}
	var values []datum.Datum
	for len(key) > 0 {
		d, rest, err := keycodec.DecodeDatum(key)
		if err != nil {
			return false, err
		}
		values, key = append(values, d), rest
	}
	reader, err := f.from.Reader(ctx)
	if err != nil {
		return false, err
	}
	return reader.MayHold(f.group, f.Table, values)
}

// mayHave reports whether a segment can have a version of a key at a position.
func mayHave(e manifest.Entry, key []byte, seq uint64) bool {
	return seq >= e.GetSeqMin() && seq <= e.GetSeqMax() && bytes.Compare(key, e.GetKeyMin()) >= 0 && bytes.Compare(key, e.GetKeyMax()) <= 0
}

// enter goes to the row group of a segment that has a key, if any has it.
func (f *Fetcher) enter(ctx context.Context, e manifest.Entry, key []byte) (err error) {
	if f.from == nil || f.entry.ID != e.ID {
		f.Close()
		if f.from, err = f.Readers.source(ctx, f.Shard, e.Segment, false); err != nil {
			f.from = nil
			return err
		}
		f.entry = e
	}
	group := f.from.GroupOf(key)
	if f.rows != nil && group == f.group {
		return nil
	}
	if f.group, f.rows = group, nil; group >= 0 {
		f.rows, err = f.from.rows(ctx, f.group, f.Table, f.Columns)
	}
	return err
}

// version returns the current row group's version of a key, if its position is from least to greatest.
func (f *Fetcher) version(key []byte, least, greatest uint64) (v keycodec.Version, ok bool, err error) {
	if f.rows == nil {
		return v, false, nil
	}
	i, ok, err := f.rows.Find(key, f.last)
	if err != nil || !ok {
		return v, false, err
	}
	f.last = i
	if at, _, err := f.rows.Seq(i); err != nil || at < least || at > greatest {
		return v, false, err
	}
	v, err = f.rows.VersionIn(f.memory[:0], i)
	f.memory = v.Row
	return v, err == nil, err
}

// Close lets go of the segment that was read last.
func (f *Fetcher) Close() {
	if f.from != nil {
		f.from.close()
		f.from, f.rows = nil, nil
	}
}
