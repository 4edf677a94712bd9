package storage

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"sync"
	"time"

	flightv1 "github.com/apache/arrow-go/v18/arrow/flight/gen/flight"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/google/uuid"
	"google.golang.org/grpc"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/keyring"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	"github.com/kalamdb/kalamdb-go/internal/rpcnet"
	"github.com/kalamdb/kalamdb-go/internal/sql/budget"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	clusterv1 "github.com/kalamdb/kalamdb-go/proto/cluster/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/backup"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/catalogstate"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/clusterservice"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/datadir"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/directory"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/entry"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/erasure/scrub"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/fragment"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/node"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/pace"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/placement"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftgroup"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftlog"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/replica"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowcache"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/scan"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/shard"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/stream"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/transport"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/watch"
)

const (
	// hotFormat is fixed, so that a library upgrade alone never makes a directory unreadable to the
	// version before it.
	hotFormat = pebble.FormatValueSeparation
	// bloomBitsPerKey gives 1 % false positives: most inserts ask for a key that is not there.
	bloomBitsPerKey = 10
)

func (s *Storage) openStores(ctx context.Context) (err error) {
	if s.dir, err = datadir.Open(s.cfg.FS, s.cfg.Dir); err != nil {
		return err
	}
	s.cfg.Logger.InfoContext(ctx, "data directory", "path", s.cfg.Dir, "new", s.dir.Made)
	if err := backup.RemoveScratch(s.dir.FS, s.dir.Join("spool")); err != nil {
		return err
	}
	s.raftLog, err = raftlog.Open(s.dir.Join("raft"), raftlog.Options{FS: s.dir.ForLogs(), MemTableBytes: s.cfg.LogMemTableBytes,
		Logger: s.failure.Log("raft log"), Events: s.failure.Listener("raft log")})
	if err != nil {
		return err
	}
	if err := s.openHot(); err != nil {
		return err
	}
	s.catalog, err = catalogstate.Open(catalogstate.Config{Path: filepath.Join(s.dir.CatalogDir, "catalog.db"), Fail: s.failure.Fail, Logger: s.cfg.Logger})
	return err
}

// baseLevelBytes is the size from which the hot store moves tables of its first sorted level down, which writes them once more. Rows leave for segments before long.
const baseLevelBytes = 512 << 20

const (
	// mergeFrom has the hot store merge its newest tables once five of them overlap: Pebble begins at half of this number. With its usual 4, two million rows take a
	// quarter longer to import, as what is merged early is merged again. A read looks into each of these tables.
	mergeFrom = 10
	// stopFrom is how many may overlap before writes wait for merging.
	stopFrom = 24
)

// openHot opens the hot store. Its write-ahead log is the Raft log.
func (s *Storage) openHot() error {
	s.pace = pace.New()
	cache := pebble.NewCache(s.cfg.CacheBytes)
	defer cache.Unref()
	opt := &pebble.Options{FS: s.dir.FS, Cache: cache, DisableWAL: true, MemTableSize: s.cfg.MemTableBytes,
		MemTableStopWritesThreshold: memTablesMax, FormatMajorVersion: hotFormat,
		Logger: s.failure.Log("hot"), EventListener: s.failure.Listener("hot"),
		L0CompactionThreshold: mergeFrom, L0StopWritesThreshold: stopFrom,
		LBaseMaxBytes:       baseLevelBytes,
		MaxManifestFileSize: 1} // then scrub.Store can have the list of tables written anew; at most half of what it writes is lists
	for i := range opt.Levels {
		opt.Levels[i].FilterPolicy = bloom.FilterPolicy(bloomBitsPerKey)
		opt.Levels[i].Compression = func() *sstable.CompressionProfile { return sstable.SnappyCompression }
	}
	opt.Levels[0].Compression = func() *sstable.CompressionProfile {
		if s.pace.Slow() { // others wait for the disk
			return sstable.SnappyCompression
		}
		return sstable.NoCompression // its tables are merged soon
	}
	db, err := pebble.Open(s.dir.Join("hot"), opt)
	if err != nil {
		return dberr.New(dberr.Unavailable, "open the hot store: %w", err)
	}
	s.hot, s.hotFiles = db, scrub.Store{DB: db, FS: s.dir.FS, Dir: s.dir.Join("hot"), Scratch: keycodec.ScratchKey()}
	return nil
}

