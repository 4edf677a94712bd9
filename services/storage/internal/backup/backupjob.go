package backup

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/faultpoint"
	"github.com/kalamdb/kalamdb-go/internal/keyring"
	"github.com/kalamdb/kalamdb-go/internal/pause"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/backup/archive"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/shard"
)

const (
	// cutFor is how long an attempt of the job tries to make its cut. An election, or one write that takes a second, spoils it, and a busy cluster may have those for
	// minutes: a backup that comes late is better than none.
	cutFor = 5 * time.Minute
	// cutPauseMin is the pause after a cut that was spoilt; it grows up to cutPauseMax. Each cut holds up writes, which go on meanwhile.
	cutPauseMin = 50 * time.Millisecond
	cutPauseMax = 10 * time.Second
	// freezeAllMax bounds freezing all shards. Those that were frozen first thaw by themselves, so the others would hold up their writes for nothing.
	freezeAllMax = 2 * shard.FreezeMax
	// usersPage is how many accounts are read at a time.
	usersPage = 1000
	// thawTimeout bounds letting go of what a cut has.
	thawTimeout = 5 * time.Second
)

func parameters(j *catalogv1.Job) (p catalog.BackupJob, err error) {
	if err := json.Unmarshal([]byte(j.GetParameters()), &p); err != nil {
		return p, dberr.New(dberr.InvalidArgument, "the parameters of job %s: %w", j.GetJobId(), err)
	}
	return p, nil
}

// Backup runs a job that backs up.
func (b *Backups) Backup(ctx context.Context, j *catalogv1.Job, p *catalogv1.JobProgress, tell func()) (string, error) {
	params, err := parameters(j)
	if err != nil {
		return "", err
	}
	target, err := b.node.Targets.Open(ctx, params.Path)
	if err != nil {
		return "", err
	}
	u := &backingUp{Backups: b, job: j, params: params, target: target, progress: p, tell: tell}
	d, err := archive.ReadDescription(ctx, target)
	switch {
	case err == nil && d.ID != j.GetJobId():
		return "", occupied(params.Path, d)
	case err == nil: // a former attempt has completed it
		u.d = d
		return u.made(ctx)
	case !dberr.Is(err, dberr.NotFound):
		return "", err
	}
	if err := target.Clear(ctx); err != nil { // a former attempt, or another backup, was cut off here
		return "", err
	}
	message, err := u.run(ctx)
	if err != nil && !u.complete && u.over(ctx) {
		err = errors.Join(err, target.Clear(context.WithoutCancel(ctx))) // each request of a store has an end
	}
	return message, err
}

// over reports whether nobody goes on with this attempt: it failed by itself, or the job was cancelled. Another leader may have begun the
// next one otherwise.
func (b *backingUp) over(ctx context.Context) bool {
	if ctx.Err() == nil {
		return true
	}
	open, err := b.node.Catalog.OpenJobs()
	return err == nil && !slices.ContainsFunc(open, func(j *catalogv1.Job) bool { return j.GetJobId() == b.job.GetJobId() })
}

// backingUp is a backup under way.
type backingUp struct {
	*Backups
	job      *catalogv1.Job
	params   catalog.BackupJob
	target   archive.Target
	d        *archive.Description
	complete bool // the description is there
	progress *catalogv1.JobProgress
	tell     func()

	cut string
	// servers have the views, positions are those of the shards; by shard.
	servers   []string
	positions []uint64
	tables    []*catalogv1.Table
	topics    []uint32

	mu    sync.Mutex
	parts []archive.Progress
}

func (b *backingUp) run(ctx context.Context) (string, error) {
	if err := b.describe(ctx); err != nil {
		return "", err
	}
	defer b.thaw(ctx)
	if err := faultpoint.Run(ctx, "backup", faultpoint.Step{Name: "cut", Do: b.makeCut}, faultpoint.Step{Name: "definitions", Do: b.definitions},
		faultpoint.Step{Name: "write", Do: b.write}, faultpoint.Step{Name: "accounts", Do: b.accounts}, faultpoint.Step{Name: "verify", Do: b.verify},
		faultpoint.Step{Name: "finish", Do: b.finish}); err != nil {
		return "", err
	}
	b.complete = true
	return b.made(ctx)
}

// made tells the catalog of the backup, and then removes from it the users who were erased while it was made: later erasures find it in the catalog.
func (b *backingUp) made(ctx context.Context) (string, error) {
	message, err := b.record(ctx)
	if err == nil {
		err = b.removeErased(ctx)
	}
	return message, err
}

