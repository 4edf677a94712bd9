package jsonfn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has the functions that read objects as typed rows. Their row type is Call.Result: the binder takes it from
// the column definition list, or from the first argument of the populate functions. The value of that argument, if it
// is not NULL, supplies the fields that an object lacks.

func init() {
	firstType := func(args []builtin.Argument) (types.Type, error) {
		if !args[0].Type.Is(types.Record) {
			return types.Type{}, dberr.New(dberr.Unsupported, "the first argument must be a row of a table, as in NULL::messages")
		}
		return args[0].Type, nil
	}
	one, two := builtin.Args(anyDocument), builtin.Args(types.Any, anyDocument)
	for _, f := range flavors {
		to, populate := f.prefix+"_to_record", f.prefix+"_populate_record"
		builtin.Register(
			builtin.Function{Name: to, Args: one, Result: types.Record, Eval: f.record(to)},
			builtin.Function{Name: to + "set", Args: one, Result: types.Record, Rows: f.records(to + "set")},
			builtin.Function{Name: populate, Args: two, Result: types.Record, ResultOf: firstType, CalledOnNull: true, Eval: f.record(populate)},
			builtin.Function{Name: populate + "set", Args: two, Result: types.Record, ResultOf: firstType, CalledOnNull: true, Rows: f.records(populate + "set")},
		)
	}
}

// source returns the row of defaults and the document, which is missing if it is NULL.
func (f flavor) source(c *builtin.Call, args []datum.Datum, name string) (base datum.Datum, doc jsonb.Text, err error) {
	if len(c.Result.Fields) == 0 {
		return datum.Null, "", dberr.New(dberr.InvalidSQL,
			"a column definition list is required for functions returning \"record\": call it in FROM, as in %s(…) AS r (id INT, …)", name)
	}
	last := len(args) - 1
	if last > 0 {
		base = args[0]
	}
	if !args[last].IsNull() {
		doc, err = f.document(c, args, last)
	}
	return base, doc, err
}

func (f flavor) record(name string) evalFunc {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		base, doc, err := f.source(c, args, name)
		switch {
		case doc == "":
			return base, err
		case doc.Kind() != jsonb.Object:
			return datum.Null, invalid("cannot call %s on JSON of the type %s: an object is needed", name, doc.Kind())
		}
		return recordOf(c, doc, c.Result, base)
	}
}

func (f flavor) records(name string) rowsFunc {
	return func(c *builtin.Call, args []datum.Datum) (builtin.Iterator, error) {
		base, doc, err := f.source(c, args, name)
		if doc != "" && doc.Kind() != jsonb.Array {
			return nil, invalid("cannot call %s on a non-array", name)
		}
		items := doc.Items()
		return func() (datum.Datum, bool, error) {
			if !items.Next() {
				return datum.Null, false, nil
			}
			if items.Value.Kind() != jsonb.Object {
				return datum.Null, false, invalid("argument of %s must be an array of objects", name)
			}
			row, err := recordOf(c, items.Value, c.Result, base)
			return row, err == nil, err
		}, err
	}
}

func recordOf(c *builtin.Call, object jsonb.Text, t types.Type, base datum.Datum) (datum.Datum, error) {
	var row datum.ListBuilder
	for _, field := range t.Fields {
		value, err := datum.Null, c.Work(len(object))
		if !base.IsNull() {
			value, base = base.Cut()
		}
		if member := object.Member(field.Name); member != "" && err == nil {
			value, err = valueOf(c, member, field.Type)
		}
		if err == nil {
			err = c.Grow(row.Size()+value.Size(), value.Size())
		}
		if err != nil {
			return datum.Null, err
		}
		row.Add(value)
	}
	return row.List(), nil
}

// valueOf converts a part of a document to any type.
func valueOf(c *builtin.Call, part jsonb.Text, t types.Type) (datum.Datum, error) {
	switch kind := part.Kind(); {
	case kind == jsonb.Null:
		return datum.Null, nil
	case isBinary(t):
		return normalize(c, string(part))
	case t.IsDocument():
		return asDocument(part), nil
	case t.Is(types.Text): // not cut to its length, so that a column refuses a text that is too long
		return types.Type{ID: t.ID, Modifier: types.Modifier{Padded: t.Padded}}.Fit(asText(part))
	case kind == jsonb.Object && len(t.Fields) > 0:
		return recordOf(c, part, t, datum.Null)
	case kind == jsonb.Array && t.IsArray():
		return arrayOf(c, part, *t.Elem)
	}
	d, err := t.Parse(part.Unquoted()) // unlike a cast, it does not round a number
	if err != nil {
		return datum.Null, err
	}
	return t.Fit(d)
}

func arrayOf(c *builtin.Call, array jsonb.Text, elem types.Type) (datum.Datum, error) {
	var list datum.ListBuilder
	for items := array.Items(); items.Next(); {
		element, err := valueOf(c, items.Value, elem)
		if err == nil {
			err = c.Grow(list.Size()+element.Size(), element.Size())
		}
		if err != nil {
			return datum.Null, err
		}
		list.Add(element)
	}
	return list.List(), nil
}
