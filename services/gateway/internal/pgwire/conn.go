package pgwire

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowform"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/auth"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/grpcapi"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/pgdoor"
)

const (
	// writeTimeout is how long a client may take none of what it is sent. A stalled client would hold a statement's place in the query role.
	writeTimeout = 60 * time.Second
	// flushBytes is how much is collected before it is sent.
	flushBytes = 32 << 10
)

// conn is one client. Its goroutine reads a message, answers it, and reads the next; only cancelStatement and stop are called by others.
type conn struct {
	server *Server
	// socket is what deadlines are for. net is what is read and written: the socket, or TLS around it.
	socket, net net.Conn
	client      netip.Addr
	in          *pgproto3.Backend
	// out collects an answer. A connection whose client has the next turn has none.
	out []byte
	// writable is the deadline of writes.
	writable time.Time

	// admitted is set once the login has begun.
	admitted *pgdoor.Client

	number uint32
	secret []byte

	sess auth.Session
	// bound ends with the session or the server. Transactions and portals, which outlast a statement, derive from it.
	bound    context.Context //nolint:containedctx // it is the connection's, not a statement's
	identity *catalogv1.Identity
	// session is replaced as a whole, and never changed.
	session    *queryv1.Session
	statements map[string]*prepared
	portals    map[string]*portal
	cursors    map[string]*cursor
	locks      []*lockHold
	// reserved is what it is charged; see memory.go.
	reserved int
	// told are the settings that the client was told of, last for the session toldOf.
	told   map[string]string
	toldOf *queryv1.Session
	// listed are all settings of the session listedFor.
	listed    map[string]string
	listedFor *queryv1.Session
	// skipping says that a message of the extended protocol has failed: what follows is left out up to the next Sync.
	skipping bool
	// over: the session has ended, and with it the connection.
	over bool
	// flushes counts how often something was sent.
	flushes int
	// held is a statement that waits to hear what follows.
	held *deferred
	// tx is written by the connection's goroutine, which holds mu then.
	tx *transaction
	// stopTimeout frees the timer of the running statement, if it has one.
	stopTimeout context.CancelFunc

	mu sync.Mutex // guards what follows
	// running is the context of the statement that runs, nil between two. shared is the one that the next may use.
	running, shared *sharedContext
	stopping        bool
}

func newConn(s *Server, nc net.Conn, client netip.Addr) *conn {
	return &conn{server: s, bound: s.ctx, socket: nc, net: nc, client: client, statements: map[string]*prepared{}, portals: map[string]*portal{}, cursors: map[string]*cursor{},
		told: map[string]string{}}
}

// serve answers a client until it leaves.
func (c *conn) serve() {
	// The connection ends with the server, whatever the client does.
	stop := context.AfterFunc(c.server.ctx, func() { _ = c.socket.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if !c.start() {
		return
	}
	bound, unbind := c.server.cfg.Auth.Bind(c.server.ctx, c.sess)
	defer unbind()
	c.bound = bound
	// The deadline wakes a connection that is idle or waits for the rows of a COPY.
	keep := context.AfterFunc(bound, func() { _ = c.socket.SetReadDeadline(time.Unix(1, 0)) })
	defer keep()
	for {
		if c.idle() {
			c.fatal(errStopping)
			return
		}
		msg, err := c.in.Receive()
		if err != nil {
			c.hungUp(err)
			return
		}
		if !c.handle(msg) {
			return
		}
		if m, ok := msg.(*pgproto3.Bind); ok {
			*m = pgproto3.Bind{} // which would hold the parameters up to the next one
		}
	}
}

// hungUp answers a message that cannot be read, if the client is still there.
func (c *conn) hungUp(err error) {
	var timeout net.Error
	var tooLong *pgproto3.ExceededMaxBodyLenErr
	switch {
	case hasLeft(err):
	case c.sessionEnd() != nil:
		c.fatal(c.sessionEnd())
	case errors.As(err, &timeout):
		c.fatal(errStopping)
	case errors.As(err, &tooLong):
		c.fatal(dberr.New(dberr.LimitExceeded, "the message has %d bytes, more than the %d allowed (security.max_grpc_message_size)", tooLong.ActualBodyLen, tooLong.MaxExpectedBodyLen))
	default:
		c.fatal(protocolError("%w", err))
	}
}

// sessionEnd is the reason why the session was revoked or has expired; nil while it lasts.
func (c *conn) sessionEnd() error {
	if c.bound.Err() == nil || c.server.ctx.Err() != nil {
		return nil
	}
	return context.Cause(c.bound)
}

// hasLeft reports whether a client has closed its connection.
func hasLeft(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed)
}

// handle answers one message; false ends the connection.
func (c *conn) handle(msg pgproto3.FrontendMessage) bool {
	if c.out == nil {
		c.out = rowform.Room()
	}
	if c.held != nil {
		if err := c.resume(msg); err != nil {
			c.report(err)
			c.skipping = true
		}
		if c.held != nil { // with a Close
			return true
		}
	}
	switch m := msg.(type) {
	case *pgproto3.Terminate:
		return false
	case *pgproto3.Query:
		c.skipping = false
		c.finishImplicit()
		if err := c.simple(m.String); err != nil {
			c.report(err)
		}
		c.finishImplicit()
		return c.ready()
	case *pgproto3.Sync:
		c.skipping = false
		c.finishImplicit()
		if c.tx == nil {
			c.dropPortals()
		}
		return c.ready()
	case *pgproto3.Flush:
		return c.flush() == nil
	case *pgproto3.CopyData, *pgproto3.CopyDone, *pgproto3.CopyFail: // of a COPY that was refused
		return true
	}
	if c.skipping {
		return true
	}
	if err := c.extended(msg); err != nil {
		c.report(err)
		c.skipping = true
	}
	if c.over {
		return c.ready()
	}
	return c.spill() == nil
}

// stop ends the connection when its client is not in the middle of something.
func (c *conn) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopping = true
	if c.running == nil && c.tx == nil {
		_ = c.socket.SetReadDeadline(time.Unix(1, 0))
	}
}

