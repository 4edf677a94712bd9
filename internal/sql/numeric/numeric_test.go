package numeric

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// The results are those of PostgreSQL 15, apart from the limit of 38 digits. tests/likepostgres compares many more.
func TestResultsAndTheirScales(t *testing.T) {
	unary := func(f func(datum.Datum) (datum.Datum, error)) func(x, _ datum.Datum) (datum.Datum, error) {
		return func(x, _ datum.Datum) (datum.Datum, error) { return f(x) }
	}
	const greatest = "99999999999999999999999999999999999999"
	for _, c := range []struct {
		f          func(x, y datum.Datum) (datum.Datum, error)
		x, y, want string
	}{
		{Divide, "1", "3.0", "0.33333333333333333333"},
		{Divide, "-100", "3", "-33.3333333333333333"},
		{Divide, "1", "0.0", "error"},
		{Multiply, "0.33333333333333333333", "0.33333333333333333333", "0.11111111111111111110888888888888888889"},
		{Multiply, greatest, "2", "error"},
		{Add, "1000000000000000000000", "0.33333333333333333333", "1000000000000000000000.3333333333333333"},
		{unary(SquareRoot), "2.0", "0", "1.414213562373095"},
		{unary(SquareRoot), "-1", "0", "error"},
		{unary(Exp), "1.0", "0", "2.7182818284590452"},
		{unary(Exp), greatest, "0", "error"},
		{unary(Ln), "1.001", "0", "0.0009995003330835332"},
		{Log, "1", "2", "error"},
		{Power, "-2", "3", "-8.0000000000000000"},
		{Power, "-2", "0.5", "error"},
		{Power, "2", greatest, "error"},
		{Power, "-1", greatest, "-1.0000000000000000"},
	} {
		x, _ := datum.ParseDecimal(c.x)
		y, _ := datum.ParseDecimal(c.y)
		got := "error"
		if d, err := c.f(x, y); err == nil {
			got = datum.FormatText(d, catalog.Type{Kind: catalog.Decimal})
		}
		if got != c.want {
			t.Errorf("%s and %s give %s, want %s", c.x, c.y, got, c.want)
		}
	}
}
