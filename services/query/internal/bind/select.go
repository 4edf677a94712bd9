package bind

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// resolvedQuery binds a subquery whose columns of unknown type become text.
func (b *binder) resolvedQuery(q *pg.SelectStmt, parent *scope) (*relation, error) {
	r, err := b.query(q, parent)
	if err != nil {
		return nil, err
	}
	for _, c := range r.columns {
		c.expr = b.keepUntyped(c.expr)
	}
	return r, b.resolveColumns(r.columns)
}

func (b *binder) resolveColumns(columns []*column) (err error) {
	for _, c := range columns {
		if c.expr, err = b.resolved(c.expr); err != nil {
			return err
		}
	}
	return nil
}

// query binds a SELECT, a VALUES list or a set operation.
func (b *binder) query(q *pg.SelectStmt, parent *scope) (r *relation, err error) {
	if q == nil {
		return nil, dberr.New(dberr.InvalidSQL, "a subquery must be a SELECT")
	}
	defer b.ascend()
	if err := b.descend(); err != nil {
		return nil, err
	}
	s := newLevel(parent)
	s.level.comparesExprs = len(q.GetGroupClause())+len(q.GetDistinctClause()) > 0
	s.level.hasGroupingSets = slices.ContainsFunc(q.GetGroupClause(), func(n *pg.Node) bool { return n.GetGroupingSet() != nil })
	stores, err := b.withClause(s, q)
	if err != nil {
		return nil, err
	}
	switch {
	case q.GetOp() > pg.SetOperation_SETOP_NONE:
		r, err = b.setOperation(s, q)
	case len(q.GetValuesLists()) > 0:
		r, err = b.values(s, q.GetValuesLists())
	default:
		r, err = b.simpleSelect(s, q)
	}
	if err == nil && (q.GetOp() > pg.SetOperation_SETOP_NONE || len(q.GetValuesLists()) > 0) {
		r, err = b.orderResult(s, r, q)
	}
	if err != nil {
		return nil, err
	}
	for _, with := range slices.Backward(stores) {
		with.Inputs, r.node = append(with.Inputs, r.node), with
	}
	return r, nil
}

// selection is a SELECT being bound. Its columns are the select list, followed by the expressions that only ORDER BY
// and DISTINCT ON use.
type selection struct {
	relation
	shown    int
	order    []ordered
	distinct []*column
}

// ordered is a term of ORDER BY.
type ordered struct {
	column                 *column
	descending, nullsFirst bool
}

func (b *binder) simpleSelect(s *scope, q *pg.SelectStmt) (*relation, error) {
	from, err := b.fromList(s, q.GetFromClause())
	if err != nil {
		return nil, err
	}
	inner := s.with(from.names)
	where, err := b.clause(inner, q.GetWhereClause(), "WHERE")
	if err != nil {
		return nil, err
	}
	rows := filtered(from.node, where)
	sel := &selection{relation: relation{node: rows}}
	if err := b.defineWindows(s.level, q.GetWindowClause()); err != nil {
		return nil, err
	}
	s.level.allowsWindows, s.level.allowsSets = true, true
	s.level.showsSystem = !b.Declared && q == b.source.Stmt.GetSelectStmt() &&
		len(q.GetGroupClause()) == 0 && q.GetHavingClause() == nil && len(q.GetDistinctClause()) == 0
	if sel.columns, err = b.targets(inner, q.GetTargetList()); err != nil {
		return nil, err
	}
	sel.shown = len(sel.columns)
	if err := b.orderAndDistinct(inner, sel, q); err != nil {
		return nil, err
	}
	s.level.allowsWindows, s.level.allowsSets = false, false
	if err := b.group(inner, sel, q); err != nil {
		return nil, err
	}
	if q == b.source.Stmt.GetSelectStmt() && len(s.level.windows) > 0 && sel.node == rows && len(sel.order)+len(sel.distinct) == 0 {
		sel.order = b.keyOrder(s, from.node)
	}
	for _, n := range slices.Concat(s.level.windows, s.level.expansions) {
		n.Inputs, sel.node = []*tree.Node{sel.node}, n
	}
	return b.finish(s, sel, q)
}

// keyOrder is the order of the primary key, which the rows of a single table have without ORDER BY, and which a window
// function would disturb. It is nil for any other source.
func (b *binder) keyOrder(s *scope, from *tree.Node) (order []ordered) {
	if from.Op != tree.TableScan {
		return nil
	}
	t := b.out.Tables[from.Scan.Table]
	if t.Stored == nil || t.AllUsers {
		return nil
	}
	for i := range t.Stored.Key() {
		c := t.Stored.KeyColumn(i)
		if c.Hidden {
			from.Scan.Columns, from.Slots = append(from.Scan.Columns, c.ID), append(from.Slots, b.newSlot(s.level, types.OfColumn(c)).Slot)
		}
		key := tree.NewColumn(from.Slots[slices.Index(from.Scan.Columns, c.ID)], types.OfColumn(c))
		order = append(order, ordered{column: &column{expr: key}})
	}
	return order
}

