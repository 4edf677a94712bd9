package predicate

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file reads the released calls of expr.v1, which have a name and no types. Stored constraints and nodes of
// released versions use them, so neither the list nor the meaning may change. It has logic and comparisons;
// releasedcall.go has functions and operators, and releasedtype.go the rules by which operands get their types.

// releasedCall reads one call. It may change args.
type releasedCall struct {
	least, most int // number of arguments; most < 0 means any
	read        func(r *reader, name string, args []*tree.Expr) (*tree.Expr, error)
}

var releasedCalls = map[string]releasedCall{}

func release(least, most int, read func(*reader, string, []*tree.Expr) (*tree.Expr, error), names ...string) {
	for _, name := range names {
		releasedCalls[name] = releasedCall{least, most, read}
	}
}

func init() {
	release(1, -1, (*reader).logic, "and", "or")
	release(1, 1, (*reader).logic, "not")
	release(1, 1, (*reader).nullTest, "is null", "is not null")
	release(1, 1, (*reader).truthTest, "is true", "is not true", "is false", "is not false", "is unknown", "is not unknown")
	release(2, 2, (*reader).comparison, "=", "<>", "!=", "<", "<=", ">", ">=", "is distinct from", "is not distinct from")
	release(3, 3, (*reader).between, "between", "not between")
	release(2, -1, (*reader).in, "in", "not in")
	release(2, -1, (*reader).choice, "case") // condition, result, …, and optionally the result of ELSE
	release(1, -1, (*reader).alternatives, "coalesce", "greatest", "least")
	release(2, 2, (*reader).nullIf, "nullif")
}

func (r *reader) released(name string, args []*tree.Expr) (*tree.Expr, error) {
	call, ok := releasedCalls[name]
	switch {
	case !ok:
		return nil, dberr.New(dberr.Unsupported, "function or operator %.64q is not known here", name)
	case len(args) < call.least || call.most >= 0 && len(args) > call.most:
		return nil, dberr.New(dberr.Unsupported, "%s with %d arguments is not known here", name, len(args))
	}
	e, err := call.read(r, name, args)
	if err != nil {
		return nil, err
	}
	return r.fold(e), nil
}

// asCondition makes an untyped literal BOOLEAN and refuses other types.
func asCondition(e *tree.Expr) (*tree.Expr, error) {
	e, err := resolve(e, types.Bool)
	if err == nil && !e.Type.Is(types.Bool) {
		err = invalid("a condition must be BOOLEAN, not %s", typeName(e.Type))
	}
	return e, err
}

func (r *reader) negatedIf(negate bool, e *tree.Expr) *tree.Expr {
	if negate {
		return tree.NewCondition(tree.Not, r.fold(e))
	}
	return e
}

func (r *reader) logic(name string, args []*tree.Expr) (_ *tree.Expr, err error) {
	for i := 0; i < len(args) && err == nil; i++ {
		args[i], err = asCondition(args[i])
	}
	return tree.NewCondition(tree.ExprOp(name), args...), err
}

func (r *reader) nullTest(name string, args []*tree.Expr) (*tree.Expr, error) {
	return r.negatedIf(name != "is null", tree.NewCondition(tree.IsNull, args[0])), nil
}

func (r *reader) truthTest(name string, args []*tree.Expr) (*tree.Expr, error) {
	e, err := asCondition(args[0])
	if err != nil {
		return nil, err
	}
	value := datum.Bool(strings.HasSuffix(name, "true"))
	if strings.HasSuffix(name, "unknown") {
		value = datum.Null
	}
	return r.negatedIf(strings.Contains(name, "not"), tree.NewCondition(tree.NotDistinct, e, tree.NewConst(value, types.Bool))), nil
}

func (r *reader) comparison(name string, args []*tree.Expr) (*tree.Expr, error) {
	if err := r.compared(name, args); err != nil {
		return nil, err
	}
	switch name {
	case "!=":
		return tree.NewCondition(tree.Ne, args...), nil
	case "is distinct from", "is not distinct from":
		return r.negatedIf(name == "is distinct from", tree.NewCondition(tree.NotDistinct, args...)), nil
	}
	return tree.NewCondition(tree.ExprOp(name), args...), nil
}

// once lets body use a value several times while it is evaluated once.
func (r *reader) once(value *tree.Expr, body func(value *tree.Expr) (*tree.Expr, error)) (*tree.Expr, error) {
	if op := value.Unlabeled().Op; op == tree.Column || op == tree.Const {
		return body(value)
	}
	slot := r.newSlot(value.Type)
	e, err := body(slot)
	if err != nil {
		return nil, err
	}
	return &tree.Expr{Op: tree.Let, Type: e.Type, Slot: slot.Slot, Args: []*tree.Expr{value, e}}, nil
}

func (r *reader) between(name string, args []*tree.Expr) (*tree.Expr, error) {
	return r.once(args[0], func(value *tree.Expr) (*tree.Expr, error) {
		above, err := r.released(">=", []*tree.Expr{value, args[1]})
		if err != nil {
			return nil, err
		}
		below, err := r.released("<=", []*tree.Expr{value, args[2]})
		if err != nil {
			return nil, err
		}
		return r.negatedIf(name != "between", tree.NewCondition(tree.And, above, below)), nil
	})
}

func (r *reader) in(name string, args []*tree.Expr) (*tree.Expr, error) {
	if err := r.compared(name, args); err != nil {
		return nil, err
	}
	list := &tree.Expr{Op: tree.List, Type: types.ArrayOf(args[0].Type), Args: args[1:]}
	if !slices.ContainsFunc(list.Args, func(e *tree.Expr) bool { return !isConst(e) }) {
		var elements datum.ListBuilder
		for _, e := range list.Args {
			elements.Add(e.Value.Datum)
		}
		list = tree.NewConst(elements.List(), list.Type)
	}
	return r.negatedIf(name != "in", tree.NewCondition(tree.In, args[0], list)), nil
}

func (r *reader) choice(name string, args []*tree.Expr) (_ *tree.Expr, err error) {
	if len(args)%2 == 0 {
		args = append(args, literal(datum.Null))
	}
	var results []*tree.Expr
	for i := 0; i+1 < len(args); i += 2 {
		if args[i], err = asCondition(args[i]); err != nil {
			return nil, err
		}
		results = append(results, args[i+1])
	}
	results = append(results, args[len(args)-1])
	t, err := r.unify(name, results)
	for i, result := range results {
		args[min(2*i+1, len(args)-1)] = result
	}
	return &tree.Expr{Op: tree.Case, Type: t, Args: args}, err
}

func (r *reader) alternatives(name string, args []*tree.Expr) (*tree.Expr, error) {
	t, err := r.unify(name, args)
	return &tree.Expr{Op: tree.ExprOp(name), Type: t, Args: args}, err
}

func (r *reader) nullIf(name string, args []*tree.Expr) (*tree.Expr, error) {
	if err := resolvePair(name, args); err != nil {
		return nil, err
	}
	return r.once(args[0], func(value *tree.Expr) (*tree.Expr, error) {
		equal, err := r.released("=", []*tree.Expr{value, args[1]})
		return &tree.Expr{Op: tree.Case, Type: value.Type, Args: []*tree.Expr{equal, tree.NewConst(datum.Null, value.Type), value}}, err
	})
}
