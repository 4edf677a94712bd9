package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/faultpoint"
	"github.com/kalamdb/kalamdb-go/internal/shardmap"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/backup/archive"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftgroup"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tabledef"
)

const (
	// importBytes and importRows are where a batch of restored rows is full: one entry of a shard's log.
	importBytes = 1 << 20
	importRows  = 10_000
	// importsAtOnce bounds the batches under way.
	importsAtOnce = 8
	// restoreCommandBytes is where a command of the catalog with versions or accounts is full.
	restoreCommandBytes = 256 << 10
)

// Restore runs a job that restores.
func (b *Backups) Restore(ctx context.Context, j *catalogv1.Job, p *catalogv1.JobProgress, tell func()) (string, error) {
	params, err := parameters(j)
	if err != nil {
		return "", err
	}
	r := &restoringBackup{Backups: b, job: j, params: params, progress: p, tell: tell, tables: map[uint32]*catalog.Table{}, protos: map[uint32]*catalogv1.Table{},
		topics: map[uint32]*restoredTopic{}}
	if err := r.open(ctx); err != nil {
		return "", err
	}
	return r.run(ctx)
}

// open finds the backup, and refuses one that has not what is asked for, or that this cluster cannot read: the master key may be another one.
func (r *restoringBackup) open(ctx context.Context) (err error) {
	if r.target, err = r.node.Targets.Open(ctx, r.params.Path); err != nil {
		return err
	}
	if r.d, err = archive.ReadDescription(ctx, r.target); err != nil {
		return dberr.New(dberr.CodeOf(err), "%s: %w", r.params.Path, err)
	}
	if r.saved, err = r.d.DecodeNamespaces(); err != nil {
		return err
	}
	if ns := r.params.Namespace; ns != "" && !covers(r.saved, r.d.Namespace, ns) {
		return dberr.New(dberr.NamespaceNotFound, "%s is a backup of namespace '%s', not of '%s'", r.params.Path, r.d.Namespace, ns)
	}
	_, err = r.d.OwnKey(ctx, r.keys.open(r.node.Keys))
	return err
}

// restoringBackup is a restore under way.
type restoringBackup struct {
	*Backups
	job      *catalogv1.Job
	params   catalog.BackupJob
	target   archive.Target
	d        *archive.Description
	progress *catalogv1.JobProgress
	tell     func()

	// tables are those to restore as they are in this cluster, by their ids in the backup; protos are the same, by their ids here.
	tables map[uint32]*catalog.Table
	protos map[uint32]*catalogv1.Table
	ids    []uint32 // in this cluster, in order
	// topics are those to restore, by their ids in the backup; topicIDs are those here, in order.
	topics   map[uint32]*restoredTopic
	topicIDs []uint32
	// saved are the namespaces of the backup, and namespaces those that the tables need, with their names here.
	saved, namespaces []*catalogv1.Namespace
	// erased counts partitions of users whose keys were destroyed.
	erased  uint64
	skipped int
	// skippedTopics exist here, sourceless counts sources of others whose tables are not restored.
	skippedTopics, sourceless int
	// sent are the messages of topics, again those that groups get once more.
	sent, again uint64
	keys        foreignKeys
	message     string
	types       restoredTypes
}

func (r *restoringBackup) run(ctx context.Context) (string, error) {
	v := archive.Verifier{Open: r.keys.open(r.node.Keys)}
	if err := v.Verify(ctx, r.target, r.d); err != nil {
		return "", err
	}
	if v.Unreadable != nil {
		return "", v.Unreadable
	}
	err := faultpoint.Run(ctx, "restore", faultpoint.Step{Name: "abandon", Do: r.abandon}, faultpoint.Step{Name: "define", Do: r.define},
		faultpoint.Step{Name: "rows", Do: r.rows}, faultpoint.Step{Name: "messages", Do: r.messages}, faultpoint.Step{Name: "accounts", Do: r.accounts}, faultpoint.Step{Name: "finish", Do: r.finish})
	return r.message, err
}

// abandon drops what a former attempt has left: this one begins anew.
func (r *restoringBackup) abandon(ctx context.Context) error {
	_, err := r.node.apply(ctx, &catalogv1.Command{Command: &catalogv1.Command_AbandonRestore{AbandonRestore: &catalogv1.AbandonRestore{RestoreId: r.job.GetJobId()}}})
	return err
}

// named is what a namespace of the backup is called here; false: it is not asked for.
func (r *restoringBackup) named(namespace string) (string, bool) {
	if !covers(r.saved, r.params.Namespace, namespace) {
		return "", false
	}
	if r.params.As != "" {
		return r.params.As + strings.TrimPrefix(namespace, r.params.Namespace), true
	}
	return namespace, true
}

