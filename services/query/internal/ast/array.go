package ast

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// Clients send a list of values as one parameter: id = ANY($1). It comes as text, as drivers of PostgreSQL write it
// ({1,2,"x"}), or as JSON. The binder reads it as an array. The filters of writes and subscriptions have no arrays, so
// there ANY and ALL become a list of texts, each of which takes the type of the other operand.

// itemNodes is the number of nodes of one constant in a list.
const itemNodes = 3

// arrayOperand is the text or parameter to the right of ANY or ALL, which may be cast to an array; nil when e is something else.
func arrayOperand(e *pg.A_Expr) *Node {
	if e.GetKind() != pg.A_Expr_Kind_AEXPR_OP_ANY && e.GetKind() != pg.A_Expr_Kind_AEXPR_OP_ALL {
		return nil
	}
	n := e.GetRexpr()
	if c := n.GetTypeCast(); c != nil && len(c.GetTypeName().GetArrayBounds()) > 0 {
		n = c.GetArg()
	}
	if _, text := n.GetAConst().GetVal().(*pg.A_Const_Sval); text || n.GetParamRef() != nil || n.GetAConst().GetIsnull() {
		return n
	}
	return nil
}

// HasArrays reports whether ANY or ALL of a text or parameter is in the statement.
func (t *Tree) HasArrays() bool {
	found := false
	Walk(t.Stmt, func(m proto.Message) bool {
		if e, ok := m.(*pg.A_Expr); ok {
			found = found || arrayOperand(e) != nil
		}
		return !found
	})
	return found
}

// WithArrays is a copy of the statement that has the lists of its parameters, each of at most itemsMax items.
func (t *Tree) WithArrays(params []datum.Datum, itemsMax int) (*Tree, error) {
	t = t.With(Clone(t.Stmt))
	var err error
	Walk(t.Stmt, func(m proto.Message) bool {
		n, ok := m.(*Node)
		if e := n.GetAExpr(); ok && e != nil && err == nil {
			if operand := arrayOperand(e); operand != nil {
				err = t.expand(n, e, operand, params, itemsMax)
			}
		}
		return err == nil
	})
	return t, err
}

// expand puts a list into the place of ANY and ALL.
func (t *Tree) expand(n *Node, e *pg.A_Expr, operand *Node, params []datum.Datum, itemsMax int) error {
	text, null, err := t.arrayText(e, operand, params)
	if err != nil {
		return err
	}
	if null { // so is the comparison
		n.Node = &pg.Node_AConst{AConst: &pg.A_Const{Isnull: true, Location: e.GetLocation()}}
		return nil
	}
	items, err := arrayItems(text)
	if err != nil {
		return t.ErrorAt(dberr.InvalidArgument, e.GetLocation(), "ANY and ALL take an array, as {1,2,3} or [1,2,3]: %w", err)
	}
	if len(items) > itemsMax {
		return t.ErrorAt(dberr.LimitExceeded, e.GetLocation(), "an array of %d items, the limit is %d", len(items), itemsMax)
	}
	limit := t.copyLimit()
	if len(params) > 0 { // the request has only this statement
		limit = copiedNodesMax
	}
	if t.copied += itemNodes * len(items); !t.reserveCopies(e.GetLexpr(), operandCopies(e, items), limit) {
		return t.tooManyCopies(e.GetLocation())
	}
	if c := e.GetRexpr().GetTypeCast(); strings.HasPrefix(TypeSpelling(c.GetTypeName()), "reg") { // regtype[] and the like: names become numbers
		for i := range items {
			items[i] = &Node{Node: &pg.Node_TypeCast{TypeCast: &pg.TypeCast{Arg: items[i], TypeName: &pg.TypeName{Names: c.GetTypeName().GetNames(), Typemod: -1, Location: -1}, Location: -1}}}
		}
	}
	all := e.GetKind() == pg.A_Expr_Kind_AEXPR_OP_ALL
	if len(items) == 0 { // true of ALL, false of ANY
		n.Node = &pg.Node_AConst{AConst: &pg.A_Const{Val: &pg.A_Const_Boolval{Boolval: &pg.Boolean{Boolval: all}}, Location: e.GetLocation()}}
		return nil
	}
	listed(n, e, items)
	return nil
}

// isMembership reports whether ANY or ALL means IN or NOT IN.
func isMembership(e *pg.A_Expr) bool {
	name, all := OperatorName(e), e.GetKind() == pg.A_Expr_Kind_AEXPR_OP_ALL
	return name == "=" && !all || (name == "<>" || name == "!=") && all
}

// operandCopies is how often listed copies the left operand.
func operandCopies(e *pg.A_Expr, items []*Node) int {
	if isMembership(e) {
		return 0
	}
	return len(items)
}

// listed compares with each item of a list in the place of ANY and ALL.
func listed(n *Node, e *pg.A_Expr, items []*Node) {
	all := e.GetKind() == pg.A_Expr_Kind_AEXPR_OP_ALL
	switch {
	case isMembership(e):
		e.Kind, e.Rexpr = pg.A_Expr_Kind_AEXPR_IN, pg.MakeListNode(items)
		e.Name = []*Node{pg.MakeStrNode(map[bool]string{false: "=", true: "<>"}[all])}
	default:
		each := make([]*Node, len(items))
		for i, item := range items {
			each[i] = pg.MakeAExprNode(pg.A_Expr_Kind_AEXPR_OP, e.GetName(), Clone(e.GetLexpr()), item, e.GetLocation())
		}
		logic := pg.BoolExprType_OR_EXPR
		if all {
			logic = pg.BoolExprType_AND_EXPR
		}
		if n.Node = each[0].GetNode(); len(each) > 1 {
			n.Node = pg.MakeBoolExprNode(logic, each, e.GetLocation()).GetNode()
		}
	}
}

