package analytic

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// Conditions on one table become the filter of its scan request where package predicate has the same operations. Storage
// then skips segments by them, and sends fewer rows and columns.

// storageExpr builds an expression of a scan request from the values of an execution.
type storageExpr func(values []datum.Datum) *exprv1.Expr

func build(list []storageExpr, values []datum.Datum) []*exprv1.Expr {
	out := make([]*exprv1.Expr, len(list))
	for i, e := range list {
		out[i] = e(values)
	}
	return out
}

// storageOperations and storageFunctions, by signature, are predicate's names for what it computes alike.
var (
	storageOperations = map[tree.ExprOp]string{
		tree.Eq: "=", tree.Ne: "<>", tree.Lt: "<", tree.Le: "<=", tree.Gt: ">", tree.Ge: ">=", tree.NotDistinct: "is not distinct from",
		tree.And: "and", tree.Or: "or", tree.Not: "not", tree.IsNull: "is null",
	}
	storageFunctions = map[string]string{
		"~~(text, text)": "like", "!~~(text, text)": "not like", "~~*(text, text)": "ilike", "!~~*(text, text)": "not ilike",
		"lower(text)": "lower", "upper(text)": "upper", "length(text)": "length", "starts_with(text, text)": "starts_with",
		"strpos(text, text)": "strpos", "->(json, text)": "->", "->(jsonb, text)": "->", "->>(json, text)": "->>", "->>(jsonb, text)": "->>",
	}
)

// storageExpr returns nil for an expression that storage cannot evaluate.
func (s *scanned) storageExpr(to *Subtree, e *tree.Expr, depth int) storageExpr {
	switch e = e.Unlabeled(); {
	case depth > depthMax || len(e.Args) > sizeMax:
		return nil
	case isFixed(e):
		return storageValue(to, e)
	case e.Op == tree.Column:
		id, ok := s.ids[e.Slot]
		if !ok {
			return nil
		}
		return func([]datum.Datum) *exprv1.Expr { return predicate.Column(id) }
	case e.Op == tree.In:
		return s.storageIn(to, e, depth)
	}
	name := storageOperations[e.Op]
	if e.Op == tree.Call {
		name = storageFunctions[e.Func.Signature()]
	} else if name != "" && e.Op != tree.IsNull && !isComparable(e.Args[0].Type) {
		return nil
	}
	if name == "" {
		return nil
	}
	args := make([]storageExpr, len(e.Args))
	for i, arg := range e.Args {
		if args[i] = s.storageExpr(to, arg, depth+1); args[i] == nil {
			return nil
		}
		if literal := args[i]; e.Op == tree.Call && arg.Type.Is(types.Text) && isFixed(arg) { // a bare string has no type there
			args[i] = func(values []datum.Datum) *exprv1.Expr {
				return predicate.Cast(literal(values), catalog.Type{Kind: catalog.Text})
			}
		}
	}
	return func(values []datum.Datum) *exprv1.Expr { return predicate.Call(name, build(args, values)...) }
}

func storageValue(to *Subtree, e *tree.Expr) storageExpr {
	if !isComparable(e.Type) {
		return nil
	}
	at := to.value(e)
	return func(values []datum.Datum) *exprv1.Expr { return predicate.Literal(values[at]) }
}

func (s *scanned) storageIn(to *Subtree, e *tree.Expr, depth int) storageExpr {
	tested, list := s.storageExpr(to, e.Args[0], depth+1), e.Args[1]
	if tested == nil || !isFixed(list) || list.Type.Elem == nil || !isComparable(*list.Type.Elem) {
		return nil
	}
	at := to.value(list)
	return func(values []datum.Datum) *exprv1.Expr {
		switch {
		case values[at].IsNull():
			return predicate.Literal(datum.Null)
		case values[at].Len() == 0:
			return predicate.Literal(datum.Bool(false))
		}
		args := []*exprv1.Expr{tested(values)}
		for _, d := range values[at].Elements() {
			args = append(args, predicate.Literal(d))
		}
		return predicate.Call("in", args...)
	}
}
