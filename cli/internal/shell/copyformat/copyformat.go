// Package copyformat reads and writes rows as PostgreSQL's COPY does, as text or CSV. Unlike an import it guesses nothing: scripts rely on every byte.
package copyformat

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
)

// Format is how rows are written.
type Format struct {
	// CSV has quotes where text has backslashes.
	CSV       bool
	Delimiter byte
	Null      string
}

// Text and CSV have PostgreSQL's defaults.
var (
	Text = Format{Delimiter: '\t', Null: `\N`}
	CSV  = Format{CSV: true, Delimiter: ','}
)

// End is the line behind the last row, where something else follows.
const End = `\.`

// The letters behind a backslash, and what they stand for.
const letters, controls = "btnvfr", "\b\t\n\v\f\r"

// Check reports a format in which rows could not be read again.
func (f Format) Check() error {
	taken := "\r\n\\.abcdefghijklmnopqrstuvwxyz0123456789"
	if f.CSV {
		taken = "\r\n\""
	}
	switch {
	case strings.IndexByte(taken, f.Delimiter) >= 0:
		return fmt.Errorf("DELIMITER %q has another meaning in this format", f.Delimiter)
	case strings.ContainsAny(f.Null, "\r\n"+string(f.Delimiter)), f.CSV && strings.Contains(f.Null, `"`):
		return errors.New("the text for NULL cannot have the delimiter, a line's end or a quote of CSV in it")
	}
	return nil
}

// Append adds a row and its line's end.
func (f Format) Append(line []byte, row []table.Value) []byte {
	for i, v := range row {
		if i > 0 {
			line = append(line, f.Delimiter)
		}
		switch {
		case v.Kind == table.Null:
			line = append(line, f.Null...)
		case !f.CSV:
			line = f.escape(line, v.Text)
		case string(v.Text) == f.Null, len(row) == 1 && string(v.Text) == End, bytes.IndexByte(v.Text, f.Delimiter) >= 0, bytes.ContainsAny(v.Text, "\"\r\n"):
			line = append(append(append(line, '"'), bytes.ReplaceAll(v.Text, []byte(`"`), []byte(`""`))...), '"')
		default:
			line = append(line, v.Text...)
		}
	}
	return append(line, '\n')
}

func (f Format) escape(line, text []byte) []byte {
	for _, c := range text {
		switch {
		case c >= '\b' && c <= '\r':
			line = append(line, '\\', letters[c-'\b'])
		case c == '\\' || c == f.Delimiter:
			line = append(line, '\\', c)
		default:
			line = append(line, c)
		}
	}
	return line
}
