package shard

import (
	"context"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/rowwrite"
	"github.com/kalamdb/kalamdb-go/internal/shardmap"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowindex"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/storeread"
)

// An UPDATE, DELETE or upsert arrives as a statement that still has to find its rows. It finds them without locks, and
// then reserves their keys. If one of the rows has changed meanwhile, it finds them again while it keeps the keys, so a
// statement waits for each row's earlier writers once, in the order of arrival.

// findRoundsMax bounds how often a statement finds its rows. A further round is needed only if the last one found other
// rows than the one before it, and one of these has changed too. The query role then tries again after a pause.
const findRoundsMax = 8

// Finder finds the rows of a statement. It may read the shard without a read barrier: the log refuses an entry of a
// deposed leader, and an answer without an entry waits for a barrier.
type Finder interface {
	// Find reads the shard as it is now, and returns the request that writes the statement's rows.
	Find() (*storagev1.WriteRequest, error)
	// Raced returns the error of deciding that request, as a Conflict if a write since Find may have caused it.
	Raced(error) error
}

// BeginFound is BeginWrite for a request whose rows a Finder provides. req has no rows, but the id and the writes of the
// requests that Find returns. Find is not called for a request that was decided before.
func (s *Shard) BeginFound(ctx context.Context, req *storagev1.WriteRequest, f Finder) (*Pending, error) {
	return s.begin(ctx, req, func(term uint64, at *attempt) (*Pending, error) {
		st := finding{shard: s, finder: f, term: term, attempt: at}
		defer st.release()
		for round := 1; ; round++ {
			if pend, again, err := st.round(ctx); !again || round == findRoundsMax {
				return pend, err
			}
		}
	})
}

// finding is a statement between its rounds.
type finding struct {
	shard   *Shard
	finder  Finder
	term    uint64
	attempt *attempt
	// held are the keys that it has reserved, sorted. waited says that it has waited for a key.
	held   []string
	waited bool
}

func (f *finding) release() {
	f.shard.keys.Release(f.held)
	f.held = nil
}

// lock reserves sorted keys. had says that all of them were held before.
func (f *finding) lock(ctx context.Context, keys []string) (had bool, err error) {
	missing := func(key string) bool {
		_, found := slices.BinarySearch(f.held, key)
		return !found
	}
	if !slices.ContainsFunc(keys, missing) {
		return true, nil
	}
	f.release() // keys are taken in ascending order, or two statements could wait for each other
	waited, err := f.shard.keys.Acquire(ctx, keys)
	if err == nil {
		f.held, f.waited = keys, f.waited || waited
	}
	return false, err
}

// round finds, reserves and decides the rows. again says that err is a Conflict that another round may avoid.
func (f *finding) round(ctx context.Context) (_ *Pending, again bool, err error) {
	s := f.shard
	req, err := f.finder.Find()
	p := s.newPlanner(ctx, req)
	defer func() { spareItems.Give(p.plan.items) }()
	if err == nil {
		err = p.run(req)
	}
	if err != nil { // it may come from stored rows
		f.release()
		_, err = s.unlogged(ctx, &Pending{shard: s, done: make(chan struct{})}, f.term, err, nil)
		return nil, false, err
	}
	locked, err := f.lock(ctx, p.plan.keys())
	if err != nil {
		return nil, false, err
	}
	pend, err := s.admit(ctx, &p.plan, f.waited)
	if err != nil {
		return nil, false, err
	}
	if err := s.stillIn(f.term); err != nil { // waiting may have taken long
		pend.finish(err)
		return nil, false, err
	}
	d, err := s.decide(ctx, pend, &p, len(req.GetWrites()))
	if err != nil && !locked {
		if err = f.finder.Raced(err); dberr.Is(err, dberr.Conflict) {
			pend.finish(err)
			return nil, true, err
		}
	}
	pend.returns, pend.attempt, pend.keys, f.held = req.GetReturnRows(), f.attempt, f.held, nil
	if err != nil {
		pend, err = s.unlogged(ctx, pend, f.term, err, nil)
	} else {
		pend, err = s.logDecided(ctx, req, nil, f.term, pend, &p, d)
	}
	return pend, false, err
}

// Shards says where rows belong.
func (s *Shard) Shards() shardmap.Map { return s.shards }

// Lookup returns a rowwrite.Lookup of the rows of t that a request writes, by unique keys. It reserves nothing, and is
// for a Finder.
func (s *Shard) Lookup(ctx context.Context, req *storagev1.WriteRequest, t *catalog.Table, keys [][]int) rowwrite.Lookup {
	p := planner{shard: s.id, plan: plan{user: req.GetUserId()}}
	// The keys are not reserved, so the store itself could show a part of a large write.
	d := decider{shard: s.id, db: s.Reader(), user: req.GetUserId(), cold: s.coldRows(ctx)}
	return func(key int, row *rowcodec.Row) (_ *rowwrite.Row, err error) {
		it := item{table: t}
		if slices.Equal(keys[key], t.Key()) {
			it.key, err = p.rowKey(t, row, 1)
		} else {
			it.key, err = d.holder(rowindex.Owner{Shard: s.id, User: p.owner(t)}, t, keys[key], row)
		}
		if it.key == nil || err != nil {
			return nil, err
		}
		cur, err := d.current(&it)
		if err != nil || !cur.live {
			return nil, err
		}
		stored := rowwrite.NewRow(t)
		stored.Seq = cur.seq
		if err := rowcodec.DecodeStored(cur.row, t, &stored.Row); err != nil {
			return nil, err
		}
		// The row may have changed since its entry was read. The values are free then, as far as this round knows.
		if slices.ContainsFunc(keys[key], func(i int) bool { return !datum.Equal(stored.Values[i], row.Values[i]) }) && !slices.Equal(keys[key], t.Key()) {
			return nil, nil
		}
		return stored, nil
	}
}

// holder returns the key of the stored row that has the values of row in the unique index of some columns; nil if there
// is none.
func (d *decider) holder(at rowindex.Owner, t *catalog.Table, columns []int, row *rowcodec.Row) ([]byte, error) {
	indexes := rowindex.Unique(t)
	n := slices.IndexFunc(indexes, func(x rowindex.Index) bool {
		if x.Def == nil {
			return len(columns) == 1 && columns[0] == x.Column
		}
		return x.Def.Ready() && slices.Equal(x.Def.Places(), columns)
	})
	if n < 0 {
		return nil, dberr.New(dberr.SchemaChanged, "%s has no unique index of (%s) here", t.QualifiedName(), rowwrite.KeyText(t, columns))
	}
	entries, err := rowindex.Keys(at, t, row, indexes[n:n+1])
	if err != nil {
		return nil, err
	}
	value, closer, err := d.db.Get(entries[0])
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, storeread.Failed(err)
	}
	key, err := keycodec.HolderOf(entries[0], value)
	key = append(keycodec.PartitionPrefix(nil, at.Shard, t.ID, at.User), key...)
	return key, errors.Join(err, closer.Close())
}
