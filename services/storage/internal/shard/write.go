package shard

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/internal/snowflake"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/entry"
)

// A statement's rows for one partition arrive at the leader of the shard. This file checks the request (plan.go), reserves the keys that it touches, has
// decide.go turn it into the rows to store, and puts these into the log as one entry. It answers once the entry is applied here.

// packedMin is how many rows a write has whose changes are packed in the change log. With fewer there is little to gain.
const packedMin = 16

// Pending is a write that is decided and on its way into the log.
type Pending struct {
	shard    *Shard
	keys     []string
	slot     *semaphore.Weighted // one of it is the write's; nil for a part of a write, which has one
	bytes    int64
	first    uint64 // the _seq of its first row
	affected []int  // rows per TableWrite
	stored   [][]byte
	returns  bool
	// write is its entry until that is logged: here it needs no memory of its own.
	write entry.Write
	// wrote are the tables of the entry, of user or shared: what a transaction may have read.
	wrote []uint32
	user  string
	// remembered says that the request was done before this attempt of it.
	remembered bool
	// joined is the other attempt of the same request that this one waits for.
	joined *Pending
	// attempt is set when the request has an id.
	attempt *attempt

	// acks are messages that are done with the write; nil: there are none.
	acks Acknowledging

	// future is Raft's, once the entry is proposed. It is set under Shard.waiting.
	future raft.ApplyFuture

	// since is when a short write went into the log.
	since time.Time

	// freed says that the keys and the slot are released.
	freed bool
	once  sync.Once
	done  chan struct{}
	// err, the position and the index in the log are set before done is closed.
	err      error
	position uint64
	index    uint64
}

// BeginWrite decides a write and puts it into the log. Writes begun one after the other are logged in that order. What it refuses has had no
// effect. A request whose id was done before, or is under way, is not decided again: it is answered as that one.
func (s *Shard) BeginWrite(ctx context.Context, req *storagev1.WriteRequest) (*Pending, error) {
	return s.beginUnlessChanged(ctx, req, nil)
}

// beginUnlessChanged begins a write unless a table that it depends on has changed since it was read.
func (s *Shard) beginUnlessChanged(ctx context.Context, req *storagev1.WriteRequest, reads []tableRead) (*Pending, error) {
	return s.begin(ctx, req, func(term uint64, at *attempt) (*Pending, error) { return s.settle(ctx, req, reads, term, at, true) })
}

// decision decides a request in a term and puts it into the log. at is nil if the request has no id.
type decision func(term uint64, at *attempt) (*Pending, error)

// begin calls decide, unless the request is refused or was decided before.
func (s *Shard) begin(ctx context.Context, req *storagev1.WriteRequest, decide decision) (*Pending, error) {
	if err := s.checkServing(); err != nil {
		return nil, err
	}
	if err := s.WaitCatalog(ctx, req.GetCatalogVersion()); err != nil {
		return nil, err
	}
	// Read before deciding: if leadership is lost and won again from here on, the entry is refused.
	term := s.term.Load()
	switch len(req.GetRequestId()) {
	case 0:
		return decide(term, nil)
	case requestid.Size:
		return s.decideOnce(ctx, req, term, decide)
	}
	return nil, dberr.New(dberr.InvalidArgument, "a request id of %d bytes, it must have %d", len(req.GetRequestId()), requestid.Size)
}

// decideOnce decides a request that has an id, unless another attempt of it was decided before: then the answer is the same.
func (s *Shard) decideOnce(ctx context.Context, req *storagev1.WriteRequest, term uint64, decide decision) (*Pending, error) {
	own, joined, known, err := s.requests.enter(ctx, requestid.ID(req.GetRequestId()))
	if err != nil {
		return nil, err
	}
	if joined != nil {
		return &Pending{shard: s, joined: joined, returns: req.GetReturnRows(), remembered: true}, nil
	}
	done, err := s.find(own.id, known)
	if err == nil && done == nil {
		p, err := decide(term, own)
		if err != nil {
			s.requests.leave(own)
			return nil, err
		}
		s.requests.logged(own, p)
		return p, nil
	}
	s.requests.leave(own)
	if err != nil {
		return nil, err
	}
	return s.replay(req, done)
}

