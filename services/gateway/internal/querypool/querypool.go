// Package querypool sends the gateway's calls to the query nodes: each to the one that is nearest to its rows (near.go) or has the least to do, and
// to another when that one cannot be reached.
//
// A call is only made again when that is safe: Execute carries a request id, by which storage knows what was
// written already; Describe, PlanSubscription, SessionService and a DoGet that has sent nothing only read. A WriteStream is
// never made again: which of its batches were written is known to its caller, from the acknowledgements.
package querypool

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/router"
	"github.com/kalamdb/kalamdb-go/internal/rpcnet"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

const (
	// roleQuery is the role of query nodes in the catalog.
	roleQuery = "query"
	// avoidFor is how long a node that could not be reached is only asked when there is no other.
	avoidFor = time.Second
	// againWithin bounds the time after which a failed call is not made again: a node that took so long
	// has tried for itself.
	againWithin = 5 * time.Second
)

// Nodes knows the query nodes; internal/router has it.
type Nodes interface {
	Nodes(role string) []*catalogv1.Node
	Conn(addr string) (*rpcnet.Conn, error)
	// UserShard is the shard of a user's rows.
	UserShard(user string) uint32
}

// Config of a Pool.
type Config struct {
	Nodes Nodes
	// Addr is the query node in this process, which is asked while Nodes names none. Empty means "query".
	Addr string
	Now  func() time.Time
	// Catalog returns the state that Nodes answers from. If it is set, the nodes are listed once for each state, not for each call.
	Catalog func() *catalogview.State
}

// Pool is a connection to all query nodes.
type Pool struct {
	cfg     Config
	turn    atomic.Uint64
	retries atomic.Uint64
	used    used
	leaders leaders

	picking sync.Mutex // from the look at the nodes' calls until one more is counted

	mu    sync.Mutex
	nodes map[string]*node // by address
	// last are those named last. When the catalog names none any more, each is more likely to answer than nobody:
	// heartbeats may be late for all of them at once.
	last []*node

	listed atomic.Pointer[listing]
}

// listing is what present returned for one state of the catalog.
type listing struct {
	state *catalogview.State
	nodes []*node
}

// node is one query node.
type node struct {
	addr string
	// storage is the storage node in its process; empty when there is none.
	storage string
	// outstanding counts the calls under way.
	outstanding atomic.Int64
	failed      atomic.Int64 // when it last failed, in Unix nanoseconds
}

// New makes a pool. It has nothing to close: connections are the Nodes'.
func New(cfg Config) *Pool {
	if cfg.Addr == "" {
		cfg.Addr = "query"
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Pool{cfg: cfg, nodes: map[string]*node{}, used: newUsed(), leaders: leaders{nodes: cfg.Nodes}}
}

// Retries counts the calls made again on another node.
func (p *Pool) Retries() uint64 { return p.retries.Load() }

// Invoke makes a unary call. A request with a client's idempotency key is refused when the key has done something else.
func (p *Pool) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	e, executes := args.(*queryv1.ExecuteRequest)
	if !executes || !e.GetRepetition() {
		return p.call(ctx, method, args, reply, opts)
	}
	done, err := p.used.check(e)
	if err != nil {
		return err
	}
	if err = p.call(ctx, method, args, reply, opts); err != nil {
		return err
	}
	if resp, ok := reply.(*queryv1.ExecuteResponse); ok && resp.GetError() == nil {
		done()
	}
	return nil
}

func (p *Pool) call(ctx context.Context, method string, args, reply any, opts []grpc.CallOption) error {
	began := p.cfg.Now()
	var tried []*node
	e, executes := args.(*queryv1.ExecuteRequest)
	leader := ""
	if executes {
		leader = p.leaders.of(router.RowsOf(e))
	}
	for {
		n, err := p.pick(tried, leader)
		if err != nil {
			return err
		}
		if err = p.invoke(ctx, n, method, args, reply, opts); err == nil && executes {
			p.leaders.learn(e, reply)
		}
		switch {
		case err == nil:
			return nil
		case lacksMethod(err): // The node is healthy, and serves the calls that it knows.
			err = dberr.New(dberr.Unavailable, "the query node runs an earlier version: upgrade the query nodes before the gateways (%v)", err)
		case dberr.Is(err, dberr.Unavailable):
			p.fail(n)
		default:
			return err
		}
		tried = append(tried, n)
		if !repeatable(args) || ctx.Err() != nil || p.cfg.Now().Sub(began) >= againWithin || !p.another(tried) {
			return err
		}
		p.retries.Add(1)
		args = repeated(args)
	}
}

