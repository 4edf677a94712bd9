package catalog

import "testing"

// ALTER TABLE tries changes on a copy of a table that other statements use.
func TestACopyOfATableLeavesItsIndexesAlone(t *testing.T) {
	table := (&Table{Columns: []Column{{ID: 1, Name: "a"}, {ID: 2, Name: "b"}}, Indexes: []Index{{Columns: []IndexColumn{{ID: 2}}}}}).Index()
	without := *table
	without.Columns = table.Columns[1:]
	without.Index()
	if was, now := table.Indexes[0].Places()[0], without.Indexes[0].Places()[0]; was != 1 || now != 0 {
		t.Errorf("the column is at %d in the table and at %d in the copy, want 1 and 0", was, now)
	}
}
