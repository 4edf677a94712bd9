package tree

import (
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Expressions and types are shared in memory, but every use is walked, encoded and compiled on its own. Sizes count
// the uses, in parts.

// partBytes is the length of a constant that counts as one more part.
const partBytes = 128

// Weight is the size of e without its arguments and its query.
func (e *Expr) Weight() int { return 1 + fieldCount(e.Type) + e.Value.Size()/partBytes }

// Size is the weight of all parts of e.
func (e *Expr) Size() (size int) {
	e.Walk(func(part *Expr) { size += part.Weight() })
	return size
}

func fieldCount(t types.Type) int {
	if t.Elem != nil {
		return fieldCount(*t.Elem)
	}
	if t.IsEnum() { // every use carries the definition
		return len(t.Enum.Encoded()) / partBytes
	}
	n := len(t.Fields)
	for i := range t.Fields {
		n += fieldCount(t.Fields[i].Type)
	}
	return n
}
