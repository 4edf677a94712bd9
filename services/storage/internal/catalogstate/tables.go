package catalogstate

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tabledef"
)

func (t *transaction) createTable(c *catalogv1.CreateTable) (*catalogv1.ApplyResponse, error) {
	p := c.GetTable() // decoded from the entry, and not shared
	if p == nil {
		return nil, refuse(dberr.InvalidArgument, "CREATE TABLE without a table")
	}
	p.Namespace, p.Name = catalog.FoldName(p.GetNamespace()), catalog.FoldName(p.GetName())
	if t.model.namespaces[p.GetNamespace()] == nil {
		return nil, refuse(dberr.NamespaceNotFound, "Namespace '%s' does not exist. Create it first with CREATE NAMESPACE %s", p.GetNamespace(), p.GetNamespace())
	}
	if e := t.model.byName[p.GetNamespace()+"."+p.GetName()]; e != nil {
		if c.GetIfNotExists() {
			return &catalogv1.ApplyResponse{Table: e.proto}, nil
		}
		return nil, refuse(dberr.AlreadyExists, "Table %s already exists", e.table.QualifiedName())
	}
	if c.GetIfNotExists() && t.model.viewNamed(p.GetNamespace(), p.GetName()) != nil { // as in PostgreSQL: something has the name
		return unchanged()
	}
	if err := t.checkNewName(p.GetNamespace(), p.GetName()); err != nil {
		return nil, err
	}
	if err := tabledef.Check(p); err != nil {
		return nil, refusal(err)
	}
	if err := t.model.linkTypes(p.GetColumns()...); err != nil {
		return nil, err
	}
	for i, col := range p.GetColumns() {
		col.Id = uint32(i) + 1
	}
	p.NextColumnId = uint32(len(p.GetColumns())) + 1
	if err := tabledef.CheckPartitions(p); err != nil {
		return nil, refusal(err)
	}
	if err := tabledef.AddChecks(p); err != nil {
		return nil, refusal(err)
	}
	if err := tabledef.AddIndexes(p, func(name string) bool { return t.model.named(p.GetNamespace(), name) }); err != nil {
		return nil, refusal(err)
	}
	meta := t.bucket(bucketMeta)
	p.Id = uint32(number(meta, keyNextTable)) + 1 // never reused: rows of a dropped table may still be there
	if err := putNumber(meta, keyNextTable, uint64(p.GetId())); err != nil {
		return nil, err
	}
	p.SchemaVersion = 1
	p.CreatedAtUs, p.UpdatedAtUs = t.now, t.now
	t.edit().putTable(p)
	t.emit(&catalogv1.WatchResponse{Event: &catalogv1.WatchResponse_TableChanged{TableChanged: p}})
	resp := changed()
	resp.Table = p
	return resp, putMessage(t.bucket(bucketTables), idKey(p.GetId()), p)
}

func (t *transaction) dropTable(c *catalogv1.DropTable) (*catalogv1.ApplyResponse, error) {
	name := catalog.FoldName(c.GetNamespace() + "." + c.GetName())
	e := t.model.byName[name]
	if v := t.model.viewNamed(c.GetNamespace(), c.GetName()); v != nil {
		return nil, refuse(dberr.InvalidOperation, "\"%s\" is not a table: DROP VIEW drops it", catalog.ViewName(v))
	}
	if e == nil {
		if c.GetIfExists() {
			return unchanged()
		}
		return nil, refuse(dberr.TableNotFound, "Table '%s' does not exist", name)
	}
	if err := t.dropReaders("table "+e.table.QualifiedName(), t.model.readersOf(e.table.ID, 0), c.GetCascade()); err != nil {
		return nil, err
	}
	resp := changed()
	resp.Table = e.proto
	return resp, t.removeTable(e)
}

// removeTable drops a table and remembers that its rows are to be removed.
func (t *transaction) removeTable(e *entry) error {
	t.edit().removeTable(e)
	t.emit(&catalogv1.WatchResponse{Event: &catalogv1.WatchResponse_TableDropped{TableDropped: e.table.ID}})
	if err := t.cancelJobs(e.proto); err != nil {
		return err
	}
	if err := t.forgetIndexes(e.table.ID); err != nil {
		return err
	}
	if err := t.leave(Leftover{Table: e.table.ID}); err != nil {
		return err
	}
	if err := t.forgetVersions(e.table.ID); err != nil {
		return err
	}
	if err := t.leaveTopics(e.table.ID); err != nil {
		return err
	}
	return t.bucket(bucketTables).Delete(idKey(e.table.ID))
}

