package job

// A transaction that adds a column with generated values commits only the id of the backfill job. Its query node creates
// the job after writing the transaction's rows. If that write fails, is cancelled or loses its node, the leader finds the
// column here and creates the job.

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// backfillGrace is the least time that a transaction has to write its rows, with which the job would conflict.
const backfillGrace = time.Minute

// adoptBackfills creates each backfill job that is missing in two searches in a row.
func (t *term) adoptBackfills(ctx context.Context) {
	ticker := time.NewTicker(backfillGrace)
	defer ticker.Stop()
	var before map[string]*catalog.Table
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		missing, err := t.missingBackfills()
		if err != nil {
			t.cfg.Logger.WarnContext(ctx, "list jobs", "error", err)
			continue
		}
		for id, table := range missing {
			if before[id] != nil {
				t.createBackfill(ctx, table, id)
			}
		}
		before = missing
		ticker.Reset(backfillGrace)
	}
}

// missingBackfills returns the tables whose columns wait for a job that is not open, by the job's id.
func (t *term) missingBackfills() (map[string]*catalog.Table, error) {
	open, err := t.cfg.Catalog.OpenJobs()
	if err != nil {
		return nil, err
	}
	missing := map[string]*catalog.Table{}
	for _, table := range t.cfg.Catalog.Tables() {
		for i := range table.Columns {
			id := table.Columns[i].BackfillJob
			if id != "" && !slices.ContainsFunc(open, func(j *catalogv1.Job) bool { return j.GetJobId() == id }) {
				missing[id] = table
			}
		}
	}
	return missing, nil
}

// createBackfill only logs a failure, because the next search finds the column again.
func (t *term) createBackfill(ctx context.Context, table *catalog.Table, id string) {
	j := catalog.BackfillJob(&catalogv1.Table{Id: table.ID, Namespace: table.Namespace, Name: table.Name}, id)
	_, err := t.cfg.Commands.Apply(ctx, &catalogv1.ApplyRequest{Command: &catalogv1.Command{
		Command: &catalogv1.Command_CreateJob{CreateJob: &catalogv1.CreateJob{Job: j}}}})
	created := dberr.Is(err, dberr.AlreadyExists) || dberr.Is(err, dberr.Conflict) // by the query node, meanwhile
	if err != nil && !created && ctx.Err() == nil {
		t.cfg.Logger.WarnContext(ctx, "create a missing backfill job", "job", id, "table", table.QualifiedName(), "error", err)
	}
}
