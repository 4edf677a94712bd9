package pgwire

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/pause"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

// What a client sends up to a Sync, or as one text, is one transaction, though it says no BEGIN. Most of it is a single statement, for which that needs
// nothing. So a statement that writes waits until the next message tells whether it is alone.

// deferred is an Execute that waits for the next message.
type deferred struct {
	portal *portal
	most   int
	// closes are the messages behind it that close something, which say nothing about what follows.
	closes []pgproto3.Close
}

// deferredNameMax bounds the names in closes. A Close with a longer one is treated like any other message.
const deferredNameMax = 256

// waits reports whether a statement depends on what follows.
func (c *conn) waits(p *portal) bool {
	if c.tx != nil || p.empty() || p.done || p.rows != nil {
		return false
	}
	if p.session {
		return p.transactionScoped
	}
	return !p.streams && p.copy == nil && !p.follows
}

// resume runs the statement that waited for a message, and goes on with those that came in between.
func (c *conn) resume(next pgproto3.FrontendMessage) error {
	h := c.held
	if m, ok := next.(*pgproto3.Close); ok && len(h.closes) < portalsMax && len(m.Name) <= deferredNameMax {
		h.closes = append(h.closes, *m)
		return nil
	}
	c.held = nil
	ctx := c.begin()
	defer c.done()
	if err := c.server.cfg.Auth.Standing(ctx, c.sess); err != nil { // The client may have waited for long.
		return err
	}
	switch next.(type) {
	case *pgproto3.Terminate:
		return nil // the client has not asked for its effect
	case *pgproto3.Sync, *pgproto3.Query:
	default:
		if err := c.beginImplicit(ctx); err != nil {
			return err
		}
	}
	if err := c.joined(ctx, h.portal, h.most); err != nil {
		return located(err, h.portal.text, 0)
	}
	for i := range h.closes {
		if err := c.extended(&h.closes[i]); err != nil {
			return err
		}
	}
	return nil
}

// beginImplicit opens a transaction that the client has not asked for.
func (c *conn) beginImplicit(ctx context.Context) error {
	resp, err := c.step(ctx, &queryv1.StepRequest{Step: &queryv1.StepRequest_BeginImplicit{BeginImplicit: true}})
	if err != nil {
		return err
	}
	if err := c.beginTransaction(ctx, c.session); err != nil {
		return err
	}
	c.session = resp.GetSession()
	return nil
}

// step is a statement of an implicit transaction, for running it again: its answer stands from one place of what is to be sent to another.
type step struct {
	portal   *portal
	was      portal
	most     int
	session  *queryv1.Session
	from, to int
}

// joined runs a statement. One that cannot be a part of the implicit transaction ends that, and runs by itself.
func (c *conn) joined(ctx context.Context, p *portal, most int) error {
	if !c.session.GetImplicit() {
		return c.run(ctx, p, most)
	}
	err := c.recorded(ctx, p, most)
	if dberr.FieldOf(err, dberr.FieldApart) == "" || c.tx == nil {
		return err
	}
	if err := c.endImplicit(ctx); err != nil {
		return err
	}
	return c.run(ctx, p, most)
}

// recorded runs a statement of the implicit transaction, and notes what is needed to run it again.
func (c *conn) recorded(ctx context.Context, p *portal, most int) error {
	s := step{portal: p, was: *p, most: most, session: c.session, from: len(c.out)}
	err := c.run(ctx, p, most)
	switch s.to = len(c.out); {
	case c.tx == nil || err != nil:
	case c.flushes != c.tx.flushes: // The client has seen results, so nothing can run again.
		c.tx.steps = nil
	case s.was.rows != nil: // The rest of a portal cannot run again without its beginning.
		c.tx.flushes, c.tx.steps = -1, nil
	case !p.session:
		c.tx.steps = append(c.tx.steps, s)
	}
	return err
}

// finishImplicit commits the implicit transaction, if there is one, and tells the client when that fails.
func (c *conn) finishImplicit() {
	if !c.session.GetImplicit() {
		return
	}
	ctx := c.begin()
	defer c.done()
	if err := c.endImplicit(ctx); err != nil {
		c.report(err)
	}
}

// repeatsMax is how often an implicit transaction runs again because others have changed what it read.
const repeatsMax = 12

func (c *conn) endImplicit(ctx context.Context) error {
	if c.tx.failed {
		c.endTransaction(false)
		return nil
	}
	wait := pause.Growing{Min: time.Millisecond, Max: 50 * time.Millisecond}
	for n := 1; ; n++ {
		err := c.control(ctx, "COMMIT")
		if c.flushes == c.tx.flushes && dberr.Is(err, dberr.Conflict) && n < repeatsMax && wait.Wait(ctx) == nil {
			if err = c.repeat(ctx); err == nil {
				continue
			}
		}
		c.endTransaction(err == nil)
		return err
	}
}

// repeat runs the statements of a transaction again, whose answers the client has not been sent yet: the new ones take their place. Session
// statements do not run again, and keep their effect.
func (c *conn) repeat(ctx context.Context) error {
	t, old, now := c.tx, c.out, c.session
	t.cancel(context.Canceled)
	if err := c.beginTransaction(ctx, t.before); err != nil {
		return err
	}
	c.out = nil
	from := 0
	for _, s := range t.steps {
		c.out = append(c.out, old[from:s.from]...)
		from = s.to
		c.session = s.session
		s.portal.rows.close()
		s.portal.prepared, s.portal.values, s.portal.rows, s.portal.done = s.was.prepared, s.was.values, nil, s.was.done
		if err := c.recorded(ctx, s.portal, s.most); err != nil {
			return err
		}
	}
	c.out = append(c.out, old[from:]...)
	c.session = now
	return nil
}
