// Package jsonfn declares the functions, operators, casts and aggregates of json and jsonb. Package jsonb does the work
// on documents.
//
// Released programs pass json, jsonb and text to any of these functions, so an argument that is a document is declared
// as types.Any. Text is read as a document, and a value of another type stands for its to_json. A function named
// jsonb_… normalizes such an argument first.
package jsonfn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// anyDocument is the type of an argument that is read with document or parsed.
var anyDocument = types.Any

type evalFunc = func(c *builtin.Call, args []datum.Datum) (datum.Datum, error)

// flavor is what tells json_x from jsonb_x.
type flavor struct {
	prefix string
	typ    types.Type
	binary bool
}

var (
	plain   = flavor{"json", types.JSON, false}
	binary  = flavor{"jsonb", types.JSONB, true}
	flavors = []flavor{plain, binary}
)

// smallBytes is the size up to which memory is not worth charging to the statement.
const smallBytes = 4096

func reserve(c *builtin.Call, bytes int) error {
	if bytes <= smallBytes {
		return nil
	}
	return c.Reserve(bytes)
}

func isBinary(t types.Type) bool { return t.ID == types.JSONB.ID }

// document returns argument i as it was written.
func document(c *builtin.Call, args []datum.Datum, i int) (jsonb.Text, error) {
	d := args[i]
	if err := c.Work(d.Size()); err != nil {
		return "", err
	}
	switch {
	case c.Args[i].IsDocument():
		return jsonb.Trusted(d.AsText()), nil
	case d.Kind() == datum.KindText:
		return jsonb.Check(d.AsText())
	}
	if err := reserve(c, c.Args[i].JSONBytes(d)); err != nil {
		return "", err
	}
	return jsonb.Text(c.Args[i].AppendJSON(nil, d)), nil
}

// document returns argument i, in the normalized form for jsonb.
func (f flavor) document(c *builtin.Call, args []datum.Datum, i int) (jsonb.Text, error) {
	doc, err := document(c, args, i)
	if err != nil || !f.binary || isBinary(c.Args[i]) {
		return doc, err
	}
	d, err := normalize(c, string(doc))
	return jsonb.Text(d.AsText()), err
}

// result makes a value of the flavor's type from a document that was built in a reused buffer.
func (f flavor) result(c *builtin.Call, doc []byte) (datum.Datum, error) {
	if f.binary {
		return normalize(c, string(doc))
	}
	return datum.Text(string(doc)), nil
}

func parse(c *builtin.Call, doc string) (jsonb.Value, error) {
	if err := reserve(c, len(doc)+jsonb.ParsedBytes(doc)); err != nil {
		return jsonb.Value{}, err
	}
	return jsonb.Parse(doc)
}

// parsed returns argument i as a tree.
func parsed(c *builtin.Call, args []datum.Datum, i int) (jsonb.Value, error) {
	if args[i].Kind() == datum.KindText {
		return parse(c, args[i].AsText())
	}
	doc, err := document(c, args, i)
	if err != nil {
		return jsonb.Value{}, err
	}
	return parse(c, string(doc))
}

// written returns a tree as a jsonb value.
func written(c *builtin.Call, v jsonb.Value) (datum.Datum, error) {
	size := v.TextBytes(0)
	if err := reserve(c, size); err != nil {
		return datum.Null, err
	}
	return datum.Text(string(v.Append(make([]byte, 0, size)))), nil
}

func normalize(c *builtin.Call, doc string) (datum.Datum, error) {
	v, err := parse(c, doc)
	if err != nil {
		return datum.Null, err
	}
	return written(c, v)
}

// asDocument returns a part of a document, or NULL if it is missing.
func asDocument(part jsonb.Text) datum.Datum { return datum.TextOrNull(string(part)) }

// asText returns a part of a document as ->> does: a string without its quotes, and NULL for null.
func asText(part jsonb.Text) datum.Datum {
	if part.Kind() == jsonb.Null {
		return datum.Null
	}
	return datum.Text(part.Unquoted())
}

// textOf returns the text form of a value that is not NULL.
func textOf(c *builtin.Call, t types.Type, d datum.Datum) (string, error) {
	if d.Kind() == datum.KindText {
		return d.AsText(), nil
	}
	if err := reserve(c, types.FormatBytes(d)); err != nil {
		return "", err
	}
	return string(t.Format(nil, d)), nil
}

func invalid(format string, args ...any) error {
	return dberr.New(dberr.InvalidArgument, format, args...)
}

// textAsArray is the Fallback of operators that take an array of texts: they also take its text form.
func textAsArray(from, to types.Type) bool { return from.Is(types.Text) && to.IsArray() }

var textArray = types.ArrayOf(types.Text)
