package bind

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/pgtables"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
	"github.com/kalamdb/kalamdb-go/services/query/internal/viewquery"
)

// source is a bound entry of FROM.
type source struct {
	node *tree.Node
	names
}

// fromList binds a FROM clause. Each entry sees the earlier ones if it is LATERAL.
func (b *binder) fromList(s *scope, list []*pg.Node) (source, error) {
	defer s.level.enter("FROM")()
	all := source{node: oneRow()}
	for i, n := range list {
		next, err := b.fromItem(s, s.with(all.names), n)
		if err != nil {
			return all, err
		}
		if i == 0 {
			all = next
			continue
		}
		all.node = &tree.Node{Op: tree.InnerJoin, Inputs: []*tree.Node{all.node, next.node}}
		if all.names, err = b.combine(all.names, next.names, n); err != nil {
			return all, err
		}
	}
	return all, nil
}

func (b *binder) combine(left, right names, entry *pg.Node) (names, error) {
	for _, it := range right.items {
		clashes := func(other *item) bool {
			return other.alias == it.alias && it.alias != "" && (other.namespace == it.namespace || other.namespace == "" || it.namespace == "")
		}
		if slices.ContainsFunc(left.items, clashes) {
			return left, b.errorAt(dberr.InvalidSQL, "42712", ast.Location(entry), "table name \"%s\" specified more than once", it.alias)
		}
	}
	all := names{items: slices.Concat(left.items, right.items), columns: slices.Concat(left.columns, right.columns)}
	if len(all.items) > relationsMax {
		return all, dberr.New(dberr.LimitExceeded, "a FROM clause has more than %d entries", relationsMax)
	}
	return all, checkColumns(len(all.columns))
}

// fromItem binds one entry. lateral is s with the entries to its left.
func (b *binder) fromItem(s, lateral *scope, n *pg.Node) (source, error) {
	if err := b.step(); err != nil {
		return source{}, err
	}
	switch e := n.GetNode().(type) {
	case *pg.Node_RangeVar:
		return b.namedRelation(s, e.RangeVar)
	case *pg.Node_JoinExpr:
		return b.join(s, lateral, e.JoinExpr)
	case *pg.Node_RangeSubselect:
		if e.RangeSubselect.GetLateral() {
			s = lateral
		}
		r, err := b.resolvedQuery(e.RangeSubselect.GetSubquery().GetSelectStmt(), s)
		if err != nil {
			return source{}, err
		}
		return b.derived(s, r, "", e.RangeSubselect.GetAlias())
	case *pg.Node_RangeFunction:
		if call := ast.AllUsersCall(e.RangeFunction); call != nil {
			return b.allUsers(s, e.RangeFunction, call)
		}
		return b.functionsInFrom(lateral, e.RangeFunction)
	}
	return source{}, b.unsupported(ast.Location(n), "this form of FROM")
}

// derived makes an entry of a query's result.
func (b *binder) derived(s *scope, r *relation, name string, alias *pg.Alias) (source, error) {
	for _, c := range r.columns {
		if c.expr.Op == tree.Column { // otherwise the type is that of a new slot
			c.expr = tree.NewColumn(c.expr.Slot, withoutCatalogName(c.expr.Type))
		}
		if !r.keepsOrigins {
			c.origin = nil
		}
	}
	if s.level.hasGroupingSets {
		separate(r.columns)
	}
	marker := &column{expr: tree.NewConst(datum.Bool(true), types.Bool)}
	b.materialize(r, append(slices.Clip(r.columns), marker), s.level)
	for _, c := range r.columns { // a subquery's columns count as computed, but those of pg_catalog keep their special types
		if c.mayBeNull(); c.origin != nil && c.origin.PostgresOID == 0 {
			c.origin = nil
		}
	}
	return b.aliased(r.node, &item{alias: name, columns: r.columns, present: marker.expr}, alias)
}

// separate makes materialize copy a slot that several columns show, as a grouping set may set only one of them to NULL.
func separate(columns []*column) {
	var seen tree.SlotSet
	for _, c := range columns {
		switch {
		case c.expr.Op != tree.Column:
		case seen.Has(c.expr.Slot):
			c.expr = &tree.Expr{Op: tree.Relabel, Type: c.expr.Type, Args: []*tree.Expr{c.expr}}
		default:
			seen.Add(c.expr.Slot)
		}
	}
}

