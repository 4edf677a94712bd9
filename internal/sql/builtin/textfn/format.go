package textfn

import (
	"math"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has format and the functions that quote values for SQL text.

func init() {
	registerLenient(
		builtin.Function{Name: "format", Args: builtin.Args(text, types.Any), Variadic: true, Result: text, CalledOnNull: true, Eval: format},
		builtin.Function{Name: "quote_ident", Args: oneText, Result: text, Eval: quoting('I')},
		builtin.Function{Name: "quote_literal", Args: oneText, Result: text, Eval: quoting('L')},
		builtin.Function{Name: "quote_nullable", Args: oneText, Result: text, CalledOnNull: true, Eval: quoting('L')},
	)
}

func quoting(conversion byte) body {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		s, err := convert(c, conversion, text, args[0])
		return datum.Text(s), err
	}
}

// convert formats a value as %s, %I or %L.
func convert(c *builtin.Call, conversion byte, t types.Type, d datum.Datum) (string, error) {
	switch {
	case d.IsNull() && conversion == 'I':
		return "", dberr.New(dberr.InvalidArgument, "null values cannot be formatted as an SQL identifier").With(dberr.FieldState, "22004")
	case d.IsNull() && conversion == 'L':
		return "NULL", nil
	case d.IsNull():
		return "", nil
	}
	if err := reserveLists(c, []datum.Datum{d}); err != nil {
		return "", err
	}
	s := asOutput(t, d)
	if conversion == 's' {
		return s, nil
	}
	if err := c.Reserve(len(s) + strings.Count(s, `\`) + strings.Count(s, `'`) + strings.Count(s, `"`)); err != nil {
		return "", err
	}
	if conversion == 'I' {
		return QuoteIdentifier(s), nil
	}
	quoted := "'" + strings.ReplaceAll(strings.ReplaceAll(s, `\`, `\\`), "'", "''") + "'"
	if strings.Contains(s, `\`) {
		return "E" + quoted, nil
	}
	return quoted, nil
}

// formatter reads a format string from the left.
type formatter struct {
	output
	rest string
	args []datum.Datum
	// next is the argument of a specifier that names none.
	next int
}

func format(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if err := reserveLists(c, args); err != nil {
		return datum.Null, err
	}
	if args[0].IsNull() {
		return datum.Null, nil
	}
	f := formatter{output: output{call: c}, rest: args[0].AsText(), args: args, next: 1}
	for f.err == nil {
		literal, rest, found := strings.Cut(f.rest, "%")
		f.write(literal)
		if f.rest = rest; !found {
			break
		}
		if f.accept("%") {
			f.write("%")
		} else if err := f.specifier(); err != nil {
			return datum.Null, err
		}
	}
	return f.result()
}

func (f *formatter) accept(prefix string) (found bool) {
	f.rest, found = strings.CutPrefix(f.rest, prefix)
	return found
}

func (f *formatter) number() (n int64) {
	for ; f.rest != "" && f.rest[0] >= '0' && f.rest[0] <= '9'; f.rest = f.rest[1:] {
		n = min(n*10+int64(f.rest[0]-'0'), math.MaxInt32)
	}
	return n
}

// position reads the n$ that selects an argument; -1 if there is none.
func (f *formatter) position() int {
	before := f.rest
	if n := f.number(); f.rest != before && f.accept("$") {
		return int(n)
	}
	f.rest = before
	return -1
}

// argument consumes the argument at a position, or the next one.
func (f *formatter) argument(position int) (types.Type, datum.Datum, error) {
	if position == 0 {
		return text, datum.Null, dberr.New(dberr.InvalidArgument, "format specifies argument 0, but arguments are numbered from 1")
	}
	if position < 0 {
		position = f.next
	}
	if position >= len(f.args) {
		return text, datum.Null, dberr.New(dberr.InvalidArgument, "too few arguments for format()")
	}
	f.next = position + 1
	return f.call.Args[position], f.args[position], nil
}

// width reads a number, or * for an argument.
func (f *formatter) width() (int64, error) {
	if !f.accept("*") {
		return f.number(), nil
	}
	t, d, err := f.argument(f.position())
	if err != nil || d.IsNull() {
		return 0, err
	}
	d, err = types.Int4.Parse(asOutput(t, d))
	return d.AsInt(), err
}

// specifier formats [position$][-][width]conversion.
func (f *formatter) specifier() error {
	position, left := f.position(), false
	for f.accept("-") {
		left = true
	}
	width, err := f.width()
	if err != nil {
		return err
	}
	if width < 0 {
		width, left = -width, true
	}
	conversion, size := utf8.DecodeRuneInString(f.rest)
	if f.rest = f.rest[size:]; size == 0 {
		return dberr.New(dberr.InvalidArgument, "unterminated format() type specifier")
	}
	if !strings.ContainsRune("sIL", conversion) {
		return dberr.New(dberr.InvalidArgument, "unrecognized format() type specifier %q: use %%s, %%I, %%L or %%%%", conversion)
	}
	t, d, err := f.argument(position)
	if err != nil {
		return err
	}
	s, err := convert(f.call, byte(conversion), t, d)
	if err != nil {
		return err
	}
	missing := int(max(width-Length(s), 0))
	if err := f.call.Reserve(missing + len(s)); err != nil {
		return err
	}
	before, after := strings.Repeat(" ", missing), s
	if left {
		before, after = after, before
	}
	f.write(before)
	f.write(after)
	return nil
}

// keywords are the words that PostgreSQL 15 does not accept as an unquoted name in every place.
var keywords = func() map[string]bool {
	words := map[string]bool{}
	for word := range strings.FieldsSeq(`all analyse analyze and any array as asc asymmetric authorization between bigint
		binary bit boolean both case cast char character check coalesce collate collation column concurrently constraint
		create cross current_catalog current_date current_role current_schema current_time current_timestamp current_user
		dec decimal default deferrable desc distinct do else end except exists extract false fetch float for foreign freeze
		from full grant greatest group grouping having ilike in initially inner inout int integer intersect interval into
		is isnull join lateral leading least left like limit localtime localtimestamp national natural nchar none normalize
		not notnull null nullif numeric offset on only or order out outer overlaps overlay placing position precision
		primary real references returning right row select session_user setof similar smallint some substring symmetric
		table tablesample then time timestamp to trailing treat trim true union unique user using values varchar variadic
		verbose when where window with xmlattributes xmlconcat xmlelement xmlexists xmlforest xmlnamespaces xmlparse xmlpi
		xmlroot xmlserialize xmltable`) {
		words[word] = true
	}
	return words
}()

// QuoteIdentifier quotes a name if SQL text needs the quotes.
func QuoteIdentifier(s string) string {
	plain := s != ""
	for i, c := range s {
		plain = plain && (c == '_' || c >= 'a' && c <= 'z' || i > 0 && c >= '0' && c <= '9')
	}
	if plain && !keywords[s] {
		return s
	}
	return `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
}
