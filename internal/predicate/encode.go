package predicate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// This file writes a typed tree as expr.v1. For each node it tries a released call, reads that call back, and keeps it
// if the result is the same operation on the same types. Otherwise the node becomes a typed call.

// form is an expression in expr.v1 with the tree that a reader makes of it.
type form struct {
	wire *exprv1.Expr
	read *tree.Expr
}

// encoded has the forms of an expression. exact has its value and type. The others leave conversions to the released
// call above, which may apply them by itself: inner the last one, and bare all.
type encoded struct{ exact, inner, bare form }

type encoder struct {
	reader
	ids map[tree.Slot]uint32
	// variables numbers the slots that the expression binds itself, so that equal expressions have equal forms.
	variables map[tree.Slot]int
	// meanings are the expressions that trees of the reader are known to equal.
	meanings map[*tree.Expr]*tree.Expr
	// patternBytes is the memory of the regular expressions so far.
	patternBytes int
	visits       int
}

// Encode writes an expression without parameters and subqueries. columns are the ids of t's columns by their slots.
func Encode(e *tree.Expr, t *catalog.Table, columns map[tree.Slot]uint32) (*exprv1.Expr, error) {
	enc := &encoder{reader: reader{table: t}, ids: columns, variables: map[tree.Slot]int{}, meanings: map[*tree.Expr]*tree.Expr{}}
	e, err := enc.simplify(e)
	if err != nil {
		return nil, err
	}
	out, err := enc.encode(e, 0)
	if err != nil {
		return nil, err
	}
	if e.Func != nil && e.Func.Name == "date_part" { // a released live query groups by it as a BIGINT
		return out.bare.wire, nil
	}
	return out.exact.wire, nil
}

func (enc *encoder) encode(e *tree.Expr, depth int) (out encoded, err error) {
	if enc.nodes++; enc.nodes > nodesMax {
		return out, errTooLarge
	}
	if depth >= DepthMax {
		return out, errTooDeep
	}
	id, isColumn := enc.ids[e.Slot]
	switch {
	case isConst(e):
		return enc.constant(e)
	case e.Op == tree.Column && isColumn:
		out.exact.wire = Column(id)
		out.exact.read, err = enc.column(id)
	default:
		out, err = enc.operation(e, depth)
	}
	if err != nil {
		return out, err
	}
	if out.bare.wire == nil {
		out.bare = out.exact
	}
	if e.Op != tree.Relabel {
		enc.meanings[out.exact.read.Unlabeled()] = e
	}
	return out, nil
}

func (enc *encoder) constant(e *tree.Expr) (out encoded, err error) {
	out.bare = form{Literal(e.Value.Datum), literal(e.Value.Datum)}
	if out.exact = out.bare; out.bare.read.Type.Is(e.Type) {
		return out, nil
	}
	if cast, ok := enc.castTo(out.bare, e.Type); ok && enc.same(cast.read, e) && cast.read.Type.Is(e.Type) {
		out.exact = cast
		return out, nil
	}
	out.exact.read = e
	out.exact.wire, err = typedConstant(e.Value.Datum, e.Type)
	return out, err
}

func (enc *encoder) operation(e *tree.Expr, depth int) (out encoded, err error) {
	if _, numbered := enc.variables[e.Slot]; e.Binds() && !numbered {
		enc.variables[e.Slot] = len(enc.variables) + 1
	}
	operands := e.Args
	if e.Op == tree.In {
		if items := elementsOf(e.Args[1]); len(items) > 0 {
			operands = append([]*tree.Expr{e.Args[0]}, items...)
		}
	}
	args := make([]encoded, len(operands))
	for i, arg := range operands {
		if args[i], err = enc.encode(arg, depth+1); err != nil {
			return out, err
		}
	}
	var ok bool
	if e.Op != tree.In || len(elementsOf(e.Args[1])) > 0 {
		out, ok = enc.asReleased(e, args)
	}
	if !ok {
		out.exact, err = enc.asTyped(e, args)
	}
	if isConversion(e) {
		out.inner, out.bare = args[0].exact, args[0].bare
	}
	return out, err
}

