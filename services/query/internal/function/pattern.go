package function

import (
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	duckdb "github.com/duckdb/duckdb-go-bindings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/like"
	"github.com/kalamdb/kalamdb-go/internal/sql/regex"
)

// The functions with regular expressions. They are those of PostgreSQL as far as a search that never goes back
// can do them: without references to groups and without looking ahead.

// PatternPart is substring(text FROM pattern).
const PatternPart = "pattern_part"

// AllMatches(text, pattern, flags) lists how many groups a match has, and then the groups of all matches.
const AllMatches = "all_matches"

// expression compiles the pattern in an argument, unless it is that of the row before.
func (a *arguments) expression(i int, flags string) (*regexp.Regexp, error) {
	pattern := a.text(i)
	if a.re.Regexp == nil || a.re.Pattern != pattern || a.re.Flags != flags {
		re, err := regex.Compile(pattern, flags)
		if err != nil {
			return nil, err
		}
		a.re = re
	}
	return a.re.Regexp, nil
}

// optional is an argument's text, or the empty one.
func (a *arguments) optional(i int) string {
	if a.has(i) {
		return a.text(i)
	}
	return ""
}

// start is the byte that an argument, a number of characters from 1 on, begins at.
func (a *arguments) start(i int, s string) (int, error) {
	if !a.has(i) {
		return 0, nil
	}
	n, err := a.integer(i)
	if err != nil {
		return 0, err
	}
	if n < 1 {
		return 0, dberr.New(dberr.InvalidArgument, "invalid value for parameter \"start\": %d", n)
	}
	return min(len(s), len(firstRunes(s, int(min(n-1, int64(len(s))))))), nil
}

var patternFunctions = map[string]*General{
	"regexp_replace": {Least: 3, Most: 6, run: regexpReplace},
	"regexp_like": {Least: 2, Most: 3, result: duckdb.TypeBoolean, run: func(a *arguments) (datum.Datum, error) {
		re, err := a.expression(1, a.optional(2))
		if err != nil {
			return datum.Null, err
		}
		return datum.Bool(re.MatchString(a.text(0))), nil
	}},
	"regexp_match": {Least: 2, Most: 3, List: true, run: func(a *arguments) (datum.Datum, error) {
		re, err := a.expression(1, a.optional(2))
		if err != nil {
			return datum.Null, err
		}
		s := a.text(0)
		m := re.FindStringSubmatchIndex(s)
		if m == nil {
			return datum.Null, nil
		}
		if len(m) > 2 { // the groups, if there are any
			m = m[2:]
		}
		for i := 0; i < len(m); i += 2 {
			a.items = append(a.items, group(s, m[i], m[i+1]))
		}
		return datum.Bool(true), nil
	}},
	AllMatches: {Least: 3, Most: 3, List: true, run: func(a *arguments) (datum.Datum, error) {
		re, err := a.expression(1, a.text(2))
		if err != nil {
			return datum.Null, err
		}
		s, first := a.text(0), min(re.NumSubexp(), 1) // the groups, if there are any
		a.items = append(a.items, datum.Text(strconv.Itoa(re.NumSubexp()+1-first)))
		for _, m := range re.FindAllStringSubmatchIndex(s, -1) {
			for i := 2 * first; i < len(m); i += 2 {
				a.items = append(a.items, group(s, m[i], m[i+1]))
			}
		}
		return datum.Bool(true), nil
	}},
	"regexp_count": {Least: 2, Most: 4, result: duckdb.TypeBigInt, run: func(a *arguments) (datum.Datum, error) {
		re, err := a.expression(1, a.optional(3))
		if err != nil {
			return datum.Null, err
		}
		s := a.text(0)
		from, err := a.start(2, s)
		return datum.Int(int64(len(re.FindAllStringIndex(s[from:], -1)))), err
	}},
	// What substring(text FROM pattern) finds: the first group, or all if there is none.
	PatternPart: {Least: 2, Most: 2, run: func(a *arguments) (datum.Datum, error) {
		re, err := a.expression(1, "")
		if err != nil {
			return datum.Null, err
		}
		s := a.text(0)
		m := re.FindStringSubmatchIndex(s)
		if m == nil {
			return datum.Null, nil
		}
		if len(m) > 2 {
			m = m[2:]
		}
		return group(s, m[0], m[1]), nil
	}},
	"regexp_substr": {Least: 2, Most: 6, run: regexpSubstr},
	"regexp_instr":  {Least: 2, Most: 7, result: duckdb.TypeBigInt, run: regexpInstr},
	"regexp_split_to_array": {Least: 2, Most: 3, List: true, run: func(a *arguments) (datum.Datum, error) {
		re, err := a.expression(1, a.optional(2))
		if err != nil {
			return datum.Null, err
		}
		s, last := a.text(0), 0
		for _, m := range re.FindAllStringIndex(s, -1) {
			if m[1] == m[0] && (m[0] == last || m[0] == len(s)) { // an empty match at an end or behind another
				continue
			}
			a.items = append(a.items, datum.Text(s[last:m[0]]))
			last = m[1]
		}
		a.items = append(a.items, datum.Text(s[last:]))
		return datum.Bool(true), nil
	}},
}

