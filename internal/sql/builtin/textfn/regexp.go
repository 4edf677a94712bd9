package textfn

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/regex"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares the operators and functions of regular expressions, and SIMILAR TO.

func init() {
	register(
		builtin.Function{Name: "~", Args: twoTexts, Result: types.Bool, Eval: matchOperator("", true)},
		builtin.Function{Name: "!~", Args: twoTexts, Result: types.Bool, Eval: matchOperator("", false)},
		builtin.Function{Name: "~*", Args: twoTexts, Result: types.Bool, Eval: matchOperator("i", true)},
		builtin.Function{Name: "!~*", Args: twoTexts, Result: types.Bool, Eval: matchOperator("i", false)},
		builtin.Function{Name: "matches", Internal: true, Args: twoTexts, Result: types.Bool, Eval: matchesTranslated},
		builtin.Function{Name: "substring", Args: twoTexts, Result: text, Eval: substringByPattern},
		builtin.Function{Name: "substring", Args: threeTexts, Result: text, Eval: substringSimilar},
	)
	register(prefixes(builtin.Function{Name: "similar_to_escape", Args: twoTexts, Result: text, Eval: similarToEscape}, 1)...)
	register(prefixes(builtin.Function{Name: "regexp_extract", Args: builtin.Args(text, text, bigint, text), Result: text, Eval: regexpExtract}, 2)...)
	texts := types.ArrayOf(text)
	for _, f := range []builtin.Function{
		{Name: "regexp_like", Args: threeTexts, Result: types.Bool, Eval: regexpLike},
		{Name: "regexp_match", Args: threeTexts, Result: texts, Eval: regexpMatch},
		{Name: "regexp_matches", Args: threeTexts, Result: texts, Rows: regexpMatches},
		{Name: "regexp_split_to_array", Args: threeTexts, Result: texts, Eval: regexpSplitToArray},
		{Name: "regexp_split_to_table", Args: threeTexts, Result: text, Rows: regexpSplit},
		{Name: "regexp_count", Args: builtin.Args(text, text, bigint, text), Result: types.WideInt4, Eval: regexpCount},
		{Name: "regexp_substr", Args: builtin.Args(text, text, bigint, bigint, text, bigint), Result: text, Eval: regexpSubstr},
		{Name: "regexp_instr", Args: builtin.Args(text, text, bigint, bigint, bigint, text, bigint), Result: types.WideInt4, Eval: regexpInstr},
	} {
		registerLenient(prefixes(f, 2)...)
	}
	registerLenient(prefixes(builtin.Function{Name: "regexp_replace", Args: builtin.Args(text, text, text, text), Result: text, Eval: regexpReplace}, 3)...)
	register(prefixes(builtin.Function{Name: "regexp_replace", Args: builtin.Args(text, text, text, bigint, bigint, text), Result: text,
		Eval: regexpReplaceFrom}, 4)...)
}

// compiled returns the matcher of a pattern, which the call keeps for the next row.
func compiled(c *builtin.Call, pattern, flags string) (*regex.Matcher, error) {
	if m, ok := c.Cache.(*regex.Matcher); ok && m.Pattern == pattern && m.Flags == flags {
		return m, nil
	}
	m, err := regex.NewMatcher(pattern, flags, c.Reserve)
	if err == nil {
		c.Cache = m
	}
	return m, err
}

// scan starts a search of args[0] for args[1], at the character number start.
func scan(c *builtin.Call, args []datum.Datum, flags string, start int64) (*regex.Scanner, error) {
	if start < 1 {
		return nil, badParameter("start", start)
	}
	m, err := compiled(c, args[1].AsText(), flags)
	if err != nil {
		return nil, err
	}
	s := args[0].AsText()
	from := offset(s, start-1)
	if from == len(s) && start > Length(s)+1 {
		from++ // not even the empty string matches there
	}
	return m.Scan(s, from, c.Work), nil
}

// nthMatch returns the byte offsets of match number n and its groups; nil if there are fewer matches.
func nthMatch(c *builtin.Call, args []datum.Datum, flags string, start, n int64) ([]int, error) {
	if n < 1 {
		return nil, badParameter("n", n)
	}
	matches, err := scan(c, args, flags, start)
	if err != nil {
		return nil, err
	}
	for {
		match, err := matches.Next()
		if n--; n == 0 || match == nil {
			return match, err
		}
	}
}

func badParameter(name string, value int64) error {
	return dberr.New(dberr.InvalidArgument, "invalid value for parameter %q: %d", name, value)
}

