package pgwire

import (
	"encoding/binary"
	"math"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/pgrow"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

// codecs read the binary values that are rare. One serves one caller at a time.
var codecs = sync.Pool{New: func() any { return pgtype.NewMap() }}

// bound turns the values of a Bind message into parameters; want are their types.
func bound(m *pgproto3.Bind, want []uint32) ([]*queryv1.Param, error) {
	if len(m.Parameters) != len(want) {
		return nil, protocolError("bind message supplies %d parameters, but the prepared statement requires %d", len(m.Parameters), len(want))
	}
	out := make([]*queryv1.Param, len(want))
	for i, raw := range m.Parameters {
		var err error
		if out[i], err = param(raw, pgrow.FormatAt(m.ParameterFormatCodes, i), want[i]); err != nil {
			return nil, dberr.New(dberr.CodeOf(err), "parameter $%d: %w", i+1, err).With(fieldState, dberr.FieldOf(err, fieldState))
		}
	}
	return out, nil
}

// param reads one value. Numbers, booleans and intervals keep their type; all else is text, which the statement reads as a quoted literal.
func param(raw []byte, format int16, oid uint32) (*queryv1.Param, error) {
	if raw == nil {
		return null, nil
	}
	if format != pgproto3.BinaryFormat {
		return textParam(string(raw), oid)
	}
	if p, done := binaryParam(raw, oid); done {
		return p, nil
	}
	text, err := textOf(raw, oid)
	if err != nil {
		return nil, err
	}
	return textParam(text, oid)
}

// samples are values of the types that a client declares, by which a statement is described. Only numbers, booleans and intervals make a difference.
func samples(declared []uint32) []*queryv1.Param {
	out := make([]*queryv1.Param, len(declared))
	for i, oid := range declared {
		switch oid {
		case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID:
			out[i] = integer(1)
		case pgtype.Float4OID, pgtype.Float8OID, pgtype.NumericOID:
			out[i] = float(1)
		case pgtype.BoolOID:
			out[i] = boolean(true)
		case pgtype.IntervalOID:
			out[i] = interval("1 day")
		default:
			out[i] = null
		}
	}
	return out
}

func textParam(text string, oid uint32) (*queryv1.Param, error) {
	bad := func(name string) error {
		return dberr.New(dberr.InvalidArgument, "invalid input syntax for type %s: \"%s\"", name, text).With(fieldState, "22P02")
	}
	trimmed := strings.TrimSpace(text)
	switch oid {
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID:
		v, err := strconv.ParseInt(trimmed, 10, 64)
		if err != nil {
			return nil, bad("bigint")
		}
		return integer(v), nil
	case pgtype.Float4OID, pgtype.Float8OID, pgtype.NumericOID:
		v, err := strconv.ParseFloat(trimmed, 64)
		if err != nil && v == 0 || strings.ContainsAny(trimmed, "xXpP_") {
			return nil, bad("numeric")
		}
		p := float(v)
		if oid == pgtype.NumericOID {
			p.Form, p.Digits = queryv1.ParamForm_PARAM_FORM_DIGITS, trimmed
		}
		return p, nil
	case pgtype.BoolOID:
		v, there := booleans[strings.ToLower(trimmed)]
		if !there {
			return nil, bad("boolean")
		}
		return boolean(v), nil
	case pgtype.IntervalOID:
		return interval(text), checkText(text)
	case pgtype.TimestampOID:
		text = withoutZone(text)
	}
	return &queryv1.Param{Value: &queryv1.Param_Text{Text: text}}, checkText(text)
}

// withoutZone removes what PostgreSQL ignores in the text of a TIMESTAMP without time zone. Drivers send their machine's time and its distance from UTC, and
// read the same time back.
func withoutZone(text string) string {
	const digits = "0123456789"
	trimmed := strings.TrimSpace(text)
	colon := strings.IndexByte(trimmed, ':')
	if colon < 0 || strings.Trim(trimmed[:colon], digits+"- T") != "" || strings.Count(trimmed[:colon], "-") != 2 || !strings.ContainsAny(trimmed[:colon], " T") {
		return text
	}
	rest := strings.TrimLeft(trimmed[colon:], digits+":.")
	zone := strings.TrimSpace(rest)
	if strings.EqualFold(zone, "z") || len(zone) > 1 && strings.ContainsAny(zone[:1], "+-") && strings.Trim(zone[1:], digits+":") == "" {
		return trimmed[:len(trimmed)-len(rest)]
	}
	return text
}

// checkText refuses what is no text: calls within the process carry any bytes.
func checkText(s string) error {
	if utf8.ValidString(s) && strings.IndexByte(s, 0) < 0 {
		return nil
	}
	return dberr.New(dberr.InvalidArgument, "invalid byte sequence for encoding \"UTF8\": text must be UTF-8 without zero bytes; save a file as UTF-8 first").With(fieldState, "22021")
}

var booleans = map[string]bool{"t": true, "true": true, "y": true, "yes": true, "on": true, "1": true,
	"f": false, "false": false, "n": false, "no": false, "off": false, "0": false}

var null = &queryv1.Param{Value: &queryv1.Param_Null{Null: true}}

func integer(v int64) *queryv1.Param {
	return &queryv1.Param{Value: &queryv1.Param_Integer{Integer: v}}
}
func float(v float64) *queryv1.Param { return &queryv1.Param{Value: &queryv1.Param_Float{Float: v}} }
func boolean(v bool) *queryv1.Param  { return &queryv1.Param{Value: &queryv1.Param_Boolean{Boolean: v}} }

func interval(text string) *queryv1.Param {
	return &queryv1.Param{Value: &queryv1.Param_Text{Text: text}, Form: queryv1.ParamForm_PARAM_FORM_INTERVAL}
}

// binaryParam reads the formats that drivers use all the time.
func binaryParam(raw []byte, oid uint32) (p *queryv1.Param, done bool) {
	switch {
	case oid == pgtype.Int2OID && len(raw) == 2:
		return integer(int64(int16(binary.BigEndian.Uint16(raw)))), true
	case oid == pgtype.Int4OID && len(raw) == 4:
		return integer(int64(int32(binary.BigEndian.Uint32(raw)))), true
	case oid == pgtype.Int8OID && len(raw) == 8:
		return integer(int64(binary.BigEndian.Uint64(raw))), true
	case oid == pgtype.Float8OID && len(raw) == 8:
		return float(math.Float64frombits(binary.BigEndian.Uint64(raw))), true
	case oid == pgtype.Float4OID && len(raw) == 4:
		return float(float64(math.Float32frombits(binary.BigEndian.Uint32(raw)))), true
	case oid == pgtype.BoolOID && len(raw) == 1:
		return boolean(raw[0] != 0), true
	case oid == pgtype.ByteaOID:
		return &queryv1.Param{Value: &queryv1.Param_Binary{Binary: append([]byte{}, raw...)}}, true
	}
	return nil, false
}

// textOf turns a binary value into its text.
func textOf(raw []byte, oid uint32) (string, error) {
	switch {
	case oid == pgtype.JSONOID: // as it is written
		return string(raw), nil
	case oid == pgtype.JSONBOID && len(raw) > 0 && raw[0] == pgrow.JSONBVersion:
		return string(raw[1:]), nil
	case catalog.ElementOID(oid) != 0 && !catalog.IsVector(oid):
		return textOfArray(raw)
	}
	if _, _, isEnum := catalog.EnumOfOID(oid); isEnum {
		return string(raw), nil
	}
	types := codecs.Get().(*pgtype.Map)
	defer codecs.Put(types)
	t, there := types.TypeForOID(oid)
	if !there {
		if oid == 0 || oid == pgtype.TextOID {
			return string(raw), nil
		}
		return "", dberr.New(dberr.Unsupported, "binary values of the type with OID %d are not supported; send text", oid)
	}
	v, err := t.Codec.DecodeValue(types, oid, pgproto3.BinaryFormat, raw)
	if err != nil {
		return "", dberr.New(dberr.InvalidArgument, "invalid binary value of type %s: %w", t.Name, err).With(fieldState, "22P03")
	}
	text, err := types.Encode(oid, pgproto3.TextFormat, v, nil)
	if err != nil {
		return "", dberr.New(dberr.InvalidArgument, "invalid binary value of type %s: %w", t.Name, err).With(fieldState, "22P03")
	}
	return string(text), nil
}

// textOfArray turns a binary array into its text. It has at most one dimension, and its lower bound is 1.
func textOfArray(raw []byte) (string, error) {
	bad := dberr.New(dberr.InvalidArgument, "invalid binary value of an array").With(fieldState, "22P03")
	next := func() (n int32) {
		if len(raw) < 4 {
			return math.MinInt32
		}
		n, raw = int32(binary.BigEndian.Uint32(raw)), raw[4:]
		return n
	}
	dimensions, _, oid, count := next(), next(), next(), int32(0)
	if dimensions > 1 {
		return "", dberr.New(dberr.Unsupported, "an array parameter has one dimension, not %d", dimensions)
	}
	if dimensions == 1 {
		count = next()
		next() // the lower bound: some drivers send 0
	}
	if dimensions < 0 || oid < 0 || count < 0 || catalog.ElementOID(uint32(oid)) != 0 {
		return "", bad
	}
	var list datum.ListBuilder
	for range count {
		size := next()
		if size == -1 {
			list.Add(datum.Null)
			continue
		}
		if size < 0 || int(size) > len(raw) {
			return "", bad
		}
		text, err := textOf(raw[:size], uint32(oid))
		if err != nil {
			return "", err
		}
		list.Add(datum.Text(text))
		raw = raw[size:]
	}
	if len(raw) > 0 {
		return "", bad
	}
	return datum.FormatText(list.List(), catalog.ArrayOf(catalog.Type{Kind: catalog.Text})), nil
}
