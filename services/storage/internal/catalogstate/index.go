package catalogstate

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tabledef"
)

// A column that may hold NULL becomes NOT NULL by a job, and an index of a table that may have rows is built by one. The same entry of the log makes
// the job and has the column refuse NULL, or writes keep the index. The entry that ends the job, however it ends, makes the column NOT NULL and the
// index ready, or both what they were. So there is no state in between that would stay.

const (
	// notNullRetries is how often the job is tried again when a shard cannot be asked; meanwhile no NULL can be written.
	notNullRetries = 5
	// indexRetries is how often a build is tried again when a shard cannot be asked. It goes on where it was.
	indexRetries = 8
)

// Leftover names what is stored of a table that is dropped, or of an index.
type Leftover struct {
	Table uint32
	// Index is 0 for all that the table had.
	Index uint32
}

func (l Leftover) key() []byte {
	if l.Index == 0 {
		return idKey(l.Table)
	}
	return binary.BigEndian.AppendUint32(idKey(l.Table), l.Index)
}

func leftoverOf(key []byte) Leftover {
	l := Leftover{Table: binary.BigEndian.Uint32(key)}
	if len(key) > 4 {
		l.Index = binary.BigEndian.Uint32(key[4:])
	}
	return l
}

// named reports whether a table, an index or a view of a namespace has a name.
func (m *model) named(namespace, name string) bool {
	return m.byName[namespace+"."+name] != nil || m.indexes[namespace+"."+name] || m.viewNamed(namespace, name) != nil
}

// leaveIndexes leaves the indexes that a table does not have any more, and ends the jobs that build them.
func (t *transaction) leaveIndexes(before, now *catalogv1.Table) error {
	for _, x := range before.GetIndexes() {
		if slices.ContainsFunc(now.GetIndexes(), func(o *catalogv1.Index) bool { return o.GetId() == x.GetId() }) {
			continue
		}
		if err := t.leave(Leftover{Table: now.GetId(), Index: x.GetId()}); err != nil {
			return err
		}
		if x.GetJob() == "" {
			continue
		}
		j, err := readJob(t.tx, x.GetJob())
		if err != nil {
			return err
		}
		if err := t.cancelJob(j, "cancelled: the index was dropped"); err != nil {
			return err
		}
	}
	return nil
}

// leave has what is stored removed in the background.
func (t *transaction) leave(l Leftover) error {
	t.wake = true
	return t.bucket(bucketDropped).Put(l.key(), droppedMark)
}

// forgetIndexes forgets the indexes of a table whose rows are removed as a whole.
func (t *transaction) forgetIndexes(table uint32) error {
	var keys [][]byte // a cursor that deletes may skip
	c := t.bucket(bucketDropped).Cursor()
	for k, _ := c.Seek(idKey(table)); bytes.HasPrefix(k, idKey(table)); k, _ = c.Next() {
		if leftoverOf(k).Index != 0 {
			keys = append(keys, k)
		}
	}
	for _, k := range keys {
		if err := t.bucket(bucketDropped).Delete(k); err != nil {
			return err
		}
	}
	return nil
}

// beginJobs makes the jobs of a change: the one that validates rows or builds an index, and the backfill of new columns.
func (t *transaction) beginJobs(c *catalogv1.AlterTable, p *catalogv1.Table, job string) error {
	backfill := ""
	for _, one := range append([]*catalogv1.AlterTable{c}, c.GetMore()...) {
		switch id := one.GetAddColumn().GetBackfillJob(); {
		case id == "":
		case !validJobID(id) || id == job || backfill != "" && id != backfill:
			return refuse(dberr.InvalidArgument, "%q is not the id of the statement's one backfill job", id)
		default:
			backfill = id
		}
	}
	if backfill != "" && t.made[p.GetId()] { // there are no rows
		tabledef.EndJob(p, backfill, true)
	}
	if backfill == "" || t.made != nil { // a transaction's query node makes the job, after the transaction's rows are written
		return t.beginJob(p, job)
	}
	if number(t.bucket(bucketMeta), keyJobsOpen)+2 > jobsOpenMax { // the second job must not be refused after the first is written
		return refuse(dberr.LimitExceeded, "too many jobs wait or run, the limit is %d (jobsOpenMax)", jobsOpenMax)
	}
	if err := t.beginJob(p, job); err != nil {
		return err
	}
	_, err := t.createJob(&catalogv1.CreateJob{Job: catalog.BackfillJob(p, backfill)})
	return err
}

// beginJob makes the job that a column or an index of a changed table refers to.
func (t *transaction) beginJob(p *catalogv1.Table, job string) error {
	if job == "" {
		return nil
	}
	j, n := &catalogv1.Job{JobId: job, Namespace: p.GetNamespace(), TableName: p.GetName(), TableId: p.GetId()}, 0
	for _, c := range p.GetColumns() {
		if c.GetNotNullJob() == job {
			j.Type, j.Parameters, j.MaxRetries = catalog.JobNotNull, fmt.Sprintf(`{"column_id":%d}`, c.GetId()), notNullRetries
			n++
		}
	}
	for _, c := range p.GetChecks() {
		if c.GetJob() == job {
			j.Type, j.Parameters, j.MaxRetries = catalog.JobCheck, fmt.Sprintf(`{"check_id":%d}`, c.GetId()), notNullRetries
			n++
		}
	}
	for _, x := range p.GetIndexes() {
		if x.GetJob() == job {
			j.Type, j.Parameters, j.MaxRetries = catalog.JobIndex, fmt.Sprintf(`{"index_id":%d}`, x.GetId()), indexRetries
			n++
		}
	}
	switch n {
	case 0:
		return nil
	case 1:
		_, err := t.createJob(&catalogv1.CreateJob{Job: j})
		return err
	}
	return refuse(dberr.Unsupported, "one statement can add only one NOT NULL, one constraint or one index: use a statement for each")
}

// endTableJob changes a table as the end of its job asks for.
func (t *transaction) endTableJob(j *catalogv1.Job) error {
	e := t.model.tables[j.GetTableId()]
	if e == nil {
		return nil // dropped
	}
	p := proto.CloneOf(e.proto)
	changed, index := tabledef.EndJob(p, j.GetJobId(), j.GetStatus() == catalogv1.JobStatus_JOB_STATUS_COMPLETED)
	if !changed {
		return nil
	}
	if err := t.newVersion(e, p); err != nil || index == 0 {
		return err
	}
	return t.leave(Leftover{Table: p.GetId(), Index: index})
}
