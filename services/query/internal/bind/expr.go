package bind

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// expr binds an expression. A string literal, NULL or a text parameter still has the unknown type.
func (b *binder) expr(s *scope, n *pg.Node) (*tree.Expr, error) {
	defer b.ascend()
	if err := b.descend(); err != nil {
		return nil, err
	}
	e, err := b.dispatch(s, n)
	if err == nil {
		err = b.grow(e.Weight())
	}
	if err != nil {
		return nil, b.within(err, n)
	}
	if c := n.GetAConst(); c.GetSval() != nil {
		b.literals[e] = c.GetLocation()
	}
	return untypedAgain(e), nil
}

func (b *binder) dispatch(s *scope, n *pg.Node) (*tree.Expr, error) {
	switch e := n.GetNode().(type) {
	case *pg.Node_ColumnRef:
		c, err := b.columnRef(s, e.ColumnRef)
		if err != nil {
			return nil, err
		}
		return c.expr, b.grow(c.expr.Size() - c.expr.Weight())
	case *pg.Node_AConst:
		return b.literal(e.AConst)
	case *pg.Node_ParamRef:
		return b.param(int(e.ParamRef.GetNumber()))
	case *pg.Node_AExpr:
		return b.operatorExpr(s, e.AExpr)
	case *pg.Node_BoolExpr:
		return b.boolExpr(s, e.BoolExpr)
	case *pg.Node_NullTest:
		return b.nullTest(s, e.NullTest)
	case *pg.Node_BooleanTest:
		return b.booleanTest(s, e.BooleanTest)
	case *pg.Node_FuncCall:
		return b.functionCall(s, e.FuncCall)
	case *pg.Node_TypeCast:
		return b.typeCast(s, e.TypeCast)
	case *pg.Node_CaseExpr:
		return b.caseExpr(s, e.CaseExpr)
	case *pg.Node_CoalesceExpr:
		return b.sameType(s, tree.Coalesce, e.CoalesceExpr.GetArgs())
	case *pg.Node_MinMaxExpr:
		if e.MinMaxExpr.GetOp() == pg.MinMaxOp_IS_LEAST {
			return b.sameType(s, tree.Least, e.MinMaxExpr.GetArgs())
		}
		return b.sameType(s, tree.Greatest, e.MinMaxExpr.GetArgs())
	case *pg.Node_SubLink:
		return b.subLink(s, e.SubLink)
	case *pg.Node_AArrayExpr:
		return b.arrayExpr(s, e.AArrayExpr)
	case *pg.Node_RowExpr:
		return b.rowExpr(s, e.RowExpr)
	case *pg.Node_AIndirection:
		return b.indirection(s, e.AIndirection.GetArg(), e.AIndirection.GetIndirection())
	case *pg.Node_SqlvalueFunction:
		return b.valueFunction(n)
	case *pg.Node_GroupingFunc:
		return b.groupingFunc(s, e.GroupingFunc)
	case *pg.Node_CollateClause:
		return b.collate(s, e.CollateClause)
	}
	return nil, b.unsupported(ast.Location(n), "this kind of expression")
}

