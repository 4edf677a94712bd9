package mathfn

import (
	"fmt"
	"math"
	"math/bits"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/numeric"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares + - * / % and div for every pair of number types. Since no operand needs a cast, the result type
// can depend on the operands' own modifiers.

// Operator is one of + - * / % and wholeDivision.
type Operator byte

// wholeDivision is div: a division that drops the fraction.
const wholeDivision Operator = 'd'

func init() {
	for _, op := range []Operator{'+', '-', '*', '/', '%', wholeDivision} {
		for _, a := range numbers {
			for _, b := range numbers {
				builtin.Register(op.declare(a, b))
			}
		}
	}
	for _, t := range numbers {
		negate := builtin.Function{Name: "-", Eval: negation, Engine: "(- $1)"}
		keep := builtin.Function{Name: "+", Eval: identity, Engine: "$1"}
		abs := builtin.Function{Name: "abs", Aliases: []string{"@"}, Eval: absolute, Engine: "abs($1)"}
		for _, f := range []builtin.Function{negate, keep, abs} {
			f.Args, f.Result, f.ResultOf = builtin.Args(t), t, likeFirstArgument
			builtin.Register(f)
		}
	}
}

func (op Operator) declare(a, b types.Type) builtin.Function {
	f := builtin.Function{Name: string(op), Args: builtin.Args(a, b), EngineOf: op.engineCall}
	switch op {
	case '%':
		f.Aliases = []string{"mod"}
	case wholeDivision:
		f.Name = "div"
	}
	f.Result = types.Type{ID: op.resultType(a, b).ID}
	f.ResultOf = func(args []builtin.Argument) (types.Type, error) {
		return op.resultType(args[0].Type, args[1].Type), nil
	}
	switch {
	case f.Result.IsFloat():
		f.Eval = func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
			return op.Floats(args[0].ToFloat(), args[1].ToFloat(), c.Result.ID == types.Float4.ID)
		}
	case f.Result.IsInteger():
		f.Eval = func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
			if c.Result.Precision > 0 { // the quotient of an Exact bigint
				return op.Decimals(args[0], args[1], c.Result.Scale)
			}
			return op.Integers(args[0].AsInt(), args[1].AsInt(), c.Result.IntegerKind())
		}
	default:
		f.Eval = func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
			if c.Result.HasOwnScales() {
				return op.numerics(args[0], args[1])
			}
			return op.Decimals(args[0], args[1], c.Result.Scale)
		}
	}
	return f
}

// numerics is Decimals for a result whose scale depends on the values.
func (op Operator) numerics(x, y datum.Datum) (datum.Datum, error) {
	switch op {
	case '+':
		return numeric.Add(x, y)
	case '-':
		return numeric.Add(x, datum.Negated(y))
	case '*':
		return numeric.Multiply(x, y)
	case '/':
		return numeric.Divide(x, y)
	}
	return datum.Remainder(x, y)
}

func (op Operator) divides() bool { return op == '/' || op == '%' || op == wholeDivision }

func outOfRange(kind catalog.TypeKind) error {
	return dberr.New(dberr.ValueOutOfRange, "%s out of range", catalog.Type{Kind: kind})
}

// Integers applies the operator to integers. The result must fit the integer type kind.
func (op Operator) Integers(x, y int64, kind catalog.TypeKind) (datum.Datum, error) {
	var v int64
	var overflow bool
	switch {
	case op == '+':
		v = x + y
		overflow = (x^v)&(y^v) < 0
	case op == '-':
		v = x - y
		overflow = (x^y)&(x^v) < 0
	case op == '*':
		hi, lo := bits.Mul64(uint64(x), uint64(y))
		v = int64(lo)
		overflow = int64(hi)-(x>>63&y)-(y>>63&x) != v>>63 // the signed high word is not the sign of the low one
	case y == 0:
		return datum.Null, datum.DivisionByZero()
	case op == '%':
		v = x % y
	default:
		v, overflow = x/y, x == math.MinInt64 && y == -1
	}
	if least, most := datum.IntBounds(kind); overflow || v < least || v > most {
		return datum.Null, outOfRange(kind)
	}
	return datum.Int(v), nil
}

// Floats applies the operator to floats. single rounds the result to a real.
func (op Operator) Floats(x, y float64, single bool) (datum.Datum, error) {
	var v float64
	switch {
	case op == '+':
		v = x + y
	case op == '-':
		v = x - y
	case op == '*':
		v = x * y
	case y == 0 && !math.IsNaN(x):
		return datum.Null, datum.DivisionByZero()
	case op == '/':
		v = x / y
	case op == '%':
		v = math.Mod(x, y)
	default:
		v = math.Trunc(x / y)
	}
	return finite(v, x, y, single)
}

