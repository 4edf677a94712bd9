package bind

import (
	"cmp"
	"context"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// This file binds INSERT, UPDATE and DELETE to plans with a tree.Write. assign.go has the values that go to columns,
// conflict.go ON CONFLICT, and returning.go RETURNING.

// Write is a bound INSERT, UPDATE or DELETE.
type Write struct {
	// Query has the plan with its tree.Write. Its Columns describe the entries of RETURNING.
	*Query
	// Target is the position in Tables of the scan of the rows that UPDATE or DELETE changes.
	Target int
	// AnyKind marks the parameters that only stand as the whole value of a column. The plans do not depend on their kinds.
	AnyKind []bool

	// Positions are the columns that an INSERT gives values for, and Rows the rows of its VALUES. The cells refer to
	// Constants and to the outputs of Values, which is nil if none does.
	Positions []int
	Rows      [][]Cell
	Constants []datum.Datum
	Values    *Query
	// NamesKey says that ON CONFLICT names its key, and OtherKeys that the table has further unique keys.
	NamesKey, OtherKeys bool
}

// WriteInput is everything that the meaning of a write depends on.
type WriteInput struct {
	Input
	Table *catalog.Table
	// Small marks the integer parameters that fit 32 bits. In RETURNING they are integers, as in released versions, and
	// elsewhere bigints. It may be nil.
	Small []bool
}

// writeBinder binds the clauses of one write.
type writeBinder struct {
	*binder
	table *catalog.Table
	alias string
	small []bool
	write *Write
	// whole counts for each parameter how often it is the whole value of a column.
	whole []int
}

func newWriteBinder(ctx context.Context, in WriteInput, source *ast.Tree, alias string) *writeBinder {
	b := newBinder(ctx, in.Input, source)
	b.out = &Query{Plan: &tree.Plan{Version: tree.Version, Write: &tree.Write{}}, ParamTypes: make([]types.Type, len(in.Params))}
	return &writeBinder{binder: b, table: in.Table, alias: alias, small: in.Small, write: &Write{Query: b.out}, whole: make([]int, len(in.Params))}
}

// output adds an output to the plan, and returns its position.
func (b *writeBinder) output(e *tree.Expr) int {
	b.out.Plan.Output = append(b.out.Plan.Output, e)
	return len(b.out.Plan.Output) - 1
}

// finishPlan puts the stored queries of WITH above the root.
func (b *writeBinder) finishPlan(root *tree.Node, stores []*tree.Node) error {
	for _, with := range slices.Backward(stores) {
		with.Inputs, root = append(with.Inputs, root), with
	}
	b.out.Plan.Root, b.out.Plan.Slots = root, len(b.owners)
	return checkSize(b.out.Plan)
}

func assignedValues(sets []sqlfront.Assignment) []*pg.Node {
	values := make([]*pg.Node, len(sets))
	for i, s := range sets {
		values[i] = s.Value
	}
	return values
}

// Change binds an UPDATE, or without sets a DELETE. A DELETE reads only the key of its rows, unless it returns them
// or wholeRows is set.
func Change(ctx context.Context, in WriteInput, c *sqlfront.Change, sets []sqlfront.Assignment, wholeRows bool) (*Write, error) {
	b, s := newWriteBinder(ctx, in, c.Tree, c.Alias), newLevel(nil)
	stores, err := b.withClause(s, &pg.SelectStmt{WithClause: c.With, FromClause: c.From, WhereClause: c.Where,
		TargetList: append(assignedValues(sets), c.Returning...)})
	if err != nil {
		return nil, err
	}
	all, err := b.target(s, sets != nil || c.Returning != nil || wholeRows)
	if err != nil {
		return nil, err
	}
	scan := all.node.Scan
	var others source
	if b.out.Plan.Write.Joined = len(c.From) > 0; len(c.From) > 0 {
		if others, err = b.fromList(s, c.From); err != nil {
			return nil, err
		}
		all.node = &tree.Node{Op: tree.InnerJoin, Inputs: []*tree.Node{all.node, others.node}}
		if all.names, err = b.combine(all.names, others.names, c.From[0]); err != nil {
			return nil, err
		}
	}
	where, err := b.clause(s.with(all.names), c.Where, "WHERE")
	if err != nil {
		return nil, err
	}
	scan.IncludeDeleted = false // a condition on _deleted does not make deleted rows changeable
	if err := b.sets(s.with(all.names), sets); err != nil {
		return nil, err
	}
	if err := b.returning(s.with(others.names), c.Returning); err != nil {
		return nil, err
	}
	b.findAnyKind()
	return b.write, b.finishPlan(filtered(all.node, where), stores)
}

// target scans the table that is changed. The first outputs show its columns, or only its key, and its _seq.
func (b *writeBinder) target(s *scope, wholeRows bool) (source, error) {
	t, ref := b.table, &pg.RangeVar{Relname: b.table.Name, Alias: &pg.Alias{Aliasname: b.alias}}
	b.write.Target = len(b.out.Tables)
	from, err := b.scan(s, &Table{Stored: t, Alias: cmp.Or(b.alias, catalog.FoldName(t.Name))}, ref)
	if err != nil {
		return from, err
	}
	if b.alias == "" {
		from.items[0].namespace = catalog.FoldName(t.Namespace)
	}
	read := func(c *catalog.Column) {
		node := from.node
		if c.Hidden {
			node.Scan.Columns, node.Slots = append(node.Scan.Columns, c.ID), append(node.Slots, b.newSlot(s.level, types.OfColumn(c)).Slot)
		}
		b.output(tree.NewColumn(node.Slots[slices.Index(node.Scan.Columns, c.ID)], types.OfColumn(c)))
	}
	for i := range t.Columns {
		if wholeRows || slices.Contains(t.Key(), i) {
			b.out.Plan.Write.Read = append(b.out.Plan.Write.Read, i)
			read(&t.Columns[i])
		}
	}
	read(&catalog.SystemColumns[0])
	return from, nil
}

// Insert binds an INSERT. The query of INSERT … SELECT is not a part of the result: it is bound and run as any
// other query.
func Insert(ctx context.Context, in WriteInput, insert *sqlfront.Insert) (_ *Write, err error) {
	b, s := newWriteBinder(ctx, in, insert.Tree, insert.Alias), newLevel(nil)
	if b.write.Positions, err = WritableColumns(in.Table, insert.Columns); err != nil {
		return nil, err
	}
	uses := &pg.SelectStmt{TargetList: insert.Returning}
	if c := insert.Conflict; c != nil {
		uses.TargetList, uses.WhereClause = append(assignedValues(c.Sets), insert.Returning...), c.Where
	}
	if with := insert.Tree.Stmt.GetInsertStmt().GetWithClause(); with != nil && FindSubquery(&pg.Node{Node: &pg.Node_SelectStmt{SelectStmt: uses}}) != nil {
		uses.WithClause = with
	}
	stores, err := b.withClause(s, uses)
	if err != nil {
		return nil, err
	}
	if insert.Select == nil {
		if err := b.valueRows(insert); err != nil {
			return nil, err
		}
	}
	if err := b.conflict(s, insert.Conflict); err != nil {
		return nil, err
	}
	if err := b.returning(s, insert.Returning); err != nil {
		return nil, err
	}
	b.findAnyKind()
	return b.write, b.finishPlan(oneRow(), stores)
}

// rowItem makes the columns of the written table visible in slots that the caller of the plan fills.
func (b *writeBinder) rowItem(s *scope, alias string, system bool) (*item, []tree.RowSlot) {
	it := &item{alias: alias, table: catalog.FoldName(b.table.Name)}
	if alias == "" {
		it.alias, it.table, it.namespace = it.table, "", catalog.FoldName(b.table.Namespace)
	}
	columns := b.table.VisibleColumns()
	declared := len(columns)
	if system {
		columns = (&Table{Stored: b.table}).Columns()
	}
	slots, scan := make([]tree.RowSlot, len(columns)), &tree.Scan{}
	for i := range columns {
		origin := &columns[i]
		c, slot := b.tableColumn(s.level, origin, scan)
		c.system, origin.PostgresOID = i >= declared, origin.JSONOID()
		it.columns, slots[i] = append(it.columns, c), tree.RowSlot{Slot: slot, Column: origin.ID}
	}
	return it, slots
}

// readOf keeps the slots that the outputs from a position on read.
func (b *writeBinder) readOf(slots []tree.RowSlot, firstOutput int) []tree.RowSlot {
	read := tree.Outer(b.out.Plan.Output[firstOutput:]...)
	return slices.DeleteFunc(slots, func(at tree.RowSlot) bool { return !read.Has(at.Slot) })
}

// WritableColumn finds the position of a column that a statement writes. System columns and the hidden key belong to
// the server.
func WritableColumn(t *catalog.Table, name string) (int, error) {
	if c, ok := t.Column(name); ok {
		if at, declared := t.Position(c.ID); declared {
			return at, nil
		}
	}
	if _, ok := catalog.SystemColumn(name); ok || name == catalog.HiddenKeyColumn {
		return 0, dberr.New(dberr.InvalidOperation, "column '%s' is set by the server and cannot be written", name)
	}
	return 0, dberr.New(dberr.ColumnNotFound, "column \"%s\" of relation \"%s\" does not exist", name, t.QualifiedName())
}

// WritableColumns finds a list of columns, each named once. No list means all columns, in order.
func WritableColumns(t *catalog.Table, names []string) ([]int, error) {
	if len(names) == 0 {
		positions := make([]int, 0, len(t.Columns))
		for i := range t.Columns {
			if !t.Columns[i].Hidden {
				positions = append(positions, i)
			}
		}
		return positions, nil
	}
	positions, seen := make([]int, len(names)), make([]bool, len(t.Columns))
	for i, name := range names {
		p, err := WritableColumn(t, name)
		if err != nil {
			return nil, err
		}
		if seen[p] {
			return nil, dberr.New(dberr.InvalidSQL, "column \"%s\" is named more than once", name)
		}
		positions[i], seen[p] = p, true
	}
	return positions, nil
}
