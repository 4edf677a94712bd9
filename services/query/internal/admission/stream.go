package admission

// A streamed result is sent as fast as its client reads. A statement whose client has stopped reading gives its slot
// back, but it still holds memory, a snapshot, and perhaps one of the engine's connections. So only a bounded number may
// be stalled at a time, and each one beyond that ends another.

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

const (
	// patience is how long a client may take over one message before its stream counts as stalled.
	patience = time.Second
	// patienceWhenFull applies while no more streams may stall, so that a crowd of them does not hold the remaining
	// connections of the engine for a second each.
	patienceWhenFull = 100 * time.Millisecond
)

// Stream is a statement that sends its result in parts. Only the statement's goroutine may use it.
type Stream struct {
	gate *Gate
	user string
	end  context.CancelCauseFunc
	// holdsSlot is false while it is stalled, and afterwards until a slot is free.
	holdsSlot bool
	sends     chan func() error
}

// Stream admits a statement as Enter does, and runs it. Messages are sent by another goroutine, because a blocked send
// cannot be cancelled: run can then return and free what it holds, although the client still reads nothing.
func (g *Gate) Stream(ctx context.Context, user string, run func(context.Context, *Stream) error) (err error) {
	if _, err := g.Enter(ctx); err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(ctx)
	s := &Stream{gate: g, user: user, end: end, holdsSlot: true, sends: make(chan func() error)}
	sent := make(chan error, 1)
	go func() { sent <- s.send() }()
	defer func() {
		s.leave()
		close(s.sends)
		if failed := <-sent; failed != nil {
			err = failed
		}
		end(context.Canceled)
	}()
	return run(ctx, s)
}

// send sends the messages until one fails, which ends the statement.
func (s *Stream) send() (err error) {
	defer func() {
		if p := recover(); p != nil { // The server's interceptor does not see this goroutine.
			err = dberr.New(dberr.Internal, "send a result: %v", p)
		}
		if err != nil {
			s.end(err)
		}
	}()
	for send := range s.sends {
		if err := send(); err != nil {
			return err
		}
	}
	return nil
}

// Deliver waits until the message before has been sent, and then has send called. ctx must derive from the one that run
// was given.
func (s *Stream) Deliver(ctx context.Context, send func() error) error {
	s.rejoin()
	select {
	case s.sends <- send:
		return nil
	default:
	}
	stalls := time.NewTimer(s.gate.stalled.patience())
	defer stalls.Stop()
	for {
		select {
		case s.sends <- send:
			return nil
		case <-ctx.Done():
			return dberr.FromStatus(context.Cause(ctx))
		case <-stalls.C: // It fires once.
			s.leave()
			s.gate.stalled.add(s)
			defer s.gate.stalled.remove(s)
		}
	}
}

func (s *Stream) leave() {
	if s.holdsSlot {
		s.holdsSlot = false
		s.gate.leave()
	}
}

// rejoin takes a slot again if one is free. It must not wait: those who have the slots may be waiting for the engine's
// connection that this statement holds.
func (s *Stream) rejoin() {
	if s.holdsSlot {
		return
	}
	select {
	case s.gate.slots <- struct{}{}:
		s.gate.occupied.Add(1)
		s.holdsSlot = true
	default:
	}
}

// stalledStreams are those that wait for their clients, in the order in which they stalled.
type stalledStreams struct {
	most    int
	mu      sync.Mutex // guards streams
	streams []*Stream
}

func (l *stalledStreams) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.streams)
}

func (l *stalledStreams) patience() time.Duration {
	if l.count() >= l.most {
		return patienceWhenFull
	}
	return patience
}

// add notes a stalled stream. If that is one too many, it ends the oldest stream of the account that has the most.
func (l *stalledStreams) add(s *Stream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.streams = append(l.streams, s); len(l.streams) <= l.most {
		return
	}
	counts, most := map[string]int{}, 0
	for _, s := range l.streams {
		counts[s.user]++
		most = max(most, counts[s.user])
	}
	i := slices.IndexFunc(l.streams, func(s *Stream) bool { return counts[s.user] == most })
	l.streams[i].end(dberr.New(dberr.LimitExceeded, "the client stopped reading this result while %d other results were waiting for their clients "+
		"(limit stalled_results_max): read results without pausing, or select fewer rows", l.most))
	l.streams = slices.Delete(l.streams, i, i+1)
}

func (l *stalledStreams) remove(s *Stream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.streams = slices.DeleteFunc(l.streams, func(other *Stream) bool { return other == s })
}
