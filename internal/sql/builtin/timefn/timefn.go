// Package timefn declares the functions, operators and casts of dates, times, timestamps and intervals.
//
// The session time zone is always UTC, so timestamp and timestamptz share every body.
package timefn

import (
	"math"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

type body = func(c *builtin.Call, args []datum.Datum) (datum.Datum, error)

const (
	usPerSecond  = int64(1_000_000)
	usPerMinute  = 60 * usPerSecond
	usPerHour    = 60 * usPerMinute
	usPerDay     = 24 * usPerHour
	daysPerMonth = 30
)

var (
	date, clock, timestamp, timestamptz, interval = types.Date, types.Time, types.Timestamp, types.TimestampTZ, types.Interval
	text, bigint, double                          = types.Text, types.Int8, types.Float8

	timestamps = []types.Type{timestamp, timestamptz}
)

// declare registers an immutable function.
func declare(name string, result types.Type, eval body, args ...types.Type) {
	builtin.Register(builtin.Function{Name: name, Args: args, Result: result, Eval: eval})
}

// swapped evaluates a commutative operator with its operands in the other order.
func swapped(eval body) body {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		return eval(c, []datum.Datum{args[1], args[0]})
	}
}

// outOfRange is the error of a result that its type cannot hold.
func outOfRange(typeName string) error {
	return dberr.New(dberr.ValueOutOfRange, "%s out of range", typeName).With(dberr.FieldState, "22008")
}

// checked is an integer that remembers an overflow.
type checked struct {
	n        int64
	overflow bool
}

func exact(n int64) checked { return checked{n: n} }

func (a checked) plus(b checked) checked {
	sum := a.n + b.n
	return checked{sum, a.overflow || b.overflow || (sum > a.n) != (b.n > 0)}
}

func (a checked) minus(b checked) checked {
	difference := a.n - b.n
	return checked{difference, a.overflow || b.overflow || (difference < a.n) != (b.n > 0)}
}

func (a checked) times(b int64) checked {
	product := a.n * b
	return checked{product, a.overflow || b != 0 && (product/b != a.n || b == -1 && a.n == math.MinInt64)}
}

// rounded is the integer that is nearest to f.
func rounded(f float64) checked {
	if f = math.RoundToEven(f); math.Abs(f) < 1<<63 {
		return exact(int64(f))
	}
	return checked{overflow: true}
}

func (a checked) fitsInt32() bool { return !a.overflow && a.n == int64(int32(a.n)) }

func (a checked) timestamp() (datum.Datum, error) {
	if a.overflow || a.n >= datum.InfiniteTimestamp || a.n <= -datum.InfiniteTimestamp {
		return datum.Null, outOfRange("timestamp")
	}
	return datum.Timestamp(a.n), nil
}

func (a checked) date() (datum.Datum, error) {
	if a.overflow || a.n >= datum.InfiniteDate || a.n <= -datum.InfiniteDate {
		return datum.Null, outOfRange("date")
	}
	return datum.Date(a.n), nil
}

func newInterval(months, days, us checked) (datum.Datum, error) {
	if !months.fitsInt32() || !days.fitsInt32() || us.overflow {
		return datum.Null, outOfRange("interval")
	}
	return datum.Interval(int32(months.n), int32(days.n), us.n), nil
}

// parts returns the fields of an interval.
func parts(d datum.Datum) (months, days, us int64) {
	m, n, us := d.AsInterval()
	return int64(m), int64(n), us
}

// floorDiv divides by a positive number and rounds down.
func floorDiv(a, b int64) int64 {
	if a%b < 0 {
		return a/b - 1
	}
	return a / b
}
