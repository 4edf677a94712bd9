package viewquery

import (
	"cmp"
	"fmt"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

var noPlace = protoreflect.ValueOfInt32(-1)

// Merged is a SELECT from one view as a SELECT from what the view reads, as far as that can be said in one query: all that the view shows, or rows of one table.
// It returns the tree itself when there is nothing to merge, and the views that are gone from FROM.
func Merged(state *catalogview.State, namespace string, tree *ast.Tree) (*ast.Tree, []*catalogv1.View, error) {
	q := tree.Stmt.GetSelectStmt()
	var gone []*catalogv1.View
	for {
		view := only(state, namespace, q)
		if view == nil {
			break
		}
		inner, err := Query(state, view)
		if err != nil {
			return nil, nil, err
		}
		merged := merge(q, inner, view, hidden(state, inner, view))
		if merged == nil {
			break
		}
		q, gone = merged, append(gone, view)
	}
	if gone == nil {
		return tree, nil, nil
	}
	return tree.With(&pg.Node{Node: &pg.Node_SelectStmt{SelectStmt: q}}), gone, nil
}

// only is the view that alone is in FROM; nil when there is another thing, too.
func only(state *catalogview.State, namespace string, q *pg.SelectStmt) *catalogv1.View {
	if q.GetOp() > pg.SetOperation_SETOP_NONE || q.GetWithClause() != nil || len(q.GetFromClause()) != 1 {
		return nil
	}
	v := q.GetFromClause()[0].GetRangeVar()
	if v == nil || len(v.GetAlias().GetColnames()) > 0 {
		return nil
	}
	return Named(state, namespace, v)
}

// hidden are the names of columns that the table has and the view does not show: they mean nothing to the reader.
func hidden(state *catalogview.State, inner *pg.SelectStmt, view *catalogv1.View) func(name string) bool {
	return func(name string) bool {
		if _, system := catalog.SystemColumn(name); system || name == catalog.UserIDColumn {
			return true
		}
		if len(inner.GetFromClause()) != 1 {
			return false
		}
		of := inner.GetFromClause()[0].GetRangeVar()
		if t, ok := state.Table(of.GetSchemaname(), of.GetRelname()); ok {
			_, there := t.Column(name)
			return there
		}
		if v, ok := state.View(of.GetSchemaname(), of.GetRelname()); ok {
			return slices.ContainsFunc(v.GetColumns(), func(c *catalogv1.Column) bool { return c.GetName() == catalog.FoldName(name) })
		}
		return true // a system table
	}
}

// merge makes one query of a reader's and a view's; nil when that takes two.
func merge(q, inner *pg.SelectStmt, view *catalogv1.View, hidden func(string) bool) *pg.SelectStmt {
	m := merging{alias: q.GetFromClause()[0].GetRangeVar().GetRelname(), hidden: hidden}
	if a := q.GetFromClause()[0].GetRangeVar().GetAlias().GetAliasname(); a != "" {
		m.alias = a
	}
	if m.showsAll(q) && named(inner, view) {
		return inner
	}
	if !m.begin(inner, view) || hasSubquery(q) || len(q.GetValuesLists()) > 0 {
		return nil
	}
	out, ok := proto.Clone(q).(*pg.SelectStmt) // the reader's statement is shared
	if !ok {
		return nil
	}
	cuts := inner.GetLimitCount() != nil || inner.GetLimitOffset() != nil
	plain := len(out.GetGroupClause()) == 0 && out.GetHavingClause() == nil && len(out.GetDistinctClause()) == 0 && !calls(out)
	allRows := plain && out.GetWhereClause() == nil && len(out.GetSortClause()) == 0 && out.GetLimitCount() == nil && out.GetLimitOffset() == nil
	if cuts && !allRows {
		return nil
	}
	if len(inner.GetSortClause()) > 0 && takesOrder(out) {
		return nil
	}
	m.results(out)
	m.all(out)
	if m.failed {
		return nil
	}
	if plain && len(out.GetSortClause()) == 0 {
		out.SortClause = m.ordered(inner)
	}
	if cuts {
		out.LimitCount, out.LimitOffset, out.LimitOption = inner.GetLimitCount(), inner.GetLimitOffset(), inner.GetLimitOption()
	}
	out.WhereClause = ast.And(append(ast.Conjuncts(bare(inner.GetWhereClause())), ast.Conjuncts(out.GetWhereClause())...))
	from := inner.GetFromClause()[0]
	from.GetRangeVar().Alias = &pg.Alias{Aliasname: m.alias}
	out.FromClause = []*pg.Node{from}
	return out
}

// merging has what the names of the reader's query become.
type merging struct {
	// alias is what the reader calls the view.
	alias string
	// columns are the view's, in order, with the names that the table has for them.
	columns []shown
	hidden  func(string) bool
	// failed: the reader's query names something that one query would understand otherwise.
	failed bool
}

type shown struct{ name, of string }

// showsAll reports whether a query is SELECT * FROM view, and no more.
func (m *merging) showsAll(q *pg.SelectStmt) bool {
	if len(q.GetTargetList()) != 1 || q.GetWhereClause() != nil || len(q.GetGroupClause()) > 0 || q.GetHavingClause() != nil || len(q.GetDistinctClause()) > 0 ||
		len(q.GetSortClause()) > 0 || len(q.GetWindowClause()) > 0 || q.GetLimitCount() != nil || q.GetLimitOffset() != nil {
		return false
	}
	parts, star := ast.Path(q.GetTargetList()[0].GetResTarget().GetVal().GetColumnRef())
	return star && (len(parts) == 0 || len(parts) == 1 && parts[0] == m.alias)
}

// named gives the results of a query the names that the view has for them, if that changes nothing else: ORDER BY and GROUP BY may name a result.
func named(q *pg.SelectStmt, view *catalogv1.View) bool {
	first := q
	for first.GetLarg() != nil {
		first = first.GetLarg()
	}
	if len(first.GetValuesLists()) > 0 {
		for i := range view.GetColumns() {
			if catalog.ViewColumn(view, i) != fmt.Sprintf("column%d", i+1) {
				return false
			}
		}
		return true
	}
	if len(first.GetTargetList()) != len(view.GetColumns()) {
		return false
	}
	was, now := make([]string, len(view.GetColumns())), make([]string, len(view.GetColumns()))
	for i, n := range first.GetTargetList() {
		now[i] = catalog.ViewColumn(view, i)
		if was[i] = n.GetResTarget().GetName(); was[i] == "" {
			was[i] = ast.ResultName(n.GetResTarget().GetVal())
		}
	}
	if slices.Equal(was, now) {
		return true
	}
	if first != q && (len(q.GetSortClause()) > 0 || len(first.GetSortClause()) > 0) || !freeToRename(first, was, now) {
		return false
	}
	for i, n := range first.GetTargetList() {
		if was[i] != now[i] {
			n.GetResTarget().Name = now[i]
		}
	}
	return true
}

// freeToRename reports whether results can get other names, and has ORDER BY call them by their numbers.
func freeToRename(q *pg.SelectStmt, was, now []string) bool {
	for _, n := range append(slices.Clone(q.GetGroupClause()), q.GetDistinctClause()...) {
		if parts, _ := ast.Path(n.GetColumnRef()); len(parts) == 1 && (slices.Contains(was, parts[0]) || slices.Contains(now, parts[0])) && !columnOf(q, parts[0]) {
			return false
		}
	}
	numbers := make([]*pg.Node, len(q.GetSortClause()))
	for i, n := range q.GetSortClause() {
		parts, _ := ast.Path(n.GetSortBy().GetNode().GetColumnRef())
		if len(parts) != 1 {
			continue
		}
		if at := slices.Index(was, parts[0]); at >= 0 {
			numbers[i] = ast.Number(int64(at) + 1)
		} else if slices.Contains(now, parts[0]) {
			return false
		}
	}
	for i, number := range numbers {
		if number != nil {
			q.SortClause[i].GetSortBy().Node = number
		}
	}
	return true
}

// columnOf reports whether a name is that of a column among the results, which GROUP BY means then.
func columnOf(q *pg.SelectStmt, name string) bool {
	return slices.ContainsFunc(q.GetTargetList(), func(n *pg.Node) bool {
		parts, _ := ast.Path(n.GetResTarget().GetVal().GetColumnRef())
		return len(parts) > 0 && parts[len(parts)-1] == name
	})
}

// begin finds out whether a view shows columns of one table, and which.
func (m *merging) begin(q *pg.SelectStmt, view *catalogv1.View) bool {
	if q.GetOp() > pg.SetOperation_SETOP_NONE || q.GetWithClause() != nil || len(q.GetValuesLists()) > 0 || len(q.GetGroupClause()) > 0 || q.GetHavingClause() != nil ||
		len(q.GetDistinctClause()) > 0 || len(q.GetWindowClause()) > 0 || len(q.GetFromClause()) != 1 || len(q.GetTargetList()) != len(view.GetColumns()) || hasSubquery(q) {
		return false
	}
	if v := q.GetFromClause()[0].GetRangeVar(); v == nil || len(v.GetAlias().GetColnames()) > 0 {
		return false
	}
	for i, n := range q.GetTargetList() {
		parts, star := ast.Path(n.GetResTarget().GetVal().GetColumnRef())
		if star || len(parts) == 0 || len(n.GetResTarget().GetIndirection()) > 0 {
			return false
		}
		m.columns = append(m.columns, shown{catalog.ViewColumn(view, i), parts[len(parts)-1]})
	}
	return true
}

// results writes stars out, and names the results that would get another name.
func (m *merging) results(q *pg.SelectStmt) {
	var list []*pg.Node
	for _, n := range q.GetTargetList() {
		t := n.GetResTarget()
		parts, star := ast.Path(t.GetVal().GetColumnRef())
		if !star {
			if renamed := m.renames(t.GetVal()); t.GetName() == "" && renamed {
				t.Name = ast.ResultName(t.GetVal())
			}
			list = append(list, n)
			continue
		}
		m.failed = m.failed || len(parts) > 0 && parts[len(parts)-1] != m.alias
		for _, c := range m.columns {
			name := ""
			if c.name != c.of {
				name = c.name
			}
			list = append(list, pg.MakeResTargetNodeWithNameAndVal(name, ast.Column(m.alias, c.name), -1))
		}
	}
	q.TargetList = list
}

// renames reports whether an expression has a column that the table has another name for.
func (m *merging) renames(n *pg.Node) (renamed bool) {
	ast.WalkColumns(n, func(ref *pg.ColumnRef) {
		parts, _ := ast.Path(ref)
		renamed = renamed || slices.ContainsFunc(m.columns, func(c shown) bool {
			return c.name != c.of && len(parts) > 0 && catalog.SameName(c.name, parts[len(parts)-1])
		})
	})
	return renamed
}

// all gives the columns of a query the names that the table has for them. What ORDER BY and DISTINCT ON call by the name of a result stays.
func (m *merging) all(q *pg.SelectStmt) {
	results := map[string]bool{}
	for _, n := range q.GetTargetList() {
		t := n.GetResTarget()
		if t.GetName() != "" {
			results[t.GetName()] = true
		}
		m.rename(t.GetVal())
	}
	byResult := func(list []*pg.Node) {
		for _, n := range list {
			if by := n.GetSortBy(); by != nil {
				n = by.GetNode()
			}
			if parts, _ := ast.Path(n.GetColumnRef()); len(parts) != 1 || !results[parts[0]] {
				m.rename(n)
			}
		}
	}
	byResult(q.GetSortClause())
	byResult(q.GetDistinctClause())
	m.rename(q.GetWhereClause())
	m.rename(q.GetHavingClause())
	for _, list := range [][]*pg.Node{q.GetGroupClause(), q.GetWindowClause()} {
		for _, n := range list {
			m.rename(n)
		}
	}
}

// rename gives the columns of an expression the names that the table has for them.
func (m *merging) rename(n *pg.Node) {
	ast.Walk(n, func(msg proto.Message) bool {
		ref, ok := msg.(*pg.ColumnRef)
		if !ok {
			return !m.failed
		}
		parts, star := ast.Path(ref)
		if star || len(parts) == 0 || len(parts) > 1 && parts[len(parts)-2] != m.alias {
			m.failed = true
			return false
		}
		name := parts[len(parts)-1]
		i := slices.IndexFunc(m.columns, func(c shown) bool { return catalog.SameName(c.name, name) })
		switch {
		case i >= 0 && (len(parts) > 1 || m.columns[i].name != m.columns[i].of):
			ref.Fields = ast.Column(m.alias, m.columns[i].of).GetColumnRef().GetFields()
		case i < 0: // the name of a result, or of nothing
			m.failed = m.failed || len(parts) > 1 || name == m.alias || m.hidden(name)
		}
		return true
	})
}

// ordered is the view's ORDER BY in the table's columns: the reader's query has other results, so their names and numbers would mean something else there.
func (m *merging) ordered(inner *pg.SelectStmt) []*pg.Node {
	for _, n := range inner.GetSortClause() {
		by := n.GetSortBy()
		if at := resultMeant(inner, by.GetNode()); at >= 0 {
			by.Node = ast.Column(m.alias, m.columns[at].of)
			continue
		}
		ast.WalkColumns(by.GetNode(), func(ref *pg.ColumnRef) {
			parts, _ := ast.Path(ref)
			ref.Fields = ast.Column(m.alias, parts[len(parts)-1]).GetColumnRef().GetFields()
		})
	}
	return inner.GetSortClause()
}

// resultMeant is the place, from 0, of the result that an item of ORDER BY or GROUP BY names by its number or its name alone; -1 when it names none.
func resultMeant(q *pg.SelectStmt, item *pg.Node) int {
	if number := int(item.GetAConst().GetIval().GetIval()); number >= 1 && number <= len(q.GetTargetList()) {
		return number - 1
	}
	parts, star := ast.Path(item.GetColumnRef())
	if star || len(parts) != 1 {
		return -1
	}
	return slices.IndexFunc(q.GetTargetList(), func(n *pg.Node) bool {
		return catalog.SameName(parts[0], cmp.Or(n.GetResTarget().GetName(), ast.ResultName(n.GetResTarget().GetVal())))
	})
}

// unordered are the aggregates whose answers do not depend on the order of their rows.
var unordered = map[string]bool{"count": true, "sum": true, "avg": true, "min": true, "max": true, "bool_and": true, "bool_or": true, "every": true}

// takesOrder reports whether a query's answer depends on the order in which rows come to it, as that of string_agg does.
func takesOrder(q *pg.SelectStmt) bool {
	takes := slices.ContainsFunc(q.GetDistinctClause(), func(n *pg.Node) bool { return n.GetNode() != nil }) // DISTINCT ON
	ast.Walk(q, func(m proto.Message) bool {
		if f, ok := m.(*pg.FuncCall); ok {
			name := ast.FunctionName(f)
			takes = takes || f.GetOver() != nil || builtin.IsAggregate(name) && !unordered[name]
		}
		return !takes
	})
	return takes
}

// bare takes the table's name from before the columns of a condition: there is one table, which gets another name.
func bare(n *pg.Node) *pg.Node {
	ast.WalkColumns(n, func(ref *pg.ColumnRef) { ref.Fields = ref.GetFields()[len(ref.GetFields())-1:] })
	return n
}

func hasSubquery(q *pg.SelectStmt) (found bool) {
	ast.Walk(q, func(m proto.Message) bool {
		_, is := m.(*pg.SubLink)
		found = found || is
		return !found
	})
	return found
}

// calls reports whether a result is an aggregate, or depends on other rows.
func calls(q *pg.SelectStmt) bool {
	return slices.ContainsFunc(q.GetTargetList(), func(t *pg.Node) bool {
		return ast.Has(t, func(n *pg.Node) bool {
			return n.GetFuncCall() != nil && (n.GetFuncCall().GetOver() != nil || builtin.IsAggregate(ast.FunctionName(n.GetFuncCall())))
		})
	})
}
