package session

// A session starts with the parameters that the client connected with.

import (
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

func (s *step) start() error {
	parameters := s.req.GetStart().GetParameters()
	database, err := s.database(parameters["database"], parameters["user"])
	if err != nil {
		return err
	}
	s.state, s.edited = &queryv1.SessionState{Database: database, IsDatabase: s.catalog.DatabaseOf(database) != "",
		ProcessId: s.req.GetStart().GetProcessId()}, true
	if err := s.options(parameters["options"]); err != nil { // As in PostgreSQL, the other parameters override these.
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		switch lower := strings.ToLower(name); {
		case lower == "user", lower == "database", lower == "options":
		case lower == "timezone": // Drivers send the zone of their machine without being asked to.
		case strings.HasPrefix(lower, "_pq_."): // Extensions of the protocol, which the gateway has declined.
		case lower == "replication":
			if parameters[name] != "false" {
				return dberr.New(dberr.Unsupported, "replication is not supported over this protocol: subscribe to tables instead")
			}
		default:
			if err := s.set(lower, parameters[name], false); err != nil {
				return err
			}
		}
	}
	s.state.Initial, s.state.Values = s.state.GetValues(), nil
	return nil
}

// usualDatabases are the names that programs use when they know nothing of namespaces.
var usualDatabases = map[string]bool{"": true, "postgres": true, "kalam": true, "kalamdb": true}

// database is the namespace that a client's database names. libpq sends the user's name if it is given none.
func (s *step) database(name, user string) (string, error) {
	if n, exists := s.catalog.Namespaces[name]; exists && n.Database == "" {
		return name, nil
	}
	if folded := catalog.FoldName(name); folded != "" && s.catalog.Namespaces[folded].Database == folded {
		return folded, nil
	}
	if usualDatabases[name] || name == user {
		return catalog.DefaultNamespace, nil
	}
	return "", dberr.New(dberr.NamespaceNotFound, "database \"%s\" does not exist: a database is a namespace here", name).With(dberr.FieldState, "3D000")
}

// options reads command-line arguments of a server process: -c name=value and --name=value. A backslash escapes a space.
func (s *step) options(arguments string) error {
	fields := strings.Fields(strings.ReplaceAll(arguments, `\ `, "\x00"))
	for i := 0; i < len(fields); i++ {
		arg, long := strings.CutPrefix(fields[i], "--")
		if !long {
			if arg = strings.TrimPrefix(arg, "-c"); arg == "" && i+1 < len(fields) {
				i++
				arg = fields[i]
			}
		}
		name, value, ok := strings.Cut(arg, "=")
		if !ok {
			return dberr.New(dberr.InvalidArgument, "options: %s is not supported; use -c name=value", fields[i])
		}
		if err := s.set(strings.ToLower(strings.ReplaceAll(name, "-", "_")), strings.ReplaceAll(value, "\x00", " "), false); err != nil {
			return err
		}
	}
	return nil
}
