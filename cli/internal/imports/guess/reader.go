package guess

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
	"github.com/kalamdb/kalamdb-go/cli/internal/infinity"
)

// Class is the form in which values of a column are handed on.
type Class uint8

const (
	// Text also serves the types that the server reads from text, such as DECIMAL, JSON and UUID.
	Text Class = iota
	Int
	Float
	Bool
	Date
	Timestamp
	Clock
	Bytes
)

// Cell is a value that was read. Int has integers, days, microseconds, and 1 for true.
type Cell struct {
	Null  bool
	Int   int64
	Float float64
	Text  []byte
}

// Reader reads the values of one column.
type Reader struct {
	// Type is the column's, as SQL writes it.
	Type  string
	Class Class
	// Guessed: the type was found in the first values. One further down that has another form, such as 0123 among numbers, is a mistake, and not read as if a person had chosen the type.
	Guessed bool
	sign    string // of the numbers that it was guessed from

	point   byte // the decimal sign
	order   int  // of dates
	decimal bool
	json    bool
	guarded bool // texts have an apostrophe before what a spreadsheet would calculate
	quoted  bool // and this one's before digits, too
	buf     [64]byte
	// yearsFrom is the first of the hundred years that years of two digits are in, and 0 for those of four. One behind lastYear is refused, unless that is 0.
	yearsFrom, lastYear int
	// nothings are the words that stood for nothing, such as "n/a" and "#DIV/0!". grouped says what became of the first number with signs between thousands.
	nothings []string
	grouped  string
	// inexact is the first integer that a DOUBLE could not hold.
	inexact string
}

// nothingsMax bounds the words that a note names: there are few, but each has many spellings.
const nothingsMax = 32

// ReaderFor reads values for a type of SQL.
func ReaderFor(sqlType string) *Reader {
	r := &Reader{Type: strings.ToUpper(sqlType), point: '.'}
	name, _, _ := strings.Cut(r.Type, "(")
	switch name = strings.TrimSpace(name); name {
	case "SMALLINT", "INT", "INTEGER", "BIGINT", "INT2", "INT4", "INT8":
		r.Class = Int
	case "FLOAT", "REAL", "DOUBLE", "DOUBLE PRECISION", "FLOAT4", "FLOAT8":
		r.Class = Float
	case "DECIMAL", "NUMERIC":
		r.decimal = true
	case "JSON", "JSONB":
		r.json = true
	case "BOOLEAN", "BOOL":
		r.Class = Bool
	case "DATE":
		r.Class = Date
	case "TIMESTAMP", "TIMESTAMPTZ", "DATETIME", "TIMESTAMP WITHOUT TIME ZONE", "TIMESTAMP WITH TIME ZONE":
		r.Class = Timestamp
	case "TIME", "TIME WITHOUT TIME ZONE":
		r.Class = Clock
	case "BYTES", "BYTEA", "BLOB":
		r.Class = Bytes
	}
	return r
}

// Same reports whether values for one type of SQL are read as those for another.
func Same(a, b string) bool {
	x, y := ReaderFor(a), ReaderFor(b)
	return x.Class == y.Class && x.decimal == y.decimal && x.json == y.json
}

// nothing are words for a value that is missing, in columns that are not text.
var nothing = NewWordSet("-", "–", "—", "?", ".", "na", "n/a", "#n/a", "null", "none", "nil", "nan", "nat", "k.a.", "--", "---", "..", ":", "0000-00-00", "0000-00-00 00:00:00", "#null!",
	"#div/0!", "#ref!", "#value!", "#name?", "#num!", "(null)", "<null>")

// Missing reports whether a text stands for nothing.
func Missing(text []byte) bool {
	text = bytes.TrimSpace(text)
	return len(text) == 0 || nothing.Has(text)
}

// Read returns a value in the column's class. The problem says what it is not.
func (r *Reader) Read(v table.Value) (c Cell, problem string) {
	if v.Kind == table.Null {
		return Cell{Null: true}, ""
	}
	if r.Class == Text && !r.decimal {
		return Cell{Text: r.text(v)}, ""
	}
	ok := false
	switch r.Class {
	case Int, Float, Text:
		c, ok = r.number(v)
	case Bool:
		c.Int, ok = truth(v.Text)
	case Date, Timestamp, Clock:
		c.Int, ok = r.moment(v)
	case Bytes:
		c.Text, ok = r.bytes(v)
	}
	if ok {
		return c, ""
	}
	if Missing(v.Text) {
		if len(v.Text) > 0 && len(r.nothings) < nothingsMax && !slices.Contains(r.nothings, string(v.Text)) {
			r.nothings = append(r.nothings, string(v.Text))
		}
		return Cell{Null: true}, ""
	}
	if problem := r.farAhead(v); problem != "" {
		return c, problem
	}
	return c, fmt.Sprintf("%s is not a valid %s", table.Shorten(string(v.Text)), r.Type)
}

