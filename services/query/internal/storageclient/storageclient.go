// Package storageclient reads partitions from the storage role over Arrow Flight and writes to it.
//
// A scan arrives with the shard that it reads. This package opens it at the shard's leader, or at any replica when stale rows will do, again until the
// first message has come, and returns the batches. Writes go to the leader by the router alone.
package storageclient

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/keepalive"
	"github.com/kalamdb/kalamdb-go/internal/router"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/rpcnet"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

const (
	// openFor is how long a scan is tried to be opened: longer than an election.
	openFor = 15 * time.Second
	// firstMessageWithin is how long the first replica may take to begin its answer before another one is asked;
	// each further attempt gets twice the time, up to firstMessageMax. Sorting what fits into a storage node's
	// memory takes less than that.
	firstMessageWithin = time.Second
	firstMessageMax    = 8 * time.Second
)

// Shards is how the storage nodes are reached; see internal/router.
type Shards interface {
	// Shard is a connection to the leader of a shard.
	Shard(id uint32) grpc.ClientConnInterface
	// Replicas are the addresses of a shard's replicas, Conn a connection to one.
	Replicas(shard uint32) []string
	Conn(addr string) (*rpcnet.Conn, error)
}

// Client asks the storage role. It is safe for concurrent use.
type Client struct {
	shards Shards
	alloc  memory.Allocator
}

// New makes a client.
func New(shards Shards) *Client { return &Client{shards: shards, alloc: memory.DefaultAllocator} }

// WithAllocator returns a client that decodes batches into memory of alloc.
func (c *Client) WithAllocator(alloc memory.Allocator) *Client {
	with := *c
	with.alloc = alloc
	return &with
}

// Write commits one statement's rows. It may be sent several times: its request id makes it happen once.
func (c *Client) Write(ctx context.Context, req *storagev1.WriteRequest) (*storagev1.WriteResponse, error) {
	return storagev1.NewStorageServiceClient(c.shards.Shard(req.GetShard())).Write(ctx, req)
}

// ListManifests asks the leader of a shard for partitions that have segments.
func (c *Client) ListManifests(ctx context.Context, req *storagev1.ListManifestsRequest) (*storagev1.ListManifestsResponse, error) {
	return storagev1.NewStorageServiceClient(c.shards.Shard(req.GetShard())).ListManifests(ctx, req)
}

// DescribeBackup has a storage node read a backup: all see the same folders.
func (c *Client) DescribeBackup(ctx context.Context, req *storagev1.DescribeBackupRequest) (*storagev1.DescribeBackupResponse, error) {
	return storagev1.NewStorageServiceClient(c.shards.Shard(0)).DescribeBackup(ctx, req)
}

// CheckRestoreUser asks whether a user's rows can be restored to a moment, or restored into.
func (c *Client) CheckRestoreUser(ctx context.Context, req *storagev1.CheckRestoreUserRequest) (*storagev1.CheckRestoreUserResponse, error) {
	return storagev1.NewStorageServiceClient(c.shards.Shard(req.GetShard())).CheckRestoreUser(ctx, req)
}

// Commit commits a transaction; see Write.
func (c *Client) Commit(ctx context.Context, req *storagev1.CommitRequest) (*storagev1.CommitResponse, error) {
	return storagev1.NewStorageServiceClient(c.shards.Shard(req.GetWrite().GetShard())).Commit(ctx, req)
}

// CheckCommit says what Commit would refuse.
func (c *Client) CheckCommit(ctx context.Context, req *storagev1.CommitRequest) error {
	_, err := storagev1.NewStorageServiceClient(c.shards.Shard(req.GetWrite().GetShard())).CheckCommit(ctx, &storagev1.CheckCommitRequest{Commit: req})
	return err
}

