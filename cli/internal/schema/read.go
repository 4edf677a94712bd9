package schema

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/api"
	"github.com/kalamdb/kalamdb-go/cli/internal/script"
)

// hidden are tables that are kept by programs for themselves, such as the record of migrations.
const hidden = "_kalam_"

// queries read a namespace. They are SELECTs, which are possible within a transaction and see what it has defined.
var queries = []string{
	`SELECT table_name, table_type, options FROM system.tables WHERE table_type <> 'view' AND lower(namespace_id) = lower(%s) ORDER BY created_at, table_name`,
	`SELECT relname, relrowsecurity FROM pg_class WHERE relkind = 'r' AND relnamespace IN (SELECT oid FROM pg_namespace WHERE lower(nspname) = lower(%s))`,
	`SELECT table_name, column_name, data_type, default_value, nullable, primary_key FROM system.columns WHERE lower(namespace_id) = lower(%s) ORDER BY table_name, ordinal`,
	`SELECT table_name, column_name, udt_name, numeric_precision FROM information_schema.columns WHERE lower(table_schema) = lower(%s)`,
	`SELECT table_name, index_name, columns, is_unique, is_automatic FROM system.indexes WHERE lower(namespace_id) = lower(%s) ORDER BY table_name, index_name`,
	`SELECT c.table_name, c.constraint_name, k.column_name FROM information_schema.table_constraints c
	JOIN information_schema.key_column_usage k ON k.constraint_schema = c.constraint_schema AND k.constraint_name = c.constraint_name AND k.table_name = c.table_name
	WHERE c.constraint_type = 'UNIQUE' AND lower(c.table_schema) = lower(%s) ORDER BY c.table_name, c.constraint_name`,
	`SELECT tablename, policyname, permissive, roles, cmd, qual, with_check FROM pg_policies WHERE lower(schemaname) = lower(%s) ORDER BY tablename, policyname`,
	`SELECT * FROM system.topics WHERE lower(topic_id) = lower(%s || '.' || name) ORDER BY topic_id`, // older servers have no grantees
	`SELECT c.relname, k.conname, k.conbin FROM pg_constraint k JOIN pg_class c ON c.oid = k.conrelid JOIN pg_namespace n ON n.oid = c.relnamespace
	WHERE k.contype = 'c' AND lower(n.nspname) = lower(%s) ORDER BY c.relname, k.conname`,
	`SELECT v.viewname, v.definition FROM pg_views v JOIN pg_namespace n ON n.nspname = v.schemaname JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = v.viewname
	WHERE lower(v.schemaname) = lower(%s) ORDER BY c.oid`,
	`SELECT options FROM system.namespaces WHERE lower(namespace_id) = lower(%s)`,
	enumsQuery}

// Queries are the statements whose results Parse takes.
func Queries(namespace string) []string {
	var out []string
	for _, q := range queries {
		out = append(out, fmt.Sprintf(q, Literal(namespace)))
	}
	return out
}

// Literal writes a text as SQL takes it.
func Literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// Read reads a namespace.
func Read(ctx context.Context, c *api.Client, namespace string) (Schema, error) {
	results, err := c.Run(ctx, strings.Join(Queries(namespace), ";\n"), "")
	if err != nil {
		return Schema{}, err
	}
	return Parse(results, namespace)
}

