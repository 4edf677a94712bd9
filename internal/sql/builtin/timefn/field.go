package timefn

import (
	"math"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// This file names the fields of dates, times and intervals. Each field says how extract reads it, how date_trunc
// truncates to it, and how date_diff counts it.

// civil is a date or timestamp in the calendar. The year 0 is 1 BC.
type civil struct {
	// days counts from 1970, and ofDay counts microseconds from midnight.
	days, ofDay      int64
	year, month, day int64
}

func civilOf(d datum.Datum) civil {
	c := civil{days: d.AsInt()}
	if d.Kind() == datum.KindTimestamp {
		c.days, c.ofDay = datum.SplitTimestamp(d.AsInt())
	}
	c.year, c.month, c.day = datum.Civil(c.days)
	return c
}

// weekday counts from Monday = 0. 1970-01-01 was a Thursday.
func weekday(days int64) int64 { return days + 3 - floorDiv(days+3, 7)*7 }

func (c civil) dayOfWeek() int64 { return (weekday(c.days) + 1) % 7 }

func (c civil) dayOfYear() int64 { return c.days - datum.Days(c.year, 1, 1) + 1 }

// isoWeek returns the year of the week's Thursday, and the number of the week in that year.
func (c civil) isoWeek() (year, week int64) {
	thursday := c.days - weekday(c.days) + 3
	year, _, _ = datum.Civil(thursday)
	return year, (thursday-datum.Days(year, 1, 1))/7 + 1
}

// ordinal numbers the centuries or millennia, which begin with the year 1. There is no number 0.
func (c civil) ordinal(years int64) int64 {
	n := floorDiv(c.year-1, years)
	if n >= 0 {
		n++
	}
	return n
}

// Field is a part of a date, time or interval. A nil function means that the field does not support the operation.
type Field struct {
	// us is the length of a field of the clock. Such a field counts up to period.
	us, period int64
	// months is the length of a field that consists of whole months.
	months int64

	ofDate     func(c civil) int64
	ofInterval func(months, days int64) int64
	// fraction reads a field that is no whole number.
	fraction func(d datum.Datum) (f float64, ok bool)
	// firstDay is the day with which the period of c begins.
	firstDay func(c civil) int64
	// between counts the periods from a to b.
	between func(a, b civil) int64
}

// julian1970 is the Julian day of 1970-01-01.
const julian1970 = 2_440_588

var (
	fieldEpoch = &Field{fraction: epoch, between: func(a, b civil) int64 {
		return (b.days-a.days)*(usPerDay/usPerSecond) + b.ofDay/usPerSecond - a.ofDay/usPerSecond
	}}
	fieldDay = &Field{
		ofDate: func(c civil) int64 { return c.day }, ofInterval: func(_, days int64) int64 { return days },
		firstDay: func(c civil) int64 { return c.days }, between: daysApart,
	}
	fieldWeek = &Field{
		ofDate:   func(c civil) int64 { _, week := c.isoWeek(); return week },
		firstDay: func(c civil) int64 { return c.days - weekday(c.days) },
		between:  func(a, b civil) int64 { return daysApart(a, b) / 7 },
	}
)

// fields has each field under all its spellings.
var fields = bySpelling(map[string]*Field{
	"microseconds microsecond us usec usecs useconds usecond": {us: 1, period: usPerMinute},
	"milliseconds millisecond ms msec msecs mseconds msecond": {us: 1000, period: usPerMinute, fraction: ofMinute(1e3)},
	"second seconds s sec secs":                               {us: usPerSecond, period: usPerMinute, fraction: ofMinute(1e6)},
	"minute minutes m min mins":                               {us: usPerMinute, period: usPerHour},
	"hour hours h hr hrs":                                     {us: usPerHour, period: math.MaxInt64},

	"epoch": fieldEpoch, "day days d dayofmonth": fieldDay, "week weeks w weekofyear": fieldWeek,

	"month months mon mons": monthsField(1, 0, func(c civil) int64 { return c.month }, func(months int64) int64 { return months % 12 }),
	"quarter quarters qtr":  monthsField(3, 0, func(c civil) int64 { return (c.month + 2) / 3 }, func(months int64) int64 { return months%12/3 + 1 }),
	"year years y yr yrs":   yearsField(1, 0, func(c civil) int64 { return c.year }),

	"decade decades dec decs":                   yearsField(10, 0, func(c civil) int64 { return floorDiv(c.year, 10) }),
	"century centuries c cent":                  yearsField(100, 1, func(c civil) int64 { return c.ordinal(100) }),
	"millennium millennia millenniums mil mils": yearsField(1000, 1, func(c civil) int64 { return c.ordinal(1000) }),

	"dow dayofweek weekday": {ofDate: civil.dayOfWeek, between: daysApart},
	"isodow":                {ofDate: func(c civil) int64 { return weekday(c.days) + 1 }, between: daysApart},
	"doy dayofyear":         {ofDate: civil.dayOfYear, between: daysApart},
	"julian j jd":           {fraction: julian, between: daysApart},
	"isoyear": {ofDate: isoYear, between: func(a, b civil) int64 { return isoYear(b) - isoYear(a) }, firstDay: func(c civil) int64 {
		fourth := datum.Days(isoYear(c), 1, 4) // always in week 1
		return fourth - weekday(fourth)
	}},
	"yearweek": {ofDate: func(c civil) int64 { year, week := c.isoWeek(); return year*100 + week }},
	"era":      {ofDate: func(c civil) int64 { return min(max(c.year, 0), 1) }},

	"timezone timezone_hour timezone_minute": {ofDate: func(civil) int64 { return 0 }},
})

func bySpelling(list map[string]*Field) map[string]*Field {
	all := map[string]*Field{}
	for spellings, f := range list {
		for name := range strings.FieldsSeq(spellings) {
			all[name] = f
		}
	}
	return all
}

// FieldNamed finds a field by any of its spellings.
func FieldNamed(name string) (*Field, error) {
	if f := fields[strings.ToLower(name)]; f != nil {
		return f, nil
	}
	return nil, dberr.New(dberr.InvalidArgument, "unit %.32q not recognized; use one such as year, month, day or hour", name)
}

// monthsField is a period of several months, one of which begins in January of firstYear.
func monthsField(length, firstYear int64, ofDate func(c civil) int64, ofInterval func(months int64) int64) *Field {
	index := func(c civil) int64 { return c.year*12 + c.month - 1 }
	return &Field{
		months: length, ofDate: ofDate,
		ofInterval: func(months, _ int64) int64 { return ofInterval(months) },
		between:    func(a, b civil) int64 { return floorDiv(index(b), length) - floorDiv(index(a), length) },
		firstDay: func(c civil) int64 {
			first := floorDiv(index(c)-firstYear*12, length)*length + firstYear*12
			year := floorDiv(first, 12)
			return datum.Days(year, first-year*12+1, 1)
		},
	}
}

func yearsField(years, firstYear int64, ofDate func(c civil) int64) *Field {
	return monthsField(years*12, firstYear, ofDate, func(months int64) int64 { return months / (years * 12) })
}

func daysApart(a, b civil) int64 { return b.days - a.days }

func isoYear(c civil) int64 {
	year, _ := c.isoWeek()
	return year
}

// clockPart is the time of day of a value, or the microseconds of an interval.
func clockPart(d datum.Datum) int64 {
	switch d.Kind() {
	case datum.KindDate:
		return 0
	case datum.KindTimestamp:
		return timeOfDay(d.AsInt()).AsInt()
	case datum.KindInterval:
		_, _, us := parts(d)
		return us
	}
	return d.AsInt()
}

func ofMinute(unit float64) func(datum.Datum) (float64, bool) {
	return func(d datum.Datum) (float64, bool) { return float64(clockPart(d)%usPerMinute) / unit, true }
}

// epoch counts seconds. In an interval a year has 365.25 days and a month has 30.
func epoch(d datum.Datum) (float64, bool) {
	const secondsPerDay = usPerDay / usPerSecond
	switch d.Kind() {
	case datum.KindDate:
		return float64(d.AsInt() * secondsPerDay), true
	case datum.KindInterval:
		months, days, us := parts(d)
		seconds := months/12*(365*secondsPerDay+secondsPerDay/4) + (months%12*daysPerMonth+days)*secondsPerDay
		return (float64(seconds)*1e6 + float64(us)) / 1e6, true
	}
	return float64(d.AsInt()) / 1e6, true
}

func julian(d datum.Datum) (float64, bool) {
	c := civilOf(d)
	return float64(c.days+julian1970) + float64(c.ofDay)/float64(usPerDay), hasCalendar(d)
}

func hasCalendar(d datum.Datum) bool {
	return d.Kind() == datum.KindDate || d.Kind() == datum.KindTimestamp
}
