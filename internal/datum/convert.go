package datum

import (
	"encoding/json"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

func toFloat(d Datum, t catalog.Type) (Datum, error) {
	if !d.numeric() {
		return Null, noConversion(d, t)
	}
	return narrowFloat(t, d.ToFloat())
}

func toText(d Datum, t catalog.Type) (Datum, error) {
	if d.kind == KindEnum || d.kind == KindList && slices.ContainsFunc(d.AsList(), isEnum) { // only their type knows the labels
		return Null, noConversion(d, t)
	}
	return Text(FormatText(d, naturalType(d))), nil
}

func toEmbedding(d Datum, t catalog.Type) (Datum, error) {
	switch {
	case d.kind != KindEmbedding:
		return Null, noConversion(d, t)
	case len(d.s) != 4*int(t.Dimension):
		return Null, dberr.New(dberr.InvalidArgument, "%s needs %d numbers, got %d", t, t.Dimension, len(d.s)/4)
	}
	return d, nil
}

func noConversion(d Datum, t catalog.Type) error {
	return dberr.New(dberr.InvalidArgument, "cannot convert %s to %s", d.kind, t)
}

// naturalType is a type whose text form suits a value whose column is not known.
func naturalType(d Datum) catalog.Type {
	if d.kind == KindFloat {
		return catalog.Type{Kind: catalog.Double}
	}
	return catalog.Type{Kind: catalog.Timestamp}
}

func toInt(d Datum, t catalog.Type) (Datum, error) {
	switch d.kind {
	case KindInt:
		return narrowInt(t, d.i)
	case KindFloat:
		v := math.RoundToEven(d.AsFloat())
		if math.IsNaN(v) || v < -(1<<63) || v >= 1<<63 {
			return Null, outOfRange(t, FormatText(d, catalog.Type{Kind: catalog.Double}))
		}
		return narrowInt(t, int64(v))
	case KindDecimal:
		v := divRound(d.DecimalBig(), pow10(uint(d.scale)))
		if !v.IsInt64() {
			return Null, outOfRange(t, FormatText(d, t))
		}
		return narrowInt(t, v.Int64())
	}
	return Null, noConversion(d, t)
}

func toDecimal(d Datum, t catalog.Type) (Datum, error) {
	switch d.kind {
	case KindInt, KindDecimal:
		return Rescale(d.ToDecimal(), t)
	case KindFloat:
		exact, err := FromFloat(d.AsFloat(), false)
		if err != nil {
			return Null, err
		}
		out, err := Rounded(exact, t)
		if err == nil && t == catalog.Numeric && out.fitsInt64() && out.i == 0 && d.AsFloat() != 0 {
			return Null, tooFine(FormatText(d, catalog.Type{Kind: catalog.Double})) // nothing would be left
		}
		return out, err
	}
	return Null, noConversion(d, t)
}

// toJSON accepts numbers and booleans as the JSON values they are.
func toJSON(d Datum, t catalog.Type) (Datum, error) {
	switch d.kind {
	case KindBool, KindInt, KindDecimal:
		return Text(FormatText(d, naturalType(d))), nil
	case KindFloat:
		b, err := json.Marshal(d.AsFloat())
		if err != nil { // NaN, infinities
			return Null, outOfRange(t, FormatText(d, naturalType(d)))
		}
		return Text(string(b)), nil
	}
	return Null, noConversion(d, t)
}

func toInstant(d Datum, t catalog.Type) (Datum, error) {
	want := KindOf(t)
	switch {
	case d.kind == want:
		return d, nil
	case d.kind == KindInt && want == KindTimestamp:
		return Timestamp(d.i), nil
	case d.kind == KindInt && want == KindDate:
		if d.i < math.MinInt32 || d.i > math.MaxInt32 {
			return Null, outOfRange(t, FormatText(d, t))
		}
		return Date(d.i), nil
	case d.kind == KindInt && want == KindTime:
		if d.i < 0 || d.i > usPerDay {
			return Null, outOfRange(t, FormatText(d, t))
		}
		return Time(d.i), nil
	case Infinity(d) != 0 && want == KindDate:
		return Date(Infinity(d) * InfiniteDate), nil
	case d.kind == KindDate && want == KindTimestamp:
		return DateToTimestamp(d)
	case d.kind == KindTimestamp && want == KindDate:
		days, _ := floorDiv(d.i, usPerDay)
		return Date(days), nil
	case d.kind == KindTimestamp && want == KindTime:
		_, us := floorDiv(d.i, usPerDay)
		return Time(us), nil
	}
	return Null, noConversion(d, t)
}

// DateToTimestamp returns the midnight at which a date begins.
func DateToTimestamp(d Datum) (Datum, error) {
	if sign := Infinity(d); sign != 0 {
		return Timestamp(sign * InfiniteTimestamp), nil
	}
	us, ok := mulInt64(d.i, usPerDay)
	if !ok {
		return Null, outOfRange(catalog.Type{Kind: catalog.Timestamp}, FormatText(d, catalog.Type{Kind: catalog.Date}))
	}
	return Timestamp(us), nil
}
