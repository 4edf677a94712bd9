package arrayfn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has the functions and operators that compare elements.

func init() {
	search, arrays := builtin.Args(array, element), builtin.Args(array, array)
	registerWithVectors(
		builtin.Function{
			Name: "array_position", Args: builtin.Args(array, element, types.Int8), Defaults: []datum.Datum{datum.Int(1)},
			Result: types.Int4, CalledOnNull: true, Eval: position,
		},
		builtin.Function{Name: "array_positions", Args: search, Result: types.ArrayOf(types.Int4), CalledOnNull: true, Eval: positions},
		builtin.Function{Name: "array_contains", Aliases: []string{"contains"}, Args: search, Result: types.Bool, Eval: hasElement},
	)
	builtin.Register(
		builtin.Function{Name: "array_remove", Args: search, Result: array, CalledOnNull: true, Eval: replace},
		builtin.Function{Name: "array_replace", Args: builtin.Args(array, element, element), Result: array, CalledOnNull: true, Eval: replace},
		builtin.Function{Name: "@>", Args: arrays, Result: types.Bool, Eval: matching(0, 1, false)},
		builtin.Function{Name: "<@", Args: arrays, Result: types.Bool, Eval: matching(1, 0, false)},
		builtin.Function{Name: "&&", Args: arrays, Result: types.Bool, Eval: matching(1, 0, true)},
	)
}

// scan calls visit for each element of args[0], and tells it whether the element is not distinct from args[1].
func scan(c *builtin.Call, args []datum.Datum, visit func(position int64, d datum.Datum, same bool) error) error {
	compare, wanted := c.Args[0].Elem.Comparator(), args[1]
	for i, d := range args[0].Elements() {
		if err := c.Work(d.Size() + wanted.Size()); err != nil {
			return err
		}
		same := d.IsNull() == wanted.IsNull() && (d.IsNull() || compare(d, wanted) == 0)
		if err := visit(int64(i)+1, d, same); err != nil {
			return err
		}
	}
	return nil
}

func position(c *builtin.Call, args []datum.Datum) (found datum.Datum, err error) {
	switch {
	case args[0].IsNull():
		return datum.Null, nil
	case args[2].IsNull():
		return datum.Null, dberr.New(dberr.InvalidArgument, "initial position must not be null").With(dberr.FieldState, "22004")
	}
	err = scan(c, args, func(position int64, _ datum.Datum, same bool) error {
		if same && found.IsNull() && position >= args[2].AsInt() {
			found = datum.Int(position)
		}
		return nil
	})
	return found, err
}

func hasElement(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	found, err := position(c, []datum.Datum{args[0], args[1], datum.Int(1)})
	return datum.Bool(!found.IsNull()), err
}

func positions(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if args[0].IsNull() {
		return datum.Null, nil
	}
	var found datum.ListBuilder
	err := scan(c, args, func(position int64, _ datum.Datum, same bool) error {
		if !same {
			return nil
		}
		return add(c, &found, datum.Int(position))
	})
	return found.List(), err
}

// replace puts args[2] in the place of each match, or removes the matches if there is no third argument.
func replace(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if args[0].IsNull() {
		return datum.Null, nil
	}
	var out datum.ListBuilder
	err := scan(c, args, func(_ int64, d datum.Datum, same bool) error {
		switch {
		case !same:
			return add(c, &out, d)
		case len(args) == 3:
			return add(c, &out, args[2])
		}
		return nil
	})
	return out.List(), err
}

// add appends an element to a result that can outgrow the arguments.
func add(c *builtin.Call, list *datum.ListBuilder, d datum.Datum) error {
	list.Add(d)
	return c.Grow(list.Size(), d.Size())
}

// matching tests the elements of args[part] for membership in args[whole]: whether any is a member, or all are. As in
// PostgreSQL, dimensions play no part, and NULL matches nothing.
func matching(whole, part int, anyOne bool) evalFunc {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		compare := c.Args[whole].Base().Comparator()
		for wanted := flatten(c.Args[part], args[part]); wanted.next(); {
			found := false
			for members := flatten(c.Args[whole], args[whole]); !wanted.value.IsNull() && !found && members.next(); {
				if err := c.Work(members.value.Size() + wanted.value.Size()); err != nil {
					return datum.Null, err
				}
				found = !members.value.IsNull() && compare(members.value, wanted.value) == 0
			}
			if found == anyOne {
				return datum.Bool(anyOne), nil
			}
		}
		return datum.Bool(!anyOne), nil
	}
}
