// Package session has the rules of a client's session: its settings, its transaction and savepoints, its prepared
// statements, cursors and advisory locks. It knows no wire protocol and keeps no session (ADR 0021).
//
// A gateway sends SQL text to Prepare (prepare.go), which splits it and classifies each statement by its parse tree
// (statement.go). Ordinary statements then go to package statement. A session statement comes to Step together with the
// session's state. Step is a pure function: it returns the next state (state.go), the result, and an action for the
// gateway, which owns the transaction's stream and the rows of cursors.
package session

import (
	"context"

	lru "github.com/hashicorp/golang-lru/v2"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

const (
	// cachedMax and cachedBytesMax bound the cache of parsed session statements. A few texts, such as BEGIN, are most
	// of what clients send.
	cachedMax      = 1024
	cachedBytesMax = 1 << 10
	// stateBytesMax bounds a state, which travels with every session statement. It has room for the 10,000 savepoints
	// that a transaction may have.
	stateBytesMax = 1 << 20
)

// Catalog is the part of catalogview.View that sessions need.
type Catalog interface {
	State() *catalogview.State
	CatchUp(ctx context.Context, f func() error) error
}

// Describer describes an ordinary statement.
type Describer func(ctx context.Context, req *queryv1.DescribeRequest) (*queryv1.DescribeResponse, error)

// Config holds what a Service needs.
type Config struct {
	Catalog  Catalog
	Limits   sqlfront.Limits
	Describe Describer
}

// Service implements SessionService.
type Service struct {
	queryv1.UnimplementedSessionServiceServer
	cfg        Config
	statements *lru.Cache[string, *statement]
	// verified holds the catalog version at which each result shape was last found unchanged.
	verified *lru.Cache[shapeKey, uint64]
}

// New makes a service.
func New(cfg Config) (*Service, error) {
	statements, err := lru.New[string, *statement](cachedMax)
	if err != nil {
		return nil, dberr.New(dberr.Internal, "make the cache of session statements: %w", err)
	}
	verified, err := lru.New[shapeKey, uint64](verifiedMax)
	if err != nil {
		return nil, dberr.New(dberr.Internal, "make the cache of result shapes: %w", err)
	}
	return &Service{cfg: cfg, statements: statements, verified: verified}, nil
}

// step is one call of Step.
type step struct {
	id      catalog.Identity
	catalog *catalogview.State
	req     *queryv1.StepRequest
	resp    *queryv1.StepResponse
	// state is the request's until edit copies it.
	state  *queryv1.SessionState
	edited bool
	// answered counts the request's answers that were used.
	answered int
}

// Step computes the effect of a session statement.
func (s *Service) Step(ctx context.Context, req *queryv1.StepRequest) (resp *queryv1.StepResponse, err error) {
	run, err := s.stepOf(req)
	if err != nil {
		return nil, err
	}
	err = s.cfg.Catalog.CatchUp(ctx, func() error { // A namespace may be newer than this node's catalog.
		st := &step{id: catalog.IdentityFromProto(req.GetIdentity()), catalog: s.cfg.Catalog.State(), req: req,
			resp: &queryv1.StepResponse{}, state: req.GetState()}
		resp, err = st.finish(run(st))
		return err
	})
	return resp, err
}

func (s *Service) stepOf(req *queryv1.StepRequest) (func(*step) error, error) {
	if req.GetStart() != nil {
		return (*step).start, nil
	}
	if req.GetState() == nil {
		return nil, dberr.New(dberr.InvalidArgument, "the request has no session state: start a session first")
	}
	switch {
	case req.GetBeginImplicit():
		return (*step).beginImplicit, nil
	case req.GetListSettings():
		return func(st *step) error {
			st.resp.Settings = st.allSettings()
			return nil
		}, nil
	}
	parsed, err := s.parse(req.GetSql())
	switch {
	case err != nil:
		return nil, err
	case parsed == nil || parsed.run == nil:
		return nil, dberr.New(dberr.InvalidArgument, "the statement is not about the session: send it to Execute")
	case req.GetFailed() && !parsed.endsFailure:
		return nil, dberr.New(dberr.InvalidOperation, "current transaction is aborted, commands ignored until end of transaction block").
			With(dberr.FieldState, "25P02")
	}
	return func(st *step) error {
		st.resp.Tag = parsed.command
		return parsed.run(st)
	}, nil
}

// finish completes the response of a step that has ended with err.
func (s *step) finish(err error) (*queryv1.StepResponse, error) {
	switch {
	case err != nil:
		return nil, err
	case s.resp.GetQuestion() != nil:
		return &queryv1.StepResponse{Question: s.resp.GetQuestion()}, nil
	case !s.edited:
		return s.resp, nil
	}
	if size := proto.Size(s.state); size > stateBytesMax {
		return nil, dberr.New(dberr.LimitExceeded, "the session's settings and savepoints would take %d bytes, and the limit is %d: RESET or RELEASE some",
			size, stateBytesMax)
	}
	s.resp.Session = s.session()
	return s.resp, nil
}

// answer returns the gateway's answer to the statement's next question, or nil if the question is yet to be asked. The
// statement then stops, and runs again from its beginning with one more answer.
func (s *step) answer() *queryv1.Param {
	if s.answered == len(s.req.GetAnswers()) {
		return nil
	}
	s.answered++
	if values := s.req.GetAnswers()[s.answered-1].GetValues(); len(values) > 0 {
		return values[0]
	}
	return null
}

func (s *step) warn(sqlstate, message string) {
	s.resp.Warnings = append(s.resp.Warnings, &queryv1.SessionWarning{Sqlstate: sqlstate, Message: message})
}

func (s *step) addRow(values ...*queryv1.Param) {
	s.resp.Rows = append(s.resp.Rows, &queryv1.RowValues{Values: values})
}

var null = &queryv1.Param{Value: &queryv1.Param_Null{Null: true}}

func text(v string) *queryv1.Param { return &queryv1.Param{Value: &queryv1.Param_Text{Text: v}} }
