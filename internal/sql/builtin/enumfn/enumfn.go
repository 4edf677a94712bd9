// Package enumfn declares the functions that list the values of an enum type. They look at the type of their arguments,
// so they are called as in enum_range(NULL::mood).
package enumfn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

func init() {
	value := func(t types.Type) types.Type { return t }
	builtin.Register(
		declare("enum_first", 1, value, func(c *builtin.Call, _ []datum.Datum) (datum.Datum, error) { return end(c, false) }),
		declare("enum_last", 1, value, func(c *builtin.Call, _ []datum.Datum) (datum.Datum, error) { return end(c, true) }),
		declare("enum_range", 1, types.ArrayOf, func(c *builtin.Call, _ []datum.Datum) (datum.Datum, error) {
			return between(c, []datum.Datum{datum.Null, datum.Null})
		}),
		declare("enum_range", 2, types.ArrayOf, between),
	)
}

func declare(name string, args int, result func(types.Type) types.Type, eval func(*builtin.Call, []datum.Datum) (datum.Datum, error)) builtin.Function {
	return builtin.Function{
		Name: name, Args: builtin.Args(types.AnyElement, types.AnyElement)[:args], Result: result(types.AnyElement),
		Volatility: builtin.Stable, CalledOnNull: true, Eval: eval,
		ResultOf: func(args []builtin.Argument) (types.Type, error) {
			if t := args[0].Type; !t.IsEnum() {
				return t, dberr.New(dberr.InvalidSQL, "function %s(%s) does not exist: it takes a value of an enum type", name, t).
					With(dberr.FieldState, "42883")
			}
			return result(args[0].Type), nil
		},
	}
}

func end(c *builtin.Call, last bool) (datum.Datum, error) {
	labels := c.Args[0].Enum.Labels()
	if len(labels) == 0 {
		return datum.Null, dberr.New(dberr.InvalidOperation, "enum %s contains no values", c.Args[0]).With(dberr.FieldState, "55000")
	}
	if last {
		labels = labels[len(labels)-1:]
	}
	return datum.Enum(string(labels[0].GetRank())), nil
}

// between lists the values from args[0] to args[1]. NULL stands for the first or the last one.
func between(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	var list datum.ListBuilder
	for _, l := range c.Args[0].Enum.Labels() {
		if rank := string(l.GetRank()); rank >= args[0].AsText() && (args[1].IsNull() || rank <= args[1].AsText()) {
			list.Add(datum.Enum(rank))
		}
	}
	return list.List(), c.Work(list.Size())
}
