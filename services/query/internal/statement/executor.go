// Package statement runs requests: it parses the whole text, checks every statement's rights, and then
// executes the statements one after another.
//
// A request's text, parameters and identity arrive in executor.go, over HTTP, gRPC or Flight alike. It parses the text or finds it in the cache, checks
// the rights of all statements (check.go), waits for admission, and runs one statement after the other within its timeout. What runs a
// statement is decided in dispatch.go.
//
// It is one package because every file works on the private state of a running request: its caller, parameters,
// transaction and place in admission.
package statement

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/internal/audit"
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/lazyctx"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/account"
	"github.com/kalamdb/kalamdb-go/services/query/internal/admission"
	"github.com/kalamdb/kalamdb-go/services/query/internal/clusteradmin"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ddl"
	"github.com/kalamdb/kalamdb-go/services/query/internal/dml"
	"github.com/kalamdb/kalamdb-go/services/query/internal/exec"
	"github.com/kalamdb/kalamdb-go/services/query/internal/explain"
	"github.com/kalamdb/kalamdb-go/services/query/internal/fleet"
	"github.com/kalamdb/kalamdb-go/services/query/internal/listing"
	"github.com/kalamdb/kalamdb-go/services/query/internal/maintenance"
	"github.com/kalamdb/kalamdb-go/services/query/internal/searchpath"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/subscriptionplan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/topics"
)

// Fields of errors that only this package sets.
const (
	// FieldReason refines a code; ReasonParamsWithBatch is its value for parameters in a batch.
	FieldReason           = "reason"
	ReasonParamsWithBatch = "PARAMS_WITH_BATCH"
	// FieldStatement is the 1-based number of the statement that failed.
	FieldStatement = "statement"
)

// Limits bound a request; see the role's Config for their defaults.
type Limits struct {
	Parse sqlfront.Limits
	// RowsMax cuts a result; the result says so.
	RowsMax uint64
	// ResultBytesMax bounds the results of a request together.
	ResultBytesMax int
	// Timeout is a statement's, TransactionTimeout that of all from BEGIN to COMMIT.
	Timeout            time.Duration
	TransactionTimeout time.Duration
	// Slow is from when on a statement is logged; zero: none is.
	Slow time.Duration
}

// Config holds what statements are run with.
type Config struct {
	Limits        Limits
	Gate          *admission.Gate
	Catalog       *catalogview.View
	Live          *fleet.Nodes
	Runner        *exec.Runner
	DDL           *ddl.DDL
	Accounts      *account.Accounts
	Listings      *listing.Listings
	Writer        *dml.Writer
	Cluster       *clusteradmin.Admin
	Jobs          *maintenance.Jobs
	Topics        *topics.Topics
	Subscriptions *subscriptionplan.Planner
	Now           func() time.Time
	// Within makes an executor over another view of the catalog: that of a transaction with definitions.
	Within func(view *catalogview.View) (*Executor, error)
	// Observe is told of every statement that ended; it may be nil.
	Observe func(command string, took time.Duration, err error)
	// Logger is told of slow statements; it may be nil.
	Logger *slog.Logger
	// Audit is told of privileged and refused statements; it may be nil.
	Audit *audit.Log
}

// Executor runs requests.
type Executor struct {
	Config
	texts *textCache
	// resolvedTexts has the texts of requests in databases, by their search paths.
	resolvedTexts *textCache
	handles       *handles
	// late is the cause when a statement's time is over.
	late error
}

// New makes an executor.
func New(cfg Config) (*Executor, error) {
	texts, err := newTextCache(cfg.Limits.Parse)
	if err != nil {
		return nil, dberr.New(dberr.Internal, "make the cache of parsed texts: %w", err)
	}
	resolvedTexts, err := newTextCache(cfg.Limits.Parse)
	if err != nil {
		return nil, dberr.New(dberr.Internal, "make the cache of parsed texts: %w", err)
	}
	known, err := lru.New[handleName, *handle](handlesMax)
	if err != nil {
		return nil, dberr.New(dberr.Internal, "make the cache of short reads: %w", err)
	}
	late := dberr.New(dberr.Timeout, "the statement ran longer than allowed (limit statement_timeout, %s)", cfg.Limits.Timeout)
	return &Executor{Config: cfg, texts: texts, resolvedTexts: resolvedTexts, handles: known, late: late}, nil
}

