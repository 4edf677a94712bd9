package pgcatalog

// In a database of CREATE DATABASE, the catalog lists only that database's namespaces, under the names of its schemas.

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// schemas are the namespaces that the caller sees, by their folded names, each with the name of its schema.
func (s *Session) schemas() map[string]catalogview.Namespace {
	if s.path.Database == "" {
		return s.state.Namespaces
	}
	out := map[string]catalogview.Namespace{}
	for folded, n := range s.state.Namespaces {
		if n.Database == s.path.Database && !n.PublicDropped {
			n.Name = s.path.Schema(n.Name)
			out[folded] = n
		}
	}
	return out
}

func (s *Session) databaseName() string {
	if s.path.Database == "" {
		return ast.Catalog
	}
	return s.state.Namespaces[s.path.Database].Name
}

// nameDatabase puts the database's name into the columns of information_schema that name a catalog.
func (s *Session) nameDatabase(r *rows) {
	if s.path.Database == "" || r.of.schema != systemtable.InformationSchema {
		return
	}
	for name, at := range r.of.places {
		if !strings.HasSuffix(name, "_catalog") && name != "catalog_name" {
			continue
		}
		for _, row := range r.all[len(r.of.fixed):] {
			if !row[at].IsNull() {
				row[at] = datum.Text(s.databaseName())
			}
		}
	}
}

func currentDatabase(s *Session, _ []datum.Datum) (datum.Datum, error) {
	return datum.Text(s.databaseName()), nil
}

// searchPath returns the names of the schemas in which unqualified names are looked up after pg_catalog.
func (s *Session) searchPath() (names []datum.Datum) {
	if s.path.Database == "" {
		return []datum.Datum{datum.Text(s.path.Current)}
	}
	for _, namespace := range s.path.Namespaces {
		names = append(names, datum.Text(s.path.Schema(s.state.Namespaces[namespace].Name)))
	}
	return names
}

func currentSchemas(s *Session, args []datum.Datum) (datum.Datum, error) {
	if args[0].AsBool() {
		return datum.List(append([]datum.Datum{datum.Text(systemtable.PGCatalog)}, s.searchPath()...)...), nil
	}
	return datum.List(s.searchPath()...), nil
}

// currentSchema is current_schema in the PostgreSQL dialect.
func currentSchema(s *Session, _ []datum.Datum) (datum.Datum, error) {
	if names := s.searchPath(); len(names) > 0 {
		return names[0], nil
	}
	return datum.Null, nil
}

func init() {
	f := asks(currentSchema)
	f.Name, f.Result, f.Volatility = "current_schema", text, builtin.Stable
	builtin.RegisterPostgres(f)
}
