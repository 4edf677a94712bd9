package bind

import (
	"cmp"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// groupingSetsMax is PostgreSQL's limit.
const groupingSetsMax = 4096

// keySets are grouping sets, as positions among the keys of an Aggregate.
type keySets [][]int

// groupingCall is a call of GROUPING, which can be computed once the keys are known.
type groupingCall struct {
	result *tree.Expr
	args   []*tree.Expr
}

// sets binds a list of terms of GROUP BY, and returns the product of their grouping sets.
func (g *grouping) sets(sel *selection, list []*pg.Node) (keySets, error) {
	product := keySets{nil}
	for _, n := range list {
		factor, err := g.termSets(sel, n)
		if err != nil {
			return nil, err
		}
		if len(product)*len(factor) > groupingSetsMax {
			return nil, errGroupingSets
		}
		var next keySets
		for _, left := range product {
			for _, right := range factor {
				if len(product)*len(factor) > 1 {
					if err := g.b.grow(len(left) + len(right)); err != nil {
						return nil, err
					}
				}
				next = append(next, append(slices.Clip(left), right...))
			}
		}
		product = next
	}
	return product, nil
}

var errGroupingSets = dberr.New(dberr.LimitExceeded, "too many grouping sets present (maximum %d)", groupingSetsMax).With(dberr.FieldState, "54001")

func (g *grouping) termSets(sel *selection, n *pg.Node) (keySets, error) {
	if row := n.GetRowExpr(); row != nil && row.GetRowFormat() == pg.CoercionForm_COERCE_IMPLICIT_CAST {
		return g.sets(sel, row.GetArgs())
	}
	set := n.GetGroupingSet()
	if set == nil {
		key, err := g.bindKey(sel, n)
		return keySets{{key}}, err
	}
	out := keySets{nil}
	if set.GetKind() == pg.GroupingSetKind_GROUPING_SET_SETS {
		out = nil
	}
	for _, part := range set.GetContent() {
		inner, err := g.termSets(sel, part)
		if err != nil {
			return nil, err
		}
		switch set.GetKind() {
		case pg.GroupingSetKind_GROUPING_SET_ROLLUP:
			if err := g.b.grow(len(out[0]) + len(inner[0])); err != nil {
				return nil, err
			}
			out = slices.Insert(out, 0, slices.Concat(out[0], inner[0]))
		case pg.GroupingSetKind_GROUPING_SET_CUBE:
			var doubled keySets
			for _, without := range out {
				if err := g.b.grow(len(without) + len(inner[0])); err != nil {
					return nil, err
				}
				doubled = append(doubled, slices.Concat(without, inner[0]), without)
			}
			out = doubled
		default:
			out = append(out, inner...)
		}
		if len(out) > groupingSetsMax {
			return nil, errGroupingSets
		}
	}
	return out, nil
}

// useSets makes the Aggregate group by several sets. Its last key then numbers them.
func (g *grouping) useSets(sets keySets, distinct bool) {
	for _, set := range sets {
		slices.Sort(set)
		if set = slices.Compact(set); !distinct || !slices.ContainsFunc(g.node.Sets, func(other []int) bool { return slices.Equal(set, other) }) {
			g.node.Sets = append(g.node.Sets, set)
		}
	}
	if len(g.node.Sets) == 1 {
		g.node.Sets = nil
		return
	}
	g.setNumber = g.b.newSlot(g.s.level, types.Int4)
	g.node.Keys, g.node.Slots = append(g.node.Keys, g.setNumber), append(g.node.Slots, g.setNumber.Slot)
}

func (b *binder) groupingFunc(s *scope, f *pg.GroupingFunc) (*tree.Expr, error) {
	if s.level.clause != "" {
		return nil, b.errorAt(dberr.InvalidSQL, "42803", f.GetLocation(), "grouping operations are not allowed in %s", s.level.clause)
	}
	args, err := b.exprs(s, f.GetArgs())
	if err != nil {
		return nil, err
	}
	for _, call := range s.level.groupings {
		if slices.EqualFunc(call.args, args, tree.Equal) {
			return call.result, nil
		}
	}
	result := b.newSlot(s.level, types.Int8)
	s.level.groupings = append(s.level.groupings, groupingCall{result, args})
	return result, nil
}

// withGroupings computes the calls of GROUPING above the Aggregate: a bit for each argument that the set leaves out.
func (g *grouping) withGroupings() (*tree.Node, error) {
	project := unary(tree.Project, g.node)
	for _, call := range g.s.level.groupings {
		masks := make([]datum.Datum, max(len(g.node.Sets), 1))
		for _, arg := range call.args {
			key := slices.IndexFunc(g.node.Keys, func(key *tree.Expr) bool { return tree.Equal(key, arg) })
			if key < 0 || len(call.args) > 31 {
				return nil, g.b.errorAt(dberr.InvalidSQL, "42803", -1, "arguments to GROUPING must be grouping expressions of the associated query level")
			}
			for i := range masks {
				mask := masks[i].AsInt() << 1
				if g.node.Sets != nil && !slices.Contains(g.node.Sets[i], key) {
					mask++
				}
				masks[i] = datum.Int(mask)
			}
		}
		position := cmp.Or(g.setNumber, tree.NewConst(datum.Int(1), types.Int4))
		mask, err := g.b.call("subscript", tree.NewConst(datum.List(masks...), types.ArrayOf(types.Int8)), position)
		if err != nil {
			return nil, err
		}
		project.Slots, project.Exprs = append(project.Slots, call.result.Slot), append(project.Exprs, mask)
	}
	if len(project.Slots) == 0 {
		return g.node, nil
	}
	return project, nil
}
