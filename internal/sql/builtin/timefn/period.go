package timefn

import (
	"cmp"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares the functions of periods of time: generate_series, range and OVERLAPS.

func init() {
	for _, t := range timestamps {
		builtin.Register(
			builtin.Function{Name: "generate_series", Args: builtin.Args(t, t, interval), Result: t, Rows: series(true)},
			builtin.Function{Name: "range", Args: builtin.Args(t, t, interval), Result: t, Rows: series(false)},
		)
	}
	for _, t := range []types.Type{clock, timestamp, timestamptz} {
		for _, ends := range [][2]types.Type{{t, t}, {t, interval}, {interval, t}, {interval, interval}} {
			builtin.Register(builtin.Function{Name: "overlaps", Args: builtin.Args(t, ends[0], t, ends[1]), Result: types.Bool,
				CalledOnNull: true, Eval: overlaps})
		}
	}
}

// series adds the step again and again, so a series of months that passes February stays on the 28th or 29th.
func series(inclusive bool) func(*builtin.Call, []datum.Datum) (builtin.Iterator, error) {
	return func(c *builtin.Call, args []datum.Datum) (builtin.Iterator, error) {
		at, stop, step, started := args[0], args[1], args[2], false
		direction, _ := datum.Compare(step, datum.Interval(0, 0, 0))
		if direction == 0 {
			return nil, dberr.New(dberr.InvalidArgument, "step size cannot equal zero")
		}
		if datum.Infinity(at) != 0 {
			return nil, dberr.New(dberr.InvalidArgument, "a series cannot start at an infinite timestamp")
		}
		return func() (d datum.Datum, ok bool, err error) {
			if started {
				if at, err = Shift(at, step, 1); err != nil {
					return datum.Null, false, err
				}
			}
			started = true
			order := cmp.Compare(at.AsInt(), stop.AsInt()) * direction
			return at, order < 0 || inclusive && order == 0, c.Step()
		}, nil
	}
}

// period orders the ends of a period, of which the second may be its length. If only one end is known, it comes first.
func period(a, b datum.Datum) (start, end datum.Datum, err error) {
	if b.Kind() == datum.KindInterval {
		if a.IsNull() {
			return a, a, nil
		}
		b, err = Shift(a, b, 1)
	}
	if a.IsNull() || !b.IsNull() && a.AsInt() > b.AsInt() {
		return b, a, err
	}
	return a, b, err
}

// overlaps is (a, b) OVERLAPS (c, d). The result is NULL if it depends on an unknown end.
func overlaps(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	first, firstEnd, err := period(args[0], args[1])
	if err != nil {
		return datum.Null, err
	}
	second, secondEnd, err := period(args[2], args[3])
	if err != nil || first.IsNull() || second.IsNull() {
		return datum.Null, err
	}
	if first.AsInt() > second.AsInt() {
		first, firstEnd, second, secondEnd = second, secondEnd, first, firstEnd
	}
	switch sameStart := first.AsInt() == second.AsInt(); {
	case !sameStart && !firstEnd.IsNull() && second.AsInt() < firstEnd.AsInt():
		return datum.Bool(true), nil
	case firstEnd.IsNull() || secondEnd.IsNull():
		return datum.Null, nil
	default:
		return datum.Bool(sameStart), nil
	}
}
