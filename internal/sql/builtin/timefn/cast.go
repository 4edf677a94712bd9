package timefn

import (
	"time"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
)

// This file converts between the date and time types, and declares the functions of the current time.

func init() {
	builtin.RegisterCasts(
		builtin.Cast{From: timestamp, To: timestamptz, Context: builtin.Implicit, Engine: "$1"},
		builtin.Cast{From: timestamptz, To: timestamp, Context: builtin.Assignment, Engine: "$1"},
		builtin.Cast{From: clock, To: interval, Context: builtin.Implicit, Eval: timeToInterval},
		builtin.Cast{From: interval, To: clock, Context: builtin.Assignment, Eval: intervalToTime},
	)
	for _, t := range timestamps {
		builtin.RegisterCasts(
			builtin.Cast{From: date, To: t, Context: builtin.Implicit, Eval: dateToTimestamp, Engine: "CAST($1 AS TIMESTAMP)"},
			builtin.Cast{From: t, To: date, Context: builtin.Assignment, Eval: timestampToDate, Engine: "CAST($1 AS DATE)"},
			builtin.Cast{From: t, To: clock, Context: builtin.Assignment, Eval: timestampToTime},
		)
	}
	builtin.Register(
		builtin.Function{Name: "now", Aliases: []string{"current_timestamp", "transaction_timestamp", "statement_timestamp"},
			Result: timestamptz, Volatility: builtin.Stable, Eval: now},
		builtin.Function{Name: "localtimestamp", Result: timestamp, Volatility: builtin.Stable, Eval: now},
		builtin.Function{Name: "current_date", Result: date, Volatility: builtin.Stable, Eval: ofNow(timestampToDate)},
		builtin.Function{Name: "localtime", Aliases: []string{"current_time"}, Result: clock, Volatility: builtin.Stable,
			Eval: ofNow(timestampToTime)},
		builtin.Function{Name: "clock_timestamp", Result: timestamptz, Volatility: builtin.Volatile,
			Eval: func(*builtin.Call, []datum.Datum) (datum.Datum, error) {
				return datum.Timestamp(time.Now().UnixMicro()), nil
			}},
	)
}

func now(c *builtin.Call, _ []datum.Datum) (datum.Datum, error) { return datum.Timestamp(c.NowUS), nil }

func ofNow(cast body) body {
	return func(c *builtin.Call, _ []datum.Datum) (datum.Datum, error) {
		return cast(c, []datum.Datum{datum.Timestamp(c.NowUS)})
	}
}

func dateToTimestamp(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if sign := datum.Infinity(args[0]); sign != 0 {
		return datum.Timestamp(sign * datum.InfiniteTimestamp), nil
	}
	return exact(args[0].AsInt()).times(usPerDay).timestamp()
}

func timestampToDate(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if sign := datum.Infinity(args[0]); sign != 0 {
		return datum.Date(sign * datum.InfiniteDate), nil
	}
	return datum.Date(floorDiv(args[0].AsInt(), usPerDay)), nil
}

func timestampToTime(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if datum.Infinity(args[0]) != 0 {
		return datum.Null, nil
	}
	return timeOfDay(args[0].AsInt()), nil
}

// timeOfDay wraps microseconds around midnight.
func timeOfDay(us int64) datum.Datum {
	_, ofDay := datum.SplitTimestamp(us)
	return datum.Time(ofDay)
}

func timeToInterval(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	return datum.Interval(0, 0, args[0].AsInt()), nil
}

func intervalToTime(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	_, _, us := parts(args[0])
	return timeOfDay(us), nil
}
