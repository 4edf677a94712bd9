package jsonfn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has the functions that return a row for each element or member. They read the document as rows are pulled.

func init() {
	pair := func(value types.Type) types.Type {
		return types.RecordOf(types.Field{Name: "key", Type: types.Text}, types.Field{Name: "value", Type: value})
	}
	one := builtin.Args(anyDocument)
	for _, f := range flavors {
		builtin.Register(
			builtin.Function{
				Name: f.prefix + "_array_elements", Args: one, Result: f.typ, ColumnName: "value",
				Rows: f.expanding(jsonb.Array, func(_, value jsonb.Text) datum.Datum { return asDocument(value) }),
			},
			builtin.Function{
				Name: f.prefix + "_array_elements_text", Args: one, Result: types.Text, ColumnName: "value",
				Rows: f.expanding(jsonb.Array, func(_, value jsonb.Text) datum.Datum { return asText(value) }),
			},
			builtin.Function{
				Name: f.prefix + "_object_keys", Args: one, Result: types.Text,
				Rows: f.expanding(jsonb.Object, func(key, _ jsonb.Text) datum.Datum { return asText(key) }),
			},
			builtin.Function{
				Name: f.prefix + "_each", Args: one, Result: pair(f.typ),
				Rows: f.expanding(jsonb.Object, func(key, value jsonb.Text) datum.Datum { return datum.List(asText(key), asDocument(value)) }),
			},
			builtin.Function{
				Name: f.prefix + "_each_text", Args: one, Result: pair(types.Text),
				Rows: f.expanding(jsonb.Object, func(key, value jsonb.Text) datum.Datum { return datum.List(asText(key), asText(value)) }),
			},
		)
	}
}

type rowsFunc = func(c *builtin.Call, args []datum.Datum) (builtin.Iterator, error)

// items opens args[0], which must be of the given kind.
func (f flavor) items(c *builtin.Call, args []datum.Datum, kind jsonb.Kind) (jsonb.Cursor, error) {
	doc, err := f.document(c, args, 0)
	switch {
	case err != nil:
		return jsonb.Cursor{}, err
	case doc.Kind() == kind:
		return doc.Items(), nil
	case kind == jsonb.Array:
		return jsonb.Cursor{}, invalid("cannot extract elements from JSON of the type %s", doc.Kind())
	}
	return jsonb.Cursor{}, invalid("cannot take the members of JSON of the type %s: an object is needed", doc.Kind())
}

func (f flavor) expanding(kind jsonb.Kind, row func(key, value jsonb.Text) datum.Datum) rowsFunc {
	return func(c *builtin.Call, args []datum.Datum) (builtin.Iterator, error) {
		items, err := f.items(c, args, kind)
		return func() (datum.Datum, bool, error) {
			if !items.Next() {
				return datum.Null, false, nil
			}
			return row(items.Key, items.Value), true, nil
		}, err
	}
}
