package planner

import (
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/scope"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/viewquery"
)

// viewsMax bounds the views that a statement reads: each may read two others, and so on.
const viewsMax = 256

// view puts the query of a view in the place of its name. Nothing around it can be named there, and what is wrong in it has no place in the reader's text.
func (p *planning) view(view *catalogv1.View, v *pg.RangeVar, s *scope.Scope, nullable bool) (*pg.Node, error) {
	if p.views = append(p.views, view); len(p.views) > viewsMax {
		return nil, dberr.New(dberr.LimitExceeded, "the statement reads more than %d views, with those that views read (limit views_max)", viewsMax)
	}
	alias, given := v.GetRelname(), v.GetAlias().GetColnames()
	if a := v.GetAlias().GetAliasname(); a != "" {
		alias = a
	}
	if len(given) > len(view.GetColumns()) {
		return nil, p.tooManyNames(alias, given, make([]scope.Column, len(view.GetColumns())), v.GetLocation())
	}
	q, err := viewquery.Query(p.state, view)
	if err != nil {
		return nil, err
	}
	names := make([]*pg.Node, len(view.GetColumns()))
	for i := range names {
		if names[i] = pg.MakeStrNode(catalog.ViewColumn(view, i)); i < len(given) {
			names[i] = given[i]
		}
	}
	r := &pg.RangeSubselect{Alias: &pg.Alias{Aliasname: alias, Colnames: names}, Subquery: &pg.Node{Node: &pg.Node_SelectStmt{SelectStmt: q}}}
	alone := &scope.Scope{Statement: s.Statement, Depth: s.Depth, Ctes: map[string][]scope.Column{}}
	if err := p.query(q, alone, false); err != nil {
		e := asError(err)
		return nil, p.At(dberr.New(e.Code(), "view %s: %w", catalog.ViewName(view), e), v.GetLocation())
	}
	if err := p.enter(r, q, s, nullable); err != nil {
		return nil, err
	}
	s.Items[len(s.Items)-1].View = view
	return &pg.Node{Node: &pg.Node_RangeSubselect{RangeSubselect: r}}, nil
}

// Names finds out what the names in a SELECT mean, for the definition of a view.
func (pl *Planner) Names(state *catalogview.State, env *plan.Env, sel *sqlfront.Select) (*viewquery.Names, error) {
	p := pl.begin(state, env, sel, sel.Tree)
	p.names = &viewquery.Names{Tables: map[int32]viewquery.Table{}, Columns: map[int32][]viewquery.Column{}}
	_, err := p.engine(sel.Tree.Stmt.GetSelectStmt())
	return p.names, err
}

// noteScan notes which table a name in FROM means.
func (p *planning) noteScan(v *pg.RangeVar, s *plan.Scan) {
	t := viewquery.Table{Namespace: s.Namespace(), Name: s.Name()}
	if s.Table != nil {
		t.ID = s.Table.ID
		for at := range v.GetAlias().GetColnames() {
			if id := storedColumn(s, at); id != 0 {
				t.Renamed = append(t.Renamed, id)
			}
		}
	}
	p.noteTable(v, t)
}

// noteTable notes what a name in FROM means.
func (p *planning) noteTable(v *pg.RangeVar, t viewquery.Table) {
	if p.names != nil && v.GetLocation() >= 0 {
		p.names.Tables[v.GetLocation()] = t
	}
}

// noteColumn notes what the name of a column means.
func (p *planning) noteColumn(v *scope.Visible, location int32) {
	if p.names == nil || location < 0 {
		return
	}
	c := viewquery.Column{Alias: v.Item.Alias, Name: v.Column().Name, Merged: v.Merged != nil}
	switch {
	case v.Item.View != nil:
		c.Of, c.ID = v.Item.View.GetId(), uint32(v.At)+1
	case v.Item.Scan != nil && v.Item.Scan.Table != nil:
		c.Of, c.ID = v.Item.Scan.Table.ID, storedColumn(v.Item.Scan, v.At)
	}
	p.names.Columns[location] = append(p.names.Columns[location], c)
}

// storedColumn is the id of a table's own column by its place; 0 for the server's columns.
func storedColumn(s *plan.Scan, at int) uint32 {
	if of := visibleColumn(s, at); of != nil && !scope.IsSystem(of) && of.ID != catalog.UserIDColumnID {
		return of.ID
	}
	return 0
}

// visibleColumn is a column of a table by its place among those that can be named.
func visibleColumn(s *plan.Scan, at int) *catalog.Column {
	for i := range s.Columns {
		if s.Columns[i].Hidden {
			continue
		}
		if at == 0 {
			return &s.Columns[i]
		}
		at--
	}
	return nil
}

// noteCondition notes the columns of a condition that storage evaluates.
func (p *planning) noteCondition(c *pg.Node, s *scope.Scope) {
	if p.names == nil {
		return
	}
	ast.WalkColumns(c, func(ref *pg.ColumnRef) {
		if v, at := s.Seek(ref); v != nil && at == s {
			p.noteColumn(v, ref.GetLocation())
		}
	})
}
