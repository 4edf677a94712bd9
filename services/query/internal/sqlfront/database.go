package sqlfront

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// CreateDatabase is CREATE DATABASE name [WITH] [option [=] value …]. Database is the name as it was written.
type CreateDatabase struct {
	Source
	Database string
	// Options are in the order of the statement. The parser accepts any name, so the executor must refuse unknown ones.
	Options []DatabaseOption
}

// DatabaseOption is an option of CREATE DATABASE. Name is in lower case, as in "connection_limit". Value is "" for DEFAULT.
type DatabaseOption struct{ Name, Value string }

// DropDatabase is DROP DATABASE [IF EXISTS] name [WITH (FORCE)].
type DropDatabase struct {
	Source
	Database        string
	IfExists, Force bool
}

func (*CreateDatabase) Command() string { return "CREATE DATABASE" }
func (*DropDatabase) Command() string   { return "DROP DATABASE" }

// databaseOptionsMax is above the number of options that PostgreSQL has.
const databaseOptionsMax = 32

func (d *translator) createDatabase(n *pg.CreatedbStmt) (_ Statement, err error) {
	s := &CreateDatabase{Source: d.source()}
	if s.Database, err = d.declared("database", n.GetDbname(), 2, checkNamespaceName); err != nil {
		return nil, err
	}
	if len(n.GetOptions()) > databaseOptionsMax {
		return nil, d.failAt(3, dberr.LimitExceeded, "CREATE DATABASE takes at most %d options", databaseOptionsMax)
	}
	for _, node := range n.GetOptions() {
		o := node.GetDefElem()
		name := d.folded(o.GetDefname())
		if slices.ContainsFunc(s.Options, func(other DatabaseOption) bool { return other.Name == name }) {
			return nil, d.failAt(d.tokenAt(o.GetLocation()), dberr.InvalidSQL, "option %s is given twice", name)
		}
		s.Options = append(s.Options, DatabaseOption{Name: name, Value: d.optionValue(o)})
	}
	return s, nil
}
