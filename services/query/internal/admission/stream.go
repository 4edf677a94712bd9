package admission

// A streamed result is sent as fast as its client reads. A statement whose client has stopped reading trades its slot
// for a place among the stalled streams, so that other statements can run. It still holds memory and a snapshot, so
// those places are bounded too. When none is free, the statement keeps its slot.

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// patience is how long a client may take over one message before its stream counts as stalled.
const patience = time.Second

// Stream is a statement that sends its result in parts. Only the statement's goroutine may use it.
type Stream struct {
	gate *Gate
	end  context.CancelCauseFunc
	// holdsSlot is false while it has a place among the stalled streams instead.
	holdsSlot bool
	sends     chan func() error
}

// Stream admits a statement as Enter does, and runs it. Messages are sent by another goroutine, because a blocked send
// cannot be cancelled: run can then return and free what it holds, although the client still reads nothing.
func (g *Gate) Stream(ctx context.Context, run func(context.Context, *Stream) error) (err error) {
	if _, err := g.Enter(ctx); err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(ctx)
	s := &Stream{gate: g, end: end, holdsSlot: true, sends: make(chan func() error)}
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
	stalls := time.NewTimer(patience)
	defer stalls.Stop()
	var place chan<- struct{} // nil until the stream has stalled
	for {
		select {
		case s.sends <- send:
			return nil
		case <-ctx.Done():
			return dberr.FromStatus(context.Cause(ctx))
		case <-stalls.C: // It fires once.
			if s.holdsSlot {
				place = s.gate.stalled
			}
		case place <- struct{}{}:
			s.gate.leave()
			s.holdsSlot, place = false, nil
		}
	}
}

func (s *Stream) leave() {
	if s.holdsSlot {
		s.gate.leave()
	} else {
		<-s.gate.stalled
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
		<-s.gate.stalled
		s.holdsSlot = true
	default:
	}
}
