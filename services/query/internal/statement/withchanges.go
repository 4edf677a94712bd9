package statement

import (
	"context"
	"fmt"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/dml"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/viewquery"
)

// returnedRowsMax bounds the rows that a part of WITH hands on: they become a part of the statement's text.
const returnedRowsMax = 10_000

// withChanges runs the queries of WITH that write, and then the statement, as one transaction, or as a part of the one around it.
func (e *Executor) withChanges(ctx context.Context, c *call, s *sqlfront.WithChanges) (*queryv1.StatementResult, error) {
	if c.transaction != nil {
		return e.runParts(ctx, c, s)
	}
	var result *queryv1.StatementResult
	err := e.attempts(ctx, c, func(attempt *call) (err error) {
		if result, err = e.runParts(ctx, attempt, s); err == nil {
			_, err = e.commit(ctx, attempt)
		}
		return err
	})
	return result, err
}

func (e *Executor) runParts(ctx context.Context, c *call, s *sqlfront.WithChanges) (*queryv1.StatementResult, error) {
	var returned []*ast.Node
	for i := range s.Parts {
		part, err := s.Part(i, returned)
		if err != nil {
			return nil, err
		}
		if err := checkViewsRead(e.Catalog.State(), c, s.Parts[:i], part); err != nil {
			return nil, err
		}
		run := *c
		run.parsed = &parsed{} // which would keep the part's form for the whole text
		if i == len(s.Parts)-1 {
			return e.dispatch(ctx, &run, part)
		}
		left := e.Limits.ResultBytesMax
		run.bytesLeft, run.form, run.sent = &left, nil, dml.NewSent()
		run.sent.Output = run.output()
		result, err := e.dispatch(ctx, &run, part)
		if err != nil {
			return nil, err
		}
		query, err := queryOf(result.GetArrowIpc(), e.Limits.ResultBytesMax)
		if err != nil {
			return nil, err
		}
		returned = append(returned, query)
	}
	return nil, dberr.New(dberr.Internal, "WITH without a statement")
}

// checkViewsRead refuses a part that reads by way of a view what one before it writes, as sqlfront does where the table itself is named.
func checkViewsRead(state *catalogview.State, c *call, before []sqlfront.Statement, part sqlfront.Statement) error {
	if len(state.Views) == 0 {
		return nil
	}
	for _, name := range sqlfront.TreeOf(part).Reads() {
		v, ok := state.View(qualify(*c, name), name.Name)
		for _, s := range before {
			if written, there := changedTable(state, c, s); ok && there && viewquery.Reads(state, v, written.ID) {
				return dberr.New(dberr.Unsupported, "WITH: %s is written by one part of the statement and read by a later one, by way of view %s, which is not supported: "+
					"take its rows from the first part's RETURNING, or write two statements between BEGIN and COMMIT", written.QualifiedName(), catalog.ViewName(v))
			}
		}
	}
	return nil
}

// changedTable is the table that a statement writes.
func changedTable(state *catalogview.State, c *call, s sqlfront.Statement) (*catalog.Table, bool) {
	var name ast.Name
	switch s := s.(type) {
	case *sqlfront.Insert:
		name = s.Table
	case *sqlfront.Update:
		name = s.Table
	case *sqlfront.Delete:
		name = s.Table
	}
	return state.Table(qualify(*c, name), name.Name)
}

// returnedBehind is the schema of the rows that a statement behind queries of WITH gives; nil when it gives none. Nothing runs.
func (e *Executor) returnedBehind(ctx context.Context, c *call, s *sqlfront.WithChanges) (*arrow.Schema, error) {
	env := c.env()
	var returned []*ast.Node
	for i := range s.Parts {
		part, err := s.Part(i, returned)
		if err != nil {
			return nil, err
		}
		if query, ok := part.(*sqlfront.Select); ok { // which is the last one
			return e.Runner.Describe(ctx, env, query)
		}
		described, err := e.Writer.Describe(ctx, &env, part)
		schema := described.Returning
		if err != nil || i == len(s.Parts)-1 {
			return schema, err
		}
		var columns []catalog.Column
		if schema != nil {
			columns, _ = handedOn(schema)
		}
		returned = append(returned, valuesOf(nil, columns))
	}
	return nil, nil
}

// queryOf is a query with the rows of RETURNING: SELECT * FROM (VALUES …) AS returned(id, …).
func queryOf(ipc []byte, bytesMax int) (*ast.Node, error) {
	if len(ipc) == 0 { // without RETURNING: nothing can be read from it
		return valuesOf(nil, nil), nil
	}
	schema, batches, err := rowbatch.Decode(memory.DefaultAllocator, ipc, bytesMax)
	if err != nil {
		return nil, err
	}
	var rows []*pg.Node
	columns, at := handedOn(schema)
	for _, b := range batches {
		if len(rows)+int(b.NumRows()) > returnedRowsMax {
			err = dberr.New(dberr.LimitExceeded, "a query of WITH returns more than %d rows (limit returned_rows_max): write several statements between BEGIN and COMMIT", returnedRowsMax)
		}
		for row := 0; err == nil && row < int(b.NumRows()); row++ {
			rows = append(rows, pg.MakeListNode(rowOf(b, row, columns, at)))
		}
		b.Release()
	}
	if err != nil {
		return nil, err
	}
	return valuesOf(rows, columns), nil
}

