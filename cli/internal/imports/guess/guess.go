// Package guess finds the types of a table's columns from a sample of its rows, and reads values as those types.
package guess

import (
	"bytes"
	"fmt"
	"math/bits"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
	"github.com/kalamdb/kalamdb-go/cli/internal/infinity"
)

// Options settle what a file leaves open.
type Options struct {
	// Point is the decimal sign, '.' or ',', or 0 when the file is to tell.
	Point byte
	// Days is dmy, mdy or ymd, or empty.
	Days string
	// Usual is the decimal sign where nothing else tells, as files with commas between fields have a point; 0 when that is open, too.
	Usual byte
	// Spreadsheet is yes where apostrophes keep texts from being calculated, no where they belong to them, and empty when the texts are to tell.
	Spreadsheet string
	// YearsFrom is the first of the hundred years that years of two digits are in, or 0. Year is the present one.
	YearsFrom, Year int
}

// Column is a column's sample.
type Column struct {
	Name   string
	Values []table.Value
	Lines  []int
	// Type is the one that the file, the table or a person has chosen.
	Type string
	// Resumed: it was guessed from the same values, by an import that goes on.
	Resumed bool

	seen  seen
	point byte
	sign  string // the currency of its numbers, or %
}

// seen is what the values of a column have in common.
type seen struct {
	filled       int
	dot, comma   bool // all are numbers with this decimal sign
	infinite     bool // some are infinity, as programs that calculate write it
	open         int  // the index of a number that both signs fit, or -1
	orders       uint32
	dated, timed bool
}

// Guess returns a reader for each column, and what a person should know. place names a line in errors.
func Guess(columns []*Column, o Options, place func(line int) string) ([]*Reader, []string, error) {
	var all sync.WaitGroup
	for _, c := range columns {
		all.Go(c.look)
	}
	all.Wait()
	commas := o.Usual == '.' && o.Point == 0 // stand between values
	if err := points(columns, &o, place); err != nil {
		return nil, nil, err
	}
	var notes []string
	out := make([]*Reader, len(columns))
	for i, c := range columns {
		c.point = o.pointFor(c)
		if commas {
			if err := c.dotsAmongCommas(place); err != nil {
				return nil, nil, err
			}
		}
		if c.Type != "" {
			out[i] = ReaderFor(c.Type)
			if c.Resumed {
				c.guess()
				out[i].Guessed, out[i].sign = true, c.sign
			}
		} else {
			out[i] = ReaderFor(c.guess())
			out[i].Guessed, out[i].sign = true, c.sign
			for _, note := range []string{c.almost(out[i], place), c.counted(out[i]), c.shortened(out[i]), c.twice(out[i])} {
				if note != "" {
					notes = append(notes, note)
				}
			}
		}
		out[i].point = c.point
		c.findGroups(out[i])
	}
	quoted := false
	for i, c := range columns {
		out[i].quoted = o.Spreadsheet != "no" && out[i].Type == "TEXT" && c.quotedNumbers()
		quoted = quoted || out[i].quoted
	}
	if guarded(columns, out, o.Spreadsheet) || quoted {
		notes = append(notes, "Leading apostrophes, as in '=1+1, are spreadsheet escapes and are removed. --spreadsheet no keeps them.")
	}
	if err := dates(columns, out, o, place); err != nil {
		return nil, nil, err
	}
	years, err := shortYears(columns, out, o, place)
	return out, append(notes, years...), err
}

// each calls f for the values that are there, until it returns false. It skips infinite dates, which fit every date format.
func (c *Column) each(f func(i int, v table.Value) bool) bool {
	class := ReaderFor(c.Type).Class
	for i, v := range c.Values {
		if _, infinite := infinity.Parse(v.Text, infinity.Date); infinite && (class == Date || class == Timestamp) {
			continue
		}
		if v.Kind != table.Null && (v.Kind != table.Spelled || !Missing(v.Text)) && !f(i, v) {
			return false
		}
	}
	return true
}

func (c *Column) look() {
	s := seen{dot: true, comma: true, open: -1, orders: allOrders}
	var a, b [64]byte
	c.each(func(i int, v table.Value) bool {
		s.filled++
		if v.Kind == table.Number { // its sign is known, so it does not tell that of others
			_, ok := readNumber(v.Text, '.', a[:])
			if !ok && nonFinite(v, new(Cell)) {
				s.infinite, ok = true, true
			}
			s.dot, s.comma = s.dot && ok, s.comma && ok
		} else if s.dot || s.comma {
			dot, isDot := readNumber(v.Text, '.', a[:])
			comma, isComma := readNumber(v.Text, ',', b[:])
			if !isDot && !isComma && nonFinite(v, new(Cell)) {
				s.infinite, isDot, isComma = true, true, true
			}
			s.dot, s.comma = s.dot && isDot, s.comma && isComma
			if isDot && isComma && s.open < 0 && !bytes.Equal(dot.digits, comma.digits) {
				s.open = i
			}
		}
		if m, ok := known(v); ok { // it says nothing of how others are written
			s.dated, s.timed = s.dated || m.dated, s.timed || m.timed
			return true
		}
		for set := s.orders; set != 0; set &= set - 1 {
			o := bits.TrailingZeros32(set)
			m, ok := readMoment(v.Text, o)
			if !ok {
				s.orders &^= 1 << o
				continue
			}
			s.dated, s.timed = s.dated || m.dated, s.timed || m.timed
		}
		return s.orders != 0 || s.dot || s.comma
	})
	if s.comma && (c.Type == "" || !numeric(c.Type)) && s.filled > 0 && c.each(func(_ int, v table.Value) bool { return host(v.Text) }) {
		s.comma = false
	}
	c.seen = s
}

