package dml

import (
	"context"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/rowcheck"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/storedrow"
)

const (
	// keyListMax is how many keys one scan looks up.
	keyListMax = 1000
	// conflictsComputedMax bounds the rows of a DO UPDATE that the engine computes: each is a query of its own.
	conflictsComputedMax = 1000
)

// upsert decides what becomes of the rows that an INSERT … ON CONFLICT proposes.
type upsert struct {
	*conflict
	env       *plan.Env
	batch     *batch
	proposals []proposal
	// there are the rows that a proposal may meet, by each of their keys; here the keys of the rows that the statement itself has inserted or changed.
	there map[string]*storedrow.Row
	here  map[string]bool
	// pair is a row that is there, with EXCLUDED beside it.
	pair     *storedrow.Row
	computed int
}

// proposal is a row that is to be inserted.
type proposal struct {
	part    *part
	encoded []byte
	values  []datum.Datum
	keys    []string // as in conflict.keys; empty for one with NULL, which meets no other
}

// resolve looks which of the batch's rows are there already, and changes the batch to what has to be written. Others of this node who write these rows wait until leave is called.
func (w *Writer) resolve(ctx context.Context, env *plan.Env, c *conflict, b *batch) (leave func(), err error) {
	u := &upsert{conflict: c, env: env, batch: b, here: map[string]bool{}, there: map[string]*storedrow.Row{}}
	if c.change != nil {
		u.pair = storedrow.New(c.change.seen)
	}
	if err := u.propose(); err != nil {
		return nil, err
	}
	var keys []string
	for i := range u.proposals {
		keys = append(keys, u.proposals[i].keys...)
	}
	if leave, err = w.queue(ctx, env, slices.DeleteFunc(keys, func(k string) bool { return k == "" })); err != nil {
		return nil, err
	}
	if err = w.lookUp(ctx, u); err == nil {
		err = w.decide(ctx, u)
	}
	if err != nil {
		leave()
		return nil, err
	}
	return leave, nil
}

// propose takes the rows out of the batch.
func (u *upsert) propose() error {
	b := u.batch
	for _, p := range b.parts {
		for _, encoded := range p.write.GetRows() {
			row := rowcodec.NewRow(b.table)
			if err := rowcodec.Decode(encoded, b.table, &row); err != nil {
				return err
			}
			u.proposals = append(u.proposals, proposal{part: p, encoded: encoded, values: row.Values, keys: u.names(row.Values)})
		}
		p.write.Rows, p.order = nil, nil
	}
	b.rows, b.bytes = 0, 0
	return nil
}

// names are the keys of a row, each as the name of its queue.
func (u *upsert) names(values []datum.Datum) []string {
	names := make([]string, len(u.keys))
	for i, key := range u.keys {
		name := queueOf(u.table, u.batch.id)
		if !slices.Equal(key, u.table.Key()) {
			name = append(name, 0xFF, byte(len(key)))
			for _, position := range key {
				name = append(name, byte(position>>8), byte(position))
			}
		}
		null := false
		for _, position := range key {
			null = null || values[position].IsNull()
			name = datum.Append(name, values[position])
		}
		if !null {
			names[i] = string(name)
		}
	}
	return names
}

// lookUp finds the rows that the proposals may meet.
func (w *Writer) lookUp(ctx context.Context, u *upsert) error {
	positions := allColumns(u.table)
	if u.change == nil {
		positions = slices.Compact(slices.Sorted(slices.Values(slices.Concat(u.keys...))))
	}
	keep := func(row *storedrow.Row) error {
		kept := row.Another()
		copy(kept.Values, row.Values)
		kept.Seq = row.Seq
		for _, name := range u.names(kept.Values) {
			if name != "" {
				u.there[name] = kept
			}
		}
		return nil
	}
	if key := u.onlyKey(); key != nil {
		row, done, err := w.getRow(ctx, u.env, &u.batch.target, key)
		if row != nil {
			u.there[u.proposals[0].keys[0]] = row
		}
		if done {
			return err
		}
	}
	size := keyListMax
	if len(u.keys) > 1 || len(u.keys) == 1 && !slices.Equal(u.keys[0], u.table.Key()) {
		size = statementRowsMax // only a row's own key is found without reading all others: do that once
	}
	for some := range slices.Chunk(u.proposals, size) {
		filter := u.filter(some)
		if filter == nil {
			continue
		}
		if err := w.scanBy(ctx, u.env, u.table, filter, positions, w.Runner.ScanAll, keep); err != nil {
			return err
		}
	}
	return nil
}

func (c *conflict) byPrimaryKey() bool {
	return len(c.keys) == 1 && slices.Equal(c.keys[0], c.table.Key())
}

// onlyKey returns the primary key of the only row that the proposals can meet, or nil if they can meet others.
func (u *upsert) onlyKey() []datum.Datum {
	if len(u.proposals) != 1 || !u.byPrimaryKey() || u.proposals[0].keys[0] == "" {
		return nil
	}
	key := make([]datum.Datum, len(u.keys[0]))
	for i, position := range u.keys[0] {
		key[i] = u.proposals[0].values[position]
	}
	return key
}

