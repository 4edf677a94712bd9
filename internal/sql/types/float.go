package types

import (
	"encoding/binary"
	"math"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// The floating-point types. Both hold their values as datum.KindFloat.
var (
	Float4 = define(Definition{
		ID: "float4", Name: "real", Spellings: []string{"real"}, OID: catalog.OIDFloat4, Category: CategoryNumeric,
		Kind: datum.KindFloat, Column: catalog.Float, AppendJSON: appendFloatJSON, AppendKey: appendFloatKey,
		Compare: floatOrder,
	})
	Float8 = define(Definition{
		ID: "float8", Name: "double precision", Spellings: []string{"double"}, OID: catalog.OIDFloat8,
		Category: CategoryNumeric, Preferred: true,
		Kind: datum.KindFloat, Column: catalog.Double, AppendJSON: appendFloatJSON, AppendKey: appendFloatKey,
		Compare: floatOrder,
		Merge:   func(a, b Type) Modifier { return Modifier{Exact: a.Exact || b.Exact} },
	})
)

// ExactFloat8 is a double precision that is a numeric in PostgreSQL: see Modifier.Exact.
var ExactFloat8 = Type{ID: Float8.ID, Modifier: Modifier{Exact: true}}

// IsFloat reports whether t is real or double precision.
func (t Type) IsFloat() bool { return t.ID == "float8" || t.ID == "float4" }

func floatOrder(Type) func(a, b datum.Datum) int {
	return func(a, b datum.Datum) int { return datum.CompareFloat(a.AsFloat(), b.AsFloat()) }
}

func appendFloatJSON(dst []byte, t Type, d datum.Datum) []byte {
	if f := d.AsFloat(); math.IsNaN(f) || math.IsInf(f, 0) {
		return append(t.Format(append(dst, '"'), d), '"')
	}
	return t.Format(dst, d)
}

func appendFloatKey(dst []byte, _ Type, d datum.Datum) []byte {
	f := d.AsFloat()
	switch {
	case f == 0: // also -0
		f = 0
	case math.IsNaN(f):
		f = math.NaN()
	}
	return binary.BigEndian.AppendUint64(dst, math.Float64bits(f))
}