// known reads a moment of which the file says that it is one.
func known(v table.Value) (m moment, ok bool) {
	if v.Kind == table.Time {
		m, ok = readMoment(v.Text, isoOrder)
	}
	return m, ok
}

// points finds the decimal sign for the numbers that could have either, from the other columns.
func points(columns []*Column, o *Options, place func(int) string) error {
	if o.Point != 0 {
		return nil
	}
	var shown [2]bool
	for _, c := range columns {
		if c.seen.filled > 0 && c.seen.dot != c.seen.comma && c.Values != nil && c.spelledNumbers() {
			shown[map[bool]int{true: 0, false: 1}[c.seen.dot]] = true
		}
	}
	switch {
	case shown[0] && !shown[1]:
		o.Usual = '.'
	case shown[1] && !shown[0]:
		o.Usual = ','
	}
	for _, c := range columns {
		if c.seen.open >= 0 && c.seen.dot && c.seen.comma && o.Usual == 0 && numeric(c.Type) {
			return c.eitherSign(c.seen.open, place)
		}
	}
	return nil
}

// numeric reports whether a chosen type reads numbers. None is chosen: it may.
func numeric(sqlType string) bool {
	if sqlType == "" {
		return true
	}
	r := ReaderFor(sqlType)
	return r.Class == Int || r.Class == Float || r.decimal
}

// spelledNumbers reports whether a column has numbers with a decimal sign or groups as a person writes them.
func (c *Column) spelledNumbers() bool {
	return !c.each(func(_ int, v table.Value) bool { return v.Kind != table.Spelled || !bytes.ContainsAny(v.Text, ".,") })
}

func (o Options) pointFor(c *Column) byte {
	switch {
	case o.Point != 0:
		return o.Point
	case c.seen.comma && !c.seen.dot:
		return ','
	case c.seen.comma && c.seen.dot && o.Usual != 0:
		return o.Usual
	}
	return '.'
}

// guess returns the narrowest type that all values have.
func (c *Column) guess() string {
	s := c.seen
	switch {
	case s.filled == 0:
		return "TEXT"
	case c.all(table.Bytes):
		return "BYTES"
	case slices.ContainsFunc(c.Values, func(v table.Value) bool { return v.Kind == table.JSON }):
		return "JSON"
	case c.all(table.Bool) || c.words():
		return "BOOLEAN"
	case (s.dot || s.comma) && c.each(func(_ int, v table.Value) bool { return v.Kind != table.Text }):
		return c.number()
	case s.orders == 1<<compactOrder && !s.timed, s.dated && versions.MatchString(c.Name): // a number, and 1.2.25
		return "TEXT"
	case s.orders != 0 && s.dated && s.timed:
		return "TIMESTAMP"
	case s.orders != 0 && s.dated:
		return "DATE"
	case s.orders != 0 && s.timed:
		return "TIME"
	}
	return "TEXT"
}

func (c *Column) all(k table.Kind) bool {
	return c.each(func(_ int, v table.Value) bool { return v.Kind == k })
}

// words reports whether the values are the two words of a pair. One alone may be anything: NO is Norway, F is female.
func (c *Column) words() bool {
	for _, p := range pairs[:len(pairs)-1] { // 1 and 0 are numbers
		var found [2]bool
		if c.each(func(_ int, v table.Value) bool {
			for i, word := range p {
				if v.Kind == table.Spelled && len(v.Text) <= len(word)+2 && strings.EqualFold(string(bytes.TrimSpace(v.Text)), word) {
					found[i] = true
					return true
				}
			}
			return false
		}) {
			const alone = 4 // true, falsch, verdadero
			return found[0] && found[1] || utf8.RuneCountInString(p[0]) >= alone
		}
	}
	return false
}

