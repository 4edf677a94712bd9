package dml

import (
	"context"
	"errors"
	"io"
	"math"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/exec"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/storedrow"
)

// Update executes UPDATE once. slot, when given, keeps the prepared form between calls with the same statement.
func (w *Writer) Update(ctx context.Context, env *plan.Env, s *sqlfront.Update, slot *atomic.Pointer[PreparedChange], sent *Sent) (*Result, error) {
	c, err := w.bindUpdate(ctx, env, s, slot)
	if err != nil {
		return nil, err
	}
	leave, err := w.queue(ctx, env, c.contended())
	if err != nil {
		return nil, err
	}
	defer leave()
	b, err := c.batch(storagev1.Operation_OPERATION_UPDATE, w.Long)
	if err != nil {
		return nil, err
	}
	apply := c.allow(func(row *storedrow.Row, computed []datum.Datum) error {
		return w.set(env, b, row, row, c.sets, computed)
	})
	if c.engine {
		err = w.throughEngine(ctx, env, c, c.sets, allColumns(c.table), apply)
	} else {
		err = w.matching(ctx, c, allColumns(c.table), func(row *storedrow.Row) error { return apply(row, nil) })
	}
	if err != nil {
		return nil, err
	}
	return w.send(ctx, env, b, sent, "Updated", c.returning)
}

func (w *Writer) bindUpdate(ctx context.Context, env *plan.Env, s *sqlfront.Update, slot *atomic.Pointer[PreparedChange]) (*change, error) {
	c, err := w.newChange(ctx, env, &s.Change, catalog.PolicyUpdate)
	if err != nil {
		return nil, err
	}
	if c.table.Kind == catalog.StreamTable {
		return nil, dberr.New(dberr.InvalidOperation, "UPDATE is not supported for STREAM tables")
	}
	return c, c.bindResults(&s.Change, s.Sets, slot)
}

// Delete executes DELETE once; see Update for slot.
func (w *Writer) Delete(ctx context.Context, env *plan.Env, s *sqlfront.Delete, slot *atomic.Pointer[PreparedChange], sent *Sent) (*Result, error) {
	c, err := w.newChange(ctx, env, &s.Change, catalog.PolicyDelete)
	if err != nil {
		return nil, err
	}
	if err := c.bindResults(&s.Change, nil, slot); err != nil {
		return nil, err
	}
	leave, err := w.queue(ctx, env, c.contended())
	if err != nil {
		return nil, err
	}
	defer leave()
	b, err := c.batch(storagev1.Operation_OPERATION_DELETE, w.Long)
	if err != nil {
		return nil, err
	}
	apply := c.allow(func(row *storedrow.Row, _ []datum.Datum) error {
		b.row = row.Row
		return b.addExpecting(written, row.Seq)
	})
	if c.engine {
		err = w.throughEngine(ctx, env, c, nil, c.deleted(), apply)
	} else {
		err = w.matching(ctx, c, c.deleted(), func(row *storedrow.Row) error { return apply(row, nil) })
	}
	if err != nil {
		return nil, err
	}
	return w.send(ctx, env, b, sent, "Deleted", c.returning)
}

// deleted are the columns that a DELETE reads: the key, which it sends, and all where somebody sees them: RETURNING, or statements of the
// transaction after it, which may show those of a deleted row, or a policy.
func (c *change) deleted() []int {
	if c.env.Transaction != nil || c.returning != nil || c.allowed.Using != nil {
		return allColumns(c.table)
	}
	return c.table.Key()
}

// change is an UPDATE or DELETE bound to its table.
type change struct {
	target
	env   *plan.Env
	name  ast.Name
	alias string
	tree  *ast.Tree
	// seen is the table whose columns the expressions name: the one that is written, for ON CONFLICT with EXCLUDED beside it.
	seen *catalog.Table
	// with and from are what stands beside the table; then the engine chooses.
	with      *pg.WithClause
	from      []*ast.Node
	where     *ast.Node
	filter    *exprv1.Expr
	condition *predicate.Program // the compiled filter
	// key is the primary key of the only row that the filter can match; nil if it can match several.
	key       []datum.Datum
	sets      []assignment
	returning *returning
	// engine says that WHERE or a value needs the query engine.
	engine bool
	scope  []uint32 // see batch.scope
}

