package predicate

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// This file reads typed calls. One such call is one node of a typed tree: its first argument is a text literal with
// the node's header as JSON, and its further arguments are the operands, in any form.
//
// Constraints, defaults and topics store these calls. A function's signature and a type's ID must therefore stay.

// header is a tree.Expr without its operands. A node refuses a header with a field that it does not know.
type header struct {
	Op   tree.ExprOp       `json:"op"`
	Type types.Type        `json:"type"`
	Func *builtin.Function `json:"func,omitempty"`
	// Args are the types of the operands, which a literal does not have, and a released call only roughly.
	Args []types.Type `json:"args,omitempty"`
	// Variable names the value that the node binds for its second operand, or that a node of the kind Column reads.
	Variable int `json:"variable,omitempty"`
	Index    int `json:"index,omitempty"`
}

// variable is a value that a typed call binds.
type variable struct {
	name int
	expr *tree.Expr
}

func headerOf(call *exprv1.Call) (*header, error) {
	if len(call.GetArgs()) == 0 {
		return nil, invalid("a typed call has no header")
	}
	decoder, h := json.NewDecoder(strings.NewReader(textOf(call.GetArgs()[0]))), new(header)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(h); err != nil {
		return nil, dberr.New(dberr.Unsupported, "this node cannot read the expression: %w", err)
	}
	for _, t := range append(slices.Clip(h.Args), h.Type) {
		if !t.Known() {
			return nil, dberr.New(dberr.Unsupported, "this node does not have the type %s", t.ID)
		}
	}
	if len(h.Args) != len(call.GetArgs())-1 || !h.wellFormed() {
		return nil, dberr.New(dberr.Unsupported, "this node cannot evaluate an expression of the kind %.32q with these operands", h.Op)
	}
	return h, nil
}

// wellFormed reports whether package eval has the operation, for this number of operands.
func (h *header) wellFormed() bool {
	n := len(h.Args)
	if (h.Op == tree.Call) != (h.Func != nil) {
		return false
	}
	switch h.Op {
	case tree.Column:
		return n == 0
	case tree.Call:
		return h.Func.Eval != nil && (n == len(h.Func.Args) || h.Func.Variadic && n >= len(h.Func.Args)-1)
	case tree.Relabel, tree.Fit, tree.ViaText, tree.Not, tree.IsNull, tree.Part:
		return n == 1
	case tree.Eq, tree.Ne, tree.Lt, tree.Le, tree.Gt, tree.Ge, tree.NotDistinct, tree.Let:
		return n == 2
	case tree.In:
		return n == 2 && h.Args[1].IsArray()
	case tree.MapArray, tree.AnyElement:
		return n == 2 && h.Args[0].IsArray()
	case tree.Case:
		return n%2 == 1
	case tree.And, tree.Or, tree.Coalesce, tree.Greatest, tree.Least, tree.List:
		return true
	}
	return false
}

func (r *reader) typed(call *exprv1.Call, depth int) (*tree.Expr, error) {
	h, err := headerOf(call)
	if err != nil {
		return nil, err
	}
	if h.Op == tree.Column {
		for _, v := range slices.Backward(r.variables) {
			if v.name == h.Variable {
				return v.expr, nil
			}
		}
		return nil, invalid("the expression reads the variable %d outside its scope", h.Variable)
	}
	e := &tree.Expr{Op: h.Op, Type: r.current(h.Type), Func: h.Func, Index: h.Index, Args: make([]*tree.Expr, len(h.Args))}
	defer func(outer int) { r.variables = r.variables[:outer] }(len(r.variables))
	for i, t := range h.Args {
		if i == 1 && e.Binds() {
			value := r.newSlot(boundType(h.Op, e.Args[0].Type))
			e.Slot, r.variables = value.Slot, append(r.variables, variable{h.Variable, value})
		}
		arg, err := r.read(call.GetArgs()[i+1], depth+1)
		if err == nil {
			e.Args[i], err = operand(arg, r.current(t))
		}
		if err != nil {
			return nil, err
		}
	}
	if e.Op == tree.Relabel {
		return operand(e.Args[0], e.Type)
	}
	return r.fold(e), nil
}

// current replaces a stored enum by the version that the table's columns have now, which may have more labels.
func (r *reader) current(t types.Type) types.Type {
	if t.IsArray() {
		element := r.current(*t.Elem)
		t.Elem = &element
	}
	for i := 0; t.IsEnum() && r.table != nil && i < len(r.table.Columns); i++ {
		now := r.table.Columns[i].Type.Enum
		if !now.IsZero() && (now.ID() == t.Enum.ID() || now.Name() == t.Enum.Name() && now.Extends(t.Enum)) { // RESTORE gives new ids
			return types.EnumOf(now)
		}
	}
	return t
}

// boundType is the type of the variable of Let, MapArray or AnyElement.
func boundType(op tree.ExprOp, first types.Type) types.Type {
	if op == tree.Let {
		return first
	}
	return *first.Elem
}

// operand gives an expression the type that a typed call expects. That fails if a column has changed its type.
func operand(e *tree.Expr, t types.Type) (*tree.Expr, error) {
	kind := e.Type.Definition().Kind
	if isConst(e) {
		kind = e.Value.Kind()
	}
	if kind != datum.KindNull && kind != t.Definition().Kind {
		return nil, invalid("the expression needs a value of type %s, not %s", t, e.Type)
	}
	return relabel(e, t), nil
}

// Null is a NULL of a column's type.
func Null(c *catalog.Column) *exprv1.Expr {
	e, _ := typedConstant(datum.Null, types.OfColumn(c)) // the header of a column's type always encodes
	return e
}

func typedConstant(d datum.Datum, t types.Type) (*exprv1.Expr, error) {
	return typedCall(&header{Op: tree.Relabel, Type: t, Args: []types.Type{t}}, Literal(d))
}

func typedCall(h *header, operands ...*exprv1.Expr) (*exprv1.Expr, error) {
	encoded, err := json.Marshal(h)
	if err != nil {
		return nil, dberr.New(dberr.Internal, "encode an expression: %w", err)
	}
	return Call(catalog.TypedCall, append([]*exprv1.Expr{Literal(datum.Text(string(encoded)))}, operands...)...), nil
}
