package catalog

import "strings"

// CREATE DATABASE app makes the namespace app, which is also the database's schema public. Its schema auth is the
// namespace app$auth. No other namespace may begin with the name of a database and the separator.
const (
	SchemaSeparator = "$"
	PublicSchema    = "public"
)

// SchemaNamespace is the namespace that holds a schema of a database.
func SchemaNamespace(database, schema string) string {
	if schema == PublicSchema {
		return database
	}
	return database + SchemaSeparator + schema
}

// SplitSchema is the reverse of SchemaNamespace. The result means something only if database is one.
func SplitSchema(namespace string) (database, schema string) {
	database, schema, found := strings.Cut(namespace, SchemaSeparator)
	if !found {
		schema = PublicSchema
	}
	return database, schema
}
