package eval

import (
	"cmp"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// Comparisons, boolean operators and conditional expressions, in SQL's three-valued logic.

// Outcomes are the results of each comparison for less, equal and greater.
var Outcomes = map[tree.ExprOp][3]bool{
	tree.Eq: {false, true, false}, tree.Ne: {true, false, true}, tree.Lt: {true, false, false},
	tree.Le: {true, true, false}, tree.Gt: {false, false, true}, tree.Ge: {false, true, true},
}

func (c *Compiler) comparison(e *tree.Expr, left, right Func) Func {
	compare, outcome := e.Args[0].Type.Comparator(), Outcomes[e.Op]
	return func() (datum.Datum, error) {
		a, err := left()
		if err != nil {
			return a, err
		}
		b, err := right()
		if err != nil || a.IsNull() || b.IsNull() {
			return datum.Null, err
		}
		if a.Size() >= largeValue {
			err = c.Env.Work(a.Size())
		}
		return datum.Bool(outcome[cmp.Compare(compare(a, b), 0)+1]), err
	}
}

func notDistinct(compare func(a, b datum.Datum) int, left, right Func) Func {
	return func() (datum.Datum, error) {
		a, err := left()
		if err != nil {
			return a, err
		}
		b, err := right()
		if err != nil || a.IsNull() || b.IsNull() {
			return datum.Bool(a.IsNull() && b.IsNull()), err
		}
		return datum.Bool(compare(a, b) == 0), nil
	}
}

// connective is OR if the decisive value is true, and AND if it is false.
func connective(decisive bool, args []Func) Func {
	return func() (datum.Datum, error) {
		result := datum.Bool(!decisive)
		for _, arg := range args {
			switch d, err := arg(); {
			case err != nil:
				return d, err
			case d.IsNull():
				result = d
			case d.AsBool() == decisive:
				return d, nil
			}
		}
		return result, nil
	}
}

func isNull(arg Func) Func {
	return func() (datum.Datum, error) {
		d, err := arg()
		return datum.Bool(d.IsNull()), err
	}
}

func choose(args []Func) Func {
	return func() (datum.Datum, error) {
		for i := 0; i+1 < len(args); i += 2 {
			d, err := args[i]()
			if err != nil {
				return d, err
			}
			if d.AsBool() {
				return args[i+1]()
			}
		}
		return args[len(args)-1]()
	}
}

func coalesce(args []Func) Func {
	return func() (d datum.Datum, err error) {
		for _, arg := range args {
			if d, err = arg(); err != nil || !d.IsNull() {
				break
			}
		}
		return d, err
	}
}

func extreme(compare func(a, b datum.Datum) int, greatest bool, args []Func) Func {
	return func() (best datum.Datum, _ error) {
		for _, arg := range args {
			d, err := arg()
			if err != nil {
				return d, err
			}
			if d.IsNull() {
				continue
			}
			if best.IsNull() || greatest && compare(d, best) > 0 || !greatest && compare(d, best) < 0 {
				best = d
			}
		}
		return best, nil
	}
}
