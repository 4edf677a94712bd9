package shell

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/internal/lineedit"
	"github.com/kalamdb/kalamdb-go/cli/internal/render"
)

const (
	// namesAge is how long known tables and columns are good for completion.
	namesAge = 30 * time.Second
	// namesTimeout bounds the question for them, which a person waits for after a tab.
	namesTimeout = 2 * time.Second
)

// keywords are offered beside the names of tables and columns.
var keywords = strings.Fields(`ALTER AND AS ASC BEGIN BETWEEN BY CASE COMMIT CONFLICT COUNT CREATE DEFAULT DELETE DESC DESCRIBE DISTINCT DO DROP ELSE END EXECUTE EXISTS EXPLAIN FROM
	GROUP HAVING ILIKE IN INDEX INSERT INTERVAL INTO IS JOIN LEFT LIKE LIMIT NAMESPACE NOT NOTHING NULL OFFSET ON OR ORDER OUTER POLICY PRIMARY RETURNING ROLLBACK SELECT SET SHARED SHOW
	STORAGE STREAM SUBSCRIBE TABLE THEN TRUNCATE UNION UNIQUE UPDATE USE USER USING VALUES WHEN WHERE WITH`)

// names are what the account may see.
type names struct {
	mu sync.Mutex
	// columns are by table, which is written as it can be here.
	columns map[string][]string
	read    time.Time
}

// completer implements readline.AutoCompleter.
type completer struct {
	shell *Shell
	ctx   context.Context // of the terminal
	// begun is the statement's text above the line.
	begun func() string
}

// Do offers how the word before pos may end.
func (c *completer) Do(line []rune, pos int) (endings [][]rune, length int) {
	from := pos
	for from > 0 && !strings.ContainsRune(" \t(),;=<>*+-'\"|", line[from-1]) {
		from--
	}
	word := string(line[from:pos])
	widest := 0
	for _, candidate := range c.candidates(strings.Fields(string(line[:from])), word, c.begun()+" "+string(line)) {
		if len(candidate) < len(word) || !strings.EqualFold(candidate[:len(word)], word) {
			continue
		}
		end := candidate[len(word):]
		if !strings.HasSuffix(candidate, "/") && !strings.HasSuffix(candidate, ".") {
			end += " "
		}
		widest = max(widest, len(candidate)+1)
		endings = append(endings, []rune(end))
	}
	if len(endings) > 1 && widest+1 >= lineedit.Width() { // readline's list needs room for one column
		return nil, 0
	}
	return endings, len([]rune(word))
}

// beforeTables are words that a table follows, in SQL and among the commands.
var beforeTables = strings.Fields(`FROM JOIN INTO UPDATE TABLE DESCRIBE TRUNCATE \d \describe \copy`)

func (c *completer) candidates(before []string, word, line string) []string {
	last := ""
	if len(before) > 0 {
		last = before[len(before)-1]
	}
	switch {
	case last == "" && strings.HasPrefix(word, `\`):
		var out []string
		for _, command := range commands {
			for _, name := range command.names[:min(len(command.names), 1)] {
				if !slices.Contains(out, `\`+name) {
					out = append(out, `\`+name)
				}
			}
		}
		return out
	case strings.HasPrefix(word, ":"):
		var out []string
		for name := range c.shell.variables {
			out = append(out, ":"+name)
		}
		slices.Sort(out)
		return out
	case slices.Contains([]string{`\format`, "format"}, last):
		return render.Formats
	case last == `\as`, last == `\password`, len(before) == 2 && (before[0] == `\c` || before[0] == `\connect`):
		return c.shell.accountNames(c.ctx)
	case last == `\pset`:
		return psetNames
	case last == `\h`:
		return keywords
	case slices.Contains([]string{`\i`, `\ir`, `\include`, `\o`, `\g`, `\gx`, `\w`, `\cd`, `\e`}, last), len(before) > 2 && before[0] == `\copy` && len(before) == 3:
		return paths(word)
	}
	tables := c.shell.known(c.ctx)
	if slices.ContainsFunc(beforeTables, func(w string) bool { return strings.EqualFold(w, last) }) {
		return slices.Sorted(maps.Keys(tables))
	}
	return slices.Concat(columnsFor(tables, word, line), keywordsFor(word), slices.Sorted(maps.Keys(tables)))
}

// keywordsFor are offered in the letters that are being typed.
func keywordsFor(word string) []string {
	if word == "" || word != strings.ToLower(word) {
		return keywords
	}
	out := make([]string, len(keywords))
	for i, k := range keywords {
		out[i] = strings.ToLower(k)
	}
	return out
}

// columnsFor are those of the tables that the line names, or of all. Behind a table and a point they are the table's.
func columnsFor(tables map[string][]string, word, line string) (out []string) {
	named := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t(),;=", r) })
	if at := strings.LastIndexByte(word, '.'); at >= 0 {
		table := word[:at]
		columns := tables[table]
		for i := 1; i < len(named) && columns == nil; i++ { // FROM orders o, or FROM orders AS o
			if named[i] != table {
				continue
			}
			if strings.EqualFold(named[i-1], "as") && i > 1 {
				columns = tables[named[i-2]]
			} else {
				columns = tables[named[i-1]]
			}
		}
		for _, column := range columns {
			out = append(out, table+"."+column)
		}
		return out
	}
	for table, columns := range tables {
		if slices.Contains(named, table) {
			out = append(out, columns...)
		}
	}
	if len(out) == 0 && word != "" {
		for _, columns := range tables {
			out = append(out, columns...)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// paths are the files that a name may become.
func paths(word string) (out []string) {
	found, _ := filepath.Glob(strings.NewReplacer("*", `\*`, "?", `\?`, "[", `\[`).Replace(word) + "*") // a name that is no pattern finds nothing
	for _, path := range found {
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			path += "/"
		}
		out = append(out, path)
	}
	return out
}

// known are the tables, as they can be written here, and their columns.
func (s *Shell) known(ctx context.Context) map[string][]string {
	s.names.mu.Lock()
	defer s.names.mu.Unlock()
	if time.Since(s.names.read) < namesAge {
		return s.names.columns
	}
	ctx, cancel := context.WithTimeout(ctx, namesTimeout)
	defer cancel()
	results, err := s.Client.Run(ctx, "SELECT table_schema, table_name, column_name FROM information_schema.columns", s.Namespace)
	s.names.read = time.Now()
	if err != nil || len(results) == 0 {
		return s.names.columns // those from before, or keywords only
	}
	s.names.columns = map[string][]string{}
	for _, row := range results[0].Rows {
		namespace, table, column := results[0].Text(row, 0), results[0].Text(row, 1), results[0].Text(row, 2)
		if namespace != s.Namespace {
			table = namespace + "." + table
		}
		s.names.columns[table] = append(s.names.columns[table], column)
	}
	return s.names.columns
}

// accountNames are asked for at each tab, which is rare. An account that may not list them gets none.
func (s *Shell) accountNames(ctx context.Context) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, namesTimeout)
	defer cancel()
	results, err := s.Client.Run(ctx, accounts.sql, s.Namespace)
	if err != nil || len(results) == 0 {
		return nil
	}
	ids := results[0].Only("user_id")
	for _, row := range ids.Rows {
		names = append(names, ids.Text(row, 0))
	}
	return names
}

// forget makes the next tab ask again.
func (n *names) forget() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.read = time.Time{}
}

func (s *Shell) refresh(context.Context, call) error {
	s.names.forget()
	return nil
}
