package backup

// A backup or restore that names a database of CREATE DATABASE includes its schemas, which are namespaces too.

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// covers reports whether a namespace is the one that was asked for, or one of its schemas. "" asks for all.
func covers(all []*catalogv1.Namespace, asked, namespace string) bool {
	database, _ := catalog.SplitSchema(namespace)
	return asked == "" || asked == namespace || asked == database && isDatabase(all, asked)
}

func isDatabase(all []*catalogv1.Namespace, name string) bool {
	return slices.ContainsFunc(all, func(n *catalogv1.Namespace) bool { return n.GetName() == name && n.GetDatabase() == name })
}

// renameNamespace gives a restored namespace its name here.
func renameNamespace(n *catalogv1.Namespace, name string) error {
	if name == n.GetName() {
		return nil
	}
	written := name
	switch database, schema := catalog.SplitSchema(name); {
	case n.GetDatabase() == "":
	case n.GetDatabase() == n.GetName():
		n.Database = name
	case database == name:
		return dberr.New(dberr.InvalidArgument, "'%s' is a schema of a database: restore it as database%sschema", n.GetName(), catalog.SchemaSeparator)
	default:
		if _, former := catalog.SplitSchema(n.GetWrittenName()); catalog.SameName(former, schema) {
			written = catalog.SchemaNamespace(database, former)
		}
		n.Database = database
	}
	n.Name, n.WrittenName = name, catalog.WrittenName(written)
	return nil
}

// written is the written name that a renamed namespace has here.
func (r *restoringBackup) written(name string) string {
	if i := slices.IndexFunc(r.namespaces, func(n *catalogv1.Namespace) bool { return n.GetName() == name }); i >= 0 {
		return r.namespaces[i].GetWrittenName()
	}
	return catalog.WrittenName(name)
}

// moveToDatabase lets the policies of a table in a renamed database find the tables of its other schemas.
func (r *restoringBackup) moveToDatabase(t *catalogv1.Table) {
	former := r.params.Namespace + catalog.SchemaSeparator
	for _, p := range t.GetPolicies() {
		if name, moved := r.named(p.GetNamespace()); moved {
			p.Namespace = name
		}
		for _, names := range []*[]string{&p.UsingFormerNamespaces, &p.CheckFormerNamespaces} {
			if !slices.Contains(*names, former) {
				*names = append(*names, former)
			}
		}
	}
}
