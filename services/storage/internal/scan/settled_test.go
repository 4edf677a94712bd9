package scan_test

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/scan"
)

// A state may lack the entries of an index that the catalog has: before it was built, and after it was dropped. Then the table is read.
func TestAnIndexIsUsedOnlyWhereItsEntriesAre(t *testing.T) {
	rows := &chatRows{node: newNode(t), table: chats("id"), live: map[string]liveRow{}}
	rows.tables = map[uint32]*catalog.Table{rows.table.ID: rows.table}
	rows.table.UpdatedAtUS = time.Hour.Microseconds()
	r := randomChat{rand.New(rand.NewPCG(1, 1))}
	for range 20 {
		rows.put(t, r.row(rows.table, 20), false)
	}
	server, err := scan.NewServer(rows, scan.Config{Cold: rows.cold})
	if err != nil {
		t.Fatal(err)
	}
	req := ask(2)
	req.TableId = rows.table.ID
	req.Filter = predicate.Call(">=", predicate.Column(1), predicate.Literal(datum.Text("")))
	whole := answer(t, server, req)
	rows.table.Indexes = []catalog.Index{{ID: 1, Name: "by_room", Columns: []catalog.IndexColumn{{ID: 1}}}}
	all := func(when string, consistency storagev1.Consistency, after time.Duration, want bool) {
		t.Helper()
		req.Consistency, req.NowUs = consistency, rows.table.UpdatedAtUS+after.Microseconds()
		if got := answer(t, server, req); (got == whole) != want {
			t.Errorf("%s: %s", when, got)
		}
	}
	all("confirmed: the index, which has no entries here", storagev1.Consistency_CONSISTENCY_LINEARIZABLE, time.Second, false)
	all("perhaps from before the index", storagev1.Consistency_CONSISTENCY_STALE, time.Second, true)
	all("certainly from behind it", storagev1.Consistency_CONSISTENCY_STALE, time.Hour, false)
	if err := rows.db.Set(keycodec.SchemaKey(shard, rows.table.ID), binary.BigEndian.AppendUint32(nil, rows.table.SchemaVersion+1), pebble.NoSync); err != nil {
		t.Fatal(err)
	}
	rows.changes += 2
	all("the shard knows a later version", storagev1.Consistency_CONSISTENCY_LINEARIZABLE, time.Second, true)
}
