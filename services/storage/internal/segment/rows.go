package segment

import (
	"bytes"
	"context"
	"sort"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
)

// Pages is where the pages come from that are not in memory.
type Pages interface {
	// Reader opens the segment, which stays open as long as its rows are read.
	Reader(ctx context.Context) (*Reader, error)
	// Read notes that a page was read, and that the group has so many bytes more in memory.
	Read(g *Group, bytes int)
	// Failed notes that a row cannot be read, and returns what to tell the caller.
	Failed(err error) error
}

// Rows are the versions of a row group as a version of their table has them, ascending by key. A page is read when one of its rows is looked
// at, and a row is encoded when it is asked for. Rows are for one goroutine; Group is what they share.
type Rows struct {
	ctx   context.Context
	group *Group
	from  Pages
	table *catalog.Table
	// columns are those to read: first the key's, then _seq and _deleted, then the others.
	columns []cell
	key     []datum.Datum
	row     rowcodec.Row
	// absent is what the table shows of columns that the file does not have; nil: not known yet.
	absent *rowcodec.Row
	cells  Cells
	// memory has the latest keys and rows. What was returned stays as it is.
	memory []byte
	// probe is the key that was compared last. keysInMemory is set once all pages of the key were found in memory.
	probe        []byte
	keysInMemory bool
	// keys is nil until the group has been searched often.
	keys *keyIndex
	// err is why a value is missing.
	err error
}

// cell is a column, and the page with the row that was looked at last.
type cell struct {
	piece

	leaf int
	// place is where its values go in the table's columns; those of _seq and _deleted go nowhere.
	place int
	id    uint32
	typ   catalog.Type
	// ints are the page's values if they are BIGINTs and none is NULL; zero says that all its truth values are false.
	ints []int64
	zero bool
}

const (
	memoryMin = 1 << 10
	memoryMax = 64 << 10
)

// Rows reads columns of a row group for table t: the columns with the ids given, nil for all. The others are NULL. The versions have t's
// schema version, as their rows are encoded anew for it.
func (g *Group) Rows(ctx context.Context, from Pages, t *catalog.Table, columnIDs []uint32) (*Rows, error) {
	r := &Rows{ctx: ctx, group: g, from: from, table: t, key: make([]datum.Datum, len(t.Key())), row: rowcodec.NewRow(t), keys: g.keys.Load()}
	r.cells.rows = r
	r.columns = make([]cell, 0, len(t.Key())+2+len(columnIDs))
	for n := range t.Key() {
		if !r.add(t.KeyColumn(n).ID, t.Key()[n]) {
			return nil, corrupt("it lacks the key column %s", t.KeyColumn(n).Name)
		}
	}
	if !r.add(catalog.SeqColumnID, -1) || !r.add(catalog.DeletedColumnID, -1) {
		return nil, corrupt("it lacks %s or %s", catalog.SeqColumn, catalog.DeletedColumn)
	}
	for i := range t.Columns {
		id := t.Columns[i].ID
		if wanted := columnIDs == nil || contains(columnIDs, id); wanted && r.find(id) == nil {
			r.add(id, i)
		}
	}
	return r, nil
}

func contains(ids []uint32, id uint32) bool {
	for _, have := range ids {
		if have == id {
			return true
		}
	}
	return false
}

// add has a column read; false when the file does not have it.
func (r *Rows) add(id uint32, place int) bool {
	leaf := r.group.schema.leaf(id)
	if leaf < 0 {
		return false
	}
	r.columns = append(r.columns, cell{leaf: leaf, place: place, id: id, typ: r.group.schema.types[leaf]})
	return true
}

func (r *Rows) find(id uint32) *cell {
	for i := range r.columns {
		if r.columns[i].id == id {
			return &r.columns[i]
		}
	}
	return nil
}

// Len is how many there are.
func (r *Rows) Len() int { return r.group.rows }

// value is what row i has in a column. When it cannot be read, it is NULL, and r.err says why.
func (r *Rows) value(c *cell, i int) datum.Datum {
	if (i < c.first || i >= c.end) && !r.enter(c, i) {
		return datum.Null
	}
	at := i - c.first
	if c.ints != nil {
		return datum.Int(c.ints[at])
	}
	switch column := c.column.(type) {
	case *array.String:
		if datum.KindOf(c.typ) == datum.KindText && !column.IsNull(at) {
			return datum.Text(column.Value(at)) // shares the page's memory
		}
	case *array.List:
		if c.typ.Kind == catalog.Embedding {
			return embeddingAt(column, at)
		}
	}
	return rowbatch.DatumAt(c.column, at, c.typ)
}

