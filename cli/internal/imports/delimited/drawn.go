package delimited

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/runes"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/guess"
)

// framed reports whether a table is drawn with lines of Unicode, as psql, SQLite and DuckDB do when they are told to.
func framed(head []byte) bool {
	return bytes.HasPrefix(head, []byte("┌─")) || bytes.HasPrefix(head, []byte("╭─")) || bytes.HasPrefix(head, []byte("╔═")) || bytes.Contains(head[:min(len(head), 4<<10)], []byte("─┼─"))
}

// frames writes lines of Unicode as |, + and -.
var frames = runes.Map(func(r rune) rune {
	switch {
	case r == '│' || r == '║':
		return '|'
	case r == '─' || r == '═':
		return '-'
	case r == '↵': // a value goes on in the next line
		return '+'
	case r > '─' && r <= '╿':
		return '+'
	}
	return r
})

// drawn reports whether a table is drawn, as Markdown and the shells of databases do, and whether it has bars on its left and right. Without bars, begins are where its columns begin. ruled is the
// length of the line below the names.
func drawn(head []byte) (drawn, framed bool, begins []int, ruled int) {
	const looked = 20 // lines
	for i, line := range bytes.SplitN(head, []byte{'\n'}, looked+1) {
		if i == looked {
			break
		}
		if ruler(line) {
			return true, bytes.IndexByte([]byte("|+"), bytes.TrimSpace(line)[0]) >= 0, nil, len(trimEnd(line))
		}
		if begins := columns(trimEnd(line)); begins != nil {
			return true, false, begins, 0
		}
	}
	return false, false, nil, 0
}

// ruler reports whether a line is one below or above names: ----+---- or |:---|---:|.
func ruler(line []byte) bool {
	return bytes.Contains(line, []byte("--")) && bytes.ContainsAny(line, "+|") && len(bytes.Trim(line, "-+|:= \r")) == 0
}

// columns returns where columns begin below a line such as "---- -------", as sqlcmd, SQLite and Oracle draw it, or nothing for other lines.
func columns(line []byte) (begins []int) {
	if len(line) == 0 || line[0] != '-' || !bytes.Contains(line, []byte("- ")) || len(bytes.Trim(line, "- ")) > 0 {
		return nil
	}
	for i, c := range line {
		if c == '-' && (i == 0 || line[i-1] == ' ') {
			begins = append(begins, i)
		}
	}
	return begins
}

// wrapped returns the columns whose values go on in the next line, as psql marks it by a + behind them.
func (f form) wrapped(fields [][]byte) (columns []int) {
	length := len(fields) - 1
	for _, v := range fields {
		length += utf8.RuneCount(v)
	}
	for i, v := range fields {
		if bytes.HasSuffix(v, []byte{'+'}) && (f.framed || i+1 < len(fields) || length == f.ruled) {
			columns = append(columns, i)
		}
	}
	return columns
}

// unwrapped joins a row of several lines.
func (s *Source) unwrapped(fields [][]byte) ([][]byte, error) {
	out := make([][]byte, len(fields))
	for {
		more := s.form.wrapped(fields)
		for i, v := range fields[:min(len(fields), len(out))] {
			if slices.Contains(more, i) {
				v = v[:len(v)-1]
			}
			if v = bytes.TrimSpace(v); len(out[i]) > 0 && len(v) > 0 {
				out[i] = append(out[i], '\n')
			}
			out[i] = append(out[i], v...)
		}
		if len(more) == 0 {
			return out, nil
		}
		next, _, err := s.in.next()
		if err != nil {
			return out, err
		}
		fields = s.form.within(next)
	}
}

// within returns the fields between the bars on the left and the right.
func (f form) within(fields [][]byte) [][]byte {
	if f.framed && len(fields) > 2 {
		return fields[1 : len(fields)-1]
	}
	return fields
}

// cutAt cuts a line where columns begin, in characters. One with a word there is a note below the table.
func cutAt(line []byte, begins []int, fields [][]byte) [][]byte {
	at, from := 0, 0 // characters and bytes
	for i := range begins {
		to := len(line)
		if i+1 < len(begins) {
			for to = from; to < len(line) && at < begins[i+1]; at++ {
				_, size := utf8.DecodeRune(line[to:])
				to += size
			}
			if to > 0 && line[to-1] != ' ' && to < len(line) {
				return append(fields[:0], line)
			}
		}
		fields, from = append(fields, line[from:to]), to
	}
	return fields
}

// white returns how many columns a text has whose values have any number of spaces between them, as R and programs that measure write it. Other texts have words between
// spaces: there are numbers below each other here, and every line has as many values.
func white(head []byte) int {
	const looked = 200 // lines
	var rows [][]string
	for line := range bytes.Lines(head) {
		if line = squeeze(line); len(trimEnd(line)) > 0 {
			found, _ := parse(line, form{delimiter: ' '})
			rows = append(rows, found...)
		}
		if len(rows) == looked {
			break
		}
	}
	if len(rows) < 2 {
		return 0
	}
	width := len(rows[len(rows)-1])
	names := len(rows[0])
	if named := names == width || names == width-1 && head[0] == '"' || names == width+1 && rows[0][0] == "#"; width < 2 || !named {
		return 0
	}
	numbers := 0 // columns of them
	for i := range width {
		typed := true
		for _, r := range rows[1:] {
			if len(r) != width {
				return 0
			}
			typed = typed && (guess.Typed([]byte(r[i])) || guess.Missing([]byte(r[i])))
		}
		if typed {
			numbers++
		}
	}
	header := len(rows[0]) < width || !strings.ContainsAny(strings.Join(rows[0], "")[:1], "0123456789-+.")
	if numbers == width || numbers > 0 && header {
		return width
	}
	return 0
}

// squeeze leaves one space between values, and none around them. Those within quotes stay.
func squeeze(line []byte) []byte {
	out, quoted := make([]byte, 0, len(line)), false
	for _, c := range line {
		if c == '\t' && !quoted {
			c = ' '
		}
		if c == '"' {
			quoted = !quoted
		}
		if c == ' ' && !quoted && (len(out) == 0 || out[len(out)-1] == ' ') {
			continue
		}
		if c == '\n' || c == '\r' {
			out = bytes.TrimRight(out, " ")
		}
		out = append(out, c)
	}
	return out
}
