package mathfn

import (
	"math"
	"math/big"
	"math/bits"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares the bit operators, gcd, lcm and factorial.

// factorialMax is the greatest number whose factorial has at most 38 digits.
const factorialMax = 33

func init() {
	for _, a := range integers {
		for _, b := range integers {
			for _, f := range []builtin.Function{
				bitOperator("&", a, b, "($1 & $2)", func(x, y int64, _ uint) int64 { return x & y }),
				bitOperator("|", a, b, "($1 | $2)", func(x, y int64, _ uint) int64 { return x | y }),
				bitOperator("#", a, b, "xor($1, $2)", func(x, y int64, _ uint) int64 { return x ^ y }),
				bitOperator("<<", a, b, "", shiftLeft),
				bitOperator(">>", a, b, "", func(x, y int64, width uint) int64 { return x >> shiftCount(y, width) }),
			} {
				builtin.Register(f)
				if f.ResultOf = nil; f.Engine == "" { // In PostgreSQL a shift has the type of its left operand.
					f.Result = a
				}
				if !a.Is(b) {
					builtin.RegisterPostgres(f)
				}
			}
		}
		builtin.Register(builtin.Function{Name: "bit_count", Args: builtin.Args(a), Result: types.Int8, Eval: countBits}, builtin.Function{
			Name: "~", Args: builtin.Args(a), Result: a, ResultOf: likeFirstArgument, Engine: "(~ $1)",
			Eval: func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
				return datum.Int(^args[0].AsInt()), nil
			},
		})
	}
	builtin.Register(
		builtin.Function{Name: "gcd", Args: builtin.Args(types.Int8, types.Int8), Result: types.Int8, Eval: gcd},
		builtin.Function{Name: "lcm", Args: builtin.Args(types.Int8, types.Int8), Result: types.Int8, Eval: lcm},
		builtin.Function{Name: "factorial", Args: builtin.Args(types.Int8), Result: types.NumericOf(types.PrecisionMax, 0), Eval: factorial},
	)
}

// bitOperator declares an operator. f receives the width of the result in bits.
func bitOperator(name string, a, b types.Type, engine string, f func(x, y int64, width uint) int64) builtin.Function {
	return builtin.Function{
		Name: name, Args: builtin.Args(a, b), Result: widerInteger(a, b), Engine: engine,
		ResultOf: func(args []builtin.Argument) (types.Type, error) {
			// A small constant does not widen a smallint. A left shift of the constant would lose bits, though.
			if isSmall(args[0]) && isSmall(args[1]) && (a.Is(types.Int2) || b.Is(types.Int2) && name != "<<") {
				return types.Int2, nil
			}
			return widerInteger(args[0].Type, args[1].Type), nil
		},
		Eval: func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
			_, most := datum.IntBounds(c.Result.IntegerKind())
			return datum.Int(f(args[0].AsInt(), args[1].AsInt(), uint(bits.Len64(uint64(most)))+1)), nil
		},
	}
}

// countBits counts the ones in the two's complement of an integer, at the width of its type.
func countBits(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	_, most := datum.IntBounds(c.Args[0].IntegerKind())
	return datum.Int(int64(bits.OnesCount64(uint64(args[0].AsInt()) & (uint64(most)<<1 | 1)))), nil
}

func isSmall(a builtin.Argument) bool {
	v := a.Value.AsInt()
	return a.Type.IntegerKind() == catalog.SmallInt || a.Constant && a.Type.Is(types.Int4) && v == int64(int16(v))
}

// shiftCount reduces a count as the processors do that PostgreSQL leaves shifts to.
func shiftCount(count int64, width uint) uint { return uint(count) % max(width, 32) }

func shiftLeft(x, count int64, width uint) int64 {
	return x << shiftCount(count, width) << (64 - width) >> (64 - width)
}

func magnitude(x int64) uint64 {
	if x < 0 {
		return -uint64(x)
	}
	return uint64(x)
}

func commonDivisor(x, y uint64) uint64 {
	for y != 0 {
		x, y = y, x%y
	}
	return x
}

func gcd(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	v := commonDivisor(magnitude(args[0].AsInt()), magnitude(args[1].AsInt()))
	if v > math.MaxInt64 {
		return datum.Null, outOfRange(catalog.BigInt)
	}
	return datum.Int(int64(v)), nil
}

func lcm(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	x, y := magnitude(args[0].AsInt()), magnitude(args[1].AsInt())
	if x == 0 || y == 0 {
		return datum.Int(0), nil
	}
	hi, v := bits.Mul64(x/commonDivisor(x, y), y)
	if hi != 0 || v > math.MaxInt64 {
		return datum.Null, outOfRange(catalog.BigInt)
	}
	return datum.Int(int64(v)), nil
}

func factorial(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	switch n := args[0].AsInt(); {
	case n < 0:
		return datum.Null, dberr.New(dberr.ValueOutOfRange, "factorial of a negative number is undefined")
	case n > factorialMax:
		return datum.Null, dberr.New(dberr.ValueOutOfRange, "factorial of %d: a DECIMAL has 38 digits, which is enough up to %d", n, factorialMax)
	default:
		return datum.Sized(new(big.Int).MulRange(1, n), 0)
	}
}
