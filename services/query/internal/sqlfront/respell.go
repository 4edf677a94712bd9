package sqlfront

// Column definitions and table constraints arrive here as tokens, before PostgreSQL's parser sees them. This file
// respells the forms that only KalamDB accepts, and masks expressions. An expression is parsed by itself, because the
// catalog stores its text and parses it again.

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// span is the tokens from the index from to before the index to.
type span struct{ from, to int }

// hide takes tokens out of the text for PostgreSQL's parser.
func (d *translator) hide(from, to int) { clear(d.spelled[from:to]) }

// mask puts a parameter in the place of an expression.
func (d *translator) mask(from, to int) {
	if from < to {
		d.hide(from, to)
		d.spelled[from], d.masked[from] = "$1", to
	}
}

// maskCondition masks the content of the parentheses that open at a token, and returns the index after them.
func (d *translator) maskCondition(open int) int {
	end := d.afterParentheses(open)
	if d.rawAt(end-1) == ")" {
		d.mask(open+1, end-1)
	}
	return end
}

// unmask parses the expression for which a node stands.
func (d *translator) unmask(n *pg.Node) (*Expression, error) {
	from := d.tokenAt(n.GetParamRef().GetLocation())
	to, ok := d.masked[from]
	if !ok {
		return nil, d.failAt(from, dberr.InvalidSQL, "expected an expression")
	}
	return d.expression(from, to)
}

// unmaskDefault also accepts a cast to a type that only a column definition can spell, as in 0::INT UNSIGNED.
func (d *translator) unmaskDefault(n *pg.Node) (*Expression, error) {
	e, err := d.unmask(n)
	if err == nil && !e.standsAlone() {
		err = e.Errorf(dberr.InvalidSQL, "DEFAULT takes one expression, and something other than a constraint follows it")
	}
	from := d.tokenAt(n.GetParamRef().GetLocation())
	for i, to := from, d.masked[from]; err != nil && i+1 < to; i++ {
		if d.rawAt(i) != "::" {
			continue
		}
		name, _, end := d.typeSpelling(i + 1)
		t, unknown := catalog.ParseType(name, nil)
		if unknown != nil || end > to {
			break
		}
		text := d.request[d.tokens[from].start:d.tokens[i].end] + t.String() + d.request[d.tokens[end-1].end:d.tokens[to-1].end]
		if tree, again := ParseCondition(text); again == nil {
			if e := newExpression(d.placeAt(from), text, tree); e.standsAlone() {
				return e, nil
			}
		}
		break
	}
	return e, err
}

// afterParentheses is the index after the parentheses that open at a token; the token's own if none open there.
func (r *reader) afterParentheses(open int) int {
	if r.rawAt(open) != "(" {
		return open
	}
	if end := r.closing(open); end >= 0 {
		return end + 1
	}
	return len(r.tokens)
}

// items cuts a list at its commas.
func (r *reader) items(from, to int) (out []span) {
	depth := 0
	for i := from; i < to; i++ {
		switch raw := r.rawAt(i); {
		case raw == "(" || raw == "[":
			depth++
		case raw == ")" || raw == "]":
			depth--
		case raw == "," && depth == 0:
			out, from = append(out, span{from, i}), i+1
		}
	}
	return append(out, span{from, to})
}

// listAt returns the items in the parentheses that open at a token, and hides a trailing comma.
func (d *translator) listAt(open int) []span {
	end := d.afterParentheses(open) - 1
	if end <= open || d.rawAt(end) != ")" {
		return nil
	}
	items := d.items(open+1, end)
	if n := len(items) - 1; n > 0 && items[n].from == end {
		d.hide(end-1, end)
		return items[:n]
	}
	return items
}

// isName reports whether a token is a word or a quoted name.
func (r *reader) isName(i int) bool {
	kind := r.at(i - r.pos).kind
	return kind == tokWord || kind == tokQuoted
}

// forceName makes a word a name, even if it is reserved.
func (d *translator) forceName(i int) {
	if d.wordAt(i) != "" {
		d.spellAsName(i, catalog.FoldName(d.rawAt(i)))
	}
}

// constraintWord finds the keyword of a table constraint that begins at a token. It returns -1 for a column.
func (d *translator) constraintWord(i int) int {
	if d.wordAt(i) == "constraint" {
		i += 2
	}
	switch word := d.wordAt(i); {
	case word == "primary", word == "unique", word == "check", word == "foreign", word == "like",
		word == "exclude" && (d.rawAt(i+1) == "(" || d.wordAt(i+1) == "using"):
		return i
	}
	return -1
}

// respellElement prepares a column or a constraint of CREATE TABLE or ALTER TABLE … ADD.
func (d *translator) respellElement(e span) error {
	at := d.constraintWord(e.from)
	switch word := d.wordAt(max(at, e.from)); {
	case (word == "index" || word == "key") && d.rawAt(e.from+1) == "(":
		return d.failAt(e.from, dberr.Unsupported, "a table's definition cannot contain indexes: use CREATE INDEX")
	case at < 0 && word == "constraint" && e.to-e.from > 3: // released versions ignore a name before a column
		d.hide(e.from, e.from+2)
		return d.respellColumn(span{e.from + 2, e.to})
	case at < 0:
		return d.respellColumn(e)
	case word == "check":
		d.maskCondition(at + 1)
	case word == "primary":
		d.respellKey(at + 2)
	case word == "unique":
		d.respellKey(at + 1)
	}
	return nil
}

