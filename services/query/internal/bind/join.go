package bind

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/viewquery"
)

var joinOps = map[pg.JoinType]tree.NodeOp{
	pg.JoinType_JOIN_INNER: tree.InnerJoin, pg.JoinType_JOIN_LEFT: tree.LeftJoin,
	pg.JoinType_JOIN_RIGHT: tree.LeftJoin, pg.JoinType_JOIN_FULL: tree.FullJoin,
}

func (b *binder) join(s, lateral *scope, j *pg.JoinExpr) (source, error) {
	left, err := b.fromItem(s, lateral, j.GetLarg())
	if err != nil {
		return left, err
	}
	right, err := b.fromItem(s, lateral.with(left.names), j.GetRarg())
	if err != nil {
		return right, err
	}
	kind := j.GetJointype()
	keepsRight := kind == pg.JoinType_JOIN_RIGHT || kind == pg.JoinType_JOIN_FULL
	if keepsRight && right.node.Outer().Meets(left.node.Defined()) {
		return right, b.errorAt(dberr.InvalidSQL, "42P10", ast.Location(j.GetRarg()), "the join type must be INNER or LEFT for a LATERAL reference")
	}
	out := source{node: &tree.Node{Op: joinOps[kind], Inputs: []*tree.Node{left.node, right.node}}}
	if kind == pg.JoinType_JOIN_RIGHT {
		slices.Reverse(out.node.Inputs)
	}
	if out.names, err = b.combine(left.names, right.names, j.GetRarg()); err != nil {
		return out, err
	}
	if j.GetQuals() != nil {
		var on *tree.Expr
		on, err = b.clause(s.with(out.names), j.GetQuals(), "JOIN conditions")
		out.node.Exprs = tree.Conjuncts(on)
	} else {
		err = b.using(&out, left.columns, right.columns, j)
	}
	if keepsRight {
		left.pad()
	}
	if kind == pg.JoinType_JOIN_LEFT || kind == pg.JoinType_JOIN_FULL {
		right.pad()
	}
	if err != nil || j.GetAlias() == nil {
		return out, err
	}
	return b.aliased(out.node, &item{columns: out.columns}, j.GetAlias())
}

// pad notes that an outer join may set all of these columns to NULL.
func (n names) pad() {
	for _, it := range n.items {
		it.nullable = true
		for _, c := range it.columns {
			c.mayBeNull()
		}
	}
	for _, c := range n.columns {
		c.mayBeNull()
	}
}

// using adds the conditions of USING or NATURAL, and puts one merged column for each pair before the others.
func (b *binder) using(out *source, left, right []*column, j *pg.JoinExpr) error {
	shared := ast.Names(j.GetUsingClause())
	for _, c := range left {
		if !j.GetIsNatural() || c.system {
			continue
		}
		if other, ambiguous := findColumn(right, c.name); other != nil || ambiguous {
			shared = append(shared, c.name)
		}
	}
	var merged []*column
	for _, name := range shared {
		l, err := b.usingColumn(left, name, "left")
		if err != nil {
			return err
		}
		r, err := b.usingColumn(right, name, "right")
		if err != nil {
			return err
		}
		condition, err := b.compare(tree.Eq, l.expr, r.expr)
		if err != nil {
			return err
		}
		c, err := b.mergedColumn(l, r, j.GetJointype())
		if err != nil {
			return err
		}
		out.node.Exprs, merged = append(out.node.Exprs, condition), append(merged, c)
		out.columns = slices.DeleteFunc(out.columns, func(c *column) bool { return c == l || c == r })
	}
	out.columns = append(slices.Clip(merged), out.columns...)
	if alias := j.GetJoinUsingAlias(); alias != nil {
		out.items = append(out.items, &item{alias: alias.GetAliasname(), columns: merged})
	}
	return nil
}

func (b *binder) usingColumn(columns []*column, name, side string) (*column, error) {
	c, ambiguous := findColumn(columns, name)
	switch {
	case ambiguous:
		return nil, b.errorAt(dberr.InvalidSQL, "42702", -1, "common column name \"%s\" appears more than once in %s table", name, side)
	case c == nil:
		return nil, b.errorAt(dberr.ColumnNotFound, "42703", -1, "column \"%s\" specified in USING clause does not exist in %s table", name, side)
	}
	return c, nil
}

func (b *binder) mergedColumn(l, r *column, kind pg.JoinType) (*column, error) {
	pair := []*tree.Expr{l.expr, r.expr}
	t, err := b.unify(pair, "JOIN/USING")
	if err != nil {
		return nil, err
	}
	shown, c := l, &column{name: l.name, expr: pair[0], meaning: viewquery.Column{Merged: true}}
	switch kind {
	case pg.JoinType_JOIN_RIGHT:
		shown, c.expr = r, pair[1]
	case pg.JoinType_JOIN_FULL:
		c.expr = &tree.Expr{Op: tree.Coalesce, Type: t, Args: pair}
	}
	if c.expr == shown.expr {
		c.origin = shown.origin
	}
	return c, nil
}
