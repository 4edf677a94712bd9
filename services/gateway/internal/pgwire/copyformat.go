package pgwire

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

// copyFormat is the form of COPY's rows: text, CSV or binary, as PostgreSQL has them.
type copyFormat struct {
	binary, csv, header bool
	// match requires the header to name the columns in their order.
	match                    bool
	delimiter, quote, escape byte
	null                     string
}

// binaryHead begins binary data: a signature, flags, and the length of an extension.
const binaryHead = "PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00"

func newCopyFormat(options map[string]string) (*copyFormat, error) {
	f := &copyFormat{delimiter: '\t', quote: '"', null: `\N`}
	switch strings.ToLower(options["format"]) {
	case "", "text":
	case "csv":
		f.csv, f.delimiter, f.null = true, ',', ""
	case "binary":
		f.binary = true
	default:
		return nil, dberr.New(dberr.InvalidArgument, "COPY format \"%s\" not recognized: text, csv or binary", options["format"])
	}
	for name, to := range map[string]*byte{"delimiter": &f.delimiter, "quote": &f.quote, "escape": &f.escape} {
		value, there := options[name]
		if !there {
			continue
		}
		if len(value) != 1 || value == "\n" || value == "\r" || name != "delimiter" && !f.csv || f.binary {
			return nil, dberr.New(dberr.InvalidArgument, "COPY %s must be one character of one byte, for text (the delimiter) and csv", name)
		}
		*to = value[0]
	}
	if f.escape == 0 {
		f.escape = f.quote
	}
	if null, there := options["null"]; there {
		f.null = null
	}
	switch header := strings.ToLower(options["header"]); header {
	case "", "false", "off":
	case "true", "on", "match":
		f.header, f.match = true, header == "match"
	default:
		return nil, dberr.New(dberr.InvalidArgument, "COPY HEADER must be true, false or match, not \"%s\"", options["header"])
	}
	if e, there := options["encoding"]; there && !isUTF8(e) {
		return nil, dberr.New(dberr.Unsupported, "COPY supports only UTF-8, not %s", e)
	}
	return f, f.check()
}

// check rejects options with which rows could not be read back.
func (f *copyFormat) check() error {
	switch {
	case f.binary:
	case !f.csv && strings.IndexByte(`\.abcdefghijklmnopqrstuvwxyz0123456789`, f.delimiter) >= 0:
		return dberr.New(dberr.InvalidArgument, "COPY delimiter cannot be \"%c\" in the text format", f.delimiter)
	case f.csv && f.delimiter == f.quote:
		return dberr.New(dberr.InvalidArgument, "COPY delimiter and quote must be different")
	case strings.ContainsAny(f.null, "\r\n"+string(rune(f.delimiter))), f.csv && strings.IndexByte(f.null, f.quote) >= 0:
		return dberr.New(dberr.InvalidArgument, "COPY null string must not contain the delimiter, a line break or the CSV quote")
	}
	return nil
}

func (f *copyFormat) code() byte {
	if f.binary {
		return pgproto3.BinaryFormat
	}
	return pgproto3.TextFormat
}

func (f *copyFormat) head(schema *arrow.Schema) []byte {
	switch {
	case f.binary:
		return []byte(binaryHead)
	case !f.header:
		return nil
	}
	var line []byte
	for i, field := range schema.Fields() {
		if i > 0 {
			line = append(line, f.delimiter)
		}
		line = f.appendText(line, []byte(field.Name), schema.NumFields() == 1)
	}
	return append(line, '\n')
}

func (f *copyFormat) tail() []byte {
	if f.binary {
		return []byte{0xff, 0xff}
	}
	return nil
}

// appendRow appends one row.
func (f *copyFormat) appendRow(dst []byte, columns []cells, row int) ([]byte, error) {
	if f.binary {
		dst = binary.BigEndian.AppendUint16(dst, uint16(len(columns)))
	}
	var cell []byte
	for i := range columns {
		var err error
		if f.binary {
			if dst, err = columns[i].append(dst, row); err != nil {
				return dst, err
			}
			continue
		}
		if i > 0 {
			dst = append(dst, f.delimiter)
		}
		if columns[i].column.IsNull(row) {
			dst = append(dst, f.null...)
			continue
		}
		if cell, err = columns[i].append(cell[:0], row); err != nil {
			return dst, err
		}
		dst = f.appendText(dst, cell[4:], len(columns) == 1) // behind its length
	}
	if f.binary {
		return dst, nil
	}
	return append(dst, '\n'), nil
}