// elementsOf returns the elements of an array constructor or a constant array; nil for other arrays.
func elementsOf(array *tree.Expr) (items []*tree.Expr) {
	if array = array.Unlabeled(); array.Op == tree.List {
		return array.Args
	}
	if isConst(array) && !array.Value.IsNull() {
		for _, d := range array.Value.Elements() {
			items = append(items, tree.NewConst(d, *array.Type.Elem))
		}
	}
	return items
}

func isCast(f *builtin.Function) bool {
	return f != nil && strings.HasPrefix(f.Signature(), "cast to ")
}

func isConversion(e *tree.Expr) bool {
	return e.Op == tree.Relabel || e.Op == tree.Fit || e.Op == tree.ViaText || isCast(e.Func)
}

func (enc *encoder) asTyped(e *tree.Expr, args []encoded) (out form, err error) {
	h := &header{Op: e.Op, Type: e.Type, Func: e.Func, Index: e.Index}
	if e.Op == tree.Column || e.Binds() {
		if h.Variable = enc.variables[e.Slot]; h.Variable == 0 {
			return out, invalid("the expression reads a value that is no column of its table")
		}
	}
	operands := make([]*exprv1.Expr, len(args))
	for i, arg := range args {
		if operands[i] = arg.exact.wire; isConst(arg.exact.read) && isConst(arg.bare.read) {
			operands[i] = Literal(arg.exact.read.Value.Datum) // the header has its type
		}
	}
	if e.Op == tree.In && len(elementsOf(e.Args[1])) > 0 { // the elements were encoded one by one
		list := &header{Op: tree.List, Type: e.Args[1].Type, Args: slices.Repeat([]types.Type{*e.Args[1].Type.Elem}, len(args)-1)}
		if operands[1], err = typedCall(list, operands[1:]...); err != nil {
			return out, err
		}
		operands = operands[:2]
	}
	for _, arg := range e.Args {
		h.Args = append(h.Args, arg.Type)
	}
	out.wire, err = typedCall(h, operands...)
	// Released calls above look only at the type, so an opaque value stands for the tree.
	if out.read = enc.newSlot(e.Type); e.Op == tree.Relabel {
		out.read = relabel(args[0].exact.read, e.Type)
	}
	return out, err
}

// call makes a released call; ok is false if released versions refuse it.
func (enc *encoder) call(name string, args ...form) (_ form, ok bool) {
	wires, trees := make([]*exprv1.Expr, len(args)), make([]*tree.Expr, len(args))
	for i, arg := range args {
		wires[i], trees[i] = arg.wire, arg.read
	}
	read, err := enc.released(name, trees)
	return form{Call(name, wires...), read}, err == nil
}

func textForm(s string) form { return form{Literal(datum.Text(s)), literal(datum.Text(s))} }

func (enc *encoder) castTo(arg form, t types.Type) (form, bool) {
	t.Wide, t.Long = false, false // a cast names the type, not the way in which results are sent
	name := columnType(t).String()
	if t.Is(types.JSONB) || t.Is(types.Interval) {
		name = strings.ToUpper(string(t.ID))
	}
	out, ok := enc.call("cast", arg, textForm(name))
	return out, ok && out.read.Type.Is(t)
}

// releasedNames are the released calls whose names differ from those of the operation or the declaration.
var releasedNames = map[string]string{
	string(tree.NotDistinct): "is not distinct from", string(tree.IsNull): "is null",
	"~~": "like", "!~~": "not like", "~~*": "ilike", "!~~*": "not ilike", "btrim": "trim",
}

// asReleased tries the released call of an operation, first with bare operands, because the analyses look for bare
// columns.
func (enc *encoder) asReleased(e *tree.Expr, args []encoded) (out encoded, ok bool) {
	name := string(e.Op)
	if e.Func != nil {
		name = e.Func.Name
	}
	bare, exact, inner := make([]form, len(args)), make([]form, len(args)), make([]form, len(args))
	for i, arg := range args {
		bare[i], exact[i], inner[i] = arg.bare, arg.exact, cmp.Or(arg.inner, arg.exact)
	}
	if out, ok = enc.asEquivalent(e, name, exact); ok {
		return out, true
	}
	for _, operands := range [][]form{bare, exact, inner} {
		switch {
		case !isConversion(e):
			out.exact, ok = enc.call(cmp.Or(releasedNames[name], name), operands...)
		case e.Op == tree.Call && e.Type.Is(types.Numeric) && e.Args[0].Type.IsInteger():
			out.exact, ok = enc.castTo(operands[0], types.DefaultNumeric)
		default:
			out.exact, ok = enc.castTo(operands[0], e.Type)
		}
		if ok && enc.same(out.exact.read, e) && (!isNumber(e.Type) || out.exact.read.Type.Is(e.Type)) {
			return out, true
		}
	}
	return encoded{}, false
}

