package scan

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/result"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
)

const (
	// columnsMax bounds the columns of one scan.
	columnsMax = 4096
	// orderMax bounds the sort keys of one scan.
	orderMax = 64
)

// plan is a request made ready to run.
type plan struct {
	req   *storagev1.ScanRequest
	table *catalog.Table
	user  string
	env   predicate.Env
	*layout
	// work has the scan's turns when it is long.
	work *longwork.Work

	// filter is nil when every row matches.
	filter *predicate.Program
	// filtered is set with the filter.
	*filtered

	// ranges are where the values of columns must lie.
	ranges []predicate.Range

	// spans are visited in this order.
	spans   []keycodec.Span
	reverse bool
	// indexed says that an index may serve the scan better.
	indexed bool
	// sortBy is nil when the rows are read in the order that is asked for.
	sortBy      []sortColumn
	sortColumns *rowcodec.Projection
}

// layout is what all scans of the same columns of a table version share.
type layout struct {
	columns []catalog.Column
	schema  *arrow.Schema
	header  []byte
	result  *result.Layout
	// outputColumns are what is decoded behind the filter.
	outputColumns *rowcodec.Projection
	// places are where the table's columns stand in a row, by id, -1 for none; ids are small and dense.
	places []int32
	// last is what the last filter asked for.
	last atomic.Pointer[filtered]
}

// Authorize returns the table of a request, if the request was bound to its newest version and may read the partition.
func (s *Server) Authorize(req *storagev1.ScanRequest) (*catalog.Table, error) {
	t, ok := s.shards.Table(req.GetTableId())
	if !ok {
		return nil, dberr.New(dberr.TableNotFound, "scan: there is no table %d", req.GetTableId())
	}
	if req.GetSchemaVersion() != t.SchemaVersion {
		return nil, dberr.New(dberr.SchemaChanged, "%s has schema version %d, the statement was bound to %d",
			t.QualifiedName(), t.SchemaVersion, req.GetSchemaVersion())
	}
	if err := authorize(t, req); err != nil {
		return nil, err
	}
	if t.Kind.PerUser() && !req.GetAllUsers() && s.cfg.Open != nil {
		if err := s.cfg.Open(req.GetUserId()); err != nil {
			return nil, err
		}
	}
	return t, nil
}

func (s *Server) plan(ctx context.Context, req *storagev1.ScanRequest) (*plan, error) {
	if err := s.shards.WaitBound(ctx, req.GetCatalogVersion()); err != nil {
		return nil, err
	}
	t, err := s.Authorize(req)
	if err != nil {
		return nil, err
	}
	if req.GetCatchUp() != storagev1.CatchUp_CATCH_UP_UNSPECIFIED && (t.Kind == catalog.StreamTable || req.GetAllUsers() && t.Kind.PerUser()) {
		return nil, dberr.New(dberr.InvalidArgument, "scan: catch_up reads one user's rows, or those of a SHARED table")
	}
	p := &plan{req: req, table: t, user: req.GetUserId(), env: predicate.Env{Context: ctx, NowUS: req.GetNowUs(),
		UserID: req.GetIdentity().GetUserId(), Role: catalog.Role(req.GetIdentity().GetRole())}}
	if s.cfg.Long != nil {
		p.work = s.cfg.Long.Begin(p.env.UserID)
	}
	if p.layout, err = s.layoutOf(t, req.GetColumnIds()); err != nil {
		return nil, err
	}
	if n := len(req.GetOrder()); n > orderMax {
		return nil, dberr.New(dberr.LimitExceeded, "scan: %d sort keys, the limit is %d (orderMax)", n, orderMax)
	}
	for _, o := range req.GetOrder() {
		if _, ok := t.AnyColumn(o.GetColumnId()); !ok {
			return nil, dberr.New(dberr.ColumnNotFound, "scan: %s has no column with id %d", t.QualifiedName(), o.GetColumnId())
		}
	}
	return p, nil
}

// authorize lets an identity read its own partitions and shared ones, whose access level the query role has
// checked. No role reads another user's by naming them: EXECUTE AS changes the identity.
func authorize(t *catalog.Table, req *storagev1.ScanRequest) error {
	switch {
	case t.Guards(catalog.Role(req.GetIdentity().GetRole())) && !req.GetPolicies():
		return dberr.New(dberr.Unsupported, "scan: %s has policies, which the node that asks does not apply: it runs an earlier version", t.QualifiedName())
	case t.Partitioned():
		return authorizePartitioned(t, req)
	case req.GetAllUsers():
		return authorizeAll(t, req)
	case t.Kind.PerUser() && (req.GetUserId() == "" || req.GetUserId() != req.GetIdentity().GetUserId()):
		return dberr.New(dberr.PermissionDenied, "scan: the rows of another user of %s cannot be read", t.QualifiedName())
	case !t.Kind.PerUser() && req.GetUserId() != "":
		return dberr.New(dberr.InvalidArgument, "scan: %s is a shared table and has no partition of a user", t.QualifiedName())
	}
	return nil
}