// WriteStream opens a stream of writes at the leader of a shard. It breaks when another one leads.
func (c *Client) WriteStream(ctx context.Context, shard uint32) (grpc.BidiStreamingClient[storagev1.WriteStreamRequest, storagev1.WriteStreamResponse], error) {
	return storagev1.NewStorageServiceClient(c.shards.Shard(shard)).WriteStream(ctx)
}

// Read runs a short scan at the shard's leader. Its answer says so when it is none; Scan reads those.
func (c *Client) Read(ctx context.Context, req *storagev1.ReadRequest) (*storagev1.ReadResponse, error) {
	began := time.Now()
	resp, err := storagev1.NewStorageServiceClient(c.shards.Shard(req.GetScan().GetShard())).Read(ctx, req)
	if err == nil && !resp.GetLarge() {
		measure(ctx, req.GetScan(), began).add(int64(resp.GetRowCount()), began)
	}
	return resp, err
}

// ChangeRows has the leader of a shard run an UPDATE, DELETE or upsert; see Write. A statement that turns out to be
// large is sent again as long work.
func (c *Client) ChangeRows(ctx context.Context, req *storagev1.ChangeRowsRequest) (*storagev1.ChangeRowsResponse, error) {
	leader := storagev1.NewStorageServiceClient(c.shards.Shard(req.GetWrite().GetShard()))
	resp, err := leader.ChangeRows(ctx, req)
	if !resp.GetLarge() {
		return resp, err
	}
	req = proto.CloneOf(req)
	req.Long, req.Write.Fence = true, true // the router may have sent the short form twice
	return leader.ChangeRows(ctx, req)
}

// Scan opens a scan. Opening is tried again while the storage role is unavailable; once the scan has
// begun, an error is the caller's.
func (c *Client) Scan(ctx context.Context, req *storagev1.ScanRequest) (*Reader, error) {
	began := time.Now()
	raw, err := c.ScanRaw(ctx, req)
	if err != nil {
		return nil, err
	}
	return c.decode(raw, measure(ctx, req, began))
}

// decode reads the messages of a stream as batches.
func (c *Client) decode(raw *Raw, m measured) (_ *Reader, err error) {
	r := &Reader{raw: raw, measured: m}
	first := raw.first
	raw.first = nil
	if r.reader, err = rowbatch.NewBatchReader(raw, first, c.alloc); err != nil {
		raw.Release()
		return nil, err
	}
	return r, nil
}

// ScanRaw is Scan without decoding: its messages can be passed on.
func (c *Client) ScanRaw(ctx context.Context, req *storagev1.ScanRequest) (*Raw, error) {
	ticket, err := proto.Marshal(req)
	if err != nil {
		return nil, dberr.New(dberr.Internal, "encode a scan: %w", err)
	}
	return c.persist(ctx, req.GetShard(), req.GetConsistency(), func(ctx context.Context, to flight.FlightServiceClient) (flightStream, error) {
		return to.DoGet(ctx, &flight.Ticket{Ticket: ticket})
	})
}

// flightStream is the receiving side of a Flight call.
type flightStream = flight.FlightService_DoGetClient

// flightCall starts a Flight call that returns rows.
type flightCall func(ctx context.Context, to flight.FlightServiceClient) (flightStream, error)

// persist repeats a call until a replica of the shard has sent its first message.
func (c *Client) persist(ctx context.Context, shard uint32, want storagev1.Consistency, call flightCall) (*Raw, error) {
	if want == storagev1.Consistency_CONSISTENCY_STALE {
		if raw := c.anywhere(ctx, shard, call); raw != nil {
			return raw, nil
		}
	}
	within := firstMessageWithin
	var raw *Raw
	err := router.Persist(ctx, openFor, func() (err error) {
		raw, err = c.open(ctx, c.shards.Shard(shard), call, within)
		within = min(2*within, firstMessageMax)
		return err
	})
	return raw, err
}

