// Package bind turns the parse tree of a query into a typed tree. It resolves names, chooses functions and operators,
// inserts casts and infers the types of parameters, by the rules of chapter 10 of PostgreSQL's manual. The tree that it
// builds follows the text clause by clause; package optimize makes it fast.
//
// Queries are in select.go, setop.go, with.go, from.go and join.go, names in scope.go, expressions in expr.go and the
// files that it calls, and type conversion in coerce.go and resolve.go.
//
// It is one package because queries contain expressions and expressions contain queries.
package bind

import (
	"context"
	"errors"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	_ "github.com/kalamdb/kalamdb-go/internal/sql/builtin/all" // registers the functions
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
	"github.com/kalamdb/kalamdb-go/services/query/internal/viewquery"
)

const (
	// columnsMax bounds the columns of a query or a join, and the fields of a record with those of nested records.
	columnsMax = 8192
	// relationsMax bounds the table references of a statement, and viewsMax the views, each of which may read two others.
	relationsMax = 256
	viewsMax     = 256
	// slotsMax bounds the columns of all parts of a statement together.
	slotsMax = 1 << 17
	// cancelSteps is how many nodes are bound between two looks at the context.
	cancelSteps = 256
)

// Systems finds system tables.
type Systems interface {
	Lookup(namespace, name string) (*systemtable.Table, bool)
}

// Input is everything that the meaning of a statement depends on.
type Input struct {
	State     *catalogview.State
	Systems   Systems
	Namespace string
	// Identity is asked for the privilege to read a table before errors can reveal its columns. The result does not
	// depend on it.
	Identity catalog.Identity
	// Params are the kinds of the parameters. A text or NULL takes the type of its context.
	Params []datum.Kind
	// Declared leaves the system columns out of a star.
	Declared bool
	// Names, if set, receives the meaning of every name in the text.
	Names *viewquery.Names
}

// Query is a bound query.
type Query struct {
	Plan *tree.Plan
	// Columns describe Plan.Output, and Tables Plan.Tables.
	Columns []Column
	Tables  []*Table
	// Views are those that the query reads, directly or through other views.
	Views []*catalogv1.View
	Enums EnumUses
	// ParamTypes are the types that the context gave to text and NULL parameters; the zero type where it gave none.
	ParamTypes []types.Type
}

// Column is a result column.
type Column struct {
	Name string
	// Origin is the table column that it shows unchanged; nil for a computed one.
	Origin *catalog.Column
}

// Table is a reference to a table. Either Stored or System is set.
type Table struct {
	Stored *catalog.Table
	System *systemtable.Table
	// AllUsers reads the rows of every user that the caller may act for.
	AllUsers bool
	Alias    string
}

type binder struct {
	Input
	dialect *dialect
	ctx     context.Context
	source  *ast.Tree
	out     *Query
	// owners has the query level that each slot belongs to.
	owners []*level
	steps  int
	// parts and depth are limited in size.go.
	parts, depth int
	// subqueries numbers the subqueries that are written alike.
	subqueries map[writtenSubquery]int
	// counters are the bigints that ranks and series generate. Released versions type a sum over them as a bigint.
	counters tree.SlotSet
	// literals are the positions of the string literals, for the errors of reading them as another type.
	literals map[*tree.Expr]int32
}

func newBinder(ctx context.Context, in Input, source *ast.Tree) *binder {
	return &binder{Input: in, dialect: dialectOf(in.State, in.Namespace), ctx: ctx, source: source, literals: map[*tree.Expr]int32{}}
}

// Select binds a query. The parse tree is not changed.
func Select(ctx context.Context, in Input, source *ast.Tree) (*Query, error) {
	b := newBinder(ctx, in, source)
	b.out = &Query{Plan: &tree.Plan{Version: tree.Version}, ParamTypes: make([]types.Type, len(in.Params))}
	r, err := b.query(source.Stmt.GetSelectStmt(), nil)
	if err == nil {
		err = b.resolveColumns(r.columns)
	}
	if err != nil {
		return nil, err
	}
	for _, c := range r.columns {
		if c.expr, err = b.shown(c.expr); err != nil {
			return nil, err
		}
		b.out.Plan.Output = append(b.out.Plan.Output, resultOfWide(source.Stmt.GetSelectStmt(), c.name, relabel(c.expr, b.dialect.result(c.expr.Type))))
		b.out.Columns = append(b.out.Columns, Column{Name: c.name, Origin: c.origin})
	}
	if countsTable(source.Stmt.GetSelectStmt()) && len(b.out.Tables) == 1 && b.out.Tables[0].Stored != nil {
		b.out.Columns[0].Origin = &catalog.Column{Type: catalog.Type{Kind: catalog.BigInt}, NotNull: true}
	}
	b.out.Plan.Root, b.out.Plan.Slots = r.node, len(b.owners)
	return b.out, checkSize(b.out.Plan)
}

