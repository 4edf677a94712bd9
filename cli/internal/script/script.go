// Package script cuts what people type, or keep in files, into statements and the shell's own commands.
package script

import (
	"regexp"
	"strings"
)

// Kind says what a piece is.
type Kind int

// A statement goes to the server. A command begins with a backslash and is the shell's.
const (
	Statement Kind = iota
	Command
)

// Piece is one statement, or one command without its backslash. A transaction is one piece: the server takes it as a whole.
type Piece struct {
	Kind Kind
	Text string
	// Before is the statement that has begun when a command comes behind it, as in SELECT 1 \gx.
	Before string
	// Line is the first one of the piece, from 1.
	Line int
	// Transaction counts those of a Reader, from 1: the one that the piece is, or that a command stands in. It is 0 for other pieces.
	Transaction int
	// Gathered are the whole statements above a command in a transaction. The transaction's Text will begin with them.
	Gathered string
}

// LineOf is the line on which the nth statement of a piece begins, from 1.
func (p Piece) LineOf(n int) int {
	var at scanner
	line, begun := p.Line, false
	for text := range strings.Lines(p.Text) {
		for i := 0; i < len(text); {
			size, end := at.step(text[i:])
			if !begun && !at.blank {
				begun = true
				n--
			}
			if n == 0 {
				return line
			}
			if i += size; end {
				at, begun = scanner{}, false
			}
		}
		line++
	}
	return p.Line
}

// Reader collects lines until they hold a whole piece. The zero value is ready.
type Reader struct {
	text strings.Builder // from the beginning of the piece
	at   scanner
	line int // lines added
	from int // the line on which the piece begins
	// transaction says that a BEGIN waits for its end.
	transaction bool
	// transactions counts those that have begun. gathered is how much of text is whole statements of one, and the last statement begins there.
	transactions, gathered int
	// Skip passes over everything but conditions, such as \endif. It is set between lines.
	Skip bool
}

// conditional is a line that may end the passing over.
var conditional = regexp.MustCompile(`^\s*\\(if|elif|else|endif)\b`)

// dotted is a command as DuckDB and SQLite write it: no statement begins with a point and a letter.
var dotted = regexp.MustCompile(`^\s*\.[a-z]`)

// Conditional reports whether a line is a command of conditions.
func Conditional(line string) bool { return conditional.MatchString(line) }

// Pending reports whether a piece has begun and not ended.
func (r *Reader) Pending() bool { return strings.TrimSpace(r.text.String()) != "" }

// Transaction reports whether a BEGIN waits for its end.
func (r *Reader) Transaction() bool { return r.transaction }

// Rest is the text of the piece that has begun.
func (r *Reader) Rest() string { return r.text.String() }

// Open names what the end of the input has to close: a quote, a comment, a transaction. It is empty when nothing is open.
func (r *Reader) Open() string {
	switch {
	case r.at.open != 0:
		return map[byte]string{'\'': "a quoted text", '"': "a quoted name", '$': "a text between " + r.at.tag, '*': "a comment"}[r.at.open]
	case r.transaction:
		return "a transaction (COMMIT or ROLLBACK ends it)"
	}
	return ""
}

// Pass counts a line that is no part of the script, such as a row behind \copy from stdin.
func (r *Reader) Pass() { r.line++ }

// Reset forgets the piece that has begun.
func (r *Reader) Reset() { *r = Reader{line: r.line, transactions: r.transactions, Skip: r.Skip} }

// Add takes a line without its end and returns the pieces that are whole now.
func (r *Reader) Add(line string) (whole []Piece) {
	r.line++
	if r.Skip {
		if Conditional(line) {
			whole = []Piece{{Kind: Command, Text: strings.TrimSpace(line)[1:], Line: r.line}}
		}
		return whole
	}
	if !r.Pending() {
		r.Reset()
		r.from = r.line
		if dotted.MatchString(line) {
			return []Piece{{Kind: Command, Text: strings.TrimSpace(line)[1:], Line: r.line}}
		}
	}
	line += "\n"
	for i := 0; i < len(line); {
		if r.at.open == 0 && strings.HasPrefix(line[i:], `\;`) { // the statement behind it is sent with this one
			r.text.WriteString(";")
			i += 2
			continue
		}
		if r.at.open == 0 && line[i] == '\\' {
			size := commandLength(line[i+1:])
			whole = append(whole, r.command(strings.TrimSpace(line[i+1:i+1+size]))...)
			i += 1 + size
			if strings.HasPrefix(line[i:], separator) {
				i += len(separator)
			}
			continue
		}
		n, end := r.at.step(line[i:])
		if !r.Pending() {
			r.from = r.line
		}
		r.text.WriteString(line[i : i+n])
		i += n
		if end {
			whole = append(whole, r.semicolon()...)
		}
	}
	if r.at.blank && r.at.open == 0 && !r.transaction { // a comment behind a statement begins no other one
		r.text.Reset()
	}
	return whole
}

// separator ends a command before its line ends.
const separator = `\\`

// commandLength is how much of a line belongs to the command that it begins with.
func commandLength(rest string) int {
	end := len(rest) - 1 // without the line's end
	if strings.HasPrefix(rest, "!") {
		return end
	}
	quote := byte(0)
	for i := range end {
		switch c := rest[i]; {
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '\'' || c == '"':
			quote = c
		case strings.HasPrefix(rest[i:], separator):
			return i
		}
	}
	return end
}

// Name cuts a command into its name and its arguments.
func Name(command string) (name, arguments string) {
	command = strings.TrimSpace(command)
	if end := strings.IndexAny(command, " \t"); end >= 0 {
		return command[:end], strings.TrimSpace(command[end:])
	}
	return command, ""
}

