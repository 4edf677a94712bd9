package cold

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/manifest"
)

// Find returns the newest version of a key in a partition's segments. key are the values of t's key columns, encoded is what
// keycodec.AppendKeyValues makes of them.
func (r *Readers) Find(ctx context.Context, shard uint32, t *catalog.Table, entries []manifest.Entry, key []datum.Datum, encoded []byte) (v keycodec.Version, ok bool, err error) {
	candidates := make([]manifest.Entry, 0, len(entries))
	for _, e := range entries {
		if bytes.Compare(e.GetKeyMin(), encoded) <= 0 && bytes.Compare(encoded, e.GetKeyMax()) <= 0 {
			candidates = append(candidates, e)
		}
	}
	// A segment that merging made is newer than what it holds, so ids say nothing here.
	slices.SortFunc(candidates, func(a, b manifest.Entry) int { return cmp.Compare(b.GetSeqMax(), a.GetSeqMax()) })
	for _, e := range candidates {
		if ok && v.Seq >= e.GetSeqMax() {
			break
		}
		found, has, err := r.findIn(ctx, shard, t, e, key, encoded)
		if err != nil {
			return v, false, err
		}
		if has && (!ok || found.Seq > v.Seq) {
			v, ok = found, true
		}
	}
	return v, ok, nil
}

func (r *Readers) findIn(ctx context.Context, shard uint32, t *catalog.Table, e manifest.Entry, key []datum.Datum, encoded []byte) (v keycodec.Version, ok bool, err error) {
	from, err := r.source(ctx, shard, e.Segment, false)
	if err != nil {
		return v, false, err
	}
	defer from.close()
	group := from.GroupOf(encoded)
	if group < 0 {
		return v, false, nil
	}
	if may, err := from.mayHold(ctx, group, t, key); err != nil || !may {
		return v, false, err
	}
	rows, err := from.rows(ctx, group, t, nil)
	if err != nil {
		return v, false, err
	}
	i, ok, err := rows.Find(encoded, 0)
	if err != nil || !ok {
		return v, false, err
	}
	v, err = rows.Version(i)
	return v, err == nil, err
}

// Between says from which value to which one a column's values are in some rows; ok is false when that is not known.
type Between func(column uint32) (least, greatest datum.Datum, ok bool)

// BetweenIn is what is known of a whole segment without its file.
func BetweenIn(e manifest.Entry) Between {
	return func(column uint32) (least, greatest datum.Datum, ok bool) {
		if column == catalog.SeqColumnID {
			return datum.Int(int64(e.GetSeqMin())), datum.Int(int64(e.GetSeqMax())), true
		}
		at := slices.IndexFunc(e.GetColumns(), func(c *storagev1.SegmentColumn) bool { return c.GetColumnId() == column })
		if at < 0 || len(e.GetColumns()[at].GetMin()) == 0 || len(e.GetColumns()[at].GetMax()) == 0 {
			return least, greatest, false
		}
		least, _, low := keycodec.DecodeDatum(e.GetColumns()[at].GetMin())
		greatest, _, top := keycodec.DecodeDatum(e.GetColumns()[at].GetMax())
		return least, greatest, low == nil && top == nil
	}
}

// bare leaves out segments without wanted rows, and notes which of the others may pass over rows: those that have no newer versions of
// rows in other segments, which would come back to light.
func (m *Merge) bare(entries []manifest.Entry) []manifest.Entry {
	if m.rng.Without == nil && m.rng.Wanted == nil {
		return entries
	}
	m.bares = map[uint64]bool{}
	for _, e := range entries {
		m.bares[e.ID] = !slices.ContainsFunc(entries, func(o manifest.Entry) bool {
			return o.ID != e.ID && o.GetSeqMin() < e.GetSeqMax() && bytes.Compare(o.GetKeyMin(), e.GetKeyMax()) <= 0 && bytes.Compare(e.GetKeyMin(), o.GetKeyMax()) <= 0
		})
	}
	return slices.DeleteFunc(entries, func(e manifest.Entry) bool {
		return m.rng.Without != nil && m.bares[e.ID] && m.rng.Without(BetweenIn(e))
	})
}

// passOver goes on from a row group to the next one, in the direction of the range, that may have wanted rows.
func (c *cursor) passOver(ctx context.Context, group int) (int, error) {
	for c.bare && c.rng.Without != nil && group >= 0 && group < c.from.RowGroups() {
		reader, err := c.from.Reader(ctx)
		if err != nil {
			return group, err
		}
		if !c.rng.Without(func(column uint32) (least, greatest datum.Datum, ok bool) { return reader.Between(group, column) }) {
			break
		}
		c.from.readers.Reads.Skipped.Add(1)
		if group++; c.rng.Reverse {
			group -= 2
		}
	}
	return group, nil
}
