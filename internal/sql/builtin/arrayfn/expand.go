package arrayfn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has the functions that return the elements of an array as rows.

func init() {
	registerWithVectors(builtin.Function{
		Name: "unnest", Args: builtin.Args(array), Result: element, Rows: unnest,
		ResultOf: func(args []builtin.Argument) (types.Type, error) { return args[0].Type.Base(), nil },
	})
	builtin.Register(builtin.Function{Name: "generate_subscripts", Args: builtin.Args(array, types.Int8), Result: types.Int8, Rows: subscripts})
}

// flattener visits the innermost elements of an array in order.
type flattener struct {
	value datum.Datum
	// rest is what remains of the innermost open array, and outer of the arrays around it.
	rest  datum.Datum
	outer []datum.Datum
	depth int
}

func flatten(t types.Type, d datum.Datum) flattener {
	f := flattener{rest: d}
	for t = *t.Elem; t.IsArray(); t = *t.Elem {
		f.depth++
	}
	return f
}

func (f *flattener) next() bool {
	for {
		switch open := len(f.outer); {
		case f.rest.Len() > 0:
			if f.value, f.rest = f.rest.Cut(); open == f.depth {
				return true
			}
			f.outer, f.rest = append(f.outer, f.rest), f.value
		case open == 0:
			return false
		default:
			f.outer, f.rest = f.outer[:open-1], f.outer[open-1]
		}
	}
}

func unnest(c *builtin.Call, args []datum.Datum) (builtin.Iterator, error) {
	elements := flatten(c.Args[0], args[0])
	return func() (datum.Datum, bool, error) {
		ok := elements.next()
		return elements.value, ok, nil
	}, nil
}

func subscripts(c *builtin.Call, args []datum.Datum) (builtin.Iterator, error) {
	last, err := length(c, args)
	i := int64(0)
	return func() (datum.Datum, bool, error) {
		i++
		return datum.Int(i), !last.IsNull() && i <= last.AsInt(), nil
	}, err
}
