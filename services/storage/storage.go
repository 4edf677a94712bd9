// Package storage is the storage role: shards, each one a Raft group, and the catalog group; alone or as a
// member of a cluster. See DESIGN.md.
package storage

import (
	"context"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/background"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/keyring"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	"github.com/kalamdb/kalamdb-go/internal/machine"
	"github.com/kalamdb/kalamdb-go/internal/rpcnet"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/backup"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/catalogstate"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/consumer"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/datadir"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/directory"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/erasure"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/erasure/scrub"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/fragment"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/job"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/lease"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/node"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/pace"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/placement"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftlog"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/replica"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/segmentsync"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/storages"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/stream"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tablejob"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tiering"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/transport"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/userrestore"
)

const (
	// stopAfterFailure bounds the clean-up of a start that failed.
	stopAfterFailure = 10 * time.Second
	// stopAfterDiskFailure bounds stopping a node whose disk failed: what waits for the disk waits for ever, and until the
	// process ends the others believe that this node leads.
	stopAfterDiskFailure = 500 * time.Millisecond
)

// Storage is the role. Make it with New. Its parts get what they need of it in features.go, never the whole.
type Storage struct {
	cfg     Config
	net     rpcnet.Network
	failure *node.Failure

	// What is on the disk: the stores, and in segments the files of the cold tier.
	dir      *datadir.Dir
	hot      *pebble.DB
	hotFiles scrub.Store
	raftLog  *raftlog.DB
	catalog  *catalogstate.State
	segments *segmentsync.Sync
	storages *storages.Storages // where segments are that are not on the disk
	cold     *cold.Readers      // reads both
	reads    *fragment.Server   // runs scans and query plans

	// The node as one of its cluster.
	member       *node.Member
	peers        *node.Peers
	reporter     *node.Reporter
	mux          *transport.Mux
	catalogGroup node.CatalogGroup
	leadership   node.Leadership // of the catalog
	commands     *catalogstate.Service
	directory    *directory.Directory
	controller   *placement.Controller
	keys         *keyring.Ring
	replicas     *replica.Manager
	memory       *stream.Memory

	// Features serve their requests and run their jobs by themselves.
	jobs         *job.Runner
	backups      *backup.Backups
	userRestores *userrestore.Restorer
	tableJobs    *tablejob.Jobs
	tiering      *tiering.Tiering
	eraser       *erasure.Eraser
	storageAdmin *storages.Admin
	leases       *lease.Leases
	consumers    *consumer.Consumers

	server  *rpcnet.Server
	gate    *node.Gate
	metrics *metrics
	// long has the turns of scans and writes that take long, pace how much large writes log.
	long    *longwork.Queue
	pace    *pace.Pace
	running background.Loop
}

// New makes the role; Start starts it.
func New(cfg Config, net rpcnet.Network) *Storage { return &Storage{cfg: cfg, net: net} }

// Name is the role's name.
func (*Storage) Name() string { return "storage" }

// Failed is closed when the disk failed or the node was removed from its cluster; Err says which.
func (s *Storage) Failed() <-chan struct{} { return s.failure.Done() }

// Err is why the role failed, nil while it has not.
func (s *Storage) Err() error { return s.failure.Err() }

// ServerID is the name of this incarnation of the node; empty before Start.
func (s *Storage) ServerID() string {
	if s.member == nil {
		return ""
	}
	return s.member.ServerID
}

// Start opens the stores, replays what a crash left, finds or makes the cluster, and returns when the node
// serves: every shard, when it is the only voter.
func (s *Storage) Start(ctx context.Context) error {
	cfg, err := s.cfg.withDefaults()
	if err != nil {
		return err
	}
	s.cfg, s.failure = cfg, node.NewFailure(cfg.Logger, cfg.Dir)
	returned, err := s.outlast(ctx, stopAfterFailure, s.start)
	if err == nil {
		return nil
	}
	if !s.failure.Failed() { // else it says already what is wrong with the disk
		err = machine.DiskError(s.cfg.Dir, err, nil)
	}
	if !returned { // it stands in a store, which nobody else may touch then
		return err
	}
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopAfterFailure)
	defer cancel()
	if stopErr := s.Stop(stop); !errors.Is(err, stopErr) {
		err = errors.Join(err, stopErr)
	}
	return err
}

