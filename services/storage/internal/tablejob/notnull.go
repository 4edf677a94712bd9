package tablejob

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/faultpoint"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	"github.com/kalamdb/kalamdb-go/internal/shardmap"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

// countNullsTimeout bounds what one shard may take to look at the rows of a table.
const countNullsTimeout = 10 * time.Minute

// CountNulls counts rows with NULL in a column, or those that break a CHECK constraint, in a shard this node leads, when no other row of the kind can come any more.
func (j *Jobs) CountNulls(ctx context.Context, req *storagev1.CountNullsRequest) (*storagev1.CountNullsResponse, error) {
	r, t, err := j.node.Replicas.FindTable(ctx, req)
	if err != nil {
		return nil, err
	}
	of, err := searchFor(t, req)
	if err != nil {
		return nil, err
	}
	if err := requireSchema(ctx, r.Shard, t.ID, req.GetSchemaVersion()); err != nil {
		return nil, err
	}
	n, err := countIn(ctx, r.Shard, t, of)
	if err != nil {
		return nil, err
	}
	return &storagev1.CountNullsResponse{Rows: n.Rows, Partitions: n.Partitions, Key: n.Key}, nil
}

// searchFor is what a request counts. The table must refuse such rows by now.
func searchFor(t *catalog.Table, req *storagev1.CountNullsRequest) (search, error) {
	if name := req.GetCheck(); name != "" {
		if check, ok := t.CheckNamed(name); ok && t.SchemaVersion >= req.GetSchemaVersion() {
			return breaking(t, check, time.Now())
		}
		return search{}, dberr.New(dberr.SchemaChanged, "%s has no constraint %s in version %d", t.QualifiedName(), name, t.SchemaVersion)
	}
	if c, ok := t.AnyColumn(req.GetColumnId()); !ok || !c.RefusesNull() || t.SchemaVersion < req.GetSchemaVersion() {
		return search{}, dberr.New(dberr.SchemaChanged, "column %d of %s takes NULL in version %d", req.GetColumnId(), t.QualifiedName(), t.SchemaVersion)
	}
	return withNull(t, req.GetColumnId()), nil
}

// RunNotNull runs a job that looks whether a column can become NOT NULL: it can when this returns no error. The catalog does the rest when the job
// ends. It may run again at any time.
func (j *Jobs) RunNotNull(ctx context.Context, of *catalogv1.Job, p *catalogv1.JobProgress, tell func()) (string, error) {
	t, ok := j.node.Catalog.Table(of.GetTableId())
	at := -1
	if ok {
		at = slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return c.NotNullJob == of.GetJobId() })
	}
	if at < 0 {
		return "", dberr.New(dberr.Conflict, "the column was altered meanwhile")
	}
	column := &t.Columns[at]
	sum, err := j.count(ctx, t, &storagev1.CountNullsRequest{ColumnId: column.ID}, p, tell)
	if err != nil {
		return "", err
	}
	if sum.GetRows() > 0 {
		return "", dberr.New(dberr.NotNullViolation, "column '%s' of %s cannot become NOT NULL: %d rows hold NULL%s", column.Name, t.QualifiedName(), sum.GetRows(), whose(t, sum))
	}
	return fmt.Sprintf("no row of %s holds NULL in '%s'", t.QualifiedName(), column.Name), nil
}

// RunCheck runs a job that looks whether all rows meet a CHECK constraint, as RunNotNull does for columns.
func (j *Jobs) RunCheck(ctx context.Context, of *catalogv1.Job, p *catalogv1.JobProgress, tell func()) (string, error) {
	t, ok := j.node.Catalog.Table(of.GetTableId())
	at := -1
	if ok {
		at = slices.IndexFunc(t.Checks, func(c catalog.Check) bool { return c.Job == of.GetJobId() })
	}
	if at < 0 {
		return "", dberr.New(dberr.Conflict, "the constraint was dropped meanwhile")
	}
	name := t.Checks[at].Name
	sum, err := j.count(ctx, t, &storagev1.CountNullsRequest{Check: name}, p, tell)
	if err != nil {
		return "", err
	}
	if sum.GetRows() > 0 {
		return "", dberr.New(dberr.CheckViolation, "check constraint \"%s\" of relation \"%s\" is violated by some row: %d rows break it%s", name, t.ShownName(), sum.GetRows(), whose(t, sum))
	}
	return fmt.Sprintf("all rows of %s meet the constraint '%s'", t.QualifiedName(), name), nil
}

// count asks each shard that has rows of a table.
func (j *Jobs) count(ctx context.Context, t *catalog.Table, req *storagev1.CountNullsRequest, p *catalogv1.JobProgress, tell func()) (*storagev1.CountNullsResponse, error) {
	if err := j.backfill(ctx, t, p, tell); err != nil {
		return nil, err
	}
	_, n := j.node.Catalog.Cluster()
	shards := partition.Shards(shardmap.Even(n), t)
	sum := &storagev1.CountNullsResponse{}
	p.UnitsTotal, p.UnitsDone = uint32(len(shards)), 0
	for _, shard := range shards {
		tell()
		req.Shard, req.TableId, req.SchemaVersion, req.CatalogVersion = shard, t.ID, t.SchemaVersion, j.node.Catalog.Version()
		resp, err := j.countNulls(ctx, req)
		if err != nil {
			return nil, dberr.New(dberr.CodeOf(err), "look at the rows in shard %d: %w", shard, err)
		}
		sum.Rows, sum.Partitions = sum.GetRows()+resp.GetRows(), sum.GetPartitions()+resp.GetPartitions()
		if sum.GetKey() == "" {
			sum.Key = resp.GetKey()
		}
		p.UnitsDone++
		if err := faultpoint.Hit("notnull/shard"); err != nil {
			return nil, err
		}
	}
	p.Rows = sum.GetRows()
	return sum, nil
}

func (j *Jobs) countNulls(ctx context.Context, req *storagev1.CountNullsRequest) (*storagev1.CountNullsResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, countNullsTimeout)
	defer cancel()
	return j.node.ShardLeader(req.GetShard()).CountNulls(ctx, req)
}

// whose says where rows are that are in the way. What is in them is said of SHARED tables only.
func whose(t *catalog.Table, n *storagev1.CountNullsResponse) string {
	if t.Kind.PerUser() {
		return fmt.Sprintf(", of %d users", n.GetPartitions())
	}
	return ", one of them with " + n.GetKey()
}
