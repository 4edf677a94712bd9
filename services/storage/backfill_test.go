package storage

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

// TestABackfillOutlivesTheNode: an UPDATE before the job has run is not refused by NOT NULL, and its row keeps the value that it got. The
// next process gives the other rows theirs.
func TestABackfillOutlivesTheNode(t *testing.T) {
	const backfill, notNull = "BF-000000000001", "NN-000000000001"
	dir := t.TempDir()
	r := start(t, Config{Dir: dir})
	table := r.createTable("notes", catalog.UserTable)
	r.insert(table, "ann", 1)
	r.flush(table)
	seq := r.insert(table, "ann", 2, 3).GetResults()[0].GetSeqs()[0]
	r.node.jobs.Follow() // no job runs
	added := catalog.ColumnToProto(&catalog.Column{Name: "u", Type: catalog.Type{Kind: catalog.UUID}, NotNull: true,
		Default: catalog.Default{Kind: catalog.DefaultUUIDV4}, BackfillJob: backfill})
	r.apply(&catalogv1.Command{Command: &catalogv1.Command_AlterTable{AlterTable: &catalogv1.AlterTable{Namespace: "app", Name: "notes", JobId: notNull,
		Change: &catalogv1.AlterTable_AddColumn{AddColumn: added}}}})
	value := func(id int) datum.Datum {
		t.Helper()
		now, _ := r.node.catalog.Table(table.ID)
		if u := r.read(now, "ann")[id].body; u != array.NullValueStr {
			return datum.Text(u)
		}
		return datum.Null
	}
	now, _ := r.node.catalog.Table(table.ID)
	update := r.insertion(now, "ann", 2)
	update.Writes[0].Operation, update.Writes[0].ExpectedSeqs = storagev1.Operation_OPERATION_UPDATE, []uint64{seq}
	if _, err := r.storage.Write(t.Context(), update); err != nil {
		t.Fatal(err)
	}
	early := value(2)
	if early.IsNull() || !value(3).IsNull() {
		t.Fatalf("before the job, the updated row has %v and another one %v", early, value(3))
	}
	r.stop()
	r = start(t, Config{Dir: dir})
	for _, job := range []string{backfill, notNull} {
		if j := endOf(t, r.node, job); j.GetStatus() != catalogv1.JobStatus_JOB_STATUS_COMPLETED {
			t.Fatalf("%v", j)
		}
	}
	if value(1).IsNull() || value(3).IsNull() || datum.Equal(value(1), value(3)) || !datum.Equal(value(2), early) {
		t.Errorf("the rows have %v, %v and %v; the second had %v", value(1), value(2), value(3), early)
	}
	if now, _ = r.node.catalog.Table(table.ID); !now.Columns[2].NotNull || now.Columns[2].BackfillJob != "" {
		t.Errorf("the column is %+v", now.Columns[2])
	}
}
