package regex

import (
	"io"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// This file searches with a bounded cost. A search takes up to the length of the text times the size of the program,
// and package regexp cannot be interrupted, so a long search reads its text through a reader that can fail.

const (
	// These limits keep the compilation of a pattern short. A category is a Unicode class; \w has two.
	patternBytesMax = 64 << 10
	categoriesMax   = 512
	wideRangesMax   = 32
	instructionsMax = 200_000
	// instructionBytes is the memory of one instruction with the state of its thread, and groupBytes what each group
	// adds to that.
	instructionBytes = 128
	groupBytes       = 16
	// directCostMax is the greatest cost of a search that runs without interruption: a few milliseconds.
	directCostMax = 1 << 20
)

// Work counts the work of processing so many bytes. Its error ends a search.
type Work = func(bytes int) error

// Matcher is a compiled pattern whose searches can be cancelled.
type Matcher struct {
	Expression
	// cost is the work for each byte of a text.
	cost int
	// resumed is the pattern after any one character. It is set if the pattern looks at the preceding character, as ^
	// and \y do, because package regexp cannot start in the middle of a text.
	resumed *regexp.Regexp
}

// wideRange finds a range of characters that ends beyond ASCII. To ignore case, the parser visits all its characters.
var wideRange = regexp.MustCompile(`-(?:\\x\{|[^\x00-\x7f])`)

// slowToParse reports whether a translated pattern has too many large character classes.
func slowToParse(source string) bool {
	return strings.Count(source, `\p`)+strings.Count(source, `\P`) > categoriesMax ||
		ignoresCase.MatchString(source) && len(wideRange.FindAllStringIndex(source, wideRangesMax+1)) > wideRangesMax
}

var ignoresCase = regexp.MustCompile(`\(\?[a-zU]*i`)

func tooComplex() error {
	return dberr.New(dberr.LimitExceeded, "the regular expression is too complex; use a shorter pattern with fewer repetitions")
}

// NewMatcher compiles a pattern. It asks reserve for the memory of the program.
func NewMatcher(pattern, flags string, reserve func(bytes int) error) (*Matcher, error) {
	if len(pattern) > patternBytesMax {
		return nil, tooComplex()
	}
	source, longest, err := prepare(pattern, flags)
	if err != nil {
		return nil, err
	}
	m, err := newMatcher(source, longest, reserve)
	if err == nil {
		m.Pattern, m.Flags = strings.Clone(pattern), strings.Clone(flags)
	}
	return m, err
}

// NewTranslated compiles a pattern in the syntax of package regexp, as Matcher.String returns it.
func NewTranslated(source string, reserve func(bytes int) error) (*Matcher, error) {
	return newMatcher(source, false, reserve)
}

func newMatcher(source string, longest bool, reserve func(bytes int) error) (*Matcher, error) {
	if slowToParse(source) {
		return nil, tooComplex()
	}
	parsed, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return nil, invalid(err)
	}
	size, looksBack := measure(parsed)
	if size > instructionsMax {
		return nil, tooComplex()
	}
	if err := reserve(size * (instructionBytes + groupBytes*parsed.MaxCap())); err != nil {
		return nil, err
	}
	m := &Matcher{cost: size * (1 + parsed.MaxCap()/8)}
	if m.Regexp, err = compile(strings.Clone(source), longest); err == nil && looksBack {
		m.resumed, err = compile(`(?s:.)(`+parsed.String()+`)`, longest)
	}
	return m, err
}

// measure estimates the number of instructions, and reports whether the pattern looks at a preceding character.
func measure(re *syntax.Regexp) (size int, looksBack bool) {
	size = 1
	switch re.Op {
	case syntax.OpLiteral:
		size = len(re.Rune)
	case syntax.OpBeginLine, syntax.OpBeginText, syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		looksBack = true
	}
	for _, sub := range re.Sub {
		n, back := measure(sub)
		size, looksBack = size+n, looksBack || back
	}
	if re.Op == syntax.OpRepeat {
		size *= max(re.Min, re.Max, 1)
	}
	return size, looksBack
}

// Match reports whether s contains a match.
func (m *Matcher) Match(s string, work Work) (bool, error) {
	if cost := len(s) * m.cost; cost <= directCostMax {
		return m.MatchString(s), work(cost)
	}
	r := &meteredReader{rest: s, cost: m.cost, work: work}
	found := m.MatchReader(r)
	return found, r.err
}

// Scanner finds the matches in one text from left to right.
type Scanner struct {
	matcher *Matcher
	text    string
	from    int
	work    Work
}

// Scan starts a search at a byte offset.
func (m *Matcher) Scan(s string, from int, work Work) *Scanner { return &Scanner{m, s, from, work} }

// Next returns the byte offsets of the next match and its groups, as regexp does. It returns nil at the end and with an
// error. Unlike regexp and like PostgreSQL, it finds an empty match directly after another match.
func (s *Scanner) Next() ([]int, error) {
	if s.from > len(s.text) {
		return nil, nil
	}
	re, from := s.matcher.Regexp, s.from
	if s.matcher.resumed != nil && from > 0 {
		_, size := utf8.DecodeLastRuneInString(s.text[:from])
		re, from = s.matcher.resumed, from-size
	}
	match, err := s.find(re, s.text[from:])
	if match == nil || err != nil {
		s.from = len(s.text) + 1
		return nil, err
	}
	if re == s.matcher.resumed {
		match = match[2:]
	}
	for i, at := range match {
		if at >= 0 {
			match[i] += from
		}
	}
	if s.from = match[1]; match[0] == match[1] {
		_, size := utf8.DecodeRuneInString(s.text[s.from:])
		s.from += max(size, 1)
	}
	return match, nil
}

func (s *Scanner) find(re *regexp.Regexp, text string) ([]int, error) {
	if cost := len(text) * s.matcher.cost; cost <= directCostMax {
		return re.FindStringSubmatchIndex(text), s.work(cost)
	}
	r := &meteredReader{rest: text, cost: s.matcher.cost, work: s.work}
	match := re.FindReaderSubmatchIndex(r)
	return match, r.err
}

// meteredReader counts the work of each character, and ends the text early when that fails.
type meteredReader struct {
	rest string
	cost int
	work Work
	err  error
}

func (r *meteredReader) ReadRune() (rune, int, error) {
	if r.err == nil {
		r.err = r.work(r.cost)
	}
	if r.rest == "" || r.err != nil {
		return 0, 0, io.EOF
	}
	c, size := utf8.DecodeRuneInString(r.rest)
	r.rest = r.rest[size:]
	return c, size, nil
}
