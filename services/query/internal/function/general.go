// Package function has the functions that PostgreSQL has and DuckDB has not, or not with the same answers. The engine registers them and calls
// them with chunks of DuckDB's vectors; planning writes their names, which are constants here, into the engine's text. There are two kinds:
// Generals take arguments of any type and see one row at a time, Scalars have fixed types and fill a chunk. A new function is an entry in one of
// the maps of Generals. Arithmetic has a package of its own.
//
// What a function makes lies outside of DuckDB's memory limit: it says beforehand how much that is (Site).
package function

import (
	"strings"

	duckdb "github.com/duckdb/duckdb-go-bindings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/regex"
	"github.com/kalamdb/kalamdb-go/services/query/internal/vector"
)

// General is a function that takes arguments of any type, as PostgreSQL means it. The planner calls it by
// EngineName.
type General struct {
	// Least and Most are how many arguments it takes; Most is negative when there is no limit but that of package enginecall.
	Least, Most int
	// nulls: it sees NULL arguments too. Others are NULL when an argument is.
	nulls  bool
	result duckdb.Type // zero: text
	// JSON: the result is JSON. List: it is a list, whose values run adds to items.
	JSON, List bool
	// Session: it asks the statement's Session, so equal arguments may have other answers.
	Session bool
	run     func(a *arguments) (datum.Datum, error)
}

// Kind is the type of the result; none for JSON, lists and BOOLEAN.
func (g *General) Kind() catalog.TypeKind {
	if g.JSON || g.List {
		return 0
	}
	return map[duckdb.Type]catalog.TypeKind{duckdb.TypeInvalid: catalog.Text, duckdb.TypeBigInt: catalog.BigInt, duckdb.TypeBlob: catalog.Bytes,
		duckdb.TypeTimestamp: catalog.Timestamp, duckdb.TypeDouble: catalog.Double}[g.result]
}

// Interval reports whether the result is an interval.
func (g *General) Interval() bool { return g.result == duckdb.TypeInterval && !g.List }

// ResultType is DuckDB's type of the result, or of its items.
func (g *General) ResultType() duckdb.Type {
	if g.result == duckdb.TypeInvalid {
		return duckdb.TypeVarchar
	}
	return g.result
}

// EngineName is what the engine calls one of Generals.
func EngineName(function string) string { return "kalam_" + function }

// Generals are the functions of this kind, by PostgreSQL's names where it has them.
var Generals = merged(formFunctions, jsonFunctions, jsonChanges, textFunctions, patternFunctions, arrayFunctions, timeFunctions, intervalFunctions, countFunctions, bytesFunctions, similarFunctions, typeFunctions, jsonPathFunctions, sessionFunctions)

func merged(parts ...map[string]*General) map[string]*General {
	all := map[string]*General{}
	for _, p := range parts {
		for name, g := range p {
			all[name] = g
		}
	}
	return all
}

// arguments are one row's.
type arguments struct {
	*Site
	columns []*cells
	row     int
	items   []datum.Datum // see General.List
	read    []readDocument
	// re is the pattern of the row before; see expression.
	re regex.Expression
	// jsonPath is that of the row before; see selected.
	jsonPath readPath
}

func (a *arguments) null(i int) bool { return !a.columns[i].valid(a.row) }

func (a *arguments) has(i int) bool { return i < len(a.columns) }

// text is an argument's text; it is valid while the chunk is.
func (a *arguments) text(i int) string {
	if c := a.columns[i]; c.isText() {
		return c.raw(a.row)
	}
	return string(a.columns[i].appendText(nil, a.row))
}

// integer reads an argument that must be one.
func (a *arguments) integer(i int) (int64, error) {
	c := a.columns[i]
	if read := integers[c.id]; read != nil {
		return read(c, a.row), nil
	}
	d, err := datum.Convert(a.datum(i), catalog.Type{Kind: catalog.BigInt})
	if err != nil {
		return 0, err
	}
	return d.AsInt(), nil
}

func (a *arguments) datum(i int) datum.Datum {
	if c := a.columns[i]; !c.isText() {
		d, _ := c.datum(a.row)
		return d
	}
	return datum.Text(a.text(i))
}

// list reads an array, or its text form.
func (a *arguments) list(i int) ([]datum.Datum, error) {
	c := a.columns[i]
	if !c.isList() {
		return parseArray(a.text(i))
	}
	from, to := c.elements(a.row)
	out := make([]datum.Datum, 0, to-from)
	for at := from; at < to; at++ {
		if c.parts[0].valid(at) {
			out = append(out, datum.Text(string(c.parts[0].appendText(nil, at))))
		} else {
			out = append(out, datum.Null)
		}
	}
	return out, nil
}

