// Package numeric calculates with decimals whose scale depends on their values, as PostgreSQL's numeric does. A result
// that cannot be exact gets the same number of digits as there: about 16 significant ones, and at least the scale of each
// operand. A decimal holds 38 digits, so further digits after the point are rounded away.
package numeric

import (
	"math/big"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

const (
	// significantDigits is the least precision of an inexact result.
	significantDigits = 16
	// groupDigits is the number of decimal digits in one digit of PostgreSQL's representation, which its choice of scales
	// depends on.
	groupDigits = 4
	// scaleMax is the greatest scale of a decimal.
	scaleMax = 38
)

// number is unscaled / 10^scale, of any size.
type number struct {
	unscaled *big.Int
	scale    int
}

func numberOf(d datum.Datum) number {
	d = d.ToDecimal()
	_, _, scale := d.AsDecimal()
	return number{d.DecimalBig(), int(scale)}
}

func (n number) datum() (datum.Datum, error) {
	d, ok := datum.FitDecimal(n.unscaled, n.scale)
	if !ok {
		return datum.Null, errOverflow
	}
	return d, nil
}

var errOverflow = dberr.New(dberr.ValueOutOfRange, "value overflows numeric format: it would have more than 38 digits before the point")

func powerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

// at returns the digits at a scale that is at least n's.
func (n number) at(scale int) *big.Int {
	return new(big.Int).Mul(n.unscaled, powerOfTen(scale-n.scale))
}

func (n number) times(other number) number {
	return number{new(big.Int).Mul(n.unscaled, other.unscaled), n.scale + other.scale}
}

func (n number) plus(other number) number {
	scale := max(n.scale, other.scale)
	sum := n.at(scale)
	return number{sum.Add(sum, other.at(scale)), scale}
}

func (n number) minus(other number) number {
	return n.plus(number{new(big.Int).Neg(other.unscaled), other.scale})
}

// leading returns the first group of four digits that is not zero, and its weight: 0 for the group before the point.
func (n number) leading() (group int64, weight int) {
	if n.unscaled.Sign() == 0 {
		return 0, 0
	}
	scale := (n.scale + groupDigits - 1) / groupDigits * groupDigits
	digits := strings.TrimPrefix(n.at(scale).String(), "-")
	further := (len(digits) - 1) / groupDigits
	group, _ = strconv.ParseInt(digits[:len(digits)-further*groupDigits], 10, 64) // one to four digits
	return group, further - scale/groupDigits
}

// over divides and rounds half away from zero.
func (n number) over(divisor number, scale int) number {
	p, q := n.at(n.scale+divisor.scale+scale), divisor.at(n.scale+divisor.scale)
	sign := int64(p.Sign() * q.Sign())
	quotient, rest := p.QuoRem(p, q, new(big.Int))
	if rest.Lsh(rest, 1).CmpAbs(q) >= 0 {
		quotient.Add(quotient, big.NewInt(sign))
	}
	return number{quotient, scale}
}

func quotientScale(x, y number) int {
	xGroup, xWeight := x.leading()
	yGroup, yWeight := y.leading()
	weight := xWeight - yWeight
	if xGroup <= yGroup {
		weight--
	}
	return max(significantDigits-weight*groupDigits, x.scale, y.scale)
}

// Add is x + y for decimals or integers.
func Add(x, y datum.Datum) (datum.Datum, error) {
	if sum, err := datum.Sum(x, y); err == nil {
		return sum, nil
	}
	return numberOf(x).plus(numberOf(y)).datum()
}

// Multiply is x * y for decimals or integers.
func Multiply(x, y datum.Datum) (datum.Datum, error) { return numberOf(x).times(numberOf(y)).datum() }

// Divide is x / y for decimals or integers.
func Divide(x, y datum.Datum) (datum.Datum, error) {
	p, q := numberOf(x), numberOf(y)
	if q.unscaled.Sign() == 0 {
		return datum.Null, datum.DivisionByZero()
	}
	return p.over(q, quotientScale(p, q)).datum()
}

// root is the square root of a number that is not negative, rounded to a scale of at least n's.
func (n number) root(scale int) number {
	v := n.at(2*scale + 2)
	return number{v.Sqrt(v), scale + 1}.over(one, scale)
}

var one = number{big.NewInt(1), 0}

// SquareRoot is sqrt(x).
func SquareRoot(x datum.Datum) (datum.Datum, error) {
	n := numberOf(x)
	if n.unscaled.Sign() < 0 {
		return datum.Null, dberr.New(dberr.ValueOutOfRange, "cannot take square root of a negative number").With(dberr.FieldState, "2201F")
	}
	_, weight := n.leading()
	return n.root(max(significantDigits-(weight*groupDigits/2+1), n.scale)).datum()
}

// Moments collects the exact sums that a variance needs. The zero value has no values.
type Moments struct {
	count        int64
	sum, squares number
}

// Add includes a decimal or an integer.
func (m *Moments) Add(d datum.Datum) {
	n := numberOf(d)
	if m.count++; m.count == 1 {
		m.sum, m.squares = n, n.times(n)
	} else {
		m.sum, m.squares = m.sum.plus(n), m.squares.plus(n.times(n))
	}
}

// Variance is that of the population if lost is 0, and that of a sample if it is 1. With root it is the standard
// deviation. It is NULL if there are too few values.
func (m *Moments) Variance(lost int64, root bool) (datum.Datum, error) {
	if m.count <= lost {
		return datum.Null, nil
	}
	count := number{big.NewInt(m.count), 0}
	spread, divisor := count.times(m.squares).minus(m.sum.times(m.sum)), count.times(number{big.NewInt(m.count - lost), 0})
	if spread.unscaled.Sign() <= 0 {
		return datum.Int(0).ToDecimal(), nil
	}
	variance := spread.over(divisor, quotientScale(spread, divisor))
	if root {
		variance = variance.root(variance.scale)
	}
	return variance.datum()
}
