package timefn

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file reads fields: extract, date_part, date_diff and the shorthands such as year.

func init() {
	for _, t := range []types.Type{date, clock, timestamp, timestamptz, interval} {
		builtin.Register(builtin.Function{Name: "extract", Args: builtin.Args(text, t), Result: double, ResultOf: extractType,
			Eval: extract, EngineOf: engineExtract},
			builtin.Function{Name: "date_part", Args: builtin.Args(text, t), Result: double, Eval: extract, EngineOf: engineExtract})
		declare("epoch", double, shorthand("epoch"), t)
		declare("epoch_ms", bigint, sinceEpoch(1000), t)
		declare("epoch_us", bigint, sinceEpoch(1), t)
		for _, name := range []string{"year", "quarter", "month", "week", "day", "dayofweek", "dayofyear", "hour", "minute"} {
			declare(name, bigint, shorthand(name), t)
		}
		if !t.Is(clock) {
			declare("isfinite", types.Bool, isFinite, t)
		}
		if !t.Is(interval) {
			builtin.Register(builtin.Function{Name: "date_diff", Aliases: []string{"datediff"}, Args: builtin.Args(text, t, t),
				Result: bigint, Eval: dateDiff})
		}
	}
	declare("dayname", text, ofCalendar(func(c civil) datum.Datum { return datum.Text(time.Weekday(c.dayOfWeek()).String()) }), timestamptz)
	declare("monthname", text, ofCalendar(func(c civil) datum.Datum { return datum.Text(time.Month(c.month).String()) }), timestamptz)
	declare("last_day", date, ofCalendar(func(c civil) datum.Datum {
		return datum.Date(c.days - c.day + datum.DaysInMonth(c.year, c.month))
	}), timestamptz)
}

// extractType is bigint for a constant field without a fraction, as in released versions, and otherwise double precision.
func extractType(args []builtin.Argument) (types.Type, error) {
	result := double
	result.Exact = true
	if !args[0].Constant || args[0].Value.IsNull() {
		return result, nil
	}
	f, err := FieldNamed(args[0].Value.AsText())
	if err == nil && f.fraction == nil {
		result.ID = bigint.ID
	}
	return result, err
}

// engineUnit is the constant unit of a call on a date or timestamp, if DuckDB gives it the same meaning.
func engineUnit(args []builtin.Argument, units ...string) (unit string, ok bool) {
	unit = strings.ToLower(args[0].Value.AsText())
	return unit, args[0].Constant && !args[1].Type.Is(interval) && !args[1].Type.Is(clock) && slices.Contains(units, unit)
}

func engineExtract(args []builtin.Argument, result types.Type) string {
	unit, ok := engineUnit(args, "year", "quarter", "month", "week", "day", "hour", "minute", "dow", "isodow", "doy", "isoyear")
	switch {
	case !ok:
		return ""
	case result.Is(double):
		return "CAST(date_part('" + unit + "', $2) AS DOUBLE)"
	}
	return "date_part('" + unit + "', $2)"
}

func extract(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	f, err := FieldNamed(args[0].AsText())
	if err != nil {
		return datum.Null, err
	}
	d, ok := f.Extract(args[1])
	if !ok {
		return datum.Null, unsupportedUnit(args[0], c.Args[1])
	}
	if d.Kind() == datum.KindInt && c.Result.Is(double) {
		return datum.Float(float64(d.AsInt())), nil
	}
	return d, nil
}

func unsupportedUnit(name datum.Datum, t types.Type) error {
	return dberr.New(dberr.Unsupported, "unit %q not supported for type %s", name.AsText(), t)
}

// Extract reads the field as an integer, or as a float if it has a fraction. ok is false if the type has no such field.
// An infinite value has no fields but its epoch.
func (f *Field) Extract(d datum.Datum) (value datum.Datum, ok bool) {
	switch sign := datum.Infinity(d); {
	case sign != 0 && f == fieldEpoch:
		return datum.Float(math.Inf(int(sign))), true
	case sign != 0:
		return datum.Null, true
	case f.fraction != nil:
		n, ok := f.fraction(d)
		return datum.Float(n), ok
	case f.us != 0:
		return datum.Int(clockPart(d) % f.period / f.us), true
	case hasCalendar(d):
		return datum.Int(f.ofDate(civilOf(d))), true
	case d.Kind() == datum.KindInterval && f.ofInterval != nil:
		months, days, _ := parts(d)
		return datum.Int(f.ofInterval(months, days)), true
	}
	return datum.Null, false
}

// shorthand reads the field that the function is named after.
func shorthand(name string) body {
	f := fields[name]
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		d, ok := f.Extract(args[0])
		if !ok {
			return datum.Null, unsupportedUnit(datum.Text(name), c.Args[0])
		}
		return d, nil
	}
}

func ofCalendar(f func(c civil) datum.Datum) body {
	return func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		if datum.Infinity(args[0]) != 0 {
			return datum.Null, nil
		}
		return f(civilOf(args[0])), nil
	}
}

func isFinite(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	return datum.Bool(datum.Infinity(args[0]) == 0), nil
}

// sinceEpoch counts units of so many microseconds. In an interval every month has 30 days.
func sinceEpoch(unit int64) body {
	return func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		d := args[0]
		if datum.Infinity(d) != 0 {
			return datum.Null, nil
		}
		n := exact(d.AsInt() / unit)
		switch d.Kind() {
		case datum.KindDate:
			n = exact(d.AsInt()).times(usPerDay / unit)
		case datum.KindInterval:
			months, days, us := parts(d)
			n = exact(months*daysPerMonth + days).times(usPerDay / unit).plus(exact(us / unit))
		}
		if n.overflow {
			return datum.Null, outOfRange("bigint")
		}
		return datum.Int(n.n), nil
	}
}

// dateDiff is date_diff(unit, from, to): the number of boundaries of the unit between two values. Weeks are counted as
// seven days.
func dateDiff(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	f, err := FieldNamed(args[0].AsText())
	from, to := args[1], args[2]
	if err != nil || datum.Infinity(from) != 0 || datum.Infinity(to) != 0 {
		return datum.Null, err
	}
	var a, b civil
	if hasCalendar(from) {
		a, b = civilOf(from), civilOf(to)
	} else {
		a.ofDay, b.ofDay = from.AsInt(), to.AsInt()
	}
	switch {
	case f.us != 0:
		n := exact(daysApart(a, b)).times(usPerDay / f.us).plus(exact(b.ofDay/f.us - a.ofDay/f.us))
		if n.overflow {
			return datum.Null, outOfRange("bigint")
		}
		return datum.Int(n.n), nil
	case f.between != nil && (hasCalendar(from) || f == fieldEpoch):
		return datum.Int(f.between(a, b)), nil
	}
	return datum.Null, unsupportedUnit(args[0], c.Args[1])
}
