package dml

import (
	"context"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/transaction"
)

// Truncate executes TRUNCATE once: it deletes all rows that the caller has in the tables, which subscribers are told of. Several tables are emptied
// together, as a transaction.
func (w *Writer) Truncate(ctx context.Context, env *plan.Env, s *sqlfront.Truncate, sent *Sent) (*Result, error) {
	if env.Transaction != nil {
		return w.truncateWithin(ctx, env, s)
	}
	if len(s.Tables) == 1 {
		result, err := w.Run(ctx, env, emptying(s, s.Tables[0]), nil, sent)
		if err == nil {
			result.Verb = truncated
		}
		return result, err
	}
	within := *env
	within.Transaction = transaction.New(w.Now())
	staged, err := w.truncateWithin(ctx, &within, s)
	if dberr.Is(err, dberr.InvalidOperation) {
		return nil, dberr.New(dberr.InvalidOperation, "TRUNCATE of several tables must run as one transaction: %w. Use a separate TRUNCATE for each table", err)
	}
	if err != nil {
		return nil, err
	}
	resp, _, err := w.Commit(ctx, within.Transaction, false)
	if err != nil {
		return nil, err
	}
	return staged.Committed(resp)
}

const truncated = "Truncated"

func emptying(s *sqlfront.Truncate, table ast.Name) *sqlfront.Delete {
	return &sqlfront.Delete{Source: s.Source, Change: sqlfront.Change{Table: table, Tree: s.Tree}}
}

func (w *Writer) truncateWithin(ctx context.Context, env *plan.Env, s *sqlfront.Truncate) (*Result, error) {
	var parts []*Result
	for _, table := range s.Tables {
		r, err := w.Run(ctx, env, emptying(s, table), nil, NewSent())
		if err != nil {
			return nil, err
		}
		parts = append(parts, r)
	}
	sum := func(parts []*Result) *Result {
		all := &Result{Verb: truncated}
		for _, r := range parts {
			all.Rows, all.Writes, all.Durability, all.Position = all.Rows+r.Rows, all.Writes+r.Writes, r.Durability, r.Position
		}
		return all
	}
	result := sum(parts)
	result.Committed = func(resp *storagev1.WriteResponse) (*Result, error) {
		done := make([]*Result, len(parts))
		for i, r := range parts {
			var err error
			if done[i], err = r.Committed(resp); err != nil {
				return nil, err
			}
		}
		return sum(done), nil
	}
	return result, nil
}
