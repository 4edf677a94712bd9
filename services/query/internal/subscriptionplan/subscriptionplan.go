// Package subscriptionplan binds the SQL of a subscription: one table, a filter that the live role can
// evaluate on every change, and the columns to deliver, or the result that it keeps of the rows.
//
// The SQL of a subscription arrives with the identity that asks. What leaves is a plan that names the partition, and goes by way of the gateway to a
// live node.
package subscriptionplan

import (
	"cmp"
	"context"
	"slices"
	"time"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/rowpolicy"
	"github.com/kalamdb/kalamdb-go/services/query/internal/searchpath"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
	"github.com/kalamdb/kalamdb-go/services/query/internal/viewquery"
)

// Planner plans subscriptions.
type Planner struct {
	Catalog *catalogview.View
	Systems *systemtable.Tables
	Rules   *rowpolicy.Rules
	// Limits bound the text.
	Limits sqlfront.Limits
}

// Plan parses and binds the text of a subscription: a SELECT, or SUBSCRIBE TO.
func (p *Planner) Plan(ctx context.Context, id catalog.Identity, namespace, text string) (*queryv1.PlanSubscriptionResponse, error) {
	path, err := searchpath.Of(p.Catalog.State(), namespace)
	if err != nil {
		return nil, err
	}
	namespace = path.Current
	statements, err := sqlfront.ParseIn(text, p.Limits, path.Names())
	if err != nil {
		return nil, err
	}
	if len(statements) != 1 {
		return nil, dberr.New(dberr.InvalidSQL, "a subscription is one statement, and the SQL text contains %d", len(statements))
	}
	switch s := statements[0].(type) {
	case *sqlfront.Select:
		plan, err := p.Bind(ctx, id, namespace, s, s.Text())
		return &queryv1.PlanSubscriptionResponse{Plan: plan}, err
	case *sqlfront.Subscribe:
		plan, err := p.Bind(ctx, id, namespace, s.Select, s.Text())
		return &queryv1.PlanSubscriptionResponse{Plan: plan, LastRows: s.Options.LastRows, BatchSize: s.Options.BatchSize,
			FromSeq: s.Options.FromSeq, View: s.Options.View}, err
	}
	return nil, dberr.New(dberr.InvalidSQL, "a subscription is a SELECT or SUBSCRIBE TO, not %s", statements[0].Command())
}

// Bind checks a query against the rules of spec 4.1 and the caller's rights. text is shown by
// system.live.
func (p *Planner) Bind(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.Select, text string) (*queryv1.SubscriptionPlan, error) {
	if err := access.Can(id.Role, access.Subscribe); err != nil {
		return nil, err
	}
	state := p.Catalog.State()
	tree, views, err := viewquery.Merged(state, namespace, s.Tree)
	if err != nil {
		return nil, err
	}
	stmt := tree.Stmt.GetSelectStmt()
	if err := checkForm(stmt); err != nil {
		return nil, ofView(err, views)
	}
	ref := stmt.GetFromClause()[0].GetRangeVar()
	if v := viewquery.Named(state, namespace, ref); v != nil {
		return nil, dberr.New(dberr.Unsupported, "a live query of view %s can be SELECT * FROM %s only, as the view is more than columns and a condition of one table",
			catalog.ViewName(v), catalog.ViewName(v))
	}
	t, err := p.table(state, id, cmp.Or(ref.GetSchemaname(), namespace), ref.GetRelname())
	if err != nil {
		return nil, err
	}
	plan := &queryv1.SubscriptionPlan{Identity: catalog.IdentityToProto(id), TableId: t.ID,
		SchemaVersion: t.SchemaVersion, Sql: text, Namespace: t.Namespace, Table: t.Name, CatalogVersion: state.Version}
	scope := bind.RowScope{Input: bind.Input{State: state, Namespace: namespace, Identity: id}, Row: bind.Row{Table: t, Alias: alias(ref)},
		Source: tree, Clause: "a subscription"}
	if plan.Filter, err = filter(scope); err != nil {
		return nil, err
	}
	if err := p.applyPolicies(ctx, plan, id, t); err != nil {
		return nil, err
	}
	if t.Kind == catalog.SystemTable {
		plan.SystemTable, plan.Table = catalog.TableToProto(t), t.Name+forOldNodes
	} else if err := locate(plan, state, id, t); err != nil {
		return nil, err
	}
	if isKept(stmt) {
		return plan, ofView(keep(plan, t, scope), views)
	}
	plan.ColumnIds, err = projection(t, stmt.GetTargetList(), alias(ref))
	return plan, ofView(err, views)
}

// ofView says that what is refused stands in a view.
func ofView(err error, views []*catalogv1.View) error {
	if err == nil || len(views) == 0 || dberr.FieldOf(err, dberr.FieldLine) != "" {
		return err
	}
	return dberr.New(dberr.CodeOf(err), "view %s: %w", catalog.ViewName(views[len(views)-1]), err)
}

