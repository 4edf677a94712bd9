package sqlfront

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"github.com/pganalyze/pg_query_go/v6/parser"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// DDL arrives here as tokens and leaves as a statement. A translator first respells the tokens that PostgreSQL's
// grammar does not know, then gives the text to pg_query, refuses the parts of the tree that are not implemented
// (clauses.go), and calls the function for the tree's kind of statement.

// translator reads one DDL statement. Its reader serves the clauses that are KalamDB's own.
type translator struct {
	*reader
	// spelled is the text that PostgreSQL's parser gets for each token; "" hides the token.
	spelled []string
	// names are the names for which the parser gets a placeholder. It would cut long ones, and its tree does not say
	// whether a name was quoted.
	names []writtenName
	// masked has the end of each masked expression, by its first token.
	masked map[int]int
	// starts are the offsets of the tokens from first on in the text that was parsed last.
	starts []int
	first  int
	// reparsed counts the bytes that were parsed again to find reserved words that are names.
	reparsed int
}

// writtenName is a name with its capital letters, and the index of its token.
type writtenName struct {
	text  string
	token int
}

const (
	// placeholderMark begins a placeholder. No unquoted name can contain it, and every quoted name is replaced.
	placeholderMark = "\x01"
	// plainNameMax is the longest name that PostgreSQL's parser leaves whole.
	plainNameMax = 63
	// reparsedBytesMax bounds the work for a statement that uses many reserved words as names.
	reparsedBytesMax = 4 << 20
)

func newTranslator(r *reader) *translator {
	d := &translator{reader: r, spelled: make([]string, len(r.tokens)), masked: map[int]int{}}
	for i, t := range r.tokens {
		switch raw := r.raw(t); {
		case t.kind == tokQuoted:
			d.spellAsName(i, unquoteName(raw))
		case t.kind == tokWord && len(raw) > plainNameMax:
			d.spellAsName(i, catalog.FoldName(raw))
		default:
			d.spelled[i] = raw
		}
	}
	return d
}

// spellAsName makes the parser read a token as a quoted name.
func (d *translator) spellAsName(i int, name string) {
	d.spelled[i] = `"` + placeholderMark + strconv.Itoa(len(d.names)) + `"`
	d.names = append(d.names, writtenName{text: name, token: i})
}

// translate reads a statement that needs no more respelling.
func (d *translator) translate() (Statement, error) {
	stmt, err := d.parse("", 0, len(d.tokens))
	if err != nil {
		return nil, err
	}
	switch n := stmt.GetNode().(type) {
	case *pg.Node_IndexStmt:
		return d.index(n.IndexStmt)
	case *pg.Node_CreatePolicyStmt:
		return d.createPolicy(n.CreatePolicyStmt)
	case *pg.Node_AlterPolicyStmt:
		return d.alterPolicy(n.AlterPolicyStmt)
	case *pg.Node_CreateEnumStmt:
		return d.createEnum(n.CreateEnumStmt)
	case *pg.Node_AlterEnumStmt:
		return d.alterEnum(n.AlterEnumStmt)
	case *pg.Node_CreatedbStmt:
		return d.createDatabase(n.CreatedbStmt)
	case *pg.Node_DropdbStmt:
		return &DropDatabase{Source: d.source(), Database: d.folded(n.DropdbStmt.GetDbname()),
			IfExists: n.DropdbStmt.GetMissingOk(), Force: len(n.DropdbStmt.GetOptions()) > 0}, nil
	case *pg.Node_RenameStmt:
		return d.rename(n.RenameStmt)
	case *pg.Node_DropStmt:
		return d.drop(n.DropStmt)
	}
	return nil, d.refuse(0, "")
}

// command is the verb of the statement and the kind of its object.
func (d *translator) command() string {
	return strings.ToUpper(d.wordAt(0) + " " + d.objectKind())
}

