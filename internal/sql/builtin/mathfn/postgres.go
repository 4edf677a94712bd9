package mathfn

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/numeric"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares the functions of numbers that have other result types in the PostgreSQL dialect.

// seriesWork counts a logarithm or an exponential of a numeric as the work of reading so many bytes.
const seriesWork = 64 << 10

func init() {
	log10 := func(x datum.Datum) (datum.Datum, error) { return numeric.Log(datum.Int(10), x) }
	builtin.RegisterPostgres(
		ofNumeric("sqrt", numeric.SquareRoot), ofNumeric("exp", numeric.Exp), ofNumeric("ln", numeric.Ln),
		ofNumeric("log", log10, "log10"), ofNumerics("log", numeric.Log), ofNumerics("power", numeric.Power, "pow", "^"),
		builtin.Function{Name: "sign", Args: builtin.Args(types.Numeric), Result: types.NumericOf(1, 0), Eval: signAsResult},
		builtin.Function{Name: "gcd", Args: builtin.Args(types.Int4, types.Int4), Result: types.Int4, Eval: fitted(gcd)},
		builtin.Function{Name: "lcm", Args: builtin.Args(types.Int4, types.Int4), Result: types.Int4, Eval: fitted(lcm)},
		builtin.Function{Name: "to_number", Args: builtin.Args(types.Text, types.Text), Result: types.Numeric, Eval: toNumber},
	)
	for _, t := range builtin.Args(types.Int2, types.Int4, types.Int8, types.Float4, types.Float8) {
		builtin.RegisterPostgres(builtin.Function{Name: "sign", Args: builtin.Args(t), Result: types.Float8, Eval: signAsResult})
	}
	for n := 2; n <= 3; n++ {
		builtin.RegisterPostgres(builtin.Function{
			Name: "generate_series", Args: slices.Repeat(builtin.Args(types.Numeric), n), Result: types.Numeric, Rows: decimalSeries,
		})
	}
	for _, t := range builtin.Args(types.Int2, types.Int4, types.Int8, types.Numeric) {
		builtin.RegisterPostgres(toExactDigits("round", t, datum.HalfAwayFromZero), toExactDigits("trunc", t, datum.TowardZero))
	}
	for _, a := range integers {
		for _, b := range integers {
			whole := wholeDivision.declare(types.Numeric, types.Numeric)
			whole.Args, whole.Result, whole.ResultOf = builtin.Args(a, b), types.NumericOf(types.PrecisionMax, 0), nil
			builtin.RegisterPostgres(whole)
		}
	}
}

func ofNumeric(name string, f func(x datum.Datum) (datum.Datum, error), aliases ...string) builtin.Function {
	declared := ofNumerics(name, func(x, _ datum.Datum) (datum.Datum, error) { return f(x) }, aliases...)
	declared.Args = declared.Args[:1]
	return declared
}

func ofNumerics(name string, f func(x, y datum.Datum) (datum.Datum, error), aliases ...string) builtin.Function {
	return builtin.Function{
		Name: name, Aliases: aliases, Args: builtin.Args(types.Numeric, types.Numeric), Result: types.Numeric,
		Eval: func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
			if err := c.Work(seriesWork); err != nil {
				return datum.Null, err
			}
			return f(args[0], args[len(args)-1])
		},
	}
}

// toExactDigits declares round or trunc whose result has as many digits after the point as were asked for.
func toExactDigits(name string, t types.Type, r datum.Rounding) builtin.Function {
	return builtin.Function{
		Name: name, Args: builtin.Args(t, types.Int4), Result: types.Numeric,
		Eval: func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
			d, err := datum.RoundTo(args[0], args[1].AsInt(), r)
			if err != nil {
				return datum.Null, err
			}
			return numeric.Add(d, datum.Decimal(0, 0, uint8(min(max(args[1].AsInt(), 0), types.PrecisionMax))))
		},
	}
}

func signAsResult(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	d, err := sign(c, args)
	if c.Result.IsFloat() {
		return datum.Float(d.ToFloat()), err
	}
	return d.ToDecimal(), err
}

// fitted checks the result of a function of bigints against a narrower result type.
func fitted(f body) body {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		d, err := f(c, args)
		if err != nil {
			return datum.Null, err
		}
		return c.Result.Fit(d)
	}
}
