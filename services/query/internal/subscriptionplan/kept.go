package subscriptionplan

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
)

// aggregates are those that can be kept: a row can be taken away from them again.
var aggregates = map[string]queryv1.Aggregate{"count": queryv1.Aggregate_AGGREGATE_COUNT, "sum": queryv1.Aggregate_AGGREGATE_SUM,
	"avg": queryv1.Aggregate_AGGREGATE_AVG, "min": queryv1.Aggregate_AGGREGATE_MIN, "max": queryv1.Aggregate_AGGREGATE_MAX}

// isKept reports whether a SELECT is answered with a result that is kept, not with the rows themselves.
func isKept(s *pg.SelectStmt) bool {
	return grouped(s) || s.GetLimitCount() != nil
}

func grouped(s *pg.SelectStmt) bool {
	return len(s.GetGroupClause()) > 0 || slices.ContainsFunc(s.GetTargetList(), func(n *pg.Node) bool {
		_, ok := aggregateOf(n.GetResTarget().GetVal())
		return ok
	})
}

// aggregateOf returns the aggregate that an expression is.
func aggregateOf(n *pg.Node) (queryv1.Aggregate, bool) {
	f := n.GetFuncCall()
	if f == nil || f.GetOver() != nil {
		return 0, false
	}
	a, ok := aggregates[functionName(f)]
	return a, ok
}

// functionName is the last part of a call's name.
func functionName(f *pg.FuncCall) string {
	if len(f.GetFuncname()) == 0 {
		return ""
	}
	return strings.ToLower(f.GetFuncname()[len(f.GetFuncname())-1].GetString_().GetSval())
}

// refusedByOldNodes is a filter that no live node knows: one that does not know the plan's result refuses the plan.
var refusedByOldNodes = predicate.Call("a result that is kept")

// keep makes plan one of a kept result.
func keep(plan *queryv1.SubscriptionPlan, t *catalog.Table, s bind.RowScope) error {
	stmt := s.Source.Stmt.GetSelectStmt()
	if t.Kind == catalog.StreamTable {
		return notKept("the rows of a STREAM table expire without a change")
	}
	if p, err := predicate.CompileFilter(plan.GetFilter(), t); err != nil {
		return err
	} else if p.TimeDependent() {
		return notKept("its condition depends on the time, so that rows enter and leave the result without a change")
	}
	r := &queryv1.KeptResult{Filter: plan.GetFilter()}
	var err error
	switch {
	case !grouped(stmt):
		r.First, err = first(stmt, t, s)
	case stmt.GetLimitCount() != nil:
		return notKept("ORDER BY and LIMIT of groups are not supported yet; subscribe to all groups")
	default:
		r.Columns, err = columns(stmt, t, s)
	}
	plan.Result, plan.Filter = r, refusedByOldNodes
	return err
}

// notKept says why the result cannot be kept up to date by changes.
func notKept(why string) error {
	return dberr.New(dberr.Unsupported, "the result of this query cannot be kept up to date: %s", why)
}

// first binds ORDER BY … LIMIT. Without ORDER BY the order is that of the primary key, as in a SELECT.
func first(stmt *pg.SelectStmt, t *catalog.Table, s bind.RowScope) (*queryv1.FirstRows, error) {
	limit, ok := stmt.GetLimitCount().GetAConst().GetVal().(*pg.A_Const_Ival)
	if !ok || limit.Ival.GetIval() < 1 {
		return nil, dberr.New(dberr.InvalidSQL, "the LIMIT of a subscription is a number above 0")
	}
	ids, err := projection(t, stmt.GetTargetList(), s.Alias)
	if err != nil {
		return nil, err
	}
	out := &queryv1.FirstRows{ColumnIds: ids, Limit: uint32(limit.Ival.GetIval())}
	for _, n := range stmt.GetSortClause() {
		by := n.GetSortBy()
		if by.GetNode().GetColumnRef() == nil || len(by.GetUseOp()) > 0 {
			return nil, notKept("ORDER BY anything other than columns is not supported yet")
		}
		e, err := s.Expr(by.GetNode())
		if err != nil {
			return nil, err
		}
		switch c, ok := t.AnyColumn(e.GetColumnId()); {
		case !ok: // the stored value is converted first
			return nil, notKept("ORDER BY a whole row or a NUMERIC without a precision is not supported yet")
		case c.Type.Kind == catalog.Embedding:
			return nil, dberr.New(dberr.InvalidSQL, "an %s has no order", c.Type)
		}
		descending := by.GetSortbyDir() == pg.SortByDir_SORTBY_DESC
		nullsFirst := descending
		if by.GetSortbyNulls() != pg.SortByNulls_SORTBY_NULLS_DEFAULT {
			nullsFirst = by.GetSortbyNulls() == pg.SortByNulls_SORTBY_NULLS_FIRST
		}
		out.Order = append(out.Order, &exprv1.OrderBy{ColumnId: e.GetColumnId(), Descending: descending, NullsFirst: nullsFirst})
	}
	return out, nil
}