// parse gives prefix and the tokens from to before to to PostgreSQL's parser, and checks the tree.
//
// Released versions accept a reserved word wherever an existing object is named: DROP TABLE default.order. So when
// the parser stops at a reserved word or right after one, the word is tried as a name.
func (d *translator) parse(prefix string, from, to int) (*pg.Node, error) {
	stmt, stop, err := d.parseOnce(prefix, from, to)
	for i := stop; err != nil && i >= max(stop-1, from) && d.reparsed < reparsedBytesMax; i-- {
		if i >= to || !needsQuotes(strings.ToLower(d.spelled[i])) {
			continue
		}
		word := d.spelled[i]
		d.spellAsName(i, strings.ToLower(word))
		next, nextStop, nextErr := d.parseOnce(prefix, from, to)
		d.reparsed += d.tokens[to-1].end - d.tokens[from].start
		if nextErr == nil || nextStop > stop {
			stmt, stop, err, i = next, nextStop, nextErr, nextStop+1
		} else {
			d.spelled[i] = word
		}
	}
	if err != nil {
		return nil, err
	}
	return stmt, d.checkImplemented(stmt.ProtoReflect(), from)
}

// needsQuotes reports whether PostgreSQL's parser refuses a word as a name in some place.
func needsQuotes(word string) bool {
	return reservedWords[word] || word == "system_user" || word == "none"
}

// parseOnce also returns the token at which the parser failed.
func (d *translator) parseOnce(prefix string, from, to int) (stmt *pg.Node, stop int, err error) {
	var text strings.Builder
	text.WriteString(prefix)
	d.starts, d.first = d.starts[:0], from
	for i := from; i < to; i++ {
		separator := byte(' ')
		if i > from && strings.Contains(d.request[d.tokens[i-1].end:d.tokens[i].start], "\n") {
			separator = '\n' // a string continues on the next line
		}
		text.WriteByte(separator)
		d.starts = append(d.starts, text.Len())
		text.WriteString(d.spelled[i])
	}
	d.starts = append(d.starts, text.Len())
	result, err := pg.Parse(text.String())
	if err == nil {
		return result.GetStmts()[0].GetStmt(), 0, nil
	}
	var failure *parser.Error
	if !errors.As(err, &failure) || failure.Cursorpos <= 0 {
		return nil, from, d.failAt(from, dberr.InvalidSQL, "%w", err)
	}
	stop = d.tokenAt(int32(byteOffset(text.String(), failure.Cursorpos-1)))
	message, _, near := strings.Cut(failure.Message, " at or near ")
	if near || stop < len(d.tokens) && message == "syntax error at end of input" {
		message = strings.TrimSuffix(message, " at end of input") + " at or near " + d.quoteToken(stop)
	}
	return nil, stop, d.failAt(stop, dberr.InvalidSQL, "%s", message)
}

// byteOffset is the offset of a text's character number n, counted from 0.
func byteOffset(text string, n int) int {
	for offset := range text {
		if n--; n < 0 {
			return offset
		}
	}
	return len(text)
}

// quoteToken shows a token as it was written, not as it was respelled.
func (d *translator) quoteToken(i int) string {
	raw := d.rawAt(i)
	if len(raw) > nearMax {
		raw = strings.ToValidUTF8(raw[:nearMax], "") + "…"
	}
	return `"` + raw + `"`
}

// tokenAt is the index of the token at a location in the tree that was parsed last.
func (d *translator) tokenAt(location int32) int {
	after, _ := slices.BinarySearch(d.starts, int(location)+1)
	return d.first + max(after-1, 0)
}

// rawAt and wordAt are raw and word for the token with index i.
func (r *reader) rawAt(i int) string  { return r.raw(r.at(i - r.pos)) }
func (r *reader) wordAt(i int) string { return r.word(i - r.pos) }

// placeAt is where the token with index i stands.
func (r *reader) placeAt(i int) Place {
	return Place{request: r.request, offset: r.at(i - r.pos).start}
}

func (r *reader) failAt(i int, code dberr.Code, format string, args ...any) error {
	return r.placeAt(i).Errorf(code, format, args...)
}

