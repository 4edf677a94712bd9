// Package transaction holds what the statements between BEGIN and COMMIT of one request have read and want to write.
//
// Nothing is sent before COMMIT. A statement sees the rows of those before it: its scans are laid under the rows staged
// here. At COMMIT everything is one request to the leader of one partition, which makes one entry of its log, if no
// table that was read has changed since; otherwise the statements run again from the first. So transactions are
// serializable, and one that fails has no effect. Those of PostgreSQL's clients may also read other partitions: see ReadElsewhere.
package transaction

import (
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/snowflake"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

const (
	// RowsMax and BytesMax bound what a transaction may write: it is one Raft entry, and the entry must fit the
	// storage role's limits (100,000 rows, 64 MiB).
	RowsMax  = 100_000
	BytesMax = 48 << 20
	// stagedBit marks the _seq of a row that has none yet: it is that of a node number which no storage node has. Below
	// it is the row's ordinal.
	stagedBit = 1 << 21
	timeShift = 22
)

// Transaction is one attempt of a transaction. Its statements run one after the other, but the scans of one may run
// at the same time: what they call, Enter, Read and Table, is safe for that.
type Transaction struct {
	now time.Time

	mu sync.Mutex // guards what scans change: entered, place, id, reads
	// entered says that a statement has decided whose partition this is about, bound that it stays so.
	entered, bound bool
	place          partition.Place
	id             catalog.Identity
	// elsewhere: see ReadElsewhere. apart says that a statement has done so.
	elsewhere, apart bool
	// locks: see Lock.
	locks   bool
	version uint64 // the highest catalog version a write was bound to

	writes []*storagev1.TableWrite
	reads  []read
	acks   []*storagev1.TopicAck
	tables map[uint32]*Table
	rows   int
	bytes  int
	undo   []change
	// defined are the tables as the transaction has defined them; nil when it has defined nothing.
	defined map[uint32]*catalog.Table
}

// read is a table that was read, and in which partition.
type read struct {
	place partition.Place
	*storagev1.TableRead
}

// Identity is the account whose rows the transaction is about; zero before its first statement on a table.
func (t *Transaction) Identity() catalog.Identity {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.id
}

// Point is a moment of a transaction that it can go back to.
type Point struct{ writes, rows, bytes, changes, acks int }

// Point is the present moment.
func (t *Transaction) Point() Point {
	return Point{len(t.writes), t.rows, t.bytes, len(t.undo), len(t.acks)}
}

// Back undoes what was staged since a moment. What was read stays so: the client has seen it.
func (t *Transaction) Back(to Point) {
	for i := len(t.undo) - 1; i >= to.changes; i-- {
		t.undo[i].undo()
	}
	t.undo, t.writes, t.rows, t.bytes = t.undo[:to.changes], t.writes[:to.writes], to.rows, to.bytes
	t.acks = t.acks[:to.acks]
}

// New begins a transaction; now is the time its rows show as _updated until it is committed.
func New(now time.Time) *Transaction {
	return &Transaction{now: now, tables: map[uint32]*Table{}}
}

// IsStaged reports whether a _seq stands for a row that the transaction itself wrote.
func IsStaged(seq uint64) bool { return seq&stagedBit != 0 }

// Writes reports whether anything is staged.
func (t *Transaction) Writes() bool { return t.rows > 0 }

// Acknowledge has messages of a topic be done with the transaction. They are in the shard of its rows.
func (t *Transaction) Acknowledge(ack *storagev1.TopicAck) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.entered {
		return dberr.New(dberr.InvalidOperation, "ACK must come after the statements that read or write rows, because they determine the transaction's partition").With(dberr.FieldApart, "yes")
	}
	t.bound = true
	t.acks = append(t.acks, ack)
	return nil
}

// Acknowledges reports whether messages of topics are done with the transaction.
func (t *Transaction) Acknowledges() bool { return len(t.acks) > 0 }

// ReadElsewhere lets statements read other partitions than the one that the transaction is about, which is then the one that it writes. They
// read there what is committed at the time, and COMMIT does not ask whether it has changed since. That is PostgreSQL's READ COMMITTED.
func (t *Transaction) ReadElsewhere() { t.elsewhere = true }

// Lock says whether the next statement has FOR UPDATE. What that reads must be as it was at COMMIT, so it decides which partition the transaction is about.
func (t *Transaction) Lock(locks bool) { t.locks = locks }

// Isolate has the transaction see one moment, for levels above READ COMMITTED: it reads nothing elsewhere.
func (t *Transaction) Isolate() error {
	if t.apart {
		return dberr.New(dberr.InvalidOperation, "SET TRANSACTION ISOLATION LEVEL must be called before any query").With(dberr.FieldState, "25001")
	}
	t.elsewhere = false
	return nil
}

