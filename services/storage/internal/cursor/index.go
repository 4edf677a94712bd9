package cursor

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowcache"
)

// This file reads spans of an index. The entries name rows of both tiers, and have the values of the index's columns, of
// the primary key and of _seq.

// An index is given up when it leaves so much of a partition that reading the table is faster. That is checked whenever
// the number of entries has doubled, from fewEntries on.
const (
	fewEntries = 512
	// rowsPerEntry is how many hot rows are read in the time that an entry and its row take. Rows of segments are read
	// coldPerHot times as fast.
	rowsPerEntry = 4
	coldPerHot   = 3
)

// entries reads the entries of an index in the order of a path.
type entries struct {
	it   *pebble.Iterator
	path *path
	// prefix starts the partition's entries, and left are the spans after the current one.
	prefix  []byte
	current span
	left    []span
	replay  replay
	// entered says that it is in the current span. ahead says that it is on an entry that has not been returned yet.
	reverse, entered, ahead bool
	// run starts the entries that tie in the columns that are read backwards. They are read forwards while inRun is set.
	run   []byte
	inRun bool

	// values is the current entry's key without the prefix, and value its value. version is its row, if the cache
	// has that.
	values, value, version []byte
	// copied is the memory of both when the iterator has moved on.
	copied  []byte
	decoder keycodec.Decoder
	// count is the number of entries since start.
	count int
}

func (e *entries) start(c *Cursor, path *path) error {
	p, x := c.partition, path.Index
	e.replay.end(c, false)
	if path.UniqueColumn {
		e.prefix = keycodec.UniquePartitionPrefix(e.prefix[:0], p.Shard, p.Table.ID, x.ID, p.Owner)
	} else {
		e.prefix = keycodec.IndexPartitionPrefix(e.prefix[:0], p.Shard, p.Table.ID, x.ID, x.ByPosition(), p.Owner)
	}
	e.path, e.reverse = path, path.Reverse && !c.access.collects()
	e.entered, e.ahead, e.inRun, e.count = false, false, false, 0
	if err := c.buildSpans(path, e.prefix, e.reverse); err != nil {
		return err
	}
	e.left = c.spans.list
	return nil
}

func (e *entries) close(c *Cursor) {
	e.replay.end(c, false)
	e.it, e.values, e.value, e.version, e.replay.recorded = nil, nil, nil, nil, 0
}

// nextByIndex reads the next row of an index into c.row.
func (c *Cursor) nextByIndex() (bool, error) {
	if ok, err := c.entries.next(c); !ok || err != nil || c.access.covering {
		return ok, err
	}
	// Without an Exact limit the table would have to be sorted completely.
	if len(c.order) > 0 && c.node.Scan.Exact && c.wasted > c.returned && c.canSwitch() {
		if err := c.checkWidth(c.entries.count); err != nil {
			return false, err
		}
	}
	var err error
	if len(c.entries.version) > 0 {
		c.row.version, err = keycodec.DecodeVersion(c.entries.version)
	} else if _, err = c.fetchIndexed(c.row.key, c.row.version.Seq); err == nil {
		c.entries.replay.addVersion(c, &c.row.version)
	}
	return err == nil, err
}

// fetchIndexed reads a row that an entry names.
func (c *Cursor) fetchIndexed(key []byte, seq uint64) (bool, error) {
	found, err := c.fetch(key, seq)
	if !found && err == nil {
		err = dberr.New(dberr.Corrupt, "an index of %s names a row that is not there", c.table.QualifiedName())
	}
	return found, err
}

// checkWidth returns errWide if the table can be read in less time than so many entries with their rows.
func (c *Cursor) checkWidth(entries int) error {
	if entries < fewEntries || entries&(entries-1) != 0 {
		return nil
	}
	if c.waiting != nil && c.turns < 2 { // counting costs more than the rival's first turn
		return nil
	}
	p := c.partition
	needed := entries*rowsPerEntry - p.segments.rows/coldPerHot
	if p.hotRows < needed && !p.allCounted {
		it, err := c.lookup.iterator(p)
		if err != nil {
			return err
		}
		p.view.bound(it, p.prefix)
		for p.hotRows = 0; p.hotRows < needed && move(it, p.hotRows > 0, false); p.hotRows++ {
			if err := c.env.Step(); err != nil {
				return err
			}
		}
		if p.allCounted = p.hotRows < needed; it.Error() != nil {
			return failed(it.Error())
		}
	}
	if p.hotRows < needed {
		return errWide
	}
	return nil
}

// next moves to the next entry that passes the access's tests, and writes what it says of its row to c.row.
func (e *entries) next(c *Cursor) (bool, error) {
	for r, a := &c.row, c.access; ; {
		ok, err := e.advance(c)
		if !ok || err != nil {
			return false, err
		}
		e.count++
		r.key, r.version = e.value, keycodec.Version{}
		if !e.path.UniqueColumn {
			if r.version.Seq, r.key, err = keycodec.DecodeIndexValue(e.value); err != nil {
				return false, err
			}
		}
		if a.entry == nil {
			return true, nil
		}
		if err := a.entry.decode(e, r); err != nil {
			return false, err
		}
		if c.inRanges(a.entryTests, r) {
			return true, nil
		}
		if err := c.env.Step(); err != nil {
			return false, err
		}
		if err := c.waste(); err != nil {
			return false, err
		}
	}
}

