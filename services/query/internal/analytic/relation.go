package analytic

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Each operator becomes one step of a WITH clause. SQL keeps no order between steps, so a relation remembers the order
// in which the row executor would produce its rows, and the steps that depend on it sort by it.

// generator translates one subtree. After a refusal its functions return at once, with results that mean nothing.
type generator struct {
	*splitter
	out     *Subtree
	steps   []string
	refused bool

	operators, names, size int
	// nextSlot is beyond the frame and the slots that scans have added.
	nextSlot tree.Slot
	// inSubquery is set while the query of an expression is translated.
	inSubquery bool
	// whole says that a scan reads a whole table, and indexJoin that one finds its rows by those of another.
	whole, indexJoin bool
}

// relation is the result of a step.
type relation struct {
	name    string
	columns scope
	// order begins with the keys that the query asks for, of which there are required. The others break ties.
	order    []sortKey
	required int
	// joined says that the rows are pairs. They are not sorted just to break ties.
	joined bool
	// pending are conditions that also read the rows of an outer join or query, which has to apply them.
	pending []*tree.Expr
	// source is the scan whose step is this relation or one below it; nil if storage does not apply all its conditions.
	source *scanned
	// worthwhile says that DuckDB computes the relation faster than the row executor.
	worthwhile bool
}

type sortKey struct {
	column                 fragment
	descending, nullsFirst bool
}

func orderBy(keys []sortKey) string {
	var list []string
	seen := map[string]bool{}
	for _, k := range keys {
		if seen[k.column.text] {
			continue
		}
		seen[k.column.text] = true
		text, nulls := k.column.text, " NULLS LAST"
		if k.column.typ.IsFloat() { // DuckDB restores a sorted column from its key, in which -0 has become 0
			text += " + 0"
		}
		if k.descending {
			text += " DESC"
		}
		if k.nullsFirst {
			nulls = " NULLS FIRST"
		}
		list = append(list, text+nulls)
	}
	return clause(" ORDER BY ", list, ", ")
}

// clause is empty without items.
func clause(keyword string, items []string, separator string) string {
	if len(items) == 0 {
		return ""
	}
	return keyword + strings.Join(items, separator)
}

// require refuses the subtree unless ok is true. It reports whether the translation goes on.
func (g *generator) require(ok bool) bool {
	g.refused = g.refused || !ok
	return !g.refused
}

// step adds a query to the WITH clause, and returns its name.
func (g *generator) step(query string) string {
	name := "r" + strconv.Itoa(len(g.steps)+1)
	g.steps = append(g.steps, name+" AS NOT MATERIALIZED ("+query+")")
	return name
}

// define adds an expression to a select list, and returns its column.
func (g *generator) define(list *[]string, e fragment) fragment {
	g.names++
	g.require(g.names <= columnsMax)
	name := "c" + strconv.Itoa(g.names)
	*list = append(*list, e.text+" AS "+name)
	e.text, e.column = name, true
	return e
}

// computed returns columns that hold the values of expressions, and adds a step for those that are no columns yet.
func (g *generator) computed(r *relation, exprs []*tree.Expr) (columns []fragment) {
	var list []string
	for _, e := range exprs {
		f := g.expr(e, r.columns)
		if !f.column {
			f = g.define(&list, f)
		}
		columns = append(columns, f)
	}
	if len(list) > 0 {
		r.name = g.step("SELECT *, " + strings.Join(list, ", ") + " FROM " + r.name)
	}
	return columns
}

// keys is computed for expressions that are compared.
func (g *generator) keys(r *relation, exprs []*tree.Expr) []fragment {
	for _, e := range exprs {
		g.require(isComparable(e.Type))
	}
	return g.computed(r, exprs)
}

func (g *generator) sortKeys(r *relation, order []tree.SortKey) (keys []sortKey) {
	exprs := make([]*tree.Expr, len(order))
	for i, key := range order {
		exprs[i] = key.Expr
	}
	for i, column := range g.keys(r, exprs) {
		keys = append(keys, sortKey{column, order[i].Descending, order[i].NullsFirst})
	}
	return keys
}

func ascending(columns []fragment) (keys []sortKey) {
	for _, c := range columns {
		keys = append(keys, sortKey{column: c})
	}
	return keys
}

