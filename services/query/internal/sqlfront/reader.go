package sqlfront

import (
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// identifier reads the name of something that is there, by which it is looked up: folded, quoted or not.
func (r *reader) identifier(what string) (string, error) {
	name, err := r.written(what)
	return catalog.FoldName(name), err
}

// written reads a name as PostgreSQL does: a quoted one keeps its letters, others are folded.
func (r *reader) written(what string) (string, error) {
	t := r.at(0)
	switch t.kind {
	case tokWord:
		r.pos++
		return catalog.FoldName(r.raw(t)), nil
	case tokQuoted:
		r.pos++
		return unquoteName(r.raw(t)), nil
	}
	return "", r.unexpected(what)
}

// newName reads the name that something gets, a table, column or namespace. In quotes it may be a keyword.
func (r *reader) newName(what string, check func(name string) error) (string, error) {
	quoted := r.at(0).kind == tokQuoted
	name, err := r.written("the name of a " + what)
	if err != nil {
		return "", err
	}
	if !quoted && reservedWords[name] {
		return "", r.fail(dberr.InvalidSQL, -1, "%s name %q is a reserved word of SQL: write it in double quotes", what, name)
	}
	if err := check(name); err != nil {
		return "", r.fail(dberr.CodeOf(err), -1, "%w", err)
	}
	return name, nil
}

// unquoteName is the name in "…" or `…`.
func unquoteName(raw string) string {
	quote := raw[:1]
	return strings.ReplaceAll(raw[1:len(raw)-1], quote+quote, quote)
}

// name reads [ns.]name of a table or view.
func (r *reader) name(what string) (ast.Name, error) { return r.nameOf(RelationName, what) }

// nameOf reads [ns.]name.
func (r *reader) nameOf(kind NameKind, what string) (ast.Name, error) {
	var parts []string
	for more := true; more; more = r.acceptPunct(".") {
		part, err := r.identifier(what)
		if err != nil {
			return ast.Name{}, err
		}
		parts = append(parts, part)
	}
	return r.resolveName(kind, parts, r.pos-1)
}

// text reads a string literal.
func (r *reader) text(what string) (string, error) {
	if r.at(0).kind != tokString {
		return "", r.unexpected(what)
	}
	s, ok := unquoteString(r.raw(r.at(0)))
	if !ok {
		return "", r.fail(dberr.InvalidSQL, 0, "this form of string is not supported for %s", what)
	}
	r.pos++
	return s, nil
}

// unquoteString returns the value of a string token; ok is false for bit strings and bad escapes.
func unquoteString(raw string) (string, bool) {
	switch raw[0] {
	case '\'':
		return strings.ReplaceAll(raw[1:len(raw)-1], "''", "'"), true
	case 'n', 'N':
		return unquoteString(raw[1:])
	case 'e', 'E':
		return unescape(raw[2 : len(raw)-1])
	case '$':
		tag := strings.IndexByte(raw[1:], '$') + 2
		return raw[tag : len(raw)-tag], true
	}
	return "", false
}

// unescape reads the backslash escapes of E'…'; octal, hexadecimal and Unicode ones are refused.
func unescape(s string) (string, bool) {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == '\'':
			i++ // always doubled
			b.WriteByte('\'')
		case s[i] != '\\':
			b.WriteByte(s[i])
		default:
			i++
			if i == len(s) {
				return "", false
			}
			if at := strings.IndexByte("bfnrt", s[i]); at >= 0 {
				b.WriteByte("\b\f\n\r\t"[at])
			} else if strings.IndexByte("01234567xuU", s[i]) >= 0 {
				return "", false
			} else {
				b.WriteByte(s[i])
			}
		}
	}
	return b.String(), true
}

// nameOrText reads an identifier (folded) or a string literal (as it is).
func (r *reader) nameOrText(what string) (string, error) {
	if r.at(0).kind == tokString {
		return r.text(what)
	}
	return r.identifier(what)
}

// count reads a whole number.
func (r *reader) count(what string) (uint64, error) {
	t := r.at(0)
	v, err := strconv.ParseUint(r.raw(t), 10, 63)
	if t.kind != tokNumber || err != nil {
		return 0, r.unexpected("a whole number for " + what)
	}
	r.pos++
	return v, nil
}

// boolean reads true or false, bare or quoted.
func (r *reader) boolean(what string) (bool, error) {
	word := r.word(0)
	if t := r.at(0); t.kind == tokString {
		word, _ = unquoteString(r.raw(t))
	}
	switch strings.ToLower(word) {
	case "true":
		r.pos++
		return true, nil
	case "false":
		r.pos++
		return false, nil
	}
	return false, r.unexpected("true or false for " + what)
}

// ifNotExists reads IF NOT EXISTS if it is next.
func (r *reader) ifNotExists() bool { return r.accept("if", "not", "exists") }

// ifExists reads IF EXISTS if it is next.
func (r *reader) ifExists() bool { return r.accept("if", "exists") }

// reader reads the tokens of one statement from the left.
type reader struct {
	request string
	tokens  []token
	pos     int
	// values are the parameters while Bind reads the statement again, and nil while it is parsed.
	values []datum.Datum
	// resolution is nil outside a database.
	resolution *resolution
}

func newReader(request string, tokens []token) *reader {
	return &reader{request: request, tokens: tokens}
}

