package types

import (
	"cmp"
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// Arrays and records hold their values as datum.KindList. Results carry both as JSON, except arrays
// that are Native.

const (
	arrayID  ID = "array"
	recordID ID = "record"
)

// Record is a record with any fields, as function declarations name it.
var Record = Type{ID: recordID}

func init() {
	define(Definition{
		ID: arrayID, Name: "array", Category: CategoryArray, Kind: datum.KindList, Column: catalog.JSON,
		Compare: listComparator, AppendKey: appendListKey, AppendJSON: appendListJSON,
		Parse: parseArray, Format: formatArray, Fit: fitList,
	})
	define(Definition{
		ID: recordID, Name: "record", OID: catalog.OIDRecord, Category: CategoryPseudo, Kind: datum.KindList, Column: catalog.JSON,
		Compare: listComparator, AppendKey: appendListKey, AppendJSON: appendListJSON,
		Parse: parseRecord, Format: formatRecord, Fit: fitList,
	})
	delete(spellings, string(arrayID))
}

// ArrayOf is the type of arrays of elem.
func ArrayOf(elem Type) Type { return Type{ID: arrayID, Elem: &elem} }

// NativeIf sets Modifier.Native of an array if native is true.
func (t Type) NativeIf(native bool) Type {
	t.Native = t.Native || native && t.IsArray()
	return t
}

// isNative reports whether results carry t as an array, which needs elements that a column can hold.
func (t Type) isNative() bool {
	if !t.IsArray() || !t.Native && !t.Elem.IsEnum() {
		return false
	}
	def := t.Elem.Definition()
	return def.Kind != datum.KindList && def.Column != 0 && t.Elem.CatalogOID == 0 && catalog.ArrayOf(t.Elem.valueType()).Check() == nil
}

// RecordOf is the type of records with these fields.
func RecordOf(fields ...Field) Type { return Type{ID: recordID, Fields: fields} }

// IsArray reports whether t is an array type.
func (t Type) IsArray() bool { return t.ID == arrayID }

// Base is the type of the innermost elements of an array, and t itself for any other type.
func (t Type) Base() Type {
	for t.Elem != nil {
		t = *t.Elem
	}
	return t
}

// Part is the type of element i of an array, or of field i of a record.
func (t Type) Part(i int) Type {
	if t.Elem != nil {
		return *t.Elem
	}
	return t.Fields[i].Type
}

// listComparator orders by the first parts that differ, with NULL last, and then by length.
func listComparator(t Type) func(a, b datum.Datum) int {
	parts := make([]func(a, b datum.Datum) int, max(len(t.Fields), 1))
	for i := range parts {
		if t.Elem != nil || len(t.Fields) > 0 {
			parts[i] = t.Part(i).Comparator()
		}
	}
	return func(a, b datum.Datum) int {
		for i := 0; a.Len() > 0 && b.Len() > 0; i++ {
			var x, y datum.Datum
			x, a = a.Cut()
			y, b = b.Cut()
			switch {
			case x.IsNull() && y.IsNull():
			case x.IsNull():
				return 1
			case y.IsNull():
				return -1
			default:
				if order := parts[min(i, len(parts)-1)](x, y); order != 0 {
					return order
				}
			}
		}
		return cmp.Compare(a.Len(), b.Len())
	}
}

func appendListKey(dst []byte, t Type, d datum.Datum) []byte {
	dst = binary.AppendUvarint(dst, uint64(d.Len()))
	for i, part := range d.Elements() {
		dst = t.Part(i).KeyEncoder()(dst, part)
	}
	return dst
}

func fitList(t Type, d datum.Datum) (datum.Datum, error) {
	var list datum.ListBuilder
	for i, part := range d.Elements() {
		part, err := t.Part(i).Fit(part)
		if err != nil {
			return datum.Null, err
		}
		list.Add(part)
	}
	return list.List(), nil
}
