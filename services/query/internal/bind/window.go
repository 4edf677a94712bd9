package bind

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// windowSignature describes a function that exists over windows only. Without a result type it returns the type of its
// first argument.
type windowSignature struct {
	minArgs, maxArgs int
	result           types.Type
}

var windowFunctions = map[string]windowSignature{
	"row_number": {result: types.Int8}, "rank": {result: types.Int8}, "dense_rank": {result: types.Int8},
	"percent_rank": {result: types.Float8}, "cume_dist": {result: types.Float8}, "ntile": {1, 1, types.WideInt4},
	"lag": {minArgs: 1, maxArgs: 3}, "lead": {minArgs: 1, maxArgs: 3},
	"first_value": {minArgs: 1, maxArgs: 1}, "last_value": {minArgs: 1, maxArgs: 1}, "nth_value": {minArgs: 2, maxArgs: 2},
}

// The bits of WindowDef.FrameOptions, from PostgreSQL's parsenodes.h.
const (
	frameRows                    = 0x4
	frameGroups                  = 0x8
	frameStartUnboundedPreceding = 0x20
	frameEndUnboundedFollowing   = 0x100
	frameStartOffsetPreceding    = 0x800
	frameEndOffsetPreceding      = 0x1000
	frameExcludeCurrentRow       = 0x8000
	frameExcludeGroup            = 0x10000
	frameExcludeTies             = 0x20000
)

// defineWindows notes the definitions of a WINDOW clause.
func (b *binder) defineWindows(l *level, list []*pg.Node) error {
	l.windowDefs = map[string]*pg.WindowDef{}
	for _, n := range list {
		d := n.GetWindowDef()
		if l.windowDefs[d.GetName()] != nil {
			return b.errorAt(dberr.InvalidSQL, "42P20", d.GetLocation(), "window \"%s\" is already defined", d.GetName())
		}
		whole, err := b.inherited(l, d, d.GetRefname())
		if err != nil {
			return err
		}
		l.windowDefs[d.GetName()] = whole
	}
	return nil
}

// inherited completes a definition with the partitioning and order of the window that it names.
func (b *binder) inherited(l *level, d *pg.WindowDef, name string) (*pg.WindowDef, error) {
	base := l.windowDefs[name]
	switch {
	case name == "":
		return d, nil
	case base == nil:
		return nil, b.errorAt(dberr.InvalidSQL, "42704", d.GetLocation(), "window \"%s\" does not exist", name)
	case d.GetRefname() == "": // OVER name
		return base, nil
	case len(d.GetPartitionClause()) > 0 || len(d.GetOrderClause()) > 0 && len(base.GetOrderClause()) > 0:
		return nil, b.errorAt(dberr.InvalidSQL, "42P20", d.GetLocation(), "cannot override PARTITION BY or ORDER BY of window \"%s\"", name)
	}
	return &pg.WindowDef{PartitionClause: base.GetPartitionClause(), OrderClause: slices.Concat(base.GetOrderClause(), d.GetOrderClause()),
		FrameOptions: d.GetFrameOptions(), StartOffset: d.GetStartOffset(), EndOffset: d.GetEndOffset(), Location: d.GetLocation()}, nil
}

func (b *binder) windowCall(s *scope, f *pg.FuncCall) (*tree.Expr, error) {
	l := s.level
	if !l.allowsWindows {
		return nil, b.errorAt(dberr.InvalidSQL, "42P20", f.GetLocation(), "window functions are not allowed in %s", cmp.Or(l.clause, "this place"))
	}
	defer l.enter("")()
	fold, err := b.windowFold(s, f)
	if err != nil {
		return nil, err
	}
	if fold.Type.Wide {
		fold.Type = b.dialect.computed(fold.Type)
	}
	d, err := b.inherited(l, f.GetOver(), cmp.Or(f.GetOver().GetName(), f.GetOver().GetRefname()))
	if err != nil {
		return nil, err
	}
	n := &tree.Node{Op: tree.Window}
	for _, key := range d.GetPartitionClause() {
		e, err := b.typedExpr(s, key)
		if err != nil {
			return nil, err
		}
		n.Keys = append(n.Keys, e)
	}
	if n.Order, err = b.sortKeys(s, d.GetOrderClause()); err != nil {
		return nil, err
	}
	if fold.Frame, err = b.frame(s, d, n.Order); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(l.windows, func(w *tree.Node) bool {
		return slices.EqualFunc(w.Keys, n.Keys, tree.Equal) && tree.EqualOrder(w.Order, n.Order)
	})
	if i < 0 {
		i, l.windows = len(l.windows), append(l.windows, n)
	}
	result := b.addFold(l, l.windows[i], fold)
	if windowFunctions[fold.Name].result.Is(types.Int8) {
		b.counters.Add(result.Slot)
	}
	return result, nil
}

