package cursor

import (
	"context"
	"errors"
	"sync"
	"time"
)

// waitLimit is a context that ends some time after the first wait for it began. Most reads of segments find their pages
// in memory and never wait, and a timer would cost them more than their rows do.
type waitLimit struct {
	context.Context
	within time.Duration

	mu sync.Mutex
	// limited is nil until Done is called.
	limited context.Context
	cancel  context.CancelFunc
}

// Done implements context.Context, and starts the time.
func (w *waitLimit) Done() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.limited == nil {
		w.limited, w.cancel = context.WithTimeoutCause(w.Context, w.within, ErrLarge)
	}
	return w.limited.Done()
}

// Err implements context.Context.
func (w *waitLimit) Err() error { return w.current().Err() }

func (w *waitLimit) current() context.Context {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.limited == nil {
		return w.Context
	}
	return w.limited
}

// expired reports whether the time has run out, and not the parent context.
func (w *waitLimit) expired() bool { return errors.Is(context.Cause(w.current()), ErrLarge) }

func (w *waitLimit) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cancel != nil {
		w.cancel()
	}
}
