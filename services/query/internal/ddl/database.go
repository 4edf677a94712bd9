package ddl

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/rowpolicy"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// databaseOptions are the options of CREATE DATABASE, each with the values that hold for every database.
var databaseOptions = map[string][]string{
	"encoding":          {"UTF8", "UTF-8", "UNICODE"},
	"template":          {"template0", "template1"},
	"locale":            byteOrderLocales,
	"lc_collate":        byteOrderLocales,
	"lc_ctype":          byteOrderLocales,
	"locale_provider":   {"libc"},
	"tablespace":        {"pg_default"},
	"connection_limit":  {"-1"},
	"allow_connections": {"true", "on"},
	"is_template":       {"false", "off"},
	"strategy":          {"wal_log", "file_copy"}, // they say how a template is copied, and templates are empty
}

// byteOrderLocales order strings by their bytes.
var byteOrderLocales = []string{"C", "POSIX", "C.UTF-8", "C.utf8"}

// CreateDatabase executes CREATE DATABASE. It makes a namespace in the PostgreSQL dialect.
func (d *DDL) CreateDatabase(ctx context.Context, id catalog.Identity, s *sqlfront.CreateDatabase) (string, error) {
	if err := access.Can(id.Role, access.ManageNamespaces); err != nil {
		return "", err
	}
	name := catalog.FoldName(s.Database)
	c := &catalogv1.CreateNamespace{Name: name, WrittenName: catalog.WrittenName(s.Database), CreatedBy: id.UserID, Database: name}
	for _, o := range s.Options {
		var err error
		if o.Name == "owner" && o.Value != "" {
			c.CreatedBy, err = d.existingAccount(ctx, o.Value)
		} else if o.Name != "owner" {
			err = checkDatabaseOption(o)
		}
		if err != nil {
			return "", err
		}
	}
	_, err := d.apply(ctx, &catalogv1.Command{Command: &catalogv1.Command_CreateNamespace{CreateNamespace: c}})
	if dberr.Is(err, dberr.AlreadyExists) {
		return "", dberr.New(dberr.AlreadyExists, "database \"%s\" already exists", s.Database).With(dberr.FieldState, "42P04")
	}
	return "Database '" + s.Database + "' created successfully", err
}

func (d *DDL) existingAccount(ctx context.Context, name string) (string, error) {
	user, err := d.Catalog.User(ctx, name)
	if err == nil && user == nil {
		err = dberr.New(dberr.UserNotFound, "role \"%s\" does not exist", name).With(dberr.FieldState, "42704")
	}
	return name, err
}

func checkDatabaseOption(o sqlfront.DatabaseOption) error {
	values, known := databaseOptions[o.Name]
	switch {
	case !known:
		return dberr.New(dberr.Unsupported, "the option %s of CREATE DATABASE is not supported", strings.ToUpper(o.Name))
	case o.Value != "" && !slices.ContainsFunc(values, func(v string) bool { return strings.EqualFold(v, o.Value) }):
		return dberr.New(dberr.Unsupported, "%s = %.64q is not supported: leave the option out, or use %s", strings.ToUpper(o.Name),
			o.Value, strings.Join(values, ", "))
	}
	return nil
}

// DropDatabase executes DROP DATABASE for a caller in the given namespace. The catalog drops all schemas in one command.
func (d *DDL) DropDatabase(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.DropDatabase) (string, error) {
	if err := access.Can(id.Role, access.ManageNamespaces); err != nil {
		return "", err
	}
	d.catchUp(ctx)
	state := d.Catalog.State()
	switch n, exists := state.Namespaces[s.Database]; {
	case exists && n.Database != s.Database:
		return "", dberr.New(dberr.InvalidOperation, "\"%s\" is a namespace, not a database: use DROP NAMESPACE", s.Database).
			With(dberr.FieldState, "42809")
	case exists && state.DatabaseOf(namespace) == s.Database:
		return "", dberr.New(dberr.InvalidOperation, "cannot drop the currently open database").With(dberr.FieldState, "55006")
	}
	if err := d.checkNamespaceUnused(s.Database); err != nil {
		return "", err
	}
	text, err := d.answer(ctx, &catalogv1.Command{Command: &catalogv1.Command_DropNamespace{
		DropNamespace: &catalogv1.DropNamespace{Name: s.Database, IfExists: s.IfExists}}},
		"Database '"+s.Database+"' dropped successfully", "Database '"+s.Database+"' does not exist")
	if dberr.Is(err, dberr.NamespaceNotFound) {
		return "", dberr.New(dberr.NamespaceNotFound, "database \"%s\" does not exist", s.Database).With(dberr.FieldState, "3D000")
	}
	return text, err
}

// contentsOf is the namespace that holds the objects of a name in DROP SCHEMA: app for app$public.
func (d *DDL) contentsOf(namespace string) string {
	if database, schema := catalog.SplitSchema(namespace); d.Catalog.State().DatabaseOf(namespace) != "" {
		return catalog.SchemaNamespace(database, schema)
	}
	return namespace
}

// checkNamespaceUnused refuses to drop tables that a policy outside the namespace, or outside the whole database, reads.
func (d *DDL) checkNamespaceUnused(namespace string) error {
	state := d.Catalog.State()
	if state.Namespaces[namespace].Database != namespace {
		return rowpolicy.CheckNamespaceUnused(state, d.contentsOf(namespace))
	}
	outside := *state
	outside.Tables = maps.Clone(state.Tables)
	maps.DeleteFunc(outside.Tables, func(_ uint32, t *catalog.Table) bool { return state.DatabaseOf(t.Namespace) == namespace })
	for _, schema := range slices.Sorted(maps.Keys(state.Namespaces)) {
		if state.DatabaseOf(schema) == namespace {
			if err := rowpolicy.CheckNamespaceUnused(&outside, schema); err != nil {
				return err
			}
		}
	}
	return nil
}
