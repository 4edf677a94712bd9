package aggregatefn

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/numeric"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares the aggregates that have other result types in the PostgreSQL dialect.

func init() {
	for _, t := range builtin.Args(types.Int2, types.Int4, types.Int8) {
		builtin.RegisterPostgres(overIntegers("avg", t, types.Numeric, "", func(s *integerSum) (datum.Datum, error) {
			return numeric.Divide(s.decimal(), datum.Int(s.count))
		}))
	}
	for _, t := range builtin.Args(types.Int2, types.Int4, types.Int8, types.Numeric) {
		builtin.RegisterPostgres(
			exactStatistic(t, 0, false, "var_pop"), exactStatistic(t, 1, false, "var_samp", "variance"),
			exactStatistic(t, 0, true, "stddev_pop"), exactStatistic(t, 1, true, "stddev_samp", "stddev"),
		)
	}
	builtin.RegisterPostgres(builtin.Function{
		Name: "sum", Args: builtin.Args(types.Float4), Result: types.Float4,
		Aggregate: func(*builtin.Call) builtin.Accumulator { return &realSum{} },
	})
}

func exactStatistic(t types.Type, lost int64, root bool, names ...string) builtin.Function {
	return builtin.Function{
		Name: names[0], Aliases: names[1:], Args: builtin.Args(t), Result: types.Numeric,
		Aggregate: func(*builtin.Call) builtin.Accumulator { return &exactMoments{lost: lost, root: root} },
	}
}

type exactMoments struct {
	moments numeric.Moments
	lost    int64
	root    bool
}

func (m *exactMoments) Add(args []datum.Datum) error {
	m.moments.Add(args[0])
	return nil
}

func (m *exactMoments) Result() (datum.Datum, error) { return m.moments.Variance(m.lost, m.root) }

// realSum rounds to a real after each addition.
type realSum struct{ floatSum }

func (s *realSum) Add(args []datum.Datum) error {
	sum, err := datum.Convert(datum.Float(s.sum+args[0].AsFloat()), catalog.Type{Kind: catalog.Float})
	s.sum, s.count = sum.AsFloat(), s.count+1
	return err
}
