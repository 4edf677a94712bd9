package pgcatalog

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// relation is a row of pg_class: a table, a system table or an index.
type relation struct {
	oid, schemaOID uint32
	schema, name   string
	// kind is PostgreSQL's relkind: r for a table, v for a view, i for an index.
	kind string
	// table is the user's table, that of an index too; nil for system tables.
	table   *catalog.Table
	columns []catalog.Column
	// index is set for an index, with the table's.
	index *index
	owner string
}

// index is a row of pg_index. Those of PRIMARY KEY and UNIQUE are constraints, too.
type index struct {
	of              *relation
	primary, unique bool
	ready           bool
	// numbers are the columns' places in pg_attribute, keys their names, options PostgreSQL's bits for DESC and NULLS FIRST.
	numbers []int
	keys    []string
	types   []uint32
	options []int
}

const (
	optionDescending = 1
	optionNullsFirst = 2
)

// relationsOf lists a table and its indexes. That of the order in which rows were written is part of the table, as every table has it.
func relationsOf(t *catalog.Table, schema string) []*relation {
	r := &relation{oid: relationOID(t), schemaOID: nameOID(t.Namespace), schema: schema, name: t.ShownName(), kind: "r", table: t, columns: t.VisibleColumns(), owner: t.Owner}
	out := []*relation{r}
	if t.Kind == catalog.View {
		r.kind = "v"
		return out
	}
	add := func(part uint32, name string, x *index) {
		x.of = r
		out = append(out, &relation{oid: partOID(t, part), schemaOID: r.schemaOID, schema: r.schema, name: name, kind: "i", table: t, index: x, owner: r.owner})
	}
	key := &index{primary: true, unique: true, ready: true}
	for _, i := range t.Key() {
		if !t.Columns[i].Hidden {
			key.addKey(r, t.Columns[i].ID, false, false)
		}
	}
	if len(key.keys) > 0 {
		add(0, t.KeyName(), key)
	}
	for _, c := range r.columns {
		if c.Unique && !c.PrimaryKey {
			x := &index{unique: true, ready: true}
			x.addKey(r, c.ID, false, false)
			add(c.ID, t.UniqueName(&c), x)
		}
	}
	for i := range t.Indexes {
		of := &t.Indexes[i]
		if of.Automatic() {
			continue
		}
		x := &index{unique: of.Unique, ready: of.Ready()}
		for _, c := range of.Columns {
			x.addKey(r, c.ID, c.Descending, c.NullsFirst)
		}
		add(of.ID, of.Name, x)
	}
	return out
}

func (x *index) addKey(r *relation, column uint32, descending, nullsFirst bool) {
	option := 0
	if descending {
		option |= optionDescending
	}
	if nullsFirst {
		option |= optionNullsFirst
	}
	x.options = append(x.options, option)
	for i := range r.columns {
		if c := &r.columns[i]; c.ID == column {
			oid, _ := postgresType(c)
			x.numbers, x.keys, x.types = append(x.numbers, i+1), append(x.keys, c.Name), append(x.types, oid)
			return
		}
	}
	x.numbers, x.keys, x.types = append(x.numbers, -1), append(x.keys, catalog.SeqColumn), append(x.types, catalog.OIDInt8) // a system column
}

// keyText is a key column with its order, as in CREATE INDEX.
func (x *index) keyText(i int) string {
	text := sqlfront.QuoteName(x.keys[i])
	descending, first := x.options[i]&optionDescending != 0, x.options[i]&optionNullsFirst != 0
	if descending {
		text += " DESC"
	}
	if first != descending {
		text += map[bool]string{true: " NULLS FIRST", false: " NULLS LAST"}[first]
	}
	return text
}

// definition is the index's CREATE INDEX; short leaves the table's namespace out.
func (r *relation) definition(short bool) string {
	table := r.index.of.qualified()
	if short {
		table = sqlfront.QuoteName(r.index.of.name)
	}
	unique := ""
	if r.index.unique {
		unique = "UNIQUE "
	}
	keys := make([]string, len(r.index.keys))
	for i := range keys {
		keys[i] = r.index.keyText(i)
	}
	return "CREATE " + unique + "INDEX " + sqlfront.QuoteName(r.name) + " ON " + table + " USING btree (" + strings.Join(keys, ", ") + ")"
}

