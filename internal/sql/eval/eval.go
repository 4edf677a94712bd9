// Package eval compiles typed expressions to Go closures, which read their columns from a frame of slots.
//
// A value that a closure returns is valid until the slots that it was computed from change. A caller that keeps it
// longer clones it.
package eval

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Func evaluates an expression.
type Func func() (datum.Datum, error)

// Compiler compiles the expressions of one plan. They share its state, so they serve one execution at a time.
type Compiler struct {
	Env    builtin.Env
	Frame  []datum.Datum
	Params []datum.Datum
	// Subquery compiles an expression that has a Query. Nil refuses subqueries.
	Subquery func(e *tree.Expr) (Func, error)

	// resets drop the state of an execution.
	resets []func()
}

// OnReset registers a function for Reset to call.
func (c *Compiler) OnReset(reset func()) { c.resets = append(c.resets, reset) }

// Reset ends an execution: cached values are dropped, and the statement's memory is returned.
func (c *Compiler) Reset() {
	for _, reset := range c.resets {
		reset()
	}
	clear(c.Frame)
	clear(c.Params)
	c.Env.Budget.End()
	c.Env = builtin.Env{}
}

// NewCall makes the state of one place that calls a function or allocates a value.
func (c *Compiler) NewCall(args []*tree.Expr, result types.Type) *builtin.Call {
	call := &builtin.Call{Env: &c.Env, Result: result, Args: make([]types.Type, len(args))}
	for i, arg := range args {
		call.Args[i] = arg.Type
	}
	c.OnReset(call.Reset)
	return call
}

// Compile compiles an expression. Parts that depend on no row are evaluated once per execution, on first use.
func (c *Compiler) Compile(e *tree.Expr) (Func, error) {
	out, err := c.compile(e)
	if err != nil {
		return nil, err
	}
	return c.cached(out), nil
}

// CompileAll compiles a list of expressions.
func (c *Compiler) CompileAll(exprs []*tree.Expr) ([]Func, error) {
	funcs := make([]Func, len(exprs))
	for i, e := range exprs {
		var err error
		if funcs[i], err = c.Compile(e); err != nil {
			return nil, err
		}
	}
	return funcs, nil
}

// Once evaluates an expression that reads no row and has no subquery.
func Once(e *tree.Expr, env builtin.Env, params []datum.Datum) (datum.Datum, error) {
	var slots tree.Slot
	e.Walk(func(part *tree.Expr) { slots = max(slots, part.Slot+1) })
	c := &Compiler{Env: env, Frame: make([]datum.Datum, slots), Params: params}
	defer c.Env.Budget.End()
	f, err := c.Compile(e)
	if err != nil {
		return datum.Null, err
	}
	return f()
}

// Into evaluates expressions into values.
func Into(values []datum.Datum, funcs []Func) (err error) {
	for i, f := range funcs {
		if values[i], err = f(); err != nil {
			return err
		}
	}
	return nil
}

// AllTrue evaluates conditions in order, until one is false or NULL.
func AllTrue(conditions []Func) (bool, error) {
	for _, f := range conditions {
		if d, err := f(); err != nil || !d.AsBool() {
			return false, err
		}
	}
	return true, nil
}

// compiled is an expression with what its parent needs to know of it.
type compiled struct {
	eval Func
	// fixed says that the value is the same throughout an execution, and trivial that caching it would gain nothing.
	fixed, trivial bool
}

func (c *Compiler) cached(e compiled) Func {
	if !e.fixed || e.trivial {
		return e.eval
	}
	var value datum.Datum
	var known bool
	c.OnReset(func() { value, known = datum.Null, false })
	return func() (d datum.Datum, err error) {
		if !known {
			value, err = e.eval()
			known = err == nil
		}
		return value, err
	}
}

func read(from *datum.Datum) Func { return func() (datum.Datum, error) { return *from, nil } }

