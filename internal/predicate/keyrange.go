package predicate

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/like"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// Op is how a Term restricts its column.
type Op uint8

// The operators of terms. OpIn holds the values that the column may equal, one for plain equality.
const (
	OpIn Op = iota + 1
	OpLess
	OpLessEqual
	OpGreater
	OpGreaterEqual
	OpPrefix // text that begins with the value
)

// Term is a condition on one column that every matching row fulfils.
type Term struct {
	Column uint32
	Op     Op
	// Values are constants of the column's kind, none of them NULL; one unless Op is OpIn. An OpIn
	// without values matches nothing.
	Values []datum.Datum
	// Exact says that the condition is this term and nothing more, so that it needs no evaluation
	// where the term has been applied.
	Exact bool
}

// Terms finds the conditions on single columns among a filter's top-level ANDs. Conditions of other
// forms are left out: the result describes a superset of the rows that match. Filters that Compile
// refuses have no terms.
func Terms(filter *exprv1.Expr, t *catalog.Table) []Term {
	var out []Term
	r := reader{table: t}
	for _, e := range Conjuncts(filter) {
		out = append(out, r.termsOf(e)...)
	}
	return out
}

func (r *reader) termsOf(e *exprv1.Expr) []Term {
	t := r.table
	if columnOf(e) != 0 {
		return truthTerm(e, true, t)
	}
	args := e.GetCall().GetArgs()
	switch name := e.GetCall().GetName(); name {
	case "not":
		if len(args) != 1 {
			return nil
		}
		return truthTerm(args[0], false, t)
	case "=", "<", "<=", ">", ">=":
		if len(args) != 2 {
			return nil
		}
		if columnOf(args[0]) == 0 {
			args, name = []*exprv1.Expr{args[1], args[0]}, string(mirrored(tree.ExprOp(name)))
		}
		return r.comparisonTerm(name, args[0], args[1])
	case "between":
		if len(args) != 3 {
			return nil
		}
		return append(r.comparisonTerm(">=", args[0], args[1]), r.comparisonTerm("<=", args[0], args[2])...)
	case "in":
		if len(args) < 2 {
			return nil
		}
		return r.inTerm(args[0], args[1:])
	case "like":
		return r.prefixTerm(args)
	}
	return nil
}

// truthTerm is the condition that a BOOLEAN column, which is written without an operator, is true or false.
func truthTerm(e *exprv1.Expr, value bool, t *catalog.Table) []Term {
	col, ok := t.AnyColumn(columnOf(e))
	if !ok || col.Type.Kind != catalog.Boolean {
		return nil
	}
	return []Term{{Column: col.ID, Op: OpIn, Values: []datum.Datum{datum.Bool(value)}, Exact: true}}
}

// columnOf returns the id of a bare column, or 0, which no column has.
func columnOf(e *exprv1.Expr) uint32 { return e.GetColumnId() }

var termOps = map[string]Op{"=": OpIn, "<": OpLess, "<=": OpLessEqual, ">": OpGreater, ">=": OpGreaterEqual}

func (r *reader) comparisonTerm(name string, column, value *exprv1.Expr) []Term {
	id, d, ok := r.columnAndConstant(column, value)
	if !ok {
		return nil
	}
	if d.IsNull() { // never TRUE
		return []Term{{Column: id, Op: OpIn, Exact: true}}
	}
	return []Term{{Column: id, Op: termOps[name], Values: []datum.Datum{d}, Exact: true}}
}

// columnAndConstant reads a column and a constant as a comparison does, and keeps the constant when it equals a value of
// the column's type: others (an INT column against 1.5) have no place in a key.
func (r *reader) columnAndConstant(column, value *exprv1.Expr) (uint32, datum.Datum, bool) {
	col, ok := r.table.AnyColumn(columnOf(column))
	if !ok {
		return 0, datum.Null, false
	}
	t := types.OfColumn(col)
	e, err := r.read(value, 0)
	if err != nil || e.Op != tree.Const || !hasRanges(t) {
		return 0, datum.Null, false
	}
	if e, err = meeting(e, t); err != nil || e.Value.IsNull() {
		return col.ID, datum.Null, err == nil
	}
	d := e.Value.Datum
	switch {
	case !areComparable(e.Type, t):
		return 0, datum.Null, false
	case d.Kind() == t.Definition().Kind && !t.Is(types.Numeric) && !t.Is(types.Float4):
		return col.ID, d, true
	}
	converted, err := datum.Convert(d, col.Type)
	same, ok := datum.Compare(converted, d)
	return col.ID, converted, err == nil && ok && same == 0
}

// hasRanges reports whether equal values of a type have equal keys. Documents and the decimals in an array may be written
// in several ways.
func hasRanges(t types.Type) bool {
	return !t.Base().IsDocument() && (!t.IsArray() || !t.Elem.Is(types.Numeric) && !t.Elem.Is(types.Float4))
}

func (r *reader) inTerm(column *exprv1.Expr, items []*exprv1.Expr) []Term {
	term := Term{Op: OpIn, Exact: true}
	for _, item := range items {
		id, d, ok := r.columnAndConstant(column, item)
		if !ok {
			return nil
		}
		term.Column = id
		if !d.IsNull() {
			term.Values = append(term.Values, d)
		}
	}
	return []Term{term}
}

