package statement

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"google.golang.org/grpc"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/account"
	"github.com/kalamdb/kalamdb-go/services/query/internal/attempt"
	"github.com/kalamdb/kalamdb-go/services/query/internal/dml"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/transaction"
)

// The transaction of a request lives within it: BEGIN and COMMIT stand in one text. See package transaction for how it is kept together, and
// Transact for those whose statements come one by one.

// checkTransactions refuses a request whose transactions are not whole, or hold what a transaction cannot, before anything
// runs.
func checkTransactions(statements []sqlfront.Statement) error {
	open := -1
	for i, s := range statements {
		var err error
		switch s.(type) {
		case *sqlfront.Begin:
			if open >= 0 {
				err = dberr.New(dberr.InvalidOperation, "BEGIN: statement %d has already begun a transaction, which is still open", open+1)
			}
			open = i
		case *sqlfront.Commit, *sqlfront.Rollback:
			if open < 0 {
				err = dberr.New(dberr.InvalidOperation, "%s: there is no transaction; BEGIN must be in the same request", s.Command())
			}
			open = -1
		default:
			if open >= 0 && !transactional(s) && !defines(s) {
				err = notTransactional(s)
			}
		}
		if err != nil {
			return numbered(err, i, len(statements))
		}
	}
	if open >= 0 {
		return numbered(dberr.New(dberr.InvalidOperation, "the transaction is still open at the end of the request, so it was not run: "+
			"COMMIT or ROLLBACK must be in the same request"), open, len(statements))
	}
	return nil
}

func notTransactional(s sqlfront.Statement) error {
	switch s.(type) {
	case *sqlfront.CreateDatabase, *sqlfront.DropDatabase:
		return dberr.New(dberr.InvalidOperation, "%s cannot run inside a transaction block", s.Command()).
			With(dberr.FieldState, "25001").With(dberr.FieldApart, "yes")
	}
	return dberr.New(dberr.InvalidOperation, "%s cannot be part of a transaction, which takes SELECT, INSERT, UPDATE, DELETE, TRUNCATE, ACK, USE, and DDL for namespaces, tables, types, views, indexes, policies and topics", s.Command()).With(dberr.FieldApart, "yes")
}

func transactional(s sqlfront.Statement) bool {
	switch s := s.(type) {
	case *sqlfront.Select, *sqlfront.Insert, *sqlfront.Update, *sqlfront.Delete, *sqlfront.WithChanges, *sqlfront.Truncate, *sqlfront.UseNamespace, *sqlfront.Savepoint, *sqlfront.Ack:
		return true
	case *sqlfront.ExecuteAs:
		return transactional(s.Inner)
	}
	return false
}

// openTransaction is a transaction being run.
type openTransaction struct {
	*transaction.Transaction
	// interactive: results of its statements are sent before it commits.
	interactive bool
	// id is that of the command that makes its definitions. defining runs the statements once there are any, which they see.
	id       requestid.ID
	defining *Executor
	// written are the statements whose results the commit completes, in the order they were staged. writes has the statement of each write.
	written []writtenResult
	writes  []int
	// statement is the number of the one being run.
	statement int
	// saved are the savepoints, the newest last.
	saved []savepoint
	// records are what the audit log says of its definitions once they are made.
	records []definedRecord
	// restructured lists the changes that COMMIT authorizes again.
	restructured []restructuring
	// readOnly: it was begun to read only.
	readOnly bool
	// selects and returns say that the client is shown rows that were read, or written.
	selects, returns bool
}

// writtenResult is a result that lacks what only the commit knows: _seq and position.
type writtenResult struct {
	result    *queryv1.StatementResult
	committed func(*storagev1.WriteResponse) (*dml.Result, error)
}

// transact runs the statements from BEGIN to the COMMIT or ROLLBACK that ends it, again from the first when something
// they read has changed. failed is the position of the statement that err belongs to.
func (e *Executor) transact(ctx context.Context, c *call, id requestid.ID, begin int) (results []*queryv1.StatementResult, failed int, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, e.Limits.TransactionTimeout, dberr.New(dberr.Timeout,
		"the transaction ran longer than allowed (limit transaction_timeout, %s)", e.Limits.TransactionTimeout))
	defer cancel()
	number := 0
	err = e.attempts(ctx, c, func(attempt *call) error {
		number++
		attempt.transaction.id = id.Part(uint64(begin)).Derive(fmt.Appendf(nil, "define, attempt %d", number))
		results, failed, err = e.attempt(ctx, attempt, id, begin)
		return err
	})
	return results, failed, timeoutError(ctx, err)
}

