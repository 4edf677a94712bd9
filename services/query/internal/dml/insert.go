package dml

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/rowwrite"
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// This file computes the rows of an INSERT, from VALUES or from a query. They collect in a batch, one part for each
// partition, which send.go writes. With ON CONFLICT they are only proposed, and go to upsert.go.

// shortRowsMax is the number of rows that a statement computes without giving way to others.
const shortRowsMax = 1024

func (r *running) insert(ctx context.Context, s *sqlfront.Insert) (*Result, error) {
	looks := r.looks(r.env)
	if r.config.Upsert = len(r.Plan.Write.Sets) > 0; r.Plan.Write.Conflict != nil && !looks {
		r.config.OnConflict = storagev1.OnConflict_ON_CONFLICT_DO_NOTHING
	}
	b := rowwrite.NewBatch(r.config)
	if b.Complete = r.env.Transaction != nil || r.returning != nil || looks; b.Complete {
		if err := b.CheckRows(); err != nil {
			return nil, err
		}
	}
	var err error
	if looks || r.returning == nil || !r.returning.early {
		err = r.fill(ctx, s, b)
	} else {
		err = r.compute(ctx, b, true, func(early *rowwrite.Statement) error { // fill gives way to others by itself
			if err := early.OpenRow(); err != nil {
				return err
			}
			return r.fill(ctx, s, b)
		})
	}
	if err != nil {
		return nil, err
	}
	if looks {
		return r.upsert(ctx, b)
	}
	return r.send(ctx, b, nil)
}

// fill adds the statement's rows to a batch.
func (r *running) fill(ctx context.Context, s *sqlfront.Insert, b *rowwrite.Batch) error {
	if s.Select != nil {
		return r.fillFromQuery(ctx, s, b)
	}
	if r.values == nil {
		return r.writer.Long.BeginRows(r.env.Identity.UserID, len(r.Rows)).Pieces(len(r.Rows), func(from, to int) error {
			return r.addRows(b, r.Rows[from:to], nil)
		})
	}
	short := len(r.Rows) <= shortRowsMax && len(r.Values.Tables) == 0
	return r.writer.Runner.RunWrite(ctx, r.state, r.env, r.values, short, func(x *rowexec.Execution) error {
		return r.addRows(b, r.Rows, &rowwrite.Statement{Execution: x})
	})
}

// addRows computes rows of VALUES. values is nil if no cell needs it.
func (r *running) addRows(b *rowwrite.Batch, rows [][]bind.Cell, values *rowwrite.Statement) error {
	for _, cells := range rows {
		b.Row.Reset()
		for i, c := range cells {
			var err error
			switch position := r.Positions[i]; c.Source {
			case bind.CellDefault: // it stays absent, and is filled in with the columns that are not named
			case bind.CellConstant:
				err = b.Put(position, r.Constants[c.Index])
			case bind.CellParam:
				err = b.Put(position, r.env.Params[c.Index])
			case bind.CellOutput:
				err = values.Assign(b, tree.Set{Column: position, Output: int(c.Index), AsResult: c.AsResult})
			}
			if err != nil {
				return err
			}
		}
		if err := b.Insert(); err != nil {
			return err
		}
	}
	return nil
}

// sourceEnv is the Env of the query of INSERT … SELECT, whose values are stored and not shown.
// Released versions give computed arrays to other columns as JSON.
func (p *prepared) sourceEnv(env *plan.Env) plan.Env {
	source := *env
	source.Unpadded = true
	source.NativeArrays = slices.ContainsFunc(p.Positions, func(at int) bool { return p.table.Columns[at].Type.Kind == catalog.Array })
	return source
}

// fillFromQuery reads the rows of INSERT … SELECT, batch by batch.
func (r *running) fillFromQuery(ctx context.Context, s *sqlfront.Insert, b *rowwrite.Batch) error {
	rows, err := r.writer.Runner.Select(ctx, r.sourceEnv(r.env), s.Select)
	if err != nil {
		return err
	}
	defer rows.Release()
	from, err := fieldsFor(rows.Schema(), len(r.Positions), len(s.Columns) == 0)
	if err != nil {
		return err
	}
	work := r.writer.Long.Begin(r.env.Identity.UserID)
	for {
		rec, err := rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		work.Rows(b.Rows()+int(rec.NumRows()), func() { err = addRecord(b, rec, r.Positions[:len(from)], from) })
		rec.Release()
		if err != nil {
			return err
		}
	}
}

// fieldsFor matches a query's columns with those to write. SELECT * shows the server's own columns,
// which cannot be written: they are left out when that makes the numbers match. Where they make it unclear which columns are
// meant, fewer than all are refused.
func fieldsFor(schema *arrow.Schema, columns int, fewer bool) ([]int, error) {
	all := make([]int, 0, schema.NumFields())
	own := make([]int, 0, schema.NumFields())
	for i, f := range schema.Fields() {
		all = append(all, i)
		if id, ok := rowbatch.ColumnID(f); !ok || id < catalog.SeqColumnID {
			own = append(own, i)
		}
	}
	switch columns {
	case len(all):
		return all, nil
	case len(own):
		return own, nil
	}
	if fewer && len(all) < columns && len(all) == len(own) {
		return all, nil
	}
	return nil, dberr.New(dberr.InvalidSQL, "INSERT has %d target columns, but the query returns %d", columns, len(own))
}
