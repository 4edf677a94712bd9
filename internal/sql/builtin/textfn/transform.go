package textfn

import (
	"math"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file builds a string from another one.

func init() {
	register(
		builtin.Function{Name: "reverse", Args: oneText, Result: text, Eval: mapped(reverse)},
		builtin.Function{Name: "translate", Args: threeTexts, Result: text, Eval: translate},
	)
	registerLenient(
		builtin.Function{Name: "lower", Args: oneText, Result: text, Eval: mapped(strings.ToLower), Engine: "lower($1)"},
		builtin.Function{Name: "upper", Args: oneText, Result: text, Eval: mapped(strings.ToUpper)}, // DuckDB changes ß
		builtin.Function{Name: "initcap", Args: oneText, Result: text, Eval: mapped(initcap)},
		builtin.Function{Name: "replace", Args: threeTexts, Result: text, Eval: replace},
		builtin.Function{Name: "repeat", Args: builtin.Args(text, bigint), Result: text, Eval: repeat},
		builtin.Function{Name: "chr", Args: builtin.Args(bigint), Result: text, Eval: chr},
		builtin.Function{Name: "to_hex", Args: builtin.Args(bigint), Result: text, Eval: toHex(math.MaxUint64)},
	)
	builtin.Register(
		builtin.Function{Name: "to_hex", Args: builtin.Args(types.Int4), Result: text, Eval: toHex(math.MaxUint32)},
		builtin.Function{Name: "to_hex", Args: builtin.Args(types.Int2), Result: text, Eval: toHex(math.MaxUint32)},
	)
	padArgs := builtin.Args(text, bigint, text)
	registerLenient(prefixes(builtin.Function{Name: "lpad", Args: padArgs, Result: text, Eval: pad(true)}, 2)...)
	registerLenient(prefixes(builtin.Function{Name: "rpad", Args: padArgs, Result: text, Eval: pad(false)}, 2)...)
	registerLenient(prefixes(builtin.Function{Name: "normalize", Args: twoTexts, Result: text, Eval: normalize}, 1)...)
	registerLenient(prefixes(builtin.Function{Name: "is_normalized", Args: twoTexts, Result: types.Bool, Eval: isNormalized}, 1)...)
}

// mapped declares a function whose result is about as long as its argument.
func mapped(f func(string) string) body {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		if err := c.Reserve(args[0].Size()); err != nil {
			return datum.Null, err
		}
		return datum.Text(f(args[0].AsText())), nil
	}
}

func initcap(s string) string {
	inWord := false
	return strings.Map(func(r rune) rune {
		continues := inWord
		inWord = unicode.IsLetter(r) || unicode.IsDigit(r)
		if continues {
			return unicode.ToLower(r)
		}
		return unicode.ToUpper(r)
	}, s)
}

func reverse(s string) string {
	var out strings.Builder
	out.Grow(len(s))
	for s != "" {
		_, size := utf8.DecodeLastRuneInString(s)
		out.WriteString(s[len(s)-size:])
		s = s[:len(s)-size]
	}
	return out.String()
}

// mapEntryBytes is the memory of one entry of a map of characters.
const mapEntryBytes = 24

// characterMap maps each character of from to the character at the same position of to, or to -1 if to is shorter.
func characterMap(c *builtin.Call, from, to string) (map[rune]rune, error) {
	if err := c.Reserve(min(len(from), unicode.MaxRune) * mapEntryBytes); err != nil {
		return nil, err
	}
	mapping := map[rune]rune{}
	for _, r := range from {
		replacement, size := utf8.DecodeRuneInString(to)
		if to = to[size:]; size == 0 {
			replacement = -1
		}
		if _, seen := mapping[r]; !seen {
			mapping[r] = replacement
		}
		if err := c.Step(); err != nil {
			return nil, err
		}
	}
	return mapping, nil
}

