package query

import (
	"context"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/audit"
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/router"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/session"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/statement"
)

// service is QueryService.
type service struct {
	queryv1.UnimplementedQueryServiceServer
	q *Query
}

// Execute runs one or several statements.
func (s *service) Execute(ctx context.Context, req *queryv1.ExecuteRequest) (*queryv1.ExecuteResponse, error) {
	resp, err := s.checked(ctx, s.q.executor, req, s.q.executor.Execute)
	if resp != nil {
		resp.Leader = s.q.router.Leads(s.q.router.UserShard(router.RowsOf(req)))
	}
	return resp, err
}

// checked runs a request, unless it is a prepared statement whose result columns have changed.
func (s *service) checked(ctx context.Context, e *statement.Executor, req *queryv1.ExecuteRequest, run statement.Run) (*queryv1.ExecuteResponse, error) {
	if req.GetShape() == nil {
		return run(ctx, req)
	}
	if e != s.q.executor { // The transaction has run DDL.
		describe := func(ctx context.Context, req *queryv1.DescribeRequest) (*queryv1.DescribeResponse, error) {
			return s.describe(ctx, e, req)
		}
		if err := session.VerifyWith(ctx, describe, req); err != nil {
			return nil, err
		}
		return run(ctx, req)
	}
	version, err := s.q.sessions.Verify(ctx, req)
	if err != nil {
		return nil, err
	}
	resp, err := run(ctx, req)
	if err != nil || s.q.sessions.Verified(version) {
		return resp, err
	}
	if _, err = s.q.sessions.Verify(ctx, req); err == nil {
		return resp, nil
	}
	if results := resp.GetResults(); len(results) > 0 && results[0].GetPosition() != 0 {
		return nil, dberr.New(dberr.ResultLost, "the statement is committed, but the table changed meanwhile, so its result cannot be shown: "+
			"do not retry it, read the rows again: %w", err)
	}
	return nil, err
}

// Transact runs the statements of one transaction as they come.
func (s *service) Transact(stream grpc.BidiStreamingServer[queryv1.TransactRequest, queryv1.TransactResponse]) error {
	return s.q.executor.Transact(stream, s.describe, s.checked)
}

// WriteStream writes batches of rows.
func (s *service) WriteStream(stream grpc.BidiStreamingServer[queryv1.WriteStreamRequest, queryv1.WriteStreamResponse]) error {
	return s.q.streams.Serve(stream)
}

// Describe returns a statement's result schema, and what else is known of one that is being prepared.
func (s *service) Describe(ctx context.Context, req *queryv1.DescribeRequest) (*queryv1.DescribeResponse, error) {
	return s.describe(ctx, s.q.executor, req)
}

func (s *service) describe(ctx context.Context, e *statement.Executor, req *queryv1.DescribeRequest) (*queryv1.DescribeResponse, error) {
	if req.GetPreparing() {
		return s.prepare(ctx, e, req.GetStatement())
	}
	schema, err := e.Describe(ctx, req.GetStatement())
	if err != nil {
		return nil, err
	}
	resp := &queryv1.DescribeResponse{Subscription: schema == nil}
	resp.SchemaIpc, err = s.encode(schema)
	return resp, err
}

func (s *service) prepare(ctx context.Context, e *statement.Executor, t *queryv1.StatementTicket) (*queryv1.DescribeResponse, error) {
	p, err := e.Prepare(ctx, t)
	if err != nil {
		return nil, err
	}
	resp := &queryv1.DescribeResponse{Command: p.Command, Params: uint32(len(p.Params)), Subscription: p.Schema == nil, Copy: p.Copy,
		InferredOids: p.Inferred,
		Shape:        session.ShapeOf(t, p.Schema, p.Returning)}
	for _, t := range p.Params {
		resp.ParamTypes = append(resp.ParamTypes, catalog.TypeToProto(t))
	}
	if resp.SchemaIpc, err = s.encode(p.Schema); err == nil {
		resp.ReturningIpc, err = s.encode(p.Returning)
	}
	return resp, err
}

// encode writes a schema as an Arrow IPC stream; nil gives nil.
func (s *service) encode(schema *arrow.Schema) ([]byte, error) {
	if schema == nil {
		return nil, nil
	}
	return rowbatch.Encode(memory.DefaultAllocator, schema, nil, s.q.cfg.ResultBytesMax)
}

