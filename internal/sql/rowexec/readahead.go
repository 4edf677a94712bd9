package rowexec

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// A join whose inner side costs a request for each lookup reads its outer rows ahead, and announces their keys together.

const (
	// The first batch is small, because a LIMIT may end the join. Each further one is four times as large.
	firstAheadRows = 64
	aheadRowsMax   = 1024
	// aheadBytesMax ends a batch of wide rows early.
	aheadBytesMax = 1 << 20
)

// Prefetcher is a Cursor that can look up many keys in one request.
type Prefetcher interface {
	// KeyTerm is the position of the term that holds the key; negative if the scan cannot be prefetched.
	KeyTerm() int
	// Prefetch announces the keys of the following Seeks. r has the values of the other terms for one of them.
	Prefetch(env *builtin.Env, r *Request, keys []datum.Datum) error
}

// readAhead stands between a join and its outer input.
type readAhead struct {
	x      *Execution
	input  operator
	inner  *scan
	cursor Prefetcher
	// keep are the slots of the input that operators above it read. current has their values in the input's own row,
	// which the input may still need when it continues.
	keep    slots
	current []datum.Datum
	request Request

	rows, keys *store
	at, size   int
	// ended says that the input has no further row. err is its error, which follows the rows before it.
	ended bool
	err   error
}

// readingAhead returns the outer input of a join, which reads ahead if the inner one is a lookup that can be prefetched.
func (x *Execution) readingAhead(n *tree.Node, outer, inner operator) operator {
	node := n.Inputs[1]
	for {
		switch op := inner.(type) {
		case *filter:
			inner, node = op.inputs[0], node.Inputs[0]
		case *project:
			inner, node = op.inputs[0], node.Inputs[0]
		case *scan:
			cursor, ok := op.cursor.(Prefetcher)
			if !ok || cursor.KeyTerm() < 0 || slices.ContainsFunc(node.Scan.Terms, func(t tree.Term) bool { return !isRepeatable(t.Value) }) {
				return outer
			}
			keep := x.slots(x.readAbove(n.Inputs[0]))
			return &readAhead{x: x, input: outer, inner: op, cursor: cursor, keep: keep, current: x.scratch(len(keep)),
				request: Request{Terms: x.scratch(len(node.Scan.Terms))}, rows: x.newStore(len(keep)), keys: x.newStore(1)}
		default:
			return outer
		}
	}
}

// isRepeatable reports whether evaluating an expression twice is cheap and gives the same value.
func isRepeatable(e *tree.Expr) bool {
	repeatable := !e.HasSubquery()
	e.Walk(func(part *tree.Expr) {
		repeatable = repeatable && (part.Func == nil || part.Func.Volatility != builtin.Volatile)
	})
	return repeatable
}

// readAbove returns the slots that a subtree writes and the rest of the plan reads. Its other slots may hold values that
// are no longer valid.
func (x *Execution) readAbove(n *tree.Node) []tree.Slot {
	count := func(into map[tree.Slot]int) func(*tree.Expr) {
		return func(e *tree.Expr) {
			if e.Op == tree.Column {
				into[e.Slot]++
			}
		}
	}
	if x.reads == nil {
		x.reads = map[tree.Slot]int{}
		x.plan.WalkExprs(count(x.reads))
	}
	within := map[tree.Slot]int{}
	n.WalkExprs(count(within))
	return slices.DeleteFunc(n.Defined().List(), func(s tree.Slot) bool { return x.reads[s] == within[s] })
}

func (r *readAhead) open() error {
	r.rows.clear()
	r.at, r.size, r.ended, r.err = 0, firstAheadRows, false, nil
	return r.input.open()
}

func (r *readAhead) next() (bool, error) {
	if r.at == r.rows.rows && !r.ended {
		if err := r.fill(); err != nil {
			return false, err
		}
	}
	if r.at == r.rows.rows {
		return false, r.err
	}
	r.keep.load(r.rows.row(r.at))
	r.at++
	return true, nil
}

// fill reads the next batch.
func (r *readAhead) fill() error {
	if r.rows.rows > 0 {
		r.keep.load(r.current)
	}
	r.rows.clear()
	r.keys.clear()
	for r.at = 0; r.rows.rows < r.size && r.rows.charged < aheadBytesMax; {
		var more bool
		if more, r.err = r.input.next(); !more || r.err != nil {
			r.ended = true
			break
		}
		r.keep.save(r.current)
		if err := r.rows.add(r.current); err != nil {
			return err
		}
		if possible, err := r.inner.terms.evaluate(); possible && err == nil { // the lookup itself reports an error
			copy(r.request.Terms, r.inner.terms.values)
			if err := r.keys.add(r.request.Terms[r.cursor.KeyTerm():][:1]); err != nil {
				return err
			}
		}
	}
	if r.size = min(4*r.size, aheadRowsMax); r.keys.rows < 2 {
		return nil
	}
	return r.cursor.Prefetch(&r.x.Env, &r.request, r.keys.cells)
}
