package expression

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// functions are the functions predicate knows, by SQL name.
var functions = map[string]string{
	"now": "now", "current_user_id": "current_user", "lower": "lower", "upper": "upper", "length": "length",
	"char_length": "length", "character_length": "length", "abs": "abs", "round": "round", "floor": "floor",
	"ceil": "ceil", "ceiling": "ceil", "substring": "substring", "substr": "substring", "btrim": "trim",
	"trim": "trim", "ltrim": "ltrim", "rtrim": "rtrim", "replace": "replace", "starts_with": "starts_with",
	"strpos": "strpos", "position": "strpos", "left": "left", "right": "right", "concat": "concat", "append": "append",
	"date_trunc": "date_trunc", "extract": "extract", "date_part": "extract",
}

func (c converter) function(f *pg.FuncCall, depth int) (*exprv1.Expr, error) {
	name := ast.FunctionName(f)
	known, ok := functions[name]
	if !ok || f.GetAggStar() || f.GetAggDistinct() || f.GetOver() != nil || f.GetAggFilter() != nil || len(f.GetAggOrder()) > 0 ||
		f.GetFuncVariadic() || !predicate.Accepts(known, len(f.GetArgs())) {
		if name == "" {
			return nil, c.unsupported(f.GetLocation(), "a function of a namespace")
		}
		if !ok {
			return nil, c.unsupported(f.GetLocation(), "the function %s", strings.ToUpper(name))
		}
		return nil, c.unsupported(f.GetLocation(), "this form of the function %s", strings.ToUpper(name))
	}
	if known == "substring" {
		if _, pattern := ast.TextOf(f.GetArgs()[1]); pattern { // a regular expression
			return nil, c.unsupported(f.GetLocation(), "SUBSTRING with a pattern")
		}
	}
	called, err := c.call(depth, known, f.GetArgs()...)
	if err == nil && known == "extract" && c.divided && !fractions[strings.ToLower(firstText(f))] {
		called = predicate.Cast(called, catalog.Type{Kind: catalog.Decimal, Precision: partDigits}) // an integer here, whose division would have no fraction
	}
	return called, err
}

// fractions are the fields whose EXTRACT has digits behind the point in predicate.
var fractions = map[string]bool{"second": true, "seconds": true, "millisecond": true, "milliseconds": true, "epoch": true}

// partDigits hold every part of a time.
const partDigits = 19

func firstText(f *pg.FuncCall) string {
	text, _ := ast.TextOf(f.GetArgs()[0])
	return text
}

func (c converter) cast(n *pg.TypeCast, depth int) (*exprv1.Expr, error) {
	t := n.GetTypeName()
	names := t.GetNames()
	if len(t.GetArrayBounds()) > 0 || t.GetSetof() || t.GetPctType() || len(names) == 0 {
		return nil, c.unsupported(n.GetLocation(), "this type")
	}
	name := names[len(names)-1].GetString_().GetSval()
	if name == "interval" {
		return c.interval(n, depth)
	}
	params, ok := integers(t.GetTypmods())
	if !ok {
		return nil, c.unsupported(n.GetLocation(), "this type")
	}
	typ, err := catalog.ParseType(name, params)
	if err != nil {
		return nil, c.Tree.ErrorAt(dberr.Unsupported, t.GetLocation(), "%w", err)
	}
	if len(params) > 0 && typ.Kind != catalog.Decimal && typ.Kind != catalog.Embedding { // they cut or round
		return nil, c.unsupported(t.GetLocation(), "CAST to %s with a length or precision", typ)
	}
	if text, ok := ast.TextOf(n.GetArg()); ok && ast.IsMovingTime(text) && (typ.Kind == catalog.Timestamp || typ.Kind == catalog.DateTime || typ.Kind == catalog.Date) {
		return nil, c.unsupported(n.GetLocation(), "'%s' as a time", text)
	}
	arg, err := c.expr(n.GetArg(), depth)
	if err != nil {
		return nil, err
	}
	return predicate.Cast(arg, typ), nil
}

// integers reads the parameters of a type.
func integers(nodes []*ast.Node) ([]int, bool) {
	var out []int
	for _, m := range nodes {
		v, ok := m.GetAConst().GetVal().(*pg.A_Const_Ival)
		if !ok {
			return nil, false
		}
		out = append(out, int(v.Ival.GetIval()))
	}
	return out, true
}

func (c converter) interval(n *pg.TypeCast, depth int) (*exprv1.Expr, error) {
	d, literal, err := ast.Interval(n)
	if err != nil {
		return nil, c.Tree.ErrorAt(dberr.CodeOf(err), n.GetLocation(), "%w", err)
	}
	if literal {
		return predicate.Literal(d), nil
	}
	arg, err := c.expr(n.GetArg(), depth)
	if err != nil {
		return nil, err
	}
	return predicate.Call("cast", arg, predicate.Literal(datum.Text("INTERVAL"))), nil
}

// compared are the operators whose operands have one type.
var compared = map[string]bool{"=": true, "<>": true, "<": true, "<=": true, ">": true, ">=": true, "in": true, "not in": true, "between": true,
	"not between": true, "is distinct from": true, "is not distinct from": true, "nullif": true}

// numbersAsText turns parameters that are numbers into texts where they are compared with a text: a parameter has the type of what it meets, however the client
// sends it. Texts that meet numbers are converted by predicate.
func (c converter) numbersAsText(operator string, nodes []*ast.Node, args []*exprv1.Expr) {
	if !compared[operator] {
		return
	}
	text := -1 // not known yet
	for i, n := range nodes {
		number := int(n.GetParamRef().GetNumber())
		if number == 0 || number > len(c.Params) {
			continue
		}
		var typ catalog.Type
		switch c.Params[number-1].Kind() {
		case datum.KindInt:
			typ.Kind = catalog.BigInt
		case datum.KindFloat:
			typ.Kind = catalog.Double
		default:
			continue
		}
		if text < 0 {
			text = 0
			for j, other := range nodes {
				if other.GetParamRef() == nil && other.GetAConst() == nil && c.isText(args[j]) {
					text = 1
				}
			}
		}
		if text == 1 {
			args[i] = predicate.Literal(datum.Text(datum.FormatText(c.Params[number-1], typ)))
		}
	}
}

func (c converter) isText(e *exprv1.Expr) bool {
	p, err := predicate.Compile(e, c.Table)
	return err == nil && p.Type().Kind == catalog.Text
}
