package shell

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/api"
	"github.com/kalamdb/kalamdb-go/cli/internal/render"
	"github.com/kalamdb/kalamdb-go/cli/internal/script"
)

// listing is a statement whose rows a person looks through.
type listing struct {
	// what is listed, for people.
	what, sql string
	// columns are shown: those of the answer, and behind a colon what they are called. more are shown, too, when the command ends in a plus.
	columns, more string
	// named are the columns that a pattern is held against: the name, and before it the namespace, if there is one.
	named []string
}

// The listings of \d and its like.
var (
	tables     = listing{"table", "SHOW TABLES", "namespace_id:namespace table_name:name table_type:type", "storage_id:storage table_comment:comment created_at", []string{"namespace", "name"}}
	indexes    = listing{"index", "SHOW INDEXES", "namespace_id:namespace index_name:name table_name:table columns is_unique:unique", "is_automatic:automatic state job_id", []string{"namespace", "name"}}
	policies   = listing{"table with policies", "SHOW POLICIES", "table_name:table policy command kind roles using with_check", "", []string{"table"}}
	namespaces = listing{"namespace", "SHOW NAMESPACES", "name table_count:tables created_at", "options", []string{"name"}}
	accounts   = listing{"account", "SHOW USERS", "user_id:name role email created_at", "", []string{"name"}}
	storages   = listing{"storage", "SHOW STORAGES", "storage_id:name type path table_count:tables", "description created_at", []string{"name"}}
	sessions   = listing{"live query of the account", "SHOW LIVE QUERIES", "live_id:id user_id:user namespace_id:namespace table_name:table created_at changes query", "options status connection_id last_ping_at queue_messages lag_ms position", []string{"user"}}
	jobs       = listing{"job of the type", "SHOW JOBS", "job_id:id job_type:type status message created_at", "parameters exception_trace retry_count node_id finished_at", []string{"type"}}
	enums      = listing{"enum type", `SELECT n.nspname AS namespace, t.typname AS name, string_agg(e.enumlabel, ', ' ORDER BY e.enumsortorder) AS labels
	FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace LEFT JOIN pg_enum e ON e.enumtypid = t.oid WHERE t.typtype = 'e' GROUP BY 1, 2 ORDER BY 1, 2`,
		"namespace name labels", "", []string{"namespace", "name"}}
	functions = listing{"function", "SELECT DISTINCT proname AS name FROM pg_catalog.pg_proc ORDER BY 1", "name", "", []string{"name"}}
)

// list makes a command of a listing. It takes a pattern.
func list(l listing) func(*Shell, context.Context, call) error {
	return func(s *Shell, ctx context.Context, c call) error {
		results, err := s.Client.Run(ctx, l.sql, s.Namespace)
		if err != nil || len(results) == 0 {
			return err
		}
		columns := l.columns
		if c.more {
			columns += " " + l.more
		}
		if !c.more {
			results[0] = without(results[0], "is_automatic")
		}
		pattern := script.Expand(c.arguments, s.Variable)
		r := matching(chosen(results[0], columns), pattern, l.named)
		if len(r.Rows) == 0 && pattern != "" {
			s.complain("There is no %s %s.\n", l.what, pattern)
			return nil
		}
		return s.show([]api.Result{r}, s.Style)
	}
}

// without leaves out the rows in which a column is true.
func without(r api.Result, column string) api.Result {
	r.Rows = slices.DeleteFunc(slices.Clone(r.Rows), func(row []json.RawMessage) bool { return described{Result: r}.of(row, column) == "true" })
	return r
}

// chosen is a result with some columns, each written name or name:new name.
func chosen(r api.Result, columns string) api.Result {
	var names []string
	called := map[string]string{}
	for _, word := range strings.Fields(columns) {
		name, other, _ := strings.Cut(word, ":")
		names, called[name] = append(names, name), cmp.Or(other, name)
	}
	r = r.Only(names...)
	for i := range r.Schema {
		r.Schema[i].Name = called[r.Schema[i].Name]
	}
	return r
}

