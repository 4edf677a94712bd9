package bind

import (
	"math"
	"strconv"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// This file binds the constructors and accessors of arrays and records.

func (b *binder) arrayExpr(s *scope, a *pg.A_ArrayExpr) (*tree.Expr, error) {
	elements, err := b.exprs(s, a.GetElements())
	if err != nil {
		return nil, err
	}
	if len(elements) == 0 {
		return nil, b.errorAt(dberr.InvalidSQL, "42P18", a.GetLocation(), "cannot determine type of empty array: write ARRAY[]::text[]")
	}
	t, err := b.unify(elements, "ARRAY")
	return &tree.Expr{Op: tree.List, Type: types.ArrayOf(t), Args: elements}, err
}

// typedArray binds ARRAY[…]::type[], whose elements are cast one by one.
func (b *binder) typedArray(s *scope, a *pg.A_ArrayExpr, t types.Type) (*tree.Expr, error) {
	out := &tree.Expr{Op: tree.List, Type: t}
	for _, n := range a.GetElements() {
		var e *tree.Expr
		var err error
		if inner := n.GetAArrayExpr(); inner != nil {
			e, err = b.typedArray(s, inner, t)
		} else if e, err = b.expr(s, n); err == nil {
			e, err = b.cast(e, *t.Elem)
		}
		if err != nil {
			return nil, err
		}
		if len(out.Args) > 0 && !e.Type.Is(out.Args[0].Type) {
			return nil, b.errorAt(dberr.InvalidSQL, "2202E", a.GetLocation(), "multidimensional arrays must have array expressions with matching dimensions")
		}
		out.Args, out.Type = append(out.Args, e), types.ArrayOf(e.Type)
	}
	return out, nil
}

func (b *binder) rowExpr(s *scope, row *pg.RowExpr) (*tree.Expr, error) {
	var columns []*column
	for _, n := range row.GetArgs() {
		more, err := b.target(s, n)
		if columns = append(columns, more...); err == nil {
			err = checkColumns(len(columns))
		}
		if err != nil {
			return nil, err
		}
	}
	for i, c := range columns {
		c.name = "f" + strconv.Itoa(i+1)
	}
	if err := b.resolveColumns(columns); err != nil {
		return nil, err
	}
	return record(columns)
}

// indirection binds subscripts and field names after an expression.
func (b *binder) indirection(s *scope, n *pg.Node, path []*pg.Node) (*tree.Expr, error) {
	e, err := b.typedExpr(s, n)
	for i := 0; i < len(path) && err == nil; i++ {
		if indices := path[i].GetAIndices(); indices != nil {
			e, err = b.subscript(s, e, indices)
			continue
		}
		name := path[i].GetString_().GetSval()
		field, _ := findColumn(fields(e), name)
		if field == nil {
			return nil, b.errorAt(dberr.ColumnNotFound, "42703", ast.Location(n), "column \"%s\" not found in data type %s", name, e.Type)
		}
		e = field.expr
	}
	return e, err
}

func (b *binder) subscript(s *scope, container *tree.Expr, indices *pg.A_Indices) (*tree.Expr, error) {
	bound := func(n *pg.Node, missing int64) (*tree.Expr, error) {
		if n == nil {
			return tree.NewConst(datum.Int(missing), types.Int4), nil
		}
		return b.expr(s, n)
	}
	high, err := bound(indices.GetUidx(), math.MaxInt32)
	if err != nil {
		return nil, err
	}
	if !indices.GetIsSlice() {
		if catalog.IsVector(container.Type.CatalogOID) { // whose first element has the number 0
			if high, err = b.call("+", high, tree.NewConst(datum.Int(1), types.Int4)); err != nil {
				return nil, err
			}
		}
		return b.call("subscript", container, high)
	}
	low, err := bound(indices.GetLidx(), math.MinInt32)
	if err != nil {
		return nil, err
	}
	return b.call("slice", container, low, high)
}
