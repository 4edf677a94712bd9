// Package readtest is a real shard for tests of reading. It keeps a model of the rows that were written to it.
package readtest

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/shardtest"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/stream"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tiertest"
)

// User owns the rows.
const User = "alice"

// Node leads shard 0 and no other. It implements scan.Shards.
type Node struct {
	*tiertest.Node
	shardtest.Catalog
	// Model has the newest version of each row, by table id and encoded key.
	Model map[uint32]map[string]Row
}

// Row is a version of a row.
type Row struct {
	Values  []datum.Datum
	Seq     uint64
	Deleted bool
}

// Open starts a shard with USER tables of schema version 1.
func Open(t testing.TB, tables ...*catalog.Table) *Node {
	t.Helper()
	n := &Node{Catalog: shardtest.Catalog{}, Model: map[uint32]map[string]Row{}}
	for _, table := range tables {
		table.Namespace, table.Kind, table.SchemaVersion = "app", catalog.UserTable, 1
		n.Catalog[table.ID], n.Model[table.ID] = table.Index(), map[string]Row{}
	}
	n.Node = tiertest.Open(t, shardtest.Options{Tables: n.Catalog, TuneHot: func(o *pebble.Options) {
		o.MemTableSize, o.CacheSize = 64<<20, 512<<20 // as on a server, for benchmarks
		o.Levels[0].FilterPolicy = bloom.FilterPolicy(10)
	}})
	return n
}

// Reader implements scan.Shards.
func (n *Node) Reader(ctx context.Context, shard uint32, want storagev1.Consistency, maxAge time.Duration) (pebble.Reader, error) {
	if shard != 0 {
		return nil, dberr.New(dberr.NotLeader, "shard %d is elsewhere", shard)
	}
	return n.Shard.Reader(), n.Shard.ReadAs(ctx, want, maxAge)
}

// SegmentChanges implements scan.Shards.
func (n *Node) SegmentChanges(uint32) uint64 { return n.Shard.SegmentChanges() }

// Streams implements scan.Shards.
func (n *Node) Streams(context.Context, uint32) (*stream.Store, error) {
	return nil, dberr.New(dberr.NotLeader, "this node has no STREAM tables")
}

// RoleOf implements scan.Shards.
func (n *Node) RoleOf(string) (catalog.Role, bool, error) { return catalog.RoleUser, true, nil }

// Key encodes the primary key of a row.
func Key(t *catalog.Table, values []datum.Datum) string {
	var key []byte
	for _, i := range t.Key() {
		key = keycodec.AppendDatum(key, values[i])
	}
	return string(key)
}

// Put inserts or replaces rows with distinct keys.
func (n *Node) Put(t *catalog.Table, rows ...[]datum.Datum) { n.write(t, rows, false) }

// Delete deletes those of the rows that exist.
func (n *Node) Delete(t *catalog.Table, rows ...[]datum.Datum) { n.write(t, rows, true) }

func (n *Node) write(t *catalog.Table, rows [][]datum.Datum, deleted bool) {
	n.T.Helper()
	for some := range slices.Chunk(rows, 1000) {
		var writes []*storagev1.TableWrite
		var written []Row
		for _, values := range some {
			encoded, old := n.Encode(t.ID, values...), n.Model[t.ID][Key(t, values)]
			var w *storagev1.TableWrite
			switch exists := old.Seq != 0 && !old.Deleted; {
			case exists && deleted:
				w, values = shardtest.Remove(old.Seq, encoded), old.Values
			case exists:
				w = shardtest.Update(old.Seq, encoded)
			case deleted:
				continue
			default:
				w = shardtest.Insert(encoded)
			}
			w.TableId, writes, written = t.ID, append(writes, w), append(written, Row{Values: values, Deleted: deleted})
		}
		if len(writes) == 0 {
			continue
		}
		for i, result := range n.MustWrite(User, writes...).GetResults() {
			written[i].Seq = result.GetSeqs()[0]
			n.Model[t.ID][Key(t, written[i].Values)] = written[i]
		}
	}
}

// FlushTable moves the rows of a table into segments.
func (n *Node) FlushTable(t *catalog.Table) {
	n.T.Helper()
	if _, err := n.Mover().Flush(context.Background(), t, ""); err != nil {
		n.T.Fatal(err)
	}
}
