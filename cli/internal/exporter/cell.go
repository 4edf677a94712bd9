package exporter

import (
	"encoding/hex"
	"encoding/json"
	"math"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/google/uuid"

	"github.com/kalamdb/kalamdb-go/cli/internal/infinity"
)

// Keys and values of a field's metadata by which the server tells what Arrow's types do not.
const (
	typeKey, zoneKey   = "kalam.type", "kalam.zone"
	typeJSON, typeUUID = `"Json"`, `"Uuid"`
)

// form is what a value is in JSON.
type form uint8

const (
	quoted form = iota
	// bare values are JSON as they are: numbers, true and false, documents.
	bare
	// floats are numbers, or texts such as NaN.
	floats
)

// column writes the values of one column.
type column struct {
	name string
	form form
	// text: values are what people have written, and may begin with anything.
	text bool
	// number: values are numbers.
	number bool
	// append adds the value of a row that is not NULL, as PostgreSQL writes it.
	append func(dst []byte, values arrow.Array, row int) []byte
}

func columnsOf(schema *arrow.Schema) []column {
	out := make([]column, schema.NumFields())
	for i, f := range schema.Fields() {
		out[i] = columnOf(f)
	}
	return out
}

// isType reports what the server says of a field.
func isType(f arrow.Field, name string) bool {
	t, ok := f.Metadata.GetValue(typeKey)
	return ok && t == name
}

func columnOf(f arrow.Field) column {
	c := column{name: f.Name, form: quoted, append: appendOther}
	switch t := f.Type.(type) {
	case *arrow.BooleanType:
		c.form, c.append = bare, appendBool
	case *arrow.Int8Type, *arrow.Int16Type, *arrow.Int32Type, *arrow.Int64Type, *arrow.Uint8Type, *arrow.Uint16Type, *arrow.Uint32Type, *arrow.Uint64Type:
		c.form, c.number = bare, true
	case *arrow.Decimal128Type:
		c.form, c.number, c.append = bare, true, func(dst []byte, values arrow.Array, row int) []byte {
			return append(dst, values.(*array.Decimal128).Value(row).ToString(t.Scale)...)
		}
	case *arrow.Float32Type:
		c.form, c.number, c.append = floats, true, appendFloat32
	case *arrow.Float64Type:
		c.form, c.number, c.append = floats, true, appendFloat64
	case *arrow.StringType:
		c.append, c.text = appendString, !isType(f, typeJSON)
		if !c.text {
			c.form = bare
		}
	case *arrow.BinaryType:
		c.append = appendBytes
	case *arrow.FixedSizeBinaryType:
		c.append = appendFixed
		if isType(f, typeUUID) {
			c.append = appendUUID
		}
	case *arrow.TimestampType:
		layout := "2006-01-02 15:04:05.999999"
		if t.TimeZone != "" || f.Metadata.FindKey(zoneKey) >= 0 {
			layout += "+00"
		}
		c.append = func(dst []byte, values arrow.Array, row int) []byte {
			v := values.(*array.Timestamp).Value(row)
			if word := infinity.Format(int64(v), infinity.Timestamp); word != "" {
				return append(dst, word...)
			}
			return v.ToTime(t.Unit).UTC().AppendFormat(dst, layout)
		}
	case *arrow.Date32Type:
		c.append = appendDate
	case *arrow.Time64Type:
		c.append = appendTime
	case *arrow.ListType:
		c.form, c.append = bare, columnOf(elementOf(f, t)).appendList
	case *arrow.FixedSizeListType, *arrow.StructType, *arrow.MapType:
		c.form, c.append = bare, appendNested
	}
	return c
}

func appendOther(dst []byte, values arrow.Array, row int) []byte {
	if v, ok := values.(*array.Int64); ok { // most numbers
		return strconv.AppendInt(dst, v.Value(row), 10)
	}
	return append(dst, values.ValueStr(row)...)
}

func appendBool(dst []byte, values arrow.Array, row int) []byte {
	return strconv.AppendBool(dst, values.(*array.Boolean).Value(row))
}

func appendFloat32(dst []byte, values arrow.Array, row int) []byte {
	return appendFloat(dst, float64(values.(*array.Float32).Value(row)), 32)
}

func appendFloat64(dst []byte, values arrow.Array, row int) []byte {
	return appendFloat(dst, values.(*array.Float64).Value(row), 64)
}

// appendFloat writes as few digits as bring back the same number.
func appendFloat(dst []byte, f float64, bits int) []byte {
	const least, most = 1e-5, 1e15 // beyond them an exponent reads better
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		return append(dst, "NaN"...)
	case math.IsInf(f, 0):
		if f < 0 {
			dst = append(dst, '-')
		}
		return append(dst, "Infinity"...)
	case size != 0 && size < least, size >= most:
		return strconv.AppendFloat(dst, f, 'e', -1, bits)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, bits)
}

func appendString(dst []byte, values arrow.Array, row int) []byte {
	return append(dst, values.(*array.String).Value(row)...)
}

func appendBytes(dst []byte, values arrow.Array, row int) []byte {
	return hex.AppendEncode(append(dst, `\x`...), values.(*array.Binary).Value(row))
}

func appendFixed(dst []byte, values arrow.Array, row int) []byte {
	return hex.AppendEncode(append(dst, `\x`...), values.(*array.FixedSizeBinary).Value(row))
}

func appendUUID(dst []byte, values arrow.Array, row int) []byte {
	id, err := uuid.FromBytes(values.(*array.FixedSizeBinary).Value(row))
	if err != nil {
		return appendFixed(dst, values, row)
	}
	return append(dst, id.String()...)
}

func appendDate(dst []byte, values arrow.Array, row int) []byte {
	v := values.(*array.Date32).Value(row)
	if word := infinity.Format(int64(v), infinity.Date); word != "" {
		return append(dst, word...)
	}
	return v.ToTime().AppendFormat(dst, time.DateOnly)
}

func appendTime(dst []byte, values arrow.Array, row int) []byte {
	v := values.(*array.Time64)
	return v.Value(row).ToTime(v.DataType().(*arrow.Time64Type).Unit).AppendFormat(dst, "15:04:05.999999")
}

// appendNested writes lists, such as embeddings, as JSON.
func appendNested(dst []byte, values arrow.Array, row int) []byte {
	if list, ok := values.(*array.FixedSizeList); ok {
		if numbers, ok := list.ListValues().(*array.Float32); ok {
			begin, end := list.ValueOffsets(row)
			dst = append(dst, '[')
			for i := begin; i < end; i++ {
				if i > begin {
					dst = append(dst, ',')
				}
				dst = appendFloat(dst, float64(numbers.Value(int(i))), 32)
			}
			return append(dst, ']')
		}
	}
	raw, err := json.Marshal(values.GetOneForMarshal(row))
	if err != nil {
		return append(dst, values.ValueStr(row)...)
	}
	return append(dst, raw...)
}
