package ddl

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// The type of a column arrives as the statement names it. This file decides which type that is in the table's namespace.

// resolveType gives a column its type, and the default and NOT NULL that SERIAL stands for. The caller adds the position
// and the column's name to an error.
func (s scope) resolveType(c *catalog.Column, name *sqlfront.TypeName) (err error) {
	if name.ArrayDimensions > 0 {
		return dberr.New(dberr.Unsupported, "array types are not supported: use JSONB, or a table with a row for each element")
	}
	if name.Schema != "" && name.Schema != "pg_catalog" {
		return dberr.New(dberr.InvalidSQL, "unknown column type %q", name)
	}
	if c.Type, err = catalog.ParseType(name.Name, name.Modifiers); err != nil {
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
