package delimited

import (
	"bufio"
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/guess"
)

// form is how a file is written.
type form struct {
	delimiter rune
	// width is how many fields most rows have; 0 when that is not known.
	width int
	// carriage: lines end with \r alone. backslash: \" is a quote within quotes. plain: quotes are text. nothing: "" is an empty text, and NULL is nothing at all.
	// copied: as PostgreSQL's COPY and MySQL write it, with \N, \t and \n. batch: NULL is written as itself. drawn: a table for the eyes, with lines of - and +, and framed by bars. hinted: the first line tells Excel the delimiter. spaced: a space follows each delimiter.
	// missing: NA without quotes is NULL, as R writes it, and "NA" a text. white: any number of spaces stands between values.
	carriage, backslash, plain, nothing, copied, batch, drawn, framed, hinted, spaced, missing, white bool
	// begins are where the columns of a drawn table begin that have spaces between them, ruled is how long the line below the names is in others.
	begins []int
	ruled  int
	// rows: R has a name for each row, and none above them.
	rows bool
	// doubted: NULL is written as by programs that escape, but nothing else is.
	doubted bool
	// note tells a person of a choice that may be wrong.
	note string
}

// delimiters are tried in this order.
var delimiters = []rune{',', ';', '\t', '|'}

// rareDelimiters are tried where none of the others is in every row. The last is Hive's.
var rareDelimiters = []rune{'~', '^', '\x01'}

// rowsMax is how many records are compared.
const rowsMax = 500

// findForm looks at the beginning of a file, or all of it.
func findForm(head []byte, whole bool, o Options) (f form, err error) {
	f.delimiter = o.Delimiter
	if f.carriage = carriages(head); f.carriage {
		head = bytes.ReplaceAll(head, []byte{'\r'}, []byte{'\n'})
	}
	if !whole { // not the half line at its end
		if end := bytes.LastIndexByte(head, '\n'); end > 0 {
			head = head[:end+1]
		}
	}
	if d := hint(head); d != 0 {
		f.hinted = true
		if f.delimiter == 0 {
			f.delimiter = d
		}
	}
	free := f.delimiter == 0
	if free {
		f.drawn, f.framed, f.begins, f.ruled = drawn(head)
	}
	if f.begins != nil {
		f.width, f.plain = len(f.begins), true
		return f, nil
	}
	if f.drawn {
		f.delimiter, free = '|', false
	}
	rows, best, used := f.findDelimiter(head, o.Delimiter == 0)
	if best.few() && o.Delimiter == 0 {
		if width := white(head); width > 0 {
			f.delimiter, f.white, f.width, f.nothing, f.missing, f.rows = ' ', true, width, true, missing(head, ' '), true
			return f, nil
		}
	}
	one := free && best.width == 1
	if one {
		f.note = wrapped(rows)
	} else if free && o.Range == "" {
		all, _ := records(head, form{delimiter: f.delimiter, backslash: f.backslash})
		if one, f.note, err = single(all, f, best.width, o); err != nil {
			return f, err
		}
	}
	if one && (best.width > 1 || !slices.ContainsFunc(rows, func(r []string) bool { return len(r) > 1 })) { // not where rows such as ",," are empty ones
		f.delimiter, f.backslash = None, false
		rows, best, used = f.findDelimiter(head, false)
	}
	f.width, f.spaced = best.width, !f.drawn && spaced(rows)
	f.findEscapes(head, best, used, o.Escapes)
	f.plain = f.copied || f.drawn || used.odd > 0 && used.needed == 0
	f.missing = missing(head, f.delimiter)
	f.rows = len(rows) > 1 && len(rows[0]) == f.width-1 && head[0] == '"' && bytes.HasPrefix(head[bytes.IndexByte(head, '\n')+1:], []byte{'"'})
	f.nothing = used.bare > 0 // where every value has quotes, so has what is missing
	return f, nil
}

// findDelimiter chooses the delimiter unless there is one, and how quotes are written within quotes. rare allows rareDelimiters.
func (f *form) findDelimiter(head []byte, rare bool) (rows [][]string, best score, used usage) {
	choices := delimiters
	if f.delimiter != 0 {
		choices = []rune{f.delimiter}
	}
	for _, backslash := range []bool{false, true} {
		if backslash && !bytes.Contains(head, []byte(`\"`)) {
			continue
		}
		for _, d := range choices {
			found, quotes := parse(head, form{delimiter: d, backslash: backslash})
			if s := rate(found); rows == nil || s.better(best) || backslash && d == f.delimiter && quotes.odd+quotes.stray < used.odd+used.stray {
				f.delimiter, f.backslash, rows, best, used = d, backslash, found, s, quotes
			}
		}
	}
	if !best.few() || !rare {
		return rows, best, used
	}
	for _, d := range rareDelimiters {
		found, quotes := parse(head, form{delimiter: d})
		if s := rate(found); s.width > 1 && s.share == 1 && len(found) > 1 {
			f.delimiter = d
			return found, s, quotes
		}
	}
	return rows, best, used
}

