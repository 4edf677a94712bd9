// Package searchpath decides which namespaces the names of a statement mean in a database of CREATE DATABASE. A request
// arrives with a namespace, or with a database and a list of its schemas. The Path that is made of it answers the
// parser's questions (sqlfront.Names), so everything after the parser sees only namespaces.
package searchpath

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/pgtables"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

const (
	// separator cannot be part of a namespace's name.
	separator = ","
	// SchemasMax bounds a search path, because each unqualified name is looked up in all its schemas.
	SchemasMax = 64
	// noSchema stands for the current schema of an empty path. No namespace can have this name.
	noSchema = ""
)

// Encode writes a database and a search path as the namespace of a request: "app,auth,public".
func Encode(database string, schemas []string) string {
	schemas = slices.DeleteFunc(slices.Clone(schemas), func(s string) bool { return strings.Contains(s, separator) })
	return database + separator + strings.Join(schemas, separator)
}

// IsList reports whether the namespace of a request has the form of Encode.
func IsList(requested string) bool { return strings.Contains(requested, separator) }

// Path is the namespace of a request, as one version of the catalog reads it.
type Path struct {
	state *catalogview.State
	// Database is empty outside a database.
	Database string
	// Current is the namespace in which objects are created, and in which unqualified names are looked up first.
	Current string
	// Namespaces are those of the search path that exist. It is nil outside a database.
	Namespaces []string
}

// Of reads the namespace of a request.
func Of(state *catalogview.State, requested string) (Path, error) {
	if requested == "" {
		requested = catalog.DefaultNamespace
	}
	first, rest, listed := strings.Cut(catalog.FoldName(requested), separator)
	p := Path{state: state, Database: state.DatabaseOf(first), Current: first}
	switch {
	case listed && (p.Database != first || first == ""):
		return p, dberr.New(dberr.NamespaceNotFound, "database \"%s\" does not exist", first).With(dberr.FieldState, "3D000")
	case p.Database == "":
		return p, nil
	case !listed:
		_, rest = catalog.SplitSchema(first)
	case strings.Count(rest, separator) >= SchemasMax:
		return p, dberr.New(dberr.LimitExceeded, "a search path has at most %d schemas", SchemasMax)
	}
	for schema := range strings.SplitSeq(rest, separator) {
		namespace := p.namespaceOf(schema)
		if _, exists := state.Namespaces[namespace]; exists && !slices.Contains(p.Namespaces, namespace) {
			p.Namespaces = append(p.Namespaces, namespace)
		}
	}
	if p.Current = catalog.SchemaNamespace(p.Database, noSchema); len(p.Namespaces) > 0 {
		p.Current = p.Namespaces[0]
	}
	return p, nil
}

// Names is nil outside a database, where names are those of namespaces.
func (p Path) Names() sqlfront.Names {
	if p.Database == "" {
		return nil
	}
	return p
}

// Key is the same for paths that resolve names alike.
func (p Path) Key() string { return p.Database + separator + strings.Join(p.Namespaces, separator) }

// namespaceOf is the namespace of a schema, which need not exist.
func (p Path) namespaceOf(schema string) string {
	if schema == catalog.PublicSchema && p.state.Namespaces[p.Database].PublicDropped {
		return p.Database + catalog.SchemaSeparator + schema
	}
	return catalog.SchemaNamespace(p.Database, schema)
}

// Namespace is the namespace that a qualifier means. The names of the database's own namespaces also work, because
// KalamDB's tools write them.
func (p Path) Namespace(schema string) string {
	schema = catalog.FoldName(schema)
	if p.Database == "" || systemtable.IsSystem(schema) {
		return schema
	}
	if database, own := catalog.SplitSchema(schema); database == p.Database {
		if _, shadowed := p.state.Namespaces[p.namespaceOf(schema)]; !shadowed {
			schema = own
		}
	}
	return p.namespaceOf(schema)
}