// text returns what a column of text, or of a type that the server reads from text, is given.
func (r *Reader) text(v table.Value) []byte {
	switch {
	case r.json && v.Kind == table.Text:
		return document(v.Text)
	case r.quoted && len(v.Text) > 1 && v.Text[0] == '\'':
		return v.Text[1:]
	case r.guarded && v.Kind == table.Spelled:
		if plain := unguarded(v.Text); plain != nil {
			return plain
		}
	}
	return v.Text
}

// document makes JSON of a text that the file says is one. Programs put whole objects and lists into texts, too.
func document(text []byte) []byte {
	if begin := bytes.TrimSpace(text); len(begin) > 0 && (begin[0] == '{' || begin[0] == '[') && json.Valid(begin) {
		return begin
	}
	quoted, err := json.Marshal(string(text))
	if err != nil { // no text has one
		return text
	}
	return quoted
}

func (r *Reader) number(v table.Value) (c Cell, ok bool) {
	point := r.point
	if v.Kind != table.Spelled {
		point = '.'
	}
	n, ok := readNumber(v.Text, point, r.buf[:])
	if !ok {
		ok = r.Class == Float && nonFinite(v, &c)
		return c, ok
	}
	if r.Guessed && v.Kind == table.Spelled && (n.isCode() || n.sign != r.sign && (n.sign != "" && r.sign != "" || n.sign == "%" || r.sign == "%")) {
		return c, false
	}
	if n.grouped && r.grouped == "" {
		r.grouped = table.Shorten(string(v.Text)) + " is " + string(n.digits) + n.sign
	}
	if n.sign == "%" {
		return r.percent(n)
	}
	switch {
	case r.Class == Float:
		const exactDigits = 15
		if n.whole && len(n.digits) > exactDigits && r.inexact == "" && !keeps(n.digits) {
			r.inexact = string(n.digits)
		}
		f, err := strconv.ParseFloat(string(n.digits), 64)
		return Cell{Float: f}, err == nil
	case r.Class == Text:
		return Cell{Text: n.digits}, true
	case n.whole:
		i, err := strconv.ParseInt(string(n.digits), 10, 64)
		return Cell{Int: i}, err == nil
	}
	f, err := strconv.ParseFloat(string(n.digits), 64) // 12.0 and 1.2e1 are whole, too
	const exact = 1 << 53
	return Cell{Int: int64(f)}, err == nil && f == math.Trunc(f) && math.Abs(f) < exact
}

// percent is a hundredth, as spreadsheets have it.
func (r *Reader) percent(n number) (c Cell, ok bool) {
	f, err := strconv.ParseFloat(string(n.digits), 64)
	if err != nil || r.Class == Int {
		return c, false
	}
	const significant = 15
	text := strconv.FormatFloat(f/100, 'g', significant, 64) // 12.3 % is 0.123, not 0.12300000000000001
	c.Text = []byte(text)
	c.Float, err = strconv.ParseFloat(text, 64)
	return c, err == nil
}

// nonFinite reads infinity and NaN. Only a file with types can say that NaN is a value: in CSV it marks a missing one.
func nonFinite(v table.Value, c *Cell) bool {
	const longest = len("-infinity")
	if len(v.Text) > longest {
		return false
	}
	switch strings.ToLower(string(v.Text)) {
	case "nan":
		if v.Kind == table.Spelled {
			return false
		}
		c.Float = math.NaN()
	case "inf", "+inf", "infinity", "+infinity":
		c.Float = math.Inf(1)
	case "-inf", "-infinity":
		c.Float = math.Inf(-1)
	default:
		return false
	}
	return true
}

func (r *Reader) moment(v table.Value) (int64, bool) {
	m, ok := readMoment(v.Text, r.order)
	if ok && r.yearsFrom != 0 && m.dated {
		m, ok = r.century(m)
	}
	if !ok && r.order != isoOrder {
		m, ok = isoMoment(v.Text)
	}
	if !ok && !r.Guessed && !isYear(v.Text) {
		m, ok = counted(v.Text)
	}
	if !ok && r.Class != Clock {
		return infinity.Parse(v.Text, r.infinite())
	}
	if !ok {
		return 0, false
	}
	switch r.Class {
	case Date:
		return m.days, m.dated && m.micros == 0
	case Clock:
		return m.micros, m.timed && !m.dated
	}
	return m.days*microsPerDay + m.micros, m.dated
}