func (r *relation) qualified() string {
	return sqlfront.QuoteName(r.schema) + "." + sqlfront.QuoteName(r.name)
}

// constraint is the definition of the constraint that an index serves; empty for other indexes.
func (r *relation) constraint() string {
	if !r.index.unique {
		return ""
	}
	keys := make([]string, len(r.index.keys))
	for i, k := range r.index.keys {
		keys[i] = sqlfront.QuoteName(k)
	}
	return map[bool]string{true: "PRIMARY KEY", false: "UNIQUE"}[r.index.primary] + " (" + strings.Join(keys, ", ") + ")"
}

func (s *Session) namespaces(r *rows) error {
	r.add("oid", pgCatalogOID, "nspname", systemtable.PGCatalog, "nspowner", ownerOID)
	r.add("oid", infoSchemaOID, "nspname", systemtable.InformationSchema, "nspowner", ownerOID)
	if s.admin && s.path.Database == "" {
		r.add("oid", systemOID, "nspname", systemtable.System, "nspowner", ownerOID)
	}
	for folded, n := range s.schemas() {
		r.add("oid", nameOID(folded), "nspname", n.Name, "nspowner", s.ownerOID(n.CreatedBy))
	}
	return nil
}

func (s *Session) relations(r *rows) error {
	for _, rel := range s.all() {
		method, persistence := heapOID, "p"
		switch rel.kind {
		case "i":
			method = btreeOID
		case "v":
			method = 0
		}
		if rel.table != nil && rel.table.Kind == catalog.StreamTable { // in memory only
			persistence = "u"
		}
		natts, indexed, row := len(rel.columns), false, rel.oid // the type of its rows
		if rel.index != nil {
			natts, row = len(rel.index.keys), 0
		} else if rel.table != nil {
			indexed = len(relationsOf(rel.table, rel.schema)) > 1
		}
		secured := rel.kind == "r" && rel.table != nil && rel.table.RowSecurity == catalog.RowSecurityEnabled
		r.add("oid", rel.oid, "relname", rel.name, "relnamespace", rel.schemaOID, "reltype", row, "relowner", s.ownerOID(rel.owner), "relam", method, "relfilenode", rel.oid,
			"reltuples", datum.Float(-1), "relhasindex", indexed, "relpersistence", persistence, "relkind", rel.kind, "relnatts", natts, "relispopulated", true,
			"relchecks", len(rel.checks()), "relrowsecurity", secured, "relforcerowsecurity", secured, "relreplident", map[bool]string{true: "n", false: "d"}[rel.index != nil || rel.table == nil])
	}
	return nil
}

func (s *Session) attributes(r *rows) error {
	for _, rel := range s.all() {
		columns := rel.columns
		if rel.index != nil {
			for i, number := range rel.index.numbers {
				c := catalog.Column{Name: rel.index.keys[i], Type: catalog.Type{Kind: catalog.BigInt}}
				if number > 0 {
					c = rel.index.of.columns[number-1]
				}
				c.NotNull, c.PrimaryKey, c.Default = false, false, catalog.Default{}
				columns = append(columns, c)
			}
		}
		for i := range columns {
			c := &columns[i]
			oid, modifier := postgresType(c)
			size, byValue, align, storage := sizeOf(oid)
			r.add("attrelid", rel.oid, "attname", c.Name, "atttypid", oid, "attstattarget", -1, "attlen", size, "attnum", i+1, "attcacheoff", -1, "attndims", dimensions(c),

				"atttypmod", int(modifier), "attbyval", byValue, "attalign", align, "attstorage", storage, "attcompression", "", "attnotnull", c.NotNull || c.PrimaryKey,
				"atthasdef", c.Default.Kind != catalog.NoDefault, "attidentity", "", "attgenerated", "", "attislocal", true, "attcollation", collationOf(oid))
		}
	}
	return nil
}

func dimensions(c *catalog.Column) int {
	if c.Type.Kind == catalog.Array {
		return 1
	}
	return 0
}

// collationOf is that of a type's values: all texts compare by their bytes, which is the default here.
func collationOf(oid uint32) datum.Datum { return typeRowOf(oid).collation }