// orderResult applies ORDER BY and LIMIT to a set operation or a VALUES list.
func (b *binder) orderResult(s *scope, r *relation, q *pg.SelectStmt) (*relation, error) {
	defer s.level.enter("ORDER BY of a set operation")()
	sel := &selection{relation: *r, shown: len(r.columns)}
	if err := b.orderAndDistinct(s.with(names{columns: r.columns}), sel, q); err != nil {
		return nil, err
	}
	return b.finish(s, sel, q)
}

func (b *binder) targets(s *scope, list []*pg.Node) ([]*column, error) {
	var columns []*column
	for _, n := range list {
		more, err := b.target(s, n.GetResTarget().GetVal())
		if err != nil {
			return nil, err
		}
		if name := n.GetResTarget().GetName(); name != "" && len(more) == 1 {
			more[0].name = name
		}
		columns = append(columns, more...)
		if err := checkColumns(len(columns)); err != nil {
			return nil, err
		}
	}
	return columns, nil
}

// target binds an entry of a select list or of ROW(…). A star gives several columns.
func (b *binder) target(s *scope, n *pg.Node) ([]*column, error) {
	if ref := n.GetColumnRef(); ref != nil {
		if _, star := ast.Path(ref); star {
			return b.star(s, ref)
		}
		c, err := b.columnRef(s, ref)
		if err != nil {
			return nil, err
		}
		return []*column{{name: ast.ResultName(n), expr: c.expr, origin: c.origin}}, b.grow(c.expr.Size())
	}
	if path := n.GetAIndirection().GetIndirection(); len(path) > 0 && path[len(path)-1].GetAStar() != nil {
		row, err := b.indirection(s, n.GetAIndirection().GetArg(), path[:len(path)-1])
		if err != nil {
			return nil, err
		}
		if !row.Type.Is(types.Record) || row.HasSubquery() {
			return nil, b.unsupported(ast.Location(n), "expanding this expression with .*")
		}
		columns := fields(row)
		return columns, b.growBy(columns)
	}
	e, err := b.expr(s, n)
	return []*column{{name: ast.ResultName(n), expr: e}}, err
}

func (b *binder) orderAndDistinct(s *scope, sel *selection, q *pg.SelectStmt) error {
	for _, n := range q.GetSortClause() {
		c, err := b.resultColumn(s, sel, n.GetSortBy().GetNode(), "ORDER BY")
		if err != nil {
			return err
		}
		key, err := b.sortKey(n.GetSortBy(), nil)
		if err != nil {
			return err
		}
		sel.order = append(sel.order, ordered{c, key.Descending, key.NullsFirst})
	}
	clause := q.GetDistinctClause()
	if len(clause) == 1 && clause[0].GetNode() == nil {
		if sel.distinct = sel.columns[:sel.shown]; len(sel.columns) > sel.shown {
			return b.errorAt(dberr.InvalidSQL, "42P10", ast.Location(q.GetSortClause()[0].GetSortBy().GetNode()),
				"for SELECT DISTINCT, ORDER BY expressions must appear in select list")
		}
		return b.resolveColumns(sel.distinct)
	}
	for _, n := range clause {
		c, err := b.resultColumn(s, sel, n, "DISTINCT ON")
		if err != nil {
			return err
		}
		sel.distinct = append(sel.distinct, c)
	}
	return b.orderByDistinct(sel, q)
}

// orderByDistinct makes ORDER BY begin with the expressions of DISTINCT ON. PostgreSQL sorts by them, and programs rely
// on that order.
func (b *binder) orderByDistinct(sel *selection, q *pg.SelectStmt) error {
	leading := 0
	for leading < len(sel.order) && slices.ContainsFunc(sel.distinct, sel.order[leading].sorts) {
		leading++
	}
	other := leading < len(sel.order)
	for _, c := range sel.distinct {
		switch {
		case slices.ContainsFunc(sel.order[:leading], func(o ordered) bool { return o.sorts(c) }):
		case other:
			return b.errorAt(dberr.InvalidSQL, "42P10", ast.Location(q.GetSortClause()[leading]),
				"SELECT DISTINCT ON expressions must match initial ORDER BY expressions")
		default:
			sel.order = append(sel.order, ordered{column: c})
		}
	}
	return nil
}

func (o ordered) sorts(c *column) bool { return tree.Equal(o.column.expr, c.expr) }

// sortKey reads the direction of an ORDER BY term.
func (b *binder) sortKey(by *pg.SortBy, e *tree.Expr) (tree.SortKey, error) {
	if len(by.GetUseOp()) > 0 {
		return tree.SortKey{}, b.unsupported(by.GetLocation(), "ORDER BY … USING")
	}
	descending, nulls := by.GetSortbyDir() == pg.SortByDir_SORTBY_DESC, by.GetSortbyNulls()
	nullsFirst := nulls == pg.SortByNulls_SORTBY_NULLS_FIRST || descending && nulls != pg.SortByNulls_SORTBY_NULLS_LAST
	return tree.SortKey{Expr: e, Descending: descending, NullsFirst: nullsFirst}, nil
}