// applyPolicies puts what the policies of the table demand in front of the subscription's own condition.
func (p *Planner) applyPolicies(ctx context.Context, plan *queryv1.SubscriptionPlan, id catalog.Identity, t *catalog.Table) error {
	plan.Policies = t.RowSecurity != catalog.RowSecurityUnset // also where they do not count now: they may have until now
	seen, err := p.Rules.Seen(ctx, rowpolicy.Caller{Identity: id, NowUS: time.Now().UnixMicro(), Follows: true}, t, plan.GetFilter())
	if err != nil {
		return err
	}
	plan.Filter, plan.Memberships = predicate.And(seen.Filter, plan.GetFilter()), seen.Memberships
	return rowpolicy.CheckFollowable(p.Catalog.State(), t, seen)
}

// forOldNodes follows the name of a system table in a plan, from where only nodes take it that miss the table in their catalog: to say so.
const forOldNodes = " (a system table, which live nodes of an earlier version cannot follow)"

// table finds a table that the caller may read.
func (p *Planner) table(state *catalogview.State, id catalog.Identity, namespace, name string) (*catalog.Table, error) {
	if system, ok := p.Systems.Lookup(namespace, name); ok {
		if err := systemtable.CanRead(id, system); err != nil {
			return nil, err
		}
		if name == systemtable.AuditLog {
			return nil, dberr.New(dberr.Unsupported, "%s.%s cannot be subscribed to, as it is too large: poll for records newer than the last one you read", namespace, name)
		}
		if namespace != systemtable.System {
			return nil, dberr.New(dberr.Unsupported, "%s.%s cannot be subscribed to: its rows differ for each user; administrators subscribe to system.tables and system.columns",
				namespace, name)
		}
		return system.Definition(), nil
	}
	t, ok := state.Table(namespace, name)
	if !ok {
		return nil, dberr.New(dberr.TableNotFound, "relation \"%s.%s\" does not exist", namespace, name)
	}
	return t, access.Read(id, t)
}

// locate says what is followed: the partition that the condition names, or all of the table. Of several partitions that are named the others are followed
// in vain, but their changes cost little beside one more way for changes to come.
func locate(plan *queryv1.SubscriptionPlan, state *catalogview.State, id catalog.Identity, t *catalog.Table) error {
	place := partition.Home(state.Shards, t, id.UserID)
	if t.Partitioned() && t.RowSecurity == catalog.RowSecurityEnabled { // live nodes follow all of it, see spread.Alone
		plan.Shards = state.Shards.Shards()
		return nil
	}
	if t.Partitioned() {
		chosen, all, err := partition.Matching(t, plan.GetFilter())
		if err != nil {
			return err
		}
		if all || len(chosen) != 1 {
			plan.Shards = state.Shards.Shards()
			return nil
		}
		place = partition.At(state.Shards, t, chosen[0])
	}
	plan.Shard, plan.UserId = place.Shard, place.Owner
	return nil
}

// filter compiles WHERE once here, so that what the live role cannot evaluate is refused at once
// instead of never matching.
func filter(s bind.RowScope) (*exprv1.Expr, error) {
	where := s.Source.Stmt.GetSelectStmt().GetWhereClause()
	if where == nil {
		return nil, nil
	}
	e, _, err := s.Condition(where)
	if err == nil {
		err = checkDeleted(e, s.Table, s.Source)
	}
	return e, err
}

// checkDeleted refuses conditions that deleted rows may meet: a SELECT shows them then, and a subscription never has any. What only live rows meet,
// such as _deleted = false, means the same to both.
func checkDeleted(e *exprv1.Expr, t *catalog.Table, tree *ast.Tree) error {
	for _, c := range predicate.Conjuncts(e) {
		p, err := predicate.CompileFilter(c, t)
		if err != nil {
			return err
		}
		if !slices.Contains(p.Columns(), catalog.DeletedColumnID) || len(p.Columns()) == 1 && !meets(p, true) && meets(p, false) {
			continue
		}
		line, column := tree.Locate(deletedIn(tree.Stmt.GetSelectStmt().GetWhereClause()))
		return dberr.New(dberr.Unsupported, "line %d, column %d: a subscription has no deleted rows, so its condition cannot ask for %s: "+
			"leave it out; a row that is deleted later comes as a DELETE", line, column, catalog.DeletedColumn).At(line, column)
	}
	return nil
}

// meets reports whether a condition on nothing but _deleted holds for a value of it.
func meets(p *predicate.Program, deleted deletedOnly) bool {
	ok, err := p.Matches(&predicate.Env{}, deleted)
	return ok && err == nil
}

// deletedOnly is a row of which only _deleted is known.
type deletedOnly bool

// Column implements predicate.RowReader.
func (d deletedOnly) Column(uint32) datum.Datum { return datum.Bool(bool(d)) }

// deletedIn is where a condition names _deleted first.
func deletedIn(where *ast.Node) int32 {
	at := int32(-1)
	ast.Walk(where, func(m proto.Message) bool {
		if ref, ok := m.(*pg.ColumnRef); ok {
			name := ref.GetFields()[len(ref.GetFields())-1].GetString_().GetSval()
			if name == catalog.DeletedColumn && (at < 0 || ref.GetLocation() < at) {
				at = ref.GetLocation()
			}
		}
		return true
	})
	return at
}
