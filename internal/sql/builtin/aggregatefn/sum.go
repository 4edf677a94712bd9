package aggregatefn

import (
	"math/big"
	"math/bits"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/numeric"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares sum and avg of numbers, and avg of dates and times.

var wholeNumeric = types.NumericOf(types.PrecisionMax, 0)

func init() {
	for _, t := range builtin.Args(types.Bool, types.Int2, types.Int4) {
		builtin.Register(overIntegers("sum", t, types.Int8, "sum($1)", (*integerSum).bigint))
	}
	for _, t := range builtin.Args(types.Int2, types.Int4, types.Int8) {
		builtin.Register(overIntegers("avg", t, types.ExactFloat8, "avg($1)", (*integerSum).mean))
	}
	for _, t := range builtin.Args(types.Timestamp, types.TimestampTZ) {
		builtin.Register(overIntegers("avg", t, types.Timestamp, "", meanAs(datum.Timestamp, 1)))
	}
	for _, t := range builtin.Args(types.Float4, types.Float8) {
		builtin.Register(overFloats("sum", t, false), overFloats("avg", t, true))
	}
	meanTime := overIntegers("avg", types.Time, types.Time, "", meanAs(datum.Time, 1))
	meanTime.ReleasedOnly = true // PostgreSQL averages times as intervals
	builtin.Register(
		overIntegers("sum", types.Int8, wholeNumeric, "sum($1)", func(s *integerSum) (datum.Datum, error) { return s.decimal(), nil }),
		overIntegers("avg", types.Date, types.Timestamp, "", meanAs(datum.Timestamp, microsecondsPerDay)),
		meanTime,
		builtin.Function{
			Name: "sum", Args: builtin.Args(types.Numeric), Result: types.Numeric, Engine: "sum($1)",
			ResultOf: func(args []builtin.Argument) (types.Type, error) {
				if args[0].Type.HasOwnScales() {
					return types.Numeric, nil
				}
				return types.NumericOf(types.PrecisionMax, args[0].Type.AsNumeric().Scale), nil
			},
			Aggregate: func(c *builtin.Call) builtin.Accumulator { return newDecimalSum(c, false) },
		},
		builtin.Function{
			Name: "avg", Args: builtin.Args(types.Numeric), Result: types.DefaultNumeric,
			Aggregate: func(c *builtin.Call) builtin.Accumulator { return newDecimalSum(c, true) },
		},
	)
}

const microsecondsPerDay = 24 * 60 * 60 * 1_000_000

func overIntegers(name string, t, result types.Type, engine string, finish func(*integerSum) (datum.Datum, error)) builtin.Function {
	return builtin.Function{
		Name: name, Args: builtin.Args(t), Result: result, Engine: engine,
		Aggregate: func(*builtin.Call) builtin.Accumulator { return &integerSum{finish: finish} },
	}
}

// integerSum adds in 128 bits, which no number of rows overflows.
type integerSum struct {
	hi, count int64
	lo        uint64
	finish    func(*integerSum) (datum.Datum, error)
}

func (s *integerSum) Add(args []datum.Datum) error {
	v := args[0].AsInt()
	lo, carry := bits.Add64(s.lo, uint64(v), 0)
	s.lo, s.hi = lo, s.hi+v>>63+int64(carry)
	s.count++
	return nil
}

func (s *integerSum) Remove(args []datum.Datum) error {
	v := args[0].AsInt()
	lo, borrow := bits.Sub64(s.lo, uint64(v), 0)
	s.lo, s.hi = lo, s.hi-v>>63-int64(borrow)
	s.count--
	return nil
}

func (s *integerSum) Result() (datum.Datum, error) {
	if s.count == 0 {
		return datum.Null, nil
	}
	return s.finish(s)
}

func (s *integerSum) decimal() datum.Datum { return datum.Decimal(s.hi, s.lo, 0) }

func (s *integerSum) fitsBigint() bool { return s.hi == int64(s.lo)>>63 }

func (s *integerSum) bigint() (datum.Datum, error) {
	if s.fitsBigint() {
		return datum.Int(int64(s.lo)), nil
	}
	return datum.Convert(s.decimal(), catalog.Type{Kind: catalog.BigInt})
}

func (s *integerSum) mean() (datum.Datum, error) {
	const exactMax = 1 << 53 // doubles hold all smaller integers
	if v := int64(s.lo); s.fitsBigint() && -exactMax < v && v < exactMax {
		return datum.Float(float64(v) / float64(s.count)), nil
	}
	mean, _ := new(big.Rat).SetFrac(s.decimal().DecimalBig(), big.NewInt(s.count)).Float64()
	return datum.Float(mean), nil
}

// meanAs averages times that count in a unit of so many microseconds.
func meanAs(of func(microseconds int64) datum.Datum, unit int64) func(*integerSum) (datum.Datum, error) {
	return func(s *integerSum) (datum.Datum, error) {
		mean := s.decimal().DecimalBig()
		mean.Mul(mean, big.NewInt(unit)).Add(mean, big.NewInt(s.count/2)).Div(mean, big.NewInt(s.count))
		if !mean.IsInt64() {
			return datum.Null, dberr.New(dberr.ValueOutOfRange, "the average is out of range for TIMESTAMP")
		}
		return of(mean.Int64()), nil
	}
}

type decimalSum struct {
	sum                datum.Datum
	count              int64
	average, ownScales bool
}

func newDecimalSum(c *builtin.Call, average bool) builtin.Accumulator {
	s := decimalSum{average: average, ownScales: c.Result.HasOwnScales()}
	if c.Args[0].HasOwnScales() { // a sum would keep the scale of a value that was removed
		return &s
	}
	return &fixedScaleSum{s}
}

type fixedScaleSum struct{ decimalSum }

func (s *fixedScaleSum) Remove(args []datum.Datum) (err error) {
	if s.count--; s.count == 0 {
		s.sum = datum.Null
	} else {
		s.sum, err = datum.Sum(s.sum, datum.Negated(args[0]))
	}
	return err
}

func (s *decimalSum) Add(args []datum.Datum) (err error) {
	if s.count++; s.count == 1 {
		s.sum = args[0]
		return nil
	}
	if s.ownScales {
		s.sum, err = numeric.Add(s.sum, args[0])
	} else {
		s.sum, err = datum.Sum(s.sum, args[0])
	}
	return err
}

func (s *decimalSum) Result() (datum.Datum, error) {
	switch {
	case !s.average || s.count == 0:
		return s.sum, nil
	case s.ownScales:
		return numeric.Divide(s.sum, datum.Int(s.count))
	}
	return datum.Quotient(s.sum, datum.Int(s.count))
}

// overFloats declares sum or avg of floats. Their last digits depend on the order of the rows, in every engine.
func overFloats(name string, t types.Type, average bool) builtin.Function {
	return builtin.Function{
		Name: name, Args: builtin.Args(t), Result: types.Float8, Engine: name + "($1)",
		ResultOf: func(args []builtin.Argument) (types.Type, error) {
			if args[0].Type.Exact {
				return types.ExactFloat8, nil
			}
			return types.Float8, nil
		},
		Aggregate: func(*builtin.Call) builtin.Accumulator { return &floatSum{average: average} },
	}
}

type floatSum struct {
	sum     float64
	count   int64
	average bool
}

func (s *floatSum) Add(args []datum.Datum) error {
	s.sum += args[0].AsFloat()
	s.count++
	return nil
}

func (s *floatSum) Result() (datum.Datum, error) {
	switch {
	case s.count == 0:
		return datum.Null, nil
	case s.average:
		return datum.Float(s.sum / float64(s.count)), nil
	}
	return datum.Float(s.sum), nil
}
