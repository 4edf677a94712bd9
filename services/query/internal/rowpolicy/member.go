package rowpolicy

import (
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
)

// member is a subquery on one table: SELECT column FROM table WHERE filter. column is 0 when only matters whether there is a row.
type member struct {
	table  *catalog.Table
	column uint32
	filter *exprv1.Expr
	// negated: somewhere above it is a NOT, so that FALSE and unknown are not the same.
	negated bool
}

// subquery binds EXISTS (SELECT …) and value IN (SELECT …). They mean the same where the subquery names the outer row, and both become the second form.
func (b *binder) subquery(link *pg.SubLink, negated bool) (*exprv1.Expr, error) {
	at := link.GetLocation()
	q := link.GetSubselect().GetSelectStmt()
	inner, err := b.inner(q, at)
	if err != nil {
		return nil, err
	}
	in, operator := false, ""
	if names := link.GetOperName(); len(names) == 1 {
		operator = names[0].GetString_().GetSval()
	}
	switch kind := link.GetSubLinkType(); {
	case kind == pg.SubLinkType_EXISTS_SUBLINK:
	case kind == pg.SubLinkType_ANY_SUBLINK && (operator == "" || operator == "="):
		in = true
	case kind == pg.SubLinkType_ALL_SUBLINK && operator == "<>": // value NOT IN (…)
		any := &pg.SubLink{SubLinkType: pg.SubLinkType_ANY_SUBLINK, Testexpr: link.GetTestexpr(), Subselect: link.GetSubselect(), Location: at}
		e, err := b.subquery(any, true)
		return predicate.Call("not", e), err
	default:
		return nil, b.unsupported(at, "this kind of subquery; write value IN (SELECT …) or EXISTS (SELECT …)")
	}
	m := &member{table: inner.Table, negated: negated}
	links, err := b.where(m, inner, q.GetWhereClause())
	if err != nil {
		return nil, err
	}
	if !in {
		return b.exists(m, links, at)
	}
	column := inner.column(onlyTarget(q))
	if column == 0 {
		return nil, b.unsupported(at, "a subquery whose result is not one column of its table")
	}
	if len(links) == 0 {
		value, err := b.scope.Expr(link.GetTestexpr())
		m.column = column
		return b.add(m, value), err
	}
	if negated { // a NULL among the results would make NOT IN unknown, and does nothing to NOT EXISTS
		return nil, b.unsupported(at, "NOT IN with a subquery that names columns of "+b.scope.Table.ShownName()+"; write NOT EXISTS (SELECT …)")
	}
	return b.exists(m, append(links, correlation{column, link.GetTestexpr()}), at)
}

// exists binds EXISTS: value IN (…) where one column must equal a value of the outer row.
func (b *binder) exists(m *member, links []correlation, at int32) (*exprv1.Expr, error) {
	var outer []correlation
	for _, l := range links {
		value, err := b.scope.Expr(l.value)
		if err != nil {
			return nil, err
		}
		if !hasColumns(l.value) { // it is the same for all rows
			m.filter = predicate.And(m.filter, predicate.Call("=", predicate.Column(l.column), value))
			continue
		}
		outer = append(outer, l)
	}
	if _, err := predicate.CompileFilter(m.filter, m.table); err != nil {
		return nil, err
	}
	switch len(outer) {
	case 0:
		return b.add(m, nil), nil
	case 1:
		value, err := b.scope.Expr(outer[0].value)
		if err != nil {
			return nil, err
		}
		m.column = outer[0].column
		if !m.negated {
			return b.add(m, value), nil
		}
		// EXISTS is never unknown.
		m.filter = predicate.And(m.filter, predicate.Call("is not null", predicate.Column(m.column)))
		return predicate.Call("and", predicate.Call("is not null", value), b.add(m, value)), nil
	}
	return nil, b.unsupported(at, "a subquery that compares several columns with the outer row; keep both in one column")
}

func (b *binder) add(m *member, value *exprv1.Expr) *exprv1.Expr {
	b.members = append(b.members, m)
	args := []*exprv1.Expr{predicate.Literal(datum.Int(int64(len(b.members) - 1)))}
	if value != nil {
		args = append(args, value)
	}
	return predicate.Call(memberOf, args...)
}