// owner is the user whose rows are read, NULL in SHARED tables and across users.
func (p *plan) owner() datum.Datum {
	if p.table.Kind.PerUser() && !p.req.GetAllUsers() {
		return datum.Text(p.user)
	}
	return datum.Null
}

func (s *Server) layoutOf(t *catalog.Table, ids []uint32) (*layout, error) {
	if len(ids) > columnsMax {
		return nil, dberr.New(dberr.LimitExceeded, "scan: %d columns, the limit is %d (columnsMax)", len(ids), columnsMax)
	}
	name := make([]byte, 0, 64)
	name = binary.LittleEndian.AppendUint32(name, t.ID)
	name = binary.LittleEndian.AppendUint32(name, t.SchemaVersion)
	for _, id := range ids {
		name = binary.LittleEndian.AppendUint32(name, id)
	}
	if l, ok := s.layouts.Get(string(name)); ok {
		return l, nil
	}
	l, err := newLayout(t, ids, s.cfg.Allocator)
	if err != nil {
		return nil, err
	}
	s.layouts.Add(string(name), l)
	return l, nil
}

func newLayout(t *catalog.Table, ids []uint32, alloc memory.Allocator) (*layout, error) {
	l := &layout{columns: make([]catalog.Column, len(ids)), outputColumns: rowcodec.NewProjection(t, ids)}
	for i := range t.Columns {
		for uint32(len(l.places)) <= t.Columns[i].ID {
			l.places = append(l.places, -1)
		}
		l.places[t.Columns[i].ID] = int32(i)
	}
	for i, id := range ids {
		c, ok := t.AnyColumn(id)
		if !ok {
			return nil, dberr.New(dberr.ColumnNotFound, "scan: %s has no column with id %d", t.QualifiedName(), id)
		}
		l.columns[i] = *c
		l.columns[i].Name = catalog.FoldName(c.Name) // live nodes of former versions know no other
	}
	var err error
	if l.result, err = result.NewLayout(l.columns, alloc); err != nil {
		return nil, err
	}
	l.schema, l.header = l.result.Schema, rowbatch.SchemaHeader(l.result.Schema, alloc)
	return l, nil
}

func (p *plan) setFilter(e *exprv1.Expr) error {
	if e == nil {
		return nil
	}
	var err error
	if p.filter, err = predicate.CompileFilter(e, p.table); err == nil {
		p.filtered = p.with(p.table, p.req.GetColumnIds(), p.filter.Columns())
	}
	return err
}

// filtered is what is decoded of rows that a filter looks at.
type filtered struct {
	ids []uint32
	// filterColumns are those of the filter, allColumns with what the scan returns.
	filterColumns, allColumns *rowcodec.Projection
}

// with is what a filter on some columns asks for. Most scans of a layout have the same, so the last one is kept.
func (l *layout) with(t *catalog.Table, returned, ids []uint32) *filtered {
	if f := l.last.Load(); f != nil && slices.Equal(f.ids, ids) {
		return f
	}
	f := &filtered{ids: ids, filterColumns: rowcodec.NewProjection(t, ids), allColumns: rowcodec.NewProjection(t, slices.Concat(returned, ids))}
	l.last.Store(f)
	return f
}

// setSort has the rows sorted.
func (p *plan) setSort(order []*exprv1.OrderBy) {
	ids := make([]uint32, len(order))
	p.sortBy = make([]sortColumn, len(order))
	for i, o := range order {
		ids[i] = o.GetColumnId()
		p.sortBy[i] = sortColumn{id: ids[i], descending: o.GetDescending(), nullsFirst: o.GetNullsFirst()}
	}
	p.sortColumns = rowcodec.NewProjection(p.table, ids)
}

// wanted is how many matching rows are needed, offset included.
func (p *plan) wanted() uint64 {
	limit, offset := p.req.GetLimit(), p.req.GetOffset()
	if limit == 0 || limit+offset < limit {
		return math.MaxUint64
	}
	return limit + offset
}