// group is the text of a group, where 0 is the whole match; NULL if there is no such group or it did not match.
func group(s string, match []int, n int64) datum.Datum {
	if n >= int64(len(match)/2) || match[2*n] < 0 {
		return datum.Null
	}
	return datum.Text(s[match[2*n]:match[2*n+1]])
}

// groups is the array of the groups of a match, or of the whole match if the pattern has none.
func groups(c *builtin.Call, s string, match []int) (datum.Datum, error) {
	var list datum.ListBuilder
	for n := min(len(match)/2-1, 1); n < len(match)/2; n++ {
		d := group(s, match, int64(n))
		if err := c.Grow(list.Size()+d.Size(), d.Size()); err != nil {
			return datum.Null, err
		}
		list.Add(d)
	}
	return list.List(), nil
}

func isMatch(c *builtin.Call, args []datum.Datum, flags string, wanted bool) (datum.Datum, error) {
	m, err := compiled(c, args[1].AsText(), flags)
	if err != nil {
		return datum.Null, err
	}
	found, err := m.Match(args[0].AsText(), c.Work)
	return datum.Bool(found == wanted), err
}

func matchOperator(flags string, wanted bool) body {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) { return isMatch(c, args, flags, wanted) }
}

// matchesTranslated is ~ with the pattern in the syntax of package regexp, as stored CHECK constraints have it.
func matchesTranslated(c *builtin.Call, args []datum.Datum) (_ datum.Datum, err error) {
	m, ok := c.Cache.(*regex.Matcher)
	if !ok || m.String() != args[1].AsText() {
		if m, err = regex.NewTranslated(args[1].AsText(), c.Reserve); err != nil {
			return datum.Null, err
		}
		c.Cache = m
	}
	found, err := m.Match(args[0].AsText(), c.Work)
	return datum.Bool(found), err
}

func regexpLike(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	return isMatch(c, args, optionalText(args, 2, ""), true)
}

