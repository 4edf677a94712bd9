package mathfn

import (
	"math"
	"math/big"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares width_bucket, which finds the bucket of a histogram that a value belongs to.

func init() {
	for _, t := range builtin.Args(types.Float8, types.Numeric) {
		builtin.Register(builtin.Function{
			Name: "width_bucket", Args: builtin.Args(t, t, t, types.Int8), Result: types.WideInt4, Eval: equalBuckets,
		})
	}
	builtin.Register(builtin.Function{
		Name: "width_bucket", Args: builtin.Args(types.AnyElement, types.AnyArray), Result: types.WideInt4, Eval: listedBuckets,
	})
}

func invalidBuckets(message string) error {
	return dberr.New(dberr.InvalidArgument, "%s", message).With(dberr.FieldState, "2201G")
}

// equalBuckets is width_bucket(value, low, high, count). If low is above high, the buckets are counted downward.
func equalBuckets(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	value, low, high, count := args[0], args[1], args[2], args[3].AsInt()
	v, from, to := value.ToFloat(), low.ToFloat(), high.ToFloat()
	direction, _ := datum.Compare(low, high)
	switch {
	case count <= 0:
		return datum.Null, invalidBuckets("count must be greater than zero")
	case count >= math.MaxInt32:
		return datum.Null, outOfRange(catalog.Int)
	case math.IsNaN(v) || math.IsNaN(from) || math.IsNaN(to):
		return datum.Null, invalidBuckets("operand, lower bound, and upper bound cannot be NaN")
	case math.IsInf(from, 0) || math.IsInf(to, 0):
		return datum.Null, invalidBuckets("lower and upper bounds must be finite")
	case direction == 0:
		return datum.Null, invalidBuckets("lower bound cannot equal upper bound")
	}
	if order, _ := datum.Compare(value, low); order == direction {
		return datum.Int(0), nil
	}
	if order, _ := datum.Compare(value, high); order != direction {
		return datum.Int(count + 1), nil
	}
	if scaled := float64(count) * (v - from); value.Kind() == datum.KindFloat && !math.IsInf(scaled, 0) && !math.IsInf(to-from, 0) {
		return datum.Int(min(int64(scaled/(to-from)), count-1) + 1), nil
	}
	start := fraction(low)
	part := new(big.Rat).Quo(new(big.Rat).Sub(fraction(value), start), new(big.Rat).Sub(fraction(high), start))
	part.Mul(part, big.NewRat(count, 1))
	return datum.Int(new(big.Int).Quo(part.Num(), part.Denom()).Int64() + 1), nil
}

// fraction is the exact value of a decimal or a finite float.
func fraction(d datum.Datum) *big.Rat {
	if d.Kind() == datum.KindFloat {
		return new(big.Rat).SetFloat64(d.AsFloat())
	}
	_, _, scale := d.AsDecimal()
	return new(big.Rat).SetFrac(d.DecimalBig(), new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(scale)), nil))
}

// listedBuckets is width_bucket(value, thresholds): the number of ascending thresholds that the value has reached.
func listedBuckets(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	compare, reached := c.Args[0].Comparator(), int64(0)
	for _, threshold := range args[1].Elements() {
		if threshold.IsNull() {
			return datum.Null, dberr.New(dberr.InvalidArgument, "thresholds array must not contain NULLs")
		}
		if compare(args[0], threshold) >= 0 {
			reached++
		}
		if err := c.Step(); err != nil {
			return datum.Null, err
		}
	}
	return datum.Int(reached), nil
}
