package engine

import (
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	duckdb "github.com/duckdb/duckdb-go-bindings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
)

var duckTypes = map[catalog.TypeKind]duckdb.Type{
	catalog.Boolean: duckdb.TypeBoolean, catalog.SmallInt: duckdb.TypeSmallInt, catalog.Int: duckdb.TypeInteger,
	catalog.BigInt: duckdb.TypeBigInt, catalog.Float: duckdb.TypeFloat, catalog.Double: duckdb.TypeDouble,
	catalog.Text: duckdb.TypeVarchar, catalog.Bytes: duckdb.TypeBlob, catalog.JSON: duckdb.TypeVarchar,
	catalog.Timestamp: duckdb.TypeTimestamp, catalog.DateTime: duckdb.TypeTimestamp, catalog.Date: duckdb.TypeDate,
	catalog.Time: duckdb.TypeTime, catalog.UUID: duckdb.TypeUUID, catalog.File: duckdb.TypeVarchar,
}

// newLogicalType makes DuckDB's type for a column type; the caller destroys it.
func newLogicalType(t catalog.Type) duckdb.LogicalType {
	var lt duckdb.LogicalType
	switch t.Kind {
	case catalog.Decimal:
		lt = duckdb.CreateDecimalType(t.Precision, t.Scale)
	case catalog.Embedding:
		child := duckdb.CreateLogicalType(duckdb.TypeFloat)
		lt = duckdb.CreateArrayType(child, duckdb.IdxT(t.Dimension))
		duckdb.DestroyLogicalType(&child)
	default:
		lt = duckdb.CreateLogicalType(duckTypes[t.Kind])
	}
	return lt
}

// arrowType is the Arrow type of a column type between the roles (spec 1.6).
func arrowType(t catalog.Type) arrow.DataType {
	switch t.Kind {
	case catalog.Boolean:
		return arrow.FixedWidthTypes.Boolean
	case catalog.SmallInt:
		return arrow.PrimitiveTypes.Int16
	case catalog.Int:
		return arrow.PrimitiveTypes.Int32
	case catalog.BigInt:
		return arrow.PrimitiveTypes.Int64
	case catalog.Float:
		return arrow.PrimitiveTypes.Float32
	case catalog.Double:
		return arrow.PrimitiveTypes.Float64
	case catalog.Decimal:
		return &arrow.Decimal128Type{Precision: int32(t.Precision), Scale: int32(t.Scale)}
	case catalog.Bytes:
		return arrow.BinaryTypes.Binary
	case catalog.Timestamp:
		return &arrow.TimestampType{Unit: arrow.Microsecond}
	case catalog.DateTime:
		return &arrow.TimestampType{Unit: arrow.Microsecond, TimeZone: "UTC"}
	case catalog.Date:
		return arrow.FixedWidthTypes.Date32
	case catalog.Time:
		return arrow.FixedWidthTypes.Time64us
	case catalog.UUID:
		return &arrow.FixedSizeBinaryType{ByteWidth: 16}
	case catalog.Embedding:
		return arrow.FixedSizeListOf(int32(t.Dimension), arrow.PrimitiveTypes.Float32)
	}
	return arrow.BinaryTypes.String
}

// sameLayout compares types by their memory, without names and nullability of children.
func sameLayout(a, b arrow.DataType) bool {
	la, ok := a.(*arrow.FixedSizeListType)
	if !ok {
		return arrow.TypeEqual(a, b)
	}
	lb, ok := b.(*arrow.FixedSizeListType)
	return ok && la.Len() == lb.Len() && arrow.TypeEqual(la.Elem(), lb.Elem())
}

// inputField describes a column to DuckDB. A DATETIME is handed over as TIMESTAMP: same memory, and
// none of the time zone arithmetic that DuckDB's zoned type brings.
func inputField(t catalog.Type) arrow.Field {
	f := arrow.Field{Name: "c", Nullable: true}
	switch t.Kind {
	case catalog.DateTime:
		f.Type = arrowType(catalog.Type{Kind: catalog.Timestamp})
	case catalog.UUID:
		f.Type = arrowType(t)
		f.Metadata = arrow.MetadataFrom(map[string]string{"ARROW:extension:name": "arrow.uuid", "ARROW:extension:metadata": ""})
	default:
		f.Type = arrowType(t)
	}
	return f
}

// resultType finds the column type of a result column; false if DuckDB's type is not one of ours.
func resultType(lt duckdb.LogicalType) (_ catalog.Type, ok bool) {
	switch duckdb.GetTypeId(lt) {
	case duckdb.TypeDecimal:
		return catalog.Type{Kind: catalog.Decimal, Precision: duckdb.DecimalWidth(lt), Scale: duckdb.DecimalScale(lt)}, true
	case duckdb.TypeArray:
		child := duckdb.ArrayTypeChildType(lt)
		defer duckdb.DestroyLogicalType(&child)
		n := duckdb.ArrayTypeArraySize(lt)
		return catalog.Type{Kind: catalog.Embedding, Dimension: uint16(n)}, duckdb.GetTypeId(child) == duckdb.TypeFloat && n <= math.MaxUint16
	}
	kind, ok := plainResults[duckdb.GetTypeId(lt)]
	return catalog.Type{Kind: kind}, ok
}

var plainResults = map[duckdb.Type]catalog.TypeKind{
	duckdb.TypeBoolean: catalog.Boolean, duckdb.TypeSmallInt: catalog.SmallInt, duckdb.TypeInteger: catalog.Int,
	duckdb.TypeBigInt: catalog.BigInt, duckdb.TypeFloat: catalog.Float, duckdb.TypeDouble: catalog.Double,
	duckdb.TypeBlob: catalog.Bytes, duckdb.TypeDate: catalog.Date, duckdb.TypeTime: catalog.Time,
	duckdb.TypeUUID: catalog.UUID, duckdb.TypeVarchar: catalog.Text, duckdb.TypeTimestamp: catalog.Timestamp,
}
