package tablejob

// A column that is added with a default that generates ids has no value that all existing rows could show. This file rewrites
// the rows that hold NULL in it. Each rewrite is an ordinary UPDATE that changes nothing itself: while the job lasts, the shard's
// leader generates the value in every UPDATE of such a row (rowfill.Filler.Backfill).

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/shardmap"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/shard"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tableview"
)

const (
	// backfillTimeout bounds what one shard may take. The next attempt skips the rows that have their values.
	backfillTimeout = 6 * time.Hour
	// backfillRowsMax and backfillBytesMax bound one write, whose rows other writers wait for.
	backfillRowsMax  = 500
	backfillBytesMax = 256 << 10
)

// RunBackfill runs a job that gives existing rows their values in new columns. It may run again at any time.
func (j *Jobs) RunBackfill(ctx context.Context, of *catalogv1.Job, p *catalogv1.JobProgress, tell func()) (string, error) {
	t, ok := j.node.Catalog.Table(of.GetTableId())
	if !ok || !t.Backfills(of.GetJobId()) {
		return "", dberr.New(dberr.Conflict, "the column was dropped meanwhile")
	}
	if err := j.backfill(ctx, t, p, tell); err != nil {
		return "", err
	}
	return fmt.Sprintf("the existing rows of %s have values in the new columns", t.QualifiedName()), nil
}

// backfill asks each shard that has rows of a table, if a column needs it. Jobs that validate rows call it first too:
// they may run before the job of that column has ended.
func (j *Jobs) backfill(ctx context.Context, t *catalog.Table, p *catalogv1.JobProgress, tell func()) error {
	if len(unfilledColumns(t)) == 0 {
		return nil
	}
	_, n := j.node.Catalog.Cluster()
	shards := partition.Shards(shardmap.Even(n), t)
	p.UnitsTotal, p.UnitsDone = uint32(len(shards)), 0
	for _, id := range shards {
		tell()
		within, cancel := context.WithTimeout(ctx, backfillTimeout)
		_, err := j.node.ShardLeader(id).Backfill(within, &storagev1.BackfillRequest{Shard: id, TableId: t.ID, CatalogVersion: j.node.Catalog.Version()})
		cancel()
		if err != nil {
			return dberr.New(dberr.CodeOf(err), "give the rows in shard %d their values: %w", id, err)
		}
		p.UnitsDone++
	}
	return nil
}

// unfilledColumns are the ids of the columns in which existing rows may still lack a value.
func unfilledColumns(t *catalog.Table) (ids []uint32) {
	for i := range t.Columns {
		if t.Columns[i].BackfillJob != "" {
			ids = append(ids, t.Columns[i].ID)
		}
	}
	return ids
}

// unfilled reports whether a row lacks a value in such a column.
func unfilled(t *catalog.Table, values []datum.Datum) bool {
	for i := range t.Columns {
		if t.Columns[i].BackfillJob != "" && values[i].IsNull() {
			return true
		}
	}
	return false
}

// Backfill rewrites the rows of a table that lack a generated value, in a shard that this node leads.
func (j *Jobs) Backfill(ctx context.Context, req *storagev1.BackfillRequest) (*storagev1.BackfillResponse, error) {
	r, t, err := j.node.Replicas.FindTable(ctx, req)
	if err != nil {
		return nil, err
	}
	columns := unfilledColumns(t)
	if len(columns) == 0 { // another job has done it
		return &storagev1.BackfillResponse{}, nil
	}
	if err := requireSchema(ctx, r.Shard, t.ID, t.SchemaVersion); err != nil {
		return nil, err
	}
	w := &rewriter{shard: r.Shard, table: t.ID}
	_, err = countIn(ctx, r.Shard, t, search{columns: columns, nulls: len(columns) == 1,
		found: func(_ string, values []datum.Datum) (bool, error) { return unfilled(t, values), nil },
		visit: func(row tableview.Row) error { return w.add(ctx, row) }})
	if err != nil {
		return nil, err
	}
	return &storagev1.BackfillResponse{}, w.flush(ctx)
}

// rewriter collects the keys of rows of one partition, and rewrites the rows as they are by then.
type rewriter struct {
	shard *shard.Shard
	table uint32
	owner string
	keys  [][]byte
}

func (w *rewriter) add(ctx context.Context, row tableview.Row) error {
	if row.Owner != w.owner || len(w.keys) == backfillRowsMax {
		if err := w.flush(ctx); err != nil {
			return err
		}
	}
	w.owner, w.keys = row.Owner, append(w.keys, bytes.Clone(row.Key[row.Partition:]))
	return nil
}

// flush rewrites the collected rows. Retries end: a row that another writer has changed has its value, and drops out.
func (w *rewriter) flush(ctx context.Context) error {
	for len(w.keys) > 0 {
		if err := ctx.Err(); err != nil {
			return dberr.FromStatus(err)
		}
		t, ok := w.shard.Catalog.Table(w.table)
		if !ok {
			return dberr.New(dberr.TableNotFound, "table %d was dropped", w.table)
		}
		done, err := w.rewriteSome(ctx, t)
		now, ok := w.shard.Catalog.Table(w.table)
		altered := ok && now.SchemaVersion != t.SchemaVersion
		switch {
		case err == nil:
			w.keys = w.keys[done:]
		case w.shard.Erasing(w.owner) != "":
			w.keys = nil
		case dberr.Is(err, dberr.Conflict), dberr.Is(err, dberr.SchemaChanged) && altered:
		default:
			return err
		}
	}
	return nil
}

// rewriteSome handles the first keys, as many as fit into one write, and returns their number.
func (w *rewriter) rewriteSome(ctx context.Context, t *catalog.Table) (done int, err error) {
	write := &storagev1.TableWrite{TableId: t.ID, SchemaVersion: t.SchemaVersion, Operation: storagev1.Operation_OPERATION_UPDATE, Unpublished: true}
	stored, row := w.shard.NewRows(ctx), rowcodec.NewRow(t)
	for size := 0; done < len(w.keys) && size < backfillBytesMax; done++ {
		current, err := stored.Find(t, w.owner, w.keys[done])
		if err != nil {
			return 0, err
		}
		if !current.Live {
			continue
		}
		if err := rowcodec.DecodeStored(current.Row, t, &row); err != nil {
			return 0, err
		}
		if unfilled(t, row.Values) {
			write.Rows, write.ExpectedSeqs = append(write.Rows, rowcodec.Append(nil, t, &row)), append(write.ExpectedSeqs, current.Seq)
			size += len(current.Row)
		}
	}
	// A write without rows is sent too: it confirms that this node still leads, and has read the newest rows.
	identity := catalog.IdentityToProto(catalog.Identity{UserID: w.owner, Role: catalog.RoleSystem})
	_, err = w.shard.Write(ctx, &storagev1.WriteRequest{Identity: identity, Shard: w.shard.ID(), UserId: w.owner, Writes: []*storagev1.TableWrite{write}})
	if err != nil && t.Kind.PerUser() && dberr.Is(err, dberr.CheckViolation) { // its text may quote the row, and the job's error is shown and logged
		err = dberr.New(dberr.CheckViolation, "a row of some user would violate a CHECK constraint of %s with its new value", t.QualifiedName())
	}
	return done, err
}
