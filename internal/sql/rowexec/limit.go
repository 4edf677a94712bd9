package rowexec

import (
	"math"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

const unlimited = math.MaxInt64

// rowCount is a compiled LIMIT and OFFSET. Either may be nil.
type rowCount struct{ limit, offset eval.Func }

func (x *Execution) rowCount(n *tree.Node) (c rowCount, err error) {
	if n.Limit != nil {
		if c.limit, err = x.Compile(n.Limit); err != nil {
			return c, err
		}
	}
	if n.Offset != nil {
		c.offset, err = x.Compile(n.Offset)
	}
	return c, err
}

func (c rowCount) evaluate() (limit, offset int64, err error) {
	if limit, err = count("LIMIT", "2201W", c.limit, unlimited); err != nil {
		return 0, 0, err
	}
	offset, err = count("OFFSET", "2201X", c.offset, 0)
	return limit, offset, err
}

func count(clause, state string, f eval.Func, absent int64) (int64, error) {
	if f == nil {
		return absent, nil
	}
	d, err := f()
	switch {
	case err != nil || d.IsNull():
		return absent, eval.ConversionError(err)
	case d.AsInt() < 0:
		return 0, dberr.New(dberr.InvalidSQL, "%s must not be negative", clause).With(dberr.FieldState, state)
	}
	return d.AsInt(), nil
}

type limit struct {
	base
	count      rowCount
	left, skip int64
	// order is set for WITH TIES, and last then holds the sort keys of the last row within the limit.
	order *ordering
	last  *store
}

func (x *Execution) limit(b base, n *tree.Node) (operator, error) {
	l := &limit{base: b, last: x.newStore(len(n.Order))}
	var err error
	if l.count, err = x.rowCount(n); err == nil && len(n.Order) > 0 {
		l.order, err = x.ordering(n.Order)
	}
	return l, err
}

func (l *limit) open() (err error) {
	l.last.clear()
	if l.left, l.skip, err = l.count.evaluate(); err != nil || l.left == 0 {
		return err
	}
	return l.base.open()
}

func (l *limit) next() (bool, error) {
	if l.left == 0 && l.last.rows == 0 {
		return false, nil
	}
	for ; l.skip >= 0; l.skip-- {
		if more, err := l.inputs[0].next(); !more || err != nil {
			return false, err
		}
	}
	l.skip = 0
	if l.order == nil || l.left > 1 {
		l.left--
		return true, nil
	}
	if err := eval.Into(l.order.row, l.order.funcs); err != nil {
		return false, err
	}
	if l.left == 0 {
		return l.order.compare(l.order.row, l.last.row(0)) == 0, nil
	}
	l.left = 0
	return true, l.last.add(l.order.row)
}
