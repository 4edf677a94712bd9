// Package rowexec runs a plan row by row. Operators pull rows from their inputs, so a LIMIT stops the work below it.
//
// Every loop counts its steps in the builtin.Env, which is how a statement is cancelled, and every buffer is charged to
// the statement's budget before it grows. An operator that exceeds the budget fails; nothing spills to disk.
//
// It is one package because each operator is a file, and all share the frame and the stores of their execution.
package rowexec

import (
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// operator produces rows by writing its slots in the frame.
type operator interface {
	// open starts or restarts the operator with the current values of the outer slots.
	open() error
	// next produces a row; false at the end, after which only open may be called.
	next() (bool, error)
}

// Execution is a compiled plan. It runs one statement at a time, and can be started again after Close.
type Execution struct {
	eval.Compiler

	plan *tree.Plan
	// reads counts the expressions that read each slot. It is nil until a join needs it.
	reads    map[tree.Slot]int
	source   Source
	root     operator
	output   []eval.Func
	row      []datum.Datum
	result   *builtin.Call
	cursors  []Cursor
	rowsRead []uint64
	// shared are the rows of the With and Recursive operators, by their Store.
	shared map[tree.Slot]*sharedRows
	// generation is the last value that was written to a Store slot.
	generation int64
	// converted are the output types that results represent differently, by position.
	converted []*types.Type
	ended     bool
}

// New compiles a plan. It fails with Unsupported for a plan that needs a newer version.
func New(p *tree.Plan, source Source) (*Execution, error) {
	x := &Execution{plan: p, source: source, shared: map[tree.Slot]*sharedRows{}, row: make([]datum.Datum, len(p.Output)),
		converted: make([]*types.Type, len(p.Output))}
	x.Frame, x.Params, x.Subquery = make([]datum.Datum, p.Slots), make([]datum.Datum, p.Params), x.subquery
	x.rowsRead = make([]uint64, len(p.Tables))
	x.result = x.NewCall(nil, types.Record)
	var err error
	if x.root, err = x.operator(p.Root); err != nil {
		return nil, err
	}
	if x.output, err = x.CompileAll(p.Output); err != nil {
		return nil, err
	}
	for i, e := range p.Output {
		if e.Type.Converted() {
			x.converted[i] = &e.Type
		}
	}
	return x, nil
}

// Start begins a statement. The caller must call Close, even if Start fails.
func (x *Execution) Start(env builtin.Env, params []datum.Datum) error {
	if err := x.Begin(env, params); err != nil {
		return err
	}
	return x.Open()
}

// Next returns the next row as results represent it. The row is valid until the next call.
func (x *Execution) Next() (row []datum.Datum, ok bool, err error) {
	if x.ended {
		return nil, false, nil
	}
	if ok, err = x.root.next(); !ok || err != nil {
		x.ended = true
		return nil, false, err
	}
	size := 0
	for i, f := range x.output {
		d, err := f()
		if err == nil && d.Kind() == datum.KindList && x.converted[i] != nil {
			err = x.result.Reserve(x.converted[i].JSONBytes(d))
		}
		if err == nil && x.converted[i] != nil {
			d, err = x.converted[i].ResultValue(d)
		}
		// The caller copies the row, and the same large value can stand in many columns.
		if size += d.Size(); err == nil && size > chunkBytes {
			err = x.result.Grow(size, d.Size())
		}
		if err != nil {
			return nil, false, err
		}
		x.row[i] = d
	}
	return x.row, true, nil
}

// RowsRead returns the number of rows that the scan of each table has returned since Start.
func (x *Execution) RowsRead() []uint64 { return slices.Clone(x.rowsRead) }

// Close ends the statement and returns its memory.
func (x *Execution) Close() (err error) {
	for _, c := range x.cursors {
		err = errors.Join(err, c.Close())
	}
	clear(x.row)
	x.Reset()
	return err
}

func (x *Execution) operator(n *tree.Node) (operator, error) {
	if n.Op == tree.With || n.Op == tree.Recursive {
		x.shared[n.Store] = &sharedRows{rows: x.newStore(len(n.Slots))}
	}
	inputs := make([]operator, len(n.Inputs))
	for i, in := range n.Inputs {
		var err error
		if inputs[i], err = x.operator(in); err != nil {
			return nil, err
		}
	}
	b := base{x: x, inputs: inputs, slots: x.slots(n.Slots)}
	if n.Op == tree.Expand {
		return x.expand(b, n)
	}
	var err error
	if b.exprs, err = x.CompileAll(n.Exprs); err != nil {
		return nil, err
	}
	return x.specialize(b, n)
}

func (x *Execution) specialize(b base, n *tree.Node) (operator, error) {
	switch n.Op {
	case tree.TableScan, tree.External:
		return x.scan(b, n)
	case tree.Values:
		return &values{base: b, count: n.Count}, nil
	case tree.Filter:
		return &filter{b}, nil
	case tree.Project:
		return &project{b}, nil
	case tree.InnerJoin, tree.LeftJoin, tree.FullJoin:
		return x.join(b, n)
	case tree.Hash:
		return x.hash(b, n)
	case tree.Aggregate:
		return x.aggregate(b, n)
	case tree.Window:
		return x.window(b, n)
	case tree.Sort:
		return x.sort(b, n)
	case tree.Limit:
		return x.limit(b, n)
	case tree.Distinct:
		return x.distinct(b, n)
	case tree.Append:
		return &appended{base: b}, nil
	case tree.Intersect, tree.Except:
		return x.setOperation(b, n), nil
	case tree.Recursive:
		return x.recursive(b, n), nil
	case tree.With:
		return x.with(b, n), nil
	case tree.Reference:
		return &reference{base: b, from: x.shared[n.Store]}, nil
	}
	return nil, dberr.New(dberr.Unsupported, "this node does not have the operator %q", n.Op)
}

// base is what all operators have.
type base struct {
	x      *Execution
	inputs []operator
	slots  slots
	exprs  []eval.Func
}

func (b *base) open() error { return b.inputs[0].open() }

// produce evaluates run i of the expressions into the slots.
func (b *base) produce(run int) (err error) {
	exprs := b.exprs[run*len(b.slots):]
	for i, slot := range b.slots {
		if *slot, err = exprs[i](); err != nil {
			return err
		}
	}
	return nil
}

// drain restarts an operator and calls visit for each of its rows.
func drain(in operator, visit func() error) error {
	if err := in.open(); err != nil {
		return err
	}
	for {
		if more, err := in.next(); !more || err != nil {
			return err
		}
		if err := visit(); err != nil {
			return err
		}
	}
}

// slots are places in the frame.
type slots []*datum.Datum

func (x *Execution) slots(list []tree.Slot) slots {
	out := make(slots, len(list))
	for i, s := range list {
		out[i] = &x.Frame[s]
	}
	return out
}

func (s slots) load(row []datum.Datum) {
	for i, slot := range s {
		*slot = row[i]
	}
}

func (s slots) save(row []datum.Datum) {
	for i, slot := range s {
		row[i] = *slot
	}
}

func (s slots) setNull() {
	for _, slot := range s {
		*slot = datum.Null
	}
}

// scratch makes a row that does not keep its values alive after an execution.
func (x *Execution) scratch(width int) []datum.Datum {
	row := make([]datum.Datum, width)
	x.OnReset(func() { clear(row) })
	return row
}
