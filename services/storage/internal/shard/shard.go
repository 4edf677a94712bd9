// Package shard is one shard: a Raft group whose state is rows in the node's hot store. It decides, logs, applies and reads rows. What else is done
// to them is code that is given a Shard.
//
// The leader decides a write before the log (keys, constraints, defaults, _seq) while it holds the
// touched keys reserved; applying an entry afterwards reads nothing. See DESIGN.md beside it.
//
// It is one package because deciding, logging and applying share the reserved keys, the slots and the pending writes.
package shard

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"golang.org/x/sync/semaphore"

	"github.com/kalamdb/kalamdb-go/internal/background"
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/keyqueue"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/internal/shardmap"
	"github.com/kalamdb/kalamdb-go/internal/snowflake"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/changelog"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/entry"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/pace"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftgroup"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowcache"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/statesum"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/storeread"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/watch"
)

// inFlightBytesMax bounds the rows of commands in flight: each is in memory as request, command and batch.
const inFlightBytesMax = 256 << 20

// Catalog is this node's copy of the catalog.
type Catalog interface {
	// Table finds the newest version of a table.
	Table(id uint32) (*catalog.Table, bool)
	// Erasing names the job that erases a user; "" when none does.
	Erasing(user string) (job string)
	// WaitBound returns once the catalog has the version that a request was bound to.
	WaitBound(ctx context.Context, version uint64) error
	// LogFormat is a version of entries that every storage node reads, also those that come later.
	LogFormat() uint32
	// Topics are those that changes of a table go to.
	Topics(table uint32) []*catalogv1.Topic
}

// Node is what the shards of a node have in common.
type Node struct {
	Catalog Catalog
	DB      *pebble.DB
	Cold    *cold.Readers
	// Long has the turns of writes of many rows; nil means that none wait.
	Long *longwork.Queue
	// Parts has the turns of large writes on their way to the disk, Pace how much they log when short ones are kept waiting.
	Parts *longwork.Queue
	Pace  *pace.Pace
	// IDs serve SNOWFLAKE_ID(). Seqs make _seq: no two changes of a cluster have the same, and those of several shards can be put into one order.
	IDs, Seqs *snowflake.Generator
	// Steady is a clock that does not jump, for the age of what stale reads rely on.
	Now, Steady func() time.Time
	Rand        io.Reader
	// Fail reports an error after which this node must not go on (the hot store cannot be written);
	// Failed is closed then.
	Fail   func(error)
	Failed <-chan struct{}
	// ReadIndex asks a shard's leader, wherever it is, what Shard.ReadIndex answers there.
	ReadIndex func(ctx context.Context, shard uint32) (uint64, error)
	// Observe is told of every batch applied, before its writers are answered. Replaced is told when the state was replaced by a leader's: files of
	// segments may be missing here. They must not wait.
	Observe  func(*Shard, *entry.Batch)
	Replaced func(shard uint32)
	// Acks finds the messages of topics that a write acknowledges; nil: there are no topics.
	Acks func(*Shard, []*storagev1.TopicAck) (Acknowledging, error)
	// Serving is told when this node begins to serve a shard, if it is set. It must not wait.
	Serving func(*Shard)
	Logger  *slog.Logger
}

// Acknowledging are messages of topics that are done with a write.
type Acknowledging interface {
	// Entries say so in the write's entry.
	Entries() []entry.Ack
	// End is told what became of that.
	End(error)
}

// Shard is one replica of a shard. Make it with New, run it as a raftgroup.State, then Attach the group.
type Shard struct {
	Node
	id     uint32
	shards shardmap.Map
	hub    *watch.Hub

	group    atomic.Pointer[raftgroup.Group] // nil until Attach
	attached chan struct{}                   // closed by Attach
	term     atomic.Uint64                   // in which this node leads and decides; 0 otherwise

	// The applied state; written by Raft's apply goroutine, read by anybody.
	applied atomic.Pointer[keycodec.Applied]
	// state is what entries are applied to; for the apply goroutine only.
	state *entry.State
	// ranged are rows that range deletions have removed since the hot store was last told to leave such out; of the apply goroutine, too.
	ranged int
	// broken: an entry could not be applied, or a restore did not end. The state then lacks what Raft takes for done.
	broken atomic.Bool

	// pruning orders Prune against the batches of apply: a replica that catches up may apply changes of pruned hours. steady is how the shard is read while a
	// batch is committed in steps; snapshots wait for its end.
	pruning sync.Mutex
	steady  storeread.Steady

	requests requests
	fresh    freshness
	progress progress
	sums     *statesum.Sums
	// segmentChanges tells decisions whether a list of segments is still good.
	segmentChanges segmentChanges
	segmentLocks   segmentLocks
	highest        *highest
	keys           keyqueue.Queues
	slots          inFlightSlots
	grace          grace
	// freezes is what a cut is doing with the shard.
	freezes freezes
	parts   parts
	bytes   *semaphore.Weighted

	// propose orders _seq and log: both are taken under it. It guards closed. Lock order: propose, waiting.
	propose sync.Mutex
	closed  bool
	// waiting guards pending. It is not propose, as apply must never wait for a proposer.
	waiting sync.Mutex
	pending map[uint64]*Pending // by first _seq
	// proposed has a token for answerFailures after a proposal. closing ends it.
	proposed chan struct{}
	closing  sync.Once
	// work are the shard's goroutines. They watch life, which Close ends before it waits for them.
	work background.Group
	life context.Context
	end  context.CancelFunc
}