// fail ends the reading of rows.
func (r *Rows) fail(err error) error {
	if r.err == nil {
		r.err = r.from.Failed(err)
	}
	return r.err
}

// enter finds the page that has a row.
func (r *Rows) enter(c *cell, i int) bool {
	if r.err != nil {
		return false
	}
	p, ok := r.group.find(c.leaf, i)
	if !ok {
		if err := r.read(c.leaf, i); err != nil {
			return r.fail(err) == nil
		}
		p, _ = r.group.find(c.leaf, i)
	}
	c.piece, c.ints, c.zero = p, nil, false
	if p.column.NullN() > 0 {
		return true
	}
	switch column := p.column.(type) {
	case *array.Int64:
		if c.typ.Kind == catalog.BigInt {
			c.ints = column.Int64Values()
		}
	case *array.Boolean:
		data := column.Data()
		c.zero = bitutil.CountSetBits(data.Buffers()[1].Bytes(), data.Offset(), column.Len()) == 0
	}
	return true
}

func (r *Rows) read(leaf, i int) (err error) {
	defer recovered(&err)
	reader, err := r.from.Reader(r.ctx)
	if err != nil {
		return err
	}
	firsts, n, page, err := reader.page(r.ctx, r.group.number, leaf, i)
	if err != nil {
		return err
	}
	r.from.Read(r.group, r.group.keep(leaf, firsts, n, page))
	return nil
}

// appendKey encodes the key of a row.
func (r *Rows) appendKey(to []byte, i int) ([]byte, error) {
	for n := range r.key {
		c := &r.columns[n]
		if r.key[n] = r.value(c, i); r.err != nil {
			return nil, r.err
		}
		if r.key[n].IsNull() {
			return nil, r.fail(corrupt("a row without its key column %s", r.table.KeyColumn(n).Name))
		}
	}
	return keycodec.AppendKeyValues(to, r.key), nil
}

// Key is the key of a row, in memory that is not used again.
func (r *Rows) Key(i int) ([]byte, error) {
	if r.keys != nil {
		return r.keys.at(i), nil
	}
	key, err := r.appendKey(r.room(), i)
	return r.took(key), err
}

// room is where the next key or row goes.
func (r *Rows) room() []byte {
	if free := cap(r.memory) - len(r.memory); free < min(cap(r.memory), memoryMax)/8 || free == 0 {
		r.memory = make([]byte, 0, min(max(2*cap(r.memory), memoryMin), memoryMax))
	}
	return r.memory[len(r.memory):]
}

// took notes that there is something in room.
func (r *Rows) took(b []byte) []byte {
	switch n := len(r.memory) + len(b); {
	case len(b) == 0:
	case n <= cap(r.memory) && &b[0] == &r.memory[:n][len(r.memory)]:
		r.memory = r.memory[:n]
	case len(b) <= memoryMax/4: // it had no room, and the next ones are like it
		r.memory = r.memory[:cap(r.memory)]
	}
	return b[:len(b):len(b)]
}

// Seq is the position of a row, and whether it is deleted.
func (r *Rows) Seq(i int) (seq uint64, deleted bool, err error) {
	at, gone := &r.columns[len(r.key)], &r.columns[len(r.key)+1]
	seq = uint64(r.value(at, i).AsInt())
	if !gone.zero || i < gone.first || i >= gone.end {
		deleted = r.value(gone, i).AsBool()
	}
	if r.err == nil && seq == 0 {
		return 0, false, r.fail(corrupt("a row without _seq"))
	}
	return seq, deleted, r.err
}

// Version is a row, in memory that is not used again.
func (r *Rows) Version(i int) (keycodec.Version, error) {
	v, err := r.VersionIn(r.room(), i)
	v.Row = r.took(v.Row)
	return v, err
}

// VersionIn is Version with the row appended to dst.
func (r *Rows) VersionIn(dst []byte, i int) (v keycodec.Version, err error) {
	v.SchemaVersion = r.table.SchemaVersion
	if v.Seq, v.Deleted, err = r.Seq(i); err != nil {
		return v, err
	}
	r.row.Reset()
	for n := range r.columns {
		c := &r.columns[n]
		if c.place < 0 {
			continue
		}
		value := r.value(c, i)
		if !value.IsNull() || len(r.table.Columns[c.place].Missing) > 0 { // else NULL and absent are the same
			r.row.Put(c.place, value)
		}
	}
	if r.err != nil {
		return v, r.err
	}
	v.Row = rowcodec.Append(dst, r.table, &r.row)
	return v, nil
}