// verify reads back what all nodes have written.
func (b *backingUp) verify(ctx context.Context) error {
	v := archive.Verifier{Own: true}
	err := v.Verify(ctx, b.target, b.d)
	if dberr.Is(err, dberr.NotFound) {
		return dberr.New(dberr.NotFound, "node %d cannot see the files that another storage node has written: the folders of storage.backup_paths must be shared by all of them: %w",
			b.node.NodeID, err)
	}
	return err
}

// finish makes a backup of the files.
func (b *backingUp) finish(ctx context.Context) error {
	return archive.WriteDescription(ctx, b.target, b.d)
}

// describe begins the description, and makes the backup's key.
func (b *backingUp) describe(ctx context.Context) error {
	id, shards := b.node.Catalog.Cluster()
	b.d = &archive.Description{Format: archive.FormatPlain, ID: b.job.GetJobId(), ClusterID: id, Shards: shards, Namespace: b.params.Namespace, Parent: b.params.Parent}
	if b.node.Catalog.ReadByAll(catalog.FormatTopics) >= catalog.FormatTopics { // else some node would read it wrongly, and there is nothing of the kind yet
		b.d.Format = archive.FormatTopics
	}
	b.servers, b.positions, b.parts = make([]string, shards), make([]uint64, shards), make([]archive.Progress, shards)
	var err error
	if b.d.Key, err = b.node.Keys.Seal(ctx, archive.KeyPurpose(b.d.ID), keyring.NewKey()); err != nil {
		return err
	}
	b.d.ClusterKey = b.node.ClusterKey.ClusterKey()
	if b.params.Parent == "" {
		return nil
	}
	return b.checkParent(ctx, b.params.Parent)
}

// makeCut tries until all shards have been frozen together.
func (b *backingUp) makeCut(ctx context.Context) error {
	n := 0
	return untilCut(ctx, func() error {
		b.cut = fmt.Sprintf("%s.%d.%d", b.job.GetJobId(), b.job.GetRetryCount(), n)
		n++
		err := b.freezeAndView(ctx)
		if err != nil && ctx.Err() == nil {
			b.node.Logger.InfoContext(ctx, "the shards of a backup did not stand still together", "job", b.job.GetJobId(), "cut", b.cut, "error", err)
			b.thaw(ctx)
		}
		return err
	})
}

// untilCut calls try until it has made a cut, or fails for another reason than that the cluster is busy, or cutFor is over.
func untilCut(ctx context.Context, try func() error) error {
	end, wait := time.Now().Add(cutFor), pause.Growing{Min: cutPauseMin, Max: cutPauseMax}
	for {
		err := try()
		switch dberr.CodeOf(err) {
		case dberr.Unavailable, dberr.NotLeader, dberr.Timeout, dberr.Canceled:
		default:
			return err
		}
		if time.Now().After(end) || wait.Wait(ctx) != nil {
			return err
		}
	}
}

// freezeAndView has every shard stop, and, when all have, keep its state: what a write had seen, of any shard, is in the backup with it.
func (b *backingUp) freezeAndView(ctx context.Context) error {
	// While a shard has no leader, freezing the others would hold up their writes for nothing.
	err := b.eachShard(ctx, func(ctx context.Context, shard uint32) error {
		_, err := b.node.ReadIndex(ctx, shard)
		return err
	})
	if err != nil {
		return err
	}
	freezing, cancel := context.WithTimeout(ctx, freezeAllMax)
	defer cancel()
	err = b.eachShard(freezing, func(ctx context.Context, shard uint32) error {
		resp, err := b.node.ShardLeader(shard).FreezeShard(ctx, &storagev1.FreezeShardRequest{Shard: shard, CutId: b.cut})
		b.servers[shard] = resp.GetServerId()
		return err
	})
	if err != nil {
		return err
	}
	b.d.CutUS = b.node.Now().UnixMicro()
	return b.eachShard(ctx, func(ctx context.Context, shard uint32) error {
		c, err := b.client(shard)
		if err != nil {
			return err
		}
		resp, err := c.ViewShard(ctx, &storagev1.ViewShardRequest{Shard: shard, CutId: b.cut})
		b.positions[shard] = resp.GetPosition()
		return err
	})
}

