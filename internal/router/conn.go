package router

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/keepalive"
	"github.com/kalamdb/kalamdb-go/internal/pause"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/internal/rpcnet"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

const (
	// pauseMin is the pause before the second attempt; it doubles up to pauseMax, which is what a failover takes longer
	// than its election. A hint is followed at once, hintsMax times: after that the hints go in a circle.
	pauseMin = 5 * time.Millisecond
	pauseMax = 100 * time.Millisecond
	hintsMax = 4
)

// clusterService are calls that may take long: moving leaders, comparing replicas.
const clusterService = "/cluster.v1."

// takesLong reports whether a call takes as long as its work does: asking another replica meanwhile would not make it
// faster, and ending it would throw away what it has done. Its caller bounds it.
func takesLong(method string, args any) bool {
	if change, ok := args.(*storagev1.ChangeRowsRequest); ok {
		return change.GetLong()
	}
	switch method {
	case storagev1.StorageService_Flush_FullMethodName, storagev1.StorageService_Compact_FullMethodName,
		storagev1.StorageService_DescribeBackup_FullMethodName, storagev1.StorageService_CheckRestoreUser_FullMethodName,
		storagev1.StorageService_RestoreUser_FullMethodName, storagev1.StorageService_RestoreRows_FullMethodName,
		storagev1.StorageService_MoveSegments_FullMethodName, storagev1.StorageService_SurveyUser_FullMethodName,
		storagev1.StorageService_EraseUser_FullMethodName, storagev1.StorageService_CountNulls_FullMethodName,
		storagev1.StorageService_CountStorage_FullMethodName, storagev1.StorageService_Backfill_FullMethodName:
		return true
	}
	return strings.HasPrefix(method, clusterService)
}

// groupConn sends calls to the leader of one group.
type groupConn struct {
	router *Router
	group  uint32
	// anyStream: streams may be served by any storage node.
	anyStream bool
}

// repeatable gives a command of the catalog an id of its own when it has none: what is sent again for want of an answer may have been done.
func repeatable(args any) any {
	req, ok := args.(*catalogv1.ApplyRequest)
	if !ok || req.GetCommand() == nil || len(req.GetCommand().GetRequestId()) > 0 {
		return args
	}
	id := requestid.New()
	req = proto.CloneOf(req) // the caller's may be sent once more, as another one
	req.Command.RequestId = id[:]
	return req
}

// resent is a request as it is sent again. If a statement finds no rows now, its earlier attempt must not find some later.
func resent(args any) any {
	req, ok := args.(*storagev1.ChangeRowsRequest)
	if !ok || req.GetWrite() == nil || req.GetWrite().GetFence() {
		return args
	}
	req = proto.CloneOf(req)
	req.Write.Fence = true
	return req
}

var errNowhere = dberr.New(dberr.Unavailable, "no storage node is known (cluster.join)")

// Invoke makes a unary call, as often as it takes.
func (c *groupConn) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	addr, ok := c.router.Leader(c.group)
	if !ok {
		return errNowhere
	}
	args = repeatable(args)
	within := c.router.cfg.AttemptTimeout
	err := c.attempt(ctx, within, addr, method, args, reply, opts)
	if err == nil || !again(err) {
		return err
	}
	args = resent(args)
	return c.retry(ctx, addr, err, func(addr string) error {
		if errors.Is(err, errNoAnswer) { // an answer, whatever it said, was no sign that time is short
			within = min(2*within, attemptTimeoutMax)
		}
		err = c.attempt(ctx, within, addr, method, args, reply, opts)
		return err
	})
}

// errNoAnswer is in the error of an attempt that its time ended.
var errNoAnswer = errors.New("it did not respond in time")

// attempt makes the call once and learns from its outcome.
func (c *groupConn) attempt(ctx context.Context, within time.Duration, addr, method string, args, reply any, opts []grpc.CallOption) error {
	conn, err := c.router.pool.Get(addr)
	if err != nil {
		return err
	}
	call, cancel := ctx, context.CancelFunc(nil)
	if !c.router.local && !takesLong(method, args) {
		call, cancel = context.WithTimeout(ctx, within)
		defer cancel()
	}
	err = conn.Invoke(call, method, args, reply, opts...)
	if cancel != nil && dberr.Is(err, dberr.Timeout) && ctx.Err() == nil {
		// The attempt's own end, noticed here or there. A caller's deadline that is as near comes next.
		err = dberr.New(dberr.Unavailable, "ask %s: %w (%v)", addr, errNoAnswer, within)
		if !c.router.answers(ctx, conn) {
			c.router.silent.add(addr)
		}
	} else if ctx.Err() == nil {
		c.router.silent.remove(addr)
	}
	if err == nil || again(err) {
		c.router.Learn(c.group, addr, err)
	}
	return err
}

