package catalog

import (
	"cmp"
	"slices"

	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// Index is an order of a table's rows, within each partition, by other columns than the primary key's.
type Index struct {
	// ID is unique among the indexes and columns that the table has or had.
	ID uint32
	// Name is as it was written.
	Name    string
	Columns []IndexColumn
	// Unique: no two rows of a partition have the same values. NULL equals nothing.
	Unique bool
	// Job gives the rows there their entries. Until it has ended, writes keep the index and nothing may read it.
	Job string

	places []int
}

// Places are the positions of the columns in the table's Columns, without that of _seq. Table.Index fills them in.
func (x *Index) Places() []int { return x.places }

func (t *Table) findPlaces() {
	t.Indexes = slices.Clone(t.Indexes) // t may be a copy of a table that others read
	for n := range t.Indexes {
		x := &t.Indexes[n]
		x.places = make([]int, 0, len(x.Columns))
		for _, c := range x.Columns {
			if i, ok := t.byID[c.ID]; ok {
				x.places = append(x.places, i)
			}
		}
	}
}

// IndexColumn is a column that an index sorts by.
type IndexColumn struct {
	// ID is a column's, or SeqColumnID as the last, which is always ascending.
	ID         uint32
	Descending bool
	NullsFirst bool
}

// Ready reports whether every row has its entry.
func (x *Index) Ready() bool { return x.Job == "" }

// ByPosition reports whether the index ends with the order in which rows were written.
func (x *Index) ByPosition() bool {
	return len(x.Columns) > 0 && x.Columns[len(x.Columns)-1].ID == SeqColumnID
}

// Automatic reports whether the index is the one that new tables get by themselves: the order in which rows were written.
func (x *Index) Automatic() bool { return len(x.Columns) == 1 && x.ByPosition() }

// IndexNamed finds an index by its name in any case.
func (t *Table) IndexNamed(name string) (*Index, bool) {
	i := slices.IndexFunc(t.Indexes, func(x Index) bool { return SameName(x.Name, name) })
	if i < 0 {
		return nil, false
	}
	return &t.Indexes[i], true
}

// IndexToProto converts for the wire and for the catalog's disk state.
func IndexToProto(x *Index) *catalogv1.Index {
	p := &catalogv1.Index{Id: x.ID, Name: FoldName(x.Name), WrittenName: WrittenName(x.Name), Unique: x.Unique, Job: x.Job}
	for _, c := range x.Columns {
		p.Columns = append(p.Columns, &catalogv1.IndexColumn{ColumnId: c.ID, Descending: c.Descending, NullsFirst: c.NullsFirst})
	}
	return p
}

func indexFromProto(p *catalogv1.Index) Index {
	x := Index{ID: p.GetId(), Name: cmp.Or(p.GetWrittenName(), p.GetName()), Unique: p.GetUnique(), Job: p.GetJob()}
	for _, c := range p.GetColumns() {
		x.Columns = append(x.Columns, IndexColumn{ID: c.GetColumnId(), Descending: c.GetDescending(), NullsFirst: c.GetNullsFirst()})
	}
	return x
}
