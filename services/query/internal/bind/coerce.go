package bind

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// This file converts expressions between types, and chooses the common type of several expressions.

func isUnknown(e *tree.Expr) bool { return e.Type.Is(types.Unknown) }

func relabel(e *tree.Expr, t types.Type) *tree.Expr {
	switch {
	case e.Type.Equal(t):
		return e
	case e.Op == tree.Const:
		return tree.NewConst(e.Value.Datum, t)
	}
	return &tree.Expr{Op: tree.Relabel, Type: t, Args: []*tree.Expr{e.Unlabeled()}}
}

// resolved makes an expression of unknown type a text.
func (b *binder) resolved(e *tree.Expr) (*tree.Expr, error) {
	if e.Type.Untyped {
		return relabel(e, untypedNull), nil
	}
	if isUnknown(e) {
		return b.fromUnknown(e, types.Text)
	}
	return e, nil
}

// convertible reports whether a cast exists in a context.
func convertible(from, to types.Type, context builtin.Context) bool {
	if from.Is(types.Unknown) || from.Is(to) && from.Fields == nil {
		return true
	}
	if cast := builtin.FindCast(from, to); cast != nil {
		return cast.Context <= context
	}
	switch {
	case from.IsArray() && to.IsArray():
		return convertible(*from.Elem, *to.Elem, context)
	case from.Is(to):
		return to.Fields == nil || slices.EqualFunc(from.Fields, to.Fields, func(a, b types.Field) bool { return convertible(a.Type, b.Type, context) })
	case to.Category() == types.CategoryString:
		return context >= builtin.Assignment
	}
	return from.Category() == types.CategoryString && context == builtin.Explicit
}

// coerce converts an expression to a type without applying the type's modifier: a numeric keeps its own precision. The
// result is nil if the context allows no such cast.
func (b *binder) coerce(e *tree.Expr, to types.Type, context builtin.Context) (*tree.Expr, error) {
	if object, err := b.coerceObject(e, to); object != nil || err != nil {
		return object, err
	}
	from := e.Type
	switch {
	case isUnknown(e):
		return b.fromUnknown(e, to)
	case !convertible(from, to, context):
		return nil, nil
	case from.IsArray() && to.IsArray():
		return b.mapArray(e, func(element *tree.Expr) (*tree.Expr, error) { return b.coerce(element, *to.Elem, context) })
	case from.Is(to) && len(to.Fields) > 0 && !from.Equal(to):
		return b.coerceRecord(e, to, context)
	case from.Is(to):
		return e, nil
	}
	cast := builtin.FindCast(from, to)
	if cast == nil {
		return &tree.Expr{Op: tree.ViaText, Type: b.dialect.textTarget(to), Args: []*tree.Expr{e}}, nil
	}
	if cast.ResultOf != nil {
		var err error
		if to, err = cast.ResultOf(arguments([]*tree.Expr{e})); err != nil {
			return nil, err
		}
		to = b.dialect.computed(to)
	} else if to.HasOwnScales() {
		to = b.dialect.numeric
	}
	if cast.Eval == nil {
		return relabel(e, to), nil
	}
	return &tree.Expr{Op: tree.Call, Type: to, Func: cast.Function, Args: []*tree.Expr{e}}, nil
}

func (b *binder) mapArray(array *tree.Expr, convert func(element *tree.Expr) (*tree.Expr, error)) (*tree.Expr, error) {
	element := b.newSlot(nil, *array.Type.Elem)
	converted, err := convert(element)
	if err != nil {
		return nil, err
	}
	t := types.ArrayOf(converted.Type).NativeIf(array.Type.Native)
	if converted.Unlabeled() == element {
		return relabel(array, t), nil
	}
	return &tree.Expr{Op: tree.MapArray, Type: t, Slot: element.Slot, Args: []*tree.Expr{array, converted}}, nil
}