func (b *binder) windowFold(s *scope, f *pg.FuncCall) (*tree.Fold, error) {
	name := ast.FunctionName(f)
	if f.GetAggDistinct() || len(f.GetAggOrder()) > 0 {
		return nil, b.unsupported(f.GetLocation(), "DISTINCT or ORDER BY in the arguments of a window function")
	}
	signature, ok := windowFunctions[name]
	if !ok {
		return b.fold(s, f)
	}
	args, err := b.exprs(s, f.GetArgs())
	if err != nil {
		return nil, err
	}
	if len(args) < signature.minArgs || len(args) > signature.maxArgs || hasAggregateSyntax(f) {
		return nil, b.noSuchFunction(name, args, false)
	}
	out := &tree.Fold{Name: name, Type: signature.result, Args: slices.Clone(args)}
	count := 0 // the position of an integer argument
	if out.Type.ID == "" {
		count = 1
		values := []*tree.Expr{args[0], tree.NewConst(datum.Null, types.Unknown)}
		if len(args) == 3 {
			values[1] = args[2]
		}
		if out.Type, err = b.unify(values, name); err != nil {
			return nil, err
		}
		if out.Args[0] = values[0]; signature.maxArgs == 3 {
			out.Args = append(append(out.Args, tree.NewConst(datum.Int(1), types.Int8))[:2], values[1])
		}
	}
	if count < len(out.Args) {
		if out.Args[count], err = b.coerce(out.Args[count], types.Int8, builtin.Implicit); out.Args[count] == nil && err == nil {
			err = b.noSuchFunction(name, args, false)
		}
	}
	return out, err
}

func (b *binder) frame(s *scope, d *pg.WindowDef, order []tree.SortKey) (_ *tree.Frame, err error) {
	has := func(bit int32) bool { return d.GetFrameOptions()&bit != 0 }
	frame := &tree.Frame{Unit: "range",
		Start: tree.Bound{Unbounded: has(frameStartUnboundedPreceding), Preceding: has(frameStartUnboundedPreceding | frameStartOffsetPreceding)},
		End:   tree.Bound{Unbounded: has(frameEndUnboundedFollowing), Preceding: has(frameEndOffsetPreceding)}}
	switch {
	case has(frameRows):
		frame.Unit = "rows"
	case has(frameGroups):
		frame.Unit = "groups"
	}
	switch {
	case has(frameExcludeCurrentRow):
		frame.Exclude = "current row"
	case has(frameExcludeGroup):
		frame.Exclude = "group"
	case has(frameExcludeTies):
		frame.Exclude = "ties"
	}
	if frame.Start.Offset, err = b.frameOffset(s, frame.Unit, d.GetStartOffset(), frame.Start.Preceding, order); err == nil {
		frame.End.Offset, err = b.frameOffset(s, frame.Unit, d.GetEndOffset(), frame.End.Preceding, order)
	}
	return frame, err
}

// frameOffset binds a count, or for RANGE the value of the sort key at the bound.
func (b *binder) frameOffset(s *scope, unit string, n *pg.Node, preceding bool, order []tree.SortKey) (*tree.Expr, error) {
	if n == nil || unit != "range" {
		return b.rowCount(s, n, strings.ToUpper(unit))
	}
	if len(order) != 1 || order[0].Expr.HasSubquery() {
		return nil, b.errorAt(dberr.InvalidSQL, "42P20", ast.Location(n), "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column")
	}
	offset, err := b.expr(s, n)
	key := order[0].Expr
	switch {
	case err != nil:
	case isUnknown(offset) && key.Type.Category() == types.CategoryDateTime:
		offset, err = b.cast(offset, types.Interval)
	case isInteger(offset.Type) && isInteger(key.Type): // so that the bound of the smallest integer does not overflow
		offset, err = b.cast(offset, types.Int8)
	}
	if err != nil {
		return nil, err
	}
	if preceding != order[0].Descending {
		return b.call("-", key, offset)
	}
	return b.call("+", key, offset)
}
