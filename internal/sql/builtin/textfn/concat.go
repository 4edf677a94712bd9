package textfn

import (
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file joins values: the operator ||, concat and string_agg.

func init() {
	// Released versions also join two values of which neither is text.
	registerWith(func(from, _ types.Type) bool { return !from.IsArray() },
		[]builtin.Function{{Name: "||", Args: twoTexts, Result: text, Eval: concatenate}})
	builtin.Register(
		builtin.Function{Name: "||", Args: builtin.Args(text, types.AnyNonArray), Result: text, Eval: concatenate},
		builtin.Function{Name: "||", Args: builtin.Args(types.AnyNonArray, text), Result: text, Eval: concatenate},
		builtin.Function{Name: "||", Args: builtin.Args(bytea, bytea), Result: bytea, Eval: concatenateBytes},
		builtin.Function{Name: "concat", Aliases: []string{"append"}, Args: builtin.Args(types.Any), Variadic: true,
			Result: text, CalledOnNull: true, Eval: concat},
		builtin.Function{Name: "string_agg", Args: builtin.Args(bytea, bytea), Result: bytea, CalledOnNull: true,
			OrderSensitive: true, Aggregate: newStringAgg},
	)
	registerLenient(builtin.Function{Name: "concat_ws", Args: builtin.Args(text, types.Any, types.Any), Variadic: true,
		Result: text, CalledOnNull: true, Eval: concatWithSeparator})
	registerLenient(prefixes(builtin.Function{Name: "string_agg", Args: twoTexts, Result: text, CalledOnNull: true,
		OrderSensitive: true, Aggregate: newStringAgg}, 1)...)
}

// reserveLists charges for the text of arrays and records, which can be far larger than the values.
func reserveLists(c *builtin.Call, args []datum.Datum) error {
	for _, d := range args {
		if d.Kind() == datum.KindList {
			if err := c.Reserve(types.FormatBytes(d)); err != nil {
				return err
			}
		}
	}
	return nil
}

// asText is the cast of a value to text.
func asText(t types.Type, d datum.Datum) string {
	if d.Kind() == datum.KindText {
		return d.AsText()
	}
	return string(t.Format(nil, d))
}

// asOutput is the form in which PostgreSQL prints a value. It differs from the cast to text for booleans.
func asOutput(t types.Type, d datum.Datum) string {
	if d.Kind() == datum.KindBool {
		return strconv.FormatBool(d.AsBool())[:1]
	}
	return asText(t, d)
}

func concatenate(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if err := reserveLists(c, args); err != nil {
		return datum.Null, err
	}
	a, b := asText(c.Args[0], args[0]), asText(c.Args[1], args[1])
	if err := c.Reserve(len(a) + len(b)); err != nil {
		return datum.Null, err
	}
	return datum.Text(a + b), nil
}

func concatenateBytes(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if err := c.Reserve(args[0].Size() + args[1].Size()); err != nil {
		return datum.Null, err
	}
	return datum.BytesOf(args[0].AsText() + args[1].AsText()), nil
}

func concat(c *builtin.Call, args []datum.Datum) (datum.Datum, error) { return join(c, args, 0, "") }

func concatWithSeparator(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if args[0].IsNull() {
		return datum.Null, nil
	}
	return join(c, args, 1, args[0].AsText())
}

// join concatenates the arguments from first on, and skips NULLs.
func join(c *builtin.Call, args []datum.Datum, first int, separator string) (datum.Datum, error) {
	if err := reserveLists(c, args); err != nil {
		return datum.Null, err
	}
	out, before := output{call: c}, ""
	for i := first; i < len(args) && out.err == nil; i++ {
		if !args[i].IsNull() {
			out.write(before)
			out.write(asOutput(c.Args[i], args[i]))
			before = separator
		}
	}
	return out.result()
}

// stringAgg only appends, so its results share its buffer and a window frame costs no copy.
type stringAgg struct {
	call    *builtin.Call
	buf     strings.Builder
	started bool
}

func newStringAgg(c *builtin.Call) builtin.Accumulator { return &stringAgg{call: c} }

func (s *stringAgg) Add(args []datum.Datum) error {
	if args[0].IsNull() {
		return nil
	}
	separator := ""
	if s.started {
		separator = optionalText(args, 1, ",") // a NULL is empty
	}
	s.started = true
	size := len(separator) + args[0].Size()
	if s.buf.Len()+size > builtin.ValueBytesMax {
		return s.call.Reserve(s.buf.Len() + size)
	}
	if err := s.call.Hold(size); err != nil {
		return err
	}
	s.buf.WriteString(separator)
	s.buf.WriteString(args[0].AsText())
	return s.call.Work(size)
}

func (s *stringAgg) Result() (datum.Datum, error) {
	switch {
	case !s.started:
		return datum.Null, nil
	case s.call.Result.Is(bytea):
		return datum.BytesOf(s.buf.String()), nil
	}
	return datum.Text(s.buf.String()), nil
}
