package textfn

import (
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file measures strings and searches them.

func init() {
	length := linear(func(a []datum.Datum) datum.Datum { return datum.Int(Length(a[0].AsText())) })
	position := linear(func(a []datum.Datum) datum.Datum { return datum.Int(Position(a[0].AsText(), a[1].AsText())) })
	register(
		builtin.Function{Name: "length", Aliases: []string{"char_length", "character_length"}, Args: oneText,
			Result: types.WideInt4, Eval: length, Engine: "length($1)"},
		builtin.Function{Name: "octet_length", Args: oneText, Result: types.WideInt4, Eval: sizeTimes(1), Engine: "strlen($1)"},
		builtin.Function{Name: "bit_length", Args: oneText, Result: types.WideInt4, Eval: sizeTimes(8)},
		builtin.Function{Name: "strpos", Aliases: []string{"position"}, Args: twoTexts, Result: types.WideInt4,
			Eval: position, Engine: "strpos($1, $2)"},
		builtin.Function{Name: "instr", Args: twoTexts, Result: bigint, Eval: position, Engine: "strpos($1, $2)"},
		builtin.Function{Name: "starts_with", Aliases: []string{"^@"}, Args: twoTexts, Result: types.Bool,
			Eval: test(strings.HasPrefix), Engine: "starts_with($1, $2)"},
		builtin.Function{Name: "ends_with", Args: twoTexts, Result: types.Bool, Eval: test(strings.HasSuffix), Engine: "ends_with($1, $2)"},
		builtin.Function{Name: "contains", Args: twoTexts, Result: types.Bool, Eval: test(strings.Contains), Engine: "contains($1, $2)"},
		builtin.Function{Name: "ascii", Args: oneText, Result: types.Int4, Eval: firstCodePoint(0)},
		builtin.Function{Name: "unicode", Args: oneText, Result: types.Int4, Eval: firstCodePoint(-1)},
	)
	registerLenient(builtin.Function{Name: "levenshtein", Args: twoTexts, Result: bigint, Eval: levenshtein})
}

// Length counts characters.
func Length(s string) int64 { return int64(utf8.RuneCountInString(s)) }

// Position is the number of the character at which part first occurs in s, from 1; 0 if it does not occur.
func Position(s, part string) int64 {
	at := strings.Index(s, part)
	if at < 0 {
		return 0
	}
	return Length(s[:at]) + 1
}

func sizeTimes(factor int64) body {
	return func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		return datum.Int(int64(args[0].Size()) * factor), nil
	}
}

func test(f func(s, part string) bool) body {
	return linear(func(a []datum.Datum) datum.Datum { return datum.Bool(f(a[0].AsText(), a[1].AsText())) })
}

func firstCodePoint(ofEmpty int64) body {
	return func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		r, size := utf8.DecodeRuneInString(args[0].AsText())
		if size == 0 {
			return datum.Int(ofEmpty), nil
		}
		return datum.Int(int64(r)), nil
	}
}

// levenshteinMax bounds the product of the lengths, which is the cost of one distance: about 10 ms.
const levenshteinMax = 10_000_000

// levenshtein counts the characters that must be inserted, deleted or replaced to turn one string into the other.
func levenshtein(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	long, short := args[0].AsText(), args[1].AsText()
	if len(long) > 0 && len(short) > levenshteinMax/len(long) {
		return datum.Null, dberr.New(dberr.LimitExceeded,
			"levenshtein: texts of %d and %d bytes are too long to compare (limit levenshtein_max)", len(long), len(short))
	}
	if len(short) > len(long) {
		long, short = short, long
	}
	if short == "" {
		return datum.Int(Length(long)), c.Work(len(long))
	}
	runes := []rune(short)
	row := make([]int64, len(runes)+1) // the distances between the characters of long so far and each prefix of short
	for j := range row {
		row[j] = int64(j)
	}
	for _, x := range long {
		diagonal := row[0]
		row[0]++
		for j, y := range runes {
			replaced := diagonal
			if x != y {
				replaced++
			}
			diagonal = row[j+1]
			row[j+1] = min(replaced, row[j]+1, diagonal+1)
		}
		if err := c.Work(len(row)); err != nil {
			return datum.Null, err
		}
	}
	return datum.Int(row[len(runes)]), nil
}
