package shell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/internal/api"
	"github.com/kalamdb/kalamdb-go/cli/internal/render"
	"github.com/kalamdb/kalamdb-go/cli/internal/script"
)

// call is a command as it was typed.
type call struct {
	name string
	// arguments are without a semicolon at the end.
	arguments string
	// before is the statement that stands before the command, or the last one.
	before string
	// more: the name ended in a plus.
	more bool
	// rows follow a \copy from stdin; nil for other commands.
	rows *followingLines
}

// command is one of the shell's own.
type command struct {
	names []string
	usage string
	help  string
	run   func(s *Shell, ctx context.Context, c call) error
}

// commands are all of them, in the order of the help.
var commands []command

func init() { // help lists them
	commands = slices.Concat(statementCommands(), fileCommands(), serverCommands())
}

func heading(text string) command { return command{help: text} }

func statementCommands() []command {
	return []command{
		heading("General"),
		{[]string{"?", "help"}, "[options|variables]", "list the commands, the command-line options or the special variables", (*Shell).help},
		{[]string{"h"}, "[STATEMENT]", "show the syntax of a statement", (*Shell).grammar},
		{[]string{"q", "quit", "exit"}, "", "quit; so does Ctrl-D", func(*Shell, context.Context, call) error { return errQuit }},
		{[]string{"c", "connect"}, "NAMESPACE|- [USER]", "change the default namespace or the account", (*Shell).connect},
		{[]string{"info", "conninfo", "session"}, "", "show the server, account and namespace", (*Shell).info},
		{[]string{"password"}, "[USER]", "change a password", (*Shell).password},
		{[]string{"s", "history"}, "[N|FILE]", "show the last N statements, or save the history to a file", (*Shell).history},
		{[]string{"cd"}, "[FOLDER]", "change the working directory", (*Shell).changeFolder},
		{[]string{"!"}, "[PROGRAM]", "run a program", (*Shell).program},
		{[]string{"encoding"}, "", "show the encoding, which is always UTF-8", (*Shell).encoding},
		{[]string{"errverbose"}, "", "show the last error with its code", (*Shell).lastError},

		heading("Listing objects (* in a PATTERN matches any text; + after a command shows details)"),
		{[]string{"d", "describe"}, "[TABLE]", "describe a table, or list all tables", (*Shell).describe},
		{[]string{"dt", "tables"}, "[PATTERN]", "tables", list(tables)},
		{[]string{"di"}, "[PATTERN]", "indexes", list(indexes)},
		{[]string{"dp", "z"}, "[PATTERN]", "policies", list(policies)},
		{[]string{"dn", "l"}, "[PATTERN]", "namespaces", list(namespaces)},
		{[]string{"du"}, "[PATTERN]", "accounts", list(accounts)},
		{[]string{"db"}, "[PATTERN]", "storages", list(storages)},
		{[]string{"dT"}, "[PATTERN]", "enum types", list(enums)},
		{[]string{"df"}, "[PATTERN]", "functions", list(functions)},
		{[]string{"refresh"}, "", "reload the names that Tab completes", (*Shell).refresh},

		heading("Statements"),
		{[]string{"watch", "subscribe"}, "SELECT", "run a live query until Ctrl-C", (*Shell).watch},
		{[]string{"consume"}, "TOPIC", "read messages of a topic; --group, --from earliest|latest|N, --limit N, --timeout SECONDS", (*Shell).consume},
		{[]string{"as"}, "USER STATEMENT", "run a statement on a user's rows", (*Shell).as},
		{[]string{"g"}, "[FILE or |PROGRAM]", "run the current statement, or the last one again", (*Shell).execute},
		{[]string{"gx"}, "[FILE or |PROGRAM]", "run it with expanded output", (*Shell).execute},
		{[]string{"gset"}, "[PREFIX]", "run it and store its row in variables", (*Shell).keep},
		{[]string{"gexec"}, "", "run it, then run each value of its result as SQL", (*Shell).executeValues},
		{[]string{"gdesc"}, "", "show its result columns without running it", (*Shell).describeResult},
		{[]string{"crosstabview"}, "[ROWS [COLUMNS [VALUES]]]", "run it and turn values into columns", (*Shell).crosstab},
		{[]string{"watch"}, "[SECONDS]", "run it repeatedly", (*Shell).watch},
		{[]string{"e", "edit"}, "[FILE]", "edit it in an editor, then run it", (*Shell).edit},
		{[]string{"p", "print"}, "", "show it", func(s *Shell, _ context.Context, c call) error { return s.say("%s", c.before) }},
		{[]string{"w", "write"}, "FILE", "write it to a file", (*Shell).write},
		{[]string{"r", "reset"}, "", "discard the current statement", func(*Shell, context.Context, call) error { return nil }},
	}
}

