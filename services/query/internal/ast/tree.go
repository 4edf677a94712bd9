// Package ast holds statements as PostgreSQL's parser reads them. Parse is given a text in PostgreSQL's dialect and makes a Tree, which
// knows where its nodes stand in the request. The rest reads, copies and changes nodes: names as they are looked up (name.go), comparisons of
// rows written out (rowcompare.go), arrays as lists (array.go). What a statement means is decided by the packages above: sqlfront, plan, dml.
package ast

import (
	"errors"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	pg "github.com/pganalyze/pg_query_go/v6"
	"github.com/pganalyze/pg_query_go/v6/parser"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// Catalog may stand before the namespace of a table.
const Catalog = "kalam"

// Node is a node of PostgreSQL's parse tree: an expression or a whole statement.
type Node = pg.Node

// Name is a possibly qualified name, folded to lower case.
type Name struct {
	// Namespace is empty when the name was not qualified.
	Namespace string
	Name      string
}

// String is the name as SQL shows it.
func (n Name) String() string {
	if n.Namespace == "" {
		return n.Name
	}
	return n.Namespace + "." + n.Name
}

// Tree is a statement in PostgreSQL's terms. Expressions of one statement refer to its Tree for
// positions.
type Tree struct {
	// Stmt is the statement's node: a SelectStmt, InsertStmt, UpdateStmt, DeleteStmt.
	Stmt *Node
	// Locks: a query in it has FOR UPDATE, or another such clause.
	Locks bool `json:",omitempty"`

	// parsed is the text PostgreSQL's parser saw; a location in it plus shift is an offset into the
	// request.
	parsed  string
	request string
	shift   int
	// copied counts the nodes that writing out lists and row comparisons has added.
	copied int

	// reads and spans remember Reads and SpansUsers: statements are cached, and walking a tree takes longer than the rest of a
	// small SELECT's checks.
	reads atomic.Pointer[[]Name]
	spans atomic.Pointer[bool]
}

// Parse gives one statement to PostgreSQL's parser. Its text stands at the offset shift of request, in PostgreSQL's dialect; long are the
// names that were put aside, and quoted says that others are in quotes.
func Parse(request, text string, shift int, long *LongNames, quoted bool) (*Tree, error) {
	t := &Tree{parsed: text, request: request, shift: shift}
	result, err := pg.Parse(text)
	if err != nil {
		return nil, t.parserError(err, long)
	}
	if len(result.GetStmts()) != 1 {
		return nil, t.ErrorAt(dberr.InvalidSQL, 0, "expected one statement, found %d", len(result.GetStmts()))
	}
	t.Stmt = result.GetStmts()[0].GetStmt()
	if quoted || long.names != nil {
		return t, t.settleNames(long)
	}
	return t, nil
}

// parserError gives an error of PostgreSQL's parser our form; its cursor counts characters from 1.
func (t *Tree) parserError(err error, long *LongNames) error {
	var pe *parser.Error
	if !errors.As(err, &pe) || pe.Cursorpos <= 0 {
		return dberr.New(dberr.InvalidSQL, "%w", err)
	}
	offset, chars := len(t.parsed), 0
	for i := range t.parsed {
		if chars++; chars == pe.Cursorpos {
			offset = i
			break
		}
	}
	return t.ErrorAt(dberr.InvalidSQL, int32(offset), "%s", long.inMessage(pe.Message))
}

// Text is what the parser was given.
func (t *Tree) Text() string { return t.parsed }

// Offset is where a node's location is in the request, in bytes.
func (t *Tree) Offset(location int32) int { return max(0, int(location)+t.shift) }

// Locate turns a node's location into a line and a column of the request, both from 1.
func (t *Tree) Locate(location int32) (line, column int) {
	return Position(t.request, t.Offset(location))
}

// With returns a tree of the same text for another node of it.
func (t *Tree) With(stmt *Node) *Tree {
	return &Tree{Stmt: stmt, parsed: t.parsed, request: t.request, shift: t.shift}
}

// Position counts lines and characters from 1.
func Position(text string, offset int) (line, column int) {
	before := text[:max(0, min(offset, len(text)))]
	start := strings.LastIndexByte(before, '\n') + 1
	return strings.Count(before, "\n") + 1, utf8.RuneCountInString(before[start:]) + 1
}

// ErrorAt makes an error about a node.
func (t *Tree) ErrorAt(code dberr.Code, location int32, format string, args ...any) error {
	e := dberr.New(code, format, args...)
	if t == nil || location < 0 {
		return e
	}
	line, column := t.Locate(location)
	return dberr.New(code, "line %d, column %d: %w", line, column, e).At(line, column)
}

// At puts the line and the column before an error that has none yet.
func (t *Tree) At(err *dberr.Error, location int32) error {
	if location < 0 || err.Field(dberr.FieldLine) != "" {
		return err
	}
	line, column := t.Locate(location)
	if err.Code() == dberr.TableNotFound { // whose text programs know
		return err.At(line, column)
	}
	placed := dberr.New(err.Code(), "line %d, column %d: %w", line, column, err).At(line, column)
	if state := err.Field(dberr.FieldState); state != "" {
		placed = placed.With(dberr.FieldState, state)
	}
	return placed
}

// Reads returns the tables a statement names, without the names that WITH gives anywhere in it.
func (t *Tree) Reads() []Name {
	if known := t.reads.Load(); known != nil {
		return *known
	}
	given := map[string]bool{}
	Walk(t.Stmt, func(m proto.Message) bool {
		if q, ok := m.(*pg.CommonTableExpr); ok {
			given[q.GetCtename()] = true
		}
		return true
	})
	names := []Name{}
	for _, ref := range Tables(t.Stmt) {
		if ref.GetSchemaname() != "" || !given[ref.GetRelname()] {
			names = append(names, Name{Namespace: ref.GetSchemaname(), Name: ref.GetRelname()})
		}
	}
	t.reads.Store(&names)
	return names
}

// AllUsers is the name of the table function that reads a table of every user.
const AllUsers = "all_users"

// AllUsersCall returns the call when an entry of FROM is all_users(…), else nil.
func AllUsersCall(f *pg.RangeFunction) *pg.FuncCall {
	if len(f.GetFunctions()) != 1 || len(f.GetFunctions()[0].GetList().GetItems()) == 0 {
		return nil
	}
	fn := f.GetFunctions()[0].GetList().GetItems()[0].GetFuncCall()
	if name := fn.GetFuncname(); len(name) != 1 || name[0].GetString_().GetSval() != AllUsers {
		return nil
	}
	return fn
}

// SpansUsers reports whether a statement reads a table of every user.
func (t *Tree) SpansUsers() bool {
	if known := t.spans.Load(); known != nil {
		return *known
	}
	spans := false
	Walk(t.Stmt, func(m proto.Message) bool {
		f, ok := m.(*pg.RangeFunction)
		spans = spans || ok && AllUsersCall(f) != nil
		return !spans
	})
	t.spans.Store(&spans)
	return spans
}
