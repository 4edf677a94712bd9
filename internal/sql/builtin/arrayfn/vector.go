package arrayfn

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Some array functions also take a vector, as an array of real.

var realArray = types.ArrayOf(types.Float4)

// registerWithVectors registers functions whose first argument is an array, and the same functions of a vector.
func registerWithVectors(functions ...builtin.Function) {
	for _, f := range functions {
		builtin.Register(f, ofVector(f))
	}
}

func ofVector(f builtin.Function) builtin.Function {
	f.Args, f.ResultOf = append(builtin.Args(types.Vector), f.Args[1:]...), nil
	if i := slices.IndexFunc(f.Args, element.Is); i >= 0 {
		f.Args[i] = types.Float4
	}
	switch f.Result.ID {
	case element.ID:
		f.Result = types.Float4
	case array.ID:
		f.Result = realArray
	}
	if eval := f.Eval; eval != nil {
		f.Eval = func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) { return withArray(c, args, eval) }
	}
	if rows := f.Rows; rows != nil {
		f.Rows = func(c *builtin.Call, args []datum.Datum) (builtin.Iterator, error) { return withArray(c, args, rows) }
	}
	return f
}

// withArray calls body with an array in the place of the vector args[0].
func withArray[T any](c *builtin.Call, args []datum.Datum, body func(*builtin.Call, []datum.Datum) (T, error)) (T, error) {
	declared := c.Args
	defer func() { c.Args = declared }()
	c.Args, args = append(builtin.Args(realArray), declared[1:]...), slices.Clone(args)
	if !args[0].IsNull() {
		var list datum.ListBuilder
		for _, f := range args[0].AsEmbedding() {
			list.Add(datum.Float(float64(f)))
		}
		args[0] = list.List()
	}
	return body(c, args)
}
