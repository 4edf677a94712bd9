// Package admission bounds how many statements a node runs and how many wait for their turn.
package admission

import (
	"context"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// retryAfterMS is what a caller that found the queue full is told to wait.
const retryAfterMS = "250"

// Gate lets a bounded number of holders in at a time; others wait in order of arrival.
type Gate struct {
	slots    chan struct{}
	places   int64 // running and waiting together
	occupied atomic.Int64
	// stalled has a token for each stream that has given its slot back (stream.go).
	stalled chan struct{}
	// release is leave as a value, made once so that Enter allocates nothing.
	release func()
}

// New makes a gate for running holders and as many waiting ones as given. Beside them, stalled streams may wait for their clients.
func New(running, waiting, stalled int) *Gate {
	g := &Gate{slots: make(chan struct{}, running), places: int64(running) + int64(waiting), stalled: make(chan struct{}, stalled)}
	g.release = g.leave
	return g
}

// Enter waits for a slot and returns the function that gives it back. When the queue is full it
// fails at once with RateLimited, so that overload costs a caller nothing but a retry.
func (g *Gate) Enter(ctx context.Context) (leave func(), err error) {
	if g.occupied.Add(1) > g.places {
		g.occupied.Add(-1)
		return nil, dberr.New(dberr.RateLimited, "this node is busy: %d statements are running (limit statements_max) and %d are waiting (limit statements_waiting_max)",
			cap(g.slots), g.places-int64(cap(g.slots))).With(dberr.FieldRetryAfterMS, retryAfterMS)
	}
	select { // A free slot is the usual case, and ctx.Done would allocate a channel.
	case g.slots <- struct{}{}:
		return g.release, nil
	default:
	}
	select {
	case g.slots <- struct{}{}:
		return g.release, nil
	case <-ctx.Done():
		g.occupied.Add(-1)
		return nil, dberr.FromStatus(ctx.Err())
	}
}

func (g *Gate) leave() {
	<-g.slots
	g.occupied.Add(-1)
}

// Running is the number of holders inside.
func (g *Gate) Running() int { return len(g.slots) }

// Waiting is the number of those that wait.
func (g *Gate) Waiting() int { return max(0, int(g.occupied.Load())-len(g.slots)) }
