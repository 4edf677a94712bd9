package types

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
)

// This file reads and writes PostgreSQL's text forms of arrays, {a,"b c",NULL}, and of records, (a,"b c",).

const listSpaces = " \t\n\r\v\f"

// FormatPart appends a value as it appears in an array or a record, before any quoting. That is its text form, except
// that a boolean is t or f.
func (t Type) FormatPart(dst []byte, d datum.Datum) []byte {
	if d.Kind() == datum.KindBool {
		return append(dst, strconv.FormatBool(d.AsBool())[0])
	}
	return t.Format(dst, d)
}

// estimateMax ends the estimate of a size. It is above the limit of a value.
const estimateMax = 1 << 29

// FormatBytes bounds the length of the text form of a value. Reserve it before formatting a record: each level of
// nesting doubles the quotes within it.
func FormatBytes(d datum.Datum) int {
	const scalarMax = 64
	switch d.Kind() {
	case datum.KindNull:
		return len("NULL")
	case datum.KindText:
		return d.Size()
	case datum.KindList:
		n := len("{}")
		for _, part := range d.Elements() {
			size := FormatBytes(part)
			if part.Kind() == datum.KindText || part.Kind() == datum.KindList {
				size *= 2
			}
			if n += size + len(`"",`); n > estimateMax {
				return estimateMax
			}
		}
		return n
	}
	return scalarMax + 4*d.Size()
}

