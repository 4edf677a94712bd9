package shard

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftgroup"
)

const (
	// inFlightMax bounds the commands between decision and application. It leaves room in Raft's queue
	// for barriers and purges, so that proposing never blocks.
	inFlightMax = raftgroup.ApplyQueueMax - 24
	// inFlightNext is how many of them are for writes that come from the line for a key: as many rows can be written by many at
	// the full speed of one after the other in a shard that is full.
	inFlightNext = 16
)

// inFlightSlots bound the commands between decision and application.
//
// A write takes its keys first and a slot second. Slots are for all rows of the shard: a write that held one while it waits for a key would
// keep it from writes of other rows, and a cut, which takes all slots, would wait for the whole line. As no write that has a slot waits for a
// key, there is no deadlock.
//
// A write that waits for a slot keeps its keys meanwhile, and with them the line of those that write the same row. In a full shard each of that line
// would wait as long as every other write does once, one after the other. So some slots are for writes that have waited in a line already.
type inFlightSlots struct {
	// open are taken in the order of arrival; next are for writes that come from a line.
	open, next *semaphore.Weighted
	// wanted counts the calls of takeAll that wait. New writes wait behind them, so large writes do not pause then.
	wanted atomic.Int32
}

func newInFlightSlots() inFlightSlots {
	return inFlightSlots{open: semaphore.NewWeighted(inFlightMax - inFlightNext), next: semaphore.NewWeighted(inFlightNext)}
}

// take waits for a slot; waited says that the write has waited for a key. Release one of what is returned.
func (p *inFlightSlots) take(ctx context.Context, waited bool) (*semaphore.Weighted, error) {
	if waited && p.next.TryAcquire(1) {
		return p.next, nil
	}
	return p.open, acquire(ctx, p.open, 1)
}

// acquire is Acquire that asks for the context's channel only if it has to wait: see grace.
func acquire(ctx context.Context, from *semaphore.Weighted, n int64) error {
	if ctx.Err() == nil && from.TryAcquire(n) {
		return nil
	}
	return from.Acquire(ctx, n)
}

// takeAll returns when no write has a slot; none gets one before releaseAll.
func (p *inFlightSlots) takeAll(ctx context.Context) error {
	p.wanted.Add(1)
	defer p.wanted.Add(-1)
	if err := p.open.Acquire(ctx, inFlightMax-inFlightNext); err != nil {
		return err
	}
	if err := p.next.Acquire(ctx, inFlightNext); err != nil {
		p.open.Release(inFlightMax - inFlightNext)
		return err
	}
	return nil
}

func (p *inFlightSlots) releaseAll() {
	p.next.Release(inFlightNext)
	p.open.Release(inFlightMax - inFlightNext)
}

// graceMax is how much later a writer may notice that its context has ended.
const graceMax = 5 * time.Millisecond

// grace lets writers wait without their contexts at first. The context of a statement starts a timer when its channel is
// asked for, and most writes are done within a millisecond. Here all writers of a shard share one timer.
type grace struct {
	mu   sync.Mutex
	over chan struct{} // nil while no timer runs
}

// within reports whether done is closed before the current period is over.
func (g *grace) within(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
	}
	g.mu.Lock()
	if g.over == nil {
		g.over = make(chan struct{})
		time.AfterFunc(graceMax, g.end)
	}
	over := g.over
	g.mu.Unlock()
	select {
	case <-done:
		return true
	case <-over:
		return false
	}
}

func (g *grace) end() {
	g.mu.Lock()
	defer g.mu.Unlock()
	close(g.over)
	g.over = nil
}
