package plan

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// TermFilter is the condition of terms with their values; nil for none.
func TermFilter(terms []tree.Term, values []datum.Datum) *exprv1.Expr {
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
