package dml

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/internal/rowwrite"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/attempt"
)

// The rows of a statement arrive, by partition. This file makes one storage request of each partition, with an id that is the same in every attempt,
// sends it to the leader of the partition's shard, and makes the statement's result of the answers. Statements between BEGIN and COMMIT are kept
// instead (transact.go).

// writesAtOnce bounds the partitions one statement writes at the same time.
const writesAtOnce = 8

// Sent is what became of a statement's writes. It outlives an attempt: a partition that was written is not written
// again when another one makes the statement start anew. A repeated request asks partitions that were never written too.
type Sent struct {
	// Output is how the rows of RETURNING are wanted. Statements of a transaction always return Arrow.
	Output  Output
	preview preview
	// early are the values of the early entries of RETURNING.
	early map[earlyKey][]datum.Datum

	mu   sync.Mutex // guards done while several parts are written
	done []writtenPart
}

// writtenPart is a part that was written, as it was then: another attempt may find other rows there.
type writtenPart struct {
	part *rowwrite.Part
	resp *storagev1.WriteResponse
}

// NewSent begins a statement.
func NewSent() *Sent { return &Sent{} }

// has reports whether a partition was written.
func (s *Sent) has(number uint32) bool {
	return slices.ContainsFunc(s.done, func(w writtenPart) bool { return w.part.Number == number })
}

// Explain says of a failed statement that a part of it was done.
func (s *Sent) Explain(err error) error {
	n := s.written()
	if err == nil || n == 0 {
		return err
	}
	return partly(err, n)
}

// written counts the partitions that have rows of the statement.
func (s *Sent) written() (n int) {
	for _, sent := range s.done {
		if affected(sent.resp) > 0 {
			n++
		}
	}
	return n
}

// partly is the error of a statement that wrote some of its partitions.
func partly(err error, done int) error {
	return dberr.New(dberr.CodeOf(err), "%w (%d partition(s) of the statement were written and are not rolled back: it is atomic within one "+
		"partition only)", err, done).With("partitions_written", strconv.Itoa(done))
}

// send writes a batch and builds the statement's result. scope lists the partitions that the statement can write; nil
// means all. A part without rows is not sent, unless an earlier attempt of the request may be the reason that nothing is
// left to write: storage knows, and if it has not seen that attempt it refuses it from now on.
func (r *running) send(ctx context.Context, b *rowwrite.Batch, scope []uint32) (*Result, error) {
	if r.env.Transaction != nil {
		return r.stage(ctx, b, scope)
	}
	repeated := requestid.Repeated(ctx) && r.table.Kind != catalog.StreamTable
	if repeated { // what an earlier attempt wrote is what counts, and it could be returned
		addScope(b, scope)
	} else if r.returning != nil {
		if err := r.preview(ctx, b); err != nil {
			return nil, err
		}
	}
	fence := repeated || r.declined
	var reqs []*storagev1.WriteRequest
	var parts []*rowwrite.Part
	for _, p := range b.Parts {
		if r.sent.has(p.Number) || p.Empty() && !fence && p.Lease == nil {
			continue
		}
		req := b.Request(p, requestid.From(ctx))
		req.Fence = p.Empty() && fence
		reqs, parts = append(reqs, req), append(parts, p)
	}
	if err := r.writeAll(ctx, reqs, parts); err != nil {
		return nil, err
	}
	return r.result(ctx, r.sent, b.Parts)
}

// addScope makes a part of every partition that an earlier attempt of the statement may have written.
func addScope(b *rowwrite.Batch, scope []uint32) {
	for _, n := range scope {
		b.Partition(n)
	}
	if scope == nil {
		for n := range b.Table.Partitions {
			b.Partition(n)
		}
	}
}

// writeAll writes parts of a statement, some at the same time. All are tried: those that fail decide whether the
// statement can be tried again.
func (r *running) writeAll(ctx context.Context, reqs []*storagev1.WriteRequest, parts []*rowwrite.Part) error {
	one := func(i int) error {
		resp, err := r.writer.Storage.Write(ctx, reqs[i])
		if n := len(reqs[i].GetWrites()); err == nil && len(resp.GetResults()) != n {
			err = dberr.New(dberr.Internal, "the storage role answered %d writes with %d results", n, len(resp.GetResults()))
		}
		if err != nil && r.looks(r.env) {
			return rowwrite.Raced(r.table, r.Plan.Write.Conflict, err)
		}
		if err != nil {
			return err
		}
		r.sent.mu.Lock()
		defer r.sent.mu.Unlock()
		r.sent.done = append(r.sent.done, writtenPart{parts[i], resp})
		return nil
	}
	if len(reqs) == 1 {
		return one(0)
	}
	failed := make([]error, len(reqs))
	var group errgroup.Group
	group.SetLimit(writesAtOnce)
	for i := range reqs {
		group.Go(func() error {
			failed[i] = one(i)
			return nil
		})
	}
	_ = group.Wait() // failed has the errors
	return worst(failed)
}

// worst is an error that no further attempt mends, else any, else nil.
func worst(errs []error) error {
	var last error
	for _, err := range errs {
		if err != nil && !attempt.Helps(err) {
			return err
		}
		if err != nil {
			last = err
		}
	}
	return last
}

// result adds up what was written, and what stays as it is. Its position is that of the one partition that was written; of several, each has its own.
func (r *running) result(ctx context.Context, s *Sent, parts []*rowwrite.Part) (_ *Result, err error) {
	result := &Result{Verb: verbs[r.operation], Durability: durabilityOf(r.table)}
	outcomes := make([]outcome, 0, len(parts))
	slices.SortFunc(s.done, func(a, b writtenPart) int { return cmp.Compare(a.part.Number, b.part.Number) })
	for _, sent := range s.done {
		outcomes = append(outcomes, outcome{sent.part, sent.part.Outcome(sent.resp.GetResults())})
		result.Durability = sent.resp.GetDurability()
		if affected(sent.resp) > 0 || len(s.done) == 1 {
			result.Position = sent.resp.GetPosition()
		}
	}
	if s.written() > 1 {
		result.Position = 0
	}
	for _, p := range parts {
		if !s.has(p.Number) { // nothing of it had to be written
			outcomes = append(outcomes, outcome{p, p.Outcome(nil)})
		}
	}
	for _, o := range outcomes {
		result.Rows += o.GetRowsAffected()
	}
	if r.returning != nil {
		result.Returning, err = r.returned(ctx, s, outcomes)
	}
	return result, err
}
