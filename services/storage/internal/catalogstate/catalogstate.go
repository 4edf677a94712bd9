// Package catalogstate is the state of group 0: namespaces, tables, users, storages, jobs, nodes and where replicas are.
//
// It applies the commands that the group has committed, and answers what they left. Everything is in one file (package catalogfile), changed in one
// transaction per batch of entries together with the applied index. All but users, of which there may be millions, is also in memory, as an immutable
// model that is replaced by each change.
//
// A command takes this way: Service.Apply has the leader admit it and logs it; transaction.command in apply.go hands it to the method that checks and
// applies it, which stands in the file of what it changes. All replicas have to come to the same result, those of former versions too: a new kind of
// command, or a new rule for an old one, needs a format that all nodes read (catalog.FormatOf).
//
// It is one package because all commands change one model, in one transaction of the file.
package catalogstate

import (
	"cmp"
	"encoding/binary"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/catalogfile"
)

// The buckets.
var (
	bucketMeta       = catalogfile.Meta
	bucketNamespaces = []byte("namespaces") // name → Namespace
	bucketTables     = []byte("tables")     // id → Table
	bucketUsers      = []byte("users")      // user id → User
	bucketDropped    = []byte("dropped")    // Leftover that is still being removed → a mark

	// Of a cluster; files from before there were any get them when they are opened.
	bucketNodes      = []byte("nodes")        // node id → Node
	bucketPlacements = []byte("placements")   // group → Placement
	bucketRetired    = []byte("retired")      // id of a removed stateless node → when, u64 µs
	bucketFormer     = []byte("former")       // server id of a storage node that was removed or replaced → when, u64 µs
	bucketRequests   = []byte("requests")     // request id → index, outcome
	bucketRequestLog = []byte("requests_log") // index → request id
)

// buckets are all of them.
var buckets = [][]byte{bucketMeta, bucketNamespaces, bucketTables, bucketUsers, bucketDropped,
	bucketNodes, bucketPlacements, bucketRetired, bucketFormer, bucketRequests, bucketRequestLog}

// droppedMark is not empty, so that no reader can take it for absent.
var droppedMark = []byte{1}

// Keys of bucketMeta; numbers are u64 big-endian.
var (
	keyApplied   = []byte("applied")
	keyVersion   = []byte("version")
	keyNextTable = []byte("next_table")
	keyShards    = []byte("shards")
	keyClusterID = []byte("cluster_id")
	keyFactor    = []byte("replication_factor")
	keyLogFormat = []byte("log_format") // the highest Format of a command in the log
	keyRequests  = []byte("requests")   // how many ids bucketRequests holds
)

// Config describes the state.
type Config struct {
	// Path is the bbolt file. It is always on the real file system.
	Path string
	// Fail reports an error after which this node must not go on.
	Fail   func(error)
	Logger *slog.Logger
}

// State is the replicated catalog of this node. It is a raftgroup.State.
type State struct {
	cfg Config

	file *catalogfile.File

	// committing is held from before entries are in the file until they are published. bbolt shows a transaction before it has returned:
	// a read of the file whose result is then looked up in the model takes it.
	committing sync.RWMutex

	// mu orders publishing with new watchers. It guards watchers.
	mu       sync.Mutex
	watchers map[*watcher]struct{}
	model    atomic.Pointer[model]
	logins   logins
	applied  atomic.Uint64
	broken   atomic.Bool   // an entry could not be applied, or a restore did not end
	moved    chan struct{} // closed and replaced by each change; guarded by mu

	dropped chan struct{} // one token: a table waits to be purged
	jobs    chan struct{} // one token: a job was made or moved
	left    chan struct{} // one token: a user was dropped
}

// model is one version of what is held in memory. It and all it points to are immutable.
type model struct {
	version    uint64
	clusterID  string
	shards     uint32
	namespaces map[string]*catalogv1.Namespace
	tables     map[uint32]*entry
	byName     map[string]*entry // namespace.name
	indexes    map[string]bool   // namespace.name of each
	factor     uint32            // replication factor; 0 in a catalog from before there was one
	logFormat  uint32
	clusterKey *catalogv1.ClusterKey // nil: there is none
	nodes      map[uint32]*catalogv1.Node
	placements map[uint32]*catalogv1.Placement
	erasing    map[string]string // user → job
	// receiptNames are erased names that bucketErasedNames may lack. The map is replaced, never changed.
	receiptNames map[string]bool
	storages     map[string]*catalogv1.Storage // without local
	topics       map[uint32]*catalogv1.Topic
	sources      map[uint32][]*catalogv1.Topic // by the tables whose changes go to them
	views        map[uint32]*catalogv1.View
	types        map[uint32]*catalogv1.EnumType
}

// entry is a table in both forms.
type entry struct {
	proto *catalogv1.Table
	table *catalog.Table
	bytes int // of proto
}

