package dml

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowwrite"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

// A repeated request asks every partition whether an earlier attempt wrote there. Those that it did not write say
// nothing about the position, nor about what is done.
func TestPartitionsThatWereOnlyAsked(t *testing.T) {
	answer := func(number uint32, rows, position uint64) writtenPart {
		return writtenPart{&rowwrite.Part{Number: number}, &storagev1.WriteResponse{Position: position, Results: []*storagev1.TableWriteResult{{RowsAffected: rows}}}}
	}
	for _, c := range []struct {
		name           string
		done           []writtenPart
		rows, position uint64
		partly         string
	}{
		{"one of three", []writtenPart{answer(1, 0, 0), answer(2, 3, 70), answer(5, 0, 90)}, 3, 70, "(1 partition(s)"},
		{"two", []writtenPart{answer(1, 1, 60), answer(2, 3, 70)}, 4, 0, "(2 partition(s)"},
		{"nothing to write", []writtenPart{answer(1, 0, 60)}, 0, 60, ""},
		{"only asked", []writtenPart{answer(1, 0, 60), answer(2, 0, 70)}, 0, 0, ""},
	} {
		s := &Sent{done: c.done}
		got, err := (&running{prepared: &prepared{table: &catalog.Table{Kind: catalog.SharedTable}}}).result(t.Context(), s, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got.Rows != c.rows || got.Position != c.position {
			t.Errorf("%s: %d rows at %d, want %d at %d", c.name, got.Rows, got.Position, c.rows, c.position)
		}
		told := s.Explain(dberr.New(dberr.Unavailable, "gone")).Error()
		if c.partly == "" && told != "gone" || !strings.Contains(told, c.partly) {
			t.Errorf("%s: %q, want %q", c.name, told, c.partly)
		}
	}
}
