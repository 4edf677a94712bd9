package rowpolicy

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// Policies give privileges by the name of an account. This file finds the places where they read it, for the time when
// a new account takes the name of an erased one.

// NameTest is a part of a policy whose result for a row depends on CURRENT_USER.
type NameTest struct {
	// Policy is the name of the policy. Table has the rows that Condition is about, and may be read by a subquery.
	Policy    string
	Table     *catalog.Table
	Condition *exprv1.Expr
	// unknown marks a test that combines CURRENT_USER with the rows of two tables. Any row may depend on the name.
	unknown bool
}

// NameTests lists the tests of all policies.
func NameTests(state *catalogview.State) (tests []NameTest) {
	for u := range uses(state) {
		var visit func(t *catalog.Table, e *exprv1.Expr)
		visit = func(t *catalog.Table, e *exprv1.Expr) {
			switch e.GetCall().GetName() {
			case "and", "or", "not":
				for _, arg := range e.GetCall().GetArgs() {
					visit(t, arg)
				}
			case memberOf:
			default:
				if callsCurrentUser(e) {
					tests = append(tests, NameTest{Policy: u.policy.Name, Table: t, Condition: e})
				}
			}
		}
		visit(u.table, u.expr)
		withMembers(u.expr, func(i int, value *exprv1.Expr) *exprv1.Expr {
			m := u.members[i]
			visit(m.table, m.filter)
			switch {
			case callsCurrentUser(value) && readsColumn(value):
				tests = append(tests, NameTest{Policy: u.policy.Name, Table: m.table, unknown: true})
			case callsCurrentUser(value): // CURRENT_USER IN (SELECT column …)
				visit(m.table, predicate.Call("=", predicate.Column(m.column), value))
			}
			return truth
		})
	}
	return tests
}

// NameColumns are the TEXT and UUID columns that the test compares with CURRENT_USER directly, so they hold names.
func (n NameTest) NameColumns() (columns []*catalog.Column) {
	var visit func(e *exprv1.Expr)
	visit = func(e *exprv1.Expr) {
		args := e.GetCall().GetArgs()
		if name := e.GetCall().GetName(); (name == "=" || name == "in") && slices.ContainsFunc(args, isCurrentUser) {
			for i, arg := range args {
				c, ok := n.Table.ColumnByID(withoutCasts(arg).GetColumnId())
				compared := i == 0 || isCurrentUser(args[0]) // IN compares its first argument with the others
				if ok && compared && (c.Type.Kind == catalog.Text || c.Type.Kind == catalog.UUID) {
					columns = append(columns, c)
				}
			}
		}
		for _, arg := range args {
			visit(arg)
		}
	}
	visit(n.Condition)
	return columns
}

// Differs is a filter for the rows on which the test gives two accounts different results.
func (n NameTest) Differs(user, other string) *exprv1.Expr {
	if n.unknown {
		return truth
	}
	holds := func(name string) *exprv1.Expr {
		return predicate.Call("is true", n.forAccount(n.Condition, &predicate.Env{UserID: name, Role: catalog.RoleUser}))
	}
	return predicate.Call("<>", holds(user), holds(other))
}

// forAccount puts a name in the place of CURRENT_USER. A value that cannot be computed from the name, as a cast to UUID
// may not, becomes NULL: it matches no row.
func (n NameTest) forAccount(e *exprv1.Expr, env *predicate.Env) *exprv1.Expr {
	if !callsCurrentUser(e) {
		return e
	}
	if readsColumn(e) {
		args := slices.Clone(e.GetCall().GetArgs())
		for i := range args {
			args[i] = n.forAccount(args[i], env)
		}
		return predicate.Call(e.GetCall().GetName(), args...)
	}
	e = predicate.WithSession(e, env)
	if program, err := predicate.Compile(e, n.Table); err == nil {
		if _, err := program.Eval(env, nil); err != nil {
			return predicate.Literal(datum.Null)
		}
	}
	return e
}

func withoutCasts(e *exprv1.Expr) *exprv1.Expr {
	for e.GetCall().GetName() == "cast" {
		e = e.GetCall().GetArgs()[0]
	}
	return e
}

func isCurrentUser(e *exprv1.Expr) bool { return withoutCasts(e).GetCall().GetName() == "current_user" }

func callsCurrentUser(e *exprv1.Expr) bool {
	return isCurrentUser(e) || slices.ContainsFunc(e.GetCall().GetArgs(), callsCurrentUser)
}

func readsColumn(e *exprv1.Expr) bool {
	return e.GetColumnId() != 0 || slices.ContainsFunc(e.GetCall().GetArgs(), readsColumn)
}