// inner finds the only table of a subquery.
func (b *binder) inner(q *pg.SelectStmt, at int32) (s innerScope, err error) {
	plain := len(q.GetFromClause()) == 1 && q.GetFromClause()[0].GetRangeVar() != nil && q.GetOp() == pg.SetOperation_SETOP_NONE && q.GetWithClause() == nil &&
		len(q.GetGroupClause()) == 0 && q.GetHavingClause() == nil && len(q.GetWindowClause()) == 0 && q.GetLimitCount() == nil && q.GetLimitOffset() == nil
	if !plain {
		return s, b.unsupported(at, "a subquery in a form other than SELECT column FROM table WHERE …")
	}
	v := q.GetFromClause()[0].GetRangeVar()
	namespace := v.GetSchemaname()
	if namespace == "" {
		namespace = b.namespace
	}
	t, ok := b.state.Table(namespace, v.GetRelname())
	if _, isView := b.state.View(namespace, v.GetRelname()); isView {
		return s, b.unsupported(v.GetLocation(), "the view "+v.GetRelname()+": its subqueries read tables")
	}
	switch {
	case !ok:
		return s, b.scope.Source.ErrorAt(dberr.TableNotFound, v.GetLocation(), "relation \"%s.%s\" does not exist", namespace, v.GetRelname())
	case t.Kind != catalog.SharedTable || t.Partitioned():
		return s, b.unsupported(v.GetLocation(), t.QualifiedName()+": its subqueries read SHARED tables that are not partitioned")
	}
	s.RowScope = b.scope
	s.Row = bind.Row{Table: t, Alias: v.GetAlias().GetAliasname()}
	return s, nil
}

// where divides the condition of a subquery into what is about its own table, which becomes m.filter, and the columns that equal values of the outer row.
func (b *binder) where(m *member, inner innerScope, where *ast.Node) (links []correlation, err error) {
	for _, c := range ast.Conjuncts(where) {
		c = withoutWrapping(c)
		if at := bind.FindSubquery(c); at != nil {
			return nil, b.unsupported(at.GetLocation(), "a subquery inside of a subquery")
		}
		if !inner.namesOuter(c) {
			e, err := inner.Expr(c)
			if err != nil {
				return nil, err
			}
			m.filter = predicate.And(m.filter, e)
			continue
		}
		e := c.GetAExpr()
		if e.GetKind() != pg.A_Expr_Kind_AEXPR_OP || ast.OperatorName(e) != "=" {
			return nil, b.unsupported(ast.Location(c), "a subquery that compares the outer row by anything but =")
		}
		l := correlation{inner.column(e.GetLexpr()), e.GetRexpr()}
		if l.column == 0 {
			l = correlation{inner.column(e.GetRexpr()), e.GetLexpr()}
		}
		if l.column == 0 || inner.namesOwn(l.value) {
			return nil, b.unsupported(ast.Location(c), "a subquery that compares the outer row with anything but a column of its own")
		}
		links = append(links, l)
	}
	if m.filter != nil {
		_, err = predicate.CompileFilter(m.filter, m.table)
	}
	return links, err
}

// correlation is a column of a subquery's table that must equal a value of the outer row.
type correlation struct {
	column uint32
	value  *ast.Node
}

// innerScope is what names mean in a subquery: its own columns come first.
type innerScope struct{ bind.RowScope }

// owns reports whether a column is one of the subquery's table.
func (s innerScope) owns(ref *pg.ColumnRef) bool {
	parts, star := ast.Path(ref)
	if star || len(parts) == 0 {
		return true
	}
	name := s.Alias
	if name == "" {
		name = s.Table.Name
	}
	switch len(parts) {
	case 1:
		_, ok := s.Table.Column(parts[0])
		_, system := catalog.SystemColumn(parts[0])
		return ok || system
	case 2:
		return parts[0] == name
	}
	return s.Alias == "" && parts[len(parts)-3] == s.Table.Namespace && parts[len(parts)-2] == s.Table.Name
}

func (s innerScope) namesOuter(n *ast.Node) (found bool) {
	ast.WalkColumns(n, func(ref *pg.ColumnRef) { found = found || !s.owns(ref) })
	return found
}

func (s innerScope) namesOwn(n *ast.Node) (found bool) {
	ast.WalkColumns(n, func(ref *pg.ColumnRef) { found = found || s.owns(ref) })
	return found
}

// column is the id of a column of the subquery's table; 0 for anything else.
func (s innerScope) column(n *ast.Node) uint32 {
	ref := n.GetColumnRef()
	if ref == nil || !s.owns(ref) {
		return 0
	}
	e, err := s.Expr(n)
	if err != nil {
		return 0
	}
	return e.GetColumnId()
}

func hasColumns(n *ast.Node) (found bool) {
	ast.WalkColumns(n, func(*pg.ColumnRef) { found = true })
	return found
}

func onlyTarget(q *pg.SelectStmt) *ast.Node {
	if len(q.GetTargetList()) != 1 {
		return nil
	}
	return q.GetTargetList()[0].GetResTarget().GetVal()
}
