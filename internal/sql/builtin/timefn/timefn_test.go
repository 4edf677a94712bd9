package timefn

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin/calltest"
)

// The results of the functions that PostgreSQL has are those of PostgreSQL 15.

func TestArithmetic(t *testing.T) {
	calltest.Check(t,
		calltest.C("+", "timestamp:2024-01-31 10:00", "interval:1 month 1 day 1 hour", "2024-03-01 11:00:00"),
		calltest.C("-", "timestamptz:0001-03-31 10:00", "interval:13 months", "0001-02-29 10:00:00+00 BC"),
		calltest.C("+", "interval:1 day", "date:2024-02-28", "2024-02-29 00:00:00"),
		calltest.C("+", "timestamp:2024-01-01", "interval:2000000000 days", "error: timestamp out of range"),
		calltest.C("+", "timestamp:infinity", "interval:1 day", "infinity"),
		calltest.C("-", "date:2024-03-01", "int8:1", "2024-02-29"),
		calltest.C("+", "date:2024-03-01", "int8:9223372036854775807", "error: date out of range"),
		calltest.C("-", "date:2024-03-01", "date:2023-03-01", "366"),
		calltest.C("+", "date:2024-03-01", "time:10:30", "2024-03-01 10:30:00"),
		calltest.C("-", "time:01:00", "interval:26 hours", "23:00:00"),
		calltest.C("-", "time:01:00", "time:02:30", "-01:30:00"),
		calltest.C("-", "timestamp:2024-01-01", "timestamp:2024-03-01 01:00", "-60 days -01:00:00"),
		calltest.C("-", "timestamp:infinity", "timestamp:2024-01-01", "error: cannot subtract infinite timestamps"),
		calltest.C("age", "timestamp:2001-04-10", "timestamp:1957-06-13 12:00", "43 years 9 mons 26 days 12:00:00"),
		calltest.C("age", "timestamp:2024-01-31", "timestamp:2024-03-01", "-1 mons -1 days"),
		calltest.C("-", "interval:1 month -2 days", "-1 mons +2 days"),
		calltest.C("*", "float8:1.5", "interval:1 month 1 day 1 hour", "1 mon 16 days 13:30:00"),
		calltest.C("*", "interval:1 month", "float8:1e10", "error: interval out of range"),
		calltest.C("*", "interval:1 hour", "float8:NaN", "error: interval out of range"),
		calltest.C("/", "interval:1 month 2 days", "float8:3", "10 days 16:00:00"),
		calltest.C("/", "interval:1 day", "float8:0", "error: division by zero"),
		calltest.C("justify_interval", "interval:1 month -1 hour", "29 days 23:00:00"),
		calltest.C("justify_hours", "interval:-1 day 50 hours", "1 day 02:00:00"),
		calltest.C("sum", "interval:1 month 20 hours", "2 mons 40:00:00"),
		calltest.C("avg", "interval:1 month 20 hours", "1 mon 20:00:00"),
	)
}

func TestFields(t *testing.T) {
	calltest.Check(t,
		calltest.C("date_part", "text:week", "date:2021-01-03", "53"),
		calltest.C("date_part", "text:isoyear", "date:2021-01-03", "2020"),
		calltest.C("date_part", "text:DOW", "date:1969-12-28", "0"),
		calltest.C("date_part", "text:century", "date:2000-12-31", "20"),
		calltest.C("date_part", "text:century", "date:0001-12-31 BC", "-1"),
		calltest.C("date_part", "text:ms", "timestamp:1960-01-01 10:11:12.345678", "12345.678"),
		calltest.C("date_part", "text:epoch", "interval:1 year 1 month 1 day 1.5 s", "34236001.5"),
		calltest.C("date_part", "text:hour", "interval:-50 hours", "-50"),
		calltest.C("date_part", "text:julian", "timestamp:2024-01-01 12:00", "2460311.5"),
		calltest.C("date_part", "text:day", "time:10:00", "error: not supported for type time"),
		calltest.C("date_part", "text:fortnight", "date:2024-01-01", "error: not recognized"),
		calltest.C("extract", "text:quarter", "timestamp:2024-07-01", "3"),
		calltest.C("date_trunc", "text:week", "timestamp:2024-09-01 10:00", "2024-08-26 00:00:00"),
		calltest.C("date_trunc", "text:century", "timestamp:2000-09-01 10:00", "1901-01-01 00:00:00"),
		calltest.C("date_trunc", "text:decade", "timestamp:0012-09-01 BC", "0021-01-01 00:00:00 BC"),
		calltest.C("date_trunc", "text:minute", "timestamp:1960-09-01 10:11:12", "1960-09-01 10:11:00"),
		calltest.C("date_trunc", "text:quarter", "interval:1 year 5 months 3 days", "1 year 3 mons"),
		calltest.C("date_trunc", "text:day", "timestamptz:2024-03-31 22:30", "text:Europe/Berlin", "2024-03-31 22:00:00+00"),
		calltest.C("date_trunc", "text:hour", "timestamptz:2024-10-27 00:30", "text:Europe/Berlin", "2024-10-27 00:00:00+00"),
		calltest.C("date_trunc", "text:dow", "timestamp:2024-01-01", "error: not supported"),
		calltest.C("date_bin", "interval:15 minutes", "timestamp:2020-02-11 15:44:17", "timestamp:2030-01-01 00:02:30", "2020-02-11 15:32:30"),
		calltest.C("date_diff", "text:hour", "timestamp:1960-01-03 23:59:59", "timestamp:2000-01-02", "350593"),
		calltest.C("date_diff", "text:month", "date:2023-12-31", "date:2024-01-01", "1"),
		calltest.C("date_diff", "text:week", "date:2024-01-07", "date:2024-01-08", "0"),
		calltest.C("last_day", "timestamptz:2024-02-03", "2024-02-29"),
		calltest.C("dayname", "timestamptz:2024-05-06", "Monday"),
		calltest.C("epoch_ms", "date:2024-05-06", "1714953600000"),
	)
}

