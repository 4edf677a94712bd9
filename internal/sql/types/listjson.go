package types

import (
	"bytes"
	"math"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
)

// Arrays and records have two JSON forms: that of to_json, and that in which results carry arrays.

// JSONEncoder returns AppendJSON with the work that depends only on the type done in advance.
func (t Type) JSONEncoder() func(dst []byte, d datum.Datum) []byte {
	def := t.Definition()
	if def.Kind == datum.KindList {
		return listEncoder(t, Type.JSONEncoder)
	}
	return func(dst []byte, d datum.Datum) []byte {
		if def.AppendJSON == nil || d.IsNull() {
			return t.AppendJSON(dst, d)
		}
		return def.AppendJSON(dst, t, d)
	}
}

func appendListJSON(dst []byte, t Type, d datum.Datum) []byte { return t.JSONEncoder()(dst, d) }

// JSONBytes estimates the length of either JSON form of a large array or record, so that it can be reserved: numbers
// and the names of fields take far more room there. It is 0 for other values, whose JSON can be charged afterwards.
func (t Type) JSONBytes(d datum.Datum) int {
	const smallBytes = 16 << 10
	if d.Kind() != datum.KindList || d.Size() < smallBytes {
		return 0
	}
	return jsonBytes(&t, d)
}

func jsonBytes(t *Type, d datum.Datum) int {
	const scalarBytes = 24
	switch d.Kind() {
	case datum.KindNull, datum.KindText:
		return len("null,") + d.Size()
	case datum.KindList:
		n := len("[],")
		for i, part := range d.Elements() {
			if t.Elem != nil {
				n += jsonBytes(t.Elem, part)
			} else {
				n += len(t.Fields[i].Name) + len(`"":`) + jsonBytes(&t.Fields[i].Type, part)
			}
			if n > estimateMax {
				return estimateMax
			}
		}
		return n
	}
	return scalarBytes + 4*d.Size()
}

type encoder = func(dst []byte, d datum.Datum) []byte

// listEncoder writes an array as a JSON array and a record as an object, with the encoders of their parts.
func listEncoder(t Type, encoderOf func(Type) encoder) encoder {
	var parts []encoder
	var labels [][]byte
	brackets := "{}"
	if t.IsArray() {
		parts, labels, brackets = []encoder{encoderOf(*t.Elem)}, [][]byte{nil}, "[]"
	}
	for _, field := range t.Fields {
		parts = append(parts, encoderOf(field.Type))
		labels = append(labels, append(jsonb.AppendString(nil, field.Name), ':'))
	}
	return func(dst []byte, d datum.Datum) []byte {
		if d.IsNull() {
			return append(dst, "null"...)
		}
		dst = append(dst, brackets[0])
		for i, part := range d.Elements() {
			if i > 0 {
				dst = append(dst, ',')
			}
			i = min(i, len(parts)-1)
			dst = parts[i](append(dst, labels[i]...), part)
		}
		return append(dst, brackets[1])
	}
}

// AppendResultJSON appends a value as the released protocols carry it in an array. Unlike to_json, this uses the
// compact form of package jsonb, and the text form of timestamps, from which the gateway builds PostgreSQL's arrays.
func (t Type) AppendResultJSON(dst []byte, d datum.Datum) []byte { return resultEncoder(t)(dst, d) }

func resultEncoder(t Type) encoder {
	if t.Definition().Kind == datum.KindList {
		return listEncoder(t, resultEncoder)
	}
	return t.appendResultScalar
}

func (t Type) appendResultScalar(dst []byte, d datum.Datum) []byte {
	switch d.Kind() {
	case datum.KindText:
		if t.IsDocument() {
			return jsonb.Trusted(d.AsText()).AppendCompact(dst)
		}
		return jsonb.AppendCompactString(dst, d.AsText())
	case datum.KindFloat:
		if f := d.AsFloat(); !math.IsNaN(f) && !math.IsInf(f, 0) {
			return jsonb.AppendCompactFloat(dst, f)
		}
	case datum.KindDecimal:
		from := len(dst)
		if dst = datum.AppendText(dst, d, catalog.Numeric); !bytes.Contains(dst[from:], []byte(".")) {
			dst = append(dst, ".0"...)
		}
		return dst
	case datum.KindTimestamp:
		return append(t.Format(append(dst, '"'), d), '"')
	case datum.KindBytes:
		return appendEscapedBytes(dst, d.AsText())
	case datum.KindEmbedding:
		var elements datum.ListBuilder
		for _, f := range d.AsEmbedding() {
			elements.Add(datum.Float(float64(f)))
		}
		return ArrayOf(Float4).AppendResultJSON(dst, elements.List())
	}
	return t.AppendJSON(dst, d)
}

// appendEscapedBytes writes a JSON string that has \xNN for quotes, backslashes and bytes outside printable ASCII.
func appendEscapedBytes(dst []byte, s string) []byte {
	const digits = "0123456789ABCDEF"
	dst = append(dst, '"')
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '\\' || c == '\'' || c == '"' {
			dst = append(dst, '\\', '\\', 'x', digits[c>>4], digits[c&15])
		} else {
			dst = append(dst, c)
		}
	}
	return append(dst, '"')
}

// resultArrayOID is the type that PostgreSQL clients are told for an array. Zero makes it jsonb.
func resultArrayOID(t Type) uint32 {
	element := t.Base()
	switch {
	case t.CatalogOID != 0:
		return t.CatalogOID
	case catalog.ArrayOID(element.CatalogOID) != 0:
		return catalog.ArrayOID(element.CatalogOID)
	case element.Is(Bytea):
	case t.Elem.IsArray() || element.Is(Vector):
		return 0
	case element.Wide:
		element = Int8
	case element.Is(Interval) || element.Is(Unknown):
		element = Text
	}
	return catalog.ResultArrayOID(element.Definition().OID)
}