// Chunk runs the function row by row.
func (g *General) Chunk() Run {
	return func(s *Site, in duckdb.DataChunk, rows int, out duckdb.Vector) error {
		a := &arguments{Site: s}
		for i := range duckdb.DataChunkGetColumnCount(in) {
			c := newCells(duckdb.DataChunkGetVector(in, i), rows)
			defer c.release()
			a.columns = append(a.columns, c)
		}
		listed := 0
		for a.row = range rows {
			if err := s.poll(a.row); err != nil {
				return err
			}
			d := datum.Null
			if g.nulls || !a.anyNull() {
				var err error
				if d, err = g.run(a); err != nil {
					return err
				}
				if d.Kind() == datum.KindText || d.Kind() == datum.KindBytes {
					if err := s.take(len(d.AsText())); err != nil {
						return err
					}
				}
			}
			if g.List && !d.IsNull() {
				var err error
				if listed, err = a.putList(out, listed); err != nil {
					return err
				}
				continue
			}
			put(out, a.row, rows, d)
		}
		return nil
	}
}

func (a *arguments) anyNull() bool {
	for i := range a.columns {
		if a.null(i) {
			return true
		}
	}
	return false
}

// putList adds the row's items behind those of the rows before, of which there are listed.
func (a *arguments) putList(out duckdb.Vector, listed int) (int, error) {
	total := listed + len(a.items)
	if duckdb.ListVectorReserve(out, duckdb.IdxT(total)) == duckdb.StateError || duckdb.ListVectorSetSize(out, duckdb.IdxT(total)) == duckdb.StateError {
		return 0, dberr.New(dberr.LimitExceeded, "a list of %d values is too long", total)
	}
	child := duckdb.ListVectorGetChild(out)
	for i, d := range a.items {
		if !d.IsNull() {
			if err := a.take(len(d.AsText())); err != nil {
				return 0, err
			}
		}
		put(child, listed+i, total, d)
	}
	vector.Values[[2]uint64](out, a.row+1)[a.row] = [2]uint64{uint64(listed), uint64(len(a.items))}
	a.items = a.items[:0]
	return total, nil
}

// ArrayItems are the elements of an array's text, which are not NULL.
func ArrayItems(text string) ([]string, error) {
	items, err := parseArray(text)
	out := make([]string, len(items))
	for i, d := range items {
		if d.IsNull() {
			return nil, dberr.New(dberr.InvalidArgument, "NULL among %s", text)
		}
		out[i] = d.AsText()
	}
	return out, err
}

// parseArray reads the text of an array: {a,"b c",NULL}.
func parseArray(text string) ([]datum.Datum, error) {
	malformed := dberr.New(dberr.InvalidArgument, "malformed array literal: %.64q must be like {a,b}", text)
	s := strings.TrimSpace(text)
	if len(s) < 2 || s[0] != '{' || s[len(s)-1] != '}' {
		return nil, malformed
	}
	s = s[1 : len(s)-1]
	if strings.TrimSpace(s) == "" {
		return nil, nil
	}
	var out []datum.Datum
	for {
		item, rest, err := arrayItem(s)
		if err != nil {
			return nil, malformed
		}
		out = append(out, item)
		if rest == "" {
			return out, nil
		}
		s = rest[1:]
	}
}

// arrayItem reads up to a comma or the end.
func arrayItem(s string) (item datum.Datum, rest string, err error) {
	var b strings.Builder
	quoted, wasQuoted, end := false, false, 0
	s = strings.TrimLeft(s, " \t\r\n")
	i := 0
	for ; i < len(s) && (quoted || s[i] != ','); i++ {
		switch c := s[i]; {
		case c == '\\' && i+1 < len(s):
			i++
			b.WriteByte(s[i])
			end = b.Len()
		case c == '"':
			quoted, wasQuoted = !quoted, true
			end = b.Len()
		case !quoted && (c == '{' || c == '}'):
			return datum.Null, "", dberr.New(dberr.InvalidArgument, "a nested array")
		default:
			b.WriteByte(c)
			if quoted || c != ' ' {
				end = b.Len()
			}
		}
	}
	text := b.String()[:end]
	switch {
	case quoted, text == "" && !wasQuoted:
		return datum.Null, "", dberr.New(dberr.InvalidArgument, "an element is missing")
	case !wasQuoted && strings.EqualFold(text, "null"):
		return datum.Null, s[i:], nil
	}
	return datum.Text(text), s[i:], nil
}

func notArray(function string) error {
	return dberr.New(dberr.InvalidArgument, "%s needs an array", function)
}

