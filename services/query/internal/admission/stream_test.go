package admission

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// reader is the client of an endless result.
type reader struct {
	reads chan error
	// freed receives the statement's error when it has returned, and ended that of the whole call.
	freed, ended chan error
}

func startStream(t *testing.T, g *Gate) *reader {
	r := &reader{reads: make(chan error), freed: make(chan error, 1), ended: make(chan error, 1)}
	go func() {
		r.ended <- g.Stream(t.Context(), func(ctx context.Context, s *Stream) (err error) {
			for err == nil {
				err = s.Deliver(ctx, func() error { return <-r.reads })
			}
			r.freed <- err
			return err
		})
	}()
	time.Sleep(patience) // on synctest's clock
	synctest.Wait()
	return r
}

func TestStalledStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(1, 0, 2)
		first, second := startStream(t, g), startStream(t, g)
		if g.Running() != 0 {
			t.Fatal("a stalled stream holds a slot")
		}
		third := startStream(t, g)
		if g.Running() != 1 || len(first.freed)+len(second.freed)+len(third.freed) != 0 {
			t.Fatal("one stream more than may stall has lost its slot, or a stream has ended")
		}
		gone := errors.New("the client has left")
		leave := func(r *reader) {
			r.reads <- gone
			if err := <-r.ended; !errors.Is(err, gone) {
				t.Error(err)
			}
			synctest.Wait()
		}
		if leave(first); g.Running() != 0 {
			t.Error("a stalled stream keeps its slot although a place is free")
		}
		second.reads <- nil
		if synctest.Wait(); g.Running() != 1 {
			t.Error("a stream that goes on has no slot")
		}
		leave(second)
		leave(third)
		if g.Running() != 0 || g.Waiting() != 0 || len(g.stalled) != 0 {
			t.Errorf("at the end %d run, %d wait and %d are stalled", g.Running(), g.Waiting(), len(g.stalled))
		}
	})
}
