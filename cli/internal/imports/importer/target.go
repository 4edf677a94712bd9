package importer

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/api"
	"github.com/kalamdb/kalamdb-go/cli/internal/imports/guess"
	"github.com/kalamdb/kalamdb-go/cli/internal/imports/load"
	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
)

// target is the table that the rows go to.
type target struct {
	client                   *api.Client
	namespace, table, asUser string
	// columns are those of a table that exists, and optional the names of those that are NULL when a row does not have them.
	columns  []table.Column
	optional []string
	shared   bool
	key      string

	plan *plan
}

func (im *Importer) target(ctx context.Context, o Options, f *file) (*target, error) {
	if im.Ready != nil {
		if err := im.Ready(); err != nil {
			return nil, err
		}
	}
	t := &target{client: im.Client, namespace: o.Namespace, table: o.Table, asUser: o.AsUser, shared: o.Shared, key: o.Key}
	if t.table == "" {
		t.table = tableName(f)
	}
	if before, after, found := strings.Cut(t.table, "."); found {
		t.namespace, t.table = before, after
	}
	results, err := t.client.Run(ctx, fmt.Sprintf("SELECT column_name, data_type, column_default IS NULL AND is_nullable = 'YES' FROM information_schema.columns WHERE lower(table_schema) = lower(%s) AND lower(table_name) = lower(%s) ORDER BY ordinal_position",
		literal(t.namespace), literal(t.table)), "") // inside a database, table_schema is no namespace
	if err != nil {
		return nil, err
	}
	for _, row := range results[0].Rows {
		t.columns = append(t.columns, table.Column{Name: results[0].Text(row, 0), Type: results[0].Text(row, 1)})
		if results[0].Text(row, 2) == "true" {
			t.optional = append(t.optional, results[0].Text(row, 0))
		}
	}
	return t, nil
}

func (t *target) name() string { return t.namespace + "." + t.table }

func (t *target) quoted() string { return quoted(t.namespace) + "." + quoted(t.table) }

// describe says where the rows go.
func (t *target) describe() string {
	text := "into the table " + t.name()
	if len(t.columns) == 0 {
		text = "into a new table " + t.name()
		if t.shared {
			text += ", shared by all accounts"
		}
	}
	if t.asUser != "" {
		text += ", as rows of " + t.asUser
	}
	return text
}

// check forgets the state of an earlier import whose rows are gone, as the table was dropped or emptied since.
func (t *target) check(ctx context.Context, s *load.State, restart bool) error {
	if !s.Begun() {
		return nil
	}
	if !restart && len(t.columns) > 0 {
		var n uint64
		if err := t.one(ctx, fmt.Sprintf("SELECT count(*) FROM (SELECT 1 FROM %s WHERE _seq <= %d LIMIT 1) AS t", t.quoted(), s.Position), &n); err != nil {
			return err
		}
		if n > 0 || s.Rows == 0 {
			return nil
		}
	}
	return s.Forget()
}

// help adds what to do to the error of a value that its column does not take.
func (t *target) help(err error, s *load.State) error {
	if e := (*table.Error)(nil); errors.As(err, &e) && e.Misfit {
		e.Help = t.remedy(e.Column, s)
	}
	return err
}

// remedy is what to do about a value that a column does not take.
func (t *target) remedy(column string, s *load.State) string {
	switch {
	case s.Made:
		return fmt.Sprintf("Correct the file, or start again with a TEXT column: DROP TABLE %s, then import it with --type %q", t.quoted(), column+"=TEXT")
	case len(t.columns) > 0:
		return "Correct the file"
	}
	return fmt.Sprintf("Correct the file, or read the column as text: --type %q", column+"=TEXT")
}

func (t *target) question(s *load.State) string {
	if s.Rows > 0 {
		return "The " + firstStored(s.Rows) + ". Resume from there?"
	}
	return "Import them?"
}

// prepare makes the table if it is new, and finds the position behind which the import's rows will be.
func (t *target) prepare(ctx context.Context, p *plan, state *load.State) error {
	if len(t.columns) == 0 {
		_, err := t.client.Run(ctx, t.create(p), t.namespace)
		state.Made = err == nil
		return err
	}
	if state.Begun() {
		return nil
	}
	return t.one(ctx, "SELECT _seq FROM "+t.quoted()+" ORDER BY _seq DESC LIMIT 1", &state.Position)
}

// create is the statement that makes the table.
func (t *target) create(p *plan) string {
	kind := "USER"
	if t.shared {
		kind = "SHARED"
	}
	var columns []string
	for _, c := range p.columns {
		text := quoted(c.Name) + " " + c.Reader.Type
		if strings.EqualFold(c.Name, t.key) {
			text += " PRIMARY KEY"
		}
		columns = append(columns, text)
	}
	return fmt.Sprintf("CREATE %s TABLE %s (%s)", kind, t.quoted(), strings.Join(columns, ", "))
}

// one reads one number of the rows that are written, if there is a row.
func (t *target) one(ctx context.Context, query string, into *uint64) error {
	if t.asUser != "" {
		query = "EXECUTE AS USER " + literal(t.asUser) + " (" + query + ")"
	}
	results, err := t.client.Run(ctx, query, t.namespace)
	if err != nil || len(results[0].Rows) == 0 {
		return err
	}
	_, err = fmt.Sscan(results[0].Text(results[0].Rows[0], 0), into)
	return err
}

// stored implements load.Import.Stored.
func (t *target) stored(ctx context.Context, row []guess.Cell, after, rows uint64) (bool, error) {
	if len(t.columns) == 0 {
		return false, nil
	}
	behind := fmt.Sprintf("SELECT count(*) FROM %s WHERE _seq > %d", t.quoted(), after)
	var n uint64
	if err := t.one(ctx, behind, &n); err != nil || n < rows {
		return false, err
	}
	for i, c := range t.plan.columns {
		if text, ok := c.Reader.Literal(row[i]); ok {
			behind += fmt.Sprintf(" AND %s IS NOT DISTINCT FROM %s", quoted(c.Name), text)
		}
	}
	err := t.one(ctx, behind, &n)
	return n > 0, err
}
