package cursor

// This file finds single rows by their keys, in the hot store and in segments.

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
)

const (
	// missedStepsMax bounds the pause after steps that found another row: at least every 32nd seek is followed by a step.
	missedStepsMax = 7
	// cachedLookupsMax is how many lookups of an execution may add to the row cache, so that no long one displaces it.
	cachedLookupsMax = 1024
)

// lookup has the cursor's iterator over hot rows and its open row group.
type lookup struct {
	it *pebble.Iterator
	// whole says that the bounds of it are those of the partition, and placed that it can step from its row.
	whole, placed bool
	// key has the partition's prefix. cached is the memory of a value from the row cache.
	key, cached []byte
	// missedSteps counts the steps in a row that found another row. The next pause seeks prepare none. Both outlive an
	// execution, because they describe the data.
	missedSteps, pause int
	// count is the number of lookups in this execution. several says that the previous execution had more than one.
	count   int
	several bool

	cold cold.Fetcher
}

// iterator returns the iterator over hot rows. The caller sets its bounds.
func (l *lookup) iterator(p *Partition) (it *pebble.Iterator, err error) {
	if l.whole, l.placed = false, false; l.it == nil {
		l.it, err = p.view.iterator(p.shard)
	}
	return l.it, err
}

// fetch reads a row into c.row. seq is the position of the row's newest version if an index entry has told it.
func (c *Cursor) fetch(key []byte, seq uint64) (found bool, err error) {
	p, r := c.partition, &c.row
	r.key = key
	segments := len(p.segments.entries) > 0
	if segments && seq != 0 {
		// Segments come first, because a search in the memtable passes over each row that a flush has removed.
		if r.version, found, err = c.fetcher().Fetch(p.view.coldContext(), key, seq); found || err != nil {
			return found, err
		}
	}
	if found, err = c.lookup.hot(c, key, seq, &r.version); err != nil {
		return false, err
	}
	if seq != 0 && (!found || r.version.Seq != seq) {
		return false, dberr.New(dberr.Corrupt, "an index of %s names a row at position %d that is not there", p.Table.QualifiedName(), seq)
	}
	if seq != 0 || !segments {
		return found, nil
	}
	var after uint64
	if found {
		after = r.version.Seq
	}
	newer, ok, err := c.fetcher().Newest(p.view.coldContext(), key, after)
	if ok {
		r.version = newer
	}
	return found || ok, err
}

func (c *Cursor) fetcher() *cold.Fetcher {
	if p := c.partition; c.lookup.cold.Readers == nil {
		c.lookup.cold = cold.Fetcher{Readers: p.view.cold, Shard: p.Shard, Table: p.Table, Entries: p.segments.entries, Columns: c.columns}
	}
	return &c.lookup.cold
}

// hot reads a row of the hot store. seq is as for fetch.
func (l *lookup) hot(c *Cursor, key []byte, seq uint64, v *keycodec.Version) (found bool, err error) {
	p := c.partition
	l.count++
	l.key = append(append(l.key[:0], p.prefix...), key...)
	var value []byte
	if l.step() {
		value, err = l.it.ValueAndErr()
	} else if l.cached, found = p.view.cache.Get(l.cached[:0], l.key, p.view.shards[p.shard].stamp, seq); found {
		value = l.cached
	} else {
		value, err = l.search(c, seq != 0 || len(p.segments.entries) == 0)
	}
	if len(value) == 0 || err != nil {
		return false, failed(err)
	}
	*v, err = keycodec.DecodeVersion(value)
	return err == nil, err
}

// search seeks the key and caches its value, which is empty if there is none. dense says that the seek will not meet a
// long run of removed rows.
func (l *lookup) search(c *Cursor, dense bool) (value []byte, err error) {
	p := c.partition
	if !l.whole {
		if _, err := l.iterator(p); err != nil {
			return nil, err
		}
		p.view.bound(l.it, p.prefix)
		l.whole = true
	}
	if l.seek(dense) {
		value, err = l.it.ValueAndErr()
	} else {
		err = l.it.Error()
	}
	if err != nil {
		return nil, err
	}
	if l.count <= cachedLookupsMax {
		p.view.cache.Put(l.key, value, p.view.shards[p.shard].stamp)
	}
	return value, c.env.Work(seekWork)
}

// step reaches the key if it is that of the current row or of a neighbour. A step costs a tenth of a seek, and many
// orders follow the primary key.
func (l *lookup) step() bool {
	if !l.placed {
		return false
	}
	switch order := bytes.Compare(l.it.Key(), l.key); {
	case order == 0:
		return true
	case order < 0:
		l.placed = l.it.Next()
	default:
		l.placed = l.it.Prev()
	}
	if l.placed && bytes.Equal(l.it.Key(), l.key) {
		l.missedSteps = 0
		return true
	}
	l.placed, l.missedSteps = false, min(l.missedSteps+1, missedStepsMax)
	l.pause = 1 << l.missedSteps >> 2
	return false
}

// seek searches for the key. Unless a step may follow, it uses the Bloom filters and never looks beyond the key.
func (l *lookup) seek(dense bool) bool {
	if l.pause = max(l.pause-1, 0); l.pause == 0 && dense && (l.several || l.count > 1) {
		l.placed = l.it.SeekGE(l.key)
		return l.placed && bytes.Equal(l.it.Key(), l.key)
	}
	l.placed = false
	return l.it.SeekPrefixGE(l.key) && bytes.Equal(l.it.Key(), l.key)
}

func (l *lookup) close() {
	l.cold.Close()
	l.it, l.whole, l.placed, l.cold = nil, false, false, cold.Fetcher{}
	l.several, l.count = l.count > 1, 0
}