// Allowed is the list of functions a SELECT may call, with what the engine calls them. It is an
// allow-list: the engine has many that read files, settings or other statements, that make values of any
// size, or that mean something else than PostgreSQL's of the same name, and a new version may add more.
// What is not here, in Aggregates, in AllowedGenerals or in package enginecall does not exist.
//
// "=" keeps the name.
var Allowed = map[string]string{
	// Windows.
	"row_number": "=", "rank": "=", "dense_rank": "=", "percent_rank": "=", "cume_dist": "=", "ntile": "=",
	"lag": "=", "lead": "=", "first_value": "=", "last_value": "=", "nth_value": "=",

	// Text.
	"length": "=", "char_length": "length", "character_length": "length",
	"octet_length": "strlen", "bit_length": "=", "btrim": "trim", "trim": "=", "ltrim": "=", "rtrim": "=",
	"left": "=", "right": "=", "reverse": "=", "translate": "=", "strpos": "=", "position": "strpos", "instr": "strpos",
	"starts_with": "=", "ends_with": "=", "contains": "=", "ascii": "=",

	"regexp_extract": "=", "unicode": "=", "nullif": "=", "coalesce": "=", "ifnull": "=", "nvl": "ifnull",

	// Numbers.
	"abs": "=", "ceil": "=", "ceiling": "ceil", "floor": "=", "round": "=", "trunc": "=", "sign": "=", "sqrt": "=", "cbrt": "=",
	"exp": "=", "ln": "=", "log": "=", "log10": "=", "log2": "=", "power": "pow", "pow": "=", "pi": "=", "sin": "=", "cos": "=",
	"tan": "=", "cot": "=", "asin": "=", "acos": "=", "atan": "=", "atan2": "=", "sinh": "=", "cosh": "=", "tanh": "=", "degrees": "=",
	"radians": "=", "random": "=", "gcd": "=", "lcm": "=", "isnan": "=", "isfinite": "=", "greatest": "=", "least": "=",

	// Time.
	"make_time":      "=",
	"make_timestamp": "=", "make_timestamptz": "=", "date_diff": "=", "datediff": "date_diff", "strptime": "=", "year": "=",
	"month": "=", "day": "=", "hour": "=", "minute": "=", "quarter": "=", "week": "=", "dayofweek": "=", "dayofyear": "=",
	"last_day": "=", "dayname": "=", "monthname": "=", "timezone": "=", "epoch": "=", "epoch_ms": "=", "epoch_us": "=",

	// JSON.
	"json_extract": "=", "json_extract_string": "=",
	"json_valid": "=", "json_type": "=",

	// Arrays.
	"array_position": "list_position", "array_append": "list_append", "array_prepend": "list_prepend", "array_cat": "list_concat",
	"array_remove": ArrayRemove, "array_replace": ArrayReplace, "array_contains": "list_contains", "unnest": "=",
	"array_positions": ArrayPositions, "array_fill": ArrayFill, "trim_array": TrimArray,
	"cosine_similarity": "array_cosine_similarity",

	// Ids.
	"gen_random_uuid": "uuid", "uuid_generate_v4": "uuid", "uuid": "=",
}

// ReturningRows are what FROM may call.
var ReturningRows = map[string]bool{"generate_series": true, "range": true, "unnest": true}

// ReturningInteger are the functions whose results are an INTEGER in PostgreSQL and a BIGINT here. Drivers give programs a number for the one and a text for
// the other.
var ReturningInteger = map[string]bool{"length": true, "char_length": true, "character_length": true, "octet_length": true, "bit_length": true, "strpos": true,
	"position": true, "ascii": true, "array_length": true, "cardinality": true, "array_lower": true, "array_upper": true, "array_position": true,
	"json_array_length": true, "jsonb_array_length": true, "regexp_count": true, "ntile": true, "pg_backend_pid": true,
	"num_nulls": true, "num_nonnulls": true, "width_bucket": true, "regexp_instr": true, "array_ndims": true, "get_byte": true}

// Aggregates are the allowed functions that make one row of many.
var Aggregates = map[string]string{
	"count": "=", "sum": "=", "avg": "=", "min": "=", "max": "=", "any_value": "=", "bool_and": "=", "bool_or": "=",
	"every": "bool_and", "bit_and": "=", "bit_or": "=", "bit_xor": "=", "string_agg": "=", "array_agg": "=",
	"stddev": "=", "stddev_samp": "=", "stddev_pop": "=", "variance": "=", "var_samp": "=", "var_pop": "=",
	"corr": "=", "covar_pop": "=", "covar_samp": "=", "regr_avgx": "=", "regr_avgy": "=", "regr_count": "=",
	"regr_intercept": "=", "regr_r2": "=", "regr_slope": "=", "regr_sxx": "=", "regr_sxy": "=", "regr_syy": "=",
	"percentile_cont": "=", "percentile_disc": "=", "mode": "=", "median": "=", "approx_count_distinct": "=",
	"approx_distinct": "approx_count_distinct", "arg_min": "=", "arg_max": "=",
}

