package bind

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

func hasAggregateSyntax(f *pg.FuncCall) bool {
	return f.GetAggStar() || f.GetAggDistinct() || f.GetAggFilter() != nil || len(f.GetAggOrder()) > 0
}

// functionCall binds a call of any kind of function.
func (b *binder) functionCall(s *scope, f *pg.FuncCall) (*tree.Expr, error) {
	if f.GetOver() != nil {
		return b.windowCall(s, f)
	}
	name := ast.FunctionName(f)
	if _, ok := windowFunctions[name]; ok {
		return nil, b.errorAt(dberr.InvalidSQL, "42809", f.GetLocation(), "window function %s requires an OVER clause", name)
	}
	if builtin.IsAggregate(name) {
		return b.aggregateCall(s, f)
	}
	if (name == "ifnull" || name == "nvl") && len(f.GetArgs()) == 2 && !hasAggregateSyntax(f) {
		return b.ifNull(s, f.GetArgs())
	}
	e, err := b.plainCall(s, f)
	switch {
	case err != nil:
		return nil, err
	case hasAggregateSyntax(f):
		return nil, b.errorAt(dberr.InvalidSQL, "42809", f.GetLocation(), "%s is not an aggregate function", name)
	case returnsSet(e):
		return b.expansion(s.level, e)
	}
	return e, nil
}

// plainCall binds the name and the arguments of a call, and further arguments after them.
func (b *binder) plainCall(s *scope, f *pg.FuncCall, further ...*tree.Expr) (*tree.Expr, error) {
	if f.GetFuncVariadic() {
		return nil, b.unsupported(f.GetLocation(), "VARIADIC")
	}
	var args []*tree.Expr
	var argNames []string
	for _, n := range f.GetArgs() {
		if named := n.GetNamedArgExpr(); named != nil {
			n, argNames = named.GetArg(), append(argNames, named.GetName())
		} else if len(argNames) > 0 {
			return nil, b.errorAt(dberr.InvalidSQL, "42601", ast.Location(n), "positional argument cannot follow named argument")
		}
		e, err := b.expr(s, n)
		if err != nil {
			return nil, err
		}
		args = append(args, e)
	}
	name := ast.FunctionName(f)
	if isInternal(name) {
		return nil, b.errorAt(dberr.InvalidSQL, "42883", f.GetLocation(), "function %s does not exist", name)
	}
	if e, err := b.catalogCall(name, args); e != nil || err != nil {
		return e, err
	}
	if t, isType, err := types.Named(name, nil); isType && err == nil && len(args) == 1 && len(builtin.Named(name)) == 0 {
		return b.cast(args[0], t) // date(x)
	}
	if err := b.numberArguments(name, f.GetArgs(), args); err != nil {
		return nil, err
	}
	e, err := b.resolve(cmp.Or(name, strings.Join(ast.Names(f.GetFuncname()), ".")), append(args, further...), argNames, f.GetAggWithinGroup())
	return e, b.located(err, f.GetLocation())
}

// expansion computes a set-returning call in the select list by an Expand above those that its arguments need.
func (b *binder) expansion(l *level, call *tree.Expr) (*tree.Expr, error) {
	if !l.allowsSets {
		return nil, b.errorAt(dberr.Unsupported, "0A000", -1, "set-returning functions are not allowed in %s", cmp.Or(l.clause, "this clause"))
	}
	depth := 0
	for _, slot := range tree.Outer(call).List() {
		depth = max(depth, l.setDepth[slot])
	}
	if depth == len(l.expansions) {
		l.expansions = append(l.expansions, &tree.Node{Op: tree.Expand})
	}
	n := l.expansions[depth]
	if i := slices.IndexFunc(n.Exprs, func(e *tree.Expr) bool { return tree.Equal(e, call) }); i >= 0 {
		return tree.NewColumn(n.Slots[i], call.Type), nil
	}
	result := b.newSlot(l, call.Type)
	n.Slots, n.Exprs = append(n.Slots, result.Slot), append(n.Exprs, call)
	if l.setDepth == nil {
		l.setDepth = map[tree.Slot]int{}
	}
	l.setDepth[result.Slot] = depth + 1
	return result, nil
}