func (c *change) batch(op storagev1.Operation, long *longwork.Queue) (*batch, error) {
	b := c.newBatch(op, handling{returns: c.returning != nil}, long)
	b.scope = c.scope
	if asked := c.env.Lease; asked != nil && op == storagev1.Operation_OPERATION_UPDATE {
		status, err := writable(c.table, asked.GetColumn())
		if err != nil {
			return nil, err
		}
		b.lease = &storagev1.Lease{ColumnId: c.table.Columns[status].ID, Ms: asked.GetMs(), Writer: asked.GetWriter()}
	}
	if c.env.Transaction == nil {
		return b, nil
	}
	return b, b.checkRows(predicateEnv(c.env))
}

// allow leaves out the rows that the policies of the table do not let the caller change.
func (c *change) allow(apply func(*storedrow.Row, []datum.Datum) error) func(*storedrow.Row, []datum.Datum) error {
	if c.allowed.Using == nil {
		return apply
	}
	env := predicateEnv(c.env)
	return func(row *storedrow.Row, computed []datum.Datum) error {
		if allowed, err := c.allowed.Allows(env, row); err != nil || !allowed {
			return err
		}
		return apply(row, computed)
	}
}

func (w *Writer) newChange(ctx context.Context, env *plan.Env, s *sqlfront.Change, command catalog.PolicyCommand) (*change, error) {
	state := w.Catalog.State()
	t, err := table(state, env.Namespace, s.Table)
	if err != nil {
		return nil, err
	}
	tg, err := bind(state, env.Identity, t)
	if err == nil {
		err = tg.by(ctx, w.Runner.Policies, env.NowUS, command, true)
	}
	if err != nil {
		return nil, err
	}
	c := &change{target: tg, env: env, name: nameOf(t), alias: s.Alias, tree: s.Tree, seen: t,
		with: s.With, from: s.From, where: s.Where}
	if err := c.bindWhere(); err != nil {
		return nil, err
	}
	c.key = onlyKey(t, predicate.Terms(c.filter, t))
	if t.Partitioned() {
		var all bool
		if c.scope, all, err = partition.Matching(t, c.filter); !all && c.scope == nil {
			c.scope = []uint32{}
		}
	}
	return c, err
}

// bindWhere translates the condition, unless only the engine knows it, or the tables it is about.
func (c *change) bindWhere() (err error) {
	if c.engine = len(c.from) > 0 || c.with != nil; c.engine || c.where == nil {
		c.onlyLive()
		return nil
	}
	if c.filter, err = toExpr(c.where, c.tree, c.seen, c.alias, c.env); err == nil {
		c.condition, err = predicate.CompileFilter(c.filter, c.seen)
	}
	if dberr.Is(err, dberr.Unsupported) {
		c.engine, c.filter, err = true, nil, nil
		c.onlyLive()
	}
	return err
}

// onlyLive keeps the engine from choosing deleted rows, which it sees when the condition names _deleted: they cannot be changed.
func (c *change) onlyLive() {
	named := false
	ast.Walk(c.where, func(m proto.Message) bool {
		if ref, ok := m.(*pg.ColumnRef); ok && len(ref.GetFields()) > 0 {
			named = named || ref.GetFields()[len(ref.GetFields())-1].GetString_().GetSval() == catalog.DeletedColumn
		}
		return !named
	})
	if named {
		live := pg.MakeBoolExprNode(pg.BoolExprType_NOT_EXPR, []*pg.Node{c.column(catalog.DeletedColumn)}, -1)
		c.where = pg.MakeBoolExprNode(pg.BoolExprType_AND_EXPR, []*pg.Node{c.where, live}, -1)
	}
}

// assignment is one column = value.
type assignment struct {
	position int
	node     *ast.Node
	program  *predicate.Program // nil when the engine computes it, or for DEFAULT, generators and a plain parameter
	kind     cellKind
	computed int // position among the engine's columns
	// perExecution says that the value is computed from parameters, which are constants in its program.
	perExecution bool
}

// param is the number of the parameter that is the whole value, or 0.
func (a *assignment) param() int { return int(a.node.GetParamRef().GetNumber()) }

