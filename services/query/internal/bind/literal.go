package bind

import (
	"strconv"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// This file gives types to constants and parameters.

func (b *binder) literal(c *pg.A_Const) (*tree.Expr, error) {
	switch v := c.GetVal().(type) {
	case *pg.A_Const_Ival:
		return tree.NewConst(datum.Int(int64(v.Ival.GetIval())), types.Int4), nil
	case *pg.A_Const_Fval:
		e, err := number(v.Fval.GetFval())
		return relabel(e, b.dialect.computed(e.Type)), err
	case *pg.A_Const_Boolval:
		return tree.NewConst(datum.Bool(v.Boolval.GetBoolval()), types.Bool), nil
	case *pg.A_Const_Sval:
		return tree.NewConst(datum.Text(v.Sval.GetSval()), types.Unknown), nil
	case *pg.A_Const_Bsval:
		return nil, dberr.New(dberr.Unsupported, "bit strings are not supported")
	}
	return tree.NewConst(datum.Null, types.Unknown), nil
}

// number types a numeric literal that the parser did not read as an integer.
func number(text string) (*tree.Expr, error) {
	if v, err := strconv.ParseInt(text, 10, 64); err == nil {
		if v == int64(int32(v)) { // -2147483648, whose digits alone are no integer
			return tree.NewConst(datum.Int(v), types.Int4), nil
		}
		return tree.NewConst(datum.Int(v), types.Int8), nil
	}
	d, err := datum.ParseNumber(text)
	if d.Kind() != datum.KindDecimal {
		return tree.NewConst(d, types.Float8), err
	}
	return tree.NewConst(d, types.NumericOfConstant(d)), nil
}

var paramTypes = map[datum.Kind]types.Type{
	datum.KindNull: types.Unknown, datum.KindText: types.Unknown, datum.KindBool: types.Bool, datum.KindInt: types.Int8,
	datum.KindFloat: types.Float8, datum.KindBytes: types.Bytea,
	datum.KindTimestamp: types.Timestamp, datum.KindDate: types.Date, datum.KindTime: types.Time, datum.KindUUID: types.UUID,
	datum.KindEmbedding: types.Vector, datum.KindInterval: types.Interval,
}

func (b *binder) param(number int) (*tree.Expr, error) {
	if number < 1 || number > len(b.Params) {
		return nil, dberr.New(dberr.InvalidArgument, "the statement has parameter $%d, but %d were given", number, len(b.Params))
	}
	b.out.Plan.Params = max(b.out.Plan.Params, number)
	t := paramTypes[b.Params[number-1]]
	if b.Params[number-1] == datum.KindDecimal {
		t = b.dialect.numeric
	}
	return &tree.Expr{Op: tree.Param, Type: t, Index: number - 1}, nil
}

// fromUnknown reads a literal or a parameter as a value of the type that its context has chosen.
func (b *binder) fromUnknown(e *tree.Expr, to types.Type) (*tree.Expr, error) {
	isOpenNumeric := to.HasOwnScales()
	to = b.dialect.textTarget(to)
	if e.Op == tree.Param {
		if b.out.ParamTypes[e.Index].ID == "" {
			b.out.ParamTypes[e.Index] = to
		}
		if to.Is(types.Text) {
			return relabel(e, to), nil
		}
		return &tree.Expr{Op: tree.ViaText, Type: to, Args: []*tree.Expr{e}}, nil
	}
	if e.Value.IsNull() {
		return tree.NewConst(datum.Null, to), nil
	}
	if to.Category() == types.CategoryDateTime && ast.IsMovingTime(e.Value.AsText()) {
		return b.movingTime(strings.ToLower(strings.TrimSpace(e.Value.AsText())), to)
	}
	d, err := to.Parse(e.Value.AsText())
	if location, written := b.literals[e]; err != nil && written {
		return nil, b.located(err, location)
	}
	b.noteLabels(d, to)
	if err == nil && isOpenNumeric {
		to = b.dialect.computed(types.NumericOfConstant(d))
	}
	return tree.NewConst(d, to), err
}

// movingTime binds 'now', 'today', 'tomorrow' or 'yesterday' as a call, because plans are cached.
func (b *binder) movingTime(word string, to types.Type) (*tree.Expr, error) {
	e, err := b.call("now")
	if err == nil && word != "now" {
		if e, err = b.cast(e, types.Date); err == nil {
			e, err = b.call("+", e, tree.NewConst(datum.Int(ast.MovingTimes[word]), types.Int4))
		}
	}
	if err != nil {
		return nil, err
	}
	return b.cast(e, to)
}

// valueFunction binds a keyword such as CURRENT_DATE, which may have a precision: CURRENT_TIMESTAMP(3).
func (b *binder) valueFunction(n *pg.Node) (*tree.Expr, error) {
	e, err := b.call(ast.ResultName(n))
	digits := int(n.GetSqlvalueFunction().GetTypmod())
	if err != nil || digits < 0 {
		return e, err
	}
	to, _, err := types.Named(string(e.Type.ID), []int{digits})
	if err != nil {
		return nil, err
	}
	return b.fit(e, to)
}
