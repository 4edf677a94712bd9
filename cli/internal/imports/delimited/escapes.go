package delimited

import (
	"bytes"
	"regexp"
	"strings"
)

// windowsPath finds C:\temp and \\host\temp, whose backslashes a program that escapes would have doubled.
var windowsPath = regexp.MustCompile(`(?:^|[\s"'(=])(?:[A-Za-z]:|\\\\[\w.-]+)\\[^\\]`)

// findEscapes decides whether a file has backslashes as PostgreSQL's COPY and MySQL write them. Their way to write NULL is a sign of that, but other programs have it too.
func (f *form) findEscapes(head []byte, best score, used usage, said string) {
	marked := f.delimiter == '\t' && hasField(head, `\N`)
	f.batch = f.delimiter == '\t' && hasField(head, "NULL") && bytes.IndexByte(head, '"') < 0 // quotes are of other programs
	if said != "" {
		f.copied = said == "yes"
		return
	}
	switch {
	case marked:
		f.copied = onlyEscapes(head, "\\btnrfv0N\t\r\n") && !quoting(head, best, used)
	case f.batch: // a\nb alone may be a folder or an account
		f.copied = onlyEscapes(head, `\tn0`) && bytes.Contains(head, []byte(`\\`))
	}
	f.doubted = (marked || f.batch) && !f.copied
}

// hasField reports whether a value between tabs is the text.
func hasField(head []byte, text string) bool {
	for _, field := range []string{"\t" + text + "\t", "\t" + text + "\n", "\n" + text + "\t"} {
		if bytes.Contains(head, []byte(field)) {
			return true
		}
	}
	return false
}

// onlyEscapes reports whether each backslash is one that a program may have written: one of the letters follows it.
func onlyEscapes(head []byte, letters string) bool {
	for rest := head; ; {
		at := bytes.IndexByte(rest, '\\')
		if at < 0 || at+1 == len(rest) {
			return !windowsPath.Match(head)
		}
		if strings.IndexByte(letters, rest[at+1]) < 0 {
			return false
		}
		rest = rest[at+2:]
	}
}

// quoting reports whether a file with tabs needs its quotes, and uses them by the rules. Programs that escape write none.
func quoting(head []byte, best score, used usage) bool {
	if bytes.Contains(head, []byte(`"\N"`)) {
		return true
	}
	if used.closed == 0 || used.odd+used.stray > 0 {
		return false
	}
	rows, _ := parse(head, form{delimiter: '\t', plain: true})
	return best.share >= rate(rows).share
}
