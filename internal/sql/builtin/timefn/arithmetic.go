package timefn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file adds to and subtracts from dates, times and timestamps.

func init() {
	for _, t := range timestamps {
		declareShift(t, interval, t, Shift)
		declare("-", interval, binary(Difference), t, t)
		declare("age", interval, binary(age), t, t)
		builtin.Register(builtin.Function{Name: "age", Args: builtin.Args(t), Result: interval, Volatility: builtin.Stable, Eval: ageToday})
	}
	declareShift(date, interval, timestamp, shiftMidnight)
	declareShift(date, bigint, date, AddDays)
	declareShift(clock, interval, clock, Shift)
	declare("-", interval, binary(Difference), clock, clock)
	declare("-", types.Int4, binary(daysBetween), date, date)
	declare("+", timestamp, binary(dateAndTime), date, clock)
	declare("+", timestamp, swapped(binary(dateAndTime)), clock, date)
}

func binary(f func(a, b datum.Datum) (datum.Datum, error)) body {
	return func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) { return f(args[0], args[1]) }
}

// declareShift declares t + by, by + t and t - by.
func declareShift(t, by, result types.Type, shift func(at, by datum.Datum, sign int64) (datum.Datum, error)) {
	signed := func(sign int64) body {
		return func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) { return shift(args[0], args[1], sign) }
	}
	declare("+", result, signed(1), t, by)
	declare("+", result, func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) { return shift(args[1], args[0], 1) }, by, t)
	declare("-", result, signed(-1), t, by)
}

// Shift adds an interval to a timestamp or a time, or subtracts it if sign is -1. It first moves by months, to the last
// day of a shorter month at most, and then by days and microseconds. A time wraps around midnight.
func Shift(at, by datum.Datum, sign int64) (datum.Datum, error) {
	months, days, us := parts(by)
	if at.Kind() == datum.KindTime {
		return timeOfDay(at.AsInt() + us%usPerDay*sign), nil
	}
	if datum.Infinity(at) != 0 {
		return at, nil
	}
	day, ofDay := datum.SplitTimestamp(at.AsInt())
	if months != 0 {
		year, month, dayOfMonth := datum.Civil(day)
		total := year*12 + month - 1 + months*sign
		year = floorDiv(total, 12)
		month = total - year*12 + 1
		day = datum.Days(year, month, min(dayOfMonth, datum.DaysInMonth(year, month)))
	}
	return exact(day + days*sign).times(usPerDay).plus(exact(ofDay)).plus(exact(us).times(sign)).timestamp()
}

func shiftMidnight(day, by datum.Datum, sign int64) (datum.Datum, error) {
	midnight, err := dateToTimestamp(nil, []datum.Datum{day})
	if err != nil {
		return datum.Null, err
	}
	return Shift(midnight, by, sign)
}

func dateAndTime(day, at datum.Datum) (datum.Datum, error) {
	return shiftMidnight(day, datum.Interval(0, 0, at.AsInt()), 1)
}

// AddDays adds a number of days to a date, or subtracts it if sign is -1.
func AddDays(day, n datum.Datum, sign int64) (datum.Datum, error) {
	if datum.Infinity(day) != 0 {
		return day, nil
	}
	return exact(day.AsInt()).plus(exact(n.AsInt()).times(sign)).date()
}

func checkFinite(a, b datum.Datum) error {
	if datum.Infinity(a) != 0 || datum.Infinity(b) != 0 {
		return dberr.New(dberr.ValueOutOfRange, "cannot subtract infinite %ss", a.Kind()).With(dberr.FieldState, "22008")
	}
	return nil
}

func daysBetween(a, b datum.Datum) (datum.Datum, error) {
	days := exact(a.AsInt() - b.AsInt())
	if err := checkFinite(a, b); err != nil || days.fitsInt32() {
		return datum.Int(days.n), err
	}
	return datum.Null, outOfRange("difference of dates")
}

// Difference is the interval between two timestamps, in days and microseconds, or between two times.
func Difference(a, b datum.Datum) (datum.Datum, error) {
	if err := checkFinite(a, b); err != nil {
		return datum.Null, err
	}
	us, days := exact(a.AsInt()).minus(exact(b.AsInt())), int64(0)
	if a.Kind() == datum.KindTimestamp {
		days, us.n = us.n/usPerDay, us.n%usPerDay
	}
	return newInterval(exact(0), exact(days), us)
}

// age subtracts two timestamps field by field. It borrows days from the month of the earlier one.
func age(later, earlier datum.Datum) (datum.Datum, error) {
	if err := checkFinite(later, earlier); err != nil {
		return datum.Null, err
	}
	sign := int64(1)
	if later.AsInt() < earlier.AsInt() {
		later, earlier, sign = earlier, later, -1
	}
	a, b := civilOf(later), civilOf(earlier)
	months, days, us := (a.year-b.year)*12+a.month-b.month, a.day-b.day, a.ofDay-b.ofDay
	if us < 0 {
		days, us = days-1, us+usPerDay
	}
	if days < 0 {
		months, days = months-1, days+datum.DaysInMonth(b.year, b.month)
	}
	return newInterval(exact(months*sign), exact(days*sign), exact(us*sign))
}

func ageToday(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	return age(datum.Timestamp(floorDiv(c.NowUS, usPerDay)*usPerDay), args[0])
}