// within makes a reader for a statement inside this one.
func (r *reader) within(tokens []token) *reader {
	return &reader{request: r.request, tokens: tokens, resolution: r.resolution}
}

// source is what the statement's types embed.
func (r *reader) source() Source {
	from, to := r.tokens[0].start, r.tokens[len(r.tokens)-1].end
	s := Source{text: r.request[from:to], offset: from, request: r.request, resolution: r.resolution}
	for _, t := range r.tokens {
		if t.kind == tokParam {
			n, _ := strconv.Atoi(r.raw(t)[1:]) // checkDepth has read it
			s.params = max(s.params, n)
		}
	}
	return s
}

// at returns the n-th token from here; past the end, an empty one at the statement's end.
func (r *reader) at(n int) token {
	if r.pos+n < len(r.tokens) {
		return r.tokens[r.pos+n]
	}
	end := r.tokens[len(r.tokens)-1].end
	return token{kind: tokEnd, start: end, end: end}
}

func (r *reader) raw(t token) string { return r.request[t.start:t.end] }

// word returns the n-th token from here in lower case if it is an unquoted word, else "".
func (r *reader) word(n int) string {
	if t := r.at(n); t.kind == tokWord {
		return strings.ToLower(r.raw(t))
	}
	return ""
}

func (r *reader) done() bool { return r.pos >= len(r.tokens) }

// accept reads the words if they are next.
func (r *reader) accept(words ...string) bool {
	for i, w := range words {
		if r.word(i) != w {
			return false
		}
	}
	r.pos += len(words)
	return true
}

// acceptPunct reads a punctuation or operator if it is next.
func (r *reader) acceptPunct(s string) bool {
	if t := r.at(0); (t.kind == tokPunct || t.kind == tokOperator) && r.raw(t) == s {
		r.pos++
		return true
	}
	return false
}

func (r *reader) expect(words ...string) error {
	if !r.accept(words...) {
		return r.unexpected(strings.ToUpper(strings.Join(words, " ")))
	}
	return nil
}

func (r *reader) expectPunct(s string) error {
	if !r.acceptPunct(s) {
		return r.unexpected(`"` + s + `"`)
	}
	return nil
}

// secretTexts are what optionText expects after words that introduce secrets.
var secretTexts = set(`password credentials config`)

// nearMax bounds how much of the text an error repeats.
const nearMax = 40

// unexpected says what was expected instead of the next token.
func (r *reader) unexpected(expected string) error {
	t := r.at(0)
	if t.kind == tokEnd {
		return syntaxError(r.request, t.start, "expected %s at the end", expected)
	}
	near := r.raw(t)
	if t.kind == tokString || secretTexts[strings.TrimPrefix(expected, "the ")] {
		near = "this value" // it may be a secret
	} else if len(near) > nearMax {
		near = near[:nearMax] + "…"
	}
	return syntaxError(r.request, t.start, "expected %s near %s", expected, near)
}

// fail makes an error at the n-th token from here.
func (r *reader) fail(code dberr.Code, n int, format string, args ...any) error {
	return r.failAt(r.pos+n, code, format, args...)
}

// end refuses anything that follows a complete statement.
func (r *reader) end(s Statement) (Statement, error) {
	if !r.done() {
		return nil, r.unexpected("the end of the statement")
	}
	return s, nil
}

func set(words string) map[string]bool {
	out := map[string]bool{}
	for _, w := range strings.Fields(words) {
		out[w] = true
	}
	return out
}

// reservedNamespaces cannot be created (spec 1.1).
var reservedNamespaces = set(`system sys root kalamdb kalam main default sql admin internal information_schema
	pg_catalog datafusion`)

// reservedColumns cannot be declared (spec 1.1).
var reservedColumns = set(`_seq _deleted _id _row_id _rowid _key _updated _created _timestamp _version _hash _user_id`)

// reservedWords are PostgreSQL's reserved keywords: they mean something else wherever a name may stand.
var reservedWords = set(`all analyse analyze and any array as asc asymmetric authorization binary both case cast check
	collate collation column concurrently constraint create cross current_catalog current_date current_role
	current_schema current_time current_timestamp current_user default deferrable desc distinct do else end except
	false fetch for foreign freeze from full grant group having ilike in initially inner intersect into is isnull
	join lateral leading left like limit localtime localtimestamp natural not notnull null offset on only or order
	outer overlaps placing primary references returning right select session_user similar some symmetric table
	tablesample then to trailing true union unique user using variadic verbose when where window with`)

// checkColumnName checks the name that a column gets.
func checkColumnName(name string) error {
	if folded := catalog.FoldName(name); reservedColumns[folded] {
		return dberr.New(dberr.InvalidSQL, "column name %q is reserved", name)
	}
	return catalog.CheckWrittenColumn(name)
}

// checkNamespaceName checks the name that a namespace gets.
func checkNamespaceName(name string) error {
	if reservedNamespaces[catalog.FoldName(name)] {
		return dberr.New(dberr.InvalidSQL, "namespace name %q is reserved", name)
	}
	return catalog.CheckWrittenName("namespace", name)
}

// QuoteName is a name as a statement has it: in double quotes where it would otherwise be another one, or a word of SQL.
func QuoteName(name string) string {
	plain := name == catalog.FoldName(name) && !reservedWords[name] && (catalog.PlainName(name) || reservedColumns[name])
	if plain {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}
