package rowpolicy

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// bound is the policies of one version of a table.
type bound struct {
	policies []boundPolicy
	// others are the tables that their subqueries read, as they were.
	others []*catalog.Table
}

type boundPolicy struct {
	*catalog.Policy
	using, check *condition
	// err is why the policy cannot be applied, as when a table that it reads was dropped. Statements that need the policy fail with it.
	err error
}

// forNew is the condition for new rows: USING where there is no WITH CHECK.
func (p *boundPolicy) forNew() *condition {
	if p.check != nil {
		return p.check
	}
	return p.using
}

// isFor reports whether a policy is for a caller: it has no TO, or names the caller's role or account. A role name
// always means the role, because end users can choose their account names.
func (p *boundPolicy) isFor(c *Caller) bool {
	return len(p.Roles) == 0 || slices.ContainsFunc(p.Roles, func(name string) bool {
		if catalog.IsRoleName(name) {
			return name == c.Role.String() || name == catalog.Authenticated
		}
		return name == c.UserID
	})
}

// condition is a condition of a policy. In expr a call named memberOf stands for each subquery.
type condition struct {
	expr    *exprv1.Expr
	members []*member
}

// memberOf is called with the place of a subquery in condition.members, and with the value that must be among its results. No node evaluates it.
const memberOf = "member of"

var (
	truth     = predicate.Literal(datum.Bool(true))
	falsehood = predicate.Literal(datum.Bool(false))
)

func isFalse(e *exprv1.Expr) bool { return proto.Equal(e, falsehood) }
func isTrue(e *exprv1.Expr) bool  { return proto.Equal(e, truth) }

// bind reads the conditions of a table's policies, unless they are known.
func (r *Rules) bind(state *catalogview.State, t *catalog.Table) (*bound, error) {
	if b, ok := r.bound.Get(t); ok && !slices.ContainsFunc(b.others, func(o *catalog.Table) bool { return state.Tables[o.ID] != o }) {
		return b, nil
	}
	b := &bound{policies: make([]boundPolicy, len(t.Policies))}
	for i := range t.Policies {
		p := &b.policies[i]
		p.Policy = &t.Policies[i]
		using, check := sqlfront.PolicyConditions(t, p.Policy)
		if p.using, p.err = newCondition(state, t, p.Policy, using); p.err == nil {
			p.check, p.err = newCondition(state, t, p.Policy, check)
		}
		if p.err != nil {
			p.err = dberr.New(dberr.InvalidOperation, "policy \"%s\" of %s cannot be applied: %w", p.Name, t.QualifiedName(), p.err)
		}
		for _, c := range []*condition{p.using, p.check} {
			if c == nil {
				continue
			}
			for _, m := range c.members {
				b.others = append(b.others, m.table)
			}
		}
	}
	if !slices.ContainsFunc(b.policies, func(p boundPolicy) bool { return p.err != nil }) { // a table that is missing may come back
		r.bound.Add(t, b)
	}
	return b, nil
}

// Check binds a policy that is to be made, and returns the tables that it reads. typed says that released versions cannot
// evaluate it.
func Check(state *catalogview.State, t *catalog.Table, p *catalog.Policy) (reads []*catalog.Table, typed bool, err error) {
	using, check := sqlfront.PolicyConditions(t, p)
	for _, text := range []string{using, check} {
		c, err := newCondition(state, t, p, text)
		if err != nil { // its place is one in the condition, not in the statement
			return nil, false, dberr.New(dberr.CodeOf(err), "policy \"%s\": %w", p.Name, err)
		}
		if c == nil {
			continue
		}
		typed = typed || catalog.HasTypedCall(c.expr)
		for _, m := range c.members {
			reads, typed = append(reads, m.table), typed || catalog.HasTypedCall(m.filter)
		}
	}
	return reads, typed, nil
}

// newCondition reads a condition; nil when there is none.
func newCondition(state *catalogview.State, t *catalog.Table, p *catalog.Policy, text string) (*condition, error) {
	if text == "" {
		return nil, nil
	}
	tree, err := sqlfront.ParseCondition(text)
	if err != nil {
		return nil, err
	}
	b := &binder{state: state, namespace: p.Namespace, scope: bind.RowScope{Input: bind.Input{State: state, Namespace: t.Namespace},
		Row: bind.Row{Table: t}, Source: tree, Clause: "the condition of a policy"}}
	if p.Table != t.Name {
		b.scope.Alias = p.Table
	}
	out := &condition{}
	if out.expr, err = b.condition(tree.Stmt.GetSelectStmt().GetTargetList()[0].GetResTarget().GetVal(), false); err != nil {
		return nil, err
	}
	out.members = b.members
	return out, b.checkTypes(out)
}

// binder turns the parse tree of a condition into an expression and its subqueries.
type binder struct {
	state     *catalogview.State
	namespace string
	scope     bind.RowScope
	members   []*member
}

