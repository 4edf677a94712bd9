package mathfn

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares powers, logarithms and trigonometry. They return a double precision for all arguments, also where
// PostgreSQL has a numeric. A result that is too close to zero becomes 0.

const radiansPerDegree = math.Pi / 180

func init() {
	sqrt := ofDoubles("sqrt", 1, squareRoot, "|/")
	sqrt.Engine = "sqrt($1)"
	random := ofDoubles("random", 0, func(*builtin.Call, []datum.Datum) (datum.Datum, error) { return datum.Float(rand.Float64()), nil })
	random.Volatility = builtin.Volatile
	builtin.Register(sqrt, random,
		ofDoubles("pi", 0, func(*builtin.Call, []datum.Datum) (datum.Datum, error) { return datum.Float(math.Pi), nil }),
		ofDoubles("cbrt", 1, total(cbrt), "||/"),
		ofDoubles("power", 2, power, "pow", "^"),
		ofDoubles("exp", 1, bounded(exp)),
		ofDoubles("ln", 1, logarithm(ln)),
		ofDoubles("log", 1, logarithm(log10), "log10"),
		ofDoubles("log2", 1, logarithm(func(x float64) float64 { return extendedLog(x).over(ln2).hi })),
		ofDoubles("log", 2, logToBase),
		ofDoubles("sin", 1, upTo(math.MaxFloat64, func(x float64) float64 { sin, _ := extendedSinCos(x); return sin.hi })),
		ofDoubles("cos", 1, upTo(math.MaxFloat64, func(x float64) float64 { _, cos := extendedSinCos(x); return cos.hi })),
		ofDoubles("tan", 1, upTo(math.MaxFloat64, tan)),
		ofDoubles("cot", 1, upTo(math.MaxFloat64, func(x float64) float64 { return 1 / tan(x) })),
		ofDoubles("asin", 1, upTo(1, func(x float64) float64 { return extendedAtan2(exactly(x), otherLeg(x)) })),
		ofDoubles("acos", 1, upTo(1, func(x float64) float64 { return extendedAtan2(otherLeg(x), exactly(x)) })),
		ofDoubles("atan", 1, total(func(x float64) float64 { return extendedAtan2(exactly(x), one) })),
		ofDoubles("atan2", 2, func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
			return datum.Float(extendedAtan2(exactly(args[0].AsFloat()), exactly(args[1].AsFloat()))), nil
		}),
		ofDoubles("sinh", 1, total(sinh)), ofDoubles("cosh", 1, total(cosh)), ofDoubles("tanh", 1, total(tanh)),
		ofDoubles("degrees", 1, bounded(func(x float64) float64 { return x / radiansPerDegree })),
		ofDoubles("radians", 1, total(func(x float64) float64 { return x * radiansPerDegree })),
		floatTest("isnan", math.IsNaN),
		floatTest("isfinite", func(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }),
	)
	for _, t := range builtin.Args(types.Float4, types.Float8) {
		builtin.Register(
			floored("fdiv", t, func(_, _, quotient float64) float64 { return quotient }),
			floored("fmod", t, func(x, y, quotient float64) float64 { return x - float64(y*quotient) }),
		)
	}
}

func ofDoubles(name string, arguments int, eval body, aliases ...string) builtin.Function {
	return builtin.Function{
		Name: name, Aliases: aliases, Args: slices.Repeat(builtin.Args(types.Float8), arguments), Result: types.Float8, Eval: eval,
	}
}

func floatTest(name string, test func(float64) bool) builtin.Function {
	return builtin.Function{
		Name: name, Args: builtin.Args(types.Float8), Result: types.Bool, Engine: name + "($1)",
		Eval: func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
			return datum.Bool(test(args[0].AsFloat())), nil
		},
	}
}

// floored declares a function of the quotient that is rounded toward minus infinity.
func floored(name string, t types.Type, f func(x, y, quotient float64) float64) builtin.Function {
	single := t.Is(types.Float4)
	return builtin.Function{
		Name: name, Args: builtin.Args(t, t), Result: t,
		Eval: func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
			x, y := args[0].AsFloat(), args[1].AsFloat()
			quotient, err := Operator('/').Floats(x, y, single)
			if err != nil {
				return datum.Null, err
			}
			return finite(f(x, y, math.Floor(quotient.AsFloat())), x, y, single)
		},
	}
}

