package storage

import (
	"context"
	"path/filepath"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/objectstore"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/backup"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/backup/archive"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/consumer"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/erasure"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/job"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/lease"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/node"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/segmentsync"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/shard"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/storages"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tablejob"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tiering"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/userrestore"
)

// makeFeatures makes the parts that serve their requests and run their jobs by themselves. Each gets what it needs of this node.
func (s *Storage) makeFeatures() {
	s.backups = backup.New(s.forBackups())
	s.userRestores = userrestore.New(userrestore.Node{NodeID: uint32(s.member.NodeID), Catalog: s.catalog, Commands: s.commands, ShardLeader: s.peers.ShardLeader,
		Replica: s.replicas.Find, Now: s.cfg.Now})
	s.tableJobs = tablejob.New(tablejob.Node{Catalog: s.catalog, Commands: s.commands, LeadsCatalog: s.leadsCatalog,
		ShardLeader: s.peers.ShardLeader, Replicas: s.replicas, Logger: s.cfg.Logger})
	s.tiering = tiering.New(s.forTiering())
	s.leases = lease.New(lease.Node{Catalog: s.catalog, UseFormat: s.useFormat, Logger: s.cfg.Logger})
	s.consumers = consumer.New(consumer.Node{Catalog: s.catalog, Replicas: s.replicas, Visibility: time.Duration(s.cfg.TopicVisibility),
		RetainEvery: time.Duration(s.cfg.PruneInterval), Count: s.metrics.Messages, Now: s.cfg.Now, Steady: s.cfg.Steady, Logger: s.cfg.Logger})
	s.eraser = erasure.New(s.forErasing())
	s.storageAdmin = storages.NewAdmin(storages.Node{ServerID: s.member.ServerID, Catalog: s.catalog, Storages: s.storages, Folder: s.cfg.Dir,
		ShardLeader: s.peers.ShardLeader, Server: s.peers.Server, CheckJob: s.backups.CheckJob, CheckDrop: s.backups.CheckDrop, Now: s.cfg.Now, Logger: s.cfg.Logger})
	s.commands.Storages = s.storageAdmin
	s.jobs = job.New(job.Config{Catalog: s.catalog, Commands: s.commands, Flush: s.tiering.FlushShard, Compact: s.tiering.CompactShard, Move: s.tiering.MoveShard,
		Whole: map[string]job.Whole{catalog.JobBackup: s.backups.Backup, catalog.JobRestore: s.backups.Restore, catalog.JobRestoreUser: s.userRestores.Run,
			catalog.JobErase: s.eraser.Run, catalog.JobUserCleanup: s.eraser.Run,
			catalog.JobNotNull: s.tableJobs.RunNotNull, catalog.JobCheck: s.tableJobs.RunCheck, catalog.JobIndex: s.tableJobs.RunIndex,
			catalog.JobBackfill: s.tableJobs.RunBackfill},
		NodeID: uint32(s.member.NodeID), Now: s.cfg.Now, Logger: s.cfg.Logger})
}

// openSegments opens the files of the cold tier: on this node's disk, and in the catalog's storages.
func (s *Storage) openSegments() (err error) {
	s.segments = &segmentsync.Sync{Files: cold.NewFiles(s.dir.FS, s.dir.Join("segments")), Peers: s.peers, Self: s.member.ServerID, Logger: s.cfg.Logger}
	s.segments.Files.Allow = s.checkOpen
	if s.cold, err = cold.NewReaders(s.segments.Files, s.cfg.SegmentCacheBytes, s.segments.Fetch); err != nil {
		return err
	}
	rules := objectstore.Rules{Endpoints: s.cfg.EndpointsAllowed, Folders: s.cfg.PathsAllowed}
	if dir, err := filepath.Abs(s.cfg.Dir); err == nil {
		rules.Forbidden = []string{dir}
	}
	s.storages, err = storages.New(storages.Config{Catalog: s.catalog, Keys: s.keys, Rules: rules, Local: s.segments.Files,
		Cache: cold.NewFiles(s.dir.FS, s.dir.Join("remote")), CacheBytes: s.cfg.RemoteCacheBytes, Allow: s.checkOpen, Logger: s.cfg.Logger})
	if err == nil {
		s.cold.Remote = s.storages
	}
	return err
}

