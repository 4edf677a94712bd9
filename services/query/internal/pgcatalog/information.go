package pgcatalog

import (
	"strconv"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// information_schema lists users' tables alone. Of the columns that PostgreSQL has there, those of ours come first that were there first.

func yesNo(b bool) string {
	if b {
		return "YES"
	}
	return "NO"
}

func (s *Session) schemata(r *rows) error {
	for _, n := range s.schemas() {
		r.add("schema_name", n.Name, "schema_owner", datum.TextOrNull(n.CreatedBy))
	}
	for _, name := range []string{systemtable.InformationSchema, systemtable.PGCatalog, systemtable.System} {
		if name != systemtable.System || s.path.Database == "" {
			r.add("schema_name", name)
		}
	}
	return nil
}

// userTables calls each for the tables that users made.
func (s *Session) userTables(each func(*relation) error) error {
	for _, rel := range s.all() {
		if rel.table != nil && rel.index == nil {
			if err := each(rel); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Session) tableNames(r *rows) error {
	return s.userTables(func(t *relation) error {
		kind := "BASE TABLE"
		if t.kind == "v" {
			kind = "VIEW"
		}
		r.add("table_schema", t.schema, "table_name", t.name, "table_type", kind, "is_insertable_into", yesNo(t.kind == "r"), "is_typed", "NO")
		return nil
	})
}

// numberSizes are numeric_precision and numeric_precision_radix of numbers that have no parameters.
var numberSizes = map[uint32][2]int{catalog.OIDInt2: {16, 2}, catalog.OIDInt4: {32, 2}, catalog.OIDInt8: {64, 2}, catalog.OIDFloat4: {24, 2}, catalog.OIDFloat8: {53, 2}}

// textBytesMax is what PostgreSQL says of text without a length, and letterBytes of each letter with one.
const (
	textBytesMax = 1 << 30
	letterBytes  = 4
)

func (s *Session) columnTypes(r *rows) error {
	return s.userTables(func(t *relation) error {
		for i := range t.columns {
			c := &t.columns[i]
			text, err := s.defaultText(c)
			if err != nil {
				return err
			}
			oid, _ := postgresType(c)
			name, udtSchema, udtName := dataType(c, oid)
			values := []any{"table_schema", t.schema, "table_name", t.name, "column_name", c.Name, "ordinal_position", i + 1, "column_default", datum.TextOrNull(text),
				"is_nullable", yesNo(!c.NotNull && !c.PrimaryKey), "data_type", name, "udt_catalog", owner, "udt_schema", s.path.Schema(udtSchema),
				"udt_name", udtName, "dtd_identifier", strconv.Itoa(i + 1), "is_self_referencing", "NO", "is_identity", "NO", "identity_cycle", "NO",
				"is_generated", "NEVER", "is_updatable", yesNo(t.kind == "r")}
			r.add(append(values, sizes(c, oid)...)...)
		}
		return nil
	})
}

// dataType is what information_schema says of a column's type, and of the type that underlies it.
func dataType(c *catalog.Column, oid uint32) (name, udtSchema, udtName string) {
	switch e := c.Type.Enum; {
	case c.Type.Kind == catalog.Enum:
		return "USER-DEFINED", e.Namespace(), e.Name()
	case !e.IsZero():
		return "ARRAY", e.Namespace(), "_" + e.Name()
	case c.Type.Kind == catalog.Array:
		name = "ARRAY"
	case c.Type.Kind == catalog.Embedding || c.Type.Kind == catalog.File: // which PostgreSQL has not
		name = c.Type.String()
	default:
		name = formatType(oid, noModifier)
	}
	return name, systemtable.PGCatalog, typeRowOf(oid).name
}

// sizes are the columns that say how much a value may hold.
func sizes(c *catalog.Column, oid uint32) []any {
	switch oid {
	case catalog.OIDText:
		return []any{"character_octet_length", textBytesMax}
	case catalog.OIDVarchar, catalog.OIDBPChar:
		if c.Modifier.Length == catalog.LengthMax {
			return []any{"character_octet_length", textBytesMax}
		}
		return []any{"character_maximum_length", int(c.Modifier.Length), "character_octet_length", int(c.Modifier.Length) * letterBytes}
	case catalog.OIDNumeric:
		if c.Type == catalog.Numeric || c.Type.Kind == catalog.NumericText {
			return []any{"numeric_precision_radix", 10}
		}
		return []any{"numeric_precision", int(c.Type.Precision), "numeric_precision_radix", 10, "numeric_scale", int(c.Type.Scale)}
	case catalog.OIDDate:
		return []any{"datetime_precision", 0}
	case catalog.OIDTime, catalog.OIDTimestamp, catalog.OIDTimestampTZ:
		digits := 6
		if c.Modifier.Fraction > 0 {
			digits = int(c.Modifier.Fraction) - 1
		}
		return []any{"datetime_precision", digits}
	}
	n, isNumber := numberSizes[oid]
	if !isNumber {
		return nil
	}
	out := []any{"numeric_precision", n[0], "numeric_precision_radix", n[1]}
	if oid != catalog.OIDFloat4 && oid != catalog.OIDFloat8 {
		out = append(out, "numeric_scale", 0)
	}
	return out
}

// constrained calls each for the constraints of users' tables that unique indexes serve.
func (s *Session) constrained(each func(constraint *relation, common []any)) error {
	for _, rel := range s.all() {
		if rel.index != nil && rel.index.unique {
			each(rel, constraintOf(rel.index.of, rel.name))
		}
	}
	return nil
}

// checked calls each for the CHECK constraints of users' tables.
func (s *Session) checked(each func(rel *relation, c *catalog.Check)) {
	for _, rel := range s.all() {
		for i := range rel.checks() {
			each(rel, &rel.table.Checks[i])
		}
	}
}

// constraintOf is what most tables of information_schema say of a constraint.
func constraintOf(table *relation, name string) []any {
	return []any{"constraint_catalog", owner, "constraint_schema", table.schema, "constraint_name", name, "table_catalog", owner, "table_schema", table.schema, "table_name", table.name}
}

func (s *Session) checkClauses(r *rows) error {
	s.checked(func(rel *relation, c *catalog.Check) {
		r.add("constraint_catalog", owner, "constraint_schema", rel.schema, "constraint_name", c.Name, "check_clause", "("+c.Condition+")")
	})
	return nil
}

func (s *Session) tableConstraints(r *rows) error {
	s.checked(func(rel *relation, c *catalog.Check) {
		r.add(append(constraintOf(rel, c.Name), "constraint_type", "CHECK", "is_deferrable", "NO", "initially_deferred", "NO", "enforced", "YES")...)
	})
	return s.constrained(func(c *relation, common []any) {
		kind := "UNIQUE"
		if c.index.primary {
			kind = "PRIMARY KEY"
		}
		r.add(append(common, "constraint_type", kind, "is_deferrable", "NO", "initially_deferred", "NO", "enforced", "YES")...)
		if !c.index.primary {
			r.all[len(r.all)-1][r.of.places["nulls_distinct"]] = datum.Text("YES")
		}
	})
}

func (s *Session) keyColumns(r *rows) error {
	return s.constrained(func(c *relation, common []any) {
		for i, key := range c.index.keys {
			r.add(append(common[:len(common):len(common)], "column_name", key, "ordinal_position", i+1)...)
		}
	})
}

func (s *Session) constrainedColumns(r *rows) error {
	s.checked(func(rel *relation, c *catalog.Check) {
		for _, place := range rel.places(c.ColumnIDs) {
			r.add(append(constraintOf(rel, c.Name), "column_name", rel.columns[place-1].Name)...)
		}
	})
	return s.constrained(func(c *relation, common []any) {
		for _, key := range c.index.keys {
			r.add(append(common[:len(common):len(common)], "column_name", key)...)
		}
	})
}

func (s *Session) constrainedTables(r *rows) error {
	return s.constrained(func(_ *relation, common []any) { r.add(common...) })
}
