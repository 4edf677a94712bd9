// Package erasure removes everything a user has: rows, segments, log entries, keys of backups, and the bytes that deleting leaves on the disks.
// DESIGN.md beside it tells how. The leader of the catalog runs the job; it asks the leader of the user's shard, and then every storage node.
package erasure

import (
	"context"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/faultpoint"
	"github.com/kalamdb/kalamdb-go/internal/shardmap"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/catalogstate"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/entry"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/erasure/scrub"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/manifest"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftlog"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/replica"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/shard"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/storages"
)

// Node is what erasing needs of the storage node it runs on.
type Node struct {
	ServerID string
	Catalog  *catalogstate.State
	// Apply changes the catalog through this node's own log.
	Apply func(context.Context, *catalogv1.ApplyRequest) (*catalogv1.ApplyResponse, error)
	// LeadsCatalog reports whether this node does; ConfirmCatalog returns once its catalog is as new as the leader's.
	LeadsCatalog   func() bool
	ConfirmCatalog func(context.Context) error
	// CutCatalogLog removes the catalog's log up to an entry from this node; nil where the log is all there is of the catalog after a restart.
	CutCatalogLog func(ctx context.Context, index uint64) (cut uint64, err error)
	// ShardLeader asks the leader of a shard, Server is a connection to one storage node.
	ShardLeader func(shard uint32) storagev1.StorageServiceClient
	Server      func(id string) (grpc.ClientConnInterface, error)
	// Replicas are those of this node.
	Replicas *replica.Manager
	// Hot and RaftLog are the node's stores, Files the segments on its disk, Cold what it has read of them, Storages where the others are.
	Hot      *scrub.Store
	RaftLog  *raftlog.DB
	Files    *cold.Files
	Cold     *cold.Readers
	Storages *storages.Storages
	// ForgetReads empties the caches of rows and of query plans.
	ForgetReads func()
	// Spool is where snapshots are that are on their way to this node.
	FS    vfs.FS
	Spool string
	// DestroyKeys removes a user's keys from all backups, and says of each whether it still has one. Asking again is harmless.
	DestroyKeys func(ctx context.Context, user string) ([]*catalogv1.ErasedBackup, error)
	// UserRetention is how long a dropped user can be restored.
	UserRetention time.Duration
	Now           func() time.Time
	Logger        *slog.Logger
}

// Eraser serves the requests of erasures, runs their jobs, and begins them for users who were dropped.
type Eraser struct {
	node Node
	// scrubbing lets one user's bytes be removed at a time: stores are rewritten for it.
	scrubbing *semaphore.Weighted
	confirmed confirmed
}

// New returns the eraser of a node.
func New(node Node) *Eraser { return &Eraser{node: node, scrubbing: semaphore.NewWeighted(1)} }

// request is what all requests about an erasure have.
type request interface {
	GetShard() uint32
	GetUserId() string
	GetJobId() string
	GetCatalogVersion() uint64
}

// check returns when this node's catalog has what the request relies on: the account is closed by this job. A late request is refused: the job has
// ended, and the name may be another user's.
func (e *Eraser) check(ctx context.Context, req request) error {
	if err := e.node.Catalog.WaitVersion(ctx, req.GetCatalogVersion()); err != nil {
		return err
	}
	if req.GetJobId() == "" || e.node.Catalog.Erasing(req.GetUserId()) != req.GetJobId() {
		return dberr.New(dberr.InvalidOperation, "job %q does not erase user '%s'", req.GetJobId(), req.GetUserId())
	}
	if req.GetShard() != e.node.shardOf(req.GetUserId()) {
		return dberr.New(dberr.InvalidArgument, "user '%s' is not of shard %d", req.GetUserId(), req.GetShard())
	}
	return nil
}

// shardOf is the shard that has a user's rows.
func (n *Node) shardOf(user string) uint32 {
	_, shards := n.Catalog.Cluster()
	return shardmap.Even(shards).User(user)
}

// SurveyUser says what a user has in a shard this node leads.
func (e *Eraser) SurveyUser(ctx context.Context, req *storagev1.SurveyUserRequest) (*storagev1.SurveyUserResponse, error) {
	r, err := e.node.Replicas.Find(req.GetShard())
	if err == nil {
		err = e.check(ctx, req)
	}
	if err != nil {
		return nil, err
	}
	found, err := survey(ctx, r.Shard, req.GetUserId())
	if err != nil {
		return nil, err
	}
	addStreams(found, r.Stream.RowsOf(req.GetUserId()), e.node.Catalog.Table)
	return &storagev1.SurveyUserResponse{Survey: found}, nil
}

// EraseUser removes what a user has from the state of a shard this node leads.
func (e *Eraser) EraseUser(ctx context.Context, req *storagev1.EraseUserRequest) (*storagev1.EraseUserResponse, error) {
	r, err := e.node.Replicas.Find(req.GetShard())
	if err == nil {
		err = e.check(ctx, req)
	}
	if err == nil {
		err = e.node.ConfirmCatalog(ctx) // a late request is compared with the newest catalog there is
	}
	if err != nil {
		return nil, err
	}
	r.Stream.EraseUser(req.GetUserId())
	kept, err := e.removeStored(ctx, req.GetShard(), req.GetUserId())
	if err != nil {
		return nil, err
	}
	index, err := erase(ctx, r.Shard, req.GetUserId(), req.GetJobId())
	if err == nil { // behind it, as no message comes any more then
		var retired uint64
		retired, err = retireMessages(ctx, r.Shard, req.GetUserId())
		index = max(index, retired)
	}
	if err == nil {
		err = faultpoint.Hit("erase/logged")
	}
	if err == nil {
		err = r.Group.Mark(ctx)
	}
	if err != nil {
		return nil, err
	}
	return &storagev1.EraseUserResponse{Index: index, Kept: kept}, nil
}

// erase removes everything a user has from a shard's state, by one entry, and returns the entry's index in the log. Its bytes are still on the
// disks then. The account is closed for good first: no leader that knows of it decides or logs a write of the user. A leader to come may not know of it
// yet, so the job looks again when all nodes do.
func erase(ctx context.Context, sh *shard.Shard, user, job string) (index uint64, err error) {
	term, err := sh.LeaderTerm()
	if err != nil {
		return 0, err
	}
	return sh.Change(ctx, term, &entry.Erase{User: user, Job: job})
}

// removeStored removes a user's files from storages while the lists of segments still name them, so that a retry knows what is left. No request
// reads them any more.
func (e *Eraser) removeStored(ctx context.Context, id uint32, user string) ([]*catalogv1.KeptFiles, error) {
	tables := e.node.Catalog.Tables()
	var named []*storagev1.Segment
	for _, t := range tables {
		if t.Kind != catalog.UserTable {
			continue
		}
		err := manifest.Each(e.node.Hot.DB, keycodec.PrefixSpan(keycodec.PartitionSegmentPrefix(nil, id, t.ID, user)), func(s manifest.Entry) error {
			if s.GetStorageId() != "" {
				named = append(named, s.Segment)
			}
			return ctx.Err()
		})
		if err != nil {
			return nil, err
		}
	}
	_, kept, err := e.node.Storages.RemoveUser(ctx, id, user, tables, named)
	return kept, err
}
