package planner

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/regex"
	"github.com/kalamdb/kalamdb-go/services/query/internal/arithmetic"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/enginecall"
	"github.com/kalamdb/kalamdb-go/services/query/internal/function"
	"github.com/kalamdb/kalamdb-go/services/query/internal/scope"
)

// comparisons are operators that mean the same in the engine, also with ANY and ALL.
var comparisons = map[string]bool{"=": true, "<>": true, "!=": true, "<": true, "<=": true, ">": true, ">=": true}

// sameOperators mean the same in the engine.
var sameOperators = map[string]bool{"&": true, "|": true, "<<": true, ">>": true,
	"~unary": true, "+unary": true, "-unary": true}

// operator rewrites an operator; one that is not known here is refused.
func (p *planning) operator(e *pg.A_Expr, s *scope.Scope) (*pg.Node, error) {
	if e.GetKind() == pg.A_Expr_Kind_AEXPR_SIMILAR { // whose right side the parser has made a regular expression of
		e.Kind = pg.A_Expr_Kind_AEXPR_OP
		if pattern, ok, err := similarPattern(e.GetRexpr()); ok || err != nil {
			if err != nil {
				return nil, p.At(asError(err), e.GetLocation())
			}
			e.Rexpr = ast.Text(pattern)
		}
	}
	if n, ok, err := p.documentOperator(e, s); ok {
		return n, err
	}
	n := &pg.Node{Node: &pg.Node_AExpr{AExpr: e}}
	if err := p.operand(&e.Lexpr, s); err != nil {
		return nil, err
	}
	if err := p.operand(&e.Rexpr, s); err != nil {
		return nil, err
	}
	list := ast.Names(e.GetName())
	op := list[len(list)-1]
	if len(list) > 1 && list[0] != "pg_catalog" {
		return nil, p.noOperator(strings.Join(list, "."), e)
	}
	switch e.GetKind() {
	case pg.A_Expr_Kind_AEXPR_OP:
		if comparisons[op] {
			if err := p.typed(e, s); err != nil {
				return nil, err
			}
		}
		return p.binary(n, e, op, s)
	case pg.A_Expr_Kind_AEXPR_OP_ANY, pg.A_Expr_Kind_AEXPR_OP_ALL:
		if patternOperators[op] {
			return patternsOf(e, op), nil
		}
		if !comparisons[op] {
			return nil, p.noOperator(op+" ANY", e)
		}
		if scope.ArrayOf(e.GetRexpr(), s) != 0 && op == "=" && e.GetKind() == pg.A_Expr_Kind_AEXPR_OP_ANY {
			return ast.Call("list_contains", e.GetRexpr(), e.GetLexpr()), nil // which the engine knows in the condition of an outer join, too
		}
		return n, p.typed(e, s)
	case pg.A_Expr_Kind_AEXPR_NULLIF:
		if chosen := p.chosenDocument(function.JSONNullIf, []*pg.Node{e.GetLexpr(), e.GetRexpr()}, s); chosen != nil {
			return chosen, nil
		}
		return n, p.typed(e, s)
	case pg.A_Expr_Kind_AEXPR_DISTINCT, pg.A_Expr_Kind_AEXPR_NOT_DISTINCT,
		pg.A_Expr_Kind_AEXPR_IN, pg.A_Expr_Kind_AEXPR_BETWEEN, pg.A_Expr_Kind_AEXPR_NOT_BETWEEN:
		return n, p.typed(e, s)
	case pg.A_Expr_Kind_AEXPR_LIKE:
		return like(n, e, function.Like, op == "!~~"), nil
	case pg.A_Expr_Kind_AEXPR_ILIKE:
		return like(n, e, function.ILike, op == "!~~*"), nil
	}
	return nil, p.noOperator(op, e)
}

