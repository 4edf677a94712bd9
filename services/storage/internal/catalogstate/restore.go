package catalogstate

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tabledef"
)

// bucketRestoring has the tables of restores that have not ended: job id, table id → Table. It is made by the first restore: see
// bucketJobs. They are in no model, so that nothing finds them.
var bucketRestoring = []byte("restoring")

func restoringKey(job string, table uint32) []byte { return append([]byte(job), idKey(table)...) }

// bucketRestoringTopics has their topics: job id, topic id → Topic.
var bucketRestoringTopics = []byte("restoring topics")

// restoring are the tables of a restore, in order of their ids.
func (t *transaction) restoring(job string) ([]*catalogv1.Table, error) {
	return hidden[catalogv1.Table](t, bucketRestoring, job)
}

// hidden are what a bucket has of a restore, in order of their ids.
func hidden[T any, P interface {
	*T
	proto.Message
}](t *transaction, bucket []byte, job string) (all []P, err error) {
	b := t.bucket(bucket)
	if b == nil {
		return nil, nil
	}
	c := b.Cursor()
	for k, v := c.Seek([]byte(job)); bytes.HasPrefix(k, []byte(job)); k, v = c.Next() {
		p := P(new(T))
		if err := proto.Unmarshal(v, p); err != nil {
			return nil, dberr.New(dberr.Corrupt, "read what is being restored: %w", err)
		}
		all = append(all, p)
	}
	return all, nil
}

// restoreJob finds a restore that runs.
func (t *transaction) restoreJob(id string) (*catalogv1.Job, error) {
	if b := t.bucket(bucketJobs); b == nil || !validJobID(id) || b.Get([]byte(id)) == nil {
		return nil, refuse(dberr.NotFound, "there is no job %s", id)
	}
	j, err := readJob(t.tx, id)
	if err != nil {
		return nil, err
	}
	if j.GetType() != catalog.JobRestore || j.GetStatus() != catalogv1.JobStatus_JOB_STATUS_RUNNING {
		return nil, refuse(dberr.InvalidOperation, "job %s is no restore that runs", id)
	}
	return j, nil
}

func (t *transaction) restoreTable(c *catalogv1.RestoreTable) (*catalogv1.ApplyResponse, error) {
	if _, err := t.restoreJob(c.GetRestoreId()); err != nil {
		return nil, err
	}
	p := c.GetTable() // decoded from the entry, and not shared
	if p == nil {
		return nil, refuse(dberr.InvalidArgument, "a restore without a table")
	}
	p.Namespace, p.Name = catalog.FoldName(p.GetNamespace()), catalog.FoldName(p.GetName())
	tables, err := t.restoring(c.GetRestoreId())
	if err != nil {
		return nil, err
	}
	for _, other := range tables {
		if other.GetNamespace() == p.GetNamespace() && other.GetName() == p.GetName() {
			return &catalogv1.ApplyResponse{Table: other}, nil
		}
	}
	if e := t.model.byName[p.GetNamespace()+"."+p.GetName()]; e != nil {
		return nil, refuse(dberr.AlreadyExists, "Table %s already exists", e.table.QualifiedName())
	}
	if v := t.model.viewNamed(p.GetNamespace(), p.GetName()); v != nil {
		return nil, refuse(dberr.AlreadyExists, "View %s already exists", catalog.ViewName(v))
	}
	if err := tabledef.CheckRestored(p); err != nil {
		return nil, refusal(err)
	}
	tabledef.Settle(p)
	p.Id = t.nextTable()
	resp := changed()
	resp.Table = p
	return resp, t.hide(bucketRestoring, c.GetRestoreId(), p.GetId(), p)
}

// hide keeps a definition where nothing finds it, and its id, which is that of nextTable, from being given again.
func (t *transaction) hide(bucket []byte, job string, id uint32, p proto.Message) error {
	b, err := t.tx.CreateBucketIfNotExists(bucket)
	if err != nil {
		return err
	}
	if err := putNumber(t.bucket(bucketMeta), keyNextTable, uint64(id)); err != nil {
		return err
	}
	return putMessage(b, restoringKey(job, id), p)
}

