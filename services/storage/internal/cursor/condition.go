package cursor

import (
	"bytes"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/indexuse"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// condition is a compiled Target.Condition. The zero value is true for all rows.
type condition struct {
	source *exprv1.Expr
	table  *catalog.Table
	env    predicate.Env

	program *predicate.Program
	columns []uint32
	// ranges hold the values of all rows that satisfy the condition. shape describes them, and the columns that must be
	// NULL.
	ranges []predicate.Range
	shape  indexuse.Shape
}

// compile keeps the previous result if it is still valid.
func (c *condition) compile(e *exprv1.Expr, t *catalog.Table, env *predicate.Env) error {
	if e == nil {
		if c.source != nil {
			*c = condition{}
		}
		return nil
	}
	if c.table == t && c.env.UserID == env.UserID && c.env.Role == env.Role && !c.program.TimeDependent() && sameExpr(c.source, e) {
		return nil
	}
	program, err := predicate.CompileFilter(e, t)
	if err != nil {
		return err
	}
	*c = condition{source: e, table: t, env: *env, program: program, columns: program.Columns(),
		ranges: predicate.Ranges(predicate.WithStatement(e, env), t)}
	for i := range c.ranges {
		c.shape = c.shape.With(c.ranges[i].Column, restrictionOf(&c.ranges[i]))
	}
	for _, conjunct := range predicate.Conjuncts(e) {
		if call := conjunct.GetCall(); call.GetName() == "is null" && len(call.GetArgs()) == 1 {
			if id := call.GetArgs()[0].GetColumnId(); id != 0 && id < catalog.SeqColumnID {
				c.shape = c.shape.With(id, indexuse.IsNull)
			}
		}
	}
	return nil
}

func restrictionOf(r *predicate.Range) indexuse.Restriction {
	switch {
	case r.Empty || len(r.Points) == 1:
		return indexuse.Equal
	case r.Points != nil:
		return indexuse.InList
	case r.Low.Set && r.Top.Set:
		return indexuse.LowerBound | indexuse.UpperBound
	case r.Low.Set:
		return indexuse.LowerBound
	}
	return indexuse.UpperBound
}

// sameExpr is proto.Equal without reflection. The depth of a was checked when it was compiled.
func sameExpr(a, b *exprv1.Expr) bool {
	if a == b {
		return true
	}
	x, y := a.GetCall(), b.GetCall()
	if x == nil || y == nil {
		return x == y && a.GetColumnId() == b.GetColumnId() && bytes.Equal(a.GetLiteral(), b.GetLiteral())
	}
	return x.GetName() == y.GetName() && slices.EqualFunc(x.GetArgs(), y.GetArgs(), sameExpr)
}