// escapeLetters follow a backslash in the text format. They stand for the bytes from \b to \r, in this order.
const escapeLetters = "btnvfr"

// endMarker is the line that ends the data.
const endMarker = `\.`

// appendText appends a value that is not NULL. alone says that it is the only value of its line.
func (f *copyFormat) appendText(dst, value []byte, alone bool) []byte {
	if !f.csv {
		for _, b := range value {
			switch {
			case b >= '\b' && b <= '\r':
				dst = append(dst, '\\', escapeLetters[b-'\b'])
			case b == '\\' || b == f.delimiter:
				dst = append(dst, '\\', b)
			default:
				dst = append(dst, b)
			}
		}
		return dst
	}
	if string(value) != f.null && (!alone || string(value) != endMarker) && !bytes.ContainsAny(value, "\r\n"+string(rune(f.delimiter))) && bytes.IndexByte(value, f.quote) < 0 {
		return append(dst, value...)
	}
	dst = append(dst, f.quote)
	for _, b := range value {
		if b == f.quote || b == f.escape {
			dst = append(dst, f.escape)
		}
		dst = append(dst, b)
	}
	return append(dst, f.quote)
}

// copyReader cuts what a client sends into rows.
type copyReader struct {
	*copyFormat
	oids  []uint32
	names []string
	// left is the beginning of a row that is not whole yet. It is looked at again when it has retryAt bytes, so that a long row is not read anew with each
	// message.
	left    []byte
	retryAt int
	// line is the number of the row at hand, for errors.
	line  int
	begun bool
	ended bool
	// returns says that lines end with a bare \r, as the first line has. complete says that no more data will come.
	returns, complete bool
}

const byteOrderMark = "\ufeff"

// copyRowBytesMax bounds one row.
const copyRowBytesMax = 64 << 20

func newCopyReader(f *copyFormat, types []*catalogv1.Type, names ...string) *copyReader {
	r := &copyReader{copyFormat: f, names: names}
	for _, t := range types {
		r.oids = append(r.oids, oidOf(catalog.TypeFromProto(t)))
	}
	return r
}

// add reads more data, and gives the rows that are whole, each with its length.
func (r *copyReader) add(data []byte, row func([]*queryv1.Param, int) error) error {
	r.left = append(r.left, data...)
	if len(r.left) < r.retryAt {
		return r.checkLength()
	}
	rest := r.left
	for !r.ended {
		values, n, err := r.next(rest)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
		rest = rest[n:]
		if values != nil {
			if err := row(values, n); err != nil {
				return err
			}
		}
	}
	if r.ended {
		rest = nil
	}
	r.left = append(r.left[:0], rest...)
	r.retryAt = 2 * len(r.left)
	return r.checkLength()
}

func (r *copyReader) checkLength() error {
	if len(r.left) > copyRowBytesMax {
		return dberr.New(dberr.LimitExceeded, "a row has more than %d MiB; is a quote not closed?", copyRowBytesMax>>20)
	}
	return nil
}

// end reads the last row, which may lack its line end.
func (r *copyReader) end(row func([]*queryv1.Param, int) error) error {
	if !r.begun && string(r.left) == byteOrderMark {
		return nil
	}
	r.retryAt, r.complete = 0, true
	if err := r.add(nil, row); err != nil {
		return err
	}
	switch {
	case len(r.left) == 0:
		return nil
	case r.csv:
		return dberr.New(dberr.InvalidArgument, "unterminated CSV quoted field").With(fieldState, "22P04")
	}
	return dberr.New(dberr.InvalidArgument, "unexpected end of the data").With(fieldState, "22P04")
}

