package bind

import (
	"context"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// This file binds the expressions that storage and live nodes evaluate without a plan, and writes them as expr.v1.

// RowScope is the meaning of names in a CHECK constraint, a policy, or a live or topic filter.
type RowScope struct {
	// Input needs State and Namespace, for the names of types and for the dialect.
	Input
	Row
	Source *ast.Tree
	// Clause names the place in errors, such as "a CHECK constraint".
	Clause string
}

// Expr binds an expression on the rows of the table. It refuses volatile functions, because several nodes evaluate
// the expression for the same row, and at several times.
func (s RowScope) Expr(n *pg.Node) (*exprv1.Expr, error) {
	switch c := n.GetAConst(); { // the caller's operator gives these their type
	case c.GetIsnull():
		return predicate.Literal(datum.Null), nil
	case c.GetSval() != nil:
		return predicate.Literal(datum.Text(c.GetSval().GetSval())), nil
	}
	// The limits of size.go bound the work, so it needs no cancellation.
	e, err := Scalar(context.Background(), s.Input, s.Source, n, Place{Clause: s.Clause, Rows: []Row{s.Row}})
	if err != nil {
		return nil, err
	}
	if f := e.find(func(f *builtin.Function) bool { return f.Volatility == builtin.Volatile }); f != nil {
		return nil, dberr.New(dberr.Unsupported, "%s() cannot be used in %s, because each call gives another result", strings.ToUpper(f.Name), s.Clause)
	}
	return e.Portable(s.Table, s.Clause)
}

// Condition is Expr for a condition. It also returns the compiled form.
func (s RowScope) Condition(n *pg.Node) (*exprv1.Expr, *predicate.Program, error) {
	e, err := s.Expr(n)
	if err != nil {
		return nil, nil, err
	}
	p, err := predicate.CompileFilter(e, s.Table)
	return e, p, err
}

// Portable writes an expression on the rows of t, which may be nil, for other nodes. It must have no parameters.
func (e *Expression) Portable(t *catalog.Table, clause string) (*exprv1.Expr, error) {
	// A shard's leader generates ids as well.
	if f := e.find(func(f *builtin.Function) bool { return f.NeedsSession && f.Name != "snowflake_id" }); f != nil {
		return nil, dberr.New(dberr.Unsupported, "%s() cannot be used in %s, because it reads the session or the catalog", strings.ToUpper(f.Name), clause)
	}
	columns := make(map[tree.Slot]uint32, len(e.Reads))
	for _, r := range e.Reads {
		columns[r.Slot] = r.Column
	}
	return predicate.Encode(e.Expr, t, columns)
}

// Volatility is the greatest volatility of the expression's functions.
func (e *Expression) Volatility() (v builtin.Volatility) {
	e.Expr.Walk(func(part *tree.Expr) {
		if part.Func != nil {
			v = max(v, part.Func.Volatility)
		}
	})
	return v
}

// find returns a function of the expression that passes a test; nil if there is none.
func (e *Expression) find(test func(*builtin.Function) bool) (found *builtin.Function) {
	e.Expr.Walk(func(part *tree.Expr) {
		if found == nil && part.Func != nil && test(part.Func) {
			found = part.Func
		}
	})
	return found
}