// number chooses between the types of numbers. Codes, such as 00123, and numbers with different currencies stay text.
func (c *Column) number() string {
	const (
		exactDigits = 15 // that every DOUBLE keeps
		mostDigits  = 38 // of a DECIMAL
	)
	whole, fits, before, behind, exponent, kept := true, true, 0, 0, false, true
	sign, first := "", true
	var buf [64]byte
	if !c.each(func(_ int, v table.Value) bool {
		if c.seen.infinite && nonFinite(v, new(Cell)) {
			exponent, whole = true, false
			return true
		}
		point := c.point
		if v.Kind != table.Spelled {
			point = '.'
		}
		n, ok := readNumber(v.Text, point, buf[:])
		if !ok || n.sign != sign && !first && (sign == "%" || n.sign == "%" || n.sign != "" && sign != "") {
			return false // $5 and 5 are one kind of value, $5 and €5 are not
		}
		if first || sign == "" {
			sign = n.sign
		}
		first = false
		digits := bytes.TrimPrefix(n.digits, []byte{'-'})
		if v.Kind == table.Spelled && n.isCode() {
			return false
		}
		mantissa, _, e := bytes.Cut(bytes.ToLower(digits), []byte{'e'})
		integer, fraction, _ := bytes.Cut(mantissa, []byte{'.'})
		whole, exponent = whole && n.whole, exponent || e
		before, behind = max(before, len(integer)), max(behind, len(fraction))
		kept = kept && (len(integer)+len(fraction) <= exactDigits || keeps(digits))
		if n.whole {
			_, err := strconv.ParseInt(string(n.digits), 10, 64)
			fits = fits && err == nil
		}
		return true
	}) || first { // all are infinity
		return "TEXT"
	}
	c.sign = sign
	if _, found := c.sections(); found && versions.MatchString(c.Name) {
		return "TEXT"
	}
	switch {
	case sign == "%":
		return "DOUBLE"
	case whole && fits:
		return "BIGINT"
	case exponent || !whole && kept || before+behind <= exactDigits:
		return "DOUBLE"
	case before+behind <= mostDigits:
		return fmt.Sprintf("DECIMAL(%d,%d)", mostDigits, behind)
	case whole:
		return "TEXT"
	}
	return "DOUBLE"
}

// keeps reports whether a DOUBLE shows the digits that it was read from, as those do that other programs have written.
func keeps(digits []byte) bool {
	f, err := strconv.ParseFloat(string(digits), 64)
	text := string(digits)
	if strings.Contains(text, ".") {
		text = strings.TrimRight(strings.TrimRight(text, "0"), ".")
	}
	return err == nil && strconv.FormatFloat(f, 'f', -1, 64) == text
}

// almost tells of a column that is text because of a few values only.
func (c *Column) almost(r *Reader, place func(int) string) string {
	if r.Type != "TEXT" || c.seen.filled < 2 {
		return ""
	}
	var buf [64]byte
	if note := c.except("numbers", place, func(v table.Value) bool {
		n, ok := readNumber(v.Text, c.point, buf[:])
		return ok && !n.isCode()
	}); note != "" {
		return note
	}
	for o := range orders {
		if note := c.except("dates", place, func(v table.Value) bool {
			m, ok := readMoment(v.Text, o)
			return ok && m.dated && o != compactOrder
		}); note != "" {
			return note
		}
	}
	return ""
}

// except names the first of few values that are not like all others, or returns nothing.
func (c *Column) except(what string, place func(int) string, is func(table.Value) bool) string {
	const share = 10 // a tenth
	most := max(c.seen.filled/share, 1)
	total, misses, first := 0, 0, -1
	c.each(func(i int, v table.Value) bool {
		total++
		if v.Kind == table.Text || !is(v) {
			if misses++; first < 0 {
				first = i
			}
		}
		const few = 2
		return misses <= most && misses <= few+total/few // most columns of text are soon known
	})
	if misses == 0 || misses > most || total < 3*misses {
		return ""
	}
	return fmt.Sprintf("%s is TEXT because of %s: %s. All but %d of the %d sampled values are %s.", c.Name, place(c.Lines[first]), table.Shorten(string(c.Values[first].Text)), misses, total, what)
}

// Typed reports whether a text is a number or a moment, as data often is and the name of a column is not.
func Typed(text []byte) bool {
	var buf [64]byte
	for _, point := range []byte{'.', ','} {
		if _, ok := readNumber(text, point, buf[:]); ok {
			return true
		}
	}
	for o := range orders {
		if _, ok := readMoment(text, o); ok {
			return true
		}
	}
	return false
}

// Number reports whether a text is a number.
func Number(text []byte) bool {
	_, ok := plainNumber(text, '.')
	return ok
}

// Dated reports whether a text is a day, with a time or without.
func Dated(text []byte) bool {
	for o := range orders {
		if m, ok := readMoment(text, o); ok && m.dated && o != compactOrder {
			return true
		}
	}
	return false
}

// moments are parts of names that columns of dates have.
var moments = regexp.MustCompile(`(?i)(date|datum|time|day|stamp|created|updated|modified|zeit|fecha|[_ ]at$|[a-z]At$|^at$|^ts$|_ts$)`)

// counted tells of a column of numbers that may be moments: seconds or milliseconds since 1970, or days as spreadsheets count them.
func (c *Column) counted(r *Reader) string {
	if r.Class != Int && r.Class != Float || !moments.MatchString(c.Name) {
		return ""
	}
	var first moment
	var text string
	if !c.each(func(_ int, v table.Value) bool {
		m, ok := counted(v.Text)
		if text == "" {
			first, text = m, string(v.Text)
		}
		const from, to = 3653, 47_482 // 1980 to 2100
		return ok && m.days > from && m.days < to
	}) || text == "" {
		return ""
	}
	return fmt.Sprintf("%s is %s. If %s means %s, use --type %q", c.Name, r.Type, text, first.name(), c.Name+"=TIMESTAMP")
}
