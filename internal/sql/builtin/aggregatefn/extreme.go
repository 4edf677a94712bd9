package aggregatefn

import (
	"errors"
	"sort"
	"unsafe"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares min, max, arg_min and arg_max. With a count as a further argument, they return an array of that
// many values.

// extremesMax bounds that count.
const extremesMax = 1_000_000

func init() {
	for name, direction := range map[string]int{"min": -1, "max": 1} {
		builtin.Register(
			builtin.Function{
				Name: name, Args: builtin.Args(types.AnyElement), Result: types.AnyElement, ResultOf: likeValue,
				Aggregate: func(c *builtin.Call) builtin.Accumulator { return &extreme{order: orderOf(c, 0, direction)} },
				EngineOf: func(args []builtin.Argument, _ types.Type) string {
					if !engineOrders(args[0].Type) {
						return ""
					}
					return name + "($1)"
				},
			},
			builtin.Function{
				Name: "arg_" + name, Args: builtin.Args(types.AnyElement, types.Any), Result: types.AnyElement, ResultOf: likeValue,
				Aggregate: func(c *builtin.Call) builtin.Accumulator { return &valueAtExtreme{order: orderOf(c, 1, direction)} },
			},
			builtin.Function{
				Name: name, Args: builtin.Args(types.AnyElement, types.Int8), Result: types.AnyArray,
				Aggregate: func(c *builtin.Call) builtin.Accumulator { return &extremes{order: orderOf(c, 0, direction)} },
			},
			builtin.Function{
				Name: "arg_" + name, Args: builtin.Args(types.AnyElement, types.Any, types.Int8), Result: types.AnyArray,
				Aggregate: func(c *builtin.Call) builtin.Accumulator { return &extremes{order: orderOf(c, 1, direction)} },
			},
		)
	}
}

// engineOrders reports whether DuckDB sorts the values of t as they are sorted here.
func engineOrders(t types.Type) bool {
	switch t.Category() {
	case types.CategoryNumeric, types.CategoryBoolean, types.CategoryDateTime:
		return true
	}
	return t.Is(types.Text) || t.Is(types.Bytea) || t.Is(types.UUID)
}

// order ranks the rows of a call by one of its arguments. All groups of the call share it.
type order struct {
	call      *builtin.Call
	argument  int
	direction int
	compare   func(a, b datum.Datum) int
}

func orderOf(c *builtin.Call, argument, direction int) *order {
	o, ok := c.Cache.(*order)
	if !ok || o.call != c {
		o = &order{call: c, argument: argument, direction: direction, compare: c.Args[argument].Comparator()}
		c.Cache = o
	}
	return o
}

// beats reports whether a is more extreme than b. Every value beats NULL.
func (o *order) beats(a, b datum.Datum) bool { return b.IsNull() || o.compare(a, b)*o.direction > 0 }

type extreme struct {
	kept
	order *order
}

func (e *extreme) Add(args []datum.Datum) error {
	if !e.order.beats(args[0], e.value) {
		return nil
	}
	return e.set(e.order.call, args[0])
}

type valueAtExtreme struct {
	kept
	key   kept
	order *order
}

func (e *valueAtExtreme) Add(args []datum.Datum) error {
	if !e.order.beats(args[1], e.key.value) {
		return nil
	}
	if err := e.key.set(e.order.call, args[1]); err != nil {
		return err
	}
	return e.set(e.order.call, args[0])
}

// extremes keeps the best rows so far, with the best first.
type extremes struct {
	order *order
	rows  []*valueAtExtreme
}

func (e *extremes) Add(args []datum.Datum) error {
	c, key, count := e.order.call, args[e.order.argument], args[len(args)-1].AsInt()
	if count < 1 || count > extremesMax {
		return dberr.New(dberr.InvalidArgument, "the number of values to return must be from 1 to %d, not %d", extremesMax, count)
	}
	at := sort.Search(len(e.rows), func(i int) bool { return e.order.beats(key, e.rows[i].key.value) })
	if int64(at) >= count {
		return nil
	}
	if int64(len(e.rows)) < count {
		if err := c.Hold(3 * datumBytes); err != nil {
			return err
		}
		e.rows = append(e.rows, &valueAtExtreme{})
	}
	row := e.rows[len(e.rows)-1]
	copy(e.rows[at+1:], e.rows[at:])
	e.rows[at] = row
	return errors.Join(row.key.set(c, key), row.set(c, args[0]), c.Work(8*(len(e.rows)-at)))
}

func (e *extremes) Result() (datum.Datum, error) {
	if len(e.rows) == 0 {
		return datum.Null, nil
	}
	var list datum.ListBuilder
	for _, row := range e.rows {
		if err := e.order.call.Reserve(list.Size() + row.value.Size()); err != nil {
			return datum.Null, err
		}
		list.Add(row.value)
	}
	return list.List(), nil
}

// datumBytes is the size of a value without the bytes that it refers to.
const datumBytes = int(unsafe.Sizeof(datum.Datum{}))
