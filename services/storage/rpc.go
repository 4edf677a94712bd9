package storage

import (
	"context"
	"errors"
	"io"
	"strconv"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"google.golang.org/grpc"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/backup"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/catalogstate"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/erasure"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/fragment"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/lease"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftlog"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/replica"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/storages"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/stream"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tablejob"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tiering"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/userrestore"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/watch"
)

// writeStreamMax bounds the writes of one stream that are not yet answered: enough to fill the log's
// fsyncs, little beside what a shard bears.
const writeStreamMax = 1024

// service serves storage.v1.StorageService. What arrives is shared with the caller: it is never changed.
// Features that are embedded serve their requests themselves.
type service struct {
	unknownRequests
	*backup.Backups
	*userrestore.Restorer
	*tablejob.Jobs
	*tiering.Tiering
	*erasure.Eraser
	*storages.Admin

	reads    *fragment.Server
	catalog  *catalogstate.State
	replicas *replica.Manager
	leases   *lease.Leases
	watches  *watch.Server
	hot      *pebble.DB
	raftLog  *raftlog.DB
	memory   *stream.Memory
	metrics  *metrics
}

// unknownRequests answers requests that this program does not know. It is embedded one level deeper than the features: their methods go first.
type unknownRequests struct {
	storagev1.UnimplementedStorageServiceServer
}

// waiter is a write that has begun.
type waiter interface {
	Wait(ctx context.Context) (*storagev1.WriteResponse, error)
}

// answered is a write that was over when it had begun.
type answered struct {
	response *storagev1.WriteResponse
	err      error
}

func (a answered) Wait(context.Context) (*storagev1.WriteResponse, error) { return a.response, a.err }

// Write commits one request.
func (s *service) Write(ctx context.Context, req *storagev1.WriteRequest) (*storagev1.WriteResponse, error) {
	began := time.Now()
	w, err := s.begin(ctx, req)
	if err != nil {
		s.metrics.wrote(began, err)
		return nil, err
	}
	resp, err := w.Wait(ctx)
	s.metrics.wrote(began, err)
	return resp, err
}

// Commit commits a transaction, or says whether what was read was so at one moment.
func (s *service) Commit(ctx context.Context, req *storagev1.CommitRequest) (*storagev1.CommitResponse, error) {
	if req.GetReadsUntil() != 0 && len(req.GetWrite().GetWrites()) == 0 {
		r, err := s.replicas.Find(req.GetWrite().GetShard())
		if err != nil {
			return nil, err
		}
		return &storagev1.CommitResponse{Write: &storagev1.WriteResponse{}}, r.Shard.CheckReads(ctx, req)
	}
	began := time.Now()
	resp, err := s.commit(ctx, req)
	s.metrics.wrote(began, err)
	return resp, err
}

// CheckCommit says what Commit would refuse.
func (s *service) CheckCommit(ctx context.Context, req *storagev1.CheckCommitRequest) (*storagev1.CheckCommitResponse, error) {
	r, err := s.replicas.Find(req.GetCommit().GetWrite().GetShard())
	if err != nil {
		return nil, err
	}
	return &storagev1.CheckCommitResponse{}, r.Shard.CheckCommit(ctx, req.GetCommit())
}

func (s *service) commit(ctx context.Context, req *storagev1.CommitRequest) (*storagev1.CommitResponse, error) {
	r, err := s.replicas.Find(req.GetWrite().GetShard())
	if err != nil {
		return nil, err
	}
	p, err := r.Shard.BeginCommit(ctx, req)
	if err != nil {
		return nil, err
	}
	resp, err := p.Wait(ctx)
	if err != nil {
		return nil, err
	}
	return &storagev1.CommitResponse{Write: resp, Remembered: p.Remembered()}, nil
}

// begin sends a request where its tables live.
func (s *service) begin(ctx context.Context, req *storagev1.WriteRequest) (waiter, error) {
	r, err := s.replicas.Find(req.GetShard())
	if err != nil {
		return nil, err
	}
	if err := r.Shard.WaitCatalog(ctx, req.GetCatalogVersion()); err != nil {
		return nil, err
	}
	if len(req.GetWrites()) == 1 {
		w := req.GetWrites()[0]
		if t, ok := s.catalog.Table(w.GetTableId()); ok && t.Kind == catalog.StreamTable {
			return s.writeStreamTable(ctx, r, req, w)
		}
	}
	if req.GetLease() != nil {
		return s.leases.BeginWrite(ctx, r.Shard, req)
	}
	return r.Shard.BeginWrite(ctx, req)
}

// writeStreamTable writes to the leader's memory.
func (s *service) writeStreamTable(ctx context.Context, r *replica.Replica, req *storagev1.WriteRequest, w *storagev1.TableWrite) (waiter, error) {
	t, err := r.Shard.Authorize(req, w)
	if err != nil {
		return nil, err
	}
	if err := r.Shard.ReadBarrier(ctx); err != nil {
		return nil, err
	}
	res, err := r.Stream.WriteOnce(ctx, req.GetRequestId(), t, req.GetUserId(), w, req.GetReturnRows())
	if err != nil {
		return nil, err
	}
	resp := &storagev1.WriteResponse{Durability: storagev1.Durability_DURABILITY_MEMORY, Results: []*storagev1.TableWriteResult{res},
		Position: r.Stream.Position()}
	if n := len(res.GetSeqs()); n > 0 {
		resp.Position = res.GetSeqs()[n-1]
	}
	return answered{response: resp}, nil
}