func similarToEscape(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	pattern, err := regex.Similar(args[0].AsText(), optionalText(args, 1, `\`))
	if err != nil {
		return datum.Null, err
	}
	return datum.Text(pattern), c.Work(len(pattern))
}

// substringByPattern is substring(text FROM pattern): the first group, or the whole match if there is no group.
func substringByPattern(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	match, err := nthMatch(c, args, "", 1, 1)
	if match == nil {
		return datum.Null, err
	}
	return group(args[0].AsText(), match, int64(min(len(match)/2-1, 1))), nil
}

// substringSimilar is substring(text SIMILAR pattern ESCAPE escape).
func substringSimilar(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	pattern, err := similarToEscape(c, args[1:])
	if err != nil {
		return datum.Null, err
	}
	return substringByPattern(c, []datum.Datum{args[0], pattern})
}

// regexpExtract is regexp_extract(text, pattern [, group [, flags]]). It returns an empty string without a match. As in
// released versions, a dot matches no line break and the first alternative that matches wins.
func regexpExtract(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	n := optionalInt(args, 2, 0)
	if n < 0 {
		return datum.Null, badParameter("group", n)
	}
	match, err := nthMatch(c, args, regex.FirstAlternative+"p"+optionalText(args, 3, ""), 1, 1)
	return datum.Text(group(args[0].AsText(), match, n).AsText()), err
}

func regexpMatch(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	match, err := nthMatch(c, args, optionalText(args, 2, ""), 1, 1)
	if match == nil {
		return datum.Null, err
	}
	return groups(c, args[0].AsText(), match)
}

// regexpMatches returns a row for the first match, or with the flag g for every match.
func regexpMatches(c *builtin.Call, args []datum.Datum) (builtin.Iterator, error) {
	s, flags, done := args[0].AsText(), optionalText(args, 2, ""), false
	matches, err := scan(c, args, flags, 1)
	return func() (datum.Datum, bool, error) {
		if done {
			return datum.Null, false, nil
		}
		match, err := matches.Next()
		if match == nil {
			return datum.Null, false, err
		}
		done = !strings.Contains(flags, "g")
		d, err := groups(c, s, match)
		return d, err == nil, err
	}, err
}

// regexpSplit returns the parts between matches. An empty match at either end or after another match splits nothing.
func regexpSplit(c *builtin.Call, args []datum.Datum) (builtin.Iterator, error) {
	s, from, done := args[0].AsText(), 0, false
	matches, err := scan(c, args, optionalText(args, 2, ""), 1)
	return func() (datum.Datum, bool, error) {
		for !done {
			match, err := matches.Next()
			if match == nil {
				done = true
				return datum.Text(s[from:]), err == nil, err
			}
			if match[1] > from && match[0] < len(s) {
				part := s[from:match[0]]
				from = match[1]
				return datum.Text(part), true, nil
			}
		}
		return datum.Null, false, nil
	}, err
}

func regexpSplitToArray(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	next, err := regexpSplit(c, args)
	if err != nil {
		return datum.Null, err
	}
	var list datum.ListBuilder
	for {
		part, ok, err := next()
		if !ok {
			return list.List(), err
		}
		if err := c.Grow(list.Size()+part.Size(), part.Size()); err != nil {
			return datum.Null, err
		}
		list.Add(part)
	}
}

// regexpCount is regexp_count(text, pattern [, start [, flags]]).
func regexpCount(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	matches, err := scan(c, args, optionalText(args, 3, ""), optionalInt(args, 2, 1))
	if err != nil {
		return datum.Null, err
	}
	for n := int64(0); ; n++ {
		if match, err := matches.Next(); match == nil {
			return datum.Int(n), err
		}
	}
}

// occurrence returns the byte offsets of what the arguments start, n, flags and subexpr select; nil if there is none.
// The last two are at flagsAt.
func occurrence(c *builtin.Call, args []datum.Datum, flagsAt int) ([]int, error) {
	n := optionalInt(args, flagsAt+1, 0)
	if n < 0 {
		return nil, badParameter("subexpr", n)
	}
	match, err := nthMatch(c, args, optionalText(args, flagsAt, ""), optionalInt(args, 2, 1), optionalInt(args, 3, 1))
	if n == 1 && len(match) == 2 { // without groups, the whole match counts as the first
		n = 0
	}
	if group(args[0].AsText(), match, n).IsNull() {
		return nil, err
	}
	return match[2*n : 2*n+2], nil
}

// regexpSubstr is regexp_substr(text, pattern [, start [, n [, flags [, subexpr]]]]).
func regexpSubstr(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	found, err := occurrence(c, args, 4)
	return group(args[0].AsText(), found, 0), err
}

// regexpInstr is regexp_instr(text, pattern [, start [, n [, endoption [, flags [, subexpr]]]]]).
func regexpInstr(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	end := optionalInt(args, 4, 0)
	if end != 0 && end != 1 {
		return datum.Null, badParameter("endoption", end)
	}
	found, err := occurrence(c, args, 5)
	if found == nil {
		return datum.Int(0), err
	}
	return datum.Int(Length(args[0].AsText()[:found[end]]) + 1), nil
}

// regexpReplace is regexp_replace(text, pattern, replacement [, flags]).
func regexpReplace(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	flags, n := optionalText(args, 3, ""), int64(1)
	if strings.Contains(flags, "g") {
		n = 0
	}
	return replaceMatches(c, args, flags, 1, n)
}

// regexpReplaceFrom is regexp_replace(text, pattern, replacement, start [, n [, flags]]).
func regexpReplaceFrom(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	n := optionalInt(args, 4, 1)
	if n < 0 {
		return datum.Null, badParameter("n", n)
	}
	return replaceMatches(c, args, optionalText(args, 5, ""), args[3].AsInt(), n)
}

// replaceMatches replaces match number n, or every match if n is 0.
func replaceMatches(c *builtin.Call, args []datum.Datum, flags string, start, n int64) (datum.Datum, error) {
	matches, err := scan(c, args, flags, start)
	if err != nil {
		return datum.Null, err
	}
	s, copied, out := args[0].AsText(), 0, output{call: c}
	for i := int64(1); (n == 0 || i <= n) && out.err == nil; i++ {
		match, err := matches.Next()
		if err != nil {
			return datum.Null, err
		}
		if match == nil {
			break
		}
		if i >= n {
			out.write(s[copied:match[0]])
			expand(&out, args[2].AsText(), s, match)
			copied = match[1]
		}
	}
	out.write(s[copied:])
	return out.result()
}

// expand writes the replacement of one match, in which \1 to \9 are its groups and \& is the whole match.
func expand(out *output, replacement, s string, match []int) {
	for out.err == nil {
		literal, rest, _ := strings.Cut(replacement, `\`)
		if rest == "" {
			out.write(replacement)
			return
		}
		out.write(literal)
		switch next := rest[0]; {
		case next == '&':
			out.write(s[match[0]:match[1]])
		case next >= '1' && next <= '9':
			out.write(group(s, match, int64(next-'0')).AsText())
		case next == '\\':
			out.write(`\`)
		default:
			out.write(replacement[len(literal):][:2])
		}
		replacement = rest[1:]
	}
}
