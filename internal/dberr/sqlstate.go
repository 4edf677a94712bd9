package dberr

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// FieldState is the SQLSTATE of an error that needs a better one than its code has.
const FieldState = "sqlstate"

// states are PostgreSQL's codes (its appendix A) for ours.
var states = map[Code]string{
	Internal: "XX000", Corrupt: "XX001",
	InvalidSQL: "42601", InvalidArgument: "22023", Unsupported: "0A000", InvalidOperation: "42809",
	TableNotFound: "42P01", NamespaceNotFound: "3F000", UserNotFound: "42704", ColumnNotFound: "42703",
	NotFound: "42704", AlreadyExists: "42710",
	PrimaryKeyViolation: "23505", UniqueViolation: "23505", NotNullViolation: "23502", CheckViolation: "23514", ValueOutOfRange: "22003",
	Unauthenticated: "28P01", TokenExpired: "28000", AccountLocked: "28000", PermissionDenied: "42501",
	LimitExceeded: "54000", RateLimited: "53400", Timeout: "57014", Canceled: "57014",
	// What may succeed when the transaction is tried again.
	Conflict: "40001", SchemaChanged: "40001", ResultLost: "40003",
	NotLeader: "57P03", Unavailable: "57P03", Lagged: "55000", PositionGone: "55000",
}

// statesOfTexts are for errors whose code has several states. The first one counts whose words an error's text has, one behind the other.
var statesOfTexts = []struct{ words, state string }{{"division by zero", "22012"}, {"in a read-only transaction", "25006"}, {"can only be used in transaction blocks", "25P01"},
	{"savepoint \"", "3B001"}, {"current transaction is aborted", "25P02"},

	// Values.
	{"invalid TIMESTAMP: ", "22007"}, {"invalid DATETIME: ", "22007"}, {"invalid DATE: ", "22007"}, {"invalid TIME: ", "22007"}, {"invalid INTERVAL: ", "22007"},
	{"invalid input syntax for type timestamp", "22007"}, {"invalid input syntax for type date", "22007"}, {"invalid input syntax for type time", "22007"},
	{"invalid input syntax for type interval", "22007"}, {"date/time field value out of range", "22008"},
	{"invalid input syntax for type ", "22P02"}, {"text is not valid JSON", "22P02"}, {"malformed array literal", "22P02"},
	{"invalid input value for enum", "22P02"},
	{"invalid SMALLINT: ", "22P02"}, {"invalid INT: ", "22P02"}, {"invalid BIGINT: ", "22P02"}, {"invalid FLOAT: ", "22P02"}, {"invalid DOUBLE: ", "22P02"}, {"invalid DECIMAL…: ", "22P02"},
	{"invalid NUMERIC: ", "22P02"}, {"invalid BOOLEAN: ", "22P02"}, {"invalid UUID: ", "22P02"}, {"invalid JSON: ", "22P02"}, {"invalid BYTES: ", "22P02"}, {"value too long for ", "22001"},
	{"cannot take logarithm", "2201E"}, {"cannot take square root", "2201F"}, {"zero raised to a negative power", "2201F"}, {"negative substring length", "22011"},
	{"interval out of range", "22008"}, {"single boolean result is expected", "22038"},
	{"out of valid range, 0..", "2202E"}, {"number of elements to trim", "2202E"}, {"lower bound cannot equal upper bound", "2201G"}, {"count must be greater than zero", "2201G"}, {"must not contain NULLs", "22004"},
	{"array must have even number of elements", "2202E"}, {"wrong number of array subscripts", "2202E"}, {"mismatched array dimensions", "2202E"},
	{"null value not allowed for object key", "22004"}, {"null character not permitted", "54000"}, {"invalid escape string", "22025"},
	{"jsonpath member accessor", "2203A"}, {"jsonpath wildcard member accessor", "2203C"}, {"jsonpath … array accessor can only", "22039"}, {"jsonpath array accessor can only", "22039"},
	{"jsonpath array subscript", "22033"}, {"jsonpath item method .double", "22036"},
	{"more than one row returned by a subquery", "21000"}, {"cannot affect row a second time", "21000"}, {"LIMIT and OFFSET must not be negative", "2201W"},

	// Names and types.
	{"column \"… does not exist", "42703"}, {"relation \"… does not exist", "42P01"},
	{"must appear in the GROUP BY clause", "42803"}, {"aggregate functions are not allowed", "42803"}, {"aggregate function calls cannot be nested", "42803"},
	{"window functions are not allowed", "42P20"}, {"window function … requires an OVER clause", "42809"}, {"column reference … is ambiguous", "42702"},
	{"missing FROM-clause entry", "42P01"}, {"invalid reference to FROM-clause entry", "42P01"}, {"table name … specified more than once", "42712"},
	{"is not in select list", "42P10"}, {"must appear in select list", "42P10"}, {"must match initial ORDER BY", "42P10"}, {"function … is not unique", "42725"}, {"function … does not exist", "42883"},
	{"function … takes … arguments, not ", "42883"}, {"operator does not exist", "42883"}, {"cannot compare ", "42883"}, {"cannot cast type ", "42846"}, {"types … cannot be matched", "42804"},
	{"unknown column type", "42704"}, {"Table … already exists", "42P07"}, {"View … already exists", "42P07"},

	// Views.
	{"because other objects depend on it", "2BP01"}, {"of view column", "42P16"}, {"cannot drop columns from view", "42P16"}, {"column … specified more than once", "42701"},
	{"infinite recursion detected in rules", "42P17"}, {"there is no parameter $", "42P02"},
	{"cannot insert into view", "55000"}, {"cannot update view", "55000"}, {"cannot delete from view", "55000"}}

// hasWords reports whether a text has the parts of a pattern, in their order.
func hasWords(text, pattern string) bool {
	for part := range strings.SplitSeq(pattern, "…") {
		_, after, found := strings.Cut(text, part)
		if !found {
			return false
		}
		text = after
	}
	return true
}

// StateOf is the SQLSTATE of an error, by which programs written for PostgreSQL tell errors apart.
func StateOf(err error) string {
	if state := FieldOf(err, FieldState); state != "" {
		return state
	}
	text := err.Error()
	for _, s := range statesOfTexts {
		if hasWords(text, s.words) {
			return s.state
		}
	}
	return states[CodeOf(err)]
}

// Retryable reports whether the same request may succeed when it is sent again: something was in its way that passes.
func Retryable(err error) bool {
	switch CodeOf(err) {
	case Conflict, SchemaChanged, RateLimited, NotLeader, Unavailable:
		return true
	}
	return false
}

// RetryAfter is in how many seconds a refused request may be sent again, as the header Retry-After has it: at least one.
func RetryAfter(err error) int {
	const msPerSecond = 1000
	return max((number(FieldOf(err, FieldRetryAfterMS))+msPerSecond-1)/msPerSecond, 1)
}

// PlaceIn is where in a text an error is: line, column and position, in characters from 1. All are zero when the error names no place.
func PlaceIn(err error, text string) (line, column, position int) {
	line, column = number(FieldOf(err, FieldLine)), number(FieldOf(err, FieldColumn))
	if line == 0 || column == 0 {
		return 0, 0, 0
	}
	position = column
	for range line - 1 {
		before, after, more := strings.Cut(text, "\n")
		if !more {
			return line, column, 0
		}
		position, text = position+utf8.RuneCountInString(before)+1, after
	}
	return line, column, position
}

// number reads a field; what is absent is zero.
func number(s string) int {
	if s == "" { // of every statement that succeeds
		return 0
	}
	n, err := strconv.Atoi(s)
	if err != nil {
		return 0
	}
	return n
}