// New reads the shard's applied state.
func New(id uint32, shards shardmap.Map, n Node) (*Shard, error) {
	tops, err := newHighest()
	if err != nil {
		return nil, err
	}
	s := &Shard{Node: n, id: id, shards: shards, highest: tops, requests: requests{flight: map[requestid.ID]*attempt{}}, slots: newInFlightSlots(),
		bytes: semaphore.NewWeighted(inFlightBytesMax), pending: map[uint64]*Pending{},
		proposed: make(chan struct{}, 1), steady: storeread.Steady{DB: n.DB, Writes: rowcache.NewWrites()}}
	s.attached = make(chan struct{})
	s.segmentChanges.start()
	s.life, s.end = context.WithCancel(context.Background())
	s.sums = &statesum.Sums{Shard: id, DB: n.DB, Logger: n.Logger, Go: s.work.Go, Life: s.life}
	if err := s.load(); err != nil {
		return nil, dberr.New(dberr.CodeOf(err), "open shard %d: %w", id, err)
	}
	s.hub = watch.NewHub(id, s.Position(), changelog.Log{Reader: &s.steady, Shard: id})
	s.hub.Close(s.NotLeader())
	return s, nil
}

// load reads what apply keeps in memory.
func (s *Shard) load() error {
	a, err := readApplied(s.DB, s.id)
	if err != nil {
		return err
	}
	s.applied.Store(&a)
	s.highest.forget()
	if s.state, err = entry.Load(s.DB, s.id); err != nil {
		return err
	}
	s.requests.reload(s.state.Buckets())
	return nil
}

func readApplied(r pebble.Reader, shard uint32) (a keycodec.Applied, err error) {
	v, closer, err := r.Get(keycodec.AppliedKey(shard))
	if errors.Is(err, pebble.ErrNotFound) {
		return a, nil
	}
	if err != nil {
		return a, storeread.Failed(err)
	}
	a, err = keycodec.DecodeApplied(v)
	return a, errors.Join(err, closer.Close())
}

// Attach gives the shard its group and starts it.
func (s *Shard) Attach(g *raftgroup.Group) {
	s.group.Store(g)
	close(s.attached)
	s.work.Go(s.answerFailures)
	s.work.Go(s.learn)
}

// Lead begins to serve in a term: everything committed before is applied. A group may win its first election before Attach, so Lead waits for that.
func (s *Shard) Lead(term uint64) {
	select {
	case <-s.attached:
	case <-s.life.Done():
		return
	}
	position := s.Position()
	s.Seqs.Raise(position)
	s.hub.Open(position)
	s.term.Store(term)
	if s.Serving != nil {
		s.Serving(s)
	}
}

// Follow ends serving.
func (s *Shard) Follow() {
	s.term.Store(0)
	s.hub.Close(s.NotLeader())
}

// ID is the shard's number.
func (s *Shard) ID() uint32 { return s.id }

// Hub hands out the shard's changes.
func (s *Shard) Hub() *watch.Hub { return s.hub }

// NextSeq returns a new _seq of the shard, for writes that do not pass through its log.
func (s *Shard) NextSeq() uint64 { return s.Seqs.Next() }

// SeqAhead is how far _seq is ahead of this node's clock: by as much the clock of a former leader was ahead, or
// this one's is behind. Changes and remembered requests are kept for longer until the clock has caught up.
func (s *Shard) SeqAhead() time.Duration { return s.Seqs.Ahead() }

