// Package analytic decides which parts of an optimized plan DuckDB computes, and generates their SQL.
//
// A subtree qualifies if it runs once, and if all its operators, expressions and types are declared equal in both
// engines. DuckDB's planner cannot be interrupted, so it never sees the user's text: it gets a chain of common table
// expressions, one for each operator, within the limits below. Values reach it as parameters.
//
// This file finds the subtrees. relation.go, join.go and fold.go translate operators, and expr.go expressions. scan.go
// and filter.go derive what storage is asked for, and direct.go and plain.go find the subtrees and the plans that
// storage computes alone.
package analytic

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
)

// These limits keep DuckDB's planning within milliseconds. What exceeds one stays in the row executor.
const (
	// operatorsMax and tablesMax bound one subtree. The search for a join order is exponential in the tables.
	operatorsMax = 48
	tablesMax    = 8
	// columnsMax bounds the columns that the operators of one subtree define.
	columnsMax = 512
	// depthMax and sizeMax bound an expression after the expressions of its columns are substituted, as DuckDB's
	// optimizer does. An operand that is written twice counts twice.
	depthMax = 16
	sizeMax  = 1024
	// totalSizeMax bounds the sizes of all expressions of one subtree together.
	totalSizeMax = 4096
	// subtreesMax bounds the subtrees of a plan, and planOperatorsMax the plans that are searched for them.
	subtreesMax      = 16
	planOperatorsMax = 512
)

// Options say what is worth handing over.
type Options struct {
	// Whole reports whether a scan reads all rows of its table.
	Whole func(scan *tree.Node) bool
	// Always hands over every subtree that qualifies, however few rows it reads.
	Always bool
}

// Variant is a plan in which External operators stand for the subtrees that DuckDB computes.
type Variant struct {
	Plan *tree.Plan
	// Subtrees are indexed by the Count of their operator.
	Subtrees []*Subtree
}

// Split returns the variant of a query; nil if no subtree is worth handing over. It does not change the query.
func Split(ctx context.Context, q *bind.Query, options Options) *Variant {
	operators := 0
	q.Plan.Walk(func(*tree.Node) { operators++ })
	if operators > planOperatorsMax {
		return nil
	}
	s := &splitter{ctx: ctx, Options: options, tables: q.Tables, frame: tree.Slot(q.Plan.Slots), reads: map[tree.Slot]int{}}
	q.Plan.WalkExprs(func(e *tree.Expr) {
		if e.Op == tree.Column {
			s.reads[e.Slot]++
		}
	})
	plan := *q.Plan
	plan.Root, plan.Output = s.node(plan.Root, true), slices.Clone(plan.Output)
	for i, e := range plan.Output {
		plan.Output[i] = s.subqueries(e)
	}
	if len(s.subtrees) == 0 || s.lookups && !s.reduced && !s.Always {
		return nil
	}
	return &Variant{Plan: &plan, Subtrees: s.subtrees}
}

type splitter struct {
	ctx context.Context
	Options
	tables []*bind.Table
	// frame is the number of slots of the plan.
	frame tree.Slot
	// reads counts the places in the whole plan that read each slot.
	reads    map[tree.Slot]int
	subtrees []*Subtree
	// lookups says that a scan which is restarted for other rows remains. In a variant each restart is a request to
	// storage, which pays only if a subtree has reduced these rows by grouping or a limit.
	lookups, reduced bool
}

func (s *splitter) external(subtree *Subtree, slots []tree.Slot) *tree.Node {
	s.subtrees = append(s.subtrees, subtree)
	s.reduced = s.reduced || subtree.Counts
	return &tree.Node{Op: tree.External, Slots: slots, Count: len(s.subtrees) - 1}
}

