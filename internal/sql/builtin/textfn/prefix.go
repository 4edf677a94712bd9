package textfn

import (
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares the bounds of the strings that can match a LIKE pattern. The optimizer reads a range of an index
// with them.

func init() {
	bound := func(name string, of func(pattern string) string) builtin.Function {
		return builtin.Function{Name: name, Internal: true, Args: builtin.Args(types.Text), Result: text,
			Eval: func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
				return datum.Text(of(args[0].AsText())), nil
			}}
	}
	builtin.Register(bound("like_start", likeStart), bound("like_end", likeEnd))
}

// prefixBytesMax bounds the work on a long pattern. A shorter prefix only gives a wider range.
const prefixBytesMax = 256

// likeStart is the text with which every match of a pattern begins.
func likeStart(pattern string) string {
	var prefix strings.Builder
	escaped := false
	for _, r := range pattern {
		if !escaped && (r == '%' || r == '_') || prefix.Len() >= prefixBytesMax {
			break
		}
		if escaped = !escaped && r == '\\'; !escaped {
			prefix.WriteRune(r)
		}
	}
	return prefix.String()
}

// likeEnd is greater than every match of a pattern. Without a prefix it is a byte that no string has.
func likeEnd(pattern string) string {
	prefix := []rune(likeStart(pattern))
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i]++; utf8.ValidRune(prefix[i]) {
			return string(prefix[:i+1])
		}
	}
	return "\xff"
}
