package aggregatefn

import (
	"cmp"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin/timefn"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares the aggregates that need all their values in order: the percentiles, median and mode.

// continuous are the types between whose values a percentile can lie, with the type of the result.
var continuous = []struct{ argument, result types.Type }{
	{types.Int2, types.Float8}, {types.Int4, types.Float8}, {types.Int8, types.Float8}, {types.Float4, types.Float4},
	{types.Float8, types.Float8}, {types.Numeric, types.Numeric}, {types.Date, types.Timestamp}, {types.Time, types.Time},
	{types.Timestamp, types.Timestamp}, {types.TimestampTZ, types.Timestamp},
}

func init() {
	for _, t := range continuous {
		for _, f := range percentiles("percentile_cont", t.argument, t.result, interpolated) {
			// PostgreSQL converts these to a double precision or an interval.
			f.ReleasedOnly = t.argument.Is(types.Float4) || t.argument.Is(types.Numeric) || t.argument.Is(types.Time)
			builtin.Register(f)
		}
	}
	builtin.Register(percentiles("percentile_cont", types.Interval, types.Interval, interpolated)...)
	builtin.Register(percentiles("percentile_disc", types.AnyElement, types.AnyElement, discrete)...)
	builtin.Register(
		builtin.Function{
			Name: "median", Args: builtin.Args(types.AnyElement), Result: types.AnyElement,
			ResultOf: func(args []builtin.Argument) (types.Type, error) {
				t, _ := continuousResult(args[0].Type)
				return t, nil
			},
			Aggregate: func(c *builtin.Call) builtin.Accumulator { return &median{values{call: c}} },
		},
		builtin.Function{
			Name: "mode", Args: builtin.Args(types.AnyElement), Result: types.AnyElement, ResultOf: likeValue, OrderedSet: true,
			Aggregate: func(c *builtin.Call) builtin.Accumulator { return &longestRun{order: orderOf(c, 0, 1)} },
		},
		builtin.Function{
			Name: "mode", Args: builtin.Args(types.AnyElement), Result: types.AnyElement, ResultOf: likeValue,
			Aggregate: func(c *builtin.Call) builtin.Accumulator {
				return &mostFrequent{call: c, appendKey: c.Args[0].KeyEncoder(), tallies: map[string]tally{}}
			},
		},
	)
}

// continuousResult is the type of a percentile of t. ok is false if nothing lies between the values of t.
func continuousResult(t types.Type) (result types.Type, ok bool) {
	for _, c := range continuous {
		if t.Is(c.argument) && !t.Is(types.Numeric) {
			return c.result, true
		}
	}
	return t.Computed(), t.Is(types.Numeric)
}

// picker finds the value at a fraction of sorted values, of which there is at least one.
type picker func(sorted []datum.Datum, fraction float64, result types.Type) (datum.Datum, error)

// percentiles declares an aggregate for one fraction and for an array of them.
func percentiles(name string, t, result types.Type, pick picker) []builtin.Function {
	elementOf := func(args []builtin.Argument) types.Type {
		if result.Is(t) && !result.Is(types.Float8) {
			return args[1].Type.Computed()
		}
		return result
	}
	single := builtin.Function{
		Name: name, Args: builtin.Args(types.Float8, t), Result: result, OrderedSet: true,
		ResultOf:  func(args []builtin.Argument) (types.Type, error) { return elementOf(args), nil },
		Aggregate: func(c *builtin.Call) builtin.Accumulator { return &percentile{values: values{call: c}, pick: pick} },
	}
	several := single
	several.Args, several.Result = builtin.Args(types.ArrayOf(types.Float8), t), types.ArrayOf(result)
	several.ResultOf = func(args []builtin.Argument) (types.Type, error) { return types.ArrayOf(elementOf(args)), nil }
	return []builtin.Function{single, several}
}

// values keeps the last argument of every row.
type values struct {
	call *builtin.Call
	all  []datum.Datum
}

func (v *values) Add(args []datum.Datum) error {
	d := args[len(args)-1]
	if err := v.call.Hold(2*datumBytes + d.Size()); err != nil { // the slice has spare capacity
		return err
	}
	v.all = append(v.all, d.Clone())
	return nil
}

type percentile struct {
	values
	fractions kept
	pick      picker
}

func (p *percentile) Add(args []datum.Datum) error {
	if len(p.all) == 0 {
		if err := p.fractions.set(p.call, args[0]); err != nil {
			return err
		}
	}
	return p.values.Add(args)
}

func (p *percentile) Result() (datum.Datum, error) { return p.at(p.fractions.value, p.call.Result) }

func (p *percentile) at(fraction datum.Datum, result types.Type) (datum.Datum, error) {
	switch f := fraction.AsFloat(); {
	case fraction.IsNull():
		return datum.Null, nil
	case fraction.Kind() == datum.KindList:
	case f >= 0 && f <= 1:
		return p.pick(p.all, f, result)
	default:
		return datum.Null, dberr.New(dberr.ValueOutOfRange, "percentile value %v is not between 0 and 1", f)
	}
	var list datum.ListBuilder
	for _, f := range fraction.Elements() {
		d, err := p.at(f, *result.Elem)
		if err != nil {
			return datum.Null, err
		}
		if err := p.call.Reserve(list.Size() + d.Size()); err != nil {
			return datum.Null, err
		}
		list.Add(d)
	}
	return list.List(), nil
}

func discrete(sorted []datum.Datum, fraction float64, _ types.Type) (datum.Datum, error) {
	return sorted[max(int(math.Ceil(fraction*float64(len(sorted))))-1, 0)], nil
}

func interpolated(sorted []datum.Datum, fraction float64, result types.Type) (datum.Datum, error) {
	position := fraction * float64(len(sorted)-1)
	low, high, share := sorted[int(position)], sorted[int(math.Ceil(position))], position-math.Floor(position)
	switch {
	case result.IsFloat():
		v := low.ToFloat()
		if share > 0 {
			v += float64(share * (high.ToFloat() - v))
		}
		return datum.Convert(datum.Float(v), catalog.Type{Kind: result.Definition().Column})
	case result.Is(types.Numeric):
		return betweenDecimals(low, high, share, result)
	case result.Is(types.Interval):
		return betweenIntervals(low, high, share)
	}
	// The other types count microseconds.
	column := catalog.Type{Kind: result.Definition().Column}
	low, lowErr := datum.Convert(low, column)
	high, highErr := datum.Convert(high, column)
	if err := cmp.Or(lowErr, highErr); err != nil {
		return datum.Null, err
	}
	v := low.AsInt() + int64(math.Round(share*(float64(high.AsInt())-float64(low.AsInt()))))
	return datum.Convert(datum.Int(v), column)
}

func betweenIntervals(low, high datum.Datum, share float64) (datum.Datum, error) {
	distance, err := timefn.AddIntervals(high, low, -1)
	if err == nil {
		distance, err = timefn.Multiply(distance, share)
	}
	if err != nil {
		return datum.Null, err
	}
	return timefn.AddIntervals(low, distance, 1)
}

// betweenDecimals keeps the type of the values, and drops further digits.
func betweenDecimals(low, high datum.Datum, share float64, t types.Type) (datum.Datum, error) {
	distance, distanceErr := datum.Sum(high, datum.Negated(low))
	part, partErr := datum.FromFloat(share, false)
	if err := cmp.Or(distanceErr, partErr); err != nil {
		return datum.Null, err
	}
	v, err := datum.Product(distance, part, min(t.Scale+guardDigits, max(t.Scale, catalog.NumericScale)))
	if err == nil {
		v, err = datum.Sum(low, v)
	}
	if err != nil {
		return datum.Null, err
	}
	return datum.RoundTo(v, int64(t.Scale), datum.TowardZero)
}

// guardDigits are calculated beyond those of the result, so that rounding does not carry into them.
const guardDigits = 6

// median is the middle value. Of two, it is the value between them if there is one, and otherwise the lower.
type median struct{ values }

func (m *median) Result() (datum.Datum, error) {
	if len(m.all) == 0 {
		return datum.Null, nil
	}
	var err error
	compare := m.call.Args[0].Comparator()
	slices.SortFunc(m.all, func(a, b datum.Datum) int {
		if err == nil {
			err = m.call.Work(min(a.Size(), b.Size()))
		}
		if err != nil { // equal values end the sort quickly
			return 0
		}
		return compare(a, b)
	})
	if err != nil {
		return datum.Null, err
	}
	if _, ok := continuousResult(m.call.Args[0]); ok {
		return interpolated(m.all, 0.5, m.call.Result)
	}
	return discrete(m.all, 0.5, m.call.Result)
}

// longestRun is mode over sorted values. Of equally frequent values it returns the first.
type longestRun struct {
	kept
	order          *order
	current        kept
	length, record int
}

func (r *longestRun) Add(args []datum.Datum) error {
	if r.length == 0 || r.order.compare(args[0], r.current.value) != 0 {
		if err := r.current.set(r.order.call, args[0]); err != nil {
			return err
		}
		r.length = 0
	}
	if r.length++; r.length <= r.record {
		return nil
	}
	r.record = r.length
	return r.set(r.order.call, r.current.value)
}

// mostFrequent is mode over values in any order. Of equally frequent values it returns the one that appeared first.
type mostFrequent struct {
	kept
	call      *builtin.Call
	appendKey func(dst []byte, d datum.Datum) []byte
	key       []byte
	tallies   map[string]tally
	best      tally
}

// tally counts a value, which was the position-th distinct one.
type tally struct{ count, position int }

// tallyBytes is about the size of an entry in the map.
const tallyBytes = 64

func (m *mostFrequent) Add(args []datum.Datum) error {
	m.key = m.appendKey(m.key[:0], args[0])
	t, known := m.tallies[string(m.key)]
	if !known {
		if err := m.call.Hold(tallyBytes + 2*len(m.key)); err != nil {
			return err
		}
		t.position = len(m.tallies)
	}
	t.count++
	m.tallies[string(m.key)] = t
	if t.count < m.best.count || t.count == m.best.count && t.position > m.best.position {
		return nil
	}
	m.best = t
	return m.set(m.call, args[0])
}
