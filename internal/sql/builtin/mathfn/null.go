package mathfn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares the functions that test for NULL.

func init() {
	builtin.Register(countArguments("num_nulls", true), countArguments("num_nonnulls", false))
}

func countArguments(name string, null bool) builtin.Function {
	return builtin.Function{
		Name: name, Args: builtin.Args(types.Any, types.Any), Variadic: true, Result: types.WideInt4, CalledOnNull: true,
		Eval: func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
			var n int64
			for _, d := range args {
				if d.IsNull() == null {
					n++
				}
			}
			return datum.Int(n), nil
		},
	}
}