// operand rewrites one side. Rows, (a, b), exist only here, to be compared.
func (p *planning) operand(n **pg.Node, s *scope.Scope) error {
	if r := (*n).GetRowExpr(); r != nil {
		return p.exprs(r.Args, s)
	}
	if l := (*n).GetList(); l != nil {
		for i := range l.GetItems() {
			if err := p.operand(&l.Items[i], s); err != nil {
				return err
			}
		}
		return nil
	}
	return p.replace(n, s)
}

func (p *planning) noOperator(op string, e *pg.A_Expr) error {
	return p.At(dberr.New(dberr.Unsupported, "operator %s is not supported", op), e.GetLocation())
}

func (p *planning) binary(n *pg.Node, e *pg.A_Expr, op string, s *scope.Scope) (*pg.Node, error) {
	l, r := e.GetLexpr(), e.GetRexpr()
	if l == nil {
		switch {
		case op == "@":
			return ast.Call("abs", r), nil
		case op == "|/":
			return ast.Call("sqrt", ast.Cast(r, ast.EngineTypes[catalog.Double])), nil
		case op == "||/":
			return ast.Call("cbrt", ast.Cast(r, ast.EngineTypes[catalog.Double])), nil
		case sameOperators[op+"unary"]:
			return n, nil
		}
		return nil, p.noOperator(op, e)
	}
	if scope.IsArithmetic([]string{op}) {
		return p.calculate(n, op, s)
	}
	if comparisons[op] {
		return compare(n, s), nil
	}
	if sameOperators[op] {
		return n, nil
	}
	switch op {
	case "^":
		return ast.Call(arithmetic.Power, l, r), nil
	case "#":
		return ast.Call("xor", l, r), nil
	case "~", "~*", "!~", "!~*":
		return matches(op, l, r), nil
	case "->":
		return ast.Call(function.JSONGet, p.subscripted(l, r, s), r), nil
	case "->>":
		return ast.Call(function.JSONGetText, p.subscripted(l, r, s), r), nil
	case "?":
		return ast.Call(function.JSONHas, l, r), nil
	case "~~", "!~~":
		return like(n, e, function.Like, op == "!~~"), nil
	case "~~*", "!~~*":
		return like(n, e, function.ILike, op == "!~~*"), nil
	case "^@":
		return ast.Call("starts_with", l, r), nil
	}
	return nil, p.noOperator(op, e)
}

// textOrBytes gives an operand of || a type: bytes stay bytes where both sides are known to be, anything
// else becomes text.
func (p *planning) textOrBytes(n, other *pg.Node, s *scope.Scope) *pg.Node {
	if isBytes(n, s) && isBytes(other, s) {
		return n
	}
	return textOf(n, s)
}

func isBytes(n *pg.Node, s *scope.Scope) bool {
	if f := n.GetFuncCall(); ast.FunctionName(f) == function.Concat {
		return isBytes(f.GetArgs()[0], s) && isBytes(f.GetArgs()[1], s)
	}
	return scope.KindOf(n, s) == catalog.Bytes
}

// bytesCall rewrites the calls that mean another function for BYTES than for texts; nil is for all others.
func bytesCall(f *pg.FuncCall, name string, s *scope.Scope) (*pg.Node, error) {
	if len(f.GetArgs()) == 0 || !isBytes(f.GetArgs()[0], s) {
		return nil, nil
	}
	switch name {
	case "length", "octet_length":
		return ast.Call("octet_length", f.GetArgs()...), nil
	case "substring", "substr":
		return enginecall.General(f, function.BytesPart, f.GetArgs())
	}
	return nil, nil
}

func not(n *pg.Node) *pg.Node {
	return pg.MakeBoolExprNode(pg.BoolExprType_NOT_EXPR, []*pg.Node{n}, -1)
}

