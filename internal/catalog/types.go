package catalog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// Limits of type parameters (spec 1.6).
const (
	decimalPrecisionMax   = 38
	embeddingDimensionMax = 8192
)

// ArrayOf is the type of arrays of element.
func ArrayOf(element Type) Type {
	element.Kind, element.Elem = Array, element.Kind
	return element
}

// Element is the type of the elements of an array, and t itself for any other type.
func (t Type) Element() Type {
	if t.Kind == Array {
		t.Kind, t.Elem, t.ElemOID = t.Elem, 0, 0
	}
	return t
}

// WithElement is t, or the array t, with another kind of values and no parameters.
func (t Type) WithElement(kind TypeKind) Type {
	if t.Kind == Array {
		return Type{Kind: Array, Elem: kind}
	}
	return Type{Kind: kind}
}

// Portable has text in the place of an enum, whose stored values mean nothing in a column of another type.
func (t Type) Portable() Type {
	if t.Enum.IsZero() {
		return t
	}
	return t.WithElement(Text)
}

// Reads reports whether batches of an earlier type are batches of t: the types are equal, except that an enum may have
// more values or another name.
func (t Type) Reads(earlier Type) bool {
	if t.Enum.ID() == earlier.Enum.ID() && t.Enum.Extends(earlier.Enum) {
		earlier.Enum = t.Enum
	}
	return t == earlier
}

// Ordered reports whether stored values sort as SQL sorts them, which keys and indexes need.
func (t Type) Ordered() bool { return !t.Element().Kind.Info().Unordered }

// Check refuses a type that no column can have.
func (t Type) Check() error {
	switch element := t.Element(); {
	case element.Kind.Info().Kind == 0 || element.Kind == Array || (element.Kind == Enum) == t.Enum.IsZero():
		return dberr.New(dberr.InvalidArgument, "the type is not known")
	case t.Kind == Array && element.Kind != Enum && element.Kind.Info().ArrayOID == 0:
		return dberr.New(dberr.Unsupported, "a column cannot hold arrays of %s", element.Kind.Name())
	}
	return nil
}

// WireJSON is the type as JSON responses show it: "BigInt", {"Decimal":{"precision":10,"scale":2}},
// {"Embedding":384}, {"Array":"Text"}, {"Enum":"app.mood"}.
func (t Type) WireJSON() string {
	switch t.Kind {
	case Decimal:
		return fmt.Sprintf(`{"Decimal":{"precision":%d,"scale":%d}}`, t.Precision, t.Scale)
	case Embedding:
		return fmt.Sprintf(`{"Embedding":%d}`, t.Dimension)
	case Array:
		return `{"Array":` + t.Element().WireJSON() + `}`
	case Enum:
		name, _ := json.Marshal(t.Enum.QualifiedName()) // a string always encodes
		return `{"Enum":` + string(name) + `}`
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
	case Array:
		return t.Element().String() + "[]"
	case Enum:
		return t.Enum.QualifiedName()
	}
	return t.Kind.Name()
}

// jsonbForm marks the types that were declared as JSONB. It stands where every version keeps a number, so that older
// nodes hand it on.
const jsonbForm = 1

// JSONB is the type of columns that are declared so.
var JSONB = Type{Kind: JSON, Precision: jsonbForm}

// Canonical reports whether values are kept in the one form that equal documents have, as PostgreSQL's jsonb does. Those
// of the type JSON stay as they were written.
func (t Type) Canonical() bool { return t.Kind == JSON && t.Precision == jsonbForm }

// LocalTimestamp is a TIMESTAMP of the PostgreSQL dialect, which ignores the offset in a text. It is marked as JSONB is.
var LocalTimestamp = Type{Kind: Timestamp, Precision: 1}

// Shown is the type as results have it, which do not tell JSONB from JSON, nor LocalTimestamp from Timestamp.
func (t Type) Shown() Type {
	if kind := t.Element().Kind; kind == JSON || kind == Timestamp {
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
	OIDRecord      uint32 = 2249
	OIDUUID        uint32 = 2950
	OIDJSONB       uint32 = 3802
)

// otherArrays are PostgreSQL's array types, by the type of their elements, for the types that are no TypeKind.
var otherArrays = map[uint32]uint32{OIDChar: 1002, OIDName: 1003, OIDOID: 1028, OIDInterval: 1187, OIDBPChar: 1014, OIDVarchar: 1015, OIDJSON: 199}

// ArrayOID is PostgreSQL's type of arrays of another; 0 when there is none.
func ArrayOID(element uint32) uint32 {
	if _, array, ok := EnumOfOID(element); ok && !array {
		return element + 1
	}
	if kind, ok := findKind(func(k *KindInfo) bool { return k.OID == element && k.ArrayOID != 0 }); ok {
		return kind.Info().ArrayOID
	}
	return otherArrays[element]
}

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
	case 0:
		return 0
	case OIDInt2Vector:
		return OIDInt2
	case OIDOIDVector:
		return OIDOID
	}
	if _, isArray, ok := EnumOfOID(array); ok && isArray {
		return array - 1
	}
	if kind, ok := findKind(func(k *KindInfo) bool { return k.ArrayOID == array }); ok {
		return kind.Info().OID
	}
	for element, of := range otherArrays {
		if of == array {
			return element
		}
	}
	return 0
}

// JSONOID is the PostgresOID that a table's column has in results: json if it keeps documents as they were written.
func (c *Column) JSONOID() uint32 {
	if c.Type.Kind == JSON && !c.Type.Canonical() {
		return OIDJSON
	}
	return 0
}

// IsArray reports whether a column of a system table holds arrays.
func (c *Column) IsArray() bool { return c.PostgresOID != 0 && ElementOID(c.PostgresOID) != 0 }

// IsVector reports whether a type is one of those of pg_catalog whose elements are counted from 0 and written with spaces between them.
func IsVector(oid uint32) bool { return oid == OIDInt2Vector || oid == OIDOIDVector }

// OID is the type of PostgreSQL that carries the type's values; 0 for no type.
func (t Type) OID() uint32 {
	switch t.Kind {
	case Array:
		return ArrayOID(t.ElementOID())
	case Enum:
		return t.Enum.OID()
	}
	return t.Kind.Info().OID
}

// ElementOID is PostgreSQL's type of the elements of an array.
func (t Type) ElementOID() uint32 { return cmp.Or(uint32(t.ElemOID), t.Element().OID()) }

// ShownType is the type as which clients see a column: timestamps with a time zone are shown with it.
func (c *Column) ShownType() Type {
	switch t := c.Type; {
	case c.WithTimeZone && t.Element().Kind == Timestamp:
		return t.WithElement(DateTime)
	case t.Elem == Text && c.Modifier.Padded:
		return Type{Kind: Array, Elem: Text, ElemOID: uint16(OIDBPChar)}
	case t.Elem == Text && c.Modifier.Length > 0:
		return Type{Kind: Array, Elem: Text, ElemOID: uint16(OIDVarchar)}
	case c.PostgresOID == OIDJSON:
		return Type{Kind: JSON, ElemOID: uint16(OIDJSON)}
	case t.Elem == JSON && !t.Element().Canonical():
		return Type{Kind: Array, Elem: JSON, ElemOID: uint16(OIDJSON)}
	}
	return c.Type
}

// Element describes the elements of an array column as a column of their own, and any other column as it is.
func (c *Column) Element() *Column {
	if c.Type.Kind != Array {
		return c
	}
	element := *c
	element.Type = c.Type.Element()
	return &element
}
