// Package rowpolicy decides which rows of a SHARED table with policies a caller sees and may write. It turns the policies that are for the caller into one
// filter, which every scan of the table has in front of its own (package exec), and into the conditions that new rows must meet, which the leader of the
// shard checks. Storage refuses a scan or a write that does not say that this was done.
//
// The conditions of policies are text in the catalog. condition.go reads them once for each version of a table. A subquery, such as the rooms that the
// caller is a member of, becomes a set of values: member.go finds what it asks for, and read.go reads it before the statement begins.
package rowpolicy

import (
	"context"
	"slices"
	"strings"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/storageclient"
)

const (
	// boundMax bounds the tables whose conditions are kept compiled.
	boundMax = 1024
	// valuesMax bounds the values of one subquery: a filter has room for as many as the longest IN list of a statement.
	valuesMax = 10_000
)

// Rules decides by the policies of the catalog. It is safe for concurrent use.
type Rules struct {
	catalog *catalogview.View
	storage *storageclient.Client
	bound   *lru.Cache[*catalog.Table, *bound]
}

// New makes rules.
func New(view *catalogview.View, storage *storageclient.Client) (*Rules, error) {
	kept, err := lru.New[*catalog.Table, *bound](boundMax)
	if err != nil {
		return nil, dberr.New(dberr.Internal, "make the cache of policies: %w", err)
	}
	return &Rules{catalog: view, storage: storage, bound: kept}, nil
}

// Caller is the account that a statement acts for, and the statement's time.
type Caller struct {
	catalog.Identity
	NowUS int64
	// Follows says that the rows which the answer is made of will be followed: see Seen.Memberships.
	Follows bool
}

// Seen is what a caller sees of a table.
type Seen struct {
	storageclient.Visible
	// Memberships are the rows of other tables that the filter was made of, for a caller that follows them.
	Memberships []*queryv1.Membership
}

// Nothing reports whether the policies hide every row, whatever its values are.
func (s *Seen) Nothing() bool { return isFalse(s.Filter) }

// Seen returns what the policies for SELECT let the caller see of t, among the rows that meet a condition, which may be nil. The condition makes both the reading
// and the filter shorter: of one room only the membership in it is read, and what is left is the condition itself.
func (r *Rules) Seen(ctx context.Context, c Caller, t *catalog.Table, where *exprv1.Expr) (*Seen, error) {
	if !t.Guards(c.Role) {
		return &Seen{}, nil
	}
	l := &look{rules: r, caller: c, state: r.catalog.State(), wanted: predicate.Terms(where, t)}
	filter, err := l.using(ctx, t, catalog.PolicySelect)
	return &Seen{Visible: storageclient.Visible{Decided: true, Filter: filter}, Memberships: l.read}, err
}

// CheckFollowable refuses what a live node could not keep up with: rows of other tables that count for a time only change nothing when it is over.
func CheckFollowable(state *catalogview.State, t *catalog.Table, seen *Seen) error {
	for _, m := range seen.Memberships {
		other := state.Tables[m.GetTableId()]
		if p, err := predicate.CompileFilter(m.GetFilter(), other); err == nil && p.TimeDependent() {
			return dberr.New(dberr.Unsupported, "%s cannot be subscribed to: its policies select rows of %s by the current time, so access can change without a write",
				t.QualifiedName(), other.QualifiedName())
		}
	}
	return nil
}

// Writes is what a caller may write to a table.
type Writes struct {
	// Using says which rows that are there the statement may change; nil: all.
	Using *predicate.Program
	// Filter is the condition of Using, for a leader that finds the rows itself.
	Filter *exprv1.Expr
	// Checks are what the policies demand of new rows.
	Checks []*storagev1.RowCheck
}