// Open opens or creates the state.
func Open(cfg Config) (*State, error) {
	s := &State{cfg: cfg, watchers: map[*watcher]struct{}{}, dropped: make(chan struct{}, 1), jobs: make(chan struct{}, 1),
		left: make(chan struct{}, 1), moved: make(chan struct{})}
	var err error
	s.file, err = catalogfile.Open(catalogfile.Config{Path: cfg.Path, Buckets: buckets, Load: s.load, Logger: cfg.Logger,
		Fail: func(err error) {
			s.broken.Store(true)
			cfg.Fail(err)
		}})
	return s, err
}

// load reads the file into memory. Watches of the file before are cut: they begin again with a snapshot of this one.
func (s *State) load(tx *bbolt.Tx) error {
	m := &model{namespaces: map[string]*catalogv1.Namespace{}, tables: map[uint32]*entry{}, byName: map[string]*entry{}, indexes: map[string]bool{},
		nodes: map[uint32]*catalogv1.Node{}, placements: map[uint32]*catalogv1.Placement{}, erasing: map[string]string{},
		storages: map[string]*catalogv1.Storage{}, topics: map[uint32]*catalogv1.Topic{}, views: map[uint32]*catalogv1.View{},
		types: map[uint32]*catalogv1.EnumType{}}
	meta := tx.Bucket(bucketMeta)
	m.version, m.shards, m.clusterID = number(meta, keyVersion), uint32(number(meta, keyShards)), string(meta.Get(keyClusterID))
	m.factor, m.logFormat = uint32(number(meta, keyFactor)), uint32(number(meta, keyLogFormat))
	var err error
	if m.clusterKey, err = readClusterKey(meta.Get(keyClusterKey)); err != nil {
		return err
	}
	err = errors.Join(
		each(tx, bucketNamespaces, func(n *catalogv1.Namespace) { m.namespaces[n.GetName()] = n }),
		each(tx, bucketTables, m.putTable),
		each(tx, bucketNodes, func(n *catalogv1.Node) { m.nodes[n.GetNodeId()] = n }),
		each(tx, bucketPlacements, func(p *catalogv1.Placement) { m.placements[p.GetGroup()] = p }),
		each(tx, bucketStorages, func(s *catalogv1.Storage) { m.storages[s.GetStorageId()] = s }),
		each(tx, bucketTopics, func(t *catalogv1.Topic) { m.topics[t.GetId()] = t }),
		each(tx, bucketViews, func(v *catalogv1.View) { m.views[v.GetId()] = v }),
		each(tx, bucketTypes, func(p *catalogv1.EnumType) { m.types[p.GetId()] = p }),
		loadErasing(tx, m), loadReceiptNames(tx, m))
	if err != nil {
		return err
	}
	m.findSources()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endWatchesLocked(dberr.New(dberr.Unavailable, "the catalog is being replaced"))
	s.model.Store(m)
	s.logins.replaced.Store(true)
	s.applied.Store(number(meta, keyApplied))
	s.wakeLocked()
	return nil
}

// each decodes every value of a bucket; one that is not there yet is empty.
func each[M any, P interface {
	*M
	proto.Message
}](tx *bbolt.Tx, bucket []byte, f func(P)) error {
	b := tx.Bucket(bucket)
	if b == nil {
		return nil
	}
	return b.ForEach(func(_, v []byte) error {
		m := P(new(M))
		if err := decodeInto(m, v); err != nil {
			return err
		}
		f(m)
		return nil
	})
}

// page decodes up to limit values behind a key, and reports whether there are more.
func page[M any, P interface {
	*M
	proto.Message
}](s *State, bucket []byte, after string, limit int) (list []P, more bool, err error) {
	err = s.file.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucket)
		if b == nil {
			return nil
		}
		c := b.Cursor()
		k, v := c.Seek([]byte(after))
		if k != nil && string(k) == after {
			k, v = c.Next()
		}
		for ; k != nil && len(list) < limit; k, v = c.Next() {
			m := P(new(M))
			if err := decodeInto(m, v); err != nil {
				return err
			}
			list = append(list, m)
		}
		more = k != nil
		return nil
	})
	return list, more, err
}

// Close closes the file, after the group has stopped.
func (s *State) Close() error {
	s.EndWatches(dberr.New(dberr.Unavailable, "this node is stopping"))
	return s.file.Close()
}

// Table returns the newest version of a table.
func (s *State) Table(id uint32) (*catalog.Table, bool) {
	e, ok := s.model.Load().tables[id]
	if !ok {
		return nil, false
	}
	return e.table, true
}

