package cursor

// This file turns ranges of values into spans of keys, in the order of the primary key or of an index.

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/indexuse"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
)

// span is a range of keys: start inclusive, end exclusive.
type span struct {
	start, end []byte
	// point says that start has a value for every column that was offered.
	point bool
}

// spans builds a list of spans in memory that it uses again.
type spans struct {
	list []span
	// memory holds the keys. Earlier keys stay valid when it grows.
	memory []byte
	// key is the key under construction.
	key []byte
}

func (s *spans) reset() { s.list, s.memory = s.list[:0], s.memory[:0] }

// add appends the spans in which keys of these columns can satisfy r. It uses single values, one list, further single
// values and a final range, in this order. enforced must agree with it.
func (s *spans) add(prefix []byte, columns []catalog.IndexColumn, r *ranges, shape indexuse.Shape) {
	s.key = append(s.key[:0], prefix...)
	s.extend(columns, r, shape, false)
}

func (s *spans) extend(columns []catalog.IndexColumn, r *ranges, shape indexuse.Shape, inList bool) {
	for i, c := range columns {
		switch values := r.of(c.ID); {
		case values == nil && shape.Of(c.ID) == indexuse.IsNull:
			s.key = appendColumn(s.key, c, datum.Null)
		case values == nil:
			s.addPrefix(false)
			return
		case len(values.Points) == 1:
			s.key = appendColumn(s.key, c, values.Points[0])
		case values.Points != nil && !inList:
			at := len(s.key)
			for _, d := range values.Points {
				s.key = appendColumn(s.key[:at], c, d)
				s.extend(columns[i+1:], r, shape, true)
			}
			return
		default:
			s.addRange(c, values)
			return
		}
	}
	s.addPrefix(true)
}

// enforced returns the first columns, whose ranges no key in the spans can violate whatever the values are.
func enforced(columns []catalog.IndexColumn, shape indexuse.Shape) []catalog.IndexColumn {
	inList := false
	for i, c := range columns {
		switch by := shape.Of(c.ID); {
		case by&indexuse.Equal != 0 || by == indexuse.IsNull:
		case by&indexuse.InList != 0 && !inList:
			inList = true
		case by == 0 || by&indexuse.InList != 0:
			return columns[:i]
		default:
			return columns[:i+1]
		}
	}
	return columns
}

func (s *spans) addPrefix(point bool) {
	s.list = append(s.list, span{start: s.keep(s.key), end: increment(s.keep(s.key)), point: point})
}

func (s *spans) addRange(c catalog.IndexColumn, r *predicate.Range) {
	low, top := r.Low, r.Top
	if n := len(r.Points); n > 0 {
		low = predicate.Bound{Set: true, Value: r.Points[0], Inclusive: true}
		top = predicate.Bound{Set: true, Value: r.Points[n-1], Inclusive: true}
	}
	if c.Descending {
		low, top = top, low
	}
	// NULL sorts before or after all values, so an open end is an exclusive bound at NULL.
	first, last := c, c
	first.NullsFirst, last.NullsFirst = true, false
	at := len(s.key)
	s.key = appendColumn(s.key, first, low.Value)
	start := s.keep(s.key)
	s.key = appendColumn(s.key[:at], last, top.Value)
	end := s.keep(s.key)
	if !low.Inclusive {
		start = increment(start)
	}
	if top.Inclusive {
		end = increment(end)
	}
	if bytes.Compare(start, end) < 0 {
		s.list = append(s.list, span{start: start, end: end})
	}
}

func (s *spans) keep(key []byte) []byte {
	at := len(s.memory)
	s.memory = append(s.memory, key...)
	return s.memory[at:]
}

// finish orders the spans in the direction of reading and joins those that overlap.
func (s *spans) finish(env *builtin.Env, reverse bool) error {
	if len(s.list) < 2 {
		return nil
	}
	if err := sortFunc(env, s.list, func(a, b span) int { return bytes.Compare(a.start, b.start) }); err != nil {
		return err
	}
	joined := s.list[:1]
	for _, next := range s.list[1:] {
		last := &joined[len(joined)-1]
		if bytes.Compare(next.start, last.end) >= 0 {
			joined = append(joined, next)
		} else if bytes.Compare(next.end, last.end) > 0 {
			last.end, last.point = next.end, false
		}
	}
	if s.list = joined; reverse {
		slices.Reverse(s.list)
	}
	return nil
}

// increment is keycodec.PrefixEnd in place. Keys start with their space, which is below 0xFF.
func increment(key []byte) []byte {
	for key[len(key)-1] == 0xFF {
		key = key[:len(key)-1]
	}
	key[len(key)-1]++
	return key
}

// appendColumn appends a value as the keys of rows and of index entries have it.
func appendColumn(dst []byte, c catalog.IndexColumn, d datum.Datum) []byte {
	if c.ID == catalog.SeqColumnID {
		if d.IsNull() && !c.NullsFirst {
			return append(dst, 0xFF)
		}
		return binary.BigEndian.AppendUint64(dst, uint64(max(d.AsInt(), 0))) // every _seq is positive
	}
	return keycodec.AppendIndexDatum(dst, d, c.Descending, c.NullsFirst)
}
