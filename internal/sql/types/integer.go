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
		Merge:      func(a, b Type) Modifier { return Modifier{Wide: a.Wide || b.Wide} },
	})
}

func compareInts(a, b datum.Datum) int { return cmp.Compare(a.AsInt(), b.AsInt()) }