// handedOn are the columns of RETURNING that the parts behind it see, and where they stand.
func handedOn(schema *arrow.Schema) (columns []catalog.Column, at []int) {
	for i, c := range rowbatch.InputColumns(schema) {
		if _, system := catalog.SystemColumn(c.Name); !system {
			if rowbatch.IsZoned(schema.Field(i)) {
				c.Type = catalog.Type{Kind: catalog.DateTime}
			}
			columns, at = append(columns, c), append(at, i)
		}
	}
	return columns, at
}

// valuesOf is a query that gives rows with these columns, also when there are none.
func valuesOf(rows []*pg.Node, columns []catalog.Column) *ast.Node {
	if len(rows) > 0 || len(columns) == 0 {
		return selectFrom(rows, columns, len(rows) == 0)
	}
	nothing := make([]*pg.Node, len(columns))
	for i := range columns {
		nothing[i] = typedConstant(datum.Null, columns[i].Type)
	}
	return selectFrom([]*pg.Node{pg.MakeListNode(nothing)}, columns, true)
}

func rowOf(b arrow.RecordBatch, row int, columns []catalog.Column, at []int) []*pg.Node {
	values := make([]*pg.Node, len(columns))
	for i, c := range columns {
		d := rowbatch.DatumAt(b.Column(at[i]), row, c.Type)
		if !d.IsNull() && rowbatch.IsPadded(b.Schema().Field(at[i])) {
			d = datum.Text(strings.TrimRight(d.AsText(), " "))
		}
		values[i] = typedConstant(d, c.Type)
	}
	return values
}

// typedConstant is 'text'::type, or NULL::type.
func typedConstant(d datum.Datum, t catalog.Type) *pg.Node {
	value := &pg.Node{Node: &pg.Node_AConst{AConst: &pg.A_Const{Isnull: true, Location: -1}}}
	if !d.IsNull() {
		value = pg.MakeAConstStrNode(datum.FormatText(d, t), -1)
	}
	name, params, _ := strings.Cut(t.String(), "(")
	of := &pg.TypeName{Names: []*pg.Node{pg.MakeStrNode(strings.ToLower(name))}, Typemod: -1, Location: -1}
	if params != "" {
		for _, p := range strings.Split(strings.TrimSuffix(params, ")"), ",") {
			var n int64
			_, _ = fmt.Sscan(p, &n)
			of.Typmods = append(of.Typmods, pg.MakeAConstIntNode(n, -1))
		}
	}
	return &pg.Node{Node: &pg.Node_TypeCast{TypeCast: &pg.TypeCast{Arg: value, TypeName: of, Location: -1}}}
}

func selectFrom(rows []*pg.Node, columns []catalog.Column, empty bool) *pg.Node {
	q := &pg.SelectStmt{Op: pg.SetOperation_SETOP_NONE, LimitOption: pg.LimitOption_LIMIT_OPTION_DEFAULT}
	if len(columns) == 0 {
		q.TargetList = []*pg.Node{pg.MakeResTargetNodeWithNameAndVal("returning", &pg.Node{Node: &pg.Node_AConst{AConst: &pg.A_Const{Isnull: true, Location: -1}}}, -1)}
	} else {
		names := make([]*pg.Node, len(columns))
		for i, c := range columns {
			names[i] = pg.MakeStrNode(c.Name)
		}
		values := &pg.SelectStmt{Op: pg.SetOperation_SETOP_NONE, LimitOption: pg.LimitOption_LIMIT_OPTION_DEFAULT, ValuesLists: rows}
		q.FromClause = []*pg.Node{{Node: &pg.Node_RangeSubselect{RangeSubselect: &pg.RangeSubselect{
			Subquery: &pg.Node{Node: &pg.Node_SelectStmt{SelectStmt: values}}, Alias: &pg.Alias{Aliasname: "returned", Colnames: names}}}}}
		star := pg.MakeColumnRefNode([]*pg.Node{pg.MakeAStarNode()}, -1)
		q.TargetList = []*pg.Node{pg.MakeResTargetNodeWithVal(star, -1)}
	}
	if empty {
		q.WhereClause = &pg.Node{Node: &pg.Node_AConst{AConst: &pg.A_Const{Val: &pg.A_Const_Boolval{Boolval: &pg.Boolean{}}, Location: -1}}}
	}
	return &pg.Node{Node: &pg.Node_SelectStmt{SelectStmt: q}}
}