// carriages reports whether lines end with \r alone, as Excel writes them for Macs. A line within a value may end with \n there.
func carriages(head []byte) bool {
	quoted, found := false, false
	for i, c := range head {
		switch {
		case c == '"':
			quoted = !quoted
		case c == '\n' && !quoted:
			return false
		case c == '\r' && (i+1 == len(head) || head[i+1] != '\n'):
			found = true
		}
	}
	return found || bytes.IndexByte(head, '\n') < 0
}

var (
	quotedText = regexp.MustCompile(`"[^"]*"`)
	// bareText is a value without quotes that begins with a letter.
	bareText = regexp.MustCompile(`(?:^|[\n,; \t])([\p{L}][^\r\n,; \t]*)`)
)

// missing reports whether R has written a file: names and texts have quotes, and NA without them is nothing.
func missing(head []byte, delimiter rune) bool {
	const na = "NA"
	if len(head) == 0 || head[0] != '"' || !bytes.Contains(head, []byte(string(delimiter)+na)) {
		return false
	}
	found := false
	for _, m := range bareText.FindAllSubmatch(quotedText.ReplaceAll(head, []byte(`""`)), -1) {
		switch text := string(m[1]); text {
		case na:
			found = true
		case "TRUE", "FALSE", "Inf", "NaN":
		default:
			return false
		}
	}
	return found
}

// hint is the delimiter that a first line such as sep=; tells Excel, or 0.
func hint(head []byte) rune {
	line, _, _ := bytes.Cut(head, []byte{'\n'})
	if rest, ok := bytes.CutPrefix(bytes.ToLower(bytes.TrimRight(line, "\r")), []byte("sep=")); ok && len(rest) == 1 {
		return rune(rest[0])
	}
	return 0
}

// spaced reports whether the values behind delimiters begin with a space, which belongs to none of them. Those in quotes may have none.
func spaced(rows [][]string) bool {
	values, spaces := 0, 0
	for _, r := range rows {
		for _, v := range r[min(len(r), 1):] {
			if v != "" {
				values++
			}
			if strings.HasPrefix(v, " ") {
				spaces++
			}
		}
	}
	const enough, most = 3, 0.8
	return values >= enough && float64(spaces) >= most*float64(values)
}

func parse(head []byte, f form) (rows [][]string, used usage) {
	all, used := records(head, f)
	for _, r := range all {
		rows = append(rows, r.fields)
	}
	return rows, used
}

func records(head []byte, f form) (rows []record, used usage) {
	in := newCutter(bufio.NewReader(bytes.NewReader(head)), f)
	for len(rows) < rowsMax {
		fields, line, err := in.next()
		if err != nil {
			break
		}
		r := make([]string, len(fields))
		for i, f := range fields {
			r[i] = string(f)
		}
		rows, in.found.closed = append(rows, record{r, line}), in.found.needed
	}
	return rows, in.found
}

// score is how much a file looks like a table with a delimiter.
type score struct {
	width int // the most frequent number of fields
	share float64
	typed float64 // of the fields that are numbers or dates
}

// few reports whether most rows do without the delimiter.
func (s score) few() bool { return s.share < 0.5 }

func rate(rows [][]string) score {
	counts, full := map[int]int{}, 0
	for _, r := range rows {
		if strings.TrimSpace(strings.Join(r, "")) == "" {
			continue
		}
		counts[len(r)]++
		full++
	}
	s, most := score{width: 1}, 0
	for width, n := range counts {
		if width > 1 && (n > most || n == most && width > s.width) {
			s.width, most = width, n
		}
	}
	if most == 0 {
		return s
	}
	s.share = float64(most) / float64(full)
	const looked = 50 // rows are enough to tell 1,5;2,5 from 1;5,2;5
	fields, typed := 0, 0
	for _, r := range rows[:min(len(rows), looked)] {
		for _, f := range r {
			if fields++; f == "" || guess.Typed([]byte(f)) {
				typed++
			}
		}
	}
	s.typed = float64(typed) / float64(fields)
	return s
}

// better prefers the delimiter that gives most rows the same width, then the one whose fields read as values.
func (s score) better(than score) bool {
	const near = 0.1
	switch {
	case s.width == 1 || than.width == 1: // however few rows have a delimiter, single is to judge them
		return s.width > than.width
	case s.share > than.share+near:
		return true
	case s.share < than.share-near:
		return false
	case s.typed > than.typed+near:
		return true
	case s.typed < than.typed-near:
		return false
	}
	return s.width > than.width
}
