// Package tree is the typed form of a query: expressions (expr.go), operators (node.go), table access (scan.go) and the
// plan that holds them (plan.go). The binder builds it, the optimizer rewrites it, and package rowexec runs it on a
// query node or a storage node.
//
// Operators do not pass rows to each other. Every column of every operator has a slot in one frame of values, and an
// operator produces a row by writing its slots. A correlated subquery or the inner side of a join reads the slots of
// the outer row like any others.
package tree

import (
	"encoding/json"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Slot is the position of a value in the frame.
type Slot int32

// ExprOp is the kind of an expression.
type ExprOp string

// The kinds of expressions. The comments name the fields that each one uses besides Type.
const (
	Const  ExprOp = "const"  // Value
	Param  ExprOp = "param"  // Index, from 0
	Column ExprOp = "column" // Slot
	Call   ExprOp = "call"   // Func, Args

	// Relabel gives Args[0] another type with the same values. Fit applies the modifier of Type. ViaText converts
	// through the text form. MapArray evaluates Args[1] for each element of Args[0], which it writes to Slot.
	Relabel  ExprOp = "relabel"
	Fit      ExprOp = "fit"
	ViaText  ExprOp = "viatext"
	MapArray ExprOp = "maparray"

	// The comparisons have two Args of one type.
	Eq          ExprOp = "="
	Ne          ExprOp = "<>"
	Lt          ExprOp = "<"
	Le          ExprOp = "<="
	Gt          ExprOp = ">"
	Ge          ExprOp = ">="
	NotDistinct ExprOp = "notdistinct"

	And      ExprOp = "and"
	Or       ExprOp = "or"
	Not      ExprOp = "not"
	IsNull   ExprOp = "isnull"
	Case     ExprOp = "case" // Args: condition, result, …, and the result of ELSE
	Coalesce ExprOp = "coalesce"
	Greatest ExprOp = "greatest"
	Least    ExprOp = "least"
	// Let writes Args[0] to Slot and evaluates Args[1], so that BETWEEN and NULLIF evaluate their operand once.
	Let ExprOp = "let"

	List ExprOp = "list" // an array or a record of Args
	Part ExprOp = "part" // field Index of the record Args[0]
	// In tests whether Args[0] equals an element of the array Args[1].
	In ExprOp = "in"
	// AnyElement is true if Args[1] is true for an element of the array Args[0], which it writes to Slot.
	AnyElement ExprOp = "anyelement"

	// The subqueries run Query and evaluate Args[0] for its rows: Scalar for the only row, ArrayOf for all rows, and
	// AnyRow as a condition. InRows tests whether Args[1] equals Args[0] for a row. Exists has no Args. Index, if
	// it is not zero, is shared by the subqueries that are written alike.
	Scalar  ExprOp = "scalar"
	ArrayOf ExprOp = "arrayof"
	AnyRow  ExprOp = "anyrow"
	InRows  ExprOp = "inrows"
	Exists  ExprOp = "exists"
)

// Expr is a typed expression. Expressions may be shared, so they are replaced and never changed, apart from Query.
type Expr struct {
	Op    ExprOp            `json:"op"`
	Type  types.Type        `json:"type"`
	Args  []*Expr           `json:"args,omitempty"`
	Value Value             `json:"value,omitzero"`
	Slot  Slot              `json:"slot,omitempty"`
	Index int               `json:"index,omitempty"`
	Func  *builtin.Function `json:"func,omitempty"`
	Query *Node             `json:"query,omitempty"`
}

// Value is a constant in a plan.
type Value struct{ datum.Datum }

// MarshalJSON encodes the value in the format of datum.Append.
func (v Value) MarshalJSON() ([]byte, error) { return json.Marshal(datum.Append(nil, v.Datum)) }

// UnmarshalJSON decodes the value.
func (v *Value) UnmarshalJSON(src []byte) (err error) {
	var encoded []byte
	if err = json.Unmarshal(src, &encoded); err == nil {
		v.Datum, _, err = datum.Decode(encoded)
	}
	return err
}

// NewConst makes a constant.
func NewConst(d datum.Datum, t types.Type) *Expr { return &Expr{Op: Const, Type: t, Value: Value{d}} }

// NewColumn reads a slot.
func NewColumn(s Slot, t types.Type) *Expr { return &Expr{Op: Column, Type: t, Slot: s} }

// NewCondition makes a boolean expression.
func NewCondition(op ExprOp, args ...*Expr) *Expr { return &Expr{Op: op, Type: types.Bool, Args: args} }

// Unlabeled returns the expression below any Relabel.
func (e *Expr) Unlabeled() *Expr {
	for e.Op == Relabel {
		e = e.Args[0]
	}
	return e
}

// Binds reports whether the expression writes its Slot for the use of its own arguments.
func (e *Expr) Binds() bool { return e.Op == Let || e.Op == MapArray || e.Op == AnyElement }

// Conjuncts splits a condition at AND. It returns none for nil.
func Conjuncts(e *Expr) []*Expr {
	if e == nil {
		return nil
	}
	if e.Op != And {
		return []*Expr{e}
	}
	var all []*Expr
	for _, arg := range e.Args {
		all = append(all, Conjuncts(arg)...)
	}
	return all
}

// Walk calls visit for e and all its parts, including the expressions of its subqueries.
func (e *Expr) Walk(visit func(*Expr)) {
	visit(e)
	for _, arg := range e.Args {
		arg.Walk(visit)
	}
	if e.Query != nil {
		e.Query.WalkExprs(visit)
	}
}

// Volatile reports whether two evaluations with the same inputs can differ.
func (e *Expr) Volatile() (volatile bool) {
	e.Walk(func(e *Expr) { volatile = volatile || e.Func != nil && e.Func.Volatility == builtin.Volatile })
	return volatile
}
