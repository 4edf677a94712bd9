package types

import (
	"cmp"
	"strconv"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// The integer types. All three hold their values as datum.KindInt.
var (
	Int2 = integer("int2", "smallint", catalog.OIDInt2, catalog.SmallInt, "smallint", "tinyint")
	Int4 = integer("int4", "integer", catalog.OIDInt4, catalog.Int, "integer", "int")
	Int8 = integer("int8", "bigint", catalog.OIDInt8, catalog.BigInt, "bigint")
)

// WideInt4 is an integer to PostgreSQL clients and a BIGINT on the other protocols: see Modifier.Wide.
var WideInt4 = Type{ID: Int4.ID, Modifier: Modifier{Wide: true}}

func integer(id ID, name string, oid uint32, column catalog.TypeKind, spellings ...string) Type {
	return define(Definition{
		ID: id, Name: name, Spellings: spellings, OID: oid, Category: CategoryNumeric, Kind: datum.KindInt, Column: column,
		AppendJSON: func(dst []byte, _ Type, d datum.Datum) []byte { return strconv.AppendInt(dst, d.AsInt(), 10) },
		Compare:    func(Type) func(a, b datum.Datum) int { return compareInts },
		Merge: func(a, b Type) Modifier {
			return Modifier{Wide: a.Wide || b.Wide, Long: a.Wide || b.Wide, Exact: a.Exact || b.Exact}
		},
		Fit: func(t Type, d datum.Datum) (datum.Datum, error) {
			return datum.Convert(d, catalog.Type{Kind: t.IntegerKind()})
		},
	})
}

// ExactInt8 is a bigint that is a numeric in PostgreSQL: see Modifier.Exact.
var ExactInt8 = Type{ID: Int8.ID, Modifier: Modifier{Exact: true}}

// IsInteger reports whether t is smallint, integer or bigint.
func (t Type) IsInteger() bool { return t.ID == "int4" || t.ID == "int8" || t.ID == "int2" }

// IntegerKind is the column type that has the range of the integer type t.
func (t Type) IntegerKind() catalog.TypeKind {
	switch {
	case t.Wide || t.ID == "int8":
		return catalog.BigInt
	case t.ID == "int4":
		return catalog.Int
	}
	return catalog.SmallInt
}

// Computed is the type of a value that a function selects or derives from values of type t, as max and abs do.
func (t Type) Computed() Type {
	t.Long = t.Wide
	if t.Padded {
		t.Padded, t.Length = false, 0
	}
	return t
}

func compareInts(a, b datum.Datum) int { return cmp.Compare(a.AsInt(), b.AsInt()) }
