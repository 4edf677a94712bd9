package textfn

import (
	"math"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file cuts parts out of strings. The results share the memory of the arguments.

func init() {
	register(
		builtin.Function{Name: "left", Args: builtin.Args(text, bigint), Result: text,
			Eval: linear(func(a []datum.Datum) datum.Datum { return datum.Text(Left(a[0].AsText(), a[1].AsInt())) })},
		builtin.Function{Name: "right", Args: builtin.Args(text, bigint), Result: text,
			Eval: linear(func(a []datum.Datum) datum.Datum { return datum.Text(Right(a[0].AsText(), a[1].AsInt())) })},
	)
	for _, f := range []builtin.Function{
		{Name: "btrim", Aliases: []string{"trim"}, Eval: trim(true, true)},
		{Name: "ltrim", Eval: trim(true, false)},
		{Name: "rtrim", Eval: trim(false, true)},
	} {
		f.Args, f.Result = twoTexts, text
		register(prefixes(f, 1)...)
	}
	registerWith(func(from, to types.Type) bool {
		return documentAsText(from, to) || to.Is(bigint) && anythingAsText(from, to)
	},
		prefixes(builtin.Function{Name: "substring", Aliases: []string{"substr"}, Args: builtin.Args(text, bigint, bigint),
			Result: text, Eval: substring}, 2))
	registerLenient(prefixes(builtin.Function{Name: "overlay", Args: builtin.Args(text, text, bigint, bigint), Result: text, Eval: overlay}, 3)...)
	registerLenient(builtin.Function{Name: "split_part", Args: builtin.Args(text, text, bigint), Result: text, Eval: splitPart})
}

// offset is the number of bytes in the first n characters of s.
func offset(s string, n int64) int {
	if n >= int64(len(s)) {
		return len(s)
	}
	for at := range s {
		if n <= 0 {
			return at
		}
		n--
	}
	return len(s)
}

// Left returns the first n characters. A negative n returns all but the last -n.
func Left(s string, n int64) string {
	if n < 0 {
		n += Length(s)
	}
	return s[:offset(s, n)]
}

// Right returns the last n characters. A negative n returns all but the first -n.
func Right(s string, n int64) string {
	if n < 0 {
		return s[offset(s, -max(n, -int64(len(s)))):]
	}
	return s[offset(s, Length(s)-n):]
}

func negativeLength() error {
	return dberr.New(dberr.ValueOutOfRange, "negative substring length not allowed")
}

// span converts the arguments start and length of substring into the number of elements to skip and to take. A start
// before the first element uses up some of the length.
func span(args []datum.Datum) (skip, take int64, ok bool) {
	start := args[1].AsInt()
	if len(args) == 2 {
		return max(start, 1) - 1, math.MaxInt64, true
	}
	length := args[2].AsInt()
	if start < 1 {
		return 0, max(start+length, 1) - 1, length >= 0
	}
	return start - 1, length, length >= 0
}

// Substring evaluates substring(text, start [, length]). ok is false for a negative length.
func Substring(args []datum.Datum) (part string, ok bool) {
	skip, take, ok := span(args)
	s := args[0].AsText()
	s = s[offset(s, skip):]
	return s[:offset(s, take)], ok
}

func substring(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	part, ok := Substring(args)
	if !ok {
		return datum.Null, negativeLength()
	}
	return datum.Text(part), c.Work(args[0].Size())
}

// trimScanMax is the longest set of characters that trim searches directly. A longer one becomes a map, so that the
// cost is not the product of two lengths.
const trimScanMax = 64

func trim(left, right bool) body {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		s, characters := args[0].AsText(), optionalText(args, 1, " ")
		unwanted := func(r rune) bool { return strings.ContainsRune(characters, r) }
		if len(characters) > trimScanMax {
			set, err := characterMap(c, characters, "")
			if err != nil {
				return datum.Null, err
			}
			unwanted = func(r rune) bool { return set[r] != 0 }
		}
		if left {
			s = strings.TrimLeftFunc(s, unwanted)
		}
		if right {
			s = strings.TrimRightFunc(s, unwanted)
		}
		return datum.Text(s), c.Work(args[0].Size() - len(s))
	}
}

// overlay is overlay(text PLACING replacement FROM start [FOR length]).
func overlay(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	s, with := args[0].AsText(), args[1].AsText()
	keep, resume, err := overlaySpan(args, Length(with))
	if err != nil {
		return datum.Null, err
	}
	before, after := s[:offset(s, keep)], s[offset(s, resume):]
	if err := c.Reserve(len(before) + len(with) + len(after)); err != nil {
		return datum.Null, err
	}
	return datum.Text(before + with + after), nil
}

// overlaySpan returns the number of elements before the replacement, and before the rest that follows it.
func overlaySpan(args []datum.Datum, defaultLength int64) (keep, resume int64, err error) {
	if args[2].AsInt() < 1 {
		return 0, 0, negativeLength()
	}
	keep = min(args[2].AsInt()-1, math.MaxInt32)
	return keep, max(keep+min(optionalInt(args, 3, defaultLength), math.MaxInt32), 0), nil
}

// splitPart returns field n, which counts from the end if it is negative.
func splitPart(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	s, separator, n := args[0].AsText(), args[1].AsText(), args[2].AsInt()
	switch {
	case n == 0:
		return datum.Null, dberr.New(dberr.InvalidArgument, "field position must not be zero")
	case separator == "" && (n == 1 || n == -1):
		return datum.Text(s), nil
	case separator == "":
		return datum.Text(""), nil
	case n < 0:
		n += int64(strings.Count(s, separator)) + 2
	}
	for field := range strings.SplitSeq(s, separator) {
		if n--; n == 0 {
			return datum.Text(field), c.Work(len(s))
		}
		if err := c.Step(); err != nil {
			return datum.Null, err
		}
	}
	return datum.Text(""), c.Work(len(s))
}
