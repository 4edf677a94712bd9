package storageclient

// A plan arrives with the partitions that it reads. It is sent to the leader of the first table's shard. A node that
// cannot run it, because it is older or does not serve the other shards, answers Unsupported.

import (
	"context"
	"errors"
	"io"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

var errNoTables = dberr.New(dberr.Internal, "a plan without tables was sent to the storage role")

// RunPlan runs a short plan. The response is Large if the plan needs StreamPlan instead.
func (c *Client) RunPlan(ctx context.Context, req *storagev1.PlanRequest) (*storagev1.ReadResponse, error) {
	if len(req.GetTables()) == 0 {
		return nil, errNoTables
	}
	leader := storagev1.NewStorageServiceClient(c.shards.Shard(req.GetTables()[0].GetShard()))
	resp, err := leader.RunPlan(ctx, &storagev1.RunPlanRequest{Plan: req})
	return resp.GetResult(), err
}

// StreamPlan runs a plan of any size, with the retries of Scan. Errors of the execution come from Reader.Next.
func (c *Client) StreamPlan(ctx context.Context, req *storagev1.PlanRequest) (*Reader, error) {
	if len(req.GetTables()) == 0 {
		return nil, errNoTables
	}
	command, err := proto.Marshal(req)
	if err != nil {
		return nil, dberr.New(dberr.Internal, "encode a plan request: %w", err)
	}
	first := &flight.FlightData{FlightDescriptor: &flight.FlightDescriptor{Type: flight.DescriptorCMD, Cmd: command}}
	exchange := func(ctx context.Context, to flight.FlightServiceClient) (flightStream, error) {
		stream, err := to.DoExchange(ctx)
		if err != nil {
			return nil, err
		}
		// io.EOF means that the node has ended the call. Receiving returns its reason.
		if err := stream.Send(first); err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		return stream, stream.CloseSend()
	}
	raw, err := c.persist(ctx, req.GetTables()[0].GetShard(), req.GetConsistency(), exchange)
	if err != nil {
		return nil, err
	}
	return c.decode(raw, measured{})
}
