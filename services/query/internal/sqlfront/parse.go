// Package sqlfront turns SQL text into statements. Parse is given a request. Its text is cut into tokens, and limits on size, depth and count are
// checked on these first (lexer.go), because no parser may be handed text that could exhaust its stack. PostgreSQL's own parser reads SELECT,
// INSERT, UPDATE and DELETE (query.go, package ast). All other statements are read by a small recursive-descent parser over the same tokens:
// reader.go has its steps, and a new statement is a type and a method of the reader that parse.go calls by the first words.
// Nothing is looked up here: rights, tables and types are the business of access, ddl, dml and planner.
//
// It is one package because the grammars of all statements are methods of one reader: apart, they would need each of its thirty steps exported.
package sqlfront

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// Parse reads a request: one statement or several, separated by semicolons. Errors are InvalidSQL
// with the line and column of the request, LimitExceeded, or Unsupported for what the grammar knows
// and this version refuses.
func Parse(text string, limits Limits) ([]Statement, error) {
	limits = limits.withDefaults()
	if err := limits.checkText(text); err != nil {
		return nil, err
	}
	tokens, err := lex(text)
	if err != nil {
		return nil, err
	}
	pieces := split(text, tokens)
	if len(pieces) == 0 {
		return nil, dberr.New(dberr.InvalidSQL, "the SQL text contains no statement").With(dberr.FieldStatements, "0").At(1, 1)
	}
	if len(pieces) > limits.Statements {
		return nil, dberr.New(dberr.LimitExceeded, "the request has %d statements, the limit is %d", len(pieces), limits.Statements)
	}
	out := make([]Statement, 0, len(pieces))
	for _, piece := range pieces {
		if err := limits.checkDepth(text, piece); err != nil {
			return nil, err
		}
		s, err := newReader(text, piece).statement()
		if err != nil {
			return nil, err
		}
		out = append(out, s)
	}
	return out, nil
}

// split cuts the tokens at semicolons and leaves out empty statements.
func split(text string, tokens []token) [][]token {
	var out [][]token
	start := 0
	for i, t := range tokens {
		if t.kind != tokEnd && (t.kind != tokPunct || text[t.start] != ';') {
			continue
		}
		if i > start {
			out = append(out, tokens[start:i:i])
		}
		start = i + 1
	}
	return out
}

// parseTree parses one statement with PostgreSQL's parser. The tokens are those of
// request[from:to]; prefix is put before it.
func parseTree(request, prefix string, tokens []token) (*ast.Tree, error) {
	from, to := tokens[0].start, tokens[len(tokens)-1].end
	long := &ast.LongNames{}
	text, err := rewrite(request, from, to, tokens, long)
	if err != nil {
		return nil, err
	}
	quoted := slices.ContainsFunc(tokens, func(t token) bool { return t.kind == tokQuoted })
	return ast.Parse(request, prefix+text, from-len(prefix), long, quoted)
}

// callableKeywords may be written with empty parentheses here, which PostgreSQL does not allow.
var callableKeywords = map[string]bool{"current_user": true, "current_role": true, "current_timestamp": true,
	"current_date": true, "current_time": true, "localtimestamp": true, "session_user": true}

// rewrite turns our dialect into PostgreSQL's without moving a byte, so that positions stay right: backquotes become
// double quotes, CURRENT_USER() loses its parentheses, trailing commas become spaces, and long names are put aside.
func rewrite(request string, from, to int, tokens []token, long *ast.LongNames) (string, error) {
	out := []byte(request[from:to])
	is := func(i int, s string) bool {
		return i < len(tokens) && strings.EqualFold(request[tokens[i].start:tokens[i].end], s)
	}
	for i, t := range tokens {
		switch t.kind {
		case tokQuoted:
			if request[t.start] == '`' && strings.ContainsAny(request[t.start+1:t.end-1], "`\"") {
				return "", syntaxError(request, t.start, "an identifier in backquotes must not contain a quote")
			}
			out[t.start-from], out[t.end-1-from] = '"', '"'
			long.PutAside(request, out[t.start-from:t.end-from], unquoteName(request[t.start:t.end]))
		case tokWord:
			long.PutAside(request, out[t.start-from:t.end-from], catalog.FoldName(request[t.start:t.end]))
			if callableKeywords[strings.ToLower(request[t.start:t.end])] && is(i+1, "(") && is(i+2, ")") {
				out[tokens[i+1].start-from], out[tokens[i+2].start-from] = ' ', ' '
			}
		case tokPunct:
			if is(i, ",") && (i+1 == len(tokens) || is(i+1, ")") || is(i+1, "from")) {
				out[t.start-from] = ' '
			}
		}
	}
	return string(out), nil
}

