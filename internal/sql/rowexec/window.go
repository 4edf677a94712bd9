package rowexec

import (
	"math"
	"slices"
	"sort"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// window stores and sorts its input, and computes the window functions of each row as it is produced. A stored row
// holds the partition keys, the sort keys, the inputs of each function, and the slots to keep.
type window struct {
	base
	order *ordering
	// partitionKeys is the number of keys of order that are those of PARTITION BY.
	partitionKeys int
	inputFuncs    []eval.Func
	keep          slots
	row           []datum.Datum
	calls         []*windowCall

	rows      *store
	positions []int32
	// at is the current row. Its partition is the rows from begin to end.
	at, begin, end int
	// peers are the first rows of the partition's peer groups, followed by end. group is that of the current row.
	peers []int
	group int
}

func (x *Execution) window(b base, n *tree.Node) (operator, error) {
	keys := make([]tree.SortKey, len(n.Keys))
	for i, e := range n.Keys {
		keys[i].Expr = e
	}
	order, err := x.ordering(append(keys, n.Order...))
	if err != nil {
		return nil, err
	}
	w := &window{base: b, order: order, partitionKeys: len(n.Keys), keep: x.slots(n.Keep), inputFuncs: order.funcs}
	for _, fold := range n.Calls {
		call, inputs, err := x.windowCall(w, fold)
		if err != nil {
			return nil, err
		}
		w.calls, w.inputFuncs = append(w.calls, call), slices.Concat(w.inputFuncs, inputs)
	}
	w.row = x.scratch(len(w.inputFuncs) + len(w.keep))
	w.rows = x.newStore(len(w.row))
	x.OnReset(func() { w.positions, w.peers = trimmed(w.positions), trimmed(w.peers) })
	return w, nil
}

func (w *window) open() error {
	w.rows.clear()
	w.at, w.end = -1, 0
	err := drain(w.inputs[0], func() error {
		if err := eval.Into(w.row, w.inputFuncs); err != nil {
			return err
		}
		w.keep.save(w.row[len(w.inputFuncs):])
		return w.rows.add(w.row)
	})
	if err == nil {
		w.positions, err = w.order.sorted(w.rows, w.positions)
	}
	return err
}

// sortedRow is the row at a position of the sorted input.
func (w *window) sortedRow(i int) []datum.Datum { return w.rows.row(int(w.positions[i])) }

func (w *window) next() (_ bool, err error) {
	if w.at++; w.at == w.rows.rows {
		return false, nil
	}
	if w.at == w.end {
		if err := w.enterPartition(); err != nil {
			return false, err
		}
	}
	if w.at == w.peers[w.group+1] {
		w.group++
	}
	w.keep.load(w.sortedRow(w.at)[len(w.inputFuncs):])
	for i, call := range w.calls {
		if *w.slots[i], err = call.compute(call); err != nil {
			return false, err
		}
	}
	return true, w.x.Env.Step()
}

func (w *window) enterPartition() error {
	w.begin, w.group, w.peers = w.at, 0, append(w.peers[:0], w.at)
	for w.end = w.at + 1; w.end < w.rows.rows; w.end++ {
		previous, row := w.sortedRow(w.end-1), w.sortedRow(w.end)
		if w.order.compareFirst(w.partitionKeys, previous, row) != 0 {
			break
		}
		if w.order.compare(previous, row) != 0 {
			w.peers = append(w.peers, w.end)
		}
		if err := w.x.Env.Step(); err != nil {
			return err
		}
	}
	w.peers = append(w.peers, w.end)
	for _, call := range w.calls {
		call.accumulator = nil
	}
	return nil
}

// bound returns the first row of a frame, or the position after its last row. offset is the bound's stored value.
func (w *window) bound(unit string, b tree.Bound, offset datum.Datum, isEnd bool) (int, error) {
	after := 0
	if isEnd {
		after = 1
	}
	switch {
	case b.Unbounded && b.Preceding:
		return w.begin, nil
	case b.Unbounded:
		return w.end, nil
	case unit == "range" && b.Offset != nil && !w.sortedRow(w.at)[w.partitionKeys].IsNull():
		return w.searchValue(offset, b.Preceding, after)
	}
	distance := 0
	if b.Offset != nil && unit != "range" {
		if offset.IsNull() || offset.AsInt() < 0 {
			return 0, errFrameOffset
		}
		if distance = int(min(offset.AsInt(), math.MaxInt32)); b.Preceding {
			distance = -distance
		}
	}
	if unit == "rows" {
		return min(max(w.at+distance+after, w.begin), w.end), nil
	}
	return w.peers[min(max(w.group+distance+after, 0), len(w.peers)-1)], nil
}

var errFrameOffset = dberr.New(dberr.InvalidArgument, "the offset of a window frame must not be negative or NULL").
	With(dberr.FieldState, "22013")

// searchValue finds the first row whose sort key is not before a value, or with after = 1 the first one behind it.
func (w *window) searchValue(value datum.Datum, preceding bool, after int) (int, error) {
	key := w.order.keys[w.partitionKeys]
	// The value is the row's own key plus or minus the offset, so a negative offset puts it on the wrong side.
	side, _ := datum.Compare(value, w.sortedRow(w.at)[w.partitionKeys])
	if value.IsNull() || side != 0 && side < 0 == (preceding == key.Descending) {
		return 0, errFrameOffset
	}
	return w.begin + sort.Search(w.end-w.begin, func(i int) bool {
		order, ok := datum.Compare(w.sortedRow(w.begin + i)[w.partitionKeys], value)
		if !ok {
			return !key.NullsFirst
		}
		if key.Descending {
			order = -order
		}
		return order >= after
	}), nil
}
