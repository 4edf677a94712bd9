package aggregatefn

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/budget"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

func start(t *testing.T, env *builtin.Env, name string, args ...types.Type) (builtin.Accumulator, *builtin.Call) {
	t.Helper()
	name, ordered := strings.CutSuffix(name, " within group")
	accepts := func(declared, given types.Type) bool {
		return declared.Category() == types.CategoryPseudo || declared.Is(given)
	}
	for _, f := range builtin.Named(name) {
		if f.OrderedSet != ordered || !slices.EqualFunc(f.Args, args, accepts) {
			continue
		}
		c := &builtin.Call{Env: env, Args: args, Result: f.Result}
		if f.Result.Is(types.AnyArray) {
			c.Result = types.ArrayOf(args[0])
		}
		if f.ResultOf != nil {
			arguments := make([]builtin.Argument, len(args))
			for i, arg := range args {
				arguments[i].Type = arg
			}
			var err error
			if c.Result, err = f.ResultOf(arguments); err != nil {
				t.Fatal(err)
			}
		}
		return f.Aggregate(c), c
	}
	t.Fatalf("no aggregate %s%v", name, args)
	return nil, nil
}

// aggregate reads rows that are separated by ";" and values that are separated by "|". It asks for the result after
// every row, as a window does, and returns the last one with its column type, or the SQLSTATE.
func aggregate(t *testing.T, name string, args []types.Type, rows string) string {
	t.Helper()
	a, c := start(t, &builtin.Env{Context: t.Context()}, name, args...)
	d, err := a.Result()
	for row := range strings.FieldsFuncSeq(rows, func(r rune) bool { return r == ';' }) {
		values := make([]datum.Datum, len(args))
		for i, text := range strings.Split(row, "|") {
			if values[i], err = args[i].Parse(text); err != nil {
				t.Fatal(err)
			}
		}
		if err = a.Add(values); err == nil {
			d, err = a.Result()
		}
		if err != nil {
			break
		}
	}
	switch {
	case err != nil:
		return dberr.StateOf(err)
	case d.IsNull():
		return "NULL"
	}
	return string(c.Result.Format(nil, d)) + " " + c.Result.ResultColumn("").Type.String()
}

