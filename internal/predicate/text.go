package predicate

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin/textfn"
)

// resultTextMax bounds the text that one expression may build from a row: replace() can multiply.
const resultTextMax = 16 << 20

var textBuilders = map[string]builder{
	"like":      {least: 2, most: 3, build: buildLike},
	"not like":  {least: 2, most: 3, build: buildLike},
	"ilike":     {least: 2, most: 3, build: buildLike},
	"not ilike": {least: 2, most: 3, build: buildLike},
	"matches":   {least: 2, most: 2, build: buildMatches}, // only in CHECK constraints: nodes of released versions do not know it
	"||":        {least: 2, most: 2, build: buildConcatOperator},
	"concat":    {least: 1, most: -1, build: buildConcat},
	"append":    {least: 2, most: 2, build: buildConcat}, // an empty cell may be NULL
	"lower":     textFunction(textType, "t", func(a []datum.Datum) (datum.Datum, error) { return datum.Text(strings.ToLower(a[0].AsText())), nil }),
	"upper":     textFunction(textType, "t", func(a []datum.Datum) (datum.Datum, error) { return datum.Text(strings.ToUpper(a[0].AsText())), nil }),
	"length":    textFunction(intType, "t", func(a []datum.Datum) (datum.Datum, error) { return datum.Int(textfn.Length(a[0].AsText())), nil }),
	"replace":   textFunction(textType, "ttt", replace),
	"starts_with": textFunction(boolType, "tt", func(a []datum.Datum) (datum.Datum, error) {
		return datum.Bool(strings.HasPrefix(a[0].AsText(), a[1].AsText())), nil
	}),
	"strpos": textFunction(intType, "tt", func(a []datum.Datum) (datum.Datum, error) {
		return datum.Int(textfn.Position(a[0].AsText(), a[1].AsText())), nil
	}),
	"left": textFunction(textType, "ti", func(a []datum.Datum) (datum.Datum, error) {
		return datum.Text(textfn.Left(a[0].AsText(), a[1].AsInt())), nil
	}),
	"right": textFunction(textType, "ti", func(a []datum.Datum) (datum.Datum, error) {
		return datum.Text(textfn.Right(a[0].AsText(), a[1].AsInt())), nil
	}),
	"substring": textFunction(textType, "ti|i", substring),
	"trim":      textFunction(textType, "t|t", func(a []datum.Datum) (datum.Datum, error) { return trim(a, strings.Trim), nil }),
	"ltrim":     textFunction(textType, "t|t", func(a []datum.Datum) (datum.Datum, error) { return trim(a, strings.TrimLeft), nil }),
	"rtrim":     textFunction(textType, "t|t", func(a []datum.Datum) (datum.Datum, error) { return trim(a, strings.TrimRight), nil }),
}

// textFunction makes a builder for a function that is NULL when an argument is. The signature has one
// letter per argument, t for text and i for integer; those after | are optional.
func textFunction(result catalog.Type, signature string, f func(args []datum.Datum) (datum.Datum, error)) builder {
	required, optional, _ := strings.Cut(signature, "|")
	kinds := required + optional
	return builder{least: len(required), most: len(kinds), build: func(name string, args []*node) (*node, error) {
		evals := make([]evalFunc, len(args))
		for i, a := range args {
			n, err := argument(name, kinds[i], a)
			if err != nil {
				return nil, err
			}
			evals[i] = n.eval
		}
		return valueNode(result, func(env *Env, row RowReader) (datum.Datum, error) {
			var values [3]datum.Datum
			for i, eval := range evals {
				d, err := eval(env, row)
				if err != nil || d.IsNull() {
					return datum.Null, err
				}
				values[i] = d
			}
			return f(values[:len(evals)])
		}), nil
	}}
}

