package rowexec

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// subquery evaluates a query within an expression. Its result is reused while the outer slots that it reads stay the
// same, so an uncorrelated subquery runs once.
type subquery struct {
	query operator
	args  []eval.Func
	call  *builtin.Call
	// kept holds a result that shares memory with the query's rows.
	kept   *store
	result datum.Datum
}

func (x *Execution) subquery(e *tree.Expr) (eval.Func, error) {
	query, err := x.operator(e.Query)
	if err != nil {
		return nil, err
	}
	s := &subquery{query: query, call: x.NewCall(nil, e.Type), kept: x.newStore(1)}
	if s.args, err = x.CompileAll(e.Args); err != nil {
		return nil, err
	}
	x.OnReset(func() { s.result = datum.Null })
	if e.Op == tree.InRows {
		return s.inRows(x.NewSet(e.Args[0].Type), x.newOuterValues(e.Query.Outer(e.Args[0]))), nil
	}
	compute := map[tree.ExprOp]func() error{tree.Scalar: s.scalar, tree.ArrayOf: s.array, tree.AnyRow: s.anyRow, tree.Exists: s.exists}[e.Op]
	if compute == nil {
		return nil, dberr.New(dberr.Unsupported, "this node cannot evaluate a subquery of the kind %q", e.Op)
	}
	outer := tree.Outer(e)
	values, always := x.newOuterValues(outer), !outer.Empty() && e.Volatile()
	return func() (_ datum.Datum, err error) {
		if always {
			err = compute()
		} else {
			err = values.refresh(compute)
		}
		return s.result, err
	}, nil
}

func (s *subquery) exists() error {
	if err := s.query.open(); err != nil {
		return err
	}
	found, err := s.query.next()
	s.result = datum.Bool(found)
	return err
}

func (s *subquery) scalar() error {
	s.kept.clear()
	s.result = datum.Null
	return drain(s.query, func() error {
		if s.kept.rows > 0 {
			return dberr.New(dberr.InvalidSQL, "more than one row returned by a subquery used as an expression").With(dberr.FieldState, "21000")
		}
		d, err := s.args[0]()
		if err != nil {
			return err
		}
		if err := s.kept.add([]datum.Datum{d}); err != nil {
			return err
		}
		s.result = s.kept.row(0)[0]
		return nil
	})
}

func (s *subquery) array() error {
	var list datum.ListBuilder
	err := drain(s.query, func() error {
		d, err := s.args[0]()
		if err != nil {
			return err
		}
		return eval.AddElement(s.call, &list, d)
	})
	s.result = list.List()
	return err
}

func (s *subquery) anyRow() error {
	s.result = datum.Bool(false)
	if err := s.query.open(); err != nil {
		return err
	}
	for !s.result.AsBool() {
		if more, err := s.query.next(); !more || err != nil {
			return err
		}
		d, err := s.args[0]()
		if err != nil {
			return err
		}
		if d.IsNull() || d.AsBool() {
			s.result = d
		}
	}
	return nil
}

func (s *subquery) inRows(set *eval.Set, outer *outerValues) eval.Func {
	fill := func() error {
		set.Clear()
		return drain(s.query, func() error {
			d, err := s.args[0]()
			if err != nil {
				return err
			}
			return set.Add(d)
		})
	}
	return func() (datum.Datum, error) {
		if err := outer.refresh(fill); err != nil {
			return datum.Null, err
		}
		d, err := s.args[1]()
		if err != nil {
			return d, err
		}
		return set.Has(d)
	}
}
