package optimize

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// prefixRange returns the terms that bound a column which is compared by LIKE. The condition itself must stay. A pattern
// that is not a constant may begin with a wildcard, so it gives terms only where an index can use them with the others.
func (s scanned) prefixRange(c *tree.Expr, others []tree.Term) []tree.Term {
	if c.Op != tree.Call || c.Func.Signature() != "~~(text, text)" || !c.Args[0].Unlabeled().Type.Is(types.Text) || !repeatable(c.Args[1]) {
		return nil
	}
	pattern := c.Args[1].Unlabeled()
	constant := pattern.Op == tree.Const
	if constant && (pattern.Value.IsNull() || !hasPrefix(pattern.Value.AsText())) {
		return nil
	}
	bound := func(op tree.ExprOp, name string) (tree.Term, bool) {
		return s.term(tree.NewCondition(op, c.Args[0], &tree.Expr{Op: tree.Call, Type: types.Text, Func: builtin.Named(name)[0], Args: []*tree.Expr{c.Args[1]}}))
	}
	low, ok := bound(tree.Ge, "like_start")
	if !ok || low.Op != tree.Ge {
		return nil
	}
	high, _ := bound(tree.Lt, "like_end")
	both := []tree.Term{low, high}
	if !constant && s.path(slices.Concat(others, both), nil).rows() >= s.path(others, nil).rows() {
		return nil
	}
	return both
}

func hasPrefix(pattern string) bool { return pattern != "" && pattern[0] != '%' && pattern[0] != '_' }
