package function

import (
	duckdb "github.com/duckdb/duckdb-go-bindings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/like"
	"github.com/kalamdb/kalamdb-go/services/query/internal/vector"
)

// The JSON operators are those of internal/predicate, so that a condition means the same here and in the
// storage role: DuckDB's own read a key that begins with $ or / as a path, find nothing in arrays, and
// write numbers differently.

// jsonKeys are the arguments: a document, and a key or an index.
var jsonKeys = [][]duckdb.Type{{duckdb.TypeVarchar, duckdb.TypeVarchar}, {duckdb.TypeVarchar, duckdb.TypeBigInt}}

const (
	jsonDocument uint32 = 1
	jsonKey      uint32 = 2
)

// jsonRow is one row's arguments.
type jsonRow struct{ document, key datum.Datum }

func (r *jsonRow) Column(id uint32) datum.Datum {
	if id == jsonDocument {
		return r.document
	}
	return r.key
}

// jsonProgram compiles an operator for a kind of key.
func jsonProgram(op string, key catalog.TypeKind) (*predicate.Program, error) {
	t := (&catalog.Table{Columns: []catalog.Column{{ID: jsonDocument, Name: "document", Type: catalog.Type{Kind: catalog.JSON}},
		{ID: jsonKey, Name: "key", Type: catalog.Type{Kind: key}}}}).Index()
	return predicate.Compile(predicate.Call(op, predicate.Column(jsonDocument), predicate.Column(jsonKey)), t)
}

// jsonFunction evaluates an operator on the rows of a chunk.
func jsonFunction(op string) Run {
	return func(s *Site, in duckdb.DataChunk, rows int, out duckdb.Vector) error {
		documents, keys := duckdb.DataChunkGetVector(in, 0), duckdb.DataChunkGetVector(in, 1)
		kind := catalog.Text
		lt := duckdb.VectorGetColumnType(keys)
		if duckdb.GetTypeId(lt) == duckdb.TypeBigInt {
			kind = catalog.BigInt
		}
		duckdb.DestroyLogicalType(&lt)
		program, err := jsonProgram(op, kind)
		if err != nil {
			return err
		}
		haveDocument, haveKey := vector.Valid(documents), vector.Valid(keys)
		texts := vector.Values[vector.String](documents, rows)
		var row jsonRow
		env := &predicate.Env{}
		for i := range rows {
			if err := s.poll(i); err != nil {
				return err
			}
			if !haveDocument(i) || !haveKey(i) {
				vector.SetNull(out, i)
				continue
			}
			row.document = datum.Text(texts[i].Get())
			if kind == catalog.BigInt {
				row.key = datum.Int(vector.Values[int64](keys, rows)[i])
			} else {
				row.key = datum.Text(vector.Values[vector.String](keys, rows)[i].Get())
			}
			d, err := program.Eval(env, &row)
			if err != nil {
				return err
			}
			if d.Kind() == datum.KindText {
				if err := s.take(len(d.AsText())); err != nil {
					return err
				}
			}
			put(out, i, rows, d)
		}
		return nil
	}
}

func put(out duckdb.Vector, i, rows int, d datum.Datum) {
	switch d.Kind() {
	case datum.KindNull:
		vector.SetNull(out, i)
	case datum.KindBool:
		vector.Values[bool](out, rows)[i] = d.AsBool()
	case datum.KindInt, datum.KindTimestamp:
		vector.Values[int64](out, rows)[i] = d.AsInt()
	case datum.KindDate:
		vector.Values[int32](out, rows)[i] = int32(d.AsInt())
	case datum.KindFloat:
		vector.Values[float64](out, rows)[i] = d.AsFloat()
	case datum.KindInterval:
		months, days, us := d.AsInterval()
		vector.Values[vector.Interval](out, rows)[i] = vector.Interval{Months: months, Days: days, Micros: us}
	default:
		duckdb.VectorAssignStringElement(out, duckdb.IdxT(i), d.AsText())
	}
}

// likeArguments are the text, the pattern and the escape character.
var likeArguments = [][]duckdb.Type{{duckdb.TypeVarchar, duckdb.TypeVarchar, duckdb.TypeVarchar}}

// likeFunction is LIKE as the storage role evaluates it. DuckDB's own tries every place for every %
// when a pattern holds _ or an escape, and looks at no clock meanwhile.
func likeFunction(fold bool) Run {
	return func(s *Site, in duckdb.DataChunk, rows int, out duckdb.Vector) error {
		args := newTextColumns(in, rows)
		result := vector.Values[bool](out, rows)
		var compiled *like.Pattern
		var pattern, escape string
		stop := func(int) error { return s.poll(0) }
		for r := range rows {
			if err := s.poll(r); err != nil {
				return err
			}
			if !args.valid(r) {
				vector.SetNull(out, r)
				continue
			}
			if p, e := args.at(1, r), args.at(2, r); compiled == nil || p != pattern || e != escape {
				var err error
				if compiled, err = like.Compile(p, e, fold); err != nil {
					return err
				}
				pattern, escape = p, e
			}
			var err error
			if result[r], err = compiled.Search(args.at(0, r), stop); err != nil {
				return err
			}
		}
		return nil
	}
}

// textColumns are a chunk's columns of text.
type textColumns struct {
	cells [][]vector.String
	ok    []func(int) bool
}

func newTextColumns(in duckdb.DataChunk, rows int) textColumns {
	var c textColumns
	for i := range duckdb.DataChunkGetColumnCount(in) {
		v := duckdb.DataChunkGetVector(in, i)
		c.cells = append(c.cells, vector.Values[vector.String](v, rows))
		c.ok = append(c.ok, vector.Valid(v))
	}
	return c
}

// valid reports whether a row has no NULL.
func (c textColumns) valid(row int) bool {
	for _, ok := range c.ok {
		if !ok(row) {
			return false
		}
	}
	return true
}

// at is valid while the chunk is.
func (c textColumns) at(column, row int) string { return c.cells[column][row].Get() }

// levenshteinMax bounds the product of the lengths, which is what one distance costs: 10 ms.
const levenshteinMax = 10_000_000

func levenshteinFunction(s *Site, in duckdb.DataChunk, rows int, out duckdb.Vector) error {
	args := newTextColumns(in, rows)
	result := vector.Values[int64](out, rows)
	for r := range rows {
		if err := s.poll(0); err != nil { // before each row: one takes long
			return err
		}
		if !args.valid(r) {
			vector.SetNull(out, r)
			continue
		}
		a, b := args.at(0, r), args.at(1, r)
		if len(a) > 0 && len(b) > levenshteinMax/len(a) {
			return dberr.New(dberr.LimitExceeded, "levenshtein: texts of %d and %d bytes are too long to compare (limit levenshtein_max)", len(a), len(b))
		}
		result[r] = levenshtein([]rune(a), []rune(b))
	}
	return nil
}

// levenshtein counts the characters to insert, delete or replace to make b of a.
func levenshtein(a, b []rune) int64 {
	row := make([]int64, len(b)+1) // the distances of a[:i] to all b[:j]
	for j := range row {
		row[j] = int64(j)
	}
	for i, x := range a {
		diagonal := row[0]
		row[0] = int64(i + 1)
		for j, y := range b {
			changed := diagonal
			if x != y {
				changed++
			}
			diagonal = row[j+1]
			row[j+1] = min(changed, row[j]+1, diagonal+1)
		}
	}
	return row[len(b)]
}