// LowerBound is the first row whose key is not below key.
func (r *Rows) LowerBound(key []byte) (int, error) {
	if r.keys == nil && r.group.searches.Add(1) >= searchesBeforeIndex {
		r.indexKeys()
	}
	if r.keys != nil {
		return r.keys.lowerBound(key), nil
	}
	n := sort.Search(r.Len(), func(i int) bool { return r.compare(i, key) >= 0 })
	return n, r.err
}

// compare compares the key of a row with a key. It returns 0 after an error, which r.err then has.
func (r *Rows) compare(i int, key []byte) int {
	if r.keys != nil {
		return bytes.Compare(r.keys.at(i), key)
	}
	probe, err := r.appendKey(r.probe[:0], i)
	if err != nil {
		return 0
	}
	r.probe = probe
	return bytes.Compare(probe, key)
}

// Find returns the row that has a key. It first tries the neighbours of the row near, unless that is 0.
func (r *Rows) Find(key []byte, near int) (i int, ok bool, err error) {
	if near > 0 && near < r.Len()-1 {
		if i = near + 1; r.compare(i, key) == 0 {
			return i, r.err == nil, r.err
		}
		if i = near - 1; r.compare(i, key) == 0 {
			return i, r.err == nil, r.err
		}
	}
	if i, err = r.LowerBound(key); err != nil || i == r.Len() {
		return i, false, err
	}
	return i, r.compare(i, key) == 0 && r.err == nil, r.err
}

// KeysInMemory reports whether a key can be looked for without the file.
func (r *Rows) KeysInMemory() bool {
	r.keysInMemory = r.keysInMemory || r.keys != nil || r.group.KeysInMemory(r.table)
	return r.keysInMemory
}

// KeysInMemory reports whether a key can be looked for without the file.
func (g *Group) KeysInMemory(t *catalog.Table) bool {
	leaves := make([]int, len(t.Key()))
	for n := range leaves {
		if leaves[n] = g.schema.leaf(t.KeyColumn(n).ID); leaves[n] < 0 {
			return false
		}
	}
	return g.whole(leaves)
}

// Cells are the values of one row, as filters read them.
type Cells struct {
	rows *Rows
	i    int
	odd  bool
}

// Cells returns row i, until the next call.
func (r *Rows) Cells(i int) *Cells {
	r.cells.i, r.cells.odd = i, false
	return &r.cells
}

// Odd reports whether a value that Cells was asked for cannot be read, or is of another type than its column now: reading the row as a whole tells.
func (r *Rows) Odd() bool { return r.cells.odd }

// Column implements predicate.RowReader for the columns that are read, _seq and _deleted.
func (c *Cells) Column(id uint32) datum.Datum {
	r := c.rows
	column := r.find(id)
	if column == nil {
		c.odd = c.odd || r.group.schema.leaf(id) >= 0 // it is there and was not asked for
		return c.absent(id)
	}
	d := r.value(column, c.i)
	if r.err != nil || column.place >= 0 && !d.IsNull() && d.Kind() != datum.KindOf(r.table.Columns[column.place].Type) {
		c.odd = true
	}
	return d
}

// absent is what the table shows of a column that is younger than the file.
func (c *Cells) absent(id uint32) datum.Datum {
	r := c.rows
	if r.absent == nil {
		row := rowcodec.NewRow(r.table)
		empty := rowcodec.NewRow(r.table)
		if err := rowcodec.DecodeStored(rowcodec.Append(nil, r.table, &empty), r.table, &row); err != nil {
			c.odd = true
			return datum.Null
		}
		r.absent = &row
	}
	for i := range r.table.Columns {
		if r.table.Columns[i].ID == id {
			return r.absent.Values[i]
		}
	}
	return datum.Null
}

// typeOf is the type of a file's column. A list is an array or an embedding. An enum has the labels of the time at which
// the file was written, so its values survive RENAME VALUE.
func typeOf(f arrow.Field) catalog.Type {
	if f.Type.ID() == arrow.LIST {
		if t, ok := rowbatch.DeclaredType(f); ok && t.Kind == catalog.Array {
			return t
		}
		return catalog.Type{Kind: catalog.Embedding}
	}
	return rowbatch.TypeOf(f)
}

// embeddingAt reads a list; anything else than floats in it is NULL.
func embeddingAt(list *array.List, i int) datum.Datum {
	values, ok := list.ListValues().(*array.Float32)
	if !ok || list.IsNull(i) {
		return datum.Null
	}
	start, end := list.ValueOffsets(i)
	return datum.Embedding(values.Float32Values()[start:end])
}