// matching keeps the rows whose name a pattern fits. Nothing fits all.
func matching(r api.Result, pattern string, named []string) api.Result {
	if pattern == "" {
		return r
	}
	fits := patternOf(pattern)
	r.Rows = slices.DeleteFunc(slices.Clone(r.Rows), func(row []json.RawMessage) bool {
		parts := make([]string, len(named))
		for i, name := range named {
			parts[i] = described{Result: r}.of(row, name)
		}
		return !fits(strings.Join(parts, "."))
	})
	r.RowCount = uint64(len(r.Rows))
	return r
}

// patternOf reads a pattern as psql does: * is any text, ? any character, and what stands in quotes has its capital letters. A name without a namespace fits in all of them.
func patternOf(pattern string) func(name string) bool {
	var expression strings.Builder
	quoted, point := false, false
	for _, r := range pattern {
		switch {
		case r == '"':
			quoted = !quoted
		case quoted:
			expression.WriteString(regexp.QuoteMeta(string(r)))
		case r == '*':
			expression.WriteString(".*")
		case r == '?':
			expression.WriteString(".")
		default:
			point = point || r == '.'
			expression.WriteString(regexp.QuoteMeta(strings.ToLower(string(r))))
		}
	}
	before := ""
	if !point {
		before = `(.*\.)?`
	}
	return regexp.MustCompile(`(?s)^` + before + expression.String() + `$`).MatchString // all of it is quoted
}

// describe is \d: all tables, or what one consists of.
func (s *Shell) describe(ctx context.Context, c call) error {
	table := strings.TrimSpace(script.Expand(c.arguments, s.Variable))
	if table == "" || strings.ContainsAny(table, "*?") {
		return list(tables)(s, ctx, c)
	}
	results, err := s.Client.Run(ctx, "DESCRIBE TABLE "+table, s.Namespace)
	if err != nil || len(results) == 0 || len(results[0].Rows) == 0 {
		return err
	}
	r := results[0]
	d := described{Result: r, first: r.Rows[0]}
	columns := d.columns(c.more)
	style := s.Style
	if style.Format != "table" && style.Format != "wrapped" && style.Format != "box" && style.Format != "duckbox" || style.TuplesOnly {
		return s.show([]api.Result{columns}, style)
	}
	style.Title, style.NoFooter, style.Expanded = d.title(), true, false
	notes, err := s.notes(ctx, d, c.more)
	if err != nil {
		return err
	}
	return s.show([]api.Result{columns}, style, notes)
}

// described is the answer to DESCRIBE. What concerns the table stands in each row.
type described struct {
	api.Result
	first []json.RawMessage
}

// of is a value of a row by its column's name.
func (d described) of(row []json.RawMessage, name string) string {
	for i, c := range d.Schema {
		if c.Name == name {
			return d.Text(row, i)
		}
	}
	return ""
}

func (d described) table() string {
	return d.of(d.first, "namespace") + "." + d.of(d.first, "table_name")
}

// written is its name as SQL has it.
func (d described) written() string {
	return render.Name(d.of(d.first, "namespace")) + "." + render.Name(d.of(d.first, "table_name"))
}

func (d described) title() string {
	kind := d.of(d.first, "table_type")
	if kind == "" {
		return d.written()
	}
	return strings.ToUpper(kind[:1]) + kind[1:] + " table " + d.written()
}

// columns are those that people have declared; with more also the server's own, and comments.
func (d described) columns(more bool) api.Result {
	names := []string{"column", "type", "nullable", "default"}
	if more {
		names = append(names, "comment")
	}
	out := api.Result{}
	for _, name := range names {
		out.Schema = append(out.Schema, api.Column{Name: name, Type: json.RawMessage(`"Text"`)})
	}
	for _, row := range d.Rows {
		name := d.of(row, "column_name")
		if strings.HasPrefix(name, "_") && !more && slices.Contains([]string{"_seq", "_deleted", "_updated"}, name) {
			continue
		}
		nullable := ""
		if d.of(row, "is_nullable") == "false" {
			nullable = "not null"
		}
		values := []string{name, d.of(row, "data_type"), nullable, d.of(row, "column_default")}
		if more {
			values = append(values, d.of(row, "column_comment"))
		}
		out.Rows = append(out.Rows, texts(values...))
	}
	return out
}

