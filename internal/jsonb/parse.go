// Package jsonb reads JSON as PostgreSQL's type jsonb does: equal documents have one form and one place in
// an order, however they were written.
package jsonb

import (
	"encoding/json"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// depthMax is how deep a document may be nested, as encoding/json has it.
const depthMax = 10_000

// parser reads a text once, from i on.
type parser struct {
	s     string
	i     int
	depth int
}

func (p *parser) bad() error {
	from := max(0, min(p.i, len(p.s))-10)
	to := min(len(p.s), p.i+20)
	return dberr.New(dberr.InvalidArgument, "text is not valid JSON: unexpected input at byte %d, near %q", p.i, strings.ToValidUTF8(p.s[from:to], ""))
}

func (p *parser) space() {
	for p.i < len(p.s) && (p.s[p.i] == ' ' || p.s[p.i] == '\n' || p.s[p.i] == '\t' || p.s[p.i] == '\r') {
		p.i++
	}
}

// next returns the byte that a value, or what follows it, begins with; 0 at the end.
func (p *parser) next() byte {
	p.space()
	if p.i == len(p.s) {
		return 0
	}
	return p.s[p.i]
}

func (p *parser) end() error {
	if p.next(); p.i != len(p.s) {
		return p.bad()
	}
	return nil
}

// skip passes over a value and returns it as written.
func (p *parser) skip() (string, error) {
	var err error
	switch c := p.next(); {
	case c == '{':
		from := p.i
		err = p.members(func(string) error { _, err := p.skip(); return err })
		return p.s[from:p.i], err
	case c == '[':
		from := p.i
		err = p.elements(func() error { _, err := p.skip(); return err })
		return p.s[from:p.i], err
	case c == '"':
		return p.quoted()
	case c == '-' || c >= '0' && c <= '9':
		return p.number()
	}
	for _, word := range [...]string{"true", "false", "null"} {
		if strings.HasPrefix(p.s[p.i:], word) {
			p.i += len(word)
			return word, nil
		}
	}
	return "", p.bad()
}

// members calls visit before each value of an object, which visit must read.
func (p *parser) members(visit func(key string) error) error {
	return p.list('}', func() error {
		if p.next() != '"' {
			return p.bad()
		}
		key, err := p.quoted()
		if err != nil {
			return err
		}
		if p.next() != ':' {
			return p.bad()
		}
		p.i++
		p.space()
		return visit(unquote(key))
	})
}

// elements calls visit before each element of an array, which visit must read.
func (p *parser) elements(visit func() error) error {
	return p.list(']', func() error { p.space(); return visit() })
}

// list reads what stands between brackets, and them.
func (p *parser) list(closing byte, item func() error) error {
	if p.depth++; p.depth > depthMax {
		return dberr.New(dberr.LimitExceeded, "JSON is nested deeper than %d", depthMax)
	}
	p.i++
	if p.next() != closing {
		for {
			if err := item(); err != nil {
				return err
			}
			if p.next() != ',' {
				break
			}
			p.i++
		}
	}
	if p.next() != closing {
		return p.bad()
	}
	p.i++
	p.depth--
	return nil
}

// quoted reads a string with its quotes.
func (p *parser) quoted() (string, error) {
	from := p.i
	for p.i++; p.i < len(p.s); p.i++ {
		switch c := p.s[p.i]; {
		case c == '"':
			p.i++
			return p.s[from:p.i], nil
		case c < ' ':
			return "", p.bad()
		case c == '\\':
			if p.i++; !p.escape() {
				return "", p.bad()
			}
		}
	}
	return "", p.bad()
}

// escape stands behind a backslash and goes to the last byte of what it belongs to.
func (p *parser) escape() bool {
	if p.i >= len(p.s) {
		return false
	}
	if p.s[p.i] != 'u' {
		return strings.IndexByte(`"\/bfnrt`, p.s[p.i]) >= 0
	}
	for range 4 {
		if p.i++; p.i >= len(p.s) || strings.IndexByte("0123456789abcdefABCDEF", p.s[p.i]) < 0 {
			return false
		}
	}
	return true
}

func (p *parser) number() (string, error) {
	from := p.i
	if p.s[p.i] == '-' {
		p.i++
	}
	whole := p.digits()
	if whole == 0 || whole > 1 && p.s[p.i-whole] == '0' {
		return "", p.bad()
	}
	if p.i < len(p.s) && p.s[p.i] == '.' {
		if p.i++; p.digits() == 0 {
			return "", p.bad()
		}
	}
	if p.i < len(p.s) && (p.s[p.i] == 'e' || p.s[p.i] == 'E') {
		if p.i++; p.i < len(p.s) && (p.s[p.i] == '+' || p.s[p.i] == '-') {
			p.i++
		}
		if p.digits() == 0 {
			return "", p.bad()
		}
	}
	return p.s[from:p.i], nil
}

func (p *parser) digits() int {
	from := p.i
	for p.i < len(p.s) && p.s[p.i] >= '0' && p.s[p.i] <= '9' {
		p.i++
	}
	return p.i - from
}

// unquote reads a string that was checked.
func unquote(quoted string) string {
	inner := quoted[1 : len(quoted)-1]
	if strings.IndexByte(inner, '\\') < 0 && utf8.ValidString(inner) {
		return inner
	}
	var s string
	if json.Unmarshal([]byte(quoted), &s) != nil { // it was checked
		return inner
	}
	return s
}

// Length counts the elements of an array; of anything else there are none: -1.
func Length(doc string) (int, error) {
	t, err := Check(doc)
	if t.Kind() != Array {
		return -1, err
	}
	return t.Len(), nil
}