func group(s string, from, to int) datum.Datum {
	if from < 0 {
		return datum.Null
	}
	return datum.Text(s[from:to])
}

func regexpSubstr(a *arguments) (datum.Datum, error) {
	m, s, _, err := a.occurrence(4, 5)
	if m == nil || err != nil {
		return datum.Null, err
	}
	return group(s, m[0], m[1]), nil
}

// regexpInstr is regexp_instr(text, pattern [, start [, N [, end [, flags [, group]]]]]): where the N-th match begins or, with end 1, what is behind it.
func regexpInstr(a *arguments) (datum.Datum, error) {
	end := int64(0)
	if a.has(4) {
		var err error
		if end, err = a.integer(4); err != nil {
			return datum.Null, err
		}
		if end != 0 && end != 1 {
			return datum.Null, dberr.New(dberr.InvalidArgument, "invalid value for parameter \"endoption\": %d", end)
		}
	}
	m, s, before, err := a.occurrence(5, 6)
	if m == nil || m[0] < 0 || err != nil {
		return datum.Int(0), err
	}
	return datum.Int(before + runes(s[:m[end]]) + 1), nil
}

// occurrence finds a match, or a group of it, by the arguments start, N, flags and group. It is told by its bytes in the text that begins at start, before which
// there are so many characters.
func (a *arguments) occurrence(flags, group int) (match []int, from string, before int64, err error) {
	re, err := a.expression(1, a.optional(flags))
	if err != nil {
		return nil, "", 0, err
	}
	s := a.text(0)
	start, err := a.start(2, s)
	if err != nil {
		return nil, "", 0, err
	}
	which, part := int64(1), int64(0)
	for _, p := range []struct {
		at    int
		least int64
		to    *int64
		name  string
	}{{3, 1, &which, "n"}, {group, 0, &part, "subexpr"}} {
		if !a.has(p.at) {
			continue
		}
		if *p.to, err = a.integer(p.at); err == nil && *p.to < p.least {
			err = dberr.New(dberr.InvalidArgument, "invalid value for parameter %q: %d", p.name, *p.to)
		}
		if err != nil {
			return nil, "", 0, err
		}
	}
	from = s[start:]
	all := re.FindAllStringSubmatchIndex(from, int(min(which, int64(len(s)+1))))
	if int64(len(all)) < which || part > int64(re.NumSubexp()) {
		return nil, from, 0, nil
	}
	return all[which-1][2*part : 2*part+2], from, runes(s[:start]), nil
}