func (r *reader) prefixTerm(args []*exprv1.Expr) []Term {
	if len(args) < 2 {
		return nil
	}
	col, ok := r.table.AnyColumn(columnOf(args[0]))
	if !ok || !isTextual(types.OfColumn(col)) {
		return nil
	}
	parts := []string{"", `\`}
	for i, a := range args[1:] {
		e, err := r.read(a, 0)
		if err != nil || e.Value.Kind() != datum.KindText || i >= len(parts) {
			return nil
		}
		parts[i] = e.Value.AsText()
	}
	pattern, err := like.Compile(parts[0], parts[1], false)
	if err != nil {
		return nil
	}
	prefix, exact := pattern.LiteralPrefix()
	if pattern.IsLiteral() {
		return []Term{{Column: col.ID, Op: OpIn, Values: []datum.Datum{datum.Text(prefix)}, Exact: true}}
	}
	if prefix == "" {
		return nil
	}
	return []Term{{Column: col.ID, Op: OpPrefix, Values: []datum.Datum{datum.Text(prefix)}, Exact: exact}}
}

// Bound is one end of a range; without Set the range is open there.
type Bound struct {
	Set       bool
	Value     datum.Datum
	Inclusive bool
}

// Range is where the values of a column must lie for a row to match.
type Range struct {
	Column   uint32
	Low, Top Bound
	// Points, when not nil, are the only values possible: ascending, each within Low and Top.
	Points []datum.Datum
	// Empty says that no row matches.
	Empty bool
}

// Ranges are the bounds that a filter's top-level ANDs put on columns, one for each column that has any.
func Ranges(filter *exprv1.Expr, t *catalog.Table) []Range {
	terms := Terms(filter, t)
	var out []Range
	for _, term := range terms {
		if !slices.ContainsFunc(out, func(r Range) bool { return r.Column == term.Column }) {
			out = append(out, rangeOf(terms, term.Column))
		}
	}
	return out
}

func rangeOf(terms []Term, column uint32) Range {
	r := Range{Column: column}
	for _, term := range terms {
		if len(term.Values) == 0 { // whatever the column
			r.Empty = true
		}
		if term.Column == column && !r.Empty {
			r.restrict(term)
		}
	}
	r.finish()
	return r
}

// Meets reports whether the range may hold a value from least to greatest, both included.
func (r *Range) Meets(least, greatest datum.Datum) bool {
	if r.Points != nil {
		return slices.ContainsFunc(r.Points, func(p datum.Datum) bool { return order(p, least) >= 0 && order(p, greatest) <= 0 })
	}
	above := r.Low.Set && (order(greatest, r.Low.Value) < 0 || !r.Low.Inclusive && order(greatest, r.Low.Value) == 0)
	below := r.Top.Set && (order(least, r.Top.Value) > 0 || !r.Top.Inclusive && order(least, r.Top.Value) == 0)
	return !r.Empty && !above && !below
}

func (r *Range) restrict(term Term) {
	switch v := term.Values[0]; term.Op {
	case OpIn:
		r.intersect(term.Values)
	case OpLess, OpLessEqual:
		r.cutTop(Bound{Set: true, Value: v, Inclusive: term.Op == OpLessEqual})
	case OpGreater, OpGreaterEqual:
		r.cutLow(Bound{Set: true, Value: v, Inclusive: term.Op == OpGreaterEqual})
	case OpPrefix:
		r.cutLow(Bound{Set: true, Value: v, Inclusive: true})
		if next, ok := afterPrefix(v.AsText()); ok {
			r.cutTop(Bound{Set: true, Value: datum.Text(next)})
		}
	}
}

// order compares two values of the key's kind.
func order(a, b datum.Datum) int {
	c, _ := datum.Compare(a, b)
	return c
}

func (r *Range) cutLow(b Bound) {
	if c := order(b.Value, r.Low.Value); !r.Low.Set || c > 0 || c == 0 && !b.Inclusive {
		r.Low = b
	}
}

func (r *Range) cutTop(b Bound) {
	if c := order(b.Value, r.Top.Value); !r.Top.Set || c < 0 || c == 0 && !b.Inclusive {
		r.Top = b
	}
}

func (r *Range) intersect(values []datum.Datum) {
	if r.Points == nil {
		r.Points = slices.Clone(values)
		return
	}
	r.Points = slices.DeleteFunc(r.Points, func(p datum.Datum) bool {
		return !slices.ContainsFunc(values, func(v datum.Datum) bool { return order(p, v) == 0 })
	})
}

func (r *Range) contains(d datum.Datum) bool {
	if r.Low.Set {
		if c := order(d, r.Low.Value); c < 0 || c == 0 && !r.Low.Inclusive {
			return false
		}
	}
	if r.Top.Set {
		if c := order(d, r.Top.Value); c > 0 || c == 0 && !r.Top.Inclusive {
			return false
		}
	}
	return true
}

func (r *Range) finish() {
	if r.Points != nil {
		r.Points = slices.DeleteFunc(r.Points, func(p datum.Datum) bool { return !r.contains(p) })
		slices.SortFunc(r.Points, order)
		r.Points = slices.CompactFunc(r.Points, func(a, b datum.Datum) bool { return order(a, b) == 0 })
		r.Empty = r.Empty || len(r.Points) == 0
	}
	if r.Low.Set && r.Top.Set {
		c := order(r.Low.Value, r.Top.Value)
		r.Empty = r.Empty || c > 0 || c == 0 && !(r.Low.Inclusive && r.Top.Inclusive)
	}
	if r.Empty {
		r.Points = nil
	}
}

// afterPrefix is the least text above everything with the prefix; there is none after bytes 0xFF.
func afterPrefix(prefix string) (string, bool) {
	b := []byte(prefix)
	for len(b) > 0 {
		if b[len(b)-1] < 0xFF {
			b[len(b)-1]++
			return string(b), true
		}
		b = b[:len(b)-1]
	}
	return "", false
}
