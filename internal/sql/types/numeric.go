package types

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// Numeric is a decimal number whose values each have their own scale. As an argument of a declaration it accepts every
// numeric. In the released dialect, the type of a computed value always has a precision and a scale: see NumericOf.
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
		return datum.Append(dst, datum.Canonical(d))
	},
	Fit: func(t Type, d datum.Datum) (datum.Datum, error) {
		if t.Precision == 0 {
			return d, nil
		}
		return datum.Rounded(d, catalog.Type{Kind: catalog.Decimal, Precision: t.Precision, Scale: t.Scale})
	},
	Merge: func(a, b Type) Modifier {
		if a.Precision == 0 || b.Precision == 0 {
			return Modifier{}
		}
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

// DefaultNumeric is NUMERIC without a precision. Quotients have this type. Its text form has no trailing zeros.
var DefaultNumeric = NumericOf(catalog.Numeric.Precision, catalog.Numeric.Scale)

// HasOwnScales reports whether t is a numeric without a fixed scale.
func (t Type) HasOwnScales() bool { return t.ID == "numeric" && t.Precision == 0 }

// NumericOfConstant is the type of a decimal literal. The zero before the point of 0.5 counts as a digit.
func NumericOfConstant(d datum.Datum) Type {
	_, _, scale := d.AsDecimal()
	digits := len(strings.TrimPrefix(d.DecimalBig().String(), "-"))
	return NumericOf(min(max(uint8(digits), scale+1), PrecisionMax), scale)
}

// AsNumeric is the numeric type that holds all values of an integer or numeric type.
func (t Type) AsNumeric() Type {
	if !t.IsInteger() {
		if t.Precision == 0 {
			return DefaultNumeric
		}
		return t
	}
	switch t.IntegerKind() {
	case catalog.SmallInt:
		return NumericOf(5, 0)
	case catalog.Int:
		return NumericOf(10, 0)
	}
	return NumericOf(19, 0)
}
