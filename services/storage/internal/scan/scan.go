// Package scan reads partitions: Arrow Flight DoGet with a storage.v1.ScanRequest as the ticket (see
// proto/storage/v1/SCAN.md).
//
// A scan is one pass over one consistent view. scan.go chooses between two readers. Package cursor reads one partition in
// any order and by any index (cursor.go). This package's own reader serves what a cursor does not: whole tables in key
// order with segments read by columns (columnar.go), the partitions of all users (owners.go), and the rows that a copy must
// remove. It turns the request into a plan (plan.go, keys.go), merges the hot store with the segments (rows.go, cold.go,
// merged.go), and filters and sorts the rows (run.go, sort.go). output.go sends them as Arrow.
package scan

import (
	"context"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/hashicorp/golang-lru/v2"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/sql/budget"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cursor"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowcache"
)

// Shards is what scanning needs from the node.
type Shards interface {
	cursor.Shards
	// WaitBound returns once the catalog has the version that a scan was bound to.
	WaitBound(ctx context.Context, version uint64) error
	// Table returns the newest version of a table that exists.
	Table(id uint32) (*catalog.Table, bool)
	// RoleOf returns an account's role; exists is false for ids without one and for dropped accounts.
	RoleOf(user string) (role catalog.Role, exists bool, err error)
}

// Config tunes a Server; zero fields take the defaults.
type Config struct {
	// Allocator of Arrow memory.
	Allocator memory.Allocator
	// Open refuses users whose accounts are closed for good; nil refuses none.
	Open func(user string) error
	// Cold reads the segments that the shards' state names.
	Cold *cold.Readers
	// Rows may be nil.
	Rows *rowcache.Cache
	// Long has the turns of scans that take long; nil means that none wait.
	Long *longwork.Queue
	// SortBytesMax bounds what one scan may hold to sort. Zero means 64 MiB.
	SortBytesMax int
}

const (
	// sortBytesDefault bounds one sort; larger results are ordered by the query role's engine.
	sortBytesDefault = 64 << 20
	// layoutsMax bounds the schemas kept encoded: one per table and column list in use.
	layoutsMax = 1024
)

// Server is the storage role's Flight service. Only DoGet is served.
type Server struct {
	flight.BaseFlightServer

	shards  Shards
	cfg     Config
	layouts *lru.Cache[string, *layout]
	// sorts has the limit SortBytesMax.
	sorts *budget.Pool
}

// NewServer makes the service over the node's shards.
func NewServer(shards Shards, cfg Config) (*Server, error) {
	if cfg.Allocator == nil {
		cfg.Allocator = memory.NewGoAllocator()
	}
	if cfg.SortBytesMax == 0 {
		cfg.SortBytesMax = sortBytesDefault
	}
	layouts, err := lru.New[string, *layout](layoutsMax)
	if err != nil {
		return nil, dberr.New(dberr.Internal, "make the scan service: %w", err)
	}
	return &Server{shards: shards, cfg: cfg, layouts: layouts, sorts: budget.NewPool(budget.Limits{Statement: int64(cfg.SortBytesMax)})}, nil
}

// DoGet answers a scan ticket.
func (s *Server) DoGet(ticket *flight.Ticket, out flight.FlightService_DoGetServer) error {
	req := new(storagev1.ScanRequest)
	if err := proto.Unmarshal(ticket.GetTicket(), req); err != nil {
		return dberr.New(dberr.InvalidArgument, "the ticket is no scan request: %w", err)
	}
	return s.Scan(out.Context(), req, out)
}

// Scan answers a request.
func (s *Server) Scan(ctx context.Context, req *storagev1.ScanRequest, to rowbatch.FlightSender) error {
	p, err := s.plan(ctx, req)
	if err != nil {
		return err
	}
	out := newOutput(p, to)
	defer out.stream.Release()
	one := !req.GetAllUsers() && req.GetCatchUp() != storagev1.CatchUp_CATCH_UP_REMOVED
	if one && (p.table.Kind == catalog.StreamTable || len(req.GetOrder()) > 0 || req.GetLimit() > 0) {
		_, err := s.streamByCursor(ctx, p, out, false)
		return err
	}
	if err := p.setFilter(req.GetFilter()); err != nil {
		return err
	}
	if p.setWay(); one && p.indexed {
		if done, err := s.streamByCursor(ctx, p, out, true); done || err != nil {
			return err
		}
	}
	return s.streamTable(ctx, p, out)
}

// streamTable sends the rows that it finds in the order of their keys.
func (s *Server) streamTable(ctx context.Context, p *plan, out *output) error {
	rows, position, err := s.open(ctx, p)
	if err != nil {
		return err
	}
	err = out.start(position)
	if err == nil {
		err = p.run(ctx, rows, out, &s.cfg)
	}
	if closeErr := rows.close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return err
	}
	return out.flush()
}

// open starts reading, and tells the position of what is read.
func (s *Server) open(ctx context.Context, p *plan) (rows, uint64, error) {
	shard := p.req.GetShard()
	maxAge := time.Duration(p.req.GetMaxStalenessMs()) * time.Millisecond
	reader, err := s.shards.Reader(ctx, shard, p.req.GetConsistency(), maxAge)
	if err != nil {
		return nil, 0, err
	}
	stored, position, err := s.openStored(ctx, reader, p, nil)
	if err != nil {
		return nil, 0, err
	}
	if p.req.GetAllUsers() && p.table.Kind.PerUser() {
		return &ownedRows{storedOrMerged: stored.(storedOrMerged), shards: s.shards, open: s.isOpen, caller: catalog.Role(p.req.GetIdentity().GetRole())}, position, nil
	}
	return stored, position, nil
}

func (s *Server) isOpen(user string) bool { return s.cfg.Open == nil || s.cfg.Open(user) == nil }
