package dml

// The rows of a statement arrive, by partition. This file makes one storage request of each partition, with an id that is the same in every attempt,
// sends it to the leader of the partition's shard, and makes the statement's result of the answers. Statements between BEGIN and COMMIT are kept
// instead (transact.go).

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/attempt"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
)

// writesAtOnce bounds the partitions one statement writes at the same time.
const writesAtOnce = 8

// Sent is what became of a statement's writes. It outlives an attempt: a partition that was written is not written
// again when another one makes the statement start anew. A repeated request asks partitions that were never written too.
type Sent struct {
	// Output is how the rows of RETURNING are wanted. Statements of a transaction always return Arrow.
	Output  Output
	preview preview
	// conflict is the statement's ON CONFLICT, once it has looked which rows are there; nil else.
	conflict *conflict

	mu   sync.Mutex // guards done while several parts are written
	done map[uint32]writtenPart
}

// writtenPart is a part that was written, as it was then: another attempt may find other rows there.
type writtenPart struct {
	part *part
	resp *storagev1.WriteResponse
}

// NewSent begins a statement.
func NewSent() *Sent { return &Sent{done: map[uint32]writtenPart{}} }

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

// send writes a batch and builds the statement's result. A part without rows is not sent, unless an earlier
// attempt of the request may be the reason that nothing is left to write: storage knows, and if it has not
// seen that attempt it refuses it from now on.
func (w *Writer) send(ctx context.Context, env *plan.Env, b *batch, s *Sent, verb string, ret *returning) (*Result, error) {
	if env.Transaction != nil {
		return w.stage(env, b, verb, ret)
	}
	repeated := requestid.Repeated(ctx) && b.table.Kind != catalog.StreamTable
	if repeated { // what an earlier attempt wrote is what counts, and it could be returned
		b.addScope()
	} else if ret != nil {
		if err := ret.preview(env, b, s); err != nil {
			return nil, err
		}
	}
	var reqs []*storagev1.WriteRequest
	var parts []*part
	for _, p := range b.parts {
		if _, done := s.done[p.number]; done || p.empty() && !repeated && p.lease == nil {
			continue
		}
		req := b.request(p, requestid.From(ctx), ret != nil)
		req.Fence = p.empty() && repeated
		reqs, parts = append(reqs, req), append(parts, p)
	}
	if err := w.writeAll(ctx, reqs, parts, s); err != nil {
		return nil, err
	}
	return s.result(env, b, verb, ret)
}

// writeAll writes parts of a statement, some at the same time. All are tried: those that fail decide whether the
// statement can be tried again.
func (w *Writer) writeAll(ctx context.Context, reqs []*storagev1.WriteRequest, parts []*part, s *Sent) error {
	one := func(i int) error {
		resp, err := w.Storage.Write(ctx, reqs[i])
		if n := len(reqs[i].GetWrites()); err == nil && len(resp.GetResults()) != n {
			err = dberr.New(dberr.Internal, "the storage role answered %d writes with %d results", n, len(resp.GetResults()))
		}
		if err != nil {
			return s.conflict.raced(err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.done[parts[i].number] = writtenPart{parts[i], resp}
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
func (s *Sent) result(env *plan.Env, b *batch, verb string, ret *returning) (*Result, error) {
	result := &Result{Verb: verb, Durability: durabilityOf(b.table)}
	var told []*storagev1.TableWriteResult
	for _, n := range slices.Sorted(maps.Keys(s.done)) {
		sent := s.done[n]
		told = append(told, sent.part.outcome(sent.resp.GetResults()))
		result.Durability = sent.resp.GetDurability()
		if affected(sent.resp) > 0 || len(s.done) == 1 {
			result.Position = sent.resp.GetPosition()
		}
	}
	if s.written() > 1 {
		result.Position = 0
	}
	for _, p := range b.parts {
		if _, done := s.done[p.number]; !done { // nothing of it had to be written
			told = append(told, p.outcome(nil))
		}
	}
	for _, t := range told {
		result.Rows += t.GetRowsAffected()
	}
	if ret == nil {
		return result, nil
	}
	var err error
	result.Returning, err = ret.build(env, s, told, b.operation == storagev1.Operation_OPERATION_DELETE)
	return result, err
}
