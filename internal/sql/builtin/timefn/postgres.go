package timefn

import (
	"math"
	"math/big"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/numeric"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares extract for the PostgreSQL dialect, where it returns an exact numeric.

func init() {
	for _, t := range []types.Type{date, clock, timestamp, timestamptz, interval} {
		builtin.RegisterPostgres(builtin.Function{Name: "extract", Args: builtin.Args(text, t), Result: types.Numeric,
			ResultOf: exactExtractType, Eval: extractExactly, EngineOf: engineExtract})
	}
}

// exactExtractType has a fixed scale for a whole field, so that DuckDB can group by it.
func exactExtractType(args []builtin.Argument) (types.Type, error) {
	if t, err := extractType(args); err != nil || !t.IsInteger() {
		return types.Numeric, err
	}
	return types.Int8.AsNumeric(), nil
}

// microsecondDigits is the scale of seconds.
const microsecondDigits = 6

func extractExactly(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	d, err := extract(c, args)
	if err != nil || d.Kind() != datum.KindFloat {
		return d.ToDecimal(), err
	}
	f, _ := FieldNamed(args[0].AsText()) // extract has found it
	switch v := args[1]; {
	case datum.Infinity(v) != 0:
		return datum.Null, dberr.New(dberr.ValueOutOfRange, "a numeric cannot be infinite: use date_part, which returns a double precision")
	case f.us != 0:
		return datum.Sized(big.NewInt(clockPart(v)%f.period), uint8(math.Round(math.Log10(float64(f.us)))))
	case v.Kind() == datum.KindDate:
		return datum.Int(int64(d.AsFloat())).ToDecimal(), nil
	case f != fieldEpoch: // the Julian day
		days, ofDay := datum.SplitTimestamp(v.AsInt())
		fraction, err := numeric.Divide(datum.Int(ofDay), datum.Int(usPerDay))
		if err != nil {
			return datum.Null, err
		}
		return datum.Sum(fraction, datum.Int(days+julian1970))
	case v.Kind() == datum.KindInterval: // whose months and days are whole seconds
		months, days, us := v.AsInterval()
		whole, _ := epoch(datum.Interval(months, days, 0))
		fraction, _ := datum.Sized(big.NewInt(us), microsecondDigits) // every int64 fits
		return datum.Sum(fraction, datum.Int(int64(whole)))
	default:
		return datum.Sized(big.NewInt(v.AsInt()), microsecondDigits)
	}
}