// resultColumn finds the column that ORDER BY or DISTINCT ON means, and adds it if the select list does not have it.
func (b *binder) resultColumn(s *scope, sel *selection, n *pg.Node, clause string) (*column, error) {
	c, err := b.namedResult(sel, n, clause)
	if c != nil || err != nil {
		return c, err
	}
	e, err := b.typedExpr(s, n)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(sel.columns, func(c *column) bool { return tree.Equal(c.expr, e) }); i >= 0 {
		return sel.columns[i], nil
	}
	sel.columns = append(slices.Clip(sel.columns), &column{expr: e})
	return sel.columns[len(sel.columns)-1], checkColumns(len(sel.columns))
}

// namedResult finds an entry of the select list by its position or name; nil if the node is neither.
func (b *binder) namedResult(sel *selection, n *pg.Node, clause string) (found *column, err error) {
	shown := sel.columns[:sel.shown]
	if position, ok := ast.Integer(n); ok {
		if position < 1 || position > int64(len(shown)) {
			return nil, b.errorAt(dberr.InvalidSQL, "42P10", ast.Location(n), "%s position %d is not in select list: there are %d results", clause, position, len(shown))
		}
		return shown[position-1], b.resolveColumns(shown[position-1 : position])
	}
	parts, star := ast.Path(n.GetColumnRef())
	if len(parts) != 1 || star {
		return nil, nil
	}
	matches := func(c *column) bool { return c.name == parts[0] }
	if !slices.ContainsFunc(shown, matches) {
		matches = func(c *column) bool { return catalog.SameName(c.name, parts[0]) }
	}
	for _, c := range shown {
		switch {
		case !matches(c):
		case found == nil:
			found = c
		case !tree.Equal(found.expr, c.expr):
			return nil, b.errorAt(dberr.InvalidSQL, "42702", ast.Location(n), "%s \"%s\" is ambiguous: several results have this name", clause, c.name)
		}
	}
	if found != nil {
		err = b.resolveColumns([]*column{found})
	}
	return found, err
}

// finish adds DISTINCT, ORDER BY and LIMIT. Columns that these do not need are evaluated after them.
func (b *binder) finish(s *scope, sel *selection, q *pg.SelectStmt) (*relation, error) {
	keys := slices.Clone(sel.distinct)
	for _, o := range sel.order {
		keys = append(keys, o.column)
	}
	b.materialize(&sel.relation, keys, s.level)
	var order []tree.SortKey
	for _, o := range sel.order {
		order = append(order, tree.SortKey{Expr: o.column.expr, Descending: o.descending, NullsFirst: o.nullsFirst})
	}
	distinctOn := len(q.GetDistinctClause()) > 0 && q.GetDistinctClause()[0].GetNode() != nil
	if !distinctOn {
		sel.node = distinct(sel.node, sel.distinct)
	}
	if len(order) > 0 {
		sel.node = unary(tree.Sort, sel.node)
		sel.node.Order = order
	}
	if distinctOn {
		sel.node = distinct(sel.node, sel.distinct)
	}
	r := &relation{node: sel.node, columns: sel.columns[:sel.shown]}
	if q.GetLimitCount() == nil && q.GetLimitOffset() == nil {
		return r, nil
	}
	r.node = unary(tree.Limit, r.node)
	if q.GetLimitOption() == pg.LimitOption_LIMIT_OPTION_WITH_TIES {
		r.node.Order = slices.Clone(order)
	}
	var err error
	if r.node.Limit, err = b.rowCount(s, q.GetLimitCount(), "LIMIT"); err == nil {
		r.node.Offset, err = b.rowCount(s, q.GetLimitOffset(), "OFFSET")
	}
	return r, err
}

func distinct(input *tree.Node, columns []*column) *tree.Node {
	if len(columns) == 0 {
		return input
	}
	n := unary(tree.Distinct, input)
	for _, c := range columns {
		n.Keys = append(n.Keys, c.expr)
	}
	return n
}

// rowCount binds LIMIT, OFFSET or the offset of a window frame; nil for a nil node.
func (b *binder) rowCount(s *scope, n *pg.Node, clause string) (*tree.Expr, error) {
	if n == nil {
		return nil, nil
	}
	defer s.level.enter(clause)()
	e, err := b.expr(s, n)
	if err != nil {
		return nil, err
	}
	count, err := b.coerce(e, types.Int8, builtin.Assignment)
	if count == nil && err == nil {
		err = b.errorAt(dberr.InvalidSQL, "42804", ast.Location(n), "argument of %s must be type bigint, not type %s", clause, e.Type)
	}
	return count, b.within(eval.ConversionError(err), n)
}
