package predicate

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file gives types to the operands of released calls, by the rules of the releases that wrote them.

func init() { release(2, 2, (*reader).cast, "cast") } // a value, and the name of a type as a text literal

func isUnknown(e *tree.Expr) bool { return e.Type.Is(types.Unknown) }
func isNumber(t types.Type) bool  { return t.IsInteger() || t.IsFloat() || t.Is(types.Numeric) }
func isTextual(t types.Type) bool { return t.Is(types.Text) || t.IsDocument() || t.Is(types.File) }

func isInstant(t types.Type) bool {
	return t.Is(types.Timestamp) || t.Is(types.TimestampTZ) || t.Is(types.Date)
}

// isSame is Type.Is for types that the binder has already matched. A stored enum may have got another id by RESTORE.
func isSame(a, b types.Type) bool {
	return a.Is(b) || a.IsArray() == b.IsArray() && a.Base().IsEnum() && b.Base().IsEnum()
}

func areComparable(a, b types.Type) bool {
	return isSame(a, b) || isNumber(a) && isNumber(b) || isTextual(a) && isTextual(b) || isInstant(a) && isInstant(b)
}

// decimalType is a DECIMAL result: the digits are those of the value, only the scale is known.
func decimalType(scale uint8) types.Type {
	return types.NumericOf(types.PrecisionMax, min(scale, types.PrecisionMax))
}

// columnType is the type by which a released call names t. DATETIME stands for every timestamptz.
func columnType(t types.Type) catalog.Type {
	if t.Is(types.JSONB) {
		return catalog.JSONB
	}
	t.DateTime = true
	return t.ResultColumn("").Type
}

func typeName(t types.Type) string {
	switch {
	case t.Is(types.Unknown):
		return "an untyped literal"
	case t.Converted() && !t.Is(types.Numeric):
		return strings.ToUpper(t.String())
	}
	return columnType(t).String()
}

// parseTypeName reads NAME or NAME(parameters), as catalog.Type writes them, and INTERVAL.
func parseTypeName(text string) (types.Type, error) {
	name, list, found := strings.Cut(text, "(")
	if strings.EqualFold(strings.TrimSpace(name), "interval") && !found {
		return types.Interval, nil
	}
	var params []int
	if found {
		list, closed := strings.CutSuffix(strings.TrimSpace(list), ")")
		for p := range strings.SplitSeq(list, ",") {
			v, err := strconv.Atoi(strings.TrimSpace(p))
			if err != nil || !closed {
				return types.Type{}, invalid("bad type name %.64q", text)
			}
			params = append(params, v)
		}
	}
	t, err := catalog.ParseType(name, params)
	if err != nil {
		return types.Type{}, err
	}
	return types.OfColumn(&catalog.Column{Type: t}), nil
}

func relabel(e *tree.Expr, t types.Type) *tree.Expr {
	switch {
	case e.Type.Equal(t):
		return e
	case isConst(e):
		return tree.NewConst(e.Value.Datum, t)
	}
	return &tree.Expr{Op: tree.Relabel, Type: t, Args: []*tree.Expr{e.Unlabeled()}}
}

// resolve gives an untyped literal the type t. Every other expression stays as it is.
func resolve(e *tree.Expr, t types.Type) (*tree.Expr, error) {
	if !isUnknown(e) || t.Is(types.Unknown) {
		return e, nil
	}
	if e.Value.Kind() != datum.KindText || t.Is(types.File) {
		return operand(e, t)
	}
	d, err := t.Parse(e.Value.AsText())
	if t.Is(types.Numeric) { // it has the digits that it is written with
		return literal(d), err
	}
	return tree.NewConst(d, t), err
}

// meeting prepares an expression that is compared with a value of type t. A decimal constant is rounded to a FLOAT, so
// that f = 0.1 is true for the nearest one.
func meeting(e *tree.Expr, t types.Type) (*tree.Expr, error) {
	if t.Is(types.Float4) && isConst(e) && e.Type.Is(types.Numeric) {
		if d, err := datum.Convert(e.Value.Datum, catalog.Type{Kind: catalog.Float}); err == nil {
			return tree.NewConst(d, t), nil
		}
	}
	return resolve(e, t)
}

// convert applies the declared cast, without the modifier of the type.
func (r *reader) convert(e *tree.Expr, to types.Type) *tree.Expr {
	if isSame(e.Type, to) {
		return e
	}
	cast := builtin.FindCast(e.Type, to)
	switch {
	case cast == nil:
		return r.fold(&tree.Expr{Op: tree.ViaText, Type: to, Args: []*tree.Expr{e}})
	case cast.Eval == nil:
		return relabel(e, to)
	}
	return r.fold(&tree.Expr{Op: tree.Call, Type: to, Func: cast.Function, Args: []*tree.Expr{e}})
}

