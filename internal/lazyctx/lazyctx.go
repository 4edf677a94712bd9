// Package lazyctx has contexts that cost one allocation until somebody waits for them.
//
// A context of the standard library registers with its parent and starts its timer at once. A read that finds its rows
// in memory passes through three such contexts and never waits, and they would take a tenth of its time.
package lazyctx

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Context ends with its parent, at its deadline, or when it is cancelled. It is safe for concurrent use.
type Context struct {
	parent   context.Context //nolint:containedctx // it is a context itself
	deadline time.Time
	cause    error

	cancelled atomic.Bool
	// started is nil until Done is called or the context has ended. It is set while mu is held.
	started atomic.Pointer[started]
	mu      sync.Mutex
}

// started is the standard context that answers all further calls.
type started struct {
	context.Context
	cancel context.CancelFunc
}

// WithCancel is like context.WithCancel.
func WithCancel(parent context.Context) *Context { return &Context{parent: parent} }

// WithTimeoutCause is like context.WithTimeoutCause.
func WithTimeoutCause(parent context.Context, timeout time.Duration, cause error) *Context {
	return &Context{parent: parent, deadline: time.Now().Add(timeout), cause: cause}
}

// Cancel ends the context and releases its resources.
func (c *Context) Cancel() {
	c.mu.Lock()
	c.cancelled.Store(true)
	s := c.started.Load()
	c.mu.Unlock()
	if s != nil {
		s.cancel()
	}
}

func (c *Context) start() *started {
	if s := c.started.Load(); s != nil {
		return s
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.started.Load(); s != nil {
		return s
	}
	s := &started{}
	if c.deadline.IsZero() {
		s.Context, s.cancel = context.WithCancel(c.parent)
	} else {
		s.Context, s.cancel = context.WithDeadlineCause(c.parent, c.deadline, c.cause)
	}
	if c.cancelled.Load() {
		s.cancel()
	}
	c.started.Store(s)
	return s
}

// Deadline implements context.Context.
func (c *Context) Deadline() (time.Time, bool) {
	if outer, ok := c.parent.Deadline(); ok && (c.deadline.IsZero() || outer.Before(c.deadline)) {
		return outer, true
	}
	return c.deadline, !c.deadline.IsZero()
}

// Done implements context.Context.
func (c *Context) Done() <-chan struct{} { return c.start().Done() }

// Err implements context.Context.
func (c *Context) Err() error {
	if c.started.Load() == nil && !c.cancelled.Load() && c.parent.Err() == nil && (c.deadline.IsZero() || time.Until(c.deadline) > 0) {
		return nil
	}
	return c.start().Err()
}

// Value implements context.Context. Package context asks for a context's cause and children only after Err or Done has
// started it.
func (c *Context) Value(key any) any {
	if s := c.started.Load(); s != nil {
		return s.Value(key)
	}
	return c.parent.Value(key)
}