// Tables returns the newest versions of all tables that exist, in order of id.
func (s *State) Tables() []*catalog.Table {
	m := s.model.Load()
	out := make([]*catalog.Table, 0, len(m.tables))
	for _, e := range m.tables {
		out = append(out, e.table)
	}
	slices.SortFunc(out, func(a, b *catalog.Table) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// Cluster returns the cluster's id and its number of shards; "" and 0 before InitCluster.
func (s *State) Cluster() (id string, shards uint32) {
	m := s.model.Load()
	return m.clusterID, m.shards
}

// Dropped signals that a table may wait to be purged.
func (s *State) Dropped() <-chan struct{} { return s.dropped }

// UsersLeft signals that a user may have been dropped.
func (s *State) UsersLeft() <-chan struct{} { return s.left }

// NextTable is above the ids of all tables there are and were.
func (s *State) NextTable() (next uint32, err error) {
	err = s.file.View(func(tx *bbolt.Tx) error {
		next = uint32(number(tx.Bucket(bucketMeta), keyNextTable)) + 1
		return nil
	})
	return next, err
}

// ToPurge lists tables that are dropped and whose rows are not known to be gone, and indexes of tables that are there.
func (s *State) ToPurge() (left []Leftover, err error) {
	err = s.file.View(func(tx *bbolt.Tx) error {
		return tx.Bucket(bucketDropped).ForEach(func(k, _ []byte) error {
			left = append(left, leftoverOf(k))
			return nil
		})
	})
	return left, err
}

// User returns a user, nil when there is none; dropped users are returned.
func (s *State) User(id string) (u *catalogv1.User, err error) {
	err = s.file.View(func(tx *bbolt.Tx) error {
		u, err = readUser(tx, id)
		return err
	})
	return u, err
}

// Users returns up to limit users after an id, and whether there are more.
func (s *State) Users(after string, limit int) (users []*catalogv1.User, more bool, err error) {
	return page[catalogv1.User](s, bucketUsers, after, limit)
}

func (m *model) clone() *model {
	c := *m
	c.namespaces, c.tables, c.byName = maps.Clone(m.namespaces), maps.Clone(m.tables), maps.Clone(m.byName)
	c.nodes, c.placements, c.storages = maps.Clone(m.nodes), maps.Clone(m.placements), maps.Clone(m.storages)
	c.erasing, c.indexes, c.topics = maps.Clone(m.erasing), maps.Clone(m.indexes), maps.Clone(m.topics) // sources are made anew
	c.views, c.types = maps.Clone(m.views), maps.Clone(m.types)
	return &c
}

func (m *model) putTable(p *catalogv1.Table) {
	e := &entry{proto: p, table: catalog.TableFromProto(p), bytes: proto.Size(p)}
	m.tables[p.GetId()] = e
	m.byName[p.GetNamespace()+"."+p.GetName()] = e
	for _, x := range p.GetIndexes() {
		m.indexes[p.GetNamespace()+"."+x.GetName()] = true
	}
}

func (m *model) removeTable(e *entry) {
	delete(m.tables, e.table.ID)
	delete(m.byName, e.table.FoldedName())
	for _, x := range e.proto.GetIndexes() {
		delete(m.indexes, e.table.Namespace+"."+x.GetName())
	}
}

// snapshot is the model on the wire.
func (m *model) snapshot() *catalogv1.WatchResponse {
	snap := &catalogv1.Snapshot{Shards: m.shards, ClusterId: m.clusterID, ReplicationFactor: m.replicationFactor(),
		Nodes: m.sortedNodes(), Placements: m.sortedPlacements(), Storages: m.shownStorages(), Topics: m.sortedTopics(), Views: m.sortedViews(),
		Types: m.sortedTypes()}
	for _, n := range m.namespaces {
		snap.Namespaces = append(snap.Namespaces, n)
	}
	for _, e := range m.tables {
		snap.Tables = append(snap.Tables, e.proto)
	}
	return &catalogv1.WatchResponse{Version: m.version, Event: &catalogv1.WatchResponse_Snapshot{Snapshot: snap}}
}

func number(b *bbolt.Bucket, key []byte) uint64 {
	v := b.Get(key)
	if len(v) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(v)
}

func putNumber(b *bbolt.Bucket, key []byte, v uint64) error {
	return b.Put(key, binary.BigEndian.AppendUint64(nil, v))
}

func numberKey(v uint64) []byte { return binary.BigEndian.AppendUint64(nil, v) }

func idKey(id uint32) []byte { return binary.BigEndian.AppendUint32(nil, id) }

// stored is how messages are written: replicas compare their bytes.
var stored = proto.MarshalOptions{Deterministic: true}

func putMessage(b *bbolt.Bucket, key []byte, m proto.Message) error {
	raw, err := stored.Marshal(m)
	if err != nil {
		return err
	}
	return b.Put(key, raw)
}

func readUser(tx *bbolt.Tx, id string) (*catalogv1.User, error) {
	return read[catalogv1.User](tx, bucketUsers, id)
}

// read decodes a value, nil when there is none.
func read[M any, P interface {
	*M
	proto.Message
}](tx *bbolt.Tx, bucket []byte, key string) (P, error) {
	b := tx.Bucket(bucket)
	if b == nil || b.Get([]byte(key)) == nil {
		return nil, nil
	}
	m := P(new(M))
	return m, decodeInto(m, b.Get([]byte(key)))
}

func decodeInto(m proto.Message, raw []byte) error {
	if err := proto.Unmarshal(raw, m); err != nil {
		return dberr.New(dberr.Corrupt, "decode a %s of the catalog: %w", m.ProtoReflect().Descriptor().Name(), err)
	}
	return nil
}
