package mathfn

import (
	"context"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// value reads "text::type", where the type may have a precision and a scale.
func value(t *testing.T, spelled string) builtin.Argument {
	t.Helper()
	text, name, _ := strings.Cut(spelled, "::")
	typ, special := map[string]types.Type{"wide": types.WideInt4, "exact8": types.ExactInt8, "average": types.ExactFloat8,
		"vector": types.Vector}[name]
	if !special {
		var precision, scale uint8
		if _, err := fmt.Sscanf(name, "numeric(%d,%d)", &precision, &scale); err == nil {
			typ = types.NumericOf(precision, scale)
		} else {
			typ, _, _ = types.Named(name, nil)
		}
	}
	d, err := typ.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return builtin.Argument{Type: typ, Value: d, Constant: true}
}

func spell(d datum.Datum, t types.Type) string {
	return string(t.Format(nil, d)) + "::" + t.ResultColumn("").Type.String()
}

// call evaluates "name argument …", where the name may be "::type". It returns the values with their column type, or
// the SQLSTATE.
func call(t *testing.T, statement string) string {
	t.Helper()
	words := strings.Fields(statement)
	c := &builtin.Call{Env: &builtin.Env{Context: t.Context()}}
	var arguments []builtin.Argument
	var args []datum.Datum
	for _, word := range words[1:] {
		a := value(t, word)
		arguments, args, c.Args = append(arguments, a), append(args, a.Value), append(c.Args, a.Type)
	}
	f := find(t, words[0], c.Args)
	var err error
	if c.Result = f.Result; f.ResultOf != nil {
		if c.Result, err = f.ResultOf(arguments); err != nil {
			t.Fatal(err)
		}
	}
	var d datum.Datum
	if f.Rows == nil {
		if d, err = f.Eval(c, args); err != nil {
			return dberr.StateOf(err)
		}
		return spell(d, c.Result)
	}
	var rows []string
	next, err := f.Rows(c, args)
	for ok := err == nil; ok; {
		if d, ok, err = next(); ok {
			rows = append(rows, spell(d, c.Result))
		}
	}
	if err != nil {
		return dberr.StateOf(err)
	}
	return strings.Join(rows, " ")
}

func find(t *testing.T, name string, args []types.Type) *builtin.Function {
	t.Helper()
	if to, isCast := strings.CutPrefix(name, "::"); isCast {
		return builtin.FindCast(args[0], types.Type{ID: types.ID(to)}).Function
	}
	for _, f := range builtin.Named(name) {
		if slices.EqualFunc(f.Args, args, types.Type.Is) {
			return f
		}
	}
	t.Fatalf("no function %s%v", name, args)
	return nil
}

func check(t *testing.T, table string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(table)) {
		statement, want, _ := strings.Cut(strings.TrimSpace(line), " =>")
		if got := call(t, statement); got != strings.TrimSpace(want) {
			t.Errorf("%s = %s, want%s", statement, got, want)
		}
	}
}

func TestCasts(t *testing.T) {
	check(t, `
		::int2 32767::int8 => 32767::SMALLINT
		::int2 32768::int4 => 22003
		::int4 2.5::float8 => 2::INT
		::int4 2.5::average => 3::INT
		::int4 -2.5::numeric(2,1) => -3::INT
		::int8 NaN::float8 => 22003
		::float4 1e300::float8 => 22003
		::float4 16777217::int4 => 1.6777216e+07::FLOAT
		::numeric 7::int4 => 7::DECIMAL(10,0)
		::numeric 0.1::float4 => 0.1::DECIMAL(38,18)
		::numeric true::bool => 1::DECIMAL(38,18)
		::bool 0.5::float8 => true::BOOLEAN
		::bool 0::int4 => false::BOOLEAN`)
}

func TestIntegerArithmetic(t *testing.T) {
	check(t, `
		+ 32767::int2 1::int2 => 22003
		+ 32767::int2 1::int4 => 32768::INT
		+ 9223372036854775807::int8 1::int4 => 22003
		- 0::int4 -9223372036854775808::int8 => 22003
		- -2147483648::int4 => 22003
		abs -32768::int2 => 22003
		* -4611686018427387904::int8 2::int4 => -9223372036854775808::BIGINT
		* 4611686018427387904::int8 2::int4 => 22003
		* 3::wide 2000000000::int4 => 6000000000::BIGINT
		/ -7::int4 2::int4 => -3::INT
		/ 7::exact8 2::int4 => 3.5::DECIMAL(38,18)
		/ -9223372036854775808::int8 -1::int4 => 22003
		% -9223372036854775808::int8 -1::int4 => 0::BIGINT
		mod 1::int4 0::int4 => 22012
		<< 7::int4 31::int4 => -2147483648::INT
		<< 7::int4 33::int4 => 14::INT
		<< -2::int2 2::int4 => -8::SMALLINT
		>> -8::int8 1::int4 => -4::BIGINT
		# 3::int2 1::int4 => 2::SMALLINT
		& -1::int2 65536::int4 => 65536::INT
		gcd -12::int8 18::int8 => 6::BIGINT
		gcd -9223372036854775808::int8 0::int8 => 22003
		lcm 9223372036854775807::int8 2::int8 => 22003
		factorial 20::int8 => 2432902008176640000::DECIMAL(38,0)
		factorial 34::int8 => 22003`)
}

