package catalog

import (
	"fmt"
)

// This file declares the kinds of column types, one line each. The codecs of rows, keys, Arrow and Parquet know only
// the physical kinds, so a further scalar type needs no change in them: see docs/adding-a-type.md.

// TypeKind is a column type without parameters. The values are stored, as catalog.v1.TypeKind, and never change.
type TypeKind uint8

// The kinds.
const (
	Boolean   TypeKind = 1
	SmallInt  TypeKind = 2
	Int       TypeKind = 3
	BigInt    TypeKind = 4
	Float     TypeKind = 5
	Double    TypeKind = 6
	Decimal   TypeKind = 7
	Text      TypeKind = 8
	Bytes     TypeKind = 9
	JSON      TypeKind = 10
	Timestamp TypeKind = 11
	DateTime  TypeKind = 12
	Date      TypeKind = 13
	Time      TypeKind = 14
	UUID      TypeKind = 15
	Embedding TypeKind = 16
	File      TypeKind = 17
	Array     TypeKind = 18
	Enum      TypeKind = 19
	// NumericText is a NUMERIC of the PostgreSQL dialect, in which each value has its own scale.
	NumericText TypeKind = 20
)

// KindInfo declares a kind of column type.
type KindInfo struct {
	Kind TypeKind
	// Name is the name in SQL, and WireName that in JSON responses.
	Name, WireName string
	// Spellings are the names that column definitions accept: lower case, single spaces, without parameters.
	Spellings []string
	// OID and ArrayOID are PostgreSQL's types for the values and for arrays of them.
	OID, ArrayOID uint32
	// Physical is the kind whose encodings and order the values have in rows, keys, Arrow and Parquet. Zero means Kind.
	Physical TypeKind
	// Unordered says that the stored order is not that of SQL, so the type cannot be in a key or an index.
	Unordered bool
	// Format is the storage format that all nodes must support before a column can have the type.
	Format uint32
}

var kinds, spellings = indexKinds([]KindInfo{
	{Kind: Boolean, Name: "BOOLEAN", WireName: "Boolean", OID: OIDBool, ArrayOID: 1000, Spellings: []string{"boolean", "bool"}},
	{Kind: SmallInt, Name: "SMALLINT", WireName: "SmallInt", OID: OIDInt2, ArrayOID: 1005,
		Spellings: []string{"smallint", "int2", "tinyint", "smallserial", "serial2", "tinyint unsigned"}},
	{Kind: Int, Name: "INT", WireName: "Int", OID: OIDInt4, ArrayOID: 1007,
		Spellings: []string{"int", "integer", "int4", "mediumint", "serial", "serial4", "smallint unsigned", "mediumint unsigned"}},
	{Kind: BigInt, Name: "BIGINT", WireName: "BigInt", OID: OIDInt8, ArrayOID: 1016,
		Spellings: []string{"bigint", "int8", "bigserial", "serial8", "int unsigned", "integer unsigned", "unsigned int",
			"unsigned integer", "bigint unsigned", "unsigned bigint"}},
	{Kind: Float, Name: "FLOAT", WireName: "Float", OID: OIDFloat4, ArrayOID: 1021, Spellings: []string{"float", "float4", "real"}},
	{Kind: Double, Name: "DOUBLE", WireName: "Double", OID: OIDFloat8, ArrayOID: 1022,
		Spellings: []string{"double", "double precision", "float8"}},
	{Kind: Decimal, Name: "DECIMAL", WireName: "Decimal", OID: OIDNumeric, ArrayOID: 1231, Spellings: []string{"decimal", "numeric"}},
	{Kind: Text, Name: "TEXT", WireName: "Text", OID: OIDText, ArrayOID: 1009,
		Spellings: []string{"text", "varchar", "char", "character", "character varying", "bpchar", "string", "name"}},
	{Kind: Bytes, Name: "BYTES", WireName: "Bytes", OID: OIDBytea, ArrayOID: 1001,
		Spellings: []string{"bytes", "bytea", "binary", "varbinary", "blob"}},
	{Kind: JSON, Name: "JSON", WireName: "Json", OID: OIDJSONB, ArrayOID: 3807, Unordered: true, Spellings: []string{"json", "jsonb"}},
	{Kind: Timestamp, Name: "TIMESTAMP", WireName: "Timestamp", OID: OIDTimestamp, ArrayOID: 1115,
		Spellings: []string{"timestamp", "timestamptz", "timestamp with time zone", "timestamp without time zone"}},
	{Kind: DateTime, Name: "DATETIME", WireName: "DateTime", OID: OIDTimestampTZ, ArrayOID: 1185, Spellings: []string{"datetime"}},
	{Kind: Date, Name: "DATE", WireName: "Date", OID: OIDDate, ArrayOID: 1182, Spellings: []string{"date"}},
	{Kind: Time, Name: "TIME", WireName: "Time", OID: OIDTime, ArrayOID: 1183, Spellings: []string{"time", "time without time zone"}},
	{Kind: UUID, Name: "UUID", WireName: "Uuid", OID: OIDUUID, ArrayOID: 2951, Spellings: []string{"uuid"}},
	{Kind: Embedding, Name: "EMBEDDING", WireName: "Embedding", OID: OIDText, Unordered: true, Spellings: []string{"embedding", "vector"}},
	{Kind: File, Name: "FILE", WireName: "File", OID: OIDText, Unordered: true, Spellings: []string{"file"}},
	{Kind: Array, Name: "ARRAY", WireName: "Array", Format: FormatTypes},
	{Kind: Enum, Name: "ENUM", WireName: "Enum", Format: FormatTypes},
	{Kind: NumericText, Name: "NUMERIC", WireName: "Numeric", OID: OIDNumeric, ArrayOID: 1231, Physical: Text, Unordered: true, Format: FormatTypes},
})