// outlast runs what uses the stores. What stands in one whose disk has failed never returns: it is left to the end of the process. So is what goes
// on for longer than grace after ctx has ended.
func (s *Storage) outlast(ctx context.Context, grace time.Duration, work func(context.Context) error) (returned bool, err error) {
	done := make(chan error, 1)
	go func() { done <- work(ctx) }()
	select {
	case err := <-done:
		return true, err
	case <-s.failure.Disk():
		grace = stopAfterDiskFailure
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return true, err
	case <-time.After(grace):
	}
	if err := s.Err(); err != nil {
		return false, err
	}
	return false, dberr.New(dberr.Unavailable, "the storage role did not stop; the disk that %s is on may not be responding: %w", s.cfg.Dir, ctx.Err())
}

func (s *Storage) start(ctx context.Context) error {
	if err := s.each(ctx, s.openStores, s.refuseHalfRecovered, s.makeParts); err != nil {
		return err
	}
	return s.each(ctx, s.member.RefuseTwin, s.serve, s.member.Find, s.joinCatalog, s.keys.Check, s.reach, s.openReplicas, s.run)
}

// each takes one step after the other.
func (s *Storage) each(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
		if s.failure.DiskFailed() { // and the caller does not wait for this start any more
			return s.Err()
		}
	}
	return nil
}

// run ends the start: the node serves, and all that runs without a request begins.
func (s *Storage) run(ctx context.Context) error {
	if err := s.member.Settle(); err != nil {
		return err
	}
	s.directory.Start(ctx)
	s.running.Start(ctx,
		s.reporter.Run, s.replicas.Follow, func(ctx context.Context) { s.dir.Watch(ctx, s.failure.Fail) },
		s.tiering.FlushDue, s.tiering.KeepHotSmall, s.tiering.ForgetDeleted, s.tiering.PruneChanges,
		s.tiering.WriteManifests, s.tiering.KeepFiles, s.tiering.SweepStorages, s.consumers.Retain,
		s.tableJobs.PurgeDropped, s.eraser.EraseDropped)
	s.gate.Open()
	s.leadership.Open(ctx)
	return nil
}

// Stop hands over what this node leads, refuses new requests, lets running ones finish, and closes what Start
// opened, in reverse. It is bounded by ctx; what does not end by then is left to the end of the process.
func (s *Storage) Stop(ctx context.Context) error {
	_, err := s.outlast(ctx, stopAfterDiskFailure, s.stop)
	return err
}

func (s *Storage) stop(ctx context.Context) error {
	if s.failure.DiskFailed() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, stopAfterDiskFailure)
		defer cancel()
	}
	if s.gate.IsOpen() && !s.failure.Failed() {
		s.reporter.Farewell(ctx)
	}
	if s.controller != nil {
		s.leadership.Close()
		s.directory.Stop()
	}
	s.running.Stop()
	if s.leases != nil {
		s.leases.Stop()
		s.consumers.Stop()
	}
	if s.member != nil {
		s.member.Stop()
		s.peers.Stop()
	}
	if s.backups != nil {
		s.backups.Stop()
	}
	if s.server != nil {
		s.gate.Close()
		// Calls that wait for a majority that is gone get half of the time: the groups need the rest.
		calls, cancel := half(ctx)
		s.server.Stop(calls)
		cancel()
	}
	if s.memory != nil {
		s.memory.Stop()
	}
	if s.metrics != nil {
		s.metrics.unregister()
	}
	err := s.stopGroups(ctx)
	if s.member != nil {
		s.member.Close()
	}
	if s.failure.DiskFailed() { // a store stands still with its locks, and what waits for it says nothing new
		return s.Err()
	}
	if err != nil { // something still runs: closing its store could panic
		return errors.Join(err, s.Err())
	}
	return s.closeStores()
}

// half is a context that ends after half of the time that is left.
func half(ctx context.Context) (context.Context, context.CancelFunc) {
	end, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Until(end)/2)
}

func (s *Storage) stopGroups(ctx context.Context) error {
	var errs []error
	if s.replicas != nil {
		errs = append(errs, s.replicas.Close(ctx))
	}
	if g := s.catalogGroup.Group(); g != nil {
		errs = append(errs, g.Stop(ctx))
	}
	if s.mux != nil {
		s.mux.Close()
	}
	return errors.Join(errs...)
}

func (s *Storage) closeStores() error {
	var errs []error
	if s.catalog != nil {
		errs = append(errs, s.catalog.Close())
	}
	if s.cold != nil {
		s.cold.Close()
	}
	if s.storages != nil {
		errs = append(errs, s.storages.Close())
	}
	if s.hot != nil {
		errs = append(errs, s.hot.Flush(), s.hot.Close()) // flushed, the next start replays nothing
	}
	if s.raftLog != nil {
		errs = append(errs, s.raftLog.Close())
	}
	if s.dir != nil {
		errs = append(errs, s.dir.Close())
	}
	return errors.Join(errs...)
}
