package datum

import (
	"fmt"
	"iter"
	"strings"
	"unsafe"
)

// A list holds the elements of an array or the fields of a record. The elements stay encoded in one string, so that a
// list is as immutable and as cheap to copy as any other value.

// ListBuilder collects the elements of a list. It copies them. The zero value is an empty list.
type ListBuilder struct {
	encoded []byte
	n       int64
}

// Add appends an element.
func (b *ListBuilder) Add(d Datum) {
	b.encoded = Append(b.encoded, d)
	b.n++
}

// Size is the number of bytes collected so far.
func (b *ListBuilder) Size() int { return len(b.encoded) }

// List returns the elements that were added so far. More can be added afterwards.
func (b *ListBuilder) List() Datum { return Datum{kind: KindList, i: b.n, s: string(b.encoded)} }

// List makes an array or a record.
func List(elements ...Datum) Datum {
	var b ListBuilder
	for _, d := range elements {
		b.Add(d)
	}
	return b.List()
}

// ConcatLists makes a list of the elements of a followed by the elements of b.
func ConcatLists(a, b Datum) Datum { return Datum{kind: KindList, i: a.i + b.i, s: a.s + b.s} }

// RepeatList makes a list of n copies of an element.
func RepeatList(element Datum, n int) Datum {
	return Datum{kind: KindList, i: int64(n), s: strings.Repeat(List(element).s, n)}
}

// Len is the number of elements of a list.
func (d Datum) Len() int { return int(d.i) }

// Elements iterates over a list. The elements share its memory.
func (d Datum) Elements() iter.Seq2[int, Datum] {
	return func(yield func(int, Datum) bool) {
		for i, rest := 0, d; rest.Len() > 0; i++ {
			var element Datum
			if element, rest = rest.Cut(); !yield(i, element) {
				return
			}
		}
	}
}

// Cut returns the first element of a list that is not empty, and the list of the others.
func (d Datum) Cut() (first, rest Datum) {
	src := unsafe.Slice(unsafe.StringData(d.s), len(d.s))
	tail, err := DecodeShared(src, &first)
	if err != nil {
		panic(fmt.Sprintf("datum: a list was not validated: %v", err))
	}
	return first, Datum{kind: KindList, i: d.i - 1, s: d.s[len(d.s)-len(tail):]}
}

// AsList returns the elements of a list, which share its memory.
func (d Datum) AsList() []Datum {
	elements := make([]Datum, d.Len())
	for i, element := range d.Elements() {
		elements[i] = element
	}
	return elements
}

// listDepthMax bounds the recursion of decoding. It is above the nesting that a statement can produce.
const listDepthMax = 2048

func decodeList(src []byte) (Datum, []byte, error) {
	d, rest, err := decodeSharedList(src)
	return d.Clone(), rest, err
}

func decodeSharedList(src []byte) (Datum, []byte, error) {
	body, rest, err := cutBody(KindList, src)
	if err != nil {
		return Null, nil, err
	}
	n, err := countElements(body, listDepthMax)
	if err != nil {
		return Null, nil, err
	}
	return Datum{kind: KindList, i: n, s: unsafe.String(unsafe.SliceData(body), len(body))}, rest, nil
}

// countElements validates the body of a list.
func countElements(body []byte, depth int) (n int64, err error) {
	if depth == 0 {
		return 0, corrupt("lists are nested too deeply")
	}
	for ; len(body) > 0 && err == nil; n++ {
		if Kind(body[0]) != KindList {
			body, err = Skip(body)
			continue
		}
		var inner []byte
		if inner, body, err = cutBody(KindList, body[1:]); err == nil {
			_, err = countElements(inner, depth-1)
		}
	}
	return n, err
}

// Clone returns a value that shares no memory with d.
func (d Datum) Clone() Datum {
	d.s = strings.Clone(d.s)
	return d
}

// CopyTo is Clone into the free capacity of buf, which must be at least d.Size() bytes and must not be overwritten
// while the result is in use. It returns the extended buffer.
func (d Datum) CopyTo(buf []byte) (Datum, []byte) {
	if len(d.s) == 0 {
		d.s = ""
		return d, buf
	}
	at := len(buf)
	buf = append(buf, d.s...)
	d.s = unsafe.String(&buf[at], len(d.s))
	return d, buf
}

// Size is the number of bytes that a value holds besides the Datum itself.
func (d Datum) Size() int { return len(d.s) }
