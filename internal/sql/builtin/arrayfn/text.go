package arrayfn

import (
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has the functions that split a text into elements or characters, and that join elements into a text.

func init() {
	for _, f := range []builtin.Function{
		{Name: "string_to_array", Args: builtin.Args(types.Text), Result: types.ArrayOf(types.Text), Eval: splitToArray},
		{Name: "string_to_table", Args: builtin.Args(types.Text), Result: types.Text, Rows: split},
		{Name: "array_to_string", Args: builtin.Args(array), Result: types.Text, Eval: joinElements},
	} {
		// The other arguments are the delimiter and the text that stands for NULL.
		f.Args, f.Defaults, f.CalledOnNull = append(f.Args, types.Text, types.Text), []datum.Datum{datum.Null}, true
		f.Fallback = func(_, to types.Type) bool { return to.Is(types.Text) }
		if builtin.Register(f); f.Args[0].Is(array) {
			builtin.Register(ofVector(f))
		}
	}
	builtin.Register(
		builtin.Function{Name: "subscript", Internal: true, Args: builtin.Args(types.Text, types.Int8), Result: types.Text, Eval: characters},
		builtin.Function{Name: "slice", Internal: true, Args: builtin.Args(types.Text, types.Int8, types.Int8), Result: types.Text, Eval: characters},
	)
}

// characters is text[i] and text[i:j], which released versions accept. A negative position counts from the end.
func characters(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	s := args[0].AsText()
	offset := func(position, shift int64) int {
		if position < 0 {
			position += int64(utf8.RuneCountInString(s)) + 1
		}
		for at := range s {
			if position <= shift {
				return at
			}
			position--
		}
		return len(s)
	}
	from, to := offset(args[1].AsInt(), 1), offset(args[len(args)-1].AsInt(), 0)
	return datum.Text(s[from:max(from, to)]), c.Work(len(s))
}

// split cuts args[0] at the delimiter args[1], or into characters if that is NULL. A part equal to args[2] is NULL.
func split(c *builtin.Call, args []datum.Datum) (builtin.Iterator, error) {
	rest, delimiter, marker := args[0].AsText(), args[1], args[2]
	more := rest != ""
	return func() (datum.Datum, bool, error) {
		if !more {
			return datum.Null, false, nil
		}
		var part string
		switch {
		case delimiter.IsNull():
			_, size := utf8.DecodeRuneInString(rest)
			part, rest, more = rest[:size], rest[size:], size < len(rest)
		case delimiter.AsText() == "":
			part, more = rest, false
		default:
			part, rest, more = strings.Cut(rest, delimiter.AsText())
		}
		if !marker.IsNull() && part == marker.AsText() {
			return datum.Null, true, c.Step()
		}
		return datum.Text(part), true, c.Work(len(part))
	}, nil
}

func splitToArray(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if args[0].IsNull() {
		return datum.Null, nil
	}
	var list datum.ListBuilder
	next, err := split(c, args)
	if err != nil {
		return datum.Null, err
	}
	for {
		part, ok, err := next()
		if !ok || err != nil {
			return list.List(), err
		}
		if err := add(c, &list, part); err != nil {
			return datum.Null, err
		}
	}
}

// joinElements writes args[1] between the elements, and args[2] for those that are NULL, which it skips otherwise.
func joinElements(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if args[0].IsNull() || args[1].IsNull() {
		return datum.Null, nil
	}
	var out []byte
	t, delimiter := c.Args[0].Base(), ""
	for elements := flatten(c.Args[0], args[0]); elements.next(); {
		d, before := elements.value, len(out)
		if d.Kind() == datum.KindList {
			if err := c.Reserve(types.FormatBytes(d)); err != nil {
				return datum.Null, err
			}
		}
		switch {
		case !d.IsNull():
			out = t.FormatPart(append(out, delimiter...), d)
		case !args[2].IsNull():
			out = append(append(out, delimiter...), args[2].AsText()...)
		default:
			continue
		}
		delimiter = args[1].AsText()
		if err := c.Grow(len(out), len(out)-before); err != nil {
			return datum.Null, err
		}
	}
	return datum.Text(string(out)), nil
}