// fold binds the arguments, FILTER and ORDER BY of an aggregate.
func (b *binder) fold(s *scope, f *pg.FuncCall) (*tree.Fold, error) {
	order, err := b.sortKeys(s, f.GetAggOrder())
	if err != nil {
		return nil, err
	}
	var sorted []*tree.Expr
	for i := 0; i < len(order) && f.GetAggWithinGroup(); i++ {
		sorted = append(sorted, order[i].Expr)
	}
	call, err := b.plainCall(s, f, sorted...)
	switch name := ast.FunctionName(f); {
	case err != nil:
		return nil, err
	case call.Func == nil || call.Func.Aggregate == nil:
		return nil, b.errorAt(dberr.InvalidSQL, "42809", f.GetLocation(), "%s is not a window function nor an aggregate function", name)
	case call.Func.OrderedSet && !f.GetAggWithinGroup():
		return nil, b.errorAt(dberr.InvalidSQL, "42809", f.GetLocation(), "WITHIN GROUP is required for ordered-set aggregate %s", name)
	case slices.ContainsFunc(sorted, (*tree.Expr).HasSubquery):
		return nil, b.unsupported(f.GetLocation(), "a subquery in WITHIN GROUP")
	}
	out := &tree.Fold{Func: call.Func, Type: call.Type, Args: call.Args, Distinct: f.GetAggDistinct(), Order: order}
	if out.Distinct && len(order) == 0 && call.Func.OrderSensitive && !call.Args[0].HasSubquery() {
		out.Order = []tree.SortKey{{Expr: call.Args[0]}} // PostgreSQL finds duplicates by sorting, and programs rely on it
	}
	if f.GetAggFilter() != nil {
		out.Filter, err = b.condition(s, f.GetAggFilter(), "FILTER")
	}
	return out, err
}

func (b *binder) sortKeys(s *scope, list []*pg.Node) ([]tree.SortKey, error) {
	var keys []tree.SortKey
	for _, n := range list {
		e, err := b.typedExpr(s, n.GetSortBy().GetNode())
		if err != nil {
			return nil, err
		}
		key, err := b.sortKey(n.GetSortBy(), e)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

const aggregateArguments = "the arguments of an aggregate function"

// aggregateCall adds an aggregate to the innermost query whose columns it reads.
func (b *binder) aggregateCall(s *scope, f *pg.FuncCall) (*tree.Expr, error) {
	leave := s.level.enter(cmp.Or(s.level.clause, aggregateArguments))
	fold, err := b.fold(s, f)
	leave()
	if err != nil {
		return nil, err
	}
	reads := (&tree.Node{Calls: []*tree.Fold{fold}}).Outer().List()
	owner := s.level
	for l := s.level; l != nil; l = l.parent {
		if slices.ContainsFunc(reads, func(slot tree.Slot) bool { return b.owners[slot] == l }) {
			owner = l
			break
		}
	}
	switch owner.clause {
	case "":
		if isExactAverage(fold) {
			return b.sumOverCount(owner, fold)
		}
		return b.addFold(owner, &owner.aggregates, fold), nil
	case "WHERE":
		return nil, b.errorAt(dberr.InvalidSQL, "42803", f.GetLocation(), "aggregate functions are not allowed in WHERE: conditions on groups stand in HAVING")
	case aggregateArguments:
		return nil, b.errorAt(dberr.InvalidSQL, "42803", f.GetLocation(), "aggregate function calls cannot be nested")
	}
	return nil, b.errorAt(dberr.InvalidSQL, "42803", f.GetLocation(), "aggregate functions are not allowed in %s", owner.clause)
}

// addFold returns the result of a call of an Aggregate or a Window. Equal calls are computed once.
func (b *binder) addFold(owner *level, n *tree.Node, fold *tree.Fold) *tree.Expr {
	i := slices.IndexFunc(n.Calls, func(other *tree.Fold) bool {
		return other.Func == fold.Func && other.Name == fold.Name && other.Distinct == fold.Distinct &&
			slices.EqualFunc(other.Args, fold.Args, tree.Equal) && tree.Equal(other.Filter, fold.Filter) &&
			tree.EqualOrder(other.Order, fold.Order) && (fold.Frame == nil || *other.Frame == *fold.Frame)
	})
	if i >= 0 {
		return tree.NewColumn(n.Slots[i], fold.Type)
	}
	result := b.newSlot(owner, fold.Type)
	n.Calls, n.Slots = append(n.Calls, fold), append(n.Slots, result.Slot)
	return result
}
