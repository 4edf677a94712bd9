package jsonfn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has the operators and functions that return a part of a document, without parsing the rest of it.

func init() {
	for _, doc := range []types.Type{types.JSON, types.JSONB, types.Text} {
		part := plain.typ
		if isBinary(doc) {
			part = doc
		}
		for _, key := range []types.Type{types.Text, types.Int8} {
			args := builtin.Args(doc, key)
			builtin.Register(
				builtin.Function{Name: "->", Args: args, Result: part, Eval: extracting(byKeys, asDocument)},
				builtin.Function{Name: "->>", Args: args, Result: types.Text, Eval: extracting(byKeys, asText)},
			)
			if doc.IsDocument() {
				builtin.Register(builtin.Function{Name: "subscript", Internal: true, Args: args, Result: part, Eval: extracting(plain.bySteps, asDocument)})
			}
		}
		args := builtin.Args(doc, textArray)
		builtin.Register(
			builtin.Function{Name: "#>", Args: args, Result: part, Fallback: textAsArray, Eval: extracting(byPath, asDocument)},
			builtin.Function{Name: "#>>", Args: args, Result: types.Text, Fallback: textAsArray, Eval: extracting(byPath, asText)},
		)
	}
	for _, f := range flavors {
		args := builtin.Args(anyDocument, types.Any)
		builtin.Register(
			builtin.Function{Name: f.prefix + "_extract_path", Args: args, Variadic: true, Result: f.typ, Eval: extracting(f.bySteps, asDocument)},
			builtin.Function{Name: f.prefix + "_extract_path_text", Args: args, Variadic: true, Result: types.Text, Eval: extracting(f.bySteps, asText)},
		)
	}
	keys := builtin.Args(anyDocument, types.Any, types.Any)
	builtin.Register(
		builtin.Function{Name: "json_get", Aliases: []string{"json_get_json"}, Args: keys, Variadic: true, Result: types.JSON, Eval: extracting(byKeys, asDocument)},
		builtin.Function{Name: "json_get_str", Aliases: []string{"json_as_text"}, Args: keys, Variadic: true, Result: types.Text, Eval: extracting(byKeys, asText)},
		builtin.Function{Name: "json_get_int", Args: keys, Variadic: true, Result: types.Int8, Eval: getScalar},
		builtin.Function{Name: "json_get_float", Args: keys, Variadic: true, Result: types.Float8, Eval: getScalar},
		builtin.Function{Name: "json_get_bool", Args: keys, Variadic: true, Result: types.Bool, Eval: getScalar},
		builtin.Function{Name: "json_contains", Args: keys, Variadic: true, Result: types.Bool, Eval: hasKey},
	)
}

// selector finds the part of args[0] that the other arguments name.
type selector func(c *builtin.Call, args []datum.Datum) (jsonb.Text, error)

func extracting(find selector, convert func(jsonb.Text) datum.Datum) evalFunc {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		part, err := find(c, args)
		return convert(part), err
	}
}

// byKeys applies -> for each key: a text selects a member, and an integer an element.
func byKeys(c *builtin.Call, args []datum.Datum) (jsonb.Text, error) {
	doc, err := document(c, args, 0)
	normalized := isBinary(c.Args[0])
	for i := 1; i < len(args) && err == nil; i++ {
		switch key := args[i]; {
		case key.Kind() == datum.KindText && normalized:
			doc = doc.FirstMember(key.AsText())
		case key.Kind() == datum.KindText:
			doc = doc.Member(key.AsText())
		case key.Kind() != datum.KindInt:
			return "", invalid("a key must be a text or an integer, not %s", c.Args[i])
		case normalized && doc.Kind() < jsonb.Array && (key.AsInt() == 0 || key.AsInt() == -1):
			// To an integer, a scalar of type jsonb is an array of one element.
		default:
			doc = doc.Element(key.AsInt())
		}
		err = c.Work(len(doc))
	}
	return doc, err
}

// bySteps follows the arguments as the steps of a path.
func (f flavor) bySteps(c *builtin.Call, args []datum.Datum) (jsonb.Text, error) {
	doc, err := f.document(c, args, 0)
	for i := 1; i < len(args) && err == nil; i++ {
		var step string
		if step, err = textOf(c, c.Args[i], args[i]); err == nil {
			doc = doc.Child(step)
			err = c.Work(len(doc))
		}
	}
	return doc, err
}

// byPath follows an array of steps.
func byPath(c *builtin.Call, args []datum.Datum) (jsonb.Text, error) {
	doc, err := document(c, args, 0)
	for _, step := range args[1].Elements() {
		if err != nil || step.IsNull() {
			return "", err
		}
		doc = doc.Child(step.AsText())
		err = c.Work(len(doc))
	}
	return doc, err
}

func getScalar(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	part, err := byKeys(c, args)
	if err != nil {
		return datum.Null, err
	}
	return scalarOf(part, c.Result)
}

// hasKey is the operator ? for the last argument, in the part that the keys before it select.
func hasKey(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	last := len(args) - 1
	if args[last].Kind() != datum.KindText {
		return datum.Null, invalid("the last key must be a text, not %s", c.Args[last])
	}
	part, err := byKeys(c, args[:last])
	if part == "" {
		return datum.Null, err
	}
	return datum.Bool(part.Has(args[last].AsText())), err
}
