package statement

// The binder gives a type to every parameter of a statement. This file chooses which of them clients are told.
//
// Drivers encode a value by the type that is described, and released versions described none for these parameters. So
// a type is told only if drivers accept for it the values that applications have been sending:
//
//   - pgx refuses a number for text, text[], boolean and timestamps, and drops the offset of a timestamp.
//   - postgres.js encodes a string a second time for JSON, and converts strings for boolean and timestamps.
//   - The gateway reads a numeric as a float.

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// describer binds a statement. It returns the schema of its rows, which may be nil, and the types of its parameters.
type describer func(env plan.Env) (*arrow.Schema, []types.Type, error)

// describeSelect adds the inferred types of a SELECT's parameters.
func (e *Executor) describeSelect(ctx context.Context, c *call, s *sqlfront.Select, out *Prepared) error {
	if !slices.Contains(out.Params, catalog.Type{}) {
		return nil
	}
	_, err := inferParams(c.env(), s, out, func(env plan.Env) (*arrow.Schema, []types.Type, error) {
		inferred, err := e.Runner.ParamTypes(ctx, env, s)
		if err != nil {
			return nil, nil, err
		}
		schema, err := e.Runner.Describe(ctx, env, s)
		return schema, inferred, err
	})
	return err
}

// describeChange adds the rows of RETURNING, and the inferred types of a write's parameters.
func (e *Executor) describeChange(ctx context.Context, c *call, s sqlfront.Statement, out *Prepared) (err error) {
	out.Returning, err = inferParams(c.env(), s, out, func(env plan.Env) (*arrow.Schema, []types.Type, error) {
		described, err := e.Writer.Describe(ctx, &env, s)
		return described.Returning, described.ParamTypes, err
	})
	return err
}

// inferParams fills in out.Inferred for the parameters that have no type in out.Params, and returns the statement's schema.
func inferParams(env plan.Env, s sqlfront.Statement, out *Prepared, describe describer) (*arrow.Schema, error) {
	schema, inferred, err := describe(env)
	if err != nil || len(inferred) == 0 || !slices.Contains(out.Params, catalog.Type{}) {
		return schema, err
	}
	out.Inferred, env.Params = make([]uint32, len(out.Params)), slices.Clone(env.Params)
	cast := castParams(sqlfront.TreeOf(s).Stmt)
	var converted []int
	for i, t := range inferred {
		// pgx sends a []float32 for a parameter without a type, as in $1::vector, but not for text.
		if out.Params[i] != (catalog.Type{}) || t.Is(types.Vector) && cast[i] {
			continue
		}
		var sample datum.Datum
		if out.Inferred[i], sample = toldType(t); !sample.IsNull() {
			env.Params[i], converted = sample, append(converted, i)
		}
	}
	if len(converted) == 0 {
		return schema, nil
	}
	// A converted value has a type of its own. With it, coalesce(n, $1) would be a BIGINT and no longer an INT.
	if typed, _, err := describe(env); err != nil || !sameSchema(typed, schema) {
		for _, i := range converted {
			out.Inferred[i] = 0
		}
	}
	return schema, nil
}

func sameSchema(a, b *arrow.Schema) bool {
	return a == b || a != nil && b != nil && slices.EqualFunc(a.Fields(), b.Fields(), arrow.Field.Equal)
}

// toldType returns the OID that describes a parameter, or 0. If the gateway converts values of that type, sample is
// such a value. It is NULL if they arrive as text.
func toldType(t types.Type) (oid uint32, sample datum.Datum) {
	switch {
	case !t.Known() || t.Base().CatalogOID != 0:
	case t.IsArray():
		if element := *t.Elem; element.Category() == types.CategoryNumeric || element.Is(types.UUID) {
			return catalog.ArrayOID(element.Definition().OID), datum.Null
		}
	case t.IsInteger():
		return catalog.OIDInt8, datum.Int(1)
	case t.Is(types.Float8):
		return catalog.OIDFloat8, datum.Float(1)
	case t.Is(types.Interval):
		return catalog.OIDInterval, datum.Interval(0, 1, 0)
	case t.Is(types.UUID):
		return catalog.OIDUUID, datum.Null
	case t.Is(types.Vector):
		return catalog.OIDText, datum.Null
	}
	return 0, datum.Null
}

// castParams returns the indexes of the parameters that have a cast.
func castParams(root *ast.Node) map[int]bool {
	cast := map[int]bool{}
	ast.Walk(root, func(m proto.Message) bool {
		if c, ok := m.(*pg.TypeCast); ok && c.GetArg().GetParamRef() != nil {
			cast[int(c.GetArg().GetParamRef().GetNumber())-1] = true
		}
		return true
	})
	return cast
}