// settle is the way of a write on the leader: plan it, reserve its keys, decide it on the applied state, and put it into the log. Without logs it
// only finds out whether the write would be refused.
func (s *Shard) settle(ctx context.Context, req *storagev1.WriteRequest, reads []tableRead, term uint64, at *attempt, logs bool) (*Pending, error) {
	p := s.newPlanner(ctx, req)
	defer func() { spareItems.Give(p.plan.items) }()
	if err := p.run(req); err != nil {
		return nil, err
	}
	pend, err := s.reserve(ctx, &p.plan)
	if err != nil {
		return nil, err
	}
	pend.returns, pend.attempt = req.GetReturnRows(), at
	if err := s.stillIn(term); err != nil { // waiting may have taken long
		pend.finish(err)
		return nil, err
	}
	d, err := s.decide(ctx, pend, &p, len(req.GetWrites()))
	if err != nil || !logs {
		return s.unlogged(ctx, pend, term, err, reads)
	}
	return s.logDecided(ctx, req, reads, term, pend, &p, d)
}

func (s *Shard) newPlanner(ctx context.Context, req *storagev1.WriteRequest) planner {
	return planner{shard: s.id, shards: s.shards, tables: s.Catalog, open: s.CheckOpen, long: s.Long, fill: s.Filler(ctx, req.GetIdentity())}
}

// logDecided puts the rows that were decided into the log.
func (s *Shard) logDecided(ctx context.Context, req *storagev1.WriteRequest, reads []tableRead, term uint64, pend *Pending, p *planner, d *decider) (*Pending, error) {
	at := pend.attempt
	if len(d.out) == 0 && len(req.GetAcks()) == 0 && (at == nil || !req.GetFence()) { // everything was skipped
		return s.unlogged(ctx, pend, term, nil, reads)
	}
	pend.wrote, pend.user = p.plan.tables(), p.plan.user
	pend.write = entry.Write{User: p.plan.user, Rows: d.out, Messages: d.messages, Packed: len(d.out) >= packedMin && s.Catalog.LogFormat() >= entry.PackedVersion}
	if at != nil {
		pend.write.RequestID, pend.write.Counts = at.id[:], pend.counts()
	}
	if err := s.acknowledge(pend, req.GetAcks()); err != nil {
		pend.finish(err)
		return nil, err
	}
	var encoded []byte
	p.plan.work.Rows(len(d.out), func() {
		e := s.logged(pend, d)
		encoded = entry.Append(make([]byte, 0, entry.SizeHint(e)), entry.Header{Term: term}, e)
	})
	err := s.logWrite(ctx, pend, term, encoded, reads)
	pend.write = entry.Write{} // it is encoded
	entry.SpareRows.Give(d.out)
	if err != nil {
		return nil, err
	}
	return pend, nil
}

// acknowledge adds messages of topics that are done with a write.
func (s *Shard) acknowledge(pend *Pending, acks []*storagev1.TopicAck) (err error) {
	if len(acks) == 0 {
		return nil
	}
	if s.Acks == nil {
		return dberr.New(dberr.Unsupported, "this node has no topics")
	}
	taken, err := s.Acks(s, acks)
	if err != nil {
		return err
	}
	pend.acks, pend.write.Acks = taken, taken.Entries()
	return nil
}

// logged is the entry of a decided write.
func (s *Shard) logged(pend *Pending, d *decider) entry.Entry {
	if g := d.growth(); g != nil && pend.acks == nil && s.Catalog.LogFormat() >= entry.GrowVersion {
		g.RequestID = pend.write.RequestID
		return g
	}
	return &pend.write
}

// decide turns a plan into rows. Were it to panic, the keys would stay reserved for good.
func (s *Shard) decide(ctx context.Context, pend *Pending, p *planner, writes int) (d *decider, err error) {
	over := false
	defer func() {
		if !over {
			pend.finish(dberr.New(dberr.Internal, "internal fault while the write was decided"))
		}
	}()
	d = &decider{shard: s.id, db: s.DB, highest: s.highest, cold: s.coldRows(ctx), env: p.env}
	err = d.run(&p.plan, writes)
	pend.affected, pend.stored, over = d.affected, d.stored, true
	return d, err
}

// unlogged answers a write that puts nothing into the log, because it was refused or had nothing to do. The answer comes from
// what is stored here: it is right only if no other node leads meanwhile, which might have changed it.
//
// Keys and slot are released before that is confirmed, which takes a round trip to the voters: of many writes of one row, those
// that come too late would each keep it for as long. That is safe. The keys kept the rows as they were while they were read. That
// this node leads afterwards, in the term in which it read, says that what it read was the newest state then; a write that
// follows changes nothing about it, whether it comes before or after the answer. A cut or a stop need not wait for the answer
// either: nothing is written, and the state is not looked at any more.
func (s *Shard) unlogged(ctx context.Context, pend *Pending, term uint64, refused error, reads []tableRead) (*Pending, error) {
	pend.position = s.Position()
	answer := s.unlessReadsChanged(refused, reads)
	pend.free()
	err := s.ReadBarrier(ctx)
	if err == nil {
		err = s.stillIn(term)
	}
	if err == nil {
		err = answer
	}
	pend.finish(err)
	if err != nil {
		return nil, err
	}
	return pend, nil
}

