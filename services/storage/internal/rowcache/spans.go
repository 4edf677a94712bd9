package rowcache

import (
	"hash/maphash"
	"sync"
)

// A row that an index names lies at a random place in memory, and reaching it costs more than decoding it. The cache
// therefore also keeps the beginnings of spans of an index, with each entry beside its row. Every change of a row
// rewrites its index entries, so the notes of the entries also cover the rows.

const (
	// SpanBytesMax bounds a span. That is a few hundred chat messages.
	SpanBytesMax = 64 << 10
	// spanOverhead estimates the memory of a span's header and of its element in the map.
	spanOverhead = 128
	// seenCount is how many recent misses a stripe remembers.
	seenCount = 256
)

// Span is the beginning of a span of an index, in a format of the caller's choice. It is immutable.
type Span struct {
	Records []byte
	// Complete says that the span has no further entry. Full says that the next one would have passed SpanBytesMax.
	Complete, Full bool
	ended          uint64
}

// SpanKey names a span and the way it is read.
type SpanKey struct {
	Name []byte
	// Group is the result of keycodec.IndexGroupOf.
	Group []byte
}

type spanStripe struct {
	mu    sync.Mutex
	spans map[string]*Span
	bytes int
	// seen has a hash of the name and the note of recent misses. It is nil before the first one.
	seen []uint32
}

// GetSpan returns a span as a snapshot has it. Without one, worthKeeping says whether the same span was missed recently
// and has not changed since. Large spans that are read once, or written as often as read, need then never be copied.
func (c *Cache) GetSpan(key SpanKey, at Stamp) (span *Span, worthKeeping bool) {
	if c == nil || at.writes == nil {
		return nil, false
	}
	hash, note := maphash.Bytes(seed, key.Name), at.writes.groupNote(key.Group)
	s := &c.spans[hash>>(64-stripeBits)]
	s.mu.Lock()
	defer s.mu.Unlock()
	if span = s.spans[string(key.Name)]; span != nil && at.agrees(span.ended, note.Load()) {
		return span, true
	}
	if s.seen == nil {
		s.seen = make([]uint32, seenCount)
	}
	seen, mark := &s.seen[hash%seenCount], uint32(hash>>16+note.Load())
	worthKeeping, *seen = *seen == mark, mark
	return nil, worthKeeping
}

// PutSpan remembers a span of a snapshot, and evicts others at random if there is no room.
func (c *Cache) PutSpan(key SpanKey, span *Span, at Stamp) {
	size := len(key.Name) + span.size()
	if at.writes == nil || size > c.spanBytesMax {
		return
	}
	span.ended = at.ended
	s := &c.spans[maphash.Bytes(seed, key.Name)>>(64-stripeBits)]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(string(key.Name))
	for name := range s.spans {
		if s.bytes+size <= c.spanBytesMax {
			break
		}
		s.remove(name)
	}
	if s.spans == nil {
		s.spans = map[string]*Span{}
	}
	s.spans[string(key.Name)], s.bytes = span, s.bytes+size
}

func (s *spanStripe) remove(name string) {
	if old := s.spans[name]; old != nil {
		s.bytes -= len(name) + old.size()
		delete(s.spans, name)
	}
}

func (s *Span) size() int { return cap(s.Records) + spanOverhead }
