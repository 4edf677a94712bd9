package timefn

import (
	"math"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file builds dates, times, timestamps and intervals from numbers.

func init() {
	fieldArgs := builtin.Args(bigint, bigint, bigint, bigint, bigint, double, text)
	zero := datum.Int(0)
	for _, f := range []builtin.Function{
		{Name: "make_date", Args: fieldArgs[:3], ArgNames: []string{"year", "month", "day"}, Result: date, Eval: makeDate},
		{Name: "make_time", Args: fieldArgs[3:6], ArgNames: []string{"hour", "min", "sec"}, Result: clock, Eval: makeTime},
		{Name: "make_interval", Args: builtin.Args(bigint, bigint, bigint, bigint, bigint, bigint, double), Result: interval,
			ArgNames: []string{"years", "months", "weeks", "days", "hours", "mins", "secs"},
			Defaults: []datum.Datum{zero, zero, zero, zero, zero, zero, datum.Float(0)}, Eval: makeInterval},
	} {
		// Released versions round fractional arguments, such as the results of date_part.
		f.Fallback = func(from, _ types.Type) bool { return from.Category() == types.CategoryNumeric || from.Is(text) }
		builtin.Register(f)
	}
	declare("make_timestamp", timestamp, makeTimestamp, fieldArgs[:6]...)
	declare("make_timestamptz", timestamptz, makeTimestamp, fieldArgs[:6]...)
	declare("make_timestamptz", timestamptz, makeTimestamp, fieldArgs...)
	declare("make_timestamp", timestamp, fromEpoch(1), bigint)
	declare("make_timestamptz", timestamptz, fromEpoch(1), bigint)
	declare("epoch_ms", timestamp, fromEpoch(1000), bigint)
	declare("to_timestamp", timestamptz, fromEpochSeconds, double)
}

func fieldOutOfRange(format string, args ...any) error {
	return dberr.New(dberr.ValueOutOfRange, format, args...).With(dberr.FieldState, "22008")
}

// makeDate takes a negative year as a year BC.
func makeDate(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	given, month, day := args[0].AsInt(), args[1].AsInt(), args[2].AsInt()
	year := given
	if year < 0 {
		year++
	}
	if given == 0 || !exact(year).fitsInt32() || month < 1 || month > 12 || day < 1 || day > datum.DaysInMonth(year, month) {
		return datum.Null, fieldOutOfRange("date field value out of range: %d-%02d-%02d", given, month, day)
	}
	return exact(datum.Days(year, month, day)).date()
}

func makeTime(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	hour, minute, seconds := args[0].AsInt(), args[1].AsInt(), args[2].AsFloat()
	us := hour*usPerHour + minute*usPerMinute + rounded(seconds*1e6).n
	if hour < 0 || hour > 24 || minute < 0 || minute > 59 || math.IsNaN(seconds) || seconds < 0 || seconds > 60 || us > usPerDay {
		return datum.Null, fieldOutOfRange("time field value out of range: %d:%02d:%02g", hour, minute, seconds)
	}
	return datum.Time(us), nil
}

// makeTimestamp takes year, month, day, hour, minute, seconds and optionally a zone.
func makeTimestamp(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	day, err := makeDate(c, args)
	if err != nil {
		return datum.Null, err
	}
	at, err := makeTime(c, args[3:])
	if err != nil {
		return datum.Null, err
	}
	local, err := dateAndTime(day, at)
	if err != nil || len(args) == 6 {
		return local, err
	}
	zone := args[6].AsText()
	if rest, east := strings.CutPrefix(zone, "+"); east { // here a bare offset follows ISO 8601, not POSIX
		zone = "-" + rest
	} else if rest, west := strings.CutPrefix(zone, "-"); west {
		zone = "+" + rest
	}
	return fromLocalTime(c, []datum.Datum{datum.Text(zone), local})
}

func makeInterval(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	part := func(i int, unit int64) checked { return exact(args[i].AsInt()).times(unit) }
	return newInterval(part(0, 12).plus(part(1, 1)), part(2, 7).plus(part(3, 1)),
		part(4, usPerHour).plus(part(5, usPerMinute)).plus(rounded(args[6].AsFloat()*1e6)))
}

func fromEpoch(unit int64) body {
	return func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		return exact(args[0].AsInt()).times(unit).timestamp()
	}
}

// epoch2000 is PostgreSQL's epoch in seconds since 1970. Counting from it rounds microseconds as PostgreSQL does.
const epoch2000 = 946_684_800

func fromEpochSeconds(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	seconds := args[0].AsFloat()
	if math.IsInf(seconds, 0) {
		return datum.Timestamp(int64(math.Copysign(1, seconds)) * datum.InfiniteTimestamp), nil
	}
	return rounded((seconds - epoch2000) * 1e6).plus(exact(epoch2000 * usPerSecond)).timestamp()
}
