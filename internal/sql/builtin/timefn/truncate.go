package timefn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file rounds down: date_trunc and date_bin.

func init() {
	for _, t := range timestamps {
		builtin.Register(builtin.Function{Name: "date_trunc", Args: builtin.Args(text, t), Result: t, Eval: dateTrunc, EngineOf: engineTruncate})
		declare("date_bin", t, dateBin, interval, t, t)
	}
	declare("date_trunc", interval, dateTrunc, text, interval)
	declare("date_trunc", timestamptz, dateTruncInZone, text, timestamptz, text)
	// Released versions return a timestamp for a date, where PostgreSQL returns a timestamptz.
	declare("date_bin", timestamp, func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		midnight, err := dateToTimestamp(c, args[1:])
		if err != nil {
			return datum.Null, err
		}
		return dateBin(c, []datum.Datum{args[0], midnight, args[2]})
	}, interval, date, timestamp)
}

// engineTruncate wraps the call in greatest, which hides it from a rewrite of DuckDB 1.5 that compares date_trunc with a
// constant as if the timestamp were never NULL.
func engineTruncate(args []builtin.Argument, _ types.Type) string {
	unit, ok := engineUnit(args, "year", "quarter", "month", "week", "day", "hour", "minute", "second")
	if !ok {
		return ""
	}
	return "greatest(CAST(date_trunc('" + unit + "', $2) AS TIMESTAMP))"
}

func dateTrunc(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	f, err := FieldNamed(args[0].AsText())
	switch {
	case err != nil:
		return datum.Null, err
	case f.us == 0 && f.firstDay == nil:
		return datum.Null, unsupportedUnit(args[0], c.Args[1])
	case args[1].Kind() == datum.KindTimestamp:
		return f.Truncate(args[1])
	}
	months, days, us := parts(args[1])
	switch {
	case f.us != 0:
		us -= us % f.us
	case f.months != 0:
		months, days, us = months-months%f.months, 0, 0
	case f == fieldWeek:
		days, us = days-days%7, 0
	case f == fieldDay:
		us = 0
	default:
		return datum.Null, unsupportedUnit(args[0], interval)
	}
	return newInterval(exact(months), exact(days), exact(us))
}

// Truncate returns the beginning of the period that contains a timestamp. The field must be a unit of time, such as
// hour or month.
func (f *Field) Truncate(at datum.Datum) (datum.Datum, error) {
	switch {
	case datum.Infinity(at) != 0:
		return at, nil
	case f.us != 0:
		return exact(floorDiv(at.AsInt(), f.us)).times(f.us).timestamp()
	}
	return exact(f.firstDay(civilOf(at))).times(usPerDay).timestamp()
}

// dateTruncInZone truncates the local time of a zone. Units below a day keep the offset of the argument, so that the
// hour that clocks repeat in autumn stays two different hours.
func dateTruncInZone(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	at := args[1]
	local, err := toLocalTime(c, []datum.Datum{args[2], at})
	if err != nil {
		return datum.Null, err
	}
	truncated, err := dateTrunc(c, []datum.Datum{args[0], local})
	if err != nil || datum.Infinity(at) != 0 {
		return at, err
	}
	if f, _ := FieldNamed(args[0].AsText()); f.us != 0 {
		return exact(at.AsInt()).minus(exact(local.AsInt() - truncated.AsInt())).timestamp()
	}
	return fromLocalTime(c, []datum.Datum{args[2], truncated})
}

// dateBin is date_bin(stride, timestamp, origin).
func dateBin(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	months, days, us := parts(args[0])
	at, origin := args[1], args[2]
	stride, distance := exact(days).times(usPerDay).plus(exact(us)), exact(at.AsInt()).minus(exact(origin.AsInt()))
	switch {
	case datum.Infinity(at) != 0:
		return at, nil
	case datum.Infinity(origin) != 0:
		return datum.Null, outOfRange("origin")
	case months != 0:
		return datum.Null, dberr.New(dberr.Unsupported, "timestamps cannot be binned into intervals containing months or years")
	case stride.overflow || distance.overflow:
		return datum.Null, outOfRange("interval")
	case stride.n <= 0:
		return datum.Null, dberr.New(dberr.InvalidArgument, "stride must be greater than zero")
	}
	return exact(floorDiv(distance.n, stride.n)).times(stride.n).plus(exact(origin.AsInt())).timestamp()
}
