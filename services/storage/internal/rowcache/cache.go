package rowcache

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"sync"
)

// The cache holds no pointers, so the garbage collector does not scan it. Each stripe appends records to a ring, which
// overwrites the oldest, and finds them through a table of their positions.

const (
	stripeBits = 6
	// ringBytesMin is the first size of a ring. It doubles whenever it is full, up to its share of the cache.
	ringBytesMin = 8 << 10
	// recordBytesMax keeps large rows out. They would displace many others, and their copy costs as much as a seek.
	recordBytesMax = 4 << 10
	// A record is a stamp (8 bytes), the lengths of the key and the value (2 bytes each), the key and the value.
	headerBytes = 12
	// The table has one bucket of ways slots for each bucketBytes of the ring.
	ways        = 4
	bucketBytes = 384
	// A slot has a position in positionBits, and bits of the key's hash above.
	positionBits = 48
	positionMask = 1<<positionBits - 1
)

// Cache maps row keys to their values in the hot store, and spans of indexes to their rows. Each has half of the
// memory. It is safe for concurrent use. A nil cache holds nothing.
type Cache struct {
	ringBytesMax int
	stripes      [1 << stripeBits]stripe
	spanBytesMax int
	spans        [1 << stripeBits]spanStripe
}

type stripe struct {
	mu    sync.Mutex
	ring  []byte
	slots []uint64
	// head is the position of the next record. Positions grow for ever, and are taken modulo the size of the ring.
	head uint64
}

// New makes a cache of about so many bytes. It returns nil if that is too little.
func New(bytesMax int64) *Cache {
	half := int(bytesMax>>stripeBits) / 2
	ring := half * bucketBytes / (bucketBytes + 8*ways)
	if ring < ringBytesMin {
		return nil
	}
	return &Cache{ringBytesMax: ring, spanBytesMax: half}
}

// Get appends the value that a row has in a snapshot to dst. An empty value says that the hot store has no such row.
//
// seq, if not zero, is the position of the row's version in the snapshot. A version never changes, so a value with that
// position is right whatever was written since.
func (c *Cache) Get(dst, key []byte, at Stamp, seq uint64) (value []byte, ok bool) {
	if c == nil || at.writes == nil {
		return dst, false
	}
	hash := maphash.Bytes(seed, key)
	s := c.stripe(hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	_, record := s.find(hash, key)
	if record == nil {
		return dst, false
	}
	value = record[headerBytes+len(key):][:binary.LittleEndian.Uint16(record[10:])]
	if seq != 0 {
		ok = len(value) >= 8 && binary.BigEndian.Uint64(value) == seq // see keycodec.AppendVersion
	} else {
		ok = at.agrees(binary.LittleEndian.Uint64(record), at.writes.notes[hash%noteCount].Load())
	}
	if !ok {
		return dst, false
	}
	return append(dst, value...), true
}

// Put remembers the value that a row has in a snapshot.
func (c *Cache) Put(key, value []byte, at Stamp) {
	size := headerBytes + len(key) + len(value)
	if c == nil || at.writes == nil || size > recordBytesMax {
		return
	}
	hash := maphash.Bytes(seed, key)
	s := c.stripe(hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	position := s.reserve(size, c.ringBytesMax)
	slot, _ := s.find(hash, key)
	*slot = hash<<positionBits | position
	record := s.ring[position%uint64(len(s.ring)):]
	binary.LittleEndian.PutUint64(record, at.ended)
	binary.LittleEndian.PutUint16(record[8:], uint16(len(key)))
	binary.LittleEndian.PutUint16(record[10:], uint16(len(value)))
	copy(record[headerBytes+copy(record[headerBytes:], key):], value)
}

// Clear releases all rows.
func (c *Cache) Clear() {
	c.each(func(s *stripe, spans *spanStripe) {
		s.ring, s.slots, s.head = nil, nil, 0
		spans.spans, spans.bytes = nil, 0
	})
}

// Bytes is the memory that the cache holds now.
func (c *Cache) Bytes() (total int64) {
	c.each(func(s *stripe, spans *spanStripe) { total += int64(len(s.ring) + 8*len(s.slots) + spans.bytes) })
	return total
}

func (c *Cache) each(visit func(*stripe, *spanStripe)) {
	for i := 0; c != nil && i < len(c.stripes); i++ {
		c.stripes[i].mu.Lock()
		c.spans[i].mu.Lock()
		visit(&c.stripes[i], &c.spans[i])
		c.spans[i].mu.Unlock()
		c.stripes[i].mu.Unlock()
	}
}

func (c *Cache) stripe(hash uint64) *stripe { return &c.stripes[hash>>(64-stripeBits)] }

// find returns the slot of a key and the ring from its record on. Without a record, the slot is the oldest of its bucket.
func (s *stripe) find(hash uint64, key []byte) (slot *uint64, record []byte) {
	if s.ring == nil {
		return nil, nil
	}
	size := uint64(len(s.ring))
	bucket := s.slots[int(uint32(hash>>16)%uint32(len(s.slots)/ways))*ways:][:ways]
	for i := range bucket {
		position := bucket[i] & positionMask
		if bucket[i]&^positionMask == hash<<positionBits && s.head-position <= size {
			record = s.ring[position%size:]
			if bytes.Equal(record[headerBytes:][:binary.LittleEndian.Uint16(record[8:])], key) {
				return &bucket[i], record
			}
		}
		if slot == nil || position < *slot&positionMask {
			slot = &bucket[i]
		}
	}
	return slot, nil
}

// reserve returns the position of a new record, which does not wrap around the end of the ring.
func (s *stripe) reserve(size, ringBytesMax int) uint64 {
	n := uint64(len(s.ring))
	if n == 0 || s.head%n+uint64(size) >= n {
		if len(s.ring) < ringBytesMax || s.head > positionMask/2 {
			n = uint64(min(max(2*len(s.ring), ringBytesMin), ringBytesMax))
			s.ring, s.slots, s.head = make([]byte, n), make([]uint64, n/bucketBytes*ways), 0
		}
		s.head += n - s.head%n // the first lap is skipped, so that an empty slot has an expired position
	}
	s.head += uint64(size)
	return s.head - uint64(size)
}