// neededNamespaces are those of the backup that are asked for, as they are called here.
func (r *restoringBackup) neededNamespaces() (needed []*catalogv1.Namespace, err error) {
	all, err := r.d.DecodeNamespaces()
	if err != nil {
		return nil, err
	}
	for _, n := range all {
		if name, ok := r.named(n.GetName()); ok {
			if err := renameNamespace(n, name); err != nil {
				return nil, err
			}
			needed = append(needed, n)
		}
	}
	if len(needed) == 0 {
		return nil, dberr.New(dberr.NamespaceNotFound, "the backup %s has no namespace '%s'", r.params.Path, r.params.Namespace)
	}
	return needed, nil
}

// define makes the tables, which nobody sees, and finds the namespaces they need.
func (r *restoringBackup) define(ctx context.Context) (err error) {
	if r.namespaces, err = r.neededNamespaces(); err != nil {
		return err
	}
	if r.types, err = r.readTypes(); err != nil {
		return err
	}
	tables, err := r.d.DecodeTables()
	if err != nil {
		return err
	}
	for _, versions := range tables {
		if err := r.defineTable(ctx, versions); err != nil {
			return err
		}
	}
	slices.Sort(r.ids)
	return r.defineTopics(ctx)
}

func (r *restoringBackup) defineTable(ctx context.Context, versions []*catalogv1.Table) error {
	newest := versions[len(versions)-1]
	name, ok := r.named(newest.GetNamespace())
	if !ok {
		return nil
	}
	id := newest.GetId()
	for _, v := range versions {
		if v.Id = 0; v.GetNamespace() != name {
			tabledef.MoveToNamespace(v, name)
			if v.WrittenNamespace = r.written(name); isDatabase(r.saved, r.params.Namespace) {
				r.moveToDatabase(v)
			}
		}
	}
	if skipped := r.params.IfNotExists && r.tableNamed(name, newest.GetName()) != nil; !skipped {
		if err := r.types.link(newest.GetColumns()); err != nil {
			return err
		}
	}
	resp, err := r.node.apply(ctx, &catalogv1.Command{Command: &catalogv1.Command_RestoreTable{RestoreTable: &catalogv1.RestoreTable{
		RestoreId: r.job.GetJobId(), Table: proto.CloneOf(newest)}}})
	if dberr.Is(err, dberr.AlreadyExists) && r.params.IfNotExists {
		r.skipped++
		return nil
	}
	if err != nil {
		return err
	}
	t := resp.GetTable()
	r.protos[t.GetId()], r.tables[id] = t, catalog.TableFromProto(t)
	r.ids = append(r.ids, t.GetId())
	var page []*catalogv1.Table
	size := 0
	for i, v := range versions[:len(versions)-1] {
		page, size = append(page, v), size+proto.Size(v)
		if size < restoreCommandBytes && i < len(versions)-2 {
			continue
		}
		if _, err := r.node.apply(ctx, &catalogv1.Command{Command: &catalogv1.Command_RestoreVersions{RestoreVersions: &catalogv1.RestoreVersions{
			RestoreId: r.job.GetJobId(), TableId: t.GetId(), Versions: page}}}); err != nil {
			return err
		}
		page, size = nil, 0
	}
	return nil
}

// RemoveScratch removes from a node's spool what restores had decrypted when the process ended. No restore goes on with it: the job may have ended
// since, or run on another node.
func RemoveScratch(files vfs.FS, spool string) error {
	names, err := files.List(spool)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, name := range names {
		if !raftgroup.IsSpooled(name) {
			err = errors.Join(err, files.RemoveAll(files.PathJoin(spool, name)))
		}
	}
	if err != nil {
		return dberr.New(dberr.Unavailable, "remove what a former restore has left: %w", err)
	}
	return nil
}

// rows sends all rows to the shards that own them here.
func (r *restoringBackup) rows(ctx context.Context) (err error) {
	scratch := r.node.FS.PathJoin(r.node.Spool, r.job.GetJobId())
	defer func() { // it is users' data, and not sealed
		if failed := r.node.FS.RemoveAll(scratch); failed != nil {
			err = errors.Join(err, dberr.New(dberr.Unavailable, "remove what was decrypted to restore: %w", failed))
		}
	}()
	reader, err := archive.NewReader(r.target, r.d, r.keys.open(r.node.Keys), r.node.FS, scratch)
	if err != nil {
		return err
	}
	_, n := r.node.Catalog.Cluster()
	r.progress.UnitsTotal = uint32(len(r.d.Parts))
	for _, part := range r.d.Parts {
		if err := r.part(ctx, reader, part, shardmap.Even(n)); err != nil {
			return err
		}
		r.progress.UnitsDone++
		r.tell()
	}
	r.erased = reader.Erased
	return nil
}

