package numeric

import (
	"cmp"
	"math"
	"math/big"
	"strconv"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// This file has exponentials, logarithms and powers. They are computed in binary floating point with far more digits than
// a decimal holds, and rounded once.

const (
	workingBits = 400
	// exponentMax is above the natural logarithm of every decimal, and of the reciprocal of every one that is not zero.
	exponentMax = 100
	// exactPowerMax bounds the integer exponents whose power is computed exactly, so that halves round correctly.
	exactPowerMax = 64
)

func newFloat() *big.Float { return new(big.Float).SetPrec(workingBits) }

func (n number) float() *big.Float {
	f := newFloat().SetInt(n.unscaled)
	return f.Quo(f, newFloat().SetInt(powerOfTen(n.scale)))
}

func rounded(f *big.Float, scale int) (datum.Datum, error) {
	scale = min(scale, scaleMax)
	scaled := newFloat().Mul(f, newFloat().SetInt(powerOfTen(scale)))
	digits, _ := scaled.Add(scaled, big.NewFloat(0.5*float64(f.Sign()))).Int(nil)
	return number{digits, scale}.datum()
}

// exponential halves its argument until a short series is enough, and squares the sum as often.
func exponential(x *big.Float) *big.Float {
	const halvings, terms = 20, 28
	small := newFloat().SetMantExp(x, -halvings)
	sum, term := newFloat().SetInt64(1), newFloat().SetInt64(1)
	for i := range terms {
		sum.Add(sum, term.Quo(term.Mul(term, small), big.NewFloat(float64(i+1))))
	}
	for range halvings {
		sum.Mul(sum, sum)
	}
	return sum
}

// logarithm improves the estimate of a double by Halley's method, which triples the digits with each step.
func logarithm(x *big.Float) *big.Float {
	estimate, _ := x.Float64()
	y := newFloat().SetFloat64(math.Log(estimate))
	for range 2 {
		power := exponential(y)
		step := newFloat().Sub(x, power)
		step.Quo(step, power.Add(power, x))
		y.Add(y, step.SetMantExp(step, 1))
	}
	return y
}

// checkedExponential is e^x, and the number of its digits before the point less one, rounded toward zero.
func checkedExponential(x *big.Float) (power *big.Float, weight int, err error) {
	switch estimate, _ := x.Float64(); {
	case estimate > exponentMax:
		return nil, 0, errOverflow
	case estimate < -exponentMax:
		return newFloat(), -scaleMax, nil
	default:
		return exponential(x), int(estimate * math.Log10E), nil
	}
}

// Exp is e^x.
func Exp(x datum.Datum) (datum.Datum, error) {
	n := numberOf(x)
	power, weight, err := checkedExponential(n.float())
	if err != nil {
		return datum.Null, err
	}
	return rounded(power, max(significantDigits-weight, n.scale))
}

// checkedLogarithm is ln(n), and an estimate of the position of its first digit.
func checkedLogarithm(n number) (ln *big.Float, weight int, err error) {
	switch n.unscaled.Sign() {
	case 0:
		return nil, 0, dberr.New(dberr.ValueOutOfRange, "cannot take logarithm of zero").With(dberr.FieldState, "2201E")
	case -1:
		return nil, 0, dberr.New(dberr.ValueOutOfRange, "cannot take logarithm of a negative number").With(dberr.FieldState, "2201E")
	}
	ln = logarithm(n.float())
	// Near 1 the logarithm is about n - 1.
	if distance := n.minus(one); distance.at(distance.scale+1).CmpAbs(powerOfTen(distance.scale)) <= 0 {
		group, weight := distance.leading()
		return ln, weight*groupDigits + len(strconv.FormatInt(group, 10)) - 1, nil
	}
	estimate, _ := ln.Float64()
	return ln, int(math.Log10(math.Abs(estimate))), nil
}

// Ln is the natural logarithm.
func Ln(x datum.Datum) (datum.Datum, error) {
	n := numberOf(x)
	ln, weight, err := checkedLogarithm(n)
	if err != nil {
		return datum.Null, err
	}
	return rounded(ln, max(significantDigits-weight, n.scale))
}

// Log is the logarithm of x to a base.
func Log(base, x datum.Datum) (datum.Datum, error) {
	b, n := numberOf(base), numberOf(x)
	lnBase, baseWeight, baseErr := checkedLogarithm(b)
	ln, weight, err := checkedLogarithm(n)
	if err = cmp.Or(baseErr, err); err != nil {
		return datum.Null, err
	}
	if lnBase.Sign() == 0 {
		return datum.Null, datum.DivisionByZero()
	}
	return rounded(ln.Quo(ln, lnBase), max(significantDigits-(weight-baseWeight), b.scale, n.scale))
}

// Power is x^y.
func Power(x, y datum.Datum) (datum.Datum, error) {
	base, exponent := numberOf(x), numberOf(y)
	whole, fraction := new(big.Int).QuoRem(exponent.unscaled, powerOfTen(exponent.scale), new(big.Int))
	isWhole, sign := fraction.Sign() == 0, base.unscaled.Sign()
	switch scale := max(significantDigits, base.scale); {
	case sign == 0 && exponent.unscaled.Sign() < 0:
		return datum.Null, dberr.New(dberr.ValueOutOfRange, "zero raised to a negative power is undefined").With(dberr.FieldState, "2201F")
	case sign < 0 && !isWhole:
		return datum.Null, dberr.New(dberr.ValueOutOfRange, "a negative number raised to a non-integer power yields a complex result").
			With(dberr.FieldState, "2201F")
	case isWhole && whole.CmpAbs(big.NewInt(exactPowerMax)) <= 0:
		times := new(big.Int).Abs(whole)
		power := number{new(big.Int).Exp(base.unscaled, times, nil), base.scale * int(times.Int64())}
		if whole.Sign() < 0 {
			return one.over(power, scale).datum()
		}
		return power.over(one, scale).datum()
	case sign == 0:
		return number{new(big.Int), significantDigits}.datum()
	}
	size := base.float()
	ln := logarithm(size.Abs(size))
	power, weight, err := checkedExponential(ln.Mul(ln, exponent.float()))
	if err != nil {
		return datum.Null, err
	}
	if sign < 0 && whole.Bit(0) == 1 {
		power.Neg(power)
	}
	if isWhole && whole.BitLen() < 32 {
		return rounded(power, max(significantDigits, base.scale))
	}
	return rounded(power, max(significantDigits-weight, base.scale, exponent.scale))
}
