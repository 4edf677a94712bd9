package analytic

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// Storage filters and counts whole columns at a time. A subtree that needs no more than that has no SQL.

// direct starts a subtree for a scan with an optional Filter above it, and returns the conditions that storage cannot
// evaluate. The subtree is nil if n has another shape, or if storage cannot evaluate a term.
func (s *splitter) direct(n *tree.Node) (_ *Subtree, _ *scanned, rest []*tree.Expr) {
	var conditions []*tree.Expr
	if n.Op == tree.Filter {
		conditions, n = n.Exprs, n.Inputs[0]
	}
	if n.Op != tree.TableScan || s.Always {
		return nil, nil, nil
	}
	scan, out := newScanned(n, s.tables[n.Scan.Table], s.frame), &Subtree{}
	if scan == nil || len(scan.push(out, scan.terms)) > 0 || !scan.sortInStorage(scan.order(n.Scan)[:len(n.Scan.Order)], rowCount{}) {
		return nil, nil, nil
	}
	out.Scans = []*Scan{scan.Scan}
	return out, scan, scan.push(out, conditions)
}

// count replaces count(*) of a scan; nil for other operators.
func (s *splitter) count(n *tree.Node) *tree.Node {
	if n.Op != tree.Aggregate || len(n.Keys) > 0 || n.Sets != nil || len(n.Calls) != 1 {
		return nil
	}
	if call := n.Calls[0]; call.Func.Signature() != "count()" || call.Filter != nil {
		return nil
	}
	subtree, _, rest := s.direct(n.Inputs[0])
	if subtree == nil || len(rest) > 0 {
		return nil
	}
	subtree.Counts, subtree.Columns = true, []catalog.Type{{Kind: catalog.BigInt}}
	return s.external(subtree, n.Slots)
}

// filter moves conditions of a Filter into the scan below it; nil if there are none to move.
func (s *splitter) filter(n *tree.Node) *tree.Node {
	if n.Op != tree.Filter {
		return nil
	}
	subtree, scan, rest := s.direct(n)
	if subtree == nil || len(rest) == len(n.Exprs) {
		return nil
	}
	needed := tree.Outer(rest...)
	needed.Add(s.readAbove(n, n.Inputs[0].Slots)...)
	slots := slices.DeleteFunc(slices.Clone(n.Inputs[0].Slots), func(slot tree.Slot) bool { return !needed.Has(slot) })
	for _, slot := range slots {
		c := scan.column(scan.ids[slot])
		scan.Columns, subtree.Columns = append(scan.Columns, c), append(subtree.Columns, c.Type)
	}
	out := s.external(subtree, slots)
	if len(rest) == 0 {
		return out
	}
	for i, c := range rest {
		rest[i] = s.subqueries(c)
	}
	return &tree.Node{Op: tree.Filter, Inputs: []*tree.Node{out}, Exprs: rest}
}
