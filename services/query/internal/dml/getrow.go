package dml

// Most statements that change a row name it by its primary key. This file reads such a row with one point lookup at the
// shard's leader, in its stored encoding. A scan would be planned, open iterators on both tiers, and convert the row to
// Arrow and back.

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/storedrow"
)

// onlyKey returns the primary key of the only row that a filter can match, or nil if it can match several.
func onlyKey(t *catalog.Table, terms []predicate.Term) []datum.Datum {
	key := make([]datum.Datum, len(t.Key()))
	for i := range key {
		column := t.KeyColumn(i).ID
		at := slices.IndexFunc(terms, func(t predicate.Term) bool { return t.Column == column && t.Op == predicate.OpIn && len(t.Values) == 1 })
		if at < 0 {
			return nil
		}
		key[i] = terms[at].Values[0]
	}
	return key
}

// byKey reports whether a point lookup can replace the scan, which also applies the policies for SELECT.
func (c *change) byKey() bool { return c.key != nil && !c.table.Guards(c.id.Role) }

func canGetRow(env *plan.Env, t *catalog.Table) bool {
	return env.Transaction == nil && t.Kind != catalog.StreamTable
}

// matching visits the rows that the condition of an UPDATE or DELETE chooses. They have at least the columns at positions.
func (w *Writer) matching(ctx context.Context, c *change, positions []int, each func(*storedrow.Row) error) error {
	if c.byKey() {
		row, done, err := w.getRow(ctx, c.env, &c.target, c.key)
		if err != nil || done && row == nil {
			return err
		}
		if done {
			if matches, err := c.condition.Matches(predicateEnv(c.env), row); err != nil || !matches {
				return err
			}
			clear(row.Set) // a DELETE sends the columns that are set
			for _, position := range positions {
				row.Set[position] = true
			}
			return each(row)
		}
	}
	return w.scan(ctx, c.env, c.table, c.filter, positions, each)
}

// getRow reads the row that has a primary key, whatever the table's policies say; row is nil if there is none. done is false
// if only a scan can read it: a transaction must see its own writes, and a node of an earlier release has no GetRow.
func (w *Writer) getRow(ctx context.Context, env *plan.Env, tg *target, key []datum.Datum) (row *storedrow.Row, done bool, err error) {
	t := tg.table
	if !canGetRow(env, t) {
		return nil, false, nil
	}
	if err := access.Read(tg.id, t); err != nil {
		return nil, true, err
	}
	row = storedrow.New(t)
	for i, position := range t.Key() {
		row.Put(position, key[i])
	}
	place, err := tg.placeOf(&row.Row)
	if err != nil {
		return nil, true, err
	}
	resp, err := w.Storage.GetRow(ctx, &storagev1.GetRowRequest{Identity: catalog.IdentityToProto(tg.id), Shard: place.Shard, UserId: place.Owner,
		CatalogVersion: tg.version, TableId: t.ID, SchemaVersion: t.SchemaVersion, Key: rowcodec.Append(nil, t, &row.Row)})
	if dberr.Is(err, dberr.Unsupported) {
		return nil, false, nil
	}
	if err != nil || len(resp.GetRow()) == 0 {
		return nil, true, err
	}
	if err := rowcodec.DecodeStored(resp.GetRow(), t, &row.Row); err != nil {
		return nil, true, err
	}
	row.Seq = resp.GetSeq()
	return row, true, nil
}

// placeOf returns the partition of a row that has its primary key, which includes the partition column.
func (tg *target) placeOf(row *rowcodec.Row) (partition.Place, error) {
	t := tg.table
	if !t.Partitioned() {
		return partition.Home(tg.shards, t, tg.id.UserID), nil
	}
	position, _ := t.Position(t.PartitionColumnID)
	n, err := partition.Of(t, row.Values[position])
	return partition.At(tg.shards, t, n), err
}
