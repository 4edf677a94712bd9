package timefn

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
)

// This file declares strftime and strptime, which format and parse by % specifiers as released versions do.

func init() {
	declare("strftime", text, templated(strftime), timestamptz, text)
	declare("strptime", timestamp, templated(strptime), text, text)
}

// numericSpecifier is a specifier that stands for a number, padded with zeros to its width unless a - precedes it.
type numericSpecifier struct {
	width       int
	least, most int64
	of          func(c civil) int64
}

var numericSpecifiers = map[byte]numericSpecifier{
	'Y': {4, 0, 9999, func(c civil) int64 { return c.year }},
	'y': {2, 0, 99, func(c civil) int64 { return max(c.year, -c.year) % 100 }},
	'G': {4, 0, 9999, isoYear},
	'm': {2, 1, 12, func(c civil) int64 { return c.month }},
	'd': {2, 1, 31, func(c civil) int64 { return c.day }},
	'j': {3, 1, 366, civil.dayOfYear},
	'w': {1, 0, 6, civil.dayOfWeek},
	'u': {1, 1, 7, func(c civil) int64 { return weekday(c.days) + 1 }},
	'U': {2, 0, 53, func(c civil) int64 { return (c.dayOfYear() + 6 - c.dayOfWeek()) / 7 }},
	'W': {2, 0, 53, func(c civil) int64 { return (c.dayOfYear() + 6 - weekday(c.days)) / 7 }},
	'V': {2, 1, 53, func(c civil) int64 { _, week := c.isoWeek(); return week }},
	'H': {2, 0, 23, func(c civil) int64 { return c.ofDay / usPerHour }},
	'I': {2, 1, 12, func(c civil) int64 { return (c.ofDay/usPerHour+11)%12 + 1 }},
	'M': {2, 0, 59, func(c civil) int64 { return c.ofDay / usPerMinute % 60 }},
	'S': {2, 0, 59, func(c civil) int64 { return c.ofDay / usPerSecond % 60 }},
	'g': {3, 0, 999, func(c civil) int64 { return c.ofDay % usPerSecond / 1000 }},
	'f': {6, 0, 999_999, func(c civil) int64 { return c.ofDay % usPerSecond }},
	'n': {9, 0, 999_999_999, func(c civil) int64 { return c.ofDay % usPerSecond * 1000 }},
}

// abbreviations expands the specifiers that stand for others.
var abbreviations = strings.NewReplacer("%%", "%%", "%c", "%Y-%m-%d %H:%M:%S", "%x", "%Y-%m-%d", "%X", "%H:%M:%S", "%T", "%H:%M:%S", "%h", "%b")

// token is a specifier or a literal byte of a format.
type token struct {
	letter            byte
	literal, unpadded bool
}

func tokenize(format string) ([]token, error) {
	var tokens []token
	for rest := abbreviations.Replace(format); rest != ""; rest = rest[1:] {
		if rest[0] != '%' {
			tokens = append(tokens, token{letter: rest[0], literal: true})
			continue
		}
		var unpadded bool
		rest, unpadded = strings.CutPrefix(rest[1:], "-")
		if rest == "" || numericSpecifiers[rest[0]].of == nil && strings.IndexByte("aAbBpzZ%", rest[0]) < 0 {
			return nil, dberr.New(dberr.InvalidSQL, "unrecognized specifier %%%.1s in the format %.64q", rest, format)
		}
		tokens = append(tokens, token{letter: rest[0], literal: rest[0] == '%', unpadded: unpadded})
	}
	return tokens, nil
}

// name is the text of the specifiers a, A, b, B and p for a number: the weekday, the month or the half of the day.
func (t token) name(n int64) string {
	switch t.letter {
	case 'a':
		return time.Weekday(n).String()[:3]
	case 'A':
		return time.Weekday(n).String()
	case 'b':
		return time.Month(n).String()[:3]
	case 'B':
		return time.Month(n).String()
	}
	return [...]string{"AM", "PM"}[n]
}

func strftime(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	tokens, err := tokenize(args[1].AsText())
	if err != nil {
		return datum.Null, err
	}
	if sign := datum.Infinity(args[0]); sign != 0 {
		return datum.Text("-infinity"[max(sign, 0):]), nil
	}
	c := civilOf(args[0])
	var out []byte
	for _, t := range tokens {
		switch number := numericSpecifiers[t.letter]; {
		case t.literal:
			out = append(out, t.letter)
		case number.of != nil && (t.unpadded || number.of(c) < 0):
			out = strconv.AppendInt(out, number.of(c), 10)
		case number.of != nil:
			out = fmt.Appendf(out, "%0*d", number.width, number.of(c))
		case t.letter == 'a' || t.letter == 'A':
			out = append(out, t.name(c.dayOfWeek())...)
		case t.letter == 'b' || t.letter == 'B':
			out = append(out, t.name(c.month)...)
		case t.letter == 'p':
			out = append(out, t.name(c.ofDay/(12*usPerHour))...)
		case t.letter == 'z': // and Z, the name of the zone, is empty
			out = append(out, "+00"...)
		}
	}
	return datum.Text(string(out)), nil
}

