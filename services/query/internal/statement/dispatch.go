package statement

import (
	"context"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/attempt"
	"github.com/kalamdb/kalamdb-go/services/query/internal/dml"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// A parsed statement arrives whose rights were checked. This file decides whether it is repeated when something changes under it, and hands it on by
// its kind: SELECT to package exec, INSERT, UPDATE, DELETE and TRUNCATE to package dml, and what is not about rows to the line that definition.go
// has for it.

// execute runs a statement, again when something changed under it or when it found something missing that another node has made by now. A statement of a
// transaction runs once, as the transaction is what is run again, unless the results of its statements have been sent (Transact).
func (e *Executor) execute(ctx context.Context, c *call, s sqlfront.Statement) (result *queryv1.StatementResult, err error) {
	once := func() error {
		result, err = e.dispatch(ctx, c, s)
		return err
	}
	switch what := executed(s); {
	case c.transaction.repeats(what), repeatsItself(what):
		err = once()
	case transactional(what):
		err = c.sent.Explain(attempt.Rows(ctx, e.Catalog, once))
	default:
		err = e.Catalog.CatchUp(ctx, once)
	}
	return result, err
}

// repeatsItself reports whether a statement needs no loop around it: WITH that writes is a transaction of its own, definitions that the
// catalog's leader itself answers are never behind it, and an acknowledgement that comes too late does so every time.
func repeatsItself(s sqlfront.Statement) bool {
	switch s.(type) {
	case *sqlfront.WithChanges, *sqlfront.Consume, *sqlfront.Ack, *sqlfront.CreateNamespace, *sqlfront.DropNamespace, *sqlfront.CreateTable, *sqlfront.DropTable,
		*sqlfront.CreateStorage, *sqlfront.AlterStorage, *sqlfront.DropStorage, *sqlfront.CheckStorage:
		return true
	}
	return false
}

// executed is the statement that EXECUTE AS USER or EXPLAIN ANALYZE runs, or s itself.
func executed(s sqlfront.Statement) sqlfront.Statement {
	for {
		switch outer := s.(type) {
		case *sqlfront.ExecuteAs:
			s = outer.Inner
			continue
		case *sqlfront.Explain:
			if outer.Analyze {
				s = outer.Inner
				continue
			}
		}
		return s
	}
}

// dispatch executes one statement. Only USE changes c.
func (e *Executor) dispatch(ctx context.Context, c *call, s sqlfront.Statement) (*queryv1.StatementResult, error) {
	if err := e.checkWritable(c, s); err != nil {
		return nil, err
	}
	c, err := c.withForms(e.Catalog.State(), s)
	if err != nil {
		return nil, err
	}
	env := c.env()
	switch s := s.(type) {
	case *sqlfront.Select:
		if c.transaction != nil {
			c.transaction.Lock(s.Tree.Locks)
		}
		return e.selectRows(ctx, c, s)
	case *sqlfront.Insert, *sqlfront.Update, *sqlfront.Delete:
		return e.written(c)(e.Writer.Run(ctx, &env, s, &c.parsed.plans, c.sent))
	case *sqlfront.WithChanges:
		return e.withChanges(ctx, c, s)
	case *sqlfront.Truncate:
		return e.written(c)(e.Writer.Truncate(ctx, &env, s, c.sent))
	case *sqlfront.ExecuteAs:
		inner, err := e.as(ctx, *c, s)
		if err != nil {
			return nil, err
		}
		result, err := e.dispatch(ctx, &inner, s.Inner)
		if err == nil {
			result.AsUser = inner.id.UserID
		}
		return result, err
	case *sqlfront.Subscribe:
		return e.subscribe(ctx, c, s)
	case *sqlfront.UseNamespace:
		return e.use(c, s)
	case *sqlfront.Savepoint:
		return &queryv1.StatementResult{Message: savepointMessages[s.Action]}, c.transaction.setSavepoint(s)
	case *sqlfront.Begin:
		if c.transaction != nil {
			c.transaction.readOnly = s.ReadOnly
		}
		return &queryv1.StatementResult{Message: "Transaction begun"}, nil
	case *sqlfront.Commit:
		return e.commit(ctx, c)
	case *sqlfront.Rollback:
		return e.rollback(ctx, c)
	case *sqlfront.Copy:
		return nil, dberr.New(dberr.Unsupported, "COPY moves rows over PostgreSQL's protocol only (psql, port 8083); here use INSERT, SELECT or EXPORT USER DATA")
	case *sqlfront.RestoreUser:
		n, err := e.Accounts.Restore(ctx, c.id, s)
		if err != nil {
			return nil, err
		}
		return &queryv1.StatementResult{RowCount: n, Message: dml.Message("Updated", n)}, nil
	case *sqlfront.Ack:
		return c.answer(ctx)(e.Topics.Ack(ctx, c.caller, c.namespace, c.staged(), s))
	case *sqlfront.Later:
		return nil, unsupported(s)
	}
	return e.define(ctx, c, s)
}

// define executes a statement that is not about rows.
func (e *Executor) define(ctx context.Context, c *call, s sqlfront.Statement) (*queryv1.StatementResult, error) {
	if d := e.definition(s); d != nil && d.text != nil {
		text, err := d.text(ctx, c)
		if err != nil {
			return nil, err
		}
		return &queryv1.StatementResult{Message: text}, nil
	}
	return c.answer(ctx)(e.listing(ctx, c, s))
}

// answer makes a result of rows that were computed.
func (c *call) answer(ctx context.Context) func(*systemtable.Stream, error) (*queryv1.StatementResult, error) {
	return func(rows *systemtable.Stream, err error) (*queryv1.StatementResult, error) {
		if err != nil {
			return nil, err
		}
		defer rows.Release()
		return collect(ctx, c, rows)
	}
}

// use makes a namespace the default of the statements that follow in the same request.
func (e *Executor) use(c *call, s *sqlfront.UseNamespace) (*queryv1.StatementResult, error) {
	_, exists := e.Catalog.State().Namespaces[s.Namespace]
	if !exists && !systemtable.IsSystem(s.Namespace) {
		return nil, dberr.New(dberr.NamespaceNotFound, "Namespace '%s' does not exist", s.Namespace)
	}
	c.namespace = s.Namespace
	return &queryv1.StatementResult{Message: "Using namespace '" + s.Namespace + "'"}, nil
}

// written turns what a write did into a result.
func (e *Executor) written(c *call) func(*dml.Result, error) (*queryv1.StatementResult, error) {
	return func(r *dml.Result, err error) (*queryv1.StatementResult, error) {
		if err != nil {
			return nil, err
		}
		result := &queryv1.StatementResult{RowCount: r.Rows, Message: dml.Message(r.Verb, r.Rows), Durability: r.Durability,
			Position: r.Position}
		if c.transaction != nil {
			c.transaction.noteResult(r, result)
		}
		if r.Returning == nil {
			return result, nil
		}
		if err := c.fits(len(r.Returning.Encoded)); err != nil {
			return nil, err
		}
		*c.bytesLeft -= len(r.Returning.Encoded)
		if r.Returning.Postgres {
			result.Rows = r.Returning.Encoded
		} else {
			result.ArrowIpc = r.Returning.Encoded
		}
		return result, nil
	}
}
