package jsonb

import (
	"strings"
	"unsafe"
)

// These estimates let a caller charge memory before it is allocated.

// ParsedBytes estimates the memory that Parse needs for a document.
func ParsedBytes(doc string) int {
	const perValue = 2 * int(unsafe.Sizeof(Value{})) // slices grow by doubling
	return perValue * (1 + strings.Count(doc, ",") + strings.Count(doc, "[") + strings.Count(doc, "{"))
}

// TextBytes estimates the length of the value's text, in which exponents are written out. Each level of nesting is
// indented by indent bytes.
func (v *Value) TextBytes(indent int) int { return v.textBytes(indent, indent) }

func (v *Value) textBytes(margin, indent int) int {
	const punctuation = 6
	n := len(v.Text) + punctuation + 2*margin
	if v.Kind == Number && strings.ContainsAny(v.Text, "eE") {
		d := readNumber(v.Text)
		n += int(min(max(d.exponent, d.scale), numberDigitsMax))
	}
	for i := range v.Items {
		n += v.Items[i].textBytes(margin+indent, indent)
	}
	for _, key := range v.Keys {
		n += len(key) + punctuation
	}
	return n
}
