package exec

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
)

// The terms of a tree.Scan become the filter of a scan request, which policies and partitioning also read.

// termFilter is the condition of terms with their values; nil for none.
func termFilter(terms []tree.Term, values []datum.Datum) *exprv1.Expr {
	all := make([]*exprv1.Expr, len(terms))
	for i, t := range terms {
		args := []*exprv1.Expr{predicate.Column(t.Column)}
		switch t.Op {
		case tree.IsNull:
			all[i] = predicate.Call("is null", args...)
		case tree.In:
			for _, d := range values[i].Elements() {
				args = append(args, predicate.Literal(d))
			}
			all[i] = predicate.Call("in", args...)
		default:
			all[i] = predicate.Call(string(t.Op), append(args, predicate.Literal(values[i]))...)
		}
	}
	return predicate.And(all...)
}

// listedValuesMax bounds the values of IN that are sent in a filter. Rows are checked against longer lists here.
const listedValuesMax = 4096

func sendable(t tree.Term, value datum.Datum) bool {
	return !value.IsNull() && (t.Op != tree.In || value.Len() > 0 && value.Len() <= listedValuesMax)
}

// isFixed reports whether a term's value is the same throughout a statement, and known before it starts.
func isFixed(t tree.Term) bool { return !t.Value.HasSubquery() && tree.Outer(t.Value).Empty() }

// fixedFilter is the condition of a scan's fixed terms. It only narrows a choice, so a term that fails to evaluate is
// left out, and the execution reports its error.
func fixedFilter(ctx context.Context, env *plan.Env, scan *tree.Scan) *exprv1.Expr {
	var terms []tree.Term
	var values []datum.Datum
	for _, t := range scan.Terms {
		if !isFixed(t) {
			continue
		}
		if d, err := eval.Once(t.Value, functionEnv(ctx, env), env.Params); err == nil && sendable(t, d) {
			terms, values = append(terms, t), append(values, d)
		}
	}
	return termFilter(terms, values)
}

func functionEnv(ctx context.Context, env *plan.Env) builtin.Env {
	return builtin.Env{Context: ctx, Identity: env.Identity, Namespace: env.Namespace, NowUS: env.NowUS}
}

// satisfies evaluates a term for a column's value. The values of In must be sorted.
func satisfies(op tree.ExprOp, d datum.Datum, values []datum.Datum) bool {
	if d.IsNull() || op == tree.IsNull {
		return d.IsNull() && op == tree.IsNull
	}
	if op == tree.In {
		_, found := slices.BinarySearchFunc(values, d, compareValues)
		return found
	}
	order := compareValues(d, values[0])
	return order < 0 && (op == tree.Lt || op == tree.Le) || order > 0 && (op == tree.Gt || op == tree.Ge) ||
		order == 0 && op != tree.Lt && op != tree.Gt
}

func compareValues(a, b datum.Datum) int {
	order, _ := datum.Compare(a, b)
	return order
}
