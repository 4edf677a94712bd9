// Package table is what every reader of files gives: named columns, and rows of values.
package table

import (
	"fmt"
	"io"
	"strings"
)

// Kind tells how much a file says of a value.
type Kind uint8

const (
	// Null is a value that is not there.
	Null Kind = iota
	// Spelled is a value as a person or a program has written it: 1.234,5 or 31.12.25 or yes. Its type is a guess.
	Spelled
	// Text is a text by the file's own word, such as a string of JSON. It may still spell a date.
	Text
	// Number has a decimal point and nothing between its digits.
	Number
	// Bool is true or false.
	Bool
	// Time is a date, a time or both, as 2006-01-02T15:04:05.999999 with Z or without.
	Time
	// JSON is a document.
	JSON
	// Bytes are bytes.
	Bytes
)

// Value is one cell. Text is valid until the next row is read.
type Value struct {
	Kind Kind
	Text []byte
}

// Column is a column of the file.
type Column struct {
	Name string
	// Type is the SQL type that the file states; without one it is guessed from the values.
	Type string
}

// Row is one row. A row may have fewer values than there are columns: the others are NULL.
type Row struct {
	Values []Value
	// Line is where the row begins, as Source.Place writes it.
	Line int
}

// Clone returns a row that stays as it is.
func (r Row) Clone() Row {
	size := 0
	for _, v := range r.Values {
		size += len(v.Text)
	}
	out, cells := Row{Values: make([]Value, len(r.Values)), Line: r.Line}, make([]byte, 0, size)
	for i, v := range r.Values {
		begin := len(cells)
		cells = append(cells, v.Text...)
		out.Values[i] = Value{Kind: v.Kind, Text: cells[begin:len(cells):len(cells)]}
	}
	return out
}

// Source reads one table.
type Source interface {
	// Columns are those seen so far: files of JSON may name more in a later row.
	Columns() []Column
	// Next returns the next row, valid until it is called again, or io.EOF.
	Next() (Row, error)
	// Place names a line in messages: "line 7", or "sheet Orders, row 7".
	Place(line int) string
	// Notes are what a person should know of how the file was read, so far.
	Notes() []string
	io.Closer
}

// Progressing is a Source that does not read its file from front to back.
type Progressing interface {
	// Progress is the share of the rows that is read, from 0 to 1. It may be called while another goroutine reads.
	Progress() float64
}

// Error is a mistake in a file, with the way around it.
type Error struct {
	// Place is where it is.
	Place string
	// Column may be empty.
	Column string
	// Problem says what is there and what was expected.
	Problem string
	// Help names the option that helps, or what to do.
	Help string
	// Misfit: the column does not take the value.
	Misfit bool
}

func (e *Error) Error() string {
	text := e.Place
	if e.Column != "" {
		text += fmt.Sprintf(", column %q", e.Column)
	}
	if text != "" {
		text += ": "
	}
	text += e.Problem
	if e.Help != "" {
		text += ". " + e.Help
	}
	return text
}

// Shorten is a value as messages show it.
func Shorten(text string) string {
	const most = 60
	if r := []rune(text); len(r) > most {
		text = string(r[:most]) + "…"
	}
	return fmt.Sprintf("%q", text)
}

// Count writes a number with the words for one or for many: "1 row has", "2 rows have".
func Count(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// Duration writes n units as a spreadsheet shows them: 26:15:00, or -00:00:01.5. perSecond is 1, or a power of ten up to 1e9.
func Duration(n int64, perSecond uint64) string {
	sign, size := "", uint64(n)
	if n < 0 {
		sign, size = "-", -size
	}
	seconds, nanos := size/perSecond, size%perSecond*(1e9/perSecond)
	text := fmt.Sprintf("%s%02d:%02d:%02d", sign, seconds/3600, seconds/60%60, seconds%60)
	if nanos > 0 {
		text += strings.TrimRight(fmt.Sprintf(".%09d", nanos), "0")
	}
	return text
}