// Writes returns what the policies let the caller write to t by a command: INSERT, UPDATE or DELETE. reads says that the statement needs to see its new rows, as
// with RETURNING and always with UPDATE: then they must be rows that the caller sees.
func (r *Rules) Writes(ctx context.Context, c Caller, t *catalog.Table, command catalog.PolicyCommand, reads bool) (w Writes, err error) {
	if !t.Guards(c.Role) {
		return w, nil
	}
	l := &look{rules: r, caller: c, state: r.catalog.State()}
	if command != catalog.PolicyInsert {
		seen, err := l.using(ctx, t, catalog.PolicySelect)
		if err != nil {
			return w, err
		}
		using, err := l.using(ctx, t, command)
		if err != nil {
			return w, err
		}
		w.Filter = predicate.And(seen, using)
		if w.Using, err = predicate.CompileFilter(w.Filter, t); err != nil {
			return w, err
		}
	}
	if command == catalog.PolicyDelete {
		return w, nil
	}
	if w.Checks, err = l.checks(ctx, t, command, func(p *boundPolicy) *condition { return p.forNew() }); err != nil || !reads {
		return w, err
	}
	seen, err := l.checks(ctx, t, catalog.PolicySelect, func(p *boundPolicy) *condition { return p.using })
	w.Checks = append(w.Checks, seen...)
	return w, err
}

// look is the policies being applied for one caller.
type look struct {
	rules  *Rules
	caller Caller
	state  *catalogview.State
	// wanted are conditions that the rows meet which the caller asks for.
	wanted []predicate.Term
	// within are the tables whose policies are being applied, the outermost first.
	within []*catalog.Table
	read   []*queryv1.Membership
	// known are the results of the subqueries that were read, by what they ask for: policies repeat them.
	known map[string][]*exprv1.Expr
}

// using joins the conditions for rows that are there: one permissive policy must allow a row, and every restrictive one.
func (l *look) using(ctx context.Context, t *catalog.Table, command catalog.PolicyCommand) (*exprv1.Expr, error) {
	checks, err := l.checks(ctx, t, command, func(p *boundPolicy) *condition { return p.using })
	if err != nil {
		return nil, err
	}
	all := make([]*exprv1.Expr, len(checks))
	for i, c := range checks {
		all[i] = c.GetCondition()
	}
	if seen := both(all); !isTrue(seen) {
		return seen, nil
	}
	return nil, nil
}

// checks are the conditions for one command: that of the permissive policies together, and that of each restrictive one, by name.
func (l *look) checks(ctx context.Context, t *catalog.Table, command catalog.PolicyCommand, of func(*boundPolicy) *condition) ([]*storagev1.RowCheck, error) {
	b, err := l.rules.bind(l.state, t)
	if err != nil {
		return nil, err
	}
	if slices.Contains(l.within, t) {
		return nil, dberr.New(dberr.InvalidOperation, "infinite recursion detected in policy for relation \"%s\"", t.ShownName())
	}
	l.within = append(l.within, t)
	defer func() { l.within = l.within[:len(l.within)-1] }()
	var allowed []*exprv1.Expr
	var restrictive []*storagev1.RowCheck
	for i := range b.policies {
		p := &b.policies[i]
		if p.Command != catalog.PolicyAll && p.Command != command || !p.isFor(&l.caller) {
			continue
		}
		if p.err != nil {
			return nil, p.err
		}
		c := of(p)
		if c == nil {
			continue
		}
		e, err := l.resolve(ctx, c)
		if err != nil {
			return nil, err
		}
		if p.Restrictive {
			restrictive = append(restrictive, &storagev1.RowCheck{Condition: e, Policy: p.Name})
		} else {
			allowed = append(allowed, e)
		}
	}
	slices.SortFunc(restrictive, func(a, b *storagev1.RowCheck) int { return strings.Compare(a.GetPolicy(), b.GetPolicy()) })
	return append([]*storagev1.RowCheck{{Condition: either(allowed)}}, restrictive...), nil
}

// either is true when one of the conditions is.
func either(conditions []*exprv1.Expr) *exprv1.Expr {
	if slices.ContainsFunc(conditions, isTrue) {
		return truth
	}
	switch conditions = slices.DeleteFunc(conditions, isFalse); len(conditions) {
	case 0:
		return falsehood
	case 1:
		return conditions[0]
	}
	return predicate.Call("or", conditions...)
}

// both is true when all of the conditions are.
func both(conditions []*exprv1.Expr) *exprv1.Expr {
	if slices.ContainsFunc(conditions, isFalse) {
		return falsehood
	}
	if all := predicate.And(slices.DeleteFunc(conditions, isTrue)...); all != nil {
		return all
	}
	return truth
}
