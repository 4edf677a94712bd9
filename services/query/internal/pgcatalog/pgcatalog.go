// Package pgcatalog serves pg_catalog and information_schema: the tables and functions that clients of PostgreSQL ask for what there is. psql's \d, drivers and ORMs send
// their own texts, which run as every SELECT does.
//
// Package pgtables names the tables with their columns, rows.txt has what is the same in every database. What the catalog knows is computed when a table is read
// (relation.go, role.go), for the tables that the caller may see. A table that nothing fills is empty because there is nothing of its
// kind: triggers, comments. Kinds that exist without being listed have no table here.
package pgcatalog

import (
	"context"
	_ "embed" // the definitions
	"strconv"
	"strings"
	"sync"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/pgtables"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

//go:embed rows.txt
var rowsText string

// Catalog makes the tables and answers the functions.
type Catalog struct {
	View *catalogview.View
	// Size is the bytes of a table that an account may know of, for pg_table_size.
	Size func(ctx context.Context, id catalog.Identity, t *catalog.Table) (int64, error)
	// NextID generates snowflake ids.
	NextID func() int64
}

// Functions is Session for the functions of a statement.
func (c *Catalog) Functions(ctx context.Context, env *plan.Env) any {
	s := c.Session(ctx, env.Identity, env.Namespace)
	s.settings = env.Settings
	return s
}

// definition is a table of package pgtables.
type definition struct {
	oid     uint32
	kind    string
	schema  string
	name    string
	columns []catalog.Column
	places  map[string]int
	// usual are the values of a row where nothing else is said: zero, false, and NULL for texts and arrays; the server owns it, in pg_catalog.
	usual []datum.Datum
	// fixed are the rows that are always there.
	fixed [][]datum.Datum
}

// definitions are read from the embedded texts once.
var definitions = sync.OnceValue(func() map[string]*definition {
	all := map[string]*definition{}
	for _, t := range pgtables.All() {
		d := &definition{oid: uint32(number(t.OID)), kind: t.Kind, schema: systemtable.PGCatalog, name: t.Name, places: map[string]int{}}
		if schema, name, qualified := strings.Cut(d.name, "."); qualified {
			d.schema, d.name = schema, name
		}
		for _, f := range t.Columns {
			name, of, _ := strings.Cut(f, ":")
			d.addColumn(name, strings.ReplaceAll(of, "_", " "))
		}
		all[t.Name] = d
	}
	var of *definition
	var names []string
	for line := range strings.Lines(rowsText) {
		fields := strings.Fields(line)
		switch fields[0] {
		case "#":
		case "=":
			of, names = all[fields[1]], fields[2:]
		default:
			of.fixed = append(of.fixed, of.parse(names, fields))
		}
	}
	return all
})

// number reads one of the embedded texts' numbers.
func number(s string) int64 {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		panic("pgcatalog: " + err.Error()) // the texts are part of the program
	}
	return n
}

// columnTypes are the types of the tables' columns. Those that have no type here are kept as the nearest one.
var columnTypes = map[string]struct {
	kind catalog.TypeKind
	oid  uint32
}{
	"oid": {catalog.BigInt, catalog.OIDOID}, "xid": {catalog.BigInt, 28}, "integer": {catalog.Int, 0}, "smallint": {catalog.SmallInt, 0},
	"bigint": {catalog.BigInt, 0}, "boolean": {catalog.Boolean, 0}, "real": {catalog.Float, 0}, "timestamp with time zone": {catalog.Timestamp, 0},
	"name": {catalog.Text, catalog.OIDName}, `"char"`: {catalog.Text, catalog.OIDChar}, "text": {catalog.Text, 0},
	"smallint[]": {catalog.Text, catalog.ArrayOID(catalog.OIDInt2)}, "int2vector": {catalog.Text, catalog.OIDInt2Vector},
	"oidvector": {catalog.Text, catalog.OIDOIDVector}, "oid[]": {catalog.Text, catalog.ArrayOID(catalog.OIDOID)},
	"text[]": {catalog.Text, catalog.ArrayOID(catalog.OIDText)}, "aclitem[]": {catalog.Text, catalog.ArrayOID(catalog.OIDText)},
	"name[]": {catalog.Text, catalog.ArrayOID(catalog.OIDName)}, `"char"[]`: {catalog.Text, catalog.ArrayOID(catalog.OIDChar)},
}

