package pgwire

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
)

// appendOther appends a value whose type only PostgreSQL has: an array, which results carry as JSON, an interval, which is text in them, an oid, or an INTEGER
// that is a BIGINT in them.
func (c *cells) appendOther(dst []byte, row int) ([]byte, error) {
	value := rowbatch.DatumAt(c.column, row, c.typ)
	element := catalog.ElementOID(c.oid)
	switch {
	case element == 0 && c.binary && value.Kind() == datum.KindInt:
		return binary.BigEndian.AppendUint32(dst, uint32(value.AsInt())), nil
	case element == 0 && c.binary && c.oid == catalog.OIDInterval:
		return appendBinaryText(dst, value.AsText(), c.oid)
	case c.binary && c.oid == catalog.OIDRecord:
		return appendBinaryRecord(dst, value.AsText(), c.fields)
	case element == 0:
		return datum.AppendText(dst, value, c.typ), nil
	}
	text, err := arrayText(value.AsText(), element, catalog.IsVector(c.oid) && !c.binary)
	if err != nil || !c.binary {
		return append(dst, text...), err
	}
	return appendBinaryText(dst, text, catalog.ArrayOID(element))
}

// appendBinaryText turns the text of a value into its binary form.
func appendBinaryText(dst []byte, text string, oid uint32) ([]byte, error) {
	m := codecs.Get().(*pgtype.Map)
	defer codecs.Put(m)
	t, there := m.TypeForOID(oid)
	if !there {
		return dst, dberr.New(dberr.Unsupported, "values of the type with OID %d have no binary form here; ask for text", oid)
	}
	var v any
	var err error
	if oid == pgtype.ByteaArrayOID { // the only array of several dimensions, which DecodeValue would flatten
		var array pgtype.Array[[]byte]
		err = m.Scan(oid, pgproto3.TextFormat, []byte(text), &array)
		v = array
	} else {
		v, err = t.Codec.DecodeValue(m, oid, pgproto3.TextFormat, []byte(text))
	}
	if err == nil {
		dst, err = m.Encode(oid, pgproto3.BinaryFormat, v, dst)
	}
	if err != nil {
		return dst, dberr.New(dberr.Internal, "encode a value of type %s: %w", t.Name, err)
	}
	return dst, nil
}

// arrayText writes a JSON array as PostgreSQL writes arrays, {a,"b c",NULL}, or with spaces between the elements of a vector.
func arrayText(document string, element uint32, vector bool) (string, error) {
	var elements []any
	d := json.NewDecoder(bytes.NewReader([]byte(document)))
	d.UseNumber()
	if err := d.Decode(&elements); err != nil {
		return "", dberr.New(dberr.Internal, "read an array of a result: %w", err)
	}
	return joinElements(elements, element, vector), nil
}

func joinElements(elements []any, element uint32, vector bool) string {
	parts := make([]string, len(elements))
	for i, e := range elements {
		switch v := e.(type) {
		case nil:
			parts[i] = "NULL"
		case bool:
			parts[i] = map[bool]string{true: "t", false: "f"}[v]
		case json.Number:
			parts[i] = v.String()
		case string:
			if element == catalog.OIDBytea {
				v = hexOfEscaped(v)
			}
			parts[i] = quoteElement(v)
		case []any:
			parts[i] = joinElements(v, element, false)
		}
	}
	if vector {
		return strings.Join(parts, " ")
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// hexOfEscaped converts bytes from their form in the arrays of results, printable ASCII and \xNN, to PostgreSQL's.
func hexOfEscaped(s string) string {
	out := []byte(`\x`)
	for s != "" {
		if len(s) >= 4 && s[0] == '\\' {
			out, s = append(out, strings.ToLower(s[2:4])...), s[4:]
		} else {
			out, s = hex.AppendEncode(out, []byte{s[0]}), s[1:]
		}
	}
	return string(out)
}

func quoteElement(s string) string {
	if s != "" && !strings.EqualFold(s, "null") && !strings.ContainsAny(s, "{}\",\\ \t\n\r\v\f") {
		return s
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
}