// aliased applies AS name (columns).
func (b *binder) aliased(node *tree.Node, it *item, alias *pg.Alias) (source, error) {
	if alias.GetAliasname() != "" {
		it.table, it.alias, it.namespace = it.alias, alias.GetAliasname(), ""
	}
	var err error
	it.columns, err = b.renamed(it.alias, it.columns, alias.GetColnames())
	for i, c := range it.columns {
		own := *c
		own.meaning.Alias, own.meaning.Merged, it.columns[i] = it.alias, false, &own
	}
	return source{node: node, names: names{items: []*item{it}, columns: it.columns}}, err
}

func (b *binder) renamed(table string, columns []*column, list []*pg.Node) ([]*column, error) {
	if len(list) > len(columns) {
		return nil, b.errorAt(dberr.InvalidSQL, "42P10", -1, "table \"%s\" has %d columns available but %d columns specified", table, len(columns), len(list))
	}
	columns = slices.Clone(columns)
	for i, name := range list {
		c := *columns[i]
		c.name, columns[i] = name.GetString_().GetSval(), &c
	}
	return columns, nil
}

// namedRelation binds the name of a common table expression, a view or a table.
func (b *binder) namedRelation(s *scope, v *pg.RangeVar) (source, error) {
	if c := s.findCTE(v); c != nil {
		r, err := b.reference(s, c, v.GetLocation())
		if err != nil {
			return source{}, err
		}
		return b.derived(s, r, v.GetRelname(), v.GetAlias())
	}
	if view := viewquery.Named(b.State, b.Namespace, v); view != nil {
		return b.view(s, view, v)
	}
	t, err := b.findTable(v)
	if err != nil {
		return source{}, err
	}
	return b.scan(s, t, v)
}

// view binds a view's query, which sees nothing of the query around it.
func (b *binder) view(s *scope, view *catalogv1.View, v *pg.RangeVar) (source, error) {
	if b.out.Views = append(b.out.Views, view); len(b.out.Views) > viewsMax {
		return source{}, dberr.New(dberr.LimitExceeded, "the statement reads more than %d views, with those that views read (limit views_max)", viewsMax)
	}
	q, err := viewquery.Query(b.State, view)
	if err != nil {
		return source{}, err
	}
	outer := b.dialect
	b.dialect = dialectOf(b.State, view.GetNamespace()) // so that its columns have the same types for every reader
	r, err := b.resolvedQuery(q, nil)
	if b.dialect = outer; dberr.Is(err, dberr.PermissionDenied) {
		return source{}, err
	}
	if err != nil {
		return source{}, b.source.At(dberr.New(dberr.CodeOf(err), "view %s: %w", catalog.ViewName(view), err), v.GetLocation())
	}
	r.keepsOrigins = len(q.GetFromClause()) == 1 && q.GetFromClause()[0].GetRangeVar() != nil
	for i := range min(len(r.columns), len(view.GetColumns())) {
		r.columns[i].name, r.columns[i].meaning.ID = catalog.ViewColumn(view, i), uint32(i)+1
	}
	b.noteTable(v, viewquery.Table{ID: view.GetId(), Namespace: view.GetNamespace(), Name: view.GetName()}, &item{columns: r.columns})
	out, err := b.derived(s, r, v.GetRelname(), v.GetAlias())
	if err == nil && v.GetAlias() == nil {
		out.items[0].namespace = view.GetNamespace()
	}
	return out, b.located(err, v.GetLocation())
}

func (b *binder) findTable(v *pg.RangeVar) (*Table, error) {
	namespace, name := catalog.FoldName(v.GetSchemaname()), catalog.FoldName(v.GetRelname())
	if namespace == "" {
		namespace = pgtables.SearchPath(b.Namespace, name)
	}
	t, found := &Table{Alias: cmp.Or(v.GetAlias().GetAliasname(), name)}, false
	switch database := strings.ToLower(v.GetCatalogname()); {
	case database != "" && database != ast.Catalog:
	case systemtable.IsSystem(namespace):
		t.System, found = b.Systems.Lookup(namespace, name)
	default:
		t.Stored, found = b.State.Table(namespace, name)
	}
	if !found {
		return nil, b.errorAt(dberr.TableNotFound, "42P01", v.GetLocation(), "relation \"%s.%s\" does not exist", namespace, name)
	}
	if t.Stored != nil && !t.Stored.Kind.PerUser() {
		return t, access.Read(b.Identity, t.Stored)
	}
	return t, nil
}

