// Package aggregatefn declares the aggregates that reduce values to a count, a sum, a statistic or one of the values.
// Aggregates that build strings, arrays or JSON are declared with their types.
package aggregatefn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

func init() {
	builtin.Register(
		builtin.Function{Name: "count", Result: types.Int8, Aggregate: newCounter, Engine: "count(*)"},
		builtin.Function{Name: "count", Args: builtin.Args(types.Any), Result: types.Int8, Aggregate: newCounter, Engine: "count($1)"},
		builtin.Function{
			Name: "any_value", Args: builtin.Args(types.AnyElement), Result: types.AnyElement, ResultOf: likeValue,
			Aggregate: func(c *builtin.Call) builtin.Accumulator { return &firstValue{call: c} },
		},
		folding("bool_and", types.Bool, and, "every"), folding("bool_or", types.Bool, or),
	)
	for _, t := range builtin.Args(types.Int2, types.Int4, types.Int8) {
		builtin.Register(folding("bit_and", t, and), folding("bit_or", t, or), folding("bit_xor", t, xor))
	}
}

// likeValue is the result type of an aggregate that returns one of the values of its first argument.
func likeValue(args []builtin.Argument) (types.Type, error) { return args[0].Type.Computed(), nil }

type counter int64

func newCounter(*builtin.Call) builtin.Accumulator { return new(counter) }

func (n *counter) Add([]datum.Datum) error { *n++; return nil }

func (n *counter) Remove([]datum.Datum) error { *n--; return nil }

func (n *counter) Result() (datum.Datum, error) { return datum.Int(int64(*n)), nil }

// kept is a copy of one value. It is charged for the largest value that it has held.
type kept struct {
	value   datum.Datum
	charged int
}

func (k *kept) set(c *builtin.Call, d datum.Datum) error {
	if size := d.Size(); size > k.charged {
		if err := c.Hold(size - k.charged); err != nil {
			return err
		}
		k.charged = size
	}
	k.value = d.Clone()
	return nil
}

func (k *kept) Result() (datum.Datum, error) { return k.value, nil }

type firstValue struct {
	kept
	call *builtin.Call
}

func (f *firstValue) Add(args []datum.Datum) error {
	if !f.value.IsNull() {
		return nil
	}
	return f.set(f.call, args[0])
}

func and(x, y int64) int64 { return x & y }
func or(x, y int64) int64  { return x | y }
func xor(x, y int64) int64 { return x ^ y }

// folding declares an aggregate that combines the bits of booleans or integers.
func folding(name string, t types.Type, combine func(x, y int64) int64, aliases ...string) builtin.Function {
	return builtin.Function{
		Name: name, Aliases: aliases, Args: builtin.Args(t), Result: t, ResultOf: likeValue, Engine: name + "($1)",
		Aggregate: func(*builtin.Call) builtin.Accumulator { return &fold{combine: combine} },
	}
}

type fold struct {
	combine func(x, y int64) int64
	value   datum.Datum
}

func (f *fold) Add(args []datum.Datum) error {
	switch f.value.Kind() {
	case datum.KindNull:
		f.value = args[0]
	case datum.KindBool:
		f.value = datum.Bool(f.combine(f.value.AsInt(), args[0].AsInt()) != 0)
	default:
		f.value = datum.Int(f.combine(f.value.AsInt(), args[0].AsInt()))
	}
	return nil
}

func (f *fold) Result() (datum.Datum, error) { return f.value, nil }
