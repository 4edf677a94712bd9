package analytic

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// fragment is an expression in DuckDB's SQL. Its type there is exactly sqlType(typ), so DuckDB's own rules for result
// types play no part.
type fragment struct {
	text string
	typ  types.Type
	// size and depth include the expressions of the columns that it reads.
	size, depth int
	// column says that text is the name of a column.
	column bool
}

func texts(list []fragment) (out []string) {
	for _, f := range list {
		out = append(out, f.text)
	}
	return out
}

// scope has the slots that an expression can read.
type scope map[tree.Slot]fragment

// with returns a new scope with the slots of both.
func (s scope) with(other scope) scope {
	out := scope{}
	maps.Copy(out, s)
	maps.Copy(out, other)
	return out
}

func (s scope) slots() []tree.Slot { return slices.Sorted(maps.Keys(s)) }

// split separates the conditions that read only slots of the scope.
func (s scope) split(conditions []*tree.Expr) (own, outer []*tree.Expr) {
	var slots tree.SlotSet
	for slot := range s {
		slots.Add(slot)
	}
	for _, c := range conditions {
		for _, part := range tree.Conjuncts(c) {
			if tree.Outer(part).Without(slots).Empty() {
				own = append(own, part)
			} else {
				outer = append(outer, part)
			}
		}
	}
	return own, outer
}

var sqlTypes = map[catalog.TypeKind]string{
	catalog.Boolean: "BOOLEAN", catalog.SmallInt: "SMALLINT", catalog.Int: "INTEGER", catalog.BigInt: "BIGINT", catalog.Float: "FLOAT",
	catalog.Double: "DOUBLE", catalog.Text: "VARCHAR", catalog.Bytes: "BLOB", catalog.Date: "DATE", catalog.Time: "TIME",
	catalog.Timestamp: "TIMESTAMP", catalog.DateTime: "TIMESTAMP", catalog.UUID: "UUID", catalog.JSON: "VARCHAR", catalog.File: "VARCHAR",
}

// sqlType is DuckDB's type for the values of t; "" if there is none.
func sqlType(t types.Type) string {
	if !t.Known() || t.Definition().Column == 0 || t.IsArray() || t.Is(types.Record) {
		return ""
	}
	switch c := columnType(t); {
	case c.Kind == catalog.Decimal && c.Precision > 0:
		return fmt.Sprintf("DECIMAL(%d, %d)", c.Precision, c.Scale)
	case c.Kind == catalog.Embedding && c.Dimension > 0:
		return fmt.Sprintf("FLOAT[%d]", c.Dimension)
	default:
		return sqlTypes[c.Kind]
	}
}

// isComparable reports whether DuckDB and storage compare values of t as the row executor does. Other values, such as
// documents, only pass through.
func isComparable(t types.Type) bool {
	if !t.Known() { // the type of a refused fragment
		return false
	}
	switch t.Category() {
	case types.CategoryNumeric, types.CategoryBoolean, types.CategoryDateTime:
		return true
	}
	return t.Is(types.Text) || t.Is(types.Bytea) || t.Is(types.UUID)
}

// isFixed reports whether an expression, which may be nil, can be evaluated before the statement starts.
func isFixed(e *tree.Expr) bool {
	if e == nil {
		return true
	}
	fixed := !e.HasSubquery() && tree.Outer(e).Empty()
	if fixed {
		e.Walk(func(part *tree.Expr) {
			fixed = fixed && (part.Func == nil || part.Func.Volatility != builtin.Volatile && !part.Func.NeedsSession)
		})
	}
	return fixed
}

// value registers a fixed expression, and returns its position.
func (s *Subtree) value(e *tree.Expr) int {
	s.values = append(s.values, e)
	return len(s.values) - 1
}

// expr translates an expression of an operator.
func (g *generator) expr(e *tree.Expr, columns scope) fragment {
	f := g.translate(e, columns, 0)
	g.size += f.size
	g.require(g.size <= totalSizeMax)
	return f
}

// placeholder matches the arguments in a template.
var placeholder = regexp.MustCompile(`\$\d+`)

// combine fills in a template.
func (g *generator) combine(t types.Type, template string, args ...fragment) fragment {
	out := fragment{typ: t, size: 1, depth: 1}
	out.text = placeholder.ReplaceAllStringFunc(template, func(name string) string {
		n, err := strconv.Atoi(name[1:])
		if !g.require(err == nil && n >= 1 && n <= len(args)) {
			return ""
		}
		arg := args[n-1]
		out.size, out.depth = out.size+arg.size, max(out.depth, arg.depth+1)
		g.require(out.size <= sizeMax && out.depth <= depthMax)
		return arg.text
	})
	return out
}

// cast gives a fragment the type t, whatever type DuckDB found for it.
func (g *generator) cast(f fragment, t types.Type) fragment {
	name := sqlType(t)
	g.require(name != "")
	return fragment{text: "CAST(" + f.text + " AS " + name + ")", typ: t, size: f.size, depth: f.depth}
}

// relabel is cast for a fragment whose type in DuckDB is known to be that of f.typ.
func (g *generator) relabel(f fragment, t types.Type) fragment {
	if g.refused || sqlType(f.typ) != sqlType(t) {
		return g.cast(f, t)
	}
	f.typ = t
	return f
}

