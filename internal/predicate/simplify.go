package predicate

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/like"
	"github.com/kalamdb/kalamdb-go/internal/sql/regex"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file prepares a bound tree for Encode. It computes constants, checks constant patterns, and rewrites the
// operations that released calls can express only in another way.

const (
	// copiedSizeMax bounds the parts that writing out a variable adds, which would otherwise double with each level of nesting.
	copiedSizeMax = 1024
	// visitsMax bounds the work, because parts that were written out are simplified again.
	visitsMax = 8 * nodesMax
)

func (enc *encoder) simplify(e *tree.Expr) (_ *tree.Expr, err error) {
	if enc.visits++; enc.visits > visitsMax {
		return nil, errTooLarge
	}
	if len(e.Args) == 0 {
		return enc.fold(e), nil
	}
	changed := *e
	e, changed.Args = &changed, slices.Clone(e.Args)
	for i, arg := range e.Args {
		if e.Args[i], err = enc.simplify(arg); err != nil {
			return nil, err
		}
	}
	switch {
	case e.Op == tree.Let || e.Op == tree.AnyElement:
		out := writtenOut(e)
		if out != e && isConst(e.Args[0]) { // further parts have become constants
			return enc.simplify(out)
		}
		e = out
	case e.Op == tree.Relabel, e.Op == tree.Fit && (e.Type.IsInteger() || isInstant(e.Type) && e.Type.Fraction == 0):
		return relabel(e.Args[0], e.Type), nil // these modifiers only say how results are sent
	case e.Op == tree.Call && len(e.Args) == 2 && isConst(e.Args[1]) && e.Args[1].Value.Kind() == datum.KindText:
		if e, err = enc.withPattern(e, e.Args[1].Value.AsText()); err != nil {
			return nil, err
		}
	}
	return enc.fold(e), nil
}

// writtenOut replaces a variable by its values, as released versions do for BETWEEN, CASE and ANY of a list. It returns e
// if the values are not known, or if the result would be large.
func writtenOut(e *tree.Expr) *tree.Expr {
	values, body := e.Args[:1], e.Args[1]
	if e.Op == tree.AnyElement {
		values = elementsOf(e.Args[0])
	}
	isUse := func(part *tree.Expr) bool { return part.Op == tree.Column && part.Slot == e.Slot }
	uses := 0
	body.Walk(func(part *tree.Expr) {
		if isUse(part) {
			uses++
		}
	})
	if len(values) == 0 || e.Volatile() || (uses-1)*e.Args[0].Size()+(len(values)-1)*body.Size() > copiedSizeMax {
		return e
	}
	copies := make([]*tree.Expr, len(values))
	for i, value := range values {
		copies[i] = body.Replace(func(part *tree.Expr) *tree.Expr {
			if isUse(part) {
				return value
			}
			return nil
		})
	}
	if len(copies) == 1 {
		return copies[0]
	}
	return tree.NewCondition(tree.Or, copies...)
}

// withPattern refuses a bad constant pattern now instead of at the first row. A regular expression is translated.
func (enc *encoder) withPattern(e *tree.Expr, pattern string) (*tree.Expr, error) {
	name, negated := strings.CutPrefix(e.Func.Name, "!")
	name, ignoresCase := strings.CutSuffix(name, "*")
	if name == "~~" {
		_, err := like.Compile(pattern, `\`, ignoresCase)
		return e, err
	}
	if name != "~" {
		return e, nil
	}
	flags := ""
	if ignoresCase {
		flags = "i"
	}
	m, err := regex.NewMatcher(pattern, flags, enc.reservePattern)
	if err != nil {
		return nil, err
	}
	e, err = enc.declared("matches", e.Args[0], tree.NewConst(datum.Text(m.String()), types.Text))
	if err != nil {
		return nil, err
	}
	return enc.negatedIf(negated, e), nil
}

// patternBytesMax bounds the programs of all regular expressions, so that a row's limit of work covers compiling them.
const patternBytesMax = 4 << 20

func (enc *encoder) reservePattern(bytes int) error {
	if enc.patternBytes += bytes; enc.patternBytes > patternBytesMax {
		return errTooMuchWork
	}
	return nil
}