// condition binds a condition. negated says that a NOT is somewhere above it.
func (b *binder) condition(n *ast.Node, negated bool) (*exprv1.Expr, error) {
	n = withoutWrapping(n)
	if e := n.GetBoolExpr(); e != nil {
		name := map[pg.BoolExprType]string{pg.BoolExprType_AND_EXPR: "and", pg.BoolExprType_OR_EXPR: "or", pg.BoolExprType_NOT_EXPR: "not"}[e.GetBoolop()]
		args := make([]*exprv1.Expr, len(e.GetArgs()))
		for i, a := range e.GetArgs() {
			var err error
			if args[i], err = b.condition(a, negated || name == "not"); err != nil {
				return nil, err
			}
		}
		return predicate.Call(name, args...), nil
	}
	if link := n.GetSubLink(); link != nil {
		return b.subquery(link, negated)
	}
	if at := bind.FindSubquery(n); at != nil {
		return nil, b.unsupported(at.GetLocation(), "a subquery inside of an expression; write value IN (SELECT …) or EXISTS (SELECT …)")
	}
	return b.scope.Expr(n)
}

func (b *binder) unsupported(location int32, what string) error {
	return b.scope.Source.ErrorAt(dberr.Unsupported, location, "the condition of a policy cannot contain %s", what)
}

// sample is the condition as it will be, with NULL in the place of what subqueries return.
func (c *condition) sample() *exprv1.Expr {
	return copied(c.expr, func(i int, value *exprv1.Expr) *exprv1.Expr {
		m := c.members[i]
		if value == nil {
			return falsehood
		}
		column, _ := m.table.AnyColumn(m.column)
		return predicate.Call("=", value, predicate.Null(column))
	}, predicate.Call)
}

// checkTypes compiles the condition once.
func (b *binder) checkTypes(c *condition) error {
	p, err := predicate.CompileFilter(c.sample(), b.scope.Table)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(p.Columns(), func(id uint32) bool { return id >= catalog.SeqColumnID }); i >= 0 {
		column, _ := b.scope.Table.AnyColumn(p.Columns()[i])
		return b.unsupported(-1, "the system column "+column.Name+", which a new row does not have yet")
	}
	return nil
}

// withMembers copies a condition with something else in the place of its subqueries, and leaves out what that makes needless.
func withMembers(e *exprv1.Expr, by func(i int, value *exprv1.Expr) *exprv1.Expr) *exprv1.Expr {
	return copied(e, by, func(name string, args ...*exprv1.Expr) *exprv1.Expr {
		switch name {
		case "or":
			return either(args)
		case "and":
			return both(args)
		}
		return predicate.Call(name, args...)
	})
}

// copied copies a condition with something else in the place of its subqueries. join makes the calls above them.
func copied(e *exprv1.Expr, by func(i int, value *exprv1.Expr) *exprv1.Expr, join func(name string, args ...*exprv1.Expr) *exprv1.Expr) *exprv1.Expr {
	call := e.GetCall()
	switch call.GetName() {
	case memberOf:
		i, _, _ := datum.Decode(call.GetArgs()[0].GetLiteral())
		var value *exprv1.Expr
		if len(call.GetArgs()) > 1 {
			value = call.GetArgs()[1]
		}
		return by(int(i.AsInt()), value)
	case "and", "or", "not":
		args := make([]*exprv1.Expr, len(call.GetArgs()))
		for i, a := range call.GetArgs() {
			args[i] = copied(a, by, join)
		}
		return join(call.GetName(), args...)
	}
	return e
}

// withoutWrapping copies an expression without the subqueries that only wrap a value: (SELECT CURRENT_USER) is what others are told to write for speed.
func withoutWrapping(n *ast.Node) *ast.Node {
	if bind.FindSubquery(n) == nil {
		return n
	}
	n = ast.Clone(n)
	ast.Walk(n, func(m proto.Message) bool {
		node, ok := m.(*pg.Node)
		if link := node.GetSubLink(); ok && link.GetSubLinkType() == pg.SubLinkType_EXPR_SUBLINK {
			if value := onlyValue(link.GetSubselect().GetSelectStmt()); value != nil {
				node.Node = value.GetNode()
			}
		}
		return true
	})
	return n
}

// onlyValue is the result of a SELECT that has nothing else; nil for any other.
func onlyValue(q *pg.SelectStmt) *ast.Node {
	plain := &pg.SelectStmt{TargetList: q.GetTargetList(), LimitOption: q.GetLimitOption(), Op: q.GetOp()}
	if len(q.GetTargetList()) != 1 || !proto.Equal(plain, q) {
		return nil
	}
	return q.GetTargetList()[0].GetResTarget().GetVal()
}

// RowCondition binds the condition of a topic or a constraint. It is one on the rows of a table, as that of a policy is,
// but without subqueries. columns are those that it names. of says in errors what has the condition.
func RowCondition(state *catalogview.State, t *catalog.Table, text, of string) (condition *exprv1.Expr, columns []uint32, err error) {
	tree, err := sqlfront.ParseCondition(text)
	if err != nil {
		return nil, nil, err
	}
	scope := bind.RowScope{Input: bind.Input{State: state, Namespace: t.Namespace}, Row: bind.Row{Table: t}, Source: tree, Clause: of}
	e, p, err := scope.Condition(tree.Stmt.GetSelectStmt().GetTargetList()[0].GetResTarget().GetVal())
	if err != nil {
		return nil, nil, dberr.New(dberr.CodeOf(err), "the condition of %s: %w", of, err)
	}
	if slices.ContainsFunc(p.Columns(), func(id uint32) bool { return id >= catalog.SeqColumnID }) {
		return nil, nil, dberr.New(dberr.Unsupported, "the condition of %s cannot contain system columns, which a new row does not have yet", of)
	}
	return e, p.Columns(), nil
}
