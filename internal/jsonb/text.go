package jsonb

import (
	"strconv"
	"strings"
)

// Text is a valid document without surrounding white space. Its methods read it in place, without validating it again
// and without allocating, and return parts as they were written. The empty Text stands for a part that is missing.
type Text string

// Check validates a document.
func Check(doc string) (Text, error) {
	p := parser{s: doc}
	raw, err := p.skip()
	if err == nil {
		err = p.end()
	}
	if err != nil {
		return "", err
	}
	return Text(raw), nil
}

// Trusted wraps a document that is known to be valid, such as a value of type json. If it is not valid, the results of
// the methods are unspecified, but they neither panic nor loop.
func Trusted(doc string) Text {
	doc = trimLeft(doc)
	for doc != "" && doc[len(doc)-1] <= ' ' {
		doc = doc[:len(doc)-1]
	}
	return Text(doc)
}

func trimLeft(s string) string {
	for s != "" && s[0] <= ' ' {
		s = s[1:]
	}
	return s
}

// Kind is the type of the value. It is Null for a missing part.
func (t Text) Kind() Kind {
	if t == "" {
		return Null
	}
	switch t[0] {
	case '{':
		return Object
	case '[':
		return Array
	case '"':
		return String
	case 't', 'f':
		return Bool
	case 'n':
		return Null
	}
	return Number
}

// Unquoted is the content of a string, and the text of any other value.
func (t Text) Unquoted() string {
	if len(t) >= 2 && t[0] == '"' {
		return unquote(string(t))
	}
	return string(t)
}

// Cursor visits the elements of an array or the members of an object.
type Cursor struct {
	// Key is the name of the current member, as a JSON string.
	Key   Text
	Value Text

	rest   string
	object bool
}

// Items returns a cursor before the first element or member. A scalar has none.
func (t Text) Items() Cursor {
	if t.Kind() < Array {
		return Cursor{}
	}
	return Cursor{rest: string(t[1:]), object: t[0] == '{'}
}

// Next moves to the next item and reports whether there is one.
func (c *Cursor) Next() bool {
	if c.object {
		c.Key = c.cut()
	}
	c.Value = c.cut()
	return c.Value != ""
}

// cut takes the next value and the separator before it.
func (c *Cursor) cut() Text {
	s := c.rest
	for s != "" && (s[0] <= ' ' || s[0] == ',' || s[0] == ':') {
		s = s[1:]
	}
	n := valueLength(s)
	c.rest = s[n:]
	return Text(s[:n])
}

// valueLength measures the value at the start of s. It is 0 at a closing bracket.
func valueLength(s string) int {
	if s == "" {
		return 0
	}
	switch s[0] {
	case '"':
		return stringLength(s)
	case '{', '[':
		return containerLength(s)
	}
	n := 0
	for n < len(s) && s[n] > ' ' && s[n] != ',' && s[n] != ']' && s[n] != '}' {
		n++
	}
	return n
}

func stringLength(s string) int {
	for i := 1; ; i++ {
		quote := strings.IndexByte(s[i:], '"')
		if quote < 0 {
			return len(s)
		}
		i += quote
		backslashes := 0
		for s[i-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return i + 1
		}
	}
}

func containerLength(s string) int {
	depth := 0
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '"':
			i += stringLength(s[i:]) - 1
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
	return len(s)
}

// Len is the number of elements or members.
func (t Text) Len() int {
	n := 0
	for items := t.Items(); items.Next(); {
		n++
	}
	return n
}

// Member is the value of the last member of an object with this name.
func (t Text) Member(key string) Text { return t.member(key, false) }

// FirstMember stops at the first member with this name. A normalized document has no other.
func (t Text) FirstMember(key string) Text { return t.member(key, true) }

func (t Text) member(key string, first bool) (found Text) {
	if t.Kind() != Object {
		return ""
	}
	for items := t.Items(); items.Next(); {
		if items.Key.Unquoted() == key {
			if found = items.Value; first {
				break
			}
		}
	}
	return found
}

// Element is an element of an array. A negative index counts from the end.
func (t Text) Element(i int64) Text {
	if t.Kind() != Array {
		return ""
	}
	if i < 0 {
		i += int64(t.Len())
	}
	for items := t.Items(); i >= 0 && items.Next(); i-- {
		if i == 0 {
			return items.Value
		}
	}
	return ""
}

// Child takes one step of the operator #>: a name in an object, or an index in an array.
func (t Text) Child(step string) Text {
	if t.Kind() != Array {
		return t.Member(step)
	}
	i, err := strconv.ParseInt(strings.TrimSpace(step), 10, 32)
	if err != nil {
		return ""
	}
	return t.Element(i)
}

// Has is the operator ?: it looks for a member with this name, or for this string as an element or as the whole value.
func (t Text) Has(key string) bool {
	switch t.Kind() {
	case Object:
		return t.FirstMember(key) != ""
	case String:
		return t.Unquoted() == key
	}
	for items := t.Items(); items.Next(); {
		if items.Value.Kind() == String && items.Value.Unquoted() == key {
			return true
		}
	}
	return false
}