// idle says that the server stops and nothing is open here.
func (c *conn) idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stopping && c.tx == nil
}

func (c *conn) close() {
	c.endTransaction(false)
	c.dropPortals()
	c.discard()
	c.release(c.reserved) // what a fault has left
	if c.admitted != nil {
		c.admitted.Leave()
	}
}

// send adds a message to what is to be sent.
func (c *conn) send(m pgproto3.BackendMessage) {
	out, err := m.Encode(c.out)
	if err != nil { // a value of more than 1 GiB, which no result has
		c.server.cfg.Logger.Error("a message was not encoded", "error", err)
		return
	}
	c.out = out
}

// flush sends what was collected.
func (c *conn) flush() error {
	if len(c.out) == 0 {
		return nil
	}
	c.allow(writeTimeout)
	c.flushes++
	_, err := c.net.Write(c.out)
	if c.out = c.out[:0]; cap(c.out) > 2*flushBytes {
		c.out = nil
	}
	if err != nil {
		return dberr.New(dberr.Canceled, "the client takes no answer: %w", err)
	}
	return nil
}

// allow gives the client at least so long to take what it is sent, and a quarter more: a deadline is not moved for each message.
func (c *conn) allow(d time.Duration) {
	now := time.Now()
	switch {
	case c.server.ctx.Err() != nil:
		_ = c.socket.SetWriteDeadline(time.Unix(1, 0)) // fails only on a closed connection
	case c.writable.Sub(now) < d:
		c.writable = now.Add(d + d/4)
		_ = c.socket.SetWriteDeadline(c.writable)
	}
}

// spill sends what was collected once it is long.
func (c *conn) spill() error {
	if len(c.out) < flushBytes {
		return nil
	}
	return c.flush()
}

// ready ends an answer; false when the connection ends with it.
func (c *conn) ready() bool {
	if c.over {
		_ = c.flush() // the client may be gone
		return false
	}
	if c.tx == nil {
		c.unlockTransaction()
	}
	c.tell()
	c.out, _ = (&pgproto3.ReadyForQuery{TxStatus: c.txStatus()}).Encode(c.out) // It cannot fail, and unlike send it allocates nothing.
	err := c.flush()
	rowform.Leave(c.out)
	c.out = nil
	return err == nil
}

// report answers with an error, after which the connection goes on.
func (c *conn) report(err error) {
	if end := c.sessionEnd(); end != nil {
		if c.over = true; dberr.CodeOf(err) != dberr.CodeOf(end) { // err is then only a consequence
			err = end
		}
	}
	err = grpcapi.Redact(c.server.ctx, c.server.cfg.Logger, c.sess, err)
	if c.tx != nil {
		c.tx.fail()
	}
	severity := "ERROR"
	if c.over {
		severity = "FATAL"
	}
	c.send(errorResponse(severity, err))
}

// fatal answers with an error that ends the connection.
func (c *conn) fatal(err error) {
	c.send(errorResponse("FATAL", grpcapi.Redact(c.server.ctx, c.server.cfg.Logger, c.sess, err)))
	_ = c.flush() // the client may be gone
}