// again reports whether another attempt may succeed.
func again(err error) bool {
	code := dberr.CodeOf(err)
	return code == dberr.NotLeader || code == dberr.Unavailable
}

// Persist makes a call again while its group has no leader that answers, until ctx ends or the time is over; zero is no limit of its own. It is for
// streams, which a connection of the router opens once.
func Persist(ctx context.Context, atMost time.Duration, call func() error) error {
	began, wait := time.Now(), pause.Growing{Min: pauseMin, Max: pauseMax}
	for {
		err := call()
		if err == nil || !again(err) || atMost > 0 && time.Since(began) >= atMost {
			return err
		}
		if wait.Wait(ctx) != nil {
			return lastWords(ctx, err)
		}
	}
}

// retry tries call until it answers, ctx ends or the time for retries is over.
func (c *groupConn) retry(ctx context.Context, addr string, err error, call func(addr string) error) error {
	r := c.router
	deadline := time.Now().Add(r.cfg.RetryFor)
	wait, hints := pause.Growing{Min: pauseMin, Max: pauseMax}, 0
	for again(err) && time.Now().Before(deadline) {
		next := r.hinted(err)
		if next != "" && next != addr && !r.silent.is(next) && hints < hintsMax {
			hints++
		} else {
			next = c.next(addr, hints == hintsMax)
			hints = 0
			if wait.Wait(ctx) != nil {
				return lastWords(ctx, err)
			}
		}
		if ctx.Err() != nil {
			return lastWords(ctx, err)
		}
		r.counts.Retries.Add(1)
		addr = next
		err = call(addr)
	}
	return err
}

// next is where to go without a hint: to the leader that another call has found meanwhile, or on to the next
// replica; always on when hints went in a circle.
func (c *groupConn) next(tried string, circle bool) string {
	if a, ok := c.router.leaders.Load(c.group); ok && a != tried && !circle && !c.router.silent.is(a.(string)) {
		return a.(string)
	}
	a, _ := c.router.guess(c.group, tried)
	return a
}

// lastWords is the error of a call whose context ended between two attempts: the caller's end, and what
// kept it until then.
func lastWords(ctx context.Context, last error) error {
	return dberr.New(dberr.CodeOf(dberr.FromStatus(ctx.Err())), "%w; the last attempt: %v", ctx.Err(), last)
}

// NewStream opens a stream once.
func (c *groupConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	find := func() (string, bool) { return c.router.Leader(c.group) }
	if c.anyStream {
		find = c.router.anyStorage
	}
	addr, ok := find()
	if !ok {
		return nil, errNowhere
	}
	conn, err := c.router.pool.Get(addr)
	if err != nil {
		return nil, err
	}
	s, err := conn.NewStream(ctx, desc, method, opts...)
	if c.anyStream {
		if err != nil {
			c.router.unheard.Add(1)
			return nil, err
		}
		return &catalogStream{ClientStream: s, router: c.router}, nil
	}
	if err != nil {
		if again(err) {
			c.router.Learn(c.group, addr, err)
		}
		return nil, err
	}
	return &learningStream{ClientStream: s, conn: c, addr: addr, to: conn}, nil
}

// catalogStream tells the router whether it says anything.
type catalogStream struct {
	grpc.ClientStream
	router *Router
	heard  bool // touched by the receiver only
}

func (s *catalogStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	switch {
	case s.heard:
	case err == nil:
		s.heard = true
		s.router.unheard.Store(0)
	default:
		s.router.unheard.Add(1)
	}
	return err
}

// learningStream tells the router how its first message went: gRPC streams are opened before the server
// has said anything.
type learningStream struct {
	grpc.ClientStream
	conn    *groupConn
	addr    string
	to      *rpcnet.Conn
	learned bool // touched by the receiver only
}

func (s *learningStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if ctx := s.Context(); err != nil && errors.Is(context.Cause(ctx), keepalive.ErrTimeout) && !s.conn.router.answers(context.WithoutCancel(ctx), s.to) {
		s.conn.router.Learn(s.conn.group, s.addr, keepalive.ErrTimeout) // the receiver gave it up
	}
	if !s.learned || err != nil && again(err) {
		s.learned = true
		if err == nil || errors.Is(err, io.EOF) {
			s.conn.router.Learn(s.conn.group, s.addr, nil)
		} else if again(err) {
			s.conn.router.Learn(s.conn.group, s.addr, err)
		}
	}
	return err
}
