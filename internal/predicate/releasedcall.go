package predicate

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file maps the released functions and operators to declarations, and gives them their released result types.

// textFunctions have a letter for each argument: t for a text and i for an integer. Those after | are optional.
var textFunctions = map[string]string{
	"lower": "t", "upper": "t", "length": "t", "replace": "ttt", "starts_with": "tt", "strpos": "tt", "left": "ti", "right": "ti",
	"substring": "ti|i", "trim": "t|t", "ltrim": "t|t", "rtrim": "t|t", "matches": "tt",
}

// likeOperators are the declared names of LIKE and its kind.
var likeOperators = map[string]string{"like": "~~", "not like": "!~~", "ilike": "~~*", "not ilike": "!~~*"}

func init() {
	for name, letters := range textFunctions {
		required, optional, _ := strings.Cut(letters, "|")
		release(len(required), len(required+optional), (*reader).textFunction, name)
	}
	for name := range likeOperators {
		release(2, 3, (*reader).like, name) // the third argument is the escape character
	}
	release(0, 0, (*reader).environment, "now", "current_date", "current_user", "current_role")
	release(1, 2, (*reader).arithmetic, "+", "-")
	release(2, 2, (*reader).arithmetic, "*", "/", "%")
	release(1, 1, (*reader).rounding, "abs", "round", "floor", "ceil")
	release(2, 2, (*reader).concatOperator, "||")
	release(1, -1, (*reader).concat, "concat")
	release(2, 2, (*reader).concat, "append")
	release(2, 2, (*reader).documentOperator, "->", "->>", "?", "@>")
	release(2, 2, (*reader).timeField, "date_trunc", "extract") // a field and a timestamp
}

// declared calls the declaration that takes exactly these types. The result has no modifier.
func (r *reader) declared(name string, args ...*tree.Expr) (*tree.Expr, error) {
	for _, f := range builtin.Named(name) {
		if f.Variadic || slices.EqualFunc(f.Args, args, func(t types.Type, e *tree.Expr) bool { return t.Is(e.Type) || t.Is(types.AnyNonArray) }) {
			return &tree.Expr{Op: tree.Call, Type: types.Type{ID: f.Result.ID}, Func: f, Args: args}, nil
		}
	}
	return nil, cannotApply(name, args[0], args[len(args)-1])
}

// returning is declared with a result type.
func (r *reader) returning(t types.Type, name string, args ...*tree.Expr) (*tree.Expr, error) {
	e, err := r.declared(name, args...)
	if err == nil {
		e.Type = t
	}
	return e, err
}

func (r *reader) environment(name string, _ []*tree.Expr) (*tree.Expr, error) {
	if name == "now" {
		return r.returning(types.Timestamp, name)
	}
	return r.declared(name)
}

// argument converts the argument of a function to a text or a bigint.
func (r *reader) argument(name string, e *tree.Expr, t types.Type) (*tree.Expr, error) {
	e, err := resolve(e, t)
	switch {
	case err != nil:
		return nil, err
	case t.IsInteger() && !e.Type.IsInteger():
		return nil, invalid("%s needs an INTEGER, not %s", name, typeName(e.Type))
	case !t.IsInteger() && !isTextual(e.Type):
		return nil, invalid("%s needs TEXT, not %s", strings.ToUpper(name), typeName(e.Type))
	}
	return r.convert(e, t), nil
}

func (r *reader) textFunction(name string, args []*tree.Expr) (_ *tree.Expr, err error) {
	letters := strings.ReplaceAll(textFunctions[name], "|", "")
	for i := range args {
		t := types.Text
		if letters[i] == 'i' {
			t = types.Int8
		}
		if args[i], err = r.argument(name, args[i], t); err != nil {
			return nil, err
		}
	}
	return r.declared(name, args...)
}

func (r *reader) like(name string, args []*tree.Expr) (_ *tree.Expr, err error) {
	for i := range args {
		if args[i], err = r.argument(name, args[i], types.Text); err != nil {
			return nil, err
		}
	}
	if len(args) == 3 {
		if args[1], err = r.declared("like_escape", args[1], args[2]); err != nil {
			return nil, err
		}
		args[1] = r.fold(args[1])
	}
	return r.declared(likeOperators[name], args[0], args[1])
}