func TestAggregates(t *testing.T) {
	of, money, double := builtin.Args, types.NumericOf(10, 2), types.Float8
	for _, c := range []struct {
		name       string
		args       []types.Type
		rows, want string
	}{
		{"count", of(types.Text), "", "0 BIGINT"},
		{"count", of(types.Text), "a;a", "2 BIGINT"},
		{"sum", of(types.Int4), "", "NULL"},
		{"sum", of(types.Int4), "2147483647;1;-5", "2147483643 BIGINT"},
		{"sum", of(types.Int8), "9223372036854775807;9223372036854775807", "18446744073709551614 DECIMAL(38,0)"},
		{"sum", of(types.Int8), "-9223372036854775808;-1", "-9223372036854775809 DECIMAL(38,0)"},
		{"sum", of(types.Bool), "t;f;t", "2 BIGINT"},
		{"sum", of(money), "12.35;-0.50", "11.85 DECIMAL(38,2)"},
		{"sum", of(types.Float4), "0.5;1", "1.5 DOUBLE"},
		{"avg", of(types.Int4), "1;2", "1.5 DOUBLE"},
		{"avg", of(types.Int8), "9223372036854775807;9223372036854775807", "9.223372036854776e+18 DOUBLE"},
		{"avg", of(money), "12.35;-0.50", "5.925 DECIMAL(38,18)"},
		{"avg", of(types.Date), "2024-01-01;2024-01-04", "2024-01-02 12:00:00 TIMESTAMP"},
		{"min", of(types.Text), "b;a;c", "a TEXT"},
		{"max", of(double), "1;NaN;2", "NaN DOUBLE"},
		{"max", of(types.Int4, types.Int8), "1|0", "22023"},
		{"arg_min", of(types.Text, types.Int4), "a|2;b|1;c|1", "b TEXT"},
		{"any_value", of(types.Text), "a;b", "a TEXT"},
		{"every", of(types.Bool), "t;f;t", "false BOOLEAN"},
		{"bool_or", of(types.Bool), "f;t;f", "true BOOLEAN"},
		{"bit_xor", of(types.Int2), "3;-2", "-3 SMALLINT"},
		{"stddev", of(double), "1", "NULL"},
		{"var_pop", of(double), "1", "0 DOUBLE"},
		{"var_pop", of(double), "Infinity", "NaN DOUBLE"},
		{"variance", of(double), "100000003;100000004;100000006;100000007", "3.3333333333333335 DOUBLE"},
		{"corr", of(double, double), "1|3;2|2;3|1", "-1 DOUBLE"},
		{"corr", of(double, double), "1|3;1|2", "NULL"},
		{"regr_intercept", of(double, double), "3|1;5|2;7|3", "1 DOUBLE"},
		{"regr_r2", of(double, double), "3|1;3|2", "1 DOUBLE"},
		{"median", of(types.Int4), "4;1;3;2", "2.5 DOUBLE"},
		{"median", of(types.Text), "b;a", "a TEXT"},
		{"median", of(money), "12.35;-0.50", "5.92 DECIMAL(10,2)"},
		{"mode", of(types.Text), "b;a;a;b;c", "b TEXT"},
		{"mode within group", of(types.Int4), "1;2;2;3;3", "2 INT"},
		{"percentile_cont within group", of(double, types.Int4), "0.3|7;0.3|100", "34.9 DOUBLE"},
		{"percentile_cont within group", of(double, types.Date), "0.3|2024-01-01;0.3|2024-01-04", "2024-01-01 21:36:00 TIMESTAMP"},
		{"percentile_cont within group", of(double, types.Int4), "2|7", "22003"},
		{"max", of(types.Int4, types.Int8), "1|2;5|2;3|2;0|2", "{5,3} JSON"},
		{"percentile_disc within group", of(types.ArrayOf(double), types.Text), "{0,NULL,0.9}|a;{0,NULL,0.9}|b", "{a,NULL,b} JSON"},
		{"percentile_cont within group", of(double, types.Interval), "0.3|1 day;0.3|2 days", "1 day 07:12:00 TEXT"},
		{"approx_distinct", of(money), "1.0;1.00;2", "2 BIGINT"},
	} {
		if got := aggregate(t, c.name, c.args, c.rows); got != c.want {
			t.Errorf("%s of %q = %s, want %s", c.name, c.rows, got, c.want)
		}
	}
}

func TestApproximateCountsAreClose(t *testing.T) {
	a, _ := start(t, &builtin.Env{Context: t.Context()}, "approx_count_distinct", types.Int8)
	var added int64
	for _, n := range []int64{hashesMax, 1_000, 20_000, 200_000} {
		for ; added < n; added++ {
			if err := a.Add([]datum.Datum{datum.Int(added)}); err != nil {
				t.Fatal(err)
			}
		}
		if d, err := a.Result(); err != nil || math.Abs(d.ToFloat()/float64(n)-1) > 0.05 {
			t.Errorf("%d values are counted as %d, %v", n, d.AsInt(), err)
		}
	}
}

func TestKeptValuesAreCharged(t *testing.T) {
	for _, name := range []string{"median", "mode"} {
		env := &builtin.Env{Context: t.Context(), Budget: budget.NewPool(budget.Limits{Statement: 1 << 20}).Begin("a")}
		a, _ := start(t, env, name, types.Int8)
		var err error
		for i := int64(0); err == nil && i < 100_000; i++ {
			err = a.Add([]datum.Datum{datum.Int(i)})
		}
		if !dberr.Is(err, dberr.LimitExceeded) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