func (t *transaction) restoreTopic(c *catalogv1.RestoreTopic) (*catalogv1.ApplyResponse, error) {
	if _, err := t.restoreJob(c.GetRestoreId()); err != nil {
		return nil, err
	}
	p := c.GetTopic() // decoded from the entry, and not shared
	if p == nil {
		return nil, refuse(dberr.InvalidArgument, "a restore without a topic")
	}
	p.Namespace, p.Name = catalog.FoldName(p.GetNamespace()), catalog.FoldName(p.GetName())
	topics, err := hidden[catalogv1.Topic](t, bucketRestoringTopics, c.GetRestoreId())
	if err != nil {
		return nil, err
	}
	for _, other := range topics {
		if other.GetNamespace() == p.GetNamespace() && other.GetName() == p.GetName() {
			return &catalogv1.ApplyResponse{Topic: other}, nil
		}
	}
	if t.model.topicNamed(p.GetNamespace(), p.GetName()) != nil {
		return nil, refuse(dberr.AlreadyExists, "Topic %s.%s already exists", p.GetNamespace(), p.GetName())
	}
	tables, err := t.restoring(c.GetRestoreId())
	if err != nil {
		return nil, err
	}
	for _, s := range p.GetSources() {
		if !slices.ContainsFunc(tables, func(of *catalogv1.Table) bool { return of.GetId() == s.GetTableId() }) {
			return nil, refuse(dberr.TableNotFound, "table %d is not being restored by %s", s.GetTableId(), c.GetRestoreId())
		}
	}
	p.Id = t.nextTable()
	resp := changed()
	resp.Topic = p
	return resp, t.hide(bucketRestoringTopics, c.GetRestoreId(), p.GetId(), p)
}

func (t *transaction) restoreVersions(c *catalogv1.RestoreVersions) (*catalogv1.ApplyResponse, error) {
	if _, err := t.restoreJob(c.GetRestoreId()); err != nil {
		return nil, err
	}
	b := t.bucket(bucketRestoring)
	if b == nil || b.Get(restoringKey(c.GetRestoreId(), c.GetTableId())) == nil {
		return nil, refuse(dberr.TableNotFound, "table %d is not being restored by %s", c.GetTableId(), c.GetRestoreId())
	}
	for _, p := range c.GetVersions() {
		p.Id = c.GetTableId()
		if err := t.keepVersion(p); err != nil {
			return nil, err
		}
	}
	return changed(), nil
}

func (t *transaction) finishRestore(c *catalogv1.FinishRestore) (*catalogv1.ApplyResponse, error) {
	j, err := t.restoreJob(c.GetRestoreId())
	if err != nil {
		return nil, err
	}
	tables, err := t.restoring(c.GetRestoreId())
	if err != nil {
		return nil, err
	}
	topics, err := hidden[catalogv1.Topic](t, bucketRestoringTopics, c.GetRestoreId())
	if err != nil {
		return nil, err
	}
	if err := t.checkFinish(c, tables, topics); err != nil {
		return nil, err
	}
	for _, n := range c.GetNamespaces() {
		if n.Name = catalog.FoldName(n.GetName()); t.model.namespaces[n.GetName()] == nil {
			if err := t.addNamespace(n); err != nil {
				return nil, err
			}
		}
	}
	if err := t.restoreTypes(c, tables); err != nil {
		return nil, err
	}
	for _, p := range tables {
		if err := t.bucket(bucketRestoring).Delete(restoringKey(c.GetRestoreId(), p.GetId())); err != nil {
			return nil, err
		}
		tabledef.RenameIndexes(p, func(name string) bool { return t.model.named(p.GetNamespace(), name) }, tables)
		t.edit().putTable(p)
		t.emit(&catalogv1.WatchResponse{Event: &catalogv1.WatchResponse_TableChanged{TableChanged: p}})
		if err := putMessage(t.bucket(bucketTables), idKey(p.GetId()), p); err != nil {
			return nil, err
		}
	}
	for _, p := range topics {
		if err := t.bucket(bucketRestoringTopics).Delete(restoringKey(c.GetRestoreId(), p.GetId())); err != nil {
			return nil, err
		}
		if _, err := t.tx.CreateBucketIfNotExists(bucketTopics); err != nil {
			return nil, err
		}
		if n := len(p.GetPauses()); n > 0 {
			p.Pauses[n-1].ToUs = t.now
		}
		if err := t.storeTopic(p); err != nil {
			return nil, err
		}
	}
	if err := t.restoreViews(c.GetViews()); err != nil {
		return nil, err
	}
	j.Status, j.UpdatedAtUs, j.Message = catalogv1.JobStatus_JOB_STATUS_COMPLETED, t.now, c.GetMessage()
	if c.GetProgress() != nil {
		j.Progress = c.GetProgress()
	}
	return t.endJob(j)
}