func (r *reader) concatOperator(name string, args []*tree.Expr) (_ *tree.Expr, err error) {
	a, b := args[0].Type, args[1].Type
	if at := slices.IndexFunc(args, func(e *tree.Expr) bool { return e.Type.Is(types.Bytea) || e.Type.Is(types.Vector) || e.Type.IsArray() }); at >= 0 {
		return nil, dberr.New(dberr.Unsupported, "|| of %s is not known here", typeName(args[at].Type))
	}
	if a.IsDocument() && (b.IsDocument() || isUnknown(args[1])) || b.IsDocument() && isUnknown(args[0]) {
		if err := r.compared(name, args); err != nil {
			return nil, err
		}
		return r.declared(name, args...)
	}
	for i, e := range args {
		if isUnknown(e) || isTextual(e.Type) && !args[1-i].Type.Is(types.Text) && !isUnknown(args[1-i]) {
			if args[i], err = r.argument(name, e, types.Text); err != nil {
				return nil, err
			}
		}
	}
	return r.declared(name, args...)
}

func (r *reader) concat(name string, args []*tree.Expr) (_ *tree.Expr, err error) {
	for i := range args {
		if args[i], err = resolve(args[i], types.Text); err != nil {
			return nil, err
		}
	}
	return r.declared(name, args...)
}

// documentOperator reads ->, ->>, ?, @>, and - with a document on its left.
func (r *reader) documentOperator(name string, args []*tree.Expr) (*tree.Expr, error) {
	document := func(e *tree.Expr, other types.Type) (*tree.Expr, error) {
		if !other.IsDocument() {
			other = types.JSON
		}
		if e, err := resolve(e, other); err != nil || e.Type.IsDocument() {
			return e, err
		}
		if !isTextual(e.Type) {
			return nil, invalid("%s needs JSON, not %s", name, typeName(e.Type))
		}
		return r.convert(e, types.Text), nil
	}
	doc, err := document(args[0], args[1].Type)
	if err != nil {
		return nil, err
	}
	key := args[1]
	switch {
	case name == "@>":
		if key, err = document(key, doc.Type); err == nil && !key.Type.Is(doc.Type) {
			doc, key = withoutBinary(doc), withoutBinary(key)
		}
	case name != "?" && key.Type.IsInteger():
		key = r.convert(key, types.Int8)
	case name != "?" && !isUnknown(key) && !key.Type.Is(types.Text):
		err = invalid("%s needs a TEXT or INTEGER key, not %s", name, typeName(key.Type))
	default:
		key, err = r.argument(name, key, types.Text)
	}
	if err != nil {
		return nil, err
	}
	return r.declared(name, doc, key)
}

func withoutBinary(e *tree.Expr) *tree.Expr {
	if e.Type.Is(types.JSONB) {
		return relabel(e, types.JSON)
	}
	return e
}

func (r *reader) arithmetic(name string, args []*tree.Expr) (*tree.Expr, error) {
	switch isTemporal := func(e *tree.Expr) bool { return isMoment(e.Type) || e.Type.Is(types.Interval) }; {
	case len(args) == 1 && name == "-" && args[0].Type.Is(types.Interval):
		return r.declared(name, args...)
	case len(args) == 1:
		return r.rounding(name, args)
	case name == "-" && args[0].Type.IsDocument():
		return r.documentOperator(name, args)
	case slices.ContainsFunc(args, isTemporal):
		return r.temporal(name, args)
	case isUnknown(args[0]) && isUnknown(args[1]):
		return nil, invalid("%s needs a number or a time, not two untyped literals", name)
	}
	if err := resolvePair(name, args); err != nil {
		return nil, err
	}
	a, b := args[0].Type, args[1].Type
	if !isNumber(a) {
		return nil, cannotApply(name, args[0], args[1])
	}
	e, err := r.declared(name, args...)
	switch {
	case err != nil || !e.Type.Is(types.Numeric):
	case name == "*":
		e.Type = decimalType(datum.ProductScale(a.Scale, b.Scale))
	case name == "/":
		e.Type = decimalType(catalog.NumericScale)
	default:
		e.Type = decimalType(max(a.Scale, b.Scale))
	}
	return e, err
}

