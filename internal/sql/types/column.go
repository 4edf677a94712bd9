package types

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// This file maps between the types of expressions and the column types of the catalog, which are also the types of
// results on the released protocols.

// OfColumn is the type of a column's values.
func OfColumn(c *catalog.Column) Type {
	var t Type
	switch c.Type.Kind {
	case catalog.Array:
		t = ArrayOf(OfColumn(c.Element())).NativeIf(true)
	case catalog.Enum:
		t = EnumOf(c.Type.Enum)
	case catalog.Text:
		t = Text
		t.Length, t.Padded = c.Modifier.Length, c.Modifier.Padded
	case catalog.JSON:
		if t = JSON; c.Type.Canonical() {
			t = JSONB
		}
	case catalog.Timestamp:
		if t = Timestamp; c.WithTimeZone {
			t = TimestampTZ
		}
	case catalog.DateTime:
		t = TimestampTZ
		t.DateTime = true
	case catalog.Decimal:
		t = NumericOf(c.Type.Precision, c.Type.Scale)
	case catalog.NumericText:
		t = Text
	case catalog.Embedding:
		t = Vector
		t.Length = uint32(c.Type.Dimension)
	default:
		t = Type{ID: byColumn[c.Type.Kind]}
	}
	return t
}

// Declared is the type of a column in SQL. It differs from OfColumn where values are stored in their text form.
func Declared(c *catalog.Column) Type {
	switch {
	case c.Type.Kind == catalog.NumericText:
		return Numeric
	case c.Type.Elem == catalog.NumericText:
		return ArrayOf(Numeric).NativeIf(true)
	}
	return OfColumn(c)
}

// valueType is the column type whose text form and range are those of t.
func (t Type) valueType() catalog.Type {
	out := catalog.Type{Kind: t.Definition().Column, Enum: t.Enum}
	switch out.Kind {
	case catalog.Decimal:
		if out.Precision, out.Scale = t.Precision, t.Scale; t.Precision == 0 {
			out.Kind = catalog.NumericText
		}
	case catalog.Embedding:
		out.Dimension = uint16(t.Length)
	case catalog.Timestamp:
		if t.ID == "timestamptz" { // naming TimestampTZ would make its definition depend on itself
			out.Kind = catalog.DateTime
		}
	case 0:
		out.Kind = catalog.Text
	}
	return out
}

// ResultColumn describes a result column of type t. Values pass through ResultValue.
func (t Type) ResultColumn(name string) catalog.Column {
	c, def := catalog.Column{Name: name, Type: t.valueType()}, t.Definition()
	switch {
	case t.isNative():
		c = t.Elem.ResultColumn(name)
		if t.Elem.Is(JSONB) {
			c.Type = catalog.JSONB
		} else if t.Elem.Is(Text) {
			c.Modifier.Length = t.Elem.Length
		}
		c.Type, c.PostgresOID = catalog.ArrayOf(c.Type), 0
	case t.Long:
		c.Type.Kind = catalog.BigInt
	case t.Wide:
		c.Type.Kind, c.PostgresOID = catalog.BigInt, def.OID
	case t.Is(TimestampTZ) && !t.DateTime:
		c.Type.Kind, c.WithTimeZone = catalog.Timestamp, true
	case t.Is(Text) && (t.Padded || t.Native):
		c.Modifier = catalog.Modifier{Length: t.Length, Padded: t.Padded}
	case t.Is(JSON) && t.Native:
		c.PostgresOID = def.OID
	case t.Is(Record) && t.Native:
		c.Type.Kind, c.PostgresOID = catalog.Text, def.OID
	case t.IsArray():
		c.PostgresOID = resultArrayOID(t)
	case def.Column == 0 && !t.Is(Unknown):
		c.PostgresOID = def.OID
	}
	return c
}

// Converted reports whether ResultValue may change values of type t.
func (t Type) Converted() bool {
	def := t.Definition()
	return def.Kind != datum.KindOf(t.valueType()) || def.Kind == datum.KindDecimal || t.Padded
}

// ResultValue converts a value to the representation of ResultColumn: arrays and records to JSON, intervals to text.
func (t Type) ResultValue(d datum.Datum) (datum.Datum, error) {
	switch {
	case d.IsNull():
		return d, nil
	case t.isNative() && !t.Elem.Converted():
		return d, nil
	case t.isNative():
		return datum.MapList(d, t.Elem.ResultValue)
	case t.IsArray():
		return datum.Text(string(t.AppendResultJSON(nil, d))), nil
	case t.HasOwnScales() || t.Is(Record) && t.Native:
		return datum.Text(string(t.Format(nil, d))), nil
	case d.Kind() == datum.KindList:
		return datum.Text(string(t.AppendJSON(nil, d))), nil
	case d.Kind() == datum.KindDecimal:
		return datum.Rounded(d, t.valueType())
	case t.Padded:
		return datum.Text(datum.Pad(d.AsText(), int(t.Length))), nil
	case d.Kind() != datum.KindOf(t.valueType()):
		return datum.Text(string(t.Format(nil, d))), nil
	}
	return d, nil
}

// StoredInOrder reports whether keys order the values of t as SQL does, so that storage can compare and sort them. The
// numerics in an array would first need the scale of their column.
func (t Type) StoredInOrder() bool {
	if t.IsArray() {
		return !t.Elem.IsArray() && !t.Elem.Is(Numeric) && t.Elem.StoredInOrder()
	}
	return t.valueType().Ordered()
}

// FieldOIDs are PostgreSQL's types of the fields of a record.
func (t Type) FieldOIDs() []uint32 {
	oids := make([]uint32, len(t.Fields))
	for i, f := range t.Fields {
		if oids[i] = f.Type.Base().Definition().OID; f.Type.IsArray() {
			oids[i] = catalog.ArrayOID(oids[i])
		}
	}
	return oids
}