func (c *change) assignments(sets []sqlfront.Assignment) ([]assignment, error) {
	out := make([]assignment, 0, len(sets))
	seen := map[int]bool{}
	for _, s := range sets {
		position, err := writable(c.table, s.Column)
		if err != nil {
			return nil, err
		}
		if seen[position] {
			return nil, dberr.New(dberr.InvalidSQL, "column \"%s\" is assigned more than once", s.Column)
		}
		seen[position] = true
		a := assignment{position: position, node: s.Value, perExecution: computesWithParams(s.Value)}
		if err := c.prepareAssignment(&a); err != nil {
			return nil, err
		}
		out = append(out, a)
	}
	return out, nil
}

// computesWithParams reports whether a value contains parameters and is more than a plain parameter.
func computesWithParams(n *ast.Node) bool { return n.GetParamRef() == nil && ast.HasParams(n) }

func (c *change) prepareAssignment(a *assignment) error {
	switch kind, generator := generators[callName(a.node)]; {
	case ast.IsDefault(a.node):
		a.kind = cellDefault
	case generator:
		a.kind = kind
	case len(c.from) > 0 || c.with != nil: // it may name their columns
		a.kind = cellExpr
	case a.param() >= 1 && a.param() <= len(c.env.Params): // compile reports a missing one
		a.kind = cellParam
	default:
		program, err := compile(a.node, c.tree, c.seen, c.alias, c.env)
		if dberr.Is(err, dberr.Unsupported) {
			a.kind, c.engine = cellExpr, true
			return nil
		}
		if err != nil {
			return cellError(err, &c.table.Columns[a.position], 1)
		}
		a.kind, a.program = cellProgram, program
	}
	return nil
}

// set computes a row's new values and adds it when one differs. seen gives the columns that the values name.
func (w *Writer) set(env *plan.Env, b *batch, old *storedrow.Row, seen predicate.RowReader, sets []assignment, computed []datum.Datum) error {
	copy(b.row.Values, old.Row.Values)
	for i := range b.row.Set {
		b.row.Set[i] = true
	}
	differs := false
	for i := range sets {
		a := &sets[i]
		v, err := w.assigned(env, b.table, a, seen, computed)
		if err != nil {
			return cellError(err, &b.table.Columns[a.position], b.rows+1)
		}
		if err := b.put(a.position, v, b.rows+1); err != nil {
			return err
		}
		if datum.Equal(b.row.Values[a.position], old.Values[a.position]) {
			continue
		}
		if c := &b.table.Columns[a.position]; c.PrimaryKey {
			return dberr.New(dberr.InvalidOperation, "UPDATE may not change the primary key column '%s': insert the row under its new key, and delete this one", c.Name)
		}
		differs = true
	}
	if !differs {
		if err := b.checkUnchanged(predicateEnv(env)); err != nil {
			return err
		}
		return b.leave(old.Seq)
	}
	if b.upsert {
		return b.addExpecting(changed, old.Seq)
	}
	return b.addExpecting(written, old.Seq)
}

func (w *Writer) assigned(env *plan.Env, t *catalog.Table, a *assignment, seen predicate.RowReader, computed []datum.Datum) (datum.Datum, error) {
	switch a.kind {
	case cellDefault:
		return w.generated(env, &t.Columns[a.position])
	case cellProgram:
		return a.program.Eval(predicateEnv(env), seen)
	case cellExpr:
		return computed[a.computed], nil
	}
	c := cell{kind: a.kind, param: a.param()}
	return c.eval(env, w)
}

// scan reads the rows of the partition for which filter is true. Each sees a row that is reused.
func (w *Writer) scan(ctx context.Context, env *plan.Env, t *catalog.Table, filter *exprv1.Expr, positions []int, each func(*storedrow.Row) error) error {
	return w.scanBy(ctx, env, t, filter, positions, w.Runner.ScanTable, each)
}

type tableScan = func(context.Context, *plan.Env, *catalog.Table, *storagev1.ScanRequest) (exec.Source, error)

