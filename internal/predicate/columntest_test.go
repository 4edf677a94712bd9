package predicate

import (
	"math/rand/v2"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// Compile leaves a whole condition to package eval, so it is the judge of CompileFilter's column tests.
func TestColumnTestsAgreeWithEval(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	values := map[uint32][]datum.Datum{
		1: {datum.Null, datum.Text(""), datum.Text("a"), datum.Text("ab"), datum.Text("a%")},
		2: {datum.Null, datum.Timestamp(0), datum.Timestamp(1)},
		3: {datum.Null, datum.Int(-1), datum.Int(0), datum.Int(1)},
		4: {datum.Null, datum.Decimal(0, 100, 2), datum.Decimal(0, 1, 0), datum.Decimal(0, 250, 2)},
		5: {datum.Null, datum.UUID([16]byte{}), datum.UUID([16]byte{1})},
	}
	value := func(id uint32) datum.Datum { return values[id][random.IntN(len(values[id]))] }
	pick := func(names ...string) string { return names[random.IntN(len(names))] }
	var condition func(depth int) *exprv1.Expr
	condition = func(depth int) *exprv1.Expr {
		id, op := 1+random.Uint32N(5), pick("=", "<>", "<", "<=", ">", ">=")
		switch random.IntN(6 + 4*min(depth, 1)) {
		case 0:
			return Call(op, Column(id), Literal(value(id)))
		case 1:
			return Call(op, Literal(value(id)), Column(id))
		case 2:
			return Call(op, Call("current_user"), Column(1))
		case 3:
			return Call(pick("in", "not in"), Column(id), Literal(value(id)), Literal(value(id)))
		case 4:
			return Call(pick("like", "not like"), Column(1), Literal(value(1)))
		case 5:
			return Call(pick("is null", "is not null"), Column(id))
		case 6:
			return Call("not", condition(depth-1))
		}
		return Call(pick("and", "or"), condition(depth-1), condition(depth-1))
	}
	env, tested := &Env{UserID: "a"}, 0
	for range 3000 {
		e := condition(3)
		filter, err := CompileFilter(e, table)
		if err != nil {
			t.Fatal(err)
		}
		judge, err := Compile(e, table)
		if err != nil {
			t.Fatal(err)
		}
		tested += len(filter.tests)
		for range 10 {
			r := row{value(1), value(2), value(3), value(4), value(5)}
			got, err := filter.Matches(env, r)
			if want, judgeErr := judge.Eval(env, r); err != nil || judgeErr != nil || got != want.AsBool() {
				t.Fatalf("%v on %v: %v, %v; eval gives %v, %v", e, r, got, err, want, judgeErr)
			}
		}
	}
	if tested < 1000 {
		t.Errorf("only %d parts became column tests", tested)
	}
}
