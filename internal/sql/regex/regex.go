// Package regex translates PostgreSQL's regular expressions and the patterns of SIMILAR TO for package regexp, which
// searches in linear time. Backreferences and lookahead are therefore not supported.
package regex

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// Expression is a compiled pattern.
type Expression struct {
	Pattern, Flags string
	*regexp.Regexp
}

// flagsOf translates PostgreSQL's flags. By default a dot matches any character, and ^ and $ match at the ends of the
// text.
func flagsOf(flags string) (string, error) {
	dotAll, lines, fold, expanded := "s", "", "", false
	for _, f := range flags {
		switch f {
		case 'i':
			fold = "i"
		case 'c':
			fold = ""
		case 'n', 'm':
			dotAll, lines = "", "m"
		case 'p':
			dotAll, lines = "", ""
		case 'w':
			dotAll, lines = "s", "m"
		case 's':
			dotAll, lines = "s", ""
		case 'x':
			expanded = true
		case 'g', 't':
		default:
			return "", dberr.New(dberr.InvalidSQL, "invalid regular expression option: %q", f)
		}
	}
	if expanded {
		return "", dberr.New(dberr.Unsupported, "the option x of regular expressions is not supported")
	}
	if all := dotAll + lines + fold; all != "" {
		return "(?" + all + ")", nil
	}
	return "", nil
}

// escapes and classes are those that RE2 spells differently, or limits to ASCII.
var (
	escapes = map[byte]string{'y': `\b`, 'm': `\b`, 'M': `\b`, 'Y': `\B`, 'Z': `\z`}
	classes = strings.NewReplacer("[:alpha:]", `\p{L}`, "[:alnum:]", `\p{L}\p{N}`, "[:upper:]", `\p{Lu}`, "[:lower:]", `\p{Ll}`)
)

// Translate writes PostgreSQL's pattern so that RE2 reads it.
func Translate(pattern string) string {
	var b strings.Builder
	inBrackets := false
	pattern = classes.Replace(pattern)
	for i := 0; i < len(pattern); i++ {
		c := pattern[i]
		switch {
		case c == '\\' && i+1 < len(pattern):
			i++
			switch to, known := escapes[pattern[i]]; {
			case pattern[i] == 'w' && inBrackets:
				b.WriteString(`\p{L}\p{N}_`)
			case pattern[i] == 'w':
				b.WriteString(`[\p{L}\p{N}_]`)
			case pattern[i] == 'W' && !inBrackets:
				b.WriteString(`[^\p{L}\p{N}_]`)
			case known && !inBrackets:
				b.WriteString(to)
			default:
				b.WriteString(pattern[i-1 : i+1])
			}
			continue
		case c == '[' && !inBrackets:
			inBrackets = true
			if rest := pattern[i+1:]; strings.HasPrefix(rest, "]") || strings.HasPrefix(rest, "^]") { // ] is one of the characters
				n := strings.IndexByte(rest, ']') + 1
				b.WriteString(pattern[i : i+1+n])
				i += n
				continue
			}
		case c == '[' && strings.HasPrefix(pattern[i:], "[:"):
			if n := strings.Index(pattern[i:], ":]"); n > 0 {
				b.WriteString(pattern[i : i+n+2])
				i += n + 1
				continue
			}
		case c == ']':
			inBrackets = false
		}
		b.WriteByte(c)
	}
	return b.String()
}

var lazy = regexp.MustCompile(`[*+?}]\?`)

// FirstAlternative, in front of the flags, prefers the first alternative that matches to the longest match. SQL text
// cannot contain it.
const FirstAlternative = "\x00"

// prepare translates a pattern with its flags. PostgreSQL takes the longest match unless a quantifier is lazy.
func prepare(pattern, flags string) (source string, longest bool, err error) {
	flags, first := strings.CutPrefix(flags, FirstAlternative)
	prefix, err := flagsOf(flags)
	return prefix + Translate(pattern), !first && !lazy.MatchString(pattern), err
}

func compile(source string, longest bool) (*regexp.Regexp, error) {
	re, err := regexp.Compile(source)
	if err != nil {
		return nil, invalid(err)
	}
	if longest {
		re.Longest()
	}
	return re, nil
}

func invalid(err error) error {
	if e := (*syntax.Error)(nil); errors.As(err, &e) { // without the excerpt, which shows the translated pattern
		return dberr.New(dberr.InvalidSQL, "invalid regular expression: %s", e.Code)
	}
	return dberr.New(dberr.InvalidSQL, "invalid regular expression: %w", err)
}

// Similar translates a pattern of SIMILAR TO into a regular expression that matches the whole text. The part between
// two escaped double quotes becomes its only group.
func Similar(pattern, escape string) (string, error) {
	if utf8.RuneCountInString(escape) > 1 {
		return "", dberr.New(dberr.InvalidArgument, "invalid escape string: it must be empty or one character")
	}
	if len(pattern) > patternBytesMax {
		return "", tooComplex()
	}
	out := []byte("^(?:")
	escaped, inBrackets, separators := false, false, 0
	for _, r := range pattern {
		c := string(r)
		switch {
		case escaped && c == `"` && !inBrackets:
			if separators++; separators > 2 {
				return "", dberr.New(dberr.InvalidArgument, "SQL regular expression may not contain more than two escape-double-quote separators")
			}
			if separators == 1 { // the part before the group is as short as possible
				out = append([]byte("^(?U:"), append(out[len("^(?:"):], ")("...)...)
			} else {
				out = append(out, ")(?:"...)
			}
			escaped = false
		case escaped:
			out, escaped = append(append(out, '\\'), c...), false
		case c == escape:
			escaped = true
		case inBrackets:
			if c == `\` {
				out = append(out, '\\')
			}
			out, inBrackets = append(out, c...), c != "]"
		case c == "[":
			out, inBrackets = append(out, '['), true
		case c == "%":
			out = append(out, ".*"...)
		case c == "_":
			out = append(out, '.')
		case c == "(":
			out = append(out, "(?:"...)
		case strings.Contains(`\.^$`, c):
			out = append(append(out, '\\'), c...)
		default:
			out = append(out, c...)
		}
	}
	return string(append(out, ")$"...)), nil
}
