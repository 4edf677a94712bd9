package predicate

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// Cover is a way to find a filter by a row's values: in every row for which the filter is TRUE at least one
// of the ranges holds the value of its column. A cover without ranges is that of a filter nothing matches.
type Cover []Range

// coverMax bounds the ranges and points of a cover: an OR with more arms is cheaper to evaluate than to keep.
const coverMax = 1024

// Covers finds the covers of a filter: one for each column that its ANDs bound by constants, and for each OR
// whose arms all have one. There may be none. What depends on the time or the user bounds nothing.
func Covers(filter *exprv1.Expr, t *catalog.Table) []Cover {
	return (&reader{table: t}).covers(filter, 0)
}

func (r *reader) covers(filter *exprv1.Expr, depth int) []Cover {
	t := r.table
	if depth >= DepthMax {
		return nil
	}
	var out []Cover
	var ranges []Range
	for _, e := range Conjuncts(filter) {
		if e.GetCall().GetName() == "or" {
			if c, ok := r.coverOr(e.GetCall().GetArgs(), depth+1); ok {
				out = append(out, c)
			}
			continue
		}
		for _, term := range r.termsOf(e) {
			if len(term.Values) == 0 {
				return []Cover{{}}
			}
			ranges = restrictColumn(ranges, term)
		}
	}
	for i := range ranges {
		r := &ranges[i]
		if r.finish(); r.Empty {
			return []Cover{{}}
		}
		if col, ok := t.AnyColumn(r.Column); ok && col.Type.Kind != catalog.Embedding && len(r.Points) <= coverMax {
			out = append(out, Cover{*r})
		}
	}
	return out
}

func restrictColumn(ranges []Range, term Term) []Range {
	i := slices.IndexFunc(ranges, func(r Range) bool { return r.Column == term.Column })
	if i < 0 {
		i = len(ranges)
		ranges = append(ranges, Range{Column: term.Column})
	}
	ranges[i].restrict(term)
	return ranges
}

// coverOr joins the best covers of the arms; ok is false when an arm has none.
func (r *reader) coverOr(arms []*exprv1.Expr, depth int) (all Cover, ok bool) {
	size := 0
	for _, arm := range arms {
		of := r.covers(arm, depth)
		if len(of) == 0 {
			return nil, false
		}
		best := slices.MinFunc(of, func(a, b Cover) int { return a.width() - b.width() })
		all = append(all, best...)
		for _, r := range best {
			size += max(len(r.Points), 1)
		}
		if size > coverMax {
			return nil, false
		}
	}
	return all, true
}

// width ranks a cover by how much it lets through: the least for points, the most for ranges with an open end.
func (c Cover) width() int {
	widest := 0
	for _, r := range c {
		switch {
		case r.Points != nil:
		case r.Low.Set && r.Top.Set:
			widest = max(widest, 1)
		default:
			widest = max(widest, 2)
		}
	}
	return widest
}

// Form says what a range was made of: "equality", "prefix" or "range".
func (r *Range) Form() string {
	switch {
	case r.Points != nil:
		return "equality"
	case r.Low.Set && r.Top.Set && r.Low.Value.Kind() == datum.KindText && r.Low.Inclusive && !r.Top.Inclusive:
		if next, ok := afterPrefix(r.Low.Value.AsText()); ok && next == r.Top.Value.AsText() {
			return "prefix"
		}
	}
	return "range"
}

// WithSession replaces CURRENT_USER and CURRENT_ROLE by what they are in env, so that they count as constants.
func WithSession(e *exprv1.Expr, env *Env) *exprv1.Expr {
	return withKnown(e, func(name string) *exprv1.Expr {
		switch name {
		case "current_user":
			return Cast(Literal(datum.Text(env.UserID)), catalog.Type{Kind: catalog.Text})
		case "current_role":
			return Cast(Literal(datum.Text(env.Role.String())), catalog.Type{Kind: catalog.Text})
		}
		return nil
	}, 0)
}

// WithStatement replaces what is the same for all rows of a statement, the time included.
func WithStatement(e *exprv1.Expr, env *Env) *exprv1.Expr {
	return withKnown(WithSession(e, env), func(name string) *exprv1.Expr {
		switch name {
		case "now":
			return Literal(datum.Timestamp(env.NowUS))
		case "current_date":
			days, _ := datum.SplitTimestamp(env.NowUS)
			return Literal(datum.Date(days))
		}
		return nil
	}, 0)
}

// withKnown replaces the calls that known has a value for.
func withKnown(e *exprv1.Expr, known func(name string) *exprv1.Expr, depth int) *exprv1.Expr {
	call := e.GetCall()
	if call == nil || depth >= DepthMax {
		return e
	}
	if value := known(call.GetName()); value != nil {
		return value
	}
	for i, a := range call.GetArgs() {
		changed := withKnown(a, known, depth+1)
		if changed == a {
			continue
		}
		args := slices.Clone(call.GetArgs())
		args[i] = changed
		for j := i + 1; j < len(args); j++ {
			args[j] = withKnown(args[j], known, depth+1)
		}
		return Call(call.GetName(), args...)
	}
	return e
}