// checkFinish refuses what would end half done.
func (t *transaction) checkFinish(c *catalogv1.FinishRestore, tables []*catalogv1.Table, topics []*catalogv1.Topic) error {
	if !slices.EqualFunc(tables, c.GetTableIds(), func(p *catalogv1.Table, id uint32) bool { return p.GetId() == id }) ||
		!slices.EqualFunc(topics, c.GetTopicIds(), func(p *catalogv1.Topic, id uint32) bool { return p.GetId() == id }) {
		return refuse(dberr.Conflict, "restore %s has begun anew: its tables are other ones", c.GetRestoreId())
	}
	there := map[string]bool{}
	for _, n := range c.GetNamespaces() {
		name := catalog.FoldName(n.GetName())
		if t.model.namespaces[name] == nil && reservedNamespaces[name] {
			return refuse(dberr.InvalidArgument, "Namespace name '%s' is reserved", name)
		}
		if err := tabledef.CheckName("Namespace", name, n.GetWrittenName()); err != nil {
			return refusal(err)
		}
		there[name] = true
	}
	if err := t.model.placeRestored(c.GetNamespaces()); err != nil {
		return err
	}
	for _, p := range tables {
		if e := t.model.byName[p.GetNamespace()+"."+p.GetName()]; e != nil {
			return refuse(dberr.AlreadyExists, "Table %s was created meanwhile", e.table.QualifiedName())
		}
		if err := t.checkNewName(p.GetNamespace(), p.GetName()); err != nil {
			return err
		}
		if !there[p.GetNamespace()] && t.model.namespaces[p.GetNamespace()] == nil {
			return refuse(dberr.NamespaceNotFound, "Namespace '%s' does not exist", p.GetNamespace())
		}
	}
	for _, p := range topics {
		if t.model.topicNamed(p.GetNamespace(), p.GetName()) != nil {
			return refuse(dberr.AlreadyExists, "Topic %s.%s was created meanwhile", p.GetNamespace(), p.GetName())
		}
		if !there[p.GetNamespace()] && t.model.namespaces[p.GetNamespace()] == nil {
			return refuse(dberr.NamespaceNotFound, "Namespace '%s' does not exist", p.GetNamespace())
		}
	}
	for _, p := range c.GetViews() {
		if t.model.named(p.GetNamespace(), p.GetName()) {
			return refuse(dberr.AlreadyExists, "View %s was created meanwhile", catalog.ViewName(p))
		}
	}
	return cmp.Or(checkJobTexts(c.GetRestoreId(), c.GetMessage()), t.checkRestoredTypes(c, tables))
}

func (t *transaction) abandonRestore(id string) (*catalogv1.ApplyResponse, error) {
	tables, err := t.restoring(id)
	if err != nil {
		return nil, err
	}
	for _, p := range tables {
		if err := t.bucket(bucketRestoring).Delete(restoringKey(id, p.GetId())); err != nil {
			return nil, err
		}
		if err := t.leave(Leftover{Table: p.GetId()}); err != nil {
			return nil, err
		}
		if err := t.forgetVersions(p.GetId()); err != nil {
			return nil, err
		}
	}
	topics, err := hidden[catalogv1.Topic](t, bucketRestoringTopics, id)
	if err != nil {
		return nil, err
	}
	for _, p := range topics {
		if err := t.bucket(bucketRestoringTopics).Delete(restoringKey(id, p.GetId())); err != nil {
			return nil, err
		}
		if err := t.leave(Leftover{Table: p.GetId()}); err != nil {
			return nil, err
		}
	}
	if len(tables)+len(topics) == 0 {
		return unchanged()
	}
	return changed(), nil
}