func (g *generator) translate(e *tree.Expr, columns scope, depth int) fragment {
	if !g.require(depth <= depthMax) {
		return fragment{}
	}
	if isFixed(e) {
		g.require(isComparable(e.Type) || e.Op == tree.Const && e.Value.IsNull())
		return g.cast(fragment{text: "$" + strconv.Itoa(g.out.value(e)+1), size: 1}, e.Type)
	}
	switch e.Op {
	case tree.Column:
		column, ok := columns[e.Slot]
		g.require(ok)
		return g.relabel(column, e.Type)
	case tree.Let:
		return g.translate(e.Args[1], columns.with(scope{e.Slot: g.translate(e.Args[0], columns, depth+1)}), depth+1)
	case tree.In:
		return g.in(e, columns, depth)
	case tree.Exists:
		return g.subquery(e.Op, e.Query, nil, nil, columns)
	case tree.Scalar:
		return g.relabel(g.subquery(e.Op, e.Query, e.Args[0], nil, columns), e.Type)
	case tree.InRows:
		return g.subquery(e.Op, e.Query, e.Args[0], e.Args[1], columns)
	}
	if !g.require(len(e.Args) <= sizeMax && e.Query == nil) {
		return fragment{}
	}
	args := make([]fragment, len(e.Args))
	for i, arg := range e.Args {
		args[i] = g.translate(arg, columns, depth+1)
	}
	if g.refused {
		return fragment{}
	}
	return g.operation(e, args)
}

func (g *generator) operation(e *tree.Expr, args []fragment) fragment {
	switch e.Op {
	case tree.Relabel:
		return g.relabel(args[0], e.Type)
	case tree.Fit:
		g.require(e.Type.IsInteger() || e.Type.Is(types.Numeric))
		return g.cast(args[0], e.Type)
	case tree.ViaText:
		g.require(e.Type.Is(types.Text) && (args[0].typ.IsInteger() || args[0].typ.Is(types.UUID)))
		return g.cast(args[0], e.Type)
	case tree.Call:
		template := e.Func.EngineCall(arguments(e.Args), e.Type)
		g.require(template != "")
		return g.cast(g.combine(e.Type, template, args...), e.Type)
	case tree.Eq, tree.Ne, tree.Lt, tree.Le, tree.Gt, tree.Ge:
		g.require(isComparable(args[0].typ))
		return g.combine(e.Type, "($1 "+string(e.Op)+" $2)", args...)
	case tree.NotDistinct:
		g.require(isComparable(args[0].typ))
		return g.combine(e.Type, "($1 IS NOT DISTINCT FROM $2)", args...)
	case tree.And, tree.Or:
		return g.combine(e.Type, "("+placeholders(1, len(args), " "+strings.ToUpper(string(e.Op))+" ")+")", args...)
	case tree.Not:
		return g.combine(e.Type, "(NOT $1)", args...)
	case tree.IsNull:
		return g.combine(e.Type, "($1 IS NULL)", args...)
	case tree.Case:
		return g.choice(e.Type, args)
	case tree.Coalesce, tree.Greatest, tree.Least:
		g.require(isComparable(e.Type))
		for i, arg := range args {
			args[i] = g.relabel(arg, e.Type)
		}
		return g.combine(e.Type, string(e.Op)+"("+placeholders(1, len(args), ", ")+")", args...)
	}
	g.refused = true
	return fragment{}
}

func placeholders(first, last int, separator string) string {
	var list []string
	for n := first; n <= last; n++ {
		list = append(list, "$"+strconv.Itoa(n))
	}
	return strings.Join(list, separator)
}

func (g *generator) choice(t types.Type, args []fragment) fragment {
	g.require(!t.Is(types.Vector)) // DuckDB has no CASE for arrays of a fixed size
	last := len(args) - 1
	if args[last] = g.relabel(args[last], t); last == 0 {
		return args[last]
	}
	var template strings.Builder
	for i := 1; i < last; i += 2 {
		args[i] = g.relabel(args[i], t)
		fmt.Fprintf(&template, " WHEN $%d THEN $%d", i, i+1)
	}
	return g.combine(t, fmt.Sprintf("(CASE%s ELSE $%d END)", template.String(), last+1), args...)
}

// in translates IN with a list whose length is known, or with the rows of a subquery.
func (g *generator) in(e *tree.Expr, columns scope, depth int) fragment {
	var elements []*tree.Expr
	switch list := e.Args[1].Unlabeled(); {
	case list.Op == tree.ArrayOf:
		return g.subquery(tree.InRows, list.Query, list.Args[0], e.Args[0], columns)
	case list.Op == tree.List:
		elements = list.Args
	case list.Op == tree.Const && !list.Value.IsNull() && list.Value.Len() <= sizeMax:
		for _, d := range list.Value.Elements() {
			elements = append(elements, tree.NewConst(d, *list.Type.Elem))
		}
	}
	if !g.require(len(elements) > 0 && len(elements) <= sizeMax && isComparable(e.Args[0].Type)) {
		return fragment{}
	}
	args := []fragment{g.translate(e.Args[0], columns, depth+1)}
	args[0].size *= len(elements) // DuckDB may rewrite the list to comparisons
	for _, element := range elements {
		args = append(args, g.translate(element, columns, depth+1))
	}
	return g.combine(e.Type, "($1 IN ("+placeholders(2, len(args), ", ")+"))", args...)
}

func arguments(exprs []*tree.Expr) []builtin.Argument {
	args := make([]builtin.Argument, len(exprs))
	for i, e := range exprs {
		plain := e.Unlabeled()
		args[i] = builtin.Argument{Type: e.Type, Value: plain.Value.Datum, Constant: plain.Op == tree.Const && !plain.Value.IsNull()}
	}
	return args
}
