package predicate

import (
	"math"
	"sort"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// Clock says when a condition that depends on NOW() may change for a row that does not. Nearly always that is a
// comparison with a moment that moves: the time when it turns is found by halving, whatever is computed of NOW().
type Clock struct {
	turns []turn
	// restless: something else depends on the time, so the condition may change with every second.
	restless bool
}

// turn is a comparison of two values whose order changes in one direction only as time passes.
type turn struct{ less, greater *Program }

const (
	// Never is the time of what does not happen.
	Never = int64(math.MaxInt64)
	// horizonUS is how far ahead a turn is looked for: a hundred years.
	horizonUS = 100 * 366 * usPerDay
	// searchStepsMax bounds the work of one call of Next. A condition that needs more is evaluated every second instead.
	searchStepsMax = stepsBase

	usPerSecond = int64(1_000_000)
	usPerDay    = 24 * 3600 * usPerSecond
)

// NewClock reads a condition that Compile accepts.
func NewClock(filter *exprv1.Expr, t *catalog.Table) *Clock {
	c := &Clock{}
	c.read(filter, t, 0)
	return c
}

// Next is the earliest time after env.NowUS at which the condition may have another value; Never when it keeps it.
func (c *Clock) Next(env *Env, row RowReader) int64 {
	next, s := Never, search{env: *env, row: row}
	for i := 0; i < len(c.turns) && s.steps <= searchStepsMax; i++ {
		next = min(next, s.after(&c.turns[i], env.NowUS))
	}
	if c.restless || s.steps > searchStepsMax {
		next = min(next, (env.NowUS/usPerSecond+1)*usPerSecond)
	}
	return next
}

// search evaluates comparisons for one row at different times, and counts the work.
type search struct {
	env   Env
	row   RowReader
	steps int64
}

// after finds the first moment at which the comparison has another result than at the moment from.
func (s *search) after(t *turn, from int64) int64 {
	now := s.order(t, from)
	if s.order(t, from+horizonUS) == now {
		return Never
	}
	return from + int64(sort.Search(int(horizonUS), func(d int) bool {
		return s.steps <= searchStepsMax && s.order(t, from+int64(d)) != now
	}))
}

// order is -1, 0 or 1; NULL and errors, which stay what they are, count as 0.
func (s *search) order(t *turn, atUS int64) int {
	s.env.NowUS = atUS
	for i, p := range [...]*Program{t.less, t.greater} {
		ok, steps, err := p.matchesRest(&s.env, s.row)
		if s.steps += steps + 1; ok && err == nil {
			return 2*i - 1
		}
	}
	return 0
}

// read collects the comparisons that depend on the time. What is computed of their results changes only when they do.
func (c *Clock) read(e *exprv1.Expr, t *catalog.Table, depth int) {
	call := e.GetCall()
	if call == nil || depth >= DepthMax || !readsTime(e, depth) {
		return
	}
	if isClock(call) {
		c.restless = true // outside of a comparison
		return
	}
	args := call.GetArgs()
	switch call.GetName() {
	case "=", "<>", "!=", "<", "<=", ">", ">=", "is distinct from", "is not distinct from", "between", "not between", "in", "not in":
		if turns, ok := turnsOf(args[0], args[1:], t, depth); ok {
			c.turns = append(c.turns, turns...)
			return
		}
	}
	for _, a := range args {
		c.read(a, t, depth+1)
	}
}

// turnsOf makes the turns of a value compared with others; ok is false when one does not move in one direction.
func turnsOf(a *exprv1.Expr, others []*exprv1.Expr, t *catalog.Table, depth int) (turns []turn, ok bool) {
	x := paceOf(a, depth)
	for _, b := range others {
		y := paceOf(b, depth)
		if x == steady && y == steady {
			continue
		}
		if sum(x, -y) == erratic {
			return nil, false
		}
		less, err := Compile(Call("<", a, b), t)
		if err != nil {
			return nil, false
		}
		greater, err := Compile(Call(">", a, b), t)
		if err != nil {
			return nil, false
		}
		turns = append(turns, turn{less, greater})
	}
	return turns, true
}

// pace is how a value moves while time passes. Subtracting months from the last days of one goes back a little; a row
// then turns at one of the moments at which it may.
type pace int8

const (
	steady  pace = 0
	rising  pace = 1
	falling pace = -1
	erratic pace = math.MaxInt8 - 1 // its negation is neither of the others, and counts as erratic
)

func sum(a, b pace) pace {
	switch {
	case a == steady:
		return settled(b)
	case b == steady || a == b:
		return settled(a)
	}
	return erratic
}

func settled(p pace) pace {
	if p < falling || p > rising {
		return erratic
	}
	return p
}

func paceOf(e *exprv1.Expr, depth int) pace {
	if !readsTime(e, depth) {
		return steady
	}
	if depth >= DepthMax {
		return erratic
	}
	call := e.GetCall()
	args := call.GetArgs()
	of := func(i int) pace { return paceOf(args[i], depth+1) }
	switch name := call.GetName(); {
	case name == "now" || name == "current_date":
		return rising
	case name == "+" && len(args) == 2:
		return sum(of(0), of(1))
	case name == "-" && len(args) == 2:
		return sum(of(0), -of(1))
	case name == "date_trunc" && len(args) == 2 && of(0) == steady:
		return of(1)
	case name == "extract" && len(args) == 2 && (textOf(args[0]) == "epoch" || textOf(args[0]) == "year"):
		return of(1)
	case name == "cast" && len(args) == 2:
		if t, err := parseTypeName(textOf(args[1])); err == nil && (isInstant(t) || t.Is(types.Float8)) {
			return of(0)
		}
	}
	return erratic
}

func textOf(e *exprv1.Expr) string {
	d, _, err := datum.Decode(e.GetLiteral())
	if err != nil {
		return ""
	}
	return d.AsText()
}

// isClock reports whether a call itself reads the statement's time.
func isClock(call *exprv1.Call) bool {
	if call.GetName() != catalog.TypedCall {
		return call.GetName() == "now" || call.GetName() == "current_date"
	}
	h, err := headerOf(call)
	return err == nil && readsClock(h.Func)
}

func readsTime(e *exprv1.Expr, depth int) bool {
	call := e.GetCall()
	if call == nil || depth >= DepthMax {
		return false
	}
	if isClock(call) {
		return true
	}
	for _, a := range call.GetArgs() {
		if readsTime(a, depth+1) {
			return true
		}
	}
	return false
}
