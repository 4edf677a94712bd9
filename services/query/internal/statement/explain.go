package statement

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	"github.com/kalamdb/kalamdb-go/internal/shardmap"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/storageclient"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

var explainLiveColumns = []catalog.Column{{ID: 1, Name: "property", Type: catalog.Type{Kind: catalog.Text}},
	{ID: 2, Name: "value", Type: catalog.Type{Kind: catalog.Text}}}

// explainSubscription says how a subscription would be served. One that is not supported is an answer too, with the
// reason.
func (e *Executor) explainSubscription(ctx context.Context, c *call, s *sqlfront.Subscribe) (*systemtable.Stream, error) {
	var rows [][]datum.Datum
	add := func(property, format string, args ...any) {
		rows = append(rows, []datum.Datum{datum.Text(property), datum.Text(fmt.Sprintf(format, args...))})
	}
	plan, err := e.Subscriptions.Bind(ctx, c.id, c.namespace, s.Select, s.Text())
	if dberr.Is(err, dberr.Unsupported) {
		add("supported", "no: %s", err)
		return systemtable.OneShot(explainLiveColumns, rows)
	}
	if err != nil {
		return nil, err
	}
	t, ok := e.Catalog.State().Tables[plan.GetTableId()]
	if plan.GetSystemTable() != nil {
		t = catalog.TableFromProto(plan.GetSystemTable())
	} else if !ok {
		return nil, dberr.New(dberr.TableNotFound, "relation \"%s.%s\" was dropped meanwhile", plan.GetNamespace(), plan.GetTable())
	}
	live, err := e.Live.ExplainSubscription(ctx, plan)
	if err != nil {
		return nil, err
	}
	add("supported", "yes")
	add("table", "%s (%s, version %d)", t.QualifiedName(), t.Kind, t.SchemaVersion)
	add("partition", "%s", partitionText(t, plan))
	add("columns", "%s", strings.Join(columnNames(t, plan), ", "))
	add("match_path", "%s", live.GetMatchPath())
	add("list", "%d of %d filters of the partition are evaluated for every change; %d subscriptions", live.GetListed(), live.GetFilters(), live.GetSubscriptions())
	add("resumable", "%s", resumableText(t, plan))
	if live.GetAges() {
		add("time", "rows are removed automatically when they no longer match; rows that begin to match over time arrive with their next change")
	}
	return systemtable.OneShot(explainLiveColumns, rows)
}

func partitionText(t *catalog.Table, plan *queryv1.SubscriptionPlan) string {
	rows := "all rows"
	switch {
	case t.Kind == catalog.SystemTable:
		return "all rows, polled and compared while the table has subscribers"
	case plan.GetShards() > 0:
		return fmt.Sprintf("all rows: %d partitions in %d shards", t.Partitions, len(partition.Shards(shardmap.Even(plan.GetShards()), t)))
	case t.Kind.PerUser():
		rows = "the rows of user " + plan.GetUserId()
	case t.Partitioned():
		rows = "the rows of one value of " + t.PartitionColumn().Name
	}
	return fmt.Sprintf("%s, shard %d", rows, plan.GetShard())
}

func resumableText(t *catalog.Table, plan *queryv1.SubscriptionPlan) string {
	if plan.GetResult() != nil {
		return "with the whole result again"
	}
	if t.Kind == catalog.SystemTable {
		return "with all rows again"
	}
	if t.Kind == catalog.StreamTable {
		return "yes, from the changes that the table still holds in memory"
	}
	return "yes, from any _seq that the change log holds"
}

// columnNames are the columns asked for; the key and _seq are delivered in any case.
func columnNames(t *catalog.Table, plan *queryv1.SubscriptionPlan) []string {
	var names []string
	for _, c := range plan.GetResult().GetColumns() {
		names = append(names, c.GetName())
	}
	for _, id := range append(plan.GetColumnIds(), plan.GetResult().GetFirst().GetColumnIds()...) {
		if col, ok := t.AnyColumn(id); ok {
			names = append(names, col.Name)
		}
	}
	return append(names, "_seq")
}

// explainAnalyze runs a statement, a change with all its effects, and says what each scan has read and how long it took.
func (e *Executor) explainAnalyze(ctx context.Context, c *call, s *sqlfront.Explain) (*systemtable.Stream, error) {
	var lines []string
	if query, ok := s.Inner.(*sqlfront.Select); ok {
		var err error
		if lines, err = e.Runner.Explain(ctx, c.env(), query); err != nil {
			return nil, err
		}
	}
	measured, measures := storageclient.Measure(ctx)
	began := time.Now()
	result, err := e.dispatch(measured, c, s.Inner)
	if err != nil {
		return nil, err
	}
	took := time.Since(began)
	state := e.Catalog.State()
	for _, scan := range measures.Scans() {
		name := "a dropped table"
		if t, ok := state.Tables[scan.Table]; ok {
			name = t.QualifiedName()
		}
		line := fmt.Sprintf("read %s, shard %d: %d row(s)", name, scan.Shard, scan.Rows)
		if scan.Took > 0 {
			line += " in " + milliseconds(scan.Took)
		}
		lines = append(lines, line)
	}
	what := "row(s)"
	if result.GetTruncated() {
		what = "row(s), the most that a result shows,"
	}
	return explained(append(lines, fmt.Sprintf("%s: %d %s in %s", s.Inner.Command(), result.GetRowCount(), what, milliseconds(took))))
}

func milliseconds(d time.Duration) string {
	return fmt.Sprintf("%.3f ms", float64(d)/float64(time.Millisecond))
}