// Term is the one in which this node serves the shard as its leader; 0 when it does not.
func (s *Shard) Term() uint64 { return s.term.Load() }

// Leads reports whether this node serves the shard.
func (s *Shard) Leads() bool { return s.Term() != 0 }

// LeaderTerm is the term in which this node leads the shard. Work that reads the state and changes it later asks for it first, and its entry is
// refused in any other term: another leader may have deleted and forgotten rows in between.
func (s *Shard) LeaderTerm() (term uint64, err error) {
	if term = s.term.Load(); term == 0 {
		return 0, s.NotLeader()
	}
	return term, s.checkServing()
}

// NotLeader is the error for requests this node cannot serve; its field leader names the node that can, if known.
func (s *Shard) NotLeader() error {
	if g := s.group.Load(); g != nil {
		return g.NotLeader()
	}
	return dberr.New(dberr.NotLeader, "shard %d has no leader yet", s.id)
}

// ReadBarrier returns once reading the local state is linearizable.
func (s *Shard) ReadBarrier(ctx context.Context) error {
	if err := s.checkServing(); err != nil {
		return err
	}
	return s.group.Load().ReadBarrier(ctx)
}

func (s *Shard) notFailed() error {
	select {
	case <-s.Failed:
		return errFailed
	default:
		return nil
	}
}

func (s *Shard) checkServing() error {
	if err := s.notFailed(); err != nil {
		return err
	}
	if s.term.Load() == 0 || s.group.Load() == nil {
		return s.NotLeader()
	}
	return nil
}

// WaitCatalog returns once the local catalog has a version: what a request was bound to. Zero needs no wait.
func (s *Shard) WaitCatalog(ctx context.Context, version uint64) error {
	if version == 0 {
		return nil
	}
	return s.Catalog.WaitBound(ctx, version)
}

var errFailed = dberr.New(dberr.Unavailable, "this node's disk failed; see its log")

// NewSnapshot returns the state as of now; its position is what AppliedKey holds in it.
func (s *Shard) NewSnapshot() *pebble.Snapshot {
	s.pruning.Lock() // no batch is half there
	defer s.pruning.Unlock()
	return s.DB.NewSnapshot()
}

// Reader reads the state as it is whenever something is read: the rows of a write appear at once.
func (s *Shard) Reader() pebble.Reader { return &s.steady }

// Position is the highest _seq applied.
func (s *Shard) Position() uint64 { return s.applied.Load().Seq }

// Prune ends the change log before a point in time. Replicas prune by their own clocks.
func (s *Shard) Prune(before time.Time) (bool, error) {
	s.pruning.Lock()
	defer s.pruning.Unlock()
	return changelog.Prune(s.DB, s.id, max(snowflake.FirstAt(before, snowflake.SeqEpoch), 1)-1)
}

// Drain refuses new writes and waits for those on their way. Call it before the group stops: Raft
// leaves proposals unanswered that it had not looked at when it shut down.
func (s *Shard) Drain(ctx context.Context) error {
	s.Follow()
	err := s.slots.takeAll(ctx)
	s.propose.Lock()
	s.closed = true
	s.propose.Unlock()
	if err != nil {
		return dberr.New(dberr.Unavailable, "stop shard %d: writes are still on their way: %w", s.id, err)
	}
	s.slots.releaseAll() // not before: a write that waited for a slot must find the shard closed
	return nil
}

// Close ends the shard after its group has stopped.
func (s *Shard) Close(ctx context.Context) error {
	s.closing.Do(func() {
		s.propose.Lock()
		defer s.propose.Unlock()
		s.closed = true
		close(s.proposed)
		s.work.Close()
		s.end()
	})
	if err := s.work.Wait(ctx); err != nil {
		return dberr.New(dberr.Unavailable, "stop shard %d: %w", s.id, err)
	}
	return nil
}

// Erasing names the job that erases a user; "" when none does.
func (s *Shard) Erasing(user string) (job string) {
	return s.Catalog.Erasing(user)
}

// CheckOpen refuses a user whose account is closed for good.
func (s *Shard) CheckOpen(user string) error { return CheckOpen(user, s.Erasing(user)) }

// CheckOpen is the error for reading or writing rows of a user who is erased by a job; nil when that is "".
func CheckOpen(user, job string) error {
	if job == "" {
		return nil
	}
	return dberr.New(dberr.UserNotFound, "user '%s' is being erased (job %s): the user's rows can neither be read nor written", user, job)
}