// placeholder finds the name for which a string of the tree stands.
func (d *translator) placeholder(s string) (writtenName, bool) {
	digits, marked := strings.CutPrefix(s, placeholderMark)
	if n, err := strconv.Atoi(digits); marked && err == nil && n >= 0 && n < len(d.names) {
		return d.names[n], true
	}
	return writtenName{}, false
}

// asWritten is a name of the tree as PostgreSQL reads it: a quoted name keeps its capital letters.
func (d *translator) asWritten(s string) string {
	if name, ok := d.placeholder(s); ok {
		return name.text
	}
	return catalog.FoldName(s)
}

// folded is a name of the tree in the form by which objects are looked up.
func (d *translator) folded(s string) string { return catalog.FoldName(d.asWritten(s)) }

// tokenOf finds the token of a name of the tree, at the token from or after it. Few names have a location of their own.
func (d *translator) tokenOf(s string, from int) int {
	if name, ok := d.placeholder(s); ok {
		return name.token
	}
	for i := from; i < len(d.tokens); i++ {
		if strings.EqualFold(d.spelled[i], s) {
			return i
		}
	}
	return from
}

// declared checks the name that a new object gets, and returns it as it was written.
func (d *translator) declared(what, s string, from int, check func(name string) error) (string, error) {
	name := d.asWritten(s)
	if reservedWords[name] {
		if at := d.tokenOf(s, from); d.tokens[at].kind != tokQuoted {
			return "", d.failAt(at, dberr.InvalidSQL, "%s name %q is a reserved word of SQL: write it in double quotes", what, name)
		}
	}
	if err := check(name); err != nil {
		return "", d.failAt(d.tokenOf(s, from), dberr.CodeOf(err), "%w", err)
	}
	return name, nil
}

// checkName returns the check of names for a kind of object that lives in a namespace.
func checkName(what string) func(name string) error {
	return func(name string) error { return catalog.CheckWrittenName(what, name) }
}

// qualified reads [[database.]namespace.]name.
func (d *translator) qualified(kind NameKind, parts ...string) (ast.Name, error) {
	names, at := make([]string, len(parts)), d.first
	for i, part := range parts {
		names[i] = d.folded(part)
	}
	if len(parts) > 2 && names[0] != ast.Catalog && d.resolution == nil { // an error follows
		at = d.tokenOf(parts[0], d.first)
	}
	return d.resolveName(kind, names, at)
}

// relation is the name of a table, view or index.
func (d *translator) relation(kind NameKind, n *pg.RangeVar) (ast.Name, error) {
	parts := []string{n.GetCatalogname(), n.GetSchemaname(), n.GetRelname()}
	return d.qualified(kind, slices.DeleteFunc(parts, func(s string) bool { return s == "" })...)
}

// newRelation is relation for a table or view that is created. written is its own name as it was written.
func (d *translator) newRelation(what string, n *pg.RangeVar) (name ast.Name, written string, err error) {
	if name, err = d.relation(NewName, n); err == nil {
		written, err = d.declared(what, n.GetRelname(), d.tokenAt(n.GetLocation()), checkName(what))
	}
	return name, written, err
}

// stringsOf returns the values of a list of String nodes.
func stringsOf(list []*pg.Node) []string {
	out := make([]string, len(list))
	for i, n := range list {
		out[i] = n.GetString_().GetSval()
	}
	return out
}

// optionValue is the value of an option as text; "" if it has none.
func (d *translator) optionValue(o *pg.DefElem) string {
	switch v := o.GetArg().GetNode().(type) {
	case *pg.Node_String_:
		if name, ok := d.placeholder(v.String_.GetSval()); ok {
			return name.text
		}
		return v.String_.GetSval()
	case *pg.Node_TypeName: // a bare word
		return d.asWritten(v.TypeName.GetNames()[len(v.TypeName.GetNames())-1].GetString_().GetSval())
	case *pg.Node_Integer:
		return strconv.Itoa(int(v.Integer.GetIval()))
	case *pg.Node_Float:
		return v.Float.GetFval()
	}
	return ""
}
