package statement

import (
	"context"
	"errors"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/admission"
	"github.com/kalamdb/kalamdb-go/services/query/internal/attempt"
	"github.com/kalamdb/kalamdb-go/services/query/internal/exec"
	"github.com/kalamdb/kalamdb-go/services/query/internal/searchpath"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
	"github.com/kalamdb/kalamdb-go/services/query/internal/topics"
)

// Sender receives a Flight stream.
type Sender = exec.Sender

// ticket parses and checks a ticket: one statement.
func (e *Executor) ticket(ctx context.Context, t *queryv1.StatementTicket) (*call, sqlfront.Statement, error) {
	e.awaitDatabase(ctx, t.GetNamespace())
	c, err := e.begin(catalog.IdentityFromProto(t.GetIdentity()), t.GetNamespace(), t.GetSql(), t.GetParams())
	if err != nil {
		return nil, nil, err
	}
	c.consistency, c.maxStalenessMS, c.settings, c.declared = t.GetConsistency(), t.GetMaxStalenessMs(), t.GetSettings(), t.GetDeclaredColumns()
	if n := len(c.parsed.statements); n != 1 {
		return nil, nil, notOne(n)
	}
	if err := e.checkAll(ctx, *c); err != nil {
		return nil, nil, err
	}
	s := c.parsed.statements[0]
	if as, ok := s.(*sqlfront.ExecuteAs); ok {
		inner, err := e.as(ctx, *c, as)
		if err != nil {
			return nil, nil, err
		}
		c, s = &inner, as.Inner
	}
	c, err = c.withForms(e.Catalog.State(), s)
	return c, s, err
}

// notOne refuses a text that is not one statement. The field tells gateways how many it holds.
func notOne(statements int) error {
	return dberr.New(dberr.InvalidArgument, "only one statement can be streamed or prepared, and the SQL text contains %d", statements).
		With(dberr.FieldStatements, strconv.Itoa(statements))
}

// Stream runs a ticket's statement and sends every row. A client that stops reading is cut off by the statement timeout,
// as the engine's memory and the snapshot it reads are held as long. An export has no timeout: the gateway, which alone sends
// its ticket, cuts off clients that stall.
func (e *Executor) Stream(ctx context.Context, t *queryv1.StatementTicket, to Sender) error {
	return e.Gate.Stream(ctx, func(ctx context.Context, stream *admission.Stream) error {
		began := e.Now()
		if !t.GetUnhurried() {
			var cancel context.CancelFunc
			ctx, cancel = e.withTimeout(ctx)
			defer cancel()
		}
		err := timeoutError(ctx, e.sendCurrent(ctx, t, &delivery{to: to, deliver: func(send func() error) error { return stream.Deliver(ctx, send) }}))
		if e.Observe != nil {
			e.Observe("STREAM", e.Now().Sub(began), err)
		}
		return err
	})
}

// delivery sends through an admission.Stream.
type delivery struct {
	to      Sender
	deliver func(send func() error) error
}

// Send is the sender's.
func (d *delivery) Send(data *flight.FlightData) error {
	return d.deliver(func() error { return d.to.Send(data) })
}

// SendMsg is as begunSender's.
func (d *delivery) SendMsg(m any) error {
	return d.deliver(func() error { return rowbatch.Forward(d.to, m.(*rowbatch.Message)) })
}

// sendCurrent is send, again when the catalog has moved on since. A stream that has begun is not begun again.
func (e *Executor) sendCurrent(ctx context.Context, t *queryv1.StatementTicket, to Sender) error {
	begun := &begunSender{Sender: to}
	var late error // of a stream that had begun
	err := attempt.Rows(ctx, e.Catalog, func() error {
		err := e.send(ctx, t, begun)
		if begun.yes {
			late, err = err, nil
		}
		return err
	})
	if late != nil {
		return late
	}
	return err
}

// begunSender notes whether anything was sent.
type begunSender struct {
	Sender
	yes bool
}

// Send is the sender's.
func (b *begunSender) Send(data *flight.FlightData) error {
	b.yes = true
	return b.Sender.Send(data)
}

// SendMsg sends a batch as it is to a receiver in this process; see rowbatch.Forward.
func (b *begunSender) SendMsg(m any) error {
	b.yes = true
	return rowbatch.Forward(b.Sender, m.(*rowbatch.Message))
}

func (e *Executor) send(ctx context.Context, t *queryv1.StatementTicket, to Sender) (err error) {
	c, s, err := e.ticket(ctx, t)
	if err != nil {
		return err
	}
	ctx = c.inPath(ctx)
	if r := e.record(c, s); r != nil {
		defer func() { e.Audit.Add(r.With(err)) }()
	}
	if query, ok := s.(*sqlfront.Select); ok {
		return e.Runner.SelectFlight(ctx, c.env(), query, to)
	}
	rows, err := e.listing(ctx, c, s)
	if err != nil {
		return err
	}
	defer rows.Release()
	return exec.SendRows(ctx, rows, to)
}

// errNoRows is the cause when a statement without a stream of rows is to be streamed.
var errNoRows = errors.New("the statement returns no stream of rows")

// listing starts a statement that returns rows and is no query: one about definitions, or CONSUME.
func (e *Executor) listing(ctx context.Context, c *call, s sqlfront.Statement) (*systemtable.Stream, error) {
	switch s := s.(type) {
	case *sqlfront.Explain:
		return e.explain(ctx, c, s)
	case *sqlfront.Consume:
		return e.Topics.Read(ctx, c.caller, c.namespace, s)
	}
	if d := e.definition(s); d != nil && d.rows != nil {
		return d.rows(ctx, c)
	}
	return nil, dberr.New(dberr.InvalidOperation, "%s: %w", s.Command(), errNoRows)
}

// Describe returns the schema of a statement's result; one that returns no stream of rows has no
// fields. It is nil for SUBSCRIBE TO, whose rows come from the live role.
func (e *Executor) Describe(ctx context.Context, t *queryv1.StatementTicket) (schema *arrow.Schema, err error) {
	ctx, cancel := e.withTimeout(ctx)
	defer cancel()
	err = e.Catalog.CatchUp(ctx, func() (err error) {
		schema, err = e.schema(ctx, t)
		return err
	})
	if path, missing := searchpath.Of(e.Catalog.State(), t.GetNamespace()); missing == nil {
		err = path.Explain(err)
	}
	return schema, timeoutError(ctx, err)
}

func (e *Executor) schema(ctx context.Context, t *queryv1.StatementTicket) (*arrow.Schema, error) {
	c, s, err := e.ticket(ctx, t)
	if err != nil {
		return nil, err
	}
	if _, ok := s.(*sqlfront.Subscribe); ok {
		return nil, nil
	}
	if query, ok := s.(*sqlfront.Select); ok {
		return e.Runner.Describe(ctx, c.env(), query)
	}
	rows, err := e.shape(ctx, c, s)
	if errors.Is(err, errNoRows) {
		return arrow.NewSchema(nil, nil), nil
	}
	if err != nil {
		return nil, err
	}
	defer rows.Release()
	return rows.Schema(), nil
}

// shape is a listing, without rows where those would cost something or change it.
func (e *Executor) shape(ctx context.Context, c *call, s sqlfront.Statement) (*systemtable.Stream, error) {
	switch s := s.(type) {
	case *sqlfront.Explain:
		if s.Analyze {
			return explained(nil)
		}
	case *sqlfront.Consume:
		return systemtable.OneShot(topics.MessageColumns, nil)
	}
	return e.listing(ctx, c, s)
}
