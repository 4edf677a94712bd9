package lineedit

import (
	"bufio"
	"bytes"
	"io"
	"strconv"
	"strings"
	"testing"
)

// TestPaste reads keys that come in any pieces: what is pasted arrives line by line, with its tabs and without what moves the cursor.
func TestPaste(t *testing.T) {
	const keys = "a\x1b[200~SELECT\t1,\r\n\x1b[31m 2;\n\n\x1b[201~b\t\x1b[200~x\x1b[201~"
	for size := 1; size <= len(keys); size++ {
		k := &keyboard{from: io.NopCloser(bytes.NewReader([]byte(keys)))}
		var got strings.Builder
		buf := make([]byte, size)
		for {
			n, err := k.Read(buf)
			got.Write(buf[:n])
			if err != nil {
				break
			}
		}
		key := string(pasted)
		if want := "a" + key + "\r" + key + "\r\rb\t" + key; got.String() != want || strings.Join(k.texts, "|") != "SELECT\t1,|[31m 2;|x" {
			t.Errorf("%d bytes at a time: %q, %q", size, got.String(), k.texts)
		}
	}
	k := &keyboard{texts: []string{"SELECT\t1"}}
	if line, pos, ok := k.OnChange([]rune("a"+string(pasted)+"b"), 2, pasted); string(line) != "aSELECT\t1b" || pos != 9 || !ok {
		t.Errorf("%q, %d, %v", string(line), pos, ok)
	}
}

// TestPasteWhileEditing: readline reads keys in one goroutine and edits the line in another. Each pasted text arrives once, in order.
func TestPasteWhileEditing(t *testing.T) {
	const pastes = 1000
	var keys strings.Builder
	for i := range pastes {
		keys.WriteString(pasteBegins + strconv.Itoa(i) + pasteEnds)
	}
	k := &keyboard{from: io.NopCloser(strings.NewReader(keys.String()))}
	read := make(chan rune, pastes)
	go func() {
		defer close(read)
		in := bufio.NewReaderSize(k, 16)
		for key, _, err := in.ReadRune(); err == nil; key, _, err = in.ReadRune() {
			read <- key
		}
	}()
	count := 0
	for key := range read {
		if line, _, _ := k.OnChange([]rune{key}, 1, key); string(line) != strconv.Itoa(count) {
			t.Errorf("paste %d is %q", count, string(line))
		}
		count++
	}
	if count != pastes {
		t.Errorf("%d of %d pastes arrived", count, pastes)
	}
}

// TestCursor draws lines on a terminal of ten columns, and goes back to the cursor.
func TestCursor(t *testing.T) {
	for _, c := range []struct{ before, after, want string }{
		{"> ab", "", "> ab"},
		{"> a", "b", "> ab\r\x1b[3C"},
		{"\x1b[1;31m>\x1b[0m a", "b", "\x1b[1;31m>\x1b[0m ab\r\x1b[3C"},
		{"> 日", "本", "> 日本\r\x1b[4C"},
		{"> 👩‍💻", "b", "> 👩‍💻b\r\x1b[4C"},
		{"> 日本語", "日", "> 日本語日 \b\x1b[1A\r\x1b[8C"},
		{"> 日本語a", "日", "> 日本語a日\x1b[1A\r\x1b[9C"}, // it does not fit behind the a
		{"> 12345678", "", "> 12345678 \b"},
		{"", "12", "12\r"},
		{"> ab\n", "", "> ab"}, // end writes the rest
	} {
		var out bytes.Buffer
		s := &screen{to: &out, width: func() int { return 10 }}
		line := s.Paint([]rune(c.before+c.after), len([]rune(c.before)))
		readlines := strings.Repeat("\b", len([]rune(c.after)))
		if strings.HasSuffix(c.after, "\n") {
			readlines = ""
		}
		if _, err := s.Write([]byte(string(line) + readlines)); err != nil || out.String() != c.want {
			t.Errorf("%q|%q: %q, want %q (%v)", c.before, c.after, out.String(), c.want, err)
		}
	}
	var out bytes.Buffer
	s := &screen{to: &out, width: func() int { return 10 }, before: "> 日本語日本"}
	if _, err := s.Write([]byte("\x1b[J\x1b[2K\r")); err != nil || out.String() != "\x1b[J\x1b[2K\r\x1b[A\x1b[2K\r" {
		t.Errorf("a line of two rows is removed by %q (%v)", out.String(), err)
	}
}
