package ddl

import (
	"cmp"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// The type of a column arrives as the statement names it. This file decides which type that is in the table's namespace.

// resolveType gives a column its type, and the default and NOT NULL that SERIAL stands for. The caller adds the position
// and the column's name to an error.
func (s scope) resolveType(c *catalog.Column, name *sqlfront.TypeName) (err error) {
	if name.Schema == "pg_catalog" || name.Schema == "" && catalog.IsTypeName(name.Name) {
		err = s.resolveBuiltin(c, name)
	} else {
		err = s.resolveEnum(c, name)
	}
	switch {
	case err != nil || name.ArrayDimensions == 0:
		return err
	case name.Serial():
		return dberr.New(dberr.Unsupported, "array of serial is not implemented")
	case name.ArrayDimensions > 1:
		return dberr.New(dberr.Unsupported, "an array column holds one dimension: store nested arrays as JSONB")
	}
	c.Type = catalog.ArrayOf(c.Type)
	return c.Type.Check()
}

// resolveEnum looks for an unqualified name in the session's namespace, as PostgreSQL does, and then in the table's.
func (s scope) resolveEnum(c *catalog.Column, name *sqlfront.TypeName) error {
	t, ok := s.state.Type(cmp.Or(name.Schema, s.session), name.Name)
	if !ok && name.Schema == "" {
		t, ok = s.state.Type(s.namespace, name.Name)
	}
	switch {
	case !ok:
		return dberr.New(dberr.InvalidSQL, "unknown column type %q", name).With(dberr.FieldState, "42704")
	case len(name.Modifiers) > 0:
		return dberr.New(dberr.InvalidSQL, "type modifier is not allowed for type \"%s\"", t.Name())
	}
	c.Type = catalog.Type{Kind: catalog.Enum, Enum: t.EnumType}
	return nil
}

func (s scope) resolveBuiltin(c *catalog.Column, name *sqlfront.TypeName) (err error) {
	if c.Type, err = bind.ColumnType(s.state, s.namespace, name.Name, name.Modifiers); err != nil {
		return err
	}
	if c.Modifier, err = catalog.ColumnModifier(name.Name, name.Modifiers); err != nil {
		return err
	}
	c.WithTimeZone = catalog.WithTimeZone(name.Name)
	if name.Serial() {
		c.NotNull, c.Default = true, catalog.Default{Kind: catalog.DefaultSnowflakeID}
	}
	return nil
}