// regexpReplace is regexp_replace(text, pattern, replacement [, flags]) and (…, start [, N [, flags]]): the first
// match, the N-th, or with flag g or N = 0 all of them; \1 to \9 and \& refer to what matched.
func regexpReplace(a *arguments) (datum.Datum, error) {
	flags, numbered := a.optional(3), a.has(3) && !a.columns[3].isText()
	if numbered {
		flags = a.optional(5)
	}
	re, err := a.expression(1, flags)
	if err != nil {
		return datum.Null, err
	}
	s, from, which := a.text(0), 0, int64(1)
	if numbered {
		if from, err = a.start(3, s); err != nil {
			return datum.Null, err
		}
	}
	if a.has(4) {
		if which, err = a.integer(4); err != nil {
			return datum.Null, err
		}
	} else if strings.Contains(flags, "g") {
		which = 0
	}
	most := -1
	if which > 0 {
		most = int(min(which, int64(len(s)+1)))
	}
	out := append([]byte(nil), s[:from]...)
	rest, last := s[from:], 0
	for i, m := range re.FindAllStringSubmatchIndex(rest, most) {
		if which > 0 && int64(i+1) != which {
			continue
		}
		out = expand(append(out, rest[last:m[0]]...), a.text(2), rest, m)
		last = m[1]
		if int64(len(out)) > a.room() {
			return datum.Null, a.take(len(out))
		}
	}
	return datum.Text(string(append(out, rest[last:]...))), nil
}

// expand appends the replacement for one match.
func expand(b []byte, replacement, s string, m []int) []byte {
	for i := 0; i < len(replacement); i++ {
		c := replacement[i]
		if c != '\\' || i+1 == len(replacement) {
			b = append(b, c)
			continue
		}
		i++
		switch c := replacement[i]; {
		case c == '&':
			b = append(b, s[m[0]:m[1]]...)
		case c >= '1' && c <= '9':
			if g := int(c-'0') * 2; g+1 < len(m) && m[g] >= 0 {
				b = append(b, s[m[g]:m[g+1]]...)
			}
		case c == '\\':
			b = append(b, c)
		default:
			b = append(b, '\\', c)
		}
	}
	return b
}

// runes counts characters.
func runes(s string) int64 { return int64(utf8.RuneCountInString(s)) }

// MatchesList(text, array, operator, 'any' or 'all') compares a text with the patterns of an array, by LIKE or as regular expressions.
const MatchesList = "matches_list"

var similarFunctions = map[string]*General{
	"similar_to_escape": {Least: 1, Most: 2, run: func(a *arguments) (datum.Datum, error) {
		escape := `\`
		if a.has(1) {
			escape = a.text(1)
		}
		pattern, err := regex.Similar(a.text(0), escape)
		return datum.Text(pattern), err
	}},
	MatchesList: {Least: 4, Most: 4, result: duckdb.TypeBoolean, run: matchesList},
}

func matchesList(a *arguments) (datum.Datum, error) {
	patterns, err := a.list(1)
	if err != nil {
		return datum.Null, err
	}
	op, all := a.text(2), a.text(3) == "all"
	operator := strings.TrimPrefix(op, "!")
	answer := datum.Bool(all)
	for _, p := range patterns {
		if p.IsNull() {
			answer = datum.Null
			continue
		}
		fits, err := a.fits(a.text(0), p.AsText(), operator)
		if err != nil {
			return datum.Null, err
		}
		if fits = fits != strings.HasPrefix(op, "!"); fits != all {
			return datum.Bool(fits), nil
		}
	}
	return answer, nil
}

func (a *arguments) fits(text, pattern, operator string) (bool, error) {
	fold := strings.HasSuffix(operator, "*")
	if !strings.HasPrefix(operator, "~~") {
		flags := ""
		if fold {
			flags = "i"
		}
		re, err := regex.Compile(pattern, flags)
		if err != nil {
			return false, err
		}
		return re.MatchString(text), nil
	}
	compiled, err := like.Compile(pattern, `\`, fold)
	if err != nil {
		return false, err
	}
	return compiled.Search(text, func(int) error { return a.poll(0) })
}
