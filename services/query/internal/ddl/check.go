package ddl

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/rowpolicy"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// addCheck binds a CHECK constraint to a table whose columns have their ids, names it if it has no name, and adds it.
func addCheck(state *catalogview.State, t *catalog.Table, s *sqlfront.CheckDefinition) (*catalog.Check, error) {
	c := catalog.Check{ID: t.NextColumnID, Name: s.Name, Condition: s.Condition}
	var err error
	if c.Filter, c.ColumnIDs, err = rowpolicy.RowCondition(state, t, s.Condition, "a CHECK constraint"); err != nil {
		return nil, err
	}
	if c.Name == "" {
		c.Name = checkName(t, &c)
	}
	if _, taken := t.CheckNamed(c.Name); taken {
		return nil, dberr.New(dberr.AlreadyExists, "constraint \"%s\" for relation \"%s\" already exists", c.Name, t.ShownName())
	}
	t.NextColumnID++
	t.Checks = append(slices.Clip(t.Checks), c)
	return &c, nil
}

// checkName is PostgreSQL's: after the column, if the condition names only one.
func checkName(t *catalog.Table, c *catalog.Check) string {
	var columns []string
	if len(c.ColumnIDs) == 1 {
		if column, ok := t.AnyColumn(c.ColumnIDs[0]); ok {
			columns = []string{column.Name}
		}
	}
	return catalog.IndexName(t.ShownName(), columns, catalog.CheckLabel, func(name string) bool {
		_, taken := t.CheckNamed(name)
		return taken
	})
}

// withColumns is the table with the column that a change adds, and without the one that it drops.
func withColumns(t *catalog.Table, c *Change) *catalog.Table {
	next := *t
	next.Columns = slices.DeleteFunc(slices.Clone(t.Columns), func(o catalog.Column) bool { return !o.PrimaryKey && catalog.SameName(o.Name, c.Drop) })
	if c.Add != nil {
		added := *c.Add
		added.ID = t.NextColumnID
		next.NextColumnID++
		next.Columns = append(next.Columns, added)
	}
	return next.Index()
}

// mayAddChecks checks the right to the constraints that a statement adds. A table that the open transaction has made has the caller's rows alone.
func (d *DDL) mayAddChecks(id catalog.Identity, t *catalog.Table, s *sqlfront.AlterTable) error {
	if !slices.ContainsFunc(s.Changes, func(c sqlfront.TableChange) bool { return len(c.Checks) > 0 }) || d.Catalog.Stored(t) == nil {
		return nil
	}
	return access.AddCheck(id, t)
}

// renamedInChecks are the constraints that name a column, with its new name in their texts.
func renamedInChecks(t *catalog.Table, from, to string) (out []*catalogv1.Check, err error) {
	column, ok := t.Column(from)
	if !ok { // the catalog refuses it
		return nil, nil
	}
	for i := range t.Checks {
		if c := t.Checks[i]; slices.Contains(c.ColumnIDs, column.ID) {
			if c.Condition, err = sqlfront.RenameInCondition(c.Condition, column.Name, to); err != nil {
				return nil, err
			}
			out = append(out, &catalogv1.Check{Name: catalog.FoldName(c.Name), Condition: c.Condition})
		}
	}
	return out, nil
}

// checkNewType refuses a type with which a constraint cannot be evaluated.
func checkNewType(state *catalogview.State, t *catalog.Table, name string, to catalog.Type) error {
	next := *t
	next.Columns = slices.Clone(t.Columns)
	next.Index()
	column, ok := next.Column(name)
	if !ok {
		return nil
	}
	at, _ := next.Position(column.ID)
	next.Columns[at].Type = to
	for i := range next.Checks {
		if c := &next.Checks[i]; slices.Contains(c.ColumnIDs, column.ID) {
			if err := checkStillBound(state, &next, c); err != nil {
				return dberr.New(dberr.InvalidOperation, "column \"%s\" cannot become %s, as constraint \"%s\" could not be checked any more: drop it first: %w", name, to, c.Name, err)
			}
		}
	}
	return nil
}

