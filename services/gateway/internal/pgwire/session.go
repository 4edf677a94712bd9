package pgwire

// A portal arrives whose statement is about the session. The query role computes its effect from the session's state,
// which the connection carries without reading it (ADR 0021). This file answers the query role's questions, and performs
// the action that it returns.

import (
	"context"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/pgrow"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

// step sends a request with the session's state.
func (c *conn) step(ctx context.Context, req *queryv1.StepRequest) (*queryv1.StepResponse, error) {
	req.Identity, req.State, req.Failed = c.identity, c.session.GetState(), c.tx != nil && c.tx.failed
	resp, err := c.server.sessions.Step(ctx, req)
	return resp, cause(ctx, err)
}

func (c *conn) runSession(ctx context.Context, p *portal, most int) error {
	resp, err := c.decide(ctx, p)
	if err != nil {
		return err
	}
	c.warn(resp.GetWarnings())
	before := c.session
	if resp.GetSession() != nil {
		c.session = resp.GetSession()
	}
	if err := c.act(ctx, p, most, resp, before); err != nil {
		if resp.GetEnd() == nil { // A failed COMMIT has restored an earlier session.
			c.session = before
		}
		return err
	}
	for _, row := range resp.GetRows() {
		c.sendValues(row.GetValues(), p.form.GetCodes())
	}
	if resp.GetTag() != "" && resp.GetFetch() == nil {
		c.send(&pgproto3.CommandComplete{CommandTag: []byte(resp.GetTag())})
	}
	return nil
}

// decide repeats a statement's step until it has no more questions.
func (c *conn) decide(ctx context.Context, p *portal) (resp *queryv1.StepResponse, err error) {
	var answers []*queryv1.RowValues
	for resp, p.firstStep = p.firstStep, nil; ; resp = nil {
		if resp == nil {
			if resp, err = c.step(ctx, &queryv1.StepRequest{Step: &queryv1.StepRequest_Sql{Sql: p.text}, Params: p.values, Answers: answers}); err != nil {
				return nil, err
			}
		}
		answer := &queryv1.RowValues{}
		switch question := resp.GetQuestion().(type) {
		case nil:
			return resp, nil
		case *queryv1.StepResponse_Evaluate:
			answer.Values, err = c.evaluate(ctx, question.Evaluate)
		case *queryv1.StepResponse_Lock:
			var done bool
			done, err = c.lock(ctx, question.Lock)
			answer.Values = []*queryv1.Param{boolean(done)}
		}
		if err != nil {
			return nil, withoutPosition(err)
		}
		answers = append(answers, answer)
	}
}

// act performs the action of a step. before is the session that the step began with.
func (c *conn) act(ctx context.Context, p *portal, most int, resp *queryv1.StepResponse, before *queryv1.Session) (err error) {
	switch a := resp.GetAction().(type) {
	case *queryv1.StepResponse_Begin:
		return c.beginTransaction(ctx, before)
	case *queryv1.StepResponse_End:
		return c.finish(ctx, a.End.GetCommit())
	case *queryv1.StepResponse_Savepoint:
		return c.savepoint(ctx, a.Savepoint)
	case *queryv1.StepResponse_Query:
		if p.rows, err = c.open(ctx, portalOf(a.Query)); err != nil {
			return withoutPosition(err)
		}
		return c.fetch(ctx, p, most)
	case *queryv1.StepResponse_Prepare:
		return c.define(ctx, a.Prepare.GetName(), a.Prepare.GetSql(), nil, a.Prepare.GetParamOids())
	case *queryv1.StepResponse_Deallocate:
		return c.deallocate(a.Deallocate.GetName())
	case *queryv1.StepResponse_Declare:
		return c.declare(ctx, a.Declare, p.values)
	case *queryv1.StepResponse_Fetch:
		return c.runFetch(ctx, p, a.Fetch, resp.GetTag())
	case *queryv1.StepResponse_Close:
		return c.closeCursor(a.Close.GetName())
	case *queryv1.StepResponse_Discard:
		c.discard()
	}
	return nil
}

// discard drops the connection's prepared statements, cursors and advisory locks.
func (c *conn) discard() {
	for name := range c.statements {
		c.dropStatement(name)
	}
	c.closeCursors(func(*cursor) bool { return true })
	c.unlock(func(*lockHold) bool { return true })
}

// portalOf makes a portal for a SELECT that the query role has written.
func portalOf(q *queryv1.SessionQuery) *portal {
	return &portal{prepared: &prepared{text: q.GetSql(), command: "SELECT", streams: true, readsSettings: q.GetReadsSettings()}, values: q.GetParams()}
}

// evaluate returns the first row of a query as strings and NULLs.
func (c *conn) evaluate(ctx context.Context, q *queryv1.SessionQuery) ([]*queryv1.Param, error) {
	rows, err := c.open(ctx, portalOf(q))
	if err != nil {
		return nil, err
	}
	defer rows.close()
	defer rows.endWith(ctx)()
	var out []*queryv1.Param
	w := newRowWriter(c, rows.schema, nil)
	_, err = rows.each(1, w.use, func(row int) error {
		for i := range w.columns {
			value, err := w.columns[i].append(nil, row)
			if err != nil {
				return err
			}
			if w.columns[i].column.IsNull(row) {
				out = append(out, null)
			} else {
				out = append(out, &queryv1.Param{Value: &queryv1.Param_Text{Text: string(value[4:])}}) // behind its length
			}
		}
		return nil
	})
	if err == nil && (out == nil || rows.more()) {
		err = dberr.New(dberr.InvalidSQL, "an argument must be a single value, not a set of rows")
	}
	return out, cause(ctx, err)
}

// sendValues sends a row of strings, booleans and NULLs.
func (c *conn) sendValues(values []*queryv1.Param, formats []int32) {
	at := len(c.out)
	c.out = pgrow.Begin(c.out, len(values))
	for i, v := range values {
		switch v.GetValue().(type) {
		case *queryv1.Param_Text:
			c.out = pgrow.AppendText(c.out, v.GetText())
		case *queryv1.Param_Boolean:
			c.out = pgrow.Append(c.out, datum.Bool(v.GetBoolean()), catalog.Type{Kind: catalog.Boolean}, pgrow.FormatAt(formats, i))
		default:
			c.out = pgrow.Append(c.out, datum.Null, catalog.Type{Kind: catalog.Text}, pgproto3.TextFormat)
		}
	}
	pgrow.End(c.out, at)
}

// settingsFor returns the settings of a request. A statement that reads settings needs all of them, which are fetched
// once for each state of the session.
func (c *conn) settingsFor(ctx context.Context, all bool) (map[string]string, error) {
	if !all {
		return c.session.GetSettings(), nil
	}
	if c.listedFor != c.session {
		resp, err := c.step(ctx, &queryv1.StepRequest{Step: &queryv1.StepRequest_ListSettings{ListSettings: true}})
		if err != nil {
			return nil, err
		}
		c.listed, c.listedFor = resp.GetSettings(), c.session
	}
	return c.listed, nil
}

// tell sends the reported settings that have changed since the client was last told.
func (c *conn) tell() {
	if c.toldOf == c.session {
		return
	}
	c.toldOf = c.session
	for _, s := range c.session.GetReported() {
		if value, ok := c.told[s.GetName()]; !ok || value != s.GetValue() {
			c.told[s.GetName()] = s.GetValue()
			c.send(&pgproto3.ParameterStatus{Name: s.GetName(), Value: s.GetValue()})
		}
	}
}

func (c *conn) warn(warnings []*queryv1.SessionWarning) {
	for _, w := range warnings {
		c.notice("WARNING", w.GetSqlstate(), w.GetMessage())
	}
}

func (c *conn) notice(severity, state, text string) {
	c.send(&pgproto3.NoticeResponse{Severity: severity, SeverityUnlocalized: severity, Code: state, Message: text})
}