// node returns a copy of n with its largest qualifying subtrees replaced. once says that n is not restarted.
func (s *splitter) node(n *tree.Node, once bool) *tree.Node {
	if once && n.Op != tree.Hash && len(s.subtrees) < subtreesMax && s.ctx.Err() == nil {
		for _, replace := range []func(*tree.Node) *tree.Node{s.count, s.generate, s.filter} {
			if out := replace(n); out != nil {
				return out
			}
		}
	}
	s.lookups = s.lookups || !once && n.Op == tree.TableScan && s.tables[n.Scan.Table].Stored != nil
	out := detached(n)
	out.EachExpr(func(e **tree.Expr) { *e = s.subqueries(*e) })
	for i, in := range n.Inputs {
		switch n.Op {
		case tree.Hash:
			before := len(s.subtrees)
			out.Inputs[i] = s.node(in, in.Outer().Empty())
			out.All = n.All || len(s.subtrees) > before // otherwise the first two lookups would each run the input
		case tree.InnerJoin, tree.LeftJoin, tree.FullJoin, tree.Recursive:
			out.Inputs[i] = s.node(in, once && i == 0)
		default:
			out.Inputs[i] = s.node(in, once)
		}
	}
	return out
}

// detached copies an operator so that its inputs and expressions can be replaced.
func detached(n *tree.Node) *tree.Node {
	out := *n
	out.Inputs, out.Exprs, out.Keys = slices.Clone(n.Inputs), slices.Clone(n.Exprs), slices.Clone(n.Keys)
	out.Order, out.Calls = slices.Clone(n.Order), slices.Clone(n.Calls)
	for i, call := range n.Calls {
		copied := *call
		copied.Args, copied.Order, out.Calls[i] = slices.Clone(call.Args), slices.Clone(call.Order), &copied
		if call.Frame != nil {
			frame := *call.Frame
			copied.Frame = &frame
		}
	}
	if n.Scan != nil {
		scan := *n.Scan
		scan.Terms, scan.AnyOf, out.Scan = slices.Clone(scan.Terms), slices.Clone(scan.AnyOf), &scan
		for i, terms := range scan.AnyOf {
			scan.AnyOf[i] = slices.Clone(terms)
		}
	}
	return &out
}

// subqueries splits the queries within an expression. The executor runs an uncorrelated one once.
func (s *splitter) subqueries(e *tree.Expr) *tree.Expr {
	return e.Replace(func(part *tree.Expr) *tree.Expr {
		if part.Query == nil {
			return nil
		}
		out := *part
		out.Args = slices.Clone(part.Args)
		for i, arg := range out.Args {
			out.Args[i] = s.subqueries(arg)
		}
		once := part.Query.Outer().Empty() && (part.Op == tree.InRows && part.Query.Outer(part.Args[0]).Empty() || tree.Outer(part).Empty())
		out.Query = s.node(part.Query, once)
		return &out
	})
}

// readAbove returns those of a subtree's slots that the rest of the plan reads.
func (s *splitter) readAbove(n *tree.Node, own []tree.Slot) (slots []tree.Slot) {
	within := map[tree.Slot]int{}
	n.WalkExprs(func(e *tree.Expr) {
		if e.Op == tree.Column {
			within[e.Slot]++
		}
	})
	for _, slot := range own {
		if s.reads[slot] > within[slot] {
			slots = append(slots, slot)
		}
	}
	return slots
}

// generate replaces a subtree by a statement for DuckDB; nil if it stays.
func (s *splitter) generate(n *tree.Node) *tree.Node {
	g := &generator{splitter: s, out: &Subtree{}, nextSlot: s.frame}
	r := g.relation(n)
	// Without a scan of a whole table, an index join reads far fewer rows than DuckDB's hash join would.
	if g.refused || len(r.pending) > 0 || !r.worthwhile || g.indexJoin && !g.whole && !s.Always {
		return nil
	}
	slots := s.readAbove(n, r.columns.slots())
	g.finish(r, slots)
	n.Walk(func(n *tree.Node) {
		s.reduced = s.reduced || n.Op == tree.Aggregate || n.Op == tree.Distinct || n.Limit != nil
	})
	return s.external(g.out, slots)
}
