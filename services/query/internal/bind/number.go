package bind

import (
	"cmp"
	"math"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// This file has what numbers need beyond their declarations: the types that released versions gave to some casts and
// calls, and the mixtures of numbers and booleans that they accept.

// writtenCast is a cast in the SQL text.
func (b *binder) writtenCast(e *tree.Expr, to types.Type) (*tree.Expr, error) {
	switch from := e.Type; {
	case to.Equal(b.dialect.numeric) && (from.IsInteger() || from.Is(types.Numeric) || isUnknown(e)):
		// Without a precision, the value keeps its digits. A result such as that of length has those of an integer.
		if from.Wide {
			e = relabel(e, types.Type{ID: from.ID})
		}
		return b.coerce(e, types.Numeric, builtin.Explicit)
	case to.Is(types.Numeric) && from.IsFloat(): // directly, because the default numeric may lack some of the digits
		return &tree.Expr{Op: tree.Call, Type: to, Func: builtin.FindCast(from, to).Function, Args: []*tree.Expr{e}}, nil
	case from.Long && from.Is(to):
		return b.cast(relabel(e, types.Int8), to)
	case from.Is(types.Vector) && to.IsArray():
		reals, err := b.cast(e, types.ArrayOf(types.Float4))
		if err != nil {
			return nil, err
		}
		return b.cast(reals, to)
	}
	return b.cast(e, to)
}

// numberArguments gives types to the untyped arguments and the parameters of some calls, in place.
func (b *binder) numberArguments(name string, written []*pg.Node, args []*tree.Expr) (err error) {
	isIntegerParam := func(e *tree.Expr) bool { return e.Op == tree.Param && e.Type.IsInteger() }
	isWide := func(e *tree.Expr) bool { return e.Op != tree.Param && !e.Type.Is(types.Int2) && !e.Type.Is(types.Int4) }
	switch {
	case (name == "round" || name == "trunc") && len(args) == 2 && isUnknown(args[0]):
		args[0], err = b.fromUnknown(args[0], b.dialect.numeric)
	case (name == "sum" || name == "min" || name == "max") && len(args) == 1 && isNullLiteral(args[0]):
		args[0] = b.keepUntyped(args[0])
	case name == "sum" && !b.dialect.postgres && len(args) == 1 && args[0].Type.Equal(types.Int8) && written[0].GetTypeCast() == nil:
		if slots := tree.Outer(args[0]); !slots.Empty() && slots.Without(b.counters).Empty() {
			args[0] = relabel(args[0], types.WideInt4.Computed())
		}
	case name == "generate_series" && !slices.ContainsFunc(args, isWide) && slices.ContainsFunc(args, func(e *tree.Expr) bool { return e.Op != tree.Param }):
		// An integer parameter is a bigint, but generate_series(1, $1) returns integers.
		for i := 0; i < len(args) && err == nil; i++ {
			if isIntegerParam(args[i]) {
				args[i], err = b.cast(args[i], types.Int4)
			}
		}
	}
	return err
}

// ifNull is COALESCE, except that an integer literal that fits takes the type of a smallint beside it.
func (b *binder) ifNull(s *scope, list []*pg.Node) (*tree.Expr, error) {
	args, err := b.exprs(s, list)
	if err != nil {
		return nil, err
	}
	for i, e := range args {
		if c, other := list[i].GetAConst().GetIval(), args[1-i].Type; c != nil && other.Equal(types.Int2) &&
			c.GetIval() >= math.MinInt16 && c.GetIval() <= math.MaxInt16 {
			args[i] = relabel(e, other)
		}
	}
	t, err := b.unify(args, "COALESCE")
	return &tree.Expr{Op: tree.Coalesce, Type: t, Args: args}, err
}

// forUntyped returns the declaration for bigints, if there is one and all arguments are NULL or untyped parameters. It
// decides calls that are ambiguous otherwise, such as $1 + $2 when a client describes it.
func forUntyped(args []*tree.Expr, list []*candidate) []*candidate {
	if slices.ContainsFunc(args, func(e *tree.Expr) bool { return !isUnknown(e) || e.Op == tree.Const && !e.Value.IsNull() }) {
		return nil
	}
	return slices.DeleteFunc(list, func(c *candidate) bool {
		return slices.ContainsFunc(c.declared, func(t types.Type) bool { return !t.Is(types.Int8) })
	})
}

// booleansAsNumbers casts the booleans that meet a number to its type, in place, as in flag = 1.
func (b *binder) booleansAsNumbers(exprs []*tree.Expr) (err error) {
	first := slices.IndexFunc(exprs, func(e *tree.Expr) bool { return e.Type.Category() == types.CategoryNumeric })
	for i := 0; first >= 0 && i < len(exprs) && err == nil; i++ {
		if exprs[i].Type.Is(types.Bool) {
			exprs[i], err = b.cast(exprs[i], exprs[first].Type)
		}
	}
	return err
}

// resultOfWide is a result column as clients get it. A Wide integer is an integer to PostgreSQL clients only where the
// select list itself calls the function. From a subquery or through another expression it is a bigint.
func resultOfWide(q *pg.SelectStmt, name string, e *tree.Expr) *tree.Expr {
	if !e.Type.Wide || slices.ContainsFunc(q.GetTargetList(), func(n *pg.Node) bool {
		t := n.GetResTarget()
		f := t.GetVal().GetFuncCall()
		window, isWindow := windowFunctions[ast.FunctionName(f)]
		return f != nil && (!isWindow || window.result.Wide) && cmp.Or(t.GetName(), ast.ResultName(t.GetVal())) == name
	}) {
		return e
	}
	return relabel(e, e.Type.Computed())
}

// isExactAverage reports whether a call is avg with a numeric result of its own scale, of a column and all its rows.
func isExactAverage(fold *tree.Fold) bool {
	return fold.Func.Name == "avg" && fold.Type.HasOwnScales() && fold.Filter == nil && len(fold.Order) == 0 &&
		fold.Args[0].Unlabeled().Op == tree.Column
}

// sumOverCount binds such an average as a quotient. DuckDB has no such result, but can compute the two aggregates.
func (b *binder) sumOverCount(owner *level, average *tree.Fold) (*tree.Expr, error) {
	var parts []*tree.Expr
	for _, name := range []string{"sum", "count"} {
		call, err := b.call(name, average.Args...)
		if err != nil {
			return nil, err
		}
		part := b.addFold(owner, &owner.aggregates, &tree.Fold{Func: call.Func, Type: call.Type, Args: call.Args, Distinct: average.Distinct})
		if part, err = b.coerce(part, types.Numeric, builtin.Implicit); err != nil {
			return nil, err
		}
		parts = append(parts, part)
	}
	return b.call("/", parts...)
}
