package ddl

import (
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// The expression of a DEFAULT arrives with its column. This file decides which of the catalog's defaults it is: one of
// the functions that released versions have, a constant, or an expression that the shard's leader evaluates.

// releasedDefaults are the calls that have a stored form of their own, which released versions read.
var releasedDefaults = map[string]catalog.DefaultKind{
	"now": catalog.DefaultNow, "current_timestamp": catalog.DefaultNow, "localtimestamp": catalog.DefaultNow,
	"snowflake_id": catalog.DefaultSnowflakeID, "uuid_v7": catalog.DefaultUUIDV7, "ulid": catalog.DefaultULID,
	"gen_random_uuid": catalog.DefaultUUIDV4, "uuid_generate_v4": catalog.DefaultUUIDV4,
	"current_user": catalog.DefaultCurrentUser, "current_user_id": catalog.DefaultCurrentUser,
}

// computedDefaultBytesMax is how much longer than its text a stored constant may be. Every node keeps the catalog in memory.
const computedDefaultBytesMax = 4 << 10

// columnDefault is the default that an expression gives a column whose type is resolved.
func (s scope) columnDefault(c *catalog.Column, e *sqlfront.Expression) (catalog.Default, error) {
	if kind, ok := releasedDefault(c, e.Node); ok {
		return catalog.Default{Kind: kind}, nil
	}
	d, err := s.boundDefault(c, e)
	switch code := dberr.CodeOf(err); {
	case err == nil:
		return d, nil
	case code == dberr.ColumnNotFound:
		return d, e.Errorf(dberr.Unsupported, "DEFAULT of column %q: cannot use column reference in DEFAULT expression; write a string in single quotes", c.Name)
	case dberr.FieldOf(err, dberr.FieldLine) != "" && code != dberr.InvalidArgument && code != dberr.ValueOutOfRange:
		return d, err
	case code == dberr.Unsupported || code == dberr.LimitExceeded:
		return d, e.Errorf(code, "DEFAULT of column %q: %w", c.Name, err)
	}
	return d, e.Errorf(dberr.InvalidSQL, "DEFAULT of column %q: %w", c.Name, withoutPosition(err))
}

// withoutPosition removes the position that the binder has put before a message.
func withoutPosition(err error) error {
	if _, message, ok := strings.Cut(err.Error(), ": "); ok && strings.HasPrefix(err.Error(), "line ") {
		return dberr.New(dberr.CodeOf(err), "%s", message)
	}
	return err
}

func releasedDefault(c *catalog.Column, n *ast.Node) (kind catalog.DefaultKind, ok bool) {
	if f := n.GetFuncCall(); f != nil && len(f.GetArgs()) == 0 && !f.GetAggStar() && f.GetOver() == nil {
		kind = releasedDefaults[ast.FunctionName(f)]
	} else if f := n.GetSqlvalueFunction(); f != nil {
		kind = releasedDefaults[strings.ToLower(strings.TrimPrefix(f.GetOp().String(), "SVFOP_"))]
	}
	widened := kind == catalog.DefaultSnowflakeID && (c.Type.Kind == catalog.SmallInt || c.Type.Kind == catalog.Int)
	return kind, widened || generatedTypes[kind][c.Type.Kind]
}

func (s scope) boundDefault(c *catalog.Column, e *sqlfront.Expression) (d catalog.Default, _ error) {
	const clause = "a DEFAULT"
	bound, err := bind.Scalar(context.Background(), s.input(), e.Tree, e.Node, bind.Place{Clause: clause, AssignTo: c})
	if err != nil {
		return d, err
	}
	// Released versions also convert a constant for which no assignment cast exists, such as '5'::text for an INT.
	volatility, t := bound.Volatility(), bound.Expr.Type
	if !t.Is(types.Declared(c)) && (volatility != builtin.Immutable || t.Base().IsEnum()) {
		return d, dberr.New(dberr.InvalidSQL, "the column is of type %s, but the expression is of type %s: cast it", c.TypeText(), t)
	}
	d = catalog.Default{Kind: catalog.DefaultExpression, Text: e.Text}
	if d.Expression, err = bound.Portable(nil, clause); err != nil {
		return d, err
	}
	_, err = predicate.Compile(d.Expression, nil)
	if volatility == builtin.Volatile {
		d.Kind = catalog.DefaultVolatile
	}
	if err != nil || volatility != builtin.Immutable {
		return d, err
	}
	column := *c
	column.Default = d
	v, err := predicate.Default(&column, &predicate.Env{})
	switch {
	case err != nil || v.IsNull():
		return catalog.Default{}, err
	case v.Size() > 8*len(e.Text)+computedDefaultBytesMax: // a list of numbers is longer than its text
		return d, nil
	}
	return catalog.Default{Kind: catalog.DefaultLiteral, Literal: datum.Append(nil, v)}, nil
}

// input is the binder's view of the scope.
func (s scope) input() bind.Input { return bind.Input{State: s.state, Namespace: s.namespace} }
