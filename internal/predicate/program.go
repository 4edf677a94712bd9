package predicate

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/budget"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	_ "github.com/kalamdb/kalamdb-go/internal/sql/builtin/all" // registers the functions
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// This file runs an expression with package eval. A filter outside a query also needs concurrent use, and
// limits for each row.

// A shard's leader and a live node evaluate these expressions for many accounts in one loop, where no statement timeout
// applies. So the work for a row is limited in proportion to the row: a few milliseconds, and 512 passes over each value.
const (
	stepsBase    = 32 * builtin.CheckpointSteps
	stepsPerByte = 2
	// statementStepsBase takes the place of stepsBase in a write, which its timeout also ends. Regular expressions are charged
	// for their worst case, which an ordinary CHECK with a repetition such as {0,1000} reaches with 10 KB.
	statementStepsBase = 1024 * builtin.CheckpointSteps
	// keptRowBytesMax bounds the values of its last row that an idle instance keeps alive.
	keptRowBytesMax = 16 << 10
)

// budgets limit the values that expressions compute: for one row, for one account and in this process.
var budgets = budget.NewPool(budget.Limits{Statement: 128 << 20, Account: 256 << 20, Server: 1 << 30})

var errTooMuchWork = dberr.New(dberr.LimitExceeded,
	"the expression needs too much work for one row: use shorter values, simpler patterns or fewer calls").With(dberr.FieldState, "54001")

// Program is a compiled expression. It is safe for concurrent use.
type Program struct {
	typ     catalog.Type
	columns []uint32
	// A filter is true if its tests hold, and then each part of rest in order. It stops at the first part that is
	// not TRUE, because errors of later parts would tell of a row that a policy hides. For a value, rest has one part.
	tests []columnTest
	rest  []*tree.Expr
	// reads are the columns of rest, and slots is the size of its frame.
	reads         []columnSlot
	slots         int
	timeDependent bool

	// idle holds one instance without the cost of a pool, which only concurrent callers need.
	idle  atomic.Pointer[instance]
	spare sync.Pool
}

// Compile checks an expression's types against t and makes it ready to run. A nil t allows no columns. Wrong types and
// bad literals are InvalidArgument, unknown columns ColumnNotFound, unknown functions Unsupported.
func Compile(e *exprv1.Expr, t *catalog.Table) (*Program, error) {
	r := reader{table: t}
	root, err := r.read(e, 0)
	if err != nil {
		return nil, err
	}
	p := r.program([]*tree.Expr{root})
	p.typ = valueType(root)
	return p, nil
}

// CompileFilter is Compile for a condition: anything but BOOLEAN is refused. A nil expression compiles to TRUE.
func CompileFilter(e *exprv1.Expr, t *catalog.Table) (*Program, error) {
	r := reader{table: t}
	var tests []columnTest
	var rest []*tree.Expr
	if e != nil {
		root, err := r.read(e, 0)
		if err == nil {
			root, err = asCondition(root)
		}
		if err != nil {
			return nil, err
		}
		maker := tester{columns: r.columns}
		for _, part := range tree.Conjuncts(root) {
			if test := maker.test(part, true); test.holds != nil {
				tests = append(tests, test)
			} else {
				rest = append(rest, part)
			}
		}
	}
	p := r.program(rest)
	p.typ, p.tests = catalog.Type{Kind: catalog.Boolean}, tests
	return p, nil
}

func (r *reader) program(rest []*tree.Expr) *Program {
	p := &Program{rest: rest, slots: int(r.slots), columns: make([]uint32, len(r.columns))}
	read := tree.Outer(rest...)
	for i, c := range r.columns {
		if p.columns[i] = c.id; read.Has(c.slot) {
			p.reads = append(p.reads, c)
		}
	}
	slices.Sort(p.columns)
	for _, part := range rest {
		part.Walk(func(e *tree.Expr) { p.timeDependent = p.timeDependent || readsClock(e.Func) })
	}
	return p
}

// readsClock reports whether a function, which may be nil, depends on the statement's time.
func readsClock(f *builtin.Function) bool {
	return f != nil && f.Volatility == builtin.Stable && f.Name != "current_user" && f.Name != "current_role"
}

// valueType is the column type of a value; zero if no column holds it as it is.
func valueType(e *tree.Expr) catalog.Type {
	if e.Type.Is(types.Unknown) && e.Value.Kind() != datum.KindText {
		return catalog.Type{}
	}
	t := columnType(e.Type)
	if datum.KindOf(t) != e.Type.Definition().Kind {
		return catalog.Type{}
	}
	return t
}

// Columns are the ids of the columns the expression reads, ascending.
func (p *Program) Columns() []uint32 { return p.columns }

// TimeDependent reports whether the value changes with Env.NowUS.
func (p *Program) TimeDependent() bool { return p.timeDependent }

