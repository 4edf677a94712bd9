// Package transport carries Raft's messages between the storage nodes of a cluster: the connections of all groups of a node over one listener (Mux),
// and for each group a Transport, which is the one of Raft's library with its faults mended: pipelines do not stand still, pauses do not grow, and
// messages say no more than they vouch for. Entries go over the link that all groups share (package raftlink). A Transport is given its group's log and, once it
// runs, its Raft. It changes nothing of a group, apart from asking for a cut of the log. The hello of a connection has a version: nodes of two versions talk during an upgrade.
package transport

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftlink"
)

const (
	// exchangeTimeout bounds one exchange with a peer, and connsPerPeer the idle connections kept.
	exchangeTimeout = 10 * time.Second
	connsPerPeer    = 3
)

// Log is what the transport asks of the group's log.
type Log interface {
	FirstIndex() (uint64, error)
	// Durable is up to where the log is known to be durable on this node.
	Durable() uint64
	// SettleAll returns when all of it is.
	SettleAll()
}

// Config describes the transport of one group.
type Config struct {
	Mux   *Mux
	Group uint32
	Log   Log
	// Stalled is why nothing should be sent to followers now, nil when it should.
	Stalled func() error
	// Cut takes a snapshot and truncates the log behind an entry that is applied.
	Cut func(index uint64) error
	// HandOver bounds asking a peer to hold an election: while the leader waits for its answer it takes no writes.
	HandOver time.Duration
	Logger   hclog.Logger
}

// Transport is a raft.Transport. Make it with New, then say by Serve which Raft it is for.
type Transport struct {
	*raft.NetworkTransport
	cfg   Config
	layer *layer
	// served is the Raft that the messages are for, nil until it runs.
	served   atomic.Pointer[raft.Raft]
	handing  atomic.Int32 // calls of HandOver that have not ended
	received chan raft.RPC
	appends  <-chan *raftlink.Message
	// replies has what Raft answers to the message of a leader that it was given last.
	replies chan raft.RPCResponse
	// closed is closed with the layer.
	closed     <-chan struct{}
	contacts   contacts
	heartbeats heartbeats

	// These are methods, but in tests: see the methods for what they report.
	replicates func(server raft.ServerID, term uint64) bool
	compacted  func(index uint64) bool
	sameEra    func(message any) bool
}

// New makes the transport of a group, which gets its connections from now on.
func New(cfg Config) *Transport {
	l := cfg.Mux.layer(cfg.Group)
	t := &Transport{cfg: cfg, layer: l, received: make(chan raft.RPC), appends: l.appends, replies: make(chan raft.RPCResponse, 1), closed: l.done,
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Logger: cfg.Logger, Stream: l,
			ServerAddressProvider: l, MaxPool: connsPerPeer, Timeout: exchangeTimeout, MsgpackUseNewTimeFormat: true})}
	t.replicates, t.compacted, t.sameEra = t.stillReplicates, t.hasCompacted, t.isOfSameEra
	return t
}

// Serve says which Raft the messages are for.
func (t *Transport) Serve(r *raft.Raft) { t.served.Store(r) }

// HangUp ends every connection, so that no exchange with a peer is waited for.
func (t *Transport) HangUp() error { return t.layer.Close() }

// HungUp has a token when a connection that a peer opened has ended.
func (t *Transport) HungUp() <-chan struct{} { return t.layer.hungUp }

