package bind

import (
	"strconv"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

var setOps = map[pg.SetOperation]struct {
	op   tree.NodeOp
	name string
}{
	pg.SetOperation_SETOP_UNION:     {tree.Append, "UNION"},
	pg.SetOperation_SETOP_INTERSECT: {tree.Intersect, "INTERSECT"},
	pg.SetOperation_SETOP_EXCEPT:    {tree.Except, "EXCEPT"},
}

func (b *binder) setOperation(s *scope, q *pg.SelectStmt) (*relation, error) {
	kind := setOps[q.GetOp()]
	left, err := b.query(q.GetLarg(), s)
	if err != nil {
		return nil, err
	}
	right, err := b.query(q.GetRarg(), s)
	if err != nil {
		return nil, err
	}
	if len(left.columns) != len(right.columns) {
		return nil, b.errorAt(dberr.InvalidSQL, "42601", -1, "each %s query must have the same number of columns", kind.name)
	}
	r, err := b.stacked(s, [][]*column{left.columns, right.columns}, kind.name)
	if err != nil {
		return nil, err
	}
	r.node.Op, r.node.All, r.node.Inputs = kind.op, q.GetAll(), []*tree.Node{left.node, right.node}
	if kind.op == tree.Append && !q.GetAll() {
		r.node = distinct(r.node, r.columns)
	}
	return r, nil
}

func (b *binder) values(s *scope, lists []*pg.Node) (*relation, error) {
	defer s.level.enter("VALUES")()
	rows := make([][]*column, len(lists))
	for i, list := range lists {
		for at, n := range list.GetList().GetItems() {
			e, err := b.expr(s, n)
			if err != nil {
				return nil, err
			}
			rows[i] = append(rows[i], &column{name: "column" + strconv.Itoa(at+1), expr: e})
		}
		if len(rows[i]) != len(rows[0]) {
			return nil, b.errorAt(dberr.InvalidSQL, "42601", ast.Location(list.GetList().GetItems()[0]), "VALUES lists must all be the same length")
		}
	}
	r, err := b.stacked(s, rows, "VALUES")
	if err != nil {
		return nil, err
	}
	r.node.Op, r.node.Count = tree.Values, len(rows)
	return r, checkColumns(len(r.columns))
}

// stacked converts each column of several rows to a common type. It returns a node with their expressions row by row,
// and a slot for each column.
func (b *binder) stacked(s *scope, rows [][]*column, construct string) (*relation, error) {
	width := len(rows[0])
	r := &relation{node: &tree.Node{Exprs: make([]*tree.Expr, len(rows)*width)}}
	exprs := make([]*tree.Expr, len(rows))
	for at, first := range rows[0] {
		for i, row := range rows {
			exprs[i] = row[at].expr
		}
		t, err := b.unify(exprs, construct)
		if err != nil {
			return nil, err
		}
		for i, e := range exprs {
			r.node.Exprs[i*width+at] = e
		}
		c := &column{name: first.name, expr: b.newSlot(s.level, t)}
		r.node.Slots, r.columns = append(r.node.Slots, c.expr.Slot), append(r.columns, c)
	}
	return r, nil
}
