package jsonrows

import (
	"bytes"
	"encoding/binary"
	"math/bits"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
)

// flat reads an object that has texts without escapes, numbers, true, false and null, as most rows do. A parser for all of JSON, which also checks the text
// first, takes four times as long. It reports false for everything else, also for what is no JSON: the row is then read anew.
func (s *Source) flat(text []byte) bool {
	if len(text) == 0 || text[0] != '{' {
		return false
	}
	rest := skipSpace(text[1:])
	for at := 0; ; at++ {
		name, after, ok := plainText(rest)
		if !ok {
			return false
		}
		if after = skipSpace(after); len(after) == 0 || after[0] != ':' {
			return false
		}
		value, after, ok := plainValue(skipSpace(after[1:]))
		if after = skipSpace(after); !ok || len(after) == 0 || len(s.columns) > columnsMax {
			return false
		}
		at = s.column(name, at)
		s.set(at, value)
		switch rest = skipSpace(after[1:]); after[0] {
		case ',':
		case '}':
			s.named = true
			return len(rest) == 0
		default:
			return false
		}
	}
}

// skipSpace leaves out what may stand between the parts of JSON.
func skipSpace(text []byte) []byte {
	for len(text) > 0 && (text[0] == ' ' || text[0] == '\t' || text[0] == '\r' || text[0] == '\n') {
		text = text[1:]
	}
	return text
}

// plainText reads a text without escapes.
func plainText(in []byte) (text, rest []byte, ok bool) {
	if len(in) == 0 || in[0] != '"' {
		return nil, nil, false
	}
	in = in[1:]
	n := special(in)
	if n == len(in) || in[n] != '"' {
		return nil, nil, false
	}
	return in[:n:n], in[n+1:], true
}

// special is the place of the first quote, backslash or control character, or the length of the text.
func special(text []byte) int {
	const ones, tops = 0x0101010101010101, 0x8080808080808080
	n := 0
	for ; len(text)-n >= 8; n += 8 { // a byte of found is set where the text has one of them, or behind such a place: the lowest one is exact
		w := binary.LittleEndian.Uint64(text[n:])
		quote, slash := w^ones*'"', w^ones*'\\'
		if found := ((quote - ones) &^ quote) | ((slash - ones) &^ slash) | ((w - ones*' ') &^ w); found&tops != 0 {
			return n + bits.TrailingZeros64(found&tops)/8
		}
	}
	for ; n < len(text); n++ {
		if c := text[n]; c == '"' || c == '\\' || c < ' ' {
			break
		}
	}
	return n
}

// words are the values that are no texts and no numbers.
var words = []struct {
	text []byte
	kind table.Kind
}{{[]byte("null"), table.Null}, {[]byte("true"), table.Bool}, {[]byte("false"), table.Bool}}

// plainValue reads a text without escapes, a number or a word.
func plainValue(in []byte) (v table.Value, rest []byte, ok bool) {
	if len(in) > 0 && in[0] == '"' {
		v.Kind = table.Text
		v.Text, rest, ok = plainText(in)
		return v, rest, ok
	}
	for _, w := range words {
		if bytes.HasPrefix(in, w.text) {
			if v.Kind = w.kind; w.kind != table.Null {
				v.Text = in[:len(w.text):len(w.text)]
			}
			return v, in[len(w.text):], true
		}
	}
	n := number(in)
	return table.Value{Kind: table.Number, Text: in[:n:n]}, in[n:], n > 0
}

// number is the length of the number at the beginning of a text, or 0.
func number(text []byte) int {
	n := 0
	digits := func() bool {
		begin := n
		for n < len(text) && text[n] >= '0' && text[n] <= '9' {
			n++
		}
		return n > begin
	}
	is := func(signs string) bool {
		found := n < len(text) && bytes.IndexByte([]byte(signs), text[n]) >= 0
		if found {
			n++
		}
		return found
	}
	is("-")
	if begin := n; !digits() || text[begin] == '0' && n > begin+1 {
		return 0
	}
	if is(".") && !digits() {
		return 0
	}
	if is("eE") {
		is("+-")
		if !digits() {
			return 0
		}
	}
	return n
}
