package bind

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

var comparisons = map[string]tree.ExprOp{"=": tree.Eq, "<>": tree.Ne, "!=": tree.Ne, "<": tree.Lt, "<=": tree.Le, ">": tree.Gt, ">=": tree.Ge}

func (b *binder) operatorExpr(s *scope, e *pg.A_Expr) (*tree.Expr, error) {
	name := strings.TrimPrefix(strings.Join(ast.Names(e.GetName()), "."), "pg_catalog.")
	var nodes []*pg.Node
	if e.GetLexpr() != nil {
		nodes = append(nodes, e.GetLexpr())
	}
	if list := e.GetRexpr().GetList(); list != nil {
		nodes = append(nodes, list.GetItems()...)
	} else {
		nodes = append(nodes, e.GetRexpr())
	}
	args, err := b.exprs(s, nodes)
	if err != nil {
		return nil, err
	}
	switch kind := e.GetKind(); kind {
	case pg.A_Expr_Kind_AEXPR_OP_ANY, pg.A_Expr_Kind_AEXPR_OP_ALL:
		if operand := e.GetRexpr().GetTypeCast().GetArg(); ast.Untyped(operand) && ignoresCast(args[0].Type, args[1].Type) {
			if args[1], err = b.expr(s, operand); err != nil {
				return nil, err
			}
		}
		return b.quantified(name, args[0], args[1], kind == pg.A_Expr_Kind_AEXPR_OP_ALL)
	case pg.A_Expr_Kind_AEXPR_DISTINCT, pg.A_Expr_Kind_AEXPR_NOT_DISTINCT:
		same, err := b.compare(tree.NotDistinct, args[0], args[1])
		return negatedIf(kind == pg.A_Expr_Kind_AEXPR_DISTINCT, same), err
	case pg.A_Expr_Kind_AEXPR_NULLIF:
		return b.nullIf(args[0], args[1])
	case pg.A_Expr_Kind_AEXPR_IN:
		in, err := b.inList(args[0], args[1:])
		return negatedIf(name != "=", in), err
	case pg.A_Expr_Kind_AEXPR_BETWEEN, pg.A_Expr_Kind_AEXPR_NOT_BETWEEN, pg.A_Expr_Kind_AEXPR_BETWEEN_SYM, pg.A_Expr_Kind_AEXPR_NOT_BETWEEN_SYM:
		within, err := b.between(args[0], args[1], args[2], strings.HasSuffix(kind.String(), "SYM"))
		return negatedIf(strings.Contains(kind.String(), "NOT"), within), err
	}
	return b.operator(name, args...)
}

func (b *binder) operator(name string, args ...*tree.Expr) (*tree.Expr, error) {
	if op, ok := comparisons[name]; ok && len(args) == 2 {
		return b.compare(op, args[0], args[1])
	}
	if len(args) == 2 && !b.dialect.postgres {
		return b.releasedOperator(name, args[0], args[1])
	}
	return b.call(name, args...)
}

// releasedOperator binds the binary operators that type an untyped operand in their own way in the released dialect.
func (b *binder) releasedOperator(name string, left, right *tree.Expr) (_ *tree.Expr, err error) {
	switch {
	case name == "-" && left.Type.Is(types.Time) && isUnknown(right):
		if right, err = b.fromUnknown(right, types.Interval); err != nil {
			return nil, err
		}
	case name != "+" && name != "-" && name != "*":
	case left.Type.Is(types.Numeric) && isNullLiteral(right):
		return b.keepUntyped(right), nil
	case right.Type.Is(types.Numeric) && isNullLiteral(left):
		return b.keepUntyped(left), nil
	}
	return b.call(name, left, right)
}

// compare binds a comparison, which exists for every type.
func (b *binder) compare(op tree.ExprOp, left, right *tree.Expr) (*tree.Expr, error) {
	args := []*tree.Expr{left, right}
	if err := cmp.Or(b.documentOperands(args), b.booleansAsNumbers(args), b.adaptParams(args)); err != nil {
		return nil, err
	}
	if _, _, ok := commonType(typesOf(args)); !ok {
		return nil, b.errorAt(dberr.InvalidArgument, "42883", -1, "cannot compare %s with %s: cast one of them", args[0].Type, args[1].Type)
	}
	return tree.NewCondition(op, args...), b.comparable(args)
}

