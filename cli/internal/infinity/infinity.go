// Package infinity converts between the words for infinite dates and timestamps and the numbers that Arrow and Parquet
// store for them.
package infinity

import (
	"bytes"
	"math"
)

// The values of 'infinity'. The values of '-infinity' are their negatives.
const (
	Date      = math.MaxInt32
	Timestamp = math.MaxInt64
)

// Format returns the word for v, or "" if v is finite. infinite is Date or Timestamp.
func Format(v, infinite int64) string {
	switch v {
	case infinite:
		return "infinity"
	case -infinite:
		return "-infinity"
	}
	return ""
}

// Parse is the inverse of Format. It ignores case and surrounding spaces.
func Parse(text []byte, infinite int64) (v int64, ok bool) {
	word, negative := bytes.CutPrefix(bytes.TrimSpace(text), []byte("-"))
	if negative {
		infinite = -infinite
	}
	return infinite, bytes.EqualFold(word, []byte("infinity"))
}
