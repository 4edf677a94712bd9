package dml

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/rowwrite"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/explain"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// EXPLAIN binds a statement as its execution does, and describes how it would find its rows. Nothing is written.

// Explain describes an INSERT, UPDATE or DELETE.
func (w *Writer) Explain(ctx context.Context, env *plan.Env, s sqlfront.Statement) ([]string, error) {
	state := w.Catalog.State()
	p, err := w.newPrepared(ctx, state, env, s)
	if err != nil {
		return nil, err
	}
	r := &running{prepared: p, writer: w, state: state, env: env, rowsEnv: env, sent: NewSent()}
	beside := r.atLeader()
	if beside {
		req, err := w.Runner.WriteRequest(ctx, state, env, p.rows)
		if err != nil {
			return nil, err
		}
		beside = req != nil
	}
	rows, err := w.Runner.ExplainWrite(ctx, state, env, p.rows, beside)
	if err != nil {
		return nil, err
	}
	if insert, ok := s.(*sqlfront.Insert); ok {
		return r.explainInsert(ctx, insert, rows, beside)
	}
	title := "update "
	if p.operation == storagev1.Operation_OPERATION_DELETE {
		title = "delete from "
	}
	return explain.Step(title+explain.TableName(p.table), nil, rows), nil
}

// explainInsert describes an INSERT. rows describes the plan of ON CONFLICT and RETURNING.
func (r *running) explainInsert(ctx context.Context, s *sqlfront.Insert, rows []string, beside bool) (_ []string, err error) {
	source := []string{fmt.Sprintf("values: %d row(s)", len(s.Rows))}
	if s.Select != nil {
		source, err = r.writer.Runner.Explain(ctx, r.sourceEnv(r.env), s.Select)
	} else if r.values != nil && len(r.Values.Tables) > 0 {
		source, err = r.writer.Runner.ExplainWrite(ctx, r.state, r.env, r.values, false)
	}
	inputs := [][]string{source}
	var details []string
	switch {
	case r.Plan.Write.Conflict == nil:
	case !r.looks(r.env):
		details = []string{"on conflict do nothing: storage skips the rows when it writes"}
	case len(r.Plan.Write.Sets) == 0:
		details, inputs = []string{"on conflict do nothing"}, append(inputs, r.explainLookup(beside))
	default:
		details, inputs = []string{"on conflict do update"}, append(inputs, r.explainLookup(beside))
	}
	if len(r.Tables) > 0 {
		inputs = append(inputs, rows)
	}
	return explain.Step("insert into "+explain.TableName(r.table), details, inputs...), err
}

// explainLookup describes how conflicting rows are found. The proposed rows are not computed, so any values of their
// types stand for them.
func (r *running) explainLookup(beside bool) []string {
	t, c := r.table, &conflicts{Conflict: r.Plan.Write.Conflict, table: r.table}
	if len(c.Keys) == 0 {
		return []string{"no lookup: the table has no unique key"}
	}
	sample, names := make([]datum.Datum, len(t.Columns)), make([]string, len(c.Keys))
	for i, key := range c.Keys {
		names[i] = "(" + rowwrite.KeyText(t, key) + ")"
	}
	keys := strings.Join(names, " or ") + " of the proposed rows"
	if beside && (!t.Partitioned() || len(r.Rows) == 1) {
		return explain.Step("storage: unique key lookup in "+explain.TableName(t), []string{"by " + keys})
	}
	for _, position := range slices.Concat(c.Keys...) {
		sample[position] = datum.Zero(t.Columns[position].Type)
	}
	return explain.Scan(t, c.filter([][]datum.Datum{sample}), "filter "+keys)
}
