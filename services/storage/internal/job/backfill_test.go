package job

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

func TestTheLeaderCreatesABackfillThatATransactionLeftOut(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const id = "BF-000000000001"
		r := w.runner(1)
		r.cfg.Whole = map[string]Whole{catalog.JobBackfill: func(context.Context, *catalogv1.Job, *catalogv1.JobProgress, func()) (string, error) {
			return "", nil
		}}
		r.Lead(t.Context())
		defer r.Follow()
		after := func(d time.Duration) []*catalogv1.Job {
			time.Sleep(d)
			synctest.Wait()
			jobs, _, err := w.state.Jobs("", 10)
			if err != nil {
				t.Fatal(err)
			}
			return jobs
		}
		after(59 * time.Second)
		w.must(`define { commands { alter_table { namespace: "app" name: "t" add_column { name: "u" type { kind: TYPE_KIND_UUID }
			default { kind: DEFAULT_KIND_UUID_V4 } backfill_job: "` + id + `" } } } }`)
		if jobs := after(time.Minute); len(jobs) != 0 {
			t.Fatalf("the transaction had no time to write its rows: %v", jobs)
		}
		w.mu.Lock()
		w.refuse = 1
		w.mu.Unlock()
		jobs := after(time.Hour)
		if len(jobs) != 1 || jobs[0].GetJobId() != id || jobs[0].GetStatus() != catalogv1.JobStatus_JOB_STATUS_COMPLETED {
			t.Errorf("the jobs are %v, want a completed %s", jobs, id)
		}
		if table, _ := w.state.Table(1); table.Backfills(id) {
			t.Error("the column still waits for its job")
		}
	})
}
