package scan

import (
	"github.com/apache/arrow-go/v18/arrow"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/result"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

// output sends the rows of a scan as batches. Other scans may go on while its reader is busy.
type output struct {
	plan   *plan
	stream *result.Stream
	values []datum.Datum
}

func newOutput(p *plan, to rowbatch.FlightSender) *output {
	return &output{plan: p, stream: p.result.NewStream(to, p.req.GetLimit()), values: make([]datum.Datum, len(p.columns))}
}

// start sends the schema and where the rows are.
func (o *output) start(position uint64) error {
	return o.stream.Start(o.plan.header, &storagev1.ScanHeader{Position: position,
		CatchesUp: o.plan.req.GetCatchUp() != storagev1.CatchUp_CATCH_UP_UNSPECIFIED})
}

// add appends the row's columns.
func (o *output) add(r *row) error {
	if len(o.values) > 0 { // else the rows are counted
		if err := r.loadOutput(o.plan); err != nil {
			return err
		}
	}
	for i := range o.values {
		o.values[i] = r.Column(o.plan.columns[i].ID)
	}
	if full, err := o.stream.Add(o.values); !full || err != nil {
		return err
	}
	return o.flush()
}

// flush sends what was collected.
func (o *output) flush() error {
	defer o.plan.work.Pause()()
	return o.stream.Flush()
}

// send sends a batch that was read by columns.
func (o *output) send(rec arrow.RecordBatch) error {
	defer o.plan.work.Pause()()
	return o.stream.Send(rec)
}
