package admission

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// reader is the client of an endless result.
type reader struct {
	reads chan error
	// freed receives the statement's error when it has returned, and ended that of the whole call.
	freed, ended chan error
}

func startStream(t *testing.T, g *Gate, user string) *reader {
	r := &reader{reads: make(chan error), freed: make(chan error, 1), ended: make(chan error, 1)}
	go func() {
		r.ended <- g.Stream(t.Context(), user, func(ctx context.Context, s *Stream) (err error) {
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
		g := New(1, 0, 3)
		bob, first, second := startStream(t, g, "bob"), startStream(t, g, "eve"), startStream(t, g, "eve")
		if g.Running() != 0 || len(bob.freed)+len(first.freed)+len(second.freed) != 0 {
			t.Fatalf("%d stalled streams hold a slot, or one has ended", g.Running())
		}
		ann := startStream(t, g, "ann")
		if len(bob.freed)+len(second.freed)+len(ann.freed) != 0 || len(first.freed) != 1 {
			t.Fatal("the oldest stream of the account with the most did not end, or another did")
		}
		first.reads <- nil
		if err := <-first.ended; !dberr.Is(err, dberr.LimitExceeded) {
			t.Errorf("its client is told %v", err)
		}

		bob.reads <- nil
		synctest.Wait()
		if g.Running() != 1 {
			t.Error("a stream that goes on has no slot")
		}
		gone := errors.New("the client has left")
		for _, r := range []*reader{bob, second, ann} {
			r.reads <- gone
			if err := <-r.ended; !errors.Is(err, gone) {
				t.Error(err)
			}
		}
		if g.Running() != 0 || g.Waiting() != 0 || g.stalled.count() != 0 {
			t.Errorf("at the end %d run, %d wait and %d are stalled", g.Running(), g.Waiting(), g.stalled.count())
		}
	})
}