// makeParts makes all that works on the stores. Nothing runs yet, and no other node is asked.
func (s *Storage) makeParts(context.Context) (err error) {
	s.peers = &node.Peers{Catalog: s.catalog}
	s.member, err = node.NewMember(node.Config{NodeID: s.cfg.NodeID, Join: s.cfg.Join, Expect: s.cfg.BootstrapExpect,
		Node: &catalogv1.Node{Role: s.cfg.Role, RpcAddr: s.cfg.AdvertiseAddr, RaftAddr: s.cfg.RaftAdvertiseAddr, Zone: s.cfg.Zone, Version: s.cfg.Version,
			Status: catalogv1.NodeStatus_NODE_STATUS_ACTIVE, Format: entryFormat},
		HeartbeatInterval: time.Duration(s.cfg.HeartbeatInterval), OfflineAfter: time.Duration(s.cfg.OfflineAfter),
		Network: s.net, Dir: s.dir, RaftLog: s.raftLog, Catalog: s.catalog, Peers: s.peers, Failure: s.failure, Steady: s.cfg.Steady, Rand: s.cfg.Rand, Logger: s.cfg.Logger})
	if err != nil {
		return err
	}
	clusterKey := node.ClusterKey{Peers: s.peers}
	s.keys = keyring.New(s.cfg.master, s.cfg.previous, clusterKey)
	if s.mux, err = transport.Listen(s.net, s.cfg.RaftAddr, s.member.ServerID, s.member, s.cfg.Logger); err != nil {
		return err
	}
	if err := s.openSegments(); err != nil {
		return err
	}
	if err := s.makeReplicas(); err != nil {
		return err
	}
	s.commands = catalogstate.NewService(s.catalog, &s.catalogGroup, s.cfg.Now, s.failure.Done())
	s.commands.Audit = catalogstate.AuditLimits{Retention: time.Duration(s.cfg.AuditRetention), RecordsMax: s.cfg.AuditRecordsMax}
	s.directory = directory.New(directory.Config{Catalog: s.catalog, Commands: s.commands, Group: &s.catalogGroup,
		Self: s.ServerID, Now: s.cfg.Steady, HeartbeatInterval: time.Duration(s.cfg.HeartbeatInterval),
		OfflineAfter: time.Duration(s.cfg.OfflineAfter), Ask: s.member.Ask, Logger: s.cfg.Logger})
	s.controller = placement.New(placement.Config{Catalog: s.catalog, Commands: s.commands, Heard: s.directory, Members: s.peers,
		Now: s.cfg.Steady, OfflineAfter: time.Duration(s.cfg.OfflineAfter), ReplaceAfter: time.Duration(s.cfg.ReplaceAfter), Logger: s.cfg.Logger})
	s.makeFeatures()
	s.leadership.Duties = []node.Duty{s.controller, s.jobs, &node.Rewrapping{Keys: s.keys, Key: clusterKey, Logger: s.cfg.Logger}}
	s.reporter = &node.Reporter{Member: s.member, Hot: s.hot, RaftLog: s.raftLog, Catalog: &s.catalogGroup, Replicas: s.replicas, Missing: s.tiering.Missing}
	s.metrics.of = figures{failure: s.failure, catalogGroup: &s.catalogGroup, replicas: s.replicas, jobs: s.jobs, cold: s.cold, hot: s.hot, raftLog: s.raftLog}
	return nil
}

// joinCatalog opens group 0 and returns when this node has the catalog: at once when it was here before, and
// otherwise when it has made it or the others have sent it.
func (s *Storage) joinCatalog(ctx context.Context) error {
	settings := s.cfg.raftSettings()
	if s.dir.Temporary { // the log is all there will be after a restart: keep it whole
		settings.SnapshotThreshold, settings.SnapshotBytes = math.MaxUint64, math.MaxInt64
	}
	var once sync.Once
	leads := make(chan struct{})
	lead := func(uint64) {
		once.Do(func() { close(leads) })
		s.leadership.Lead(ctx)
	}
	group, err := raftgroup.Open(ctx, raftgroup.Config{Group: replica.CatalogGroup, State: s.catalog, Log: s.raftLog, Mux: s.mux,
		FS: s.dir.FS, SpoolDir: s.dir.Join("spool"), Settings: settings, Bootstrap: s.member.Founder,
		OnLead: lead, OnFollow: s.leadership.Follow, Logger: s.cfg.Logger})
	if err != nil {
		return err
	}
	s.catalogGroup.Set(group)
	s.gate.Catalog.Store(true)
	if group.Alone() {
		if err := s.await(ctx, leads, "the catalog"); err != nil {
			return err
		}
		return s.initCluster(ctx)
	}
	return s.awaitCatalog(ctx)
}

