package cursor

import (
	"encoding/binary"
	"slices"

	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowcache"
)

// This file reads the beginning of a span of an index from the row cache, and records it for the cache.
//
// A record has three parts, each after its length: the entry's key without the partition's prefix, the entry's value,
// and the row's version. The version is empty if the scan that recorded the entry did not fetch the row.

const (
	// recordedSpansMax is how many spans an execution may add to the cache, so that no long one displaces it.
	recordedSpansMax = 128
	// smallSpanBytes is the size up to which a span is kept when it is first read. Its copy costs less than its seek.
	smallSpanBytes = 512
)

// replay is the state of the current span.
type replay struct {
	key rowcache.SpanKey
	// cached is nil if the cache has nothing more of the span. left are its records that have not been read.
	cached *rowcache.Span
	left   []byte
	// count is the number of entries that came from the cache.
	count int
	// records are those of a span that is being recorded, which may have bytesMax. That is zero if none is. The last
	// record lacks the version if open is set.
	records  []byte
	bytesMax int
	open     bool
	// recorded counts the spans of this execution.
	recorded int
}

// begin looks for a span in the cache.
func (r *replay) begin(c *Cursor, s span) {
	e, p := &c.entries, c.partition
	r.cached, r.left, r.count = nil, nil, 0
	if e.path.UniqueColumn || p.view.cache == nil { // such an entry stays the same when its row changes
		return
	}
	name := append(binary.AppendUvarint(r.key.Name[:0], uint64(len(s.start))), s.start...)
	name = append(binary.AppendUvarint(name, uint64(len(s.end))), s.end...)
	order := 0
	if e.reverse {
		order = 1 + e.path.Ties
	}
	name = binary.AppendUvarint(name, uint64(order))
	if c.access.method == byIndex && !c.access.covering {
		name = binary.AppendUvarint(name, uint64(p.Table.SchemaVersion))
		if len(p.segments.entries) > 0 { // rows of segments have only the scan's columns
			name = append(name, 0)
			for _, id := range c.columns {
				name = binary.AppendUvarint(name, uint64(id))
			}
		}
	}
	r.key = rowcache.SpanKey{Name: name, Group: keycodec.IndexGroupOf(s.start, s.end, &e.decoder)}
	cached, worthKeeping := p.view.cache.GetSpan(r.key, p.view.shards[p.shard].stamp)
	if cached != nil {
		r.cached, r.left = cached, cached.Records
	} else if worthKeeping {
		r.record(nil, rowcache.SpanBytesMax)
	} else {
		r.record(nil, smallSpanBytes)
	}
}

// record starts a recording with the records that the cache already has.
func (r *replay) record(records []byte, bytesMax int) {
	if r.recorded++; r.recorded <= recordedSpansMax {
		r.records, r.bytesMax, r.open = append(r.records[:0], records...), bytesMax, false
	}
}

// next moves the entries to the next cached record.
func (r *replay) next(e *entries) {
	e.values, r.left = cutPart(r.left)
	e.value, r.left = cutPart(r.left)
	e.version, r.left = cutPart(r.left)
	r.count++
}

func cutPart(records []byte) (part, rest []byte) {
	end := 2 + int(binary.LittleEndian.Uint16(records))
	return records[2:end], records[end:]
}

func appendPart(records, part []byte) []byte {
	return append(binary.LittleEndian.AppendUint16(records, uint16(len(part))), part...)
}

// addEntry records the current entry, if the span is being recorded.
func (r *replay) addEntry(c *Cursor) {
	if e := &c.entries; r.fits(c, len(e.values)+len(e.value)) {
		r.closeRecord()
		r.records, r.open = appendPart(appendPart(r.records, e.values), e.value), true
	}
}

// addVersion records the row of the current entry.
func (r *replay) addVersion(c *Cursor, v *keycodec.Version) {
	if !r.fits(c, len(v.Row)) {
		return
	}
	at := len(r.records)
	records := keycodec.AppendVersion(append(r.records, 0, 0), v)
	binary.LittleEndian.PutUint16(records[at:], uint16(len(records)-at-2))
	r.records, r.open = records, false
}

// fits reports whether a recording has room for so many more bytes. Otherwise the recording ends.
func (r *replay) fits(c *Cursor, bytes int) bool {
	const headersMax = 32
	switch {
	case len(r.records)+bytes+headersMax <= r.bytesMax:
		return true
	case r.bytesMax == rowcache.SpanBytesMax:
		r.keep(c, &rowcache.Span{Full: true})
	}
	r.bytesMax = 0
	return false
}

func (r *replay) closeRecord() {
	if r.open {
		r.records, r.open = appendPart(r.records, nil), false
	}
}

// end leaves the span. complete says that it has no further entry.
func (r *replay) end(c *Cursor, complete bool) {
	if r.cached, r.left = nil, nil; r.bytesMax > 0 {
		r.keep(c, &rowcache.Span{Complete: complete})
	}
}

// keep gives the recording to the cache.
func (r *replay) keep(c *Cursor, span *rowcache.Span) {
	r.closeRecord()
	span.Records, r.bytesMax = slices.Clone(r.records), 0
	if cap(r.records) > 2*smallSpanBytes { // an idle cursor keeps little memory
		r.records = nil
	}
	p := c.partition
	p.view.cache.PutSpan(r.key, span, p.view.shards[p.shard].stamp)
}
