package exec

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
)

const (
	// copyAfterSeeks is the first number of requests after which a cursor tries to copy its table. It tries again
	// whenever the number has quadrupled.
	copyAfterSeeks = 8
	// rowsPerSeek is how many rows are copied in the time of one request.
	rowsPerSeek = 256
)

// remoteCursor reads a stored table with scan requests. As the inner side of a join it looks up a batch of keys in one
// request. Any other repeated scan sends one request each time, until copying the table has become cheaper.
type remoteCursor struct {
	batchCursor
	table *bind.Table
	ids   []uint32
	// termColumns are the positions of the terms' columns in a row, and values the terms' current values.
	termColumns []int
	values      [][]datum.Datum
	// checked are the terms that the request does not enforce.
	checked []int

	seeks, nextCopy int
	// copied holds the rows by the value of the term keyTerm, or all under one key if that is -1.
	copied  map[string][][]datum.Datum
	keyTerm int
	// prefetched is the same for the keys of the current batch, including those without rows. prefetchedBytes is its charge,
	// and tooMany says that the keys of a batch had more rows than may be kept.
	prefetched      map[string][][]datum.Datum
	prefetchedBytes int
	tooMany         bool
	// inMemory says that the rows of the current Seek are in matches.
	inMemory bool
	matches  [][]datum.Datum
}

func newRemoteCursor(x *localExecution, n *tree.Node, t *bind.Table) *remoteCursor {
	c := &remoteCursor{batchCursor: batchCursor{x: x, node: n}, table: t, ids: slices.Clone(n.Scan.Columns), nextCopy: copyAfterSeeks}
	for _, term := range n.Scan.Terms {
		if !slices.Contains(c.ids, term.Column) && (!isFixed(term) || term.Op == tree.In) {
			c.ids = append(c.ids, term.Column)
		}
		c.termColumns = append(c.termColumns, slices.Index(c.ids, term.Column))
	}
	for i, id := range c.ids {
		column, _ := t.Stored.AnyColumn(id)
		c.columns, c.positions = append(c.columns, *column), append(c.positions, i)
	}
	c.keyTerm = slices.IndexFunc(n.Scan.Terms, func(t tree.Term) bool { return t.Op == tree.Eq && !isFixed(t) })
	c.row, c.values = make([]datum.Datum, len(c.ids)), make([][]datum.Datum, len(n.Scan.Terms))
	return c
}

// Seek implements rowexec.Cursor.
func (c *remoteCursor) Seek(env *builtin.Env, r *rowexec.Request) error {
	c.stop()
	c.env = env
	var key []byte
	if c.keyTerm >= 0 {
		key = c.keyOf(r.Terms[c.keyTerm])
	}
	if c.matches, c.inMemory = c.prefetched[string(key)]; !c.inMemory {
		if c.seeks++; c.copied == nil && c.seeks == c.nextCopy && c.keepsOrder() {
			c.nextCopy *= 4
			var err error
			if c.copied, _, err = c.copyRows(r, nil, c.seeks*rowsPerSeek); err != nil {
				return err
			}
		}
		c.matches, c.inMemory = c.copied[string(key)], c.copied != nil
	}
	if !c.inMemory {
		return c.request(r, false, nil)
	}
	c.check(r, func(t tree.Term, d datum.Datum) bool { return !isFixed(t) || !sendable(t, d) })
	return nil
}

func (c *remoteCursor) keyOf(d datum.Datum) []byte {
	return c.node.Scan.Terms[c.keyTerm].Value.Type.KeyEncoder()(nil, d)
}

// keepsOrder reports whether a request for many keys returns the rows of each in the order of the scan.
func (c *remoteCursor) keepsOrder() bool {
	return len(c.node.Scan.Order) == 0 || !c.table.Stored.Partitioned()
}

// KeyTerm implements rowexec.Prefetcher. A scan with a limit would read far more rows in a batch than it needs.
func (c *remoteCursor) KeyTerm() int {
	if c.keyTerm < 0 || c.node.Limit != nil || !c.keepsOrder() || c.node.Scan.Terms[c.keyTerm].Value.Type.IsArray() {
		return -1
	}
	return c.keyTerm
}

// Prefetch implements rowexec.Prefetcher.
func (c *remoteCursor) Prefetch(env *builtin.Env, r *rowexec.Request, keys []datum.Datum) (err error) {
	c.stop()
	env.Budget.Release(c.prefetchedBytes)
	if c.env, c.prefetched, c.prefetchedBytes = env, nil, 0; c.copied != nil || c.tooMany {
		return nil
	}
	term := tree.Term{Column: c.node.Scan.Terms[c.keyTerm].Column, Op: tree.In}
	among := plan.TermFilter([]tree.Term{term}, []datum.Datum{datum.List(keys...)})
	c.prefetched, c.prefetchedBytes, err = c.copyRows(r, among, len(keys)*rowsPerSeek)
	if c.tooMany = c.prefetched == nil; c.tooMany {
		return err
	}
	for _, d := range keys {
		if key := string(c.keyOf(d)); c.prefetched[key] == nil {
			c.prefetched[key] = nil
		}
	}
	return nil
}