// infinite is the value of 'infinity' in a date or timestamp column.
func (r *Reader) infinite() int64 {
	if r.Class == Date {
		return infinity.Date
	}
	return infinity.Timestamp
}

// isYear reports whether a text is one year, and not a day that a spreadsheet has counted.
func isYear(text []byte) bool {
	text = bytes.TrimSpace(text)
	return len(text) == 4 && (bytes.HasPrefix(text, []byte("19")) || bytes.HasPrefix(text, []byte("20")))
}

// counted reads a moment that is a number: seconds, milliseconds, microseconds or nanoseconds since 1970, days as spreadsheets count them, or 20251231.
func counted(text []byte) (m moment, ok bool) {
	f, err := strconv.ParseFloat(string(bytes.TrimSpace(text)), 64)
	if err != nil || !(f >= 1 && f < math.MaxInt64) { // NaN is neither
		return m, false
	}
	m.dated, m.timed = true, true
	const (
		sheetDays  = 2_958_466 // of the year 10000
		firstDay   = 19_000_101
		lastDay    = 21_001_231
		seconds    = 1e8 // since 1973
		millis     = 1e11
		micros     = 1e14
		nanos      = 1e17
		sheetEpoch = -25_569 // 1899-12-30
	)
	whole, err := strconv.ParseInt(string(text), 10, 64)
	exact := err == nil
	switch {
	case f < sheetDays:
		m.days = int64(f) + sheetEpoch
		m.micros = int64(math.Round((f-math.Trunc(f))*microsPerDay/1000)) * 1000 // a float has no more than milliseconds
		m.timed = m.micros != 0
		return m.settle(), true
	case exact && whole >= firstDay && whole <= lastDay:
		return readMoment(text, compactOrder)
	case f < seconds:
		return m, false
	case f < millis:
		m.micros = int64(math.Round(f * 1e6))
	case f < micros:
		m.micros = int64(math.Round(f * 1e3))
	case f < nanos:
		m.micros = int64(f)
	default:
		m.micros = int64(f / 1e3)
	}
	if exact && f >= micros && f < nanos {
		m.micros = whole
	}
	m.days, m.micros = m.micros/microsPerDay, m.micros%microsPerDay
	return m, true
}

// bytes reads \x1f as SQL writes it. Other text is taken as it is.
func (r *Reader) bytes(v table.Value) ([]byte, bool) {
	if digits, found := bytes.CutPrefix(v.Text, []byte(`\x`)); found && v.Kind != table.Bytes {
		out, err := hex.DecodeString(string(digits))
		return out, err == nil
	}
	return v.Text, true
}

// pairs are words for true and false.
var pairs = [][2]string{{"true", "false"}, {"yes", "no"}, {"ja", "nein"}, {"ja", "nej"}, {"ja", "nee"}, {"oui", "non"}, {"sí", "no"}, {"sì", "no"}, {"si", "no"}, {"sim", "não"}, {"tak", "nie"}, {"ano", "ne"}, {"da", "ne"}, {"da", "nu"},
	{"igen", "nem"}, {"kyllä", "ei"}, {"evet", "hayır"}, {"ναι", "όχι"}, {"да", "нет"}, {"так", "ні"}, {"да", "не"}, {"نعم", "لا"}, {"כן", "לא"}, {"हाँ", "नहीं"}, {"हां", "नहीं"}, {"ya", "tidak"}, {"có", "không"}, {"ใช่", "ไม่ใช่"},
	{"はい", "いいえ"}, {"是", "否"}, {"예", "아니요"}, {"예", "아니오"}, {"네", "아니요"},
	{"wahr", "falsch"}, {"vrai", "faux"}, {"verdadero", "falso"}, {"vero", "falso"}, {"verdadeiro", "falso"}, {"waar", "onwaar"}, {"prawda", "fałsz"}, {"pravda", "nepravda"}, {"sant", "falskt"}, {"igaz", "hamis"}, {"doğru", "yanlış"},
	{"истина", "ложь"}, {"on", "off"}, {"t", "f"}, {"y", "n"}, {"j", "n"}, {"1", "0"}}

// truth reads a word of any pair.
func truth(text []byte) (int64, bool) {
	const longest = 16
	if len(text) == 0 || len(text) > longest || !utf8.Valid(text) {
		return 0, false
	}
	word := strings.ToLower(string(bytes.TrimSpace(text)))
	for _, p := range pairs {
		if word == p[0] {
			return 1, true
		}
		if word == p[1] {
			return 0, true
		}
	}
	return 0, false
}
