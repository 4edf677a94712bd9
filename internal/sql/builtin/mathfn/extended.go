package mathfn

import (
	"math"
)

// Go's math package is often wrong in the last digit: its Log10(1000) is below 3. PostgreSQL uses the C library, whose
// results are nearly always the nearest double. This file finds those by calculating with twice the precision.

// extended is the number hi + lo, where hi is the nearest double. Products are converted explicitly, because the
// compiler may otherwise fuse them with an addition on some processors.
type extended struct{ hi, lo float64 }

func exactly(x float64) extended { return extended{hi: x} }

func exactSum(a, b float64) extended {
	sum := a + b
	fromB := sum - a
	return extended{sum, (a - (sum - fromB)) + (b - fromB)}
}

func (a extended) plus(b extended) extended {
	sum := exactSum(a.hi, b.hi)
	return exactSum(sum.hi, sum.lo+(a.lo+b.lo))
}

func (a extended) negated() extended { return extended{-a.hi, -a.lo} }

func (a extended) minus(b extended) extended { return a.plus(b.negated()) }

func (a extended) times(b extended) extended {
	product := float64(a.hi * b.hi)
	return exactSum(product, math.FMA(a.hi, b.hi, -product)+(float64(a.hi*b.lo)+float64(a.lo*b.hi)))
}

func (a extended) over(b extended) extended {
	quotient := a.hi / b.hi
	return exactSum(quotient, a.minus(b.times(exactly(quotient))).hi/b.hi)
}

var (
	one = exactly(1)
	ln2 = extended{math.Ln2, math.Ln2 - 0x1.62e42fefa39efp-1}
	// halfPi has three parts, because subtracting its multiples cancels many digits.
	halfPi = [...]float64{math.Pi / 2, math.Pi/2 - 0x1.921fb54442d18p0, math.Pi/2 - 0x1.921fb54442d18p0 - 0x1.1a62633145c07p-54}

	inverseFactorials = func() (f [22]extended) {
		f[0] = one
		for n := 1; n < len(f); n++ {
			f[n] = f[n-1].over(exactly(float64(n)))
		}
		return f
	}()
)

// taylor is the sum of x^i / (first + i*stride)! over all i, for |x| < 1.
func taylor(x extended, first, stride int) (sum extended) {
	for n := first + (len(inverseFactorials)-1-first)/stride*stride; n >= first; n -= stride {
		sum = sum.times(x).plus(inverseFactorials[n])
	}
	return sum
}

func extendedExp(x extended) float64 {
	const beyondDoubles = 800
	if !(math.Abs(x.hi) < beyondDoubles) {
		return math.Exp(x.hi)
	}
	k := math.Round(x.hi / math.Ln2)
	return math.Ldexp(taylor(x.minus(ln2.times(exactly(k))), 0, 1).hi, int(k))
}

// nearOne splits a positive number into m * 2^k with m between √½ and √2. It also works for subnormal numbers.
func nearOne(x float64) (m, k float64) {
	m, exponent := math.Frexp(x)
	if m < math.Sqrt2/2 {
		return 2 * m, float64(exponent - 1)
	}
	return m, float64(exponent)
}

// extendedLog is the logarithm of a finite, positive number. One step of Newton's method refines math.Log.
func extendedLog(x float64) extended {
	m, k := nearOne(x)
	guess := exactly(math.Log(m))
	expMinusOne := guess.negated().times(taylor(guess.negated(), 1, 1))
	correction := exactly(m - 1).plus(expMinusOne.times(exactly(m)))
	return guess.plus(correction).plus(ln2.times(exactly(k)))
}

// angleMax is the greatest angle that halfPi reduces accurately.
const angleMax = 1e15

func extendedSinCos(x float64) (sin, cos extended) {
	if x == 0 || !(math.Abs(x) < angleMax) {
		return exactly(math.Sin(x)), exactly(math.Cos(x))
	}
	quarters, rest := math.Round(x/(math.Pi/2)), exactly(x)
	for _, part := range halfPi {
		rest = rest.minus(exactly(quarters).times(exactly(part)))
	}
	square := rest.times(rest).negated()
	sin, cos = rest.times(taylor(square, 1, 2)), taylor(square, 0, 2)
	for range int64(quarters) & 3 {
		sin, cos = cos, sin.negated()
	}
	return sin, cos
}

// extendedAtan2 refines math.Atan2 by the angle between its result and the point (x, y).
func extendedAtan2(y, x extended) float64 {
	angle := math.Atan2(y.hi, x.hi)
	const tiny, huge = 1e-140, 1e140 // beyond these, the products below lose digits
	if ax, ay := math.Abs(x.hi), math.Abs(y.hi); !(min(ax, ay) > tiny && max(ax, ay) < huge) {
		return angle
	}
	sin, cos := extendedSinCos(angle)
	return angle + y.times(cos).minus(x.times(sin)).hi/x.times(cos).plus(y.times(sin)).hi
}

// otherLeg is √(1 - x²).
func otherLeg(x float64) extended {
	square := exactSum(1, -x).times(exactSum(1, x))
	root := exactly(math.Sqrt(square.hi))
	if root.hi == 0 {
		return root
	}
	return exactSum(root.hi, square.minus(root.times(root)).hi/(2*root.hi))
}