// respellKey prepares the columns of PRIMARY KEY or UNIQUE, each of which may be followed by ASC.
func (d *translator) respellKey(open int) {
	for _, c := range d.listAt(open) {
		if d.forceName(c.from); c.to-c.from == 2 && d.wordAt(c.from+1) == "asc" {
			d.hide(c.from+1, c.to)
		}
	}
}

// otherDialects are the words of column clauses that other databases have and PostgreSQL does not.
var otherDialects = map[string]string{
	"comment":   "a COMMENT on a column is not supported",
	"character": "CHARACTER SET is not supported: all strings are UTF-8",
	"on":        "ON UPDATE is not supported: the system column _updated has the time of a row's last change",
	"first":     "FIRST is not supported: a new column is always the last one",
	"after":     "AFTER is not supported: a new column is always the last one",
}

// respellColumn prepares a column definition.
func (d *translator) respellColumn(c span) error {
	references := false
	for i := d.respellType(c.from+1, c.to); i < c.to; i = max(i+1, d.afterParentheses(i)) {
		switch word, before := d.wordAt(i), strings.ToLower(d.spelled[i-1]); {
		case before == "." || before == "references" || word == "on" && references:
		case word == "references":
			references = true
		case word == "constraint" && i+1 < c.to && d.isName(i+1):
			i++
			if d.forceName(i); i+1 == c.to || d.wordAt(i+1) == "constraint" { // it names nothing
				d.hide(i-1, i+1)
			}
		case word == "check":
			d.maskCondition(i + 1)
		case word == "default" && before != "by" && before != "set":
			end := d.defaultEnd(i+1, c.to)
			d.mask(i+1, end)
			i = end - 1
		case word == "key" && before == "unique":
			d.hide(i, i+1)
		case word == "auto_increment", word == "autoincrement", word == "identity" && before != "as":
			d.spelled[i] = "GENERATED BY DEFAULT AS IDENTITY"
		case otherDialects[word] != "":
			return d.failAt(i, dberr.Unsupported, "%s", otherDialects[word])
		}
	}
	return nil
}

// afterDefault are the words that may follow the expression of a DEFAULT.
var afterDefault = set(`constraint check not null primary unique default generated references collate deferrable
	initially auto_increment autoincrement identity comment on first after`)

// defaultEnd finds the end of the expression of a DEFAULT. As in PostgreSQL, NOT and IS NULL need parentheses there.
func (r *reader) defaultEnd(from, to int) int {
	depth := 0
	for i := from; i < to; i++ {
		raw, word, before := r.rawAt(i), r.wordAt(i), strings.ToLower(r.rawAt(i-1))
		operand := i == from || r.tokens[i-1].kind == tokOperator || before == "." || before == "is" || before == "from"
		switch {
		case raw == "(" || raw == "[" || word == "case":
			depth++
		case raw == ")" || raw == "]" || word == "end":
			depth--
		case depth == 0 && afterDefault[word] && !operand:
			return i
		}
	}
	return to
}

// secondWords are the second words of types that have several.
var secondWords = map[string]map[string]bool{"double": set("precision"), "character": set("varying"),
	"unsigned": set("int integer bigint smallint tinyint mediumint")}

// typeSpelling reads the type that begins at a token: DOUBLE PRECISION, INT(11) UNSIGNED, TIMESTAMP(6) WITH TIME ZONE.
// It returns its words, the parentheses with its modifiers, and the index after it.
func (r *reader) typeSpelling(i int) (name string, modifiers span, end int) {
	t := reader{request: r.request, tokens: r.tokens, pos: i}
	name, _ = t.identifier("a type") // PostgreSQL's parser reports a missing name
	if second := t.word(0); secondWords[name][second] {
		name += " " + second
		t.pos++
	}
	modifiers = span{t.pos, t.afterParentheses(t.pos)}
	t.pos = modifiers.to
	switch {
	case t.accept("unsigned"):
		name, modifiers = name+" unsigned", span{} // a number there is a display width
	case t.accept("with", "time", "zone"):
		name += " with time zone"
	case t.accept("without", "time", "zone"):
		name += " without time zone"
	}
	return name, modifiers, t.pos
}

// postgresTypes begin the types that have a grammar of their own in PostgreSQL and no other meaning here.
var postgresTypes = set(`interval national nchar bit dec setof`)

// respellType turns a type into one quoted name, and returns the index after it. The tree then has the written
// spelling, where the parser would turn FLOAT into float8 and refuse INT(11).
func (d *translator) respellType(i, to int) int {
	switch word := d.wordAt(i); {
	case i >= to || !d.isName(i) || reservedWords[word] && word != "binary" && d.rawAt(i+1) != ".":
		return i
	case postgresTypes[word], word == "char" && d.wordAt(i+1) == "varying":
		return i + 1
	}
	name, modifiers, end := d.typeSpelling(i)
	for j := i + 1; j < end; j++ {
		if j < modifiers.from || j >= modifiers.to {
			d.hide(j, j+1)
		}
	}
	d.spellAsName(i, name)
	return end
}
