package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/indexuse"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
)

func (w *writer) columnName(s *tree.Scan, id uint32) string {
	t := w.Tables[s.Table]
	if t.System != nil {
		return t.System.Columns[id].Name
	}
	c, _ := t.Stored.AnyColumn(id)
	return c.Name
}

func (w *writer) terms(s *tree.Scan, terms []tree.Term) string {
	parts := make([]string, len(terms))
	for i, t := range terms {
		if parts[i] = w.columnName(s, t.Column); t.Op == tree.IsNull {
			parts[i] += " IS NULL"
		} else {
			parts[i] += " " + infixes[t.Op] + " " + w.expr(t.Value)
		}
	}
	return strings.Join(parts, " AND ")
}

func (w *writer) scan(n *tree.Node) (title string, details []string) {
	s, table := n.Scan, w.Tables[n.Scan.Table]
	add := func(format string, args ...any) { details = append(details, fmt.Sprintf(format, args...)) }
	t := table.Stored
	if t == nil {
		return "scan " + table.System.Namespace + "." + table.System.Name + " (system)", nil
	}
	r := w.reading(n)
	if table.AllUsers {
		add("all users, shards: %d", w.Shards)
	}
	if t.Partitioned() {
		add("%s", Partitions(t, r.filter))
	}
	if len(s.Terms) > 0 {
		add("filter %s", w.terms(s, s.Terms))
	}
	for _, alternative := range s.AnyOf {
		add("range %s", w.terms(s, alternative))
	}
	for i := range t.Policies { // only accounts that may know the policies may ask for a plan
		if p := &t.Policies[i]; t.RowSecurity == catalog.RowSecurityEnabled && (p.Command == catalog.PolicyAll || p.Command == catalog.PolicySelect) {
			add("policy \"%s\" for the roles user and service: %s", p.Name, p.Using)
		}
	}
	if t.Kind != catalog.StreamTable && !table.AllUsers && !s.IncludeDeleted {
		use := indexUse(t, n)
		if use.Index != nil {
			add("by index %s: saves %s", use, use.Saves())
		}
		if hint := r.hint(); hint != "" && !use.UniqueColumn && !slices.Contains(w.hints, HintPrefix+hint) {
			w.hints = append(w.hints, HintPrefix+hint)
		}
	}
	if s.IncludeDeleted {
		add("with deleted rows")
	}
	var order []string
	for _, o := range s.Order {
		order = append(order, w.columnName(s, o.Column)+direction(o.Descending, o.NullsFirst))
	}
	if len(order) > 0 {
		add("order by %s", strings.Join(order, ", "))
	}
	return "scan " + TableName(t), details
}

var restrictions = map[tree.ExprOp]indexuse.Restriction{
	tree.Eq: indexuse.Equal, tree.In: indexuse.InList, tree.IsNull: indexuse.IsNull,
	tree.Gt: indexuse.LowerBound, tree.Ge: indexuse.LowerBound, tree.Lt: indexuse.UpperBound, tree.Le: indexuse.UpperBound,
}

// indexUse is the access path that a storage node prefers for a scan, apart from policies.
func indexUse(t *catalog.Table, n *tree.Node) *indexuse.Use {
	var shape indexuse.Shape
	for _, term := range n.Scan.Terms {
		shape = shape.With(term.Column, restrictions[term.Op])
	}
	var order []catalog.IndexColumn
	for _, o := range n.Scan.Order {
		order = append(order, catalog.IndexColumn{ID: o.Column, Descending: o.Descending, NullsFirst: o.NullsFirst})
	}
	return indexuse.ForShape(t, shape, order, n.Limit != nil).Choose()
}

// reading describes a scan as the index choice needs it. A value that comes from an outer row is replaced by any value
// of its kind.
func (w *writer) reading(n *tree.Node) *reading {
	r := &reading{table: w.Tables[n.Scan.Table].Stored}
	values := make([]datum.Datum, len(n.Scan.Terms))
	for i, t := range n.Scan.Terms {
		var ok bool
		if values[i], ok = w.Value(t.Value); ok && !values[i].IsNull() && (t.Op != tree.In || values[i].Len() > 0) {
			continue
		}
		c, _ := r.table.AnyColumn(t.Column)
		if values[i] = datum.Zero(c.Type); t.Op == tree.In {
			values[i] = datum.List(values[i])
		}
	}
	r.filter = plan.TermFilter(n.Scan.Terms, values)
	for _, o := range n.Scan.Order {
		r.order = append(r.order, &exprv1.OrderBy{ColumnId: o.Column, Descending: o.Descending, NullsFirst: o.NullsFirst})
	}
	if n.Limit != nil {
		limit, _ := w.Value(n.Limit)
		r.limit = uint64(max(limit.AsInt(), 1))
	}
	return r
}
