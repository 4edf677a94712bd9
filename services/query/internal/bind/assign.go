package bind

import (
	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// This file binds the values that INSERT and SET assign to columns. Every value passes through datum.Assign when it is
// written, which has the conversions of released versions. They accept more than PostgreSQL's assignment casts, such as
// a text for a number, so the binder only casts values for the types that are newer.

// Cell is a value of VALUES. Most are constants or parameters, and need no plan.
type Cell struct {
	Source CellSource
	// AsResult is as in tree.Set.
	AsResult bool
	// Index is a position in Write.Constants, the parameters, or the outputs of Write.Values.
	Index int32
}

// CellSource says where the value of a Cell is.
type CellSource uint8

// The sources of values.
const (
	CellDefault CellSource = iota
	CellConstant
	CellParam
	CellOutput
)

// assigned binds the value for a column. asResult is as in tree.Set.
func (b *writeBinder) assigned(s *scope, n *pg.Node, c *catalog.Column) (e *tree.Expr, asResult bool, err error) {
	to := types.Declared(c)
	if e, err = b.expr(s, n); err != nil {
		return nil, false, err
	}
	if n.GetParamRef() != nil {
		if b.whole[e.Index]++; isUnknown(e) && b.out.ParamTypes[e.Index].ID == "" {
			b.out.ParamTypes[e.Index] = to
		}
		return &tree.Expr{Op: tree.Param, Type: types.Text, Index: e.Index}, false, nil // the type is not looked at
	}
	if isUnknown(e) {
		return relabel(e, types.Text), false, nil
	}
	if e, err = b.shown(e); err != nil {
		return nil, false, err
	}
	if to.Is(types.Text) { // without its modifier, which datum.Assign checks
		to = types.Text
	}
	if to.IsArray() && e.Type.IsArray() || e.Type.IsEnum() || b.dialect.castsOnAssignment(e.Type, to) {
		cast, err := b.coerce(e, to, builtin.Assignment)
		if cast == nil && err == nil {
			err = b.errorAt(dberr.InvalidSQL, "42804", ast.Location(n), "column \"%s\" is of type %s but expression is of type %s: cast it", c.Name, to, e.Type)
		}
		return cast, false, b.within(err, n)
	}
	kind := e.Type.Definition().Kind
	return e, kind == datum.KindList || kind == datum.KindInterval, nil
}

// sets binds the list of SET.
func (b *writeBinder) sets(s *scope, list []sqlfront.Assignment) error {
	defer s.level.enter("UPDATE")()
	seen := make([]bool, len(b.table.Columns))
	for _, a := range list {
		position, err := WritableColumn(b.table, a.Column)
		if err != nil {
			return err
		}
		if seen[position] {
			return dberr.New(dberr.InvalidSQL, "column \"%s\" is assigned more than once", a.Column)
		}
		seen[position] = true
		set := tree.Set{Column: position, Output: tree.NoOutput}
		if !ast.IsDefault(a.Value) {
			e, asResult, err := b.assigned(s, a.Value, &b.table.Columns[position])
			if err != nil {
				return err
			}
			set.Output, set.AsResult = b.output(e), asResult
		}
		b.out.Plan.Write.Sets = append(b.out.Plan.Write.Sets, set)
	}
	return nil
}

// valueRows binds VALUES. Its expressions get a plan of their own, because they are evaluated in the query role even if
// a leader runs the rest.
func (b *writeBinder) valueRows(insert *sqlfront.Insert) error {
	w, values, s := b.write, newWriteBinder(b.ctx, WriteInput{Input: b.Input, Table: b.table}, b.source, ""), newLevel(nil)
	values.write, values.whole, values.out.ParamTypes, s.level.clause = w, b.whole, b.out.ParamTypes, "VALUES"
	if len(insert.Columns) == 0 { // the values are for the first columns, and the others get their defaults
		w.Positions = w.Positions[:min(len(insert.Rows[0]), len(w.Positions))]
	}
	w.Rows = make([][]Cell, len(insert.Rows))
	for i, row := range insert.Rows {
		if len(row) > len(w.Positions) {
			return dberr.New(dberr.InvalidSQL, "INSERT has more expressions than target columns (%d for %d)", len(row), len(w.Positions))
		}
		w.Rows[i] = make([]Cell, len(row))
		for j, n := range row {
			var err error
			if w.Rows[i][j], err = values.cell(s, n, &b.table.Columns[w.Positions[j]]); err != nil {
				return err
			}
		}
	}
	if len(values.out.Plan.Output) == 0 {
		return nil
	}
	w.Values = values.out
	return values.finishPlan(oneRow(), nil)
}

func (b *writeBinder) cell(s *scope, n *pg.Node, c *catalog.Column) (Cell, error) {
	if ast.IsDefault(n) {
		return Cell{Source: CellDefault}, nil
	}
	parts := b.parts
	e, asResult, err := b.assigned(s, n, c)
	if clear(b.literals); err != nil {
		return Cell{}, err
	}
	if e.Op != tree.Param && e.Op != tree.Const || asResult {
		return Cell{Source: CellOutput, AsResult: asResult, Index: int32(b.output(e))}, nil
	}
	if b.parts = parts; e.Op == tree.Param { // these cells are no part of a plan
		return Cell{Source: CellParam, Index: int32(e.Index)}, nil
	}
	b.write.Constants = append(b.write.Constants, e.Value.Datum)
	return Cell{Source: CellConstant, Index: int32(len(b.write.Constants) - 1)}, nil
}

// findAnyKind sets Write.AnyKind.
func (b *writeBinder) findAnyKind() {
	if len(b.whole) == 0 {
		return
	}
	ast.Walk(b.source.Stmt, func(m proto.Message) bool {
		if p, ok := m.(*pg.ParamRef); ok && p.GetNumber() >= 1 && int(p.GetNumber()) <= len(b.whole) {
			b.whole[p.GetNumber()-1]--
		}
		return true
	})
	b.write.AnyKind = make([]bool, len(b.whole))
	for i, others := range b.whole {
		b.write.AnyKind[i] = others == 0
	}
}