func (t *transaction) tablePurged(c *catalogv1.TablePurged) (*catalogv1.ApplyResponse, error) {
	key := Leftover{Table: c.GetTableId(), Index: c.GetIndexId()}.key()
	if t.bucket(bucketDropped).Get(key) == nil {
		return unchanged()
	}
	return changed(), t.bucket(bucketDropped).Delete(key)
}

// versionsMax bounds the versions of one table, all of which are kept: a program that alters in a loop must not fill
// the catalog, which every storage node has whole.
const versionsMax = 1000

// alterTable makes the changes of a statement, all or none. What the change may be is decided by the definition alone, so that every replica
// decides the same; nothing here knows the rows.
func (t *transaction) alterTable(c *catalogv1.AlterTable) (*catalogv1.ApplyResponse, error) {
	name := catalog.FoldName(c.GetNamespace() + "." + c.GetName())
	e := t.model.byName[name]
	if e == nil {
		return nil, refuse(dberr.TableNotFound, "Table '%s' does not exist", name)
	}
	if id, v := c.GetTableId(), c.GetSchemaVersion(); id != 0 && id != e.table.ID || v != 0 && v != e.table.SchemaVersion {
		return nil, refuse(dberr.SchemaChanged, "Table %s has schema version %d, the statement was bound to %d", name, e.table.SchemaVersion, v)
	}
	if e.table.Kind == catalog.StreamTable {
		return nil, refuse(dberr.InvalidOperation, "%s is a STREAM table, which cannot be altered: drop it and create another", name)
	}
	p := proto.CloneOf(e.proto) // the old version is in other hands
	a := tabledef.Alteration{Table: p, Taken: func(name string) bool {
		if _, own := e.table.IndexNamed(name); own { // it may have gone by a change before
			return slices.ContainsFunc(p.GetIndexes(), func(x *catalogv1.Index) bool { return x.GetName() == name })
		}
		return t.model.named(e.table.Namespace, name)
	}}
	if validJobID(c.GetJobId()) {
		a.Job = c.GetJobId()
	}
	for _, one := range append([]*catalogv1.AlterTable{c}, c.GetMore()...) {
		if err := t.model.linkTypes(one.GetAddColumn(), &catalogv1.Column{Type: one.GetModifyColumn().GetType()}); err != nil {
			return nil, err
		}
		if err := a.Apply(one); err != nil {
			return nil, refusal(err)
		}
		if err := t.checkStorage(one.GetSetStorage()); err != nil {
			return nil, err
		}
	}
	if err := t.checkFree(e, p); err != nil {
		return nil, err
	}
	if err := t.checkTopics(e.proto, p); err != nil {
		return nil, err
	}
	views, err := t.checkViews(e.proto, p, c.GetCascade())
	if err != nil {
		return nil, err
	}
	if proto.Equal(p, e.proto) {
		return &catalogv1.ApplyResponse{Table: e.proto}, nil
	}
	if e.table.SchemaVersion >= versionsMax {
		return nil, refuse(dberr.LimitExceeded, "Table %s has %d versions, which is the limit (versionsMax): create a new table", name, versionsMax)
	}
	if err := tabledef.CheckPartitions(p); err != nil {
		return nil, refusal(err)
	}
	if t.made[p.GetId()] && a.Job != "" { // there are no rows to look at
		tabledef.EndJob(p, a.Job, true)
	}
	if err := t.beginJobs(c, p, a.Job); err != nil { // refuses before anything is written
		return nil, err
	}
	resp := changed()
	resp.Table = p
	if err := t.dropReaders("", views, true); err != nil {
		return nil, err
	}
	if err := t.newVersion(e, p); err != nil {
		return nil, err
	}
	return resp, t.leaveIndexes(e.proto, p)
}

