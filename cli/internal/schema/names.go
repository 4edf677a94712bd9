package schema

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/script"
)

// clauses tell whether names that follow are of tables, where they stand in a query or a statement that writes rows.
var clauses = map[string]bool{"from": true, "join": true, "into": true, "update": true, "using": true, "truncate": true, "table": true,
	"select": false, "set": false, "values": false, "where": false, "on": false, "group": false, "order": false, "having": false, "limit": false, "returning": false}

// level is a statement, or what stands between parentheses.
type level struct {
	// tables says that a name here is one of a table, and not of a column.
	tables bool
	// query says that FROM begins a clause. It is a word within calls, too: extract(year FROM at).
	query bool
	// definition is CREATE, ALTER and DROP, whose names are those of tables, indexes and topics.
	definition bool
}

// word goes on behind a word.
func (l *level) word(word, before string) {
	if l.definition {
		l.tables = l.tables && word != "where" // of a topic's source
		return
	}
	l.query = l.query || word == "select" || word == "delete" || word == "update"
	if word == "from" && (!l.query || before == "distinct") { // IS DISTINCT FROM
		return
	}
	if tables, clause := clauses[word]; clause {
		l.tables = tables
	}
}

// Requalify puts the namespace to in the place of those that own knows, wherever SQL names a table, a type, an index or a topic with it. An empty one leaves the names without a
// namespace. What is called the same, such as a column of a table that has the namespace's name, stays.
func Requalify(sql script.SQL, own func(namespace string) bool, to string) script.SQL {
	var places []int // of what is neither space nor comment
	for i, t := range sql {
		if t.Kind != script.Space && t.Kind != script.Comment {
			places = append(places, i)
		}
	}
	at := func(n int) script.Token {
		if n < 0 || n >= len(places) {
			return script.Token{}
		}
		return sql[places[n]]
	}
	out := append(script.SQL(nil), sql...)
	definition := at(0).Is("create", "alter", "drop", "grant", "revoke")
	createsTable := sql.Begins("create", "table") || sql.Begins("create", "user|shared|stream", "table")
	levels := []level{{definition: definition, tables: definition}}
	for n := range places {
		t, l := at(n), &levels[len(levels)-1]
		switch {
		case t.Is("(") && len(levels) == 1 && createsTable: // a qualified name among the columns is a type
			levels = append(levels, level{tables: true, definition: true})
			continue
		case t.Is("("):
			levels = append(levels, level{tables: l.tables && !l.definition && at(n-1).Is("from", "join", ",", "(")})
			continue
		case t.Is(")") && len(levels) > 1:
			levels = levels[:len(levels)-1]
			continue
		}
		qualifies := t.Name() != "" && at(n+1).Is(".") && at(n+2).Name() != "" && !at(n-1).Is(".")
		if qualifies && own(t.Name()) && (l.tables || at(n+3).Is(".") || at(n-1).Is("::", ":", "as")) {
			if to != "" {
				out[places[n]].Text = script.QuoteName(to)
			} else {
				out[places[n]].Text, out[places[n+1]].Text = "", ""
			}
		}
		if t.Kind == script.Word && !at(n-1).Is(".") {
			l.word(strings.ToLower(t.Text), strings.ToLower(at(n-1).Text))
		}
	}
	return out
}

// Is makes a function that knows one name.
func Is(name string) func(string) bool { return func(other string) bool { return same(name, other) } }

// normal is a condition with the namespace's own tables without it.
func normal(condition, namespace string) string {
	return strings.TrimSpace(Requalify(script.Tokens(condition), Is(namespace), "").All())
}

// sameSQL compares SQL without regard to spaces, comments and the case of words.
func sameSQL(a, b string) bool {
	bare := func(sql string) string {
		var words []string
		for _, t := range script.SQL(script.Tokens(sql)).Words(len(sql)) {
			if t.Kind == script.Word {
				t.Text = strings.ToLower(t.Text)
			}
			words = append(words, t.Text)
		}
		return strings.Join(words, " ")
	}
	return a == b || bare(a) == bare(b)
}
