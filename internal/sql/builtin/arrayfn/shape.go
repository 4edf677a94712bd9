// Package arrayfn declares the functions, operators and the aggregate of arrays. An array of several dimensions is an
// array of arrays, and every dimension starts at 1.
package arrayfn

import (
	"fmt"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has the functions that measure an array or take a part of it.

type evalFunc = func(c *builtin.Call, args []datum.Datum) (datum.Datum, error)

var (
	array   = types.AnyArray
	element = types.AnyElement
)

func init() {
	one, two := builtin.Args(array), builtin.Args(array, types.Int8)
	registerWithVectors(
		builtin.Function{Name: "array_length", Args: two, Defaults: []datum.Datum{datum.Int(1)}, Result: types.WideInt4, Eval: length},
		builtin.Function{Name: "array_upper", Args: two, Result: types.WideInt4, Eval: length},
		builtin.Function{Name: "array_lower", Args: two, Result: types.WideInt4, Eval: lower},
		builtin.Function{Name: "cardinality", Args: one, Result: types.WideInt4, Eval: cardinality},
		builtin.Function{Name: "length", Args: one, Result: types.WideInt4,
			Eval: func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
				return datum.Int(int64(args[0].Len())), nil
			}},
		builtin.Function{Name: "subscript", Internal: true, Args: two, Result: element, Eval: subscript},
		builtin.Function{Name: "slice", Internal: true, Args: builtin.Args(array, types.Int8, types.Int8), Result: array, Eval: slice},
	)
	builtin.Register(
		builtin.Function{Name: "array_ndims", Args: one, Result: types.WideInt4, Eval: countDimensions},
		builtin.Function{Name: "array_dims", Args: one, Result: types.Text, Eval: describeDimensions},
		builtin.Function{Name: "trim_array", Args: two, Result: array, Eval: trim},
	)
}

// dimensions returns the lengths of an array, of its first element and so on. An array without elements has none.
func dimensions(t types.Type, d datum.Datum) (lengths []int) {
	for ; t.IsArray(); t = *t.Elem {
		if d.IsNull() || d.Len() == 0 {
			return nil
		}
		lengths = append(lengths, d.Len())
		d, _ = d.Cut()
	}
	return lengths
}

func length(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	lengths, n := dimensions(c.Args[0], args[0]), args[1].AsInt()
	if n < 1 || n > int64(len(lengths)) {
		return datum.Null, nil
	}
	return datum.Int(int64(lengths[n-1])), nil
}

func lower(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if d, err := length(c, args); d.IsNull() {
		return d, err
	}
	return datum.Int(1), nil
}

func countDimensions(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if n := len(dimensions(c.Args[0], args[0])); n > 0 {
		return datum.Int(int64(n)), nil
	}
	return datum.Null, nil
}

func describeDimensions(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	var text []byte
	for _, n := range dimensions(c.Args[0], args[0]) {
		text = fmt.Appendf(text, "[1:%d]", n)
	}
	return datum.TextOrNull(string(text)), nil
}

func cardinality(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if !c.Args[0].Elem.IsArray() {
		return datum.Int(int64(args[0].Len())), nil
	}
	n := int64(0)
	for elements := flatten(c.Args[0], args[0]); elements.next(); {
		n++
	}
	return datum.Int(n), work(c, args[0])
}

// work counts one pass over an array.
func work(c *builtin.Call, d datum.Datum) error {
	const bytesPerElement = 16
	return c.Work(d.Size() + d.Len()*bytesPerElement)
}

func subscript(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	for i, d := range args[0].Elements() {
		if int64(i)+1 == args[1].AsInt() {
			return d, work(c, args[0])
		}
	}
	return datum.Null, work(c, args[0])
}

func slice(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	return between(args[0], args[1].AsInt(), args[2].AsInt()), work(c, args[0])
}

// between returns the elements from low to high, counted from 1.
func between(list datum.Datum, low, high int64) datum.Datum {
	var out datum.ListBuilder
	for i, d := range list.Elements() {
		if int64(i) >= high {
			break
		}
		if int64(i)+1 >= low {
			out.Add(d)
		}
	}
	return out.List()
}

func trim(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	size, n := int64(args[0].Len()), args[1].AsInt()
	if n < 0 || n > size {
		return datum.Null, dberr.New(dberr.InvalidArgument, "number of elements to trim must be between 0 and %d", size)
	}
	return between(args[0], 1, size-n), work(c, args[0])
}
