package sqlfront

import (
	"strconv"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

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
	// Text is the source text, which ParseCondition reads. Schemas of a database are written as their namespaces.
	Text string
	// Tree is SELECT Text with positions in the request, and Node its only result.
	Tree *ast.Tree `json:"-"`
	Node *ast.Node `json:"-"`
}

// expression parses the tokens from to before to as one expression.
func (r *reader) expression(from, to int) (*Expression, error) {
	tree, err := parseCondition(r.request, r.tokens[from:to])
	if err != nil {
		return nil, err
	}
	changed, err := r.resolveTree(tree)
	return newExpression(r.placeAt(from), requalify(r.request, r.tokens[from:to], changed), tree), err
}

func newExpression(at Place, text string, tree *ast.Tree) *Expression {
	return &Expression{Place: at, Text: text, Tree: tree, Node: tree.Stmt.GetSelectStmt().GetTargetList()[0].GetResTarget().GetVal()}
}

// standsAlone reports whether the text is only an expression, without an alias or another clause of SELECT.
func (e *Expression) standsAlone() bool {
	query := e.Tree.Stmt.GetSelectStmt()
	bare := &pg.SelectStmt{TargetList: query.GetTargetList(), LimitOption: pg.LimitOption_LIMIT_OPTION_DEFAULT, Op: pg.SetOperation_SETOP_NONE}
	return query.GetTargetList()[0].GetResTarget().GetName() == "" && proto.Equal(query, bare)
}
