package dml

import (
	"bytes"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/pgrow"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/rowform"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/storedrow"
)

// returning computes the rows of RETURNING from the rows that the storage role stored.
type returning struct {
	table    *catalog.Table
	columns  []catalog.Column
	programs []*predicate.Program
	schema   *arrow.Schema
	// types are those of the columns as PostgreSQL's clients see them.
	types []catalog.Type
	// encodedSchema returns the first message of an Arrow IPC stream.
	encodedSchema func() ([]byte, error)
	// versioned says that a value depends on the _seq of its row.
	versioned bool
}

// newReturning binds the list. An expression that only the query engine knows is refused: the rows
// are written before it could be computed.
func newReturning(t *catalog.Table, name ast.Name, alias string, tree *ast.Tree, list []*ast.Node, env *plan.Env) (*returning, error) {
	r := &returning{table: t}
	for _, item := range list {
		target := item.GetResTarget()
		if star(target.GetVal()) {
			r.addAll(t, env.Declared)
			continue
		}
		program, err := compile(target.GetVal(), tree, t, alias, env)
		if dberr.Is(err, dberr.Unsupported) {
			return nil, dberr.New(dberr.Unsupported, "RETURNING takes columns and simple expressions: %w", err)
		}
		if err != nil {
			return nil, err
		}
		r.add(resultColumn(target.GetName(), target.GetVal(), program, t), program)
	}
	var err error
	r.schema, err = rowbatch.ShownSchema(r.columns)
	r.encodedSchema = sync.OnceValues(func() ([]byte, error) { return rowbatch.EncodeSchema(r.schema, memory.DefaultAllocator) })
	return r, err
}

// Returned is the schema of the rows that a statement's RETURNING gives; nil when it has none.
func (w *Writer) Returned(env *plan.Env, s sqlfront.Statement) (*arrow.Schema, error) {
	var name ast.Name
	var alias string
	var tree *ast.Tree
	var list []*ast.Node
	switch s := s.(type) {
	case *sqlfront.Insert:
		name, alias, tree, list = s.Table, s.Alias, s.Tree, s.Returning
	case *sqlfront.Update:
		name, alias, tree, list = s.Table, s.Alias, s.Tree, s.Returning
	case *sqlfront.Delete:
		name, alias, tree, list = s.Table, s.Alias, s.Tree, s.Returning
	}
	if list == nil {
		return nil, nil
	}
	t, err := table(w.Catalog.State(), env.Namespace, name)
	if err != nil {
		return nil, err
	}
	r, err := newReturning(t, name, alias, tree, list, env)
	if err != nil {
		return nil, err
	}
	return r.schema, nil
}

// star reports whether a target is *, or table.*.
func star(n *ast.Node) bool {
	fields := n.GetColumnRef().GetFields()
	return len(fields) > 0 && fields[len(fields)-1].GetAStar() != nil
}

// addAll adds what SELECT * shows.
func (r *returning) addAll(t *catalog.Table, declared bool) {
	columns := t.VisibleColumns()
	if !declared {
		columns = append(columns, shownSystemColumns(t)...)
	}
	for _, c := range columns {
		program, err := predicate.Compile(predicate.Column(c.ID), t)
		if err == nil { // a column of the table always compiles
			r.add(c, program)
		}
	}
}

// shownSystemColumns are the system columns of SELECT * (spec 1.7).
func shownSystemColumns(t *catalog.Table) []catalog.Column {
	if t.Kind == catalog.StreamTable {
		return catalog.SystemColumns[:1] // _seq
	}
	return catalog.SystemColumns
}

func (r *returning) add(c catalog.Column, p *predicate.Program) {
	r.columns = append(r.columns, c)
	r.programs = append(r.programs, p)
	r.types = append(r.types, pgrow.TypeOf(&c))
	r.versioned = r.versioned || slices.Contains(p.Columns(), catalog.SeqColumnID) || slices.Contains(p.Columns(), catalog.UpdatedColumnID)
}

// resultColumn names and types a column of the result, as SELECT would.
func resultColumn(alias string, n *ast.Node, p *predicate.Program, t *catalog.Table) catalog.Column {
	name := "?column?"
	if fields := n.GetColumnRef().GetFields(); len(fields) > 0 {
		name = fields[len(fields)-1].GetString_().GetSval()
		if c, ok := t.Column(name); ok {
			out := *c
			if alias != "" {
				out.Name = alias
			}
			return out
		}
	} else if call := callName(n); call != "" {
		name = call
	}
	if alias != "" {
		name = alias
	}
	typ := p.Type()
	if typ.Kind == 0 { // NULL, which PostgreSQL gives as text
		typ = catalog.Type{Kind: catalog.Text}
	}
	return catalog.Column{Name: name, Type: typ}
}

