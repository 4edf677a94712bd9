package jsonfn

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has the tests of documents, and the functions that describe them.

func init() {
	for _, doc := range []types.Type{types.JSON, types.JSONB, types.Text} {
		builtin.Register(
			builtin.Function{Name: "?", Args: builtin.Args(doc, types.Text), Result: types.Bool, Eval: hasKey},
			builtin.Function{Name: "?|", Args: builtin.Args(doc, textArray), Result: types.Bool, Fallback: textAsArray, Eval: hasKeys(true)},
			builtin.Function{Name: "?&", Args: builtin.Args(doc, textArray), Result: types.Bool, Fallback: textAsArray, Eval: hasKeys(false)},
		)
	}
	for _, args := range [][]types.Type{
		{types.JSONB, types.JSONB}, {types.JSON, types.JSON}, {types.JSON, types.Text}, {types.Text, types.JSON}, {types.Text, types.Text},
	} {
		builtin.Register(
			builtin.Function{Name: "@>", Args: args, Result: types.Bool, Eval: containing(0, 1)},
			builtin.Function{Name: "<@", Args: args, Result: types.Bool, Eval: containing(1, 0)},
		)
	}
	one := builtin.Args(anyDocument)
	builtin.Register(
		builtin.Function{Name: "json_typeof", Aliases: []string{"jsonb_typeof"}, Args: one, Result: types.Text, Eval: typeOf},
		builtin.Function{Name: "json_array_length", Aliases: []string{"jsonb_array_length"}, Args: one, Result: types.WideInt4, Eval: arrayLength},
		builtin.Function{Name: "json_length", Args: one, Result: types.Int8, Eval: arrayLength},
		builtin.Function{Name: "json_keys", Args: one, Result: textArray, Eval: keysOf},
		builtin.Function{Name: "json_valid", Args: one, Result: types.Bool, Eval: isValid},
		builtin.Function{Name: "jsonb_pretty", Args: one, Result: types.Text, Eval: pretty},
	)
}

// hasKeys is ?| if one key that is present decides, and ?& if one that is missing does.
func hasKeys(decisive bool) evalFunc {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		doc, err := document(c, args, 0)
		for _, key := range args[1].Elements() {
			if err != nil || !key.IsNull() && doc.Has(key.AsText()) == decisive {
				return datum.Bool(decisive), err
			}
			err = c.Work(len(doc))
		}
		return datum.Bool(!decisive), err
	}
}

// pattern is the part that the previous row was tested for, which is usually a constant.
type pattern struct {
	text  string
	value jsonb.Value
}

func containing(whole, part int) evalFunc {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		p, _ := c.Cache.(*pattern)
		if p == nil || p.text != args[part].AsText() {
			text := strings.Clone(args[part].AsText())
			value, err := parse(c, text)
			if err != nil {
				return datum.Null, err
			}
			if p = (&pattern{text, value}); len(text) <= smallBytes {
				c.Cache = p
			}
		}
		doc, err := parsed(c, args, whole)
		if err != nil {
			return datum.Null, err
		}
		found, err := doc.ContainsUntil(&p.value, c.Step)
		return datum.Bool(found), err
	}
}

func typeOf(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	doc, err := document(c, args, 0)
	return datum.Text(doc.Kind().String()), err
}

func arrayLength(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	doc, err := document(c, args, 0)
	if err == nil && doc.Kind() != jsonb.Array {
		err = invalid("cannot get array length of JSON of the type %s", doc.Kind())
	}
	return datum.Int(int64(doc.Len())), err
}

func keysOf(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	items, err := binary.items(c, args, jsonb.Object)
	var keys datum.ListBuilder
	for items.Next() {
		keys.Add(asText(items.Key))
	}
	return keys.List(), err
}

func isValid(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if args[0].Kind() != datum.KindText {
		return datum.Bool(true), nil
	}
	_, err := jsonb.Check(args[0].AsText())
	return datum.Bool(err == nil), c.Work(args[0].Size())
}

func pretty(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	const indent = 4
	v, err := parsed(c, args, 0)
	if err == nil {
		err = reserve(c, v.TextBytes(indent))
	}
	if err != nil {
		return datum.Null, err
	}
	return datum.Text(string(v.AppendPretty(nil, 0))), nil
}
