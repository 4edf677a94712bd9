package datum

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
)

// This file converts and compares the arrays of columns, which have one dimension. arraytext.go has their syntax.

// MapList converts each element of a list that is not NULL.
func MapList(d Datum, convert func(Datum) (Datum, error)) (_ Datum, err error) {
	list := ListBuilder{encoded: make([]byte, 0, len(d.s))}
	for _, element := range d.Elements() {
		if !element.IsNull() {
			if element, err = convert(element); err != nil {
				return Null, err
			}
		}
		list.Add(element)
	}
	return list.List(), nil
}

// mapped is MapList for a conversion that cannot fail.
func mapped(d Datum, convert func(Datum) Datum) Datum {
	out, _ := MapList(d, func(element Datum) (Datum, error) { return convert(element), nil })
	return out
}

func toArray(d Datum, t catalog.Type) (Datum, error) {
	if d.kind != KindList {
		return Null, noConversion(d, t)
	}
	return MapList(d, func(element Datum) (Datum, error) {
		if element.kind == KindList {
			return Null, errDimensions()
		}
		return Convert(element, t.Element())
	})
}

func errDimensions() error {
	return dberr.New(dberr.Unsupported, "an array column holds one dimension: store nested arrays as JSONB")
}

func parseArray(t catalog.Type, text string) (Datum, error) {
	element := t.Element()
	syntax := ElementSyntax{Type: element, Parse: func(text string) (Datum, error) { return ParseText(element, text) }}
	if element.Kind == catalog.Bytes && strings.HasPrefix(strings.TrimSpace(text), "[") {
		syntax.Parse = parseJSONBytes
	}
	return ParseArray(text, &syntax)
}

// parseJSONBytes reads a string in a JSON array as BYTES: hexadecimal after \x, and otherwise base64, as responses have it.
func parseJSONBytes(text string) (Datum, error) {
	t := catalog.Type{Kind: catalog.Bytes}
	if strings.HasPrefix(text, `\x`) {
		return parseBytes(t, text)
	}
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return Null, badText(t, text)
	}
	return Bytes(b), nil
}

// fromJSON reads an element of a JSON array. It accepts the forms in which results show dates, times and bytes.
func (e *ElementSyntax) fromJSON(value jsonb.Text) (d Datum, ok bool, err error) {
	kind := conversions[e.Type.Kind].Kind
	switch {
	case value.Kind() == jsonb.Number && (kind == KindTimestamp || kind == KindDate || kind == KindTime):
		if d, err = parseInt(catalog.Type{Kind: catalog.BigInt}, string(value)); err == nil {
			d, err = Convert(d, e.Type)
		}
	case value.Kind() == jsonb.Array && e.Type.Kind == catalog.Bytes:
		var bytes []uint8
		if json.Unmarshal([]byte(value), &bytes) != nil {
			return Null, false, nil
		}
		d = Bytes(bytes)
	case value.Kind() >= jsonb.Array && e.Inner == nil && e.Type.Ordered():
		return Null, false, nil
	case value.Kind() != jsonb.Null:
		d, err = e.Parse(value.Unquoted())
	}
	return d, true, err
}

// compareLists orders by the first elements that differ, with NULL last, and then by length.
func compareLists(a, b Datum) (int, bool) {
	for a.Len() > 0 && b.Len() > 0 {
		var x, y Datum
		x, a = a.Cut()
		y, b = b.Cut()
		switch {
		case x.IsNull() && y.IsNull():
		case x.IsNull():
			return 1, true
		case y.IsNull():
			return -1, true
		default:
			if order, ok := Compare(x, y); order != 0 || !ok {
				return order, ok
			}
		}
	}
	return cmp.Compare(a.Len(), b.Len()), true
}

func appendArrayOf(dst []byte, d Datum, t catalog.Type) []byte {
	return AppendArray(dst, d, func(dst []byte, element Datum) []byte {
		if t.Kind != catalog.Array {
			return AppendText(dst, element, naturalType(element))
		}
		return AppendText(dst, element, t.Element())
	})
}