// buildMatches searches a text for a regular expression, which is a constant in Go's form.
func buildMatches(name string, args []*node) (*node, error) {
	text, err := resolveText(name, args[0])
	if err != nil {
		return nil, err
	}
	if !args[1].isConst || args[1].value.Kind() != datum.KindText {
		return nil, dberr.New(dberr.Unsupported, "a regular expression that is not a constant is not supported here")
	}
	pattern, err := regexp.Compile(args[1].value.AsText())
	if err != nil {
		return nil, dberr.New(dberr.InvalidArgument, "invalid regular expression: %w", err)
	}
	return valueNode(boolType, func(env *Env, row RowReader) (datum.Datum, error) {
		d, err := text.eval(env, row)
		if err != nil || d.IsNull() {
			return datum.Null, err
		}
		return datum.Bool(pattern.MatchString(d.AsText())), nil
	}), nil
}

func argument(name string, kind byte, n *node) (*node, error) {
	if kind == 't' {
		return resolveText(name, n)
	}
	n, err := resolve(n, intType)
	if err != nil {
		return nil, err
	}
	if !isInteger(n.typ) {
		return nil, dberr.New(dberr.InvalidArgument, "%s needs an INTEGER, not %s", name, typeName(n.typ))
	}
	return n, nil
}

func replace(a []datum.Datum) (datum.Datum, error) {
	s, err := textfn.Replace(a[0].AsText(), a[1].AsText(), a[2].AsText(), func(bytes int) error {
		if bytes > resultTextMax {
			return tooLong()
		}
		return nil
	})
	return datum.Text(s), err
}

func substring(a []datum.Datum) (datum.Datum, error) {
	part, ok := textfn.Substring(a)
	if !ok {
		return datum.Null, dberr.New(dberr.InvalidArgument, "negative substring length not allowed")
	}
	return datum.Text(part), nil
}

func tooLong() error {
	return dberr.New(dberr.LimitExceeded, "text built by an expression is longer than %d bytes", resultTextMax)
}

func trim(a []datum.Datum, cut func(s, cutset string) string) datum.Datum {
	cutset := " "
	if len(a) == 2 {
		cutset = a[1].AsText()
	}
	return datum.Text(cut(a[0].AsText(), cutset))
}

// buildConcatOperator makes ||: one side must be text, the other may be anything that has a text form.
func buildConcatOperator(name string, args []*node) (*node, error) {
	a, b := args[0], args[1]
	for _, n := range args {
		if k := n.typ.Kind; k == catalog.Bytes || k == catalog.Embedding {
			return nil, dberr.New(dberr.Unsupported, "|| of %s is not known here", typeName(n.typ))
		}
	}
	if f, g := familyOf(a.typ), familyOf(b.typ); f != textFamily && f != unknownFamily && g != textFamily && g != unknownFamily {
		return nil, dberr.New(dberr.InvalidArgument, "cannot apply || to %s and %s", typeName(a.typ), typeName(b.typ))
	}
	if isJSON := func(n *node) bool { return n.typ.Kind == catalog.JSON }; isJSON(a) && (isJSON(b) || familyOf(b.typ) == unknownFamily) ||
		isJSON(b) && familyOf(a.typ) == unknownFamily {
		return strict2(jsonType, a, b, jsonConcat), nil
	}
	left, right := a.typ, b.typ
	return strict2(textType, a, b, func(x, y datum.Datum) (datum.Datum, error) {
		s, t := datum.FormatText(x, left), datum.FormatText(y, right)
		if len(s)+len(t) > resultTextMax {
			return datum.Null, tooLong()
		}
		return datum.Text(s + t), nil
	}), nil
}

// buildConcat makes CONCAT, which passes over NULLs.
func buildConcat(_ string, args []*node) (*node, error) {
	return valueNode(textType, func(env *Env, row RowReader) (datum.Datum, error) {
		var out []byte
		for _, a := range args {
			d, err := a.eval(env, row)
			if err != nil {
				return datum.Null, err
			}
			if d.Kind() == datum.KindBool { // TRUE is t where anything is taken
				out = append(out, strconv.FormatBool(d.AsBool())[0])
			} else {
				out = datum.AppendText(out, d, a.typ)
			}
			if len(out) > resultTextMax {
				return datum.Null, tooLong()
			}
		}
		return datum.Text(string(out)), nil
	}), nil
}