func (t *transaction) restoreAccounts(c *catalogv1.RestoreAccounts) (*catalogv1.ApplyResponse, error) {
	for _, u := range c.GetUsers() {
		if err := catalog.CheckUserID(u.GetUserId()); err != nil {
			return nil, refuse(dberr.CodeOf(err), "%w", err)
		}
		if err := checkRole(u.GetRole()); err != nil {
			return nil, err
		}
	}
	for _, u := range c.GetUsers() {
		old, err := readUser(t.tx, u.GetUserId())
		if err != nil {
			return nil, err
		}
		if old != nil {
			continue
		}
		if _, err := t.storeUser(u); err != nil {
			return nil, err
		}
	}
	return changed(), nil
}

// Restoring lists the tables that are being restored, of any restore.
func (s *State) Restoring() (tables []*catalogv1.Table, err error) {
	err = s.file.View(func(tx *bbolt.Tx) error {
		return each(tx, bucketRestoring, func(p *catalogv1.Table) { tables = append(tables, p) })
	})
	return tables, err
}

// Entries returns the namespaces and the tables that match, each in order: of one namespace, or ("") of all.
func (s *State) Entries(namespace string) (namespaces []*catalogv1.Namespace, tables []*catalogv1.Table) {
	m := s.model.Load()
	for name, n := range m.namespaces {
		if namespace == "" || namespace == name {
			namespaces = append(namespaces, n)
		}
	}
	for _, e := range m.tables {
		if namespace == "" || namespace == e.table.Namespace {
			tables = append(tables, e.proto)
		}
	}
	slices.SortFunc(namespaces, func(a, b *catalogv1.Namespace) int { return strings.Compare(a.GetName(), b.GetName()) })
	slices.SortFunc(tables, func(a, b *catalogv1.Table) int { return int(a.GetId()) - int(b.GetId()) })
	return namespaces, tables
}

// bucketBackups has the backups this cluster made: index of the entry that recorded it → Backup. The first one makes it: see bucketJobs.
var bucketBackups = []byte("backups")

const (
	// backupsMax is how many are known, the newest; what is behind is still a backup.
	backupsMax = 1000
	// backupTextMax bounds the paths of a backup in bytes.
	backupTextMax = 4096
)

func (t *transaction) recordBackup(c *catalogv1.RecordBackup) (*catalogv1.ApplyResponse, error) {
	b := c.GetBackup()
	if b.GetBackupId() == "" || len(b.GetPath())+len(b.GetParent()) > backupTextMax {
		return nil, refuse(dberr.InvalidArgument, "a backup has an id, and paths of at most %d bytes (backupTextMax)", backupTextMax)
	}
	bucket, err := t.tx.CreateBucketIfNotExists(bucketBackups)
	if err != nil {
		return nil, err
	}
	n, known := 0, false
	err = each(t.tx, bucketBackups, func(other *catalogv1.Backup) {
		n++
		known = known || other.GetBackupId() == b.GetBackupId()
	})
	if err != nil || known {
		return &catalogv1.ApplyResponse{}, err
	}
	for ; n >= backupsMax; n-- {
		oldest, _ := bucket.Cursor().First()
		if err := bucket.Delete(oldest); err != nil {
			return nil, err
		}
	}
	return changed(), putMessage(bucket, numberKey(t.index), b)
}

// Backups are those this cluster made, the oldest first.
func (s *State) Backups() (backups []*catalogv1.Backup, err error) {
	err = s.file.View(func(tx *bbolt.Tx) error {
		return each(tx, bucketBackups, func(b *catalogv1.Backup) { backups = append(backups, b) })
	})
	return backups, err
}

// ListBackups lists the backups this cluster made, as of now.
func (s *Service) ListBackups(ctx context.Context, _ *catalogv1.ListBackupsRequest) (*catalogv1.ListBackupsResponse, error) {
	if err := s.group.ReadBarrier(ctx); err != nil {
		return nil, err
	}
	backups, err := s.state.Backups()
	return &catalogv1.ListBackupsResponse{Backups: backups}, err
}