func (d *definition) addColumn(name, of string) {
	of, required := strings.CutSuffix(of, "!")
	t, ok := columnTypes[of]
	if !ok { // pg_node_tree, regproc and the like, which are shown as texts
		t.kind = catalog.Text
	}
	d.places[name] = len(d.columns)
	d.columns = append(d.columns, catalog.Column{ID: uint32(len(d.columns) + 1), Name: name, Type: catalog.Type{Kind: t.kind}, PostgresOID: t.oid, NotNull: required,
		WithTimeZone: t.kind == catalog.Timestamp})
	usual := datum.Null
	switch {
	case strings.HasSuffix(name, "_catalog") && d.schema == systemtable.InformationSchema && required:
		d.usual = append(d.usual, datum.Text(ast.Catalog))
		return
	case t.oid == catalog.OIDOID && strings.HasSuffix(name, "owner"):
		d.usual = append(d.usual, datum.Int(int64(ownerOID)))
		return
	case t.oid == catalog.OIDOID && strings.HasSuffix(name, "namespace"):
		d.usual = append(d.usual, datum.Int(int64(pgCatalogOID)))
		return
	}
	switch t.kind {
	case catalog.Boolean:
		usual = datum.Bool(false)
	case catalog.Int:
		if d.schema == systemtable.PGCatalog {
			usual = datum.Int(0)
		}
	case catalog.SmallInt, catalog.BigInt:
		if !strings.HasPrefix(d.name, "pg_stat") { // which count what is not counted here
			usual = datum.Int(0)
		}
	case catalog.Float:
		usual = datum.Float(0)
	}
	d.usual = append(d.usual, usual)
}

// parse reads a line of rows.txt.
func (d *definition) parse(names, values []string) []datum.Datum {
	row := append([]datum.Datum{}, d.usual...)
	for i, name := range names {
		at := d.places[name]
		switch v := values[i]; {
		case v == `\N`:
			row[at] = datum.Null
		case d.columns[at].Type.Kind == catalog.Boolean:
			row[at] = datum.Bool(v == "t")
		case d.columns[at].Type.Kind == catalog.Text:
			row[at] = datum.Text(v)
		default:
			row[at] = datum.Int(number(v))
		}
	}
	return row
}

// rows collects the rows of a table.
type rows struct {
	of  *definition
	all [][]datum.Datum
}

// add takes names of columns and their values in turns. The others have their usual values.
func (r *rows) add(values ...any) {
	row := append([]datum.Datum{}, r.of.usual...)
	for i := 0; i < len(values); i += 2 {
		at := r.of.places[values[i].(string)]
		switch v := values[i+1].(type) {
		case datum.Datum:
			row[at] = v
		case string:
			row[at] = datum.Text(v)
		case bool:
			row[at] = datum.Bool(v)
		case int:
			row[at] = datum.Int(int64(v))
		case uint32:
			row[at] = datum.Int(int64(v))
		}
	}
	r.all = append(r.all, row)
}

// fills has what computes the rows of the tables that are not always the same.
var fills = map[string]func(s *Session, r *rows) error{
	"pg_namespace": (*Session).namespaces, "pg_class": (*Session).relations, "pg_attribute": (*Session).attributes, "pg_attrdef": (*Session).defaults,
	"pg_index": (*Session).indexes, "pg_constraint": (*Session).constraints, "pg_tables": (*Session).tables, "pg_indexes": (*Session).indexTexts,
	"pg_views": (*Session).views, "information_schema.views": (*Session).viewTexts, "information_schema.view_table_usage": (*Session).viewTables,
	"pg_type": (*Session).types, "pg_enum": (*Session).labels, "pg_policies": (*Session).policies, "pg_policy": (*Session).policyRows,
	"information_schema.schemata": (*Session).schemata, "information_schema.tables": (*Session).tableNames, "information_schema.columns": (*Session).columnTypes,
	"information_schema.table_constraints": (*Session).tableConstraints, "information_schema.key_column_usage": (*Session).keyColumns,
	"information_schema.check_constraints":       (*Session).checkClauses,
	"information_schema.constraint_column_usage": (*Session).constrainedColumns, "information_schema.constraint_table_usage": (*Session).constrainedTables,
	"pg_stat_user_tables": (*Session).tableStatistics, "pg_statio_all_tables": (*Session).tableStatistics, "pg_stat_user_indexes": (*Session).indexStatistics,
	"pg_roles": (*Session).roles, "pg_user": (*Session).users, "pg_database": (*Session).databases, "pg_proc": (*Session).functions,
}

// Tables are the tables of pg_catalog.
func (c *Catalog) Tables() []*systemtable.Table {
	out := make([]*systemtable.Table, 0, len(definitions()))
	for name, d := range definitions() {
		fill := fills[name]
		out = append(out, systemtable.Define(d.schema, d.name, d.columns, func(ctx context.Context, id catalog.Identity, wants func(*catalog.Table) bool) ([][]datum.Datum, error) {
			r := &rows{of: d, all: d.fixed[:len(d.fixed):len(d.fixed)]}
			if fill == nil {
				return r.all, nil
			}
			s := c.Session(ctx, id, "")
			s.wants = wants
			err := fill(s, r)
			s.nameDatabase(r)
			return r.all, err
		}))
	}
	return out
}
