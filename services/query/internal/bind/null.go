package bind

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// In the released dialect, a NULL without a type stays without one when it leaves a subquery, COALESCE or an aggregate, so
// coalesce(x, 1) and upper(x) both work for SELECT NULL AS x. If nothing gives it a type, clients get an integer.

var untypedNull = types.Type{ID: types.Int4.ID, Modifier: types.Modifier{Untyped: true}}

func isNullLiteral(e *tree.Expr) bool { return e.Op == tree.Const && e.Value.IsNull() && isUnknown(e) }

// keepUntyped gives a NULL literal the type in which it passes through a slot. Other expressions stay as they are.
func (b *binder) keepUntyped(e *tree.Expr) *tree.Expr {
	if b.dialect.postgres || !isNullLiteral(e) {
		return e
	}
	return tree.NewConst(datum.Null, untypedNull)
}

// untypedAgain makes a NULL literal of such a value.
func untypedAgain(e *tree.Expr) *tree.Expr {
	if !e.Type.Untyped {
		return e
	}
	return tree.NewConst(datum.Null, types.Type{ID: types.Unknown.ID, Modifier: untypedNull.Modifier})
}
