package rowexec

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// join is a nested loop. The kind of its inner input makes it an index join or a hash join.
type join struct {
	base
	// nullInner are the inner slots of an outer join, and nullOuter the outer slots of a full join.
	nullInner, nullOuter slots
	keepsOuter           bool
	// full is the inner input of a full join, and matched marks its rows that have found a partner.
	full    *hash
	matched []bool

	state    joinState
	hasMatch bool
	// unmatched is the next row of full to look at when the outer input has ended.
	unmatched int
}

type joinState uint8

const (
	needsOuterRow joinState = iota
	readsInner
	outerEnded
)

func (x *Execution) join(b base, n *tree.Node) (operator, error) {
	j := &join{base: b, keepsOuter: n.Op != tree.InnerJoin}
	if j.keepsOuter {
		j.nullInner = x.slots(n.Inputs[1].Defined().List())
	}
	if n.Op == tree.FullJoin {
		var ok bool
		if j.full, ok = b.inputs[1].(*hash); !ok || j.full.scansFirst {
			return nil, dberr.New(dberr.Internal, "the inner side of a full join is not hashed")
		}
		j.nullOuter = x.slots(n.Inputs[0].Defined().List())
		x.OnReset(func() { j.matched = nil })
	}
	j.inputs[0] = x.readingAhead(n, j.inputs[0], j.inputs[1])
	return j, nil
}

func (j *join) open() error {
	j.state, j.unmatched = needsOuterRow, 0
	if j.full != nil {
		if err := j.full.outer.refresh(j.full.build); err != nil {
			return err
		}
		j.matched = make([]bool, j.full.rows.rows)
	}
	return j.base.open()
}

func (j *join) next() (bool, error) {
	for j.state != outerEnded {
		if j.state == needsOuterRow {
			if err := j.nextOuter(); err != nil {
				return false, err
			}
			continue
		}
		more, err := j.inputs[1].next()
		if err != nil {
			return false, err
		}
		if !more {
			if j.state = needsOuterRow; j.keepsOuter && !j.hasMatch {
				j.nullInner.setNull()
				return true, nil
			}
			continue
		}
		if ok, err := eval.AllTrue(j.exprs); ok || err != nil {
			if j.hasMatch = true; j.full != nil {
				j.matched[j.full.current] = true
			}
			return ok, err
		}
	}
	return j.nextUnmatched()
}

func (j *join) nextOuter() error {
	more, err := j.inputs[0].next()
	if j.state = outerEnded; !more || err != nil {
		return err
	}
	j.state, j.hasMatch = readsInner, false
	return j.inputs[1].open()
}

func (j *join) nextUnmatched() (bool, error) {
	for j.unmatched < len(j.matched) {
		if j.unmatched++; !j.matched[j.unmatched-1] {
			j.nullOuter.setNull()
			j.full.keep.load(j.full.rows.row(j.unmatched - 1))
			return true, j.x.Env.Step()
		}
	}
	return false, nil
}

// hash stores its input and looks rows up by their keys. Rows with one key are chained in the order of the input.
type hash struct {
	base
	keyFuncs []eval.Func
	keep     slots
	key, row []datum.Datum
	outer    *outerValues

	rows *store
	keys *eval.Keys
	// first and last are rows by the number of their key, and following the next row with the same key, or -1.
	first, last, following []int32
	current, upcoming      int32

	// scansFirst says that the first lookup of an execution searches the input instead, as it may be the only one.
	scansFirst, scanned, scanning bool
	compares                      []func(a, b datum.Datum) int
}

func (x *Execution) hash(b base, n *tree.Node) (operator, error) {
	funcs, err := x.CompileAll(n.Keys)
	h := &hash{base: b, keyFuncs: funcs, keep: x.slots(n.Keep), key: x.scratch(len(funcs)), row: x.scratch(len(n.Keep)),
		outer: x.newOuterValues(n.Inputs[0].Outer(n.Keys...)), rows: x.newStore(len(n.Keep)), keys: x.NewKeys(n.Keys...)}
	for _, key := range n.Keys {
		h.compares = append(h.compares, key.Type.Comparator())
	}
	h.scansFirst = !n.All
	x.OnReset(func() {
		h.clear()
		h.scanned = false
	})
	return h, err
}

func (h *hash) clear() {
	h.rows.clear()
	h.keys.Clear()
	h.first, h.last, h.following = trimmed(h.first), trimmed(h.last), trimmed(h.following)
}

func (h *hash) build() error {
	h.clear()
	return drain(h.inputs[0], h.insert)
}

func (h *hash) insert() error {
	if err := eval.Into(h.key, h.keyFuncs); err != nil {
		return err
	}
	h.keep.save(h.row)
	at := int32(h.rows.rows)
	h.following = append(h.following, -1)
	if err := h.rows.add(h.row); err != nil || slices.ContainsFunc(h.key, datum.Datum.IsNull) {
		return err // a row with a NULL key matches nothing, but a full join returns it
	}
	n, added, err := h.keys.Add(h.key...)
	switch {
	case err != nil:
		return err
	case added:
		h.first, h.last = append(h.first, at), append(h.last, at)
	default:
		h.following[h.last[n]], h.last[n] = at, at
	}
	return nil
}

func (h *hash) open() error {
	h.upcoming = -1
	if h.scanning = h.scansFirst && !h.scanned; h.scanning {
		h.scanned = true
		if err := eval.Into(h.key, h.exprs); err != nil || slices.ContainsFunc(h.key, datum.Datum.IsNull) {
			h.scanning = false
			return err
		}
		return h.base.open()
	}
	if err := h.outer.refresh(h.build); err != nil || h.rows.rows == 0 {
		return err
	}
	if err := eval.Into(h.key, h.exprs); err != nil {
		return err
	}
	n, err := h.keys.Find(h.key...)
	if n >= 0 {
		h.upcoming = h.first[n]
	}
	return err
}

func (h *hash) search() (bool, error) {
rows:
	for {
		if more, err := h.inputs[0].next(); !more || err != nil {
			return false, err
		}
		for i, key := range h.keyFuncs {
			d, err := key()
			if err != nil {
				return false, err
			}
			if d.IsNull() || h.compares[i](d, h.key[i]) != 0 {
				continue rows
			}
		}
		return true, nil
	}
}

func (h *hash) next() (bool, error) {
	if h.scanning {
		return h.search()
	}
	if err := h.x.Env.Step(); h.upcoming < 0 || err != nil {
		return false, err
	}
	h.current, h.upcoming = h.upcoming, h.following[h.upcoming]
	h.keep.load(h.rows.row(int(h.current)))
	return true, nil
}