func (c *Compiler) compile(e *tree.Expr) (compiled, error) {
	switch {
	case !e.Type.Known():
		return compiled{}, dberr.New(dberr.Unsupported, "this node does not have the type %s", e.Type.ID)
	case e.Op == tree.Const:
		return compiled{eval: read(&e.Value.Datum), fixed: true, trivial: true}, nil
	case e.Op == tree.Param:
		return compiled{eval: read(&c.Params[e.Index]), fixed: true, trivial: true}, nil
	case e.Op == tree.Column:
		return compiled{eval: read(&c.Frame[e.Slot])}, nil
	case e.Op == tree.Relabel:
		return c.compile(e.Args[0])
	case e.Query != nil && c.Subquery != nil:
		f, err := c.Subquery(e)
		return compiled{eval: f}, err
	}
	parts := make([]compiled, len(e.Args))
	fixed := e.Func == nil || e.Func.Volatility != builtin.Volatile
	for i, arg := range e.Args {
		var err error
		if parts[i], err = c.compile(arg); err != nil {
			return compiled{}, err
		}
		fixed = fixed && parts[i].fixed
	}
	args := make([]Func, len(parts))
	for i, part := range parts {
		if args[i] = part.eval; !fixed {
			args[i] = c.cached(part)
		}
	}
	if e.Op == tree.In && !fixed && parts[1].fixed {
		if array := e.Args[1]; array.Op == tree.Const && !array.Value.IsNull() && !array.Type.Base().IsDocument() {
			return compiled{eval: inConstants(e.Args[0].Type.Comparator(), args[0], array.Value.AsList())}, nil
		}
		return compiled{eval: c.inFixed(e, args[0], args[1])}, nil
	}
	f := c.operation(e, args)
	if f == nil {
		return compiled{}, dberr.New(dberr.Unsupported, "this node cannot evaluate an expression of the kind %q", e.Op)
	}
	return compiled{eval: f, fixed: fixed}, nil
}

// operation returns nil for an unknown kind.
func (c *Compiler) operation(e *tree.Expr, args []Func) Func {
	switch e.Op {
	case tree.Call:
		return c.call(e, args)
	case tree.Fit:
		return strict(args[0], e.Type.Fit)
	case tree.ViaText:
		return c.viaText(e, args[0])
	case tree.Eq, tree.Ne, tree.Lt, tree.Le, tree.Gt, tree.Ge:
		return c.comparison(e, args[0], args[1])
	case tree.NotDistinct:
		return notDistinct(e.Args[0].Type.Comparator(), args[0], args[1])
	case tree.And, tree.Or:
		return connective(e.Op == tree.Or, args)
	case tree.Not:
		return strict(args[0], func(d datum.Datum) (datum.Datum, error) { return datum.Bool(!d.AsBool()), nil })
	case tree.IsNull:
		return isNull(args[0])
	case tree.Case:
		return choose(args)
	case tree.Coalesce:
		return coalesce(args)
	case tree.Greatest, tree.Least:
		return extreme(e.Type.Comparator(), e.Op == tree.Greatest, args)
	case tree.Let:
		return let(&c.Frame[e.Slot], args[0], args[1])
	case tree.List:
		return c.list(e, args)
	case tree.Part:
		return part(args[0], e.Index)
	case tree.MapArray:
		return c.mapArray(e, args[0], args[1])
	case tree.In:
		return c.in(e, args[0], args[1])
	case tree.AnyElement:
		return c.anyElement(&c.Frame[e.Slot], args[0], args[1])
	}
	return nil
}

func (c *Compiler) call(e *tree.Expr, args []Func) Func {
	body, nullable := e.Func.Eval, e.Func.CalledOnNull
	if body == nil {
		return nil
	}
	call, values := c.NewCall(e.Args, e.Type), make([]datum.Datum, len(args))
	c.OnReset(func() { clear(values) })
	return func() (d datum.Datum, err error) {
		size, null := 0, false
		for i, arg := range args {
			if values[i], err = arg(); err != nil {
				return d, err
			}
			size, null = size+values[i].Size(), null || values[i].IsNull()
		}
		if null && !nullable {
			return datum.Null, nil
		}
		if size < largeValue {
			return body(call, values)
		}
		// A result about as large as the arguments needs no reservation by the function, so it is charged here.
		if d, err = body(call, values); err == nil {
			err = call.Grow(d.Size(), size)
		}
		return d, err
	}
}

// largeValue is the size from which the time and memory that one value takes are accounted for.
const largeValue = 1 << 10

func strict(arg Func, f func(datum.Datum) (datum.Datum, error)) Func {
	return func() (datum.Datum, error) {
		d, err := arg()
		if err != nil || d.IsNull() {
			return d, err
		}
		return f(d)
	}
}

func (c *Compiler) viaText(e *tree.Expr, arg Func) Func {
	from, call := e.Args[0].Type, c.NewCall(nil, e.Type)
	return strict(arg, func(d datum.Datum) (datum.Datum, error) {
		text := d.AsText()
		if d.Kind() != datum.KindText {
			if err := call.Reserve(types.FormatBytes(d)); err != nil {
				return datum.Null, err
			}
			text = string(from.Format(nil, d))
		}
		if err := call.Reserve(len(text)); err != nil {
			return datum.Null, err
		}
		d, err := e.Type.Parse(text)
		switch op := e.Args[0].Unlabeled().Op; {
		case err == nil || op == tree.Param:
			return d, err
		case op == tree.Const:
			return d, ConversionError(err)
		}
		return d, CastError(err, e.Type)
	})
}

func let(slot *datum.Datum, value, body Func) Func {
	return func() (d datum.Datum, err error) {
		if *slot, err = value(); err != nil {
			return d, err
		}
		return body()
	}
}