// The types are those of released versions.
func TestDecimalArithmetic(t *testing.T) {
	check(t, `
		+ 12.35::numeric(10,2) 1::int4 => 13.35::DECIMAL(13,2)
		- 12.35::numeric(10,2) 1.255::numeric(4,3) => 11.095::DECIMAL(12,3)
		+ 1::int4 12.35::numeric(18,2) => 13.35::DECIMAL(22,2)
		+ 99999999999999999999999999999999999999::numeric(38,0) 1::int4 => 22003
		* 12.35::numeric(10,2) 2::int4 => 24.70::DECIMAL(29,2)
		* 12.35::numeric(8,2) 2::int4 => 24.70::DECIMAL(18,2)
		* 1.5::numeric(10,9) 1.5::numeric(11,10) => 2.25::DECIMAL(38,18)
		/ 2::int4 3.0::numeric(2,1) => 0.666666666666666667::DECIMAL(38,18)
		% -12.35::numeric(10,2) 2::int4 => -0.35::DECIMAL(38,18)
		div -12.35::numeric(10,2) 2::int4 => -6::DECIMAL(38,0)
		/ 1.0::numeric(2,1) 0::int4 => 22012
		round -0.50::numeric(10,2) => -1::DECIMAL(9,0)
		floor -0.01::numeric(10,2) => -1::DECIMAL(9,0)
		ceil 0.01::numeric(10,2) => 1::DECIMAL(9,0)
		round 9.99::numeric(3,2) 1::int4 => 10.0::DECIMAL(3,1)
		round 12.35::numeric(10,2) 4::int4 => 12.3500::DECIMAL(12,4)
		round 15.00::numeric(10,2) -1::int4 => 20::DECIMAL(9,0)
		round 15.00::numeric(10,2) -2000000000::int4 => 0::DECIMAL(9,0)
		round 7::int4 2::int4 => 7.00::DECIMAL(12,2)
		trunc 12.39::numeric(10,2) 1::int4 => 12.3::DECIMAL(9,1)
		sign -0.5::numeric(2,1) => -1::SMALLINT`)
}

func TestFloatArithmetic(t *testing.T) {
	check(t, `
		+ 0.1::float4 0.1::float4 => 0.2::FLOAT
		+ 0.1::float4 1::int4 => 1.1000000014901161::DOUBLE
		+ 1e308::float8 1e308::float8 => 22003
		* 1e38::float4 10::float4 => 22003
		* Infinity::float8 2::int4 => Infinity::DOUBLE
		/ 1::float8 0::int4 => 22012
		/ NaN::float8 0::int4 => NaN::DOUBLE
		round 2.5::float8 => 2::DOUBLE
		round 2.5::average => 3::DOUBLE
		round 1.005::average 2::int4 => 1.01::DOUBLE
		round 1250::float8 -2::int4 => 1300::DOUBLE
		round 0::float8 400::int4 => 0::DOUBLE
		fmod 7::float8 -2::float8 => -1::DOUBLE
		fdiv -7::float8 2::float8 => -4::DOUBLE`)
}

// The digits are PostgreSQL's.
func TestElementaryFunctions(t *testing.T) {
	check(t, `
		log 1000::float8 => 3::DOUBLE
		log 2::float8 8::float8 => 3::DOUBLE
		log 1::float8 8::float8 => 22012
		log2 1024::float8 => 10::DOUBLE
		ln 10::float8 => 2.302585092994046::DOUBLE
		ln 0::float8 => 2201E
		ln Infinity::float8 => Infinity::DOUBLE
		exp 1::float8 => 2.718281828459045::DOUBLE
		exp 710::float8 => 22003
		exp -Infinity::float8 => 0::DOUBLE
		power 0.10000000149011612::float8 0.10000000149011612::float8 => 0.794328233182488::DOUBLE
		power -2::float8 3::float8 => -8::DOUBLE
		power 10::float8 308::float8 => 1e+308::DOUBLE
		power -2::float8 0.5::float8 => 2201F
		power 0::float8 -1::float8 => 2201F
		sqrt -1::float8 => 2201F
		sin 3.141592653589793::float8 => 1.2246467991473532e-16::DOUBLE
		cos 1.5707963267948966::float8 => 6.123233995736766e-17::DOUBLE
		tan 0.7853981633974483::float8 => 0.9999999999999999::DOUBLE
		sin Infinity::float8 => 22003
		cot 0::float8 => 22003
		asin 1::float8 => 1.5707963267948966::DOUBLE
		acos 0.5::float8 => 1.0471975511965979::DOUBLE
		asin 2::float8 => 22003
		sinh 1::float8 => 1.1752011936438014::DOUBLE
		tanh -Infinity::float8 => -1::DOUBLE
		degrees 1::float8 => 57.29577951308232::DOUBLE`)
}

