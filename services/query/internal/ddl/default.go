package ddl

import (
	"slices"
	"strconv"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// The expression of a DEFAULT arrives with its column. This file decides which of the catalog's defaults it is.

// defaultFunctions are the functions that DEFAULT may call.
var defaultFunctions = map[string]catalog.DefaultKind{
	"now": catalog.DefaultNow, "current_timestamp": catalog.DefaultNow, "localtimestamp": catalog.DefaultNow,
	"snowflake_id": catalog.DefaultSnowflakeID, "uuid_v7": catalog.DefaultUUIDV7, "ulid": catalog.DefaultULID,
	"gen_random_uuid": catalog.DefaultUUIDV4, "uuid_generate_v4": catalog.DefaultUUIDV4,
	"current_user": catalog.DefaultCurrentUser, "current_user_id": catalog.DefaultCurrentUser,
}

// columnDefault is the default that an expression gives a column whose type is resolved.
func (s scope) columnDefault(c *catalog.Column, e *sqlfront.Expression) (catalog.Default, error) {
	name := ""
	if f := e.Node.GetFuncCall(); f != nil && len(f.GetArgs()) == 0 && !f.GetAggStar() && f.GetOver() == nil {
		name = ast.FunctionName(f)
	} else if f := e.Node.GetSqlvalueFunction(); f != nil {
		name = strings.ToLower(strings.TrimPrefix(f.GetOp().String(), "SVFOP_"))
	}
	if kind, ok := defaultFunctions[name]; ok {
		widened := kind == catalog.DefaultSnowflakeID && slices.Contains([]catalog.TypeKind{catalog.SmallInt, catalog.Int}, c.Type.Kind)
		if !widened && !generatedTypes[kind][c.Type.Kind] {
			return catalog.Default{}, e.Errorf(dberr.InvalidSQL, "DEFAULT %s() does not fit column %q of type %s", strings.ToUpper(name), c.Name, c.Type)
		}
		return catalog.Default{Kind: kind}, nil
	}
	if f := e.Node.GetFuncCall(); f != nil {
		return catalog.Default{}, e.Errorf(dberr.InvalidSQL,
			"unknown function %s() in DEFAULT: use NOW, SNOWFLAKE_ID, GEN_RANDOM_UUID, UUID_V7, ULID or CURRENT_USER", strings.ToUpper(ast.FunctionName(f)))
	}
	v, err := s.literal(e.Node, "")
	if err == nil && v.IsNull() {
		return catalog.Default{}, nil
	}
	if err == nil {
		v, err = datum.Assign(v, c)
	}
	if err != nil {
		return catalog.Default{}, e.Errorf(dberr.InvalidSQL, "DEFAULT of column %q: %w", c.Name, err)
	}
	return catalog.Default{Kind: catalog.DefaultLiteral, Literal: datum.Append(nil, v)}, nil
}

// literal reads a constant with an optional sign and casts.
func (s scope) literal(n *ast.Node, sign string) (datum.Datum, error) {
	if e := n.GetAExpr(); e != nil && e.GetLexpr() == nil && sign == "" && (ast.OperatorName(e) == "-" || ast.OperatorName(e) == "+") {
		return s.literal(e.GetRexpr(), ast.OperatorName(e))
	}
	if cast := n.GetTypeCast(); cast != nil {
		v, err := s.literal(cast.GetArg(), sign)
		if err != nil {
			return v, err
		}
		name := sqlfront.TypeName{Name: ast.TypeSpelling(cast.GetTypeName()), ArrayDimensions: len(cast.GetTypeName().GetArrayBounds())}
		if name.Modifiers, err = ast.TypeParams(cast.GetTypeName()); err != nil {
			return v, err
		}
		var to catalog.Column
		if err := s.resolveType(&to, &name); err != nil {
			return v, err
		}
		return datum.Convert(v, to.Type)
	}
	switch v := n.GetAConst().GetVal().(type) {
	case *pg.A_Const_Ival:
		return number(sign + strconv.Itoa(int(v.Ival.GetIval())))
	case *pg.A_Const_Fval:
		return number(sign + v.Fval.GetFval())
	case *pg.A_Const_Sval:
		if sign == "" {
			return datum.Text(v.Sval.GetSval()), nil
		}
	case *pg.A_Const_Boolval:
		if sign == "" {
			return datum.Bool(v.Boolval.GetBoolval()), nil
		}
	}
	if n.GetAConst().GetIsnull() {
		return datum.Null, nil
	}
	return datum.Null, dberr.New(dberr.InvalidSQL, "expected a literal or a function")
}

func number(digits string) (datum.Datum, error) {
	digits = strings.TrimPrefix(digits, "+")
	if v, err := strconv.ParseInt(digits, 10, 64); err == nil {
		return datum.Int(v), nil
	}
	if d, err := datum.ParseDecimal(digits); err == nil {
		return d, nil
	}
	return datum.ParseText(catalog.Type{Kind: catalog.Double}, digits)
}
