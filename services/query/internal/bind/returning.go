package bind

import (
	"cmp"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// returning binds RETURNING. s has the tables of FROM or USING. The written table hides their columns, and a bare star
// shows only its own, as in released versions.
func (b *writeBinder) returning(s *scope, list []*pg.Node) error {
	if list == nil {
		return nil
	}
	defer s.level.enter("RETURNING")()
	s.level.showsSystem = !b.Declared
	written, slots := b.rowItem(s, b.alias, true)
	columns, err := b.returnedColumns(s.with(names{items: []*item{written}, columns: written.columns}), list)
	if err != nil {
		return err
	}
	var own, version tree.SlotSet
	for _, at := range slots {
		if own.Add(at.Slot); at.Column == catalog.SeqColumnID || at.Column == catalog.UpdatedColumnID {
			version.Add(at.Slot)
		}
	}
	w, first := b.out.Plan.Write, len(b.out.Plan.Output)
	for _, c := range columns {
		e := c.expr
		reads := tree.Outer(e)
		early := e.HasSubquery() || !reads.Without(own).Empty()
		if early && reads.Meets(version) {
			return dberr.New(dberr.Unsupported, "an entry of RETURNING cannot combine _seq or _updated with a subquery or another table: return them separately")
		}
		if !slices.ContainsFunc(written.columns, func(of *column) bool { return of.origin == c.origin }) {
			c.origin = nil
		}
		w.Returning = append(w.Returning, tree.Returned{Output: b.output(e), Early: early})
		b.out.Columns = append(b.out.Columns, Column{Name: c.name, Origin: c.origin})
	}
	w.Written = b.readOf(slots, first)
	return nil
}

// returnedColumns binds the entries with their final types.
func (b *writeBinder) returnedColumns(s *scope, list []*pg.Node) (all []*column, err error) {
	for _, n := range b.withSmallParams(list) {
		columns, err := b.targets(s, []*pg.Node{n})
		if err != nil {
			return nil, err
		}
		for _, c := range columns {
			if c.expr, err = b.resolved(c.expr); err != nil {
				return nil, err
			}
			if !b.dialect.postgres && c.origin == nil && n.GetResTarget().GetVal().GetTypeCast() == nil {
				c.expr = relabel(c.expr, releasedReturned(c.expr.Type))
			}
			if c.expr, err = b.shown(relabel(c.expr, b.dialect.result(c.expr.Type))); err != nil {
				return nil, err
			}
		}
		if all = append(all, columns...); len(all) > columnsMax {
			break
		}
	}
	return all, checkColumns(len(all))
}

// releasedReturned is the type of a computed entry. In RETURNING, released versions have integers where a query has
// bigints, and give every numeric the greatest precision.
func releasedReturned(t types.Type) types.Type {
	switch {
	case t.Wide || t.Long:
		return types.Type{ID: t.ID}
	case t.Is(types.Numeric) && t.Precision > 0:
		t.Precision = types.DefaultNumeric.Precision
	}
	return t
}

// withSmallParams returns the list with a cast of each parameter that WriteInput.Small marks.
func (b *writeBinder) withSmallParams(list []*pg.Node) []*pg.Node {
	if !slices.Contains(b.small, true) {
		return list
	}
	out := make([]*pg.Node, len(list))
	for i, n := range list {
		if out[i] = n; !ast.HasParams(n) {
			continue
		}
		out[i] = ast.Clone(n)
		target := out[i].GetResTarget()
		target.Name = cmp.Or(target.GetName(), ast.ResultName(target.GetVal()))
		var params []*pg.Node
		ast.Walk(out[i], func(m proto.Message) bool {
			if n, ok := m.(*pg.Node); ok && n.GetParamRef() != nil {
				params = append(params, n)
			}
			return true
		})
		for _, p := range params {
			if at := int(p.GetParamRef().GetNumber()) - 1; at >= 0 && at < len(b.small) && b.small[at] {
				p.Node = ast.Cast(&pg.Node{Node: p.GetNode()}, "int4").GetNode()
			}
		}
	}
	return out
}
