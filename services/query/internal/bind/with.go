package bind

import (
	"cmp"
	"maps"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// cte is a common table expression.
type cte struct {
	definition *pg.CommonTableExpr
	// scope is what its query sees.
	scope *scope
	// store and columns describe the stored rows. store is nil for a query that is bound in the place of its only
	// reference, where conditions can reach its tables.
	store   *tree.Expr
	columns []*column
	// premature is set while the first part of a recursive query is bound.
	premature bool
}

func (s *scope) findCTE(v *pg.RangeVar) *cte {
	for ; s != nil && v.GetSchemaname() == ""; s = s.parent {
		if c, ok := s.ctes[v.GetRelname()]; ok {
			return c
		}
	}
	return nil
}

// usage counts the references to each unqualified table name in a parse tree. A name that an inner WITH hides is
// counted too, which at worst stores rows needlessly.
type usage struct {
	references map[string]int
	volatile   bool
}

func (b *binder) usageOf(root proto.Message) (u usage, err error) {
	u.references = map[string]int{}
	ast.Walk(root, func(m proto.Message) bool {
		switch n := m.(type) {
		case *pg.RangeVar:
			if n.GetSchemaname() == "" {
				u.references[n.GetRelname()]++
			}
		case *pg.FuncCall:
			isVolatile := func(f *builtin.Function) bool { return f.Volatility == builtin.Volatile }
			u.volatile = u.volatile || slices.ContainsFunc(builtin.Named(ast.FunctionName(n)), isVolatile)
		}
		err = cmp.Or(err, b.step())
		return err == nil
	})
	return u, err
}

// withClause defines the common table expressions of a query in s. It returns a With for each one that is stored, which
// still lacks its second input.
func (b *binder) withClause(s *scope, q *pg.SelectStmt) (stores []*tree.Node, err error) {
	with := q.GetWithClause()
	if with == nil {
		return nil, nil
	}
	all, err := b.usageOf(q)
	if err != nil {
		return nil, err
	}
	s.ctes = map[string]*cte{}
	earlier := &scope{parent: s.parent, level: s.level}
	definitions, err := b.inBindingOrder(with)
	if err != nil {
		return nil, err
	}
	for _, d := range definitions {
		name, c := d.GetCtename(), &cte{definition: d, scope: earlier}
		if s.ctes[name] != nil {
			return nil, b.errorAt(dberr.InvalidSQL, "42712", d.GetLocation(), "WITH query name \"%s\" specified more than once", name)
		}
		if d.GetSearchClause() != nil || d.GetCycleClause() != nil {
			return nil, b.unsupported(d.GetLocation(), "SEARCH or CYCLE")
		}
		own, err := b.usageOf(d.GetCtequery())
		if err != nil {
			return nil, err
		}
		recursive := with.GetRecursive() && own.references[name] > 0
		if recursive || own.volatile || all.references[name] != 1 || d.GetCtematerialized() == pg.CTEMaterialize_CTEMaterializeAlways {
			store, err := b.storeCTE(c, recursive)
			if err != nil {
				return nil, err
			}
			stores = append(stores, store)
		}
		s.ctes[name], earlier = c, &scope{parent: earlier, level: s.level, ctes: map[string]*cte{name: c}}
	}
	return stores, nil
}

// inBindingOrder lists the queries of a WITH. With RECURSIVE a query may read a later one, which then comes before it.
func (b *binder) inBindingOrder(with *pg.WithClause) (ordered []*pg.CommonTableExpr, err error) {
	byName, visited := map[string]*pg.CommonTableExpr{}, map[*pg.CommonTableExpr]bool{}
	for _, n := range with.GetCtes() {
		byName[n.GetCommonTableExpr().GetCtename()] = n.GetCommonTableExpr()
	}
	var visit func(d *pg.CommonTableExpr)
	visit = func(d *pg.CommonTableExpr) {
		if d == nil || visited[d] || err != nil {
			return
		}
		if visited[d] = true; with.GetRecursive() {
			var own usage
			own, err = b.usageOf(d.GetCtequery())
			for _, name := range slices.Sorted(maps.Keys(own.references)) {
				visit(byName[name])
			}
		}
		ordered = append(ordered, d)
	}
	for _, n := range with.GetCtes() {
		visit(n.GetCommonTableExpr())
	}
	return ordered, err
}

func (b *binder) cteQuery(c *cte, q *pg.SelectStmt) (*relation, error) {
	r, err := b.resolvedQuery(q, c.scope)
	if err == nil {
		r.columns, err = b.renamed(c.definition.GetCtename(), r.columns, c.definition.GetAliascolnames())
	}
	return r, err
}

func (b *binder) storeCTE(c *cte, recursive bool) (_ *tree.Node, err error) {
	var r *relation
	if q := c.definition.GetCtequery().GetSelectStmt(); recursive {
		r, err = b.recursiveQuery(*c, q)
	} else {
		r, err = b.cteQuery(c, q)
	}
	if err != nil {
		return nil, err
	}
	c.store, c.columns = b.newSlot(nil, types.Int8), r.columns
	with := unary(tree.With, r.node)
	for _, column := range r.columns {
		with.Exprs = append(with.Exprs, column.expr)
	}
	with.Store = c.store.Slot
	return with, nil
}

// recursiveQuery binds first UNION [ALL] step. Within step, the name means the rows of the previous round: self.
func (b *binder) recursiveQuery(self cte, q *pg.SelectStmt) (*relation, error) {
	name, location := self.definition.GetCtename(), self.definition.GetLocation()
	if q.GetOp() != pg.SetOperation_SETOP_UNION {
		return nil, b.errorAt(dberr.InvalidSQL, "42P19", location,
			"recursive query \"%s\" does not have the form non-recursive-term UNION [ALL] recursive-term", name)
	}
	if q.GetWithClause() != nil || len(q.GetSortClause()) > 0 || q.GetLimitCount() != nil || q.GetLimitOffset() != nil {
		return nil, b.unsupported(location, "WITH, ORDER BY or LIMIT directly in a recursive query")
	}
	self.scope, self.premature = &scope{parent: self.scope, level: self.scope.level, ctes: map[string]*cte{name: &self}}, true
	first, err := b.cteQuery(&self, q.GetLarg())
	if err != nil {
		return nil, err
	}
	r := &relation{node: &tree.Node{Op: tree.Recursive, All: q.GetAll()}}
	for _, c := range first.columns {
		slot := b.newSlot(self.scope.level, b.dialect.recurring(c.expr.Type))
		r.node.Slots, r.node.Exprs = append(r.node.Slots, slot.Slot), append(r.node.Exprs, c.expr)
		r.columns = append(r.columns, &column{name: c.name, expr: slot})
	}
	self.store, self.columns, self.premature = b.newSlot(nil, types.Int8), r.columns, false
	step, err := b.query(q.GetRarg(), self.scope)
	if err != nil {
		return nil, err
	}
	if len(step.columns) != len(r.columns) {
		return nil, b.errorAt(dberr.InvalidSQL, "42601", location, "each UNION query must have the same number of columns")
	}
	for i, c := range step.columns {
		t := r.columns[i].expr.Type
		e, err := b.convert(c.expr, t, builtin.Assignment)
		if e == nil && err == nil {
			err = b.errorAt(dberr.InvalidSQL, "42804", location,
				"recursive query \"%s\" column %d has type %s in non-recursive term but type %s overall", name, i+1, t, c.expr.Type)
		}
		if err != nil {
			return nil, err
		}
		r.node.Exprs = append(r.node.Exprs, e)
	}
	r.node.Inputs, r.node.Store = []*tree.Node{first.node, step.node}, self.store.Slot
	if !step.node.Outer(r.node.Exprs[len(r.columns):]...).Has(r.node.Store) { // an inner WITH hides the name
		if r.node.Op, r.node.Store = tree.Append, 0; !q.GetAll() {
			r.node = distinct(r.node, r.columns)
		}
	}
	return r, nil
}

// reference binds a use of a common table expression.
func (b *binder) reference(s *scope, c *cte, location int32) (*relation, error) {
	if c.premature {
		return nil, b.errorAt(dberr.InvalidSQL, "42P19", location,
			"recursive reference to query \"%s\" must not appear within its non-recursive term", c.definition.GetCtename())
	}
	if c.store == nil {
		return b.cteQuery(c, c.definition.GetCtequery().GetSelectStmt())
	}
	r := &relation{node: &tree.Node{Op: tree.Reference, Store: c.store.Slot}}
	for _, stored := range c.columns {
		slot := b.newSlot(s.level, stored.expr.Type)
		r.node.Slots, r.columns = append(r.node.Slots, slot.Slot), append(r.columns, &column{name: stored.name, expr: slot, origin: stored.origin})
	}
	return r, nil
}
