package session

// A SELECT arrives that calls set_config or an advisory lock function. The session makes these calls itself, in the
// order in which PostgreSQL would, so each must be in a place that is evaluated exactly once. Each call is replaced by a
// parameter that carries its result. What remains of the SELECT, and any argument that must be computed, is an ordinary
// query, which the gateway runs in the session's transaction.

import (
	"cmp"
	"slices"
	"strconv"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// callsMax bounds the calls of one statement, because each question to the gateway repeats the calls before it.
const callsMax = 100

// selection is such a SELECT. Its values are the client's parameters, followed by the result of each call.
type selection struct {
	params int
	calls  []call
	// If every column is a call, results has their indexes in the values. Otherwise rest computes the result.
	results []int
	rest    query
}

type call struct {
	function *function
	args     []argument
}

// argument is one of: a constant, the value with the number param, or a query. It is NULL if none is set.
type argument struct {
	constant *string
	param    int
	query    query
}

// query is an ordinary SELECT that takes the first values.
type query struct {
	sql           string
	params        int
	readsSettings bool
}

func selectStatement(tree *sqlfront.SessionTree) (*statement, error) {
	root := tree.Stmt.GetSelectStmt()
	f := &finder{selection: &selection{params: tree.Params}, tree: tree.Tree, replaced: map[*pg.Node]int{},
		out: &statement{command: "SELECT", params: tree.Params, paramOIDs: castParams(tree.Stmt)}}
	if firstCall(root, changesSession) == nil {
		return nil, nil
	}
	if f.inSelect(root, nil); f.err != nil {
		return nil, f.err
	}
	if left := firstCall(root, changesSession); left != nil {
		return nil, f.misplaced(left)
	}
	plan := f.selection
	f.out.run = plan.run
	for _, n := range root.GetTargetList() {
		i, isCall := f.replaced[n.GetResTarget().GetVal()]
		if !isCall {
			plan.results, plan.rest = nil, f.queryOf(tree.Stmt)
			break
		}
		plan.results = append(plan.results, plan.params+i)
		f.out.columns = append(f.out.columns, &queryv1.SessionColumn{Name: n.GetResTarget().GetName(), Boolean: plan.calls[i].function.boolean})
	}
	f.out.query, f.out.returnsQuery = plan.rest.sql, plan.rest.sql != ""
	return f.out, f.err
}

func (p *selection) run(s *step) error {
	if n := len(s.req.GetParams()); n != p.params {
		return dberr.New(dberr.InvalidArgument, "the statement has %d parameters, and %d were given", p.params, n)
	}
	if s.state.GetTransaction() == nil { // The statement is a transaction of its own, and local changes end with it.
		s.open(true)
		defer func() { s.state = committed(s.state) }()
	}
	values := slices.Clone(s.req.GetParams())
	for _, c := range p.calls {
		args := make([]*string, len(c.args))
		for i := range c.args {
			if args[i] = c.args[i].evaluate(s, values); s.resp.GetQuestion() != nil {
				return nil
			}
		}
		result, err := c.function.call(s, args)
		if result == nil || err != nil {
			return err
		}
		values = append(values, result)
	}
	if p.rest.sql != "" {
		s.resp.Tag, s.resp.Action = "", &queryv1.StepResponse_Query{Query: p.rest.with(values)}
		return nil
	}
	row := make([]*queryv1.Param, len(p.results))
	for i, at := range p.results {
		row[i] = values[at]
	}
	s.addRow(row...)
	s.resp.Tag = "SELECT 1"
	return nil
}

func (q query) with(values []*queryv1.Param) *queryv1.SessionQuery {
	return &queryv1.SessionQuery{Sql: q.sql, Params: values[:q.params], ReadsSettings: q.readsSettings}
}

// evaluate returns the argument as text, or asks the gateway for it.
func (a *argument) evaluate(s *step, values []*queryv1.Param) *string {
	switch {
	case a.param > 0:
		return textOf(values[a.param-1])
	case a.query.sql == "":
		return a.constant
	}
	value := s.answer()
	if value == nil {
		s.resp.Question = &queryv1.StepResponse_Evaluate{Evaluate: a.query.with(values)}
	}
	return textOf(value)
}

// textOf returns nil for NULL.
func textOf(p *queryv1.Param) *string {
	var out string
	switch v := p.GetValue().(type) {
	case *queryv1.Param_Text:
		out = v.Text
	case *queryv1.Param_Binary:
		out = strconv.QuoteToASCII(string(v.Binary))
	case *queryv1.Param_Integer:
		out = strconv.FormatInt(v.Integer, 10)
	case *queryv1.Param_Float:
		out = cmp.Or(p.GetDigits(), strconv.FormatFloat(v.Float, 'f', -1, 64))
	case *queryv1.Param_Boolean:
		out = strconv.FormatBool(v.Boolean)
	default:
		return nil
	}
	return &out
}

// firstCall returns a call below root of a function whose name matches, or nil.
func firstCall(root proto.Message, matches func(name string) bool) (found *pg.FuncCall) {
	ast.Walk(root, func(m proto.Message) bool {
		if f, ok := m.(*pg.FuncCall); ok && found == nil && matches(ast.FunctionName(f)) {
			found = f
		}
		return found == nil
	})
	return found
}

// finder visits the places of a SELECT that are evaluated exactly once, and replaces the calls that it finds there.
type finder struct {
	*selection
	tree *ast.Tree
	out  *statement
	// replaced maps the nodes that were calls to their indexes in calls.
	replaced map[*pg.Node]int
	err      error
}

func (f *finder) fail(err error) { f.err = cmp.Or(f.err, err) }

func (f *finder) misplaced(c *pg.FuncCall) error {
	return f.tree.ErrorAt(dberr.Unsupported, c.GetLocation(), "%s cannot be called for each row or under a condition: "+
		"call it in the select list of a SELECT that reads no table and has no WHERE clause", ast.FunctionName(c))
}

// cte is a query of a WITH clause, and through outer all that were named before it.
type cte struct {
	name  string
	query *pg.SelectStmt
	outer *cte
	// oneRow is valid once checked is set. Both keep a chain of queries from being walked many times.
	checked, oneRow, visited bool
}

func withCTEs(s *pg.SelectStmt, scope *cte) *cte {
	for _, n := range s.GetWithClause().GetCtes() {
		scope = &cte{name: n.GetCommonTableExpr().GetCtename(), query: n.GetCommonTableExpr().GetCtequery().GetSelectStmt(), outer: scope}
	}
	return scope
}

func (c *cte) find(table *pg.RangeVar) *cte {
	for c != nil && (table == nil || table.GetSchemaname() != "" || c.name != table.GetRelname()) {
		c = c.outer
	}
	return c
}

// fromCall returns the call if an item of FROM is a single session function.
func fromCall(item *pg.Node) *pg.Node {
	r := item.GetRangeFunction()
	if len(r.GetFunctions()) != 1 || r.GetOrdinality() {
		return nil
	}
	if n := r.GetFunctions()[0].GetList().GetItems()[0]; functions[ast.FunctionName(n.GetFuncCall())] != nil {
		return n
	}
	return nil
}

// hasOneRow reports whether a SELECT computes its select list exactly once. scope includes its own WITH clause.
func hasOneRow(s *pg.SelectStmt, scope *cte) bool {
	if len(s.GetTargetList()) == 0 || s.GetWhereClause() != nil || s.GetHavingClause() != nil || s.GetLimitCount() != nil || s.GetLimitOffset() != nil ||
		len(s.GetGroupClause()) > 0 || s.GetIntoClause() != nil {
		return false
	}
	for _, n := range s.GetWithClause().GetCtes() {
		if n.GetCommonTableExpr().GetCtequery().GetSelectStmt() == nil { // It writes.
			return false
		}
	}
	return !slices.ContainsFunc(s.GetFromClause(), func(item *pg.Node) bool {
		if c := scope.find(item.GetRangeVar()); c != nil {
			if !c.checked {
				c.checked, c.oneRow = true, hasOneRow(c.query, withCTEs(c.query, c.outer))
			}
			return !c.oneRow
		}
		sub := item.GetRangeSubselect().GetSubquery().GetSelectStmt()
		return fromCall(item) == nil && !hasOneRow(sub, withCTEs(sub, scope))
	})
}

func (f *finder) inSelect(s *pg.SelectStmt, scope *cte) {
	if scope = withCTEs(s, scope); !hasOneRow(s, scope) {
		return
	}
	for _, item := range s.GetFromClause() {
		if n := fromCall(item); n != nil { // FROM f(x) a becomes FROM (SELECT f(x) AS a) a.
			alias := cmp.Or(item.GetRangeFunction().GetAlias(), &pg.Alias{Aliasname: ast.FunctionName(n.GetFuncCall())})
			item.Node = &pg.Node_RangeSubselect{RangeSubselect: &pg.RangeSubselect{Alias: alias, Subquery: selectOf(alias.GetAliasname(), n)}}
		}
		if c := scope.find(item.GetRangeVar()); c == nil {
			f.inSelect(item.GetRangeSubselect().GetSubquery().GetSelectStmt(), scope)
		} else if !c.visited {
			c.visited = true
			f.inSelect(c.query, c.outer)
		}
	}
	for _, n := range s.GetTargetList() {
		target := n.GetResTarget()
		value := target.GetVal()
		for value.GetTypeCast() != nil {
			value = value.GetTypeCast().GetArg()
		}
		if name := ast.FunctionName(value.GetFuncCall()); functions[name] != nil {
			target.Name = cmp.Or(target.GetName(), name)
		}
		f.inExpression(target.GetVal(), scope)
	}
}

func selectOf(name string, value *pg.Node) *pg.Node {
	return &pg.Node{Node: &pg.Node_SelectStmt{SelectStmt: &pg.SelectStmt{Op: pg.SetOperation_SETOP_NONE, LimitOption: pg.LimitOption_LIMIT_OPTION_DEFAULT,
		TargetList: []*pg.Node{pg.MakeResTargetNodeWithNameAndVal(name, value, -1)}}}}
}

func (f *finder) inExpression(n *pg.Node, scope *cte) {
	if link := n.GetSubLink(); link.GetSubLinkType() == pg.SubLinkType_EXPR_SUBLINK {
		f.inSelect(link.GetSubselect().GetSelectStmt(), scope)
	}
	for _, operand := range unconditional(n) {
		f.inExpression(operand, scope)
	}
	if fn := functions[ast.FunctionName(n.GetFuncCall())]; fn != nil && f.err == nil {
		f.replace(n, fn)
	}
}

// unconditional lists the operands that are evaluated whenever an expression is.
func unconditional(n *pg.Node) []*pg.Node {
	switch e := n.GetNode().(type) {
	case *pg.Node_FuncCall:
		return e.FuncCall.GetArgs()
	case *pg.Node_TypeCast:
		return []*pg.Node{e.TypeCast.GetArg()}
	case *pg.Node_AExpr:
		return []*pg.Node{e.AExpr.GetLexpr(), e.AExpr.GetRexpr()}
	case *pg.Node_NullTest:
		return []*pg.Node{e.NullTest.GetArg()}
	case *pg.Node_BooleanTest:
		return []*pg.Node{e.BooleanTest.GetArg()}
	case *pg.Node_CoalesceExpr:
		return e.CoalesceExpr.GetArgs()[:1]
	case *pg.Node_CaseExpr:
		return []*pg.Node{e.CaseExpr.GetArg(), e.CaseExpr.GetArgs()[0].GetCaseWhen().GetExpr()}
	case *pg.Node_BoolExpr:
		if e.BoolExpr.GetBoolop() == pg.BoolExprType_NOT_EXPR {
			return e.BoolExpr.GetArgs()
		}
	}
	return nil
}

// replace notes a call, and puts a parameter in its place.
func (f *finder) replace(n *pg.Node, fn *function) {
	written := n.GetFuncCall()
	signature := slices.IndexFunc(fn.signatures, func(types []uint32) bool { return len(types) == len(written.GetArgs()) })
	switch {
	case signature < 0 || written.GetOver() != nil || written.GetAggFilter() != nil || written.GetAggStar():
		f.fail(f.tree.ErrorAt(dberr.InvalidSQL, written.GetLocation(), "function %s with %d arguments does not exist", ast.FunctionName(written), len(written.GetArgs())))
		return
	case slices.ContainsFunc(written.GetArgs(), hasColumn):
		if !fn.readsOnly {
			f.fail(f.misplaced(written))
		}
		return
	case len(f.calls) == callsMax:
		f.fail(dberr.New(dberr.LimitExceeded, "a statement can call at most %d session functions: send several statements", callsMax))
		return
	}
	c := call{function: fn}
	for i, arg := range written.GetArgs() {
		if number := int(arg.GetParamRef().GetNumber()); number > 0 {
			f.out.paramOIDs[uint32(number-1)] = fn.signatures[signature][i]
		}
		c.args = append(c.args, f.argumentOf(arg))
	}
	f.replaced[n], f.calls = len(f.calls), append(f.calls, c)
	f.out.transactionScoped = f.out.transactionScoped || fn.transactionScoped && !c.isLastingSet()
	result := "text"
	if fn.boolean {
		result = "bool"
	}
	n.Node = &pg.Node_TypeCast{TypeCast: &pg.TypeCast{Arg: pg.MakeParamRefNode(int32(f.params+len(f.calls)), -1),
		TypeName: &pg.TypeName{Names: []*pg.Node{pg.MakeStrNode(result)}, Typemod: -1}}}
}

// isLastingSet reports whether the call is set_config(name, value, false).
func (c call) isLastingSet() bool {
	if len(c.args) != 3 || c.args[2].constant == nil {
		return false
	}
	local, err := isTrue(c.args[2].constant)
	return !local && err == nil
}

// hasColumn reports whether an expression refers to a column outside of a subquery.
func hasColumn(n *pg.Node) (found bool) {
	ast.Walk(n, func(m proto.Message) bool {
		_, column := m.(*pg.ColumnRef)
		_, subquery := m.(*pg.SelectStmt)
		found = found || column
		return !subquery
	})
	return found
}

func (f *finder) argumentOf(n *pg.Node) argument {
	// Drivers add casts to the argument's own type. The functions parse their arguments, so these need no query.
	value := n
	switch cast := n.GetTypeCast(); typeOID(cast.GetTypeName()) {
	case catalog.OIDText, catalog.OIDInt8, catalog.OIDInt4, catalog.OIDBool:
		if len(cast.GetTypeName().GetTypmods()) == 0 && cast.GetArg().GetAConst().GetFval() == nil {
			value = cast.GetArg()
		}
	}
	switch {
	case value.GetParamRef() != nil:
		return argument{param: int(value.GetParamRef().GetNumber())}
	case value.GetAConst().GetIsnull():
		return argument{}
	case value.GetAConst() != nil:
		constant := constantText(value.GetAConst())
		return argument{constant: &constant}
	}
	if left := firstCall(n, changesSession); left != nil {
		f.fail(f.misplaced(left))
	}
	return argument{query: f.queryOf(selectOf("", n))}
}

func (f *finder) queryOf(stmt *pg.Node) query {
	sql, err := ast.Deparse(stmt)
	f.fail(err)
	return query{sql: sql, params: ast.Params(stmt), readsSettings: firstCall(stmt, readsSettings) != nil}
}