// notes are what stands below the columns: the key, indexes, checks and policies, and with more how the table is kept.
func (s *Shell) notes(ctx context.Context, d described, more bool) (string, error) {
	var b strings.Builder
	var key []string
	for _, row := range d.Rows {
		if d.of(row, "is_primary_key") == "true" {
			key = append(key, d.of(row, "column_name"))
		}
	}
	if len(key) > 0 {
		fmt.Fprintf(&b, "Primary key: %s\n", strings.Join(key, ", "))
	}
	heading := "Indexes:\n"
	err := s.each(ctx, "SHOW INDEXES", func(i described, row []json.RawMessage) {
		if i.of(row, "namespace_id")+"."+i.of(row, "table_name") != d.table() || i.of(row, "is_automatic") == "true" && !more {
			return
		}
		unique, state := "", ""
		if i.of(row, "is_unique") == "true" {
			unique = "UNIQUE "
		}
		if now := i.of(row, "state"); now != "ready" {
			state = ", " + now
		}
		fmt.Fprintf(&b, "%s    %s %s(%s)%s\n", heading, i.of(row, "index_name"), unique, i.of(row, "columns"), state)
		heading = ""
	})
	if err != nil {
		return "", err
	}
	heading = "Checks:\n"
	constraints := "SELECT conname, pg_get_constraintdef(oid) AS definition FROM pg_catalog.pg_constraint WHERE contype = 'c' AND conrelid = " + Literal(d.written()) + "::regclass ORDER BY conname"
	err = s.each(ctx, constraints, func(c described, row []json.RawMessage) {
		fmt.Fprintf(&b, "%s    %s %s\n", heading, c.of(row, "conname"), c.of(row, "definition"))
		heading = ""
	})
	if err != nil {
		return "", err
	}
	if err := s.policyNotes(ctx, d, &b); err != nil {
		return "", err
	}
	if more {
		for _, fact := range [][2]string{{"Access", "access_level"}, {"Storage", "storage"}, {"Flush", "flush_policy"}, {"TTL in seconds", "ttl_seconds"}, {"Retention of deleted rows in hours", "deleted_retention_hours"}} {
			if value := d.of(d.first, fact[1]); value != "" {
				fmt.Fprintf(&b, "%s: %s\n", fact[0], value)
			}
		}
	}
	return b.String(), nil
}

func (s *Shell) policyNotes(ctx context.Context, d described, b *strings.Builder) error {
	heading := "Policies:\n"
	return s.each(ctx, "SHOW POLICIES", func(p described, row []json.RawMessage) {
		if p.of(row, "table_name") != d.table() {
			return
		}
		fmt.Fprintf(b, "%s    %s", heading, p.of(row, "policy"))
		if p.of(row, "kind") == "restrictive" {
			b.WriteString(" AS RESTRICTIVE")
		}
		fmt.Fprintf(b, " FOR %s TO %s", p.of(row, "command"), p.of(row, "roles"))
		for _, part := range [][2]string{{" USING (", "using"}, {" WITH CHECK (", "with_check"}} {
			if text := p.of(row, part[1]); text != "" {
				b.WriteString(part[0] + text + ")")
			}
		}
		b.WriteByte('\n')
		heading = ""
	})
}

// each runs a statement and hands over its rows. An older server may not know the statement: then there are none.
func (s *Shell) each(ctx context.Context, sql string, take func(d described, row []json.RawMessage)) error {
	results, err := s.Client.Run(ctx, sql, s.Namespace)
	var refused *api.Error
	if errors.As(err, &refused) || err == nil && len(results) == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	for _, row := range results[0].Rows {
		take(described{Result: results[0]}, row)
	}
	return nil
}
