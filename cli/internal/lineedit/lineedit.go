// Package lineedit lets a person edit a line in a terminal. It is readline, which counts a letter as a column and completes at the tabs of what is pasted: the cursor
// of lines with emoji or Chinese, and pasted statements, are taken care of here.
package lineedit

import (
	"io"
	"strings"
	"sync"
	"unicode"

	"github.com/chzyer/readline"
)

// Options are what the shell decides.
type Options struct {
	// History is a file, or empty, and HistoryMax how many lines it keeps.
	History    string
	HistoryMax int
	// Complete offers how the word before a position may end.
	Complete readline.AutoCompleter
}

// Editor reads lines from the terminal.
type Editor struct {
	in     *readline.Instance
	keys   *keyboard
	screen *screen
}

// The reasons for which there is no line.
var (
	// ErrInterrupt is Ctrl-C.
	ErrInterrupt = readline.ErrInterrupt
	// ErrEnd is Ctrl-D on an empty line.
	ErrEnd = io.EOF
)

// Open takes the terminal. Close gives it back.
func Open(o Options) (*Editor, error) {
	e := &Editor{keys: &keyboard{from: readline.NewCancelableStdin(readline.Stdin)}, screen: &screen{to: readline.Stdout, width: Width}}
	var err error
	e.in, err = readline.NewEx(&readline.Config{Stdin: e.keys, Stdout: e.screen, Painter: e.screen, Listener: e.keys, HistoryFile: o.History, HistoryLimit: o.HistoryMax,
		DisableAutoSaveHistory: true, HistorySearchFold: true, AutoComplete: o.Complete, InterruptPrompt: "^C", EOFPrompt: `\q`})
	return e, err
}

// Width is how many columns the terminal has.
func Width() int { return readline.GetScreenWidth() }

// Line reads one line.
func (e *Editor) Line(prompt string) (string, error) {
	const bracketed, plain = "\x1b[?2004h", "\x1b[?2004l" // the terminal marks what is pasted
	_, _ = io.WriteString(e.screen.to, bracketed)         // one that is gone is told of by reading
	defer func() { _, _ = io.WriteString(e.screen.to, plain) }()
	e.in.SetPrompt(prompt)
	line, err := e.in.Readline()
	e.screen.end()
	return line, err
}

// Secret reads a line that is not shown.
func (e *Editor) Secret(prompt string) (string, error) {
	text, err := e.in.ReadPassword(prompt)
	return string(text), err
}

// Remember adds a line to the history. An empty one only lets the arrow keys begin at the end again.
func (e *Editor) Remember(line string) error { return e.in.SaveHistory(line) }

// Close ends the editor.
func (e *Editor) Close() error { return e.in.Close() }

// pasted is what readline reads in place of a text that was pasted, and puts into the line. It is for private use, so no text has it.
const pasted = '\uF8FE'

// keyboard is what readline reads from.
type keyboard struct {
	from io.ReadCloser
	// before is read and not looked at; out goes to readline.
	before, out string

	// mu guards texts: readline reads keys in one goroutine, and edits the line in another.
	mu sync.Mutex
	// texts were pasted and are not in the line yet.
	texts []string
}

const pasteBegins, pasteEnds = "\x1b[200~", "\x1b[201~"

// Read implements io.Reader.
func (k *keyboard) Read(p []byte) (int, error) {
	for k.out == "" {
		buf := make([]byte, len(p))
		n, err := k.from.Read(buf)
		if err != nil {
			return 0, err
		}
		k.take(string(buf[:n]))
	}
	n := copy(p, k.out)
	k.out = k.out[n:]
	return n, nil
}

// Close implements io.Closer.
func (k *keyboard) Close() error { return k.from.Close() }

// beginning is how much of the end of a text may be the beginning of the mark before a paste. Readline waits behind an Escape, too.
func beginning(text string) int {
	for n := min(len(pasteBegins)-1, len(text)); n > 0; n-- {
		if strings.HasSuffix(text, pasteBegins[:n]) {
			return n
		}
	}
	return 0
}

// take looks for pasted texts. Each of their lines becomes one key, and Enter.
func (k *keyboard) take(keys string) {
	k.before += keys
	for k.before != "" {
		typed, text, begins := strings.Cut(k.before, pasteBegins)
		if !begins {
			left := beginning(k.before)
			k.out, k.before = k.out+k.before[:len(k.before)-left], k.before[len(k.before)-left:]
			return
		}
		text, rest, ends := strings.Cut(text, pasteEnds)
		k.out += typed
		if !ends {
			k.before = k.before[len(typed):]
			return
		}
		k.before = rest
		for i, line := range strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n") {
			if i > 0 {
				k.out += "\r"
			}
			line = strings.Map(func(r rune) rune {
				if unicode.IsControl(r) && r != '\t' || r == pasted {
					return -1
				}
				return r
			}, line)
			if line != "" {
				k.mu.Lock()
				k.texts = append(k.texts, line)
				k.mu.Unlock()
				k.out += string(pasted)
			}
		}
	}
}
