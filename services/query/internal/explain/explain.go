// Package explain writes a plan as the lines of EXPLAIN: the operators from the result down to the scans, then hints.
package explain

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
)

// HintPrefix begins the lines that say what would make a statement faster.
const HintPrefix = "Hint: "

// Input is a plan with the circumstances of one execution.
type Input struct {
	*bind.Query
	// Beside says that the plan runs on a storage node.
	Beside bool
	// Analytic says that DuckDB computes a part of it if the tables are large.
	Analytic bool
	Shards   uint32
	// Value evaluates an expression that depends on no row; ok is false for others.
	Value func(e *tree.Expr) (d datum.Datum, ok bool)
}

type writer struct {
	Input
	lines, hints []string
	// names are those of the slots, and stores those of the common table expressions.
	names map[tree.Slot]string
	// pending are the subqueries that the current operator has mentioned.
	pending    []*tree.Node
	subqueries int
}

// Lines explains a plan.
func Lines(in Input) []string {
	w := &writer{Input: in, names: map[tree.Slot]string{}}
	in.Plan.Walk(w.nameColumns)
	root, place := in.Plan.Root, "query: "
	if in.Beside {
		place = "storage: "
	}
	if slices.ContainsFunc(in.Plan.Output, (*tree.Expr).HasSubquery) {
		root = &tree.Node{Op: tree.Project, Inputs: []*tree.Node{root}, Exprs: in.Plan.Output}
	}
	w.node(root, place, "")
	if in.Analytic {
		w.lines = append(w.lines, "Note: DuckDB computes a part of this plan if the tables are large")
	}
	return append(w.lines, w.hints...)
}

func (w *writer) nameColumns(n *tree.Node) {
	for i, slot := range n.Slots {
		switch {
		case n.Op != tree.TableScan:
			if _, named := w.names[slot]; !named {
				w.names[slot] = "#" + strconv.Itoa(int(slot))
			}
		case len(w.Tables) > 1:
			w.names[slot] = w.Tables[n.Scan.Table].Alias + "." + w.columnName(n.Scan, n.Scan.Columns[i])
		default:
			w.names[slot] = w.columnName(n.Scan, n.Scan.Columns[i])
		}
	}
}

// node writes an operator after first, and its details and inputs after indent.
func (w *writer) node(n *tree.Node, first, indent string) {
	w.pending = nil
	title, details := w.describe(n)
	subqueries, number := w.pending, w.subqueries-len(w.pending)
	w.lines = append(w.lines, first+title)
	count := len(n.Inputs) + len(subqueries)
	for _, line := range details {
		if count > 0 {
			w.lines = append(w.lines, indent+"│  "+line)
		} else {
			w.lines = append(w.lines, indent+"   "+line)
		}
	}
	for i, in := range slices.Concat(n.Inputs, subqueries) {
		branch, below := "├─ ", "│  "
		if i == count-1 {
			branch, below = "└─ ", "   "
		}
		if i >= len(n.Inputs) {
			number++
			branch += "subquery " + strconv.Itoa(number) + ": "
		}
		w.node(in, indent+branch, indent+below)
	}
}

var joinNames = map[tree.NodeOp]string{tree.InnerJoin: "join", tree.LeftJoin: "left join", tree.FullJoin: "full join"}

func (w *writer) describe(n *tree.Node) (title string, details []string) {
	switch n.Op {
	case tree.TableScan:
		return w.scan(n)
	case tree.Values:
		return fmt.Sprintf("values: %d row(s)", n.Count), nil
	case tree.Filter:
		return "filter " + w.list(n.Exprs, " AND "), nil
	case tree.Project, tree.Expand:
		return map[tree.NodeOp]string{tree.Project: "compute ", tree.Expand: "expand "}[n.Op] + w.assignments(n.Slots, n.Exprs), nil
	case tree.InnerJoin, tree.LeftJoin, tree.FullJoin:
		title = "nested-loop " + joinNames[n.Op]
		if n.Inputs[1].Op == tree.Hash && len(n.Inputs[1].Keys) > 0 {
			title = "hash " + joinNames[n.Op]
		}
		return title + prefixed(" on ", w.list(n.Exprs, " AND ")), nil
	case tree.Hash:
		if len(n.Keys) == 0 {
			return "materialize", nil
		}
		return "hash lookup (" + w.list(n.Keys, ", ") + ") = (" + w.list(n.Exprs, ", ") + ")", nil
	case tree.Aggregate:
		return "aggregate" + prefixed(" ", w.folds(n)) + prefixed(" by ", w.list(n.Keys, ", ")), nil
	case tree.Window:
		return "window " + w.folds(n) + prefixed(" partition by ", w.list(n.Keys, ", ")) + prefixed(" order by ", w.order(n.Order)), nil
	case tree.Sort:
		if n.Limit != nil {
			return "top-n sort by " + w.order(n.Order), nil
		}
		return "sort by " + w.order(n.Order), nil
	case tree.Limit:
		return strings.TrimSpace(prefixed("limit ", w.expr(n.Limit)) + prefixed(" offset ", w.expr(n.Offset))), nil
	case tree.Distinct:
		return "distinct " + w.list(n.Keys, ", "), nil
	case tree.With, tree.Recursive, tree.Reference:
		return fmt.Sprintf("%s #%d", n.Op, n.Store), nil
	}
	return string(n.Op), nil
}

func prefixed(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + text
}