// call is a request being run. EXECUTE AS USER runs its inner statement with a copy.
type call struct {
	id catalog.Identity
	// caller is who sent the request, whomever it runs as.
	caller    catalog.Identity
	namespace string
	// requested is the namespace or search path of the request, and path its meaning. text and unbound are the request
	// and its statements before they got the values of parameters. See searchpath.go.
	requested, text string
	path            searchpath.Path
	unbound         []sqlfront.Statement
	params          []datum.Datum
	// formed are the parameters as they came, when the column that one stands for decides what it means; see paramForms.
	formed []*queryv1.Param
	// name is that of the request's handle, nil when it has none; see short.go.
	name    *handleName
	rowsMax uint64
	// bytesLeft is what remains of the request's result budget.
	bytesLeft *int
	parsed    *parsed
	// now is the time of the statement being run, and sent what its attempts have written.
	now  time.Time
	sent *dml.Sent
	// form is how the rows of a short read are wanted, nil for Arrow. A SELECT that is no short read is not run then.
	form *storagev1.RowForm
	// anyStatement: with a form, such a SELECT is run all the same.
	anyStatement bool
	// of the reads
	consistency    storagev1.Consistency
	maxStalenessMS uint32
	// settings are those of the client's connection that the text asks for.
	settings map[string]string
	// declared and lease: see plan.Env.
	declared bool
	lease    *queryv1.RowLease
	// transaction is the one the statement belongs to; nil when it stands alone.
	transaction *openTransaction
}

// Execute runs a request. When the first statement fails, or none could start, the error is returned
// whole; a later statement's error stands in the response, beside the results before it.
func (e *Executor) Execute(ctx context.Context, req *queryv1.ExecuteRequest) (*queryv1.ExecuteResponse, error) {
	params, err := dml.Params(req.GetParams())
	if err != nil {
		return nil, err
	}
	name := nameOf(req, params)
	if name != nil {
		if resp := e.again(ctx, req, name, params); resp != nil {
			return resp, nil
		}
	}
	e.awaitDatabase(ctx, req.GetNamespace())
	c, err := e.begin(catalog.IdentityFromProto(req.GetIdentity()), req.GetNamespace(), req.GetSql(), req.GetParams())
	if err != nil {
		return nil, err
	}
	c.name = name
	if as := req.GetAsUser(); as != "" {
		if err := e.actAs(ctx, c, as); err != nil {
			e.auditRefusal(c, &sqlfront.ExecuteAs{User: as, Inner: c.parsed.statements[0]}, err)
			return nil, err
		}
	}
	if c.rowsMax = e.Limits.RowsMax; req.GetMaxRows() > 0 && req.GetMaxRows() < c.rowsMax {
		c.rowsMax = req.GetMaxRows()
	}
	if most := req.GetMaxBytes(); most > 0 {
		*c.bytesLeft = int(min(most, uint64(*c.bytesLeft)))
	}
	c.consistency, c.maxStalenessMS, c.settings, c.declared = req.GetConsistency(), req.GetMaxStalenessMs(), req.GetSettings(), req.GetDeclaredColumns()
	c.form, c.anyStatement, c.lease = req.GetForm(), req.GetAnyStatement(), req.GetLease()
	if err := e.checkAll(ctx, *c); err != nil {
		return nil, err
	}
	id := requestid.FromBytes(req.GetRequestId())
	if req.GetRepetition() {
		ctx = requestid.AsRepetition(ctx)
	}
	leave, err := e.Gate.Enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if req.GetTogether() && !slices.ContainsFunc(c.parsed.statements, controls) {
		return e.runTogether(ctx, c, id)
	}
	return e.runAll(ctx, c, id)
}

// runAll runs the request's statements until one fails. Those of a transaction succeed or fail together.
func (e *Executor) runAll(ctx context.Context, c *call, id requestid.ID) (*queryv1.ExecuteResponse, error) {
	resp := &queryv1.ExecuteResponse{}
	for i := 0; i < len(c.parsed.statements); {
		results, failed, err := e.step(ctx, c, id, i)
		if err != nil {
			if i == 0 {
				return nil, numbered(err, failed, len(c.parsed.statements))
			}
			resp.Error, resp.FailedStatement = dberr.ToMessage(err), uint32(failed+1)
			return resp, nil
		}
		resp.Results = append(resp.Results, results...)
		i += len(results)
	}
	return resp, nil
}

// step runs statement i, or the transaction that it begins.
func (e *Executor) step(ctx context.Context, c *call, id requestid.ID, i int) (results []*queryv1.StatementResult, failed int, err error) {
	s := c.parsed.statements[i]
	if _, ok := s.(*sqlfront.Begin); ok {
		return e.transact(ctx, c, id, i)
	}
	result, err := e.run(requestid.With(ctx, id.Part(uint64(i))), c, s)
	return []*queryv1.StatementResult{result}, i, err
}

