package tree

import (
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// NodeOp is the kind of an operator.
type NodeOp string

// The operators. The comments name the fields that each one uses. Slots are always those that the operator defines.
const (
	// TableScan reads Scan.Columns into Slots.
	TableScan NodeOp = "scan"
	// Values produces Count rows. Exprs has one expression for each slot of each row.
	Values NodeOp = "values"
	// Filter passes the rows for which all Exprs are true.
	Filter NodeOp = "filter"
	// Project evaluates Exprs into Slots.
	Project NodeOp = "project"
	// Expand runs the set-returning calls Exprs side by side for each input row, into Slots. One further slot, if
	// present, numbers the rows.
	Expand NodeOp = "expand"

	// The joins restart Inputs[1] for each row of Inputs[0], and pass the pairs for which all Exprs are true. An index
	// join has a TableScan with terms on the outer row as its inner side, and a hash join has a Hash.
	InnerJoin NodeOp = "join"
	LeftJoin  NodeOp = "leftjoin"
	// FullJoin needs a Hash with All as its inner side, which remembers the rows that matched.
	FullJoin NodeOp = "fulljoin"
	// Hash stores its input by the values of Keys, and produces the rows whose keys equal Exprs. It keeps the table
	// across restarts while the outer slots that it reads stay the same. Without Keys it produces all rows. The
	// first lookup searches the input without storing it, unless All is set.
	Hash NodeOp = "hash"

	// Aggregate groups by Keys, which it writes to the first Slots. Calls fill the others.
	Aggregate NodeOp = "aggregate"
	// Window sorts by Keys and Order, and computes Calls into Slots.
	Window NodeOp = "window"
	// Sort sorts by Order. With Limit it keeps only the first Limit + Offset rows.
	Sort NodeOp = "sort"
	// Limit applies Limit and Offset. With Order it also passes the rows that tie with the last one.
	Limit NodeOp = "limit"
	// Distinct passes the first row for each value of Keys.
	Distinct NodeOp = "distinct"

	// The set operations evaluate one run of len(Slots) Exprs for the rows of each input. Intersect and Except keep
	// duplicates if All is set.
	Append    NodeOp = "append"
	Intersect NodeOp = "intersect"
	Except    NodeOp = "except"
	// Recursive produces Inputs[0], then restarts Inputs[1] until it produces no new rows. Exprs and All are as for the
	// set operations. A Reference to Store reads the rows of the previous round.
	Recursive NodeOp = "recursive"
	// With produces Inputs[1]. A Reference to Store reads Exprs for the rows of Inputs[0], which are computed once, and
	// only as far as they are read.
	With NodeOp = "with"
	// Reference reads the rows of a With or a Recursive into Slots.
	Reference NodeOp = "reference"

	// External reads rows that the query role computes in another engine into Slots. Count identifies them.
	External NodeOp = "external"
)

// Node is an operator.
type Node struct {
	Op     NodeOp    `json:"op"`
	Inputs []*Node   `json:"inputs,omitempty"`
	Slots  []Slot    `json:"slots,omitempty"`
	Exprs  []*Expr   `json:"exprs,omitempty"`
	Keys   []*Expr   `json:"keys,omitempty"`
	Order  []SortKey `json:"order,omitempty"`
	Calls  []*Fold   `json:"calls,omitempty"`
	Limit  *Expr     `json:"limit,omitempty"`
	Offset *Expr     `json:"offset,omitempty"`
	Scan   *Scan     `json:"scan,omitempty"`
	Count  int       `json:"count,omitempty"`
	All    bool      `json:"all,omitempty"`
	// Sets are the grouping sets of an Aggregate that has several, as positions in Keys. The keys that a set leaves out
	// are NULL, and the last key is replaced by the number of the set, from 1.
	Sets [][]int `json:"sets,omitempty"`
	// Store is a slot that changes whenever the rows of a With or a Recursive are replaced. Treating these rows as a
	// value lets one rule decide when cached results are stale.
	Store Slot `json:"store,omitempty"`
	// Keep are the input's slots that are read above the operator: those that a Sort, Window or Hash has to store.
	Keep []Slot `json:"keep,omitempty"`
}

// SortKey is one term of an order.
type SortKey struct {
	Expr       *Expr `json:"expr"`
	Descending bool  `json:"descending,omitempty"`
	NullsFirst bool  `json:"nulls_first,omitempty"`
}

// Fold is the call of an aggregate or a window function.
type Fold struct {
	// Func is an aggregate. It is nil for a function that exists over windows only, which Name names.
	Func     *builtin.Function `json:"func,omitempty"`
	Name     string            `json:"name,omitempty"`
	Type     types.Type        `json:"type"`
	Args     []*Expr           `json:"args,omitempty"`
	Filter   *Expr             `json:"filter,omitempty"`
	Distinct bool              `json:"distinct,omitempty"`
	Order    []SortKey         `json:"order,omitempty"`
	Frame    *Frame            `json:"frame,omitempty"`
}

// Frame is the frame of a window function.
type Frame struct {
	// Unit is "rows", "range" or "groups".
	Unit  string `json:"unit"`
	Start Bound  `json:"start"`
	End   Bound  `json:"end"`
	// Exclude is "", "current row", "group" or "ties".
	Exclude string `json:"exclude,omitempty"`
}

// Bound is one end of a frame. The zero value is CURRENT ROW.
type Bound struct {
	Unbounded bool `json:"unbounded,omitempty"`
	// Offset is a number of rows or groups. For RANGE it is the value of the sort key at the bound.
	Offset    *Expr `json:"offset,omitempty"`
	Preceding bool  `json:"preceding,omitempty"`
}

// EachExpr calls visit for the expressions of n itself. visit may replace them.
func (n *Node) EachExpr(visit func(**Expr)) {
	one := func(e **Expr) {
		if *e != nil {
			visit(e)
		}
	}
	list := func(exprs []*Expr, order []SortKey) {
		for i := range exprs {
			one(&exprs[i])
		}
		for i := range order {
			one(&order[i].Expr)
		}
	}
	list(n.Exprs, nil)
	list(n.Keys, n.Order)
	one(&n.Limit)
	one(&n.Offset)
	for _, call := range n.Calls {
		list(call.Args, call.Order)
		if one(&call.Filter); call.Frame != nil {
			one(&call.Frame.Start.Offset)
			one(&call.Frame.End.Offset)
		}
	}
	if n.Scan != nil {
		for _, terms := range append([][]Term{n.Scan.Terms}, n.Scan.AnyOf...) {
			for i := range terms {
				one(&terms[i].Value)
			}
		}
	}
}

// WalkExprs calls visit for all parts of all expressions in and below n.
func (n *Node) WalkExprs(visit func(*Expr)) {
	n.EachExpr(func(e **Expr) { (*e).Walk(visit) })
	for _, in := range n.Inputs {
		in.WalkExprs(visit)
	}
}

// Walk calls visit for n and every operator below it, including those of subqueries.
func (n *Node) Walk(visit func(*Node)) {
	visit(n)
	var subqueries func(e *Expr)
	subqueries = func(e *Expr) {
		for _, arg := range e.Args {
			subqueries(arg)
		}
		if e.Query != nil {
			e.Query.Walk(visit)
		}
	}
	n.EachExpr(func(e **Expr) { subqueries(*e) })
	for _, in := range n.Inputs {
		in.Walk(visit)
	}
}
