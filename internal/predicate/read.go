package predicate

import (
	"context"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// This file reads expr.v1 into a typed tree, and computes its constant parts.

const (
	// foldStepsMax bounds the work on all constant parts of an expression. Further parts are computed with the rows.
	foldStepsMax = 2 * stepsBase
	// foldGrowthMax is how many bytes a computed constant may have more than its arguments.
	foldGrowthMax = 4 << 10
)

// reader reads the expressions of one table, which may be nil.
type reader struct {
	table   *catalog.Table
	nodes   int
	columns []columnSlot
	slots   tree.Slot
	// variables are those of the typed calls around the current node, the innermost last.
	variables []variable
	folder    *eval.Compiler
}

// columnSlot is the place of a column in the frame.
type columnSlot struct {
	id   uint32
	slot tree.Slot
}

var (
	errTooDeep  = dberr.New(dberr.LimitExceeded, "expression is nested deeper than %d", DepthMax)
	errTooLarge = dberr.New(dberr.LimitExceeded, "expression has more than %d parts", nodesMax)
)

func invalid(format string, args ...any) error {
	return dberr.New(dberr.InvalidArgument, format, args...)
}

func (r *reader) read(e *exprv1.Expr, depth int) (*tree.Expr, error) {
	if depth >= DepthMax {
		return nil, errTooDeep
	}
	if r.nodes++; r.nodes > nodesMax {
		return nil, errTooLarge
	}
	switch n := e.GetNode().(type) {
	case *exprv1.Expr_Literal:
		d, err := decodeLiteral(n.Literal)
		return literal(d), err
	case *exprv1.Expr_ColumnId:
		return r.column(n.ColumnId)
	case *exprv1.Expr_Call:
		if n.Call.GetName() == catalog.TypedCall {
			return r.typed(n.Call, depth)
		}
		args := make([]*tree.Expr, len(n.Call.GetArgs()))
		for i, arg := range n.Call.GetArgs() {
			var err error
			if args[i], err = r.read(arg, depth+1); err != nil {
				return nil, err
			}
		}
		return r.released(n.Call.GetName(), args)
	}
	return nil, invalid("expression has an empty part")
}

func decodeLiteral(encoded []byte) (datum.Datum, error) {
	d, rest, err := datum.Decode(encoded)
	switch {
	case err != nil:
		return datum.Null, invalid("bad literal: %w", err)
	case len(rest) > 0:
		return datum.Null, invalid("bad literal: %d bytes too many", len(rest))
	}
	return d, nil
}

var literalTypes = map[datum.Kind]types.Type{
	datum.KindBool: types.Bool, datum.KindFloat: types.Float8, datum.KindBytes: types.Bytea, datum.KindTimestamp: types.Timestamp,
	datum.KindDate: types.Date, datum.KindTime: types.Time, datum.KindUUID: types.UUID, datum.KindInterval: types.Interval,
}

// literal types a constant by its value. Text, NULL and lists stay unknown until they meet another operand.
func literal(d datum.Datum) *tree.Expr {
	t := types.Unknown
	switch d.Kind() {
	case datum.KindInt:
		if t = types.Int8; d.AsInt() >= math.MinInt32 && d.AsInt() <= math.MaxInt32 {
			t = types.Int4
		}
	case datum.KindDecimal:
		_, _, scale := d.AsDecimal()
		t = decimalType(scale)
	case datum.KindEmbedding:
		t = types.Vector
		t.Length = uint32(d.Size() / 4)
	default:
		if known, ok := literalTypes[d.Kind()]; ok {
			t = known
		}
	}
	return tree.NewConst(d, t)
}

func (r *reader) column(id uint32) (*tree.Expr, error) {
	if r.table == nil {
		return nil, dberr.New(dberr.ColumnNotFound, "columns are not allowed here")
	}
	col, ok := r.table.AnyColumn(id)
	if !ok {
		return nil, dberr.New(dberr.ColumnNotFound, "table %s has no column with id %d", r.table.QualifiedName(), id)
	}
	if at := slices.IndexFunc(r.columns, func(c columnSlot) bool { return c.id == id }); at >= 0 {
		return tree.NewColumn(r.columns[at].slot, types.OfColumn(col)), nil
	}
	e := r.newSlot(types.OfColumn(col))
	r.columns = append(r.columns, columnSlot{id, e.Slot})
	return e, nil
}

func (r *reader) newSlot(t types.Type) *tree.Expr {
	r.slots++
	return tree.NewColumn(r.slots-1, t)
}

func isConst(e *tree.Expr) bool { return e.Op == tree.Const }

// fold computes an expression whose arguments are constants. One that fails is left to fail when it is reached: CASE
// may never reach it.
func (r *reader) fold(e *tree.Expr) *tree.Expr {
	if isConst(e) || !isClosed(e) {
		return e
	}
	if r.folder == nil {
		r.folder = &eval.Compiler{Env: builtin.Env{Context: context.Background(), Budget: budgets.Begin(""),
			Checkpoint: func(steps int64) error { return checkSteps(steps, foldStepsMax) }}}
	}
	if r.folder.Env.Steps() > foldStepsMax {
		return e
	}
	defer r.folder.Env.Budget.End()
	size := foldGrowthMax
	e.Walk(func(part *tree.Expr) {
		if size += part.Value.Size() + elementBytesMax; int(part.Slot) >= len(r.folder.Frame) {
			r.folder.Frame = make([]datum.Datum, 2*part.Slot+1)
		}
	})
	f, err := r.folder.Compile(e)
	if err != nil {
		return e
	}
	d, err := f()
	if err != nil || d.Size() > size {
		return e
	}
	return tree.NewConst(d, e.Type)
}

// elementBytesMax is the most that a list needs for an element, besides the bytes of a string.
const elementBytesMax = 20

// isClosed reports whether the value of e depends on nothing. Its arguments have been folded.
func isClosed(e *tree.Expr) bool {
	closed := e.Op != tree.Column && e.Op != tree.Param && (e.Func == nil || e.Func.Volatility == builtin.Immutable)
	if !e.Binds() {
		return closed && !slices.ContainsFunc(e.Args, func(arg *tree.Expr) bool { return !isConst(arg) })
	}
	if closed = isConst(e.Args[0]) && tree.Outer(e).Empty(); closed {
		e.Walk(func(part *tree.Expr) {
			closed = closed && part.Op != tree.Param && (part.Func == nil || part.Func.Volatility == builtin.Immutable)
		})
	}
	return closed
}
