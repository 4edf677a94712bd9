package entry

import (
	"encoding/binary"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/internal/snowflake"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/changelog"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
)

// Write changes rows: user, rows. In version 2 the request's id (16 bytes) and counts stand before them. In version 8 a byte of flags stands before all, which says
// whether there is an id, and messages and acknowledgements stand behind the rows.
type Write struct {
	// User owns the rows of per-user tables.
	User string
	Rows []Row
	// RequestID names the write in every attempt of it; nil when it has none. Counts are then the rows of each
	// table write of the request, in order: together they are the answer to another attempt.
	RequestID []byte
	Counts    []uint32
	// Messages go to topics with the rows. Acks are messages that are done with them.
	Messages []Message
	Acks     []Ack
	// Packed: the change log has many changes under one key.
	Packed bool
}

// PackedVersion is the version in which a Write may be Packed.
const PackedVersion = 8

// Row is the change of one row: flags u8 (kind in the low bits, shared, old here), table, schema version, key, row; for update and delete old
// schema version, old _seq u64, old row; then the unique index keys dropped and set.
type Row struct {
	Kind storagev1.ChangeKind
	// Shared: the row belongs to a shared table, not to the entry's user.
	Shared        bool
	Table         uint32
	SchemaVersion uint32
	// Key is the row's key in the hot store.
	Key []byte
	// Row is the new row; empty for a delete.
	Row []byte
	// The version replaced; none for an insert. OldHere says that OldSeq is not a _seq but the number
	// of an earlier row of this entry.
	OldSchemaVersion uint32
	OldSeq           uint64
	OldHere          bool
	OldRow           []byte
	// UniqueDropped and UniqueSet are keys of the unique index.
	UniqueDropped, UniqueSet [][]byte
}

const (
	// writeWithID is the version in which the request's id and counts stand before the user.
	writeWithID = 2

	kindMask    = 0x03
	sharedFlag  = 0x04
	oldHereFlag = 0x08

	// Flags of a Write in version 8.
	withIDFlag = 0x01
	packedFlag = 0x02

	// rowBytesMin is the shortest row there is; it bounds what a wrong count makes Decode allocate.
	rowBytesMin = 7
)

func (*Write) kind() kind { return kindWrite }

func (w *Write) version() byte {
	if len(w.Messages)+len(w.Acks) > 0 || w.Packed {
		return TopicsVersion
	}
	if len(w.RequestID) > 0 {
		return writeWithID
	}
	return 1
}

// Seqs implements Entry: each row has one.
func (w *Write) Seqs() int { return max(len(w.Rows), 1) }

// CheckAccounts implements Entry.
func (w *Write) CheckAccounts(a Accounts) error { return checkOwner(a, w.User) }

func (w *Write) append(dst []byte) []byte {
	topics := w.version() == TopicsVersion
	if topics {
		dst = append(dst, w.flags())
	}
	if len(w.RequestID) > 0 {
		dst = append(dst, w.RequestID...)
		dst = appendNumbers(binary.AppendUvarint(dst, uint64(len(w.Counts))), w.Counts...)
	}
	dst = appendBytes(dst, []byte(w.User))
	dst = binary.AppendUvarint(dst, uint64(len(w.Rows)))
	for i := range w.Rows {
		dst = w.Rows[i].append(dst)
	}
	if !topics {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(len(w.Messages)))
	for i := range w.Messages {
		dst = w.Messages[i].append(dst)
	}
	return appendAcks(dst, w.Acks)
}

func (w *Write) flags() (flags byte) {
	if len(w.RequestID) > 0 {
		flags |= withIDFlag
	}
	if w.Packed {
		flags |= packedFlag
	}
	return flags
}

func (r *Row) append(dst []byte) []byte {
	flags := byte(r.Kind)
	if r.Shared {
		flags |= sharedFlag
	}
	if r.OldHere {
		flags |= oldHereFlag
	}
	dst = appendNumbers(append(dst, flags), r.Table, r.SchemaVersion)
	dst = appendBytes(appendBytes(dst, r.Key), r.Row)
	if r.Kind != storagev1.ChangeKind_CHANGE_KIND_INSERT {
		dst = appendNumbers(dst, r.OldSchemaVersion)
		dst = binary.BigEndian.AppendUint64(dst, r.OldSeq)
		dst = appendBytes(dst, r.OldRow)
	}
	return appendList(appendList(dst, r.UniqueDropped), r.UniqueSet)
}