// checkFree refuses a new name that another table or an index has.
func (t *transaction) checkFree(e *entry, p *catalogv1.Table) error {
	if p.GetName() != e.table.Name {
		if err := t.checkNewName(p.GetNamespace(), p.GetName()); err != nil {
			return err
		}
	}
	if other := t.model.byName[p.GetNamespace()+"."+p.GetName()]; other != nil && other != e {
		return refuse(dberr.AlreadyExists, "Table %s already exists", other.table.QualifiedName())
	}
	return nil
}

// newVersion puts a changed table in the place of the one there was.
func (t *transaction) newVersion(e *entry, p *catalogv1.Table) error {
	p.SchemaVersion, p.UpdatedAtUs = e.table.SchemaVersion+1, t.now
	if err := t.keepVersion(e.proto); err != nil {
		return err
	}
	t.edit().removeTable(e) // it may have had another name
	t.edit().putTable(p)
	t.emit(&catalogv1.WatchResponse{Event: &catalogv1.WatchResponse_TableChanged{TableChanged: p}})
	return putMessage(t.bucket(bucketTables), idKey(p.GetId()), p)
}

// bucketVersions has the former versions of tables: id, version → Table. It is made by the first ALTER TABLE and not when
// the file is opened: a replica of an earlier version would not have it, and their sums would differ.
var bucketVersions = []byte("table_versions")

// versionsPageBytes bounds one page of ListTableVersions.
const versionsPageBytes = 1 << 20

func versionKey(table, version uint32) []byte {
	return binary.BigEndian.AppendUint32(idKey(table), version)
}

// keepVersion keeps what is about to be replaced.
func (t *transaction) keepVersion(p *catalogv1.Table) error {
	b, err := t.tx.CreateBucketIfNotExists(bucketVersions)
	if err != nil {
		return err
	}
	return putMessage(b, versionKey(p.GetId(), p.GetSchemaVersion()), p)
}

// forgetVersions removes the former versions of a table that is dropped.
func (t *transaction) forgetVersions(table uint32) error {
	b := t.bucket(bucketVersions)
	if b == nil {
		return nil
	}
	var keys [][]byte // a cursor that deletes may skip
	c := b.Cursor()
	for k, _ := c.Seek(idKey(table)); bytes.HasPrefix(k, idKey(table)); k, _ = c.Next() {
		keys = append(keys, k)
	}
	for _, k := range keys {
		if err := b.Delete(k); err != nil {
			return err
		}
	}
	return nil
}

// FormerVersions returns the former versions behind a table's version, of one table or (zero) of all, and whether there are more.
func (s *State) FormerVersions(table, afterTable, afterVersion uint32) (versions []*catalogv1.Table, more bool, err error) {
	first, prefix := versionKey(afterTable, afterVersion), []byte{}
	if table != 0 {
		prefix = idKey(table)
		if afterTable != table {
			first = versionKey(table, 0)
		}
	}
	err = s.file.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketVersions)
		if b == nil {
			return nil
		}
		size, c := 0, b.Cursor()
		for k, v := c.Seek(first); k != nil && bytes.HasPrefix(k, prefix); k, v = c.Next() {
			if bytes.Equal(k, first) {
				continue
			}
			if size += len(v); size > versionsPageBytes && len(versions) > 0 {
				more = true
				return nil
			}
			p := new(catalogv1.Table)
			if err := proto.Unmarshal(v, p); err != nil {
				return dberr.New(dberr.Corrupt, "read a former version of a table: %w", err)
			}
			versions = append(versions, p)
		}
		return nil
	})
	return versions, more, err
}

// ListTableVersions pages through the former versions of tables, as of now.
func (s *Service) ListTableVersions(ctx context.Context, req *catalogv1.ListTableVersionsRequest) (*catalogv1.ListTableVersionsResponse, error) {
	if err := s.group.ReadBarrier(ctx); err != nil {
		return nil, err
	}
	versions, more, err := s.state.FormerVersions(req.GetTableId(), req.GetAfterTableId(), req.GetAfterSchemaVersion())
	if err != nil {
		return nil, err
	}
	return &catalogv1.ListTableVersionsResponse{Tables: versions, HasMore: more}, nil
}
