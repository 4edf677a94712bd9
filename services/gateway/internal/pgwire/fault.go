package pgwire

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/pgdoor"
)

// fieldState is the SQLSTATE of an error that needs a better one than its code has.
const fieldState = pgdoor.FieldState

// fieldRoutine names the function of PostgreSQL that would have raised an error.
const fieldRoutine = "routine"

var (
	errStopping = dberr.New(dberr.Unavailable, "terminating connection: the server is stopping").With(fieldState, "57P01")
	errAborted  = dberr.New(dberr.InvalidOperation, "current transaction is aborted, commands ignored until end of transaction block").With(fieldState, "25P02")
	// errResultType is PostgreSQL's error. Drivers recognize its routine, and prepare the statement again.
	errResultType = dberr.New(dberr.Unsupported, "cached plan must not change result type").With(fieldRoutine, "RevalidateCachedQuery")
)

func protocolError(format string, args ...any) error { return pgdoor.ProtocolError(format, args...) }

func errorResponse(severity string, err error) *pgproto3.ErrorResponse {
	return &pgproto3.ErrorResponse{Severity: severity, SeverityUnlocalized: severity, Code: dberr.StateOf(err), Message: strings.ToValidUTF8(messageOf(err), "�"),
		Position: int32(atoi(dberr.FieldOf(err, fieldPosition))), Detail: strings.ToValidUTF8(dberr.FieldOf(err, dberr.FieldDetail), "�"),
		SchemaName: dberr.FieldOf(err, dberr.FieldNamespace), TableName: dberr.FieldOf(err, dberr.FieldTable),
		ColumnName: dberr.FieldOf(err, dberr.FieldTableColumn), ConstraintName: dberr.FieldOf(err, dberr.FieldConstraint), Routine: dberr.FieldOf(err, fieldRoutine)}
}

// messageOf is an error's text. That of a violated constraint is PostgreSQL's, as programs look for it.
func messageOf(err error) string {
	constraint, column := dberr.FieldOf(err, dberr.FieldConstraint), dberr.FieldOf(err, dberr.FieldTableColumn)
	switch code := dberr.CodeOf(err); {
	case constraint != "" && (code == dberr.PrimaryKeyViolation || code == dberr.UniqueViolation):
		return fmt.Sprintf("duplicate key value violates unique constraint %q", constraint)
	case column != "" && code == dberr.NotNullViolation:
		return fmt.Sprintf("null value in column %q of relation %q violates not-null constraint", column, dberr.FieldOf(err, dberr.FieldTable))
	}
	return withoutPlace(err)
}

// withoutPlace is an error's text without the line and column that it begins with: clients show the position themselves.
func withoutPlace(err error) string {
	place := "line " + dberr.FieldOf(err, dberr.FieldLine) + ", column " + dberr.FieldOf(err, dberr.FieldColumn) + ": "
	return strings.TrimPrefix(err.Error(), place)
}

// fieldPosition is where in the text an error is, in characters from 1, as the protocol has it.
const fieldPosition = "position in text"

// located adds the position to an error that names a line and a column of text. The client's message has so many characters before the text.
func located(err error, text string, before int) error {
	if err == nil || dberr.FieldOf(err, fieldPosition) != "" {
		return err
	}
	_, _, position := dberr.PlaceIn(err, text)
	if position == 0 {
		return err
	}
	return withPosition(err, before+position)
}

// withoutPosition marks an error whose line and column refer to another text than the one that the client sent.
func withoutPosition(err error) error {
	if err == nil || dberr.FieldOf(err, dberr.FieldLine) == "" {
		return err
	}
	return withPosition(err, 0)
}

func withPosition(err error, position int) error {
	out := dberr.New(dberr.CodeOf(err), "%w", err)
	for key, value := range dberr.FieldsOf(err) {
		out = out.With(key, value)
	}
	return out.With(fieldPosition, strconv.Itoa(position))
}

// atoi reads a field; what is absent is zero.
func atoi(s string) int {
	n, err := strconv.Atoi(s)
	if err != nil {
		return 0
	}
	return n
}
