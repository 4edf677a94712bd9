// Package like matches the patterns of LIKE and ILIKE, for queries, constraints and key ranges.
package like

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// wildPieceMax bounds the characters between two % if they include _. Such a piece is tried at every character of the
// text, and each try costs its length.
const wildPieceMax = 1024

// Pattern is a compiled pattern. Matching never backtracks over more than one piece.
type Pattern struct {
	pieces []piece // the parts between the %
	// start and end say that the pattern is anchored there: it does not begin or end with %.
	start, end bool
	fold       bool // ILIKE
}

// piece is a run of characters. Where any is true, every character matches (_).
type piece struct {
	text string // when no character is _
	runs []rune
	any  []bool
}

// Compile reads a pattern. An escape of "" means none; fold ignores case.
func Compile(pattern, escape string, fold bool) (*Pattern, error) {
	esc, size := utf8.DecodeRuneInString(escape)
	if size != len(escape) {
		return nil, dberr.New(dberr.InvalidArgument, "ESCAPE must be one character, not %q", escape)
	}
	if escape == "" {
		esc = -1
	}
	if fold {
		pattern = foldText(pattern)
		esc = unicode.ToLower(esc)
	}
	p := &Pattern{start: true, end: true, fold: fold}
	var runs []rune
	var wild []bool
	endPiece := func() {
		p.pieces = append(p.pieces, newPiece(runs, wild))
		runs, wild = nil, nil
	}
	escaped, percent := false, false
	for i, r := range pattern {
		switch {
		case !escaped && r == esc:
			escaped = true
			continue
		case !escaped && r == '%':
			p.start = p.start && i > 0
			if !percent && len(runs) > 0 {
				endPiece()
			}
			percent = true
			continue
		}
		runs, wild = append(runs, r), append(wild, !escaped && r == '_')
		escaped, percent = false, false
	}
	if escaped {
		return nil, dberr.New(dberr.InvalidArgument, "LIKE pattern must not end with the escape character")
	}
	p.end = !percent
	if len(runs) > 0 {
		endPiece()
	}
	for _, part := range p.pieces {
		if part.any != nil && len(part.runs) > wildPieceMax {
			return nil, dberr.New(dberr.LimitExceeded, "LIKE pattern has more than %d characters between two %%", wildPieceMax)
		}
	}
	return p, nil
}

func newPiece(runs []rune, wild []bool) piece {
	for _, w := range wild {
		if w {
			return piece{runs: runs, any: wild}
		}
	}
	return piece{text: string(runs)}
}

// Match reports whether the whole text matches the pattern.
func (p *Pattern) Match(text string) bool {
	ok, _ := p.Search(text, nil) // only work can fail
	return ok
}

// Search is Match that reports the bytes it compares to work, and stops at its error.
func (p *Pattern) Search(text string, work func(bytes int) error) (bool, error) {
	if p.fold {
		text = foldText(text)
	}
	pieces := p.pieces
	if len(pieces) == 0 { // "" or only %
		return !p.start || text == "", nil
	}
	if p.start {
		n, ok := pieces[0].prefix(text)
		if !ok {
			return false, nil
		}
		text, pieces = text[n:], pieces[1:]
		if len(pieces) == 0 {
			return !p.end || text == "", nil
		}
	}
	last := len(pieces)
	if p.end {
		last--
	}
	for _, part := range pieces[:last] { // the leftmost place leaves most for the rest
		n, ok, err := part.find(text, work)
		if !ok || err != nil {
			return false, err
		}
		text = text[n:]
	}
	return !p.end || pieces[last].suffix(text), nil
}

// prefix reports whether text begins with the piece, and how many bytes that takes.
func (p piece) prefix(text string) (int, bool) {
	if p.any == nil {
		return len(p.text), strings.HasPrefix(text, p.text)
	}
	at := 0
	for i, want := range p.runs {
		if at == len(text) {
			return 0, false
		}
		r, size := utf8.DecodeRuneInString(text[at:])
		if !p.any[i] && r != want {
			return 0, false
		}
		at += size
	}
	return at, true
}

// find returns the end of the piece's leftmost place in text.
func (p piece) find(text string, work func(bytes int) error) (int, bool, error) {
	if p.any == nil {
		at := strings.Index(text, p.text)
		return at + len(p.text), at >= 0, nil
	}
	for at := 0; ; {
		if n, ok := p.prefix(text[at:]); ok {
			return at + n, true, nil
		}
		if at == len(text) {
			return 0, false, nil
		}
		if work != nil {
			if err := work(len(p.runs)); err != nil {
				return 0, false, err
			}
		}
		_, size := utf8.DecodeRuneInString(text[at:])
		at += size
	}
}

func (p piece) suffix(text string) bool {
	if p.any == nil {
		return strings.HasSuffix(text, p.text)
	}
	at := len(text)
	for range p.runs {
		if at == 0 {
			return false
		}
		_, size := utf8.DecodeLastRuneInString(text[:at])
		at -= size
	}
	n, ok := p.prefix(text[at:])
	return ok && at+n == len(text)
}

// foldText lowers text for comparing without case.
func foldText(s string) string { return strings.ToLower(s) }

// LiteralPrefix is the text that everything matching the pattern begins with; exact says that the
// pattern is that text followed by one %.
func (p *Pattern) LiteralPrefix() (prefix string, exact bool) {
	if p.fold || !p.start || len(p.pieces) == 0 {
		return "", false
	}
	first := p.pieces[0]
	if first.any == nil {
		return first.text, len(p.pieces) == 1 && !p.end
	}
	n := 0
	for n < len(first.runs) && !first.any[n] {
		n++
	}
	return string(first.runs[:n]), false
}

// IsLiteral reports whether the pattern has no wildcards, so that it matches its LiteralPrefix only.
func (p *Pattern) IsLiteral() bool {
	return !p.fold && p.start && p.end && (len(p.pieces) == 0 || len(p.pieces) == 1 && p.pieces[0].any == nil)
}