// rounding reads the functions of one number, and its sign.
func (r *reader) rounding(name string, args []*tree.Expr) (*tree.Expr, error) {
	e, err := resolve(args[0], types.Float8)
	switch {
	case err != nil:
		return nil, err
	case !isNumber(e.Type):
		return nil, invalid("%s needs a number, not %s", name, typeName(e.Type))
	case name == "abs" || name == "+" || name == "-":
		return r.returning(e.Type, name, e)
	case e.Type.Is(types.Numeric):
		return r.returning(decimalType(0), name, e)
	}
	return r.declared(name, r.convert(e, types.Float8))
}

func isMoment(t types.Type) bool { return isInstant(t) || t.Is(types.Time) }

// temporal reads the operators of dates, times and intervals.
func (r *reader) temporal(name string, args []*tree.Expr) (_ *tree.Expr, err error) {
	for i, e := range args {
		t := args[1-i].Type // - takes a literal for the same type, + can only mean an interval
		if name == "+" {
			t = types.Interval
		}
		if args[i], err = resolve(e, t); err != nil {
			return nil, err
		}
	}
	a, b := args[0].Type, args[1].Type
	if name != "+" && name != "-" && name != "*" || name == "+" && isMoment(a) && isMoment(b) {
		return nil, cannotApply(name, args[0], args[1])
	}
	for i, e := range args {
		switch {
		case isInstant(a) && isInstant(b):
			args[i] = r.convert(e, wider(a, b))
		case name == "*" && isNumber(e.Type):
			args[i] = r.convert(e, types.Float8)
		case e.Type.IsInteger():
			args[i] = r.convert(e, types.Int8)
		}
	}
	return r.declared(name, args...)
}

// truncatedFields and wholeFields are those that released versions have. fractionScales are the further fields of
// EXTRACT, which are exact decimals, with their digits after the point.
var (
	truncatedFields = strings.Fields("microsecond millisecond second minute hour day week month quarter year")
	wholeFields     = strings.Fields("year month day quarter hour minute microsecond isodow dow doy week isoyear")
	fractionScales  = map[string]uint8{"second": 6, "millisecond": 3, "epoch": 6}
)

func (r *reader) timeField(name string, args []*tree.Expr) (*tree.Expr, error) {
	if !isConst(args[0]) || args[0].Value.Kind() != datum.KindText {
		return nil, dberr.New(dberr.Unsupported, "%s needs a constant field name", name)
	}
	unit := strings.ToLower(args[0].Value.AsText())
	if singular := strings.TrimSuffix(unit, "s"); slices.Contains(truncatedFields, singular) {
		unit = singular
	}
	source, err := resolve(args[1], types.Timestamp)
	if err != nil {
		return nil, err
	}
	if !isInstant(source.Type) {
		return nil, invalid("%s needs a DATE or TIMESTAMP, not %s", name, typeName(source.Type))
	}
	field, source := relabel(args[0], types.Text), r.convert(source, wider(source.Type, types.Timestamp))
	scale, isFraction := fractionScales[unit]
	switch {
	case name == "date_trunc" && !slices.Contains(truncatedFields, unit):
		return nil, invalid("DATE_TRUNC does not know the field %.32q", unit)
	case name == "date_trunc":
		return r.returning(source.Type, name, field, source)
	case slices.Contains(wholeFields, unit):
		return r.returning(types.Int8, name, field, source)
	case !isFraction:
		return nil, dberr.New(dberr.Unsupported, "EXTRACT of the field %.32q is not known here", unit)
	}
	us, err := r.declared("epoch_us", source)
	if unit != "epoch" {
		us, err = r.returning(types.Int8, name, tree.NewConst(datum.Text("microsecond"), types.Text), source)
	}
	if err != nil {
		return nil, err
	}
	return r.returning(decimalType(scale), "*", r.fold(us), literal(datum.Decimal(0, 1, scale)))
}
