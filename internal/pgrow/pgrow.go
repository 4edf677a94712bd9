// Package pgrow writes rows as PostgreSQL's protocol has them: DataRow messages, with values as text or in their binary format. The gateway
// writes streamed results with it, and package rowform those of short reads.
package pgrow

import (
	"encoding/binary"
	"math"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// TypeOf is the type as which clients see a column: moments with a time zone are shown with it.
func TypeOf(c *catalog.Column) catalog.Type { return c.ShownType() }

// FormatAt is the format of value i, 0 for text and 1 for binary, as a Bind message says: no code means text for all, one counts for all.
func FormatAt[T int16 | int32](codes []T, i int) T {
	switch {
	case len(codes) == 1:
		return codes[0]
	case i < len(codes):
		return codes[i]
	}
	return 0
}

// Begin starts a row with so many values, which Append adds. End ends it.
func Begin(dst []byte, values int) []byte {
	return append(dst, 'D', 0, 0, 0, 0, byte(values>>8), byte(values))
}

// End completes the row that begins at a place of dst.
func End(dst []byte, at int) { binary.BigEndian.PutUint32(dst[at+1:], uint32(len(dst)-at-1)) }

const binaryFormat = 1

// Append adds a value with its length before it.
func Append(dst []byte, d datum.Datum, t catalog.Type, format int32) []byte {
	if d.IsNull() {
		return binary.BigEndian.AppendUint32(dst, math.MaxUint32) // -1
	}
	if t.Kind == catalog.Text {
		return AppendText(dst, d.AsText())
	}
	at := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	switch {
	case format == binaryFormat:
		dst = appendBinary(dst, d, t)
	case t.Kind == catalog.Boolean && d.AsBool():
		dst = append(dst, 't')
	case t.Kind == catalog.Boolean:
		dst = append(dst, 'f')
	default:
		dst = datum.AppendText(dst, d, t)
	}
	binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	return dst
}

// AppendText adds a value that is sent as it is.
func AppendText(dst []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(s))), s...)
}

// epochDays and epochMicros are from 1970 to PostgreSQL's epoch, the year 2000.
const (
	epochDays   = 10_957
	epochMicros = epochDays * 86_400_000_000
	// JSONBVersion stands before a binary jsonb.
	JSONBVersion = 1
)

func appendBinary(dst []byte, d datum.Datum, t catalog.Type) []byte {
	if send := datum.ConversionsOf(t.Kind).Send; send != nil {
		return send(dst, d)
	}
	if t.Kind == catalog.NumericText {
		return appendNumeric(dst, d, t)
	}
	switch t.Kind.Physical() {
	case catalog.Array:
		return appendBinaryArray(dst, d, t)
	case catalog.Boolean:
		if d.AsBool() {
			return append(dst, 1)
		}
		return append(dst, 0)
	case catalog.SmallInt:
		return binary.BigEndian.AppendUint16(dst, uint16(d.AsInt()))
	case catalog.Int:
		return binary.BigEndian.AppendUint32(dst, uint32(d.AsInt()))
	case catalog.BigInt, catalog.Time:
		return binary.BigEndian.AppendUint64(dst, uint64(d.AsInt()))
	case catalog.Float:
		return binary.BigEndian.AppendUint32(dst, math.Float32bits(float32(d.AsFloat())))
	case catalog.Double:
		return binary.BigEndian.AppendUint64(dst, math.Float64bits(d.AsFloat()))
	case catalog.Timestamp, catalog.DateTime:
		return binary.BigEndian.AppendUint64(dst, uint64(sinceEpoch(d, epochMicros)))
	case catalog.Date:
		return binary.BigEndian.AppendUint32(dst, uint32(sinceEpoch(d, epochDays)))
	case catalog.Bytes, catalog.UUID:
		return append(dst, d.AsText()...)
	case catalog.JSON:
		if t.ElemOID != uint16(catalog.OIDJSON) {
			dst = append(dst, JSONBVersion)
		}
		return append(dst, d.AsText()...)
	case catalog.Decimal:
		return appendNumeric(dst, d, t)
	}
	return datum.AppendText(dst, d, t)
}

// sinceEpoch counts from PostgreSQL's epoch. The infinities are the greatest and the least integer.
func sinceEpoch(d datum.Datum, epoch int64) int64 {
	if sign := datum.Infinity(d); sign != 0 {
		return d.AsInt() + min(sign, 0)
	}
	return d.AsInt() - epoch
}

// appendBinaryArray writes the dimensions, whether there are NULLs, the type of the elements, the bounds and the elements.
func appendBinaryArray(dst []byte, d datum.Datum, t catalog.Type) []byte {
	element, oid := t.Element(), t.ElementOID()
	if oid == catalog.OIDJSON { // which has no version byte
		element = catalog.Type{Kind: catalog.Text}
	}
	dst = binary.BigEndian.AppendUint32(dst, uint32(min(d.Len(), 1)))
	hasNulls := len(dst) + 3
	dst = binary.BigEndian.AppendUint32(append(dst, 0, 0, 0, 0), oid)
	if d.Len() > 0 {
		dst = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, uint32(d.Len())), 1)
	}
	for _, v := range d.Elements() {
		if dst = Append(dst, v, element, binaryFormat); v.IsNull() {
			dst[hasNulls] = 1
		}
	}
	return dst
}

const (
	// groupDigits is how many decimal digits a digit of a numeric has.
	groupDigits = 4
	// negative is the sign of a numeric.
	negative = 0x4000
)

// appendNumeric writes the digits of a number in groups of four, to both sides of its point. Groups of zeros at the ends are left out.
func appendNumeric(dst []byte, d datum.Datum, t catalog.Type) []byte {
	var buf [64]byte // 38 digits, a point and a sign
	text := datum.AppendText(buf[:0], d, t)
	sign := uint16(0)
	if text[0] == '-' {
		sign, text = negative, text[1:]
	}
	whole := 0
	for whole < len(text) && text[whole] != '.' {
		whole++
	}
	fraction := text[min(whole+1, len(text)):]
	head := len(dst)
	dst = append(dst, 0, 0, 0, 0, 0, 0, 0, 0)
	weight, groups, last := (whole+groupDigits-1)/groupDigits, 0, 0
	add := func(group int) {
		if groups == 0 && group == 0 {
			weight--
			return
		}
		dst = binary.BigEndian.AppendUint16(dst, uint16(group))
		if groups++; group != 0 {
			last = groups
		}
	}
	for at := whole - weight*groupDigits; at < whole; at += groupDigits {
		add(number(text[max(at, 0) : at+groupDigits]))
	}
	for at := 0; at < len(fraction); at += groupDigits {
		var four [groupDigits]byte
		copy(four[:], "0000")
		copy(four[:], fraction[at:])
		add(number(four[:]))
	}
	if last == 0 {
		sign, weight = 0, 1
	}
	dst = dst[:head+8+2*last]
	binary.BigEndian.PutUint16(dst[head:], uint16(last))
	binary.BigEndian.PutUint16(dst[head+2:], uint16(int16(weight-1)))
	binary.BigEndian.PutUint16(dst[head+4:], sign)
	binary.BigEndian.PutUint16(dst[head+6:], uint16(len(fraction)))
	return dst
}

func number(digits []byte) (n int) {
	for _, d := range digits {
		n = 10*n + int(d-'0')
	}
	return n
}
