package storage

import (
	"bytes"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

func (r *role) rowRequest(t *catalog.Table, user string, id int) *storagev1.GetRowRequest {
	w := r.insertion(t, user, id)
	return &storagev1.GetRowRequest{Identity: w.GetIdentity(), Shard: w.GetShard(), UserId: user, TableId: t.ID, SchemaVersion: t.SchemaVersion,
		Key: w.GetWrites()[0].GetRows()[0]}
}

func TestGetRow(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	table := r.createTable("notes", catalog.UserTable)
	seq := r.insert(table, "ann", 1).GetPosition()
	want := func(when, user string, id int, row []byte, seq uint64) {
		t.Helper()
		got, err := r.storage.GetRow(t.Context(), r.rowRequest(table, user, id))
		if err != nil || !bytes.Equal(got.GetRow(), row) || got.GetSeq() != seq {
			t.Errorf("%s: %v, %v; want %q at %d", when, got, err, row, seq)
		}
	}
	want("in the hot store", "ann", 1, encodeRow(table, 1, "body 1"), seq)
	want("another key", "ann", 2, nil, 0) // it also caches that the partition has no segments
	want("another user", "bob", 1, nil, 0)
	r.flush(table)
	want("in a segment", "ann", 1, encodeRow(table, 1, "body 1"), seq)
	if _, err := r.storage.Write(t.Context(), r.insertion(table, "ann", 1)); !dberr.Is(err, dberr.PrimaryKeyViolation) {
		t.Errorf("the key of a row in a segment was inserted again: %v", err)
	}
	deletion := r.insertion(table, "ann", 1)
	deletion.Writes[0].Operation, deletion.Writes[0].ExpectedSeqs = storagev1.Operation_OPERATION_DELETE, []uint64{seq}
	if _, err := r.storage.Write(t.Context(), deletion); err != nil {
		t.Fatal(err)
	}
	want("deleted", "ann", 1, nil, 0)

	for code, change := range map[dberr.Code]func(*storagev1.GetRowRequest){
		dberr.PermissionDenied: func(req *storagev1.GetRowRequest) { req.Identity.UserId = "bob" },
		dberr.SchemaChanged:    func(req *storagev1.GetRowRequest) { req.SchemaVersion++ },
		dberr.TableNotFound:    func(req *storagev1.GetRowRequest) { req.TableId++ },
		dberr.Corrupt:          func(req *storagev1.GetRowRequest) { req.Key = nil },
	} {
		req := r.rowRequest(table, "ann", 1)
		change(req)
		if _, err := r.storage.GetRow(t.Context(), req); !dberr.Is(err, code) {
			t.Errorf("got %v, want %s", err, code)
		}
	}
}