// attempts runs a transaction until nothing that it read has changed meanwhile.
func (e *Executor) attempts(ctx context.Context, c *call, run func(*call) error) error {
	leave := func() {}
	defer func() { leave() }()
	attempts := 0
	return attempt.Rows(ctx, e.Catalog, func() error {
		if attempts++; attempts == 2 { // others change what it reads: from here on, one after the other
			turn, err := e.Writer.Queue(ctx, c.id)
			if err != nil {
				return err
			}
			leave = turn
		}
		attempt, left := *c, *c.bytesLeft
		attempt.bytesLeft = &left
		attempt.transaction = &openTransaction{Transaction: transaction.New(e.Now())}
		if err := run(&attempt); err != nil {
			return err
		}
		c.namespace, *c.bytesLeft = attempt.namespace, left
		return nil
	})
}

// attempt runs a transaction once.
func (e *Executor) attempt(ctx context.Context, c *call, id requestid.ID, begin int) ([]*queryv1.StatementResult, int, error) {
	var results []*queryv1.StatementResult
	for i := begin; ; i++ {
		s := c.parsed.statements[i]
		c.transaction.statement = i
		result, err := e.runWithin(requestid.With(ctx, id.Part(uint64(i))), c, s)
		if err != nil {
			return nil, c.transaction.blame(err, i), err
		}
		results = append(results, result)
		switch s.(type) {
		case *sqlfront.Commit, *sqlfront.Rollback:
			return results, i, nil
		}
	}
}

// A text with several statements is one transaction to PostgreSQL's clients. Ours cover one partition, so such a text may be several: a statement that cannot
// be a part of the one before it begins the next, or is run by itself.

// controls reports whether a statement says where a transaction begins or ends.
func controls(s sqlfront.Statement) bool {
	switch s.(type) {
	case *sqlfront.Begin, *sqlfront.Commit, *sqlfront.Rollback, *sqlfront.Savepoint:
		return true
	}
	return false
}

func (e *Executor) runTogether(ctx context.Context, c *call, id requestid.ID) (*queryv1.ExecuteResponse, error) {
	resp, all := &queryv1.ExecuteResponse{}, c.parsed.statements
	for i := 0; i < len(all); {
		results, failed, err := e.group(ctx, c, id, i)
		resp.Results = append(resp.Results, results...)
		switch {
		case err != nil && failed == 0:
			return nil, numbered(err, 0, len(all))
		case err != nil:
			resp.Error, resp.FailedStatement = dberr.ToMessage(err), uint32(failed+1)
			return resp, nil
		}
		i += len(results)
	}
	return resp, nil
}

// group runs statement i with those after it that can be one transaction with it. What only reads before anything is written is run by itself.
func (e *Executor) group(ctx context.Context, c *call, id requestid.ID, i int) (results []*queryv1.StatementResult, failed int, err error) {
	s := c.parsed.statements[i]
	_, reads := executed(s).(*sqlfront.Select)
	_, uses := s.(*sqlfront.UseNamespace)
	if !reads && !uses && i < len(c.parsed.statements)-1 && (transactional(s) || defines(s)) {
		limited, cancel := context.WithTimeoutCause(ctx, e.Limits.TransactionTimeout, dberr.New(dberr.Timeout,
			"the statements ran longer than allowed for one transaction (limit transaction_timeout, %s)", e.Limits.TransactionTimeout))
		defer cancel()
		err = e.attempts(limited, c, func(attempt *call) error {
			results, failed, err = e.attemptGroup(limited, attempt, id, i)
			return err
		})
		if err == nil || len(results) > 0 || dberr.FieldOf(err, dberr.FieldApart) == "" {
			return results, failed, timeoutError(limited, err)
		}
	}
	result, err := e.run(requestid.With(ctx, id.Part(uint64(i))), c, s)
	if err != nil {
		return nil, i, err
	}
	return []*queryv1.StatementResult{result}, i, nil
}

