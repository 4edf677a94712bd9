package arrayfn

import (
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has the functions that split a text into elements and join elements into a text.

func init() {
	texts, noMarker := builtin.Args(types.Text, types.Text, types.Text), []datum.Datum{datum.Null}
	builtin.Register(
		builtin.Function{Name: "string_to_array", Args: texts, Defaults: noMarker, CalledOnNull: true, Result: types.ArrayOf(types.Text), Eval: splitToArray},
		builtin.Function{Name: "string_to_table", Args: texts, Defaults: noMarker, CalledOnNull: true, Result: types.Text, Rows: split},
	)
	registerWithVectors(builtin.Function{
		Name: "array_to_string", Args: builtin.Args(array, types.Text, types.Text), Defaults: noMarker, CalledOnNull: true,
		Result: types.Text, Eval: joinElements,
	})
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