// lacksMethod reports whether gRPC itself refused a call, as it does on a node of an earlier version. Errors of our handlers have details.
func lacksMethod(err error) bool {
	var refused interface{ GRPCStatus() *status.Status }
	return errors.As(err, &refused) && refused.GRPCStatus().Code() == codes.Unimplemented && len(refused.GRPCStatus().Details()) == 0
}

// repeated is a request that says that it was sent before. Requests are shared, so it is a copy.
func repeated(args any) any {
	e, executes := args.(*queryv1.ExecuteRequest)
	if !executes || e.GetRepetition() {
		return args
	}
	again := proto.CloneOf(e)
	again.Repetition = true
	return again
}

func (p *Pool) invoke(ctx context.Context, n *node, method string, args, reply any, opts []grpc.CallOption) error {
	defer n.outstanding.Add(-1)
	conn, err := p.cfg.Nodes.Conn(n.addr)
	if err != nil {
		return err
	}
	return conn.Invoke(ctx, method, args, reply, opts...)
}

// repeatable reports whether a request may be made twice.
func repeatable(args any) bool {
	e, executes := args.(*queryv1.ExecuteRequest)
	return !executes || len(e.GetRequestId()) > 0
}

// fail passes a node over for a while.
func (p *Pool) fail(n *node) { n.failed.Store(p.cfg.Now().UnixNano()) }

// pick chooses a node among those not yet tried, and counts a call in: the one with the least to do, in turns when several have, unless one that is near
// has little more.
func (p *Pool) pick(tried []*node, leader string) (*node, error) {
	all := p.present()
	now, turn := p.cfg.Now().UnixNano(), p.turn.Add(1)
	p.picking.Lock()
	defer p.picking.Unlock()
	var best, near *node
	var bestFails bool
	var bestLoad int64
	for i := range all {
		n := all[(turn+uint64(i))%uint64(len(all))]
		if contains(tried, n) {
			continue
		}
		fails, load := now-n.failed.Load() < int64(avoidFor), n.outstanding.Load()
		if best == nil || (bestFails && !fails) || (bestFails == fails && load < bestLoad) {
			best, bestFails, bestLoad = n, fails, load
		}
		if !fails && p.nearness(n, leader) > p.nearness(near, leader) {
			near = n
		}
	}
	if best == nil {
		return nil, dberr.New(dberr.Unavailable, "no query node is active")
	}
	if near != nil && near.outstanding.Load() <= bestLoad+aheadMax {
		best = near
	}
	best.outstanding.Add(1)
	return best, nil
}

// nearness is 2 for the node in the leader's process, 1 for the one in the gateway's, and 0 for all others.
func (p *Pool) nearness(n *node, leader string) int {
	switch {
	case n == nil:
		return 0
	case leader != "" && n.storage == leader:
		return 2
	case n.addr == p.cfg.Addr:
		return 1
	}
	return 0
}

// another reports whether there is a node that was not tried.
func (p *Pool) another(tried []*node) bool {
	for _, n := range p.present() {
		if !contains(tried, n) {
			return true
		}
	}
	return false
}

func contains(list []*node, n *node) bool {
	for _, e := range list {
		if e == n {
			return true
		}
	}
	return false
}

// present returns the nodes that may be asked.
func (p *Pool) present() []*node {
	if p.cfg.Catalog == nil {
		return p.list()
	}
	state := p.cfg.Catalog()
	l := p.listed.Load()
	if l == nil || l.state != state {
		l = &listing{state: state, nodes: p.list()}
		p.listed.Store(l)
	}
	return l.nodes
}

// list lists the nodes that may be asked, and forgets others.
func (p *Pool) list() []*node {
	named := p.cfg.Nodes.Nodes(roleQuery)
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(named) == 0 && len(p.last) > 0 {
		return p.last
	}
	if len(named) == 0 {
		return []*node{p.node(p.cfg.Addr, "")}
	}
	all := make([]*node, len(named))
	for i, m := range named {
		all[i] = p.node(m.GetRpcAddr(), m.GetStorageAddr())
	}
	if len(p.nodes) > 2*len(all)+1 {
		p.nodes = map[string]*node{}
		for _, n := range all {
			p.nodes[n.addr] = n
		}
	}
	p.last = all
	return all
}

// node finds or makes a node. mu is held.
func (p *Pool) node(addr, storage string) *node {
	n := p.nodes[addr]
	if n == nil || n.storage != storage {
		n = &node{addr: addr, storage: storage}
		p.nodes[addr] = n
	}
	return n
}
