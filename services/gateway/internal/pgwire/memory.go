package pgwire

// What a client makes its connection keep is charged to a budget: results that came whole, the unfetched rows of cursors
// and portals, prepared statements, and the parameters of named portals. An account may use half of the gateway's
// budget, and a connection a quarter.

import (
	"sync"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

// freeBytes of each connection are not charged to the account or the gateway, so ordinary work goes on while others
// have exhausted those budgets.
const freeBytes = 1 << 20

// memoryBudget counts the bytes of all connections.
type memoryBudget struct {
	most int

	mu       sync.Mutex // guards what follows
	used     int
	accounts map[string]int
}

func overBudget(whose string, most int) error {
	return dberr.New(dberr.LimitExceeded, "out of memory: the cursors, results and prepared statements of %s may take %d bytes (limit max_pg_session_bytes); "+
		"close cursors, or select fewer rows inside a transaction", whose, most).With(fieldState, "53200")
}

// add charges an account. A negative n gives memory back, and never fails.
func (b *memoryBudget) add(user string, n int) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case n > 0 && b.accounts[user]+n > b.most/2:
		return overBudget("one account", b.most/2)
	case n > 0 && b.used+n > b.most:
		return overBudget("all connections", b.most)
	}
	b.used += n
	if b.accounts[user] += n; b.accounts[user] == 0 {
		delete(b.accounts, user)
	}
	return nil
}

// reserve charges the connection. A negative n gives memory back, and never fails.
func (c *conn) reserve(n int) error {
	budget := &c.server.memory
	if n > 0 && c.reserved+n > max(budget.most/4, freeBytes) {
		return overBudget("one connection", max(budget.most/4, freeBytes))
	}
	if shared := max(c.reserved+n, freeBytes) - max(c.reserved, freeBytes); shared != 0 {
		if err := budget.add(c.sess.Identity.UserID, shared); err != nil {
			return err
		}
	}
	c.reserved += n
	return nil
}

func (c *conn) release(n int) { _ = c.reserve(-n) }

// reserveResults charges results that came whole, and returns their size.
func (c *conn) reserveResults(results ...*queryv1.StatementResult) (size int, err error) {
	committed := false
	for _, r := range results {
		size, committed = size+len(r.GetArrowIpc()), committed || r.GetPosition() != 0
	}
	if err = c.reserve(size); err != nil && committed && c.tx == nil {
		err = dberr.New(dberr.ResultLost, "the statement is committed, but its result cannot be sent: do not retry it, read the rows again: %w", err).
			With(fieldState, "40003")
	}
	return size, err
}

// keep charges a portal that outlasts its message with its parameters and so many more bytes.
func (c *conn) keep(p *portal, size int) error {
	const paramBytes = 96 // a Param and its value
	for _, v := range p.values {
		size += paramBytes + len(v.GetText()) + len(v.GetBinary()) + len(v.GetDigits())
	}
	if err := c.reserve(size); err != nil {
		return err
	}
	p.reserved = size
	return nil
}