// later are statements of the language that this version answers with Unsupported, by their first
// words; the longest match names the feature.
var later = [][]string{
	{"merge"},
}

// forbidden are statements of PostgreSQL and of the query engine that this server never runs.
var forbidden = set(`analyze analyse attach call checkpoint close cluster comment deallocate declare detach discard do
	export fetch force grant import install listen load lock move notify pragma prepare reassign refresh reindex
	reset revoke security set show table unlisten vacuum execute create drop alter kill`)

func (r *reader) statement() (Statement, error) {
	first := r.word(0)
	switch first {
	case "select", "with", "values", "insert", "update", "delete", "truncate":
		return r.query()
	case "create":
		return r.create()
	case "drop":
		return r.drop()
	case "alter":
		return r.alter()
	case "use":
		return r.use()
	case "set":
		if r.word(1) == "namespace" {
			return r.use()
		}
	case "show":
		return r.show()
	case "describe", "desc":
		return r.describe()
	case "execute":
		if r.word(1) == "as" {
			return r.executeAs()
		}
	case "subscribe":
		return r.subscribe()
	case "kill":
		return r.kill()
	case "flush":
		r.pos++
		return r.flush(false)
	case "storage":
		return r.storage()
	case "backup", "restore":
		return r.backupOrRestore()
	case "cluster":
		return r.cluster()
	case "erase":
		if r.accept("erase", "user") {
			return r.eraseUser()
		}
	case "export":
		src := r.source()
		if r.accept("export", "user", "data") {
			return r.end(&Export{Source: src})
		}
	case "clear", "consume", "ack", "reset", "grant", "revoke":
		return r.topic()
	case "explain":
		return r.explain()
	case "copy":
		return r.copy()
	case "begin", "start", "commit", "end", "rollback", "abort", "savepoint", "release":
		return r.transaction()
	case "":
		if t := r.at(0); t.kind == tokPunct && r.raw(t) == "(" {
			return r.query()
		}
	}
	return r.other()
}

func (r *reader) alter() (Statement, error) {
	switch {
	case r.isView():
		return r.alterView()
	case r.word(1) == "type":
		return newTranslator(r).translate()
	case r.word(1) == "table":
		return r.alterTable()
	case r.word(1) == "index":
		return r.alterIndex()
	case r.word(1) == "policy":
		return r.alterPolicy()
	case r.word(1) == "topic":
		return r.alterTopic()
	case r.accept("alter", "user"), r.accept("alter", "role"):
		return r.alterUser()
	case r.accept("alter", "namespace"):
		return r.alterNamespace()
	case r.accept("alter", "storage"):
		return r.alterStorage()
	}
	return r.other()
}

// storage reads STORAGE FLUSH, COMPACT and CHECK.
func (r *reader) storage() (Statement, error) {
	switch {
	case r.accept("storage", "flush"):
		return r.flush(true)
	case r.accept("storage", "compact"):
		return r.compact()
	case r.accept("storage", "check"):
		return r.checkStorage()
	}
	return r.other()
}

func (r *reader) backupOrRestore() (Statement, error) {
	src := r.source()
	switch {
	case r.accept("backup", "database"):
		return r.backup(src)
	case r.accept("restore", "database"):
		return r.restore(src)
	case r.accept("restore", "user"):
		return r.restoreUserRows(src)
	}
	return r.other()
}

// insteadOf says what to use for kinds of objects that are not there.
var insteadOf = map[string]string{"sequence": "BIGSERIAL columns and DEFAULT SNOWFLAKE_ID() number rows automatically"}

// other reads what only has a name here.
func (r *reader) other() (Statement, error) {
	for _, words := range later {
		if r.accept(words...) {
			return &Later{Source: r.source(), Feature: strings.ToUpper(strings.Join(words, " "))}, nil
		}
	}
	first := r.word(0)
	if !forbidden[first] {
		return nil, r.unexpected("a statement")
	}
	if instead := insteadOf[r.word(1)]; instead != "" && (first == "create" || first == "alter") {
		return nil, r.fail(dberr.Unsupported, 0, "%s %s is not supported: %s", strings.ToUpper(first), strings.ToUpper(r.word(1)), instead)
	}
	if second := r.word(1); second != "" && (first == "create" || first == "drop" || first == "alter" || first == "show") {
		return nil, r.fail(dberr.InvalidSQL, 0, "%s %s is not allowed", strings.ToUpper(first), strings.ToUpper(second))
	}
	return nil, r.fail(dberr.InvalidSQL, 0, "%s is not allowed", strings.ToUpper(first))
}

