package timefn

import (
	"math"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
)

// This file calculates with intervals.

func init() {
	times := binary(func(d, factor datum.Datum) (datum.Datum, error) { return Multiply(d, factor.AsFloat()) })
	declare("+", interval, binary(func(a, b datum.Datum) (datum.Datum, error) { return AddIntervals(a, b, 1) }), interval, interval)
	declare("-", interval, binary(func(a, b datum.Datum) (datum.Datum, error) { return AddIntervals(a, b, -1) }), interval, interval)
	declare("-", interval, func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) { return Multiply(args[0], -1) }, interval)
	declare("*", interval, times, interval, double)
	declare("*", interval, swapped(times), double, interval)
	declare("/", interval, binary(func(d, divisor datum.Datum) (datum.Datum, error) { return divide(d, divisor.AsFloat()) }), interval, double)
	declare("justify_hours", interval, justify(justifyHours), interval)
	declare("justify_days", interval, justify(justifyDays), interval)
	declare("justify_interval", interval, justify(justifyAll), interval)
	for name, average := range map[string]bool{"sum": false, "avg": true} {
		builtin.Register(builtin.Function{Name: name, Args: builtin.Args(interval), Result: interval,
			Aggregate: func(*builtin.Call) builtin.Accumulator { return &intervalSum{average: average} }})
	}
}

// AddIntervals adds two intervals field by field, or subtracts b if sign is -1.
func AddIntervals(a, b datum.Datum, sign int64) (datum.Datum, error) {
	am, ad, au := parts(a)
	bm, bd, bu := parts(b)
	return newInterval(exact(am+bm*sign), exact(ad+bd*sign), exact(au).plus(exact(bu).times(sign)))
}

// Multiply scales an interval. A whole factor gives an exact result.
func Multiply(d datum.Datum, factor float64) (datum.Datum, error) {
	if whole := rounded(factor); !whole.overflow && float64(whole.n) == factor {
		months, days, us := parts(d)
		return newInterval(whole.times(months), whole.times(days), whole.times(us))
	}
	return scale(d, func(part float64) float64 { return part * factor })
}

func divide(d datum.Datum, divisor float64) (datum.Datum, error) {
	if divisor == 0 {
		return datum.Null, datum.DivisionByZero()
	}
	return scale(d, func(part float64) float64 { return part / divisor })
}

// scale applies f to each field. A fraction of a month becomes days, and a fraction of a day microseconds. The
// fractions are rounded where PostgreSQL rounds them; otherwise a third of a month would be just under 10 days.
func scale(d datum.Datum, f func(part float64) float64) (datum.Datum, error) {
	const secondsPerDay = float64(usPerDay / usPerSecond)
	sixDigits := func(v float64) float64 { return math.RoundToEven(v*1e6) / 1e6 }
	m, n, us := parts(d)
	months, monthFraction := math.Modf(f(float64(m)))
	days, dayFraction := math.Modf(f(float64(n)))
	moreDays, moreFraction := math.Modf(sixDigits(monthFraction * daysPerMonth))
	seconds := sixDigits((dayFraction + moreFraction) * secondsPerDay)
	carried := math.Trunc(seconds / secondsPerDay)
	seconds -= carried * secondsPerDay
	return newInterval(rounded(months), rounded(days+moreDays+carried), rounded(f(float64(us))+seconds*1e6))
}

func justify(move func(months, days, us int64) (int64, int64, int64)) body {
	return func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		months, days, us := move(parts(args[0]))
		return newInterval(exact(months), exact(days), exact(us))
	}
}

// carry moves whole units from low to high, and gives both the same sign.
func carry(high, low, unit int64) (int64, int64) {
	high, low = high+low/unit, low%unit
	switch {
	case high > 0 && low < 0:
		return high - 1, low + unit
	case high < 0 && low > 0:
		return high + 1, low - unit
	}
	return high, low
}

func justifyHours(months, days, us int64) (int64, int64, int64) {
	days, us = carry(days, us, usPerDay)
	return months, days, us
}

func justifyDays(months, days, us int64) (int64, int64, int64) {
	months, days = carry(months, days, daysPerMonth)
	return months, days, us
}

func justifyAll(months, days, us int64) (int64, int64, int64) {
	days, us = carry(months*daysPerMonth+days, us, usPerDay)
	return days / daysPerMonth, days % daysPerMonth, us
}

// intervalSum is the state of sum and avg.
type intervalSum struct {
	average bool
	sum     datum.Datum
	count   int64
}

func (s *intervalSum) Add(args []datum.Datum) (err error) {
	if s.count++; s.count == 1 {
		s.sum = args[0]
		return nil
	}
	s.sum, err = AddIntervals(s.sum, args[0], 1)
	return err
}

func (s *intervalSum) Result() (datum.Datum, error) {
	if s.average && s.count > 0 {
		return divide(s.sum, float64(s.count))
	}
	return s.sum, nil
}
