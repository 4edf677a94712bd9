package pgwire

import (
	"context"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/internal/rowform"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

// admit checks that the account may go on, and the limits that count for every protocol.
func (c *conn) admit(ctx context.Context) error {
	if err := c.server.cfg.Auth.Standing(ctx, c.sess); err != nil {
		c.over = true
		return err
	}
	if err := c.server.cfg.Guard.Request(c.client); err != nil {
		return err
	}
	return c.server.cfg.PerUser.Take(c.sess.Identity)
}

// run sends a portal's rows, at most so many, and what has come of it. Zero means all.
func (c *conn) run(ctx context.Context, p *portal, most int) error {
	if p.empty() {
		c.send(&pgproto3.EmptyQueryResponse{})
		return nil
	}
	began := time.Now()
	err := c.runPortal(ctx, p, most)
	c.server.cfg.Observe(p.command, err, time.Since(began))
	return err
}

func (c *conn) runPortal(ctx context.Context, p *portal, most int) error {
	switch {
	case p.done:
		c.complete(p.command, 0)
		return nil
	case p.rows != nil:
		return c.fetch(ctx, p, most)
	case p.execute != nil:
		if err := c.resolve(ctx, p); err != nil {
			return err
		}
		return withoutPosition(c.runPortal(ctx, p, most))
	case p.session:
		return c.runSession(ctx, p, most)
	case p.follows:
		return c.follow(ctx, p)
	case p.copy != nil:
		return c.runCopy(ctx, p)
	}
	if p.columns != nil {
		if done, err := c.short(ctx, p, most); done || err != nil {
			return err
		}
		if c.tx == nil && most == 0 && (p.command == "INSERT" || p.command == "UPDATE" || p.command == "DELETE") {
			return c.returning(ctx, p)
		}
		var err error
		if p.rows, err = c.open(ctx, p); err != nil {
			return err
		}
		return c.fetch(ctx, p, most)
	}
	r, err := c.one(ctx, p, nil)
	if err != nil {
		return err
	}
	c.complete(r.GetCommand(), r.GetRowCount())
	return nil
}

// longFor is how many times a statement that was no short read is streamed before it is tried as one again.
const longFor = 64

// short runs a short read: its rows come in one message, as this protocol has them. done is false for what is to be streamed.
func (c *conn) short(ctx context.Context, p *portal, most int) (done bool, err error) {
	if p.command != "SELECT" || !p.streams || c.tx != nil || most > 0 {
		return false, nil
	}
	if p.long > 0 {
		p.long--
		return false, nil
	}
	r, err := c.one(ctx, p, p.form)
	if err != nil {
		return false, err
	}
	if r.GetLarge() || len(r.GetArrowIpc()) > 0 { // the latter by a node of a former version
		p.long = longFor
		return false, nil
	}
	c.sendWritten(p, r)
	return true, nil
}

// returning runs a write with RETURNING. Few rows come as this protocol has them; many come as Arrow, as do all from a node of an
// earlier release.
func (c *conn) returning(ctx context.Context, p *portal) error {
	r, err := c.one(ctx, p, p.form)
	if err != nil {
		return err
	}
	if len(r.GetArrowIpc()) == 0 {
		c.sendWritten(p, r)
		return nil
	}
	if p.rows, err = c.wholeRows(r); err != nil {
		return err
	}
	return c.fetch(ctx, p, 0)
}

// sendWritten ends a portal with rows that are messages of this protocol already.
func (c *conn) sendWritten(p *portal, r *queryv1.StatementResult) {
	c.out = append(c.out, r.GetRows()...)
	rowform.Leave(r.GetRows())
	p.done = true
	c.complete(p.command, r.GetRowCount())
}

// open runs a statement that gives rows: as a stream, or whole when it writes or stands in a transaction.
func (c *conn) open(ctx context.Context, p *portal) (*rows, error) {
	if p.streams && c.tx == nil {
		return c.stream(ctx, p)
	}
	r, err := c.one(ctx, p, nil)
	if err != nil {
		return nil, err
	}
	return c.wholeRows(r)
}

// wholeRows reads the Arrow rows of a result that came in one message.
func (c *conn) wholeRows(r *queryv1.StatementResult) (*rows, error) {
	if r.GetTruncated() {
		return nil, errTruncated
	}
	size, err := c.reserveResults(r)
	if err != nil {
		return nil, err
	}
	return c.rowsOf(r.GetArrowIpc(), size)
}

// one runs a statement and returns its result whole. form is for short reads and RETURNING.
func (c *conn) one(ctx context.Context, p *portal, form *storagev1.RowForm) (*queryv1.StatementResult, error) {
	settings, err := c.settingsFor(ctx, p.readsSettings)
	if err != nil {
		return nil, err
	}
	resp, err := c.answer(ctx, &queryv1.ExecuteRequest{Sql: p.text, Params: p.values, Form: form, Settings: settings, Shape: p.shape})
	if err != nil {
		return nil, err
	}
	if e := resp.GetError(); e != nil {
		return nil, dberr.FromMessage(e)
	}
	return resp.GetResults()[0], nil
}

// fetch sends the next rows of a portal.
func (c *conn) fetch(ctx context.Context, p *portal, most int) error {
	w := newRowWriter(c, p.rows.schema, p.form.GetCodes())
	switch n, err := p.take(ctx, most, w, w.write); {
	case err != nil:
		return err
	case p.done:
		c.complete(p.command, uint64(n))
	default:
		c.send(&pgproto3.PortalSuspended{})
	}
	return nil
}

// take gives the next rows of an open portal to row, and keeps the rest.
func (p *portal) take(ctx context.Context, most int, w *rowWriter, row func(int) error) (int, error) {
	defer p.rows.endWith(ctx)()
	n, err := p.rows.each(most, w.use, row)
	if err == nil && p.rows.more() {
		err = p.rows.settle()
	}
	if err != nil || !p.rows.more() {
		p.rows.close()
		p.rows, p.done = nil, true
	}
	return n, cause(ctx, err)
}

// answer sends a request to the open transaction, or runs it by itself.
func (c *conn) answer(ctx context.Context, req *queryv1.ExecuteRequest) (*queryv1.ExecuteResponse, error) {
	id := requestid.New()
	req.Identity, req.Namespace, req.RequestId, req.DeclaredColumns = c.identity, c.session.GetNamespace(), id[:], true
	if c.tx == nil {
		resp, err := c.server.query.Execute(ctx, req)
		return resp, cause(ctx, err)
	}
	return c.tx.run(ctx, req)
}

// complete ends a statement with PostgreSQL's tag for it.
func (c *conn) complete(command string, rows uint64) {
	var room [32]byte
	tag := append(room[:0], command...)
	switch command {
	case "INSERT":
		tag = strconv.AppendUint(append(tag, " 0 "...), rows, 10)
	case "SELECT", "UPDATE", "DELETE", "COPY":
		tag = strconv.AppendUint(append(tag, ' '), rows, 10)
	}
	c.out, _ = (&pgproto3.CommandComplete{CommandTag: tag}).Encode(c.out) // It cannot fail, and unlike send it allocates nothing.
}

// cause prefers the reason why a statement's context ended to what that led to.
func cause(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