func (w *Write) decode(src []byte, version byte) bool {
	r := reader{src: src}
	withID := version == writeWithID
	if version == TopicsVersion {
		flags := r.flags(withIDFlag | packedFlag)
		withID, w.Packed = flags&withIDFlag != 0, flags&packedFlag != 0
	}
	if withID {
		w.RequestID = r.take(requestid.Size)
		w.Counts = make([]uint32, r.count(1))
		for i := range w.Counts {
			w.Counts[i] = r.uint32()
		}
	}
	w.User = string(r.bytes())
	n := r.count(rowBytesMin)
	w.Rows = SpareRows.Take(n)[:n]
	for i := range w.Rows {
		w.Rows[i].decode(&r)
	}
	if version == TopicsVersion {
		w.Messages = make([]Message, r.count(messageBytesMin))
		for i := range w.Messages {
			w.Messages[i].decode(&r)
		}
		w.Acks = decodeAcks(&r)
	}
	return r.done() && (!withID || w.countsAllRows())
}

// countsAllRows reports whether the counts are those of the rows: they become an answer.
func (w *Write) countsAllRows() bool {
	rows := uint64(0)
	for _, n := range w.Counts {
		rows += uint64(n)
	}
	return rows == uint64(len(w.Rows))
}

func (r *Row) decode(src *reader) {
	flags := src.flags(kindMask | sharedFlag | oldHereFlag)
	r.Kind, r.Shared, r.OldHere = storagev1.ChangeKind(flags&kindMask), flags&sharedFlag != 0, flags&oldHereFlag != 0
	if r.Kind == storagev1.ChangeKind_CHANGE_KIND_UNSPECIFIED {
		src.fail()
		return
	}
	r.Table, r.SchemaVersion = src.uint32(), src.uint32()
	r.Key, r.Row = src.bytes(), src.bytes()
	if r.Kind != storagev1.ChangeKind_CHANGE_KIND_INSERT {
		r.OldSchemaVersion = src.uint32()
		r.OldSeq = src.uint64()
		r.OldRow = src.bytes()
	}
	r.UniqueDropped, r.UniqueSet = src.list(), src.list()
}

func (w *Write) apply(b *Batch, first uint64) error {
	for i := range w.Rows {
		if err := b.state.checkWritable(&w.Rows[i]); err != nil {
			return err
		}
	}
	if err := w.applyRows(b, first); err != nil {
		return err
	}
	if err := b.publish(w, first); err != nil {
		return err
	}
	if len(w.Acks) > 0 {
		b.reach(first)
		if err := b.acknowledge(w.Acks, first); err != nil {
			return err
		}
	}
	if n := len(w.Rows); n > 0 {
		b.reach(snowflake.At(first, n-1))
	}
	return b.remember(w, first)
}

// checkWritable refuses a row of a table that was dropped, or altered so that the row does not fit.
func (s *State) checkWritable(r *Row) error {
	if err := s.checkTable(r.Table); err != nil {
		return err
	}
	if earliest := s.schemas[r.Table]; r.SchemaVersion < earliest {
		return dberr.New(dberr.SchemaChanged, "table %d has schema version %d at least, the write was decided with %d", r.Table, earliest, r.SchemaVersion)
	}
	return nil
}

// applyRows adds the rows, then their changes, then entries of indexes: keys that come in the store's order are inserted in half the time.
func (w *Write) applyRows(b *Batch, first uint64) error {
	changes, at := b.events(len(w.Rows)), len(b.Changes)
	for i := range w.Rows {
		r, ch := &w.Rows[i], &changes[i]
		ch.Kind, ch.Seq, ch.SchemaVersion = r.Kind, snowflake.At(first, i), r.SchemaVersion
		ch.Row, ch.OldRow, ch.OldSeq = r.Row, r.OldRow, r.OldSeq
		if r.OldHere {
			ch.OldSeq = snowflake.At(first, int(r.OldSeq))
		}
		user := w.User
		if r.Shared {
			user = ""
		}
		b.Changes = append(b.Changes, Change{r.Table, user, r.Key, ch})
		if err := b.setRow(r, ch); err != nil {
			return err
		}
		b.step()
	}
	if err := b.log(b.Changes[at:], changes, w.Packed); err != nil {
		return err
	}
	prefix := 0
	for i := range w.Rows {
		r, c := &w.Rows[i], &b.Changes[at+i]
		if i == 0 || c.Table != b.Changes[at+i-1].Table || c.User != b.Changes[at+i-1].User {
			prefix = b.prefix(c.Table, c.User)
		}
		if err := b.index(r, prefix, c.Event); err != nil {
			return err
		}
		b.step()
	}
	return nil
}

