package lineedit

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/rivo/uniseg"
)

// OnChange implements readline.Listener: it puts a pasted text where its key has gone.
func (k *keyboard) OnChange(line []rune, pos int, key rune) ([]rune, int, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if key != pasted || len(k.texts) == 0 {
		return nil, 0, false
	}
	text := []rune(k.texts[0])
	k.texts = k.texts[1:]
	at := slices.Index(line, pasted)
	if at < 0 { // it was a key for something else, such as a search
		return nil, 0, false
	}
	return slices.Concat(line[:at], text, line[at+1:]), pos - 1 + len(text), true
}

// cursor marks where the cursor is in the line that readline draws.
const cursor = '\uF8FD'

// screen is what readline draws on. Its own movements of the cursor are replaced: it takes every letter for one column wide when it goes back.
type screen struct {
	to    io.Writer
	width func() int

	mu sync.Mutex
	// before is what stands before the cursor since the last drawing, with the prompt.
	before string
	// ended: the line's end is not shown yet.
	ended bool
}

// Paint implements readline.Painter.
func (s *screen) Paint(line []rune, pos int) []rune {
	return slices.Concat(line[:pos], []rune{cursor}, line[pos:])
}

var (
	// back is what readline writes behind the line to reach the cursor.
	back = regexp.MustCompile(`(?: \x08)?(?:\x08|\x1b\[A\r\x1b\[\d+C)*$`)
	// clean is how it removes a line of several rows.
	clean = regexp.MustCompile(`^\x1b\[J(?:\x1b\[2K\r\x1b\[A)*\x1b\[2K\r$`)
	// colors take no room.
	colors = regexp.MustCompile(`\x1b\[[0-9;]*m`)
	// returned is how it comes back from the list of completions.
	returned = regexp.MustCompile(`\r\x1b\[\d+C$`)
)

// Write implements io.Writer.
func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	text := string(p)
	switch before, after, drawn := strings.Cut(text, string(cursor)); {
	case drawn:
		s.before = before
		text = s.place(before, back.ReplaceAllString(after, ""))
		text, s.ended = strings.CutSuffix(text, "\n")
	case clean.MatchString(text):
		row, _ := position(s.before, s.width())
		text = "\x1b[J" + strings.Repeat("\x1b[2K\r\x1b[A", row) + "\x1b[2K\r"
	case returned.MatchString(text):
		_, column := position(s.before, s.width())
		text = returned.ReplaceAllString(text, "\r"+right(column))
	}
	if _, err := io.WriteString(s.to, text); err != nil {
		return 0, err
	}
	return len(p), nil
}

// end shows the end of a line. Readline writes it while Ctrl-C is still a letter, and a person who sees it may type that to end the statement.
func (s *screen) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		s.ended = false
		_, _ = io.WriteString(s.to, "\n") // a terminal that is gone is told of by reading
	}
}

// place is a line with what brings the cursor between its two parts.
func (s *screen) place(before, after string) string {
	width := s.width()
	text := before + after
	endRow, endColumn := position(text, width)
	if endColumn == 0 && !strings.HasSuffix(text, "\n") && text != "" {
		text += " \b" // a terminal goes to the next row only with the next letter
	}
	row, column := position(before, width)
	if after == "" || strings.HasSuffix(after, "\n") {
		return text
	}
	if endRow > row {
		text += fmt.Sprintf("\x1b[%dA", endRow-row)
	}
	return text + "\r" + right(column)
}

// right moves the cursor to a column, from 0.
func right(column int) string {
	if column == 0 {
		return "" // which terminals take for 1
	}
	return fmt.Sprintf("\x1b[%dC", column)
}

// position is where the cursor stands behind a text, counted from the row in which its last line begins.
func position(text string, width int) (row, column int) {
	text = colors.ReplaceAllString(text[strings.LastIndexByte(text, '\n')+1:], "")
	if width <= 0 {
		return 0, uniseg.StringWidth(text)
	}
	for state := -1; text != ""; {
		var size int
		_, text, size, state = uniseg.FirstGraphemeClusterInString(text, state)
		if column+size > width { // a wide letter is not cut
			row, column = row+1, 0
		}
		if column += size; column == width {
			row, column = row+1, 0
		}
	}
	return row, column
}
