package types

import (
	"strconv"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// This file gives the text forms of arrays and records, whose syntax is in package datum, the types of their parts.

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
	return datum.AppendArray(dst, d, t.Elem.Format)
}

func formatRecord(dst []byte, t Type, d datum.Datum) []byte {
	return datum.AppendRecord(dst, d, func(dst []byte, i int, field datum.Datum) []byte { return t.Fields[i].Type.FormatPart(dst, field) })
}

func parseArray(t Type, text string) (datum.Datum, error) {
	return datum.ParseArray(text, t.Elem.elementSyntax())
}

func (t Type) elementSyntax() *datum.ElementSyntax {
	if t.IsArray() {
		return &datum.ElementSyntax{Parse: t.Parse, Inner: t.Elem.elementSyntax()}
	}
	return &datum.ElementSyntax{Parse: t.Parse, Type: t.valueType()}
}

func parseRecord(t Type, text string) (datum.Datum, error) {
	if len(t.Fields) == 0 {
		return datum.Null, dberr.New(dberr.Unsupported, "input of anonymous composite types is not implemented")
	}
	return datum.ParseRecord(text, len(t.Fields), func(i int, text string) (datum.Datum, error) { return t.Fields[i].Type.Parse(text) })
}