func fileCommands() []command {
	return []command{
		heading("Files and variables"),
		{[]string{"i", "include"}, "FILE", `run the statements of a file; \ir looks for it beside the script`, (*Shell).include},
		{[]string{"o", "out"}, "[FILE or |PROGRAM]", "send results to a file or program, or back to the terminal", (*Shell).output},
		{[]string{"import"}, "FILE [TABLE]", "load a file into a table, as kalam import does", program("import")},
		{[]string{"export"}, "TABLE|'SELECT …' FILE", "write rows to a file, as kalam export does", program("export")},
		{[]string{"copy"}, "TABLE from FILE|stdin", "import a file, or the lines that follow", (*Shell).copy},
		{[]string{"copy"}, "TABLE|(SELECT …) to FILE", "export as text, csv, tsv, json, jsonl, parquet or xlsx", (*Shell).copy},
		{[]string{"set"}, "[NAME [VALUE]]", "set a variable, used as :name, :'text', :\"column\"", (*Shell).set},
		{[]string{"unset"}, "NAME", "remove a variable", (*Shell).unset},
		{[]string{"prompt"}, "[TEXT] NAME", "ask for the value of a variable", (*Shell).prompt},
		{[]string{"getenv"}, "NAME VARIABLE", "copy an environment variable; \\setenv sets one", (*Shell).environment},
		{[]string{"if", "elif", "else", "endif"}, "[VALUE]", "run the following lines conditionally: :{?name}, :name", (*Shell).condition},
		{[]string{"echo", "qecho", "warn"}, "[-n] [TEXT]", "print a text", (*Shell).echoWords},

		heading("Output format"),
		{[]string{"x"}, "[on|off|auto]", "expanded output: one line for each column", (*Shell).expand},
		{[]string{"a"}, "", "switch between aligned and unaligned output", (*Shell).align},
		{[]string{"t"}, "[on|off]", "rows only", toggle("Tuples only", func(s *Shell) *bool { return &s.Style.TuplesOnly })},
		{[]string{"format"}, "NAME", strings.Join(render.Formats, ", "), (*Shell).setFormat},
		{[]string{"pset"}, "[NAME [VALUE]]", "border, linestyle, null, title, pager and others", (*Shell).pset},
		{[]string{"timing"}, "[on|off]", "show how long each statement takes", toggle("Timing", func(s *Shell) *bool { return &s.Timing })},
	}
}

func serverCommands() []command {
	return []command{
		heading("The server"),
		{[]string{"health"}, "", "check the connection and its latency", (*Shell).health},
		{[]string{"stats", "metrics"}, "", "show the server's counters", sql("SELECT * FROM system.stats")},
		{[]string{"sessions"}, "[PATTERN]", "list the open live queries", list(sessions)},
		{[]string{"unsubscribe"}, "ID", "end a live query", (*Shell).unsubscribe},
		{[]string{"jobs"}, "[PATTERN]", "list the background jobs", list(jobs)},
		{[]string{"flush"}, "", "flush all tables to the cold tier", sql("STORAGE FLUSH ALL")},
		{[]string{"cluster"}, "ACTION", "run a CLUSTER statement; only list and status are read-only", (*Shell).cluster},

		heading("Saved logins"),
		{[]string{"credentials"}, "", "show the current login", program("whoami")},
		{[]string{"update-credentials"}, "USER [PASSWORD]", "log in as another account and save the login", (*Shell).login},
		{[]string{"delete-credentials"}, "", "delete the saved login", program("logout")},
	}
}