// stillIn refuses what was begun in another term than the one that this node serves.
func (s *Shard) stillIn(term uint64) error {
	if now := s.term.Load(); now == 0 || now != term {
		return s.NotLeader()
	}
	return nil
}

func (p *Pending) counts() []uint32 {
	counts := make([]uint32, len(p.affected))
	for i, n := range p.affected {
		counts[i] = uint32(n)
	}
	return counts
}

// reserve waits for the keys of a plan, then for a slot and memory: see inFlightSlots for why in this order.
func (s *Shard) reserve(ctx context.Context, p *plan) (*Pending, error) {
	keys := p.keys()
	waited, err := s.keys.Acquire(ctx, keys)
	if err != nil {
		return nil, err
	}
	pend, err := s.admit(ctx, p, waited)
	if err != nil {
		s.keys.Release(keys)
		return nil, err
	}
	pend.keys = keys
	return pend, nil
}

// admit waits for the slot and the memory of a plan whose keys are held. waited says that it has waited for one of them.
func (s *Shard) admit(ctx context.Context, p *plan, waited bool) (*Pending, error) {
	size := min(int64(p.bytes), inFlightBytesMax)
	slot, err := s.slots.take(ctx, waited)
	if err != nil {
		return nil, busy(err)
	}
	if err := acquire(ctx, s.bytes, size); err != nil {
		slot.Release(1)
		return nil, busy(err)
	}
	return &Pending{shard: s, done: make(chan struct{}), slot: slot, bytes: size}, nil
}

func busy(err error) error {
	return dberr.New(dberr.CodeOf(dberr.FromStatus(err)), "wait for earlier writes of the shard: %w", err)
}

// log gives an entry its _seq and its position in the log, unless what it depends on has been changed by entries with positions before.
func (s *Shard) log(pend *Pending, encoded []byte, e entry.Entry, reads []tableRead) error {
	if len(encoded) > commandBytesMax {
		err := tooLarge()
		pend.finish(err)
		return err
	}
	s.propose.Lock()
	if s.closed {
		s.propose.Unlock()
		err := dberr.New(dberr.Unavailable, "this node is stopping")
		pend.finish(err)
		return err
	}
	defer s.propose.Unlock()
	err := e.CheckAccounts(s)
	if err == nil {
		err = s.checkReads(reads)
	}
	if err != nil {
		pend.finish(err)
		return err
	}
	n := e.Seqs()
	pend.first = s.Seqs.NextN(n)
	pend.position = snowflake.At(pend.first, n-1)
	entry.SetFirstSeq(encoded, pend.first)
	s.waiting.Lock()
	s.pending[pend.first] = pend
	s.waiting.Unlock()
	future := s.group.Load().Propose(encoded)
	s.waiting.Lock()
	pend.future = future
	s.waiting.Unlock()
	select {
	case s.proposed <- struct{}{}:
	default: // the next round of answerFailures has not begun, and will find it
	}
	return nil
}

// failurePause is how much later a write may hear that Raft has failed its entry, which happens when leadership ends.
// Almost all writes are applied within the pause, and cost no wake-up of another goroutine.
const failurePause = 10 * time.Millisecond

// answerFailures tells writes whose entry failed. Those that succeed have been answered by apply
// before, without waiting for this goroutine.
func (s *Shard) answerFailures() {
	for range s.proposed {
		select {
		case <-time.After(failurePause):
		case <-s.life.Done():
		}
		for _, p := range s.unanswered() {
			s.answerFailure(p)
		}
	}
}

// unanswered are the writes that were proposed and are not applied, in the order of the log.
func (s *Shard) unanswered() []*Pending {
	s.waiting.Lock()
	defer s.waiting.Unlock()
	var list []*Pending
	for _, p := range s.pending {
		if p.future != nil {
			list = append(list, p)
		}
	}
	slices.SortFunc(list, func(a, b *Pending) int { return cmp.Compare(a.first, b.first) })
	return list
}

func (s *Shard) answerFailure(p *Pending) {
	err := p.future.Error()
	if err == nil {
		err, _ = p.future.Response().(error)
	} else {
		err = s.proposeFailed(err)
	}
	if _, ours := s.take(p.first); ours {
		p.finish(err)
	}
}