// takers are the commands that use up the statement before them.
var takers = map[string]bool{"g": true, "gx": true, "gset": true, "gexec": true, "gdesc": true, "crosstabview": true, "watch": true, "e": true, "edit": true, "r": true, "reset": true}

// command makes a piece of a command. What stands before it stays where it is, unless the command takes it.
func (r *Reader) command(text string) []Piece {
	p := r.commandAt(text, r.line)
	if !r.at.blank || r.transaction {
		p.Before = strings.TrimSpace(r.text.String())
	}
	name, arguments := Name(text)
	name = strings.TrimRight(name, ";")
	sends := (name == "g" || name == "gx") && arguments == "" && !r.at.blank
	switch {
	case !takers[name]:
		return []Piece{p}
	case sends && (r.transaction || r.begins() || r.copies() != ""): // it stands for a semicolon
		r.text.WriteString(";")
		return r.semicolon()
	case !r.transaction:
		r.Reset()
		r.from = r.line
		return []Piece{p}
	}
	// The transaction stays open: without it, the statements that follow would be committed one by one.
	p.Before = strings.TrimSpace(r.text.String()[r.gathered:])
	if name == "r" || name == "reset" || name == "gdesc" || name == "e" || name == "edit" { // what the editor saves is typed into the transaction
		r.drop()
		return []Piece{p}
	}
	r.text.WriteString(";")
	return append([]Piece{p}, r.semicolon()...)
}

func (r *Reader) commandAt(text string, line int) Piece {
	p := Piece{Kind: Command, Text: text, Line: line}
	if r.transaction {
		p.Transaction, p.Gathered = r.transactions, strings.TrimSpace(r.text.String()[:r.gathered])
	}
	return p
}

// drop forgets the last statement, and keeps its lines for the places of errors.
func (r *Reader) drop() {
	text := r.text.String()
	r.text.Reset()
	r.text.WriteString(text[:r.gathered] + strings.Repeat("\n", strings.Count(text[r.gathered:], "\n")))
	r.at.words, r.at.blank = nil, true
}

// semicolon takes the end of a statement, and returns the piece that is whole by it, if there is one.
func (r *Reader) semicolon() []Piece {
	if text := r.copies(); text != "" {
		p := r.commandAt(text, r.line-strings.Count(text, "\n"))
		r.drop()
		return []Piece{p}
	}
	within := r.transaction
	if !r.ends() {
		if r.gathered = r.text.Len(); r.transaction && !within {
			r.transactions++
		}
		return nil
	}
	p := Piece{Kind: Statement, Text: strings.TrimSpace(r.text.String()), Line: r.from}
	if within {
		p.Transaction = r.transactions
	}
	r.text.Reset()
	r.transaction, r.gathered = false, 0
	return []Piece{p}
}

// copies returns the last statement as the command \copy, if it is a COPY whose rows the shell has or gets, as in pg_dump's files. It is empty for others.
func (r *Reader) copies() string {
	if len(r.at.words) == 0 || r.at.words[0] != "copy" {
		return ""
	}
	var text strings.Builder
	for _, t := range Tokens(r.text.String()[r.gathered:]) {
		if t.Kind == Comment {
			t.Text = " " + strings.Repeat("\n", strings.Count(t.Text, "\n"))
		}
		text.WriteString(t.Text)
	}
	sql := strings.TrimSpace(text.String())
	if len(sql) < len("copy") || !strings.EqualFold(sql[:len("copy")], "copy") || !RowsFollow(sql) && !hasStream(sql, "to", "stdout") {
		return ""
	}
	return "copy " + sql[len("copy"):]
}

// RowsFollow reports whether a COPY, or the arguments of \copy, say FROM STDIN: the next lines are rows then, whatever else is wrong with it.
func RowsFollow(sql string) bool { return hasStream(sql, "from", "stdin") }

func hasStream(sql, direction, stream string) bool {
	tokens := Tokens(sql)
	words, depth := SQL(tokens).Words(len(tokens)), 0
	for i, t := range words {
		switch {
		case t.Is("("):
			depth++
		case t.Is(")"):
			depth--
		case depth == 0 && t.Is("from", "to"):
			rest := words[i+1:]
			return t.Is(direction) && len(rest) > 0 && rest[0].Is(stream) && (len(rest) == 1 || rest[1].Kind != Symbol || rest[1].Is("(", ";")) // stdin.csv is a file
		}
	}
	return false
}

// Flush returns what is left when the input has ended: its last statement may lack the semicolon.
func (r *Reader) Flush() (last Piece, ok bool) {
	defer r.Reset()
	if text := r.copies(); text != "" {
		return r.commandAt(text, r.from), true
	}
	return Piece{Kind: Statement, Text: strings.TrimSpace(r.text.String()), Line: r.from}, r.Pending() && !r.at.blank
}

// begins reports whether the last statement begins a transaction.
func (r *Reader) begins() bool {
	words := r.at.words
	return len(words) > 0 && words[0] == "begin" || len(words) > 1 && words[0] == "start" && words[1] == "transaction"
}

// ends reports whether a semicolon ends the piece: that of an empty statement does not, nor those within a transaction.
func (r *Reader) ends() bool {
	words := r.at.words
	empty, begins := r.at.blank, r.begins()
	r.at.words, r.at.blank = nil, true
	first := ""
	if len(words) > 0 {
		first = words[0]
	}
	switch {
	case empty && !r.transaction:
		r.text.Reset()
		return false
	case r.transaction:
		return first == "commit" || first == "end" || first == "rollback" && (len(words) < 2 || words[1] != "to") || first == "abort"
	case begins:
		r.transaction = true
		return false
	}
	return true
}