// Refuses reports whether nothing listens at a server's address any more, which is asked within a time.
func (t *Transport) Refuses(server string, within time.Duration) bool {
	addr, ok := t.cfg.Mux.book.RaftAddr(server)
	if !ok {
		return false
	}
	ctx, cancel := context.WithTimeout(dialContext{t.layer.done}, within)
	defer cancel()
	c, err := t.cfg.Mux.net.DialContext(ctx, addr)
	if err == nil {
		_ = c.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// Answered reports whether a peer answered within a time before now.
func (t *Transport) Answered(server string, within time.Duration) bool {
	return t.contacts.within(raft.ServerID(server), within)
}

// HandOver is called while the leader hands over, and what it returns afterwards. The transport does not insist meanwhile: Raft waits for whatever
// still replicates, and takes no writes.
func (t *Transport) HandOver() (end func()) {
	t.handing.Add(1)
	return func() { t.handing.Add(-1) }
}

// ElectSelf makes this node a candidate, as a leader does that hands over to it.
func (t *Transport) ElectSelf() error {
	self := t.cfg.Mux.server
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(self), Addr: []byte(t.LocalAddr())}
	return t.NetworkTransport.TimeoutNow(raft.ServerID(self), t.LocalAddr(), &raft.TimeoutNowRequest{RPCHeader: header}, &raft.TimeoutNowResponse{})
}

// stillReplicates reports whether this node still leads in a term and has a server among its peers.
func (t *Transport) stillReplicates(server raft.ServerID, term uint64) bool {
	r := t.served.Load()
	if r == nil || r.State() != raft.Leader || r.CurrentTerm() != term || t.handing.Load() > 0 {
		return false
	}
	return slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == server })
}

// hasCompacted reports whether the log no longer holds the entry behind index.
func (t *Transport) hasCompacted(index uint64) bool {
	first, err := t.cfg.Log.FirstIndex()
	return err == nil && first > index+1
}

// TimeoutNow asks a peer to hold an election. Raft would wait for one that is paused or cut off as for any answer, and
// refuse writes until then.
func (t *Transport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	done := make(chan error, 1)
	go func() { done <- t.NetworkTransport.TimeoutNow(id, target, req, &raft.TimeoutNowResponse{}) }() // ends by exchangeTimeout
	select {
	case err := <-done:
		return err
	case <-time.After(t.cfg.HandOver):
		return dberr.New(dberr.Timeout, "%s did not answer within %v", id, t.cfg.HandOver)
	case <-t.closed:
		return dberr.New(dberr.Unavailable, "the group is closing")
	}
}

// unreachablePause is the time between two attempts to reach a peer: what a node that was away misses longer than its
// absence.
const unreachablePause = 50 * time.Millisecond

// AppendEntries sends entries until the peer answers, or the sender is no longer to send them. Raft would pause after
// each failure, twice as long each time and up to ten seconds: a node that came back after five seconds got nothing for
// another five, and if a third died meanwhile no write was possible. Heartbeats fail at once: Raft counts them.
//
// It is the same message every time. When the log no longer reaches back to it, Raft has to begin anew, perhaps with a
// snapshot.
func (t *Transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.entriesMislead(id, req.Entries) {
		return t.holdBack(id)
	}
	bound(req, t.cfg.Log.Durable())
	for {
		err := t.cfg.Stalled()
		if err == nil {
			sent := time.Now()
			if err = t.NetworkTransport.AppendEntries(id, target, req, resp); err == nil {
				t.contacts.heard(id, sent, resp.Success)
			}
		}
		if err == nil || heartbeat(req) || !t.replicates(id, req.Term) || t.compacted(req.PrevLogEntry) {
			return err
		}
		select {
		case <-time.After(unreachablePause):
		case <-t.closed:
			return err
		}
	}
}

// appendBytesMax is how many bytes of entries one message carries, at least one entry. Raft counts entries only, a thousand of
// them may be half a gigabyte, and the exchange must end within exchangeTimeout on a slow link too.
const appendBytesMax = 1 << 20

