// Package lease marks answers whose writers have fallen silent. An answer is a row with a text that grows and a status column, see package answer. Its writer
// gives signs of life, and each renews the row's lease. When the lease is over, the leader of the row's shard has the status say so.
//
// That a row has a lease is an entry in the shard's log, one when the writer begins and one when it ends. Signs of life are in the leader's memory only: the
// next leader, which may be this node after a restart, gives each lease its whole time again. Without leases nothing runs.
//
// A lease also remembers its newest writer, and older writers are refused. That too is in memory only: the next leader
// learns the writer from its next request.
package lease

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/answer"
	"github.com/kalamdb/kalamdb-go/internal/background"
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/pause"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/entry"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/shard"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/storeread"
)

const (
	// heldMax bounds the leases of the shards that a node leads. Each takes some 200 bytes of memory.
	heldMax = 100_000
	// lookEvery is how often leases are looked at while there are some: a quarter of the shortest.
	lookEvery = answer.LeaseMin / 4
	// againAfter is the pause after an attempt to mark an answer that failed, markWithin how long one may take.
	againAfter = time.Second
	markWithin = 10 * time.Second
)

// Node is what leases need of the storage node they are on.
type Node struct {
	Catalog shard.Catalog
	// UseFormat has the catalog refuse nodes that do not read entries of a version; it fails while there are some.
	UseFormat func(ctx context.Context, version uint32) error
	Logger    *slog.Logger
}

// Leases are those of the shards that this node leads. Make them with New.
type Leases struct {
	node Node
	work background.Group
	life context.Context
	end  context.CancelFunc

	mu   sync.Mutex // guards what follows
	held map[string]*held
	// looking: a goroutine looks after held.
	looking bool
}

// held is the lease of a row, in the term in which this node leads its shard.
type held struct {
	entry.Lease
	shard *shard.Shard
	term  uint64
	due   time.Time
	// writer is the newest writer that has identified itself; nil when none has.
	writer *storagev1.LeaseWriter
}

// New returns the leases of a node.
func New(node Node) *Leases {
	l := &Leases{node: node, held: map[string]*held{}}
	l.life, l.end = context.WithCancel(context.Background())
	return l
}

// Stop ends all work. The leases are found again by who leads next.
func (l *Leases) Stop() {
	l.work.Close()
	l.end()
	_ = l.work.Wait(context.WithoutCancel(l.life)) // what runs ends with life
}

// Lead takes over the leases of a shard that this node begins to serve.
func (l *Leases) Lead(s *shard.Shard) {
	term := s.Term()
	l.work.Go(func() {
		err := storeread.Each(l.life, s.DB, keycodec.PrefixSpan(keycodec.LeasePrefix(s.ID())), func(key, value []byte) error {
			lease, err := entry.DecodeLease(key, value)
			if err == nil {
				l.keep(&held{Lease: *lease, shard: s, term: term})
			}
			return err
		})
		if err != nil && l.life.Err() == nil {
			l.node.Logger.Error("read the leases of a shard; answers whose writers are gone may stay as they are", "shard", s.ID(), "error", err)
		}
	})
}

// BeginWrite begins a write that is a sign of life, or the end, of a row's writer.
func (l *Leases) BeginWrite(ctx context.Context, s *shard.Shard, req *storagev1.WriteRequest) (*shard.Pending, error) {
	begun, err := l.Prepare(ctx, s, req)
	if err != nil {
		return nil, err
	}
	p, err := s.BeginWrite(ctx, req)
	if err == nil {
		begun(p)
	}
	return p, err
}

// Prepare renews the lease of a write that is about to begin. Call begun if it does.
func (l *Leases) Prepare(ctx context.Context, s *shard.Shard, req *storagev1.WriteRequest) (begun func(*shard.Pending), err error) {
	asked, err := l.of(s, req)
	if err != nil {
		return nil, err
	}
	if asked.MS > 0 {
		if err := l.renew(ctx, s, asked); err != nil {
			return nil, err
		}
	}
	if err := l.fence(asked, req.GetLease().GetWriter()); err != nil {
		return nil, err
	}
	return func(p *shard.Pending) {
		if asked.MS > 0 {
			return
		}
		l.work.Go(func() { // the answer does not wait for it: a lease that stays finds that the answer is over
			if _, err := p.Wait(l.life); err == nil {
				_ = l.release(l.life, s, asked)
			}
		})
	}, nil
}

// fence refuses a writer that a newer one has replaced, and otherwise records it as the holder of the lease.
func (l *Leases) fence(lease *entry.Lease, writer *storagev1.LeaseWriter) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	h, known := l.held[string(lease.Row)]
	if !known || writer == nil {
		return nil
	}
	if h.writer.GetTextColumn() == writer.GetTextColumn() && h.writer.GetBeganUs() > writer.GetBeganUs() {
		return answer.ErrReplaced
	}
	h.writer = writer
	return nil
}