func TestZonesAndConstructors(t *testing.T) {
	calltest.Check(t,
		calltest.C("timezone", "text:america/new_york", "timestamptz:2024-07-01 12:00", "2024-07-01 08:00:00"),
		calltest.C("timezone", "text:Europe/Berlin", "timestamp:2024-03-31 02:30", "2024-03-31 01:30:00+00"),
		calltest.C("timezone", "text:UTC+2", "timestamp:2024-03-31", "2024-03-31 02:00:00+00"),
		calltest.C("timezone", "interval:-05:30", "timestamptz:2024-03-31", "2024-03-30 18:30:00"),
		calltest.C("timezone", "text:Nowhere", "timestamptz:2024-03-31", "error: not recognized"),
		calltest.C("make_date", "int8:-44", "int8:3", "int8:15", "0044-03-15 BC"),
		calltest.C("make_date", "int8:2023", "int8:2", "int8:29", "error: date field value out of range"),
		calltest.C("make_time", "int8:24", "int8:0", "float8:0.5", "error: time field value out of range"),
		calltest.C("make_timestamptz", "int8:2024", "int8:1", "int8:2", "int8:3", "int8:4", "float8:5.5", "text:+02", "2024-01-02 01:04:05.5+00"),
		calltest.C("make_interval", "int8:1", "int8:2", "int8:3", "int8:4", "int8:5", "1 year 2 mons 25 days 05:00:00"),
		calltest.C("to_timestamp", "float8:1700000000.1234565", "2023-11-14 22:13:20.123456+00"),
		calltest.C("generate_series", "timestamp:2024-01-31", "timestamp:2024-03-29", "interval:1 month", "2024-01-31 00:00:00 | 2024-02-29 00:00:00 | 2024-03-29 00:00:00"),
		calltest.C("range", "timestamp:2024-01-03", "timestamp:2024-01-01", "interval:-1 day", "2024-01-03 00:00:00 | 2024-01-02 00:00:00"),
		calltest.C("overlaps", "timestamp:2024-01-01", "interval:1 day", "timestamp:2024-01-02", "timestamp:2024-01-03", "false"),
		calltest.C("overlaps", "timestamp:2024-01-05", "timestamp:2024-01-01", "timestamp:2024-01-02", "timestamp", "true"),
		calltest.C("overlaps", "timestamp:2024-01-01", "timestamp", "timestamp:2024-01-02", "timestamp:2024-01-03", "NULL"),
	)
}

func TestTemplates(t *testing.T) {
	calltest.Check(t,
		calltest.C("to_char", "timestamptz:2024-05-06 07:08", "text:DD Mon YYYY HH24:MI TZ", "06 May 2024 07:08 UTC"),
		calltest.C("to_char", "numeric:1234.565", "text:FM9,999.00", "1,234.57"),
		calltest.C("to_date", "text:06 May 2024", "text:DD Mon YYYY", "2024-05-06"),
		calltest.C("strftime", "timestamptz:2024-05-06 07:08:09.123456", "text:%a %-d %B %y %I%p %g %j %U %W %c %%c", "Mon 6 May 24 07AM 123 127 18 19 2024-05-06 07:08:09 %c"),
		calltest.C("strftime", "timestamptz:2024-05-06", "text:%F", "error: unrecognized specifier %F"),
		calltest.C("strptime", "text:6 May 24 7:08 pm +02", "text:%d %b %y %I:%M %p %z", "2024-05-06 17:08:00"),
		calltest.C("strptime", "text:2024-01-05 10 Europe/Berlin", "text:%x %H %Z", "2024-01-05 09:00:00"),
		calltest.C("strptime", "text:1.5", "text:%S.%f", "1900-01-01 00:00:01.5"),
		calltest.C("strptime", "text:2023-02-29", "text:%x", "error: could not parse"),
	)
}

func FuzzStrptimeReadsStrftime(f *testing.F) {
	f.Add(uint32(19_849), "%c")
	f.Add(uint32(18_630), "%-")
	f.Fuzz(func(t *testing.T, days uint32, anyFormat string) {
		at := datum.Timestamp(int64(days%100_000) * usPerDay)
		for _, format := range []string{anyFormat, "%G %V %u", "%Y %U %w", "%Y %W %a", "%Y %j", "%B %-d, %Y"} {
			written, err := strftime(nil, []datum.Datum{at, datum.Text(format)})
			if err != nil {
				continue
			}
			read, err := strptime(&builtin.Call{}, []datum.Datum{written, datum.Text(format)})
			if format != anyFormat && (err != nil || read != at) {
				t.Fatalf("%q in the format %q was read as %d, %v", written.AsText(), format, read.AsInt(), err)
			}
		}
	})
}
