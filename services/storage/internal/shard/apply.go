package shard

// Committed entries arrive from the log, on every replica. This file has each add its keys to one batch (package entry), commits that, publishes
// the changes to the watches, and answers the writers that wait on the leader.

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/entry"
)

// applyBatchBytesMax cuts a run of entries into several batches: each is a whole number of entries
// with the applied index behind them, so a crash between them loses nothing.
const applyBatchBytesMax = 32 << 20

// application is a batch under way, and what becomes of its entries.
type application struct {
	*entry.Batch
	shard    *Shard
	outcomes []outcome
	// settle returns when the entries are durable.
	settle func()
}

// outcome is what an entry's writer is told once the batch is committed.
type outcome struct {
	first, index uint64
	err          error
}

// Apply applies committed entries: rows, change log, indexes and applied index of many entries in
// one batch. Only then are changes published and writers answered.
func (s *Shard) Apply(logs []*raft.Log) []any { return s.ApplyEagerly(logs, func() {}) }

// ApplyEagerly implements raftgroup.EagerState. Writes of rows are added to the batch during the sync.
func (s *Shard) ApplyEagerly(logs []*raft.Log, settle func()) []any {
	results := make([]any, len(logs))
	if s.broken.Load() {
		return refuseAll(results)
	}
	a := s.newApplication(settle)
	for i, l := range logs {
		if l.Index <= a.Applied.Index {
			continue // replayed after a restart: the state has it
		}
		h, e, err := entry.Decode(l.Data)
		if _, rows := e.(*entry.Write); !rows {
			settle()
		}
		if err == nil && entry.Reads(e) { // what is before it must be there
			if !a.commit() {
				return refuseAll(results)
			}
			a = s.newApplication(settle)
		}
		if err == nil {
			err = a.Apply(h, e, l.Term)
			entry.Free(e)
			a.outcomes = append(a.outcomes, outcome{h.FirstSeq, l.Index, err})
		}
		if dberr.Is(err, dberr.Corrupt) { // skipping it would make this replica differ from others
			a.abandon(err)
			return refuseAll(results)
		}
		if err != nil {
			results[i] = err
		}
		a.Applied.Index, a.Applied.Term = l.Index, l.Term
		if a.Bytes() > applyBatchBytesMax || a.Verify != nil || a.InSteps() {
			if !a.commit() {
				return refuseAll(results)
			}
			a = s.newApplication(settle)
		}
	}
	if !a.commit() {
		return refuseAll(results)
	}
	return results
}

// refuseAll answers entries this node could not apply. Writers of those it did apply have been
// answered before.
func refuseAll(results []any) []any {
	for i := range results {
		results[i] = errFailed
	}
	return results
}

func (s *Shard) newApplication(settle func()) application {
	return application{shard: s, settle: settle, Batch: s.state.NewBatch(*s.applied.Load())}
}

// commit makes the batch visible, publishes its changes and answers its writers.
func (a *application) commit() bool {
	s := a.shard
	before := s.applied.Load()
	if a.Applied.Index == before.Index { // it is empty
		a.Close()
		return true
	}
	a.settle()
	s.requests.applied(s.state.Buckets(), a.Requests)
	if err := s.commit(a.Batch); err != nil {
		a.abandon(err)
		return false
	}
	s.leaveOut(a.Ranged)
	applied := a.Applied
	s.applied.Store(&applied)
	s.highest.raise(a.Changes)
	if a.Verify != nil {
		s.sums.Begin(applied.Index, a.Verify.Bucket)
	}
	s.progress.advance()
	s.Observe(s, a.Batch)
	watched := s.publish(a.Batch)
	if applied.Seq != before.Seq {
		s.hub.Advance(applied.Seq)
	}
	for _, o := range a.outcomes {
		if p, ours := s.take(o.first); ours {
			p.index = o.index
			if !p.since.IsZero() {
				s.Pace.Short(time.Since(p.since))
			}
			p.finish(o.err)
		}
	}
	if !watched {
		a.Recycle()
	}
	a.Close()
	return true
}

// commit commits a batch between prunings, and tells decisions whether lists of segments change.
func (s *Shard) commit(b *entry.Batch) error {
	s.pruning.Lock()
	defer s.pruning.Unlock()
	b.Note(s.steady.Writes)
	defer s.steady.Writes.End()
	if b.Reshapes {
		s.segmentChanges.begin()
		defer s.segmentChanges.end()
	}
	if !b.InSteps() {
		return b.Commit()
	}
	s.steady.Hold()
	return errors.Join(b.Commit(), s.steady.Go())
}

// publish tells subscribers what has changed, and reports whether there are any.
func (s *Shard) publish(b *entry.Batch) (watched bool) {
	for _, t := range b.Purged {
		s.hub.DropTable(t)
	}
	for _, user := range b.Erased {
		s.highest.forgetUser(user)
		s.hub.EndUser(user, dberr.New(dberr.UserNotFound, "user '%s' was erased", user))
	}
	for i := range b.Changes {
		c := &b.Changes[i]
		watched = s.hub.Publish(c.Table, c.User, c.Event) || watched
	}
	return watched
}

// abandon stops the node: an entry that is committed and cannot be applied here.
func (a *application) abandon(err error) {
	a.Close()
	a.shard.broken.Store(true)
	a.shard.Fail(dberr.New(dberr.CodeOf(err), "apply to shard %d after entry %d: %w", a.shard.id, a.Applied.Index, err))
}

// rangedMax bounds the rows that range deletions have removed from the table in memory and that are still there: a read passes over them one by
// one, backwards a thousand in some 0.2 ms, and the newest rows of a partition are read backwards. Files have no such rows.
const rangedMax = 1 << 12

// leaveOut has the hot store write its table in memory to a file, without what was removed, when that is much.
func (s *Shard) leaveOut(ranged int) {
	if s.ranged += ranged; s.ranged >= rangedMax {
		s.ranged = 0
		_, _ = s.DB.AsyncFlush() // a store that fails says so with the next batch
	}
}