// Enter says that a statement is about a partition; a transaction is about one.
func (t *Transaction) Enter(id catalog.Identity, table *catalog.Table, place partition.Place) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.admit(id, table); err != nil {
		return err
	}
	if !t.entered || t.elsewhere && !t.bound { // what it has read elsewhere does not count
		t.entered, t.place, t.id = true, place, id
	}
	if place != t.place {
		return dberr.New(dberr.InvalidOperation, "a transaction covers the tables of one user, or one partition of a SHARED table: "+
			"%s belongs to another partition than the tables before it", table.QualifiedName()).With(dberr.FieldApart, "yes")
	}
	t.bound = true
	return nil
}

// Look says that a statement reads a partition. own reports whether it is the one that the transaction is about.
func (t *Transaction) Look(id catalog.Identity, table *catalog.Table, place partition.Place) (own bool, err error) {
	if !t.elsewhere || t.locks {
		return true, t.Enter(id, table, place)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.admit(id, table); err != nil {
		return false, err
	}
	if !t.entered {
		t.entered, t.place, t.id = true, place, id
	}
	t.apart = t.apart || place != t.place
	return place == t.place, nil
}

// admit refuses what no transaction has. mu is held.
func (t *Transaction) admit(id catalog.Identity, table *catalog.Table) error {
	if table.Kind == catalog.StreamTable {
		return dberr.New(dberr.InvalidOperation, "%s is a STREAM table: it cannot be part of a transaction", table.QualifiedName()).With(dberr.FieldApart, "yes")
	}
	if t.entered && id.UserID != t.id.UserID {
		return dberr.New(dberr.InvalidOperation, "a transaction acts for one user: this one began as %s", t.id.UserID).With(dberr.FieldApart, "yes")
	}
	return nil
}

// Read notes that a table was read in a partition, at a position. The first reading counts: what has changed since then makes
// the transaction fail.
func (t *Transaction) Read(table *catalog.Table, place partition.Place, position uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bound && place != t.place {
		return
	}
	for _, r := range t.reads {
		if r.GetTableId() == table.ID && r.place == place {
			r.Position = min(r.GetPosition(), position)
			return
		}
	}
	t.reads = append(t.reads, read{place, &storagev1.TableRead{TableId: table.ID, Position: position}})
}

// own are the readings that COMMIT asks about: those of the partition that it writes.
func (t *Transaction) own() []*storagev1.TableRead {
	if t.elsewhere && !t.bound { // it writes nothing
		return nil
	}
	var out []*storagev1.TableRead
	for _, r := range t.reads {
		if r.place == t.place {
			out = append(out, r.TableRead)
		}
	}
	return out
}

// Table returns what is staged of a table; nil when nothing is.
func (t *Transaction) Table(table *catalog.Table) (*Table, error) {
	s := t.tables[table.ID]
	if s != nil && s.table.SchemaVersion != table.SchemaVersion {
		return nil, dberr.New(dberr.SchemaChanged, "%s changed while the transaction ran", table.QualifiedName())
	}
	return s, nil
}

// Stage adds a statement's write and returns its number and what stands for the _seq of its rows until the
// transaction is committed. Rows must be complete.
func (t *Transaction) Stage(table *catalog.Table, version uint64, w *storagev1.TableWrite) (n int, seqs []uint64, err error) {
	s, err := t.Table(table)
	if err != nil {
		return 0, nil, err
	}
	if s == nil {
		s = newTable(table, &t.undo)
		t.tables[table.ID] = s
	}
	for i, encoded := range w.GetRows() {
		t.rows++
		t.bytes += len(encoded)
		if t.rows > RowsMax {
			return 0, nil, dberr.New(dberr.LimitExceeded, "one transaction writes at most %d rows (limit transaction_rows_max)", RowsMax).With(dberr.FieldApart, "yes")
		}
		if t.bytes > BytesMax {
			return 0, nil, dberr.New(dberr.LimitExceeded, "one transaction writes at most %d bytes of rows (limit transaction_bytes_max)", BytesMax).With(dberr.FieldApart, "yes")
		}
		row := s.empty.Another()
		if err := rowcodec.Decode(encoded, table, &row.Row); err != nil {
			return 0, nil, err
		}
		row.Seq, row.Deleted = t.seq(), w.GetOperation() == storagev1.Operation_OPERATION_DELETE
		if err := s.put(row, w.GetOperation() == storagev1.Operation_OPERATION_INSERT, i+1); err != nil {
			return 0, nil, err
		}
		seqs = append(seqs, row.Seq)
	}
	t.version = max(t.version, version)
	t.writes = append(t.writes, w)
	return len(t.writes) - 1, seqs, nil
}

// Follow has what was staged go with the tables as the transaction has defined them. back says that some definitions were undone.
func (t *Transaction) Follow(tables map[uint32]*catalog.Table, back bool) error {
	t.defined = tables
	for id, s := range t.tables {
		now := tables[id]
		switch {
		case now == nil && back && len(s.rows) == 0: // its id may be another's
			delete(t.tables, id)
		case now == nil || now.SchemaVersion == s.table.SchemaVersion:
		default:
			if err := s.alter(now, back); err != nil {
				return err
			}
			for _, w := range t.writes {
				if w.GetTableId() == id {
					w.SchemaVersion = now.SchemaVersion
				}
			}
		}
	}
	return nil
}

// gone reports whether the transaction itself has dropped a table.
func (t *Transaction) gone(table uint32) bool { return t.defined != nil && t.defined[table] == nil }

// Answered completes the response of a commit with a result for each write that storage never saw: a write to a table
// that the transaction has dropped, or a write without rows when no commit request was needed.
func (t *Transaction) Answered(resp *storagev1.WriteResponse) *storagev1.WriteResponse {
	if t.defined == nil {
		return resp
	}
	out, next := &storagev1.WriteResponse{Durability: resp.GetDurability(), Position: resp.GetPosition()}, 0
	for _, w := range t.writes {
		if t.gone(w.GetTableId()) || len(resp.GetResults()) == 0 && len(w.GetRows()) == 0 {
			out.Results = append(out.Results, &storagev1.TableWriteResult{RowsAffected: uint64(len(w.GetRows())), Rows: w.GetRows(), Seqs: make([]uint64, len(w.GetRows()))})
			continue
		}
		if next == len(resp.GetResults()) {
			return resp
		}
		out.Results = append(out.Results, resp.GetResults()[next])
		next++
	}
	return out
}

// Trial is the part of the commit that storage can decide before the definitions are made; nil when there is none. stored is a table as storage has it.
func (t *Transaction) Trial(stored func(*catalog.Table) *catalog.Table) *storagev1.CommitRequest {
	var writes []*storagev1.TableWrite
	for _, w := range t.writes {
		if was := stored(t.tables[w.GetTableId()].table); was != nil && was.SchemaVersion == w.GetSchemaVersion() {
			writes = append(writes, w)
		}
	}
	reads := t.own()
	if len(writes) == 0 && len(reads) == 0 {
		return nil
	}
	return &storagev1.CommitRequest{Reads: reads, Write: &storagev1.WriteRequest{Identity: catalog.IdentityToProto(t.id), Shard: t.place.Shard, UserId: t.place.Owner, Writes: writes}}
}

// Wrote reports whether statements have written to one of some tables.
func (t *Transaction) Wrote(some func(table uint32) bool) bool {
	for id := range t.tables {
		if some(id) {
			return true
		}
	}
	return false
}

// Depends says that the definitions of the transaction are made, in a version of the catalog that its rows depend on.
func (t *Transaction) Depends(version uint64) { t.version = max(t.version, version) }

func (t *Transaction) seq() uint64 {
	ms := uint64(t.now.Sub(snowflake.SeqEpoch).Milliseconds())
	return ms<<timeShift | stagedBit | uint64(t.rows)
}

// Request is what commits the transaction; nil when it touched nothing. A fence makes it remembered even if it writes
// nothing.
func (t *Transaction) Request(id requestid.ID, fence, returnRows bool) *storagev1.CommitRequest {
	if !t.entered {
		return nil
	}
	reads, writes := t.own(), t.writes
	if t.defined != nil {
		reads = slices.DeleteFunc(reads, func(r *storagev1.TableRead) bool { return t.gone(r.GetTableId()) })
		writes = slices.DeleteFunc(slices.Clone(writes), func(w *storagev1.TableWrite) bool { return t.gone(w.GetTableId()) })
	}
	return &storagev1.CommitRequest{Reads: reads, Write: &storagev1.WriteRequest{Identity: catalog.IdentityToProto(t.id),
		Shard: t.place.Shard, UserId: t.place.Owner, Writes: writes, ReturnRows: returnRows, RequestId: id[:],
		CatalogVersion: t.version, Fence: fence, Acks: t.acks}}
}

// Confirmation is a request that writes nothing: it succeeds if what was read was so at one moment. Nil when nothing was
// read.
func (t *Transaction) Confirmation() *storagev1.CommitRequest {
	reads := t.own()
	if len(reads) == 0 {
		return nil
	}
	return &storagev1.CommitRequest{Reads: reads, Write: &storagev1.WriteRequest{Identity: catalog.IdentityToProto(t.id),
		Shard: t.place.Shard, UserId: t.place.Owner, CatalogVersion: t.version}}
}
