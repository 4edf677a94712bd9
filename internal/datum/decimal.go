package datum

import (
	"cmp"
	"math/big"
	"math/bits"
)

// This file adds, negates and rounds decimals. Integers are accepted as decimals of scale 0. Values that fit 64 bits
// need no allocation.

func smallDecimal(v int64, scale uint8) Datum { return Decimal(v>>63, uint64(v), scale) }

// unscaledAt returns a decimal's digits at a scale. ok is false if that would drop digits or exceed 64 bits.
func (d Datum) unscaledAt(scale uint8) (v int64, ok bool) {
	if !d.fitsInt64() || scale < d.scale || int(scale-d.scale) >= len(smallPow10) {
		return 0, false
	}
	return mulInt64(d.i, smallPow10[scale-d.scale])
}

func (d Datum) bigAt(scale uint8) *big.Int {
	v := d.DecimalBig()
	return v.Mul(v, pow10(uint(scale-d.scale)))
}

// Sum adds two decimals. The result has the greater of their scales.
func Sum(x, y Datum) (Datum, error) {
	x, y = x.ToDecimal(), y.ToDecimal()
	scale := max(x.scale, y.scale)
	if x.scale != y.scale {
		p, xFits := x.unscaledAt(scale)
		q, yFits := y.unscaledAt(scale)
		if !xFits || !yFits {
			v := x.bigAt(scale)
			return Sized(v.Add(v, y.bigAt(scale)), scale)
		}
		x, y = smallDecimal(p, scale), smallDecimal(q, scale)
	}
	// A sum that wraps around 128 bits still has more than 38 digits.
	lo, carry := bits.Add64(uint64(x.i), uint64(y.i), 0)
	m, negative := Decimal(x.h+y.h+int64(carry), lo, scale).magnitude()
	if d, ok := m.decimal(negative, scale); ok {
		return d, nil
	}
	return Null, tooManyDigits(scale)
}

// Negated is -x of a decimal.
func Negated(x Datum) Datum {
	x = x.ToDecimal()
	m := magnitude{uint64(x.h), uint64(x.i)}.negated()
	return Decimal(int64(m.hi), m.lo, x.scale)
}

// Sign is -1, 0 or 1 for a decimal.
func Sign(x Datum) int {
	if x = x.ToDecimal(); x.h == 0 && x.i != 0 {
		return 1
	}
	return cmp.Compare(x.h, 0)
}

// Remainder is x % y of decimals. It has the sign of x and the greater of the scales.
func Remainder(x, y Datum) (Datum, error) {
	x, y = x.ToDecimal(), y.ToDecimal()
	if Sign(y) == 0 {
		return Null, DivisionByZero()
	}
	scale := max(x.scale, y.scale)
	p, xFits := x.unscaledAt(scale)
	if q, yFits := y.unscaledAt(scale); xFits && yFits {
		return smallDecimal(p%q, scale), nil
	}
	v := x.bigAt(scale)
	return Sized(v.Rem(v, y.bigAt(scale)), scale)
}

// WholeQuotient divides decimals and drops the fraction.
func WholeQuotient(x, y Datum) (Datum, error) {
	x, y = x.ToDecimal(), y.ToDecimal()
	if Sign(y) == 0 {
		return Null, DivisionByZero()
	}
	scale := max(x.scale, y.scale)
	v := x.bigAt(scale)
	return Sized(v.Quo(v, y.bigAt(scale)), 0)
}

// Rounding says where a value goes when digits are dropped.
type Rounding uint8

// The directions of rounding.
const (
	HalfAwayFromZero Rounding = iota
	TowardZero
	Floor
	Ceiling
)

// step is what must be added to a quotient that was truncated toward zero. sign is that of the dropped digits, and half
// says that they are at least half a unit.
func (r Rounding) step(sign int, half bool) int64 {
	if r == HalfAwayFromZero && half || r == Floor && sign < 0 || r == Ceiling && sign > 0 {
		return int64(sign)
	}
	return 0
}

// RoundTo keeps at most so many digits after the point. A negative number replaces digits before the point by zeros.
func RoundTo(x Datum, digits int64, r Rounding) (Datum, error) {
	x = x.ToDecimal()
	if digits >= int64(x.scale) {
		return x, nil
	}
	digits = max(digits, -decimalDigits-1)
	drop := uint(int64(x.scale) - digits)
	if x.fitsInt64() && digits >= 0 && drop < uint(len(smallPow10)) {
		unit := smallPow10[drop]
		rest := x.i % unit
		return smallDecimal(x.i/unit+r.step(cmp.Compare(rest, 0), 2*absInt64(rest) >= uint64(unit)), uint8(digits)), nil
	}
	unit := pow10(drop)
	v, rest := new(big.Int).QuoRem(x.DecimalBig(), unit, new(big.Int))
	v.Add(v, big.NewInt(r.step(rest.Sign(), rest.Lsh(rest, 1).CmpAbs(unit) >= 0)))
	if digits < 0 {
		return Sized(v.Mul(v, pow10(uint(-digits))), 0)
	}
	return Sized(v, uint8(digits))
}