func (b *binder) exprs(s *scope, list []*pg.Node) ([]*tree.Expr, error) {
	out := make([]*tree.Expr, len(list))
	for i, n := range list {
		var err error
		if out[i], err = b.expr(s, n); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// typedExpr binds an expression that has no context to take a type from.
func (b *binder) typedExpr(s *scope, n *pg.Node) (*tree.Expr, error) {
	e, err := b.expr(s, n)
	if err != nil {
		return nil, err
	}
	return b.resolved(e)
}

// clause binds WHERE or ON; nil for a nil node.
func (b *binder) clause(s *scope, n *pg.Node, name string) (*tree.Expr, error) {
	if n == nil {
		return nil, nil
	}
	defer s.level.enter(name)()
	return b.condition(s, n, name)
}

func (b *binder) condition(s *scope, n *pg.Node, construct string) (*tree.Expr, error) {
	e, err := b.expr(s, n)
	if err != nil {
		return nil, err
	}
	context := builtin.Assignment
	if e.Type.Category() == types.CategoryNumeric || e.Type.Is(types.Text) { // released versions accept WHERE 1 and WHERE text
		context = builtin.Explicit
	}
	condition, err := b.coerce(e, types.Bool, context)
	if condition == nil && err == nil {
		err = b.errorAt(dberr.InvalidSQL, "42804", ast.Location(n), "argument of %s must be type boolean, not type %s", construct, e.Type)
	}
	return condition, b.within(err, n)
}

var boolOps = map[pg.BoolExprType]tree.ExprOp{pg.BoolExprType_AND_EXPR: tree.And, pg.BoolExprType_OR_EXPR: tree.Or, pg.BoolExprType_NOT_EXPR: tree.Not}

func (b *binder) boolExpr(s *scope, e *pg.BoolExpr) (*tree.Expr, error) {
	out := tree.NewCondition(boolOps[e.GetBoolop()])
	for _, n := range e.GetArgs() {
		arg, err := b.condition(s, n, strings.ToUpper(string(out.Op)))
		if err != nil {
			return nil, err
		}
		out.Args = append(out.Args, arg)
	}
	return out, nil
}

func not(e *tree.Expr) *tree.Expr { return tree.NewCondition(tree.Not, e) }

func negatedIf(negate bool, e *tree.Expr) *tree.Expr {
	if negate {
		return not(e)
	}
	return e
}

// nullTest binds IS [NOT] NULL. A record is NULL if all its fields are, and not NULL if none is.
func (b *binder) nullTest(s *scope, test *pg.NullTest) (*tree.Expr, error) {
	e, err := b.typedExpr(s, test.GetArg())
	if err != nil {
		return nil, err
	}
	negate := test.GetNulltesttype() == pg.NullTestType_IS_NOT_NULL
	if len(e.Type.Fields) == 0 {
		return negatedIf(negate, tree.NewCondition(tree.IsNull, e)), nil
	}
	return b.once(e, func(row *tree.Expr) (*tree.Expr, error) {
		all, columns := tree.NewCondition(tree.And), fields(row)
		for _, field := range columns {
			all.Args = append(all.Args, negatedIf(negate, tree.NewCondition(tree.IsNull, field.expr)))
		}
		return all, b.growBy(columns)
	})
}

func (b *binder) booleanTest(s *scope, test *pg.BooleanTest) (*tree.Expr, error) {
	name := strings.ReplaceAll(test.GetBooltesttype().String(), "_", " ")
	e, err := b.condition(s, test.GetArg(), name)
	if err != nil {
		return nil, err
	}
	value := datum.Bool(strings.HasSuffix(name, "TRUE"))
	if strings.HasSuffix(name, "UNKNOWN") {
		value = datum.Null
	}
	return negatedIf(strings.Contains(name, "NOT"), tree.NewCondition(tree.NotDistinct, e, tree.NewConst(value, types.Bool))), nil
}

// once lets body use a value several times while it is evaluated once. Copying the expression instead would double the
// tree with every level of nesting.
func (b *binder) once(value *tree.Expr, body func(value *tree.Expr) (*tree.Expr, error)) (*tree.Expr, error) {
	if op := value.Unlabeled().Op; op == tree.Column || op == tree.Const || op == tree.Param {
		return body(value)
	}
	slot := b.newSlot(nil, value.Type)
	e, err := body(slot)
	if err != nil {
		return nil, err
	}
	return &tree.Expr{Op: tree.Let, Type: e.Type, Slot: slot.Slot, Args: []*tree.Expr{value, e}}, nil
}

func (b *binder) caseExpr(s *scope, c *pg.CaseExpr) (*tree.Expr, error) {
	if c.GetArg() == nil {
		return b.caseArms(s, c, func(n *pg.Node) (*tree.Expr, error) { return b.condition(s, n, "CASE/WHEN") })
	}
	operand, err := b.typedExpr(s, c.GetArg())
	if err != nil {
		return nil, err
	}
	return b.once(operand, func(operand *tree.Expr) (*tree.Expr, error) {
		return b.caseArms(s, c, func(n *pg.Node) (*tree.Expr, error) {
			value, err := b.expr(s, n)
			if err != nil {
				return nil, err
			}
			return b.compare(tree.Eq, operand, value)
		})
	})
}

func (b *binder) caseArms(s *scope, c *pg.CaseExpr, when func(*pg.Node) (*tree.Expr, error)) (_ *tree.Expr, err error) {
	out, results := &tree.Expr{Op: tree.Case}, []*tree.Expr{tree.NewConst(datum.Null, types.Unknown)}
	if c.GetDefresult() != nil { // ELSE has the most weight in the choice of the type
		if results[0], err = b.expr(s, c.GetDefresult()); err != nil {
			return nil, err
		}
	}
	for _, arm := range c.GetArgs() {
		condition, err := when(arm.GetCaseWhen().GetExpr())
		if err != nil {
			return nil, err
		}
		result, err := b.expr(s, arm.GetCaseWhen().GetResult())
		if err != nil {
			return nil, err
		}
		out.Args, results = append(out.Args, condition, nil), append(results, result)
	}
	if out.Type, err = b.unify(results, "CASE"); err != nil {
		return nil, err
	}
	for i, result := range results[1:] {
		out.Args[2*i+1] = result
	}
	out.Args = append(out.Args, results[0])
	return out, nil
}

// sameType binds COALESCE, GREATEST or LEAST.
func (b *binder) sameType(s *scope, op tree.ExprOp, list []*pg.Node) (*tree.Expr, error) {
	args, err := b.exprs(s, list)
	if err != nil {
		return nil, err
	}
	t, err := b.unify(args, strings.ToUpper(string(op)))
	return &tree.Expr{Op: op, Type: t, Args: args}, err
}

// collate accepts the collations that compare bytes, as all strings are compared here.
func (b *binder) collate(s *scope, c *pg.CollateClause) (*tree.Expr, error) {
	names := ast.Names(c.GetCollname())
	if name := strings.ToLower(names[len(names)-1]); name != "c" && name != "posix" && name != "default" {
		return nil, b.source.ErrorAt(dberr.Unsupported, c.GetLocation(), "collation %q is not supported; text compares by its bytes (collation \"C\")", name)
	}
	return b.expr(s, c.GetArg())
}
