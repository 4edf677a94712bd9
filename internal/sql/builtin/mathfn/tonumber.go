package mathfn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/internal/tochar"
)

func init() {
	builtin.Register(builtin.Function{
		Name: "to_number", Args: builtin.Args(types.Text, types.Text), Result: types.DefaultNumeric, Eval: toNumber,
	})
}

// toNumber reads a number as a template of to_char describes it.
func toNumber(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if err := c.Work(args[0].Size() + args[1].Size()); err != nil {
		return datum.Null, err
	}
	digits, err := tochar.ReadNumber(args[0].AsText(), args[1].AsText())
	if err != nil {
		return datum.Null, err
	}
	d, err := datum.ParseDecimal(digits)
	if err != nil {
		return datum.Null, err
	}
	return c.Result.Fit(d)
}
