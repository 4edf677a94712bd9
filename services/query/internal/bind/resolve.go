package bind

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file chooses among the declarations of a function or an operator.

// candidate is a declaration that a call could mean.
type candidate struct {
	f *builtin.Function
	// args are the call's arguments in the order of the declaration, with defaults, and declared are their types there.
	args     []*tree.Expr
	declared []types.Type
	// element is the type that AnyElement stands for.
	element types.Type
}

// call binds a scalar function or an operator with positional arguments.
func (b *binder) call(name string, args ...*tree.Expr) (*tree.Expr, error) {
	return b.resolve(name, args, nil, false)
}

// resolve binds a call. argNames are the names of the last arguments. withinGroup tells an ordered-set aggregate from
// another one with the same arguments.
func (b *binder) resolve(name string, args []*tree.Expr, argNames []string, withinGroup bool) (*tree.Expr, error) {
	var all []*candidate
	for _, f := range b.dialect.functions(name) {
		if c := arrange(f, args, argNames); c != nil {
			all = append(all, c)
		}
	}
	if slices.ContainsFunc(all, func(c *candidate) bool { return c.f.OrderedSet == withinGroup }) {
		all = slices.DeleteFunc(all, func(c *candidate) bool { return c.f.OrderedSet != withinGroup })
	}
	var viable []*candidate
	for level := implicitCasts; level <= fallbackCasts && len(viable) == 0; level++ {
		viable = slices.DeleteFunc(slices.Clone(all), func(c *candidate) bool { return !c.accepts(level) })
	}
	chosen := best(slices.Clone(viable), isOperator(name))
	if len(chosen) > 1 && allReturnSameNull(chosen) {
		chosen = chosen[:1]
	} else if len(chosen) > 1 {
		chosen = forUntyped(args, viable)
	}
	if len(chosen) != 1 {
		return nil, b.noSuchFunction(name, args, len(viable) > 1)
	}
	return b.apply(chosen[0])
}

// allReturnSameNull reports whether a NULL literal makes the choice irrelevant, as in to_char(NULL, 'YYYY').
func allReturnSameNull(list []*candidate) bool {
	return slices.ContainsFunc(list[0].args, func(e *tree.Expr) bool { return e.Op == tree.Const && e.Value.IsNull() }) &&
		!slices.ContainsFunc(list, func(c *candidate) bool {
			return c.f.Eval == nil || c.f.CalledOnNull || c.f.ResultOf != nil || !c.f.Result.Equal(list[0].f.Result)
		})
}

func isOperator(name string) bool { return strings.ContainsAny(name, "+-*/<>=~!@#%^&|`?") }

// arrange matches arguments to a declaration by number and name; nil if they do not match.
func arrange(f *builtin.Function, args []*tree.Expr, argNames []string) *candidate {
	c := &candidate{f: f, declared: f.Args}
	positional := len(args) - len(argNames)
	if f.Variadic {
		if len(argNames) > 0 || len(args) < len(f.Args)-1 {
			return nil
		}
		c.args, c.declared = args, slices.Clone(f.Args[:len(f.Args)-1])
		for len(c.declared) < len(args) {
			c.declared = append(c.declared, f.Args[len(f.Args)-1])
		}
		return c
	}
	if len(args) > len(f.Args) {
		return nil
	}
	c.args = append(slices.Clone(args[:positional]), make([]*tree.Expr, len(f.Args)-positional)...)
	for i, name := range argNames {
		at := slices.Index(f.ArgNames, name)
		if at < 0 || c.args[at] != nil {
			return nil
		}
		c.args[at] = args[positional+i]
	}
	for i, arg := range c.args {
		if at := i - (len(f.Args) - len(f.Defaults)); arg == nil && at < 0 {
			return nil
		} else if arg == nil {
			c.args[i] = tree.NewConst(f.Defaults[at], f.Args[i])
		}
	}
	return c
}

// leniency says which conversions a call may use. Each level includes the earlier ones, and is tried only if they match
// no declaration.
type leniency int

const (
	implicitCasts leniency = iota
	// narrowingCasts lets an integer become a narrower one: integer parameters are bigints whatever they meet, and
	// released versions accept bigint columns.
	narrowingCasts
	// fallbackCasts adds those that the declaration names in Function.Fallback.
	fallbackCasts
)

// accepts reports whether the arguments can be converted to the declared types.
func (c *candidate) accepts(level leniency) bool {
	var elements []types.Type
	for i, declared := range c.declared {
		switch t := c.args[i].Type; {
		case declared.Is(types.Any), declared.Is(types.AnyNonArray) && !t.IsArray():
		case declared.Is(types.AnyElement):
			elements = append(elements, t)
		case declared.Is(types.AnyArray) && t.IsArray():
			elements = append(elements, *t.Elem)
		case declared.Is(types.AnyArray):
			if !t.Is(types.Unknown) {
				return false
			}
		case level >= narrowingCasts && isInteger(t) && isInteger(declared):
		case level >= fallbackCasts && c.f.Fallback != nil && c.f.Fallback(t, declared):
		case !convertible(t, declared, builtin.Implicit):
			return false
		}
	}
	var ok bool
	if c.element, _, ok = commonType(elements); c.element.Is(types.Unknown) {
		c.element = types.Text
	}
	return ok
}

