package exec

// A large result of DuckDB keeps its connection until the client has read it. New statements avoid a congested engine
// (columnar.go), but a burst of them passes that check before any has a result. So such results get only a share of the
// connections, and one account a smaller share.

import (
	"context"
	"sync"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// heldConnections counts the connections whose results are read at the pace of a client. Nil sets no limit.
type heldConnections struct {
	totalMax, accountMax int

	mu       sync.Mutex // guards what follows
	total    int
	accounts map[string]int
	// released is closed and replaced when a connection is given back.
	released chan struct{}
}

// newHeldConnections divides the connections of an engine. Of 16, one account may hold 12, and 2 are never held.
func newHeldConnections(connections int) *heldConnections {
	if connections <= 0 {
		return nil
	}
	return &heldConnections{totalMax: max(1, connections*7/8), accountMax: max(1, connections*3/4),
		accounts: map[string]int{}, released: make(chan struct{})}
}

// try counts one more connection for an account. If that is over a limit, it returns a channel that is closed when it
// is worth trying again.
func (h *heldConnections) try(account string) (retry <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.total == h.totalMax || h.accounts[account] == h.accountMax {
		return h.released
	}
	h.total++
	h.accounts[account]++
	return nil
}

// wait is try until it succeeds. The caller must not have a connection meanwhile.
func (h *heldConnections) wait(ctx context.Context, account string) error {
	for retry := h.try(account); retry != nil; retry = h.try(account) {
		select {
		case <-retry:
		case <-ctx.Done():
			return dberr.FromStatus(context.Cause(ctx))
		}
	}
	return nil
}

func (h *heldConnections) release(account string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.total--
	if h.accounts[account]--; h.accounts[account] == 0 {
		delete(h.accounts, account)
	}
	close(h.released)
	h.released = make(chan struct{})
}