// next cuts a row off data: n is its length, zero when it is not whole. values is nil for a header.
func (r *copyReader) next(data []byte) (values []*queryv1.Param, n int, err error) {
	if r.binary {
		return r.nextBinary(data)
	}
	cut := r.cutText
	if r.csv {
		cut = r.cutCSV
	}
	mark := 0
	if !r.begun && bytes.HasPrefix(data, []byte(byteOrderMark)) { // of Notepad and Excel
		mark = len(byteOrderMark)
	}
	if data = data[mark:]; len(data) == 0 {
		return nil, 0, nil
	}
	if size, err := r.marker(data); size > 0 || err != nil {
		r.ended = true
		return nil, mark + size, err
	}
	fields, nulls, n, err := cut(data)
	if err != nil {
		r.line++
		return nil, 0, err
	}
	if n == 0 {
		return nil, 0, nil
	}
	n += mark
	r.line++
	first := !r.begun
	r.begun = true
	if first && r.match && !slices.Equal(fields, r.names) {
		return nil, 0, badCopyData("the header names the columns %q, but HEADER match expects %q", fields, r.names)
	}
	if first && r.header {
		return nil, n, nil
	}
	if len(fields) == 1 && len(r.oids) == 0 {
		fields = nil
	}
	if len(fields) != len(r.oids) {
		return nil, 0, dberr.New(dberr.InvalidArgument, "the row has %d values for %d columns", len(fields), len(r.oids)).With(fieldState, "22P04")
	}
	values = make([]*queryv1.Param, len(fields))
	for i, field := range fields {
		if nulls[i] {
			values[i] = &queryv1.Param{Value: &queryv1.Param_Null{Null: true}}
			continue
		}
		if err := checkText(field); err != nil {
			return nil, 0, err
		}
		values[i] = &queryv1.Param{Value: &queryv1.Param_Text{Text: field}}
	}
	return values, n, nil
}

func badCopyData(format string, args ...any) error {
	return dberr.New(dberr.InvalidArgument, format, args...).With(fieldState, "22P04")
}

// needMore is the length of a line end that only further data can tell.
const needMore = -1

// lineEnd returns the length of the line end that data begins with, 0 if it has none, or needMore. The first line decides
// whether a bare \r ends lines. Unlike PostgreSQL, the reader accepts \n and \r\n in one file.
func (r *copyReader) lineEnd(data []byte) (int, error) {
	switch {
	case len(data) == 0, len(data) == 1 && data[0] == '\r' && !r.returns && !r.complete:
		return needMore, nil
	case data[0] == '\n' && r.returns:
		return 0, badCopyData("the data has a literal newline, but its first line ends with a carriage return; escape or quote the one that is part of a value")
	case data[0] == '\n':
		return 1, nil
	case data[0] != '\r':
		return 0, nil
	case !r.returns && len(data) > 1 && data[1] == '\n':
		return 2, nil
	case r.returns || !r.begun:
		r.returns = true
		return 1, nil
	}
	return 0, nil
}

// marker returns the length of the end marker that data begins with, or 0.
func (r *copyReader) marker(data []byte) (int, error) {
	rest, found := bytes.CutPrefix(data, []byte(endMarker))
	if !found {
		return 0, nil
	}
	if len(rest) == 0 && r.complete && !r.csv {
		return len(data), nil
	}
	size, err := r.lineEnd(rest)
	if size <= 0 {
		return 0, err
	}
	return len(endMarker) + size, nil
}

// cutText reads a line of the text format.
func (r *copyReader) cutText(data []byte) (fields []string, nulls []bool, n int, err error) {
	var field []byte
	from := 0
	end := func(at int) {
		nulls = append(nulls, string(data[from:at]) == r.null)
		fields = append(fields, string(field))
		field, from = field[:0], at+1
	}
	for i := 0; i < len(data); i++ {
		switch b := data[i]; {
		case b == '\n' || b == '\r':
			size, err := r.lineEnd(data[i:])
			if err != nil || size == needMore {
				return nil, nil, 0, err
			}
			if size > 0 {
				end(i)
				return fields, nulls, i + size, nil
			}
			field = append(field, b)
		case b == r.delimiter:
			end(i)
		case b != '\\':
			field = append(field, b)
		case i+1 == len(data): // a last backslash stands for nothing
		case data[i+1] == '.':
			size, err := r.marker(data[i:])
			if size > 0 { // after a value it only ends the row, as when PostgreSQL 15 reads a file, so that no row is lost
				end(i)
				return fields, nulls, i + size, nil
			}
			if err == nil && (r.complete || len(data) > i+len(endMarker+"\r")) {
				err = badCopyData(`end-of-copy marker corrupt: write a backslash before a period as \\.`)
			}
			return nil, nil, 0, err
		default:
			var used int
			field, used = unescape(field, data[i+1:])
			i += used
		}
	}
	if !r.complete {
		return nil, nil, 0, nil
	}
	end(len(data))
	return fields, nulls, len(data), nil
}