func (b *binder) coerceRecord(e *tree.Expr, to types.Type, context builtin.Context) (*tree.Expr, error) {
	return b.once(e, func(row *tree.Expr) (_ *tree.Expr, err error) {
		columns := fields(row)
		for i, c := range columns {
			if c.expr, err = b.coerce(c.expr, to.Fields[i].Type, context); err != nil {
				return nil, err
			}
			c.name = to.Fields[i].Name
		}
		out, err := record(columns)
		return &tree.Expr{Op: tree.Case, Type: out.Type, Args: []*tree.Expr{tree.NewCondition(tree.IsNull, row), tree.NewConst(datum.Null, out.Type), out}}, err
	})
}

// convert is coerce followed by the type's modifier.
func (b *binder) convert(e *tree.Expr, to types.Type, context builtin.Context) (*tree.Expr, error) {
	same := e.Type.Equal(to)
	e, err := b.coerce(e, to, context)
	if e == nil || err != nil || same {
		return e, err
	}
	return b.fit(e, to)
}

func (b *binder) fit(e *tree.Expr, to types.Type) (*tree.Expr, error) {
	switch {
	case to.IsArray() && e.Type.IsArray():
		return b.mapArray(e, func(element *tree.Expr) (*tree.Expr, error) { return b.fit(element, *to.Elem) })
	case to.Definition().Fit == nil || to.Modifier == types.Modifier{}:
		return relabel(e, to), nil
	case e.Op == tree.Const:
		d, err := to.Fit(e.Value.Datum)
		return tree.NewConst(d, to), err
	}
	return &tree.Expr{Op: tree.Fit, Type: to, Args: []*tree.Expr{e}}, nil
}

// cast is an explicit cast.
func (b *binder) cast(e *tree.Expr, to types.Type) (*tree.Expr, error) {
	out, err := b.convert(e, to, builtin.Explicit)
	if out == nil && err == nil {
		err = b.errorAt(dberr.ValueOutOfRange, "42846", -1, "cannot cast type %s to %s", e.Type, to)
	}
	return out, err
}

func (b *binder) typeCast(s *scope, c *pg.TypeCast) (*tree.Expr, error) {
	if ast.TypeSpelling(c.GetTypeName()) == "interval" && len(c.GetTypeName().GetTypmods()) > 0 {
		d, isLiteral, err := ast.Interval(c) // INTERVAL '5' DAY
		if isLiteral || err != nil {
			return tree.NewConst(d, types.Interval), err
		}
	}
	to, err := b.castTarget(s, c)
	if err != nil {
		return nil, err
	}
	if array := c.GetArg().GetAArrayExpr(); array != nil && to.IsArray() {
		return b.typedArray(s, array, to)
	}
	e, err := b.expr(s, c.GetArg())
	if err != nil {
		return nil, err
	}
	if e, err = b.writtenCast(e, to); err != nil {
		return nil, b.within(eval.CastError(err, to), c.GetArg())
	}
	if to = e.Type; to.Padded && !b.dialect.postgres || to.DateTime { // released versions show the padding and the name DATETIME for columns only
		to.Modifier = types.Modifier{}
	}
	return relabel(e, to), nil

}

func (b *binder) typeName(n *pg.TypeName) (types.Type, error) {
	params, err := ast.TypeParams(n)
	if err != nil {
		return types.Type{}, err
	}
	name := ast.TypeSpelling(n)
	t, ok, err := types.Named(name, params)
	if !ok {
		t, ok = catalogTypes[name]
	}
	if !ok && len(params) == 0 {
		t, ok = b.enumNamed(name)
	}
	if !ok { // a spelling that only column definitions have, such as SERIAL
		var c catalog.Column
		if c.Type, err = catalog.ParseType(name, params); err != nil {
			return t, b.errorAt(dberr.InvalidSQL, "42704", n.GetLocation(), "type \"%s\" does not exist", name)
		}
		t = types.OfColumn(&c)
	}
	if len(params) == 0 {
		t = b.dialect.castTarget(name, t)
	}
	if len(n.GetArrayBounds()) > 0 {
		t = types.ArrayOf(t)
	}
	return t, err
}

