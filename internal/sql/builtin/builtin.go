// Package builtin declares the functions, operators, casts and aggregates of SQL. One Function serves type checking,
// evaluation and the choice of an engine. This package has the registry; the declarations are in its subpackages, by
// subject, and package all links them.
package builtin

import (
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Volatility says when a function may be evaluated fewer times than it is written.
type Volatility uint8

// The volatilities, as in PostgreSQL.
const (
	// Immutable: the result depends on the arguments alone.
	Immutable Volatility = iota
	// Stable: the result does not change within a statement.
	Stable
	// Volatile: every call may give another result.
	Volatile
)

// Function declares one signature of a function, or of an operator if its name is one, such as "+" or "~~". A prefix
// operator has one argument. Comparisons, AND, OR, NOT, CASE, COALESCE, NULLIF, GREATEST and LEAST are no functions:
// they work for all types.
//
// Exactly one of Eval, Rows and Aggregate is set. An argument's memory is valid until the function returns, and for
// Rows until the iterator ends. A result may share the memory of an argument, but not that of a reused buffer.
type Function struct {
	Name    string
	Aliases []string
	Args    []types.Type
	// ArgNames allow named notation, and Defaults are the values of the last arguments when a call omits them.
	ArgNames []string
	Defaults []datum.Datum
	// Variadic repeats the last of Args zero or more times.
	Variadic bool
	// Fallback lets a call that matches no signature convert an argument as an explicit cast would. Released versions
	// accept such calls, as lpad(7, 3, '0'), although PostgreSQL does not.
	Fallback func(from, to types.Type) bool
	// Result is the result type. A record with fields gives a set-returning function its columns in FROM.
	Result types.Type
	// ResultOf replaces Result when the type depends on the arguments' modifiers or on constants, as the precision of
	// a numeric does.
	ResultOf func(args []Argument) (types.Type, error)
	// ColumnName names the column of a set-returning function in FROM, if not the function or its alias does.
	ColumnName string

	Volatility Volatility
	// CalledOnNull says that the function receives NULL arguments. Otherwise a NULL argument gives NULL or no rows,
	// and an aggregate skips the row.
	CalledOnNull bool
	// NeedsSession says that the function uses Env.Session, so it runs in the query role only.
	NeedsSession bool
	// Internal marks a helper that only the binder, the optimizer or a stored expression calls. SQL cannot name it, and
	// pg_proc and the manual do not list it.
	Internal bool

	// Eval computes a scalar function.
	Eval func(c *Call, args []datum.Datum) (datum.Datum, error)
	// Rows starts a set-returning function. A function with several columns returns records.
	Rows func(c *Call, args []datum.Datum) (Iterator, error)
	// Aggregate starts the aggregation of one group.
	Aggregate func(c *Call) Accumulator
	// OrderedSet marks an aggregate that is called with WITHIN GROUP. Args are the direct arguments followed by the
	// sorted one, and the rows arrive in order.
	OrderedSet bool
	// OrderSensitive says that the result of an aggregate depends on the order of its input.
	OrderSensitive bool

	// Engine is the call in DuckDB's SQL, with $1, $2 and so on for the arguments, such as "lower($1)". It is set only
	// if DuckDB gives the same value or also fails, for all inputs.
	Engine string
	// EngineOf replaces Engine when the call depends on modifiers or constants. It returns "" if there is no equal call.
	EngineOf func(args []Argument, result types.Type) string

	// Postgres is set by RegisterPostgres. ReleasedOnly hides the declaration in the PostgreSQL dialect.
	Postgres, ReleasedOnly bool

	signature string
}

// Argument is what the binder knows of an argument.
type Argument struct {
	Type types.Type
	// Value is set if Constant is true.
	Value    datum.Datum
	Constant bool
}

// Iterator returns the next row of a set-returning function; ok is false at the end.
type Iterator func() (d datum.Datum, ok bool, err error)

// Accumulator aggregates one group. It clones the values that it keeps, and charges them with Call.Hold.
type Accumulator interface {
	Add(args []datum.Datum) error
	// Result may be called several times, with calls of Add between them, as window frames do.
	Result() (datum.Datum, error)
}

// Invertible is an Accumulator that can take back a row exactly, so that a moving window frame need not start again.
type Invertible interface {
	Remove(args []datum.Datum) error
}

// EngineCall returns the call in DuckDB's SQL for these arguments; "" if there is none.
func (f *Function) EngineCall(args []Argument, result types.Type) string {
	if f.EngineOf != nil {
		return f.EngineOf(args, result)
	}
	return f.Engine
}

// Signature identifies the declaration in plans, as in "lower(text)".
func (f *Function) Signature() string { return f.signature }

var (
	byName         = map[string][]*Function{}
	postgresByName = map[string][]*Function{}
	bySignature    = map[string]*Function{}
)

// Register adds declarations. Call it from init only.
func Register(functions ...Function) {
	for i := range functions {
		f := &functions[i]
		index(f, f.Name)
		for _, name := range append([]string{f.Name}, f.Aliases...) {
			byName[name] = append(byName[name], f)
		}
	}
}

// RegisterPostgres adds declarations that only the PostgreSQL dialect has. There each takes the place of a declaration
// with the same arguments. Call it from init only.
func RegisterPostgres(functions ...Function) {
	for i := range functions {
		f := &functions[i]
		f.Postgres = true
		index(f, "postgres."+f.Name)
		for _, name := range append([]string{f.Name}, f.Aliases...) {
			postgresByName[name] = append(postgresByName[name], f)
		}
	}
}

// NamedInPostgres is Named for the PostgreSQL dialect.
func NamedInPostgres(name string) []*Function {
	own := postgresByName[name]
	return slices.Concat(own, slices.DeleteFunc(slices.Clone(byName[name]), func(f *Function) bool {
		return f.ReleasedOnly || slices.ContainsFunc(own, func(other *Function) bool { return slices.EqualFunc(f.Args, other.Args, types.Type.Is) })
	}))
}

func index(f *Function, name string) {
	args := make([]string, len(f.Args))
	for i, t := range f.Args {
		args[i] = t.String()
	}
	f.signature = name + "(" + strings.Join(args, ", ") + ")"
	if f.OrderedSet {
		f.signature += " within group"
	}
	if _, taken := bySignature[f.signature]; taken {
		panic("builtin: " + f.signature + " is declared twice")
	}
	bySignature[f.signature] = f
}

// Named returns the signatures of a function or operator.
func Named(name string) []*Function { return byName[name] }

// IsAggregate reports whether a name is that of an aggregate.
func IsAggregate(name string) bool {
	return slices.ContainsFunc(byName[name], func(f *Function) bool { return f.Aggregate != nil })
}

// Names returns all names and aliases in order.
func Names() []string { return slices.Sorted(maps.Keys(byName)) }

// MarshalText encodes a reference to the declaration.
func (f *Function) MarshalText() ([]byte, error) { return []byte(f.signature), nil }

// UnmarshalText copies the declaration that a plan refers to. A node of an older version may not have it.
func (f *Function) UnmarshalText(signature []byte) error {
	found, ok := bySignature[string(signature)]
	if !ok {
		return dberr.New(dberr.Unsupported, "this node does not have the function %s", signature)
	}
	*f = *found
	return nil
}

// Args lists the argument types of a declaration.
func Args(list ...types.Type) []types.Type { return list }
