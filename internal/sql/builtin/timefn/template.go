package timefn

import (
	"strconv"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/internal/tochar"
)

// This file declares the functions that format and parse by PostgreSQL's templates, for times and for numbers.

func init() {
	for _, t := range []types.Type{timestamp, timestamptz, interval, types.Int4, bigint, types.Numeric, types.Float4, double} {
		declare("to_char", text, templated(toChar), t, text)
	}
	for _, f := range []builtin.Function{
		{Name: "to_timestamp", Result: timestamptz, Eval: templated(toTimestamp)},
		{Name: "to_date", Result: date, Eval: templated(toDate)},
	} {
		// Released versions read the text form of any value, as in to_date(20240115, 'YYYYMMDD').
		f.Args, f.Fallback = builtin.Args(text, text), func(_, _ types.Type) bool { return true }
		builtin.Register(f)
	}
}

// templateMax bounds a template, in which each letter may become a name.
const templateMax = 1000

// templated checks the template in the second argument.
func templated(eval body) body {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		if args[1].Size() > templateMax {
			return datum.Null, dberr.New(dberr.LimitExceeded, "the template has more than %d bytes (limit template_max)", templateMax)
		}
		if err := c.Work(args[0].Size() + args[1].Size()); err != nil {
			return datum.Null, err
		}
		return eval(c, args)
	}
}

func toChar(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	d, template := args[0], args[1].AsText()
	var s string
	var err error
	switch {
	case datum.Infinity(d) != 0:
		return datum.Null, nil
	case d.Kind() == datum.KindTimestamp:
		m := tochar.FromMicros(d.AsInt())
		if c.Args[0].Is(timestamptz) {
			m.Zone = "UTC"
		}
		s, err = tochar.Time(m, template)
	case d.Kind() == datum.KindInterval:
		s, err = tochar.Time(tochar.FromInterval(d.AsInterval()), template)
	default:
		s, err = tochar.Number(func(places int) string { return digits(d, places) }, template)
	}
	return datum.Text(s), err
}

// digits formats a number with so many decimal places.
func digits(d datum.Datum, places int) string {
	if d.Kind() == datum.KindFloat {
		return strconv.FormatFloat(d.AsFloat(), 'f', places, 64)
	}
	t := catalog.Type{Kind: catalog.Decimal, Precision: types.PrecisionMax, Scale: uint8(min(places, types.PrecisionMax))}
	if scaled, err := datum.Convert(d, t); err == nil { // otherwise it has too many digits for so many places
		d = scaled
	}
	return datum.FormatText(d, t)
}

func toTimestamp(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	us, err := tochar.ReadTime(args[0].AsText(), args[1].AsText())
	return datum.Timestamp(us), err
}

func toDate(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	us, err := tochar.ReadTime(args[0].AsText(), args[1].AsText())
	return datum.Date(floorDiv(us, usPerDay)), err
}