// columns binds a SELECT with groups.
func columns(stmt *pg.SelectStmt, t *catalog.Table, s bind.RowScope) ([]*queryv1.ResultColumn, error) {
	by, err := groupBy(stmt, t, s)
	if err != nil {
		return nil, err
	}
	var out []*queryv1.ResultColumn
	for _, n := range stmt.GetTargetList() {
		target := n.GetResTarget()
		c, err := column(target, by, s)
		if err != nil {
			return nil, err
		}
		c.Name = target.GetName()
		if c.GetName() == "" {
			c.Name = nameOf(target.GetVal())
		}
		if c.GetName() == "" || c.GetName() == catalog.SeqColumn || slices.ContainsFunc(out, func(o *queryv1.ResultColumn) bool { return o.GetName() == c.GetName() }) {
			return nil, dberr.New(dberr.InvalidSQL, "column %d of the result needs a name of its own (not %q): write … AS name", len(out)+1, c.GetName())
		}
		out = append(out, c)
	}
	for _, g := range by {
		if !g.shown {
			return nil, dberr.New(dberr.InvalidSQL, "the GROUP BY expressions of a subscription must be in its SELECT list too, so that the client can tell which group has changed")
		}
	}
	return out, nil
}

// grouping is an expression of GROUP BY.
type grouping struct {
	expr  *exprv1.Expr
	typ   catalog.Type
	shown bool // in the SELECT list
}

// groupBy binds GROUP BY: expressions, names of the SELECT list, and positions in it.
func groupBy(stmt *pg.SelectStmt, t *catalog.Table, s bind.RowScope) ([]*grouping, error) {
	if stmt.GetGroupDistinct() {
		return nil, notKept("GROUP BY DISTINCT is not supported yet")
	}
	var out []*grouping
	for _, n := range stmt.GetGroupClause() {
		if n.GetGroupingSet() != nil {
			return nil, notKept("GROUPING SETS, ROLLUP and CUBE are not supported yet")
		}
		e, p, err := compile(meant(n, stmt.GetTargetList(), t), t, s)
		if err != nil {
			return nil, err
		}
		switch typ := p.Type(); {
		case typ.Kind == 0, typ.Kind == catalog.Embedding:
			return nil, notKept("this cannot be grouped by")
		case typ.Kind == catalog.Decimal && e.GetColumnId() == 0:
			return nil, notKept("grouping by a computed DECIMAL is not supported yet")
		default:
			out = append(out, &grouping{expr: e, typ: typ})
		}
	}
	return out, nil
}

// meant is the expression that an item of GROUP BY stands for: a column of the table before a name of the SELECT list.
func meant(n *pg.Node, targets []*pg.Node, t *catalog.Table) *pg.Node {
	if v, ok := n.GetAConst().GetVal().(*pg.A_Const_Ival); ok {
		if i := int(v.Ival.GetIval()); i >= 1 && i <= len(targets) {
			return targets[i-1].GetResTarget().GetVal()
		}
	}
	if fields := n.GetColumnRef().GetFields(); len(fields) == 1 {
		name := fields[0].GetString_().GetSval()
		if _, own := t.Column(name); !own {
			for _, target := range targets {
				if target.GetResTarget().GetName() == name {
					return target.GetResTarget().GetVal()
				}
			}
		}
	}
	return n
}

// compile binds an expression over rows and checks its types.
func compile(n *pg.Node, t *catalog.Table, s bind.RowScope) (*exprv1.Expr, *predicate.Program, error) {
	if a, ok := aggregateOf(n); ok {
		return nil, nil, dberr.New(dberr.InvalidSQL, "aggregate functions are not allowed here: %s", a)
	}
	e, err := s.Expr(n)
	if err != nil {
		return nil, nil, err
	}
	e = predicate.WithSession(e, &predicate.Env{UserID: s.Identity.UserID, Role: s.Identity.Role}) // a result is computed without a caller
	p, err := predicate.Compile(e, t)
	if err == nil && p.TimeDependent() {
		err = notKept("it depends on the time")
	}
	return e, p, err
}

// column binds one item of the SELECT list.
func column(target *pg.ResTarget, by []*grouping, s bind.RowScope) (*queryv1.ResultColumn, error) {
	if a, ok := aggregateOf(target.GetVal()); ok {
		return aggregate(a, target.GetVal().GetFuncCall(), s.Table, s)
	}
	if f := target.GetVal().GetFuncCall(); f.GetOver() != nil {
		return nil, refused("a window function: one change may alter the value of every row")
	}
	e, _, err := compile(target.GetVal(), s.Table, s)
	if dberr.Is(err, dberr.Unsupported) || dberr.FieldOf(err, dberr.FieldState) == "42803" { // an aggregate within an expression
		return nil, dberr.New(dberr.Unsupported, "%s: %w", wantedItem, err)
	}
	if err != nil {
		return nil, err
	}
	for _, g := range by {
		if proto.Equal(g.expr, e) {
			g.shown = true
			return &queryv1.ResultColumn{Type: catalog.TypeToProto(g.typ), Argument: e}, nil
		}
	}
	return nil, dberr.New(dberr.InvalidSQL, "%s", wantedItem)
}

