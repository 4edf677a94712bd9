package mathfn

import (
	"cmp"
	"math"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares round, trunc, floor, ceil and sign.

func init() {
	builtin.Register(
		builtin.Function{Name: "round", Args: builtin.Args(types.Float8), Result: types.Float8, ResultOf: likeFirstArgument, Eval: roundFloat},
		builtin.Function{Name: "trunc", Args: builtin.Args(types.Float8), Result: types.Float8, Eval: total(math.Trunc), Engine: "trunc($1)"},
		builtin.Function{Name: "floor", Args: builtin.Args(types.Float8), Result: types.Float8, Eval: total(math.Floor), Engine: "floor($1)"},
		builtin.Function{
			Name: "ceil", Aliases: []string{"ceiling"}, Args: builtin.Args(types.Float8), Result: types.Float8,
			Eval: total(math.Ceil), Engine: "ceil($1)",
		},
		toWhole("round", datum.HalfAwayFromZero), toWhole("trunc", datum.TowardZero), toWhole("floor", datum.Floor),
		toWhole("ceil", datum.Ceiling, "ceiling"),
	)
	for _, t := range numbers {
		builtin.Register(
			toDigits("round", t, datum.HalfAwayFromZero), toDigits("trunc", t, datum.TowardZero),
			builtin.Function{Name: "sign", Args: builtin.Args(t), Result: types.Int2, Eval: sign, Engine: "CAST(sign($1) AS SMALLINT)"},
		)
	}
}

// total adapts a function that is defined for all doubles.
func total(f func(float64) float64) body {
	return func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		return datum.Float(f(args[0].AsFloat())), nil
	}
}

func roundFloat(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if c.Args[0].Exact {
		return datum.Float(math.Round(args[0].AsFloat())), nil
	}
	return datum.Float(math.RoundToEven(args[0].AsFloat())), nil
}

func toWhole(name string, r datum.Rounding, aliases ...string) builtin.Function {
	return builtin.Function{
		Name: name, Aliases: aliases, Args: builtin.Args(types.Numeric), Result: types.Numeric, ResultOf: wholeType,
		Eval:   func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) { return datum.RoundTo(args[0], 0, r) },
		Engine: name + "($1)",
	}
}

// toDigits declares round or trunc with a number of digits. PostgreSQL has them for numeric only.
func toDigits(name string, t types.Type, r datum.Rounding) builtin.Function {
	f := builtin.Function{Name: name, Args: builtin.Args(t, types.Int4), Result: t}
	if t.IsFloat() {
		f.Result.Single = t.Is(types.Float4)
		f.Eval = func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
			x, digits := args[0].AsFloat(), args[1].AsInt()
			if c.Args[0].Exact {
				// By its decimal digits, because the double nearest to 2.345 is a little less than that.
				if d, err := datum.FromFloat(x, false); err == nil {
					d, err = datum.RoundTo(d, digits, r)
					return datum.Float(d.ToFloat()), err
				}
			}
			return finite(floatToDigits(x, digits, r), x, x, t.Is(types.Float4))
		}
		return f
	}
	f.Result = types.Numeric
	f.ResultOf = func(args []builtin.Argument) (types.Type, error) { return roundedType(args, r), nil }
	f.Eval = func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		d, err := datum.RoundTo(args[0], args[1].AsInt(), r)
		if err != nil {
			return datum.Null, err
		}
		return c.Result.Fit(d)
	}
	return f
}

func floatToDigits(x float64, digits int64, r datum.Rounding) float64 {
	whole := math.Round
	if r == datum.TowardZero {
		whole = math.Trunc
	}
	const exponentMax = 400 // beyond that of every double
	unit := math.Pow10(int(min(magnitude(digits), exponentMax)))
	switch {
	case math.IsNaN(x) || math.IsInf(x, 0):
		return x
	case digits < 0 && math.IsInf(unit, 0):
		return 0
	case digits < 0:
		return whole(x/unit) * unit
	case math.IsInf(unit, 0) || math.IsInf(x*unit, 0):
		return x
	}
	return whole(x*unit) / unit
}

func sign(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if args[0].Kind() != datum.KindFloat {
		return datum.Int(int64(datum.Sign(args[0]))), nil
	}
	if x := args[0].AsFloat(); !math.IsNaN(x) {
		return datum.Int(int64(cmp.Compare(x, 0))), nil
	}
	return datum.Int(0), nil
}
