package shard

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/changelog"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/entry"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowindex"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/statesum"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/storeread"
)

const (
	// copyRecordBytesMax bounds what a record of a snapshot makes Restore allocate.
	copyRecordBytesMax = commandBytesMax + rowindex.KeyBytesMax
	// restoreBatchBytes is how much Restore writes at a time.
	restoreBatchBytes = 4 << 20
)

// Applied is the index of the last entry applied.
func (s *Shard) Applied() uint64 { return s.applied.Load().Index }

// MakeDurable returns once everything up to index is on disk. The hot store has no write-ahead log, so
// this flushes it, unless another shard's snapshot or a full memtable has done so. Raft counts an entry as applied
// that was refused; a snapshot behind it would make the next start skip it.
func (s *Shard) MakeDurable(index uint64) error {
	if s.broken.Load() {
		return errFailed
	}
	if err := s.notFailed(); err != nil {
		return err
	}
	durable, err := s.durable()
	if err != nil || durable >= index {
		return err
	}
	if err := s.DB.Flush(); err != nil {
		return dberr.New(dberr.Unavailable, "flush the hot store: %w", err)
	}
	if durable, err = s.durable(); err != nil {
		return err
	}
	if durable < index {
		return dberr.New(dberr.Internal, "shard %d: entry %d is not durable after a flush, only %d is", s.id, index, durable)
	}
	return nil
}

// durable is the applied index a crash now would leave.
func (s *Shard) durable() (index uint64, err error) {
	key := keycodec.AppliedKey(s.id)
	it, err := s.DB.NewIter(&pebble.IterOptions{LowerBound: key, UpperBound: keycodec.PrefixEnd(key),
		OnlyReadGuaranteedDurable: true})
	if err != nil {
		return 0, storeread.Failed(err)
	}
	if it.First() {
		var a keycodec.Applied
		a, err = keycodec.DecodeApplied(it.Value())
		index = a.Index
	}
	return index, errors.Join(err, it.Error(), it.Close())
}

// WriteSnapshot writes every key of the shard as of now: length, key, length, value. It tells at what the applied index among them is.
func (s *Shard) WriteSnapshot(w io.Writer, at func(applied uint64) error) error {
	snap := s.NewSnapshot()
	torn, err := storeread.Has(snap, keycodec.RestoringKey(s.id))
	if torn { // whoever is to get it would take half a shard for a whole one
		err = dberr.New(dberr.Unavailable, "shard %d is being replaced by its leader's snapshot", s.id)
	}
	var applied keycodec.Applied
	if err == nil {
		applied, err = readApplied(snap, s.id)
	}
	if err == nil {
		err = at(applied.Index)
	}
	if err == nil {
		err = s.copySpans(snap, w)
	}
	return errors.Join(err, snap.Close())
}

func (s *Shard) copySpans(snap *pebble.Snapshot, w io.Writer) error {
	for _, span := range keycodec.ShardSpans(s.id) {
		if _, err := storeread.Copy(context.Background(), w, snap, span); err != nil {
			return dberr.New(dberr.Unavailable, "copy shard %d: %w", s.id, err)
		}
	}
	return nil
}

// Torn reports that a restore did not end: its mark stands in the store.
func (s *Shard) Torn() (bool, error) { return storeread.Has(s.DB, keycodec.RestoringKey(s.id)) }

// Restore replaces the shard by what WriteSnapshot wrote. A durable marker stands from before the first
// key goes until the last one is there; the applied index comes last. One that fails ends the node: the shard is
// neither what it was nor what it should be. The next start repeats it from the received file.
func (s *Shard) Restore(r io.Reader) error {
	if s.broken.Load() {
		return errFailed
	}
	s.segmentChanges.begin()
	defer s.segmentChanges.end()
	s.steady.Writes.NoteAll()
	defer s.steady.Writes.End()
	err := s.replace(r)
	if err != nil {
		s.broken.Store(true)
		s.Fail(dberr.New(dberr.CodeOf(err), "replace shard %d by its leader's snapshot: %w", s.id, err))
	}
	return err
}

func (s *Shard) replace(r io.Reader) error {
	if err := s.DB.Set(keycodec.RestoringKey(s.id), nil, pebble.NoSync); err != nil {
		return restoreFailed(err)
	}
	if err := s.DB.Flush(); err != nil {
		return restoreFailed(err)
	}
	in := restorer{shard: s, src: bufio.NewReader(r), batch: s.DB.NewBatch()}
	if err := in.run(); err != nil {
		return errors.Join(err, in.batch.Close())
	}
	if err := s.DB.Flush(); err != nil {
		return restoreFailed(err)
	}
	if err := s.load(); err != nil {
		return err
	}
	if s.group.Load() != nil { // else Attach does
		s.work.Go(s.learn)
	}
	s.progress.advance()
	s.Replaced(s.id)
	return nil
}

func restoreFailed(err error) error { return dberr.New(dberr.Unavailable, "restore a shard: %w", err) }

