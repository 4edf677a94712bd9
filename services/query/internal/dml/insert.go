package dml

// An INSERT arrives as a parse tree with its parameters. This file binds it to the newest version of the table, once for all requests with the same
// text, and computes the rows. They collect in a batch (batch.go), one part for each partition, which send.go writes. UPDATE and DELETE do the
// same with the rows that they read (change.go).

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// PreparedInsert is an INSERT bound to a version of its table. It is immutable and may be run by many
// callers: with it, an INSERT whose text was seen before costs the conversion of its parameters.
type PreparedInsert struct {
	namespace string // the default namespace it was bound in
	declared  bool   // see plan.Env: what RETURNING * stands for
	params    int    // how many it was bound with
	table     *catalog.Table
	positions []int
	rows      [][]cell
	returning *returning
	conflict  *conflict
	// engine says that a value needs the query engine: all rows are then computed by it.
	engine bool
	// once says that values of parameters went into the binding (RETURNING $1), so it is not kept.
	once bool
}

func (p *PreparedInsert) valid(state *catalogview.State, env *plan.Env) bool {
	return p != nil && p.namespace == env.Namespace && p.params == len(env.Params) && state.Tables[p.table.ID] == p.table &&
		(p.returning == nil || p.declared == env.Declared)
}

// Insert executes INSERT once. slot, when given, keeps the prepared form between calls with the same text.
func (w *Writer) Insert(ctx context.Context, env *plan.Env, s *sqlfront.Insert, slot *atomic.Pointer[PreparedInsert], sent *Sent) (*Result, error) {
	state := w.Catalog.State()
	var p *PreparedInsert
	if slot != nil {
		p = slot.Load()
	}
	if !p.valid(state, env) {
		var err error
		if p, err = prepare(state, env, s); err != nil {
			return nil, err
		}
		if slot != nil && !p.once {
			slot.Store(p)
		}
	}
	tg, err := w.insertable(ctx, env, state, p)
	if err != nil {
		return nil, err
	}
	looks := p.conflict.looks(env)
	how := handling{returns: p.returning != nil, upsert: looks && p.conflict.change != nil}
	if p.conflict != nil && !looks {
		how.onConflict = storagev1.OnConflict_ON_CONFLICT_DO_NOTHING
	}
	b := tg.newBatch(storagev1.Operation_OPERATION_INSERT, how, w.Long)
	if env.Transaction != nil || p.returning != nil || looks {
		b.complete = func(row *rowcodec.Row) error { return w.complete(env, b, row) }
		if err := b.checkRows(predicateEnv(env)); err != nil {
			return nil, err
		}
	}
	switch {
	case s.Select != nil:
		err = w.fillFromQuery(ctx, env, s.Select, p.positions, len(s.Columns) == 0, b)
	case p.engine:
		err = w.fillFromQuery(ctx, env, p.valuesQuery(s), p.positions, false, b)
	default:
		err = w.fill(env, p, b)
	}
	if err != nil {
		return nil, err
	}
	if looks {
		leave, err := w.resolve(ctx, env, p.conflict, b)
		if err != nil {
			return nil, err
		}
		defer leave()
		sent.conflict = p.conflict
	}
	return w.send(ctx, env, b, sent, "Inserted", p.returning)
}

// insertable binds the table of an INSERT for the caller.
func (w *Writer) insertable(ctx context.Context, env *plan.Env, state *catalogview.State, p *PreparedInsert) (tg target, err error) {
	if tg, err = bind(state, env.Identity, p.table); err != nil || !p.table.Guards(env.Identity.Role) {
		return tg, err
	}
	updates := p.conflict != nil && p.conflict.change != nil
	if updates {
		if err := tg.by(ctx, w.Runner.Policies, env.NowUS, catalog.PolicyUpdate, true); err != nil {
			return tg, err
		}
		tg.changes = tg.allowed
	}
	return tg, tg.by(ctx, w.Runner.Policies, env.NowUS, catalog.PolicyInsert, p.returning != nil || p.conflict != nil && p.conflict.named)
}

