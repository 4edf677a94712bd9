package exec

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/budget"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
)

// The terms of a tree.Scan become the filter of a scan request, which policies and partitioning also read.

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
		if d, ok := fixedValue(ctx, env, t.Value); ok && sendable(t, d) {
			terms, values = append(terms, t), append(values, d)
		}
	}
	return plan.TermFilter(terms, values)
}

// fixedValue evaluates an expression before the statement starts, if that is possible.
func fixedValue(ctx context.Context, env *plan.Env, e *tree.Expr) (d datum.Datum, ok bool) {
	if !isFixed(tree.Term{Value: e}) {
		return d, false
	}
	functions := functionEnv(ctx, env)
	functions.Budget = previewMemory.Begin("")
	var err error
	guarded(&err, func() (err error) {
		d, err = eval.Once(e, functions, env.Params)
		return err
	})
	return d, err == nil
}

// previewMemory limits the values that are evaluated ahead of their statement.
var previewMemory = budget.NewPool(budget.Limits{Statement: 4 << 20})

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
