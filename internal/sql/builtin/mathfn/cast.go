// Package mathfn declares the casts, operators and functions of numbers, booleans and vectors.
//
// Values are PostgreSQL's. Result types are those of released versions, which differ in two ways: a numeric has one
// precision and scale for all rows (resulttype.go), and some results that are numeric in PostgreSQL are bigint or double
// precision (types.Modifier.Exact).
package mathfn

import (
	"math"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// body computes a scalar function.
type body = func(c *builtin.Call, args []datum.Datum) (datum.Datum, error)

var (
	integers = builtin.Args(types.Int2, types.Int4, types.Int8)
	// numbers are in the order of implicit casts: each type converts to all later ones.
	numbers = builtin.Args(types.Int2, types.Int4, types.Int8, types.Numeric, types.Float4, types.Float8)

	engineNames = map[types.ID]string{
		types.Int2.ID: "SMALLINT", types.Int4.ID: "INTEGER", types.Int8.ID: "BIGINT", types.Float4.ID: "FLOAT", types.Float8.ID: "DOUBLE",
	}
)

func init() {
	for i, from := range numbers {
		for j, to := range numbers {
			if i == j {
				continue
			}
			cast := numberCast(from, to, i < j)
			if i > j {
				cast.Context = builtin.Assignment
			}
			builtin.RegisterCasts(cast)
		}
		builtin.RegisterCasts(booleanCasts(from)...)
	}
}

func numberCast(from, to types.Type, widens bool) builtin.Cast {
	cast := builtin.Cast{From: from, To: to}
	switch {
	case to.Is(types.Numeric) && from.IsInteger():
		cast.Eval = func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) { return args[0].ToDecimal(), nil }
		cast.ResultOf = func(args []builtin.Argument) (types.Type, error) { return args[0].Type.AsNumeric(), nil }
		cast.Engine = "CAST($1 AS DECIMAL(19, 0))"
		return cast
	case to.Is(types.Numeric):
		cast.Eval, cast.ResultOf = floatToNumeric, defaultNumeric
		return cast
	case widens && from.Definition().Kind == to.Definition().Kind: // the representation stays
	case to.IsInteger():
		cast.Eval = toInteger(catalog.Type{Kind: to.IntegerKind()})
	default:
		column := catalog.Type{Kind: to.Definition().Column}
		cast.Eval = func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) { return datum.Convert(args[0], column) }
	}
	// DuckDB knows nothing of Modifier.Exact, and does not find the nearest float of every long decimal.
	if from.IsInteger() || from.Is(types.Float4) || from.Is(types.Numeric) && to.IsInteger() {
		cast.Engine = "CAST($1 AS " + engineNames[to.ID] + ")"
	}
	return cast
}

func defaultNumeric([]builtin.Argument) (types.Type, error) { return types.DefaultNumeric, nil }

func toInteger(column catalog.Type) body {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		if args[0].Kind() == datum.KindFloat && c.Args[0].Exact {
			return datum.Convert(datum.Float(math.Round(args[0].AsFloat())), column)
		}
		return datum.Convert(args[0], column)
	}
}

func floatToNumeric(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	d, err := datum.FromFloat(args[0].AsFloat(), c.Args[0].Is(types.Float4))
	if err != nil {
		return datum.Null, err
	}
	return c.Result.Fit(d)
}

// booleanCasts convert between boolean and a number. PostgreSQL has them for integer only.
func booleanCasts(number types.Type) []builtin.Cast {
	no, yes := datum.Int(0), datum.Int(1)
	from := builtin.Cast{From: types.Bool, To: number, Context: builtin.Explicit}
	if number.Is(types.Numeric) {
		no, yes, from.ResultOf = no.ToDecimal(), yes.ToDecimal(), defaultNumeric
	} else {
		from.Engine = "CAST($1 AS " + engineNames[number.ID] + ")"
	}
	if number.IsFloat() {
		no, yes = datum.Float(0), datum.Float(1)
	}
	from.Eval = func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		if args[0].AsBool() {
			return yes, nil
		}
		return no, nil
	}
	return []builtin.Cast{from, {
		From: number, To: types.Bool, Context: builtin.Explicit, Engine: "($1 <> 0)",
		Eval: func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
			return datum.Bool(args[0].ToFloat() != 0), nil
		},
	}}
}
