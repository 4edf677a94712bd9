package pgwire

import (
	"context"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/querypool"
)

// transaction is one that the client has begun and not ended. It lives at the query role, on a stream of its own; to end that stream is to roll back.
type transaction struct {
	stream queryv1.QueryService_TransactClient
	cancel context.CancelCauseFunc
	// failed: a statement has failed, so nothing but ROLLBACK is taken, and ROLLBACK TO where saved says that there are savepoints.
	failed, saved bool
	// defines: there are definitions that only the transaction knows.
	defines bool
	// steps are the statements of an implicit one, flushes the connection's when it began.
	steps   []step
	flushes int
	// before is the session that ROLLBACK brings back.
	before *queryv1.Session
}

// run sends the next statements.
func (t *transaction) run(ctx context.Context, req *queryv1.ExecuteRequest) (*queryv1.ExecuteResponse, error) {
	resp, err := t.exchange(ctx, &queryv1.TransactRequest{Request: req})
	return resp.GetResponse(), err
}

// describe describes a statement that may use what the transaction has defined.
func (t *transaction) describe(ctx context.Context, statement *queryv1.StatementTicket) (*queryv1.DescribeResponse, error) {
	resp, err := t.exchange(ctx, &queryv1.TransactRequest{Describe: &queryv1.DescribeRequest{Statement: statement, Preparing: true}})
	if err == nil {
		err = dberr.FromMessage(resp.GetResponse().GetError())
	}
	return resp.GetDescribed(), err
}

func (t *transaction) exchange(ctx context.Context, req *queryv1.TransactRequest) (*queryv1.TransactResponse, error) {
	if t.failed {
		return nil, errAborted
	}
	stop := context.AfterFunc(ctx, func() { t.cancel(context.Cause(ctx)) })
	defer stop()
	if err := t.stream.Send(req); err != nil {
		_, err = t.stream.Recv() // which has the reason
		t.saved = false
		return nil, cause(ctx, dberr.FromStatus(err))
	}
	resp, err := t.stream.Recv()
	if err != nil {
		t.saved = false // the transaction is over
		return nil, cause(ctx, dberr.FromStatus(err))
	}
	t.defines = resp.GetDefines()
	return resp, nil
}

// fail leaves it to the client to end the transaction, or to go back to a savepoint. Without any it is rolled back at once.
func (t *transaction) fail() {
	if t.failed = true; !t.saved {
		t.cancel(context.Canceled)
	}
}

// beginTransaction opens the stream of a transaction. before is the session outside of it.
func (c *conn) beginTransaction(ctx context.Context, before *queryv1.Session) error {
	open, cancel := context.WithCancelCause(c.bound)
	stream, err := c.server.query.Transact(querypool.For(open, c.sess.Identity.UserID))
	if err != nil {
		cancel(context.Canceled)
		return dberr.FromStatus(err)
	}
	c.setTransaction(&transaction{stream: stream, cancel: cancel, before: before, flushes: c.flushes})
	if err := c.control(ctx, "BEGIN"); err != nil {
		c.endTransaction(false)
		return err
	}
	return nil
}

// control sends the transaction a statement that has no result.
func (c *conn) control(ctx context.Context, sql string) error {
	resp, err := c.answer(ctx, &queryv1.ExecuteRequest{Sql: sql})
	if err != nil {
		return err
	}
	return dberr.FromMessage(resp.GetError())
}

// finish commits the transaction or rolls it back. It has ended afterwards, also if COMMIT fails.
func (c *conn) finish(ctx context.Context, commit bool) (err error) {
	if commit {
		err = c.control(ctx, "COMMIT")
	}
	c.endTransaction(commit && err == nil)
	return err
}

// savepoint forwards SAVEPOINT, RELEASE and ROLLBACK TO.
func (c *conn) savepoint(ctx context.Context, a *queryv1.SavepointAction) error {
	undo := a.GetUndoScope()
	if undo > 0 {
		if !c.tx.saved {
			return dberr.New(dberr.NotFound, "the savepoint no longer exists, because the whole transaction was aborted: send ROLLBACK").With(fieldState, "3B001")
		}
		c.tx.failed = false // if this succeeds
	}
	if err := c.control(ctx, a.GetSql()); err != nil {
		return err
	}
	if c.tx.saved = true; undo > 0 {
		c.closeCursors(func(at *cursor) bool { return at.scope >= undo })
		c.unlock(func(h *lockHold) bool { return h.scope >= undo })
	}
	return nil
}

// endTransaction forgets the transaction, if there is one, and what lasts only as long. One that was not committed is rolled back.
func (c *conn) endTransaction(committed bool) {
	t := c.tx
	if t == nil {
		return
	}
	t.cancel(context.Canceled)
	c.setTransaction(nil)
	if after := c.session.GetCommitted(); committed && after != nil {
		c.session = after
	} else {
		c.session = t.before
	}
	for _, at := range c.cursors {
		if committed && at.hold {
			at.scope = 0
		}
	}
	c.closeCursors(func(at *cursor) bool { return at.scope > 0 })
	c.unlockTransaction()
}

func (c *conn) setTransaction(t *transaction) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tx = t
}

// txStatus is the state that clients are told of behind every answer.
func (c *conn) txStatus() byte {
	switch {
	case c.tx == nil:
		return 'I'
	case c.tx.failed:
		return 'E'
	}
	return 'T'
}
