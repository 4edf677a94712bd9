package jsonfn

import (
	"unsafe"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has the operators and functions that return a changed copy of a document, always as jsonb.

func init() {
	for _, doc := range []types.Type{types.JSON, types.JSONB} {
		builtin.Register(builtin.Function{Name: "||", Args: builtin.Args(doc, doc), Result: types.JSONB, Eval: modifying(concat)})
		for _, key := range []types.Type{types.Text, types.Int8, textArray} {
			builtin.Register(builtin.Function{Name: "-", Args: builtin.Args(doc, key), Result: types.JSONB, Eval: modifying(remove)})
		}
	}
	for _, doc := range []types.Type{types.JSON, types.JSONB, types.Text} {
		builtin.Register(builtin.Function{Name: "#-", Args: builtin.Args(doc, textArray), Result: types.JSONB, Fallback: textAsArray, Eval: modifying(removePath)})
	}
	args := builtin.Args(anyDocument, types.Any, anyDocument, types.Bool)
	builtin.Register(
		builtin.Function{
			Name: "jsonb_set", Args: args, ArgNames: []string{"jsonb_in", "path", "replacement", "create_if_missing"},
			Defaults: []datum.Datum{datum.Bool(true)}, Result: types.JSONB, Eval: modifying(setting(jsonb.Create, jsonb.Replace)),
		},
		builtin.Function{
			Name: "jsonb_insert", Args: args, ArgNames: []string{"jsonb_in", "path", "replacement", "insert_after"},
			Defaults: []datum.Datum{datum.Bool(false)}, Result: types.JSONB, Eval: modifying(setting(jsonb.InsertAfter, jsonb.InsertBefore)),
		},
	)
	for _, f := range flavors {
		builtin.Register(builtin.Function{Name: f.prefix + "_strip_nulls", Args: builtin.Args(anyDocument), Result: f.typ, Eval: modifying(stripNulls)})
	}
}

// modification changes v, which is args[0].
type modification func(c *builtin.Call, v jsonb.Value, args []datum.Datum) (jsonb.Value, error)

func modifying(change modification) evalFunc {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		v, err := parsed(c, args, 0)
		if err == nil {
			v, err = change(c, v, args)
		}
		if err != nil {
			return datum.Null, err
		}
		return written(c, v)
	}
}

func concat(c *builtin.Call, v jsonb.Value, args []datum.Datum) (jsonb.Value, error) {
	other, err := parsed(c, args, 1)
	return v.Concat(other), err
}

func stripNulls(_ *builtin.Call, v jsonb.Value, _ []datum.Datum) (jsonb.Value, error) {
	return v.StripNulls(), nil
}

func remove(c *builtin.Call, v jsonb.Value, args []datum.Datum) (jsonb.Value, error) {
	switch args[1].Kind() {
	case datum.KindInt:
		return v.DeleteAt(args[1].AsInt())
	case datum.KindText:
		return v.Delete(args[1].AsText())
	}
	keys, err := nonNullTexts(c, args[1])
	if err != nil {
		return v, err
	}
	return v.Delete(keys...)
}

func nonNullTexts(c *builtin.Call, list datum.Datum) ([]string, error) {
	if err := reserve(c, list.Len()*int(unsafe.Sizeof(""))); err != nil {
		return nil, err
	}
	texts := make([]string, 0, list.Len())
	for _, d := range list.Elements() {
		if !d.IsNull() {
			texts = append(texts, d.AsText())
		}
	}
	return texts, nil
}

// changeAt changes v at the path args[1], an array or the text of one.
func changeAt(c *builtin.Call, v jsonb.Value, args []datum.Datum, how jsonb.Change, value jsonb.Value) (jsonb.Value, error) {
	steps, err := textElements(c, args, 1)
	if err != nil {
		return v, err
	}
	path, err := nonNullTexts(c, steps)
	switch {
	case err != nil:
		return v, err
	case len(path) < steps.Len():
		return v, invalid("an element of the path is null")
	}
	return v.ChangeAt(path, how, value)
}

func removePath(c *builtin.Call, v jsonb.Value, args []datum.Datum) (jsonb.Value, error) {
	return changeAt(c, v, args, jsonb.Remove, jsonb.Value{})
}

// setting chooses between two changes by the fourth argument.
func setting(ifTrue, ifFalse jsonb.Change) modification {
	return func(c *builtin.Call, v jsonb.Value, args []datum.Datum) (jsonb.Value, error) {
		value, err := parsed(c, args, 2)
		if err != nil {
			return v, err
		}
		if args[3].AsBool() {
			return changeAt(c, v, args, ifTrue, value)
		}
		return changeAt(c, v, args, ifFalse, value)
	}
}