// bound makes a message one that is safe to send.
//
// It leaves entries beyond appendBytesMax for the next message. Raft goes on behind the last one that is in it.
//
// And it says no more of what is committed than the message vouches for. In v1.7.3 a follower takes everything it has up to
// the leader's commit index for committed, also what the message does not reach: it may have that from a leader of an
// earlier term, and other entries may be committed in their place. Raft waits between choosing the last entry to send and
// reading the commit index, and many entries may be committed meanwhile. The paper's rule is the smaller of the commit index
// and the index of the last new entry (Ongaro and Ousterhout, 2014, figure 2).
//
// Nor does it call anything committed that this node itself may lose: entries are sent while its disk writes them, and one follower that has them is a
// majority only together with this node.
func bound(req *raft.AppendEntriesRequest, durable uint64) {
	bytes := 0
	for i, e := range req.Entries {
		if bytes += EntryBytes(e); bytes > appendBytesMax && i > 0 {
			req.Entries = req.Entries[:i]
			break
		}
	}
	vouch(req)
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, durable)
}

// vouch bounds the commit index by the last entry a message reaches.
func vouch(req *raft.AppendEntriesRequest) {
	last := req.PrevLogEntry
	if n := len(req.Entries); n > 0 {
		last = req.Entries[n-1].Index
	}
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, last)
}

// Consumer is where Raft takes what peers send.
func (t *Transport) Consumer() <-chan raft.RPC { return t.received }

// Receive hands peers' messages to Raft until stop is closed.
func (t *Transport) Receive(stop <-chan struct{}) {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			if !t.sameEra(rpc.Command) {
				refuse(rpc)
				continue
			}
			if !t.receive(rpc, stop) {
				return
			}
		case m := <-t.appends:
			if !t.sameEra(&m.Request) {
				m.Refuse(errOtherEra)
				continue
			}
			resp, ok := t.replicated(&m.Request, stop)
			switch {
			case !ok:
				return
			case resp.Error != nil:
				m.Refuse(resp.Error)
			default:
				m.Answer(resp.Response.(*raft.AppendEntriesResponse), t.cfg.Log.SettleAll)
			}
		case <-stop:
			return
		}
	}
}

// receive hands a message of the library's connections to Raft; false when stop is closed first.
func (t *Transport) receive(rpc raft.RPC, stop <-chan struct{}) bool {
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		resp, ok := t.replicated(req, stop)
		if ok {
			t.cfg.Log.SettleAll()
			rpc.RespChan <- resp
		}
		return ok
	case *raft.RequestVoteRequest:
		req.ID = t.candidate(req.ID, req.LastLogTerm, req.LastLogIndex)
	case *raft.RequestPreVoteRequest:
		req.ID = t.candidate(req.ID, req.LastLogTerm, req.LastLogIndex)
	default:
		return t.deliver(rpc, stop)
	}
	if r := t.reminder(); r != nil && !t.deliver(raft.RPC{Command: r, RespChan: make(chan raft.RPCResponse, 1)}, stop) {
		return false
	}
	return t.deliver(rpc, stop)
}

// replicated has Raft take a leader's message, and returns what it says; false when stop is closed first.
//
// Raft takes what it has stored for durable, and the log need not be so yet: also what this node took in as the leader. So the answer goes to the leader
// after SettleAll, and not before. Whatever else Raft does with entries waits for itself (raftgroup, logCache).
func (t *Transport) replicated(req *raft.AppendEntriesRequest, stop <-chan struct{}) (resp raft.RPCResponse, ok bool) {
	vouch(req) // a leader of a version before it existed says too much
	if !t.deliver(raft.RPC{Command: req, RespChan: t.replies}, stop) {
		return resp, false
	}
	select {
	case resp = <-t.replies:
		return resp, true
	case <-stop:
		return resp, false
	}
}

// deliver hands a message to Raft; false when stop is closed first.
func (t *Transport) deliver(rpc raft.RPC, stop <-chan struct{}) bool {
	select {
	case t.received <- rpc:
		return true
	case <-stop:
		return false
	}
}

// heartbeat tells Raft's heartbeats from what it replicates, which names the entry before.
func heartbeat(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry == 0 && req.LeaderCommitIndex == 0
}

// entryOverhead is what an entry in memory costs besides its data.
const entryOverhead = 128

// EntryBytes is what an entry costs, in memory and roughly on its way.
func EntryBytes(l *raft.Log) int { return len(l.Data) + len(l.Extensions) + entryOverhead }
