package fragment

// A streamed plan computes each batch in a turn of the long-work queue, on a thread of low priority. It holds neither
// while it waits for its client.

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	"github.com/kalamdb/kalamdb-go/internal/result"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cursor"
)

const (
	// batchCopies is how often a batch can be in memory: in its growing buffers, and on its way to the client.
	batchCopies = 3
)

// DoExchange streams the rows of the plan in the descriptor of the first message.
func (s *Server) DoExchange(exchange flight.FlightService_DoExchangeServer) error {
	first, err := exchange.Recv()
	if err != nil {
		return dberr.New(dberr.InvalidArgument, "an exchange must start with a plan request: %w", err)
	}
	req := new(storagev1.PlanRequest)
	if err := proto.Unmarshal(first.GetFlightDescriptor().GetCmd(), req); err != nil {
		return dberr.New(dberr.InvalidArgument, "the descriptor is not a plan request: %w", err)
	}
	return s.StreamPlan(exchange.Context(), req, exchange)
}

// StreamPlan sends the rows of a plan of any size.
func (s *Server) StreamPlan(ctx context.Context, req *storagev1.PlanRequest, to rowbatch.FlightSender) error {
	return s.run(ctx, req, cursor.Options{}, func(x *execution, env builtin.Env) error {
		position, err := x.view.Partitions[0].Position()
		if err != nil {
			return err
		}
		layout, err := layoutOf(x.plan, req.GetColumnNames())
		if err != nil {
			return err
		}
		st := &stream{execution: x, env: env, out: layout.NewStream(to, 0), work: s.cfg.Long.Begin(env.Identity.UserID)}
		defer st.out.Release()
		if err := st.out.Start(rowbatch.SchemaHeader(layout.Schema, memory.DefaultAllocator), &storagev1.ScanHeader{Position: position}); err != nil {
			return err
		}
		return st.run()
	})
}

// stream is a running plan.
type stream struct {
	*execution
	env  builtin.Env
	out  *result.Stream
	work *longwork.Work

	started bool
	// charged is the memory of the largest batch so far.
	charged int
}

func (s *stream) run() (err error) {
	for more := true; more && err == nil; {
		// One row can take any time, so the thread must be one that always gets some of a processor.
		s.work.Steadily(func() { more, err = s.fill() })
		if err == nil {
			err = s.out.Flush()
		}
	}
	return err
}

// fill computes a batch. more says that others may follow.
func (s *stream) fill() (more bool, err error) {
	if !s.started {
		s.started, s.env.Checkpoint = true, cursor.TakeTurns(s.work)
		if err := s.rows.Start(s.env, s.params); err != nil {
			return false, err
		}
	}
	for {
		row, ok, err := s.rows.Next()
		if !ok || err != nil {
			return false, err
		}
		size := s.out.Bytes()
		for i := range row {
			size += row[i].Size()
		}
		if size *= batchCopies; size > s.charged {
			if err := s.rows.Env.Budget.Charge(size - s.charged); err != nil {
				return false, err
			}
			s.charged = size
		}
		if full, err := s.out.Add(row); full || err != nil {
			return true, err
		}
	}
}