func indexKinds(list []KindInfo) (all [256]KindInfo, byName map[string]TypeKind) {
	byName = map[string]TypeKind{}
	for _, k := range list {
		addKind(&all, byName, k)
	}
	return all, byName
}

func addKind(all *[256]KindInfo, byName map[string]TypeKind, k KindInfo) {
	if all[k.Kind].Kind != 0 {
		panic(fmt.Sprintf("catalog: the type kind %d is declared twice", k.Kind))
	}
	if k.Physical == 0 {
		k.Physical = k.Kind
	}
	all[k.Kind] = k
	for _, name := range k.Spellings {
		byName[name] = k.Kind
	}
}

// DeclareKind adds a line to the table above, for tests. Call it from init only.
func DeclareKind(k KindInfo) { addKind(&kinds, spellings, k) }

// Info returns the declaration of a kind. It is empty for a kind that this version does not know.
func (k TypeKind) Info() *KindInfo { return &kinds[k] }

// Name is the kind's name in SQL, without a size: DECIMAL.
func (k TypeKind) Name() string { return kinds[k].Name }

// WireName is the type's name in JSON responses without parameters, e.g. "BigInt".
func (k TypeKind) WireName() string { return kinds[k].WireName }

// Physical is the kind whose encodings the values of k have.
func (k TypeKind) Physical() TypeKind { return kinds[k].Physical }

// Derived reports whether k borrows the encodings of another kind. Clients see such values in their text form.
func (k TypeKind) Derived() bool { return k != 0 && kinds[k].Physical != k }

// KindOfWireName finds a kind by its name in JSON responses.
func KindOfWireName(name string) (TypeKind, bool) {
	return findKind(func(k *KindInfo) bool { return k.WireName == name })
}

func findKind(matches func(*KindInfo) bool) (TypeKind, bool) {
	for i := range kinds {
		if k := &kinds[i]; k.Kind != 0 && matches(k) {
			return k.Kind, true
		}
	}
	return 0, false
}

// DerivedKinds are the kinds that borrow the encodings of another, and have a name of their own in SQL.
func DerivedKinds() (list []*KindInfo) {
	for i := range kinds {
		if kinds[i].Kind.Derived() && len(kinds[i].Spellings) > 0 {
			list = append(list, &kinds[i])
		}
	}
	return list
}

// IsTypeName reports whether column definitions accept a name for a built-in type.
func IsTypeName(name string) bool { return spellings[foldedType(name)] != 0 }