// attemptGroup runs the transaction once. When it fails, the results are those of the statements before the one that failed.
func (e *Executor) attemptGroup(ctx context.Context, c *call, id requestid.ID, begin int) ([]*queryv1.StatementResult, int, error) {
	t, own := c.transaction, id.Part(uint64(begin))
	t.id = own.Derive([]byte("define"))
	var results []*queryv1.StatementResult
	at := begin
	for ; at < len(c.parsed.statements); at++ {
		s := c.parsed.statements[at]
		if !transactional(s) && !defines(s) {
			break
		}
		t.statement = at
		before := t.point("")
		result, err := e.runWithin(requestid.With(ctx, id.Part(uint64(at))), c, s)
		if err != nil && at > begin && dberr.FieldOf(err, dberr.FieldApart) != "" {
			if err := t.back(before); err != nil {
				return results, at, err
			}
			break
		}
		if err != nil {
			return results, at, err
		}
		results = append(results, result)
	}
	if _, err := e.commit(requestid.With(ctx, own), c); err != nil {
		failed := t.blame(err, at-1)
		return results[:failed-begin], failed, err
	}
	return results, at, nil
}

// repeats reports whether the loop around the transaction is what repeats one of its statements. An interactive transaction has none: its statements are
// repeated one by one, but for a TRUNCATE that has kept the rows of one table when another one fails.
func (t *openTransaction) repeats(s sqlfront.Statement) bool {
	if t == nil || !t.interactive {
		return t != nil
	}
	truncate, ok := s.(*sqlfront.Truncate)
	return ok && len(truncate.Tables) > 1
}

// blame is the statement that an error of a COMMIT belongs to: storage says which of the writes it refused.
func (t *openTransaction) blame(err error, at int) int {
	n, convErr := strconv.Atoi(dberr.FieldOf(err, dberr.FieldWrite))
	if convErr != nil || n < 0 || n >= len(t.writes) {
		return at
	}
	return t.writes[n]
}

// noteResult remembers a result that the commit completes.
func (t *openTransaction) noteResult(r *dml.Result, result *queryv1.StatementResult) {
	if r.Committed != nil {
		t.written = append(t.written, writtenResult{result, r.Committed})
		for range r.Writes {
			t.writes = append(t.writes, t.statement)
		}
		t.returns = t.returns || r.Returning != nil
	}
}

// commit ends a transaction with effect.
func (e *Executor) commit(ctx context.Context, c *call) (*queryv1.StatementResult, error) {
	t := c.transaction
	if id := t.Identity(); t.interactive && id.ActorUserID != "" { // the account may have been erased since
		if _, err := account.TargetRole(ctx, e.Catalog, id.UserID); err != nil {
			return nil, err
		}
	}
	commit := e.Writer.Commit
	if t.defining != nil {
		commit = t.commitDefined
		if err := e.recheckSoleUser(ctx, c); err != nil {
			return nil, err
		}
	}
	resp, remembered, err := commit(ctx, t.Transaction, t.returns)
	if err != nil {
		return nil, err
	}
	if remembered && t.selects {
		return nil, dberr.New(dberr.ResultLost, "an earlier attempt of this request committed the transaction, but its results were lost "+
			"in transit: do not retry it, read the rows again")
	}
	for _, w := range t.written {
		if err := e.complete(c, w, resp); err != nil {
			return nil, dberr.New(dberr.ResultLost, "the transaction is committed, but a result cannot be shown: do not retry it, read the rows again: %w", err)
		}
	}
	return &queryv1.StatementResult{Message: "Transaction committed", Durability: resp.GetDurability(), Position: resp.GetPosition()}, nil
}

// complete puts the commit's answer into a statement's result. The rows are those it holds already with the _seq they
// have got, so they take no more of the request's budget.
func (e *Executor) complete(c *call, w writtenResult, resp *storagev1.WriteResponse) error {
	r, err := w.committed(resp)
	if err != nil {
		return err
	}
	again := *c
	again.transaction = nil
	left := e.Limits.ResultBytesMax
	again.bytesLeft = &left
	result, err := e.written(&again)(r, nil)
	if err != nil {
		return err
	}
	w.result.RowCount, w.result.Message, w.result.ArrowIpc = result.RowCount, result.Message, result.ArrowIpc
	w.result.Durability, w.result.Position = result.Durability, result.Position
	return nil
}

// rollback ends a transaction without effect. What its statements showed must have been so all the same.
func (e *Executor) rollback(ctx context.Context, c *call) (*queryv1.StatementResult, error) {
	if err := e.Writer.Confirm(ctx, c.transaction.Transaction); err != nil {
		return nil, err
	}
	return &queryv1.StatementResult{Message: "Transaction rolled back"}, nil
}

// A transaction whose statements come one by one has shown their results before it commits. So it cannot run again when something that it read has
// changed: COMMIT fails with Conflict, and the client begins again. Nothing is locked between two statements; what the transaction wrote waits in memory.

// TransactStream carries such a transaction.
type TransactStream = grpc.BidiStreamingServer[queryv1.TransactRequest, queryv1.TransactResponse]

