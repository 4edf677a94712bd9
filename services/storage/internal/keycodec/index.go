package keycodec

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// Entries of indexes lie beside those of UNIQUE columns, in the space of both, so that all that removes, copies and sums up these does it for
// indexes, too: shard, table, number, owner, values → the row's _seq and key. Two bits of the number tell them from columns, whose entries hold
// the row's key alone.
const (
	// indexBit marks an index.
	indexBit uint32 = 1 << 31
	// positionBit marks one that ends with the row's _seq, which is known when an entry of the log is applied: until then the key lacks it.
	positionBit uint32 = 1 << 30
	// IndexIDMax is the greatest number of an index.
	IndexIDMax = positionBit - 1

	indexNumberAt = 1 + 4 + 4 // behind the space, the shard and the table
	positionBytes = 8
)

// The first bytes of NULL in an index: before and behind all kinds of values, also when their bits are turned.
const (
	nullLeast    byte = 0x00
	nullGreatest byte = math.MaxUint8
)

// IndexPrefix starts all entries of an index in the shard.
func IndexPrefix(dst []byte, shard, table, index uint32, byPosition bool) []byte {
	dst = binary.BigEndian.AppendUint32(shardPrefix(dst, spaceUnique, shard), table)
	index |= indexBit
	if byPosition {
		index |= positionBit
	}
	return binary.BigEndian.AppendUint32(dst, index)
}

// IndexPartitionPrefix starts those of one partition. The user of a shared table is "".
func IndexPartitionPrefix(dst []byte, shard, table, index uint32, byPosition bool, user string) []byte {
	return appendEscaped(IndexPrefix(dst, shard, table, index, byPosition), user)
}

// AppendIndexDatum encodes a value as the entries of an index have it: in the index's order, bytes.Compare says what comes first.
func AppendIndexDatum(dst []byte, d datum.Datum, descending, nullsFirst bool) []byte {
	if d.IsNull() {
		if nullsFirst {
			return append(dst, nullLeast)
		}
		return append(dst, nullGreatest)
	}
	start := len(dst)
	dst = AppendDatum(dst, d)
	if descending {
		invert(dst[start:])
	}
	return dst
}

// DecodeIndexDatum reads such a value and returns what follows.
func DecodeIndexDatum(src []byte, descending bool) (d datum.Datum, rest []byte, err error) {
	if len(src) > 0 && (src[0] == nullLeast || src[0] == nullGreatest) {
		return datum.Null, src[1:], nil
	}
	if !descending {
		return DecodeDatum(src)
	}
	turned := slices.Clone(src)
	invert(turned)
	d, left, err := DecodeDatum(turned)
	if err != nil {
		return datum.Null, nil, err
	}
	return d, src[len(src)-len(left):], nil
}

// Decoder is DecodeIndexDatum without allocations. Its values are valid until Reset.
type Decoder struct{ memory []byte }

// Reset lets the decoder use its memory again.
func (r *Decoder) Reset() { r.memory = r.memory[:0] }

// Next reads a value into d and returns what follows.
func (r *Decoder) Next(src []byte, descending bool, d *datum.Datum) (rest []byte, err error) {
	if len(src) > 0 && (src[0] == nullLeast || src[0] == nullGreatest) {
		*d = datum.Null
		return src[1:], nil
	}
	plain := src
	if descending {
		at := len(r.memory)
		r.memory = append(r.memory, src...)
		plain = r.memory[at:]
		invert(plain)
	}
	body, left, ok := unescapedBody(plain)
	if ok { // package datum shares memory only with values in its own encoding
		at := len(r.memory)
		r.memory = append(binary.AppendUvarint(append(r.memory, plain[0]), uint64(len(body))), body...)
		_, err = datum.DecodeShared(r.memory[at:], d)
	} else {
		*d, left, err = DecodeDatum(plain)
	}
	return src[len(src)-len(left):], err
}

// unescapedBody cuts off the bytes of a UUID, or of text or bytes that hold no zero.
func unescapedBody(src []byte) (body, rest []byte, ok bool) {
	if len(src) == 0 {
		return nil, nil, false
	}
	switch kind, src := datum.Kind(src[0]), src[1:]; kind {
	case datum.KindUUID:
		if n := fixedBytes(kind); len(src) >= n {
			return src[:n], src[n:], true
		}
	case datum.KindText, datum.KindBytes:
		if n := bytes.IndexByte(src, escape); n >= 0 && n+1 < len(src) && src[n+1] == endMark {
			return src[:n], src[n+2:], true
		}
	}
	return nil, nil, false
}

func invert(b []byte) {
	for i := range b {
		b[i] = ^b[i]
	}
}

// IsIndex reports whether a key of the unique space belongs to an index, and not to a UNIQUE column.
func IsIndex(k []byte) bool { return len(k) > indexNumberAt && k[indexNumberAt]&(1<<7) != 0 }

// AppendPositioned appends the key of an entry, and completes it with the _seq of its row if its index ends with that.
func AppendPositioned(dst, k []byte, seq uint64) []byte {
	dst = append(dst, k...)
	if !IsIndex(k) || k[indexNumberAt]&(1<<6) == 0 {
		return dst
	}
	return binary.BigEndian.AppendUint64(dst, seq)
}

// AppendIndexValue encodes what an entry says of its row; key is the row's, by AppendKeyValues.
func AppendIndexValue(dst []byte, seq uint64, key []byte) []byte {
	return append(binary.BigEndian.AppendUint64(dst, seq), key...)
}

// HolderOf is the key of the row that an entry of the unique space k → v belongs to, by AppendKeyValues.
func HolderOf(k, v []byte) ([]byte, error) {
	if !IsIndex(k) {
		return v, nil
	}
	_, key, err := DecodeIndexValue(v)
	return key, err
}

// DecodeIndexValue reads the _seq and the key of an entry's row. The key shares memory with v.
func DecodeIndexValue(v []byte) (seq uint64, key []byte, err error) {
	if len(v) <= positionBytes {
		return 0, nil, corrupt("an index entry that names no row")
	}
	return binary.BigEndian.Uint64(v), v[positionBytes:], nil
}
