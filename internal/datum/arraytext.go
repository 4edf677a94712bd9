package datum

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
)

// This file reads and writes PostgreSQL's text forms of arrays, {a,"b c",NULL}, and of records, (a,"b c",).

const listSpaces = " \t\n\r\v\f"

// AppendArray appends the text form of an array. format appends that of an element.
func AppendArray(dst []byte, d Datum, format func(dst []byte, element Datum) []byte) []byte {
	dst = append(dst, '{')
	for i, element := range d.Elements() {
		if i > 0 {
			dst = append(dst, ',')
		}
		switch from := len(dst); element.kind {
		case KindNull:
			dst = append(dst, "NULL"...)
		case KindBool:
			dst = append(dst, strconv.FormatBool(element.AsBool())[0])
		default:
			dst = format(dst, element)
			if nested := element.kind == KindList && dst[from] == '{'; !nested && needsQuotes(dst[from:]) {
				dst = quoteTail(dst, from, '\\')
			}
		}
	}
	return append(dst, '}')
}

func needsQuotes(element []byte) bool {
	return len(element) == 0 || bytes.EqualFold(element, []byte("null")) || bytes.ContainsAny(element, `{},"\`+listSpaces)
}

// AppendRecord appends the text form of a record. format appends that of field i.
func AppendRecord(dst []byte, d Datum, format func(dst []byte, i int, field Datum) []byte) []byte {
	dst = append(dst, '(')
	for i, field := range d.Elements() {
		if i > 0 {
			dst = append(dst, ',')
		}
		if field.IsNull() {
			continue
		}
		from := len(dst)
		dst = format(dst, i, field)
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

func (r *listReader) end(d Datum, err error) (Datum, error) {
	if err == nil && strings.TrimLeft(r.rest, listSpaces) != "" {
		return Null, r.malformed("there is text after the closing bracket")
	}
	return d, err
}

// arrayBounds is the optional prefix of an array that states its bounds, as in [1:2]={a,b}.
var arrayBounds = regexp.MustCompile(`^(\[[-+0-9:]+\]\s*)+=`)

// ElementSyntax says how the elements of an array are read.
type ElementSyntax struct {
	Parse func(text string) (Datum, error)
	// Type is the column type that is nearest to that of the elements. If they are arrays, Inner describes theirs instead.
	Type  catalog.Type
	Inner *ElementSyntax
}

// ParseArray also accepts a JSON array, which is how HTTP clients send a list as one parameter.
func ParseArray(text string, t *ElementSyntax) (Datum, error) {
	r := listReader{kind: "array", text: text, rest: strings.TrimLeft(text, listSpaces)}
	if !strings.HasPrefix(r.rest, "[") {
		return r.end(r.array(t))
	}
	doc, err := jsonb.Check(text)
	switch {
	case err == nil:
		return r.jsonArray(t, doc)
	case arrayBounds.MatchString(r.rest):
		return Null, dberr.New(dberr.Unsupported, "an array literal cannot state its bounds: arrays always start at 1, so write {a,b}")
	}
	return Null, r.malformed("it begins with [ and is not a JSON array")
}

func (r *listReader) jsonArray(t *ElementSyntax, doc jsonb.Text) (Datum, error) {
	var list ListBuilder
	for items := doc.Items(); items.Next(); {
		element, ok, err := t.fromJSON(items.Value)
		if !ok {
			err = r.malformed("an element is an array or an object, not a value of type " + t.Type.Kind.Name())
		}
		if err != nil {
			return Null, err
		}
		list.Add(element)
	}
	return list.List(), nil
}

func (r *listReader) array(t *ElementSyntax) (Datum, error) {
	if !r.take("{") {
		return Null, r.malformed("an array is written like {a,b} or [1,2]")
	}
	var list ListBuilder
	for more := !r.take("}"); more; {
		element, err := r.element(t)
		if err != nil {
			return Null, err
		}
		list.Add(element)
		if more = r.take(","); !more && !r.take("}") {
			return Null, r.malformed("a comma or a closing brace must follow an element")
		}
	}
	return list.List(), nil
}

func (r *listReader) element(t *ElementSyntax) (Datum, error) {
	r.rest = strings.TrimLeft(r.rest, listSpaces)
	if strings.HasPrefix(r.rest, "{") {
		if t.Inner == nil {
			return Null, r.malformed("it has more dimensions than its type; write ARRAY[ARRAY[…]]")
		}
		return r.array(t.Inner)
	}
	text, literal, err := r.elementText()
	switch {
	case err != nil:
		return Null, err
	case !literal && strings.EqualFold(text, "null"):
		return Null, nil
	case !literal && text == "":
		return Null, r.malformed(`an element is missing; write "" for an empty string`)
	case t.Inner != nil:
		return Null, r.malformed("it has fewer dimensions than its type")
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

// ParseRecord reads a record of so many fields. parse reads field i.
func ParseRecord(text string, fields int, parse func(i int, text string) (Datum, error)) (Datum, error) {
	r := listReader{kind: "record", text: text, rest: text}
	if !r.take("(") {
		return Null, r.malformed("a record is written like (a,b)")
	}
	var list ListBuilder
	for i := range fields {
		value, err := r.field(func(text string) (Datum, error) { return parse(i, text) })
		if err != nil {
			return Null, err
		}
		list.Add(value)
		if last := i == fields-1; last && !r.take(")") || !last && !r.take(",") {
			return Null, r.malformed(fmt.Sprintf("the record has %d fields", fields))
		}
	}
	return r.end(list.List(), nil)
}

// field reads up to the next comma or parenthesis outside quotes. An empty field is NULL, and spaces count.
func (r *listReader) field(parse func(string) (Datum, error)) (Datum, error) {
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
			return Null, nil
		default:
			r.rest = s[i:]
			return parse(string(text))
		}
	}
	return Null, r.malformed("a quote or a parenthesis is not closed")
}