type restorer struct {
	shard   *Shard
	src     *bufio.Reader
	batch   *pebble.Batch
	applied []byte
}

func (in *restorer) run() error {
	spans := keycodec.ShardSpans(in.shard.id)
	for _, span := range spans {
		if err := in.batch.DeleteRange(span.Start, span.End, nil); err != nil {
			return restoreFailed(err)
		}
	}
	for {
		key, err := in.record()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		value, err := in.value()
		if err != nil {
			return err
		}
		if err := in.put(spans, key, value); err != nil {
			return err
		}
	}
	if in.applied == nil {
		return dberr.New(dberr.Corrupt, "snapshot of shard %d: it has no applied index", in.shard.id)
	}
	err := in.batch.Set(keycodec.AppliedKey(in.shard.id), in.applied, nil)
	if err == nil {
		err = in.batch.Delete(keycodec.RestoringKey(in.shard.id), nil)
	}
	if err == nil {
		err = in.batch.Commit(pebble.NoSync)
	}
	if err != nil {
		return restoreFailed(err)
	}
	return in.batch.Close()
}

// record reads a key; io.EOF only where a record may begin.
func (in *restorer) record() ([]byte, error) {
	if _, err := in.src.Peek(1); errors.Is(err, io.EOF) {
		return nil, io.EOF
	}
	return in.value()
}

func (in *restorer) value() ([]byte, error) {
	n, err := binary.ReadUvarint(in.src)
	if err != nil {
		return nil, dberr.New(dberr.Corrupt, "snapshot of shard %d: a bad length: %w", in.shard.id, noEOF(err))
	}
	if n > copyRecordBytesMax {
		return nil, dberr.New(dberr.Corrupt, "snapshot of shard %d: a record of %d bytes, the limit is %d (copyRecordBytesMax)", in.shard.id, n, copyRecordBytesMax)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(in.src, b); err != nil {
		return nil, dberr.New(dberr.Corrupt, "snapshot of shard %d: a short record: %w", in.shard.id, noEOF(err))
	}
	return b, nil
}

// noEOF keeps an end in the wrong place from being taken for the end.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (in *restorer) put(spans []keycodec.Span, key, value []byte) error {
	id := in.shard.id
	if string(key) == string(keycodec.AppliedKey(id)) {
		if _, err := keycodec.DecodeApplied(value); err != nil {
			return err
		}
		in.applied = value
		return nil
	}
	if !within(spans, key) {
		return dberr.New(dberr.Corrupt, "snapshot of shard %d: a key of something else", id)
	}
	if err := in.batch.Set(key, value, nil); err != nil {
		return restoreFailed(err)
	}
	if in.batch.Len() < restoreBatchBytes {
		return nil
	}
	if err := errors.Join(in.batch.Commit(pebble.NoSync), in.batch.Close()); err != nil {
		return restoreFailed(err)
	}
	in.batch = in.shard.DB.NewBatch()
	return nil
}

func within(spans []keycodec.Span, key []byte) bool {
	for _, s := range spans {
		if string(key) >= string(s.Start) && string(key) < string(s.End) {
			return true
		}
	}
	return false
}

// Destroy removes everything a shard has in the hot store, for good: the hot store has no log, so it is flushed.
// It is one batch, so a crash leaves all or nothing. Call it when the shard's group has stopped, before its Raft
// log is removed or after, but open no replica of the shard before both are: repeat both after a crash.
func Destroy(db *pebble.DB, shard uint32) error {
	b := db.NewBatch()
	err := b.Delete(keycodec.RestoringKey(shard), nil)
	for _, span := range keycodec.ShardSpans(shard) {
		err = errors.Join(err, b.DeleteRange(span.Start, span.End, nil))
	}
	if err == nil {
		err = b.Commit(pebble.NoSync)
	}
	err = errors.Join(err, b.Close())
	if err == nil {
		err = db.Flush()
	}
	if err != nil {
		return dberr.New(dberr.Unavailable, "remove shard %d: %w", shard, err)
	}
	return nil
}

// Verify appends an entry at which every replica computes its sum, and returns its index.
func (s *Shard) Verify(ctx context.Context) (index uint64, err error) {
	term, err := s.LeaderTerm()
	if err != nil {
		return 0, err
	}
	// Other replicas prune by their own clocks, perhaps an hour's change log more than this one has by now.
	bucket, err := changelog.FirstBucket(s.DB, s.id)
	if err != nil {
		return 0, err
	}
	return s.Change(ctx, term, &entry.Verify{Bucket: bucket + 1})
}

// Checksum returns the sum at the entry at index, which Verify appended, waiting for it to be applied and summed up.
func (s *Shard) Checksum(ctx context.Context, index uint64) (statesum.Sum, error) {
	if err := s.WaitApplied(ctx, index); err != nil {
		return statesum.Sum{}, err
	}
	return s.sums.Wait(ctx, index)
}