// of reads which row the request leases.
func (l *Leases) of(s *shard.Shard, req *storagev1.WriteRequest) (*entry.Lease, error) {
	if len(req.GetWrites()) != 1 {
		return nil, dberr.New(dberr.InvalidArgument, "a lease is for a write of one table")
	}
	t, err := s.Authorize(req, req.GetWrites()[0])
	if err != nil {
		return nil, err
	}
	asked := req.GetLease()
	i, ok := t.Position(asked.GetColumnId())
	if !ok {
		return nil, dberr.New(dberr.ColumnNotFound, "%s has no column %d to be the status", t.QualifiedName(), asked.GetColumnId())
	}
	if _, err := datum.Assign(datum.Text(answer.Interrupted), &t.Columns[i]); err != nil || t.Columns[i].Type.Kind != catalog.Text {
		return nil, dberr.New(dberr.InvalidArgument, "column %s of %s cannot be a status: it must be a TEXT that takes '%s'", t.Columns[i].Name, t.QualifiedName(), answer.Interrupted)
	}
	row := rowcodec.NewRow(t)
	if err := rowcodec.Decode(asked.GetRow(), t, &row); err != nil {
		return nil, err
	}
	key := make([]datum.Datum, 0, len(t.Key()))
	for _, i := range t.Key() {
		key = append(key, row.Values[i])
	}
	owner := ""
	if t.Owned() {
		owner = req.GetUserId()
	}
	return &entry.Lease{Row: keycodec.AppendRowKey(nil, s.ID(), t.ID, owner, key), Column: asked.GetColumnId(), MS: asked.GetMs()}, nil
}

// renew returns when the lease is durable. Mostly it is, and the new time is in memory.
func (l *Leases) renew(ctx context.Context, s *shard.Shard, lease *entry.Lease) error {
	term, err := s.LeaderTerm()
	if err != nil {
		return err
	}
	l.mu.Lock()
	h, known := l.held[string(lease.Row)]
	known = known && h.term == term && h.Column == lease.Column && h.MS == lease.MS
	if known {
		h.due = time.Now().Add(h.time())
	}
	full := !known && len(l.held) >= heldMax
	l.mu.Unlock()
	if known {
		return nil
	}
	if full {
		return dberr.New(dberr.LimitExceeded, "this node has %d answers that are being written, the limit is %d (heldMax)", heldMax, heldMax)
	}
	if l.node.Catalog.LogFormat() < entry.LeaseVersion {
		if err := l.node.UseFormat(ctx, entry.LeaseVersion); err != nil {
			return err
		}
	}
	if _, err := s.Change(ctx, term, lease); err != nil {
		return err
	}
	l.keep(&held{Lease: *lease, shard: s, term: term})
	return nil
}

func (h *held) time() time.Duration { return time.Duration(h.MS) * time.Millisecond }

// keep looks after a lease.
func (l *Leases) keep(h *held) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h.due = time.Now().Add(h.time())
	if old, known := l.held[string(h.Row)]; known {
		h.writer = old.writer
	}
	l.held[string(h.Row)] = h
	if !l.looking {
		l.looking = l.work.Go(l.look)
	}
}

// release ends a lease.
func (l *Leases) release(ctx context.Context, s *shard.Shard, lease *entry.Lease) error {
	term, err := s.LeaderTerm()
	if err != nil {
		return err
	}
	l.mu.Lock()
	_, known := l.held[string(lease.Row)]
	delete(l.held, string(lease.Row))
	l.mu.Unlock()
	if !known {
		return nil
	}
	_, err = s.Change(ctx, term, &entry.Lease{Row: lease.Row, Column: lease.Column})
	return err
}

// look marks the answers whose leases are over, and returns when there is no lease.
func (l *Leases) look() {
	for pause.For(l.life, lookEvery) == nil {
		over, more := l.over(time.Now())
		for _, h := range over {
			l.mark(h)
		}
		if !more {
			return
		}
	}
}

// over are the leases that are to end now; more: there are any.
func (l *Leases) over(now time.Time) (over []*held, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, h := range l.held {
		switch {
		case h.shard.Term() != h.term:
			delete(l.held, key) // another leader has it, or this one has found it again
		case now.After(h.due):
			over = append(over, h)
		}
	}
	l.looking = len(l.held) > 0
	return over, l.looking
}

// mark has the status of an answer say that its writer is silent, unless it says already what became of it.
func (l *Leases) mark(h *held) {
	ctx, cancel := context.WithTimeout(l.life, markWithin)
	defer cancel()
	err := l.interrupt(ctx, h)
	if err == nil {
		err = l.release(ctx, h.shard, &h.Lease)
	}
	switch dberr.CodeOf(err) {
	case "":
		return
	case dberr.Conflict, dberr.SchemaChanged, dberr.Unavailable, dberr.Timeout, dberr.NotLeader:
		l.mu.Lock()
		h.due = time.Now().Add(againAfter)
		l.mu.Unlock()
		return
	}
	if l.life.Err() == nil {
		l.node.Logger.Warn("an answer whose writer is gone stays as it is", "shard", h.shard.ID(), "error", err)
	}
	_ = l.release(ctx, h.shard, &h.Lease) // it would fail again
}

func (l *Leases) interrupt(ctx context.Context, h *held) error {
	_, table, owner, key, err := keycodec.DecodeRowKey(h.Row)
	if err != nil {
		return err
	}
	t, ok := l.node.Catalog.Table(table)
	if !ok {
		return nil // it was dropped
	}
	stored, err := h.shard.NewRows(ctx).Find(t, owner, keycodec.AppendKeyValues(nil, key))
	if err != nil || !stored.Live {
		return err
	}
	row := rowcodec.NewRow(t)
	if err := rowcodec.DecodeStored(stored.Row, t, &row); err != nil {
		return err
	}
	if !answer.Interrupt(t, &row, h.Column) {
		return nil
	}
	_, err = h.shard.Write(ctx, &storagev1.WriteRequest{Identity: catalog.IdentityToProto(catalog.Identity{UserID: owner, Role: catalog.RoleSystem}), Shard: h.shard.ID(), UserId: owner,
		Writes: []*storagev1.TableWrite{{TableId: t.ID, SchemaVersion: t.SchemaVersion, Operation: storagev1.Operation_OPERATION_UPDATE, Policies: true,
			Rows: [][]byte{rowcodec.Append(nil, t, &row)}, ExpectedSeqs: []uint64{stored.Seq}}}})
	return err
}