func formatArray(dst []byte, t Type, d datum.Datum) []byte {
	dst = append(dst, '{')
	for i, element := range d.Elements() {
		if i > 0 {
			dst = append(dst, ',')
		}
		if element.IsNull() {
			dst = append(dst, "NULL"...)
			continue
		}
		from := len(dst)
		dst = t.Elem.FormatPart(dst, element)
		text := dst[from:]
		if !t.Elem.IsArray() && (len(text) == 0 || bytes.EqualFold(text, []byte("null")) || bytes.ContainsAny(text, `{},"\`+listSpaces)) {
			dst = quoteTail(dst, from, '\\')
		}
	}
	return append(dst, '}')
}

func formatRecord(dst []byte, t Type, d datum.Datum) []byte {
	dst = append(dst, '(')
	for i, field := range d.Elements() {
		if i > 0 {
			dst = append(dst, ',')
		}
		if field.IsNull() {
			continue
		}
		from := len(dst)
		dst = t.Fields[i].Type.FormatPart(dst, field)
		if text := dst[from:]; len(text) == 0 || bytes.ContainsAny(text, `(),"\`+listSpaces) {
			dst = quoteTail(dst, from, '"')
		}
	}
	return append(dst, ')')
}

// quoteTail puts dst[from:] in quotes. It doubles backslashes and writes escape before each quote.
func quoteTail(dst []byte, from int, escape byte) []byte {
	text := string(dst[from:])
	dst = append(dst[:from], '"')
	for i := range len(text) {
		switch text[i] {
		case '"':
			dst = append(dst, escape)
		case '\\':
			dst = append(dst, '\\')
		}
		dst = append(dst, text[i])
	}
	return append(dst, '"')
}

// listReader consumes the text of an array or a record.
type listReader struct {
	kind, text, rest string
}

func (r *listReader) malformed(reason string) error {
	return dberr.New(dberr.InvalidArgument, "malformed %s literal: %.64q: %s", r.kind, r.text, reason).With(dberr.FieldState, "22P02")
}

// take skips white space, and then c if it follows.
func (r *listReader) take(c string) (ok bool) {
	r.rest, ok = strings.CutPrefix(strings.TrimLeft(r.rest, listSpaces), c)
	return ok
}

func (r *listReader) end(d datum.Datum, err error) (datum.Datum, error) {
	if err == nil && strings.TrimLeft(r.rest, listSpaces) != "" {
		return datum.Null, r.malformed("there is text after the closing bracket")
	}
	return d, err
}

// arrayBounds is the optional prefix of an array that states its bounds, as in [1:2]={a,b}.
var arrayBounds = regexp.MustCompile(`^(\[[-+0-9:]+\]\s*)+=`)

// parseArray also accepts a JSON array, which is how HTTP clients send a list as one parameter.
func parseArray(t Type, text string) (datum.Datum, error) {
	r := listReader{kind: "array", text: text, rest: strings.TrimLeft(text, listSpaces)}
	if !strings.HasPrefix(r.rest, "[") {
		return r.end(r.array(t))
	}
	doc, err := jsonb.Check(text)
	switch {
	case err == nil:
		return r.jsonArray(t, doc)
	case arrayBounds.MatchString(r.rest):
		return datum.Null, dberr.New(dberr.Unsupported, "an array literal cannot state its bounds: arrays always start at 1, so write {a,b}")
	}
	return datum.Null, r.malformed("it begins with [ and is not a JSON array")
}

func (r *listReader) jsonArray(t Type, doc jsonb.Text) (datum.Datum, error) {
	var list datum.ListBuilder
	for items := doc.Items(); items.Next(); {
		element, err := datum.Null, error(nil)
		switch kind := items.Value.Kind(); {
		case kind >= jsonb.Array && !t.Elem.IsArray() && t.Elem.Category() != CategoryUser:
			err = r.malformed("an element is an array or an object, not a value of type " + t.Elem.String())
		case kind != jsonb.Null:
			element, err = t.Elem.Parse(items.Value.Unquoted())
		}
		if err != nil {
			return datum.Null, err
		}
		list.Add(element)
	}
	return list.List(), nil
}

func (r *listReader) array(t Type) (datum.Datum, error) {
	if !r.take("{") {
		return datum.Null, r.malformed("an array is written like {a,b} or [1,2]")
	}
	var list datum.ListBuilder
	for more := !r.take("}"); more; {
		element, err := r.element(*t.Elem)
		if err != nil {
			return datum.Null, err
		}
		list.Add(element)
		if more = r.take(","); !more && !r.take("}") {
			return datum.Null, r.malformed("a comma or a closing brace must follow an element")
		}
	}
	return list.List(), nil
}

func (r *listReader) element(t Type) (datum.Datum, error) {
	r.rest = strings.TrimLeft(r.rest, listSpaces)
	if strings.HasPrefix(r.rest, "{") {
		if !t.IsArray() {
			return datum.Null, r.malformed("it has more dimensions than its type; write ARRAY[ARRAY[…]]")
		}
		return r.array(t)
	}
	text, literal, err := r.elementText()
	switch {
	case err != nil:
		return datum.Null, err
	case !literal && strings.EqualFold(text, "null"):
		return datum.Null, nil
	case !literal && text == "":
		return datum.Null, r.malformed(`an element is missing; write "" for an empty string`)
	case t.IsArray():
		return datum.Null, r.malformed("it has fewer dimensions than its type")
	}
	return t.Parse(text)
}

// elementText reads one element. literal says that it has quotes or escapes, so that it cannot be NULL.
func (r *listReader) elementText() (text string, literal bool, err error) {
	quoted := r.take(`"`)
	stops := `\",{}`
	if quoted {
		stops = `\"`
	}
	var unescaped []byte
	for {
		i := strings.IndexAny(r.rest, stops)
		if i < 0 || r.rest[i] == '\\' && i+1 == len(r.rest) {
			return "", false, r.malformed("a quote or a brace is not closed")
		}
		if r.rest[i] == '\\' {
			unescaped = append(append(unescaped, r.rest[:i]...), r.rest[i+1])
			r.rest = r.rest[i+2:]
			continue
		}
		if text, r.rest = r.rest[:i], r.rest[i:]; quoted {
			r.rest = r.rest[1:]
		} else {
			text = strings.TrimRight(text, listSpaces)
		}
		return string(unescaped) + text, quoted || unescaped != nil, nil
	}
}

func parseRecord(t Type, text string) (datum.Datum, error) {
	if len(t.Fields) == 0 {
		return datum.Null, dberr.New(dberr.Unsupported, "input of anonymous composite types is not implemented")
	}
	r := listReader{kind: "record", text: text, rest: text}
	if !r.take("(") {
		return datum.Null, r.malformed("a record is written like (a,b)")
	}
	var list datum.ListBuilder
	for i, field := range t.Fields {
		value, err := r.field(field.Type)
		if err != nil {
			return datum.Null, err
		}
		list.Add(value)
		if last := i == len(t.Fields)-1; last && !r.take(")") || !last && !r.take(",") {
			return datum.Null, r.malformed(fmt.Sprintf("the record has %d fields", len(t.Fields)))
		}
	}
	return r.end(list.List(), nil)
}

// field reads up to the next comma or parenthesis outside quotes. An empty field is NULL, and spaces count.
func (r *listReader) field(t Type) (datum.Datum, error) {
	var text []byte
	for i, quoted, s := 0, false, r.rest; i < len(s); i++ {
		switch c := s[i]; {
		case i+1 < len(s) && (c == '\\' || quoted && c == '"' && s[i+1] == '"'):
			i++
			text = append(text, s[i])
		case c == '"':
			quoted = !quoted
		case quoted || c != ',' && c != ')':
			text = append(text, c)
		case i == 0:
			return datum.Null, nil
		default:
			r.rest = s[i:]
			return t.Parse(string(text))
		}
	}
	return datum.Null, r.malformed("a quote or a parenthesis is not closed")
}
