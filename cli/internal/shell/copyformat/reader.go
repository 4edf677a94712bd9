package copyformat

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
)

// rowMax bounds a row: a quote that is never closed makes one of all that follows.
const rowMax = 64 << 20

// Reader cuts a text into rows.
type Reader struct {
	format Format
	in     *bufio.Reader
	line   int
	ended  bool
	whole  bool // End is a value like others
	// The memory of one row serves the next.
	raw, cells []byte
	values     []table.Value
}

// NewReader reads the rows of in, up to its end or a line with End.
func NewReader(in io.Reader, f Format) *Reader { return &Reader{format: f, in: bufio.NewReader(in)} }

// NewWhole reads all of a text whose writer knows nothing of End.
func NewWhole(in io.Reader, f Format) *Reader {
	return &Reader{format: f, in: bufio.NewReader(in), whole: true}
}

// Place names a line in messages.
func (r *Reader) Place(line int) string { return fmt.Sprintf("line %d", line) }

// Next returns a row, valid until it is called again, or io.EOF.
func (r *Reader) Next() (table.Row, error) {
	first := r.line + 1
	raw, err := r.record()
	if err != nil {
		return table.Row{}, err
	}
	r.cells, r.values = r.cells[:0], r.values[:0]
	for more := true; more; {
		begin, size := len(r.cells), 0
		if r.format.CSV {
			size = r.unquote(raw)
		} else {
			size = r.unescape(raw)
		}
		v := table.Value{Kind: table.Text, Text: r.cells[begin:]}
		switch {
		case string(raw[:size]) == r.format.Null: // as it is written: in quotes or escaped it is a text
			v = table.Value{}
		case !utf8.Valid(v.Text):
			return table.Row{}, &table.Error{Place: r.Place(first), Problem: "this is not UTF-8", Help: `\import reads other encodings, and compressed files`}
		}
		r.values = append(r.values, v)
		if more = size < len(raw); more {
			raw = raw[size+1:]
		}
	}
	return table.Row{Values: r.values, Line: first}, nil
}

// record reads the lines of one row, without the end of the last.
func (r *Reader) record() ([]byte, error) {
	if r.ended {
		return nil, io.EOF
	}
	r.raw = r.raw[:0]
	place, quoted := r.line+1, false
	for done := false; !done; {
		part, err := r.in.ReadSlice('\n')
		r.raw = append(r.raw, part...)
		quoted = quoted != (r.format.CSV && bytes.Count(part, []byte{'"'})%2 == 1)
		r.ended = errors.Is(err, io.EOF)
		switch {
		case len(r.raw) > rowMax:
			return nil, &table.Error{Place: r.Place(place), Problem: "the row is longer than 64 MiB, or a quote is not closed"}
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case err != nil && !r.ended:
			return nil, err
		case r.ended && quoted:
			return nil, &table.Error{Place: r.Place(place), Problem: "a quote is not closed"}
		}
		r.line++
		done = r.ended || !quoted && (r.format.CSV || !escaped(r.raw[:len(r.raw)-1]))
	}
	raw := bytes.TrimSuffix(bytes.TrimSuffix(r.raw, []byte{'\n'}), []byte{'\r'})
	if len(r.raw) == 0 || string(raw) == End && !r.whole {
		r.ended = true
		return nil, io.EOF
	}
	return raw, nil
}

// escaped reports whether a text ends in a backslash that hides what follows.
func escaped(text []byte) bool { return (len(text)-len(bytes.TrimRight(text, `\`)))%2 == 1 }

// unquote adds the value of CSV that raw begins with to the cells, and returns how long it is written.
func (r *Reader) unquote(raw []byte) int {
	quoted := false
	for i := 0; i < len(raw); i++ {
		switch c := raw[i]; {
		case c == r.format.Delimiter && !quoted:
			return i
		case c != '"':
			r.cells = append(r.cells, c)
		case quoted && i+1 < len(raw) && raw[i+1] == '"':
			r.cells = append(r.cells, c)
			i++
		default:
			quoted = !quoted
		}
	}
	return len(raw)
}

// unescape is unquote for the text format.
func (r *Reader) unescape(raw []byte) int {
	for i := 0; i < len(raw); i++ {
		c := raw[i]
		if c == r.format.Delimiter {
			return i
		}
		if c == '\\' && i+1 < len(raw) {
			var size int
			c, size = meant(raw[i+1:])
			i += size
		}
		r.cells = append(r.cells, c)
	}
	return len(raw)
}

// meant is the byte that the text behind a backslash stands for, and how much of the text does.
func meant(text []byte) (c byte, size int) {
	if at := strings.IndexByte(letters, text[0]); at >= 0 {
		return controls[at], 1
	}
	const longest = 3 // \177 and \x7f
	from, base, digits := 0, 8, "01234567"
	if text[0] == 'x' {
		from, base, digits = 1, 16, "0123456789abcdefABCDEF"
	}
	size = from
	for size < min(longest, len(text)) && strings.IndexByte(digits, text[size]) >= 0 {
		size++
	}
	code, err := strconv.ParseUint(string(text[from:size]), base, 16)
	if err != nil { // no digits: any other character stands for itself
		return text[0], 1
	}
	return byte(code), size
}
