package datum

import (
	"fmt"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// Conversions says how the values of a kind of column type are made. Its functions never receive NULL.
type Conversions struct {
	// Kind holds the values. A derived type leaves it out, and gets that of its physical type.
	Kind Kind
	// Parse reads the text form.
	Parse func(t catalog.Type, text string) (Datum, error)
	// Convert assigns a value that is not read by Parse. Default: values of Kind are accepted as they are.
	Convert func(d Datum, t catalog.Type) (Datum, error)
	// Format appends the text form of a derived type.
	Format func(dst []byte, d Datum) []byte
	// Send appends PostgreSQL's binary form of a derived type. Default: that of the physical type.
	Send func(dst []byte, d Datum) []byte
}

var conversions = [256]Conversions{}

// Package variables are initialized before all init functions, which may derive types from these.
var _ = declareBuiltins()

func declareBuiltins() bool {
	for kind, c := range map[catalog.TypeKind]Conversions{
		catalog.Boolean:   {Kind: KindBool, Parse: parseBool},
		catalog.SmallInt:  {Kind: KindInt, Parse: parseInt, Convert: toInt},
		catalog.Int:       {Kind: KindInt, Parse: parseInt, Convert: toInt},
		catalog.BigInt:    {Kind: KindInt, Parse: parseInt, Convert: toInt},
		catalog.Float:     {Kind: KindFloat, Parse: parseFloat, Convert: toFloat},
		catalog.Double:    {Kind: KindFloat, Parse: parseFloat, Convert: toFloat},
		catalog.Decimal:   {Kind: KindDecimal, Parse: parseScaled, Convert: toDecimal},
		catalog.Text:      {Kind: KindText, Parse: func(_ catalog.Type, s string) (Datum, error) { return Text(s), nil }, Convert: toText},
		catalog.Bytes:     {Kind: KindBytes, Parse: parseBytes},
		catalog.JSON:      {Kind: KindText, Parse: jsonText, Convert: toJSON},
		catalog.File:      {Kind: KindText, Parse: jsonText, Convert: toJSON},
		catalog.Timestamp: {Kind: KindTimestamp, Parse: parseTimestamp, Convert: toInstant},
		catalog.DateTime:  {Kind: KindTimestamp, Parse: parseTimestamp, Convert: toInstant},
		catalog.Date:      {Kind: KindDate, Parse: parseDate, Convert: toInstant},
		catalog.Time:      {Kind: KindTime, Parse: parseTime, Convert: toInstant},
		catalog.UUID:      {Kind: KindUUID, Parse: parseUUID},
		catalog.Embedding: {Kind: KindEmbedding, Parse: parseEmbedding, Convert: toEmbedding},
		catalog.Array:     {Kind: KindList, Parse: parseArray, Convert: toArray},
		catalog.Enum:      {Kind: KindEnum, Parse: parseEnum, Convert: toEnum},
	} {
		conversions[kind] = c
	}
	return true
}

// Derive declares the conversions of a type that has the encodings of another one. Call it from init only.
func Derive(kind catalog.TypeKind, c Conversions) {
	c.Kind = conversions[kind.Physical()].Kind
	conversions[kind] = c
}

// ConversionsOf returns the declaration of a kind, which must not be changed.
func ConversionsOf(kind catalog.TypeKind) *Conversions { return &conversions[kind] }

// KindOf returns the kind that holds values of a column type.
func KindOf(t catalog.Type) Kind {
	kind := conversions[t.Kind].Kind
	if kind == KindNull {
		panic(fmt.Sprintf("datum: type kind %d has no datum kind", t.Kind))
	}
	return kind
}

// ParseText reads a value of type t from its text form, as PostgreSQL reads a quoted literal.
func ParseText(t catalog.Type, s string) (Datum, error) {
	if parse := conversions[t.Kind].Parse; parse != nil {
		return parse(t, s)
	}
	return Null, dberr.New(dberr.InvalidArgument, "unknown type %d", t.Kind)
}

// Convert makes d a value of type t, as assigning it to a column of that type does: text is read as a
// literal, numbers are rounded and checked against the type's range, dates and timestamps become
// each other, and integers become dates, times and timestamps in the units results show them
// in (days, microseconds), so that a value read from a result can be written back.
func Convert(d Datum, t catalog.Type) (Datum, error) {
	switch c := &conversions[t.Kind]; {
	case d.kind == KindNull:
		return Null, nil
	case d.kind == KindText:
		return ParseText(t, d.s)
	case c.Convert != nil:
		return c.Convert(d, t)
	case d.kind == c.Kind:
		return d, nil
	}
	return Null, noConversion(d, t)
}
