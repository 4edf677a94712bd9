// Package predicate stores, sends and analyses expressions on the rows of one table: CHECK constraints, defaults,
// policies, live and topic filters, and the filters of scans. Their form is expr.v1.
//
//	typed tree --Encode--> expr.v1 --Compile--> Program, which package eval runs
//	                          |
//	                          +--> Terms, Ranges, Covers and Clock, for indexes and the live role
//
// expr.v1 has two kinds of calls. The released calls, such as "=" and "lower", are a closed list without types
// (released*.go). Encode prefers them, because nodes of released versions read them. Every other part of a tree becomes
// a typed call (typed.go), so a new function or type needs nothing in this package.
package predicate

import (
	"context"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

const (
	// DepthMax bounds the nesting of an expression: compiling and evaluating recurse.
	DepthMax = 256
	// nodesMax bounds an expression's size; it leaves room for the longest IN list that SQL may
	// hold (10,000 items) and little more.
	nodesMax = 20_000
)

// Env is what an expression may know besides its row. It is the same for all rows of a statement.
type Env struct {
	// NowUS is the statement's time, microseconds since the Unix epoch.
	NowUS  int64
	UserID string
	Role   catalog.Role
	// Context, if set, cancels an evaluation.
	Context context.Context
	// IDs serves SNOWFLAKE_ID() in a default.
	IDs func() int64
}

// RowReader gives the values of one row.
type RowReader interface {
	// Column returns the value of a column by its id; NULL when the row has none.
	Column(id uint32) datum.Datum
}

// NoRow is the row of expressions without columns.
type NoRow struct{}

// Column returns NULL.
func (NoRow) Column(uint32) datum.Datum { return datum.Null }

// Column refers to a column by id.
func Column(id uint32) *exprv1.Expr {
	return &exprv1.Expr{Node: &exprv1.Expr_ColumnId{ColumnId: id}}
}

// Literal is a constant. Text is of unknown type, like a quoted literal in SQL: it becomes what the
// other operand is. Use Cast for a text that must be TEXT.
func Literal(d datum.Datum) *exprv1.Expr {
	return &exprv1.Expr{Node: &exprv1.Expr_Literal{Literal: datum.Append(nil, d)}}
}

// Call applies an operator or function by its canonical name.
func Call(name string, args ...*exprv1.Expr) *exprv1.Expr {
	return &exprv1.Expr{Node: &exprv1.Expr_Call{Call: &exprv1.Call{Name: name, Args: args}}}
}

// Cast is CAST(e AS t).
func Cast(e *exprv1.Expr, t catalog.Type) *exprv1.Expr {
	name := t.String()
	if t.Canonical() {
		name = "JSONB"
	}
	return Call("cast", e, Literal(datum.Text(name)))
}

// And joins conditions; nil ones are left out, and nothing at all gives nil.
func And(conditions ...*exprv1.Expr) *exprv1.Expr {
	var kept []*exprv1.Expr
	for _, e := range conditions {
		kept = append(kept, Conjuncts(e)...)
	}
	switch len(kept) {
	case 0:
		return nil
	case 1:
		return kept[0]
	}
	return Call("and", kept...)
}

// Conjuncts splits a condition at its top-level ANDs; nil gives none.
func Conjuncts(e *exprv1.Expr) []*exprv1.Expr {
	return appendConjuncts(nil, e, 0)
}

func appendConjuncts(dst []*exprv1.Expr, e *exprv1.Expr, depth int) []*exprv1.Expr {
	switch {
	case e == nil:
		return dst
	case e.GetCall().GetName() != "and" || depth >= DepthMax:
		return append(dst, e)
	}
	for _, a := range e.GetCall().GetArgs() {
		dst = appendConjuncts(dst, a, depth+1)
	}
	return dst
}