// events has room for the changes of n rows.
func (b *Batch) events(n int) []storagev1.Change {
	l := spareEvents.Take(n)[:n]
	if n >= spareMin {
		b.lists = append(b.lists, l)
	}
	if b.Changes == nil {
		b.Changes = spareChanges.Take(n)
	}
	b.Changes = slices.Grow(b.Changes, n)
	return l
}

// log adds changes to the change log. events are theirs.
func (b *Batch) log(changes []Change, events []storagev1.Change, packed bool) error {
	for len(changes) > 0 {
		c, same := changes[0], 1
		for packed && same < len(changes) && changes[same].Table == c.Table && changes[same].User == c.User {
			same++
		}
		changes = changes[same:]
		for rest := events[:same]; len(rest) > 0; b.step() {
			var err error
			if packed {
				rest, err = changelog.AppendPacked(b.batch, b.state.shard, c.Table, c.User, rest)
			} else {
				err, rest = changelog.Append(b.batch, b.state.shard, c.Table, c.User, c.Event), nil
			}
			if err != nil {
				return applyFailed(err)
			}
		}
		events = events[same:]
	}
	return nil
}

// setRow stores the new version of a row.
func (b *Batch) setRow(r *Row, ch *storagev1.Change) error {
	v := keycodec.Version{Seq: ch.GetSeq(), SchemaVersion: r.SchemaVersion, Row: r.Row}
	if r.Kind == storagev1.ChangeKind_CHANGE_KIND_DELETE {
		v = keycodec.Version{Seq: ch.GetSeq(), Deleted: true, SchemaVersion: r.OldSchemaVersion, Row: r.OldRow}
	}
	b.scratch = keycodec.AppendVersion(b.scratch[:0], &v)
	return b.set(r.Key, b.scratch)
}

// prefix is the length of a partition's prefix in the keys of its rows.
func (b *Batch) prefix(table uint32, user string) int {
	b.scratch = keycodec.PartitionPrefix(b.scratch[:0], b.state.shard, table, user)
	return len(b.scratch)
}

// index drops and sets the entries of a row in the indexes of its table. prefix is that of its partition.
func (b *Batch) index(r *Row, prefix int, ch *storagev1.Change) error {
	for _, k := range r.UniqueDropped {
		b.scratch = keycodec.AppendPositioned(b.scratch[:0], k, ch.OldSeq)
		if err := b.delete(b.scratch); err != nil {
			return err
		}
	}
	if len(r.UniqueSet) == 0 {
		return nil
	}
	if len(r.Key) < prefix {
		return dberr.New(dberr.Corrupt, "apply: a row key shorter than its partition's prefix")
	}
	return b.setEntries(r.UniqueSet, ch.Seq, r.Key[prefix:])
}

// setEntries points entries of indexes to a row, whose key has no partition before it.
func (b *Batch) setEntries(keys [][]byte, seq uint64, key []byte) error {
	for _, k := range keys {
		value := key
		if keycodec.IsIndex(k) {
			b.key = keycodec.AppendIndexValue(b.key[:0], seq, key)
			value = b.key
		}
		b.scratch = keycodec.AppendPositioned(b.scratch[:0], k, seq)
		if err := b.set(b.scratch, value); err != nil {
			return err
		}
	}
	return nil
}

// SizeHint is about the size of an encoded entry that writes rows, so that its buffer need not grow.
func SizeHint(e Entry) int {
	const header, perRow, perKey = 64, 24, 2 // lengths, numbers and flags
	w, ok := e.(*Write)
	if !ok {
		return header
	}
	n := header + len(w.User)
	for i := range w.Rows {
		r := &w.Rows[i]
		n += perRow + len(r.Key) + len(r.Row) + len(r.OldRow)
		for _, keys := range [...][][]byte{r.UniqueDropped, r.UniqueSet} {
			for _, k := range keys {
				n += perKey + len(k)
			}
		}
	}
	return n
}