// PlanSubscription binds a subscription's SQL.
func (s *service) PlanSubscription(ctx context.Context, req *queryv1.PlanSubscriptionRequest) (resp *queryv1.PlanSubscriptionResponse, err error) {
	namespace := req.GetNamespace()
	if namespace == "" {
		namespace = catalog.DefaultNamespace
	}
	err = s.q.view.CatchUp(ctx, func() error {
		resp, err = s.q.subscriptions.Plan(ctx, catalog.IdentityFromProto(req.GetIdentity()), namespace, req.GetSql())
		return err
	})
	if dberr.Is(err, dberr.PermissionDenied) {
		refused := audit.By(catalog.IdentityFromProto(req.GetIdentity()), "SUBSCRIBE", "").With(err)
		refused.Details = sqlfront.Loggable(req.GetSql())
		s.q.audit.Add(refused)
	}
	return resp, err
}

// ReadSystemTable sends the rows of a system table.
func (s *service) ReadSystemTable(req *queryv1.ReadSystemTableRequest, stream grpc.ServerStreamingServer[queryv1.ReadSystemTableResponse]) error {
	leave, err := s.q.gate.Enter(stream.Context())
	if err != nil {
		return err
	}
	defer leave()
	return s.q.tables.Encoded(stream.Context(), catalog.IdentityFromProto(req.GetIdentity()), catalog.TableFromProto(req.GetTable()), func(rows [][]byte) error {
		return stream.Send(&queryv1.ReadSystemTableResponse{Rows: rows})
	})
}

// Consume hands out messages of a topic. It takes no place among the running statements, as it may wait for long.
func (s *service) Consume(ctx context.Context, req *queryv1.ConsumeRequest) (*queryv1.ConsumeResponse, error) {
	return s.q.topics.Consume(ctx, req)
}

// Acknowledge says that messages are done.
func (s *service) Acknowledge(ctx context.Context, req *queryv1.AcknowledgeRequest) (*queryv1.AcknowledgeResponse, error) {
	return s.q.topics.Acknowledge(ctx, req)
}

// DetachName implements the contract.
func (s *service) DetachName(ctx context.Context, req *queryv1.DetachNameRequest) (*queryv1.DetachNameResponse, error) {
	return &queryv1.DetachNameResponse{}, s.q.executor.DetachName(ctx, req.GetUserId())
}

// flightService streams results without a row limit.
type flightService struct {
	flight.BaseFlightServer
	q *Query
}

// ticketBytesMax bounds a ticket: a text, its parameters and little more.
const ticketBytesMax = 32 << 20

// DoGet runs the statement of a query.v1.StatementTicket.
func (s *flightService) DoGet(ticket *flight.Ticket, stream flight.FlightService_DoGetServer) error {
	if len(ticket.GetTicket()) > ticketBytesMax {
		return dberr.New(dberr.LimitExceeded, "the ticket has %d bytes, at most %d are allowed", len(ticket.GetTicket()), ticketBytesMax)
	}
	var t queryv1.StatementTicket
	if err := proto.Unmarshal(ticket.GetTicket(), &t); err != nil {
		return dberr.New(dberr.InvalidArgument, "the ticket is malformed: %w", err)
	}
	if t.GetShape() == nil {
		return s.q.executor.Stream(stream.Context(), &t, stream)
	}
	version, err := s.q.sessions.Verify(stream.Context(), &t)
	if err != nil {
		return err
	}
	return s.q.executor.Stream(stream.Context(), &t, &verifyingStream{FlightService_DoGetServer: stream, verify: sync.OnceValue(func() (err error) {
		if !s.q.sessions.Verified(version) {
			_, err = s.q.sessions.Verify(stream.Context(), &t)
		}
		return err
	})})
}

// verifyingStream checks the shape of a result again before its first message, when the statement has been planned.
type verifyingStream struct {
	flight.FlightService_DoGetServer
	verify func() error
}

// Send implements the stream.
func (v *verifyingStream) Send(data *flight.FlightData) error { return v.SendMsg(data) }

// SendMsg implements the stream.
func (v *verifyingStream) SendMsg(m any) error {
	if err := v.verify(); err != nil {
		return err
	}
	return v.FlightService_DoGetServer.SendMsg(m)
}
