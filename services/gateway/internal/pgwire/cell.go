package pgwire

import (
	"encoding/binary"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/pgrow"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
)

// cells appends the values of one column as the client wants them.
type cells struct {
	column arrow.Array
	typ    catalog.Type
	binary bool
	// texts is the column when its values are sent as they are.
	texts *array.String
	// oid is PostgreSQL's type where the column's does not tell it; see rowbatch.PostgresOID.
	oid uint32
	// fields are the types of a record's fields.
	fields []uint32
}

func newCells(column arrow.Array, t catalog.Type, oid uint32, format int32) cells {
	if t.Kind == catalog.Array || oid == catalog.OIDJSON { // whose type tells all
		oid = 0
	}
	c := cells{column: column, typ: t, oid: oid, binary: format == pgproto3.BinaryFormat}
	if texts, ok := column.(*array.String); ok && catalog.ElementOID(oid) == 0 && (!c.binary || oid != catalog.OIDInterval && oid != catalog.OIDRecord) && (t.Kind == catalog.Text || t.Kind == catalog.Enum || t.Kind == catalog.JSON && !c.binary) {
		c.texts = texts
	}
	return c
}

// append adds a value with its length before it.
func (c *cells) append(dst []byte, row int) ([]byte, error) {
	switch {
	case c.column.IsNull(row):
		return pgrow.Append(dst, datum.Null, c.typ, pgproto3.TextFormat), nil
	case c.texts != nil:
		return pgrow.AppendText(dst, c.texts.Value(row)), nil
	case c.oid != 0:
		at := len(dst)
		dst, err := c.appendOther(append(dst, 0, 0, 0, 0), row)
		binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
		return dst, err
	}
	format := int32(pgproto3.TextFormat)
	if c.binary {
		format = pgproto3.BinaryFormat
	}
	return pgrow.Append(dst, rowbatch.DatumAt(c.column, row, c.typ), c.typ, format), nil
}

// rowWriter writes the rows of a result as DataRow messages.
type rowWriter struct {
	conn    *conn
	types   []catalog.Type
	oids    []uint32 // see cells.oid
	fields  [][]uint32
	formats []int32
	columns []cells
}

func newRowWriter(c *conn, schema *arrow.Schema, formats []int32) *rowWriter {
	w := &rowWriter{conn: c, formats: formats}
	for _, f := range schema.Fields() {
		w.types, w.oids = append(w.types, rowbatch.ShownType(f)), append(w.oids, rowbatch.PostgresOID(f))
		w.fields = append(w.fields, rowbatch.FieldOIDs(f))
	}
	return w
}

// use makes a batch the one that rows are taken from.
func (w *rowWriter) use(batch arrow.RecordBatch) {
	w.columns = w.columns[:0]
	for i := range w.types {
		w.columns = append(w.columns, newCells(batch.Column(i), w.types[i], w.oids[i], pgrow.FormatAt(w.formats, i)))
		w.columns[i].fields = w.fields[i]
	}
}

// write adds a row to what is sent, and sends it when that is long.
func (w *rowWriter) write(row int) error {
	at := len(w.conn.out)
	out := pgrow.Begin(w.conn.out, len(w.columns))
	for i := range w.columns {
		var err error
		if out, err = w.columns[i].append(out, row); err != nil {
			return err
		}
	}
	pgrow.End(out, at)
	w.conn.out = out
	return w.conn.spill()
}
