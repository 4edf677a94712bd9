package rowexec

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
)

// A write evaluates the outputs of its plan one by one (see tree.Write). It calls Begin in place of Start, and Advance
// in place of Next.

// Begin begins a statement, and reads nothing yet. The caller must call Close, even if Begin fails.
func (x *Execution) Begin(env builtin.Env, params []datum.Datum) error {
	x.Env, x.ended = env, false
	if len(params) < len(x.Params) {
		return dberr.New(dberr.InvalidArgument, "the statement has parameter $%d, but %d were given", len(x.Params), len(params))
	}
	copy(x.Params, params)
	clear(x.rowsRead)
	return nil
}

// Open starts the root. Outputs that read only slots which the caller fills can be evaluated without it.
func (x *Execution) Open() error { return x.root.open() }

// Advance moves the root to its next row; false at the end.
func (x *Execution) Advance() (bool, error) { return x.root.next() }

// Value evaluates an output. The value is valid until the slots change, or the output is evaluated again.
func (x *Execution) Value(output int) (datum.Datum, error) { return x.output[output]() }

// Result is Value as results represent it.
func (x *Execution) Result(output int) (datum.Datum, error) {
	d, err := x.output[output]()
	t := x.converted[output]
	if err != nil || t == nil {
		return d, err
	}
	if d.Kind() == datum.KindList {
		if err := x.result.Reserve(t.JSONBytes(d)); err != nil {
			return datum.Null, err
		}
	}
	return t.ResultValue(d)
}