// synonyms are what people who come from psql, DuckDB or the first implementation's shell type, and what it is called here.
var synonyms = map[string]string{
	"live": "watch", "refresh-tables": "refresh", "show-credentials": "credentials", "unwatch": "unsubscribe", "ir": "i", "include_relative": "i",
	"dg": "du", "dS": "d", "setenv": "getenv", "C": "pset", "f": "pset",
	"mode": "format", "schema": "d", "read": "i", "output": "o", "timer": "timing", "databases": "dn", "nullvalue": "pset", "shell": "!", "system": "!", "print": "echo", "indexes": "di",
}

// notBuilt are commands of other shells, with what to do instead.
var notBuilt = map[string]string{
	"dv": "SELECT * FROM pg_views lists the views", "dm": "there are no materialized views", "sv": "SELECT * FROM pg_views shows the definitions", "ev": "use CREATE OR REPLACE VIEW", "ds": "there are no sequences: SNOWFLAKE_ID() makes ids",
	"sf": "user-defined functions are not supported", "ef": "user-defined functions are not supported", "dx": "extensions are not supported", "ddp": `\dp shows the policies`,
	"H": `\format markdown is for documents`, "T": `\format markdown is for documents`, "copyright": "KalamDB is under the Apache License 2.0",
	"lo_import": "a column of the type BYTES takes a file's content", "lo_export": "a column of the type BYTES takes a file's content", "lo_list": "there are no large objects", "lo_unlink": "there are no large objects",
}

func onOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

// toggle makes a command that sets something, or turns it over.
func toggle(name string, of func(*Shell) *bool) func(*Shell, context.Context, call) error {
	return func(s *Shell, _ context.Context, c call) error {
		on := of(s)
		switch strings.ToLower(c.arguments) {
		case "":
			*on = !*on
		case "on", "1", "true":
			*on = true
		case "off", "0", "false":
			*on = false
		default:
			return fmt.Errorf(`\%s takes on or off, not %q`, c.name, c.arguments)
		}
		return s.note("%s is %s.", name, onOff(*on))
	}
}

// sql makes a command of a statement.
func sql(text string) func(*Shell, context.Context, call) error {
	return func(s *Shell, ctx context.Context, _ call) error { return s.ask(ctx, text) }
}

// ask runs a statement of the shell's own: it is not the last one that a person has typed.
func (s *Shell) ask(ctx context.Context, sql string) error {
	last := s.last
	defer func() { s.last = last }()
	return s.statement(ctx, sql)
}

// command runs what stands behind a backslash.
func (s *Shell) command(ctx context.Context, p script.Piece) error {
	name, arguments := script.Name(p.Text)
	if rest, found := strings.CutPrefix(name, "!"); found && rest != "" {
		name, arguments = "!", strings.TrimSpace(rest+" "+arguments)
	}
	name = strings.TrimRight(name, ";")
	c := call{name: strings.TrimRight(name, "+"), arguments: strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(arguments), ";")), before: p.Before, more: strings.HasSuffix(name, "+")}
	if c.before == "" {
		c.before = s.last
	}
	if c.name == "copy" && s.rows != nil && script.RowsFollow(script.Expand(c.arguments, s.Variable)) {
		c.rows = s.rows()
		defer s.passOver(ctx, c.rows)
	}
	s.settle(p)
	meant := or(synonyms, c.name)
	for _, known := range commands {
		if !slices.Contains(known.names, meant) {
			continue
		}
		if err := s.inOrder(known.names[0], c, p.Transaction != 0); err != nil {
			return err
		}
		return known.run(s, ctx, c)
	}
	if instead, known := notBuilt[c.name]; known {
		return fmt.Errorf(`\%s is not supported: %s`, c.name, instead)
	}
	return fmt.Errorf(`there is no command \%s: \? lists them`, c.name)
}

