package pgwire

// The rows of cursors. The query role decides when a cursor may be declared and how long it lasts.

import (
	"context"
	"math"
	"strconv"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

// readAheadBytes is how much of a streamed result DECLARE reads at once. A cursor whose rows fit no longer holds a
// statement in the query role, so it may stay open for any time.
const readAheadBytes = 16 << 20

// cursor is a query whose rows the client fetches in parts, by SQL.
type cursor struct {
	*portal
	// hold and scope: see queryv1.DeclareAction.
	hold  bool
	scope uint32
}

func noCursor(name string) error {
	return dberr.New(dberr.NotFound, "cursor \"%s\" does not exist", name).With(fieldState, "34000")
}

func (c *conn) declare(ctx context.Context, a *queryv1.DeclareAction, values []*queryv1.Param) error {
	switch {
	case c.portal(a.GetName()) != nil:
		return dberr.New(dberr.AlreadyExists, "cursor \"%s\" already exists", a.GetName()).With(fieldState, "42P03")
	case len(c.cursors) >= portalsMax:
		return dberr.New(dberr.LimitExceeded, "the connection has %d open cursors, which is the limit: close some", portalsMax)
	}
	p, err := c.prepare(ctx, a.GetSql(), nil)
	if err != nil {
		return err
	}
	if !p.streams || p.session || p.execute != nil {
		return dberr.New(dberr.InvalidSQL, "a cursor can only be declared for a SELECT that does not change the session")
	}
	at := &portal{prepared: p, values: values}
	if err := c.keep(at, len(p.text)); err != nil {
		return err
	}
	// A transaction returns results whole. A cursor WITH HOLD starts at its first FETCH instead, which can stream if it
	// comes after COMMIT.
	if !a.GetHold() || c.tx == nil {
		if at.rows, err = c.open(ctx, at); err == nil {
			err = at.rows.readAhead(ctx, readAheadBytes)
		}
	}
	if err != nil {
		c.closePortal(at)
		return err
	}
	c.cursors[a.GetName()] = &cursor{portal: at, hold: a.GetHold(), scope: a.GetScope()}
	return nil
}

// runFetch runs FETCH or MOVE, which is the command.
func (c *conn) runFetch(ctx context.Context, p *portal, a *queryv1.FetchAction, command string) (err error) {
	at, n := c.portal(a.GetName()), 0
	switch {
	case at == nil || at.session || !at.streams:
		return noCursor(a.GetName())
	case !a.GetSkip() && !sameColumns(p.columns, at.columns): // The cursor was declared after FETCH was prepared.
		return errResultType
	case at.done || a.Rows != nil && a.GetRows() == 0:
	default:
		if at.rows == nil {
			if at.rows, err = c.open(ctx, at); err != nil {
				return withoutPosition(err)
			}
		}
		w := newRowWriter(c, at.rows.schema, p.form.GetCodes())
		write := w.write
		if a.GetSkip() {
			write = func(int) error { return nil }
		}
		if n, err = at.take(ctx, int(min(a.GetRows(), math.MaxInt)), w, write); err != nil {
			return withoutPosition(err)
		}
	}
	c.send(&pgproto3.CommandComplete{CommandTag: []byte(command + " " + strconv.Itoa(n))})
	return nil
}

// closeCursor closes a cursor, or all of them if name is empty.
func (c *conn) closeCursor(name string) error {
	closed := c.cursors[name]
	if name != "" && closed == nil {
		return noCursor(name)
	}
	c.closeCursors(func(at *cursor) bool { return name == "" || at == closed })
	return nil
}

// closeCursors ends the streams of those that are meant.
func (c *conn) closeCursors(meant func(*cursor) bool) {
	for name, at := range c.cursors {
		if meant(at) {
			c.closePortal(at.portal)
			delete(c.cursors, name)
		}
	}
}
