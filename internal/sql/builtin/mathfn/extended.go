package mathfn

import (
	"math"
	"math/big"
	"sync"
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

// longBits is enough precision to reduce the greatest double.
const longBits = 1280

// longHalfPi comes from Machin's formula, π/4 = 4 atan(1/5) - atan(1/239).
var longHalfPi = sync.OnceValue(func() *big.Float {
	atanOfInverse := func(factor, x int64) *big.Int { // scaled by 2^longBits
		sum, power := new(big.Int), new(big.Int).Lsh(big.NewInt(factor), longBits)
		power.Quo(power, big.NewInt(x))
		for n := int64(1); power.Sign() != 0; n += 2 {
			sum.Add(sum, new(big.Int).Quo(power, big.NewInt(n)))
			power.Quo(power, big.NewInt(-x*x))
		}
		return sum
	}
	scaled := new(big.Float).SetInt(new(big.Int).Sub(atanOfInverse(8, 5), atanOfInverse(2, 239)))
	return scaled.SetMantExp(scaled, -longBits)
})

// reduced splits a finite angle into quarter turns, of which only the lowest two bits count, and a rest of at most π/4.
func reduced(x float64) (quarters int64, rest extended) {
	if math.Abs(x) < angleMax {
		turns, rest := math.Round(x/(math.Pi/2)), exactly(x)
		for _, part := range halfPi {
			rest = rest.minus(exactly(turns).times(exactly(part)))
		}
		return int64(turns), rest
	}
	long := new(big.Float).Quo(big.NewFloat(x), longHalfPi())
	turns, _ := new(big.Float).Add(long, big.NewFloat(math.Copysign(0.5, x))).Int(nil)
	long.Mul(long.Sub(long, new(big.Float).SetInt(turns)), longHalfPi())
	rest.hi, _ = long.Float64()
	rest.lo, _ = long.Sub(long, big.NewFloat(rest.hi)).Float64()
	return turns.And(turns, big.NewInt(3)).Int64(), rest
}

func extendedSinCos(x float64) (sin, cos extended) {
	if x == 0 || math.IsNaN(x) || math.IsInf(x, 0) {
		return exactly(math.Sin(x)), exactly(math.Cos(x))
	}
	quarters, rest := reduced(x)
	square := rest.times(rest).negated()
	sin, cos = rest.times(taylor(square, 1, 2)), taylor(square, 0, 2)
	for range quarters & 3 {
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

// cbrt refines math.Cbrt by one step of Newton's method.
func cbrt(x float64) float64 {
	root := math.Cbrt(x)
	const tiny, huge = 1e-280, 1e280 // beyond these, the cube loses digits
	if size := math.Abs(x); !(size > tiny && size < huge) {
		return root
	}
	square := exactly(root).times(exactly(root))
	return root - square.times(exactly(root)).minus(exactly(x)).hi/(3*square.hi)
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