func (r *reader) create() (Statement, error) {
	switch second, third := r.word(1), r.word(2); {
	case r.isView():
		return r.createView()
	case second == "type", second == "database":
		return newTranslator(r).translate()
	case second == "namespace", second == "schema":
		return r.createNamespace()
	case second == "table", (second == "user" || second == "shared" || second == "stream") && third == "table":
		return r.createTable()
	case second == "index", second == "unique" && third == "index":
		return r.createIndex()
	case second == "policy":
		return r.createPolicy()
	case second == "topic":
		return r.createTopic()
	case second == "user":
		return r.createUser()
	case second == "storage":
		return r.createStorage()
	}
	return r.other()
}

func (r *reader) drop() (Statement, error) {
	switch second, third := r.word(1), r.word(2); {
	case r.isView():
		return r.dropView()
	case second == "type", second == "database":
		return newTranslator(r).translate()
	case second == "namespace", second == "schema":
		return r.dropNamespace()
	case second == "table", (second == "user" || second == "shared" || second == "stream") && third == "table":
		return r.dropTable()
	case second == "index":
		return r.dropIndex()
	case second == "policy":
		return r.dropPolicy()
	case second == "topic":
		return r.dropTopic()
	case second == "user":
		return r.dropUser()
	case second == "storage":
		return r.dropStorage()
	}
	return r.other()
}

// transaction reads BEGIN, COMMIT and ROLLBACK in their spellings.
func (r *reader) transaction() (Statement, error) {
	src := r.source()
	var s Statement
	switch {
	case r.accept("begin"):
		if !r.accept("transaction") {
			r.accept("work")
		}
		return r.modes(&Begin{Source: src})
	case r.accept("start"):
		if err := r.expect("transaction"); err != nil {
			return nil, err
		}
		return r.modes(&Begin{Source: src})
	case r.accept("savepoint"):
		return r.savepoint(src, SavepointSet)
	case r.accept("release"):
		r.accept("savepoint")
		return r.savepoint(src, SavepointRelease)
	case r.accept("commit"), r.accept("end"):
		s = &Commit{Source: src}
	case r.accept("rollback"), r.accept("abort"):
		s = &Rollback{Source: src}
	}
	if !r.accept("transaction") {
		r.accept("work")
	}
	if _, back := s.(*Rollback); back && r.accept("to") {
		r.accept("savepoint")
		return r.savepoint(src, SavepointBack)
	}
	if r.accept("and") {
		if r.word(0) == "chain" {
			return nil, r.fail(dberr.Unsupported, 0, "AND CHAIN is not supported: send BEGIN")
		}
		if err := r.expect("no"); err != nil {
			return nil, err
		}
		if err := r.expect("chain"); err != nil {
			return nil, err
		}
	}
	return r.end(s)
}

func (r *reader) savepoint(src Source, action string) (Statement, error) {
	name, err := r.written("the name of a savepoint")
	if err != nil {
		return nil, err
	}
	return r.end(&Savepoint{Source: src, Name: name, Action: action})
}

// modes reads what stands behind BEGIN: ISOLATION LEVEL …, READ ONLY, DEFERRABLE.
func (r *reader) modes(s *Begin) (Statement, error) {
	for {
		var err error
		switch {
		case r.accept("read"):
			if s.ReadOnly = r.accept("only"); !s.ReadOnly {
				err = r.expect("write")
			}
		case r.accept("isolation"):
			if err = r.expect("level"); err == nil && !r.accept("serializable") {
				if r.accept("repeatable") {
					err = r.expect("read")
				} else if err = r.expect("read"); err == nil && !r.accept("committed") {
					err = r.expect("uncommitted")
				}
			}
		case r.accept("deferrable"):
		case r.accept("not"):
			err = r.expect("deferrable")
		default:
			return r.end(s)
		}
		if err != nil {
			return nil, err
		}
		r.acceptPunct(",")
	}
}
