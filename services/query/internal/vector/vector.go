// Package vector reads and writes the values of DuckDB's vectors where they are.
package vector

import (
	"unsafe"

	duckdb "github.com/duckdb/duckdb-go-bindings"
)

// Valid returns a test for NULL.
func Valid(v duckdb.Vector) func(row int) bool {
	mask := (*uint64)(duckdb.VectorGetValidity(v))
	if mask == nil {
		return func(int) bool { return true }
	}
	return func(row int) bool {
		word := *(*uint64)(unsafe.Add(unsafe.Pointer(mask), row/64*8))
		return word&(1<<(row%64)) != 0
	}
}

// Values are those of a vector, in its memory.
func Values[T any](v duckdb.Vector, rows int) []T {
	return unsafe.Slice((*T)(duckdb.VectorGetData(v)), rows)
}

// String is DuckDB's string: up to 12 bytes inline, else four of them and a pointer.
type String struct {
	Length uint32
	inline [12]byte
}

const inlineMax = 12

// Get returns the text without copying it; it is valid while the chunk is.
func (c *String) Get() string {
	if c.Length <= inlineMax {
		return unsafe.String(&c.inline[0], int(c.Length))
	}
	return unsafe.String(*(**byte)(unsafe.Pointer(&c.inline[4])), int(c.Length))
}