// AllowedGenerals are the functions that engine.Generals has, by the names that a statement may use; "=" is the same.
var AllowedGenerals = map[string]string{
	"upper": "=", "lower": "=", "initcap": "=", "concat": ConcatAll, "append": ConcatAll, "concat_ws": "=", "format": "=",
	"split_part": "=", "overlay": "=", "chr": "=", "to_hex": "=", "quote_literal": "=", "quote_ident": "=", "encode": "=", "decode": "=", "convert_from": "=", "convert_to": "=",
	"md5": "=", "sha224": "=", "sha256": "=", "sha384": "=", "sha512": "=",
	"regexp_replace": "=", "regexp_like": "=", "regexp_match": "=", "regexp_count": "=", "regexp_substr": "=", "regexp_split_to_array": "=",
	"string_to_array": "=", "array_to_string": "=", "array_length": "=", "cardinality": "=",
	"to_char": "=", "to_date": "=", "date_bin": "=", "make_date": "=",
	"to_json": "=", "to_jsonb": "=", "row_to_json": ToJSON, "array_to_json": ToJSON,
	"json_build_array": "=", "jsonb_build_array": "=", "json_build_object": "=", "jsonb_build_object": "=",
	"json_object": "=", "json_array": "json_build_array",
	"json_extract_path": "=", "jsonb_extract_path": "json_extract_path", "json_extract_path_text": "=", "jsonb_extract_path_text": "json_extract_path_text",
	"json_array_length": "=", "jsonb_array_length": "json_array_length", "json_length": "json_array_length",
	"json_typeof": "=", "jsonb_typeof": "json_typeof", "json_keys": "=", "jsonb_set": "=", "jsonb_insert": "=",
	"json_strip_nulls": "jsonb_strip_nulls", "jsonb_strip_nulls": "=", "jsonb_pretty": "=",

	"justify_hours": "=", "justify_days": "=", "justify_interval": "=", "overlaps": "=", "normalize": "=", "is_normalized": "=", "quote_nullable": "=",
	"num_nulls": "=", "num_nonnulls": "=", "width_bucket": "=", "regexp_instr": "=", "similar_to_escape": "=", "array_ndims": "=", "array_dims": "=",
	"get_byte": "=", "set_byte": "=", "bit_count": "=", "jsonb_object": "=", "pg_typeof": "=",
	"jsonb_path_exists": "=", "jsonb_path_match": "=", "jsonb_path_query_array": "=", "jsonb_path_query_first": "=",

	// What PostgreSQL's clients ask about the catalog.
	"current_setting": "=", "pg_backend_pid": "=",
	"pg_get_userbyid": "=", "format_type": "=", "pg_get_indexdef": "=", "pg_get_constraintdef": "=", "pg_table_is_visible": "=", "current_schemas": "=",
	"has_table_privilege": "=", "has_any_column_privilege": "=", "has_column_privilege": "=", "has_schema_privilege": "=", "has_database_privilege": "=",
	"has_type_privilege": "=", "pg_table_size": "=", "pg_total_relation_size": "=", "pg_relation_size": "=", "pg_database_size": "=", "pg_size_pretty": "=",
	"pg_get_expr": "=", "pg_encoding_to_char": "=", "array_lower": "=", "array_upper": "=", "pg_type_is_visible": "=", "pg_is_in_recovery": "=",
	"pg_function_is_visible": "=", "pg_relation_is_publishable": "=", "obj_description": "=", "col_description": "=", "shobj_description": "=",
	"pg_get_viewdef": "=", "pg_get_triggerdef": "=", "pg_get_ruledef": "=", "pg_get_serial_sequence": "=", "pg_get_partkeydef": "=",
	"pg_get_functiondef": "=", "pg_get_function_result": "=", "pg_get_function_arguments": "=", "pg_get_function_identity_arguments": "=",
	"pg_get_statisticsobjdef_columns": "=", "pg_tablespace_location": "=", "pg_statistics_obj_is_visible": "=", "pg_conversion_is_visible": "=",
	"pg_collation_is_visible": "=", "pg_char_to_encoding": "=", "getdatabaseencoding": "=",
}

// GeneralName is the key of engine.Generals for a name of either side.
func GeneralName(name string) string {
	switch to := AllowedGenerals[name]; to {
	case "":
		return strings.TrimPrefix(name, EngineName(""))
	case "=":
		return name
	default:
		return to
	}
}