// adaptParams converts the parameters that have no common type with the first other operand. JSON has few types, so
// clients send a number for a text or a timestamp. An integer literal may stand for a timestamp too.
func (b *binder) adaptParams(args []*tree.Expr) (err error) {
	at := slices.IndexFunc(args, func(e *tree.Expr) bool { return e.Op != tree.Param && e.Op != tree.Const })
	for i := 0; at >= 0 && i < len(args) && err == nil; i++ {
		e, to := args[i], args[at].Type
		if _, _, ok := commonType([]types.Type{e.Type, to}); ok || e.Op != tree.Param && e.Op != tree.Const {
			continue
		}
		switch to.Modifier = (types.Modifier{}); {
		case isInteger(e.Type) && to.Category() == types.CategoryDateTime:
			args[i], err = b.call("from_units", e, tree.NewConst(datum.Zero(to.ResultColumn("").Type), to))
		case e.Op == tree.Param && to.Category() != types.CategoryNumeric:
			if e, err = b.cast(e, types.Text); err == nil {
				args[i], err = b.cast(e, to)
			}
		}
	}
	return err
}

// comparable converts the operands of comparisons in place to a common type.
func (b *binder) comparable(args []*tree.Expr) (err error) {
	padded := slices.ContainsFunc(args, func(e *tree.Expr) bool { return e.Type.Padded })
	single := slices.ContainsFunc(args, func(e *tree.Expr) bool { return e.Type.Is(types.Float4) })
	common, _, _ := commonType(typesOf(args))
	integers := isInteger(common) && !slices.ContainsFunc(args, func(e *tree.Expr) bool { return e.Type.CatalogOID != 0 })
	object := slices.IndexFunc(args, func(e *tree.Expr) bool { return objectKind(e.Type) != "" })
	for i, e := range args {
		switch {
		case integers && isUnknown(e) && e.Op == tree.Param: // a value beyond the column's range matches no row
			args[i], err = b.cast(e, types.Int8)
		case object >= 0 && isUnknown(e):
			args[i], err = b.cast(e, args[object].Type)
		case padded && isUnknown(e): // the trailing spaces of a char(n) mean nothing
			args[i], err = b.cast(e, types.Type{ID: types.Text.ID, Modifier: types.Modifier{Padded: true}})
		case single && (e.Op == tree.Param && e.Type.Is(types.Float8)): // a real equals the number that was written to it
			args[i], err = b.cast(e, types.Float4)
		}
		if err != nil {
			return err
		}
	}
	return b.coerceAll(args, "comparison")
}

func (b *binder) nullIf(value, other *tree.Expr) (*tree.Expr, error) {
	if isUnknown(value) {
		pair := []*tree.Expr{value, other}
		if err := b.comparable(pair); err != nil {
			return nil, err
		}
		value, other = pair[0], pair[1]
	}
	if pair := []*tree.Expr{value, other}; b.dialect.promotesNullIf(value.Type, other.Type) {
		if err := b.comparable(pair); err != nil {
			return nil, err
		}
		value = relabel(pair[0], b.dialect.computed(pair[0].Type))
	}
	return b.once(value, func(value *tree.Expr) (*tree.Expr, error) {
		equal, err := b.compare(tree.Eq, value, other)
		return &tree.Expr{Op: tree.Case, Type: value.Type, Args: []*tree.Expr{equal, tree.NewConst(datum.Null, value.Type), value}}, err
	})
}

func (b *binder) between(value, low, high *tree.Expr, symmetric bool) (*tree.Expr, error) {
	within := func(value, low, high *tree.Expr) (*tree.Expr, error) {
		above, err := b.compare(tree.Ge, value, low)
		if err != nil {
			return nil, err
		}
		below, err := b.compare(tree.Le, value, high)
		return tree.NewCondition(tree.And, above, below), err
	}
	return b.once(value, func(value *tree.Expr) (*tree.Expr, error) {
		if !symmetric {
			return within(value, low, high)
		}
		return b.once(low, func(low *tree.Expr) (*tree.Expr, error) {
			return b.once(high, func(high *tree.Expr) (*tree.Expr, error) {
				forwards, err := within(value, low, high)
				if err != nil {
					return nil, err
				}
				backwards, err := within(value, high, low)
				return tree.NewCondition(tree.Or, forwards, backwards), err
			})
		})
	})
}