func (s *Shell) help(_ context.Context, c call) error {
	const width = 40
	var text strings.Builder
	switch c.arguments {
	case "options":
		text.WriteString(s.Usage)
	case "variables":
		text.WriteString(variablesHelp)
	default:
		for _, c := range commands {
			if c.names == nil {
				text.WriteString("\n" + c.help + "\n")
				continue
			}
			fmt.Fprintf(&text, "  %-*s %s\n", width, `\`+strings.Join(c.names, ` \`)+" "+c.usage, c.help)
		}
		text.WriteString("\nEverything else is SQL and ends with a semicolon. BEGIN; … COMMIT; is sent as one request.\n")
	}
	return s.read(strings.TrimPrefix(text.String(), "\n"))
}

// read shows a text to a person, in a pager if it is long.
func (s *Shell) read(text string) error {
	var size measure
	_, _ = size.Write([]byte(text)) // it only counts
	out, done := s.through(size)
	defer done()
	_, err := io.WriteString(out, text)
	return err
}

// connect is \c [NAMESPACE|-] [USER|-].
func (s *Shell) connect(ctx context.Context, c call) error {
	words, err := s.words(ctx, c)
	switch {
	case err != nil:
		return err
	case len(words) > 2:
		return errors.New(`\c takes a namespace and an account: to use another server, start kalam -u URL`)
	case len(words) == 2 && words[1] != "-":
		if err := s.become(ctx, words[1], ""); err != nil {
			return err
		}
	}
	if len(words) > 0 && words[0] != "-" {
		last, name := s.last, words[0]
		if !strings.Contains(c.arguments, `"`) {
			name = strings.ToLower(name) // as in statements
		}
		_, err := s.run(ctx, "USE "+render.Name(name))
		if s.last = last; err != nil {
			return err
		}
	}
	return s.info(ctx, c)
}

// become goes on as another account of the same server.
func (s *Shell) become(ctx context.Context, user, password string) error {
	if s.Account == nil {
		return errNoTerminal
	}
	client, err := s.Account(user, password)
	if err == nil {
		err = client.Login(ctx)
	}
	if err != nil {
		return err
	}
	s.Client = client
	s.names.forget()
	return nil
}

// login is \update-credentials USER [PASSWORD].
func (s *Shell) login(ctx context.Context, c call) error {
	words, err := s.words(ctx, c)
	if err == nil && (len(words) == 0 || len(words) > 2) {
		err = errors.New(`\update-credentials needs an account: \update-credentials alice`)
	}
	if err != nil {
		return err
	}
	if err := s.become(ctx, words[0], strings.Join(words[1:], "")); err != nil {
		return err
	}
	return s.Program(ctx, "login", "--user", s.Client.User, "--password="+s.Client.Password, "--no-shell")
}

// program makes a command of one that the program kalam has.
func program(name string) func(*Shell, context.Context, call) error {
	return func(s *Shell, ctx context.Context, c call) error {
		words, err := s.words(ctx, c)
		if err != nil {
			return err
		}
		if s.Program == nil {
			return errNoTerminal
		}
		if name == "import" && len(words) == 2 && !strings.HasPrefix(words[1], "-") {
			if _, err := os.Stat(words[1]); err != nil { // \import FILE TABLE, as DuckDB has it
				words = []string{words[0], "--table", words[1]}
			}
		}
		return s.Program(ctx, append([]string{name}, words...)...)
	}
}

func (s *Shell) info(context.Context, call) error {
	return s.note("%s at %s, namespace %s", s.Client.Name(), s.Client.URL, s.Namespace)
}

// encoding is there for scripts that set it.
func (s *Shell) encoding(_ context.Context, c call) error {
	switch strings.ToLower(strings.Trim(c.arguments, `'"`)) {
	case "":
		return s.say("UTF8")
	case "utf8", "utf-8", "unicode":
		return nil
	}
	return fmt.Errorf(`\encoding %s: all text is UTF-8, and kalam import --encoding reads files that have another one`, c.arguments)
}

// health asks the server how it is, without a login.
func (s *Shell) health(ctx context.Context, _ call) error {
	began := time.Now()
	h, err := s.Client.Health(ctx)
	if err != nil {
		return err
	}
	return s.say("%s at %s, %s, responded in %.1f ms", h.Status, s.Client.URL, cmp.Or(h.Version, "version unknown"), float64(time.Since(began).Microseconds())/1000)
}

// unsubscribe ends a live query of somebody else's: one's own is in the foreground.
func (s *Shell) unsubscribe(ctx context.Context, c call) error {
	if c.arguments == "" {
		return errors.New(`Ctrl-C ends a live query of this shell; \unsubscribe ID ends another, and \sessions lists them`)
	}
	return s.Unsubscribe(ctx, strings.Trim(c.arguments, `'"`))
}

// Unsubscribe ends a live query by its id.
func (s *Shell) Unsubscribe(ctx context.Context, id string) error {
	return s.ask(ctx, "KILL LIVE QUERY "+Literal(id))
}

// lastError is \errverbose.
func (s *Shell) lastError(context.Context, call) error {
	if s.failure == nil {
		return s.say("There was no error.")
	}
	return s.say("%s", withCode(s.failure))
}

// withCode puts the server's code for programs before an error.
func withCode(err error) string {
	var refused *api.Error
	if errors.As(err, &refused) && refused.Code != "" {
		return refused.Code + ": " + err.Error()
	}
	return err.Error()
}

func (s *Shell) as(ctx context.Context, c call) error {
	user, sql := script.Name(c.arguments)
	if sql == "" {
		return errors.New(`\as needs a user and a statement: \as alice SELECT * FROM app.messages`)
	}
	if name, _ := script.Name(sql); strings.HasPrefix(name, `\`) {
		if slices.Contains([]string{`\watch`, `\subscribe`, `\live`}, name) {
			return fmt.Errorf(`a live query shows the rows of the logged-in account: \c - %s switches accounts, and EXECUTE AS USER %s (SELECT …) \watch 2 polls every 2 seconds`, user, Literal(strings.Trim(user, `'"`)))
		}
		return fmt.Errorf(`\as takes a statement, not the command %s: \c - %s switches to that account, and \import and \export take --user`, name, user)
	}
	return s.statement(ctx, "EXECUTE AS USER "+Literal(strings.Trim(user, `'"`))+" ("+sql+")")
}

