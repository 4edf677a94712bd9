package rowexec

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// The operators in this file handle one row at a time.

type values struct {
	base
	count, at int
}

func (v *values) open() error {
	v.at = 0
	return nil
}

func (v *values) next() (bool, error) {
	if err := v.x.Env.Step(); v.at == v.count || err != nil {
		return false, err
	}
	v.at++
	return true, v.produce(v.at - 1)
}

type filter struct{ base }

func (f *filter) next() (bool, error) {
	for {
		if more, err := f.inputs[0].next(); !more || err != nil {
			return false, err
		}
		if ok, err := eval.AllTrue(f.exprs); ok || err != nil {
			return ok, err
		}
	}
}

type project struct{ base }

func (p *project) next() (bool, error) {
	if more, err := p.inputs[0].next(); !more || err != nil {
		return false, err
	}
	return true, p.produce(0)
}

// expand runs set-returning functions side by side. Those that end early are padded with NULL.
type expand struct {
	base
	calls []setCall
	// number counts the rows of the current input row; -1 when the next input row is due.
	number int64
}

type setCall struct {
	f      *builtin.Function
	call   *builtin.Call
	args   []eval.Func
	values []datum.Datum
	rows   builtin.Iterator
}

func (x *Execution) expand(b base, n *tree.Node) (operator, error) {
	e := &expand{base: b, calls: make([]setCall, len(n.Exprs))}
	for i, call := range n.Exprs {
		args, err := x.CompileAll(call.Args)
		if err != nil {
			return nil, err
		}
		e.calls[i] = setCall{f: call.Func, call: x.NewCall(call.Args, call.Type), args: args, values: x.scratch(len(args))}
		x.OnReset(func() { e.calls[i].rows = nil })
	}
	return e, nil
}

func (e *expand) open() error {
	e.number = -1
	return e.base.open()
}

func (c *setCall) start() (err error) {
	c.rows = nil
	if err := eval.Into(c.values, c.args); err != nil {
		return err
	}
	if c.f.CalledOnNull || !slices.ContainsFunc(c.values, datum.Datum.IsNull) {
		c.rows, err = c.f.Rows(c.call, c.values)
	}
	return err
}

func (e *expand) next() (bool, error) {
	for {
		if e.number < 0 {
			if more, err := e.inputs[0].next(); !more || err != nil {
				return false, err
			}
			for i := range e.calls {
				if err := e.calls[i].start(); err != nil {
					return false, err
				}
			}
			e.number = 0
		}
		if more, err := e.advance(); more || err != nil {
			return more, err
		}
		e.number = -1
	}
}

func (e *expand) advance() (more bool, err error) {
	for i := range e.calls {
		c, ok := &e.calls[i], false
		if c.rows != nil {
			if *e.slots[i], ok, err = c.rows(); err != nil {
				return false, err
			}
		}
		if more = more || ok; !ok {
			*e.slots[i], c.rows = datum.Null, nil
		}
	}
	if e.number++; len(e.slots) > len(e.calls) {
		*e.slots[len(e.calls)] = datum.Int(e.number)
	}
	return more, e.x.Env.Step()
}

type distinct struct {
	base
	keys []eval.Func
	row  []datum.Datum
	seen *eval.Keys
}

func (x *Execution) distinct(b base, n *tree.Node) (operator, error) {
	keys, err := x.CompileAll(n.Keys)
	return &distinct{base: b, keys: keys, row: x.scratch(len(keys)), seen: x.NewKeys(n.Keys...)}, err
}

func (d *distinct) open() error {
	d.seen.Clear()
	return d.base.open()
}

func (d *distinct) next() (bool, error) {
	for {
		if more, err := d.inputs[0].next(); !more || err != nil {
			return false, err
		}
		if err := eval.Into(d.row, d.keys); err != nil {
			return false, err
		}
		if _, added, err := d.seen.Add(d.row...); added || err != nil {
			return added, err
		}
	}
}