// ListArrays writes ANY and ALL of an ARRAY[…] as comparisons with its items, which filters can evaluate. Arrays of
// arrays, casts of arrays, and comparisons that would need too many copies are left to the binder.
func (t *Tree) ListArrays() {
	Walk(t.Stmt, func(m proto.Message) bool {
		n, ok := m.(*pg.Node)
		e := n.GetAExpr()
		if !ok || e.GetKind() != pg.A_Expr_Kind_AEXPR_OP_ANY && e.GetKind() != pg.A_Expr_Kind_AEXPR_OP_ALL {
			return true
		}
		items := e.GetRexpr().GetAArrayExpr().GetElements()
		if len(items) == 0 || slices.ContainsFunc(items, func(item *Node) bool { return item.GetAArrayExpr() != nil }) {
			return true
		}
		if isMembership(e) || t.reserveCopies(e.GetLexpr(), len(items), t.copyLimit()) {
			listed(n, e, items)
		}
		return true
	})
}

func (t *Tree) arrayText(e *pg.A_Expr, operand *Node, params []datum.Datum) (text string, null bool, err error) {
	if c := operand.GetAConst(); c != nil {
		return c.GetSval().GetSval(), c.GetIsnull(), nil
	}
	i := int(operand.GetParamRef().GetNumber())
	switch {
	case i < 1 || i > len(params):
		return "", false, t.ErrorAt(dberr.InvalidArgument, e.GetLocation(), "no value was given for parameter $%d", i)
	case params[i-1].IsNull():
		return "", true, nil
	case params[i-1].Kind() != datum.KindText:
		return "", false, t.ErrorAt(dberr.InvalidArgument, e.GetLocation(), "parameter $%d is compared by ANY or ALL and is no array: send [1,2,3], or {1,2,3} as text", i)
	}
	return params[i-1].AsText(), false, nil
}

func arrayItems(text string) ([]*Node, error) {
	text = strings.TrimSpace(text)
	if strings.HasPrefix(text, "[") {
		return jsonItems(text)
	}
	if len(text) < 2 || text[0] != '{' || text[len(text)-1] != '}' {
		return nil, dberr.New(dberr.InvalidArgument, "it begins with { and ends with }")
	}
	var items []*Node
	rest := strings.TrimSpace(text[1 : len(text)-1])
	for more := rest != ""; more; {
		item, quoted, behind, err := arrayItem(strings.TrimLeft(rest, " \t\r\n"))
		if err != nil {
			return nil, err
		}
		items = append(items, itemNode(item, !quoted && strings.EqualFold(item, "null")))
		behind = strings.TrimLeft(behind, " \t\r\n")
		if more = strings.HasPrefix(behind, ","); !more && behind != "" {
			return nil, dberr.New(dberr.InvalidArgument, "a comma is missing behind an item")
		}
		rest = strings.TrimPrefix(behind, ",")
	}
	return items, nil
}

// arrayItem reads one item and returns what stands behind it.
func arrayItem(s string) (item string, quoted bool, rest string, err error) {
	quoted = strings.HasPrefix(s, `"`)
	if quoted {
		s = s[1:]
	}
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '\\' && i+1 < len(s):
			i++
			b.WriteByte(s[i])
		case quoted && c == '"':
			return b.String(), true, s[i+1:], nil
		case !quoted && (c == '{' || c == '}' || c == '"'):
			return "", false, "", dberr.New(dberr.InvalidArgument, "%q stands in an item without quotes: arrays have one dimension", c)
		case !quoted && c == ',':
			return plainItem(b.String(), s[i:])
		default:
			b.WriteByte(c)
		}
	}
	if quoted {
		return "", false, "", dberr.New(dberr.InvalidArgument, "a quote is not closed")
	}
	return plainItem(b.String(), "")
}

func plainItem(item, rest string) (string, bool, string, error) {
	item = strings.TrimSpace(item)
	if item == "" {
		return "", false, "", dberr.New(dberr.InvalidArgument, "an item is empty: write \"\" for an empty text")
	}
	return item, false, rest, nil
}

func jsonItems(text string) ([]*Node, error) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber() // all digits
	var values []any
	if err := decoder.Decode(&values); err != nil || decoder.More() {
		return nil, dberr.New(dberr.InvalidArgument, "it begins with [ and is no JSON array")
	}
	items := make([]*Node, len(values))
	for i, v := range values {
		switch v.(type) {
		case []any, map[string]any:
			return nil, dberr.New(dberr.InvalidArgument, "item %d is an array or an object", i+1)
		}
		items[i] = itemNode(fmt.Sprint(v), v == nil)
	}
	return items, nil
}

func itemNode(text string, null bool) *Node {
	if null {
		return &Node{Node: &pg.Node_AConst{AConst: &pg.A_Const{Isnull: true, Location: -1}}}
	}
	return pg.MakeAConstStrNode(text, -1)
}