// allUsers binds ALL_USERS(table).
func (b *binder) allUsers(s *scope, f *pg.RangeFunction, call *pg.FuncCall) (source, error) {
	var parts []string
	var star bool
	if len(call.GetArgs()) == 1 {
		parts, star = ast.Path(call.GetArgs()[0].GetColumnRef())
	}
	if star || len(parts) == 0 || len(parts) > 3 || hasAggregateSyntax(call) || call.GetOver() != nil ||
		f.GetIsRowsfrom() || f.GetOrdinality() || len(f.GetColdeflist()) > 0 {
		return source{}, b.source.ErrorAt(dberr.InvalidSQL, call.GetLocation(), "%s takes the name of one table: %s(namespace.table)", ast.AllUsers, ast.AllUsers)
	}
	parts = append(make([]string, 3-len(parts)), parts...)
	v := &pg.RangeVar{Catalogname: parts[0], Schemaname: parts[1], Relname: parts[2], Alias: f.GetAlias(), Location: call.GetLocation()}
	if viewquery.Named(b.State, b.Namespace, v) != nil {
		return source{}, b.source.ErrorAt(dberr.InvalidOperation, v.GetLocation(), "%s reads USER tables; %s is a view", ast.AllUsers, v.GetRelname())
	}
	t, err := b.findTable(v)
	if err != nil {
		return source{}, err
	}
	if t.Stored == nil || t.Stored.Kind != catalog.UserTable {
		return source{}, b.source.ErrorAt(dberr.InvalidOperation, v.GetLocation(), "%s reads USER tables; %s is none", ast.AllUsers, v.GetRelname())
	}
	t.AllUsers = true
	return b.scan(s, t, v)
}

// Columns are the columns that a query can name, in the order of a star.
func (t *Table) Columns() []catalog.Column {
	if t.System != nil {
		return t.System.Columns
	}
	columns := append(t.Stored.VisibleColumns(), catalog.SystemColumns[0])
	if t.Stored.Kind != catalog.StreamTable {
		columns = append(columns, catalog.SystemColumns[1:]...)
	}
	if owner, ok := t.Stored.AnyColumn(catalog.UserIDColumnID); ok && t.AllUsers {
		columns = append(columns, *owner)
	}
	return columns
}

// scan reads all columns of a table. The optimizer removes those that are not used.
func (b *binder) scan(s *scope, t *Table, v *pg.RangeVar) (source, error) {
	if len(b.out.Tables) == relationsMax {
		return source{}, dberr.New(dberr.LimitExceeded, "the statement reads more than %d tables (limit scans_max)", relationsMax)
	}
	node := &tree.Node{Op: tree.TableScan, Scan: &tree.Scan{Table: len(b.out.Tables)}}
	it, version := &item{alias: catalog.FoldName(v.GetRelname())}, tree.Table{}
	if t.Stored != nil {
		it.namespace, version = t.Stored.Namespace, tree.Table{ID: t.Stored.ID, SchemaVersion: t.Stored.SchemaVersion}
	} else {
		it.namespace = t.System.Namespace
	}
	b.out.Tables, b.out.Plan.Tables = append(b.out.Tables, t), append(b.out.Plan.Tables, version)
	columns := t.Columns()
	for i := range columns {
		origin := &columns[i]
		c, slot := b.tableColumn(s.level, origin, node.Scan)
		id := uint32(i) // a system table's columns are read by position
		if t.Stored != nil {
			known, ok := catalog.SystemColumn(origin.Name)
			id, c.system = origin.ID, ok && known.ID == origin.ID
		}
		if origin.PrimaryKey {
			it.key = append(it.key, slot)
		}
		if it.present == nil && (origin.PrimaryKey || c.system) {
			it.present = c.expr
		}
		node.Scan.Columns, node.Slots, it.columns = append(node.Scan.Columns, id), append(node.Slots, slot), append(it.columns, c)
		if t.System != nil {
			catalogColumn(c)
		} else if !c.system && id != catalog.UserIDColumnID {
			c.meaning.ID = id
			origin.PostgresOID = origin.JSONOID()
		}
	}
	b.noteTable(v, viewquery.Table{ID: version.ID, Namespace: it.namespace, Name: it.alias}, it)
	return b.aliased(node, it, v.GetAlias())
}

// tableColumn makes the slot for a column of a table, and the column that reads it.
func (b *binder) tableColumn(owner *level, origin *catalog.Column, scan *tree.Scan) (*column, tree.Slot) {
	slot := b.newSlot(owner, types.OfColumn(origin))
	c := &column{name: origin.Name, expr: slot, origin: origin, scan: scan}
	if origin.Type.Element().Kind == catalog.NumericText {
		c.expr, _ = b.coerce(slot, types.Declared(origin), builtin.Explicit) // text can be cast to every type
		c.expr.Type = types.Declared(origin)
	}
	return c, slot.Slot
}
