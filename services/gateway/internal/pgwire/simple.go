package pgwire

import (
	"context"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

// simple answers a Query message: a text with one statement, or several.
func (c *conn) simple(text string) error {
	c.dropPortal("")
	c.dropStatement("")
	ctx := c.begin()
	defer c.done()
	if err := c.admit(ctx); err != nil {
		return err
	}
	script, err := c.classify(ctx, &queryv1.PrepareRequest{Script: true, Run: true}, text, nil)
	switch {
	case err != nil:
		return located(err, text, 0)
	case script.GetTogether():
		return located(c.several(ctx, text, script.GetReadsSettings()), text, 0)
	case len(script.GetParts()) == 0:
		return located(c.single(ctx, text, script, false), text, 0)
	}
	for i, part := range script.GetParts() {
		sql, more := text[part.GetStart():part.GetEnd()], i < len(script.GetParts())-1
		resp, err := c.classify(ctx, &queryv1.PrepareRequest{Script: true, Run: !more}, sql, nil)
		if err == nil {
			err = c.single(ctx, sql, resp, more)
		}
		if err != nil {
			return located(err, sql, utf8.RuneCountInString(text[:part.GetStart()]))
		}
		if err := c.spill(); err != nil {
			return err
		}
	}
	return nil
}

// single answers one statement. more says that others follow, with which it is one transaction.
func (c *conn) single(ctx context.Context, text string, resp *queryv1.PrepareResponse, more bool) error {
	p, err := c.preparedOf(text, resp)
	if err != nil {
		return err
	}
	if len(p.params) > 0 {
		return dberr.New(dberr.InvalidSQL, "there is no parameter $%d", len(p.params)).With(fieldState, "42P02")
	}
	if p.columns != nil {
		c.send(described(p.columns, nil))
	}
	p.shape = nil // It was described just now.
	run := &portal{prepared: p, form: p.formOf(nil), firstStep: resp.GetStep()}
	if more && c.waits(run) {
		if err := c.beginImplicit(ctx); err != nil {
			return err
		}
	}
	return c.joined(ctx, run, 0)
}

// several runs a text with several statements, which are one transaction unless it says where one begins and ends.
func (c *conn) several(ctx context.Context, text string, readsSettings bool) error {
	settings, err := c.settingsFor(ctx, readsSettings)
	if err != nil {
		return err
	}
	resp, err := c.answer(ctx, &queryv1.ExecuteRequest{Sql: text, Together: true, Settings: settings})
	if err != nil {
		return err
	}
	size, err := c.reserveResults(resp.GetResults()...)
	if err != nil {
		return err
	}
	defer c.release(size)
	for _, r := range resp.GetResults() {
		if err := c.result(r); err != nil {
			return err
		}
	}
	return dberr.FromMessage(resp.GetError())
}

// result sends one of several results whole.
func (c *conn) result(r *queryv1.StatementResult) error {
	if len(r.GetArrowIpc()) == 0 {
		c.complete(r.GetCommand(), r.GetRowCount())
		return nil
	}
	if r.GetTruncated() {
		return errTruncated
	}
	rows, err := c.rowsOf(r.GetArrowIpc(), 0)
	if err != nil {
		return err
	}
	defer rows.close()
	c.send(described(rows.schema, nil))
	if _, err := rows.copyTo(newRowWriter(c, rows.schema, nil), 0); err != nil {
		return err
	}
	c.complete(r.GetCommand(), r.GetRowCount())
	return nil
}

var errTruncated = dberr.New(dberr.LimitExceeded, "the result has more rows than one request returns (query.rows_max); send the SELECT by itself, outside of a transaction")