// like calls our own function, which takes no longer for some patterns than for others. A constant
// pattern of characters and % only stays as it is: the engine is fast with those.
func like(n *pg.Node, e *pg.A_Expr, name string, negated bool) *pg.Node {
	pattern, escape := e.GetRexpr(), ast.Text(`\`)
	t, constant := ast.TextOf(pattern)
	if f := pattern.GetFuncCall(); f != nil { // LIKE … ESCAPE, as the parser writes it
		if ast.FunctionName(f) == enginecall.LikeEscape {
			pattern, escape = f.GetArgs()[0], f.GetArgs()[1]
		}
	}
	if constant && name == function.Like && !strings.ContainsAny(t, `\_`) {
		return n
	}
	matches := ast.Call(name, e.GetLexpr(), pattern, escape)
	if negated {
		return not(matches)
	}
	return matches
}

// documentOperators are operators of jsonb and arrays, with what the engine has for each. The sides of <@ change places.
var documentOperators = map[string]struct{ json, array string }{
	"@>": {function.EngineName(function.JSONContains), "list_has_all"},
	"<@": {function.EngineName(function.JSONContains), "list_has_all"},
	"&&": {"", "list_has_any"},
	"?|": {function.EngineName(function.JSONHasAny), ""}, "?&": {function.EngineName(function.JSONHasAll), ""},
	"#>": {function.EngineName(function.JSONPath), ""}, "#>>": {function.EngineName(function.JSONPathText), ""},
	"#-": {function.EngineName(function.JSONDeletePath), ""},
	"@?": {function.EngineName(function.JSONPathExists), ""}, "@@": {function.EngineName(function.JSONPathMatches), ""},
}

// documentOperator rewrites the operators whose meaning depends on documents and arrays; ok is false for others.
func (p *planning) documentOperator(e *pg.A_Expr, s *scope.Scope) (n *pg.Node, ok bool, err error) {
	op := operatorOf(e)
	l, r := e.GetLexpr(), e.GetRexpr()
	if op == "" || l == nil {
		return nil, false, nil
	}
	to, known := documentOperators[op]
	removes := op == "-" && scope.IsJSON(l, s)
	if !known && !removes && op != "||" {
		return nil, false, nil
	}
	arrays, zonedL, zonedR := scope.IsArray(l, s) || scope.IsArray(r, s), scope.IsInstant(l, s), scope.IsInstant(r, s)
	lArray, rArray := scope.IsArray(l, s), scope.IsArray(r, s)
	documents := scope.IsJSON(l, s) && (scope.IsJSON(r, s) || isUntyped(r)) || isUntyped(l) && scope.IsJSON(r, s)
	if err := p.replace(&e.Lexpr, s); err != nil {
		return nil, true, err
	}
	if err := p.replace(&e.Rexpr, s); err != nil {
		return nil, true, err
	}
	l, r = enginecall.AsText(e.GetLexpr()), enginecall.AsText(e.GetRexpr())
	if op == "<@" {
		l, r = r, l
	}
	switch {
	case removes:
		return ast.Call(function.EngineName(function.JSONDelete), l, r), true, nil
	case op == "||" && arrays:
		return joinArrays(l, r, lArray, rArray), true, nil
	case op == "||" && documents:
		return ast.Call(function.EngineName(function.JSONConcat), l, r), true, nil
	case op == "||":
		return ast.Call(function.Concat, p.textOrBytes(zoned(l, zonedL), r, s), p.textOrBytes(zoned(r, zonedR), l, s)), true, nil
	case arrays && to.array != "":
		return ast.Call(to.array, l, r), true, nil
	case to.json == "":
		return nil, true, p.noOperator(op, e)
	}
	return ast.Call(to.json, l, r), true, nil
}

// subscripted is the left side of -> and ->>. To an integer, a scalar of the type jsonb is an array of one.
func (p *planning) subscripted(document, key *pg.Node, s *scope.Scope) *pg.Node {
	if scope.FormOf(document, s) != scope.BinaryJSON || ast.Untyped(key) || scope.KindOf(key, s) == catalog.Text {
		return document
	}
	return ast.Call(function.EngineName(function.JSONContainer), document)
}

// operatorOf is the name of an operator that stands between two operands; empty when it is another kind of expression.
func operatorOf(e *pg.A_Expr) string {
	list := ast.Names(e.GetName())
	if e.GetKind() != pg.A_Expr_Kind_AEXPR_OP || len(list) > 1 && list[0] != "pg_catalog" {
		return ""
	}
	return list[len(list)-1]
}

func isUntyped(n *pg.Node) bool { return ast.Untyped(n) || ast.IsNull(n) }

// readLike reads a text as an array like another one.
func readLike(n, other *pg.Node) *pg.Node {
	read := ast.Call(function.EngineName(function.ReadArray), n)
	kind := "text"
	if c := other.GetTypeCast(); c != nil {
		kind = ast.TypeSpelling(c.GetTypeName())
	} else if items := other.GetAArrayExpr().GetElements(); len(items) > 0 && scope.ConstantKind(items[0].GetAConst()) != 0 {
		kind = ast.EngineTypes[scope.ConstantKind(items[0].GetAConst())]
	}
	return &pg.Node{Node: &pg.Node_TypeCast{TypeCast: &pg.TypeCast{Arg: read, Location: -1,
		TypeName: ast.TypeName(kind, nil, []*pg.Node{pg.MakeIntNode(-1)})}}}
}

// joinArrays is || of arrays, or of an array and an element. A text without a type is an array too.
func joinArrays(l, r *pg.Node, lArray, rArray bool) *pg.Node {
	switch {
	case lArray && rArray || ast.IsNull(l) || ast.IsNull(r):
		return ast.Call("list_concat", l, r)
	case lArray && isUntyped(r):
		return ast.Call("list_concat", l, readLike(r, l))
	case isUntyped(l):
		return ast.Call("list_concat", readLike(l, r), r)
	case lArray:
		return ast.Call("list_append", l, r)
	}
	return ast.Call("list_prepend", l, r)
}

// matches is ~ and its kin. A constant pattern is the engine's to find, which is fast at it.
func matches(op string, l, r *pg.Node) *pg.Node {
	flags := "s" // a dot is any character
	if strings.HasSuffix(op, "*") {
		flags = "si"
	}
	found := ast.Call(function.EngineName("regexp_like"), enginecall.AsText(l), enginecall.AsText(r), ast.Text(strings.TrimPrefix(flags, "s")))
	if pattern, constant := ast.TextOf(r); constant {
		found = ast.Call("regexp_matches", l, ast.Text(regex.Translate(pattern)), ast.Text(flags))
	}
	if strings.HasPrefix(op, "!") {
		return not(found)
	}
	return found
}

// patternOperators compare a text with a pattern.
var patternOperators = map[string]bool{"~~": true, "!~~": true, "~~*": true, "!~~*": true, "~": true, "!~": true, "~*": true, "!~*": true}

// patternsOf is LIKE ANY (array), or another of patternOperators with ANY or ALL, for an array whose items are not written in the statement.
func patternsOf(e *pg.A_Expr, op string) *pg.Node {
	which := "any"
	if e.GetKind() == pg.A_Expr_Kind_AEXPR_OP_ALL {
		which = "all"
	}
	return ast.Call(function.EngineName(function.MatchesList), enginecall.AsText(e.GetLexpr()), e.GetRexpr(), ast.Text(op), ast.Text(which))
}

// similarPattern is the regular expression of SIMILAR TO with a constant pattern; ok is false for another.
func similarPattern(n *pg.Node) (pattern string, ok bool, err error) {
	args, escape := n.GetFuncCall().GetArgs(), `\`
	if len(args) == 0 {
		return "", false, nil
	}
	if pattern, ok = ast.TextOf(args[0]); ok && len(args) > 1 {
		escape, ok = ast.TextOf(args[1])
	}
	if !ok {
		return "", false, nil
	}
	pattern, err = regex.Similar(pattern, escape)
	return pattern, true, err
}