// Parse makes a schema of the results of Queries.
func Parse(results []api.Result, namespace string) (s Schema, err error) {
	if len(results) != len(queries) {
		return s, fmt.Errorf("%d results about the namespace %s instead of %d", len(results), namespace, len(queries))
	}
	s.Namespace = namespace
	s.NoUserDDL = slices.ContainsFunc(Records(results[10]), forbidsUserDDL)
	s.readEnums(Records(results[11]))
	for _, r := range Records(results[0]) {
		t := Table{Name: r["table_name"], Kind: r["table_type"]}
		if err := json.Unmarshal([]byte(r["options"]), &t.Options); err != nil {
			return s, fmt.Errorf("the options of the table %s: %w", t.Name, err)
		}
		if !strings.HasPrefix(t.Name, hidden) {
			s.Tables = append(s.Tables, t)
		}
	}
	each := func(result int, name string, add func(t *Table, r map[string]string)) {
		for _, r := range Records(results[result]) {
			if t := s.table(r[name]); t != nil {
				add(t, r)
			}
		}
	}
	each(1, "relname", func(t *Table, r map[string]string) { t.RowSecurity = r["relrowsecurity"] == "true" })
	each(2, "table_name", func(t *Table, r map[string]string) {
		t.Columns = append(t.Columns, Column{Name: r["column_name"], Type: r["data_type"], Default: normal(r["default_value"], namespace), NotNull: r["nullable"] == "false", Key: r["primary_key"] == "true"})
	})
	each(3, "table_name", func(t *Table, r map[string]string) {
		if c := t.column(r["column_name"]); c != nil {
			c.Type = s.enumType(typeOf(c.Type, r["udt_name"], r["numeric_precision"]))
		}
	})
	each(4, "table_name", func(t *Table, r map[string]string) {
		if r["columns"] == "_seq" {
			t.PositionIndex = true
		} else if r["is_automatic"] != "true" {
			t.Indexes = append(t.Indexes, Index{Name: r["index_name"], Columns: r["columns"], Unique: r["is_unique"] == "true"})
		}
	})
	each(5, "table_name", func(t *Table, r map[string]string) {
		if t.index(r["constraint_name"]) == nil {
			t.Indexes = append(t.Indexes, Index{Name: r["constraint_name"], Columns: quote(r["column_name"]), Unique: true, Declared: true})
		}
	})
	each(6, "tablename", func(t *Table, r map[string]string) {
		p := Policy{Name: r["policyname"], Command: r["cmd"], Restrictive: r["permissive"] == "RESTRICTIVE",
			Using: normal(unwrapped(r["qual"]), namespace), Check: normal(unwrapped(r["with_check"]), namespace)}
		if err = cmp.Or(err, json.Unmarshal([]byte(r["roles"]), &p.Roles)); err == nil {
			slices.Sort(p.Roles)
		}
		t.Policies = append(t.Policies, p)
	})
	each(8, "relname", func(t *Table, r map[string]string) {
		t.Checks = append(t.Checks, Check{Name: r["conname"], Condition: normal(r["conbin"], namespace)})
	})
	for _, r := range Records(results[9]) {
		s.Views = append(s.Views, View{Name: r["viewname"], Query: normal(strings.TrimSuffix(r["definition"], ";"), namespace)})
	}
	if err == nil {
		err = s.readTopics(Records(results[7]), namespace)
	}
	return s, err
}

// forbidsUserDDL reads a row of system.namespaces. Its options are free-form, and may be empty.
func forbidsUserDDL(r map[string]string) bool {
	var options map[string]any
	return json.Unmarshal([]byte(r["options"]), &options) == nil && fmt.Sprint(options["user_ddl"]) == "false"
}

func (s *Schema) readTopics(rows []map[string]string, namespace string) error {
	for _, r := range rows {
		t := Topic{Name: r["name"]}
		t.Partitions, _ = strconv.Atoi(r["partitions"]) // the server's numbers can be read
		t.Seconds, _ = strconv.ParseInt(r["retention_seconds"], 10, 64)
		t.MaxSize, _ = strconv.ParseInt(r["retention_max_bytes"], 10, 64)
		if err := json.Unmarshal([]byte(cmp.Or(r["routes"], "[]")), &t.Sources); err != nil {
			return fmt.Errorf("the sources of the topic %s: %w", t.Name, err)
		}
		if err := json.Unmarshal([]byte(cmp.Or(r["grantees"], "[]")), &t.Grantees); err != nil {
			return fmt.Errorf("the grantees of the topic %s: %w", t.Name, err)
		}
		slices.Sort(t.Grantees)
		for i, source := range t.Sources {
			if n := len(namespace) + 1; len(source.Table) > n && same(source.Table[:n], namespace+".") {
				t.Sources[i].Table = source.Table[n:]
			}
		}
		slices.SortFunc(t.Sources, func(a, b Source) int {
			return cmp.Or(cmp.Compare(a.Table, b.Table), cmp.Compare(a.Operation, b.Operation))
		})
		s.Topics = append(s.Topics, t)
	}
	return nil
}

// Records are the rows with their columns' names.
func Records(r api.Result) []map[string]string {
	all := make([]map[string]string, len(r.Rows))
	for i, row := range r.Rows {
		all[i] = make(map[string]string, len(row))
		for n, c := range r.Schema {
			all[i][c.Name] = r.Text(row, n)
		}
	}
	return all
}

// typeOf is a type as CREATE TABLE takes it. The server's own name does not tell JSONB from JSON, and PostgreSQL's has no EMBEDDING.
func typeOf(name, postgres, precision string) string {
	switch element, brackets := cutArray(name); {
	case strings.Contains(name, "."): // an enum
		return name
	case name == "NUMERIC[]", name == "DECIMAL(38,18)[]": // the size of a plain DECIMAL: information_schema omits it for arrays
		return "DECIMAL[]"
	case brackets != "":
		return typeOf(element, strings.TrimPrefix(postgres, "_"), "given") + brackets
	case postgres == "jsonb":
		return "JSONB"
	case postgres == "numeric" && precision == "":
		return "DECIMAL"
	case postgres == "timestamptz" && strings.HasPrefix(name, "TIMESTAMP"):
		return "TIMESTAMPTZ" + strings.TrimPrefix(name, "TIMESTAMP")
	}
	return name
}

// unwrapped is a condition without the parentheses that pg_policies puts around it.
func unwrapped(condition string) string {
	if script.SQL(script.Tokens(condition)).Words(1) == nil {
		return ""
	}
	return strings.TrimSuffix(strings.TrimPrefix(condition, "("), ")")
}
