package statement

// Short reads come again and again with the same text. What is known of one that has run stays: the next request with its text skips parsing, checking
// and planning, and asks storage at once. Whatever is unusual about a request, or fails, goes the way of all statements, which knows what to say.

import (
	"context"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/exec"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/searchpath"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

const (
	// handlesMax bounds the short reads that are known, as many as there are plans.
	handlesMax = 2048
	// handleParamsMax is how many parameters one of them may have: their kinds are a part of its name.
	handleParamsMax = 32
)

// handle is a short read that has run.
type handle struct {
	query *sqlfront.Select
	read  *exec.Read
}

// handleName is what one handle serves: a text means other tables in another namespace, and other comparisons with values of other kinds.
type handleName struct {
	text, namespace string
	kinds           [handleParamsMax]datum.Kind
	params          int
	// declared: see plan.Env.
	declared bool
	// base64: a text may stand for BYTES. Statements in which one does have no handle.
	base64 bool
}

type handles = lru.Cache[handleName, *handle]

// nameOf is the name of a request's handle; nil when the request says more than a text and its values.
func nameOf(req *queryv1.ExecuteRequest, params []datum.Datum) *handleName {
	if req.GetIdentity().GetUserId() == "" || req.GetMaxRows() > 0 || req.GetMaxBytes() > 0 ||
		len(params) > handleParamsMax || len(req.GetSql()) > cachedTextBytesMax || len(req.GetSettings()) > 0 {
		return nil
	}
	name := &handleName{text: req.GetSql(), namespace: req.GetNamespace(), params: len(params), declared: req.GetDeclaredColumns()}
	for i, p := range params {
		name.kinds[i] = p.Kind()
		switch req.GetParams()[i].GetForm() {
		case queryv1.ParamForm_PARAM_FORM_UNSPECIFIED, queryv1.ParamForm_PARAM_FORM_INTERVAL:
		case queryv1.ParamForm_PARAM_FORM_BASE64, queryv1.ParamForm_PARAM_FORM_ARRAY:
			name.base64 = true
		default:
			return nil
		}
	}
	return name
}

// again answers a request whose text is known as a short read; nil when it has to go the way of all.
func (e *Executor) again(ctx context.Context, req *queryv1.ExecuteRequest, name *handleName, params []datum.Datum) *queryv1.ExecuteResponse {
	h, ok := e.handles.Get(*name)
	if !ok {
		return nil
	}
	path, err := searchpath.Of(e.Catalog.State(), req.GetNamespace())
	if err != nil || !sqlfront.Resolved(h.query, path.Names()) {
		return nil
	}
	id := catalog.IdentityFromProto(req.GetIdentity())
	if as := req.GetAsUser(); as != "" {
		var err error
		if id, err = e.actor(ctx, id, as, true); err != nil {
			return nil
		}
	}
	leave, err := e.Gate.Enter(ctx)
	if err != nil {
		return nil
	}
	defer leave()
	began := e.Now()
	limited, cancel := e.withTimeout(ctx)
	defer cancel()
	env := plan.Env{Identity: id, Namespace: path.Current, Params: params, NowUS: began.UnixMicro(),
		Consistency: req.GetConsistency(), MaxStalenessMS: req.GetMaxStalenessMs(), Declared: req.GetDeclaredColumns()}
	rows, err := e.Runner.Again(limited, &env, h.read, formOf(req.GetForm()))
	if err != nil || rows == nil || rows.GetRowCount() > e.Limits.RowsMax || len(rows.GetRows()) > e.Limits.ResultBytesMax {
		e.handles.Remove(*name)
		return nil
	}
	took := e.Now().Sub(began)
	if e.Observe != nil {
		e.Observe(h.query.Command(), took, nil)
	}
	if e.Limits.Slow > 0 && took >= e.Limits.Slow {
		e.noteSlow(ctx, &call{id: env.Identity, namespace: env.Namespace, params: params, now: began}, h.query, took, nil)
	}
	result := shortResult(rows, req.GetForm())
	result.Command, result.AsUser = h.query.Command(), env.Identity.UserID
	return &queryv1.ExecuteResponse{Results: []*queryv1.StatementResult{result}}
}

// short answers a short read; nil when the statement is none.
func (e *Executor) short(ctx context.Context, c *call, s *sqlfront.Select) (*queryv1.StatementResult, error) {
	env := c.env()
	rows, read, err := e.Runner.Short(ctx, &env, s, formOf(c.form))
	switch {
	case err != nil:
		return nil, err
	case rows == nil && c.form != nil && !c.anyStatement:
		return &queryv1.StatementResult{Large: true}, nil
	case rows == nil, rows.GetRowCount() > c.rowsMax:
		return nil, nil
	}
	if *c.bytesLeft -= len(rows.GetRows()); *c.bytesLeft < 0 {
		return nil, errResultBytes
	}
	if c.name != nil && read != nil && c.parsed.is(s) {
		e.handles.Add(*c.name, &handle{query: s, read: read})
	}
	return shortResult(rows, c.form), nil
}

func formOf(asked *storagev1.RowForm) *storagev1.RowForm {
	if asked == nil {
		return exec.ArrowForm
	}
	return asked
}

func shortResult(rows *storagev1.ReadResponse, asked *storagev1.RowForm) *queryv1.StatementResult {
	if asked == nil {
		return &queryv1.StatementResult{ArrowIpc: rows.GetRows(), RowCount: rows.GetRowCount()}
	}
	return &queryv1.StatementResult{Rows: rows.GetRows(), RowCount: rows.GetRowCount()}
}
