package catalogstate

// A database is a namespace whose field database is its own name. This file keeps the rule that exactly the namespaces
// whose names begin with it and the separator are its schemas. The name app$public stands for the contents of app.

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// placeNamespace checks a new namespace against the existing ones, and marks it if it is a schema of a database.
func placeNamespace(existing map[string]*catalogv1.Namespace, n *catalogv1.Namespace) error {
	name := n.GetName()
	database, schema := catalog.SplitSchema(name)
	if n.GetDatabase() == name {
		if database != name {
			return refuse(dberr.InvalidArgument, "the name of a database must not contain %s", catalog.SchemaSeparator)
		}
		for _, other := range slices.Sorted(maps.Keys(existing)) {
			if strings.HasPrefix(other, name+catalog.SchemaSeparator) {
				return refuse(dberr.InvalidOperation, "database '%s' cannot be created, because namespace '%s' would be one of its schemas", name, other)
			}
		}
		return nil
	}
	switch in := existing[database].GetDatabase(); {
	case in == "" && n.GetDatabase() != "":
		return refuse(dberr.NamespaceNotFound, "database '%s' does not exist", database)
	case in != "" && (schema == "" || schema == catalog.PublicSchema):
		return refuse(dberr.InvalidArgument, "Namespace name '%s' is reserved", name)
	default:
		n.Database = in
	}
	return nil
}

// placeRestored is placeNamespace for the namespaces of a restore, in which a database comes before its schemas.
func (m *model) placeRestored(restored []*catalogv1.Namespace) error {
	all := maps.Clone(m.namespaces)
	for _, n := range restored {
		n.Name = catalog.FoldName(n.GetName())
		there := all[n.GetName()]
		switch {
		case there == nil:
			if err := placeNamespace(all, n); err != nil {
				return err
			}
			all[n.GetName()] = n
		case n.GetDatabase() != "" && there.GetDatabase() == "":
			return refuse(dberr.AlreadyExists, "namespace '%s' exists and is not a database: restore under another name (AS …)", n.GetName())
		case there.GetPublicDropped() && !n.GetPublicDropped():
			return refuse(dberr.NamespaceNotFound, "database '%s' has no schema public: create it first", n.GetName())
		}
	}
	return nil
}

// databaseOfPublic returns the database whose schema public a name stands for; nil for other names.
func (m *model) databaseOfPublic(name string) *catalogv1.Namespace {
	database, found := strings.CutSuffix(name, catalog.SchemaSeparator+catalog.PublicSchema)
	if n := m.namespaces[database]; found && n != nil && n.GetDatabase() == database {
		return n
	}
	return nil
}

func (t *transaction) setPublicDropped(database *catalogv1.Namespace, dropped bool) error {
	database = proto.CloneOf(database) // the former one is in other hands
	database.PublicDropped = dropped
	return t.addNamespace(database)
}

// withSchemas lists a namespace and, if it is a database, its schemas, in the order of their names.
func (m *model) withSchemas(namespace string) (names []string) {
	for name, n := range m.namespaces {
		if name == namespace || n.GetDatabase() == namespace {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
