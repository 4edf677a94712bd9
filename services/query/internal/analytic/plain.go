package analytic

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
)

// Plain is a plan that one scan request answers: stored columns of one table, with conditions, an order and a limit that
// storage applies. Its batches need no engine, and a large result passes through the query role unread.
type Plain struct {
	*Scan
	// IDs are the columns of the result.
	IDs []uint32

	subtree Subtree
}

// AsPlain returns nil for a query that needs more than a scan request.
func AsPlain(q *bind.Query) *Plain {
	n := q.Plan.Root
	take := func(op tree.NodeOp) *tree.Node {
		if n.Op != op {
			return &tree.Node{}
		}
		taken := n
		n = n.Inputs[0]
		return taken
	}
	limit, sort, filter := take(tree.Limit), take(tree.Sort), take(tree.Filter)
	if n.Op != tree.TableScan || len(limit.Order) > 0 {
		return nil
	}
	s := newScanned(n, q.Tables[n.Scan.Table], tree.Slot(q.Plan.Slots))
	if s == nil {
		return nil
	}
	p := &Plain{Scan: s.Scan, subtree: Subtree{Scans: []*Scan{s.Scan}}}
	if len(s.push(&p.subtree, slices.Concat(s.terms, filter.Exprs))) > 0 {
		return nil
	}
	for _, e := range q.Plan.Output {
		if e.Op != tree.Column || slices.Contains(p.IDs, s.ids[e.Slot]) || !e.Type.Equal(types.OfColumn(s.column(s.ids[e.Slot]))) {
			return nil
		}
		p.IDs = append(p.IDs, s.ids[e.Slot])
	}
	order := slices.Concat(sort.Order, s.order(n.Scan)[:len(n.Scan.Order)])
	if len(p.IDs) == 0 || !s.sortInStorage(order, rowCount{limit: limit.Limit, offset: limit.Offset}) {
		return nil
	}
	return p
}

// Bind computes the values of an execution. It returns nil if the row executor must run it, as Subtree.Bind does.
func (p *Plain) Bind(evaluate Evaluate) *Request {
	if b := p.subtree.Bind(evaluate); b != nil {
		return &b.Requests[0]
	}
	return nil
}