func (w *Writer) scanBy(ctx context.Context, env *plan.Env, t *catalog.Table, filter *exprv1.Expr, positions []int, by tableScan, each func(*storedrow.Row) error) error {
	req := &storagev1.ScanRequest{Filter: filter, NowUs: env.NowUS}
	for _, p := range positions {
		req.ColumnIds = append(req.ColumnIds, t.Columns[p].ID)
	}
	req.ColumnIds = append(req.ColumnIds, catalog.SeqColumnID)
	rows, err := by(ctx, env, t, req)
	if err != nil {
		return err
	}
	defer rows.Release()
	row, work, n := storedrow.New(t), w.Long.Begin(env.Identity.UserID), 0
	for {
		rec, err := rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		n += int(rec.NumRows())
		work.Rows(n, func() { err = eachStored(rec, t, positions, row, each) })
		rec.Release()
		if err != nil {
			return err
		}
	}
}

// eachStored walks a batch whose columns are those at positions, and _seq last.
func eachStored(rec arrow.RecordBatch, t *catalog.Table, positions []int, row *storedrow.Row, each func(*storedrow.Row) error) error {
	seqs := rec.Column(len(positions))
	for i := range int(rec.NumRows()) {
		row.Row.Reset()
		for j, p := range positions {
			row.Row.Put(p, rowbatch.DatumAt(rec.Column(j), i, t.Columns[p].Type))
		}
		row.Seq = uint64(rowbatch.DatumAt(seqs, i, catalog.Type{Kind: catalog.BigInt}).AsInt())
		if err := each(row); err != nil {
			return err
		}
	}
	return nil
}

// throughEngine lets the query engine choose the rows and compute the values, as
// SELECT _seq, value… FROM table WHERE …, and then reads the rows so chosen. A row that changed in
// between is not found by its _seq: Conflict, and the statement starts over.
func (w *Writer) throughEngine(ctx context.Context, env *plan.Env, c *change, sets []assignment, positions []int, each func(*storedrow.Row, []datum.Datum) error) error {
	chosen, err := w.choose(ctx, env, chooseQuery(c, sets))
	if err != nil || len(chosen) == 0 {
		return err
	}
	lowest, highest := int64(math.MaxInt64), int64(0)
	for seq := range chosen {
		lowest, highest = min(lowest, int64(seq)), max(highest, int64(seq))
	}
	within := predicate.And(
		predicate.Call(">=", predicate.Column(catalog.SeqColumnID), predicate.Literal(datum.Int(lowest))),
		predicate.Call("<=", predicate.Column(catalog.SeqColumnID), predicate.Literal(datum.Int(highest))))
	found := 0
	err = w.scan(ctx, env, c.table, within, positions, func(row *storedrow.Row) error {
		computed, ok := chosen[row.Seq]
		if !ok {
			return nil
		}
		found++
		return each(row, computed)
	})
	if err == nil && found != len(chosen) {
		return dberr.New(dberr.Conflict, "rows of %s changed while the statement ran", c.table.QualifiedName())
	}
	return err
}

// choose asks the engine for the rows and their values, by _seq. Of several rows of other tables that meet one, the first counts.
func (w *Writer) choose(ctx context.Context, env *plan.Env, query *sqlfront.Select) (map[uint64][]datum.Datum, error) {
	fresh := *env // a row that is not the newest could not be changed
	fresh.Consistency, fresh.MaxStalenessMS = storagev1.Consistency_CONSISTENCY_LINEARIZABLE, 0
	rows, err := w.Runner.Select(ctx, fresh, query)
	if err != nil {
		return nil, err
	}
	defer rows.Release()
	types := rowbatch.ColumnsOf(rows.Schema())
	chosen := map[uint64][]datum.Datum{}
	for {
		rec, err := rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			return chosen, nil
		}
		if err != nil {
			return nil, err
		}
		for i := range int(rec.NumRows()) {
			seq := uint64(rowbatch.DatumAt(rec.Column(0), i, types[0].Type).AsInt())
			if _, met := chosen[seq]; met {
				continue
			}
			values := make([]datum.Datum, len(types)-1)
			for j := range values {
				values[j] = rowbatch.DatumAt(rec.Column(j+1), i, types[j+1].Type)
			}
			chosen[seq] = values
		}
		rec.Release()
		if len(chosen) > statementRowsMax {
			return nil, tooManyRows()
		}
	}
}

func allColumns(t *catalog.Table) []int {
	positions := make([]int, len(t.Columns))
	for i := range positions {
		positions[i] = i
	}
	return positions
}
