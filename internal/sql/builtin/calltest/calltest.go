// Package calltest calls declared functions in tests, without the binder. A value is written as "type:text", such as
// "int4[]:{1,2}", and NULL as its type alone.
package calltest

import (
	"errors"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Case is a call and its result: the text of a value, NULL, rows separated by " | ", or "error: " and a part of the
// message.
type Case struct {
	Name string
	Args []string
	Want string
}

// C makes a Case from the name, the arguments and the result.
func C(name string, argsAndWant ...string) Case {
	last := len(argsAndWant) - 1
	return Case{name, argsAndWant[:last], argsAndWant[last]}
}

// Check runs the cases. An aggregate receives its arguments twice.
func Check(t *testing.T, cases ...Case) {
	t.Helper()
	for _, c := range cases {
		got, err := Run(t, &builtin.Env{Context: t.Context()}, c.Name, c.Args...)
		if message, fails := strings.CutPrefix(c.Want, "error: "); fails && err != nil && strings.Contains(err.Error(), message) {
			continue
		}
		if err != nil || got != c.Want {
			t.Errorf("%s%.80q = %.200s, %v; want %s", c.Name, c.Args, got, err, c.Want)
		}
	}
}

// Value reads "type:text".
func Value(t testing.TB, written string) (types.Type, datum.Datum) {
	t.Helper()
	name, text, notNull := strings.Cut(written, ":")
	typ, ok, err := types.Named(strings.TrimRight(name, "[]"), nil)
	if !ok || err != nil {
		t.Fatalf("the type %q: %v", name, err)
	}
	for range strings.Count(name, "[]") {
		typ = types.ArrayOf(typ)
	}
	if !notNull {
		return typ, datum.Null
	}
	d, err := typ.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return typ, d
}

// Prepare finds the first declaration that takes the arguments without a cast.
func Prepare(t testing.TB, env *builtin.Env, name string, written ...string) (*builtin.Function, *builtin.Call, []datum.Datum) {
	t.Helper()
	c := &builtin.Call{Env: env}
	var args []datum.Datum
	var known []builtin.Argument
	for _, w := range written {
		typ, d := Value(t, w)
		c.Args, args, known = append(c.Args, typ), append(args, d), append(known, builtin.Argument{Type: typ, Value: d, Constant: true})
	}
	for _, f := range builtin.Named(name) {
		element, ok := match(f, c.Args)
		if !ok {
			continue
		}
		for i := len(args); i < len(f.Args) && !f.Variadic; i++ {
			c.Args, args = append(c.Args, f.Args[i]), append(args, f.Defaults[i-len(f.Args)+len(f.Defaults)])
		}
		switch c.Result = f.Result; {
		case f.ResultOf != nil:
			var err error
			if c.Result, err = f.ResultOf(known); err != nil {
				t.Fatal(err)
			}
		case f.Result.Is(types.AnyElement):
			c.Result = element
		case f.Result.Is(types.AnyArray):
			c.Result = types.ArrayOf(element)
		}
		return f, c, args
	}
	t.Fatalf("there is no function %s%v", name, c.Args)
	return nil, nil, nil
}

// match returns the type that the polymorphic arguments stand for.
func match(f *builtin.Function, args []types.Type) (element types.Type, ok bool) {
	if !f.Variadic && (len(args) > len(f.Args) || len(args) < len(f.Args)-len(f.Defaults)) {
		return element, false
	}
	for i, arg := range args {
		declared := f.Args[min(i, len(f.Args)-1)]
		if declared.Is(types.AnyArray) && arg.IsArray() {
			declared, arg = types.AnyElement, *arg.Elem
		}
		switch {
		case declared.Is(types.AnyElement) && (element.ID == "" || element.Is(arg)):
			element = arg
		case declared.Is(types.AnyNonArray) && !arg.IsArray():
		case !declared.Is(types.Any) && !declared.Is(arg):
			return element, false
		}
	}
	return element, true
}

// Run makes a call and returns its result as Case.Want has it.
func Run(t testing.TB, env *builtin.Env, name string, written ...string) (string, error) {
	t.Helper()
	f, c, args := Prepare(t, env, name, written...)
	show := func(d datum.Datum, err error) (string, error) {
		if d.IsNull() || err != nil {
			return "NULL", err
		}
		return string(c.Result.Format(nil, d)), nil
	}
	switch {
	case f.Eval != nil:
		return show(f.Eval(c, args))
	case f.Aggregate != nil:
		a := f.Aggregate(c)
		if err := errors.Join(a.Add(args), a.Add(args)); err != nil {
			return "", err
		}
		return show(a.Result())
	}
	var rows []string
	next, err := f.Rows(c, args)
	for more := true; more && err == nil; {
		var d datum.Datum
		if d, more, err = next(); more {
			row, _ := show(d, nil)
			rows = append(rows, row)
		}
	}
	return strings.Join(rows, " | "), err
}