// client asks the server that has the view.
func (b *backingUp) client(shard uint32) (storagev1.StorageServiceClient, error) {
	conn, err := b.node.Server(b.servers[shard])
	if err != nil {
		return nil, err
	}
	return storagev1.NewStorageServiceClient(conn), nil
}

func (b *backingUp) eachShard(ctx context.Context, do func(ctx context.Context, shard uint32) error) error {
	g, ctx := errgroup.WithContext(ctx)
	for shard := range b.d.Shards {
		g.Go(func() error {
			if err := do(ctx, shard); err != nil {
				return dberr.New(dberr.CodeOf(err), "shard %d: %w", shard, err)
			}
			return nil
		})
	}
	return g.Wait()
}

// thaw lets go of freezes and views; those it cannot reach end by themselves.
func (b *backingUp) thaw(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), thawTimeout)
	defer cancel()
	_ = b.eachShard(ctx, func(ctx context.Context, shard uint32) error {
		if b.servers[shard] == "" {
			return nil
		}
		c, err := b.client(shard)
		if err == nil {
			_, err = c.ThawShard(ctx, &storagev1.ThawShardRequest{Shard: shard, CutId: b.cut})
		}
		if err != nil {
			b.node.Logger.InfoContext(ctx, "let go of what a backup has seen; it ends by itself", "shard", shard, "error", err)
		}
		return nil
	})
}

// definitions takes the catalog as it is behind the cut: it has every version of the rows in the views.
func (b *backingUp) definitions(ctx context.Context) error {
	if err := b.node.CatalogBarrier(ctx); err != nil {
		return err
	}
	all, tables := b.node.Catalog.Entries("")
	covered := func(namespace string) bool { return covers(all, b.params.Namespace, namespace) }
	namespaces := slices.DeleteFunc(slices.Clone(all), func(n *catalogv1.Namespace) bool { return !covered(n.GetName()) })
	tables = slices.DeleteFunc(tables, func(t *catalogv1.Table) bool { return !covered(t.GetNamespace()) })
	if b.params.Namespace != "" && len(namespaces) == 0 {
		return dberr.New(dberr.NamespaceNotFound, "Namespace '%s' does not exist", b.params.Namespace)
	}
	for _, n := range namespaces {
		raw, err := archive.Encode(n)
		if err != nil {
			return err
		}
		if b.d.Namespaces = append(b.d.Namespaces, raw); n.GetDatabase() != "" {
			b.d.Format = max(b.d.Format, archive.FormatTypes)
		}
	}
	for _, t := range tables {
		versions, err := b.versionsOf(t)
		if err != nil {
			return err
		}
		var raws []json.RawMessage
		for _, v := range versions {
			raw, err := archive.Encode(v)
			if err != nil {
				return err
			}
			raws = append(raws, raw)
		}
		b.d.Tables, b.tables = append(b.d.Tables, raws), append(b.tables, t)
	}
	for _, t := range b.node.Catalog.AllTopics() {
		if !covered(t.GetNamespace()) {
			continue
		}
		raw, err := archive.Encode(t)
		if err != nil {
			return err
		}
		b.d.Topics, b.topics = append(b.d.Topics, raw), append(b.topics, t.GetId())
	}
	var views []*catalogv1.View
	for _, v := range b.node.Catalog.Views() {
		if !covered(v.GetNamespace()) {
			continue
		}
		raw, err := archive.Encode(v)
		if err != nil {
			return err
		}
		b.d.Views, views = append(b.d.Views, raw), append(views, v)
	}
	return b.addTypes(views, covered)
}

// versionsOf are all versions of a table, oldest first.
func (b *Backups) versionsOf(t *catalogv1.Table) (versions []*catalogv1.Table, err error) {
	after := uint32(0)
	for more := true; more; {
		var page []*catalogv1.Table
		if page, more, err = b.node.Catalog.FormerVersions(t.GetId(), t.GetId(), after); err != nil {
			return nil, err
		}
		for _, v := range page {
			if after = v.GetSchemaVersion(); after < t.GetSchemaVersion() {
				versions = append(versions, v)
			}
		}
	}
	return append(versions, t), nil
}

