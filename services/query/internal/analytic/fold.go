package analytic

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// This file translates aggregates and window functions.

func (g *generator) aggregate(n *tree.Node, in relation) relation {
	r := relation{columns: scope{}, worthwhile: true}
	var list []string
	keys := g.keys(&in, n.Keys)
	for i, key := range keys {
		r.columns[n.Slots[i]] = g.define(&list, key)
		r.order = append(r.order, sortKey{column: r.columns[n.Slots[i]]})
	}
	for i, call := range n.Calls {
		r.columns[n.Slots[len(keys)+i]] = g.folded(&list, g.aggregateCall(call, in.columns))
	}
	if g.require(len(list) > 0) {
		r.name = g.step("SELECT " + strings.Join(list, ", ") + " FROM " + in.name + clause(" GROUP BY ", texts(keys), ", "))
	}
	return r
}

// folded defines the column of an aggregate or a window function. DuckDB never substitutes such a call for its column.
func (g *generator) folded(list *[]string, call fragment) fragment {
	return g.define(list, fragment{text: g.cast(call, call.typ).text, typ: call.typ, size: 1})
}

// simpleCall matches the templates that DISTINCT, FILTER and OVER can be added to.
var simpleCall = regexp.MustCompile(`^\w+\([^()]*\)$`)

func (g *generator) aggregateCall(call *tree.Fold, columns scope) fragment {
	template := call.Func.EngineCall(arguments(call.Args), call.Type)
	if !g.require(simpleCall.MatchString(template) && !call.Func.OrderSensitive && !call.Func.OrderedSet) {
		return fragment{}
	}
	args := make([]fragment, len(call.Args))
	for i, arg := range call.Args {
		args[i] = g.expr(arg, columns)
		g.require(!call.Distinct || isComparable(arg.Type))
	}
	if call.Distinct {
		template = strings.Replace(template, "(", "(DISTINCT ", 1)
	}
	if call.Filter != nil {
		filter := g.expr(call.Filter, columns)
		for i, arg := range args {
			if !arg.column { // DuckDB evaluates the arguments for the rejected rows too, where they may fail
				args[i] = g.combine(arg.typ, "(CASE WHEN $1 THEN $2 END)", filter, arg)
			}
		}
		args = append(args, filter)
		template += " FILTER (WHERE $" + strconv.Itoa(len(args)) + ")"
	}
	return g.combine(call.Type, template, args...)
}

func (g *generator) window(n *tree.Node, r relation) relation {
	keys, order := g.keys(&r, n.Keys), g.sortKeys(&r, n.Order)
	total := slices.Concat(order, r.order)
	columns := r.columns.with(nil)
	var list []string
	for i, call := range n.Calls {
		f, frame, positional := g.windowCall(call, r.columns)
		by := order
		if positional {
			by = total
		}
		f.text += " OVER (" + clause("PARTITION BY ", texts(keys), ", ") + orderBy(by) + frame + ")"
		columns[n.Slots[i]] = g.folded(&list, f)
	}
	name := g.step("SELECT *" + clause(", ", list, ", ") + " FROM " + r.name)
	return relation{name: name, columns: columns, order: slices.Concat(ascending(keys), total), worthwhile: true}
}

// windowCall returns a call and its frame clause. positional says that the result depends on the order among peers.
func (g *generator) windowCall(call *tree.Fold, columns scope) (f fragment, frame string, positional bool) {
	if call.Func != nil {
		return g.aggregateCall(call, columns), g.frame(call.Frame), call.Frame.Unit == "rows"
	}
	argument := func(i int) fragment { return g.cast(g.expr(call.Args[i], columns), call.Type) }
	switch call.Name {
	case "rank", "dense_rank", "percent_rank", "cume_dist", "row_number":
		return g.combine(call.Type, call.Name+"()"), "", call.Name == "row_number"
	case "ntile":
		return g.combine(call.Type, "ntile("+g.smallConstant(call.Args[0], 1)+")"), "", true
	case "lag", "lead":
		return g.combine(call.Type, call.Name+"($1, "+g.smallConstant(call.Args[1], 0)+", $2)", argument(0), argument(2)), "", true
	case "first_value", "last_value":
		// Breaking ties changes the peers, so the result must not depend on them.
		g.require(call.Frame.Unit == "rows" || call.Frame.Start.Unbounded && (call.Frame.End.Unbounded || call.Name == "first_value"))
		return g.combine(call.Type, call.Name+"($1)", argument(0)), g.frame(call.Frame), true
	}
	g.refused = true
	return f, "", false
}

func (g *generator) frame(f *tree.Frame) string {
	g.require(f.Exclude == "" && f.Unit != "groups")
	bound := func(b tree.Bound) string {
		direction := " FOLLOWING"
		if b.Preceding {
			direction = " PRECEDING"
		}
		switch {
		case b.Unbounded:
			return "UNBOUNDED" + direction
		case b.Offset == nil:
			return "CURRENT ROW"
		}
		g.require(f.Unit == "rows")
		return g.smallConstant(b.Offset, 0) + direction
	}
	return " " + strings.ToUpper(cmp.Or(f.Unit, "range")) + " BETWEEN " + bound(f.Start) + " AND " + bound(f.End)
}

// smallConstant writes an integer constant that is at least least. The engines differ in their errors for others.
func (g *generator) smallConstant(e *tree.Expr, least int64) string {
	e = e.Unlabeled()
	n := e.Value.AsInt()
	g.require(e.Op == tree.Const && e.Type.IsInteger() && !e.Value.IsNull() && n >= least && n <= math.MaxInt32)
	return strconv.FormatInt(n, 10)
}
