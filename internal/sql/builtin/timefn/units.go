package timefn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

func init() {
	// from_units reads an integer as a value of the second argument's type, in the unit in which JSON results show that
	// type: microseconds or days. The binder calls it where a date or time is compared with an integer.
	builtin.Register(builtin.Function{
		Name: "from_units", Internal: true, Args: builtin.Args(types.Int8, types.AnyElement), Result: types.AnyElement,
		Eval: func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
			return datum.Convert(args[0], c.Result.ResultColumn("").Type)
		},
	})
}