// timeParser reads a text by the tokens of a format.
type timeParser struct {
	rest string
	// values are the numbers read so far, by specifier. f is in microseconds and z in minutes east of UTC.
	values map[byte]int64
	// zone is the name that %Z has read.
	zone string
}

func strptime(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	tokens, err := tokenize(args[1].AsText())
	if err != nil {
		return datum.Null, err
	}
	p := timeParser{rest: strings.TrimSpace(args[0].AsText()), values: map[byte]int64{'Y': 1900, 'm': 1, 'd': 1}}
	for _, t := range tokens {
		if !p.read(t) {
			return datum.Null, mismatch(args)
		}
	}
	days, ok := p.days()
	if p.rest != "" || !ok {
		return datum.Null, mismatch(args)
	}
	v := p.values
	if half, twelveHours := v['p']; twelveHours {
		v['H'] = v['H']%12 + 12*half
	}
	at := datum.Timestamp(days*usPerDay + v['H']*usPerHour + (v['M']-v['z'])*usPerMinute + v['S']*usPerSecond + v['f'])
	if p.zone == "" {
		return at, nil
	}
	return fromLocalTime(c, []datum.Datum{datum.Text(p.zone), at})
}

func mismatch(args []datum.Datum) error {
	return dberr.New(dberr.InvalidSQL, "could not parse %.64q according to the format %.64q", args[0].AsText(), args[1].AsText())
}

func (p *timeParser) accept(prefix string) bool {
	found := len(p.rest) >= len(prefix) && strings.EqualFold(p.rest[:len(prefix)], prefix)
	if found {
		p.rest = p.rest[len(prefix):]
	}
	return found
}

// number reads up to width digits.
func (p *timeParser) number(width int) (n int64, count int) {
	for ; count < width && p.rest != "" && p.rest[0] >= '0' && p.rest[0] <= '9'; count++ {
		n, p.rest = n*10+int64(p.rest[0]-'0'), p.rest[1:]
	}
	return n, count
}

func (p *timeParser) read(t token) bool {
	switch {
	case t.literal && t.letter == ' ':
		p.rest = strings.TrimLeft(p.rest, " \t\n\r")
		return true
	case t.literal:
		found := p.rest != "" && p.rest[0] == t.letter
		if found {
			p.rest = p.rest[1:]
		}
		return found
	case t.letter == 'a' || t.letter == 'A':
		return p.readName(t, 'w', 0, 6)
	case t.letter == 'b' || t.letter == 'B':
		return p.readName(t, 'm', 1, 12)
	case t.letter == 'p':
		return p.readName(t, 'p', 0, 1)
	case t.letter == 'z':
		return p.readOffset()
	case t.letter == 'Z':
		after := strings.TrimLeftFunc(p.rest, func(r rune) bool { return unicode.IsLetter(r) || r == '/' || r == '_' })
		p.zone, p.rest = p.rest[:len(p.rest)-len(after)], after
		return p.zone != ""
	}
	return p.readNumber(t.letter)
}

func (p *timeParser) readName(t token, into byte, least, most int64) bool {
	for n := least; n <= most; n++ {
		if p.accept(t.name(n)) {
			p.values[into] = n
			return true
		}
	}
	return false
}

func (p *timeParser) readOffset() bool {
	sign := int64(1)
	if p.accept("-") {
		sign = -1
	} else if !p.accept("+") {
		return p.accept("Z")
	}
	hours, count := p.number(2)
	p.accept(":")
	minutes, _ := p.number(2)
	p.values['z'] = sign * (hours*60 + minutes)
	return count == 2
}

// centuryPivot is the first two-digit year that belongs to the 20th century.
const centuryPivot = 69

func (p *timeParser) readNumber(letter byte) bool {
	specifier := numericSpecifiers[letter]
	n, count := p.number(specifier.width)
	switch letter {
	case 'y':
		p.values['Y'] = 1900 + centuryPivot + (n+100-centuryPivot)%100
	case 'I':
		p.values['H'] = n
	case 'u':
		p.values['w'] = n % 7
	case 'g', 'f', 'n':
		p.values['f'] = int64(math.Round(float64(n) * math.Pow10(6-count)))
	default:
		p.values[letter] = n
	}
	return count > 0 && n >= specifier.least && n <= specifier.most
}

// days finds the date from a day of the year, from a week, or from month and day.
func (p *timeParser) days() (days int64, ok bool) {
	v := p.values
	has := func(letter byte) bool { _, found := v[letter]; return found }
	newYear, fromMonday := datum.Days(v['Y'], 1, 1), int64(0)
	if has('w') {
		fromMonday = (v['w'] + 6) % 7
	}
	switch {
	case has('j'):
		return newYear + v['j'] - 1, true
	case has('G'):
		fourth := datum.Days(v['G'], 1, 4)
		return fourth - weekday(fourth) + (max(v['V'], 1)-1)*7 + fromMonday, true
	case has('U'):
		return newYear + 6 - weekday(newYear) + (v['U']-1)*7 + v['w'], true
	case has('W'):
		return newYear + (7-weekday(newYear))%7 + (v['W']-1)*7 + fromMonday, true
	}
	return datum.Days(v['Y'], v['m'], v['d']), v['d'] <= datum.DaysInMonth(v['Y'], v['m'])
}
