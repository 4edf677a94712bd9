package pgcatalog

import (
	"fmt"
	"math"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// The functions that PostgreSQL clients call when they inspect a server. Objects that KalamDB does not have, such as
// triggers and comments, give the result that PostgreSQL gives for a missing one.

type body func(s *Session, args []datum.Datum) (datum.Datum, error)

// declare registers a function with all its arguments, and without each of the last optional ones.
func declare(name string, result types.Type, optional int, f builtin.Function, args ...types.Type) {
	f.Name, f.Result, f.Volatility = name, result, builtin.Stable
	f.NeedsSession = true // only the query role links these declarations
	for n := len(args) - optional; n <= len(args); n++ {
		f.Args = args[:n]
		builtin.Register(f)
	}
}

// asks makes a function that looks at the caller's view of the catalog.
func asks(answer body) builtin.Function {
	return builtin.Function{NeedsSession: true, Eval: func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		s, ok := c.Session.(*Session)
		if !ok {
			return datum.Null, dberr.New(dberr.Unsupported, "functions that read the catalog cannot be called here")
		}
		if err := c.Work(lookupBytes); err != nil {
			return datum.Null, err
		}
		return answer(s, args)
	}}
}

func internal(f builtin.Function) builtin.Function {
	f.Internal = true
	return f
}

// lookupBytes counts a lookup in the catalog as the work of reading so many bytes.
const lookupBytes = 16 << 10

func computes(answer func(args []datum.Datum) datum.Datum) builtin.Function {
	return builtin.Function{Eval: func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) { return answer(args), nil }}
}

func always(result datum.Datum) builtin.Function {
	return computes(func([]datum.Datum) datum.Datum { return result })
}

// object is the number or the name of an object.
var oid, object, text, boolean = types.Int8, types.Any, types.Text, types.Bool

func init() {
	declare("reg_in", oid, 0, internal(asks(readObject)), text, text, boolean)
	declare("reg_out", text, 0, internal(asks(objectText)), text, oid)
	declare("pg_get_userbyid", text, 0, asks(ownerName), oid)
	formatType := asks(formattedType)
	formatType.CalledOnNull = true
	declare("format_type", text, 0, formatType, oid, types.Int8)
	declare("pg_get_indexdef", text, 2, asks(indexDefinition), oid, types.Int8, boolean)
	declare("pg_get_constraintdef", text, 1, asks(constraintDefinition), oid, boolean)
	declare("pg_get_viewdef", text, 1, asks(viewDefinition), object, types.Any)
	declare("pg_table_is_visible", boolean, 0, asks(tableIsVisible), oid)
	declare("pg_type_is_visible", boolean, 0, asks(typeIsVisible), oid)
	declare("current_setting", text, 1, asks(currentSetting), text, boolean)
	declare("pg_backend_pid", types.WideInt4, 0, asks(backendPID))
	declare("current_schemas", types.ArrayOf(text), 0, asks(currentSchemas), boolean)
	for _, name := range []string{"has_table_privilege", "has_any_column_privilege"} {
		declare(name, boolean, 1, asks(tablePrivilege), object, object, object)
	}
	declare("has_column_privilege", boolean, 1, asks(tablePrivilege), object, object, object, object)
	declare("has_schema_privilege", boolean, 1, asks(schemaPrivilege), object, object, object)
	declare("pg_table_size", types.Int8, 0, asks(relationSize), object)
	declare("pg_total_relation_size", types.Int8, 0, asks(relationSize), object)
	declare("pg_relation_size", types.Int8, 1, asks(relationSize), object, text)

	declare("version", text, 0, always(datum.Text("PostgreSQL 15.0 (KalamDB)")))
	declare("current_database", text, 0, asks(currentDatabase))
	declare("current_catalog", text, 0, asks(currentDatabase))
	// pg_catalog holds expressions as their text.
	declare("pg_get_expr", text, 1, computes(func(args []datum.Datum) datum.Datum { return args[0] }), text, oid, boolean)
	declare("pg_size_pretty", text, 0, computes(prettySize), types.Int8)
	declare("pg_size_pretty", text, 0, computes(prettySize), types.Numeric)
	declare("pg_encoding_to_char", text, 0, always(datum.Text("UTF8")), types.Int8)
	declare("getdatabaseencoding", text, 0, always(datum.Text("UTF8")))
	builtin.RegisterPostgres(builtin.Function{Name: "pg_char_to_encoding", Args: builtin.Args(text), Result: types.Int4, Eval: computes(encodingNumber).Eval},
		builtin.Function{Name: "pg_database_size", Args: builtin.Args(object), Result: types.Int8, Eval: always(datum.Null).Eval})
	declare("pg_char_to_encoding", types.Int8, 0, computes(encodingNumber), text)
	declareMissingObjects()
	declareVectors()
}