// anywhere opens a stale scan at some replica; nil when none can serve it, which leaves the leader.
func (c *Client) anywhere(ctx context.Context, shard uint32, call flightCall) *Raw {
	for _, addr := range c.shards.Replicas(shard) {
		conn, err := c.shards.Conn(addr)
		if err != nil {
			continue
		}
		if raw, err := c.open(ctx, conn, call, firstMessageWithin); err == nil {
			return raw
		}
	}
	return nil
}

// open starts a scan and reads its first message, with which the storage role says that it can run it.
func (c *Client) open(ctx context.Context, conn grpc.ClientConnInterface, call flightCall, within time.Duration) (*Raw, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	silent := time.AfterFunc(within, func() { cancel(errSilent) })
	raw, err := begin(ctx, conn, call, func() { cancel(nil) })
	if !silent.Stop() && (err == nil || errors.Is(context.Cause(ctx), errSilent)) {
		cancel(errSilent) // the first message may have come just then: the scan is cut all the same
		return nil, errSilent
	}
	return raw, err
}

// errSilent is a replica that is paused or cut off: another one is asked.
var errSilent = dberr.New(dberr.Unavailable, "the storage node did not begin to respond in time: %w", keepalive.ErrTimeout)

func begin(ctx context.Context, conn grpc.ClientConnInterface, call flightCall, cancel func()) (*Raw, error) {
	stream, err := call(ctx, flight.NewFlightServiceClient(conn))
	if err != nil {
		cancel()
		return nil, dberr.FromStatus(err)
	}
	first, err := stream.Recv()
	if err != nil {
		cancel()
		if errors.Is(err, io.EOF) {
			return nil, dberr.New(dberr.Corrupt, "read a scan: it ended before its schema")
		}
		return nil, dberr.FromStatus(err)
	}
	header := &storagev1.ScanHeader{}
	if err := proto.Unmarshal(first.GetAppMetadata(), header); err != nil {
		cancel()
		return nil, dberr.New(dberr.Corrupt, "read a scan's header: %w", err)
	}
	return &Raw{stream: stream, cancel: cancel, first: first, position: header.GetPosition()}, nil
}

// Raw is a scan's messages as they arrive: the schema, then batches.
type Raw struct {
	stream   flightStream
	cancel   func()
	first    *flight.FlightData
	position uint64
	err      error // what ended the stream
}

// Position is the _seq up to which the rows hold every change.
func (r *Raw) Position() uint64 { return r.position }

// First is the first message: the schema.
func (r *Raw) First() *flight.FlightData { return r.first }

// RecvMsg receives a message behind the first, or io.EOF.
func (r *Raw) RecvMsg(m any) error {
	if r.err != nil {
		return r.err
	}
	if r.err = r.stream.RecvMsg(m); r.err != nil && !errors.Is(r.err, io.EOF) {
		r.err = dberr.FromStatus(r.err)
	}
	return r.err
}

// Release ends the scan.
func (r *Raw) Release() { r.cancel() }

// Reader is a scan as batches.
type Reader struct {
	raw    *Raw
	reader *rowbatch.BatchReader
	measured
}

// Schema describes the batches; see internal/rowbatch for its metadata.
func (r *Reader) Schema() *arrow.Schema { return r.reader.Schema() }

// Position is the _seq up to which the rows hold every change.
func (r *Reader) Position() uint64 { return r.raw.position }

// Next returns the next batch, which the caller releases, or io.EOF. The scan ends with the context
// given to Scan; ctx is looked at between two batches.
func (r *Reader) Next(ctx context.Context) (arrow.RecordBatch, error) {
	began, rows := time.Now(), int64(0)
	batch, err := r.read(ctx)
	if err == nil {
		rows = batch.NumRows()
	}
	r.add(rows, began)
	return batch, err
}

func (r *Reader) read(ctx context.Context) (arrow.RecordBatch, error) {
	if err := ctx.Err(); err != nil {
		return nil, dberr.FromStatus(err)
	}
	return r.reader.Next()
}

// Release ends the scan.
func (r *Reader) Release() {
	r.raw.Release()
	r.reader.Release()
}
