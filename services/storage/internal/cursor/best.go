package cursor

// This file finds the first rows of a partition in an order that no index has. The sorter already has the hot rows.
// Segments and their row groups are read best first by their statistics, until no other can have a better row.

import (
	"bytes"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/manifest"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/segment"
)

// bestFirstMax is the largest limit for which segments are read best first. Each row that is kept costs a lookup, because
// the hot store or another segment may have a newer version.
const bestFirstMax = 1000

// part is a segment or a row group. The sort key of none of its rows is below best.
type part struct {
	at   int
	best []byte
}

// suitsBestFirst reports whether the access should leave the segments to readBestFirst. Single keys are looked up instead.
func (c *Cursor) suitsBestFirst() bool {
	return c.access.method == byKey && c.sorter.top > 0 && c.sorter.top <= bestFirstMax && len(c.partition.segments.entries) > 0 &&
		len(c.spans.list) > 0 && !slices.ContainsFunc(c.spans.list, func(s span) bool { return s.point })
}

func (c *Cursor) readBestFirst() error {
	entries := c.partition.segments.entries
	parts := make([]part, 0, len(entries))
	for i, e := range entries {
		if between := cold.BetweenIn(e); !c.ranges.exclude(c.table, between) {
			parts = append(parts, part{i, c.bestOf(e, between)})
		}
	}
	return c.visitBestFirst(parts, func(at int) error { return c.readSegment(entries[at]) })
}

func (c *Cursor) visitBestFirst(parts []part, visit func(at int) error) error {
	slices.SortStableFunc(parts, func(a, b part) int { return bytes.Compare(a.best, b.best) })
	for _, p := range parts {
		if c.sorter.full() && bytes.Compare(p.best, c.sorter.kept[0].key()) > 0 {
			return nil
		}
		if err := visit(p.at); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cursor) readSegment(e manifest.Entry) error {
	view := c.partition.view
	from, err := view.cold.Open(view.coldContext(), c.partition.Shard, e)
	if err != nil {
		return err
	}
	defer from.Close()
	groups := make([]part, 0, from.Groups())
	for i := range from.Groups() {
		if between := from.Between(i); !c.ranges.exclude(c.table, between) {
			groups = append(groups, part{i, c.bestOf(e, between)})
		}
	}
	return c.visitBestFirst(groups, func(at int) error {
		rows, err := from.Rows(view.coldContext(), at, c.table, c.columns)
		if err != nil {
			return err
		}
		return c.readGroup(rows)
	})
}

func (c *Cursor) readGroup(rows *segment.Rows) error {
	values := &segmentRow{user: c.partition.user}
	for n := range rows.Len() {
		i := n
		if c.order[0].Descending { // most orders rise with the key
			i = rows.Len() - 1 - n
		}
		if err := c.env.Step(); err != nil {
			return err
		}
		_, deleted, err := rows.Seq(i)
		if err != nil {
			return err
		}
		values.cells = rows.Cells(i)
		if (deleted && !c.node.Scan.IncludeDeleted || !c.mayAccept(values)) && !rows.Odd() {
			continue
		}
		key, err := rows.Key(i)
		if err == nil && (c.sorter.wants(c, values, key) || rows.Odd()) {
			err = c.offer(rows, i, key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// offer keeps a row of a segment if it is the newest version, matches, and is among the best.
func (c *Cursor) offer(rows *segment.Rows, i int, key []byte) error {
	version, err := rows.Version(i)
	if err != nil {
		return err
	}
	if hot, err := c.lookup.hot(c, key, 0, &c.row.version); hot || err != nil {
		return err
	}
	if _, newer, err := c.fetcher().Newest(c.partition.view.coldContext(), key, version.Seq); newer || err != nil {
		return err
	}
	c.row.key, c.row.version = key, version
	if ok, err := c.accepts(); !ok || err != nil || !c.sorter.wants(c, &c.row, key) {
		return err
	}
	return c.sorter.keep(c)
}

// bestOf returns the least start of a sort key that the rows can have. It is empty if that is not known.
func (c *Cursor) bestOf(e manifest.Entry, between cold.Between) []byte {
	by := c.order[0]
	least, greatest, ok := between(by.ID)
	if !ok || !Comparable(c.table, by.ID, least) || by.NullsFirst && mayBeNull(e, by.ID) {
		return nil
	}
	if by.Descending {
		least = greatest
	}
	return keycodec.AppendIndexDatum(nil, least, by.Descending, by.NullsFirst)
}

func mayBeNull(e manifest.Entry, column uint32) bool {
	return column != catalog.SeqColumnID && !slices.ContainsFunc(e.GetColumns(), func(c *storagev1.SegmentColumn) bool {
		return c.GetColumnId() == column && c.GetNulls() == 0
	})
}