func cannotApply(name string, a, b *tree.Expr) error {
	return invalid("cannot apply %s to %s and %s", name, typeName(a.Type), typeName(b.Type))
}

// resolvePair gives two operands comparable types, in place.
func resolvePair(name string, pair []*tree.Expr) (err error) {
	if isUnknown(pair[0]) && isUnknown(pair[1]) {
		pair[0], err = resolve(pair[0], types.Text)
	}
	for i := 0; i < 2 && err == nil; i++ {
		pair[i], err = resolve(pair[i], pair[1-i].Type)
	}
	if err == nil && !areComparable(pair[0].Type, pair[1].Type) {
		err = cannotApply(name, pair[0], pair[1])
	}
	return err
}

// compared converts a value and those that it is compared with to one type, in place.
func (r *reader) compared(name string, args []*tree.Expr) (err error) {
	common := types.Text
	if at := slices.IndexFunc(args, func(e *tree.Expr) bool { return !isUnknown(e) }); at >= 0 {
		common = args[at].Type
	}
	if args[1].Type.Is(types.Float4) {
		common = types.Float4
	}
	if args[0], err = meeting(args[0], common); err != nil {
		return err
	}
	common = args[0].Type
	for i := 1; i < len(args); i++ {
		if args[i], err = meeting(args[i], args[0].Type); err != nil {
			return err
		}
		switch t := args[i].Type; {
		case !areComparable(common, t):
			return cannotApply(name, args[0], args[i])
		case !common.Is(t) && (common.IsFloat() || t.IsFloat()):
			common = types.Float8
		case common.IsDocument() && t.IsDocument() && !common.Is(t):
			common = types.JSON
		default:
			common = wider(common, t)
		}
	}
	for i := range args {
		args[i] = r.convert(args[i], common)
	}
	return nil
}

// unify converts the alternatives of CASE, COALESCE, GREATEST or LEAST to one type, in place.
func (r *reader) unify(name string, args []*tree.Expr) (common types.Type, err error) {
	for _, e := range args {
		switch {
		case isUnknown(e):
		case common.ID == "":
			common = e.Type
		case !areComparable(common, e.Type):
			return common, invalid("%s cannot mix %s and %s", name, typeName(common), typeName(e.Type))
		default:
			common = wider(common, e.Type)
		}
	}
	if common.ID == "" {
		common = types.Text
	}
	for i, e := range args {
		if e, err = resolve(e, common); err != nil {
			return common, err
		}
		args[i] = r.convert(e, common)
	}
	return common, nil
}

// widths lists comparable types, each before those that it holds.
var widths = []types.Type{types.Float8, types.Float4, types.Numeric, types.Int8, types.Int4, types.TimestampTZ, types.Timestamp}

// wider returns the type that holds the values of two comparable types.
func wider(a, b types.Type) types.Type {
	switch {
	case a.Equal(b) || isSame(a, b) && !a.Is(types.Numeric):
		return a
	case a.IsDocument() && b.IsDocument():
		return types.JSONB
	}
	at := slices.IndexFunc(widths, func(t types.Type) bool { return a.Is(t) || b.Is(t) })
	switch {
	case at < 0:
		return types.Text
	case widths[at].Is(types.Numeric):
		return decimalType(max(a.Scale, b.Scale))
	}
	return widths[at]
}

func (r *reader) cast(_ string, args []*tree.Expr) (*tree.Expr, error) {
	if !isConst(args[1]) || args[1].Value.Kind() != datum.KindText {
		return nil, invalid("CAST needs the name of a type")
	}
	to, err := parseTypeName(args[1].Value.AsText())
	if err != nil {
		return nil, err
	}
	e, err := resolve(args[0], to)
	switch {
	case err != nil:
		return nil, err
	case to.Equal(types.DefaultNumeric) && (e.Type.IsInteger() || e.Type.Is(to)): // without a precision, the number stays as it is
		return r.convert(e, decimalType(0)), nil
	case !castable(e.Type, to):
		return nil, invalid("cannot cast %s to %s", typeName(e.Type), typeName(to))
	}
	fits := !to.Is(types.Numeric) && !to.Is(types.Vector) || e.Type.IsFloat()
	if e = r.convert(e, to); fits {
		return relabel(e, to), nil
	}
	fit := &tree.Expr{Op: tree.Fit, Type: to, Args: []*tree.Expr{e}}
	if isUnknown(args[0]) { // a literal is checked at once
		d, err := to.Fit(e.Value.Datum)
		return tree.NewConst(d, to), err
	}
	return fit, nil
}

// castable says which casts released versions have.
func castable(from, to types.Type) bool {
	switch {
	case isTextual(from), isTextual(to), areComparable(from, to):
		return true
	case from.Is(types.Bool) || to.Is(types.Bool):
		return from.Is(types.Int4) || to.Is(types.Int4)
	}
	return to.Is(types.Time) && isInstant(from) && !from.Is(types.Date)
}
