package rowexec

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// scan evaluates the values of a tree.Scan and reads the source's cursor.
type scan struct {
	base
	cursor  Cursor
	terms   terms
	anyOf   []terms
	count   rowCount
	request Request
	empty   bool
	// rows counts the rows of this execution.
	rows *uint64
}

// terms are compiled tree.Terms.
type terms struct {
	list   []tree.Term
	funcs  []eval.Func
	values []datum.Datum
}

func (x *Execution) scan(b base, n *tree.Node) (operator, error) {
	s := &scan{base: b, rows: new(uint64)}
	var err error
	if n.Scan != nil {
		s.rows = &x.rowsRead[n.Scan.Table]
		if s.terms, err = x.terms(n.Scan.Terms); err != nil {
			return nil, err
		}
		s.anyOf = make([]terms, len(n.Scan.AnyOf))
		for i, alternative := range n.Scan.AnyOf {
			if s.anyOf[i], err = x.terms(alternative); err != nil {
				return nil, err
			}
		}
	}
	if s.count, err = x.rowCount(n); err != nil {
		return nil, err
	}
	s.request = Request{Terms: s.terms.values, AnyOf: make([][]datum.Datum, len(s.anyOf))}
	if s.cursor, err = x.source.Cursor(n); err != nil {
		return nil, err
	}
	x.cursors = append(x.cursors, s.cursor)
	return s, nil
}

func (x *Execution) terms(list []tree.Term) (terms, error) {
	t := terms{list: list, funcs: make([]eval.Func, len(list)), values: x.scratch(len(list))}
	for i, term := range list {
		var err error
		if t.funcs[i], err = x.Compile(term.Value); err != nil {
			return t, err
		}
	}
	return t, nil
}

// evaluate computes the values, and reports whether any row can satisfy them.
func (t *terms) evaluate() (possible bool, err error) {
	if err := eval.Into(t.values, t.funcs); err != nil {
		return false, err
	}
	for i, d := range t.values {
		if d.IsNull() {
			return false, nil
		}
		if t.list[i].Op == tree.In {
			if t.values[i] = withoutNulls(d); t.values[i].Len() == 0 {
				return false, nil
			}
		}
	}
	return true, nil
}

func withoutNulls(list datum.Datum) datum.Datum {
	for _, d := range list.Elements() {
		if d.IsNull() {
			return datum.List(slices.DeleteFunc(list.AsList(), datum.Datum.IsNull)...)
		}
	}
	return list
}

func (s *scan) open() error {
	s.empty = true
	possible, err := s.terms.evaluate()
	if !possible || err != nil {
		return err
	}
	possible = len(s.anyOf) == 0
	for i := range s.anyOf {
		ok, err := s.anyOf[i].evaluate()
		if err != nil {
			return err
		}
		if s.request.AnyOf[i] = nil; ok {
			s.request.AnyOf[i], possible = s.anyOf[i].values, true
		}
	}
	limit, offset, err := s.count.evaluate()
	if !possible || err != nil {
		return err
	}
	if s.request.Rows = 0; limit < unlimited-offset {
		s.request.Rows = limit + offset
	}
	s.empty = false
	return s.cursor.Seek(&s.x.Env, &s.request)
}

func (s *scan) next() (bool, error) {
	if err := s.x.Env.Step(); s.empty || err != nil {
		return false, err
	}
	more, err := s.cursor.Next(s.x.Frame)
	if more {
		*s.rows++
	}
	return more, err
}
