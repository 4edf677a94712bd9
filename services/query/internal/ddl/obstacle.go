package ddl

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// A job looks at the rows for SET NOT NULL and ADD CHECK after the statement's command is made, and takes back only its own change. So a statement with
// other changes, such as DROP COLUMN, looks for such rows before it changes anything.

// Obstacle describes the rows that a job would refuse a change for.
type Obstacle struct {
	// Columns is a select list for the table as it is, which shows columns as they will be. Where is the condition on them that these rows meet.
	Columns, Where string
	// Err is the answer when there is one.
	Err error
}

// MayFailPartly reports whether a statement has a change that a job may refuse, and others beside it.
func MayFailPartly(s *sqlfront.AlterTable) bool {
	several := len(s.Changes) > 1 || s.Changes[0].AddColumn != nil
	return several && slices.ContainsFunc(s.Changes, func(c sqlfront.TableChange) bool { return len(c.Checks) > 0 || setsNotNull(&c) })
}

// ObstacleTo is what stands against a table's next definition; nil when no job is needed, or when a query cannot tell what the job would find.
func ObstacleTo(before, next *catalog.Table) (*Obstacle, error) {
	for i := range next.Columns {
		c := &next.Columns[i]
		if was, ok := before.AnyColumn(c.ID); ok && c.NotNullJob != "" && was.NotNullJob == "" && c.BackfillJob == "" {
			return &Obstacle{Columns: sqlfront.QuoteName(c.Name), Where: sqlfront.QuoteName(c.Name) + " IS NULL",
				Err: dberr.New(dberr.NotNullViolation, "column '%s' of %s cannot become NOT NULL: some rows hold NULL", c.Name, next.QualifiedName())}, nil
		}
	}
	for i := range next.Checks {
		c := &next.Checks[i]
		// CURRENT_USER is the owner of each row for the job, and the caller for a query. Generated values are not known yet.
		generated := slices.ContainsFunc(next.Columns, func(o catalog.Column) bool { return o.BackfillJob != "" && slices.Contains(c.ColumnIDs, o.ID) })
		if c.ID >= before.NextColumnID && !generated && proto.Equal(predicate.WithSession(c.Filter, &predicate.Env{}), c.Filter) {
			columns, err := selectList(before, next, c.ColumnIDs)
			return &Obstacle{Columns: columns, Where: "NOT (" + c.Condition + "\n)", // the condition may end with a comment
				Err: dberr.New(dberr.CheckViolation, "check constraint \"%s\" of relation \"%s\" is violated by some row", c.Name, next.ShownName())}, err
		}
	}
	return nil, nil
}

// selectList shows columns of a table's next definition: one that is added has the same value in all rows from before it.
func selectList(before, next *catalog.Table, ids []uint32) (string, error) {
	list := []string{"1"} // a condition may name no column
	for i := range next.Columns {
		c := &next.Columns[i]
		if !slices.Contains(ids, c.ID) {
			continue
		}
		value := sqlfront.QuoteName(c.Name)
		was, there := before.AnyColumn(c.ID)
		switch {
		case there:
		case len(c.Missing) == 0:
			value = "NULL"
		default:
			d, _, err := datum.Decode(c.Missing)
			if err != nil {
				return "", err
			}
			value = "'" + strings.ReplaceAll(datum.FormatText(d, c.Type), "'", "''") + "'"
		}
		if !there || was.Type != c.Type {
			value = "CAST(" + value + " AS " + c.TypeText() + ")"
		}
		list = append(list, value+" AS "+sqlfront.QuoteName(c.Name))
	}
	return strings.Join(list, ", "), nil
}
