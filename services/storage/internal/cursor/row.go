package cursor

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/snowflake"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
)

// row is the row under a cursor. Its values share the memory of the iterator or the segment that it came from.
type row struct {
	// key is the primary key, without the partition's prefix.
	key     []byte
	version keycodec.Version
	user    datum.Datum
	values  rowcodec.Row
	// places are the positions in values by column id. Ids are small and dense.
	places []int32
	// decoded says that values has all needed columns. accepted says that the previous row was accepted.
	decoded, accepted bool
}

func newRow(t *catalog.Table) row {
	r := row{values: rowcodec.NewRow(t)}
	for i := range t.Columns {
		for uint32(len(r.places)) <= t.Columns[i].ID {
			r.places = append(r.places, 0) // dropped columns are refused before any row is read
		}
		r.places[t.Columns[i].ID] = int32(i)
	}
	return r
}

// Column implements predicate.RowReader.
func (r *row) Column(id uint32) datum.Datum {
	if id < uint32(len(r.places)) {
		return r.values.Values[r.places[id]]
	}
	return SystemColumn(id, &r.version, r.user)
}

// SystemColumn returns the value of a system column for a version of a user's row, and NULL for any other id.
func SystemColumn(id uint32, v *keycodec.Version, user datum.Datum) datum.Datum {
	switch id {
	case catalog.SeqColumnID:
		return datum.Int(int64(v.Seq))
	case catalog.DeletedColumnID:
		return datum.Bool(v.Deleted)
	case catalog.UpdatedColumnID:
		return datum.Timestamp(snowflake.Time(v.Seq, snowflake.SeqEpoch).UnixMicro())
	case catalog.UserIDColumnID:
		return user
	}
	return datum.Null
}

// accepts decodes and tests the row that an access has just found.
func (c *Cursor) accepts() (ok bool, err error) {
	r, a := &c.row, c.access
	if r.version.Deleted && !c.node.Scan.IncludeDeleted {
		return false, nil
	}
	if r.decoded = a.covering; a.tested == nil {
		if c.partition.condition.program != nil { // a policy that reads no column, such as false
			return c.test(r)
		}
		return true, nil
	}
	if !a.covering {
		// After an accepted row the next one is often accepted too, so it is decoded only once.
		columns := a.tested
		if r.decoded = r.accepted && !a.sorted; r.decoded {
			columns = a.all
		}
		if err := columns.DecodeShared(r.version.Row, &r.values); err != nil {
			return false, err
		}
	}
	r.accepted, err = c.test(r)
	return r.accepted, err
}

// test checks the terms that the access does not enforce, and the condition.
func (c *Cursor) test(r predicate.RowReader) (bool, error) {
	if !c.inRanges(c.access.rowTests, r) {
		return false, nil
	}
	if program := c.partition.condition.program; program != nil {
		return program.Matches(&c.partition.view.options.Env, r)
	}
	return true, nil
}

func (c *Cursor) inRanges(columns []uint32, r predicate.RowReader) bool {
	for _, id := range columns {
		if !contains(c.ranges.of(id), r.Column(id)) {
			return false
		}
	}
	return true
}

// decode makes all needed columns of an accepted row readable.
func (c *Cursor) decode() error {
	if r := &c.row; !r.decoded && len(c.node.Slots) > 0 {
		return c.access.all.DecodeShared(r.version.Row, &r.values)
	}
	return nil
}

func (c *Cursor) output(frame []datum.Datum) error {
	if err := c.decode(); err != nil {
		return err
	}
	for i, id := range c.node.Scan.Columns {
		frame[c.node.Slots[i]] = c.row.Column(id)
	}
	return nil
}

// segmentRow is a row of a segment before it is encoded, with the system columns that no file has.
type segmentRow struct {
	cells predicate.RowReader
	user  datum.Datum
}

// Column implements predicate.RowReader.
func (s *segmentRow) Column(id uint32) datum.Datum { return SegmentColumn(s.cells, id, s.user) }

// SegmentColumn returns a column of a user's row in a segment.
func SegmentColumn(cells predicate.RowReader, id uint32, user datum.Datum) datum.Datum {
	if id != catalog.UpdatedColumnID && id != catalog.UserIDColumnID {
		return cells.Column(id)
	}
	return SystemColumn(id, &keycodec.Version{Seq: uint64(cells.Column(catalog.SeqColumnID).AsInt())}, user)
}

// mayAccept tests a row of a segment. An error counts as true, because a newer version may hide the row. If none does,
// accepts returns the error.
func (c *Cursor) mayAccept(r *segmentRow) bool {
	ok, err := c.test(r)
	return ok || err != nil
}
