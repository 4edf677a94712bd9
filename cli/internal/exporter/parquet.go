package exporter

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/parquet-go/parquet-go"
)

const (
	// groupRows and groupBytes bound a row group, which is kept in memory until it is whole.
	groupRows, groupBytes = 128 << 10, 32 << 20
)

// columnar writes Parquet.
type columnar struct {
	columns []parquetColumn
	file    *parquet.GenericWriter[any]
	row     parquet.Row
	cell    []byte
	rows    int // of the row group
	bytes   int
}

// parquetColumn is how a column is stored.
type parquetColumn struct {
	node parquet.Node
	// value returns the value of a row that is not NULL; for a list, that of an element. It is nil for an embedding.
	value func(values arrow.Array, row int) parquet.Value
}

// inOrder is a group whose columns stay in their order; that of the library sorts them.
type inOrder struct {
	parquet.Group
	names []string
}

// Fields implements parquet.Node.
func (g inOrder) Fields() []parquet.Field {
	fields := g.Group.Fields()
	slices.SortFunc(fields, func(a, b parquet.Field) int { return slices.Index(g.names, a.Name()) - slices.Index(g.names, b.Name()) })
	return fields
}

func newParquet(schema *arrow.Schema, to io.Writer) (writer, error) {
	w := &columnar{}
	root := inOrder{Group: parquet.Group{}}
	for _, f := range schema.Fields() {
		if _, twice := root.Group[f.Name]; twice {
			return nil, fmt.Errorf("two columns are called %s: give one another name with AS", f.Name)
		}
		c := w.column(f)
		w.columns, root.names = append(w.columns, c), append(root.names, f.Name)
		root.Group[f.Name] = parquet.Optional(c.node)
	}
	w.file = parquet.NewGenericWriter[any](to, parquet.NewSchema("rows", root), parquet.Compression(&parquet.Zstd), parquet.CreatedBy("KalamDB", "", ""))
	return w, nil
}

// column says how a field is stored. What Parquet has no type for is text.
func (w *columnar) column(f arrow.Field) parquetColumn {
	switch t := f.Type.(type) {
	case *arrow.BooleanType:
		return parquetColumn{parquet.Leaf(parquet.BooleanType), func(v arrow.Array, i int) parquet.Value { return parquet.BooleanValue(v.(*array.Boolean).Value(i)) }}
	case *arrow.Int16Type:
		return parquetColumn{parquet.Int(16), func(v arrow.Array, i int) parquet.Value { return parquet.Int32Value(int32(v.(*array.Int16).Value(i))) }}
	case *arrow.Int32Type:
		return parquetColumn{parquet.Int(32), func(v arrow.Array, i int) parquet.Value { return parquet.Int32Value(v.(*array.Int32).Value(i)) }}
	case *arrow.Int64Type:
		return parquetColumn{parquet.Int(64), func(v arrow.Array, i int) parquet.Value { return parquet.Int64Value(v.(*array.Int64).Value(i)) }}
	case *arrow.Float32Type:
		return parquetColumn{parquet.Leaf(parquet.FloatType), func(v arrow.Array, i int) parquet.Value { return parquet.FloatValue(v.(*array.Float32).Value(i)) }}
	case *arrow.Float64Type:
		return parquetColumn{parquet.Leaf(parquet.DoubleType), func(v arrow.Array, i int) parquet.Value { return parquet.DoubleValue(v.(*array.Float64).Value(i)) }}
	case *arrow.Decimal128Type:
		const size = 16
		return parquetColumn{parquet.Decimal(int(t.Scale), int(t.Precision), parquet.FixedLenByteArrayType(size)), func(v arrow.Array, i int) parquet.Value {
			n := v.(*array.Decimal128).Value(i)
			return parquet.FixedLenByteArrayValue(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(n.HighBits())), n.LowBits()))
		}}
	case *arrow.BinaryType:
		return parquetColumn{parquet.Leaf(parquet.ByteArrayType), func(v arrow.Array, i int) parquet.Value { return parquet.ByteArrayValue(v.(*array.Binary).Value(i)) }}
	case *arrow.TimestampType:
		return parquetColumn{parquet.TimestampAdjusted(parquet.Microsecond, t.TimeZone != "" || f.Metadata.FindKey(zoneKey) >= 0), func(v arrow.Array, i int) parquet.Value {
			return parquet.Int64Value(v.(*array.Timestamp).Value(i).ToTime(t.Unit).UnixMicro())
		}}
	case *arrow.Date32Type:
		return parquetColumn{parquet.Date(), func(v arrow.Array, i int) parquet.Value { return parquet.Int32Value(int32(v.(*array.Date32).Value(i))) }}
	case *arrow.ListType:
		if _, nested := t.Elem().(arrow.NestedType); !nested {
			element := w.column(elementOf(f, t))
			return parquetColumn{parquet.List(parquet.Optional(element.node)), element.value}
		}
	case *arrow.FixedSizeListType:
		if t.Elem().ID() == arrow.FLOAT32 {
			return parquetColumn{node: parquet.List(parquet.Leaf(parquet.FloatType))}
		}
	case *arrow.FixedSizeBinaryType:
		if isType(f, typeUUID) {
			return parquetColumn{parquet.UUID(), func(v arrow.Array, i int) parquet.Value {
				return parquet.FixedLenByteArrayValue(v.(*array.FixedSizeBinary).Value(i))
			}}
		}
	}
	if t, ok := f.Type.(*arrow.Time64Type); ok && t.Unit == arrow.Microsecond {
		return parquetColumn{parquet.Time(parquet.Microsecond), func(v arrow.Array, i int) parquet.Value { return parquet.Int64Value(int64(v.(*array.Time64).Value(i))) }}
	}
	return w.text(columnOf(f))
}

