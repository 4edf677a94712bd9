package pgwire

// A statement's context ends when the client cancels it, its timeout passes, its login ends, or the server stops. Making
// one takes a dozen allocations and a timer, so statements that follow each other closely share one until it ends.

import (
	"context"
	"crypto/subtle"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// shareFor is how long a context serves new statements. It is shorter than the time after which auth.BindLong starts a
// goroutine, which an idle connection should not have.
const shareFor = 200 * time.Millisecond

type sharedContext struct {
	ctx    context.Context //nolint:containedctx // it is shared by several statements
	cancel context.CancelCauseFunc
	// release ends it, and may be called more than once.
	release func()
}

// begin starts a statement. Call done when it has ended.
func (c *conn) begin() context.Context {
	c.mu.Lock()
	s := c.shared
	if s == nil || s.ctx.Err() != nil {
		s = c.share() // An earlier one is released by its timer.
	}
	c.shared, c.running = s, s
	c.mu.Unlock()
	ctx := s.ctx
	if d := time.Duration(c.session.GetStatementTimeoutMs()) * time.Millisecond; d > 0 {
		ctx, c.stopTimeout = context.WithTimeoutCause(ctx, d, errStatementTimeout)
	}
	return ctx
}

var errStatementTimeout = dberr.New(dberr.Timeout, "canceling statement due to statement timeout")

// share makes a context. The caller holds mu.
func (c *conn) share() *sharedContext {
	ctx, unbind := c.server.cfg.Auth.BindLong(c.server.ctx, c.sess)
	s := &sharedContext{release: sync.OnceFunc(unbind)}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	time.AfterFunc(shareFor, func() { c.retire(s) })
	return s
}

// retire keeps further statements from using a context, and releases it unless one is using it now.
func (c *conn) retire(s *sharedContext) {
	c.mu.Lock()
	if c.shared == s {
		c.shared = nil
	}
	inUse := c.running == s
	c.mu.Unlock()
	if !inUse {
		s.release()
	}
}

// done ends the statement that begin has started.
func (c *conn) done() {
	if c.stopTimeout != nil {
		c.stopTimeout()
		c.stopTimeout = nil
	}
	c.mu.Lock()
	s, retired := c.running, c.shared != c.running
	c.running = nil
	c.mu.Unlock()
	if retired {
		s.release()
	}
}

var errCancelled = dberr.New(dberr.Canceled, "canceling statement due to user request")

func (c *conn) cancelStatement(secret []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running != nil && subtle.ConstantTimeCompare(secret, c.secret) == 1 {
		c.running.cancel(errCancelled)
	}
}