func (s *Shard) proposeFailed(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader):
		return s.NotLeader()
	case errors.Is(err, raft.ErrRaftShutdown), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return dberr.New(dberr.Unavailable, "this node is giving up shard %d: %w", s.id, err)
	}
	return dberr.New(dberr.Unavailable, "shard %d lost its leader while the write was under way: whether it was written is unknown: %w", s.id, err)
}

// take removes a pending write from those that wait for apply.
func (s *Shard) take(first uint64) (*Pending, bool) {
	s.waiting.Lock()
	defer s.waiting.Unlock()
	p, ok := s.pending[first]
	delete(s.pending, first)
	return p, ok
}

// finish answers the write and frees what it held, once.
func (p *Pending) finish(err error) {
	p.once.Do(func() {
		p.err = err
		p.shard.requests.leave(p.attempt)
		p.free()
		p.shard.bytes.Release(p.bytes)
		if p.acks == nil {
			close(p.done)
			return
		}
		answer := func() { // the writer's next request finds the messages done, or free again
			p.acks.End(err)
			close(p.done)
		}
		if !p.shard.work.Go(answer) { // applying entries does not wait for it
			answer()
		}
	})
}

// free releases what other writes wait for, the keys and the slot, unless it has. Before finish only the goroutine that decides the
// write may call it, and not once the write is in the log.
func (p *Pending) free() {
	if p.freed {
		return
	}
	p.freed = true
	p.shard.keys.Release(p.keys)
	if p.slot != nil {
		p.slot.Release(1)
	}
}

// Wait returns once the write is durable and applied, or has failed. When ctx ends first the write goes
// on: whether it succeeds is then not known here.
func (p *Pending) Wait(ctx context.Context) (*storagev1.WriteResponse, error) {
	of := p
	if p.joined != nil {
		of = p.joined
	}
	if !p.shard.grace.within(of.done) {
		select {
		case <-of.done:
		case <-ctx.Done():
			return nil, dberr.New(dberr.CodeOf(dberr.FromStatus(ctx.Err())), "the write was sent, but whether it was written is unknown: %w", ctx.Err())
		case <-p.shard.Failed:
			return nil, errFailed
		}
	}
	if of.err != nil {
		return nil, of.err
	}
	return of.response(p.returns), nil
}

func (p *Pending) response(returns bool) *storagev1.WriteResponse {
	// An entry without rows has a _seq, too, which its shard comes to only with the next row: no client could resume from there.
	position := min(p.position, p.shard.Position())
	resp := &storagev1.WriteResponse{Durability: storagev1.Durability_DURABILITY_QUORUM, Position: position,
		Results: make([]*storagev1.TableWriteResult, len(p.affected))}
	row := 0
	for i, n := range p.affected {
		r := &storagev1.TableWriteResult{RowsAffected: uint64(n)}
		if n > 0 {
			r.Seqs = make([]uint64, n)
		}
		for k := range n {
			r.Seqs[k] = snowflake.At(p.first, row+k)
		}
		if returns {
			r.Rows = p.stored[row : row+n]
		}
		row += n
		resp.Results[i] = r
	}
	return resp
}

// Write is BeginWrite and Wait.
func (s *Shard) Write(ctx context.Context, req *storagev1.WriteRequest) (*storagev1.WriteResponse, error) {
	p, err := s.BeginWrite(ctx, req)
	if err != nil {
		return nil, err
	}
	return p.Wait(ctx)
}

// Change logs an entry that needs no keys and was decided in a term, and returns its index in the log when it is applied.
func (s *Shard) Change(ctx context.Context, term uint64, e entry.Entry) (index uint64, err error) {
	pend, err := s.beginChange(ctx, term, e)
	if err != nil {
		return 0, err
	}
	if _, err := pend.Wait(ctx); err != nil {
		return 0, err
	}
	return pend.index, nil
}

// beginChange puts an entry in its place in the log: writes that come after the call follow it.
func (s *Shard) beginChange(ctx context.Context, term uint64, e entry.Entry) (*Pending, error) {
	encoded := entry.Append(nil, entry.Header{Term: term}, e)
	pend, err := s.reserve(ctx, &plan{bytes: len(encoded)})
	if err != nil {
		return nil, err
	}
	return pend, s.log(pend, encoded, e, nil)
}

// Purge removes a dropped table's rows and index entries from the shard, for good: entries of the table
// that come later in the log are refused.
func (s *Shard) Purge(ctx context.Context, table uint32) error {
	term, err := s.LeaderTerm()
	if err != nil {
		return err
	}
	_, err = s.Change(ctx, term, &entry.Purge{Table: table})
	return err
}
