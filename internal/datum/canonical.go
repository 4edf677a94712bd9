package datum

import (
	"math"
)

// Canonical returns the one form of a value that all values equal to it share, so that == finds what Compare
// calls equal among values of one kind: floats have two zeros and many NaNs, decimals trailing zeros.
func Canonical(d Datum) Datum {
	switch d.kind {
	case KindFloat:
		switch f := d.AsFloat(); {
		case f == 0:
			return Float(0)
		case math.IsNaN(f):
			return Float(math.NaN())
		}
	case KindDecimal:
		return shortest(d)
	case KindList:
		return mapped(d, Canonical)
	}
	return d
}

// shortest takes the trailing zeros off a decimal.
func shortest(d Datum) Datum {
	const ten = 10
	for d.scale > 0 && d.fitsInt64() {
		if d.i%ten != 0 {
			return d
		}
		d = Datum{kind: KindDecimal, i: d.i / ten, h: (d.i / ten) >> 63, scale: d.scale - 1}
	}
	if d.scale == 0 {
		return d
	}
	v, rest := d.DecimalBig(), pow10(0)
	for d.scale > 0 {
		q, _ := pow10(0).QuoRem(v, pow10(1), rest)
		if rest.Sign() != 0 {
			break
		}
		v = q
		d.scale--
	}
	out, ok := DecimalFromBig(v, d.scale)
	if !ok { // beyond 38 digits already; it equals itself
		return d
	}
	return out
}
