package predicate

import (
	"math"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin/mathfn"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin/timefn"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

var arithmeticBuilders = map[string]builder{
	"+":     {least: 1, most: 2, build: buildArithmetic},
	"-":     {least: 1, most: 2, build: buildArithmetic},
	"*":     {least: 2, most: 2, build: buildArithmetic},
	"/":     {least: 2, most: 2, build: buildArithmetic},
	"%":     {least: 2, most: 2, build: buildArithmetic},
	"abs":   {least: 1, most: 1, build: buildRounding},
	"round": {least: 1, most: 1, build: buildRounding},
	"floor": {least: 1, most: 1, build: buildRounding},
	"ceil":  {least: 1, most: 1, build: buildRounding},
}

func buildArithmetic(name string, args []*node) (*node, error) {
	if len(args) == 1 {
		return buildUnary(name, args[0])
	}
	a, b := args[0], args[1]
	if name == "-" && a.typ.Kind == catalog.JSON {
		return buildJSONDelete(a, b)
	}
	if n, ok, err := temporalArithmetic(name, a, b); ok || err != nil {
		return n, err
	}
	if a.typ.Kind == unknownKind && b.typ.Kind == unknownKind {
		return nil, dberr.New(dberr.InvalidArgument, "%s needs a number or a time, not two untyped literals", name)
	}
	a, b, err := resolvePair(name, a, b)
	if err != nil {
		return nil, err
	}
	if familyOf(a.typ) != numberFamily {
		return nil, dberr.New(dberr.InvalidArgument, "cannot apply %s to %s and %s", name, typeName(a.typ), typeName(b.typ))
	}
	op := name[0]
	switch {
	case isFloat(a.typ) || isFloat(b.typ):
		return floatArithmetic(op, a, b), nil
	case a.typ.Kind == catalog.Decimal || b.typ.Kind == catalog.Decimal:
		return decimalArithmetic(op, a, b), nil
	}
	return intArithmetic(op, a, b), nil
}

func buildUnary(name string, a *node) (*node, error) {
	if a.typ.Kind == intervalKind && name == "-" {
		return signed(name, intervalType, constant(datum.Interval(0, 0, 0), intervalType), a, timefn.AddIntervals), nil
	}
	if a.typ.Kind == unknownKind {
		var err error
		if a, err = resolve(a, doubleType); err != nil {
			return nil, err
		}
	}
	if familyOf(a.typ) != numberFamily {
		return nil, dberr.New(dberr.InvalidArgument, "cannot apply %s to %s", name, typeName(a.typ))
	}
	if name == "+" {
		return a, nil
	}
	if a.isConst && a.typ.Kind == catalog.BigInt && a.value.AsInt() == math.MaxInt32+1 {
		return constant(datum.Int(math.MinInt32), intType), nil // -2147483648 is an INT
	}
	return buildArithmetic("-", []*node{constant(datum.Int(0), catalog.Type{Kind: catalog.SmallInt}), a})
}

// strict2 evaluates two operands and gives NULL when one is.
func strict2(t catalog.Type, a, b *node, f func(x, y datum.Datum) (datum.Datum, error)) *node {
	left, right := a.eval, b.eval
	return valueNode(t, func(env *Env, row RowReader) (datum.Datum, error) {
		x, err := left(env, row)
		if err != nil || x.IsNull() {
			return datum.Null, err
		}
		y, err := right(env, row)
		if err != nil || y.IsNull() {
			return datum.Null, err
		}
		return f(x, y)
	})
}

// strict1 is strict2 for one operand.
func strict1(t catalog.Type, a *node, f func(x datum.Datum) (datum.Datum, error)) *node {
	eval := a.eval
	return valueNode(t, func(env *Env, row RowReader) (datum.Datum, error) {
		x, err := eval(env, row)
		if err != nil || x.IsNull() {
			return datum.Null, err
		}
		return f(x)
	})
}

func overflow(t catalog.Type) error {
	return dberr.New(dberr.ValueOutOfRange, "%s out of range", typeName(t))
}

func intArithmetic(op byte, a, b *node) *node {
	t := wider(a.typ, b.typ)
	return strict2(t, a, b, func(x, y datum.Datum) (datum.Datum, error) {
		return mathfn.Operator(op).Integers(x.AsInt(), y.AsInt(), t.Kind)
	})
}

// intOperation calculates with the parts of a time, whose type t is named when they overflow.
func intOperation(op byte, x, y int64, t catalog.Type) (int64, error) {
	d, err := mathfn.Operator(op).Integers(x, y, catalog.BigInt)
	if err != nil && y != 0 {
		err = overflow(t)
	}
	return d.AsInt(), err
}

func floatArithmetic(op byte, a, b *node) *node {
	t := doubleType
	if a.typ.Kind == catalog.Float && b.typ.Kind == catalog.Float {
		t = a.typ
	}
	return strict2(t, a, b, func(x, y datum.Datum) (datum.Datum, error) {
		return mathfn.Operator(op).Floats(x.ToFloat(), y.ToFloat(), t.Kind == catalog.Float)
	})
}

func decimalArithmetic(op byte, a, b *node) *node {
	scale := max(a.typ.Scale, b.typ.Scale)
	switch op {
	case '*':
		scale = datum.ProductScale(a.typ.Scale, b.typ.Scale)
	case '/':
		scale = catalog.NumericScale
	}
	return strict2(decimalType(scale), a, b, func(x, y datum.Datum) (datum.Datum, error) {
		if op == '*' {
			return mathfn.Operator(op).Decimals(x, y, scale)
		}
		// The result has at least the digits of its type. A CASE may give more digits than its type says.
		d, err := mathfn.Operator(op).Decimals(x, y, types.PrecisionMax)
		if err != nil {
			return datum.Null, err
		}
		return datum.Sum(d, datum.Decimal(0, 0, scale))
	})
}

// buildRounding makes ABS, ROUND, FLOOR and CEIL. ROUND takes halves away from zero, those of floats to the even number.
func buildRounding(name string, args []*node) (*node, error) {
	a, err := resolve(args[0], doubleType)
	if err != nil {
		return nil, err
	}
	switch {
	case isInteger(a.typ) && name != "abs": // as in PostgreSQL, which has these functions for DOUBLE and DECIMAL
		return widen(a, doubleType), nil
	case isInteger(a.typ):
		return strict1(a.typ, a, func(x datum.Datum) (datum.Datum, error) {
			return mathfn.Operator('*').Integers(x.AsInt(), int64(datum.Sign(x)), a.typ.Kind)
		}), nil
	case isFloat(a.typ):
		f := map[string]func(float64) float64{"abs": math.Abs, "round": math.RoundToEven, "floor": math.Floor, "ceil": math.Ceil}[name]
		t := doubleType
		if name == "abs" {
			t = a.typ
		}
		return strict1(t, a, func(x datum.Datum) (datum.Datum, error) { return datum.Float(f(x.AsFloat())), nil }), nil
	case a.typ.Kind == catalog.Decimal:
		return roundDecimal(name, a), nil
	}
	return nil, dberr.New(dberr.InvalidArgument, "%s needs a number, not %s", name, typeName(a.typ))
}

func roundDecimal(name string, a *node) *node {
	if name == "abs" {
		return strict1(a.typ, a, func(x datum.Datum) (datum.Datum, error) {
			if datum.Sign(x) < 0 {
				return datum.Negated(x), nil
			}
			return x, nil
		})
	}
	r := map[string]datum.Rounding{"round": datum.HalfAwayFromZero, "floor": datum.Floor, "ceil": datum.Ceiling}[name]
	return strict1(decimalType(0), a, func(x datum.Datum) (datum.Datum, error) { return datum.RoundTo(x, 0, r) })
}
