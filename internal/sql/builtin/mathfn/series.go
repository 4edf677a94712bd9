package mathfn

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares generate_series and range over numbers. The stop of range is exclusive. With one argument, both
// start at 0.

func init() {
	for n := 1; n <= 3; n++ {
		for _, t := range integers {
			builtin.Register(builtin.Function{
				Name: "generate_series", Args: slices.Repeat(builtin.Args(t), n), Result: widerInteger(t, types.Int4), Rows: integerSeries(true),
			})
		}
		builtin.Register(builtin.Function{
			Name: "range", Args: slices.Repeat(builtin.Args(types.Int8), n), Result: types.Int8, Rows: integerSeries(false),
		})
		if n > 1 {
			builtin.Register(builtin.Function{
				Name: "generate_series", Args: slices.Repeat(builtin.Args(types.Numeric), n), Result: types.Numeric,
				ResultOf: decimalSeriesType, Rows: decimalSeries,
			})
		}
	}
}

func seriesArguments(args []datum.Datum) (start, stop, step datum.Datum, err error) {
	switch len(args) {
	case 1:
		return datum.Int(0), args[0], datum.Int(1), nil
	case 2:
		return args[0], args[1], datum.Int(1), nil
	}
	if datum.Sign(args[2]) == 0 {
		err = dberr.New(dberr.InvalidArgument, "step size cannot equal zero")
	}
	return args[0], args[1], args[2], err
}

func integerSeries(inclusive bool) func(*builtin.Call, []datum.Datum) (builtin.Iterator, error) {
	return func(c *builtin.Call, args []datum.Datum) (builtin.Iterator, error) {
		first, last, by, err := seriesArguments(args)
		next, stop, step, wrapped := first.AsInt(), last.AsInt(), by.AsInt(), false
		kind := c.Result.IntegerKind()
		least, most := datum.IntBounds(kind)
		return func() (datum.Datum, bool, error) {
			v := next
			if wrapped || step > 0 && v > stop || step < 0 && v < stop || v == stop && !inclusive {
				return datum.Null, false, nil
			}
			if v < least || v > most { // an argument was a Long integer
				return datum.Null, false, outOfRange(kind)
			}
			next += step
			wrapped = next > v != (step > 0)
			return datum.Int(v), true, c.Step()
		}, err
	}
}

func decimalSeriesType(args []builtin.Argument) (types.Type, error) {
	t := args[0].Type.AsNumeric()
	scale := t.Scale
	if len(args) == 3 {
		scale = max(scale, args[2].Type.AsNumeric().Scale)
	}
	whole := max(wholeDigits(t), wholeDigits(args[1].Type.AsNumeric()))
	return types.NumericOf(min(whole+scale, types.PrecisionMax), scale), nil
}

func decimalSeries(c *builtin.Call, args []datum.Datum) (builtin.Iterator, error) {
	next, stop, step, err := seriesArguments(args)
	var overflow error // a value with too many digits is past the stop
	return func() (datum.Datum, bool, error) {
		v := next
		if order, _ := datum.Compare(v, stop); overflow != nil || order == datum.Sign(step) {
			return datum.Null, false, nil
		}
		next, overflow = datum.Sum(v, step)
		return v, true, c.Step()
	}, err
}
