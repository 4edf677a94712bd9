package predicate

import (
	"math/big"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin/timefn"
)

const (
	usPerSecond = int64(1_000_000)
	usPerHour   = 3600 * usPerSecond
	usPerDay    = 24 * usPerHour
)

var temporalBuilders = map[string]builder{
	"now": {volatile: true, time: true, build: func(string, []*node) (*node, error) {
		return valueNode(stampType, func(env *Env, _ RowReader) (datum.Datum, error) {
			return datum.Timestamp(env.NowUS), nil
		}), nil
	}},
	"current_date": {volatile: true, time: true, build: func(string, []*node) (*node, error) {
		return valueNode(dateType, func(env *Env, _ RowReader) (datum.Datum, error) {
			days, _ := datum.SplitTimestamp(env.NowUS)
			return datum.Date(days), nil
		}), nil
	}},
	"date_trunc": {least: 2, most: 2, build: buildDateTrunc},
	"extract":    {least: 2, most: 2, build: buildExtract}, // field, source
}

// temporalArithmetic makes the operators of dates, times and intervals; ok is false when the operands
// are none.
func temporalArithmetic(name string, a, b *node) (n *node, ok bool, err error) {
	if name == "+" && (isMoment(b.typ) || b.typ.Kind == intervalKind && !isMoment(a.typ)) {
		a, b = b, a
	}
	switch {
	case isMoment(a.typ):
		return momentArithmetic(name, a, b)
	case isMoment(b.typ) && name == "-": // untyped literal - moment
		if a, err = resolve(a, b.typ); err != nil {
			return nil, false, err
		}
		return momentArithmetic(name, a, b)
	case a.typ.Kind == intervalKind:
		return intervalArithmetic(name, a, b)
	case b.typ.Kind == intervalKind && name == "*":
		return intervalArithmetic(name, b, a)
	}
	return nil, false, nil
}

func isMoment(t catalog.Type) bool { return isInstant(t) || t.Kind == catalog.Time }

func momentArithmetic(name string, a, b *node) (n *node, ok bool, err error) {
	if b.typ.Kind == unknownKind {
		t := a.typ // '-' takes the literal for another moment, '+' can only mean an interval
		if name == "+" {
			t = intervalType
		}
		if b, err = resolve(b, t); err != nil {
			return nil, false, err
		}
	}
	switch {
	case name != "+" && name != "-":
	case b.typ.Kind == intervalKind:
		return addInterval(name, a, b), true, nil
	case a.typ.Kind == catalog.Date && isInteger(b.typ):
		return signed(name, dateType, a, b, timefn.AddDays), true, nil
	case name == "-" && a.typ.Kind == catalog.Date && b.typ.Kind == catalog.Date:
		return strict2(intType, a, b, func(x, y datum.Datum) (datum.Datum, error) {
			return datum.Int(x.AsInt() - y.AsInt()), nil
		}), true, nil
	case name == "-" && areComparable(a.typ, b.typ):
		return differenceOf(a, b), true, nil
	}
	return nil, false, dberr.New(dberr.InvalidArgument, "cannot apply %s to %s and %s", name, typeName(a.typ), typeName(b.typ))
}

// differenceOf is the interval between two timestamps or two times.
func differenceOf(a, b *node) *node {
	if isInstant(a.typ) {
		a, b = widen(a, stampType), widen(b, stampType)
	}
	return strict2(intervalType, a, b, timefn.Difference)
}

// signed makes the operator + or - of a function that takes the sign of its second operand.
func signed(name string, result catalog.Type, a, b *node, add func(x, y datum.Datum, sign int64) (datum.Datum, error)) *node {
	sign := int64(1)
	if name == "-" {
		sign = -1
	}
	return strict2(result, a, b, func(x, y datum.Datum) (datum.Datum, error) { return add(x, y, sign) })
}

// addInterval moves a timestamp or a time. A date becomes a timestamp.
func addInterval(name string, a, b *node) *node {
	if a.typ.Kind != catalog.Time {
		a = widen(a, wider(a.typ, stampType))
	}
	return signed(name, a.typ, a, b, timefn.Shift)
}