// write has every node write its part.
func (b *backingUp) write(ctx context.Context) error {
	b.progress.UnitsTotal = b.d.Shards
	b.d.Parts = make([]archive.Part, b.d.Shards)
	return b.eachShard(ctx, func(ctx context.Context, shard uint32) error {
		c, err := b.client(shard)
		if err != nil {
			return err
		}
		req := &storagev1.WriteBackupRequest{Shard: shard, CutId: b.cut, Path: b.params.Path, Parent: b.params.Parent, Key: b.d.Key, BackupId: b.d.ID, TopicIds: b.topics}
		for _, t := range b.tables {
			if kind := catalog.TableKind(t.GetKind()); kind != catalog.StreamTable { // their rows are in memory only
				req.TableIds = append(req.TableIds, t.GetId())
				if kind.PerUser() {
					req.UserTableIds = append(req.UserTableIds, t.GetId())
				}
			}
		}
		stream, err := c.WriteBackup(ctx, req)
		if err != nil {
			return err
		}
		return b.follow(shard, stream.Recv)
	})
}

// follow hears how far a shard's part is, to the end.
func (b *backingUp) follow(shard uint32, recv func() (*storagev1.WriteBackupResponse, error)) error {
	for {
		m, err := recv()
		if errors.Is(err, io.EOF) {
			err = dberr.New(dberr.Unavailable, "the part of the backup was not finished")
		}
		if err != nil {
			return err
		}
		done := len(m.GetListSha256()) > 0
		b.note(shard, m, done)
		if done {
			b.d.Parts[shard] = archive.Part{Shard: shard, Position: b.positions[shard], Files: m.GetFiles(), Bytes: m.GetBytes(), Rows: m.GetRows(),
				List: archive.Sum{Path: archive.ListPath(shard), Bytes: int64(m.GetListBytes()), SHA256: hex.EncodeToString(m.GetListSha256())}}
			return nil
		}
	}
}

func (b *backingUp) note(shard uint32, m *storagev1.WriteBackupResponse, done bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.parts[shard] = archive.Progress{Files: m.GetFiles(), Bytes: m.GetBytes(), Rows: m.GetRows()}
	p := b.progress
	p.Rows, p.Bytes, p.Segments = 0, 0, 0
	for _, part := range b.parts {
		p.Rows, p.Bytes, p.Segments = p.Rows+part.Rows, p.Bytes+part.Bytes, p.Segments+part.Files
	}
	if done {
		p.UnitsDone++
	}
	b.tell()
}

// accounts writes the accounts, into a backup of the whole database.
func (b *backingUp) accounts(ctx context.Context) error {
	if b.params.Namespace != "" {
		return nil
	}
	key, err := b.node.Keys.Open(ctx, archive.KeyPurpose(b.d.ID), b.d.Key)
	if err != nil {
		return err
	}
	aead, err := keyring.AEAD(key)
	if err != nil {
		return err
	}
	var page []*catalogv1.User
	after, more := "", true
	b.d.Accounts, err = archive.WriteAccounts(ctx, b.target, archive.AccountsFile, b.d.ID, aead, func() (*catalogv1.User, error) {
		for len(page) == 0 {
			if !more {
				return nil, nil
			}
			var err error
			if page, more, err = b.node.Catalog.Users(after, usersPage); err != nil {
				return nil, err
			}
		}
		u := page[0]
		page, after = page[1:], u.GetUserId()
		return u, nil
	})
	return err
}

// record tells the catalog of the backup.
func (b *backingUp) record(ctx context.Context) (string, error) {
	if err := faultpoint.Hit("backup/record"); err != nil {
		return "", err
	}
	sum := summary(b.d, b.params.Path)
	sum.CompletedUs = b.node.Now().UnixMicro()
	_, err := b.node.apply(ctx, &catalogv1.Command{Command: &catalogv1.Command_RecordBackup{RecordBackup: &catalogv1.RecordBackup{Backup: proto.CloneOf(sum)}}})
	what := fmt.Sprintf("%d row versions of %d tables", sum.GetRows(), len(b.d.Tables))
	if n := len(b.d.Topics); n > 0 {
		what += fmt.Sprintf(" and %d topics", n)
	}
	if n := len(b.d.Views); n > 0 {
		what += fmt.Sprintf(" and %d views", n)
	}
	return fmt.Sprintf("%s backed up to %s (%d files, %d bytes)", what, b.params.Path, sum.GetFiles(), sum.GetBytes()), err
}

func hexBytes(text string) ([]byte, error) {
	b, err := hex.DecodeString(text)
	if err != nil {
		return nil, dberr.New(dberr.Internal, "a sum: %w", err)
	}
	return b, nil
}
