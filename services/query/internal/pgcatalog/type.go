package pgcatalog

import (
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// typeNames are the names that format_type has for types whose pg_type.typname is another. %s is where a length or precision goes.
var typeNames = map[uint32]string{catalog.OIDBool: "boolean", catalog.OIDChar: `"char"`, catalog.OIDInt8: "bigint", catalog.OIDInt2: "smallint",
	catalog.OIDInt4: "integer", catalog.OIDFloat4: "real", catalog.OIDFloat8: "double precision", catalog.OIDBPChar: "character%s",
	catalog.OIDVarchar: "character varying%s", catalog.OIDTime: "time%s without time zone", catalog.OIDTimestamp: "timestamp%s without time zone",
	catalog.OIDTimestampTZ: "timestamp%s with time zone", catalog.OIDNumeric: "numeric%s", catalog.OIDInterval: "interval%s", 2276: `"any"`}

// noModifier is the typmod of a type without length or precision.
const noModifier = -1

// headerBytes are added to lengths and precisions in a typmod.
const headerBytes = 4

// formatType is the name of a built-in type in SQL.
func formatType(oid uint32, modifier int64) string {
	if oid == 0 {
		return "-"
	}
	row, ok := typeRows()[oid]
	if !ok {
		return "???"
	}
	if row.element != 0 && !catalog.IsVector(oid) && strings.HasPrefix(row.name, "_") {
		return formatType(row.element, modifier) + "[]"
	}
	name, renamed := typeNames[oid]
	if !renamed {
		return row.name
	}
	if !strings.Contains(name, "%s") {
		return name
	}
	return fmt.Sprintf(name, modifierText(oid, modifier))
}

func modifierText(oid uint32, modifier int64) string {
	switch {
	case modifier < 0:
		return ""
	case oid == catalog.OIDNumeric:
		m := modifier - headerBytes
		return fmt.Sprintf("(%d,%d)", m>>16, m&0xffff)
	case oid == catalog.OIDVarchar, oid == catalog.OIDBPChar:
		return fmt.Sprintf("(%d)", modifier-headerBytes)
	}
	return fmt.Sprintf("(%d)", modifier)
}

// postgresType is PostgreSQL's type of a column, and its typmod.
func postgresType(c *catalog.Column) (oid uint32, modifier int64) {
	m := c.Modifier
	switch {
	case c.PostgresOID != 0:
		return c.PostgresOID, noModifier
	case c.Type.Kind == catalog.Array:
		oid, modifier = postgresType(c.Element())
		return catalog.ArrayOID(oid), modifier
	case c.Type.Kind == catalog.Text && m.Padded:
		return catalog.OIDBPChar, int64(m.Length) + headerBytes
	case c.Type.Kind == catalog.Text && m.Length == catalog.LengthMax:
		return catalog.OIDVarchar, noModifier
	case c.Type.Kind == catalog.Text && m.Length > 0:
		return catalog.OIDVarchar, int64(m.Length) + headerBytes
	case c.Type.Kind == catalog.Decimal:
		if c.Type == catalog.Numeric {
			return catalog.OIDNumeric, noModifier
		}
		return catalog.OIDNumeric, int64(c.Type.Precision)<<16 | int64(c.Type.Scale) + headerBytes
	case c.Type.Kind == catalog.JSON && !c.Type.Canonical():
		return catalog.OIDJSON, noModifier
	}
	modifier = noModifier
	if m.Fraction > 0 {
		modifier = int64(m.Fraction) - 1
	}
	if c.WithTimeZone {
		return catalog.OIDTimestampTZ, modifier
	}
	return c.Type.OID(), modifier
}

// defaultText is a column's DEFAULT as PostgreSQL writes it back; empty without one.
func (s *Session) defaultText(c *catalog.Column) (string, error) {
	text, err := systemtable.DefaultText(c)
	if err != nil || text == "" || c.Default.Expression != nil { // an expression is shown as it was written
		return text, err
	}
	oid, _ := postgresType(c)
	of := "::" + s.formatType(oid, noModifier)
	switch {
	case strings.HasSuffix(text, "()"):
		return strings.ToLower(text), nil
	case text == "NULL", strings.HasPrefix(text, "'"):
		return text + of, nil
	case strings.HasPrefix(text, "-"):
		return "'" + text + "'" + of, nil
	}
	return text, nil
}

// sizeOf is typlen and typbyval.
func sizeOf(oid uint32) (size datum.Datum, byValue datum.Datum, align, storage datum.Datum) {
	r := typeRowOf(oid)
	return r.size, r.byValue, r.align, r.storage
}
