package cursor

// This file sorts the rows of an access that does not have the wanted order. With an exact limit it keeps only the best
// rows, in a heap.

import (
	"bytes"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
)

// keptRowBytes is the size of a keptRow, with room for the growth of the list.
const keptRowBytes = 64

// keptRow has a sort key of keyBytes, followed by the scan's columns in the encoding of datum.Append.
type keptRow struct {
	bytes    []byte
	keyBytes int
}

func (r *keptRow) key() []byte { return r.bytes[:r.keyBytes] }

type sorter struct {
	// kept is a heap with the worst row first while it has top rows. A top of zero keeps all rows.
	kept []keptRow
	top  int
	at   int
	// candidate is the sort key of the row that was offered last.
	candidate []byte
}

// fill reads all rows of the access.
func (s *sorter) fill(c *Cursor) error {
	s.kept, s.top, s.at = s.kept[:0], 0, 0
	if c.node.Scan.Exact {
		s.top = int(c.request.Rows)
	}
	bestFirst := c.suitsBestFirst()
	c.rows.hotOnly = bestFirst
	for {
		ok, err := c.match()
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		if s.wants(c, &c.row, c.row.key) {
			if err := s.keep(c); err != nil {
				return err
			}
		}
		if err := c.waste(); err != nil {
			return err
		}
	}
	if bestFirst {
		if err := c.readBestFirst(); err != nil {
			return err
		}
	}
	return sortFunc(c.env, s.kept, func(a, b keptRow) int { return bytes.Compare(a.key(), b.key()) })
}

func (s *sorter) full() bool { return s.top > 0 && len(s.kept) == s.top }

// wants reports whether a row with this primary key belongs among the kept rows.
func (s *sorter) wants(c *Cursor, r predicate.RowReader, key []byte) bool {
	s.candidate = append(appendSortKey(s.candidate[:0], c.order, r), key...)
	return !s.full() || bytes.Compare(s.candidate, s.kept[0].key()) < 0
}

// keep stores c.row, which wants has just accepted.
func (s *sorter) keep(c *Cursor) error {
	if err := c.decode(); err != nil {
		return err
	}
	keyBytes, replaces, more := len(s.candidate), s.full(), 0
	for _, id := range c.node.Scan.Columns {
		s.candidate = datum.Append(s.candidate, c.row.Column(id))
	}
	at := 0
	if !replaces {
		at = len(s.kept)
		s.kept = slices.Grow(s.kept, 1)[:at+1] // the element may have memory from an earlier Seek
		more = keptRowBytes + cap(s.kept[at].bytes)
	}
	r := &s.kept[at]
	more -= cap(r.bytes)
	r.bytes, r.keyBytes = append(r.bytes[:0], s.candidate...), keyBytes
	more += cap(r.bytes)
	if replaces {
		s.sink(0)
	} else if s.full() {
		for i := len(s.kept)/2 - 1; i >= 0; i-- {
			s.sink(i)
		}
	}
	return c.hold(more)
}

// sink moves a row down the heap to its place.
func (s *sorter) sink(i int) {
	for {
		worst := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(s.kept); child++ {
			if bytes.Compare(s.kept[child].key(), s.kept[worst].key()) > 0 {
				worst = child
			}
		}
		if worst == i {
			return
		}
		s.kept[i], s.kept[worst], i = s.kept[worst], s.kept[i], worst
	}
}

func (s *sorter) next(c *Cursor, frame []datum.Datum) (ok bool, err error) {
	if s.at == len(s.kept) {
		return false, nil
	}
	r := &s.kept[s.at]
	s.at++
	rest := r.bytes[r.keyBytes:]
	for _, slot := range c.node.Slots {
		if rest, err = datum.DecodeShared(rest, &frame[slot]); err != nil {
			return false, err
		}
	}
	return true, c.env.Step()
}

// appendSortKey encodes the values of a row so that bytes.Compare gives the order.
func appendSortKey(dst []byte, order []catalog.IndexColumn, r predicate.RowReader) []byte {
	for _, c := range order {
		dst = keycodec.AppendIndexDatum(dst, r.Column(c.ID), c.Descending, c.NullsFirst)
	}
	return dst
}

// sortFunc is slices.SortFunc that can be cancelled. After an error all elements compare equal, which ends it quickly.
func sortFunc[T any](env *builtin.Env, list []T, compare func(a, b T) int) (err error) {
	slices.SortFunc(list, func(a, b T) int {
		if err == nil {
			err = env.Step()
		}
		if err != nil {
			return 0
		}
		return compare(a, b)
	})
	return err
}