// Literal writes a text for SQL.
func Literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// clusterActions are those of the first implementation's shell that the statement calls otherwise.
var clusterActions = map[string]string{"ls": "LIST", "list groups": "STATUS", "groups": "STATUS"}

func (s *Shell) cluster(ctx context.Context, c call) error {
	action := strings.ToLower(strings.Join(strings.Fields(c.arguments), " "))
	if action == "" {
		return errors.New(`\cluster needs an action: \cluster list`)
	}
	return s.ask(ctx, "CLUSTER "+cmp.Or(clusterActions[action], c.arguments))
}

// password asks for a new password twice. It is seen by the server only.
func (s *Shell) password(ctx context.Context, c call) error {
	if s.person == nil {
		return errNoTerminal
	}
	user := c.arguments
	if user == "" {
		user = s.Client.Name()
	}
	first, err := s.person("New password for "+user+": ", true)
	if err != nil {
		return err
	}
	again, err := s.person("Repeat the password: ", true)
	if err != nil {
		return err
	}
	if first != again {
		return errors.New("the two passwords differ: nothing was changed")
	}
	name := `"` + strings.ReplaceAll(strings.Trim(user, `"`), `"`, `""`) + `"`
	results, err := s.Client.Run(ctx, "ALTER USER "+name+" SET PASSWORD "+Literal(first), s.Namespace)
	if err != nil {
		return err
	}
	if user == s.Client.User {
		s.Client.Password = first
	}
	return s.show(results, s.Style)
}

func (s *Shell) changeFolder(ctx context.Context, c call) error {
	words, err := s.words(ctx, c)
	if err != nil {
		return err
	}
	folder := ""
	if len(words) > 0 {
		folder = words[0]
	} else if folder, err = os.UserHomeDir(); err != nil {
		return err
	}
	return os.Chdir(folder)
}