// Resolve implements sqlfront.Names.
func (p Path) Resolve(r sqlfront.Reference) (string, error) {
	switch {
	case r.Kind == sqlfront.SchemaName && systemtable.IsSystem(r.Schema):
		return r.Schema, nil
	case r.Kind == sqlfront.SchemaName:
		return p.Database + catalog.SchemaSeparator + r.Schema, nil
	case r.Database == ast.Catalog:
		return r.Schema, nil
	case r.Database != "" && r.Database != p.Database:
		return "", dberr.New(dberr.Unsupported, "cross-database references are not implemented: write %s.namespace.%s", ast.Catalog, r.Name)
	case r.Schema != "":
		return p.Namespace(r.Schema), nil
	case r.Kind == sqlfront.NewName && len(p.Namespaces) == 0:
		return "", dberr.New(dberr.NamespaceNotFound, "no schema has been selected to create in").With(dberr.FieldState, "3F000")
	case r.Kind == sqlfront.CurrentSchema:
		return p.Current, nil
	}
	// An enum is always qualified, because a stored condition is later bound in the namespace of its table.
	if found := p.Find(r.Kind, r.Name); found != p.Current || r.Kind == sqlfront.EnumName && !catalog.IsTypeName(r.Name) && p.has(found, r.Kind, r.Name) {
		return found, nil
	}
	return "", nil
}

// Find is the first namespace of the path that has an object; Current if none has it.
func (p Path) Find(kind sqlfront.NameKind, name string) string {
	if len(p.Namespaces) < 2 || kind == sqlfront.RelationName && pgtables.SearchPath("", name) != "" {
		return p.Current
	}
	for _, namespace := range p.Namespaces {
		if p.has(namespace, kind, name) {
			return namespace
		}
	}
	return p.Current
}

func (p Path) has(namespace string, kind sqlfront.NameKind, name string) (found bool) {
	switch kind {
	case sqlfront.RelationName:
		if _, found = p.state.Table(namespace, name); !found {
			_, found = p.state.View(namespace, name)
		}
	case sqlfront.IndexName:
		_, _, found = p.state.Index(namespace, name)
	case sqlfront.TopicName:
		_, found = p.state.Topic(namespace, name)
	case sqlfront.EnumName:
		_, found = p.state.Type(namespace, name)
	}
	return found
}

// Contains reports whether a namespace is visible as a schema. Outside a database all are.
func (p Path) Contains(namespace string) bool {
	return p.Database == "" || p.state.DatabaseOf(namespace) == p.Database
}

// Schema is the name by which a client knows a namespace, which may be given with its capital letters.
func (p Path) Schema(namespace string) string {
	if p.Database == "" || !p.Contains(namespace) {
		return namespace
	}
	_, schema := catalog.SplitSchema(namespace)
	return schema
}

// Explain gives the names in an error about a missing or existing object the form that the client wrote.
func (p Path) Explain(err error) error {
	var known *dberr.Error
	if p.Database == "" || !errors.As(err, &known) {
		return err
	}
	code := dberr.CodeOf(err)
	if code != dberr.TableNotFound && code != dberr.NamespaceNotFound && code != dberr.AlreadyExists {
		return err
	}
	var pairs []string
	for _, before := range []string{`"`, "'", " "} {
		pairs = append(pairs, before+p.Current+".", before, before+p.Database+".", before+catalog.PublicSchema+".",
			before+p.Database+catalog.SchemaSeparator, before)
	}
	shown := dberr.New(code, "%s", strings.NewReplacer(pairs...).Replace(err.Error()))
	for key, value := range dberr.FieldsOf(err) {
		shown = shown.With(key, value)
	}
	return shown
}

type contextKey struct{}

// NewContext carries the namespace of a request to the tables and functions of pg_catalog.
func NewContext(ctx context.Context, requested string) context.Context {
	return context.WithValue(ctx, contextKey{}, requested)
}

// FromContext is the path of the running statement, or else that of a namespace.
func FromContext(ctx context.Context, state *catalogview.State, namespace string) Path {
	if requested, ok := ctx.Value(contextKey{}).(string); ok {
		if p, err := Of(state, requested); err == nil {
			return p
		}
	}
	p, _ := Of(state, namespace) // only a list of schemas can fail
	return p
}