func declareMissingObjects() {
	for _, kind := range []string{"statistics_obj", "conversion", "collation", "function"} {
		declare("pg_"+kind+"_is_visible", boolean, 0, always(datum.Bool(true)), object)
	}
	declare("has_type_privilege", boolean, 1, always(datum.Bool(true)), object, object, object)
	declare("has_database_privilege", boolean, 1, always(datum.Bool(true)), object, object, object)
	declare("pg_is_in_recovery", boolean, 0, always(datum.Bool(false)))
	declare("pg_relation_is_publishable", boolean, 0, always(datum.Bool(false)), object)
	declare("pg_tablespace_location", text, 0, always(datum.Text("")), object)
	for _, name := range []string{"obj_description", "col_description", "shobj_description", "pg_get_triggerdef", "pg_get_ruledef", "pg_get_serial_sequence"} {
		declare(name, text, 1, always(datum.Null), object, types.Any)
	}
	for _, name := range []string{"pg_get_partkeydef", "pg_get_functiondef", "pg_get_statisticsobjdef_columns", "pg_database_size"} {
		declare(name, text, 0, always(datum.Null), object)
	}
}

// declareVectors registers the functions by which clients number the columns of an index.
func declareVectors() {
	builtin.Register(builtin.Function{
		Name: "vector_subscripts", Internal: true, Args: builtin.Args(types.AnyArray, types.Int8), Result: types.Int8,
		Rows: func(_ *builtin.Call, args []datum.Datum) (builtin.Iterator, error) {
			n := int64(-1) // an int2vector starts at 0
			return func() (datum.Datum, bool, error) {
				n++
				return datum.Int(n), n < int64(args[0].Len()) && args[1].AsInt() == 1, nil
			}, nil
		},
	}, builtin.Function{
		Name: "information_schema._pg_expandarray", Args: builtin.Args(types.AnyArray),
		ResultOf: func(args []builtin.Argument) (types.Type, error) {
			return types.RecordOf(types.Field{Name: "x", Type: *args[0].Type.Elem}, types.Field{Name: "n", Type: types.Int8}), nil
		},
		Rows: func(_ *builtin.Call, args []datum.Datum) (builtin.Iterator, error) {
			rest, n := args[0], int64(0)
			return func() (element datum.Datum, ok bool, _ error) {
				if rest.Len() == 0 {
					return datum.Null, false, nil
				}
				element, rest = rest.Cut()
				n++
				return datum.List(element, datum.Int(n)), true, nil
			}, nil
		},
	})
}

func encodingNumber(args []datum.Datum) datum.Datum {
	const utf8Number = 6
	if strings.EqualFold(strings.ReplaceAll(args[0].AsText(), "-", ""), "utf8") {
		return datum.Int(utf8Number)
	}
	return datum.Int(-1)
}

// prettySize writes a number of bytes in the first unit in which it is below 10,240.
func prettySize(args []datum.Datum) datum.Datum {
	const limit = 10 * 1024
	size, units := args[0].ToFloat(), []string{"bytes", "kB", "MB", "GB", "TB", "PB"}
	for len(units) > 1 && math.Abs(math.Round(size)) >= limit {
		size, units = size/1024, units[1:]
	}
	return datum.Text(fmt.Sprintf("%.0f %s", math.Round(size), units[0]))
}

// NextID implements idfn.Generator.
func (s *Session) NextID() int64 { return s.c.NextID() }
