package bind

import (
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// The parser limits the text of a statement. Stars, whole rows, named windows, views and common table expressions make
// a plan larger and deeper than its text, so the binder has limits of its own.

const (
	// partsMax bounds the size of a plan, as tree.Expr.Size counts it.
	partsMax = 1 << 19
	// depthMax bounds the nesting of queries and expressions, and with it the stack of all that walks a plan.
	depthMax = 4000
)

var (
	errTooLarge = dberr.New(dberr.LimitExceeded, "the statement is too complex: with its stars, rows, windows and views written out it has more than %d parts",
		partsMax).With(dberr.FieldState, "54001")
	errTooDeep = dberr.New(dberr.LimitExceeded, "the statement is too complex: with its WITH queries and views written out it is nested deeper than %d",
		depthMax).With(dberr.FieldState, "54001")
)

// grow counts parts that are added to the plan.
func (b *binder) grow(parts int) error {
	if b.parts += parts; b.parts > partsMax {
		return errTooLarge
	}
	return b.step()
}

// growBy counts columns that repeat expressions which are already bound.
func (b *binder) growBy(columns []*column) error {
	for _, c := range columns {
		if err := b.grow(c.expr.Size()); err != nil {
			return err
		}
	}
	return nil
}

// descend enters a query or an expression. The caller must call ascend, even if it fails.
func (b *binder) descend() error {
	if b.depth++; b.depth > depthMax {
		return errTooDeep
	}
	return b.step()
}

func (b *binder) ascend() { b.depth-- }

// checkSize measures the finished plan, in which conversions may have given many expressions a wide record type.
func checkSize(p *tree.Plan) error {
	parts := 0
	p.WalkExprs(func(e *tree.Expr) {
		if parts <= partsMax {
			parts += e.Weight()
		}
	})
	if parts > partsMax {
		return errTooLarge
	}
	return nil
}