// Describer describes a statement that is being prepared.
type Describer func(ctx context.Context, e *Executor, req *queryv1.DescribeRequest) (*queryv1.DescribeResponse, error)

// Checker calls run, which executes req, if the statement still has the columns that it was prepared with. e is the executor that the transaction uses.
type Checker func(ctx context.Context, e *Executor, req *queryv1.ExecuteRequest, run Run) (*queryv1.ExecuteResponse, error)

// Run executes a request.
type Run func(ctx context.Context, req *queryv1.ExecuteRequest) (*queryv1.ExecuteResponse, error)

// Transact runs one. The first statement is BEGIN. The transaction ends with COMMIT, ROLLBACK, an error or the client's departure; all but the first undo
// everything. A statement that comes later than transaction_timeout after BEGIN is refused.
func (e *Executor) Transact(stream TransactStream, describe Describer, checked Checker) error {
	ctx, cancel := context.WithTimeoutCause(stream.Context(), e.Limits.TransactionTimeout, dberr.New(dberr.Timeout,
		"the transaction was open longer than allowed (limit transaction_timeout, %s) and is rolled back", e.Limits.TransactionTimeout))
	defer cancel()
	t := interactive{e: e, open: &openTransaction{Transaction: transaction.New(e.Now()), interactive: true, id: requestid.New()}}
	t.open.ReadElsewhere()
	for !t.ended {
		req, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if ctx.Err() != nil {
			return timeoutError(ctx, ctx.Err())
		}
		out := &queryv1.TransactResponse{}
		if req.GetDescribe() != nil {
			out.Described, err = describe(ctx, t.open.on(e), req.GetDescribe())
		} else {
			out.Response, err = checked(ctx, t.open.on(e), req.GetRequest(), t.run)
		}
		apart := dberr.FieldOf(err, dberr.FieldApart) != ""
		if err != nil && !t.ended && (apart || len(t.open.saved) > 0) && ctx.Err() == nil { // the client may go on without the statement, or go back to a savepoint
			t.failed = t.failed || !apart
			out.Response, err = &queryv1.ExecuteResponse{Error: dberr.ToMessage(err)}, nil
		}
		if err != nil {
			return timeoutError(ctx, err)
		}
		out.Defines = t.open.defining != nil
		if err := stream.Send(out); err != nil {
			return err
		}
	}
	return nil
}

// interactive is one transaction's progress.
type interactive struct {
	e            *Executor
	open         *openTransaction
	begun, ended bool
	// failed: a statement has failed, so the client must go back to a savepoint, or end the transaction.
	failed bool
}

// run runs the statements of one text.
func (t *interactive) run(ctx context.Context, req *queryv1.ExecuteRequest) (*queryv1.ExecuteResponse, error) {
	t.e.awaitDatabase(ctx, req.GetNamespace())
	c, err := t.open.on(t.e).begin(catalog.IdentityFromProto(req.GetIdentity()), req.GetNamespace(), req.GetSql(), req.GetParams())
	if err != nil {
		return nil, err
	}
	c.transaction, c.consistency, c.maxStalenessMS, c.settings, c.declared = t.open, req.GetConsistency(), req.GetMaxStalenessMs(), req.GetSettings(), req.GetDeclaredColumns()
	if level := c.settings["transaction_isolation"]; level == "serializable" || level == "repeatable read" {
		if err := t.open.Isolate(); err != nil {
			return nil, err
		}
	}
	leave, err := t.e.Gate.Enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	id, resp := requestid.FromBytes(req.GetRequestId()), &queryv1.ExecuteResponse{}
	for i, s := range c.parsed.statements {
		result, err := t.next(requestid.With(ctx, id.Part(uint64(i))), c, s)
		if err != nil {
			return nil, numbered(err, i, len(c.parsed.statements))
		}
		resp.Results = append(resp.Results, result)
	}
	return resp, nil
}

func (t *interactive) next(ctx context.Context, c *call, s sqlfront.Statement) (*queryv1.StatementResult, error) {
	if err := t.admit(s); err != nil {
		return nil, err
	}
	if err := t.open.on(t.e).check(ctx, *c, s); err != nil {
		t.e.noteRefused(ctx, c, s, err)
		return nil, err
	}
	t.begun = true
	switch s.(type) {
	case *sqlfront.Rollback: // which never fails, whatever was read
		t.ended = true
		return &queryv1.StatementResult{Message: "Transaction rolled back", Command: s.Command(), AsUser: c.id.UserID}, nil
	case *sqlfront.Commit:
		t.ended = true
		t.open.written, t.open.returns = nil, false // their results were sent
		return t.e.run(ctx, c, s)
	}
	before := t.open.point("")
	result, err := t.e.runWithin(ctx, c, s)
	if err != nil {
		return nil, errors.Join(err, t.open.back(before)) // a statement has all of its effect, or none
	}
	t.failed = false
	return result, nil
}