// begin parses a request and checks what concerns it as a whole.
func (e *Executor) begin(id catalog.Identity, namespace, text string, params []*queryv1.Param) (*call, error) {
	if id.UserID == "" {
		return nil, dberr.New(dberr.Unauthenticated, "the request names no user")
	}
	bound, err := dml.Params(params)
	if err != nil {
		return nil, err
	}
	path, err := searchpath.Of(e.Catalog.State(), namespace)
	if err != nil {
		return nil, err
	}
	p, bound, err := e.parse(path, text, bound)
	if err != nil {
		return nil, err
	}
	if len(p.statements) == 0 {
		return nil, dberr.New(dberr.InvalidSQL, "the SQL text contains no statement")
	}
	if len(p.statements) > 1 && len(params) > 0 {
		return nil, dberr.New(dberr.InvalidArgument, "parameters are allowed with one statement only, and the SQL text contains %d",
			len(p.statements)).With(FieldReason, ReasonParamsWithBatch)
	}
	if n := p.statements[0].Params(); len(params) > n { // one that is not used was meant to be: '$1' is text
		return nil, dberr.New(dberr.InvalidArgument, "%d parameters were given, and the statement has %d: $1 is a parameter, but '$1' is a string", len(params), n)
	}
	unbound := p.statements
	if p, err = p.bound(text, bound); err != nil {
		return nil, err
	}
	left := e.Limits.ResultBytesMax
	return &call{id: id, caller: id, namespace: path.Current, requested: namespace, path: path, text: text, unbound: unbound,
		params: bound, formed: formed(params), rowsMax: e.Limits.RowsMax, bytesLeft: &left, parsed: p, now: e.Now()}, nil
}

// parse parses a text. An INSERT of plain literals is parsed as one with parameters, which the cache
// knows from the last time; when the parser does not like that form, it sees the text itself.
func (e *Executor) parse(path searchpath.Path, text string, params []datum.Datum) (*parsed, []datum.Datum, error) {
	if len(params) == 0 && len(text) <= templateBytesMax {
		if t, literals, ok := template(text); ok {
			if p, err := e.parseIn(path, t); err == nil {
				return p, literals, nil
			}
		}
	}
	p, err := e.parseIn(path, text)
	return p, params, err
}

// run executes one statement within its timeout.
func (e *Executor) run(ctx context.Context, c *call, s sqlfront.Statement) (*queryv1.StatementResult, error) {
	began := e.Now()
	ctx, cancel := e.withTimeout(ctx)
	defer cancel()
	c.now, c.sent = began, dml.NewSent()
	c.sent.Output = c.output()
	s, err := e.resolve(ctx, c, s)
	if err != nil {
		e.noteRefused(ctx, c, s, err)
		return nil, err
	}
	record := e.record(c, s)
	result, err := e.executeInPath(record.inContext(ctx), c, s)
	err = timeoutError(ctx, err)
	took := e.Now().Sub(began)
	if e.Observe != nil {
		e.Observe(s.Command(), took, err)
	}
	e.noteSlow(ctx, c, s, took, err)
	e.noteCommand(ctx, c, s, err)
	e.audit(c, s, record, err)
	if err != nil {
		return nil, err
	}
	result.Command = s.Command()
	if result.AsUser == "" {
		result.AsUser = c.id.UserID
	}
	return result, nil
}

// withTimeout bounds one statement. The cause tells the statement's timeout from the caller's.
func (e *Executor) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	limited := lazyctx.WithTimeoutCause(ctx, e.Limits.Timeout, e.late)
	return limited, limited.Cancel
}

// timeoutError returns what ended ctx, when that is why a statement failed.
func timeoutError(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	var cause *dberr.Error
	if errors.As(context.Cause(ctx), &cause) {
		return cause
	}
	return err
}

// numbered says which statement of several failed.
func numbered(err error, i, of int) error {
	if of == 1 {
		return err
	}
	n := strconv.Itoa(i + 1)
	wrapped := dberr.New(dberr.CodeOf(err), "statement %s: %w", n, err).With(FieldStatement, n)
	for key, value := range dberr.FieldsOf(err) {
		wrapped = wrapped.With(key, value)
	}
	return wrapped
}

// noteSlow logs a statement about rows that took long, and what would make it faster.
func (e *Executor) noteSlow(ctx context.Context, c *call, s sqlfront.Statement, took time.Duration, err error) {
	if e.Logger == nil || e.Limits.Slow <= 0 || took < e.Limits.Slow || !transactional(s) {
		return
	}
	attrs := []any{"statement", sqlfront.Loggable(s.Text()), "took", took, "namespace", c.namespace}
	if err != nil {
		attrs = append(attrs, "code", dberr.CodeOf(err))
	}
	if as, ok := s.(*sqlfront.ExecuteAs); ok {
		s = as.Inner
	}
	if query, ok := s.(*sqlfront.Select); ok {
		lines, _ := e.Runner.Explain(ctx, c.env(), query) // one that cannot be planned any more has no hint
		for _, line := range lines {
			if hint, ok := strings.CutPrefix(line, explain.HintPrefix); ok {
				attrs = append(attrs, "hint", hint)
			}
		}
	}
	e.Logger.WarnContext(ctx, "slow statement", attrs...)
}

