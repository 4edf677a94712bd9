package exec

import (
	"context"
	"crypto/sha256"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/result"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/optimize"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// A SELECT is bound and optimized once for each text, namespace and kinds of parameters. The result is cached while its
// tables and views stay the same.

const (
	// preparedMax bounds the cached plans; an application has some hundred texts.
	preparedMax = 2048
	// preparedTextMax and preparedSlotsMax keep large plans, which rarely run twice, out of the cache.
	preparedTextMax  = 8 << 10
	preparedSlotsMax = 2048
)

// prepared is a plan with all that its executions share. It is safe for concurrent use.
type prepared struct {
	*bind.Query
	// scans has the scan of each table; nil where the optimizer has removed it.
	scans  []*tree.Node
	layout *result.Layout
	shown  plan.Shown
	// formable says that package rowform can write the result. The gateway writes arrays and intervals itself.
	formable bool
	// needsSession says that a function asks about the session or the catalog.
	needsSession bool
	// bulk says that the plan reads a whole table, which DuckDB does faster if the table is large.
	bulk bool
	routing
	// encoded is the plan for storage nodes, and id its hash. Both are nil if it must run in the query role.
	encoded, id []byte
	// executions are idle *localExecution.
	executions sync.Pool
	// namespace is the statement's, and postgres its dialect.
	namespace string
	postgres  bool
	// state is the last version of the catalog in which the plan was found current.
	state atomic.Pointer[catalogview.State]
}

type preparedKey struct {
	// resolution: see sqlfront.Source.Resolution.
	resolution                 string
	text, namespace, kinds     string
	staged, declared, unpadded bool
	nativeArrays               bool
}

// prepare returns the plan of a SELECT and checks the caller's privileges.
func (r *Runner) prepare(ctx context.Context, state *catalogview.State, env *plan.Env, sel *sqlfront.Select) (*prepared, error) {
	kinds := make([]byte, len(env.Params))
	for i, d := range env.Params {
		kinds[i] = byte(d.Kind())
	}
	key := preparedKey{text: sel.Text(), namespace: env.Namespace, resolution: sel.Resolution(), kinds: string(kinds), staged: env.Staged(),
		declared: sel.Declared || env.Declared, unpadded: env.Unpadded, nativeArrays: env.NativeArrays}
	p, ok := r.prepared.Get(key)
	if !ok || !p.current(state) {
		var err error
		guarded(&err, func() (err error) {
			p, err = newPrepared(ctx, r.bindInput(state, env, sel), sel, key)
			return err
		})
		if err != nil {
			return nil, err
		}
		if key.text != "" && len(key.text) <= preparedTextMax && p.Plan.Slots <= preparedSlotsMax {
			r.prepared.Add(key, p)
		}
	}
	return p, p.authorize(env)
}

func (r *Runner) bindInput(state *catalogview.State, env *plan.Env, sel *sqlfront.Select) bind.Input {
	in := bind.Input{State: state, Systems: r.Systems, Namespace: env.Namespace, Identity: env.Identity, Declared: sel.Declared || env.Declared}
	for _, d := range env.Params {
		in.Params = append(in.Params, d.Kind())
	}
	return in
}

func newPrepared(ctx context.Context, in bind.Input, sel *sqlfront.Select, key preparedKey) (*prepared, error) {
	q, err := bind.Select(ctx, in, sel.Tree)
	if err == nil {
		err = optimize.Query(ctx, q, optimize.Options{Staged: key.staged})
	}
	if err != nil {
		return nil, err
	}
	p := &prepared{Query: q, scans: make([]*tree.Node, len(q.Tables)), namespace: in.Namespace,
		postgres: bind.IsPostgres(in.State, in.Namespace)}
	p.state.Store(in.State)
	for i, e := range q.Plan.Output {
		if key.nativeArrays && e.Type.IsArray() && q.Columns[i].Origin == nil {
			q.Plan.Output[i] = &tree.Expr{Op: tree.Relabel, Type: e.Type.NativeIf(true), Args: []*tree.Expr{e}}
		}
	}
	if err := p.shown.Once(p.describe); err != nil {
		return nil, err
	}
	for i, e := range q.Plan.Output {
		if e.Type.Padded && key.unpadded {
			q.Plan.Output[i] = &tree.Expr{Op: tree.Relabel, Type: types.Text, Args: []*tree.Expr{e}}
		}
	}
	q.Plan.Walk(func(n *tree.Node) {
		if n.Op == tree.TableScan {
			p.scans[n.Scan.Table] = n
		}
	})
	q.Plan.WalkExprs(func(e *tree.Expr) { p.needsSession = p.needsSession || e.Func != nil && e.Func.NeedsSession })
	p.bulk = optimize.Bulk(q)
	if p.needsSession || len(q.Tables) == 0 || slices.ContainsFunc(q.Tables, func(t *bind.Table) bool { return t.Stored == nil || t.AllUsers }) {
		return p, nil
	}
	if p.encoded, err = q.Plan.Encode(); err != nil {
		return nil, err
	}
	id := sha256.Sum256(p.encoded)
	p.id = id[:]
	return p, nil
}

// describe makes the schema of the result. A column that shows a table's column has its id and flags.
func (p *prepared) describe() (*arrow.Schema, error) {
	p.formable = true
	var columns []catalog.Column
	for i, c := range p.Columns {
		column := p.Plan.Output[i].Type.ResultColumn(c.Name)
		if c.Origin != nil {
			column = *c.Origin
			column.Name = c.Name
		}
		columns = append(columns, column)
		p.formable = p.formable && (column.PostgresOID == 0 || column.PostgresOID == catalog.OIDJSON || p.Plan.Output[i].Type.Wide)
	}
	schema, err := rowbatch.ShownSchema(columns)
	if err == nil {
		p.layout, err = result.NewLayout(columns, memory.DefaultAllocator)
	}
	if err != nil {
		return nil, err
	}
	fields := schema.Fields()
	for i, c := range p.Columns {
		if c.Origin == nil {
			fields[i] = rowbatch.Computed(fields[i])
		}
		if columns[i].PostgresOID == catalog.OIDRecord {
			fields[i] = rowbatch.WithFieldOIDs(fields[i], p.Plan.Output[i].Type.FieldOIDs())
		}
	}
	return arrow.NewSchema(fields, nil), nil
}

// current reports whether the tables and views are still those of the plan. A changed one is another value.
func (p *prepared) current(state *catalogview.State) bool {
	if p.state.Load() == state {
		return true
	}
	if bind.IsPostgres(state, p.namespace) != p.postgres {
		return false
	}
	for _, t := range p.Tables {
		if t.Stored != nil && state.Tables[t.Stored.ID] != t.Stored {
			return false
		}
	}
	for _, v := range p.Views {
		if state.Views[v.GetId()] != v {
			return false
		}
	}
	if !p.Enums.Current(state) {
		return false
	}
	p.state.Store(state)
	return true
}

func (p *prepared) authorize(env *plan.Env) (err error) {
	for _, t := range p.Tables {
		switch {
		case t.System != nil:
			err = systemtable.CanRead(env.Identity, t.System)
		case !t.AllUsers:
			err = access.Read(env.Identity, t.Stored)
		case env.Transaction != nil:
			err = dberr.New(dberr.InvalidOperation, "a transaction covers the rows of one user: it cannot read %s of all users",
				t.Stored.QualifiedName()).With(dberr.FieldApart, "yes")
		default:
			err = access.ReadAcrossUsers(env.Identity, t.Stored)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
