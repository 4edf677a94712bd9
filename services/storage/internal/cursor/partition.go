package cursor

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/manifest"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/stream"
)

// Target names the rows that a table reference may read. The caller has authorized it.
type Target struct {
	Table *catalog.Table
	Shard uint32
	// Owner is the user or the partition name in the keys of the rows. It is empty for other SHARED tables.
	Owner string
	// Condition must be true for every row that a cursor returns. It may be nil.
	Condition *exprv1.Expr
}

// Partition is a Target in an open view. It remembers what it has read, because the next execution often has the same
// target.
type Partition struct {
	Target

	view *View
	// shard is the position of Shard in the view.
	shard int
	// prefix starts the keys of the rows.
	prefix    []byte
	user      datum.Datum
	condition condition
	segments  segments
	// indexed says that the snapshot has the entries of the table's indexes.
	indexed bool
	// schemas has the schema version of the table in each shard that was read.
	schemas map[uint32]schemaVersion
	// streamed are the rows of a STREAM table in key order, as of streamPosition.
	streamed       []stream.Row
	streamPosition uint64
	// hotRows is how many rows of the hot store were counted, and allCounted says that there are no others.
	hotRows    int
	allCounted bool
}

// segments are those of a partition at a count of the shard's changes.
type segments struct {
	of      manifest.Partition
	changes uint64
	known   bool

	entries        []manifest.Entry
	rows           int
	keyMin, keyMax []byte
}

// schemaVersion is a table's version in a shard at a count of the shard's changes.
type schemaVersion struct {
	changes uint64
	version uint32
}

// Position returns the _seq up to which the partition's rows hold every change. Call it before any cursor starts.
func (p *Partition) Position() (uint64, error) {
	if p.Table.Kind == catalog.StreamTable {
		return p.streamPosition, nil
	}
	return p.view.position(p.shard)
}

// Store returns the current state of the shard of a stored table, which may be newer than the snapshot.
func (p *Partition) Store() pebble.Reader { return p.view.readers[p.shard] }

func (p *Partition) open() (err error) {
	p.hotRows, p.allCounted, p.user = 0, false, datum.Null
	if p.Table.Kind.PerUser() {
		p.user = datum.Text(p.Owner)
	}
	if err := p.condition.compile(p.Condition, p.Table, &p.view.options.Env); err != nil {
		return err
	}
	p.prefix = keycodec.PartitionPrefix(p.prefix[:0], p.Shard, p.Table.ID, p.Owner)
	if p.Table.Kind == catalog.StreamTable {
		return p.openStream()
	}
	p.shard, _ = p.view.findShard(p.Shard)
	if err := p.findSegments(); err != nil {
		return err
	}
	p.indexed, err = p.hasIndexEntries()
	return err
}

func (p *Partition) openStream() error {
	store, err := p.view.node.Streams(p.view.ctx, p.Shard)
	if err != nil {
		return p.view.refused(p.Shard, err)
	}
	p.streamed, p.streamPosition, err = store.Rows(p.Table, p.Owner)
	slices.SortFunc(p.streamed, func(a, b stream.Row) int { return strings.Compare(a.Key, b.Key) })
	return p.view.refused(p.Shard, err)
}

// findSegments reads nothing from the snapshot if the list is known at the same count of changes. The shard was complete
// then, so it still is.
func (p *Partition) findSegments() error {
	shard, of := &p.view.shards[p.shard], manifest.Partition{Shard: p.Shard, Table: p.Table.ID, User: p.Owner}
	if s := &p.segments; shard.settled && s.known && s.changes == shard.changes && s.of == of {
		return nil
	}
	entries, known := p.view.cold.Lists.List(of, shard.changes)
	if !known || !shard.settled {
		var err error
		if entries, err = p.readSegments(); err != nil {
			return err
		}
		if shard.settled {
			p.view.cold.Lists.KeepList(of, shard.changes, entries)
		}
	}
	s := segments{of: of, changes: shard.changes, known: shard.settled, entries: entries}
	for i, e := range entries {
		s.rows += int(e.GetRows())
		if i == 0 || bytes.Compare(e.GetKeyMin(), s.keyMin) < 0 {
			s.keyMin = e.GetKeyMin()
		}
		if bytes.Compare(e.GetKeyMax(), s.keyMax) > 0 {
			s.keyMax = e.GetKeyMax()
		}
	}
	p.segments = s
	return nil
}

func (p *Partition) readSegments() (entries []manifest.Entry, err error) {
	if _, err := p.view.position(p.shard); err != nil {
		return nil, err
	}
	it := p.view.roots[p.shard]
	p.view.bound(it, keycodec.PartitionSegmentPrefix(nil, p.Shard, p.Table.ID, p.Owner))
	for ok := it.First(); ok; ok = it.Next() {
		e, err := p.view.cold.Lists.Decode(it)
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, failed(it.Error())
}

// settledAfter is how long after a change of its table an index is left to reads that the shard's leader has confirmed.
// Others may see a state from before the index was built, although the catalog says that it is ready. It covers clocks
// that differ.
const settledAfter = time.Minute

// hasIndexEntries reports whether the snapshot has the entries of the indexes in this version of the table. A dropped
// index loses its entries after the shard has been told of the version without it.
func (p *Partition) hasIndexEntries() (bool, error) {
	if len(p.Table.Indexes) == 0 {
		return true, nil
	}
	if o := &p.view.options; o.Consistency > storagev1.Consistency_CONSISTENCY_LINEARIZABLE {
		if time.Duration(o.Env.NowUS-p.Table.UpdatedAtUS)*time.Microsecond < settledAfter+o.MaxStaleness {
			return false, nil
		}
	}
	shard := &p.view.shards[p.shard]
	if known, ok := p.schemas[p.Shard]; ok && shard.settled && known.changes == shard.changes {
		return known.version <= p.Table.SchemaVersion, nil
	}
	version, err := p.view.schemaVersion(p.shard, p.Table.ID)
	if err == nil && shard.settled {
		if p.schemas == nil {
			p.schemas = map[uint32]schemaVersion{}
		}
		p.schemas[p.Shard] = schemaVersion{changes: shard.changes, version: version}
	}
	return version <= p.Table.SchemaVersion, err
}