// prepare binds an INSERT to the newest version of its table.
func prepare(state *catalogview.State, env *plan.Env, s *sqlfront.Insert) (*PreparedInsert, error) {
	t, err := table(state, env.Namespace, s.Table)
	if err != nil {
		return nil, err
	}
	p := &PreparedInsert{namespace: env.Namespace, declared: env.Declared, params: len(env.Params), table: t}
	if p.positions, err = writableAll(t, s.Columns); err != nil {
		return nil, err
	}
	if p.conflict, err = newConflict(t, s, env); err != nil {
		return nil, err
	}
	p.once = p.conflict != nil && p.conflict.once
	if s.Returning != nil {
		if p.returning, err = newReturning(t, s.Table, s.Alias, s.Tree, s.Returning, env); err != nil {
			return nil, err
		}
		p.once = p.once || slices.ContainsFunc(s.Returning, func(n *ast.Node) bool { return ast.HasParams(n) })
	}
	if s.Select == nil {
		err = p.prepareRows(s, env)
	}
	return p, err
}

// prepareRows classifies the values of VALUES.
func (p *PreparedInsert) prepareRows(s *sqlfront.Insert, env *plan.Env) error {
	p.rows = make([][]cell, len(s.Rows))
	defaults := false
	if len(s.Columns) == 0 && len(s.Rows) > 0 {
		p.positions = first(p.positions, len(s.Rows[0]))
	}
	for i, values := range s.Rows {
		if len(values) == 0 { // DEFAULT VALUES
			continue
		}
		if err := checkCount(len(values), len(p.positions)); err != nil {
			return err
		}
		cells := make([]cell, len(values))
		for j, node := range values {
			column := &p.table.Columns[p.positions[j]]
			var err error
			if cells[j], err = newCell(node, column, s.Tree, env); dberr.Is(err, dberr.Unsupported) {
				p.engine, err = true, nil
			}
			if err != nil {
				return cellError(err, column, i+1)
			}
			defaults = defaults || cells[j].kind == cellDefault
		}
		p.rows[i] = cells
	}
	if p.engine && defaults {
		return dberr.New(dberr.Unsupported, "DEFAULT cannot be used in VALUES together with an expression that needs the query engine")
	}
	return nil
}

// cellError names the place of a conversion error; other errors have one of their own.
func cellError(err error, c *catalog.Column, row int) error {
	switch dberr.CodeOf(err) {
	case dberr.InvalidSQL, dberr.ColumnNotFound, dberr.Internal:
		return err
	}
	return assignError(err, c, row)
}

func checkCount(values, columns int) error {
	switch {
	case values > columns:
		return dberr.New(dberr.InvalidSQL, "INSERT has more expressions than target columns (%d for %d)", values, columns)
	case values < columns:
		return dberr.New(dberr.InvalidSQL, "INSERT has more target columns than expressions (%d for %d)", columns, values)
	}
	return nil
}

// first returns the columns that n values are for when an INSERT names none: the first n. The others get their defaults.
func first(positions []int, n int) []int { return positions[:min(n, len(positions))] }

// fill computes the rows of VALUES.
func (w *Writer) fill(env *plan.Env, p *PreparedInsert, b *batch) error {
	return b.work.Pieces(len(p.rows), func(from, to int) error {
		for i, cells := range p.rows[from:to] {
			b.row.Reset()
			for j := range cells {
				if err := w.fillCell(env, &cells[j], p.positions[j], from+i+1, b); err != nil {
					return err
				}
			}
			if err := b.add(); err != nil {
				return err
			}
		}
		return nil
	})
}

func (w *Writer) fillCell(env *plan.Env, c *cell, position, row int, b *batch) error {
	switch c.kind {
	case cellDefault: // absent: the storage role fills it in
		return nil
	case cellConstant:
		b.row.Put(position, c.value)
		return nil
	}
	v, err := c.eval(env, w)
	if err != nil {
		return cellError(err, &b.table.Columns[position], row)
	}
	return b.put(position, v, row)
}

// fillFromQuery reads the rows of INSERT … SELECT, batch by batch. Fewer than all columns may come if the statement names none.
func (w *Writer) fillFromQuery(ctx context.Context, env *plan.Env, s *sqlfront.Select, positions []int, fewer bool, b *batch) error {
	rows, err := w.Runner.Select(ctx, *env, s)
	if err != nil {
		return err
	}
	defer rows.Release()
	from, err := fieldsFor(rows.Schema(), len(positions), fewer)
	if err != nil {
		return err
	}
	positions = first(positions, len(from))
	for {
		rec, err := rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		b.work.Rows(b.rows+int(rec.NumRows()), func() { err = b.addRecord(rec, positions, from) })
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
