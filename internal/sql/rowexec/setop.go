package rowexec

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// appended is UNION ALL.
type appended struct {
	base
	at int
}

func (a *appended) open() error {
	a.at = 0
	return a.base.open()
}

func (a *appended) next() (bool, error) {
	for {
		more, err := a.inputs[a.at].next()
		if more && err == nil {
			return true, a.produce(a.at)
		}
		if err != nil || a.at+1 == len(a.inputs) {
			return false, err
		}
		a.at++
		if err := a.inputs[a.at].open(); err != nil {
			return false, err
		}
	}
}

// setOperation is INTERSECT or EXCEPT. It counts the rows of the second input, and streams the first.
type setOperation struct {
	base
	intersects, all bool
	row             []datum.Datum
	keys            *eval.Keys
	counts          []int
}

func (x *Execution) setOperation(b base, n *tree.Node) operator {
	s := &setOperation{base: b, intersects: n.Op == tree.Intersect, all: n.All, row: x.scratch(len(n.Slots)), keys: x.NewKeys(n.Exprs[:len(n.Slots)]...)}
	x.OnReset(func() { s.counts = trimmed(s.counts) })
	return s
}

// counter evaluates the current row of an input and returns its counter.
func (s *setOperation) counter(input int) (*int, error) {
	if err := s.produce(input); err != nil {
		return nil, err
	}
	s.slots.save(s.row)
	n, added, err := s.keys.Add(s.row...)
	if err != nil {
		return nil, err
	}
	if added {
		s.counts = append(s.counts, 0)
	}
	return &s.counts[n], nil
}

func (s *setOperation) open() error {
	s.keys.Clear()
	s.counts = s.counts[:0]
	err := drain(s.inputs[1], func() error {
		n, err := s.counter(1)
		if err == nil {
			*n++
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.base.open()
}

func (s *setOperation) next() (bool, error) {
	for {
		if more, err := s.inputs[0].next(); !more || err != nil {
			return false, err
		}
		n, err := s.counter(0)
		if err != nil {
			return false, err
		}
		passes := *n > 0 == s.intersects
		switch {
		case s.all:
			*n--
		case s.intersects: // duplicates of this row must not pass
			*n = 0
		default:
			*n = 1
		}
		if passes {
			return true, nil
		}
	}
}