// bounded adapts a function that can overflow.
func bounded(f func(float64) float64) body {
	return func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		x := args[0].AsFloat()
		return finite(f(x), x, x, false)
	}
}

// upTo adapts a function that is defined from -limit to limit.
func upTo(limit float64, f func(float64) float64) body {
	return func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		x := args[0].AsFloat()
		if v := f(x); !(math.Abs(x) > limit) && !math.IsInf(v, 0) {
			return datum.Float(v), nil
		}
		return datum.Null, dberr.New(dberr.ValueOutOfRange, "input is out of range: the function is not defined for %v", x)
	}
}

func squareRoot(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if args[0].AsFloat() < 0 {
		return datum.Null, dberr.New(dberr.ValueOutOfRange, "cannot take square root of a negative number")
	}
	return datum.Float(math.Sqrt(args[0].AsFloat())), nil
}

func power(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	x, y := args[0].AsFloat(), args[1].AsFloat()
	switch {
	case x == 0 && y < 0:
		return datum.Null, dberr.New(dberr.ValueOutOfRange, "zero raised to a negative power is undefined")
	case x < 0 && y-math.Floor(y) > 0:
		return datum.Null, dberr.New(dberr.ValueOutOfRange, "a negative number raised to a non-integer power yields a complex result").
			With(dberr.FieldState, "2201F")
	case y == 2:
		return finite(x*x, x, y, false)
	}
	v := math.Pow(x, y)
	if size := math.Abs(v); size > 0 && size <= math.MaxFloat64 && size != 1 {
		v = math.Copysign(extendedExp(extendedLog(math.Abs(x)).times(exactly(y))), v)
	}
	return finite(v, x, y, false)
}

func exp(x float64) float64 { return extendedExp(exactly(x)) }

func ln(x float64) float64 { return extendedLog(x).hi }

func logarithm(f func(float64) float64) body {
	return func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		switch x := args[0].AsFloat(); {
		case x == 0:
			return datum.Null, dberr.New(dberr.ValueOutOfRange, "cannot take logarithm of zero")
		case x < 0:
			return datum.Null, dberr.New(dberr.ValueOutOfRange, "cannot take logarithm of a negative number")
		case x <= math.MaxFloat64:
			return datum.Float(f(x)), nil
		}
		return args[0], nil // Infinity or NaN
	}
}

func logToBase(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	base, err := logarithm(log10)(c, args)
	if err != nil {
		return datum.Null, err
	}
	x, err := logarithm(log10)(c, args[1:])
	if err != nil {
		return datum.Null, err
	}
	return Operator('/').Floats(x.AsFloat(), base.AsFloat(), false)
}

func tan(x float64) float64 {
	if x == 0 {
		return x
	}
	sin, cos := extendedSinCos(x)
	return sin.over(cos).hi
}

// The C library does not round the following functions to the nearest double. They use the identities that it uses, so
// that their last digit agrees with PostgreSQL's.

func log10(x float64) float64 {
	const log2High = 0x1.34413509f6p-2 // the leading bits of log10(2), whose multiples are exact
	m, exponent := math.Frexp(x)
	if exponent > 0 {
		m, exponent = 2*m, exponent-1
	}
	k := float64(exponent)
	return float64(k*(math.Ln2/math.Ln10-log2High)) + float64(math.Log10E*ln(m)) + float64(k*log2High)
}

// oneSidedFrom is the argument from which e^-x vanishes beside e^x.
const oneSidedFrom = 22

func sinh(x float64) float64 {
	size, half := math.Abs(x), math.Copysign(0.5, x)
	switch t := math.Expm1(size); {
	case size < 1:
		return half * (2*t - t*t/(t+1))
	case size < oneSidedFrom:
		return half * (t + t/(t+1))
	}
	return math.Copysign(cosh(x), x)
}

func cosh(x float64) float64 {
	size := math.Abs(x)
	if size < math.Ln2/2 {
		t := math.Expm1(size)
		return 1 + t*t/(2*(1+t))
	}
	if e := exp(size); !math.IsInf(e, 0) {
		return e/2 + 0.5/e
	}
	root := exp(size / 2)
	return root / 2 * root
}

func tanh(x float64) float64 {
	if math.Abs(x) >= 1 {
		return math.Copysign(1-2/(math.Expm1(2*math.Abs(x))+2), x)
	}
	t := math.Expm1(-2 * math.Abs(x))
	return math.Copysign(t/(t+2), x)
}