// text stores a column as it is in CSV.
func (w *columnar) text(c column) parquetColumn {
	node := parquet.String()
	if c.form == bare && !c.text {
		node = parquet.JSON()
	}
	return parquetColumn{node, func(v arrow.Array, i int) parquet.Value {
		from := len(w.cell)
		w.cell = c.append(w.cell, v, i) // until the row is written
		return parquet.ByteArrayValue(w.cell[from:])
	}}
}

// Definition levels of an optional column: how much of a value is there.
const (
	nothing = iota
	present
	element      // of a list; in an array it is NULL
	arrayElement // that is not NULL
)

func (w *columnar) write(batch arrow.RecordBatch) error {
	for row := range int(batch.NumRows()) {
		w.row, w.cell = w.row[:0], w.cell[:0]
		for i, c := range w.columns {
			values := batch.Column(i)
			switch {
			case values.IsNull(row):
				w.row = append(w.row, parquet.NullValue().Level(0, nothing, i))
			case c.value == nil:
				w.list(values.(*array.FixedSizeList), row, i)
			case !c.node.Leaf():
				w.array(c, values.(*array.List), row, i)
			default:
				w.add(c.value(values, row).Level(0, present, i))
			}
		}
		if _, err := w.file.WriteRows([]parquet.Row{w.row}); err != nil {
			return err
		}
		if w.rows++; w.rows < groupRows && w.bytes < groupBytes {
			continue
		}
		w.rows, w.bytes = 0, 0
		if err := w.file.Flush(); err != nil {
			return err
		}
	}
	return nil
}

func (w *columnar) add(v parquet.Value) {
	if v.Kind() == parquet.ByteArray {
		w.bytes += len(v.ByteArray())
	}
	w.row = append(w.row, v)
}

// array adds the elements of an array.
func (w *columnar) array(c parquetColumn, lists *array.List, row, column int) {
	begin, end := lists.ValueOffsets(row)
	if begin == end {
		w.add(parquet.NullValue().Level(0, present, column))
	}
	for i := int(begin); i < int(end); i++ {
		if repeated := min(i-int(begin), 1); lists.ListValues().IsNull(i) {
			w.add(parquet.NullValue().Level(repeated, element, column))
		} else {
			w.add(c.value(lists.ListValues(), i).Level(repeated, arrayElement, column))
		}
	}
	const size = 8
	w.bytes += int(end-begin) * size
}

// list adds the numbers of an embedding.
func (w *columnar) list(lists *array.FixedSizeList, row, column int) {
	numbers := lists.ListValues().(*array.Float32)
	begin, end := lists.ValueOffsets(row)
	for i := begin; i < end; i++ {
		w.row = append(w.row, parquet.FloatValue(numbers.Value(int(i))).Level(min(int(i-begin), 1), element, column))
	}
	const size = 4
	w.bytes += int(end-begin) * size
}

func (w *columnar) close() error { return w.file.Close() }