// inList binds value IN (list). Items without a common type are compared one by one.
func (b *binder) inList(value *tree.Expr, list []*tree.Expr) (*tree.Expr, error) {
	args := append([]*tree.Expr{value}, list...)
	if err := b.adaptParams(args); err != nil {
		return nil, err
	}
	if _, _, ok := commonType(typesOf(args)); ok && len(list) > 1 {
		if err := b.comparable(args); err != nil {
			return nil, err
		}
		return tree.NewCondition(tree.In, args[0], &tree.Expr{Op: tree.List, Type: types.ArrayOf(args[0].Type), Args: args[1:]}), nil
	}
	if len(list) == 1 {
		return b.compare(tree.Eq, value, list[0])
	}
	return b.once(value, func(value *tree.Expr) (*tree.Expr, error) {
		either := tree.NewCondition(tree.Or)
		for _, item := range list {
			equal, err := b.compare(tree.Eq, value, item)
			if err != nil {
				return nil, err
			}
			either.Args = append(either.Args, equal)
		}
		return either, nil
	})
}

// ignoresCast reports whether the cast in value = ANY($1::type[]) is dropped. Released versions read the elements with
// the type of the value, so $1::int[] can hold bigints, and $1::text[] can be compared with UUIDs.
func ignoresCast(value, array types.Type) bool {
	if !array.IsArray() || array.Elem.CatalogOID != 0 {
		return false
	}
	_, _, ok := commonType([]types.Type{value, *array.Elem})
	return !ok || value.Is(types.Int8) && array.Elem.IsInteger()
}

// unknownArray reads a literal or a parameter as an array whose elements are compared with values of a type.
func (b *binder) unknownArray(array *tree.Expr, value types.Type) (*tree.Expr, error) {
	if value.Padded { // the trailing spaces of a char(n) mean nothing
		return b.cast(array, types.ArrayOf(types.Type{ID: types.Text.ID, Modifier: types.Modifier{Padded: true}}))
	}
	if value.Is(types.Numeric) { // the elements are not rounded to the scale of the value
		value = types.Numeric
	}
	return b.fromUnknown(array, types.ArrayOf(value))
}

// quantified binds value op ANY (array) and value op ALL (array).
func (b *binder) quantified(name string, value, array *tree.Expr, all bool) (_ *tree.Expr, err error) {
	if isUnknown(array) {
		if value, err = b.resolved(value); err != nil {
			return nil, err
		}
		if array, err = b.unknownArray(array, value.Type); err != nil {
			return nil, err
		}
	}
	if array.Op == tree.Param && !array.Type.Is(types.Vector) {
		return nil, b.errorAt(dberr.InvalidArgument, "42809", -1, "parameter $%d of ANY or ALL is not an array: send [1,2,3], or {1,2,3} as text", array.Index+1)
	}
	if array.Type.Is(types.Vector) {
		if array, err = b.cast(array, types.ArrayOf(types.Float4)); err != nil {
			return nil, err
		}
	}
	if !array.Type.IsArray() {
		return nil, b.errorAt(dberr.InvalidSQL, "42809", -1, "op ANY/ALL (array) requires array on right side")
	}
	if op := comparisons[name]; op == tree.Eq && !all || op == tree.Ne && all {
		var equal *tree.Expr
		array, err = b.mapArray(array, func(element *tree.Expr) (_ *tree.Expr, err error) {
			if equal, err = b.compare(tree.Eq, value, element); err != nil {
				return nil, err
			}
			return equal.Args[1], nil
		})
		if err != nil {
			return nil, err
		}
		return negatedIf(all, tree.NewCondition(tree.In, equal.Args[0], array)), nil
	}
	return b.once(value, func(value *tree.Expr) (*tree.Expr, error) {
		element := b.newSlot(nil, *array.Type.Elem)
		test, err := b.test(name, value, element)
		if err != nil {
			return nil, err
		}
		search := tree.NewCondition(tree.AnyElement, array, negatedIf(all, test))
		search.Slot = element.Slot
		return negatedIf(all, search), nil
	})
}

// test binds the operator of ANY or ALL.
func (b *binder) test(name string, left, right *tree.Expr) (*tree.Expr, error) {
	e, err := b.operator(name, left, right)
	if err == nil && !e.Type.Is(types.Bool) {
		err = b.errorAt(dberr.InvalidSQL, "42809", -1, "the operator of ANY or ALL must yield boolean, not %s", e.Type)
	}
	return e, err
}
