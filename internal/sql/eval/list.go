package eval

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// Expressions that build or search arrays and records.

// AddElement appends a value to a list under the statement's budget.
func AddElement(call *builtin.Call, to *datum.ListBuilder, d datum.Datum) error {
	if size := to.Size() + d.Size(); size >= largeValue {
		if err := call.Grow(size, d.Size()); err != nil {
			return err
		}
	}
	to.Add(d)
	return nil
}

func (c *Compiler) list(e *tree.Expr, args []Func) Func {
	call := c.NewCall(nil, e.Type)
	return func() (datum.Datum, error) {
		var list datum.ListBuilder
		for _, arg := range args {
			d, err := arg()
			if err == nil {
				err = AddElement(call, &list, d)
			}
			if err != nil {
				return d, err
			}
		}
		return list.List(), nil
	}
}

func part(record Func, index int) Func {
	return strict(record, func(d datum.Datum) (datum.Datum, error) {
		for i, field := range d.Elements() {
			if i == index {
				return field, nil
			}
		}
		return datum.Null, nil
	})
}

func (c *Compiler) mapArray(e *tree.Expr, array, convert Func) Func {
	call, slot := c.NewCall(nil, e.Type), &c.Frame[e.Slot]
	return strict(array, func(from datum.Datum) (datum.Datum, error) {
		var list datum.ListBuilder
		for _, *slot = range from.Elements() {
			d, err := convert()
			if err == nil {
				err = AddElement(call, &list, d)
			}
			if err != nil {
				return d, err
			}
		}
		return list.List(), nil
	})
}

func (c *Compiler) anyElement(slot *datum.Datum, array, condition Func) Func {
	return strict(array, func(from datum.Datum) (datum.Datum, error) {
		result := datum.Bool(false)
		for _, *slot = range from.Elements() {
			if err := c.Env.Step(); err != nil {
				return result, err
			}
			switch d, err := condition(); {
			case err != nil || d.AsBool():
				return d, err
			case d.IsNull():
				result = d
			}
		}
		return result, nil
	})
}

// in searches an array that changes from row to row.
func (c *Compiler) in(e *tree.Expr, value, array Func) Func {
	var sought, element datum.Datum
	search := c.anyElement(&element, array, c.comparison(tree.NewCondition(tree.Eq, e.Args[0]), read(&sought), read(&element)))
	return let(&sought, value, search)
}

// inConstants searches a constant array by halving. It keeps no state, so it costs nothing to start an execution.
// Documents are hashed instead, because each comparison would parse them.
func inConstants(compare func(a, b datum.Datum) int, value Func, elements []datum.Datum) Func {
	count := len(elements)
	elements = slices.DeleteFunc(elements, datum.Datum.IsNull)
	slices.SortFunc(elements, compare)
	return func() (datum.Datum, error) {
		d, err := value()
		if err != nil || d.IsNull() && count > 0 {
			return datum.Null, err
		}
		if _, found := slices.BinarySearchFunc(elements, d, compare); found || len(elements) == count {
			return datum.Bool(found), nil
		}
		return datum.Null, nil
	}
}

// inFixed hashes an array once per execution.
func (c *Compiler) inFixed(e *tree.Expr, value, array Func) Func {
	set := c.NewSet(e.Args[0].Type)
	var filled bool
	c.OnReset(func() { filled = false })
	return func() (datum.Datum, error) {
		elements, err := array()
		if err != nil || elements.IsNull() {
			return datum.Null, err
		}
		if !filled {
			for _, d := range elements.Elements() {
				if err := set.Add(d); err != nil {
					return datum.Null, err
				}
			}
			filled = true
		}
		d, err := value()
		if err != nil {
			return d, err
		}
		return set.Has(d)
	}
}