// noteCommand logs what changed accounts, tables, storages and the like, and what was tried. The text has no values, so no password.
func (e *Executor) noteCommand(ctx context.Context, c *call, s sqlfront.Statement, err error) {
	if e.Logger == nil || transactional(s) || e.command(s) == nil {
		return
	}
	e.note(ctx, slog.LevelInfo, "command", c, s.Text(), err)
}

// noteRefused logs that the caller lacks the right to a statement.
func (e *Executor) noteRefused(ctx context.Context, c *call, s sqlfront.Statement, err error) {
	e.auditRefusal(c, s, err)
	if e.Logger != nil && dberr.Is(err, dberr.PermissionDenied) {
		e.note(ctx, slog.LevelWarn, "permission denied", c, s.Text(), err)
	}
}

func (e *Executor) note(ctx context.Context, level slog.Level, what string, c *call, text string, err error) {
	attrs := []any{"user", c.id.UserID, "statement", sqlfront.Loggable(text)}
	if c.id.ActorUserID != "" {
		attrs = append(attrs, "actor", c.id.ActorUserID)
	}
	if err != nil {
		attrs = append(attrs, "code", dberr.CodeOf(err))
	}
	e.Logger.Log(ctx, level, what, attrs...)
}

// record is what the audit log says of a statement; nil for those that it does not have: reading and writing one's own rows.
type record struct {
	audit.Record
	// waits for the command that the statement sends to the catalog, if it is one that does.
	waits *audit.Pending
}

func (r *record) inContext(ctx context.Context) context.Context {
	if r == nil || r.waits == nil {
		return ctx
	}
	return audit.NewContext(ctx, r.waits)
}

func (e *Executor) record(c *call, s sqlfront.Statement) *record {
	if explained, ok := s.(*sqlfront.Explain); ok {
		s = explained.Inner
	}
	as, acts := s.(*sqlfront.ExecuteAs)
	switch {
	case acts:
		return &record{Record: audit.By(c.caller, audit.ExecuteAs, s.Command()).About(as.User)}
	case c.id.ActorUserID != "":
		return &record{Record: audit.By(c.caller, audit.ExecuteAs, s.Command()).About(c.id.UserID)}
	case transactional(s) || controls(s) || !e.privileged(s):
		return nil
	}
	what := auditedStatement(c, s)
	what.Details = sqlfront.Loggable(s.Text())
	return &record{what, e.Audit.Wait(what)}
}

func auditedStatement(c *call, s sqlfront.Statement) audit.Record {
	return audit.By(c.caller, strings.ReplaceAll(s.Command(), " ", "_"), sqlfront.TargetOf(s, c.namespace)).About(sqlfront.SubjectOf(s))
}

// privileged reports whether a statement changes definitions or accounts, or shows what users do not see.
func (e *Executor) privileged(s sqlfront.Statement) bool {
	if _, restores := s.(*sqlfront.RestoreUser); restores || e.command(s) != nil {
		return true
	}
	d := e.list(s)
	return d != nil && access.Can(catalog.RoleUser, d.right) != nil
}

// audit notes how a statement ended. What a transaction has defined waits for its COMMIT.
func (e *Executor) audit(c *call, s sqlfront.Statement, r *record, err error) {
	switch {
	case r == nil:
		e.auditRefusal(c, s, err)
	case err != nil:
		e.Audit.Add(r.With(err))
	case r.waits != nil && r.waits.Stored:
	case c.transaction != nil && defines(s):
		c.transaction.records = append(c.transaction.records, definedRecord{r.Record, c.transaction.defined()})
	default:
		e.Audit.Add(r.Record)
	}
}

// auditRefusal notes a statement that the caller has no right to.
func (e *Executor) auditRefusal(c *call, s sqlfront.Statement, err error) {
	if !dberr.Is(err, dberr.PermissionDenied) {
		return
	}
	what := auditedStatement(c, s).With(err)
	if _, acts := s.(*sqlfront.ExecuteAs); acts {
		what.Action, what.Target = audit.ExecuteAsDenied, s.Command()
	} else if c.id.ActorUserID != "" {
		what.Subject = c.id.UserID
	}
	what.Details = sqlfront.Loggable(s.Text())
	e.Audit.Add(what)
}
