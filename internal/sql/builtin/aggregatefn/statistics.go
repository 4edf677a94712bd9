package aggregatefn

import (
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares variance, correlation and linear regression. They return a double precision for all arguments.

func init() {
	for _, f := range []struct {
		variance, deviation []string
		// lost is the number of degrees of freedom that the mean takes.
		lost float64
	}{
		{[]string{"var_pop"}, []string{"stddev_pop"}, 0},
		{[]string{"var_samp", "variance"}, []string{"stddev_samp", "stddev"}, 1},
	} {
		builtin.Register(
			statistic(1, func(m *moments) (float64, bool) { return m.syy / (m.n - f.lost), m.n > f.lost }, f.variance...),
			statistic(1, func(m *moments) (float64, bool) { return math.Sqrt(m.syy / (m.n - f.lost)), m.n > f.lost }, f.deviation...),
		)
	}
	builtin.Register(
		statistic(2, func(m *moments) (float64, bool) { return m.sxy / m.n, true }, "covar_pop"),
		statistic(2, func(m *moments) (float64, bool) { return m.sxy / (m.n - 1), m.n > 1 }, "covar_samp"),
		statistic(2, func(m *moments) (float64, bool) { return m.sxy / math.Sqrt(m.sxx*m.syy), m.sxx != 0 && m.syy != 0 }, "corr"),
		statistic(2, func(m *moments) (float64, bool) { return m.sx / m.n, true }, "regr_avgx"),
		statistic(2, func(m *moments) (float64, bool) { return m.sy / m.n, true }, "regr_avgy"),
		statistic(2, func(m *moments) (float64, bool) { return m.sxx, true }, "regr_sxx"),
		statistic(2, func(m *moments) (float64, bool) { return m.sxy, true }, "regr_sxy"),
		statistic(2, func(m *moments) (float64, bool) { return m.syy, true }, "regr_syy"),
		statistic(2, func(m *moments) (float64, bool) { return m.sxy / m.sxx, m.sxx != 0 }, "regr_slope"),
		statistic(2, func(m *moments) (float64, bool) { return (m.sy - m.sx*m.sxy/m.sxx) / m.n, m.sxx != 0 }, "regr_intercept"),
		statistic(2, determination, "regr_r2"),
		builtin.Function{
			Name: "regr_count", Args: builtin.Args(types.Float8, types.Float8), Result: types.Int8, Aggregate: newCounter,
			Engine: "regr_count($1, $2)",
		},
	)
}

func determination(m *moments) (float64, bool) {
	if m.syy == 0 { // a horizontal line fits perfectly
		return 1, m.sxx != 0
	}
	return m.sxy * m.sxy / (m.sxx * m.syy), m.sxx != 0
}

// statistic declares an aggregate of y, or of y and x. finish is called if there are rows; defined is false for NULL.
func statistic(arguments int, finish func(*moments) (v float64, defined bool), names ...string) builtin.Function {
	return builtin.Function{
		Name: names[0], Aliases: names[1:], Args: slices.Repeat(builtin.Args(types.Float8), arguments), Result: types.Float8,
		Aggregate: func(*builtin.Call) builtin.Accumulator { return &moments{finish: finish} },
	}
}

// moments holds sums, and sums of products of the distances from the means. It updates them by the method of Youngs and
// Cramer, which PostgreSQL uses too, so that a large mean does not cancel the digits of a small variance.
type moments struct {
	n, sx, sy, sxx, sxy, syy float64
	finish                   func(*moments) (float64, bool)
}

func (m *moments) Add(args []datum.Datum) error {
	y, x := args[0].AsFloat(), args[len(args)-1].AsFloat()
	m.n, m.sx, m.sy = m.n+1, m.sx+x, m.sy+y
	dx, dy := float64(x*m.n)-m.sx, float64(y*m.n)-m.sy // NaN if a value is not finite
	scale := 1 / (m.n * max(m.n-1, 1))
	if len(args) == 1 {
		m.syy += dy * dy / (m.n * max(m.n-1, 1))
	} else {
		m.sxx += float64(dx * dx * scale)
		m.sxy += float64(dx * dy * scale)
		m.syy += float64(dy * dy * scale)
	}
	if math.IsInf(m.sxx, 0) || math.IsInf(m.syy, 0) {
		return dberr.New(dberr.ValueOutOfRange, "DOUBLE out of range")
	}
	return nil
}

func (m *moments) Result() (datum.Datum, error) {
	if v, defined := m.finish(m); defined && m.n > 0 {
		return datum.Float(v), nil
	}
	return datum.Null, nil
}