// finite returns v, unless it is an infinity that was computed from finite numbers.
func finite(v, x, y float64, single bool) (datum.Datum, error) {
	kind := catalog.Double
	if single {
		v, kind = float64(float32(v)), catalog.Float
	}
	if math.IsInf(v, 0) && !math.IsInf(x, 0) && !math.IsInf(y, 0) {
		return datum.Null, outOfRange(kind)
	}
	return datum.Float(v), nil
}

// Decimals applies the operator to decimals or integers. A product or a remainder is rounded to scale.
func (op Operator) Decimals(x, y datum.Datum, scale uint8) (datum.Datum, error) {
	switch op {
	case '+':
		return datum.Sum(x, y)
	case '-':
		return datum.Sum(x, datum.Negated(y))
	case '*':
		return datum.Product(x, y, scale)
	case '/':
		return datum.Quotient(x, y)
	case wholeDivision:
		return datum.WholeQuotient(x, y)
	}
	d, err := datum.Remainder(x, y)
	if err != nil {
		return datum.Null, err
	}
	return datum.RoundTo(d, int64(scale), datum.HalfAwayFromZero)
}

func identity(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) { return args[0], nil }

func negation(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	switch x := args[0]; x.Kind() {
	case datum.KindInt:
		return Operator('-').Integers(0, x.AsInt(), c.Result.IntegerKind())
	case datum.KindFloat:
		return datum.Float(-x.AsFloat()), nil
	}
	return datum.Negated(args[0]), nil
}

func absolute(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	switch x := args[0]; {
	case x.Kind() == datum.KindFloat:
		return datum.Float(math.Abs(x.AsFloat())), nil
	case datum.Sign(x) < 0:
		return negation(c, args)
	}
	return args[0], nil
}

// engineCall writes the operator for DuckDB. That returns NULL or an infinity where PostgreSQL fails, divides decimals
// as doubles, and would calculate in the type of an operand instead of that of the result.
func (op Operator) engineCall(args []builtin.Argument, result types.Type) string {
	if result.Is(types.Numeric) {
		return op.decimalEngineCall(args[0].Type.AsNumeric(), args[1].Type.AsNumeric(), result)
	}
	name, symbol := engineNames[result.ID], string(op)
	switch {
	case result.IsFloat() && (op == wholeDivision || !engineConverts(args[0]) || !engineConverts(args[1])):
		return ""
	case result.IsInteger() && (op == '/' || op == wholeDivision):
		symbol = "//"
	}
	if result.Wide {
		name = engineNames[types.Int8.ID]
	}
	call := fmt.Sprintf("(CAST($1 AS %s) %s CAST($2 AS %[1]s))", name, symbol)
	var checks string
	if op.divides() && (!args[1].Constant || args[1].Value.ToFloat() == 0) {
		checks = " WHEN $2 = 0 AND NOT isnan(CAST($1 AS DOUBLE)) THEN error('division by zero')"
	}
	if result.IsFloat() && op != '%' {
		checks += " WHEN isinf" + call + " AND isfinite($1) AND isfinite($2) THEN error('" + name + " out of range')"
	}
	if checks == "" {
		return call
	}
	return "(CASE" + checks + " ELSE " + call + " END)"
}

// engineConverts reports whether DuckDB finds the nearest float of every value of an operand.
func engineConverts(a builtin.Argument) bool { return a.Type.Precision <= doubleDigits }

// doubleDigits is the number of decimal digits that every double holds exactly.
const doubleDigits = 15

func (op Operator) decimalEngineCall(a, b, result types.Type) string {
	if op.divides() || op == '*' && result.Scale != a.Scale+b.Scale {
		return ""
	}
	if op != '*' {
		a.Scale, b.Scale = result.Scale, result.Scale
	}
	// With operands of the result's precision, DuckDB never calculates in fewer bits than the result needs.
	return fmt.Sprintf("CAST(CAST($1 AS DECIMAL(%d, %d)) %c CAST($2 AS DECIMAL(%[1]d, %[4]d)) AS DECIMAL(%[1]d, %[5]d))",
		engineDigits(result), a.Scale, op, b.Scale, result.Scale)
}

// engineDigits is the precision of DuckDB's 64-bit or 128-bit decimals, whichever holds t.
func engineDigits(t types.Type) uint8 {
	if t.Precision <= wordDigits && t.Scale < wordDigits/2 {
		return wordDigits
	}
	return types.PrecisionMax
}
