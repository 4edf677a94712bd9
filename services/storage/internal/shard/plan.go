package shard

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/rowcheck"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/shardmap"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/entry"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/publish"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowfill"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowindex"
)

const (
	// writeRowsMax bounds the rows of one write: more would hold the shard's log for too long.
	writeRowsMax = 100_000
	// commandBytesMax bounds one Raft entry, which is held in memory several times on its way.
	commandBytesMax = 64 << 20
)

// plan is a write as far as it is known without reading: complete rows, and every key it touches.
type plan struct {
	user  string
	items []item
	bytes int
	// work has the turns of a write of many rows while it is planned and decided; nil for others.
	work *longwork.Work
}

// tables are the tables of the items, each once.
func (p *plan) tables() []uint32 {
	var ids []uint32
	for i := range p.items {
		if id := p.items[i].table.ID; !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// item is one row to write.
type item struct {
	write    int // the position of its TableWrite
	ordinal  int // of the row within the TableWrite, from 1
	op       storagev1.Operation
	skip     bool // on conflict, do nothing
	table    *catalog.Table
	key      []byte
	row      []byte // the complete new row; of a DELETE empty
	expected uint64
	// generated: the leader made the key. hidden: no statement can name it, so no other one has it.
	generated, hidden bool
	// indexes are those of the table, and entries the keys of the new row's entries in them; nil where it has none.
	indexes []rowindex.Index
	entries [][]byte
	// sources are where changes of the table go; nil where no topic has it.
	sources []publish.Source
}

// spareItems are lists of plans that are decided.
var spareItems entry.Spare[item]

// planner makes the plan of one request.
type planner struct {
	shard  uint32
	shards shardmap.Map
	tables Catalog
	// open refuses users whose accounts are closed for good.
	open func(user string) error
	long *longwork.Queue
	fill rowfill.Filler
	// env is what conditions on new rows may know besides them.
	env  predicate.Env
	plan plan
	slab rowcodec.Slab
	// entries makes the keys of the rows' entries in indexes.
	entries rowindex.Maker
}

func (p *planner) run(req *storagev1.WriteRequest) error {
	p.plan.user = req.GetUserId()
	p.env = predicate.Env{Context: p.fill.Context, NowUS: p.fill.Now.UnixMicro(), UserID: req.GetIdentity().GetUserId(), Role: catalog.Role(req.GetIdentity().GetRole())}
	rows := 0
	for _, w := range req.GetWrites() {
		rows += len(w.GetRows())
	}
	if rows > writeRowsMax {
		return dberr.New(dberr.LimitExceeded, "a write of %d rows, the limit is %d (writeRowsMax): use several", rows, writeRowsMax)
	}
	p.plan.work = p.long.BeginRows(req.GetIdentity().GetUserId(), rows)
	p.plan.items, p.fill.Rows = spareItems.Take(rows), rows
	for i, w := range req.GetWrites() {
		t, err := p.table(req, w)
		if err != nil {
			return err
		}
		if err := p.addWrite(i, t, w); err != nil {
			return ofWrite(err, i, len(req.GetWrites()))
		}
	}
	return nil
}

// Authorize finds the written table and checks that the write may and should come to this shard.
func (s *Shard) Authorize(req *storagev1.WriteRequest, w *storagev1.TableWrite) (*catalog.Table, error) {
	p := planner{shard: s.id, shards: s.shards, tables: s.Catalog, open: s.CheckOpen}
	return p.table(req, w)
}

func (p *planner) table(req *storagev1.WriteRequest, w *storagev1.TableWrite) (*catalog.Table, error) {
	t, ok := p.tables.Table(w.GetTableId())
	if !ok {
		return nil, dberr.New(dberr.TableNotFound, "table %d does not exist", w.GetTableId())
	}
	if w.GetSchemaVersion() != t.SchemaVersion {
		return nil, dberr.New(dberr.SchemaChanged, "%s has schema version %d, the statement was bound to %d",
			t.QualifiedName(), t.SchemaVersion, w.GetSchemaVersion())
	}
	place, err := p.place(t, req)
	if err != nil {
		return nil, err
	}
	if place.Shard != p.shard {
		return nil, dberr.New(dberr.InvalidArgument, "rows of %s belong to shard %d, not %d", t.QualifiedName(), place.Shard, p.shard)
	}
	return t, nil
}

// place is where the request's rows of t belong: the caller's own partition, or the one of a shared table it names.
func (p *planner) place(t *catalog.Table, req *storagev1.WriteRequest) (partition.Place, error) {
	if t.Partitioned() {
		n, ok := partition.Parse(t, req.GetUserId())
		if !ok {
			return partition.Place{}, dberr.New(dberr.InvalidArgument, "%s is partitioned, and the write names none of its partitions", t.QualifiedName())
		}
		return partition.At(p.shards, t, n), nil
	}
	user := req.GetIdentity().GetUserId()
	if t.Kind.PerUser() && (user == "" || req.GetUserId() != user) {
		return partition.Place{}, dberr.New(dberr.PermissionDenied, "rows of %s belong to another user", t.QualifiedName())
	}
	if t.Kind.PerUser() {
		if err := p.open(user); err != nil {
			return partition.Place{}, err
		}
	}
	return partition.Home(p.shards, t, user), nil
}

func (p *planner) addWrite(n int, t *catalog.Table, w *storagev1.TableWrite) error {
	switch op := w.GetOperation(); op {
	case storagev1.Operation_OPERATION_INSERT:
	case storagev1.Operation_OPERATION_UPDATE, storagev1.Operation_OPERATION_DELETE:
		if len(w.GetExpectedSeqs()) != len(w.GetRows()) {
			return dberr.New(dberr.InvalidArgument, "%d rows with %d expected versions", len(w.GetRows()), len(w.GetExpectedSeqs()))
		}
	default:
		return dberr.New(dberr.InvalidArgument, "unknown operation %d", op)
	}
	if t.Kind == catalog.StreamTable {
		return dberr.New(dberr.InvalidOperation, "%s is a STREAM table: it cannot be written together with other tables", t.QualifiedName())
	}
	checks, err := p.checks(t, w)
	if err != nil {
		return err
	}
	var sources []publish.Source
	if !w.GetUnpublished() {
		if sources, err = publish.Sources(p.tables.Topics(t.ID), t); err != nil {
			return err
		}
	}
	return p.plan.work.Pieces(len(w.GetRows()), func(from, to int) error { return p.addRows(n, t, w, checks, sources, from, to) })
}

// addRows adds some rows of a write.
func (p *planner) addRows(n int, t *catalog.Table, w *storagev1.TableWrite, checks *rowcheck.Checks, sources []publish.Source, from, to int) error {
	indexes := rowindex.Of(t)
	row := rowcodec.NewRow(t)
	for i := from; i < to; i++ {
		first, err := rowcodec.DecodeShared(w.GetRows()[i], t, &row)
		if err != nil {
			return err
		}
		it := item{write: n, ordinal: i + 1, op: w.GetOperation(), table: t, indexes: indexes, sources: sources,
			skip: w.GetOnConflict() == storagev1.OnConflict_ON_CONFLICT_DO_NOTHING}
		if it.op != storagev1.Operation_OPERATION_INSERT {
			it.expected = w.GetExpectedSeqs()[i]
		}
		if err := p.complete(&it, &row, w.GetRows()[i], first); err != nil {
			return err
		}
		if it.op != storagev1.Operation_OPERATION_DELETE {
			if err := checks.Row(&p.env, row.Values); err != nil {
				return err
			}
		}
		p.plan.bytes += len(it.key) + len(it.row)
		if p.plan.bytes > commandBytesMax {
			return tooLarge()
		}
		p.plan.items = append(p.plan.items, it)
	}
	return nil
}

// checks are what the table's policies demand of new rows. The query role decides that; a query node that does not know policies may not write.
func (p *planner) checks(t *catalog.Table, w *storagev1.TableWrite) (*rowcheck.Checks, error) {
	if t.Guards(p.env.Role) && !w.GetPolicies() {
		return nil, dberr.New(dberr.Unsupported, "%s has policies, which the node that writes does not apply: it runs an earlier version", t.QualifiedName())
	}
	return rowcheck.Compile(t, w.GetChecks())
}

func tooLarge() error {
	return dberr.New(dberr.LimitExceeded, "a write of more than %d bytes (commandBytesMax): use several", commandBytesMax)
}

// complete fills in the row and derives its keys. The row was decoded from src, which has its first columns; see rowcodec.AppendRest.
func (p *planner) complete(it *item, row *rowcodec.Row, src []byte, first int) error {
	t := it.table
	switch it.op {
	case storagev1.Operation_OPERATION_INSERT:
		it.generated = generatesKey(t) && !row.Set[t.Key()[0]]
		it.hidden = it.generated && t.KeyColumn(0).Hidden
		if err := p.fill.Fill(t, row); err != nil {
			return err
		}
	case storagev1.Operation_OPERATION_UPDATE:
		changed, err := p.fill.Backfill(t, row)
		if err != nil {
			return err
		}
		if changed {
			first = 0
		}
	case storagev1.Operation_OPERATION_DELETE:
		key, err := p.rowKey(t, row, it.ordinal)
		it.key = key
		return err
	}
	if err := rowfill.Check(t, row, it.ordinal); err != nil {
		return err
	}
	key, err := p.rowKey(t, row, it.ordinal)
	if err != nil {
		return err
	}
	it.key, it.row = key, p.slab.Append(func(dst []byte) []byte {
		if first > 0 {
			return rowcodec.AppendRest(dst, src, first, t, row)
		}
		return rowcodec.Append(dst, t, row)
	})
	it.entries, err = p.entries.Keys(rowindex.Owner{Shard: p.shard, User: p.owner(t)}, t, row, it.indexes)
	return err
}

// owner is the owner in the keys of t's rows.
func (p *planner) owner(t *catalog.Table) string {
	if t.Owned() {
		return p.plan.user
	}
	return ""
}

func (p *planner) rowKey(t *catalog.Table, row *rowcodec.Row, ordinal int) ([]byte, error) {
	var buf [4]datum.Datum
	key := buf[:0]
	for _, i := range t.Key() {
		if row.Values[i].IsNull() {
			return nil, t.IsNull(&t.Columns[i], ordinal)
		}
		key = append(key, row.Values[i])
	}
	if t.Partitioned() {
		if err := p.inPartition(t, row); err != nil {
			return nil, err
		}
	}
	k := p.slab.Append(func(dst []byte) []byte { return keycodec.AppendRowKey(dst, p.shard, t.ID, p.owner(t), key) })
	if len(k) > rowindex.KeyBytesMax {
		return nil, rowindex.KeyTooLong(t)
	}
	return k, nil
}

// inPartition refuses a row whose value belongs to another partition: there its key would not be unique, and
// nobody would look for it here.
func (p *planner) inPartition(t *catalog.Table, row *rowcodec.Row) error {
	for i := range t.Columns {
		if t.Columns[i].ID != t.PartitionColumnID {
			continue
		}
		n, err := partition.Of(t, row.Values[i])
		if err == nil && partition.Name(n) != p.plan.user {
			err = dberr.New(dberr.InvalidArgument, "a row of %s belongs to partition %d, and came to another", t.QualifiedName(), n)
		}
		return err
	}
	return dberr.New(dberr.Internal, "%s has no partition column", t.QualifiedName())
}

// keys are all keys to reserve, sorted and distinct.
func (p *plan) keys() (keys []string) {
	p.work.Rows(len(p.items), func() { keys = p.collectKeys() })
	return keys
}

func (p *plan) collectKeys() []string {
	var keys []string
	for i := range p.items {
		if !p.items[i].hidden {
			keys = append(keys, string(p.items[i].key))
		}
		for n, k := range p.items[i].entries {
			if k != nil && p.items[i].indexes[n].Unique {
				keys = append(keys, string(k))
			}
		}
	}
	if len(keys) > 1 {
		slices.Sort(keys)
		keys = slices.Compact(keys)
	}
	return keys
}

// Complete fills in a row's defaults and checks it, for tables that do not pass through the log. n
// counts the statement's rows from 1.
func (s *Shard) Complete(t *catalog.Table, user string, row *rowcodec.Row, n int) error {
	f := s.filler(user)
	if err := f.Fill(t, row); err != nil {
		return err
	}
	if err := rowfill.Check(t, row, n); err != nil {
		return err
	}
	checks, err := rowcheck.Compile(t, nil)
	if err != nil {
		return err
	}
	return checks.Row(&predicate.Env{NowUS: f.Now.UnixMicro(), UserID: user}, row.Values)
}

// Filler sets the defaults of the rows that an account writes now.
func (s *Shard) Filler(ctx context.Context, id *catalogv1.Identity) rowfill.Filler {
	f := s.filler(id.GetUserId())
	f.Role, f.Context = catalog.Role(id.GetRole()), ctx
	return f
}

func (s *Shard) filler(user string) rowfill.Filler {
	return rowfill.Filler{Now: s.Now(), User: user, IDs: s.IDs, Rand: s.Rand}
}