// checkStillBound tests a stored constraint against a changed table. Released calls take their types from the columns.
// Typed calls keep those of the time when they were bound, so the text must still mean the same calls.
func checkStillBound(state *catalogview.State, t *catalog.Table, c *catalog.Check) error {
	if _, err := predicate.CompileFilter(c.Filter, t); err != nil || !catalog.HasTypedCall(c.Filter) {
		return err
	}
	filter, _, err := rowpolicy.RowCondition(state, t, c.Condition, "a CHECK constraint")
	if err == nil && !proto.Equal(filter, c.Filter) {
		err = dberr.New(dberr.InvalidOperation, "its functions were chosen for the present type")
	}
	return err
}

// dropCheck drops a CHECK constraint, and does nothing when the table has none of this name.
func (d *DDL) dropCheck(ctx context.Context, id catalog.Identity, namespace, table, name string) (done string, err error) {
	drop := func(attempt int, t *catalog.Table) error {
		own := requestid.From(ctx).Derive(fmt.Appendf(nil, "drop check, attempt %d", attempt))
		_, err := d.apply(ctx, &catalogv1.Command{RequestId: own[:], Command: &catalogv1.Command_AlterTable{AlterTable: &catalogv1.AlterTable{
			Namespace: t.Namespace, Name: t.Name, TableId: t.ID, SchemaVersion: t.SchemaVersion, Change: &catalogv1.AlterTable_DropCheck{DropCheck: catalog.FoldName(name)}}}})
		return err
	}
	return d.rebound(ctx, func(attempt int) (string, error) {
		t, ok := d.Catalog.State().Table(namespace, table)
		if !ok {
			return "", nil
		}
		done := fmt.Sprintf("Constraint %s of %s dropped successfully", name, t.QualifiedName())
		if _, ok := t.CheckNamed(name); !ok { // perhaps this request itself has dropped it, and its answer was lost: the catalog knows
			if drop(1, &catalog.Table{ID: math.MaxUint32, Namespace: t.Namespace, Name: t.Name}) != nil { // no table has this id
				return "", nil
			}
			return done, nil
		}
		if err := access.Alter(id, t); err != nil {
			return "", err
		}
		return done, drop(attempt, t)
	})
}

// awaitCheck waits for the job that decides whether a constraint is added, and returns the table's version then.
func (d *DDL) awaitCheck(ctx context.Context, altered *catalogv1.Table, id uint32, job string) (version uint32, err error) {
	for {
		state := d.Catalog.State()
		t, ok := state.Tables[altered.GetId()]
		if !ok {
			return 0, dberr.New(dberr.TableNotFound, "table %s.%s was dropped while its rows were being validated", altered.GetNamespace(), altered.GetName())
		}
		at := slices.IndexFunc(t.Checks, func(c catalog.Check) bool { return c.ID == id })
		switch {
		case at < 0:
			return 0, d.whyNoCheck(ctx, job)
		case t.Checks[at].Job == "":
			return t.SchemaVersion, nil
		}
		if err := d.Catalog.WaitVersion(ctx, state.Version+1); err != nil {
			return 0, dberr.New(dberr.CodeOf(err), "job %s is still validating the constraint \"%s\", and adds it if all rows satisfy it: %w", job, t.Checks[at].Name, err)
		}
	}
}

// whyNoCheck says how a job ended that added no constraint.
func (d *DDL) whyNoCheck(ctx context.Context, id string) error {
	j, err := d.job(ctx, id)
	switch {
	case err != nil:
		return err
	case j == nil:
		return dberr.New(dberr.InvalidOperation, "the constraint was dropped meanwhile")
	case j.GetProgress().GetRows() > 0:
		return dberr.New(dberr.CheckViolation, "%s", j.GetError())
	}
	return dberr.New(dberr.InvalidOperation, "the constraint was not added: job %s is %s: %s", id, catalog.JobStatusName(j.GetStatus()), cmp.Or(j.GetError(), j.GetMessage()))
}
