package dml

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/exec"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// A statement is bound and optimized once for each kind of parameters and version of its tables. The result is kept with
// the parsed text.

const (
	// plansMax bounds the plans of one text, and planSlotsMax keeps large plans out of the cache.
	plansMax     = 8
	planSlotsMax = 2048
)

// Plans keeps the plans of the statements of one text. The zero value is empty, and nil keeps nothing. It is safe for
// concurrent use.
type Plans struct {
	// list is nil until the text has run once. Most texts with literals never come again, so their plans are not kept.
	list atomic.Pointer[[]*prepared]
}

func (c *Plans) find(state *catalogview.State, env *plan.Env, s sqlfront.Statement) *prepared {
	if c == nil {
		return nil
	}
	if list := c.list.Load(); list != nil {
		for _, p := range *list {
			if p.statement == s && p.fits(env) && p.current(state) {
				return p
			}
		}
	}
	return nil
}

func (c *Plans) add(state *catalogview.State, p *prepared) {
	if c == nil || p.Plan.Slots > planSlotsMax {
		return
	}
	var list []*prepared
	if before := c.list.Load(); before != nil {
		list = slices.DeleteFunc(append([]*prepared{p}, *before...), func(p *prepared) bool { return !p.current(state) })
		list = list[:min(len(list), plansMax)]
	}
	c.list.Store(&list)
}

// prepared is a bound and optimized statement. It is immutable, and the same for all accounts.
type prepared struct {
	*bind.Write
	statement sqlfront.Statement
	table     *catalog.Table
	operation storagev1.Operation
	circumstances
	kinds []datum.Kind
	// small is bind.WriteInput.Small; nil unless RETURNING has parameters.
	small []bool
	// rows is the plan of bind.Write.Query, and values that of bind.Write.Values, which may be nil.
	rows, values *exec.WritePlan
	returning    *returning
	// byKey says that an UPDATE or DELETE reads one row by its primary key, and no other table.
	byKey bool
}

// circumstances are the inputs of a plan besides its tables and parameters.
type circumstances struct {
	namespace        string
	declared, staged bool
	// wholeRows says that policies or later statements of a transaction may look at all columns of a deleted row.
	wholeRows bool
}

func circumstancesOf(env *plan.Env, t *catalog.Table) circumstances {
	return circumstances{env.Namespace, env.Declared, env.Staged(), env.Transaction != nil || t.Guards(env.Identity.Role)}
}

// kindOf is the kind of a parameter as the binder distinguishes them.
func kindOf(d datum.Datum) datum.Kind {
	if d.IsNull() {
		return datum.KindText
	}
	return d.Kind()
}

func isSmall(d datum.Datum) bool {
	return d.Kind() == datum.KindInt && d.AsInt() == int64(int32(d.AsInt()))
}

func (p *prepared) fits(env *plan.Env) bool {
	if p.circumstances != circumstancesOf(env, p.table) || len(p.kinds) != len(env.Params) {
		return false
	}
	for i, d := range env.Params {
		if !p.AnyKind[i] && (p.kinds[i] != kindOf(d) || p.small != nil && p.small[i] != isSmall(d)) {
			return false
		}
	}
	return true
}

func (p *prepared) current(state *catalogview.State) bool {
	return state.Tables[p.table.ID] == p.table && p.rows.Current(state) && (p.values == nil || p.values.Current(state))
}

func (p *prepared) authorize(env *plan.Env) error {
	if err := access.Write(env.Identity, p.table); err != nil {
		return err
	}
	if p.looks(env) {
		if err := access.Read(env.Identity, p.table); err != nil {
			return err
		}
	}
	if p.values != nil {
		if err := p.values.Authorize(env); err != nil {
			return err
		}
	}
	return p.rows.Authorize(env)
}

// prepare returns the plan of a statement and checks the caller's privileges.
func (w *Writer) prepare(ctx context.Context, state *catalogview.State, env *plan.Env, s sqlfront.Statement, plans *Plans) (p *prepared, err error) {
	if p = plans.find(state, env, s); p != nil {
		return p, p.authorize(env)
	}
	if p, err = w.newPrepared(ctx, state, env, s); err != nil {
		return nil, err
	}
	if p.usesLeader() {
		p.rows.LiftConstants(len(env.Params))
	}
	plans.add(state, p)
	return p, nil
}