// advance moves to the next entry of the spans.
func (e *entries) advance(c *Cursor) (bool, error) {
	for r := &e.replay; ; {
		if len(r.left) > 0 {
			r.next(e)
			return true, nil
		}
		if cached := r.cached; cached != nil {
			if r.cached = nil; !cached.Complete {
				if err := e.enter(c); err != nil {
					return false, err
				}
				if !cached.Full {
					r.record(cached.Records, rowcache.SpanBytesMax)
				}
			}
		}
		if ok, err := e.step(); err != nil {
			r.bytesMax = 0
			return false, err
		} else if ok {
			r.addEntry(c)
			return true, nil
		}
		if r.end(c, true); len(e.left) == 0 {
			return false, nil
		}
		e.current, e.left = e.left[0], e.left[1:]
		if r.begin(c, e.current); r.cached == nil {
			if err := e.enter(c); err != nil {
				r.bytesMax = 0
				return false, err
			}
		} else if err := c.env.Step(); err != nil {
			return false, err
		}
	}
}

// enter positions the iterator in the current span, after the entries that came from the cache.
func (e *entries) enter(c *Cursor) (err error) {
	if p := c.partition; e.it == nil {
		if e.it, err = p.view.iterator(p.shard); err != nil {
			return err
		}
	}
	e.it.SetBounds(e.current.start, e.current.end)
	e.ahead = move(e.it, false, e.reverse)
	e.entered, err = e.ahead, failed(e.it.Error())
	for skipped := 0; skipped < e.replay.count && err == nil; skipped++ {
		_, err = e.step()
	}
	return cmp.Or(err, c.env.Work(seekWork))
}

// step moves the iterator to the next entry of the current span.
func (e *entries) step() (bool, error) {
	if e.inRun {
		if e.it.Next() && bytes.HasPrefix(e.it.Key(), e.run) {
			return true, e.load()
		}
		if err := e.it.Error(); err != nil {
			return false, failed(err)
		}
		e.inRun, e.ahead = false, e.it.SeekLT(e.run)
		if e.entered = e.ahead; !e.ahead {
			return false, failed(e.it.Error())
		}
	}
	if !e.entered {
		return false, nil
	}
	if !e.ahead && !move(e.it, true, e.reverse) {
		e.entered = false
		return false, failed(e.it.Error())
	}
	e.ahead = false
	if err := e.load(); err != nil || !e.reverse || e.path.Ties == 0 {
		return true, err
	}
	return true, e.enterRun()
}

func (e *entries) load() (err error) {
	e.values, e.version = e.it.Key()[len(e.prefix):], nil
	e.value, err = e.it.ValueAndErr()
	return failed(err)
}

// enterRun looks at the preceding entry. If that ties with the current one, it goes to the first entry of the tie, so
// that ties come in ascending order of the primary key.
func (e *entries) enterRun() (err error) {
	n := len(e.values)
	e.copied = append(append(e.copied[:0], e.values...), e.value...)
	e.values, e.value = e.copied[:n], e.copied[n:]
	if e.ahead = e.it.Prev(); !e.ahead {
		e.entered = false
		return failed(e.it.Error())
	}
	rest := e.values
	e.decoder.Reset()
	for _, column := range e.path.Columns[:e.path.Ties] {
		if len(rest) == 0 { // unique values are not followed by the primary key
			break
		}
		var skipped datum.Datum
		if rest, err = e.decoder.Next(rest, column.Descending, &skipped); err != nil {
			return err
		}
	}
	tied := e.values[:n-len(rest)]
	if !bytes.HasPrefix(e.it.Key()[len(e.prefix):], tied) {
		return nil
	}
	e.run, e.inRun, e.ahead = append(append(e.run[:0], e.prefix...), tied...), true, false
	if !e.it.SeekGE(e.run) {
		return dberr.New(dberr.Internal, "read the hot store: an index entry has vanished from a snapshot: %v", e.it.Error())
	}
	return e.load()
}

// entryLayout says which values of an entry are decoded. Its lists end with the last one that is needed.
type entryLayout struct {
	columns []entryColumn
	// key are the positions of the primary key's columns in a row.
	key []int
}

type entryColumn struct {
	place      int
	descending bool
}

func newEntryLayout(t *catalog.Table, x *catalog.Index, needed []uint32) *entryLayout {
	l := &entryLayout{}
	for i := range t.Key() {
		if slices.Contains(needed, t.KeyColumn(i).ID) {
			l.key = t.Key()[:i+1]
		}
	}
	var all []entryColumn
	for _, c := range x.Columns {
		place := slices.IndexFunc(t.Columns, func(column catalog.Column) bool { return column.ID == c.ID })
		if place < 0 { // _seq, which is in the entry's value
			break
		}
		all = append(all, entryColumn{place: place, descending: c.Descending})
		if slices.Contains(needed, c.ID) && !t.Columns[place].PrimaryKey {
			l.columns = all
		}
	}
	return l
}

func (l *entryLayout) decode(e *entries, r *row) (err error) {
	e.decoder.Reset()
	rest := e.values
	for _, c := range l.columns {
		if rest, err = e.decoder.Next(rest, c.descending, &r.values.Values[c.place]); err != nil {
			return err
		}
	}
	rest = r.key
	for _, place := range l.key {
		if rest, err = e.decoder.Next(rest, false, &r.values.Values[place]); err != nil {
			return err
		}
	}
	return nil
}
