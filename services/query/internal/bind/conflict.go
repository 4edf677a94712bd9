package bind

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowwrite"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// conflict binds ON CONFLICT, which may be nil.
func (b *writeBinder) conflict(s *scope, on *sqlfront.OnConflict) error {
	if on == nil {
		return nil
	}
	c := &tree.Conflict{Where: tree.NoOutput}
	b.out.Plan.Write.Conflict = c
	if err := b.conflictKeys(c, on); err != nil || !on.Update {
		return err
	}
	if b.table.Kind == catalog.StreamTable {
		return dberr.New(dberr.InvalidOperation, "%s is a STREAM table: its rows are not changed, ON CONFLICT DO UPDATE is not possible", b.table.QualifiedName())
	}
	existing, existingSlots := b.rowItem(s, b.alias, true)
	excluded, excludedSlots := b.rowItem(s, "excluded", false)
	excluded.table = ""
	both := s.with(names{items: []*item{excluded, existing}, columns: slices.Concat(existing.columns, excluded.columns)})
	first := len(b.out.Plan.Output)
	if err := b.sets(both, on.Sets); err != nil {
		return err
	}
	where, err := b.clause(both, on.Where, "WHERE")
	if err != nil {
		return err
	}
	if where != nil {
		c.Where = b.output(where)
	}
	c.Existing, c.Excluded = b.readOf(existingSlots, first), b.readOf(excludedSlots, first)
	return nil
}

// conflictKeys finds the key that the statement names; all when it names none.
func (b *writeBinder) conflictKeys(c *tree.Conflict, on *sqlfront.OnConflict) error {
	t := b.table
	all, building := uniqueKeys(t)
	if len(on.Columns) == 0 && on.Constraint == "" {
		for _, key := range all {
			c.Keys = append(c.Keys, key.columns)
		}
		return nil
	}
	positions := make([]int, len(on.Columns))
	for i, name := range on.Columns {
		var err error
		if positions[i], err = WritableColumn(t, name); err != nil {
			return err
		}
	}
	slices.Sort(positions)
	positions = slices.Compact(positions)
	var existing []string
	for _, key := range all {
		if on.Constraint == "" && slices.Equal(slices.Sorted(slices.Values(key.columns)), positions) ||
			on.Constraint != "" && on.Constraint == catalog.FoldName(key.name) {
			c.Keys, b.write.NamesKey, b.write.OtherKeys = [][]int{key.columns}, true, len(all) > 1 || building
			return nil
		}
		existing = append(existing, "("+rowwrite.KeyText(t, key.columns)+")")
	}
	if len(existing) == 0 {
		return dberr.New(dberr.InvalidSQL, "there is no unique constraint matching ON CONFLICT: %s has neither PRIMARY KEY nor UNIQUE columns", t.QualifiedName())
	}
	return dberr.New(dberr.InvalidSQL, "there is no unique constraint matching ON CONFLICT: %s has %s", t.QualifiedName(), strings.Join(existing, " and "))
}

// uniqueKey is the positions of columns that no two rows share, with the name of their constraint.
type uniqueKey struct {
	name    string
	columns []int
}

// uniqueKeys lists the primary key unless it is hidden, then the UNIQUE columns, then the UNIQUE indexes. An index that
// is being built refuses rows, but does not know all stored ones yet.
func uniqueKeys(t *catalog.Table) (keys []uniqueKey, building bool) {
	if len(t.Key()) > 0 && !t.KeyColumn(0).Hidden {
		keys = append(keys, uniqueKey{t.KeyName(), t.Key()})
	}
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Unique && (!c.PrimaryKey || len(t.Key()) != 1) {
			keys = append(keys, uniqueKey{t.UniqueName(c), []int{i}})
		}
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Unique && x.Ready() {
			keys = append(keys, uniqueKey{x.Name, x.Places()})
		} else {
			building = building || x.Unique
		}
	}
	return keys, building
}
