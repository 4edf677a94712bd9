package rowbatch

import (
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// PaddedKey holds the length of a CHAR(n) column in a schema of ShownSchema.
const PaddedKey = "kalam.padded"

// ZoneKey marks a column of a schema of ShownSchema that holds points in time, as TIMESTAMPTZ does. The values are the same without it.
const ZoneKey = "kalam.zone"

// ShownSchema is SchemaOf for rows that leave the server: it says which columns Pad has to fill, and which are TIMESTAMPTZ, and
// which have a type of PostgreSQL's alone.
func ShownSchema(columns []catalog.Column) (*arrow.Schema, error) {
	schema, err := SchemaOf(columns)
	if err != nil {
		return nil, err
	}
	fields := schema.Fields()
	for i := range columns {
		if m := columns[i].Modifier; m.Length > 0 && columns[i].Type.Element().Kind == catalog.Text {
			key, oid := LengthKey, catalog.OIDVarchar
			if m.Padded {
				key, oid = PaddedKey, catalog.OIDBPChar
			}
			fields[i] = WithPostgresOID(withKey(fields[i], key, strconv.FormatUint(uint64(m.Length), 10)), oid)
		}
		if columns[i].WithTimeZone {
			fields[i] = Zoned(fields[i])
		}
		if columns[i].Type.Kind == catalog.Array {
			fields[i] = WithPostgresOID(fields[i], columns[i].ShownType().OID())
		}
		if oid := columns[i].PostgresOID; oid != 0 {
			fields[i] = WithPostgresOID(fields[i], oid)
		}
	}
	return arrow.NewSchema(fields, nil), nil
}

func withKey(f arrow.Field, key, value string) arrow.Field {
	keys, values := f.Metadata.Keys(), f.Metadata.Values()
	if i := f.Metadata.FindKey(key); i >= 0 {
		keys, values = slices.Delete(slices.Clone(keys), i, i+1), slices.Delete(slices.Clone(values), i, i+1)
	}
	f.Metadata = arrow.NewMetadata(append(keys, key), append(values, value))
	return f
}

// Computed removes the id and the flags, which only the columns of tables have.
func Computed(f arrow.Field) arrow.Field {
	var keys, values []string
	for i, key := range f.Metadata.Keys() {
		if key != FlagsKey && key != ColumnIDKey {
			keys, values = append(keys, key), append(values, f.Metadata.Values()[i])
		}
	}
	f.Metadata = arrow.NewMetadata(keys, values)
	return f
}

// Zoned marks a field as one of points in time.
func Zoned(f arrow.Field) arrow.Field { return withKey(f, ZoneKey, "UTC") }

// IsZoned reports whether a field holds points in time.
func IsZoned(f arrow.Field) bool { return f.Metadata.FindKey(ZoneKey) >= 0 }

// ShownType is the type as which clients see a field.
func ShownType(f arrow.Field) catalog.Type {
	t := TypeOf(f)
	if IsZoned(f) {
		return t.WithElement(catalog.DateTime)
	}
	if t.Kind == catalog.JSON && PostgresOID(f) == catalog.OIDJSON {
		t.ElemOID = uint16(catalog.OIDJSON)
	}
	if t.Elem == catalog.Text || t.Elem == catalog.JSON {
		t.ElemOID = uint16(catalog.ElementOID(PostgresOID(f)))
	}
	return t
}

// padding is the length that a field's values are filled up to; 0: they stay as they are.
func padding(f arrow.Field) int {
	s, _ := f.Metadata.GetValue(PaddedKey)
	n, err := strconv.Atoi(s)
	if err != nil {
		return 0
	}
	return n
}

// HasPadded reports whether Pad has something to do.
func HasPadded(schema *arrow.Schema) bool {
	for i := range schema.NumFields() {
		if padding(schema.Field(i)) > 0 {
			return true
		}
	}
	return false
}

// Pad shows the values of CHAR(n) columns, which are kept without the spaces at their end, in their length. The caller releases both batches.
func Pad(rec arrow.RecordBatch) arrow.RecordBatch {
	columns := make([]arrow.Array, rec.NumCols())
	for i := range columns {
		columns[i] = rec.Column(i)
		if n := padding(rec.Schema().Field(i)); n > 0 {
			columns[i] = padded(columns[i], n)
			defer columns[i].Release()
		}
	}
	return array.NewRecordBatch(rec.Schema(), columns, rec.NumRows())
}

// padded fills strings, or the strings in lists, up to n characters. The caller releases the result.
func padded(column arrow.Array, n int) arrow.Array {
	switch c := column.(type) {
	case *array.String:
		b := array.NewStringBuilder(memory.DefaultAllocator)
		defer b.Release()
		for row := range c.Len() {
			if c.IsNull(row) {
				b.AppendNull()
			} else {
				b.Append(datum.Pad(c.Value(row), n))
			}
		}
		return b.NewArray()
	case *array.List:
		elements := padded(c.ListValues(), n)
		defer elements.Release()
		data := array.NewData(c.DataType(), c.Len(), c.Data().Buffers(), []arrow.ArrayData{elements.Data()}, c.NullN(), c.Data().Offset())
		defer data.Release()
		return array.MakeFromData(data)
	}
	column.Retain()
	return column
}

// IsPadded reports whether a field is a CHAR(n) column that Pad fills.
func IsPadded(f arrow.Field) bool { return padding(f) > 0 }
