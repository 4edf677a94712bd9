package tabledef

import (
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

const (
	// indexesMax bounds the indexes of a table, each of which every write keeps.
	indexesMax = 32
	// indexColumnsMax is PostgreSQL's.
	indexColumnsMax = 32
)

// indexing adds indexes to a table's definition.
type indexing struct {
	p *catalogv1.Table
	// label ends the names of those that have none.
	label string
	taken func(name string) bool
}

// add gives an index an id that no column or index of the table ever had.
func (g indexing) add(in *catalogv1.Index) error {
	if n := len(g.p.GetIndexes()); n >= indexesMax {
		return dberr.New(dberr.LimitExceeded, "Table %s.%s has %d indexes, which is the limit (indexesMax)", g.p.GetNamespace(), g.p.GetName(), n)
	}
	x := &catalogv1.Index{Id: g.p.GetNextColumnId(), Name: catalog.FoldName(in.GetName()), WrittenName: in.GetWrittenName(), Columns: in.GetColumns(),
		Unique: in.GetUnique()}
	if err := checkIndex(g.p, x); err != nil {
		return err
	}
	taken := func(name string) bool {
		name = catalog.FoldName(name)
		return name == g.p.GetName() || g.taken(name) || slices.ContainsFunc(g.p.GetIndexes(), func(o *catalogv1.Index) bool { return o.GetName() == name })
	}
	if x.GetName() == "" {
		nameIndex(g.p, x, g.label, taken)
	}
	if err := checkIndexName(x.GetName(), x.GetWrittenName()); err != nil {
		return err
	}
	if taken(x.GetName()) {
		return dberr.New(dberr.AlreadyExists, "%s.%s is the name of another table or index", g.p.GetNamespace(), x.GetName())
	}
	g.p.NextColumnId++
	g.p.Indexes = append(g.p.Indexes, x)
	return nil
}

// AddIndexes adds the indexes that a new table comes with. There are no rows, so they are ready.
func AddIndexes(p *catalogv1.Table, taken func(name string) bool) error {
	indexes := p.GetIndexes()
	p.Indexes = nil
	g := indexing{p: p, taken: taken}
	for _, x := range indexes {
		if g.label = catalog.IndexLabel; x.GetUnique() { // only a constraint makes one here
			g.label = catalog.UniqueLabel
		}
		if err := g.add(x); err != nil {
			return err
		}
	}
	return nil
}

// RenameIndexes gives the indexes of a restored table free names where others have theirs by now: named reports what the namespace has, and restored
// are the tables that come back together with p.
func RenameIndexes(p *catalogv1.Table, named func(name string) bool, restored []*catalogv1.Table) {
	taken := func(name string) bool {
		name = catalog.FoldName(name)
		return named(name) ||
			slices.ContainsFunc(restored, func(o *catalogv1.Table) bool { return o.GetNamespace() == p.GetNamespace() && o.GetName() == name }) ||
			slices.ContainsFunc(p.GetIndexes(), func(o *catalogv1.Index) bool { return o.GetName() == name })
	}
	for _, x := range p.GetIndexes() {
		if named(x.GetName()) {
			nameIndex(p, x, catalog.IndexLabel, taken)
		}
	}
}

// nameIndex names an index after its table and columns.
func nameIndex(p *catalogv1.Table, x *catalogv1.Index, label string, taken func(name string) bool) {
	name := catalog.IndexName(catalog.TableFromProto(p).ShownName(), columnNames(p, x), label, taken)
	x.Name, x.WrittenName = catalog.FoldName(name), catalog.WrittenName(name)
}

func checkIndexName(name, written string) error {
	if written == "" {
		return CheckName("Index", name, "")
	}
	if err := catalog.CheckWrittenIndex(written); err != nil {
		return err
	}
	if catalog.FoldName(written) != name {
		return dberr.New(dberr.InvalidArgument, "index name %q is not what %q is found by", name, written)
	}
	return nil
}

// columnNames are those of an index as they were written.
func columnNames(p *catalogv1.Table, x *catalogv1.Index) (names []string) {
	t := catalog.TableFromProto(p)
	for _, c := range x.GetColumns() {
		if of, ok := t.AnyColumn(c.GetColumnId()); ok {
			names = append(names, of.Name)
		}
	}
	return names
}

// checkIndex checks an index by the definition of its table.
func checkIndex(p *catalogv1.Table, x *catalogv1.Index) error {
	name := fmt.Sprintf("%s.%s", p.GetNamespace(), p.GetName())
	switch n := len(x.GetColumns()); {
	case catalog.TableKind(p.GetKind()) == catalog.StreamTable:
		return dberr.New(dberr.Unsupported, "%s is a STREAM table, whose rows are few and in memory: it has no indexes", name)
	case n == 0 || n > indexColumnsMax:
		return dberr.New(dberr.InvalidArgument, "an index of %s with %d columns, 1 to %d are possible (indexColumnsMax)", name, n, indexColumnsMax)
	case x.GetUnique() && p.GetPartitions() > 0:
		return dberr.New(dberr.Unsupported, "%s is partitioned: rows of different partitions are not compared, so it has no UNIQUE indexes", name)
	}
	for i, c := range x.GetColumns() {
		if slices.ContainsFunc(x.GetColumns()[:i], func(o *catalogv1.IndexColumn) bool { return o.GetColumnId() == c.GetColumnId() }) {
			return dberr.New(dberr.InvalidArgument, "an index of %s names a column twice", name)
		}
		if c.GetColumnId() == catalog.SeqColumnID {
			if i < len(x.GetColumns())-1 || c.GetDescending() || x.GetUnique() {
				return dberr.New(dberr.InvalidOperation, "%s can only be the last column of an index that is not UNIQUE, in ascending order", catalog.SeqColumn)
			}
			continue
		}
		at := slices.IndexFunc(p.GetColumns(), func(o *catalogv1.Column) bool { return o.GetId() == c.GetColumnId() && !o.GetHidden() })
		if at < 0 {
			return dberr.New(dberr.ColumnNotFound, "Table %s has no column %d for an index", name, c.GetColumnId())
		}
		if err := checkIndexable(p.GetColumns()[at]); err != nil {
			return err
		}
	}
	return nil
}

// checkIndexable refuses columns whose values have no order, or are equal in more than one form.
func checkIndexable(c *catalogv1.Column) error {
	typ := catalog.TypeFromProto(c.GetType())
	switch {
	case !typ.Ordered():
		return dberr.New(dberr.Unsupported, "Column '%s' is %s, whose values have no order: it cannot be in an index", c.GetName(), typ)
	case c.GetType().GetPadded():
		return dberr.New(dberr.Unsupported, "Column '%s' is CHAR(%d), which ignores trailing spaces: it cannot be in an index; use VARCHAR instead",
			c.GetName(), c.GetType().GetLength())
	}
	return nil
}

func (a Alteration) createIndex(in *catalogv1.Index) error {
	if a.Job == "" {
		return dberr.New(dberr.InvalidArgument, "an index without the id of the job that builds it")
	}
	if err := (indexing{p: a.Table, label: catalog.IndexLabel, taken: a.Taken}).add(in); err != nil {
		return err
	}
	a.Table.Indexes[len(a.Table.Indexes)-1].Job = a.Job
	return nil
}

// index finds an index by its folded name.
func (a Alteration) index(name string) (int, error) {
	i := slices.IndexFunc(a.Table.GetIndexes(), func(x *catalogv1.Index) bool { return x.GetName() == catalog.FoldName(name) })
	if i < 0 {
		return 0, dberr.New(dberr.NotFound, "Table %s.%s has no index '%s'", a.Table.GetNamespace(), a.Table.GetName(), name)
	}
	return i, nil
}

func (a Alteration) dropIndex(name string) error {
	i, err := a.index(name)
	if err == nil {
		a.Table.Indexes = slices.Delete(a.Table.Indexes, i, i+1)
	}
	return err
}

func (a Alteration) renameIndex(r *catalogv1.RenameIndex) error {
	i, err := a.index(r.GetName())
	if err != nil {
		return err
	}
	x, to := a.Table.Indexes[i], catalog.FoldName(r.GetTo())
	if err := checkIndexName(to, r.GetWrittenTo()); err != nil {
		return err
	}
	if to != x.GetName() && (to == a.Table.GetName() || a.Taken(to)) {
		return dberr.New(dberr.AlreadyExists, "%s.%s is the name of another table or index", a.Table.GetNamespace(), to)
	}
	x.Name, x.WrittenName = to, r.GetWrittenTo()
	return nil
}

// dropIndexesOf drops the indexes that a column is in, as it is dropped.
func (a Alteration) dropIndexesOf(column uint32) {
	a.Table.Indexes = slices.DeleteFunc(a.Table.GetIndexes(), func(x *catalogv1.Index) bool {
		return slices.ContainsFunc(x.GetColumns(), func(c *catalogv1.IndexColumn) bool { return c.GetColumnId() == column })
	})
}
