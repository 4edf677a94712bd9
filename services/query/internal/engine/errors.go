package engine

import (
	"context"
	"errors"
	"regexp"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// Error is what DuckDB answered, beside the dberr error that wraps it.
type Error struct {
	// Kind is DuckDB's name of the kind of error, e.g. "Binder".
	Kind string
	// Message is its text without the kind and the excerpt of the statement.
	Message string
}

func (e *Error) Error() string { return e.Message }

// codes by DuckDB's kinds of errors. Kinds that are not listed are faults.
var codes = map[string]dberr.Code{
	"Parser": dberr.InvalidSQL, "Syntax": dberr.InvalidSQL, "Binder": dberr.InvalidSQL,
	"Catalog": dberr.InvalidSQL, "Invalid Input": dberr.InvalidSQL, "Parameter Not Allowed": dberr.InvalidSQL,
	"Parameter Not Resolved": dberr.InvalidSQL, "Mismatch Type": dberr.InvalidSQL, "Expression": dberr.InvalidSQL,
	"Out of Range": dberr.ValueOutOfRange, "Conversion": dberr.ValueOutOfRange,
	"Divide by Zero": dberr.ValueOutOfRange, "Decimal": dberr.ValueOutOfRange,
	"Out of Memory": dberr.LimitExceeded, "Object Size": dberr.LimitExceeded,
	"INTERRUPT": dberr.Canceled, "Not implemented": dberr.Unsupported, "Permission": dberr.PermissionDenied,
	"Missing Extension": dberr.Unsupported, "Extension Autoloading": dberr.Unsupported,
}

// fatalKinds are faults after which DuckDB refuses every statement.
var fatalKinds = map[string]bool{"FATAL": true, "INTERNAL": true}

var kindPattern = regexp.MustCompile(`^([A-Za-z ]+?) Error: `)

// classify makes an error of DuckDB's message.
func classify(msg string) error {
	e := &Error{Message: msg}
	if m := kindPattern.FindStringSubmatch(msg); m != nil {
		e.Kind = m[1]
		e.Message = msg[len(m[0]):]
	}
	// What follows in later lines is an excerpt of the generated statement and guesses at other names.
	e.Message, _, _ = strings.Cut(e.Message, "\n")
	if err := raised(e); err != nil {
		return err
	}
	e.Message = numberError(e.Message)
	code, known := codes[e.Kind]
	switch {
	case !known:
		return dberr.New(dberr.Internal, "the SQL engine failed: %w", e)
	case code == dberr.LimitExceeded:
		return dberr.New(code, "the statement needs more memory than the engine may use (query.engine_memory_bytes): %w", e)
	}
	return dberr.New(code, "%w", e)
}

// raised returns the row executor's error for a fault in the data that DuckDB, or a template by calling error(), reports
// as invalid input; nil for other errors.
func raised(e *Error) error {
	switch {
	case e.Kind != "Invalid Input":
	case e.Message == "division by zero":
		return datum.DivisionByZero()
	case e.Message == "DOUBLE out of range", e.Message == "FLOAT out of range":
		return dberr.New(dberr.ValueOutOfRange, "%s", e.Message)
	case strings.HasPrefix(e.Message, "More than one row returned by a subquery"):
		return dberr.New(dberr.InvalidSQL, "more than one row returned by a subquery used as an expression").With(dberr.FieldState, "21000")
	}
	return nil
}

// isFatal reports whether DuckDB must be replaced.
func isFatal(err error) bool {
	var e *Error
	return errors.As(err, &e) && (fatalKinds[e.Kind] || strings.Contains(e.Message, "database has been invalidated"))
}

// ended is the error of a statement whose context has ended.
func ended(ctx context.Context, doing string, args ...any) error {
	code := dberr.Canceled
	if errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		code = dberr.Timeout
	}
	return dberr.New(code, doing+": %w", append(args, ctx.Err())...)
}

// columnKinds are the column types behind the engine's names in its errors.
var columnKinds = map[string]catalog.TypeKind{"INT8": catalog.SmallInt, "INT16": catalog.SmallInt, "INT32": catalog.Int, "INT64": catalog.BigInt,
	"INT128": catalog.Decimal, "HUGEINT": catalog.Decimal, "FLOAT": catalog.Float, "DOUBLE": catalog.Double, "DECIMAL": catalog.Decimal}

// What the engine says about numbers that do not fit.
var (
	calculationOverflow = regexp.MustCompile(`^Overflow in \w+ of ([A-Z]+\d*)(?:\(\d+\))? `)
	signOverflow        = regexp.MustCompile(`^Overflow (?:in negation of numeric value|on abs\()`)
	castOverflow        = regexp.MustCompile(`^(?:Type \w+(?:\([\d,]+\))? with value (\S+) can't be cast .*destination type|Failed to cast decimal value (\S+) to type) (\w+)`)
	decimalOverflow     = regexp.MustCompile(`^(?:Could not cast value|Casting value) "?([^" ]+)"? to (?:type )?(DECIMAL\(\d+,\d+\))`)
)

// numberError gives errors about numbers the words that the rest of the database has for them.
func numberError(message string) string {
	name := func(engines string) string { return columnKinds[engines].Name() }
	if m := calculationOverflow.FindStringSubmatch(message); m != nil && columnKinds[m[1]] != 0 {
		return name(m[1]) + " out of range"
	}
	if signOverflow.MatchString(message) {
		return "number out of range"
	}
	if m := castOverflow.FindStringSubmatch(message); m != nil && columnKinds[m[3]] != 0 {
		return m[1] + m[2] + " is out of range for " + name(m[3])
	}
	if m := decimalOverflow.FindStringSubmatch(message); m != nil {
		return strings.TrimSuffix(m[1], ",") + " is out of range for " + m[2]
	}
	return message
}