// initCluster makes the cluster's first entry. A catalog from before there were nodes gets this one.
func (s *Storage) initCluster(ctx context.Context) error {
	if id, _ := s.catalog.Cluster(); id != "" && len(s.catalog.Nodes()) > 0 {
		return s.renewFirst(ctx)
	}
	var format uint32 // an older program may come back to a catalog that was there
	if known, _ := s.catalog.Cluster(); known == "" {
		format = entryFormat
	}
	id := s.member.ClusterID
	if id == "" {
		id = uuid.NewString()
	}
	_, err := s.commands.Apply(ctx, &catalogv1.ApplyRequest{Command: &catalogv1.Command{Command: &catalogv1.Command_InitCluster{
		InitCluster: &catalogv1.InitCluster{ClusterId: id, Shards: s.cfg.Shards, ReplicationFactor: s.cfg.ReplicationFactor, Node: s.member.Node(), Format: format}}}})
	return err
}

// renewFirst tells the catalog what node 0 is now. All other nodes register at each start. What an upgraded program can do depends on the format that the
// catalog has of it.
func (s *Storage) renewFirst(ctx context.Context) error {
	known, ok := s.catalog.Node(0)
	if !ok || s.member.NodeID != 0 || known.GetFormat() == entryFormat && known.GetVersion() == s.cfg.Version {
		return nil
	}
	_, err := s.commands.Apply(ctx, &catalogv1.ApplyRequest{Command: &catalogv1.Command{Command: &catalogv1.Command_RegisterNode{
		RegisterNode: &catalogv1.RegisterNode{Node: s.member.Node()}}}})
	return err
}

// awaitCatalog returns when the others have sent the catalog, at least as it is known elsewhere.
func (s *Storage) awaitCatalog(ctx context.Context) error {
	if id, _ := s.catalog.Cluster(); id == "" {
		if err := s.reach(ctx); err != nil {
			return err
		}
		defer s.reporter.Meanwhile(ctx)()
	}
	for {
		moved := s.catalog.Moved()
		if id, _ := s.catalog.Cluster(); id != "" {
			break
		}
		select {
		case <-moved:
		case <-time.After(node.CatalogPollPause): // a snapshot moves nothing
		case <-s.failure.Done():
			return s.Err()
		case <-ctx.Done():
			return dberr.New(dberr.Unavailable, "wait for the catalog from the other nodes: %w", ctx.Err())
		}
	}
	return s.catalog.WaitVersion(ctx, s.peers.Heard()) // 0 if it was here before
}

// entryFormat is the newest version of the catalog's commands and of the shards' entries that this program reads. They
// are numbered together: what raises one raises the number for both.
const entryFormat = max(catalog.Format, entry.Newest)

// await waits for a group to be led by this node, the only voter.
func (s *Storage) await(ctx context.Context, led <-chan struct{}, what string) error {
	select {
	case <-led:
		return nil
	case <-s.failure.Done():
		return s.Err()
	case <-ctx.Done():
		return dberr.New(dberr.Unavailable, "start %s: %w", what, ctx.Err())
	}
}

// reach starts the ways to the other nodes, unless joining did.
func (s *Storage) reach(ctx context.Context) error { return s.member.Reach(ctx, s.cfg.Join...) }