func translate(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	mapping, err := characterMap(c, args[1].AsText(), args[2].AsText())
	if err != nil {
		return datum.Null, err
	}
	out := output{call: c}
	for _, r := range args[0].AsText() {
		if replacement, found := mapping[r]; found {
			r = replacement
		}
		if r >= 0 {
			out.write(string(r))
		} else {
			out.err = c.Step()
		}
		if out.err != nil {
			break
		}
	}
	return out.result()
}

// Replace replaces every occurrence of from. It asks reserve before it allocates the result.
func Replace(s, from, to string, reserve func(bytes int) error) (string, error) {
	if from == "" {
		return s, nil
	}
	if err := reserve(len(s) + strings.Count(s, from)*(len(to)-len(from))); err != nil {
		return "", err
	}
	return strings.ReplaceAll(s, from, to), nil
}

func replace(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	s, err := Replace(args[0].AsText(), args[1].AsText(), args[2].AsText(), c.Reserve)
	if err != nil {
		return datum.Null, err
	}
	return datum.Text(s), c.Work(args[0].Size())
}

func repeat(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	s, n := args[0].AsText(), max(args[1].AsInt(), 0)
	if err := c.Reserve(product(n, len(s))); err != nil {
		return datum.Null, err
	}
	return datum.Text(strings.Repeat(s, int(n))), nil
}

// pad fills a string to a number of characters, or truncates it.
func pad(left bool) body {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		s, length, fill := args[0].AsText(), max(args[1].AsInt(), 0), optionalText(args, 2, " ")
		missing := length - Length(s)
		if missing <= 0 || fill == "" {
			return datum.Text(Left(s, length)), c.Work(len(s))
		}
		whole, rest := missing/Length(fill), Left(fill, missing%Length(fill))
		size := product(whole, len(fill))
		if size >= 0 {
			size += len(s) + len(rest)
		}
		if err := c.Reserve(size); err != nil {
			return datum.Null, err
		}
		if left {
			return datum.Text(strings.Repeat(fill, int(whole)) + rest + s), nil
		}
		return datum.Text(s + strings.Repeat(fill, int(whole)) + rest), nil
	}
}

func chr(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	n := args[0].AsInt()
	if n == 0 {
		return datum.Null, dberr.New(dberr.InvalidArgument, "null character not permitted")
	}
	if n < 0 || n > unicode.MaxRune || !utf8.ValidRune(rune(n)) {
		return datum.Null, dberr.New(dberr.InvalidArgument, "chr: %d is not a Unicode code point", n)
	}
	return datum.Text(string(rune(n))), nil
}

func toHex(mask uint64) body {
	return func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		return datum.Text(strconv.FormatUint(uint64(args[0].AsInt())&mask, 16)), nil
	}
}

var normalForms = map[string]norm.Form{"NFC": norm.NFC, "NFD": norm.NFD, "NFKC": norm.NFKC, "NFKD": norm.NFKD}

// normalized passes the normal form of the first argument to emit, in pieces.
func normalized(c *builtin.Call, args []datum.Datum, emit func(piece []byte) bool) error {
	name := optionalText(args, 1, "NFC")
	form, ok := normalForms[strings.ToUpper(name)]
	if !ok {
		return dberr.New(dberr.InvalidArgument, "invalid normalization form: %.20s; use NFC, NFD, NFKC or NFKD", name)
	}
	var pieces norm.Iter
	for pieces.InitString(form, args[0].AsText()); !pieces.Done() && emit(pieces.Next()); {
		if err := c.Step(); err != nil {
			return err
		}
	}
	return nil
}

func normalize(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	out := output{call: c}
	err := normalized(c, args, func(piece []byte) bool {
		out.write(string(piece))
		return out.err == nil
	})
	if err != nil {
		return datum.Null, err
	}
	return out.result()
}

func isNormalized(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	rest, same := args[0].AsText(), true
	err := normalized(c, args, func(piece []byte) bool {
		rest, same = strings.CutPrefix(rest, string(piece))
		return same
	})
	return datum.Bool(same && rest == ""), err
}