// WriteStream begins requests in the order sent and answers them in that order, many at a time.
func (s *service) WriteStream(stream grpc.BidiStreamingServer[storagev1.WriteStreamRequest, storagev1.WriteStreamResponse]) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	begun := make(chan waiter, writeStreamMax)
	sent := make(chan error, 1)
	go func() {
		defer cancel() // whoever begins more for a stream that cannot be answered stops
		sent <- s.answer(ctx, begun, stream.Send)
	}()
	err := s.receive(ctx, begun, stream.Recv)
	close(begun)
	if sendErr := <-sent; err == nil {
		err = sendErr
	}
	return err
}

func (s *service) receive(ctx context.Context, begun chan<- waiter, recv func() (*storagev1.WriteStreamRequest, error)) error {
	for {
		m, err := recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		w, err := s.begin(ctx, m.GetRequest())
		if err != nil {
			w = answered{err: err}
		}
		select {
		case begun <- w:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *service) answer(ctx context.Context, begun <-chan waiter, send func(*storagev1.WriteStreamResponse) error) error {
	for w := range begun {
		began := time.Now()
		resp, err := w.Wait(ctx)
		s.metrics.wrote(began, err)
		out := &storagev1.WriteStreamResponse{Response: resp}
		if err != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			out = &storagev1.WriteStreamResponse{Error: dberr.ToMessage(err)}
		}
		if err := send(out); err != nil {
			return err
		}
	}
	return nil
}

// Read answers a short scan.
func (s *service) Read(ctx context.Context, req *storagev1.ReadRequest) (*storagev1.ReadResponse, error) {
	return s.reads.Read(ctx, req)
}

// RunPlan runs a short query plan.
func (s *service) RunPlan(ctx context.Context, req *storagev1.RunPlanRequest) (*storagev1.RunPlanResponse, error) {
	rows, err := s.reads.RunPlan(ctx, req.GetPlan())
	if err != nil {
		return nil, err
	}
	return &storagev1.RunPlanResponse{Result: rows}, nil
}

// ChangeRows runs an UPDATE, DELETE or upsert.
func (s *service) ChangeRows(ctx context.Context, req *storagev1.ChangeRowsRequest) (*storagev1.ChangeRowsResponse, error) {
	r, err := s.replicas.Find(req.GetWrite().GetShard())
	if err != nil {
		return nil, err
	}
	began := time.Now()
	resp, err := s.reads.ChangeRows(ctx, r.Shard, s.leases, req)
	if !resp.GetLarge() && !dberr.Is(err, dberr.Unsupported) { // otherwise the write comes again
		s.metrics.wrote(began, err)
	}
	return resp, err
}

// Watch serves partition watches.
func (s *service) Watch(stream grpc.BidiStreamingServer[storagev1.WatchRequest, storagev1.WatchResponse]) error {
	return s.watches.Watch(stream)
}

// Reach answers once the shard has come to a position.
func (s *service) Reach(ctx context.Context, req *storagev1.ReachRequest) (*storagev1.ReachResponse, error) {
	r, err := s.replicas.Find(req.GetShard())
	if err != nil {
		return nil, err
	}
	if req.GetConfirmed() {
		if err := r.Shard.ReadBarrier(ctx); err != nil {
			return nil, err
		}
	}
	at, err := r.Shard.Reach(ctx, req.GetPosition())
	return &storagev1.ReachResponse{Position: at}, err
}

// NodeStats returns the node's figures for system.stats.
func (s *service) NodeStats(context.Context, *storagev1.NodeStatsRequest) (*storagev1.NodeStatsResponse, error) {
	hot, log := s.hot.Metrics(), s.raftLog.Metrics()
	m := map[string]string{
		"storage_hot_bytes":           strconv.FormatUint(hot.DiskSpaceUsage(), 10),
		"storage_hot_memtable_bytes":  strconv.FormatUint(hot.MemTable.Size, 10),
		"storage_raft_log_bytes":      strconv.FormatUint(log.DiskSpaceUsage(), 10),
		"storage_stream_memory_bytes": strconv.FormatInt(s.memory.Used(), 10),
		"storage_shards":              strconv.Itoa(len(s.replicas.All())),
	}
	leads, applied := 0, uint64(0)
	for _, r := range s.replicas.All() {
		if r.Shard.Leads() {
			leads++
		}
		applied += r.Shard.Applied()
	}
	m["storage_shards_led"] = strconv.Itoa(leads)
	m["storage_entries_applied"] = strconv.FormatUint(applied, 10)
	return &storagev1.NodeStatsResponse{Metrics: m}, nil
}