func TestOtherFunctions(t *testing.T) {
	check(t, `
		width_bucket 5.35::float8 0.024::float8 10.06::float8 5::int8 => 3::BIGINT
		width_bucket 0.3::numeric(2,1) 1::numeric(1,0) 0::numeric(1,0) 10::int8 => 8::BIGINT
		width_bucket 0::float8 -1e308::float8 1e308::float8 10::int8 => 6::BIGINT
		width_bucket 1::float8 0::float8 1::float8 10::int8 => 11::BIGINT
		width_bucket NaN::float8 0::float8 1::float8 10::int8 => 2201G
		to_number 12,454.8-::text 99G999D9S::text => -12454.8::DECIMAL(38,18)
		cosine_distance [1,2,3]::vector [1,2,4]::vector => 0.008539915::FLOAT
		cosine_distance [0,0]::vector [1,2]::vector => 1::FLOAT
		cosine_similarity [1,0]::vector [0,2]::vector => 0::FLOAT
		cosine_similarity [1,0]::vector [1]::vector => 22023`)
}

func TestSeries(t *testing.T) {
	check(t, `
		generate_series 1::int4 2::int4 => 1::INT 2::INT
		generate_series 2::int4 1::int4 =>
		generate_series 3::int4 0::int4 -2::int4 => 3::INT 1::INT
		generate_series 1::int4 2::int4 0::int4 => 22023
		generate_series 9223372036854775806::int8 9223372036854775807::int8 5::int8 => 9223372036854775806::BIGINT
		generate_series 1.5::numeric(2,1) 3::numeric(1,0) => 1.5::DECIMAL(2,1) 2.5::DECIMAL(2,1)
		range 2::int8 => 0::BIGINT 1::BIGINT`)
}

func TestSeriesCanBeCancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c := &builtin.Call{Env: &builtin.Env{Context: ctx}, Result: types.Int8}
	next, err := integerSeries(true)(c, []datum.Datum{datum.Int(math.MaxInt64)})
	for i := 0; err == nil && i <= builtin.CheckpointSteps; i++ {
		_, _, err = next()
	}
	if !dberr.Is(err, dberr.Canceled) {
		t.Errorf("got %v", err)
	}
}

// FuzzDecimals compares the 64-bit and 128-bit paths with exact fractions.
func FuzzDecimals(f *testing.F) {
	f.Add(int64(0), uint64(1235), uint8(2), int64(-1), uint64(math.MaxUint64-6), uint8(0))
	f.Add(int64(-1), uint64(1<<63), uint8(0), int64(-1), uint64(math.MaxUint64), uint8(0))
	f.Add(int64(1<<62), uint64(5), uint8(18), int64(1<<62), uint64(7), uint8(18))
	f.Add(int64(3), uint64(5), uint8(1), int64(0), uint64(7), uint8(12))
	f.Fuzz(func(t *testing.T, xHi int64, xLo uint64, xScale uint8, yHi int64, yLo uint64, yScale uint8) {
		x, xOK := datum.DecimalFromBig(datum.Decimal(xHi, xLo, 0).DecimalBig(), xScale%39)
		y, yOK := datum.DecimalFromBig(datum.Decimal(yHi, yLo, 0).DecimalBig(), yScale%39)
		if !xOK || !yOK {
			t.Skip("more than 38 digits")
		}
		want := new(big.Rat).Sub(fraction(x), fraction(y))
		room := new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(38-max(xScale%39, yScale%39))), nil))
		got, err := Operator('-').Decimals(x, y, 0)
		if fits := new(big.Rat).Abs(want).Cmp(room) < 0; fits != (err == nil) || fits && fraction(got).Cmp(want) != 0 {
			t.Errorf("%v - %v = %v, %v", x, y, got, err)
		}
		floor, err := datum.RoundTo(x, 0, datum.Floor)
		if err != nil || floor.DecimalBig().Cmp(new(big.Int).Div(fraction(x).Num(), fraction(x).Denom())) != 0 {
			t.Errorf("floor(%v) = %v, %v", x, floor, err)
		}
	})
}