// admit refuses a statement that cannot come next.
func (t *interactive) admit(s sqlfront.Statement) error {
	ends := false
	switch s.(type) {
	case *sqlfront.Begin:
		if !t.begun {
			return nil
		}
		return dberr.New(dberr.InvalidOperation, "BEGIN: a transaction is open already")
	case *sqlfront.Commit, *sqlfront.Rollback:
		ends = true
	}
	to, _ := s.(*sqlfront.Savepoint)
	switch {
	case t.failed && !ends && (to == nil || to.Action != sqlfront.SavepointBack):
		return dberr.New(dberr.InvalidOperation, "current transaction is aborted, commands ignored until end of transaction block")
	case t.ended:
		return dberr.New(dberr.InvalidOperation, "%s follows the end of the transaction in the same text: send it by itself", s.Command())
	case !t.begun:
		return dberr.New(dberr.InvalidOperation, "%s: there is no transaction in this session; start one with BEGIN", s.Command())
	case !ends && !transactional(s) && !defines(s):
		return notTransactional(s)
	}
	return nil
}

// savepoint is a moment of a transaction that its client may go back to.
type savepoint struct {
	name string
	at   transaction.Point
	// written and writes are the lengths of openTransaction's then, defined is the number of its definitions.
	written, writes, defined int
}

// point is the present moment.
func (t *openTransaction) point(name string) savepoint {
	return savepoint{name: name, at: t.Point(), written: len(t.written), writes: len(t.writes), defined: t.defined()}
}

// back undoes what the statements since then have written.
func (t *openTransaction) back(to savepoint) error {
	t.Back(to.at)
	t.written, t.writes = t.written[:min(to.written, len(t.written))], t.writes[:min(to.writes, len(t.writes))]
	return t.undefine(to.defined)
}

// setSavepoint runs SAVEPOINT, ROLLBACK TO and RELEASE.
func (t *openTransaction) setSavepoint(s *sqlfront.Savepoint) error {
	if t == nil {
		return dberr.New(dberr.InvalidOperation, "%s can only be used in transaction blocks", s.Action)
	}
	if s.Action == sqlfront.SavepointSet {
		if len(t.saved) == savepointsMax {
			return dberr.New(dberr.LimitExceeded, "a transaction has at most %d savepoints (limit savepoints_max): release some", savepointsMax)
		}
		t.saved = append(t.saved, t.point(s.Name))
		return nil
	}
	for i := len(t.saved) - 1; i >= 0; i-- { // a name may stand for several: the newest is meant
		if t.saved[i].name != s.Name {
			continue
		}
		if s.Action == sqlfront.SavepointRelease {
			t.saved = t.saved[:i]
			return nil
		}
		to := t.saved[i]
		t.saved = t.saved[:i+1]
		return t.back(to)
	}
	return dberr.New(dberr.NotFound, "savepoint \"%s\" does not exist", s.Name)
}

// savepointsMax bounds what a client that never releases any makes a transaction hold.
const savepointsMax = 10_000

// checkWritable refuses what changes something in a transaction that only reads.
func (e *Executor) checkWritable(c *call, s sqlfront.Statement) error {
	if c.settings["transaction_read_only"] != "on" && (c.transaction == nil || !c.transaction.readOnly) {
		return nil
	}
	switch s := executed(s).(type) {
	case *sqlfront.Select, *sqlfront.Begin, *sqlfront.Commit, *sqlfront.Rollback, *sqlfront.Savepoint, *sqlfront.UseNamespace, *sqlfront.Subscribe, *sqlfront.Explain:
		return nil
	case *sqlfront.Copy:
		if !s.From {
			return nil
		}
	}
	if d := e.definition(s); d != nil && d.rows != nil {
		return nil
	}
	return dberr.New(dberr.InvalidOperation, "cannot execute %s in a read-only transaction", s.Command())
}

var savepointMessages = map[string]string{sqlfront.SavepointSet: "Savepoint set", sqlfront.SavepointBack: "Rolled back to the savepoint", sqlfront.SavepointRelease: "Savepoint released"}
