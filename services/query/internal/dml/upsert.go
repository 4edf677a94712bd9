package dml

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/rowwrite"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

// The rows that an INSERT … ON CONFLICT proposes arrive in a batch. If they belong to one partition, its leader decides
// them (leader.go). Otherwise this file scans for the stored rows that they may conflict with, and decides here.

// keyListMax is how many primary keys one scan looks up.
const keyListMax = 1000

func (r *running) upsert(ctx context.Context, proposed *rowwrite.Batch) (*Result, error) {
	// An earlier attempt may have computed rows for other partitions, and all of them have to be asked.
	if len(proposed.Parts) == 1 && r.atLeader() && (!r.table.Partitioned() || !requestid.Repeated(ctx)) {
		if result, err := r.askLeader(ctx, proposed, proposed.Parts[0]); result != nil || err != nil {
			return result, err
		}
	}
	var encoded [][]byte
	for _, p := range proposed.Parts {
		encoded = append(encoded, p.Writes[0].GetRows()...)
	}
	c := &conflicts{Conflict: r.Plan.Write.Conflict, table: r.table, stored: map[string]*rowwrite.Row{}}
	rows, keys, err := c.decode(encoded, queueOf(r.table, r.env.Identity))
	if err != nil {
		return nil, err
	}
	leave, err := r.writer.queue(ctx, r.env, keys)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := r.findConflicts(ctx, c, rows); err != nil {
		return nil, err
	}
	b := rowwrite.NewBatch(r.config)
	if err := b.CheckRows(); err != nil {
		return nil, err
	}
	for _, p := range proposed.Parts { // a transaction enters the partition even if no row is left for it
		b.Partition(p.Number)
	}
	short := len(encoded) <= shortRowsMax && len(r.Tables) == 0
	if err := r.compute(ctx, b, short, func(s *rowwrite.Statement) error { return s.Upsert(b, encoded, c.lookup) }); err != nil {
		return nil, err
	}
	return r.send(ctx, b, nil)
}

// conflicts are the stored rows that proposed rows may conflict with.
type conflicts struct {
	*tree.Conflict
	table *catalog.Table
	// stored has each row under every one of its keys, by rowwrite.AppendKey.
	stored map[string]*rowwrite.Row
}

// lookup is a rowwrite.Lookup.
func (c *conflicts) lookup(key int, row *rowcodec.Row) (*rowwrite.Row, error) {
	name, _ := rowwrite.AppendKey(nil, c.Conflict, key, row.Values)
	return c.stored[string(name)], nil
}

// decode returns the values of the proposed rows, and the names of the queues of their keys.
func (c *conflicts) decode(encoded [][]byte, queue []byte) (rows [][]datum.Datum, keys []string, err error) {
	for _, e := range encoded {
		row := rowcodec.NewRow(c.table)
		if _, err := rowcodec.DecodeShared(e, c.table, &row); err != nil {
			return nil, nil, err
		}
		rows = append(rows, row.Values)
		for key := range c.Keys {
			if name, ok := rowwrite.AppendKey(queue, c.Conflict, key, row.Values); ok {
				keys = append(keys, string(name))
			}
		}
	}
	return rows, keys, nil
}

// filter matches all rows that have a key in common with a proposed one, and perhaps some more; nil when none can.
func (c *conflicts) filter(rows [][]datum.Datum) *exprv1.Expr {
	var alternatives []*exprv1.Expr
	for _, key := range c.Keys {
		complete := slices.DeleteFunc(slices.Clone(rows), func(row []datum.Datum) bool {
			return slices.ContainsFunc(key, func(position int) bool { return row[position].IsNull() })
		})
		if len(complete) == 0 {
			continue
		}
		var all []*exprv1.Expr
		for _, position := range key {
			args := []*exprv1.Expr{predicate.Column(c.table.Columns[position].ID)}
			for _, row := range complete {
				args = append(args, predicate.Literal(row[position]))
			}
			all = append(all, predicate.Call("in", args...))
		}
		alternatives = append(alternatives, predicate.And(all...))
	}
	if len(alternatives) < 2 {
		return append(alternatives, nil)[0]
	}
	return predicate.Call("or", alternatives...)
}

// findConflicts reads the stored rows, including those that policies hide from the caller.
func (r *running) findConflicts(ctx context.Context, c *conflicts, rows [][]datum.Datum) error {
	var positions []int
	for i := range r.table.Columns {
		if r.config.Upsert || slices.ContainsFunc(c.Keys, func(key []int) bool { return slices.Contains(key, i) }) {
			positions = append(positions, i)
		}
	}
	size := keyListMax
	if len(c.Keys) != 1 || !slices.Equal(c.Keys[0], r.table.Key()) {
		size = max(len(rows), 1) // a scan for other keys may read all rows: do that once
	}
	for some := range slices.Chunk(rows, size) {
		if filter := c.filter(some); filter != nil {
			if err := r.scanConflicts(ctx, c, filter, positions); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *running) scanConflicts(ctx context.Context, c *conflicts, filter *exprv1.Expr, positions []int) error {
	req := &storagev1.ScanRequest{Filter: filter, NowUs: r.env.NowUS}
	for _, p := range positions {
		req.ColumnIds = append(req.ColumnIds, r.table.Columns[p].ID)
	}
	req.ColumnIds = append(req.ColumnIds, catalog.SeqColumnID)
	rows, err := r.writer.Runner.ScanAll(ctx, r.env, r.table, req)
	if err != nil {
		return err
	}
	defer rows.Release()
	work, n := r.writer.Long.Begin(r.env.Identity.UserID), 0
	for {
		rec, err := rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		n += int(rec.NumRows())
		work.Rows(n, func() { c.keep(rec, positions) })
		rec.Release()
	}
}

// keep stores the rows of a batch whose columns are those at positions, and _seq last.
func (c *conflicts) keep(rec arrow.RecordBatch, positions []int) {
	for i := range int(rec.NumRows()) {
		row := rowwrite.NewRow(c.table)
		for j, p := range positions {
			row.Put(p, rowbatch.DatumAt(rec.Column(j), i, c.table.Columns[p].Type))
		}
		row.Seq = uint64(rowbatch.DatumAt(rec.Column(len(positions)), i, catalog.Type{Kind: catalog.BigInt}).AsInt())
		for key := range c.Keys {
			if name, ok := rowwrite.AppendKey(nil, c.Conflict, key, row.Values); ok {
				c.stored[string(name)] = row
			}
		}
	}
}