const wantedItem = "an item of the SELECT list must appear in GROUP BY or be one of COUNT, SUM, AVG, MIN and MAX; " +
	"compute expressions over them in the client"

// nameOf is the name that a SELECT gives an item without one.
func nameOf(n *pg.Node) string {
	if fields := n.GetColumnRef().GetFields(); len(fields) > 0 {
		return fields[len(fields)-1].GetString_().GetSval()
	}
	return functionName(n.GetFuncCall())
}

func aggregate(a queryv1.Aggregate, f *pg.FuncCall, t *catalog.Table, s bind.RowScope) (*queryv1.ResultColumn, error) {
	name := strings.ToUpper(functionName(f))
	if len(f.GetAggOrder()) > 0 || f.GetAggWithinGroup() || f.GetFuncVariadic() {
		return nil, notKept("this form of " + name + " is not supported")
	}
	out := &queryv1.ResultColumn{Aggregate: a, Type: catalog.TypeToProto(catalog.Type{Kind: catalog.BigInt})}
	if f.GetAggFilter() != nil {
		e, p, err := compile(f.GetAggFilter(), t, s)
		if err != nil {
			return nil, err
		}
		if p.Type().Kind != catalog.Boolean {
			return nil, dberr.New(dberr.InvalidSQL, "argument of FILTER must be type boolean, not type %s", p.Type())
		}
		out.Filter = e
	}
	if f.GetAggStar() {
		return out, nil
	}
	if len(f.GetArgs()) != 1 {
		return nil, dberr.New(dberr.InvalidSQL, "%s takes one argument, not %d", name, len(f.GetArgs()))
	}
	e, p, err := compile(f.GetArgs()[0], t, s)
	if err != nil {
		return nil, err
	}
	typ, ok := resultType(a, p.Type())
	switch {
	case p.Type().Kind == 0:
		return nil, notKept(name + " of NULL, an INTERVAL, a computed array or a NUMERIC without a precision is not supported yet")
	case !ok:
		return nil, dberr.New(dberr.InvalidSQL, "%s of %s is not supported", name, p.Type())
	case p.Type().Kind == catalog.Decimal && e.GetColumnId() == 0:
		return nil, notKept(name + " of a computed DECIMAL is not supported yet")
	case f.GetAggDistinct() && (a == queryv1.Aggregate_AGGREGATE_SUM || a == queryv1.Aggregate_AGGREGATE_AVG):
		return nil, notKept(name + "(DISTINCT …) is not supported yet")
	}
	out.Argument, out.Type = e, catalog.TypeToProto(typ)
	out.Distinct = f.GetAggDistinct() && a == queryv1.Aggregate_AGGREGATE_COUNT // it does not matter to MIN and MAX
	return out, nil
}

// resultType is the type that a SELECT gives an aggregate of values of type t; ok is false when it has none.
func resultType(a queryv1.Aggregate, t catalog.Type) (out catalog.Type, ok bool) {
	switch a {
	case queryv1.Aggregate_AGGREGATE_COUNT:
		return catalog.Type{Kind: catalog.BigInt}, t.Kind != 0
	case queryv1.Aggregate_AGGREGATE_MIN, queryv1.Aggregate_AGGREGATE_MAX:
		return t, slices.Contains([]catalog.TypeKind{catalog.SmallInt, catalog.Int, catalog.BigInt, catalog.Float, catalog.Double, catalog.Decimal,
			catalog.Text, catalog.Timestamp, catalog.DateTime, catalog.Date, catalog.Time}, t.Kind)
	}
	if a == queryv1.Aggregate_AGGREGATE_AVG && t.Kind >= catalog.SmallInt && t.Kind <= catalog.Decimal {
		return catalog.Type{Kind: catalog.Double}, true
	}
	switch t.Kind {
	case catalog.SmallInt, catalog.Int, catalog.BigInt:
		return catalog.Type{Kind: catalog.BigInt}, true
	case catalog.Float, catalog.Double:
		return catalog.Type{Kind: catalog.Double}, true
	case catalog.Decimal:
		return catalog.Type{Kind: catalog.Decimal, Precision: decimalDigits, Scale: t.Scale}, true
	}
	return catalog.Type{}, false
}

// decimalDigits is the precision of a sum of decimals.
const decimalDigits = 38