// Type is the value's type. A quoted literal is TEXT; Kind is zero for NULL and for types such as INTERVAL, which no
// column can hold. Values of a DECIMAL may carry another scale than the type says: convert them with datum.Convert
// before storing.
func (p *Program) Type() catalog.Type { return p.typ }

func (p *Program) checkCondition() error {
	if p.typ.Kind != catalog.Boolean {
		return dberr.New(dberr.InvalidArgument, "a condition must be BOOLEAN, not %s", p.typ)
	}
	return nil
}

// Matches reports whether the condition is TRUE for a row; FALSE and unknown are both false.
func (p *Program) Matches(env *Env, row RowReader) (bool, error) {
	for i := range p.tests {
		if !p.tests[i].holds(env, row) {
			return false, nil
		}
	}
	if p.rest == nil {
		return true, nil
	}
	ok, _, err := p.matchesRest(env, row)
	return ok, err
}

// matchesRest evaluates the parts that are no column tests. It also returns the steps of work.
func (p *Program) matchesRest(env *Env, row RowReader) (ok bool, steps int64, err error) {
	if err := p.checkCondition(); err != nil {
		return false, 0, err
	}
	x, err := p.acquire(env)
	if err != nil {
		return false, 0, err
	}
	before := x.Env.Steps()
	ok, err = x.matches(row)
	steps = x.Env.Steps() - before
	p.release(x)
	return ok, steps, err
}

// Eval computes the value of an expression. That of a filter is the result of Matches.
func (p *Program) Eval(env *Env, row RowReader) (datum.Datum, error) {
	if p.tests != nil || len(p.rest) != 1 {
		ok, err := p.Matches(env, row)
		return datum.Bool(ok), err
	}
	x, err := p.acquire(env)
	if err != nil {
		return datum.Null, err
	}
	defer p.release(x)
	x.load(row)
	return x.parts[0]()
}

// instance is the state with which one goroutine evaluates a Program.
type instance struct {
	eval.Compiler
	parts []eval.Func
	reads []columnSlot
	ids   func() int64
	// rowBytes is the size of the current row's values, and stepsMax the count of steps at which its evaluation fails.
	rowBytes            int
	stepsBase, stepsMax int64
	check               func(steps int64) error
}

// acquire returns an instance for an environment. Values that depend on no row stay cached while that is the same.
func (p *Program) acquire(env *Env) (_ *instance, err error) {
	x := p.idle.Swap(nil)
	if x == nil {
		x, _ = p.spare.Get().(*instance)
	}
	switch {
	case x == nil:
		x = &instance{Compiler: eval.Compiler{Frame: make([]datum.Datum, p.slots)}, reads: p.reads}
		x.check = func(steps int64) error { return checkSteps(steps, x.stepsMax) }
		if x.parts, err = x.CompileAll(p.rest); err != nil {
			return nil, err
		}
		x.begin(env)
	case p.timeDependent && x.Env.NowUS != env.NowUS || x.Env.Identity.UserID != env.UserID || x.Env.Identity.Role != env.Role:
		x.Reset()
		x.begin(env)
	}
	if x.ids, x.Env.Context, x.stepsBase = env.IDs, env.Context, statementStepsBase; env.Context == nil {
		x.Env.Context, x.stepsBase = context.Background(), stepsBase
	}
	if x.Env.Session = nil; env.IDs != nil {
		x.Env.Session = x
	}
	return x, nil
}

func checkSteps(steps, limit int64) error {
	if steps > limit {
		return errTooMuchWork
	}
	return nil
}

func (x *instance) begin(env *Env) {
	x.Env.NowUS, x.Env.Identity.UserID, x.Env.Identity.Role = env.NowUS, env.UserID, env.Role
	x.Env.Budget, x.Env.Checkpoint = budgets.Begin(env.UserID), x.check
}

// NextID implements idfn.Generator.
func (x *instance) NextID() int64 { return x.ids() }

// release keeps an instance for the next row, unless it holds much memory, for which no statement would be charged.
func (p *Program) release(x *instance) {
	switch {
	case x.Env.Budget.Pooled() || x.rowBytes > keptRowBytesMax:
		x.Env.Budget.End()
	case !p.idle.CompareAndSwap(nil, x):
		p.spare.Put(x)
	}
}

func (x *instance) load(row RowReader) {
	x.rowBytes = 0
	for _, c := range x.reads {
		x.Frame[c.slot] = row.Column(c.id)
		x.rowBytes += x.Frame[c.slot].Size()
	}
	x.stepsMax = x.Env.Steps() + x.stepsBase + stepsPerByte*int64(x.rowBytes)
}

func (x *instance) matches(row RowReader) (bool, error) {
	x.load(row)
	return eval.AllTrue(x.parts)
}
