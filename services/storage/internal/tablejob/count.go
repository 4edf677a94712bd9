package tablejob

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/faultpoint"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/rowcheck"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/entry"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/manifest"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/shard"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tableview"
)

// A column becomes NOT NULL in two steps: first a version of the table refuses new NULLs, then the rows there are looked at. In between every
// shard is told in its log to take no rows of earlier versions any more: a leader whose catalog is behind may have decided some.

// requireSchema returns when no row of an earlier version of a table can be written any more, whoever leads the shard.
func requireSchema(ctx context.Context, sh *shard.Shard, table, version uint32) error {
	term, err := sh.LeaderTerm()
	if err != nil {
		return err
	}
	_, err = sh.Change(ctx, term, &entry.Schema{Table: table, Version: version})
	return err
}

// count are the rows that are in the way of a change.
type count struct {
	Rows, Partitions uint64
	// Key is the primary key of the first of them, in the order of keys; empty for USER tables.
	Key string
}

// search says which rows are counted.
type search struct {
	// columns are those that found looks at. The values are in the order of the table's columns.
	columns []uint32
	found   func(owner string, values []datum.Datum) (bool, error)
	// nulls: only rows with NULL in the only column are found, of which the statistics of segments tell.
	nulls bool
	// visit, if set, is given each row that is counted.
	visit func(tableview.Row) error
}

// withNull finds the rows that hold NULL in a column.
func withNull(t *catalog.Table, column uint32) search {
	at, _ := t.Position(column)
	return search{columns: []uint32{column}, nulls: true, found: func(_ string, values []datum.Datum) (bool, error) { return values[at].IsNull(), nil }}
}

// breaking finds the rows that break a CHECK constraint.
func breaking(t *catalog.Table, check *catalog.Check, now time.Time) (search, error) {
	c, err := rowcheck.CompileConstraint(t, check)
	if err != nil {
		return search{}, err
	}
	return search{columns: check.ColumnIDs, found: func(owner string, values []datum.Datum) (bool, error) {
		broken, err := c.Broken(&predicate.Env{NowUS: now.UnixMicro(), UserID: owner}, values)
		if err != nil && t.Kind.PerUser() { // its text quotes the value, and the job's error is shown and logged
			err = dberr.New(dberr.CodeOf(err), "the condition of constraint \"%s\" cannot be evaluated for a row of some user", check.Name)
		}
		return broken, err
	}}, nil
}

// countIn counts rows of a table. It reads the hot rows, and the segments that may have such rows.
func countIn(ctx context.Context, sh *shard.Shard, t *catalog.Table, of search) (n count, err error) {
	if err := sh.ReadBarrier(ctx); err != nil {
		return n, err
	}
	c := &counter{shard: sh, View: tableview.View{Shard: sh.ID(), Table: t, Snap: sh.NewSnapshot(), Cold: sh.Cold},
		search: of, values: rowcodec.NewRow(t), chosen: rowcodec.NewProjection(t, of.columns), owners: map[string]bool{}}
	defer func() { err = errors.Join(err, c.Snap.Close()) }()
	if err := c.EachHot(ctx, c.look); err != nil {
		return n, err
	}
	if err := faultpoint.Hit("nulls/hot"); err != nil {
		return n, err
	}
	err = c.EachCold(ctx, c.within, c.look)
	c.count.Partitions = uint64(len(c.owners))
	return c.count, err
}

// counter looks at the rows of a table, in one view.
type counter struct {
	tableview.View
	search
	shard  *shard.Shard
	chosen *rowcodec.Projection
	values rowcodec.Row
	count  count
	// owners are those of partitions with such rows, at most ownersMax.
	owners map[string]bool
	// first is the key of the first such row of a SHARED table.
	first []byte
}

// ownersMax bounds the partitions that are counted: the answer is for people, who learn as much from it.
const ownersMax = 100_000

// look counts a row if it is there and in the way.
func (c *counter) look(row tableview.Row) error {
	if row.Deleted {
		return nil
	}
	if err := c.chosen.DecodeShared(row.Row, &c.values); err != nil {
		return err
	}
	if found, err := c.found(row.Owner, c.values.Values); err != nil || !found {
		return err
	}
	if c.shard.Erasing(row.Owner) != "" { // it goes anyway
		return nil
	}
	c.count.Rows++
	if len(c.owners) < ownersMax {
		c.owners[row.Owner] = true
	}
	if !c.Table.Kind.PerUser() {
		if c.first == nil || bytes.Compare(row.Key, c.first) < 0 {
			c.first, c.count.Key = bytes.Clone(row.Key), c.keyText(row.Key[row.Partition:])
		}
	}
	if c.visit != nil {
		return c.visit(row)
	}
	return nil
}

// keyText is a primary key as people read it.
func (c *counter) keyText(key []byte) string {
	var parts []string
	for i := range c.Table.Key() {
		d, rest, err := keycodec.DecodeDatum(key)
		if err != nil {
			return ""
		}
		column := c.Table.KeyColumn(i)
		parts, key = append(parts, column.Name+" = "+datum.FormatText(d, column.Type)), rest
	}
	return strings.Join(parts, ", ")
}

// within reads what segments may have of such rows, unless the partition's user is erased: its files may be gone.
func (c *counter) within(entries []manifest.Entry) (cold.Range, bool) {
	rng := cold.Range{Table: c.Table, Columns: cold.Columns(c.columns)}
	suspects := false
	for _, e := range entries {
		if !c.mayHold(e) {
			continue
		}
		suspects = true
		if rng.Low == nil || bytes.Compare(e.GetKeyMin(), rng.Low) < 0 {
			rng.Low = e.GetKeyMin()
		}
		if end := keycodec.PrefixEnd(e.GetKeyMax()); rng.High == nil || bytes.Compare(end, rng.High) > 0 {
			rng.High = end
		}
	}
	return rng, suspects && c.shard.Erasing(entries[0].User) == ""
}

// mayHold reports whether a segment may have such rows. One from before a column does not list it.
func (c *counter) mayHold(e manifest.Entry) bool {
	for _, column := range e.GetColumns() {
		if c.nulls && column.GetColumnId() == c.columns[0] {
			return column.GetNulls() > 0
		}
	}
	return true
}
