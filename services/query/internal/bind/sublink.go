package bind

import (
	"cmp"
	"crypto/sha256"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// subLink binds a subquery in an expression.
func (b *binder) subLink(s *scope, link *pg.SubLink) (*tree.Expr, error) {
	r, err := b.resolvedQuery(link.GetSubselect().GetSelectStmt(), s)
	if err != nil {
		return nil, err
	}
	e, err := b.subqueryExpr(s, link, r)
	if err != nil || !s.level.comparesExprs {
		return e, err
	}
	number, err := b.subqueryNumber(s, link)
	e.Walk(func(part *tree.Expr) {
		if part.Query == r.node {
			part.Index = number
		}
	})
	return e, err
}

// writtenSubquery is a subquery's scope and the hash of its parse tree.
type writtenSubquery struct {
	scope *scope
	hash  [sha256.Size]byte
}

// subqueryNumber is the same for the subqueries of a scope that are written alike, which makes them tree.Equal.
func (b *binder) subqueryNumber(s *scope, link *pg.SubLink) (_ int, err error) {
	unplaced := proto.Clone(link)
	ast.Walk(unplaced, func(m proto.Message) bool {
		if location := m.ProtoReflect().Descriptor().Fields().ByName("location"); location != nil {
			m.ProtoReflect().Clear(location)
		}
		err = cmp.Or(err, b.step())
		return err == nil
	})
	if err != nil {
		return 0, err
	}
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(unplaced)
	if err != nil {
		return 0, dberr.New(dberr.Internal, "encode a subquery: %w", err)
	}
	key := writtenSubquery{s, sha256.Sum256(encoded)}
	if b.subqueries == nil {
		b.subqueries = map[writtenSubquery]int{}
	}
	if b.subqueries[key] == 0 {
		b.subqueries[key] = len(b.subqueries) + 1
	}
	return b.subqueries[key], nil
}

func (b *binder) subqueryExpr(s *scope, link *pg.SubLink, r *relation) (*tree.Expr, error) {
	kind := link.GetSubLinkType()
	switch kind {
	case pg.SubLinkType_EXISTS_SUBLINK:
		return &tree.Expr{Op: tree.Exists, Type: types.Bool, Query: r.node}, nil
	case pg.SubLinkType_ANY_SUBLINK, pg.SubLinkType_ALL_SUBLINK:
		return b.quantifiedQuery(s, link, r)
	}
	if len(r.columns) != 1 {
		return nil, b.errorAt(dberr.InvalidSQL, "42601", link.GetLocation(), "subquery must return only one column")
	}
	value := r.columns[0].expr
	if kind == pg.SubLinkType_ARRAY_SUBLINK {
		return &tree.Expr{Op: tree.ArrayOf, Type: types.ArrayOf(withoutCatalogName(value.Type)), Query: r.node, Args: []*tree.Expr{value}}, nil
	}
	return &tree.Expr{Op: tree.Scalar, Type: value.Type, Query: r.node, Args: []*tree.Expr{value}}, nil
}

// quantifiedQuery binds IN, ANY and ALL with a subquery. The left side may be a row.
func (b *binder) quantifiedQuery(s *scope, link *pg.SubLink, r *relation) (*tree.Expr, error) {
	nodes, name := []*pg.Node{link.GetTestexpr()}, "="
	if row := link.GetTestexpr().GetRowExpr(); row != nil {
		nodes = row.GetArgs()
	}
	if names := ast.Names(link.GetOperName()); len(names) > 0 {
		name = names[len(names)-1]
	}
	values, err := b.exprs(s, nodes)
	switch {
	case err != nil:
		return nil, err
	case len(r.columns) > len(values):
		return nil, b.errorAt(dberr.InvalidSQL, "42601", link.GetLocation(), "subquery has too many columns")
	case len(r.columns) < len(values):
		return nil, b.errorAt(dberr.InvalidSQL, "42601", link.GetLocation(), "subquery has too few columns")
	}
	all, op := link.GetSubLinkType() == pg.SubLinkType_ALL_SUBLINK, comparisons[name]
	membership := op == tree.Eq && !all || op == tree.Ne && all
	if membership && len(values) == 1 {
		equal, err := b.compare(tree.Eq, values[0], r.columns[0].expr)
		if err != nil {
			return nil, err
		}
		return negatedIf(all, &tree.Expr{Op: tree.InRows, Type: types.Bool, Query: r.node, Args: []*tree.Expr{equal.Args[1], equal.Args[0]}}), nil
	}
	if len(values) > 1 && op != tree.Eq && op != tree.Ne {
		return nil, b.unsupported(link.GetLocation(), "comparing a row with a subquery by "+name)
	}
	return b.anyRow(name, values, nil, r, all)
}

// anyRow evaluates each of the values once, and then compares them with every row of the subquery.
func (b *binder) anyRow(name string, values, evaluated []*tree.Expr, r *relation, all bool) (*tree.Expr, error) {
	if len(values) > 0 {
		return b.once(values[0], func(value *tree.Expr) (*tree.Expr, error) {
			return b.anyRow(name, values[1:], append(evaluated, value), r, all)
		})
	}
	condition := tree.NewCondition(tree.And)
	if comparisons[name] == tree.Ne {
		condition.Op = tree.Or
	}
	for i, value := range evaluated {
		test, err := b.test(name, value, r.columns[i].expr)
		if err != nil {
			return nil, err
		}
		condition.Args = append(condition.Args, test)
	}
	return negatedIf(all, &tree.Expr{Op: tree.AnyRow, Type: types.Bool, Query: r.node, Args: []*tree.Expr{negatedIf(all, condition)}}), nil
}
