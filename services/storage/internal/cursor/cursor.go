// Package cursor reads the rows of table scans from one snapshot of a storage node.
//
// A View (view.go, partition.go, condition.go) is the snapshot. A Cursor chooses its accesses once (access.go). Each Seek
// turns the values of the terms into ranges (ranges.go) and spans of keys (spans.go). The rows then come from the table
// (table.go), along an index (index.go) or from collected keys (picks.go), with single rows found by lookup.go and
// cached spans by replay.go. They are decoded and tested in row.go, and sorted if necessary in sort.go and best.go.
// DESIGN.md has the reasons.
//
// It is one package because a cursor switches between its ways of reading in the middle of a scan.
package cursor

import (
	"cmp"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/indexuse"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

const (
	// orderedAllowance is how many rows an access in the wanted order may reject in its first turn, in addition to two
	// for each wanted row. collectingAllowance is the same for an access that collects, whose rows cost less.
	orderedAllowance    = 64
	collectingAllowance = 1024
	// seekWork is the work of a seek, in the bytes of builtin.Env.Work: about eight rows.
	seekWork = 2048
	// turnCheckpoints is how long a long statement keeps its turn.
	turnCheckpoints = 32
	// keptBytesMax is how much memory an execution may have needed for its cursor to keep the buffers afterwards.
	keptBytesMax = 64 << 10
)

// An access gives up with one of these errors, and Cursor.retry continues with another.
var (
	errAllowance = errors.New("the access has used its allowance")
	errWide      = errors.New("the index leaves so many rows that the table is faster")
)

// Cursor implements rowexec.Cursor for a TableScan.
type Cursor struct {
	partition *Partition
	node      *tree.Node
	order     []catalog.IndexColumn

	// The strategy was chosen for this table, and for a condition with this shape and these columns.
	table            *catalog.Table
	conditionShape   indexuse.Shape
	conditionColumns []uint32
	strategy

	// env is nil before the first Seek of an execution.
	env     *builtin.Env
	request *rowexec.Request
	// ranges are those of the terms and the condition. alternative is scratch memory for those of Scan.AnyOf.
	ranges, alternative ranges

	// access is nil after the last row. waiting is its rival, if that still competes.
	access, waiting *access
	// wasted counts the rows that the access has rejected or collected. With a rival it may reach allowance.
	wasted, allowance, turns int
	// returned counts the rows since Seek. skip is how many of them the access has yet to pass over.
	returned, skip int
	// held is the memory that is needed now, and charged the most that was needed in this execution.
	held, charged int

	row     row
	spans   spans
	lookup  lookup
	rows    tableRows
	entries entries
	picks   picks
	sorter  sorter
}

// Cursor implements rowexec.Source.
func (v *View) Cursor(n *tree.Node) (rowexec.Cursor, error) {
	if n.Op != tree.TableScan || n.Scan == nil {
		return nil, dberr.New(dberr.Unsupported, "a storage node cannot run the operator %q", n.Op)
	}
	if n.Scan.Table < 0 || n.Scan.Table >= len(v.Partitions) || len(n.Slots) != len(n.Scan.Columns) {
		return nil, dberr.New(dberr.InvalidArgument, "a scan must name one of the plan's %d tables and have a slot for each column", len(v.Partitions))
	}
	for _, term := range slices.Concat(n.Scan.Terms, slices.Concat(n.Scan.AnyOf...)) {
		if restrictions[term.Op] == 0 {
			return nil, dberr.New(dberr.Unsupported, "this node cannot scan with the operator %q", term.Op)
		}
	}
	return v.NewCursor(n), nil
}

// NewCursor makes the cursor of a valid TableScan. It reads no expressions: their values come with each Seek.
func (v *View) NewCursor(n *tree.Node) *Cursor {
	c := &Cursor{partition: &v.Partitions[n.Scan.Table], node: n}
	for _, o := range n.Scan.Order {
		c.order = append(c.order, catalog.IndexColumn{ID: o.Column, Descending: o.Descending, NullsFirst: o.NullsFirst})
	}
	return c
}

// prepare chooses the strategy, unless that of the previous execution still applies.
func (c *Cursor) prepare() error {
	p, scan := c.partition, c.node.Scan
	if c.table == p.Table && slices.Equal(c.conditionShape, p.condition.shape) && slices.Equal(c.conditionColumns, p.condition.columns) {
		return nil
	}
	terms := slices.Concat(scan.Terms, slices.Concat(scan.AnyOf...))
	for _, id := range slices.Concat(scan.Columns, termColumns(terms), idsOf(c.order)) {
		if _, ok := p.Table.AnyColumn(id); !ok {
			return dberr.New(dberr.ColumnNotFound, "scan: %s has no column with id %d", p.Table.QualifiedName(), id)
		}
	}
	c.table, c.conditionShape, c.conditionColumns = p.Table, p.condition.shape, p.condition.columns
	c.strategy, c.row = choose(c.node, c.order, p), newRow(p.Table)
	return nil
}

// Seek implements rowexec.Cursor.
func (c *Cursor) Seek(env *builtin.Env, r *rowexec.Request) error {
	if c.env == nil {
		if err := c.prepare(); err != nil {
			return err
		}
		c.row.user = c.partition.user
	}
	c.env, c.request, c.access, c.held, c.returned, c.turns = env, r, nil, 0, 0, 0
	c.ranges.reset(c.partition.condition.ranges)
	if err := c.ranges.restrict(c, c.node.Scan.Terms, r.Terms); err != nil || c.ranges.empty {
		return err
	}
	first := c.first
	if c.waiting = c.rival; !c.partition.indexed {
		first, c.waiting = c.strategy.table, nil
	}
	if err := c.start(first); err != nil {
		return c.retry(err)
	}
	return nil
}

// PrefersTable reports whether reading the table is faster than any index. Call Seek afterwards.
func (c *Cursor) PrefersTable(env *builtin.Env, r *rowexec.Request) (bool, error) {
	err := c.Seek(env, r)
	if err != nil || c.access == nil || c.access.method != byIndex {
		return err == nil && c.access != nil && c.access.method == byKey, err
	}
	for more := true; more && err == nil; {
		if more, err = c.entries.next(c); more {
			err = cmp.Or(c.checkWidth(c.entries.count), env.Step())
		}
	}
	if errors.Is(err, errWide) {
		return true, nil
	}
	return false, err
}

// TakeTurns returns a builtin.Env.Checkpoint that lets other long work run every few milliseconds.
func TakeTurns(work *longwork.Work) func(steps int64) error {
	checkpoints := 0
	return func(int64) error {
		if checkpoints++; checkpoints%turnCheckpoints == 0 {
			work.Pause()()
		}
		return nil
	}
}

// start begins an access from its first row.
func (c *Cursor) start(a *access) (err error) {
	c.access, c.skip, c.wasted, c.allowance = a, c.returned, 0, 0
	if c.waiting != nil {
		c.allowance = orderedAllowance
		if a.collects() {
			c.allowance = collectingAllowance
		}
		c.allowance = (c.allowance + 2*int(min(c.request.Rows, 1<<20))) << min(c.turns, 32)
	}
	switch a.method {
	case byKey:
		err = c.rows.start(c, &a.paths[0])
	case byIndex:
		err = c.entries.start(c, &a.paths[0])
	case byPicking:
		err = c.picks.collect(c)
	}
	if err != nil || !a.sorted {
		return err
	}
	return c.sorter.fill(c)
}

// retry continues with another access after one has given up. Every access of a scan has the same total order, so the
// new one passes over as many rows as were returned. Rivals take turns with an allowance that doubles, which bounds the
// work by a small multiple of what the better one needs.
func (c *Cursor) retry(err error) error {
	for err != nil {
		next := c.waiting
		switch {
		case errors.Is(err, errAllowance):
			c.waiting = c.access
			c.turns++
		case errors.Is(err, errWide):
			if c.waiting = nil; next == nil {
				next = c.strategy.table
			}
		default:
			c.access = nil
			return c.partition.view.explain(err)
		}
		c.held = 0
		err = c.start(next)
	}
	return nil
}

// canSwitch reports whether another access can continue the scan. Accesses differ in which rows outside Scan.AnyOf they
// return, so the count of returned rows is no position in such a scan.
func (c *Cursor) canSwitch() bool { return c.returned == 0 || len(c.node.Scan.AnyOf) == 0 }

// waste counts a row that was read and cannot be returned now.
func (c *Cursor) waste() error {
	if c.wasted++; c.allowance > 0 && c.wasted >= c.allowance {
		return errAllowance
	}
	return nil
}

// Next implements rowexec.Cursor.
func (c *Cursor) Next(frame []datum.Datum) (ok bool, err error) {
	for c.access != nil {
		if c.access.sorted {
			ok, err = c.sorter.next(c, frame)
		} else if ok, err = c.match(); ok {
			err = c.output(frame)
		}
		switch {
		case err != nil:
			if err := c.retry(err); err != nil {
				return false, err
			}
		case !ok:
			c.access = nil
		case c.skip > 0:
			c.skip--
		default:
			if c.returned++; !c.canSwitch() {
				c.waiting, c.allowance = nil, 0
			}
			return true, nil
		}
	}
	return false, nil
}

// match moves c.row to the next row of the access that satisfies the terms and the condition.
func (c *Cursor) match() (ok bool, err error) {
	for {
		if err := c.env.Step(); err != nil {
			return false, err
		}
		switch c.access.method {
		case byKey:
			ok, err = c.rows.next(c)
		case byIndex:
			ok, err = c.nextByIndex()
		case byPicking:
			ok, err = c.picks.next(c)
		}
		if !ok || err != nil {
			return false, err
		}
		if ok, err = c.accepts(); ok || err != nil {
			return err == nil, err
		}
		if err := c.waste(); err != nil {
			return false, err
		}
	}
}

// buildSpans fills c.spans for a path whose keys start with prefix.
func (c *Cursor) buildSpans(p *path, prefix []byte, reverse bool) error {
	c.spans.reset()
	if p.alternatives == nil {
		c.spans.add(prefix, p.bounding, &c.ranges, c.conditionShape)
	}
	for _, i := range p.alternatives {
		values := c.request.AnyOf[i]
		if values == nil {
			continue
		}
		c.alternative.reset(c.ranges.list)
		if err := c.alternative.restrict(c, c.node.Scan.AnyOf[i], values); err != nil {
			return err
		}
		before := len(c.spans.list)
		if !c.alternative.empty {
			c.spans.add(prefix, p.bounding, &c.alternative, c.conditionShape)
		}
		if err := c.hold((len(c.spans.list) - before) * pointBytes); err != nil {
			return err
		}
	}
	if err := c.hold(len(c.spans.memory)); err != nil {
		return err
	}
	return c.spans.finish(c.env, reverse)
}

// hold charges the statement for more memory of the current access.
func (c *Cursor) hold(bytes int) error {
	if c.held += bytes; c.held <= c.charged {
		return nil
	}
	if err := c.env.Budget.Charge(c.held - c.charged); err != nil {
		return err
	}
	c.charged = c.held
	return nil
}

// Close implements rowexec.Cursor.
func (c *Cursor) Close() error {
	if c.env == nil {
		return nil
	}
	c.rows.close()
	c.lookup.close()
	c.entries.close(c)
	c.env.Budget.Release(c.charged)
	if c.charged > keptBytesMax {
		c.ranges, c.alternative, c.spans, c.picks, c.sorter = ranges{}, ranges{}, spans{}, picks{}, sorter{}
	}
	c.row.values.Reset()
	c.row.version.Row, c.row.key = nil, nil
	c.env, c.request, c.access, c.charged = nil, nil, nil, 0
	return nil
}