func isInteger(t types.Type) bool {
	return t.Definition().Kind == datum.KindInt && t.Category() == types.CategoryNumeric
}

// best narrows the candidates by the heuristics of PostgreSQL, in their order, until one is left.
func best(list []*candidate, operator bool) []*candidate {
	if len(list) < 2 {
		return list
	}
	known, _, alike := commonType(typesOf(list[0].args))
	asKnown := func(arg *tree.Expr, declared types.Type) bool {
		return declared.Is(known) && (isUnknown(arg) || arg.Type.Is(known))
	}
	if operator && alike { // an unknown operand first takes the type of the other one
		if i := slices.IndexFunc(list, func(c *candidate) bool { return c.count(asKnown) == len(c.args) }); i >= 0 {
			return list[i : i+1]
		}
	}
	for _, heuristic := range []func(arg *tree.Expr, declared types.Type) bool{
		func(arg *tree.Expr, declared types.Type) bool { return arg.Type.Is(declared) },
		func(arg *tree.Expr, declared types.Type) bool {
			return arg.Type.Is(declared) || declared.Definition().Preferred && declared.Category() == arg.Type.Category()
		},
		func(arg *tree.Expr, declared types.Type) bool {
			return isUnknown(arg) && declared.Category() == types.CategoryString
		},
		func(arg *tree.Expr, declared types.Type) bool {
			return isUnknown(arg) && declared.Definition().Preferred
		},
		func(arg *tree.Expr, declared types.Type) bool {
			return isUnknown(arg) && alike && (declared.Is(known) || known.IsArray() && declared.Is(types.AnyArray))
		},
		func(arg *tree.Expr, declared types.Type) bool {
			return isUnknown(arg) && alike && convertible(known, declared, builtin.Implicit)
		},
		func(arg *tree.Expr, declared types.Type) bool {
			return arg.Type.IsArray() && declared.Is(types.AnyArray)
		},
		func(_ *tree.Expr, declared types.Type) bool { return declared.Category() != types.CategoryPseudo },
	} {
		most := 0
		for _, c := range list {
			most = max(most, c.count(heuristic))
		}
		if list = slices.DeleteFunc(list, func(c *candidate) bool { return c.count(heuristic) < most }); len(list) == 1 {
			break
		}
	}
	return list
}

func (c *candidate) count(matches func(arg *tree.Expr, declared types.Type) bool) (n int) {
	for i, arg := range c.args {
		if matches(arg, c.declared[i]) {
			n++
		}
	}
	return n
}

// apply converts the arguments and finds the result type.
func (b *binder) apply(c *candidate) (e *tree.Expr, err error) {
	e = &tree.Expr{Op: tree.Call, Type: c.f.Result, Func: c.f, Args: make([]*tree.Expr, len(c.args))}
	var element types.Type // with the modifier that holds all polymorphic arguments
	for i, declared := range c.declared {
		switch {
		case declared.Is(types.Any), declared.Is(types.AnyNonArray):
			e.Args[i], err = b.resolved(c.args[i])
		case declared.Is(types.AnyElement):
			e.Args[i], err = b.coerce(c.args[i], c.element, builtin.Implicit)
		case declared.Is(types.AnyArray):
			e.Args[i], err = b.coerce(c.args[i], types.ArrayOf(c.element), builtin.Implicit)
		default:
			e.Args[i], err = b.coerce(c.args[i], declared, builtin.Explicit) // accepts has chosen the casts
		}
		if e.Args[i] == nil && err == nil {
			err = b.noSuchFunction(c.f.Name, c.args, false)
		}
		if err != nil {
			return nil, eval.ConversionError(err)
		}
		if t := e.Args[i].Type; declared.Is(types.AnyElement) || declared.Is(types.AnyArray) {
			if declared.Is(types.AnyArray) {
				t = *t.Elem
			}
			if element.ID != "" {
				t = b.dialect.merge(element, t)
			}
			element = t
		}
	}
	switch {
	case c.f.ResultOf != nil:
		e.Type, err = c.f.ResultOf(arguments(e.Args))
	case e.Type.Is(types.AnyElement):
		e.Type = element
	case e.Type.Is(types.AnyArray):
		e.Type = types.ArrayOf(element)
	case e.Type.HasOwnScales():
		e.Type = b.dialect.numeric
	}
	if !c.f.Result.Is(types.AnyElement) || c.f.Aggregate != nil { // The others return an argument or an element as it is.
		e.Type = b.dialect.computed(e.Type)
	}
	e.Type = e.Type.NativeIf(slices.ContainsFunc(c.args, func(arg *tree.Expr) bool { return arg.Type.Native }))
	return e, err
}

func arguments(exprs []*tree.Expr) []builtin.Argument {
	args := make([]builtin.Argument, len(exprs))
	for i, e := range exprs {
		args[i] = builtin.Argument{Type: e.Type, Value: e.Value.Datum, Constant: e.Op == tree.Const}
	}
	return args
}
