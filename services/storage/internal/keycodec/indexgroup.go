package keycodec

import (
	"bytes"

	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// IndexGroups returns two prefixes of a key of an index: that of the partition's entries, and that of the entries with
// the same value in the first column. The second is nil if the key ends before that value does.
func IndexGroups(key []byte, scratch *Decoder) (partition, firstValue []byte) {
	at := indexNumberAt + 4
	for at+1 < len(key) && (key[at] != escape || key[at+1] != endMark) {
		at++
	}
	if at += 2; at >= len(key) {
		return key, nil
	}
	if key[indexNumberAt]&byte(positionBit>>24) != 0 && len(key)-at <= positionBytes { // an index of _seq alone has no values
		return key[:at], nil
	}
	var skipped datum.Datum
	scratch.Reset()
	rest, err := scratch.Next(key[at:], key[at] >= 0x80, &skipped) // descending columns have inverted bits
	if err != nil {
		return key[:at], nil
	}
	return key[:at], key[:len(key)-len(rest)]
}

// IndexGroupOf returns the longer of the IndexGroups that all keys of a span share. The span lies in one partition.
func IndexGroupOf(start, end []byte, scratch *Decoder) []byte {
	partition, first := IndexGroups(start, scratch)
	if first == nil {
		return partition
	}
	last := len(first) - 1
	for first[last] == 0xFF {
		last--
	}
	isPrefixEnd := len(end) == last+1 && bytes.HasPrefix(end, first[:last]) && end[last] == first[last]+1
	if isPrefixEnd || bytes.HasPrefix(end, first) {
		return first
	}
	return partition
}

// IsIndexKey reports whether a key of any space is that of an index entry.
func IsIndexKey(k []byte) bool { return IsIndex(k) && k[0] == spaceUnique }

// SpansIndexes reports whether a range of keys can hold an index entry.
func SpansIndexes(start, end []byte) bool {
	return (len(start) == 0 || start[0] <= spaceUnique) && len(end) > 0 && end[0] >= spaceUnique
}