func (r *restoringBackup) part(ctx context.Context, reader *archive.Reader, part archive.Part, m shardmap.Map) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(importsAtOnce)
	err := reader.Each(ctx, part, r.tables, func(t *catalog.Table, owner string, rows archive.Rows) error {
		place, err := placeOf(m, t, owner)
		if err != nil {
			return err
		}
		of := r.protos[t.ID]
		r.progress.Partitions++
		r.tell()
		return r.partition(ctx, rows, func(batch []*storagev1.ImportRow) {
			g.Go(func() error {
				if err := faultpoint.Hit("restore/import"); err != nil {
					return err
				}
				_, err := r.node.ShardLeader(place.Shard).Import(ctx, &storagev1.ImportRequest{
					Shard: place.Shard, Table: of, Owner: place.Owner, Rows: batch})
				if dberr.Is(err, dberr.UserNotFound) { // is being erased here
					return nil
				}
				return err
			})
		})
	})
	if sent := g.Wait(); sent != nil {
		return sent // the first: it has ended ctx
	}
	return err
}

// partition cuts the rows of a partition into batches.
func (r *restoringBackup) partition(ctx context.Context, rows archive.Rows, send func([]*storagev1.ImportRow)) error {
	var batch []*storagev1.ImportRow
	size := 0
	for {
		stored, err := rows(ctx)
		if err != nil {
			return err
		}
		if stored != nil {
			row := &storagev1.ImportRow{Key: stored.Key, Version: keycodec.AppendVersion(nil, &stored.Version), StatusColumn: stored.StatusColumn}
			batch, size = append(batch, row), size+len(row.Key)+len(row.Version)
			r.progress.Rows, r.progress.Bytes = r.progress.Rows+1, r.progress.Bytes+uint64(len(row.Version))
		}
		if len(batch) > 0 && (stored == nil || size >= importBytes || len(batch) >= importRows) {
			send(batch)
			batch, size = nil, 0
		}
		if stored == nil {
			return nil
		}
	}
}

// accounts restores those of a whole database.
func (r *restoringBackup) accounts(ctx context.Context) error {
	if r.params.Namespace != "" || r.d.Accounts == nil {
		return nil
	}
	aead, err := r.d.OwnKey(ctx, r.keys.open(r.node.Keys))
	if err != nil {
		return err
	}
	var page []*catalogv1.User
	size := 0
	send := func() error {
		_, err := r.node.apply(ctx, &catalogv1.Command{Command: &catalogv1.Command_RestoreAccounts{RestoreAccounts: &catalogv1.RestoreAccounts{Users: page}}})
		page, size = nil, 0
		return err
	}
	err = archive.ReadAccounts(ctx, r.target, r.d.Accounts.Path, aead, func(u *catalogv1.User) error {
		u.Sessions = nil // of tokens that this cluster does not take
		page, size = append(page, u), size+proto.Size(u)
		if size < restoreCommandBytes {
			return nil
		}
		return send()
	})
	if err != nil || len(page) == 0 {
		return err
	}
	return send()
}

// finish makes everything visible, and completes the job with the same command.
func (r *restoringBackup) finish(ctx context.Context) error {
	message := fmt.Sprintf("%d rows of %d partitions of %d tables restored from %s", r.progress.GetRows(), r.progress.GetPartitions(), len(r.ids), r.params.Path)
	if len(r.topics) > 0 {
		message += fmt.Sprintf(", and %d topics with %d messages", len(r.topics), r.sent)
	}
	if r.skipped > 0 {
		message += fmt.Sprintf(" (%d tables exist and were left as they are)", r.skipped)
	}
	if r.skippedTopics > 0 {
		message += fmt.Sprintf(" (%d topics exist and were left as they are)", r.skippedTopics)
	}
	if r.sourceless > 0 {
		message += fmt.Sprintf(" (%d sources of topics are missing, as their tables were not restored: ALTER TOPIC … ADD SOURCE)", r.sourceless)
	}
	if r.again > 0 {
		message += fmt.Sprintf(" (%d messages will be redelivered to groups that had acknowledged them)", r.again)
	}
	if r.erased > 0 {
		message += fmt.Sprintf(" (%d partitions of users who were erased cannot be read any more)", r.erased)
	}
	views, note, err := r.views()
	if err != nil {
		return err
	}
	message += note
	finish := &catalogv1.FinishRestore{RestoreId: r.job.GetJobId(), Namespaces: r.namespaces, Message: message, Progress: proto.CloneOf(r.progress),
		TableIds: r.ids, TopicIds: r.topicIDs, Views: views}
	r.types.addTo(finish)
	_, err = r.node.apply(ctx, &catalogv1.Command{Command: &catalogv1.Command_FinishRestore{FinishRestore: finish}})
	r.message = message
	return err
}
