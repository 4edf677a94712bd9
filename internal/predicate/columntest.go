package predicate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/like"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Most filters only test columns against constants or the caller's name. Such a test cannot fail and has no state, so it
// needs no instance of package eval. That makes it three to six times as fast: see BenchmarkMatches.

// patternTestsMax bounds the patterns among the tests of a filter, because their work is not counted.
const patternTestsMax = 8

// columnTest is a part of a filter. numbers is set if it compares a column with a whole number, a date or a time, which
// a batch can do without datums.
type columnTest struct {
	holds   func(env *Env, row RowReader) bool
	numbers *numberTest
}

type numberTest struct {
	column uint32
	value  datum.Datum
	accept [3]bool
}

// tester makes the tests of one filter.
type tester struct {
	columns  []columnSlot
	patterns int
}

// test returns a test for whether e has the value wanted, and is not NULL. Its holds is nil if e is of another form.
func (t *tester) test(e *tree.Expr, wanted bool) columnTest {
	switch e = e.Unlabeled(); e.Op {
	case tree.Not:
		return t.test(e.Args[0], !wanted)
	case tree.And, tree.Or:
		return t.connective(e.Args, wanted, (e.Op == tree.Or) == wanted)
	case tree.Const:
		holds := !e.Value.IsNull() && e.Value.AsBool() == wanted
		return columnTest{holds: func(*Env, RowReader) bool { return holds }}
	case tree.Column:
		return t.test(tree.NewCondition(tree.Eq, e, tree.NewConst(datum.Bool(true), types.Bool)), wanted)
	}
	if _, compares := eval.Outcomes[e.Op]; compares && e.Args[0].Unlabeled().Op != tree.Column {
		e = tree.NewCondition(mirrored(e.Op), e.Args[1], e.Args[0])
	}
	if len(e.Args) == 0 || e.Args[0].Unlabeled().Op != tree.Column {
		return columnTest{}
	}
	id := t.columns[slices.IndexFunc(t.columns, func(c columnSlot) bool { return c.slot == e.Args[0].Unlabeled().Slot })].id
	switch accept, compares := eval.Outcomes[e.Op]; {
	case e.Op == tree.IsNull:
		return columnTest{holds: func(_ *Env, row RowReader) bool { return row.Column(id).IsNull() == wanted }}
	case len(e.Args) != 2 || e.Args[0].Type.Base().IsDocument(): // comparing documents takes work that must be counted
	case compares:
		return comparisonTest(id, e.Args[0].Type, e.Args[1].Unlabeled(), [3]bool{accept[0] == wanted, accept[1] == wanted, accept[2] == wanted})
	case !isConst(e.Args[1]) || e.Args[1].Value.IsNull():
	case e.Op == tree.In:
		return listTest(id, e.Args[0].Type, e.Args[1].Value.AsList(), wanted)
	case e.Op == tree.Call && (e.Func.Name == "~~" || e.Func.Name == "!~~"):
		return t.patternTest(id, e.Args[1].Value.AsText(), (e.Func.Name == "~~") == wanted)
	}
	return columnTest{}
}

// connective holds if one of the parts has the value wanted, or with oneSuffices false if all have.
func (t *tester) connective(parts []*tree.Expr, wanted, oneSuffices bool) columnTest {
	tests := make([]func(*Env, RowReader) bool, len(parts))
	for i, part := range parts {
		if tests[i] = t.test(part, wanted).holds; tests[i] == nil {
			return columnTest{}
		}
	}
	return columnTest{holds: func(env *Env, row RowReader) bool {
		for _, holds := range tests {
			if holds(env, row) == oneSuffices {
				return oneSuffices
			}
		}
		return !oneSuffices
	}}
}

// comparisonTest compares a column with a value. accept has the results for less, equal and greater.
func comparisonTest(id uint32, t types.Type, other *tree.Expr, accept [3]bool) columnTest {
	value := other.Value.Datum
	switch kind := value.Kind(); {
	case other.Func != nil && other.Func.Name == "current_user":
		return columnTest{holds: func(env *Env, row RowReader) bool {
			d := row.Column(id)
			return !d.IsNull() && accept[strings.Compare(d.AsText(), env.UserID)+1]
		}}
	case kind == datum.KindNull:
		return columnTest{}
	case kind == datum.KindBool || t.IsInteger() || isMoment(t):
		n := value.AsInt()
		return columnTest{numbers: &numberTest{id, value, accept}, holds: func(_ *Env, row RowReader) bool {
			d := row.Column(id)
			return !d.IsNull() && accept[cmp.Compare(d.AsInt(), n)+1]
		}}
	case (t.Is(types.Text) || t.Is(types.UUID)) && accept[0] == accept[2]:
		s := value.AsText()
		return columnTest{holds: func(_ *Env, row RowReader) bool {
			d := row.Column(id)
			return !d.IsNull() && (d.AsText() == s) == accept[1]
		}}
	}
	compare := t.Comparator()
	return columnTest{holds: func(_ *Env, row RowReader) bool {
		d := row.Column(id)
		return !d.IsNull() && accept[cmp.Compare(compare(d, value), 0)+1]
	}}
}

func listTest(id uint32, t types.Type, values []datum.Datum, wanted bool) columnTest {
	kind := t.Definition().Kind
	if len(values) == 0 || slices.ContainsFunc(values, datum.Datum.IsNull) || !t.Is(types.Text) && !t.IsInteger() && kind != datum.KindUUID {
		return columnTest{}
	}
	// Equal values of these types are equal datums.
	if kind == datum.KindInt {
		return columnTest{holds: memberTest(id, values, datum.Datum.AsInt, wanted)}
	}
	return columnTest{holds: memberTest(id, values, datum.Datum.AsText, wanted)}
}

func memberTest[K comparable](id uint32, values []datum.Datum, key func(datum.Datum) K, wanted bool) func(*Env, RowReader) bool {
	set := make(map[K]struct{}, len(values))
	for _, d := range values {
		set[key(d)] = struct{}{}
	}
	return func(_ *Env, row RowReader) bool {
		d := row.Column(id)
		_, found := set[key(d)]
		return !d.IsNull() && found == wanted
	}
}

// patternTest takes the LIKE patterns without _, which one pass over the text decides.
func (t *tester) patternTest(id uint32, source string, wanted bool) columnTest {
	if t.patterns++; t.patterns > patternTestsMax || strings.Contains(source, "_") {
		return columnTest{}
	}
	pattern, err := like.Compile(source, `\`, false)
	if err != nil {
		return columnTest{}
	}
	return columnTest{holds: func(_ *Env, row RowReader) bool {
		d := row.Column(id)
		return !d.IsNull() && pattern.Match(d.AsText()) == wanted
	}}
}

func mirrored(op tree.ExprOp) tree.ExprOp {
	switch op {
	case tree.Lt:
		return tree.Gt
	case tree.Le:
		return tree.Ge
	case tree.Gt:
		return tree.Lt
	case tree.Ge:
		return tree.Le
	}
	return op
}