func (s *Session) defaults(r *rows) error {
	for _, rel := range s.all() {
		for i := range rel.columns {
			text, err := s.defaultText(&rel.columns[i])
			if err != nil {
				return err
			}
			if text != "" {
				r.add("oid", partOID(rel.table, rel.columns[i].ID), "adrelid", rel.oid, "adnum", i+1, "adbin", text)
			}
		}
	}
	return nil
}

func (s *Session) indexes(r *rows) error {
	for _, rel := range s.all() {
		x := rel.index
		if x == nil {
			continue
		}
		classes, collations := make([]int, len(x.types)), make([]int, len(x.types))
		for i, oid := range x.types {
			classes[i], collations[i] = operatorClass(oid), int(collationOf(oid).AsInt())
		}
		r.add("indexrelid", rel.oid, "indrelid", x.of.oid, "indnatts", len(x.keys), "indnkeyatts", len(x.keys), "indisunique", x.unique,
			"indisprimary", x.primary, "indimmediate", true, "indisvalid", x.ready, "indisready", true, "indislive", true, "indkey", list(x.numbers),
			"indcollation", list(collations), "indclass", list(classes), "indoption", list(x.options))
	}
	return nil
}

// list writes an array of numbers.
func list(numbers []int) string {
	parts := make([]string, len(numbers))
	for i, n := range numbers {
		parts[i] = strconv.Itoa(n)
	}
	return "{" + strings.Join(parts, ",") + "}"
}

func (s *Session) constraints(r *rows) error {
	for _, rel := range s.all() {
		if x := rel.index; x != nil && x.unique {
			r.add("oid", rel.oid, "conname", rel.name, "connamespace", rel.schemaOID, "contype", map[bool]string{true: "p", false: "u"}[x.primary],
				"convalidated", x.ready, "conrelid", x.of.oid, "conindid", rel.oid, "confupdtype", " ", "confdeltype", " ", "confmatchtype", " ",
				"conislocal", true, "connoinherit", true, "conkey", list(x.numbers))
		}
		for i := range rel.checks() {
			c := &rel.table.Checks[i]
			r.add("oid", partOID(rel.table, c.ID), "conname", c.Name, "connamespace", rel.schemaOID, "contype", "c", "convalidated", c.Job == "", "conrelid", rel.oid, "conindid", 0,
				"confupdtype", " ", "confdeltype", " ", "confmatchtype", " ", "conislocal", true, "connoinherit", false, "conkey", list(rel.places(c.ColumnIDs)), "conbin", c.Condition)
		}
	}
	return nil
}

// checks are the CHECK constraints of a table; none for what else there is.
func (r *relation) checks() []catalog.Check {
	if r.table == nil || r.index != nil {
		return nil
	}
	return r.table.Checks
}

// places are those of columns in pg_attribute.
func (r *relation) places(columnIDs []uint32) (out []int) {
	for i := range r.columns {
		if slices.Contains(columnIDs, r.columns[i].ID) {
			out = append(out, i+1)
		}
	}
	return out
}

// checkText is the definition of a CHECK constraint, with the parentheses that PostgreSQL puts around a condition.
func checkText(c *catalog.Check) string { return "CHECK ((" + c.Condition + "))" }

func (s *Session) tables(r *rows) error {
	for _, rel := range s.all() {
		if rel.kind == "r" {
			r.add("schemaname", rel.schema, "tablename", rel.name, "tableowner", s.ownerName(rel.owner), "hasindexes", rel.table != nil && len(relationsOf(rel.table, rel.schema)) > 1)
		}
	}
	return nil
}

func (s *Session) indexTexts(r *rows) error {
	for _, rel := range s.all() {
		if rel.index != nil {
			r.add("schemaname", rel.schema, "tablename", rel.index.of.name, "indexname", rel.name, "indexdef", rel.definition(false))
		}
	}
	return nil
}

func (s *Session) tableStatistics(r *rows) error {
	return s.userTables(func(t *relation) error {
		if t.kind != "r" {
			return nil
		}
		r.add("relid", t.oid, "schemaname", t.schema, "relname", t.name)
		return nil
	})
}

func (s *Session) indexStatistics(r *rows) error {
	for _, rel := range s.all() {
		if rel.index != nil {
			r.add("relid", rel.index.of.oid, "indexrelid", rel.oid, "schemaname", rel.schema, "relname", rel.index.of.name, "indexrelname", rel.name)
		}
	}
	return nil
}
