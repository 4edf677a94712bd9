package bind

import (
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/services/query/internal/viewquery"
)

// CREATE VIEW stores its query with every name written out. These functions record what the names mean, if
// Input.Names asks for it.

func (b *binder) noteTable(v *pg.RangeVar, t viewquery.Table, it *item) {
	for i, c := range it.columns {
		if c.meaning.Of = t.ID; i < len(v.GetAlias().GetColnames()) && c.meaning.ID != 0 && c.scan != nil {
			t.Renamed = append(t.Renamed, c.meaning.ID)
		}
	}
	if b.Names != nil && v.GetLocation() >= 0 {
		b.Names.Tables[v.GetLocation()] = t
	}
}

func (b *binder) noteColumn(c *column, location int32) {
	if e := c.expr.Unlabeled(); e.Op == tree.Column {
		if l := b.owners[e.Slot]; l != nil && l.clause == "" && l.reads[e.Slot] == 0 {
			l.reads[e.Slot] = location
		}
	}
	if b.Names == nil || location < 0 {
		return
	}
	meaning := c.meaning
	meaning.Name = c.name
	b.Names.Columns[location] = append(b.Names.Columns[location], meaning)
}
