// Package textfn declares the functions and operators of strings and binary strings: searching, slicing, patterns,
// formatting, encodings and hashes.
//
// Positions and lengths are declared as bigint, because released versions accept it where PostgreSQL has integer.
package textfn

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

type body = func(c *builtin.Call, args []datum.Datum) (datum.Datum, error)

var (
	text, bytea, bigint = types.Text, types.Bytea, types.Int8

	oneText    = builtin.Args(text)
	twoTexts   = builtin.Args(text, text)
	threeTexts = builtin.Args(text, text, text)
)

// register declares functions whose text arguments also accept JSON documents, as in released versions.
func register(functions ...builtin.Function) { registerWith(documentAsText, functions) }

// registerLenient declares functions whose text arguments accept every type, as in released versions.
func registerLenient(functions ...builtin.Function) { registerWith(anythingAsText, functions) }

func registerWith(fallback func(from, to types.Type) bool, functions []builtin.Function) {
	for i := range functions {
		functions[i].Fallback = fallback
	}
	builtin.Register(functions...)
}

func documentAsText(from, to types.Type) bool {
	return to.Is(text) && from.Definition().Kind == datum.KindText
}

// anythingAsText also rounds a fractional number that is given for a position or a length.
func anythingAsText(from, to types.Type) bool {
	return to.Is(text) || to.Is(bigint) && (from.Category() == types.CategoryNumeric || from.Is(text)) ||
		to.Is(bytea) && from.Is(text)
}

// prefixes declares a function whose arguments after the first few are optional.
func prefixes(f builtin.Function, required int) []builtin.Function {
	var list []builtin.Function
	for n := required; n <= len(f.Args); n++ {
		shorter := f
		shorter.Args = f.Args[:n]
		list = append(list, shorter)
	}
	return list
}

// linear counts the work of a function that reads its first argument once.
func linear(f func(args []datum.Datum) datum.Datum) body {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		return f(args), c.Work(args[0].Size())
	}
}

// optionalText is argument i, or a default if the call has fewer arguments.
func optionalText(args []datum.Datum, i int, otherwise string) string {
	if i < len(args) {
		return args[i].AsText()
	}
	return otherwise
}

// optionalInt is argument i, or a default if the call has fewer arguments.
func optionalInt(args []datum.Datum, i int, otherwise int64) int64 {
	if i < len(args) {
		return args[i].AsInt()
	}
	return otherwise
}

// output collects a result whose size is not known beforehand. After an error it ignores further writes.
type output struct {
	call *builtin.Call
	buf  strings.Builder
	err  error
}

func (o *output) write(s string) {
	if o.err == nil {
		o.err = o.call.Grow(o.buf.Len()+len(s), len(s))
	}
	if o.err == nil {
		o.buf.WriteString(s)
	}
}

func (o *output) result() (datum.Datum, error) { return datum.Text(o.buf.String()), o.err }

// product is n * size for Call.Reserve, which refuses the negative value that stands for an overflow.
func product(n int64, size int) int {
	if size > 0 && n > builtin.ValueBytesMax {
		return -1
	}
	return int(n) * size
}
