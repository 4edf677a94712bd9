package dml

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/rowwrite"
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/rowpolicy"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/transaction"
)

// One attempt of a statement begins here. It gets its plan (prepared.go) and the caller's policies, and then goes to
// insert.go or change.go.

// running is one attempt of a statement.
type running struct {
	*prepared
	writer *Writer
	state  *catalogview.State
	// env is the statement's, and rowsEnv the one for the plan prepared.rows.
	env, rowsEnv *plan.Env
	sent         *Sent
	config       rowwrite.Config
	// using is the condition of config.Using.
	using *exprv1.Expr
	// declined says that a leader has answered Unsupported. The router may have sent the request to another one before.
	declined bool
}

// Run executes an INSERT, UPDATE or DELETE once. plans may be nil.
func (w *Writer) Run(ctx context.Context, env *plan.Env, s sqlfront.Statement, plans *Plans, sent *Sent) (*Result, error) {
	state := w.Catalog.State()
	p, err := w.prepare(ctx, state, env, s, plans)
	if err != nil {
		return nil, err
	}
	r := &running{prepared: p, writer: w, state: state, env: env, rowsEnv: p.rows.Env(env), sent: sent}
	if env.Consistency > storagev1.Consistency_CONSISTENCY_LINEARIZABLE { // a row that is not the newest could not be changed
		fresh := *r.rowsEnv
		fresh.Consistency, fresh.MaxStalenessMS, r.rowsEnv = storagev1.Consistency_CONSISTENCY_LINEARIZABLE, 0, &fresh
	}
	if err := r.configure(ctx); err != nil {
		return nil, err
	}
	if insert, ok := s.(*sqlfront.Insert); ok {
		return r.insert(ctx, insert)
	}
	return r.change(ctx)
}

// configure describes the statement's rows for a batch.
func (r *running) configure(ctx context.Context) error {
	id := r.env.Identity
	r.config = rowwrite.Config{Table: r.table, Identity: id, Shards: r.state.Shards, CatalogVersion: r.state.Version, Operation: r.operation,
		Returns: r.returning != nil, Env: predicate.Env{Context: ctx, IDs: r.writer.NextID, NowUS: r.env.NowUS, UserID: id.UserID, Role: id.Role}, Fill: r.fillDefaults}
	if r.env.Transaction != nil {
		r.config.Staged = transaction.IsStaged
	}
	if asked := r.env.Lease; asked != nil && r.operation == storagev1.Operation_OPERATION_UPDATE {
		status, err := bind.WritableColumn(r.table, asked.GetColumn())
		if err != nil {
			return err
		}
		r.config.Lease = &storagev1.Lease{ColumnId: r.table.Columns[status].ID, Ms: asked.GetMs(), Writer: asked.GetWriter()}
	}
	if !r.table.Guards(id.Role) {
		return nil
	}
	return r.applyPolicies(ctx)
}

func (r *running) applyPolicies(ctx context.Context) error {
	allowed := func(command catalog.PolicyCommand, reads bool) (rowpolicy.Writes, error) {
		return r.writer.Runner.Policies.Writes(ctx, rowpolicy.Caller{Identity: r.env.Identity, NowUS: r.env.NowUS}, r.table, command, reads)
	}
	var changes rowpolicy.Writes
	var err error
	if len(r.Plan.Write.Sets) > 0 {
		changes, err = allowed(catalog.PolicyUpdate, true)
	} else if r.operation == storagev1.Operation_OPERATION_DELETE {
		changes, err = allowed(catalog.PolicyDelete, true)
	}
	r.using, r.config.Using, r.config.Checks = changes.Filter, changes.Using, changes.Checks
	if err != nil || r.operation != storagev1.Operation_OPERATION_INSERT {
		return err
	}
	inserts, err := allowed(catalog.PolicyInsert, r.returning != nil || r.NamesKey)
	r.config.Checks, r.config.ChangedChecks = inserts.Checks, changes.Checks
	return err
}

// compute runs the statement's plan in the query role, which adds rows to a batch. See exec.Runner.RunWrite for short.
func (r *running) compute(ctx context.Context, b *rowwrite.Batch, short bool, run func(*rowwrite.Statement) error) error {
	return r.writer.Runner.RunWrite(ctx, r.state, r.rowsEnv, r.rows, short, func(x *rowexec.Execution) error {
		s := &rowwrite.Statement{Write: r.Plan.Write, Execution: x}
		if r.returning != nil && r.returning.early {
			b.Added = r.keepEarly(s, b)
		}
		return run(s)
	})
}

var verbs = [...]string{storagev1.Operation_OPERATION_INSERT: "Inserted", storagev1.Operation_OPERATION_UPDATE: "Updated",
	storagev1.Operation_OPERATION_DELETE: "Deleted"}

// Description has the types of a statement, which are known before it runs.
type Description struct {
	// Returning is the schema of the rows of RETURNING; nil without the clause.
	Returning *arrow.Schema
	// ParamTypes are as in bind.Query.
	ParamTypes []types.Type
}

// typeErrors are the SQLSTATEs of a call that fits several functions or none, and of types that do not match.
var typeErrors = []string{"42725", "42883", "42804"}

// Describe binds a statement. Its description is empty if it is no INSERT, UPDATE or DELETE.
func (w *Writer) Describe(ctx context.Context, env *plan.Env, s sqlfront.Statement) (d Description, err error) {
	_, operation, returning := targetOf(s)
	if operation == storagev1.Operation_OPERATION_UNSPECIFIED {
		return d, nil
	}
	p, err := w.newPrepared(ctx, w.Catalog.State(), env, s)
	if err != nil && returning == nil && len(env.Params) > 0 && slices.Contains(typeErrors, dberr.FieldOf(err, dberr.FieldState)) {
		return d, nil // as in released versions, because the values of its parameters may decide the types
	}
	if err != nil {
		return d, err
	}
	if d.ParamTypes = p.ParamTypes; p.returning != nil {
		d.Returning = p.returning.schema
	}
	insert, ok := s.(*sqlfront.Insert)
	if !ok || insert.Select == nil || len(env.Params) == 0 {
		return d, nil
	}
	selected, err := w.Runner.ParamTypes(ctx, p.sourceEnv(env), insert.Select)
	for i, t := range selected {
		if d.ParamTypes[i].ID == "" {
			d.ParamTypes[i] = t
		}
	}
	return d, err
}