// unescape reads what follows a backslash, and returns how many bytes that was.
func unescape(dst, data []byte) ([]byte, int) {
	if at := strings.IndexByte(escapeLetters, data[0]); at >= 0 {
		return append(dst, '\b'+byte(at)), 1
	}
	base, from, most := 8, 0, 3
	if data[0] == 'x' {
		base, from, most = 16, 1, 2
	}
	to := from
	for to < len(data) && to < from+most {
		if _, err := strconv.ParseUint(string(data[from:to+1]), base, 16); err != nil {
			break
		}
		to++
	}
	if v, err := strconv.ParseUint(string(data[from:to]), base, 16); err == nil {
		return append(dst, byte(v)), to
	}
	return append(dst, data[0]), 1
}

// cutCSV reads a record, in which quoted values may have line ends.
func (r *copyReader) cutCSV(data []byte) (fields []string, nulls []bool, n int, err error) {
	var field []byte
	inside, wasQuoted := false, false
	end := func() {
		nulls = append(nulls, !wasQuoted && string(field) == r.null)
		fields = append(fields, string(field))
		field, wasQuoted = field[:0], false
	}
	for i := 0; i < len(data); i++ {
		b := data[i]
		switch {
		case inside && b == r.escape && i+1 < len(data) && (data[i+1] == r.quote || data[i+1] == r.escape):
			i++
			field = append(field, data[i])
		case b == r.quote:
			inside, wasQuoted = !inside, true
		case inside:
			field = append(field, b)
		case b == r.delimiter:
			end()
		case b == '\n' || b == '\r':
			size, err := r.lineEnd(data[i:])
			if err != nil || size == needMore {
				return nil, nil, 0, err
			}
			if size > 0 {
				end()
				return fields, nulls, i + size, nil
			}
			fallthrough
		default:
			field = append(field, b)
		}
	}
	if !r.complete || inside {
		return nil, nil, 0, nil
	}
	end()
	return fields, nulls, len(data), nil
}

// nextBinary reads the head or a row.
func (r *copyReader) nextBinary(data []byte) (values []*queryv1.Param, n int, err error) {
	if !r.begun {
		if len(data) < len(binaryHead) {
			return nil, 0, nil
		}
		extension := int(binary.BigEndian.Uint32(data[len(binaryHead)-4:]))
		if string(data[:11]) != binaryHead[:11] || extension > copyRowBytesMax {
			return nil, 0, dberr.New(dberr.InvalidArgument, "COPY file signature not recognized").With(fieldState, "22P04")
		}
		if len(data) < len(binaryHead)+extension {
			return nil, 0, nil
		}
		r.begun = true
		return nil, len(binaryHead) + extension, nil
	}
	if len(data) < 2 {
		return nil, 0, nil
	}
	count := int(int16(binary.BigEndian.Uint16(data)))
	if count == -1 {
		r.ended = true
		return nil, 2, nil
	}
	if count != len(r.oids) {
		return nil, 0, dberr.New(dberr.InvalidArgument, "the row has %d values for %d columns", count, len(r.oids)).With(fieldState, "22P04")
	}
	values, n = make([]*queryv1.Param, count), 2
	for i := range values {
		if len(data) < n+4 {
			return nil, 0, nil
		}
		size := int(int32(binary.BigEndian.Uint32(data[n:])))
		n += 4
		var raw []byte
		if size >= 0 {
			if len(data) < n+size {
				return nil, 0, nil
			}
			raw = data[n : n+size : n+size]
			n += size
		}
		if values[i], err = param(raw, pgproto3.BinaryFormat, r.oids[i]); err != nil {
			return nil, 0, err
		}
	}
	r.line++
	return values, n, nil
}

func isUTF8(name string) bool {
	return strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(name)) == "utf8" || strings.EqualFold(name, "unicode")
}
