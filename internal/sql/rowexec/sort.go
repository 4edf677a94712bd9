package rowexec

import (
	"cmp"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// ordering is a compiled ORDER BY. It compares rows that begin with the values of its keys.
type ordering struct {
	env      *builtin.Env
	keys     []tree.SortKey
	funcs    []eval.Func
	compares []func(a, b datum.Datum) int
	row      []datum.Datum
}

func (x *Execution) ordering(keys []tree.SortKey) (*ordering, error) {
	o := &ordering{env: &x.Env, keys: keys, row: x.scratch(len(keys))}
	for _, k := range keys {
		f, err := x.Compile(k.Expr)
		if err != nil {
			return nil, err
		}
		o.funcs, o.compares = append(o.funcs, f), append(o.compares, k.Expr.Type.Comparator())
	}
	return o, nil
}

func (o *ordering) compare(a, b []datum.Datum) int { return o.compareFirst(len(o.keys), a, b) }

func (o *ordering) compareFirst(keys int, a, b []datum.Datum) int {
	for i := range keys {
		var order int
		switch aNull, bNull := a[i].IsNull(), b[i].IsNull(); {
		case aNull && bNull:
		case aNull || bNull:
			if order = 1; aNull == o.keys[i].NullsFirst {
				order = -1
			}
		case o.keys[i].Descending:
			order = o.compares[i](b[i], a[i])
		default:
			order = o.compares[i](a[i], b[i])
		}
		if order != 0 {
			return order
		}
	}
	return 0
}

// sorted returns the positions of a store's rows in order, reusing a slice. Equal rows keep their order.
func (o *ordering) sorted(rows *store, positions []int32) (_ []int32, err error) {
	positions = slices.Grow(positions[:0], rows.rows)
	for i := range rows.rows {
		positions = append(positions, int32(i))
	}
	if len(o.keys) == 0 {
		return positions, nil
	}
	slices.SortFunc(positions, func(i, j int32) int {
		if err != nil { // a sort cannot be interrupted, but it ends quickly when all rows are equal
			return 0
		}
		a, b := rows.row(int(i)), rows.row(int(j))
		err = o.env.Work(a[0].Size())
		return cmp.Or(o.compare(a, b), int(i-j))
	})
	return positions, err
}

// sorter stores the sort keys of each row followed by the slots to keep.
type sorter struct {
	base
	order *ordering
	keep  slots
	count rowCount
	row   []datum.Datum
	// spare receives the best rows whenever a top-n sort has collected twice as many as it needs.
	rows, spare *store
	positions   []int32
	at          int
}

// topSlack keeps a top-n sort with a small limit from sorting after every few rows.
const topSlack = 32

func (x *Execution) sort(b base, n *tree.Node) (operator, error) {
	width := len(n.Order) + len(n.Keep)
	s := &sorter{base: b, keep: x.slots(n.Keep), row: x.scratch(width), rows: x.newStore(width), spare: x.newStore(width)}
	x.OnReset(func() { s.positions = trimmed(s.positions) })
	var err error
	if s.order, err = x.ordering(n.Order); err == nil {
		s.count, err = x.rowCount(n)
	}
	return s, err
}

func (s *sorter) open() error {
	limit, offset, err := s.count.evaluate()
	if err != nil {
		return err
	}
	wanted := int(min(min(limit, math.MaxInt32)+min(offset, math.MaxInt32), math.MaxInt32))
	s.rows.clear()
	s.at = 0
	var worst []datum.Datum // of the best rows at the last compaction
	err = drain(s.inputs[0], func() error {
		if err := eval.Into(s.row, s.order.funcs); err != nil || worst != nil && s.order.compare(s.row, worst) >= 0 {
			return err
		}
		s.keep.save(s.row[len(s.order.keys):])
		if err := s.rows.add(s.row); err != nil || wanted == 0 || s.rows.rows < 2*wanted+topSlack {
			return err
		}
		if err := s.compact(wanted); err != nil {
			return err
		}
		worst = s.rows.row(wanted - 1)
		return nil
	})
	if err == nil {
		s.positions, err = s.order.sorted(s.rows, s.positions)
	}
	return err
}

// compact keeps the first n rows, in order.
func (s *sorter) compact(n int) (err error) {
	if s.positions, err = s.order.sorted(s.rows, s.positions); err != nil {
		return err
	}
	for _, at := range s.positions[:n] {
		if err := s.spare.add(s.rows.row(int(at))); err != nil {
			return err
		}
	}
	s.rows, s.spare = s.spare, s.rows
	s.spare.clear()
	return nil
}

func (s *sorter) next() (bool, error) {
	if s.at == len(s.positions) {
		return false, nil
	}
	s.keep.load(s.rows.row(int(s.positions[s.at]))[len(s.order.keys):])
	s.at++
	return true, s.x.Env.Step()
}
