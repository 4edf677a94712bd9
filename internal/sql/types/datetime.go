package types

import (
	"regexp"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// The date and time types. The session time zone is always UTC, so both timestamp types hold the same values.
var (
	Date = define(Definition{
		ID: "date", Name: "date", OID: catalog.OIDDate, Category: CategoryDateTime, Kind: datum.KindDate, Column: catalog.Date,
		Parse: parseFields,
	})
	Time = define(Definition{
		ID: "time", Name: "time without time zone", OID: catalog.OIDTime, Category: CategoryDateTime,
		Kind: datum.KindTime, Column: catalog.Time, Modify: modifyFraction, Fit: fitFraction(catalog.Time),
		Parse: parseFields,
	})
	Timestamp = define(Definition{
		ID: "timestamp", Name: "timestamp without time zone", OID: catalog.OIDTimestamp, Category: CategoryDateTime,
		Kind: datum.KindTimestamp, Column: catalog.Timestamp, Modify: modifyFraction, Fit: fitFraction(catalog.Timestamp),
		Parse: parseFields, AppendJSON: appendTimestampJSON,
	})
	TimestampTZ = define(Definition{
		ID: "timestamptz", Name: "timestamp with time zone", Spellings: []string{"datetime"}, OID: catalog.OIDTimestampTZ,
		Category: CategoryDateTime, Preferred: true,
		Merge: func(a, b Type) Modifier { return Modifier{DateTime: a.DateTime || b.DateTime} },
		Kind:  datum.KindTimestamp, Column: catalog.Timestamp, Modify: modifyFraction, Fit: fitFraction(catalog.Timestamp),
		Parse: parseFields, AppendJSON: appendTimestampJSON,
	})
)

// LocalTimestamp reads a text as the PostgreSQL dialect does: see Modifier.IgnoresOffset.
var LocalTimestamp = Type{ID: Timestamp.ID, Modifier: Modifier{IgnoresOffset: true}}

// timeTextMax bounds the text of a date, time or interval, because their parsers split it into words first.
const timeTextMax = 1024

func checkTimeText(typeName, text string) error {
	if len(strings.TrimSpace(text)) > timeTextMax {
		return dberr.New(dberr.InvalidArgument, "invalid %s: the text is longer than %d bytes", typeName, timeTextMax)
	}
	return nil
}

// isoFields is the shape of a date, a time or both in ISO 8601, whatever the values of the fields.
var isoFields = regexp.MustCompile(`^(?:\d{4}-\d\d?-\d\d?(?:[ T]|$))?(?:\d\d?:\d\d(?::\d\d(?:\.\d{1,9})?)?)?$`)

// parseFields tells a field that is out of range, as in February 30, from a text of the wrong shape.
func parseFields(t Type, text string) (datum.Datum, error) {
	kind := t.Definition().Column
	column := catalog.Type{Kind: kind}
	if t.IgnoresOffset {
		column = catalog.LocalTimestamp
	}
	if err := checkTimeText(kind.Name(), text); err != nil {
		return datum.Null, err
	}
	d, err := datum.ParseText(column, text)
	needed := "-"
	if kind == catalog.Time {
		needed = ":"
	}
	if err != nil && strings.Contains(text, needed) && isoFields.MatchString(text) {
		err = dberr.New(dberr.ValueOutOfRange, "date/time field value out of range: %q", text)
	}
	return d, err
}

func modifyFraction(t Type, params []int) (Type, error) {
	if len(params) > 1 || len(params) == 1 && params[0] < 0 {
		return t, dberr.New(dberr.InvalidSQL, "the precision of a time or timestamp must be one number that is not negative")
	}
	m, err := catalog.ParseModifier(string(t.ID), params)
	t.Fraction = m.Fraction
	return t, err
}

func fitFraction(kind catalog.TypeKind) func(Type, datum.Datum) (datum.Datum, error) {
	return func(t Type, d datum.Datum) (datum.Datum, error) {
		if t.Fraction == 0 {
			return d, nil
		}
		return datum.Assign(d, &catalog.Column{Type: catalog.Type{Kind: kind}, Modifier: catalog.Modifier{Fraction: t.Fraction}})
	}
}
