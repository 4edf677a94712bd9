package mathfn

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file finds the result types of arithmetic and rounding. Clients see the precision and scale of a numeric, so
// these rules are part of the released protocols.

// wordDigits is the greatest precision of a decimal that fits 64 bits.
const wordDigits = 18

func likeFirstArgument(args []builtin.Argument) (types.Type, error) {
	return args[0].Type.Computed(), nil
}

func (op Operator) resultType(a, b types.Type) types.Type {
	exact := a.Exact || b.Exact
	switch {
	case a.Is(types.Float4) && b.Is(types.Float4):
		return types.Float4
	case a.Single && !b.IsFloat() && !op.divides():
		return a
	case b.Single && !a.IsFloat() && !op.divides():
		return b
	case a.IsFloat() || b.IsFloat():
		if a.IsFloat() && !a.Exact || b.IsFloat() && !b.Exact {
			return types.Float8
		}
		return types.ExactFloat8
	case a.IsInteger() && b.IsInteger() && exact && op != '/' && op != wholeDivision:
		return types.ExactInt8
	case a.IsInteger() && b.IsInteger() && !exact:
		return widerInteger(a, b)
	case (a.HasOwnScales() || b.HasOwnScales()) && op != wholeDivision:
		return types.Numeric
	}
	return op.decimalType(a.AsNumeric(), b.AsNumeric())
}

func widerInteger(a, b types.Type) types.Type {
	switch {
	case a.Is(types.Int8) || b.Is(types.Int8):
		return types.Int8
	case a.Wide || b.Wide:
		return types.WideInt4.Computed()
	case a.Is(types.Int4) || b.Is(types.Int4):
		return types.Int4
	}
	return types.Int2
}

func (op Operator) decimalType(a, b types.Type) types.Type {
	switch {
	case op == wholeDivision:
		return types.NumericOf(types.PrecisionMax, 0)
	case op.divides(), op == '*' && datum.ProductScale(a.Scale, b.Scale) < a.Scale+b.Scale:
		return types.DefaultNumeric
	}
	t := op.exactType(a, b)
	if t.Precision > wordDigits && max(a.Precision, b.Precision) <= wordDigits {
		// A result that outgrows 64 bits is typed as if the left operand had already done so.
		a.Precision = wordDigits + 1
		t = op.exactType(a, b)
	}
	return t
}

// exactType holds every sum, difference or product of two numerics, as far as 38 digits allow.
func (op Operator) exactType(a, b types.Type) types.Type {
	if op == '*' {
		return types.NumericOf(min(a.Precision+b.Precision, types.PrecisionMax), a.Scale+b.Scale)
	}
	scale := max(a.Scale, b.Scale)
	return types.NumericOf(min(max(wholeDigits(a), wholeDigits(b))+1+scale, types.PrecisionMax), scale)
}

// wholeDigits is the number of digits before the point.
func wholeDigits(t types.Type) uint8 { return t.Precision - t.Scale }

// carriedType is a numeric without a fraction that has room for the carry of rounding t.
func carriedType(t types.Type) types.Type {
	return types.NumericOf(min(wholeDigits(t)+1, types.PrecisionMax), 0)
}

// wholeType is the result of round, trunc, floor and ceil with one argument.
func wholeType(args []builtin.Argument) (types.Type, error) {
	if t := args[0].Type.AsNumeric(); t.Scale > 0 {
		return carriedType(t), nil
	}
	return args[0].Type.AsNumeric(), nil
}

// roundedType is the result of round or trunc of an integer or a numeric to a number of digits.
func roundedType(args []builtin.Argument, r datum.Rounding) types.Type {
	t, digits := args[0].Type, args[1].Value.AsInt()
	t.Wide = false // a result such as that of length has the digits of an integer
	t = t.AsNumeric()
	switch {
	case !args[1].Constant && args[0].Type.IsInteger():
		return args[0].Type.Computed()
	case !args[1].Constant && (wholeDigits(t) >= wholeDigits(types.DefaultNumeric) || t.Scale > catalog.NumericScale):
		return types.NumericOf(types.PrecisionMax, t.Scale)
	case !args[1].Constant || args[1].Value.IsNull():
		return types.DefaultNumeric
	case r == datum.HalfAwayFromZero && digits < 0:
		return carriedType(t)
	case r == datum.HalfAwayFromZero && digits <= int64(t.Scale):
		return types.NumericOf(t.Precision, uint8(digits))
	}
	// Where not all requested digits fit, those of the default numeric do.
	scale := uint8(min(max(digits, 0), int64(max(types.PrecisionMax-wholeDigits(t), catalog.NumericScale))))
	return types.NumericOf(min(max(wholeDigits(t)+scale, 1), types.PrecisionMax), scale)
}
