package sqlfront

import (
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// Place is a position in a request, for errors that are found when the statement runs.
type Place struct {
	request string
	offset  int
}

// Errorf makes an error with the line and the column.
func (p Place) Errorf(code dberr.Code, format string, args ...any) error {
	line, column := ast.Position(p.request, p.offset)
	return dberr.New(code, "line %d, column %d: "+format, append([]any{line, column}, args...)...).At(line, column)
}

// ColumnDefinition is a column of CREATE TABLE or ADD COLUMN. Package ddl resolves its type and its default.
type ColumnDefinition struct {
	// Name is as it was written.
	Name                        string
	Type                        TypeName
	NotNull, PrimaryKey, Unique bool
	// Identity is GENERATED … AS IDENTITY, or AUTO_INCREMENT.
	Identity bool
	// Default is nil without DEFAULT.
	Default *Expression
}

// TypeName is a type as the statement names it. Its meaning depends on the catalog and on the table's namespace.
type TypeName struct {
	Place
	// Schema is empty if the name is not qualified.
	Schema string `json:",omitempty"`
	// Name is the written spelling in lower case, with single spaces: "float", "double precision", "int unsigned".
	Name string
	// Modifiers are the numbers in parentheses.
	Modifiers []int `json:",omitempty"`
	// ArrayDimensions counts the pairs of brackets. Their sizes mean nothing, as in PostgreSQL.
	ArrayDimensions int `json:",omitempty"`
}

var serials = set(`serial smallserial bigserial serial2 serial4 serial8`)

// Serial reports whether the name is SERIAL or one of its relatives.
func (t *TypeName) Serial() bool { return t.Schema == "" && serials[t.Name] }

// String is the type as SQL.
func (t *TypeName) String() string {
	text := ast.Name{Namespace: t.Schema, Name: t.Name}.String()
	if len(t.Modifiers) > 0 {
		numbers := make([]string, len(t.Modifiers))
		for i, m := range t.Modifiers {
			numbers[i] = strconv.Itoa(m)
		}
		text += "(" + strings.Join(numbers, ",") + ")"
	}
	return text + strings.Repeat("[]", t.ArrayDimensions)
}

// Expression is the expression of a DEFAULT, or the condition of a CHECK constraint or a policy.
type Expression struct {
	Place
	// Text is the source text, which ParseCondition reads.
	Text string
	// Tree is SELECT Text with positions in the request, and Node its only result.
	Tree *ast.Tree `json:"-"`
	Node *ast.Node `json:"-"`
}

// expression parses the tokens from to before to as one expression.
func (r *reader) expression(from, to int) (*Expression, error) {
	if from == to {
		return nil, r.failAt(from, dberr.InvalidSQL, "expected an expression")
	}
	tree, err := parseCondition(r.request, r.tokens[from:to])
	if err != nil {
		return nil, err
	}
	return &Expression{Place: r.placeAt(from), Text: r.request[r.tokens[from].start:r.tokens[to-1].end], Tree: tree,
		Node: tree.Stmt.GetSelectStmt().GetTargetList()[0].GetResTarget().GetVal()}, nil
}

// afterDefault are the words that may follow the expression of a DEFAULT.
var afterDefault = set(`constraint check not null primary unique default generated references collate deferrable
	initially auto_increment autoincrement identity comment on first after`)

// defaultEnd finds the end of the expression that begins at the reader's position. As in PostgreSQL, an expression
// with NOT or IS NULL needs parentheses.
func (r *reader) defaultEnd() int {
	depth := 0
	for i := r.pos; i < len(r.tokens); i++ {
		raw, word := r.rawAt(i), r.wordAt(i)
		operand := i == r.pos || r.tokens[i-1].kind == tokOperator || r.rawAt(i-1) == "." || r.wordAt(i-1) == "is" ||
			r.wordAt(i-1) == "from"
		switch {
		case raw == "(" || raw == "[" || word == "case":
			depth++
		case depth == 0 && (raw == "," || raw == ")" || afterDefault[word] && !operand):
			return i
		case raw == ")" || raw == "]" || word == "end":
			depth--
		}
	}
	return len(r.tokens)
}

// defaultExpression reads the expression that follows DEFAULT.
func (r *reader) defaultExpression() (*Expression, error) {
	from := r.pos
	r.pos = r.defaultEnd()
	return r.expression(from, r.pos)
}