// makeReplicas makes what will have the shards' replicas.
func (s *Storage) makeReplicas() (err error) {
	s.memory = stream.NewMemory(stream.MemoryConfig{BytesMax: s.cfg.StreamMemoryBytes})
	s.metrics, s.long = newMetrics(), longwork.New()
	s.metrics.long = append(s.long.Metrics("storage"), s.pace.Metrics())
	s.replicas, err = replica.New(replica.Config{
		Node: shard.Node{DB: s.hot, Cold: s.cold, Long: s.long, Parts: longwork.Of(2), // one is synced while the other is applied; more would be one large entry again
			Pace: s.pace,
			Now:  s.cfg.Now, Steady: s.cfg.Steady, Rand: s.cfg.Rand, Fail: s.failure.Fail, Failed: s.failure.Done(),
			ReadIndex: s.peers.ReadIndex, Observe: s.observe, Replaced: func(shard uint32) { s.tiering.MayMiss(shard) },
			Serving: func(sh *shard.Shard) { s.leases.Lead(sh); s.consumers.Lead(sh) },
			Acks: func(sh *shard.Shard, acks []*storagev1.TopicAck) (shard.Acknowledging, error) {
				return s.consumers.Take(sh, acks)
			}, Logger: s.cfg.Logger},
		NodeID: s.member.NodeID, Catalog: s.catalog, Log: s.raftLog, Mux: s.mux, FS: s.dir.FS, SpoolDir: s.dir.Join("spool"), Settings: s.cfg.raftSettings(),
		Memory: s.memory, Found: func() bool { return s.member.Founder }, Confirm: s.peers.ConfirmCatalog})
	if err != nil {
		return err
	}
	return s.makeReads()
}

// makeReads makes the server of scans and query plans.
func (s *Storage) makeReads() error {
	rows := rowcache.New(s.cfg.RowCacheBytes)
	scans, err := scan.NewServer(s.replicas, scan.Config{Cold: s.cold, Rows: rows, Open: s.checkOpen, Long: s.long})
	if err != nil {
		return err
	}
	s.reads = fragment.NewServer(fragment.Config{Shards: s.replicas, Scans: scans, Cold: s.cold, Long: s.long, Logger: s.cfg.Logger,
		Memory:     budget.Limits{Statement: s.cfg.StatementMemoryBytes, Account: s.cfg.AccountMemoryBytes, Server: s.cfg.StatementsMemoryBytes},
		CacheBytes: s.cfg.PlanCacheBytes, Rows: rows})
	s.metrics.long = append(s.metrics.long, s.reads.Metrics()...)
	return nil
}

// observe is told of all that shards apply.
func (s *Storage) observe(sh *shard.Shard, b *entry.Batch) {
	s.metrics.applied(b)
	s.tiering.Observe(sh, b)
	s.consumers.Observe(b)
	if len(b.Erased) > 0 {
		s.reads.Forget()
	}
}

// openReplicas opens the shards that the catalog places here.
func (s *Storage) openReplicas(ctx context.Context) error {
	if err := s.replicas.Open(ctx); err != nil {
		return err
	}
	for _, r := range s.replicas.All() {
		if !r.Group.Alone() {
			continue // others may have to start first
		}
		if err := s.await(ctx, r.Led(), fmt.Sprintf("shard %d", r.Shard.ID())); err != nil {
			return err
		}
	}
	s.memory.Start(ctx)
	return s.metrics.register(s.cfg.Metrics)
}

// serve opens the address. Until the node belongs to a cluster only Hello is answered.
func (s *Storage) serve(context.Context) (err error) {
	watches := watch.NewServer(s.replicas)
	watches.Open = s.checkOpen
	s.gate = node.NewGate()
	s.server, err = rpcnet.NewServer(s.net, s.cfg.Addr, rpcnet.ServerOptions{Logger: s.cfg.Logger,
		Unary: []grpc.UnaryServerInterceptor{s.gate.Unary}, Stream: []grpc.StreamServerInterceptor{s.gate.Stream}})
	if err != nil {
		return err
	}
	catalogv1.RegisterCatalogServiceServer(s.server.Registrar(), s.commands)
	storagev1.RegisterStorageServiceServer(s.server.Registrar(), &service{Backups: s.backups, Restorer: s.userRestores, Jobs: s.tableJobs, Tiering: s.tiering,
		Eraser: s.eraser, Admin: s.storageAdmin, reads: s.reads, catalog: s.catalog, replicas: s.replicas, leases: s.leases, watches: watches, hot: s.hot, raftLog: s.raftLog, memory: s.memory, metrics: s.metrics})
	storagev1.RegisterTopicServiceServer(s.server.Registrar(), s.consumers)
	flightv1.RegisterFlightServiceServer(s.server.Registrar(), s.reads)
	clusterv1.RegisterClusterServiceServer(s.server.Registrar(), clusterservice.New(clusterservice.Config{Member: s.member, Directory: s.directory,
		Controller: s.controller, Catalog: s.catalog, Commands: s.commands, CatalogGroup: &s.catalogGroup, Replicas: s.replicas, Peers: s.peers, Logger: s.cfg.Logger}))
	s.server.Serve()
	return nil
}
