package rowexec

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// accumulatorBytes is charged for each accumulator, besides what it holds.
const accumulatorBytes = 96

// aggregate groups by hashing, and produces the groups in the order of their first rows.
type aggregate struct {
	base
	keyFuncs []eval.Func
	key      []datum.Datum
	numbers  *eval.Keys
	groups   *store
	folds    []*fold
	at       int
	// sets are the grouping sets, and allKeys the values from which each of them takes its own.
	sets    [][]int
	allKeys []datum.Datum
}

// fold is the state of one aggregate call for all groups.
type fold struct {
	f      *builtin.Function
	call   *builtin.Call
	args   []eval.Func
	filter []eval.Func
	// row holds the sort keys, then the number of the group, then the arguments.
	row          []datum.Datum
	accumulators []builtin.Accumulator
	// seen is set for DISTINCT. order is set for ORDER BY, whose rows wait in pending until the input has ended.
	seen      *eval.Keys
	order     *ordering
	pending   *store
	positions []int32
}

func (x *Execution) aggregate(b base, n *tree.Node) (operator, error) {
	funcs, err := x.CompileAll(n.Keys)
	if err != nil {
		return nil, err
	}
	a := &aggregate{base: b, keyFuncs: funcs, key: x.scratch(len(funcs)), numbers: x.NewKeys(n.Keys...), groups: x.newStore(len(funcs)),
		sets: n.Sets, allKeys: x.scratch(len(funcs))}
	for _, call := range n.Calls {
		f, err := x.fold(call)
		if err != nil {
			return nil, err
		}
		a.folds = append(a.folds, f)
	}
	return a, nil
}

func (x *Execution) fold(call *tree.Fold) (f *fold, err error) {
	width := len(call.Order) + 1 + len(call.Args)
	f = &fold{f: call.Func, call: x.NewCall(call.Args, call.Type), row: x.scratch(width), pending: x.newStore(width)}
	if f.args, err = x.CompileAll(call.Args); err != nil {
		return nil, err
	}
	if f.filter, err = x.CompileAll(tree.Conjuncts(call.Filter)); err != nil {
		return nil, err
	}
	if call.Distinct {
		f.seen = x.NewKeys(append([]*tree.Expr{{Type: types.Int4}}, call.Args...)...)
	}
	x.OnReset(f.clear)
	f.order, err = x.ordering(call.Order)
	return f, err
}

func (f *fold) clear() {
	f.accumulators, f.positions = trimmed(f.accumulators), trimmed(f.positions)
	f.pending.clear()
	f.call.Reset()
	if f.seen != nil {
		f.seen.Clear()
	}
}

func (f *fold) add(group int) error {
	if ok, err := eval.AllTrue(f.filter); !ok || err != nil {
		return err
	}
	keys := len(f.order.keys)
	args := f.row[keys+1:]
	if err := eval.Into(args, f.args); err != nil || !f.f.CalledOnNull && slices.ContainsFunc(args, datum.Datum.IsNull) {
		return err
	}
	f.row[keys] = datum.Int(int64(group))
	if f.seen != nil {
		if _, added, err := f.seen.Add(f.row[keys:]...); !added {
			return err
		}
	}
	if keys == 0 {
		return f.accumulators[group].Add(args)
	}
	if err := eval.Into(f.row, f.order.funcs); err != nil {
		return err
	}
	return f.pending.add(f.row)
}

// finish passes the rows that waited for their order to the accumulators.
func (f *fold) finish() (err error) {
	if f.positions, err = f.order.sorted(f.pending, f.positions); err != nil {
		return err
	}
	for _, at := range f.positions {
		row := f.pending.row(int(at))[len(f.order.keys):]
		if err := cmp.Or(f.accumulators[row[0].AsInt()].Add(row[1:]), f.call.Step()); err != nil {
			return err
		}
	}
	return nil
}

func (a *aggregate) open() error {
	a.at = 0
	a.numbers.Clear()
	a.groups.clear()
	for _, f := range a.folds {
		f.clear()
	}
	if len(a.key) == 0 {
		if err := a.newGroup(); err != nil {
			return err
		}
	}
	for i, set := range a.sets {
		if len(set) > 0 {
			continue
		}
		a.chooseSet(i) // the empty set has its group even without rows
		if _, err := a.group(); err != nil {
			return err
		}
	}
	if err := drain(a.inputs[0], a.add); err != nil {
		return err
	}
	for _, f := range a.folds {
		if err := f.finish(); err != nil {
			return err
		}
	}
	return nil
}

func (a *aggregate) newGroup() error {
	for _, f := range a.folds {
		if err := f.call.Hold(accumulatorBytes); err != nil {
			return err
		}
		f.accumulators = append(f.accumulators, f.f.Aggregate(f.call))
	}
	return a.groups.add(a.key)
}

func (a *aggregate) chooseSet(i int) {
	clear(a.key)
	for _, at := range a.sets[i] {
		a.key[at] = a.allKeys[at]
	}
	a.key[len(a.key)-1] = datum.Int(int64(i + 1))
}

// group returns the number of the group with the current key.
func (a *aggregate) group() (int, error) {
	if len(a.key) == 0 {
		return 0, nil
	}
	group, added, err := a.numbers.Add(a.key...)
	if err == nil && added {
		err = a.newGroup()
	}
	return group, err
}

func (a *aggregate) add() error {
	if a.sets == nil {
		if err := eval.Into(a.key, a.keyFuncs); err != nil {
			return err
		}
		return a.addToGroup()
	}
	err := eval.Into(a.allKeys, a.keyFuncs)
	for i := 0; i < len(a.sets) && err == nil; i++ {
		a.chooseSet(i)
		err = cmp.Or(a.addToGroup(), a.x.Env.Step())
	}
	return err
}

func (a *aggregate) addToGroup() error {
	group, err := a.group()
	for i := 0; i < len(a.folds) && err == nil; i++ {
		err = a.folds[i].add(group)
	}
	return err
}

func (a *aggregate) next() (_ bool, err error) {
	if a.at == a.groups.rows {
		return false, nil
	}
	a.slots[:len(a.key)].load(a.groups.row(a.at))
	for i, f := range a.folds {
		if *a.slots[len(a.key)+i], err = f.accumulators[a.at].Result(); err != nil {
			return false, err
		}
	}
	a.at++
	return true, a.x.Env.Step()
}
