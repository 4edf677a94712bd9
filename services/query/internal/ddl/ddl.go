// Package ddl executes the statements that define namespaces, tables, indexes and storages. It is given a parsed statement and the caller, asks access,
// turns the statement into one command for the catalog's leader, and answers when this node sees the change.
//
// It is one package because all DDL statements share their privilege checks, name resolution and path to the catalog.
package ddl

import (
	"cmp"
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/rowpolicy"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// DDL executes definitions. Each returns the message of spec 1.2 and 1.3, and only once this role's
// copy of the catalog shows the change, so that the next statement sees it.
type DDL struct {
	Catalog *catalogview.View
	Now     func() time.Time
}

// CreateNamespace executes CREATE NAMESPACE.
func (d *DDL) CreateNamespace(ctx context.Context, id catalog.Identity, s *sqlfront.CreateNamespace) (string, error) {
	if err := access.Can(id.Role, access.ManageNamespaces); err != nil {
		return "", err
	}
	c := &catalogv1.CreateNamespace{Name: catalog.FoldName(s.Namespace), WrittenName: catalog.WrittenName(s.Namespace), IfNotExists: s.IfNotExists,
		CreatedBy: id.UserID, Options: s.Options}
	if database := d.Catalog.State().DatabaseOf(c.GetName()); database != c.GetName() {
		c.Database = database
	}
	if catalog.PlainName(s.Namespace) && !d.Catalog.Reads(catalog.FormatNames) {
		c.WrittenName = ""
	}
	text, err := d.answer(ctx, &catalogv1.Command{Command: &catalogv1.Command_CreateNamespace{CreateNamespace: c}},
		"Namespace '"+s.Namespace+"' created successfully", "Namespace '"+s.Namespace+"' already exists")
	if dberr.Is(err, dberr.AlreadyExists) && d.Catalog.State().DatabaseOf(s.Namespace) != "" {
		err = dberr.New(dberr.AlreadyExists, "schema \"%s\" already exists", s.Namespace).With(dberr.FieldState, "42P06")
	}
	return text, err
}

// AlterNamespace executes ALTER NAMESPACE.
func (d *DDL) AlterNamespace(ctx context.Context, id catalog.Identity, s *sqlfront.AlterNamespace) (string, error) {
	if err := access.Can(id.Role, access.ManageNamespaces); err != nil {
		return "", err
	}
	return d.answer(ctx, &catalogv1.Command{Command: &catalogv1.Command_AlterNamespace{
		AlterNamespace: &catalogv1.AlterNamespace{Name: s.Namespace, Options: s.Options}}},
		"Namespace '"+s.Namespace+"' altered successfully", "Namespace '"+s.Namespace+"' unchanged")
}

// DropNamespace executes DROP NAMESPACE; it drops the tables inside, with or without CASCADE.
func (d *DDL) DropNamespace(ctx context.Context, id catalog.Identity, s *sqlfront.DropNamespace) (string, error) {
	if err := access.Can(id.Role, access.ManageNamespaces); err != nil {
		return "", err
	}
	d.catchUp(ctx)
	if s.Empty {
		if err := d.checkEmpty(d.contentsOf(s.Namespace)); err != nil {
			return "", err
		}
	}
	if err := d.checkNamespaceUnused(s.Namespace); err != nil {
		return "", err
	}
	return d.answer(ctx, &catalogv1.Command{Command: &catalogv1.Command_DropNamespace{
		DropNamespace: &catalogv1.DropNamespace{Name: s.Namespace, IfExists: s.IfExists, Cascade: d.cascades(s.Cascade)}}},
		"Namespace '"+s.Namespace+"' dropped successfully", "Namespace '"+s.Namespace+"' does not exist")
}

// catchUp waits for DDL that other nodes have committed. If the catalog's leader does not respond, the known state counts.
func (d *DDL) catchUp(ctx context.Context) {
	_ = d.Catalog.CatchUp(ctx, func() error { return dberr.New(dberr.TableNotFound, "there may be newer ones") })
}

// checkEmpty refuses a namespace that has anything.
func (d *DDL) checkEmpty(namespace string) error {
	state, name := d.Catalog.State(), catalog.FoldName(namespace)
	refuse := func(what string) error {
		return dberr.New(dberr.InvalidOperation, "cannot drop schema %s because other objects depend on it: %s. DROP SCHEMA %[1]s CASCADE drops them too", namespace, what).With(dberr.FieldState, "2BP01")
	}
	for _, t := range state.Tables {
		if t.Namespace == name {
			return refuse("table " + t.QualifiedName())
		}
	}
	for _, v := range state.Views {
		if catalog.FoldName(v.GetNamespace()) == name {
			return refuse("view " + v.GetNamespace() + "." + v.GetName())
		}
	}
	for _, t := range state.Types {
		if t.Proto().GetNamespace() == name {
			return refuse("type " + t.QualifiedName())
		}
	}
	for _, t := range state.Topics {
		if catalog.FoldName(t.GetNamespace()) == name {
			return refuse("topic " + t.GetNamespace() + "." + t.GetName())
		}
	}
	return nil
}

// CreateTable executes CREATE TABLE in the given default namespace.
func (d *DDL) CreateTable(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.CreateTable) (string, error) {
	var t *catalog.Table
	err := d.Catalog.CatchUp(ctx, func() (err error) { // another node may just have created a type
		in := cmp.Or(s.Table.Namespace, namespace)
		t, err = define(id, d.scope(in).from(namespace), d.namespace(in), s)
		return err
	})
	if err != nil {
		return "", err
	}
	if err := access.Create(id.Role, t.Kind, t.Options.StorageID); err != nil {
		return "", err
	}
	exists := "Table " + t.QualifiedName() + " already exists (IF NOT EXISTS)"
	if err := d.mayDefineIn(ctx, id, t.Namespace); err != nil {
		if _, there := d.Catalog.State().Table(t.Namespace, t.Name); there && s.IfNotExists { // clients run this at every start
			return exists, nil
		}
		return "", err
	}
	p := catalog.TableToProto(t)
	if !d.Catalog.Reads(catalog.FormatNames) {
		catalog.Older(p)
	}
	return d.answer(ctx, &catalogv1.Command{Command: &catalogv1.Command_CreateTable{
		CreateTable: &catalogv1.CreateTable{Table: p, IfNotExists: s.IfNotExists}}},
		kindTitle[t.Kind]+" table "+t.QualifiedName()+" created successfully", exists)
}

// mayDefineIn applies the option user_ddl of a namespace, also when another node has only just set it.
func (d *DDL) mayDefineIn(ctx context.Context, id catalog.Identity, namespace string) error {
	if access.Can(id.Role, access.DefineAnywhere) == nil {
		return nil
	}
	d.catchUp(ctx)
	n := d.namespace(namespace)
	if n.Database != "" && n.AllowsUserDDL() { // a database's option also holds for its schemas
		n = d.namespace(n.Database)
	}
	if !n.AllowsUserDDL() {
		return dberr.New(dberr.PermissionDenied, "permission denied: role %s may not create or alter tables in namespace %s, which has %s = false",
			id.Role, n.Name, catalog.OptionUserDDL)
	}
	return nil
}

// mayAlter decides whether the caller may change a table or its indexes.
func (d *DDL) mayAlter(ctx context.Context, id catalog.Identity, t *catalog.Table) error {
	if err := access.Alter(id, t); err != nil {
		return err
	}
	return d.mayDefineIn(ctx, id, t.Namespace)
}

// namespace is a namespace with the letters of its name, as far as it is known.
func (d *DDL) namespace(name string) catalogview.Namespace {
	if n, ok := d.Catalog.State().Namespaces[name]; ok {
		return n
	}
	return catalogview.Namespace{Name: name}
}

var kindTitle = map[catalog.TableKind]string{catalog.UserTable: "User", catalog.SharedTable: "Shared", catalog.StreamTable: "Stream"}

// DropTable executes DROP TABLE in the given default namespace.
func (d *DDL) DropTable(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.DropTable) (string, error) {
	if err := access.Can(id.Role, access.DropTable); err != nil {
		return "", err
	}
	if s.Table.Namespace != "" {
		namespace = s.Table.Namespace
	}
	name := namespace + "." + s.Table.Name
	if t, ok := d.Catalog.State().Table(namespace, s.Table.Name); ok && s.Kind != 0 && s.Kind != t.Kind {
		return "", dberr.New(dberr.InvalidOperation, "%s is a %s table, not a %s table", name, t.Kind, s.Kind)
	} else if ok {
		if err := rowpolicy.CheckUnused(d.Catalog.State(), t, 0); err != nil {
			return "", err
		}
	}
	return d.answer(ctx, &catalogv1.Command{Command: &catalogv1.Command_DropTable{
		DropTable: &catalogv1.DropTable{Namespace: namespace, Name: s.Table.Name, IfExists: s.IfExists, Cascade: d.cascades(s.Cascade)}}},
		"Table "+name+" dropped successfully", "Table "+name+" does not exist")
}

func (d *DDL) apply(ctx context.Context, c *catalogv1.Command) (*catalogv1.ApplyResponse, error) {
	c.TimeUs = d.Now().UnixMicro()
	return d.Catalog.Apply(ctx, c)
}

// answer applies a command and returns done, or unchanged where the catalog was like that already.
func (d *DDL) answer(ctx context.Context, c *catalogv1.Command, done, unchanged string) (string, error) {
	resp, err := d.apply(ctx, c)
	if err != nil {
		return "", err
	}
	if !resp.GetChanged() {
		return unchanged, nil
	}
	return done, nil
}
