package bind

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has all differences between the two dialects, apart from the functions of builtin.RegisterPostgres.
// docs/sql/dialect.md lists them for users.

// dialect is the released one, or that of the databases which CREATE DATABASE makes.
type dialect struct {
	// postgres selects PostgreSQL's declarations of functions, and the rules of the methods below.
	postgres bool
	// numeric is the type of a numeric whose scale is not known when the statement is bound.
	numeric types.Type
	// timestampText is the type as which a text is read for a timestamp without time zone.
	timestampText types.Type
	// varchar is the type of a cast to varchar without a length.
	varchar types.Type
	// columns are the column types that differ when they are written without parameters.
	columns map[string]catalog.Type
}

var (
	releasedDialect = dialect{numeric: types.DefaultNumeric, timestampText: types.Timestamp, varchar: types.Text}
	postgresDialect = dialect{postgres: true, numeric: types.Numeric, timestampText: types.LocalTimestamp, varchar: types.Varchar,
		columns: map[string]catalog.Type{
			"float":   {Kind: catalog.Double},
			"numeric": {Kind: catalog.NumericText}, "decimal": {Kind: catalog.NumericText},
		}}
)

// IsPostgres reports whether a namespace has the PostgreSQL dialect. state may be nil.
func IsPostgres(state *catalogview.State, namespace string) bool {
	return state != nil && state.DatabaseOf(namespace) != ""
}

func dialectOf(state *catalogview.State, namespace string) *dialect {
	if IsPostgres(state, namespace) {
		return &postgresDialect
	}
	return &releasedDialect
}

// ColumnType is catalog.ParseType for a column of a table in a namespace.
func ColumnType(state *catalogview.State, namespace, spelling string, params []int) (catalog.Type, error) {
	d := dialectOf(state, namespace)
	if t, ok := d.columns[spelling]; ok && len(params) == 0 {
		return t, nil
	}
	t, err := catalog.ParseType(spelling, params)
	if d.postgres && t.Kind == catalog.Timestamp && !catalog.WithTimeZone(spelling) {
		t = catalog.LocalTimestamp
	}
	return t, err
}

// functions returns the declarations of a name.
func (d *dialect) functions(name string) []*builtin.Function {
	if d.postgres {
		return builtin.NamedInPostgres(name)
	}
	return builtin.Named(name)
}

// castTarget is the type of a cast to a type name that has no parameters.
func (d *dialect) castTarget(spelling string, t types.Type) types.Type {
	switch {
	case t.Is(types.Numeric):
		return d.numeric
	case spelling == "varchar":
		return d.varchar
	}
	return t
}

// textTarget is the type as which a text is read to become a value of type t.
func (d *dialect) textTarget(t types.Type) types.Type {
	switch base := t.Base(); {
	case base.Is(types.Numeric) && base.Precision == 0:
		return withBase(t, d.numeric)
	case base.Is(types.Timestamp):
		base.IgnoresOffset = d.timestampText.IgnoresOffset
		return withBase(t, base)
	}
	return t
}

// withBase replaces the innermost elements of an array, or any other type itself.
func withBase(t, base types.Type) types.Type {
	if !t.IsArray() {
		return base
	}
	elem := withBase(*t.Elem, base)
	t.Elem = &elem
	return t
}

// computed is the type of a function's result, given the type that its declaration has found.
func (d *dialect) computed(t types.Type) types.Type {
	switch {
	case !d.postgres:
	case t.Equal(types.DefaultNumeric):
		return d.numeric
	case t.IsVarchar():
		return types.Text
	case t.IsInteger() || t.Single:
		t.Modifier = types.Modifier{CatalogOID: t.CatalogOID}
	}
	return t
}

// merge is the type that holds the values of a and b. PostgreSQL leaves each numeric its own scale.
func (d *dialect) merge(a, b types.Type) types.Type {
	t := a.Merge(b)
	if base := t.Base(); d.postgres && base.Is(types.Numeric) && (a.Base().Scale != b.Base().Scale || base.Equal(types.DefaultNumeric)) {
		return withBase(t, d.numeric)
	}
	return t
}

// isVarchar reports whether the values of CASE, UNION and their kind are a varchar. The first one with a type decides.
func (d *dialect) isVarchar(exprs []*tree.Expr) bool {
	first := slices.IndexFunc(exprs, func(e *tree.Expr) bool { return !isUnknown(e) })
	return d.postgres && first >= 0 && exprs[first].Type.IsVarchar()
}

// promotesNullIf reports whether NULLIF returns its first argument as the comparison converts it. PostgreSQL compares two
// integers, and two floats, without a conversion.
func (d *dialect) promotesNullIf(value, other types.Type) bool {
	return d.postgres && (value.IsVarchar() || (value.IsInteger() || value.Is(types.Numeric)) && (other.Is(types.Numeric) || other.IsFloat()))
}

// castsOnAssignment reports whether a column gets the result of a cast, where datum.Assign would give another value.
func (d *dialect) castsOnAssignment(from, to types.Type) bool {
	return d.postgres && (from.Is(types.Float4) && to.Is(types.Numeric) || from.Definition().Kind == datum.KindList && to.Is(types.Text))
}

// recurring is the type of a column of a recursive query, given that of its first rows. Later rows may be longer.
func (d *dialect) recurring(t types.Type) types.Type {
	switch base := t.Base(); {
	case d.postgres && base.Is(types.Numeric):
		return withBase(t, d.numeric)
	case t.Untyped:
		return types.Int4
	case base.IsVarchar():
		return withBase(t, d.varchar)
	case base.Is(types.Text):
		return withBase(t, types.Text)
	}
	return t
}

// result is the type with which clients get a result column.
func (d *dialect) result(t types.Type) types.Type {
	t.Native = t.Native || d.postgres && (t.IsArray() || t.Is(types.Record) || t.Is(types.JSON) || t.IsVarchar())
	return t
}