// commonType chooses the type that values of all these types can be converted to, without a modifier. It is unknown if
// all of them are. If there is none, ok is false and other is the type that does not match.
func commonType(list []types.Type) (t, other types.Type, ok bool) {
	t = types.Unknown
	for _, next := range list {
		switch {
		case next.Is(types.Unknown):
		case t.Is(types.Unknown):
			t = next
		case t.IsArray() && next.IsArray():
			elem, _, ok := commonType([]types.Type{*t.Elem, *next.Elem})
			if !ok {
				return t, next, false
			}
			t = types.ArrayOf(elem)
		case t.Is(types.Record) && next.Is(types.Record) && len(t.Fields) == len(next.Fields):
			t.Fields = slices.Clone(t.Fields)
			for i := range t.Fields {
				if t.Fields[i].Type, _, ok = commonType([]types.Type{t.Fields[i].Type, next.Fields[i].Type}); !ok {
					return t, next, false
				}
			}
		case !convertible(next, t, builtin.Implicit) && !convertible(t, next, builtin.Implicit):
			return t, next, false
		case !convertible(next, t, builtin.Implicit) || next.Definition().Preferred && convertible(t, next, builtin.Implicit):
			t = next
		}
	}
	t.Modifier = types.Modifier{}
	return t, other, true
}

func typesOf(exprs []*tree.Expr) []types.Type {
	list := make([]types.Type, len(exprs))
	for i, e := range exprs {
		list[i] = e.Type
	}
	return list
}

// coerceAll converts expressions in place to their common type. Each keeps its own modifier.
func (b *binder) coerceAll(exprs []*tree.Expr, construct string) error {
	if err := b.booleansAsNumbers(exprs); err != nil {
		return err
	}
	t, other, ok := commonType(typesOf(exprs))
	if !ok {
		return b.errorAt(dberr.InvalidSQL, "42804", -1, "%s types %s and %s cannot be matched: cast one of them", construct, t, other)
	}
	if t.Is(types.Unknown) {
		t = types.Text
	}
	for i, e := range exprs {
		converted, err := b.coerce(e, t, builtin.Implicit)
		if err != nil && i > 0 && construct == "COALESCE" && isUnknown(e) && t.Category() == types.CategoryNumeric {
			// Released versions read the text only if it is needed, so coalesce(n, '') works while n is not NULL.
			converted, err = b.coerce(relabel(e, types.Text), t, builtin.Explicit)
		}
		if converted == nil && err == nil {
			err = b.errorAt(dberr.InvalidSQL, "42846", -1, "%s could not convert type %s to %s", construct, e.Type, t)
		}
		if err != nil {
			return err
		}
		exprs[i] = converted
	}
	return nil
}

// unify converts expressions in place to one type with one modifier, as CASE, UNION and their kind need.
func (b *binder) unify(exprs []*tree.Expr, construct string) (t types.Type, err error) {
	if !b.dialect.postgres && !slices.ContainsFunc(exprs, func(e *tree.Expr) bool { return !isNullLiteral(e) && !e.Type.Untyped }) {
		for i := range exprs {
			exprs[i] = relabel(exprs[i], untypedNull)
		}
		return untypedNull, nil
	}
	for i := range exprs {
		exprs[i] = untypedAgain(exprs[i])
	}
	varchar := b.dialect.isVarchar(exprs)
	if err := b.asDocuments(exprs); err != nil {
		return t, err
	}
	if err := b.coerceAll(exprs, construct); err != nil {
		return t, eval.ConversionError(err)
	}
	for _, e := range exprs {
		switch {
		case e.Op == tree.Const && e.Value.IsNull():
		case t.ID == "":
			t = e.Type
		default:
			t = b.dialect.merge(t, e.Type)
		}
	}
	if t.ID == "" {
		t = exprs[0].Type
	}
	if varchar && t.Is(types.Text) && !t.IsVarchar() {
		t = types.Varchar
	} else if !varchar && t.IsVarchar() {
		t = b.dialect.computed(t)
	}
	for i, e := range exprs {
		if e.Type.Equal(t) {
			continue
		}
		if exprs[i], err = b.fit(e, t); err != nil {
			return t, err
		}
	}
	return t, nil
}
