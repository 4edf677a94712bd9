package eval

import (
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// ConversionError gives the error of an unreadable text the code ValueOutOfRange, as released versions do where a query
// converts the text. Its message, SQLSTATE and position stay. In comparisons the code is InvalidArgument.
func ConversionError(err error) error {
	if err == nil || !dberr.Is(err, dberr.InvalidArgument) {
		return err
	}
	out := dberr.New(dberr.ValueOutOfRange, "%s", err.Error()).With(dberr.FieldState, dberr.StateOf(err))
	for _, field := range []string{dberr.FieldLine, dberr.FieldColumn} {
		if value := dberr.FieldOf(err, field); value != "" {
			out = out.With(field, value)
		}
	}
	return out
}

// CastError is ConversionError for an explicit cast. Casts to numbers, intervals and arrays keep InvalidArgument.
func CastError(err error, to types.Type) error {
	if to.Category() == types.CategoryDateTime || to.Is(types.Bool) || to.Is(types.UUID) || to.IsDocument() {
		return ConversionError(err)
	}
	return err
}
