package ddl

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// jobDigits are the hex digits of a job's id.
const jobDigits = 12

// rowsJob is the id of the job that looks at the rows for a change: the same in every attempt of a request.
func rowsJob(request requestid.ID, asking *catalogv1.AlterTable) string {
	prefix := catalog.JobNotNullPrefix
	if asking.GetAddCheck() != nil {
		prefix = catalog.JobCheckPrefix
	}
	return prefix + hex.EncodeToString(request[:jobDigits/2])
}

// asksForNotNull reports whether a change makes a column NOT NULL that rows may have no value in.
func (d *DDL) asksForNotNull(s *Change) bool {
	return setsNotNull(&s.TableChange) || d.NeedsNoRows(s) || s.Add != nil && s.Add.NotNull && s.Add.Default.Kind.Volatile()
}

// setsNotNull reports whether a change makes a column NOT NULL that the table has.
func setsNotNull(s *sqlfront.TableChange) bool {
	return s.NotNull != nil && s.NotNull.NotNull || s.Modify != nil && s.Modify.NotNull != nil && *s.Modify.NotNull
}

// NeedsNoRows reports whether a column is added that only a table without rows can have: NOT NULL, and rows from before it would show nothing.
func (d *DDL) NeedsNoRows(s *Change) bool {
	if s.Add == nil || !s.Add.NotNull || s.Add.Default.Kind == catalog.DefaultLiteral || d.backfills(s.Add.Default.Kind) {
		return false
	}
	generated := s.Add.Default.Kind != catalog.DefaultNow && s.Add.Default.Kind != catalog.DefaultCurrentUser && s.Add.Default.Kind != catalog.DefaultExpression
	return generated || !d.Catalog.Reads(catalog.FormatNames)
}

// awaitRows waits for the job that looks at the rows for a command, and returns the table's version then. waited is false when there is none, as the column was
// NOT NULL before.
func (d *DDL) awaitRows(ctx context.Context, altered *catalogv1.Table, cmd *catalogv1.AlterTable) (waited bool, version uint32, err error) {
	if added := cmd.GetAddCheck(); added != nil {
		at := slices.IndexFunc(altered.GetChecks(), func(c *catalogv1.Check) bool { return c.GetName() == added.GetName() })
		if at < 0 || altered.GetChecks()[at].GetJob() == "" || d.Catalog.IsDraft() {
			return false, 0, nil
		}
		version, err = d.awaitCheck(ctx, altered, altered.GetChecks()[at].GetId(), altered.GetChecks()[at].GetJob())
		return true, version, err
	}
	name := strings.ToLower(cmp.Or(cmd.GetAddColumn().GetName(), cmd.GetSetNotNull().GetColumn(), cmd.GetModifyColumn().GetColumn()))
	var column *catalogv1.Column
	for _, c := range altered.GetColumns() {
		if c.GetName() == name {
			column = c
		}
	}
	if column.GetNotNullJob() == "" || d.Catalog.IsDraft() { // the transaction's COMMIT makes the job
		return false, 0, nil
	}
	return d.awaitColumn(ctx, altered, column)
}

// awaitColumn waits for the job that decides whether a column becomes NOT NULL.
func (d *DDL) awaitColumn(ctx context.Context, altered *catalogv1.Table, column *catalogv1.Column) (waited bool, version uint32, err error) {
	job := column.GetNotNullJob()
	for {
		state := d.Catalog.State()
		t, ok := state.Tables[altered.GetId()]
		if !ok {
			return false, 0, dberr.New(dberr.TableNotFound, "table %s.%s was dropped while its rows were being validated", altered.GetNamespace(), altered.GetName())
		}
		c, ok := t.AnyColumn(column.GetId())
		switch {
		case ok && c.NotNullJob == job:
		case ok && c.NotNull:
			return true, t.SchemaVersion, nil
		default:
			return false, 0, d.whyNullable(ctx, job)
		}
		if err := d.Catalog.WaitVersion(ctx, state.Version+1); err != nil {
			return false, 0, dberr.New(dberr.CodeOf(err), "job %s is still checking '%s' for NULL, and makes the column NOT NULL if it finds none: %w", job, column.GetName(), err)
		}
	}
}

// Await waits for the jobs that a table's new definition needs: to backfill columns, to build indexes, and to look for NULL. It says what they have refused.
func (d *DDL) Await(ctx context.Context, altered *catalogv1.Table) error {
	for _, c := range altered.GetColumns() {
		if job := c.GetBackfillJob(); job != "" {
			if err := d.startBackfill(ctx, altered, job); err != nil {
				return err
			}
			if _, err := d.awaitBackfill(ctx, altered, job); err != nil {
				return err
			}
		}
	}
	for _, x := range altered.GetIndexes() {
		if x.GetJob() != "" {
			if _, err := d.awaitIndex(ctx, altered, x.GetJob()); err != nil {
				return err
			}
		}
	}
	for _, c := range altered.GetChecks() {
		if c.GetJob() != "" {
			if _, err := d.awaitCheck(ctx, altered, c.GetId(), c.GetJob()); err != nil {
				return err
			}
		}
	}
	for _, c := range altered.GetColumns() {
		if c.GetNotNullJob() != "" {
			if _, _, err := d.awaitColumn(ctx, altered, c); err != nil {
				return err
			}
		}
	}
	return nil
}

// whyNullable says how a job ended that left its column as it was.
func (d *DDL) whyNullable(ctx context.Context, id string) error {
	j, err := d.job(ctx, id)
	switch {
	case err != nil:
		return err
	case j == nil:
		return dberr.New(dberr.InvalidOperation, "the column was altered meanwhile")
	case j.GetProgress().GetRows() > 0:
		return dberr.New(dberr.NotNullViolation, "%s", j.GetError())
	}
	return dberr.New(dberr.InvalidOperation, "the column was not changed: job %s is %s: %s", id, catalog.JobStatusName(j.GetStatus()), cmp.Or(j.GetError(), j.GetMessage()))
}

// job finds a job, nil when it is forgotten.
func (d *DDL) job(ctx context.Context, id string) (*catalogv1.Job, error) {
	// Ids are in order: behind the id without its last digit come at most 16 until it.
	resp, err := d.Catalog.Client().ListJobs(ctx, &catalogv1.ListJobsRequest{AfterJobId: id[:len(id)-1], Limit: 16})
	if err != nil {
		return nil, err
	}
	for _, j := range resp.GetJobs() {
		if j.GetJobId() == id {
			return j, nil
		}
	}
	return nil, nil
}
