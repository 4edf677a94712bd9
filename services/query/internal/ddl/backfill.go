package ddl

import (
	"cmp"
	"context"
	"encoding/hex"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// A column that is added with a default that generates ids needs a value of its own in each existing row. A job of the storage
// role writes them. This file asks for that job in ALTER TABLE, and waits for it.

// backfills reports whether existing rows get generated values in a new column. They hold NULL if a storage node is of an
// earlier release.
func (d *DDL) backfills(kind catalog.DefaultKind) bool {
	return kind.Volatile() && d.Catalog.Reads(catalog.FormatBackfill)
}

// askForBackfill names one job for all such columns of a command, the same in every attempt of a request. It returns the job's
// id, or "" if no column needs one.
func (d *DDL) askForBackfill(cmd *catalogv1.AlterTable, request requestid.ID) (job string) {
	for _, change := range append([]*catalogv1.AlterTable{cmd}, cmd.GetMore()...) {
		if c := change.GetAddColumn(); d.backfills(catalog.DefaultKind(c.GetDefault().GetKind())) {
			job = catalog.JobBackfillPrefix + hex.EncodeToString(request[:jobDigits/2])
			c.BackfillJob = job
		}
	}
	return job
}

// startBackfill creates the job for a column that a transaction has added. The transaction's own rows are written by now: the job
// would have changed the rows that it has read.
func (d *DDL) startBackfill(ctx context.Context, altered *catalogv1.Table, job string) error {
	_, err := d.apply(ctx, &catalogv1.Command{Command: &catalogv1.Command_CreateJob{CreateJob: &catalogv1.CreateJob{Job: catalog.BackfillJob(altered, job)}}})
	if dberr.Is(err, dberr.AlreadyExists) || dberr.Is(err, dberr.Conflict) { // it runs, or has ended
		return nil
	}
	return err
}

// awaitBackfill waits for the end of the job, and returns the table's version then.
func (d *DDL) awaitBackfill(ctx context.Context, altered *catalogv1.Table, job string) (version uint32, err error) {
	for {
		state := d.Catalog.State()
		t, ok := state.Tables[altered.GetId()]
		if !ok {
			return 0, dberr.New(dberr.TableNotFound, "table %s.%s was dropped while its rows were getting their values", altered.GetNamespace(), altered.GetName())
		}
		if !t.Backfills(job) {
			return t.SchemaVersion, d.backfillOutcome(ctx, job)
		}
		if err := d.Catalog.WaitVersion(ctx, state.Version+1); err != nil {
			return 0, dberr.New(dberr.CodeOf(err), "the column is added, and job %s is still giving existing rows their values: %w", job, err)
		}
	}
}

func (d *DDL) backfillOutcome(ctx context.Context, id string) error {
	j, err := d.job(ctx, id)
	if err != nil || j.GetStatus() == catalogv1.JobStatus_JOB_STATUS_COMPLETED {
		return err
	}
	return dberr.New(dberr.InvalidOperation, "not all existing rows have a value in the new column: job %s is %s: %s", id,
		catalog.JobStatusName(j.GetStatus()), cmp.Or(j.GetError(), j.GetMessage(), "the column was dropped meanwhile"))
}