// Output says how the caller wants the rows of RETURNING. The zero Output asks for an Arrow IPC stream of any size.
type Output struct {
	// Postgres, if set, is a form of ROW_FORMAT_POSTGRES in which the rows are written instead, up to postgresBytesMax.
	Postgres *storagev1.RowForm
	// Fits refuses a result that has too many bytes. It is asked before anything is written.
	Fits func(bytes int) error
}

// postgresBytesMax bounds rows in PostgreSQL's form, as for short reads: the gateway sends them at once, and charges only Arrow
// results to its budget of unsent rows.
const postgresBytesMax = 1 << 20

// Returned is the rows of RETURNING: an Arrow IPC stream, or DataRow messages if Postgres is set.
type Returned struct {
	Encoded  []byte
	Postgres bool
}

// preview is the result of RETURNING for rows that were about to be written.
type preview struct {
	of       *returning
	rows     [][]byte
	returned *Returned
}

// preview computes the rows from those that are about to be written, except their versions. What cannot be computed or returned has to be found now:
// afterwards the statement would fail, and have written.
func (r *returning) preview(env *plan.Env, b *batch, s *Sent) error {
	rows := [][]byte{}
	for _, p := range b.parts {
		if _, done := s.done[p.number]; !done {
			rows = append(append(append(rows, p.write.GetRows()...), p.changed.GetRows()...), p.same.Rows...)
		}
	}
	returned, err := r.encode(env, s.Output.Postgres, rowList{rows, make([]uint64, len(rows))}, b.operation == storagev1.Operation_OPERATION_DELETE)
	if err != nil {
		return err
	}
	s.preview = preview{r, rows, returned}
	if s.Output.Fits == nil {
		return nil
	}
	return s.Output.Fits(len(returned.Encoded))
}

// build computes the rows. That is the preview if storage has stored the same rows, and their versions are not shown.
func (r *returning) build(env *plan.Env, s *Sent, written []*storagev1.TableWriteResult, deleted bool) (*Returned, error) {
	var all rowList
	for _, part := range written {
		if n := len(part.GetRows()); n != len(part.GetSeqs()) {
			return nil, dberr.New(dberr.Internal, "the storage role returned %d rows for %d versions", n, len(part.GetSeqs()))
		}
		all.Rows, all.Seqs = append(all.Rows, part.GetRows()...), append(all.Seqs, part.GetSeqs()...)
	}
	if s.preview.of == r && !r.versioned && slices.EqualFunc(s.preview.rows, all.Rows, bytes.Equal) {
		return s.preview.returned, nil
	}
	return r.encode(env, s.Output.Postgres, all, deleted)
}

// encode computes the rows and writes them in PostgreSQL's form, or as Arrow if that is nil or they are too large for it.
func (r *returning) encode(env *plan.Env, postgres *storagev1.RowForm, rows rowList, deleted bool) (*Returned, error) {
	if postgres != nil {
		w, err := rowform.New(postgres, r.types)
		if err != nil {
			return nil, err
		}
		if err := r.each(env, rows, deleted, w.Append); err != nil {
			return nil, err
		}
		if w.Len() <= postgresBytesMax {
			return &Returned{Encoded: w.Finish(), Postgres: true}, nil
		}
	}
	schema, err := r.encodedSchema()
	if err != nil {
		return nil, err
	}
	b := rowbatch.NewBuilder(memory.DefaultAllocator, r.schema, r.columns)
	defer b.Release()
	err = r.each(env, rows, deleted, func(values []datum.Datum) error {
		for i, v := range values {
			if err := b.Append(i, v); err != nil {
				return err
			}
		}
		b.EndRow()
		return nil
	})
	if err != nil {
		return nil, err
	}
	batch := b.NewBatch()
	defer batch.Release()
	message, err := rowbatch.EncodeMessage(batch, memory.DefaultAllocator)
	if err != nil {
		return nil, err
	}
	return &Returned{Encoded: rowbatch.Stream(schema, message)}, nil
}

// each computes the values of each row. visit must not keep them.
func (r *returning) each(env *plan.Env, rows rowList, deleted bool, visit func([]datum.Datum) error) error {
	row, values := storedrow.New(r.table), make([]datum.Datum, len(r.programs))
	row.Deleted = deleted
	penv := predicateEnv(env)
	for i, encoded := range rows.Rows {
		if err := rowcodec.DecodeStored(encoded, r.table, &row.Row); err != nil {
			return err
		}
		row.Seq = rows.Seqs[i]
		for j, p := range r.programs {
			v, err := p.Eval(penv, row)
			if err == nil && !v.IsNull() {
				v, err = datum.Convert(datum.Shown(v, &r.columns[j]), r.columns[j].Type)
			}
			if err != nil {
				return err
			}
			values[j] = v
		}
		if err := visit(values); err != nil {
			return err
		}
	}
	return nil
}