// asEquivalent writes the calls that released versions compute by other operations than the declarations do.
func (enc *encoder) asEquivalent(e *tree.Expr, name string, args []form) (out encoded, ok bool) {
	switch {
	case name == "localtimestamp":
		out.exact, ok = enc.call("now")
	case name == "/" && e.Type.Is(types.Numeric) && e.Args[0].Type.IsInteger() && e.Args[1].Type.IsInteger(): // see Modifier.Exact
		if dividend, cast := enc.castTo(args[0], types.DefaultNumeric); cast {
			out.exact, ok = enc.call(name, dividend, args[1])
		}
	case e.Type.HasOwnScales() && len(args) == 2 && e.Args[1].Type.Is(types.Date): // whose epoch has no fraction
	case name == "extract" || name == "date_part":
		field := textForm(e.Args[0].Value.AsText())
		if out.bare, ok = enc.call("extract", field, args[1]); !ok || out.bare.read.Type.Is(e.Type) {
			return encoded{exact: out.bare}, ok
		}
		out.exact, ok = enc.castTo(out.bare, e.Type)
	}
	return out, ok
}

// same reports whether a tree of the reader computes the value of a bound expression.
func (enc *encoder) same(read, bound *tree.Expr) bool {
	read, bound = read.Unlabeled(), bound.Unlabeled()
	switch {
	case enc.meanings[read] == bound:
		return true
	case isConst(read) || isConst(bound):
		return read.Op == bound.Op && read.Value == bound.Value
	case read.Op != bound.Op || read.Op == tree.Column || read.Binds() || !sameOperation(read, bound):
		return false
	}
	return slices.EqualFunc(read.Args, bound.Args, enc.same)
}

// sameOperation compares two nodes of one kind, without the values of their operands.
func sameOperation(read, bound *tree.Expr) bool {
	switch a, b := read.Type, bound.Type; {
	case !sameValues(a, b) || !slices.EqualFunc(read.Args, bound.Args, func(x, y *tree.Expr) bool { return sameValues(x.Type, y.Type) }):
		return false
	case read.Op == tree.Fit:
		return a.Modifier == b.Modifier
	case read.Op != tree.Call && read.Op != tree.ViaText:
		return true
	case usesOwnScales(bound):
		return false
	case read.Op == tree.ViaText:
		return a.IgnoresOffset == b.IgnoresOffset && (a.Is(b) || isInstant(a)) && read.Args[0].Type.Is(bound.Args[0].Type)
	case slices.ContainsFunc(read.Func.Args, func(t types.Type) bool { return t.Category() == types.CategoryPseudo }):
		return read.Func == bound.Func && slices.EqualFunc(read.Args, bound.Args, func(x, y *tree.Expr) bool { return x.Type.Is(y.Type) })
	}
	return zoneless.Replace(read.Func.Signature()) == zoneless.Replace(bound.Func.Signature())
}

// usesOwnScales reports whether a node computes with numerics that each have their own scale. Released calls fix it.
func usesOwnScales(e *tree.Expr) bool {
	return e.Type.HasOwnScales() || slices.ContainsFunc(e.Args, func(arg *tree.Expr) bool { return arg.Type.HasOwnScales() })
}

// zoneless joins the signatures for the two timestamp types, which have the same values.
var zoneless = strings.NewReplacer("with time zone", "without time zone", "timestamptz", "timestamp")

// sameValues reports whether two types have the same representation and order.
func sameValues(a, b types.Type) bool {
	if a.IsArray() && b.IsArray() {
		return sameValues(*a.Elem, *b.Elem)
	}
	return a.Is(b) || a.IsDocument() && b.IsDocument() || !isTextual(a) && areComparable(a, b) && a.Definition().Kind == b.Definition().Kind
}