// filter matches all rows that have a key in common with a proposal, and perhaps some more; nil when none can.
func (c *conflict) filter(proposals []proposal) *exprv1.Expr {
	var any []*exprv1.Expr
	for i, key := range c.keys {
		var all []*exprv1.Expr
		for _, position := range key {
			in := predicate.Call("in", predicate.Column(c.table.Columns[position].ID))
			for j := range proposals {
				if proposals[j].keys[i] != "" {
					in.GetCall().Args = append(in.GetCall().Args, predicate.Literal(proposals[j].values[position]))
				}
			}
			if len(in.GetCall().GetArgs()) > 1 {
				all = append(all, in)
			}
		}
		if len(all) > 0 {
			any = append(any, predicate.And(all...))
		}
	}
	if len(any) < 2 {
		return append(any, nil)[0]
	}
	return predicate.Call("or", any...)
}

// decide puts into the batch what is to be inserted and changed, in the order of the proposals.
func (w *Writer) decide(ctx context.Context, u *upsert) error {
	for i := range u.proposals {
		p := &u.proposals[i]
		old, mine := u.meets(p)
		switch {
		case old == nil && !mine:
			p.part.write.Rows = append(p.part.write.Rows, p.encoded)
			u.batch.note(p.part, written)
			if err := u.batch.weigh(len(p.encoded)); err != nil {
				return err
			}
			u.own(p.keys)
		case u.change == nil: // DO NOTHING
		case mine:
			return dberr.New(dberr.InvalidOperation, "ON CONFLICT DO UPDATE command cannot affect row a second time: row %d of the statement has the same %s as one before it",
				i+1, u.keyText())
		default:
			if err := w.changeMet(ctx, u, old, p); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *conflict) keyText() string { return joined(columnNames(c.table, c.keys[0])) }

// meets finds the row that has a key of the proposal: one that is stored, or one that the statement has written.
func (u *upsert) meets(p *proposal) (old *storedrow.Row, mine bool) {
	for _, k := range p.keys {
		if u.here[k] {
			return nil, true
		}
		if row := u.there[k]; k != "" && row != nil && old == nil {
			old = row
		}
	}
	return old, false
}

// own notes keys of rows that the statement has written.
func (u *upsert) own(keys []string) {
	for _, k := range keys {
		if k != "" {
			u.here[k] = true
		}
	}
}

// changeMet is DO UPDATE for a row that is there.
func (w *Writer) changeMet(ctx context.Context, u *upsert, old *storedrow.Row, p *proposal) error {
	copy(u.pair.Values, old.Values)
	copy(u.pair.Values[len(old.Values):], p.values)
	u.pair.Seq = old.Seq
	if allowed, err := u.batch.changes.Allows(predicateEnv(u.env), old); err != nil {
		return err
	} else if !allowed {
		return rowcheck.Hidden(u.table)
	}
	if u.condition != nil {
		if wanted, err := u.condition.Matches(predicateEnv(u.env), u.pair); err != nil || !wanted {
			return err
		}
	}
	var computed []datum.Datum
	if u.change.engine {
		wanted := false
		var err error
		if computed, wanted, err = w.computeMet(ctx, u, old, p); err != nil || !wanted {
			return err
		}
	}
	if err := w.set(u.env, u.batch, old, u.pair, u.sets, computed); err != nil {
		return err
	}
	for _, k := range u.names(old.Values) {
		delete(u.there, k)
	}
	u.own(u.names(u.batch.row.Values))
	return nil
}

// computeMet lets the engine compute the condition and the values for one row, with EXCLUDED as constants.
func (w *Writer) computeMet(ctx context.Context, u *upsert, old *storedrow.Row, p *proposal) (values []datum.Datum, wanted bool, err error) {
	if u.computed++; u.computed > conflictsComputedMax {
		return nil, false, dberr.New(dberr.LimitExceeded, "ON CONFLICT DO UPDATE changes at most %d rows by expressions that need the query engine (limit "+
			"conflicts_computed_max): write them in parts", conflictsComputedMax)
	}
	c := u.change
	known := func(n *pg.Node) *pg.Node {
		if err == nil {
			n, err = replaceExcluded(n, u.table, func(i int) *pg.Node { return constant(p.values[i], u.table.Columns[i].Type) })
		}
		return n
	}
	condition := constant(datum.Bool(true), catalog.Type{Kind: catalog.Boolean})
	if u.condition == nil && c.where != nil {
		condition = known(c.where)
	}
	targets := []*pg.Node{resultTarget(c.column(catalog.SeqColumn)), resultTarget(condition)}
	for i := range u.sets {
		if u.sets[i].kind == cellExpr {
			targets = append(targets, resultTarget(known(u.sets[i].node)))
		}
	}
	if err != nil {
		return nil, false, err
	}
	same := []*pg.Node{equal(c.column(catalog.SeqColumn), constant(datum.Int(int64(old.Seq)), catalog.Type{Kind: catalog.BigInt}))}
	for _, i := range u.table.Key() {
		if column := &u.table.Columns[i]; !column.Hidden {
			same = append(same, equal(c.column(column.Name), constant(old.Values[i], column.Type)))
		}
	}
	chosen, err := w.choose(ctx, u.env, c.query(targets, pg.MakeBoolExprNode(pg.BoolExprType_AND_EXPR, same, -1)))
	if err != nil {
		return nil, false, err
	}
	values, there := chosen[old.Seq]
	if !there {
		return nil, false, dberr.New(dberr.Conflict, "a row of %s changed while the statement ran", u.table.QualifiedName())
	}
	return values, !values[0].IsNull() && values[0].AsBool(), nil
}

func equal(a, b *pg.Node) *pg.Node {
	return pg.MakeAExprNode(pg.A_Expr_Kind_AEXPR_OP, []*pg.Node{pg.MakeStrNode("=")}, a, b, -1)
}
