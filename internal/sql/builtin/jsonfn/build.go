package jsonfn

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has the functions that make documents from SQL values. The spacing of json results is PostgreSQL's.

func init() {
	one := builtin.Args(types.Any)
	for _, f := range flavors {
		builtin.Register(
			builtin.Function{Name: "to_" + f.prefix, Args: one, Result: f.typ, Eval: f.toJSON},
			builtin.Function{Name: f.prefix + "_build_array", Args: one, Variadic: true, CalledOnNull: true, Result: f.typ, Eval: f.buildArray},
			builtin.Function{Name: f.prefix + "_build_object", Args: one, Variadic: true, CalledOnNull: true, Result: f.typ, Eval: f.buildObject},
		)
	}
	builtin.Register(
		builtin.Function{Name: "row_to_json", Aliases: []string{"array_to_json"}, Args: one, Result: types.JSON, Eval: plain.toJSON},
		builtin.Function{Name: "json_array", Args: one, Variadic: true, CalledOnNull: true, Result: types.JSON, Eval: plain.buildArray},
		builtin.Function{Name: "json_object", Args: one, Variadic: true, CalledOnNull: true, Result: types.JSON, Eval: objectOfEither},
		builtin.Function{Name: "jsonb_object", Args: one, Result: types.JSONB, Eval: binary.objectOfArrays},
		builtin.Function{Name: "jsonb_object", Args: builtin.Args(types.Any, types.Any), Result: types.JSONB, Eval: binary.objectOfArrays},
	)
}

// writer is the Cache of a call that converts its arguments to JSON.
type writer struct {
	encoders []func(dst []byte, d datum.Datum) []byte
	scratch  []byte
}

func writerOf(c *builtin.Call) *writer {
	w, ok := c.Cache.(*writer)
	if !ok {
		w = &writer{scratch: make([]byte, 0, 256)}
		for _, t := range c.Args {
			w.encoders = append(w.encoders, t.JSONEncoder())
		}
		c.Cache = w
	}
	return w
}

// value appends argument i. It charges the document after each argument, because many arguments can be one long value.
func (w *writer) value(c *builtin.Call, dst []byte, args []datum.Datum, i int) ([]byte, error) {
	if err := reserve(c, c.Args[i].JSONBytes(args[i])); err != nil {
		return dst, err
	}
	before := len(dst)
	dst = w.encoders[i](dst, args[i])
	return dst, c.Grow(len(dst), len(dst)-before)
}

// member appends argument i as a name, which must not be NULL, and the next one as its value.
func (w *writer) member(c *builtin.Call, dst []byte, args []datum.Datum, i int) ([]byte, error) {
	if args[i].Kind() == datum.KindTimestamp {
		dst = w.encoders[i](dst, args[i])
	} else {
		name, err := textOf(c, c.Args[i], args[i])
		if err != nil {
			return dst, err
		}
		dst = jsonb.AppendString(dst, name)
	}
	return w.value(c, append(dst, " : "...), args, i+1)
}

// reuse keeps a buffer for the next row, unless it is too large to stay with a cached plan.
func (w *writer) reuse(buffer []byte) []byte {
	if cap(buffer) <= 4*smallBytes {
		w.scratch = buffer[:0]
	}
	return buffer
}

func (f flavor) toJSON(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	w := writerOf(c)
	out, err := w.value(c, w.scratch, args, 0)
	if err != nil {
		return datum.Null, err
	}
	return f.result(c, w.reuse(out))
}

func (f flavor) buildArray(c *builtin.Call, args []datum.Datum) (_ datum.Datum, err error) {
	w := writerOf(c)
	out := append(w.scratch, '[')
	for i := range args {
		if i > 0 {
			out = append(out, ", "...)
		}
		if out, err = w.value(c, out, args, i); err != nil {
			return datum.Null, err
		}
	}
	return f.result(c, w.reuse(append(out, ']')))
}

func (f flavor) buildObject(c *builtin.Call, args []datum.Datum) (_ datum.Datum, err error) {
	if len(args)%2 != 0 {
		return datum.Null, invalid("the arguments of %s_build_object must be pairs: a name and its value", f.prefix)
	}
	w := writerOf(c)
	out := append(w.scratch, '{')
	for i := 0; i < len(args); i += 2 {
		if args[i].IsNull() {
			return datum.Null, invalid("argument %d cannot be null: object keys should be text", i+1)
		}
		if i > 0 {
			out = append(out, ", "...)
		}
		if out, err = w.member(c, out, args, i); err != nil {
			return datum.Null, err
		}
	}
	return f.result(c, w.reuse(append(out, '}')))
}

// objectOfEither is json_object: PostgreSQL's function of one or two arrays, and otherwise json_build_object.
func objectOfEither(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	isArray := func(i int) bool {
		return c.Args[i].IsArray() || args[i].Kind() == datum.KindText && strings.HasPrefix(strings.TrimSpace(args[i].AsText()), "{")
	}
	switch {
	case len(args) != 1 && (len(args) != 2 || !isArray(0) || !isArray(1) && !args[1].IsNull()):
		return plain.buildObject(c, args)
	case slices.ContainsFunc(args, datum.Datum.IsNull):
		return datum.Null, nil
	}
	return plain.objectOfArrays(c, args)
}

// objectOfArrays makes an object of strings from an array of names and one of values, or from one array that has
// names and values in turn or in pairs.
func (f flavor) objectOfArrays(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	names, err := textElements(c, args, 0)
	var values datum.Datum
	if err == nil && len(args) == 2 {
		values, err = textElements(c, args, 1)
	} else if err == nil {
		names, values, err = splitPairs(names)
	}
	if err != nil {
		return datum.Null, err
	}
	if names.Len() != values.Len() {
		return datum.Null, invalid("mismatched array dimensions")
	}
	out := []byte{'{'}
	for i, name := range names.Elements() {
		if name.IsNull() {
			return datum.Null, invalid("null value not allowed for object key")
		}
		if i > 0 {
			out = append(out, ", "...)
		}
		var value datum.Datum
		value, values = values.Cut()
		out = types.Text.AppendJSON(append(jsonb.AppendString(out, name.AsText()), " : "...), value)
	}
	return f.result(c, append(out, '}'))
}

// textElements converts argument i to an array of texts, or of arrays of them, by way of its text form.
func textElements(c *builtin.Call, args []datum.Datum, i int) (datum.Datum, error) {
	text, err := textOf(c, c.Args[i], args[i])
	if err != nil {
		return datum.Null, err
	}
	if len(args) == 1 && strings.HasPrefix(strings.TrimLeft(strings.TrimPrefix(strings.TrimSpace(text), "{"), " "), "{") {
		return types.ArrayOf(textArray).Parse(text)
	}
	return textArray.Parse(text)
}

func splitPairs(list datum.Datum) (_, _ datum.Datum, err error) {
	var names, values datum.ListBuilder
	for list.Len() > 0 {
		var name, value datum.Datum
		switch name, list = list.Cut(); {
		case name.Kind() == datum.KindList && name.Len() != 2:
			return datum.Null, datum.Null, dberr.New(dberr.InvalidArgument, "array must have two columns").With(dberr.FieldState, "2202E")
		case name.Kind() == datum.KindList:
			pair := name.AsList()
			name, value = pair[0], pair[1]
		case list.Len() == 0:
			return datum.Null, datum.Null, invalid("array must have even number of elements")
		default:
			value, list = list.Cut()
		}
		names.Add(name)
		values.Add(value)
	}
	return names.List(), values.List(), nil
}
