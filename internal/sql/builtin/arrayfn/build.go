package arrayfn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has the functions that make arrays from elements and other arrays.

func init() {
	for _, f := range []builtin.Function{
		{Name: "array_cat", Args: builtin.Args(array, array), Eval: concat},
		{Name: "array_append", Args: builtin.Args(array, element), Eval: appendElement},
		{Name: "array_prepend", Args: builtin.Args(element, array), Eval: prependElement},
	} {
		f.Result, f.CalledOnNull = array, true
		operator := f
		operator.Name = "||"
		builtin.Register(f, operator)
	}
	builtin.Register(
		builtin.Function{Name: "array_fill", Args: builtin.Args(element, types.ArrayOf(types.Int8)), Result: array, CalledOnNull: true, Eval: fill},
		builtin.Function{
			Name: "array_agg", Args: builtin.Args(element), Result: array, CalledOnNull: true, OrderSensitive: true,
			Aggregate: func(c *builtin.Call) builtin.Accumulator { return &collector{c: c} },
		},
	)
}

// join concatenates arrays. NULL counts as empty.
func join(c *builtin.Call, a, b datum.Datum) (datum.Datum, error) {
	switch {
	case a.IsNull():
		return b, nil
	case b.IsNull():
		return a, nil
	}
	if err := c.Reserve(a.Size() + b.Size()); err != nil {
		return datum.Null, err
	}
	return datum.ConcatLists(a, b), nil
}

func concat(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	return join(c, args[0], args[1])
}

func appendElement(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	return join(c, args[0], datum.List(args[1]))
}

func prependElement(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	return join(c, datum.List(args[0]), args[1])
}

func fill(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	switch {
	case args[1].IsNull():
		return datum.Null, dberr.New(dberr.InvalidArgument, "dimension array cannot be null").With(dberr.FieldState, "22004")
	case args[1].Len() != 1:
		return datum.Null, dberr.New(dberr.Unsupported, "array_fill makes arrays of one dimension: its second argument is ARRAY[length]")
	}
	count, _ := args[1].Cut()
	if count.IsNull() {
		return datum.Null, dberr.New(dberr.InvalidArgument, "dimension values cannot be null").With(dberr.FieldState, "22004")
	}
	n := int(max(-1, min(count.AsInt(), builtin.ValueBytesMax+1))) // Reserve refuses both ends
	if err := c.Reserve(n * datum.List(args[0]).Size()); err != nil {
		return datum.Null, err
	}
	return datum.RepeatList(args[0], n), nil
}

// collector is array_agg.
type collector struct {
	c     *builtin.Call
	list  datum.ListBuilder
	held  int
	added bool
}

func (a *collector) Add(args []datum.Datum) error {
	const framing = 32 // more than any value takes in a list, apart from its bytes
	if size := a.list.Size() + args[0].Size() + framing; size > a.held {
		if size > builtin.ValueBytesMax {
			return a.c.Reserve(size)
		}
		if err := a.c.Hold(2*size - a.held); err != nil {
			return err
		}
		a.held = 2 * size
	}
	a.list.Add(args[0])
	a.added = true
	return nil
}

func (a *collector) Result() (datum.Datum, error) {
	if !a.added {
		return datum.Null, nil
	}
	if err := a.c.Reserve(a.list.Size()); err != nil {
		return datum.Null, err
	}
	return a.list.List(), nil
}
