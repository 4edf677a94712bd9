package sqlfront

// A client with a session may also send statements about that session: SET, BEGIN, DECLARE and the like. Outline finds
// the statements of a text and those among them that may be such. ParseSession gives one to PostgreSQL's parser.
// Package session decides what the tree means.

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// Part is what the tokens of one statement tell without parsing it.
type Part struct {
	// Start and End are offsets into the text. The semicolon is not included.
	Start, End int
	// First is the first token in lower case, if it is a word or a parenthesis.
	First string
	// Calls are the functions that it calls, of those that Outline was asked for.
	Calls []string
	// Params says that it has parameters, and Brackets that it has square brackets.
	Params, Brackets bool
}

// scriptStatementsMax bounds the statements of a text that are run one by one.
const scriptStatementsMax = 100_000

// Outline cuts a text into statements, and leaves out empty ones. It keeps no tokens, so a text of any size is safe.
func Outline(text string, functions func(name string) bool) ([]Part, error) {
	var parts []Part
	var recent [3]token // the newest last, as endsInPurge needs them
	l, open := lexer{text: text}, false
	for n := 1; ; n++ {
		t, err := l.next()
		if err != nil || t.kind == tokEnd {
			return parts, err
		}
		recent = [3]token{recent[1], recent[2], t}
		l.purge = l.endsInPurge(recent[max(0, len(recent)-n):])
		if t.kind == tokPunct && text[t.start] == ';' {
			open = false
			continue
		}
		if !open {
			if len(parts) == scriptStatementsMax {
				return nil, dberr.New(dberr.LimitExceeded, "the SQL text has more than %d statements: send it in parts", scriptStatementsMax)
			}
			parts, open = append(parts, Part{Start: t.start}), true
			if t.kind == tokWord || t.kind == tokPunct {
				parts[len(parts)-1].First = strings.ToLower(text[t.start:t.end])
			}
		}
		parts[len(parts)-1].note(text, recent[1], t, functions)
	}
}

func (p *Part) note(text string, previous, t token, functions func(string) bool) {
	p.End = t.end
	switch {
	case t.kind == tokParam:
		p.Params = true
	case t.kind != tokPunct:
	case text[t.start] == '[':
		p.Brackets = true
	case text[t.start] == '(' && (previous.kind == tokWord || previous.kind == tokQuoted):
		name := strings.ToLower(strings.Trim(text[previous.start:previous.end], "\"`"))
		if functions(name) && !slices.Contains(p.Calls, name) {
			p.Calls = append(p.Calls, name)
		}
	}
}

// SessionTree is a statement as PostgreSQL's parser has read it. Unlike in other trees, quoted names keep their case.
type SessionTree struct {
	*ast.Tree
	// Query is the statement inside PREPARE or DECLARE, or a SELECT of the arguments of EXECUTE. It may use our
	// extensions, so it is not in the tree.
	Query string
	// Params is the highest number of a parameter.
	Params int
}

// ParseSession parses a text of one statement with PostgreSQL's parser. It returns nil for our own statements that
// begin like a session statement, such as SHOW TABLES.
func ParseSession(text string, limits Limits) (*SessionTree, error) {
	limits = limits.withDefaults()
	if err := limits.checkText(text); err != nil {
		return nil, err
	}
	tokens, err := lex(text)
	if err != nil {
		return nil, err
	}
	pieces := split(text, tokens)
	if len(pieces) != 1 {
		return nil, dberr.New(dberr.InvalidSQL, "expected one statement, found %d", len(pieces))
	}
	if err := limits.checkDepth(text, pieces[0]); err != nil {
		return nil, err
	}
	r := newReader(text, pieces[0])
	if r.isExtension() {
		return nil, nil
	}
	out := &SessionTree{Params: r.source().params}
	head, suffix := r.tokens, ""
	if at := r.innerQuery(); at > 0 {
		head, suffix = r.tokens[:at], " SELECT"
		out.Query = blanks(text[:r.tokens[at].start]) + text[r.tokens[at].start:]
	}
	if n := len(r.tokens); r.word(0) == "execute" && n > 4 {
		out.Query = "SELECT " + text[r.tokens[3].start:r.tokens[n-2].end]
	}
	long := &ast.LongNames{}
	from, to := head[0].start, head[len(head)-1].end
	written, err := rewrite(text, from, to, head, long)
	if err != nil {
		return nil, err
	}
	if out.Tree, err = ast.Parse(text, r.quoteSettingName(written)+suffix, from, long, false); err != nil {
		return nil, err
	}
	return out, nil
}

// isExtension reports whether the statement is one of ours that begins with EXECUTE, RESET or SHOW.
func (r *reader) isExtension() bool {
	switch r.word(0) {
	case "execute":
		return r.word(1) == "as"
	case "reset":
		return r.word(1) == "consumer" && r.word(2) == "group"
	case "show":
		own := newReader(r.request, r.tokens)
		_, err := own.show()
		return err == nil || own.pos > 0 && r.raw(r.at(2)) != "."
	}
	return false
}

// innerQuery is the index of the token at which the statement inside PREPARE or DECLARE begins, or 0.
func (r *reader) innerQuery() int {
	before := "as"
	if r.word(0) == "declare" {
		before = "for"
	} else if r.word(0) != "prepare" {
		return 0
	}
	for i := range len(r.tokens) - 1 {
		if r.word(i) == before {
			return i + 1
		}
	}
	return 0
}

// quoteSettingName quotes the reserved words in a name such as app.user, which PostgreSQL's grammar refuses and
// released versions accept. written is the statement's text, with every token in its place.
func (r *reader) quoteSettingName(written string) string {
	if first := r.word(0); first != "set" && first != "reset" && first != "show" {
		return written
	}
	var b strings.Builder
	from, done := r.tokens[0].start, 0
	for i := 1; i < len(r.tokens); i++ {
		if t := r.tokens[i]; reservedWords[r.word(i)] && (r.raw(r.at(i-1)) == "." || r.raw(r.at(i+1)) == ".") {
			b.WriteString(written[done:t.start-from] + `"` + r.word(i) + `"`)
			done = t.end - from
		}
	}
	return b.String() + written[done:]
}

// blanks replaces every character but line ends with a space, so that errors behind it keep their line and column.
func blanks(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '\n' {
			return r
		}
		return ' '
	}, text)
}
