package bind

import (
	"cmp"
	"context"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// This file binds one expression outside a query: a value or a condition of a write, a CHECK constraint, a DEFAULT, a
// policy or a live filter.

// Row is a table whose columns an expression can name.
type Row struct {
	Table *catalog.Table
	// Alias replaces the table's name. With Qualified, the columns can be named only with it, as in EXCLUDED.id.
	Alias     string
	Qualified bool
	// AllUsers adds the column _user_id.
	AllUsers bool
}

// Place says where an expression stands.
type Place struct {
	// Clause names the place in errors, such as "WHERE".
	Clause string
	Rows   []Row
	// Condition demands a boolean.
	Condition bool
	// AssignTo converts the value to the type of a column, if an assignment cast exists. The caller must still apply
	// datum.Assign, which checks the length and the precision, and has the further conversions of released versions.
	AssignTo *catalog.Column
}

// Expression is a bound expression without subqueries, aggregates and set-returning functions.
type Expression struct {
	Expr *tree.Expr
	// Slots is the size of the frame. The caller fills the slots of Reads.
	Slots int
	Reads []Read
	// ParamTypes are as in Query.
	ParamTypes []types.Type
}

// Read is a column that an expression reads.
type Read struct {
	Slot tree.Slot
	// Row is a position in Place.Rows.
	Row    int
	Column uint32
}

// Scalar binds one expression. A subquery is Unsupported. in.Systems may be nil.
func Scalar(ctx context.Context, in Input, source *ast.Tree, n *pg.Node, at Place) (*Expression, error) {
	if in.Systems == nil {
		in.Systems = noSystems{}
	}
	b := newBinder(ctx, in, source)
	b.out = &Query{Plan: &tree.Plan{Root: oneRow()}, ParamTypes: make([]types.Type, len(in.Params))}
	if link := FindSubquery(n); link != nil {
		return nil, b.unsupported(link.GetLocation(), "a subquery in "+at.Clause)
	}
	s := newLevel(nil)
	s.level.clause = at.Clause
	var columns []Read
	for i, row := range at.Rows {
		columns = b.addRow(s, i, row, columns)
	}
	e, err := b.placed(s, n, at)
	if err != nil {
		return nil, err
	}
	b.out.Plan.Output = []*tree.Expr{e}
	if err := checkSize(b.out.Plan); err != nil {
		return nil, err
	}
	read := tree.Outer(e)
	columns = slices.DeleteFunc(columns, func(r Read) bool { return !read.Has(r.Slot) })
	return &Expression{Expr: e, Slots: len(b.owners), Reads: columns, ParamTypes: b.out.ParamTypes}, nil
}

// addRow makes the columns of a table visible, and appends them to all.
func (b *binder) addRow(s *scope, position int, row Row, all []Read) []Read {
	it := &item{alias: cmp.Or(row.Alias, row.Table.Name)}
	if row.Alias == "" {
		it.namespace = row.Table.Namespace
	} else {
		it.table = row.Table.Name
	}
	columns := append(row.Table.VisibleColumns(), catalog.SystemColumns[:]...)
	if owner, ok := row.Table.AnyColumn(catalog.UserIDColumnID); ok && row.AllUsers {
		columns = append(columns, *owner)
	}
	scan := &tree.Scan{}
	for i := range columns {
		origin := &columns[i]
		known, isSystem := catalog.SystemColumn(origin.Name)
		c, slot := b.tableColumn(s.level, origin, scan)
		c.system = isSystem && known.ID == origin.ID
		it.columns, all = append(it.columns, c), append(all, Read{Slot: slot, Row: position, Column: origin.ID})
	}
	if s.items = append(s.items, it); !row.Qualified {
		s.columns = append(s.columns, it.columns...)
	}
	return all
}

func (b *binder) placed(s *scope, n *pg.Node, at Place) (*tree.Expr, error) {
	if at.Condition {
		return b.condition(s, n, at.Clause)
	}
	e, err := b.expr(s, n)
	if err != nil {
		return nil, err
	}
	if at.AssignTo != nil {
		assigned, err := b.coerce(e, types.Declared(at.AssignTo), builtin.Assignment)
		if assigned != nil || err != nil {
			return assigned, b.within(err, n)
		}
	}
	if e, err = b.resolved(e); err != nil {
		return nil, err
	}
	return b.shown(e)
}

// FindSubquery returns the first subquery of an expression; nil if it has none.
func FindSubquery(n *pg.Node) (found *pg.SubLink) {
	ast.Walk(n, func(m proto.Message) bool {
		if link, ok := m.(*pg.SubLink); ok && found == nil {
			found = link
		}
		return found == nil
	})
	return found
}

type noSystems struct{}

func (noSystems) Lookup(string, string) (*systemtable.Table, bool) { return nil, false }
