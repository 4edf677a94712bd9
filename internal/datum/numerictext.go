package datum

import (
	"math/big"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// A NUMERIC column of the PostgreSQL dialect keeps the scale of each value, which no decimal of Arrow or Parquet can. Its
// values are therefore stored as text, and the binder reads them as decimals.

func init() {
	Derive(catalog.NumericText, Conversions{
		Parse:   parseNumericText,
		Convert: toNumericText,
		Format:  func(dst []byte, d Datum) []byte { return append(dst, d.s...) },
	})
}

func parseNumericText(t catalog.Type, text string) (Datum, error) {
	v, scale, ok := splitDecimal(text)
	if !ok {
		return Null, badText(t, text)
	}
	d, ok := FitDecimal(v, scale)
	// Zeros at the end may be lost, but no other digit.
	if !ok || new(big.Int).Mul(d.DecimalBig(), pow10(uint(scale-int(d.scale)))).Cmp(v) != 0 {
		return Null, dberr.New(dberr.ValueOutOfRange, "%s has more than the %d digits that a NUMERIC keeps", quoteShort(text), decimalDigits)
	}
	return Text(string(appendDecimal(nil, d))), nil
}

func toNumericText(d Datum, t catalog.Type) (_ Datum, err error) {
	if !d.numeric() {
		return Null, noConversion(d, t)
	}
	if d.kind == KindFloat {
		if d, err = FromFloat(d.AsFloat(), false); err != nil {
			return Null, err
		}
	}
	return Text(string(appendDecimal(nil, d.ToDecimal()))), nil
}