// useFormat has the catalog let no node in that does not read entries of a version.
func (s *Storage) useFormat(ctx context.Context, version uint32) error {
	_, err := s.peers.CatalogLeader().Apply(ctx, &catalogv1.ApplyRequest{Command: &catalogv1.Command{Command: &catalogv1.Command_UseFormat{
		UseFormat: &catalogv1.UseFormat{Format: version}}}})
	return err
}

func (s *Storage) leadsCatalog() bool { return s.catalogGroup.Term() != 0 }

// checkOpen refuses a user whose account is closed for good.
func (s *Storage) checkOpen(user string) error { return shard.CheckOpen(user, s.catalog.Erasing(user)) }

// forBackups is what backups need of this node.
func (s *Storage) forBackups() backup.Node {
	paths, unshared := s.cfg.BackupPaths, len(s.cfg.BackupPaths) == 0
	if unshared {
		paths = []string{s.dir.Join("backups")}
	}
	return backup.Node{NodeID: uint32(s.member.NodeID), ServerID: s.member.ServerID, Catalog: s.catalog, Commands: s.commands,
		CatalogBarrier: s.catalogGroup.ReadBarrier, Keys: s.keys, ClusterKey: node.ClusterKey{Peers: s.peers}, Cold: s.cold,
		Targets: &archive.Targets{FS: s.dir.FS, Files: cold.NewFiles(s.dir.FS, ""), Paths: paths, Real: s.cfg.FS == nil, Stores: s.storages,
			Scratch: s.dir.Join("spool/backups")},
		Unshared: unshared, FS: s.dir.FS, Spool: s.dir.Join("spool"), ShardLeader: s.peers.ShardLeader, Topics: s.peers.Topics,
		CatalogLeader: s.peers.CatalogLeader, Server: s.peers.Server,
		Replica: s.replicas.Find, ReadIndex: s.peers.ReadIndex,
		Now: s.cfg.Now, Logger: s.cfg.Logger}
}

// forTiering is what tiering needs of this node.
func (s *Storage) forTiering() tiering.Node {
	return tiering.Node{Catalog: s.catalog, Hot: s.hot, Dir: s.dir, Sync: s.segments, Storages: s.storages, ShardLeader: s.peers.ShardLeader, ReadIndex: s.peers.ReadIndex,
		Replicas: s.replicas, BackupViews: s.backups.EachView, CheckOpen: s.checkOpen, Metrics: s.metrics,
		Output: tiering.Output{ServerID: s.mux.ServerID(), RowsMax: s.cfg.SegmentRows, Place: s.storages.Place},
		Settings: tiering.Settings{HotBytesMax: s.cfg.HotBytesMax, FlushWorkers: s.cfg.FlushWorkers, FlushCheckInterval: time.Duration(s.cfg.FlushCheckInterval),
			ForgetInterval: time.Duration(s.cfg.ForgetInterval), PruneInterval: time.Duration(s.cfg.PruneInterval), ChangeLogRetention: time.Duration(s.cfg.ChangeLogRetention)},
		Now: s.cfg.Now, Steady: s.cfg.Steady, Logger: s.cfg.Logger}
}

// forErasing is what erasing users needs of this node.
func (s *Storage) forErasing() erasure.Node {
	n := erasure.Node{ServerID: s.member.ServerID, Catalog: s.catalog, Apply: s.commands.Apply, LeadsCatalog: s.leadsCatalog, ConfirmCatalog: s.peers.ConfirmCatalog,
		ShardLeader: s.peers.ShardLeader, Server: s.peers.Server, Replicas: s.replicas,
		Hot: &s.hotFiles, RaftLog: s.raftLog, Files: s.segments.Files, Cold: s.cold, Storages: s.storages, FS: s.dir.FS, Spool: s.dir.Join("spool"),
		DestroyKeys: s.backups.DestroyKeys, UserRetention: s.cfg.userRetention, Now: s.cfg.Now, Logger: s.cfg.Logger,
		ForgetReads: func() { s.reads.Forget() }}
	if !s.dir.Temporary { // where the catalog is not on the disk, the log is all there is of it after a restart
		n.CutCatalogLog = func(ctx context.Context, index uint64) (uint64, error) { return s.catalogGroup.Group().Cut(ctx, index) }
	}
	return n
}
