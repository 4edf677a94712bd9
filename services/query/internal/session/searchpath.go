package session

// In a database, search_path is PostgreSQL's list of schemas, and each statement finds out which of them exist. On any
// other connection it names one namespace.

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/searchpath"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// userSchema stands for the name of the session's account.
const userSchema = "$user"

func (s *step) defaultSearchPath() string {
	if s.state.GetIsDatabase() {
		return `"$user", public`
	}
	return s.state.GetDatabase()
}

// joinValues makes one value of the arguments of SET. Each argument of a database's search path is one name.
func (s *step) joinValues(setting string, values []string) string {
	if setting != searchPath || !s.state.GetIsDatabase() {
		return strings.Join(values, ", ")
	}
	names := make([]string, len(values))
	for i, name := range values {
		names[i] = sqlfront.QuoteName(name)
	}
	return strings.Join(names, ", ")
}

// schemasOf returns the folded names of a search path.
func schemasOf(path string) (names []string) {
	for name := range strings.SplitSeq(path, ",") {
		names = append(names, catalog.FoldName(strings.Trim(name, " \t\r\n\"'")))
	}
	return names
}

// readSearchPath checks a search path and returns it as SHOW displays it.
func (s *step) readSearchPath(path string) (string, error) {
	switch names := schemasOf(path); {
	case path == "" && s.show("application_name") == "pg_dump": // Its first statement.
		return "", dberr.New(dberr.Unsupported, "pg_dump is not supported: use BACKUP DATABASE, the shell's kalam export, or COPY")
	case s.state.GetIsDatabase() && len(names) > searchpath.SchemasMax:
		return "", dberr.New(dberr.LimitExceeded, "a search path has at most %d schemas", searchpath.SchemasMax)
	case s.state.GetIsDatabase():
		return path, nil
	case path == "": // createdb and dropdb begin so.
		return systemtable.PGCatalog, nil
	default:
		for _, name := range names {
			if _, exists := s.catalog.Namespaces[name]; exists {
				return name, nil
			}
			if name == catalog.PublicSchema {
				return s.state.GetDatabase(), nil
			}
		}
	}
	return "", dberr.New(dberr.NamespaceNotFound, "search_path: there is no namespace %s", path)
}

// requestNamespace is the namespace that the gateway sends with the session's statements.
func (s *step) requestNamespace() string {
	path := s.show(searchPath)
	if !s.state.GetIsDatabase() {
		return path
	}
	schemas := schemasOf(path)
	for i, name := range schemas {
		if name == userSchema {
			schemas[i] = catalog.FoldName(s.id.UserID)
		}
	}
	return searchpath.Encode(s.state.GetDatabase(), schemas)
}
