package rpcnet

import (
	"context"
	"sync"

	"google.golang.org/grpc"

	"github.com/kalamdb/kalamdb-go/internal/lazyctx"
)

// callTracker lets Stop wait for running calls, direct ones included (grpc.Server knows only those
// that came over a socket), and cut them when patience ends.
type callTracker struct {
	root context.Context
	stop context.CancelFunc
	wg   sync.WaitGroup
	mu   sync.Mutex // guards closed, and wg.Add against a wait
	// closed: Stop waits; whoever comes now would run after it.
	closed bool
	// running are the calls, a ring that begins here; each is cut when patience ends.
	running call
	cut     bool
}

// call is one that runs.
type call struct {
	method     string
	ctx        *lazyctx.Context
	prev, next *call
}

func newCallTracker() *callTracker {
	ctx, cancel := context.WithCancel(context.Background())
	t := &callTracker{root: ctx, stop: cancel}
	t.running.prev, t.running.next = &t.running, &t.running
	return t
}

// begin counts a call; ok is false when Stop no longer waits for it.
func (t *callTracker) begin(ctx context.Context, method string) (inner context.Context, c *call, ok bool) {
	lazy := lazyctx.WithCancel(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		lazy.Cancel()
		return lazy, nil, false
	}
	t.wg.Add(1)
	c = &call{method: method, ctx: lazy, prev: t.running.prev, next: &t.running}
	c.prev.next, t.running.prev = c, c
	if t.cut {
		lazy.Cancel()
	}
	return lazy, c, true
}

// done counts a call out.
func (t *callTracker) done(c *call) {
	c.ctx.Cancel()
	t.mu.Lock()
	c.prev.next, c.next.prev = c.next, c.prev
	t.mu.Unlock()
	t.wg.Done()
}

// methods are those of the calls that run now.
func (t *callTracker) methods() map[string]int {
	t.mu.Lock()
	defer t.mu.Unlock()
	running := map[string]int{}
	for c := t.running.next; c != &t.running; c = c.next {
		running[c.method]++
	}
	return running
}

func (t *callTracker) wait() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.wg.Wait()
}

// cancel cuts the calls that run.
func (t *callTracker) cancel() {
	t.stop()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cut = true
	for c := t.running.next; c != &t.running; c = c.next {
		c.ctx.Cancel()
	}
}

func chainUnary(in []grpc.UnaryServerInterceptor) grpc.UnaryServerInterceptor {
	if len(in) == 1 {
		return in[0]
	}
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, h grpc.UnaryHandler) (any, error) {
		for i := len(in) - 1; i >= 0; i-- {
			next, icept := h, in[i]
			h = func(ctx context.Context, req any) (any, error) { return icept(ctx, req, info, next) }
		}
		return h(ctx, req)
	}
}

func chainStream(in []grpc.StreamServerInterceptor) grpc.StreamServerInterceptor {
	return func(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, h grpc.StreamHandler) error {
		for i := len(in) - 1; i >= 0; i-- {
			next, icept := h, in[i]
			h = func(srv any, ss grpc.ServerStream) error { return icept(srv, ss, info, next) }
		}
		return h(srv, ss)
	}
}
