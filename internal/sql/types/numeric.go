package types

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// Numeric is a decimal number of any precision and scale, as function declarations name it. The type of an
// expression always has both: see NumericOf.
var Numeric = define(Definition{
	ID: "numeric", Name: "numeric", Spellings: []string{"decimal"}, OID: catalog.OIDNumeric, Category: CategoryNumeric,
	Kind: datum.KindDecimal, Column: catalog.Decimal,
	Modify: func(t Type, params []int) (Type, error) {
		column, err := catalog.ParseType("numeric", params)
		t.Precision, t.Scale = column.Precision, column.Scale
		return t, err
	},
	Parse:      func(_ Type, text string) (datum.Datum, error) { return datum.ParseDecimal(text) },
	AppendJSON: func(dst []byte, t Type, d datum.Datum) []byte { return t.Format(dst, d) },
	AppendKey: func(dst []byte, _ Type, d datum.Datum) []byte {
		return append(datum.AppendText(dst, d, catalog.Numeric), 0) // without trailing zeros
	},
	Fit: func(t Type, d datum.Datum) (datum.Datum, error) { return datum.Rounded(d, t.valueType()) },
	Merge: func(a, b Type) Modifier {
		scale := max(a.Scale, b.Scale)
		return Modifier{Precision: min(max(a.Precision-a.Scale, b.Precision-b.Scale)+scale, PrecisionMax), Scale: scale}
	},
})

// PrecisionMax is the greatest number of digits of a numeric.
const PrecisionMax = 38

// NumericOf is numeric(precision, scale).
func NumericOf(precision, scale uint8) Type {
	return Type{ID: "numeric", Modifier: Modifier{Precision: precision, Scale: scale}}
}
