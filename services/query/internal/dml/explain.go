package dml

// EXPLAIN binds a statement as its execution does, and describes how it would find its rows. Nothing is written.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/explain"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// ExplainUpdate describes Update.
func (w *Writer) ExplainUpdate(ctx context.Context, env *plan.Env, s *sqlfront.Update) ([]string, error) {
	c, err := w.bindUpdate(ctx, env, s, nil)
	if err != nil {
		return nil, err
	}
	return w.explainChange(ctx, "update ", c)
}

// ExplainDelete describes Delete.
func (w *Writer) ExplainDelete(ctx context.Context, env *plan.Env, s *sqlfront.Delete) ([]string, error) {
	c, err := w.newChange(ctx, env, &s.Change, catalog.PolicyDelete)
	if err == nil {
		err = c.bindResults(&s.Change, nil, nil)
	}
	if err != nil {
		return nil, err
	}
	return w.explainChange(ctx, "delete from ", c)
}

func (w *Writer) explainChange(ctx context.Context, verb string, c *change) ([]string, error) {
	t := c.table
	title := verb + explain.TableName(t)
	if c.engine {
		query, err := w.explainQuery(ctx, c.env, chooseQuery(c, c.sets))
		again := explain.Step("storage: scan "+explain.TableName(t), []string{"filter _seq between the lowest and the highest that the query returns"})
		return explain.Step(title, nil, query, again), err
	}
	var details []string
	if c.where != nil {
		condition, err := conditionText(c.where)
		if err != nil {
			return nil, err
		}
		details = append(details, "filter "+condition)
	}
	if c.byKey() && canGetRow(c.env, t) {
		return explain.Step(title, nil, keyLookup(t, details...)), nil
	}
	if t.Partitioned() {
		details = slices.Insert(details, 0, explain.Partitions(t, c.filter))
	}
	return explain.Step(title, nil, explain.Scan(t, c.filter, details...)), nil
}

func keyLookup(t *catalog.Table, details ...string) []string {
	return explain.Step("storage: primary key lookup in "+explain.TableName(t), details)
}

func conditionText(where *ast.Node) (string, error) {
	query := &pg.SelectStmt{TargetList: []*pg.Node{resultTarget(ast.Clone(where))}, Op: pg.SetOperation_SETOP_NONE,
		LimitOption: pg.LimitOption_LIMIT_OPTION_DEFAULT}
	text, err := ast.QueryText(&pg.Node{Node: &pg.Node_SelectStmt{SelectStmt: query}})
	return explain.Shortened(strings.TrimPrefix(text, "SELECT ")), err
}

// explainQuery describes a query as Runner.Select runs it.
func (w *Writer) explainQuery(ctx context.Context, env *plan.Env, query *sqlfront.Select) ([]string, error) {
	unpadded := *env
	unpadded.Unpadded = true
	return w.Runner.Explain(ctx, unpadded, query)
}

// ExplainInsert describes Insert.
func (w *Writer) ExplainInsert(ctx context.Context, env *plan.Env, s *sqlfront.Insert) ([]string, error) {
	p, err := prepare(w.Catalog.State(), env, s)
	if err != nil {
		return nil, err
	}
	source := []string{fmt.Sprintf("values: %d row(s)", len(s.Rows))}
	switch {
	case s.Select != nil:
		source, err = w.explainQuery(ctx, env, s.Select)
	case p.engine:
		source, err = w.explainQuery(ctx, env, p.valuesQuery(s))
	}
	title := "insert into " + explain.TableName(p.table)
	switch c := p.conflict; {
	case c == nil:
		return explain.Step(title, nil, source), err
	case !c.looks(env):
		return explain.Step(title, []string{"on conflict do nothing: storage skips the rows when it writes"}, source), err
	default:
		return explain.Step(title, []string{c.explainAction()}, source, c.explainLookup(env, s.Select == nil && len(s.Rows) == 1)), err
	}
}

func (c *conflict) explainAction() string {
	switch {
	case c.change == nil:
		return "on conflict do nothing"
	case c.change.engine:
		return "on conflict do update: one query for each conflicting row"
	}
	return "on conflict do update"
}

// explainLookup describes Writer.lookUp. The proposed rows are not computed, so any values of their types stand for them.
func (c *conflict) explainLookup(env *plan.Env, oneRow bool) []string {
	t := c.table
	if oneRow && c.byPrimaryKey() && canGetRow(env, t) {
		return keyLookup(t)
	}
	sample := proposal{values: make([]datum.Datum, len(t.Columns))}
	for _, key := range c.keys {
		for _, position := range key {
			sample.values[position] = datum.Zero(t.Columns[position].Type)
		}
		sample.keys = append(sample.keys, "("+joined(columnNames(t, key))+")")
	}
	if len(sample.keys) == 0 {
		return []string{"no lookup: the table has no unique key"}
	}
	return explain.Scan(t, c.filter([]proposal{sample}), "filter "+strings.Join(sample.keys, " or ")+" of the proposed rows")
}