func intervalArithmetic(name string, a, b *node) (n *node, ok bool, err error) {
	if b.typ.Kind == unknownKind && (name == "+" || name == "-") {
		if b, err = resolve(b, intervalType); err != nil {
			return nil, false, err
		}
	}
	switch {
	case (name == "+" || name == "-") && b.typ.Kind == intervalKind:
		return signed(name, intervalType, a, b, timefn.AddIntervals), true, nil
	case name == "*" && familyOf(b.typ) == numberFamily:
		return strict2(intervalType, a, b, func(x, y datum.Datum) (datum.Datum, error) {
			return timefn.Multiply(x, y.ToFloat())
		}), true, nil
	}
	return nil, false, dberr.New(dberr.InvalidArgument, "cannot apply %s to %s and %s", name, typeName(a.typ), typeName(b.typ))
}

// constantField reads the field name that DATE_TRUNC and EXTRACT need while compiling.
func constantField(name string, n *node) (string, error) {
	if !n.isConst || n.value.Kind() != datum.KindText {
		return "", dberr.New(dberr.Unsupported, "%s needs a constant field name", name)
	}
	field := strings.ToLower(n.value.AsText())
	if long, ok := fieldAliases[field]; ok {
		field = long
	}
	return field, nil
}

var fieldAliases = map[string]string{"microseconds": "microsecond", "milliseconds": "millisecond",
	"seconds": "second", "minutes": "minute", "hours": "hour", "days": "day", "weeks": "week",
	"months": "month", "quarters": "quarter", "years": "year"}

// momentArgument makes the argument a timestamp.
func momentArgument(name string, n *node) (*node, error) {
	n, err := resolve(n, stampType)
	if err != nil {
		return nil, err
	}
	if !isInstant(n.typ) {
		return nil, dberr.New(dberr.InvalidArgument, "%s needs a DATE or TIMESTAMP, not %s", name, typeName(n.typ))
	}
	return widen(n, wider(n.typ, stampType)), nil
}

// truncatedFields and wholeFields are the fields that every released version evaluates here.
var (
	truncatedFields = strings.Fields("microsecond millisecond second minute hour day week month quarter year")
	wholeFields     = strings.Fields("year month day quarter hour minute microsecond isodow dow doy week isoyear")
)

func buildDateTrunc(name string, args []*node) (*node, error) {
	unit, err := constantField(name, args[0])
	if err != nil {
		return nil, err
	}
	source, err := momentArgument(name, args[1])
	if err != nil {
		return nil, err
	}
	field, err := timefn.FieldNamed(unit)
	if err != nil || !slices.Contains(truncatedFields, unit) {
		return nil, dberr.New(dberr.InvalidArgument, "DATE_TRUNC does not know the field %.32q", unit)
	}
	return strict1(source.typ, source, field.Truncate), nil
}

func buildExtract(name string, args []*node) (*node, error) {
	unit, err := constantField(name, args[0])
	if err != nil {
		return nil, err
	}
	source, err := momentArgument(name, args[1])
	if err != nil {
		return nil, err
	}
	if scale, ok := fractionFields[unit]; ok {
		return extractFraction(unit, scale, source), nil
	}
	field, err := timefn.FieldNamed(unit)
	if err != nil || !slices.Contains(wholeFields, unit) {
		return nil, dberr.New(dberr.Unsupported, "EXTRACT of the field %.32q is not known here", unit)
	}
	return strict1(bigIntType, source, func(x datum.Datum) (datum.Datum, error) {
		d, _ := field.Extract(x) // a timestamp has every field
		return d, nil
	}), nil
}

// fractionFields have digits after the point: as many as given.
var fractionFields = map[string]uint8{"second": 6, "millisecond": 3, "epoch": 6}

func extractFraction(field string, scale uint8, source *node) *node {
	return strict1(decimalType(scale), source, func(x datum.Datum) (datum.Datum, error) {
		us := x.AsInt()
		if field != "epoch" {
			_, ofDay := datum.SplitTimestamp(us)
			us = ofDay % (60 * usPerSecond)
		}
		d, ok := datum.DecimalFromBig(big.NewInt(us), scale)
		if !ok {
			return datum.Null, overflow(decimalType(scale))
		}
		return d, nil
	})
}
