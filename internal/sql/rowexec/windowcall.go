package rowexec

import (
	"cmp"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// windowCall computes one function of a window for the current row.
type windowCall struct {
	w       *window
	fold    *tree.Fold
	call    *builtin.Call
	compute func(c *windowCall) (datum.Datum, error)
	// column is where the call's inputs begin in a stored row: the filter, both frame offsets, then the arguments.
	column int

	// accumulator has the rows from begin to end, and result is its value. A frame that moves forward adds to it,
	// and removes from it if it is Invertible.
	accumulator builtin.Accumulator
	begin, end  int
	result      datum.Datum
}

const (
	filterInput = iota
	startInput
	endInput
	argumentInputs
)

var windowFunctions = map[string]func(c *windowCall) (datum.Datum, error){
	"row_number": func(c *windowCall) (datum.Datum, error) { return datum.Int(int64(c.w.at - c.w.begin + 1)), nil },
	"rank":       func(c *windowCall) (datum.Datum, error) { return datum.Int(int64(c.w.rowsBeforePeers(0) + 1)), nil },
	"dense_rank": func(c *windowCall) (datum.Datum, error) { return datum.Int(int64(c.w.group + 1)), nil },
	"percent_rank": func(c *windowCall) (datum.Datum, error) {
		return datum.Float(float64(c.w.rowsBeforePeers(0)) / float64(max(c.w.end-c.w.begin-1, 1))), nil
	},
	"cume_dist": func(c *windowCall) (datum.Datum, error) {
		return datum.Float(float64(c.w.rowsBeforePeers(1)) / float64(c.w.end-c.w.begin)), nil
	},
	"ntile":       (*windowCall).ntile,
	"lag":         func(c *windowCall) (datum.Datum, error) { return c.shifted(-1), nil },
	"lead":        func(c *windowCall) (datum.Datum, error) { return c.shifted(1), nil },
	"first_value": func(c *windowCall) (datum.Datum, error) { return c.nth(1) },
	"last_value":  func(c *windowCall) (datum.Datum, error) { return c.nth(-1) },
	"nth_value":   (*windowCall).nthValue,
}

func (w *window) rowsBeforePeers(groupsAhead int) int { return w.peers[w.group+groupsAhead] - w.begin }

// windowCall compiles a call, and returns the expressions whose values the window must store for it.
func (x *Execution) windowCall(w *window, fold *tree.Fold) (*windowCall, []eval.Func, error) {
	c := &windowCall{w: w, fold: fold, call: x.NewCall(fold.Args, fold.Type), column: len(w.inputFuncs), compute: windowFunctions[fold.Name]}
	if fold.Func != nil {
		c.compute = (*windowCall).aggregate
	}
	if c.compute == nil {
		return nil, nil, dberr.New(dberr.Unsupported, "this node does not have the window function %s", fold.Name)
	}
	x.OnReset(func() { c.accumulator, c.result = nil, datum.Null })
	absent := tree.NewConst(datum.Bool(true), types.Bool)
	inputs := []*tree.Expr{cmp.Or(fold.Filter, absent), cmp.Or(fold.Frame.Start.Offset, absent), cmp.Or(fold.Frame.End.Offset, absent)}
	funcs, err := x.CompileAll(append(inputs, fold.Args...))
	return c, funcs, err
}

func (c *windowCall) args(row int) []datum.Datum {
	return c.w.sortedRow(row)[c.column+argumentInputs:][:len(c.fold.Args)]
}

// span is the rows from begin to end.
type span struct{ begin, end int }

// frame returns the current row's frame: the rows before the excluded ones, the current row if EXCLUDE TIES spares it,
// and the rows after the excluded ones. Without an exclusion the first span is the whole frame.
func (c *windowCall) frame() (spans [3]span, err error) {
	w, frame := c.w, c.fold.Frame
	inputs := w.sortedRow(w.at)[c.column:]
	begin, err := w.bound(frame.Unit, frame.Start, inputs[startInput], false)
	if err != nil {
		return spans, err
	}
	end, err := w.bound(frame.Unit, frame.End, inputs[endInput], true)
	end = max(begin, end)
	within := func(from, to int) span { return span{min(max(from, begin), end), min(max(to, begin), end)} }
	excluded := span{w.peers[w.group], w.peers[w.group+1]}
	switch frame.Exclude {
	case "":
		excluded = span{end, end}
	case "current row":
		excluded = span{w.at, w.at + 1}
	case "ties":
		spans[1] = within(w.at, w.at+1)
	}
	spans[0], spans[2] = within(begin, excluded.begin), within(excluded.end, end)
	return spans, err
}

func (c *windowCall) aggregate() (datum.Datum, error) {
	spans, err := c.frame()
	if err != nil {
		return datum.Null, err
	}
	whole := spans[0]
	inverse, invertible := c.accumulator.(builtin.Invertible)
	overlaps := whole.begin == c.begin || invertible && whole.begin > c.begin && whole.begin < c.end
	switch {
	case c.accumulator == nil || c.fold.Frame.Exclude != "" || !overlaps || whole.end < c.end:
		c.call.Reset()
		c.accumulator = c.fold.Func.Aggregate(c.call)
	case whole == span{c.begin, c.end}:
		return c.result, nil
	case whole.begin > c.begin:
		if err := c.each(span{c.begin, whole.begin}, inverse.Remove); err != nil {
			return datum.Null, err
		}
		fallthrough
	default:
		spans[0].begin = c.end
	}
	return c.extend(spans, whole)
}

// each visits the arguments of the rows that the aggregate receives.
func (c *windowCall) each(s span, visit func(args []datum.Datum) error) error {
	for row := s.begin; row < s.end; row++ {
		if err := c.call.Step(); err != nil {
			return err
		}
		args := c.args(row)
		if !c.w.sortedRow(row)[c.column+filterInput].AsBool() || !c.fold.Func.CalledOnNull && slices.ContainsFunc(args, datum.Datum.IsNull) {
			continue
		}
		if err := visit(args); err != nil {
			return err
		}
	}
	return nil
}

// extend adds rows to the accumulator, which then covers a span.
func (c *windowCall) extend(spans [3]span, covered span) (_ datum.Datum, err error) {
	for _, s := range spans {
		if err := c.each(s, c.accumulator.Add); err != nil {
			return datum.Null, err
		}
	}
	c.begin, c.end = covered.begin, covered.end
	if c.result, err = c.accumulator.Result(); err != nil {
		return datum.Null, err
	}
	return c.result, c.call.Work(c.result.Size())
}

// shifted is lag or lead. The binder supplies all three arguments.
func (c *windowCall) shifted(direction int64) datum.Datum {
	args := c.args(c.w.at)
	if args[1].IsNull() {
		return datum.Null
	}
	row := int64(c.w.at) + direction*min(max(args[1].AsInt(), math.MinInt32), math.MaxInt32)
	if row < int64(c.w.begin) || row >= int64(c.w.end) {
		return args[2]
	}
	return c.args(int(row))[0]
}

// nth is the value in row n of the frame, counted from 1; -1 is the last row.
func (c *windowCall) nth(n int64) (datum.Datum, error) {
	spans, err := c.frame()
	value := datum.Null
	for _, s := range spans {
		switch size := int64(s.end - s.begin); {
		case size == 0:
		case n < 0:
			value = c.args(s.end - 1)[0]
		case n <= size:
			return c.args(s.begin + int(n) - 1)[0], err
		default:
			n -= size
		}
	}
	return value, err
}

func (c *windowCall) nthValue() (datum.Datum, error) {
	n := c.args(c.w.at)[1]
	if n.IsNull() || n.AsInt() < 1 {
		return datum.Null, notPositive(n, "nth_value", "22016")
	}
	return c.nth(n.AsInt())
}

// ntile gives the first buckets one row more than the others.
func (c *windowCall) ntile() (datum.Datum, error) {
	n := c.args(c.w.begin)[0]
	if n.IsNull() || n.AsInt() < 1 {
		return datum.Null, notPositive(n, "ntile", "22014")
	}
	rows, at := int64(c.w.end-c.w.begin), int64(c.w.at-c.w.begin)
	size, larger := rows/n.AsInt(), rows%n.AsInt()
	if at < larger*(size+1) {
		return datum.Int(at/(size+1) + 1), nil
	}
	return datum.Int((at-larger)/size + 1), nil
}

// notPositive is nil for NULL, which gives NULL.
func notPositive(n datum.Datum, function, state string) error {
	if n.IsNull() {
		return nil
	}
	return dberr.New(dberr.InvalidArgument, "argument of %s must be greater than zero", function).With(dberr.FieldState, state)
}
