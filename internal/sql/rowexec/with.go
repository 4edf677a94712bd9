package rowexec

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// sharedRows are the rows that a reference reads.
type sharedRows struct {
	rows *store
	// fill adds one more row, and is nil when there are no more.
	fill func() (bool, error)
}

// replaced tells the caches above the references that the shared rows have changed.
func (x *Execution) replaced(store tree.Slot) {
	x.generation++
	x.Frame[store] = datum.Int(x.generation)
}

type reference struct {
	base
	from *sharedRows
	at   int
}

func (r *reference) open() error {
	r.at = 0
	return nil
}

func (r *reference) next() (bool, error) {
	if r.at == r.from.rows.rows {
		if r.from.fill == nil {
			return false, nil
		}
		if more, err := r.from.fill(); !more || err != nil {
			r.from.fill = nil
			return false, err
		}
	}
	r.slots.load(r.from.rows.row(r.at))
	r.at++
	return true, r.x.Env.Step()
}

// with computes a common table expression as far as its references read it.
type with struct {
	base
	store   tree.Slot
	shared  *sharedRows
	row     []datum.Datum
	started bool
}

func (x *Execution) with(b base, n *tree.Node) operator {
	w := &with{base: b, store: n.Store, shared: x.shared[n.Store], row: x.scratch(len(n.Exprs))}
	w.shared.rows.width = len(n.Exprs)
	return w
}

func (w *with) open() error {
	w.shared.rows.clear()
	w.shared.fill, w.started = w.fill, false
	w.x.replaced(w.store)
	return w.inputs[1].open()
}

func (w *with) fill() (bool, error) {
	if !w.started {
		if err := w.inputs[0].open(); err != nil {
			return false, err
		}
		w.started = true
	}
	if more, err := w.inputs[0].next(); !more || err != nil {
		return false, err
	}
	if err := eval.Into(w.row, w.exprs); err != nil {
		return false, err
	}
	return true, w.shared.rows.add(w.row)
}

func (w *with) next() (bool, error) { return w.inputs[1].next() }

// recursive produces each row as soon as it is found, so a LIMIT ends a recursion that has no end of its own.
type recursive struct {
	base
	store    tree.Slot
	previous *sharedRows
	found    *store
	row      []datum.Datum
	// seen is nil for UNION ALL.
	seen  *eval.Keys
	input int
}

func (x *Execution) recursive(b base, n *tree.Node) operator {
	r := &recursive{base: b, store: n.Store, previous: x.shared[n.Store], found: x.newStore(len(n.Slots)), row: x.scratch(len(n.Slots))}
	if !n.All {
		r.seen = x.NewKeys(n.Exprs[:len(n.Slots)]...)
	}
	return r
}

func (r *recursive) open() error {
	r.input = 0
	r.found.clear()
	if r.seen != nil {
		r.seen.Clear()
	}
	return r.base.open()
}

func (r *recursive) next() (bool, error) {
	for {
		more, err := r.inputs[r.input].next()
		if err != nil || !more && r.found.rows == 0 {
			return false, err
		}
		if more {
			more, err = r.accept()
		} else {
			err = r.nextRound()
		}
		if more || err != nil {
			return more, err
		}
	}
}

// accept produces the current input row unless it is a duplicate.
func (r *recursive) accept() (bool, error) {
	if err := r.produce(r.input); err != nil {
		return false, err
	}
	if r.slots.save(r.row); r.seen != nil {
		if _, added, err := r.seen.Add(r.row...); !added {
			return false, err
		}
	}
	return true, r.found.add(r.row)
}

func (r *recursive) nextRound() error {
	r.previous.rows, r.found = r.found, r.previous.rows
	r.found.clear()
	r.x.replaced(r.store)
	r.input = 1
	return r.inputs[1].open()
}
