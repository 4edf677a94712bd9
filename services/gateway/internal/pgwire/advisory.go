package pgwire

// Advisory locks are numbers that programs agree on: one that migrates a database takes a lock first, so that no other does the same. Each gateway keeps
// those of its clients, so a cluster with several gateways has none.

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

// advisoryMax bounds the locks of one connection.
const advisoryMax = 1_000

// lockHold is one connection's hold on a lock.
type lockHold struct {
	key    string
	holder *conn
	shared bool
	// scope is zero for a lock of the session, and count says how often that was acquired.
	scope uint32
	count int
}

type advisoryLock struct {
	holds []*lockHold
	// released is closed and replaced when a hold ends.
	released chan struct{}
}

type advisoryLocks struct {
	mu   sync.Mutex // guards held
	held map[string]*advisoryLock
}

// take adds a hold. If another connection's hold conflicts, it returns a channel that is closed when it is worth trying again.
func (l *advisoryLocks) take(h *lockHold) (retry <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lock := l.held[h.key]
	if lock == nil {
		lock = &advisoryLock{released: make(chan struct{})}
		l.held[h.key] = lock
	}
	if slices.ContainsFunc(lock.holds, func(other *lockHold) bool { return other.holder != h.holder && (!other.shared || !h.shared) }) {
		return lock.released
	}
	lock.holds = append(lock.holds, h)
	return nil
}

func (l *advisoryLocks) release(h *lockHold) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lock := l.held[h.key]
	close(lock.released)
	lock.released = make(chan struct{})
	if lock.holds = slices.DeleteFunc(lock.holds, func(other *lockHold) bool { return other == h }); len(lock.holds) == 0 {
		delete(l.held, h.key)
	}
}

// lock performs a lock operation, and reports whether the lock was acquired or released.
func (c *conn) lock(ctx context.Context, op *queryv1.AdvisoryLock) (bool, error) {
	var own *lockHold
	for _, h := range c.locks {
		if h.key == op.GetKey() && h.shared == op.GetShared() && (h.scope == 0) == (op.GetScope() == 0) {
			own = h
		}
	}
	switch op.GetOperation() {
	case queryv1.LockOperation_LOCK_OPERATION_RELEASE_ALL:
		c.unlock(func(h *lockHold) bool { return h.scope == 0 })
		return true, nil
	case queryv1.LockOperation_LOCK_OPERATION_RELEASE:
		if own != nil {
			own.count--
			c.unlock(func(h *lockHold) bool { return h.count == 0 })
		}
		return own != nil, nil
	}
	switch {
	case len(c.server.cfg.Catalog.State().Role("gateway")) > 1:
		return false, dberr.New(dberr.Unsupported, "advisory locks work only within one gateway, and this cluster has several: run migrations from one program")
	case own != nil:
		own.count++
		return true, nil
	case len(c.locks) >= advisoryMax:
		return false, dberr.New(dberr.LimitExceeded, "the connection has %d advisory locks, which is the limit", advisoryMax)
	}
	return c.acquire(ctx, op)
}

var errLockTimeout = dberr.New(dberr.Timeout, "canceling statement due to lock timeout").With(fieldState, "55P03")

func (c *conn) acquire(ctx context.Context, op *queryv1.AdvisoryLock) (bool, error) {
	if ms := op.GetTimeoutMs(); ms > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, time.Duration(ms)*time.Millisecond, errLockTimeout)
		defer cancel()
	}
	h := &lockHold{key: op.GetKey(), holder: c, shared: op.GetShared(), scope: op.GetScope(), count: 1}
	for {
		retry := c.server.advisory.take(h)
		if retry == nil {
			c.locks = append(c.locks, h)
			return true, nil
		}
		if op.GetOperation() != queryv1.LockOperation_LOCK_OPERATION_WAIT {
			return false, nil
		}
		select {
		case <-retry:
		case <-ctx.Done():
			return false, context.Cause(ctx)
		}
	}
}

// unlock releases the connection's locks that are meant.
func (c *conn) unlock(meant func(*lockHold) bool) {
	c.locks = slices.DeleteFunc(c.locks, func(h *lockHold) bool {
		if !meant(h) {
			return false
		}
		c.server.advisory.release(h)
		return true
	})
}

// unlockTransaction releases the locks of a transaction that has ended.
func (c *conn) unlockTransaction() { c.unlock(func(h *lockHold) bool { return h.scope > 0 }) }