// check notes the terms that Next has to evaluate, and returns the filter of the others.
func (c *remoteCursor) check(r *rowexec.Request, here func(tree.Term, datum.Datum) bool) (sent []tree.Term, values []datum.Datum) {
	c.checked = c.checked[:0]
	for i, t := range c.node.Scan.Terms {
		if !here(t, r.Terms[i]) {
			sent, values = append(sent, t), append(values, r.Terms[i])
			continue
		}
		if c.checked, c.values[i] = append(c.checked, i), r.Terms[i:i+1]; t.Op == tree.In {
			c.values[i] = r.Terms[i].AsList()
			slices.SortFunc(c.values[i], compareValues)
		}
	}
	return sent, values
}

// request starts a scan: for the current values, or with all set for every value that outer rows can give the terms.
// among, if not nil, is a further condition.
func (c *remoteCursor) request(r *rowexec.Request, all bool, among *exprv1.Expr) (err error) {
	scan, x := c.node.Scan, c.x
	s := &tableScan{Table: c.table.Stored, AllUsers: c.table.AllUsers, IncludeDeleted: scan.IncludeDeleted}
	s.Filter = plan.TermFilter(c.check(r, func(t tree.Term, d datum.Datum) bool { return all && !isFixed(t) || !sendable(t, d) }))
	s.Filter = predicate.And(s.Filter, among)
	for _, o := range scan.Order {
		s.Order = append(s.Order, &exprv1.OrderBy{ColumnId: o.Column, Descending: o.Descending, NullsFirst: o.NullsFirst})
	}
	if scan.Exact && !all && len(c.checked) == 0 {
		s.Limit = uint64(r.Rows)
	}
	defer x.work.Pause()()
	seen, err := x.runner.Policies.Seen(c.env.Context, callerOf(x.env), s.Table, s.Filter)
	if err != nil {
		return err
	}
	s.Visible = seen.Visible
	source, err := x.runner.openScan(c.env.Context, x.state, x.env, s, c.ids, x.reads)
	if err == nil {
		c.source = source
	}
	return err
}

// copyRows returns the rows by their keys, and their charge to the budget. It returns nil if there are more than rowsMax, or
// too many for the budget.
func (c *remoteCursor) copyRows(r *rowexec.Request, among *exprv1.Expr, rowsMax int) (_ map[string][][]datum.Datum, charged int, err error) {
	defer c.stop()
	if err := c.request(r, true, among); err != nil {
		return nil, 0, err
	}
	copied := map[string][][]datum.Datum{}
	for range rowsMax {
		if more, err := c.advance(); err != nil {
			return nil, 0, err
		} else if !more {
			return copied, charged, nil
		}
		row, size := make([]datum.Datum, len(c.row)), copiedRowBytes*(len(c.row)+1)
		for i, d := range c.row {
			row[i], size = d.Clone(), size+d.Size()
		}
		if charged+size > copiedBytesMax || c.env.Budget.Charge(size) != nil {
			break
		}
		charged += size
		var key []byte
		if c.keyTerm >= 0 {
			key = c.keyOf(row[c.termColumns[c.keyTerm]])
		}
		copied[string(key)] = append(copied[string(key)], row)
	}
	c.env.Budget.Release(charged)
	return nil, 0, nil
}

const (
	// copiedRowBytes is charged for each copied value besides its string.
	copiedRowBytes = 64
	// copiedBytesMax leaves most of a statement's budget to the operators that cannot do without it.
	copiedBytesMax = 32 << 20
)

// Next implements rowexec.Cursor.
func (c *remoteCursor) Next(frame []datum.Datum) (bool, error) {
	for {
		row := c.row
		if !c.inMemory {
			if more, err := c.advance(); !more || err != nil {
				return false, err
			}
		} else if len(c.matches) == 0 {
			return false, nil
		} else {
			row, c.matches = c.matches[0], c.matches[1:]
		}
		fails := func(i int) bool { return !satisfies(c.node.Scan.Terms[i].Op, row[c.termColumns[i]], c.values[i]) }
		if !slices.ContainsFunc(c.checked, fails) {
			c.produce(row, frame)
			return true, nil
		}
		if err := c.env.Step(); err != nil {
			return false, err
		}
	}
}

// Close implements rowexec.Cursor.
func (c *remoteCursor) Close() error {
	c.seeks, c.nextCopy, c.copied, c.matches = 0, copyAfterSeeks, nil, nil
	c.prefetched, c.prefetchedBytes, c.tooMany = nil, 0, false
	clear(c.values)
	return c.batchCursor.Close()
}