func (g *generator) relation(n *tree.Node) relation {
	if g.operators++; !g.require(g.operators <= operatorsMax) {
		return relation{}
	}
	switch n.Op {
	case tree.TableScan:
		return g.scan(n, nil)
	case tree.Filter:
		if n.Inputs[0].Op == tree.TableScan {
			return g.scan(n.Inputs[0], n.Exprs)
		}
		return g.where(g.relation(n.Inputs[0]), n.Exprs)
	case tree.Project:
		return g.project(n, g.relation(n.Inputs[0]))
	case tree.Hash:
		return g.hash(n)
	case tree.InnerJoin, tree.LeftJoin, tree.FullJoin:
		return g.join(n)
	case tree.Append:
		return g.union(n)
	case tree.Limit:
		g.require(len(n.Order) == 0)
		return g.limit(g.complete(n.Inputs[0]), rowCount{limit: n.Limit, offset: n.Offset})
	case tree.Sort:
		return g.sort(n, g.complete(n.Inputs[0]))
	case tree.Distinct:
		return g.distinct(n, g.complete(n.Inputs[0]))
	case tree.Aggregate:
		g.require(n.Sets == nil)
		return g.aggregate(n, g.complete(n.Inputs[0]))
	case tree.Window:
		return g.window(n, g.complete(n.Inputs[0]))
	}
	g.refused = true
	return relation{}
}

// complete translates the input of an operator that no condition can be moved past.
func (g *generator) complete(n *tree.Node) relation {
	r := g.relation(n)
	g.require(len(r.pending) == 0)
	return r
}

// where applies the conditions that read only the relation's columns. The others become pending.
func (g *generator) where(r relation, conditions []*tree.Expr) relation {
	own, outer := r.columns.split(conditions)
	r.pending = slices.Concat(r.pending, outer)
	if len(own) > 0 {
		r.name = g.step("SELECT * FROM " + r.name + " WHERE " + g.conjunction(own, r.columns))
		r.worthwhile = r.worthwhile || g.Always
	}
	return r
}

func (g *generator) project(n *tree.Node, r relation) relation {
	columns := g.computed(&r, n.Exprs)
	r.columns = r.columns.with(nil)
	for i, slot := range n.Slots {
		r.columns[slot] = columns[i]
	}
	return r
}

func (g *generator) sort(n *tree.Node, r relation) relation {
	count := rowCount{limit: n.Limit, offset: n.Offset, withSkipped: true}
	if n.Limit != nil && r.source != nil && r.source.step == r.name && r.required == 0 {
		r.source.sortInStorage(n.Order, count) // each partition then sends only its first rows
	}
	keys := g.sortKeys(&r, n.Order)
	r.order, r.required, r.worthwhile = append(keys, r.order...), len(keys), true
	return g.limit(r, count)
}

func (g *generator) limit(r relation, count rowCount) relation {
	if count.limit == nil && count.offset == nil || !g.require(isFixed(count.limit) && isFixed(count.offset)) {
		return r
	}
	r.name = g.step("SELECT * FROM " + r.name + orderBy(r.order) + " " + countPlaceholder(len(g.out.counts)))
	g.out.counts = append(g.out.counts, count)
	return r
}

// distinct groups if nothing but the keys is read afterwards. Otherwise it matters which row of a group is the first.
func (g *generator) distinct(n *tree.Node, r relation) relation {
	keys := g.keys(&r, n.Keys)
	if !g.require(len(keys) > 0) {
		return r
	}
	names := texts(keys)
	isKey := func(column string) bool { return slices.Contains(names, column) }
	r.worthwhile = true
	if slices.ContainsFunc(g.readAbove(n, r.columns.slots()), func(s tree.Slot) bool { return !isKey(r.columns[s].text) }) ||
		slices.ContainsFunc(r.order[:r.required], func(k sortKey) bool { return !isKey(k.column.text) }) {
		r.name = g.step("SELECT * FROM " + r.name + " QUALIFY row_number() OVER (PARTITION BY " + strings.Join(names, ", ") + orderBy(r.order) + ") = 1")
		return r
	}
	r.columns = maps.Clone(r.columns)
	maps.DeleteFunc(r.columns, func(_ tree.Slot, f fragment) bool { return !isKey(f.text) })
	r.name = g.step("SELECT DISTINCT " + strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ") + " FROM " + r.name)
	r.order, r.joined = slices.Concat(r.order[:r.required], ascending(keys)), false
	return r
}

// finish writes the statement that returns some columns of a relation.
func (g *generator) finish(r relation, slots []tree.Slot) {
	var list []string
	for _, slot := range slots {
		column := r.columns[slot]
		list, g.out.Columns = append(list, column.text), append(g.out.Columns, columnType(column.typ))
	}
	if len(list) == 0 {
		list = []string{"true"}
	}
	if r.joined && r.required == 0 {
		r.order = nil
	}
	g.out.setSQL("WITH " + strings.Join(g.steps, ",\n") + "\nSELECT " + strings.Join(list, ", ") + " FROM " + r.name + orderBy(r.order))
}

// columnType is the column type whose values are those of t.
func columnType(t types.Type) catalog.Type { return t.ResultColumn("").Type }
