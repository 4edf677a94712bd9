package predicate

import (
	"math/rand/v2"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

const clockNow = 20_000*usPerDay + 7*(usPerDay/24) + 123_456

// moments makes conditions on the column ts and the time.
func moments(random *rand.Rand, depth int) *exprv1.Expr {
	if depth > 0 && random.IntN(2) == 0 {
		a, b := moments(random, depth-1), moments(random, depth-1)
		return []*exprv1.Expr{Call("and", a, b), Call("or", a, b), Call("not", a), Call("case", a, b, Literal(datum.Bool(true)))}[random.IntN(4)]
	}
	ts, now := Column(2), Call("now")
	span := Literal([]datum.Datum{datum.Interval(0, 0, 300*usPerSecond), datum.Interval(0, 1, 0), datum.Interval(0, 0, 90*usPerSecond)}[random.IntN(3)])
	compare := []string{"=", "<>", "<", "<=", ">", ">=", "is distinct from"}[random.IntN(7)]
	return []*exprv1.Expr{
		Call(compare, ts, Call("-", now, span)),
		Call(compare, Call("-", now, ts), span),
		Call("between", ts, Call("-", now, span), Call("+", now, span)),
		Call(compare, Call("date_trunc", Literal(datum.Text("hour")), ts), Call("date_trunc", Literal(datum.Text("hour")), now)),
		Call(compare, Call("cast", ts, Literal(datum.Text("DATE"))), Call("current_date")),
		Call("<", Call("extract", Literal(datum.Text("minute")), now), Literal(datum.Int(int64(random.IntN(60))))),
		Call("=", Column(1), Literal(datum.Text("x"))),
	}[random.IntN(7)]
}

// TestAConditionKeepsItsValueUntilItsClockSays looks at random moments before the one that the clock names.
func TestAConditionKeepsItsValueUntilItsClockSays(t *testing.T) {
	random := rand.New(rand.NewPCG(11, 12))
	turned := 0
	for range 20_000 {
		e := moments(random, 2)
		p, err := CompileFilter(e, table)
		if err != nil {
			t.Fatal(err)
		}
		r := row{datum.Text("x"), datum.Timestamp(clockNow + int64(random.IntN(4*3600)-2*3600)*usPerSecond)}
		if random.IntN(20) == 0 {
			r[1] = datum.Null
		}
		env := Env{NowUS: clockNow}
		before, err := p.Matches(&env, r)
		if err != nil {
			t.Fatal(err)
		}
		next := NewClock(e, table).Next(&env, r)
		if next <= clockNow {
			t.Fatalf("%v: the next change of %v is in the past", e, r)
		}
		until := min(next, clockNow+3*usPerDay)
		for i := range 20 {
			env.NowUS = until - 1 - random.Int64N(until-clockNow)
			if i == 0 {
				env.NowUS = until - 1
			}
			if now, err := p.Matches(&env, r); err != nil || now != before {
				t.Fatalf("%v for %v: %t at the beginning, %t after %d µs, although nothing should change before %d", e, r, before, now,
					env.NowUS-clockNow, next-clockNow)
			}
		}
		env.NowUS = next
		if now, err := p.Matches(&env, r); next != Never && err == nil && now != before {
			turned++
		}
	}
	if turned < 5000 {
		t.Errorf("only %d conditions changed when their clock said: the test shows little", turned)
	}
}

// The filter of recent messages has one moment, exact to the microsecond.
func TestClockOfRecentMessages(t *testing.T) {
	r := row{datum.Text("x"), datum.Timestamp(clockNow)}
	if next := NewClock(recent(), table).Next(&Env{NowUS: clockNow}, r); next != clockNow+usPerDay {
		t.Errorf("leaves after %d µs", next-clockNow)
	}
	if next := NewClock(recent(), table).Next(&Env{NowUS: clockNow}, row{datum.Text("x"), datum.Null}); next != Never {
		t.Errorf("a row without a time leaves at %d", next)
	}
}
