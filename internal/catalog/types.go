package catalog

import (
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// Limits of type parameters (spec 1.6).
const (
	decimalPrecisionMax   = 38
	embeddingDimensionMax = 8192
)

var typeInfo = map[TypeKind]struct{ wire, sql string }{
	Boolean: {"Boolean", "BOOLEAN"}, SmallInt: {"SmallInt", "SMALLINT"}, Int: {"Int", "INT"},
	BigInt: {"BigInt", "BIGINT"}, Float: {"Float", "FLOAT"}, Double: {"Double", "DOUBLE"},
	Decimal: {"Decimal", "DECIMAL"}, Text: {"Text", "TEXT"}, Bytes: {"Bytes", "BYTES"}, JSON: {"Json", "JSON"},
	Timestamp: {"Timestamp", "TIMESTAMP"}, DateTime: {"DateTime", "DATETIME"}, Date: {"Date", "DATE"},
	Time: {"Time", "TIME"}, UUID: {"Uuid", "UUID"}, Embedding: {"Embedding", "EMBEDDING"}, File: {"File", "FILE"},
}

// WireName is the type's name in JSON responses without parameters, e.g. "BigInt".
func (k TypeKind) WireName() string { return typeInfo[k].wire }

// WireJSON is the type as JSON responses show it: "BigInt", {"Decimal":{"precision":10,"scale":2}},
// {"Embedding":384}.
func (t Type) WireJSON() string {
	switch t.Kind {
	case Decimal:
		return fmt.Sprintf(`{"Decimal":{"precision":%d,"scale":%d}}`, t.Precision, t.Scale)
	case Embedding:
		return fmt.Sprintf(`{"Embedding":%d}`, t.Dimension)
	}
	return `"` + t.Kind.WireName() + `"`
}

// String is the type in SQL, e.g. DECIMAL(10,2).
func (t Type) String() string {
	switch t.Kind {
	case Decimal:
		return fmt.Sprintf("DECIMAL(%d,%d)", t.Precision, t.Scale)
	case Embedding:
		return fmt.Sprintf("EMBEDDING(%d)", t.Dimension)
	}
	return typeInfo[t.Kind].sql
}

// Name is the kind's name in SQL, without a size: DECIMAL.
func (k TypeKind) Name() string { return typeInfo[k].sql }

// spellings maps every SQL spelling of spec 1.6 (lower case, single spaces, without parameters).
// pg_query's internal names (int4, bpchar, …) are spellings like any other.
var spellings = map[string]TypeKind{
	"boolean": Boolean, "bool": Boolean,
	"smallint": SmallInt, "int2": SmallInt, "tinyint": SmallInt, "smallserial": SmallInt, "serial2": SmallInt,
	"int": Int, "integer": Int, "int4": Int, "mediumint": Int, "serial": Int, "serial4": Int,
	"bigint": BigInt, "int8": BigInt, "bigserial": BigInt, "serial8": BigInt,
	"int unsigned": BigInt, "integer unsigned": BigInt, "unsigned int": BigInt, "unsigned integer": BigInt,
	"bigint unsigned": BigInt, "unsigned bigint": BigInt,
	"smallint unsigned": Int, "tinyint unsigned": SmallInt, "mediumint unsigned": Int,
	"float": Float, "float4": Float, "real": Float,
	"double": Double, "double precision": Double, "float8": Double,
	"decimal": Decimal, "numeric": Decimal,
	"text": Text, "varchar": Text, "char": Text, "character": Text, "character varying": Text, "bpchar": Text,
	"string": Text, "name": Text,
	"bytes": Bytes, "bytea": Bytes, "binary": Bytes, "varbinary": Bytes, "blob": Bytes,
	"json": JSON, "jsonb": JSON,
	"timestamp": Timestamp, "timestamptz": Timestamp, "timestamp with time zone": Timestamp,
	"timestamp without time zone": Timestamp,
	"datetime":                    DateTime, "date": Date,
	"time": Time, "time without time zone": Time,
	"uuid": UUID, "embedding": Embedding, "vector": Embedding, "file": File,
}

// jsonbForm marks the types that were declared as JSONB. It stands where every version keeps a number, so that older
// nodes hand it on.
const jsonbForm = 1

// Canonical reports whether values are kept in the one form that equal documents have, as PostgreSQL's jsonb does. Those
// of the type JSON stay as they were written.
func (t Type) Canonical() bool { return t.Kind == JSON && t.Precision == jsonbForm }

// Shown is the type as results have it, which do not tell JSONB from JSON.
func (t Type) Shown() Type {
	if t.Kind == JSON {
		t.Precision = 0
	}
	return t
}

// WithTimeZone reports whether a spelling that ParseType takes names a type of points in time.
func WithTimeZone(name string) bool {
	switch foldedType(name) {
	case "timestamptz", "timestamp with time zone", "datetime":
		return true
	}
	return false
}

// foldedType is a type's name in lower case with single spaces.
func foldedType(name string) string { return strings.Join(strings.Fields(strings.ToLower(name)), " ") }

// ParseType finds the type for an SQL spelling and its parameters.
func ParseType(name string, params []int) (Type, error) {
	folded := foldedType(name)
	kind, ok := spellings[folded]
	if !ok {
		return Type{}, dberr.New(dberr.InvalidSQL, "unknown column type %q", name)
	}
	t := Type{Kind: kind}
	if folded == "jsonb" {
		t.Precision = jsonbForm
	}
	switch kind {
	case Decimal:
		return decimalType(params)
	case Embedding:
		if len(params) != 1 || params[0] < 1 || params[0] > embeddingDimensionMax {
			return Type{}, dberr.New(dberr.InvalidSQL, "%s needs a dimension from 1 to %d, as in EMBEDDING(384)",
				strings.ToUpper(folded), embeddingDimensionMax)
		}
		t.Dimension = uint16(params[0])
	case Text, Timestamp, DateTime, Time, Bytes, Int, BigInt, SmallInt, Float:
		if len(params) > 1 { // what they mean is a Modifier's
			return Type{}, dberr.New(dberr.InvalidSQL, "%s takes at most one parameter", strings.ToUpper(folded))
		}
		if kind == Float && len(params) == 1 && params[0] > floatBits {
			t.Kind = Double
		}
	default:
		if len(params) > 0 {
			return Type{}, dberr.New(dberr.InvalidSQL, "%s takes no parameters", strings.ToUpper(folded))
		}
	}
	return t, nil
}

// floatBits is the most that a FLOAT(n) of 32 bits holds; FLOAT(53) is a DOUBLE.
const floatBits = 24

func decimalType(params []int) (Type, error) {
	p, s := int(Numeric.Precision), int(Numeric.Scale)
	switch len(params) {
	case 0:
	case 1:
		p, s = params[0], 0
	case 2:
		p, s = params[0], params[1]
	default:
		return Type{}, dberr.New(dberr.InvalidSQL, "DECIMAL takes at most a precision and a scale")
	}
	if p < 1 || p > decimalPrecisionMax || s < 0 || s > p {
		return Type{}, dberr.New(dberr.InvalidSQL, "DECIMAL(%d,%d): the precision must be 1 to %d, the scale 0 to the precision",
			p, s, decimalPrecisionMax)
	}
	return Type{Kind: Decimal, Precision: uint8(p), Scale: uint8(s)}, nil
}

// OIDs of PostgreSQL's types, which its clients know values by.
const (
	OIDBool        uint32 = 16
	OIDBytea       uint32 = 17
	OIDChar        uint32 = 18 // "char": one letter
	OIDName        uint32 = 19
	OIDInt8        uint32 = 20
	OIDInt2        uint32 = 21
	OIDInt2Vector  uint32 = 22
	OIDInt4        uint32 = 23
	OIDText        uint32 = 25
	OIDOID         uint32 = 26
	OIDOIDVector   uint32 = 30
	OIDJSON        uint32 = 114
	OIDFloat4      uint32 = 700
	OIDFloat8      uint32 = 701
	OIDBPChar      uint32 = 1042
	OIDVarchar     uint32 = 1043
	OIDDate        uint32 = 1082
	OIDTime        uint32 = 1083
	OIDTimestamp   uint32 = 1114
	OIDTimestampTZ uint32 = 1184
	OIDInterval    uint32 = 1186
	OIDNumeric     uint32 = 1700
	OIDUUID        uint32 = 2950
	OIDJSONB       uint32 = 3802
)

// oidsOfArrays are PostgreSQL's types of arrays, by the type of their elements.
var oidsOfArrays = map[uint32]uint32{OIDBool: 1000, OIDChar: 1002, OIDName: 1003, OIDInt2: 1005, OIDInt4: 1007, OIDText: 1009, OIDInt8: 1016,
	OIDFloat4: 1021, OIDFloat8: 1022, OIDOID: 1028, OIDTimestamp: 1115, OIDDate: 1182, OIDTimestampTZ: 1185, OIDInterval: 1187, OIDNumeric: 1231, OIDUUID: 2951,
	OIDBytea: 1001, OIDBPChar: 1014, OIDVarchar: 1015, OIDTime: 1183, OIDJSON: 199, OIDJSONB: 3807}

// ArrayOID is PostgreSQL's type of arrays of another; 0 when there is none.
func ArrayOID(element uint32) uint32 { return oidsOfArrays[element] }

// ResultArrayOID is ArrayOID for a result column. Released clients receive arrays of documents and of times as jsonb,
// so it is 0 for those.
func ResultArrayOID(element uint32) uint32 {
	if element == OIDJSON || element == OIDJSONB || element == OIDTime {
		return 0
	}
	return ArrayOID(element)
}

// ElementOID is the type of an array's elements; 0 when the type is no array.
func ElementOID(array uint32) uint32 {
	switch array {
	case OIDInt2Vector:
		return OIDInt2
	case OIDOIDVector:
		return OIDOID
	}
	for element, of := range oidsOfArrays {
		if of == array {
			return element
		}
	}
	return 0
}

// IsArray reports whether a column of a system table holds arrays.
func (c *Column) IsArray() bool { return c.PostgresOID != 0 && ElementOID(c.PostgresOID) != 0 }

// IsVector reports whether a type is one of those of pg_catalog whose elements are counted from 0 and written with spaces between them.
func IsVector(oid uint32) bool { return oid == OIDInt2Vector || oid == OIDOIDVector }

// oids are the types of PostgreSQL that carry ours.
var oids = map[TypeKind]uint32{Boolean: OIDBool, SmallInt: OIDInt2, Int: OIDInt4, BigInt: OIDInt8, Float: OIDFloat4, Double: OIDFloat8, Decimal: OIDNumeric,
	Text: OIDText, Bytes: OIDBytea, JSON: OIDJSONB, Timestamp: OIDTimestamp, DateTime: OIDTimestampTZ, Date: OIDDate, Time: OIDTime, UUID: OIDUUID,
	Embedding: OIDText, File: OIDText}

// OID is the type of PostgreSQL that carries the type's values; 0 for no type.
func (t Type) OID() uint32 { return oids[t.Kind] }