// targetOf returns the table, the operation and the RETURNING list of an INSERT, UPDATE or DELETE.
func targetOf(s sqlfront.Statement) (_ ast.Name, _ storagev1.Operation, returning []*ast.Node) {
	switch s := s.(type) {
	case *sqlfront.Insert:
		return s.Table, storagev1.Operation_OPERATION_INSERT, s.Returning
	case *sqlfront.Update:
		return s.Table, storagev1.Operation_OPERATION_UPDATE, s.Returning
	case *sqlfront.Delete:
		return s.Table, storagev1.Operation_OPERATION_DELETE, s.Returning
	}
	return ast.Name{}, storagev1.Operation_OPERATION_UNSPECIFIED, nil
}

func (w *Writer) newPrepared(ctx context.Context, state *catalogview.State, env *plan.Env, s sqlfront.Statement) (*prepared, error) {
	name, operation, returning := targetOf(s)
	t, err := table(state, env.Namespace, name)
	if err != nil {
		return nil, err
	}
	if err := access.Write(env.Identity, t); err != nil { // before errors can reveal the table's columns
		return nil, err
	}
	p := &prepared{statement: s, table: t, operation: operation, circumstances: circumstancesOf(env, t), kinds: make([]datum.Kind, len(env.Params))}
	returnsParams := len(env.Params) > 0 && slices.ContainsFunc(returning, func(n *ast.Node) bool { return ast.HasParams(n) })
	for i, d := range env.Params {
		if p.kinds[i] = kindOf(d); returnsParams {
			p.small = append(p.small, isSmall(d))
		}
	}
	err = exec.Guarded(func() error {
		if err := p.bind(ctx, bind.WriteInput{Input: w.Runner.BindInput(state, env), Table: t, Small: p.small}); err != nil {
			return err
		}
		return p.optimize(ctx, state, env)
	})
	if err != nil {
		return nil, err
	}
	return p, p.authorize(env)
}

func (p *prepared) bind(ctx context.Context, in bind.WriteInput) (err error) {
	switch s := p.statement.(type) {
	case *sqlfront.Insert:
		p.Write, err = bind.Insert(ctx, in, s)
	case *sqlfront.Update:
		if p.table.Kind == catalog.StreamTable {
			return dberr.New(dberr.InvalidOperation, "UPDATE is not supported for STREAM tables")
		}
		p.Write, err = bind.Change(ctx, in, &s.Change, s.Sets, true)
	case *sqlfront.Delete:
		p.Write, err = bind.Change(ctx, in, &s.Change, nil, p.wholeRows)
	}
	return err
}

func (p *prepared) optimize(ctx context.Context, state *catalogview.State, env *plan.Env) (err error) {
	if p.rows, err = exec.NewWritePlan(ctx, state, env, p.Query); err != nil {
		return err
	}
	if p.Values != nil {
		if p.values, err = exec.NewWritePlan(ctx, state, env, p.Values); err != nil {
			return err
		}
	}
	p.byKey = len(p.Tables) == 1 && readsOneKey(p.Plan.Root, p.table)
	if len(p.Plan.Write.Returning) > 0 {
		p.returning, err = newReturning(p)
	}
	return err
}

func readsOneKey(n *tree.Node, t *catalog.Table) bool {
	if n.Op == tree.Filter {
		n = n.Inputs[0]
	}
	return n.Op == tree.TableScan && !slices.ContainsFunc(t.Key(), func(position int) bool {
		return !slices.ContainsFunc(n.Scan.Terms, func(term tree.Term) bool { return term.Op == tree.Eq && term.Column == t.Columns[position].ID })
	})
}

// looks reports whether an INSERT has to know which rows exist before it writes. Storage itself can leave out the rows
// that would violate any key.
func (p *prepared) looks(env *plan.Env) bool {
	return p.Plan.Write.Conflict != nil && (len(p.Plan.Write.Sets) > 0 || p.OtherKeys || env.Transaction != nil)
}

// usesLeader reports whether the leader of a shard can run the plan.
func (p *prepared) usesLeader() bool {
	finds := p.operation != storagev1.Operation_OPERATION_INSERT || p.looks(&plan.Env{})
	return finds && p.table.Kind != catalog.StreamTable && p.rows.Portable() && (p.returning == nil || !p.returning.early)
}
