// Package budget limits the memory of running statements at three levels: the statement, its account and the server.
//
// Every buffer that grows with the data is charged before it grows. A statement that exceeds a limit fails with
// LimitExceeded, and other statements go on.
package budget

import (
	"sync"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// Limits are in bytes. Zero means no limit.
type Limits struct{ Statement, Account, Server int64 }

// grant is the step in which a statement takes memory from its pool. The first step is free, so that short statements
// never touch the pool's lock.
const grant = 256 << 10

// Pool is the memory of all statements of one role. It is safe for concurrent use.
type Pool struct {
	limits Limits

	mu       sync.Mutex
	used     int64
	accounts map[string]int64
}

// NewPool makes a pool.
func NewPool(limits Limits) *Pool { return &Pool{limits: limits, accounts: map[string]int64{}} }

// Used is the number of bytes that statements hold now.
func (p *Pool) Used() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// Begin starts the budget of a statement. The caller must call End. A nil pool sets no limits.
func (p *Pool) Begin(account string) Statement { return Statement{pool: p, account: account} }

func (p *Pool) take(account string, n int64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if limit := p.limits.Account; limit > 0 && p.accounts[account]+n > limit {
		return exceeded("the running statements of this account need", limit, "run fewer at a time")
	}
	if limit := p.limits.Server; limit > 0 && p.used+n > limit {
		return exceeded("the running statements of this server need", limit, "retry later")
	}
	p.accounts[account] += n
	p.used += n
	return nil
}

func (p *Pool) give(account string, n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.used -= n
	if p.accounts[account] -= n; p.accounts[account] == 0 {
		delete(p.accounts, account)
	}
}

func exceeded(subject string, limit int64, advice string) error {
	return dberr.New(dberr.LimitExceeded, "out of memory: %s more than %d MiB; %s", subject, limit>>20, advice).
		With(dberr.FieldState, "53200")
}

// Statement is the budget of one statement, for one goroutine. The zero value has no limit.
type Statement struct {
	pool    *Pool
	account string
	// used counts the bytes charged; taken counts the bytes that the pool has granted.
	used, taken int64
}

// Charge accounts for n more bytes. Nothing is charged when it fails.
func (s *Statement) Charge(n int) error {
	if s.used+int64(n) > s.taken+grant && s.pool != nil {
		if err := s.grow(int64(n)); err != nil {
			return err
		}
	}
	s.used += int64(n)
	return nil
}

func (s *Statement) grow(n int64) error {
	if limit := s.pool.limits.Statement; limit > 0 && n > limit-s.used {
		return exceeded("the statement needs", limit, "read fewer rows or shorter values, or add an index that provides the order")
	}
	more := s.used + n - s.taken
	if err := s.pool.take(s.account, more); err != nil {
		return err
	}
	s.taken += more
	return nil
}

// Pooled reports whether the statement has outgrown its free grant, so that End has memory to return.
func (s *Statement) Pooled() bool { return s.taken > 0 }

// Release takes back a charge. The statement keeps the memory for its later buffers until it ends.
func (s *Statement) Release(n int) { s.used -= int64(n) }

// End returns all memory to the pool.
func (s *Statement) End() {
	if s.taken > 0 {
		s.pool.give(s.account, s.taken)
	}
	s.used, s.taken = 0, 0
}