// countsTable reports whether a query is SELECT count(*) FROM table, which released versions describe as NOT NULL.
func countsTable(q *pg.SelectStmt) bool {
	if len(q.GetTargetList()) != 1 || len(q.GetFromClause()) != 1 || q.GetFromClause()[0].GetRangeVar() == nil || len(q.GetGroupClause()) > 0 {
		return false
	}
	f := q.GetTargetList()[0].GetResTarget().GetVal().GetFuncCall()
	return ast.FunctionName(f) == "count" && f.GetAggStar() && f.GetOver() == nil && f.GetAggFilter() == nil
}

// relation is a bound query or FROM item. The expressions of its columns are evaluated for the rows of its node.
type relation struct {
	node    *tree.Node
	columns []*column
	// keepsOrigins marks a view of one table. Other subqueries show their columns without flags and declared lengths.
	keepsOrigins bool
}

// step is called for every node of the parse tree.
func (b *binder) step() error {
	if len(b.owners) > slotsMax {
		return dberr.New(dberr.LimitExceeded, "the statement is too complex: its tables and subqueries have more than %d columns together", slotsMax)
	}
	if b.steps++; b.steps%cancelSteps == 0 && b.ctx.Err() != nil {
		return dberr.FromStatus(b.ctx.Err())
	}
	return nil
}

// newSlot makes a column that belongs to a query level, and returns the expression that reads it.
func (b *binder) newSlot(owner *level, t types.Type) *tree.Expr {
	b.owners = append(b.owners, owner)
	return tree.NewColumn(tree.Slot(len(b.owners)-1), t)
}

// errorAt makes an error with a SQLSTATE and a position.
func (b *binder) errorAt(code dberr.Code, state string, location int32, format string, args ...any) error {
	return b.located(dberr.New(code, format, args...).With(dberr.FieldState, state), location)
}

// located adds a position to an error that has none.
func (b *binder) located(err error, location int32) error {
	var e *dberr.Error
	if !errors.As(err, &e) || dberr.FieldOf(err, dberr.FieldLine) != "" || e.Code() == dberr.PermissionDenied {
		return err
	}
	// At wraps the error, which hides its SQLSTATE.
	state := e.Field(dberr.FieldState)
	if err = b.source.At(e, location); state != "" && errors.As(err, &e) {
		return e.With(dberr.FieldState, state)
	}
	return err
}

// within is located for the start of a node, which takes a walk over the node to find.
func (b *binder) within(err error, n *pg.Node) error {
	if err == nil || dberr.FieldOf(err, dberr.FieldLine) != "" {
		return err
	}
	if operator := n.GetAExpr(); operator != nil {
		return b.located(err, operator.GetLocation())
	}
	return b.located(err, ast.Location(n))
}

func (b *binder) unsupported(location int32, feature string) error {
	return b.source.ErrorAt(dberr.Unsupported, location, "%s is not supported", feature)
}

func checkColumns(n int) error {
	if n > columnsMax {
		return dberr.New(dberr.LimitExceeded, "a query, join or row has more than %d columns", columnsMax).With(dberr.FieldState, "54011")
	}
	return nil
}

func unary(op tree.NodeOp, input *tree.Node) *tree.Node {
	return &tree.Node{Op: op, Inputs: []*tree.Node{input}}
}

// oneRow is the input of a query without FROM.
func oneRow() *tree.Node { return &tree.Node{Op: tree.Values, Count: 1} }

func filtered(input *tree.Node, condition *tree.Expr) *tree.Node {
	if condition == nil {
		return input
	}
	n := unary(tree.Filter, input)
	n.Exprs = tree.Conjuncts(condition)
	return n
}

// materialize computes columns into slots of their own, so that they are evaluated once and an outer join can set them
// to NULL. A column that already is a slot of the relation stays as it is.
func (b *binder) materialize(r *relation, columns []*column, owner *level) {
	project, defined := unary(tree.Project, r.node), r.node.Defined()
	for _, c := range columns {
		if c.expr.Op == tree.Column && defined.Has(c.expr.Slot) {
			b.owners[c.expr.Slot] = owner
			continue
		}
		slot := b.newSlot(owner, c.expr.Type)
		project.Slots, project.Exprs, c.expr = append(project.Slots, slot.Slot), append(project.Exprs, c.expr), slot
		defined.Add(slot.Slot)
	}
	if len(project.Slots) > 0 {
		r.node = project
	}
}
