package ddl

import (
	"cmp"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// Column definitions arrive with the names of their types and the expressions of their defaults. This file turns them
// into the catalog's columns when the statement runs, because an earlier statement may have created the type.

// scope is where the names in a table's definition are looked up.
type scope struct {
	state *catalogview.State
	// namespace is the table's, folded.
	namespace string
	// session is the default namespace of the statement, where it is known.
	session string
}

func (d *DDL) scope(namespace string) scope {
	return scope{state: d.Catalog.State(), namespace: catalog.FoldName(namespace)}
}

func (s scope) from(session string) scope {
	s.session = session
	return s
}

// column resolves a column definition. The column has no id yet.
func (s scope) column(def *sqlfront.ColumnDefinition) (c catalog.Column, err error) {
	c = catalog.Column{Name: def.Name, NotNull: def.NotNull, PrimaryKey: def.PrimaryKey, Unique: def.Unique}
	if err := s.resolveType(&c, &def.Type); err != nil {
		return c, def.Type.Errorf(dberr.CodeOf(err), "column %q: %w", def.Name, err)
	}
	switch kind := c.Type.Kind; {
	case def.Identity && kind != catalog.SmallInt && kind != catalog.Int && kind != catalog.BigInt:
		err = def.Type.Errorf(dberr.InvalidSQL, "column %q is %s: only integers are generated", c.Name, c.Type)
	case def.Identity:
		c.Default = catalog.Default{Kind: catalog.DefaultSnowflakeID}
	case def.Default != nil:
		c.Default, err = s.columnDefault(&c, def.Default)
	}
	return c, err
}

// Change is a change of ALTER TABLE whose types are resolved.
type Change struct {
	sqlfront.TableChange
	// Add is the column that AddColumn defines.
	Add *catalog.Column
	// Retyped has the name and the type that Modify gives a column.
	Retyped *catalog.Column
}

// Changes resolves the changes of ALTER TABLE in the given default namespace.
func (d *DDL) Changes(namespace string, s *sqlfront.AlterTable) ([]Change, error) {
	return d.scope(cmp.Or(s.Table.Namespace, namespace)).from(namespace).changes(s)
}

func (s scope) changes(alter *sqlfront.AlterTable) ([]Change, error) {
	out := make([]Change, len(alter.Changes))
	for i, change := range alter.Changes {
		out[i].TableChange = change
		if change.AddColumn != nil {
			c, err := s.column(change.AddColumn)
			if err != nil {
				return nil, err
			}
			out[i].Add = &c
		}
		if m := change.Modify; m != nil {
			c, err := s.column(&sqlfront.ColumnDefinition{Name: m.Column, Type: m.Type})
			if err != nil {
				return nil, err
			}
			out[i].Retyped = &c
		}
	}
	return out, nil
}
