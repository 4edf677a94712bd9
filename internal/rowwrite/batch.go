// Package rowwrite computes the rows that a statement writes, and collects them as the writes of storage requests.
//
// The leader of a shard runs it for a statement that writes that shard alone. The query role runs it for transactions,
// for several partitions, and for the rows of INSERT. batch.go encodes rows and sorts them by partition (part.go).
// statement.go evaluates the plan of UPDATE and DELETE, and upsert.go decides ON CONFLICT.
package rowwrite

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/internal/rowcheck"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/shardmap"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

const (
	// statementRowsMax and statementBytesMax bound what one statement may write: it is one Raft entry, and the entry must
	// fit the storage role's limits (100,000 rows, 64 MiB).
	statementRowsMax  = 100_000
	statementBytesMax = 48 << 20
)

// Config describes the rows of a batch.
type Config struct {
	Table    *catalog.Table
	Identity catalog.Identity
	Shards   shardmap.Map
	// CatalogVersion is the version that the statement was bound to.
	CatalogVersion uint64
	Operation      storagev1.Operation
	OnConflict     storagev1.OnConflict
	// Upsert says that some of the inserted rows may exist, and are changed instead.
	Upsert bool
	// Returns says that the statement has RETURNING.
	Returns bool
	// Lease is that of the only row, without the row; nil when it has none.
	Lease *storagev1.Lease

	// Using is true for the stored rows that the table's policies let the statement change; nil for all. Checks are the
	// policies' conditions for new rows, and ChangedChecks those for the rows that an upsert changes.
	Using                 *predicate.Program
	Checks, ChangedChecks []*storagev1.RowCheck
	// Env is that of these conditions.
	Env predicate.Env

	// Fill gives the columns that a row has not set their defaults. With Complete it is applied to inserted rows, which
	// the storage role completes otherwise.
	Fill     func(*catalog.Table, *rowcodec.Row) error
	Complete bool
	// Staged recognizes the _seq of a row that the same transaction has written. It is nil outside a transaction.
	Staged func(seq uint64) bool
}

// Batch collects the rows of one statement, by partition.
type Batch struct {
	Config
	// Row is the next row to add.
	Row rowcodec.Row
	// Parts are in the order of their first rows. A table that is not partitioned has one from the start.
	Parts []*Part
	// Added, if set, is called for each row that counts for the statement, while Row holds it.
	Added func(*Part) error

	byNumber    map[uint32]*Part
	slab        rowcodec.Slab
	rows, bytes int
	// checks are nil unless CheckRows was called. unchangedChecks are compiled for the first row that stays as it is.
	checks          [changed + 1]*rowcheck.Checks
	unchangedChecks *rowcheck.Checks
}

// NewBatch makes an empty batch.
func NewBatch(cfg Config) *Batch {
	b := &Batch{Config: cfg, Row: rowcodec.NewRow(cfg.Table)}
	if cfg.Table.Partitioned() {
		b.byNumber = map[uint32]*Part{}
	} else {
		b.Parts = []*Part{b.NewPart(0, partition.Home(cfg.Shards, cfg.Table, cfg.Identity.UserID))}
	}
	return b
}

// NewPart makes a part without rows, which does not belong to the batch.
func (b *Batch) NewPart(number uint32, place partition.Place) *Part {
	write := func(op storagev1.Operation, checks []*storagev1.RowCheck) *storagev1.TableWrite {
		return &storagev1.TableWrite{TableId: b.Table.ID, SchemaVersion: b.Table.SchemaVersion, Operation: op, OnConflict: b.OnConflict,
			Policies: true, Checks: checks}
	}
	p := &Part{Number: number, Place: place, Writes: append(make([]*storagev1.TableWrite, 0, 2), write(b.Operation, b.Checks))}
	if b.Upsert {
		p.Writes = append(p.Writes, write(storagev1.Operation_OPERATION_UPDATE, b.ChangedChecks))
	}
	return p
}

// Partition returns the part of a partition, which it adds if necessary.
func (b *Batch) Partition(n uint32) *Part {
	if b.byNumber == nil {
		return b.Parts[0]
	}
	p := b.byNumber[n]
	if p == nil {
		p = b.NewPart(n, partition.At(b.Shards, b.Table, n))
		b.Parts, b.byNumber[n] = append(b.Parts, p), p
	}
	return p
}

// part is where Row belongs.
func (b *Batch) part() (*Part, error) {
	if b.byNumber == nil {
		return b.Parts[0], nil
	}
	v := datum.Null
	if at, _ := b.Table.Position(b.Table.PartitionColumnID); b.Row.Set[at] {
		v = b.Row.Values[at]
	}
	n, err := partition.Of(b.Table, v)
	if err != nil {
		return nil, err
	}
	return b.Partition(n), nil
}

// Rows is the number of rows that were added.
func (b *Batch) Rows() int { return b.rows }

// Grow makes room for more rows.
func (b *Batch) Grow(rows int) {
	if len(b.Parts) == 1 {
		w := b.Parts[0].Writes[written]
		w.Rows = slices.Grow(w.Rows, rows)
	}
}

// CheckRows has constraints and policies checked as rows are added. Storage checks them too, but a transaction reads its
// rows before they get there, and ON CONFLICT may change another row in place of a new one.
func (b *Batch) CheckRows() (err error) {
	if b.checks[written], err = rowcheck.Compile(b.Table, b.Checks); err == nil && b.Upsert {
		b.checks[changed], err = rowcheck.Compile(b.Table, b.ChangedChecks)
	}
	return err
}

// Put converts a value to the type of the column at a position, and sets it in Row.
func (b *Batch) Put(position int, v datum.Datum) error {
	if c := &b.Table.Columns[position]; !TakesAny(c, v.Kind()) {
		var err error
		if v, err = datum.Assign(v, c); err != nil {
			return b.inColumn(err, position)
		}
	}
	b.Row.Put(position, v)
	return nil
}

// ValueError adds the column and the row to the error of computing a value, if the value is its cause.
func (b *Batch) ValueError(err error, position int) error {
	if code := dberr.CodeOf(err); code != dberr.InvalidArgument && code != dberr.ValueOutOfRange {
		return err
	}
	return b.inColumn(err, position)
}

func (b *Batch) inColumn(err error, position int) error {
	c := &b.Table.Columns[position]
	return dberr.New(dberr.CodeOf(err), "column '%s' (%s), row %d: %w", c.Name, c.TypeText(), b.rows+1, err).With(dberr.FieldState, dberr.StateOf(err))
}

// TakesAny reports whether a column takes every value of a kind as it is.
func TakesAny(c *catalog.Column, k datum.Kind) bool {
	switch c.Type.Kind {
	case catalog.Boolean, catalog.BigInt, catalog.Double, catalog.Text, catalog.Bytes, catalog.Timestamp,
		catalog.DateTime, catalog.Date, catalog.Time, catalog.UUID:
		return k == datum.KindOf(c.Type) && c.Modifier == (catalog.Modifier{})
	}
	return false
}

// Insert adds Row as a new row.
func (b *Batch) Insert() error {
	_, err := b.append(written)
	return err
}

// replace adds Row for a version that must still be the newest.
func (b *Batch) replace(to origin, seq uint64) error {
	if b.Staged != nil && b.Staged(seq) {
		seq = 0 // a row of the same request
	}
	w, err := b.append(to)
	if err == nil {
		w.ExpectedSeqs = append(w.ExpectedSeqs, seq)
	}
	return err
}

func (b *Batch) append(to origin) (*storagev1.TableWrite, error) {
	p, err := b.part()
	if err != nil {
		return nil, err
	}
	if b.Complete {
		if err := b.Fill(b.Table, &b.Row); err != nil {
			return nil, err
		}
	}
	if err := b.checks[to].Row(&b.Env, b.Row.Values); err != nil {
		return nil, err
	}
	encoded := b.slab.Append(func(dst []byte) []byte { return rowcodec.Append(dst, b.Table, &b.Row) })
	return p.Writes[to], b.appendEncoded(p, to, encoded)
}

func (b *Batch) appendEncoded(p *Part, to origin, encoded []byte) error {
	p.Writes[to].Rows = append(p.Writes[to].Rows, encoded)
	b.leased(p, encoded)
	return b.count(p, to, len(encoded))
}

// leave notes that Row equals the stored version seq. Storage never receives the row, so it is checked here.
func (b *Batch) leave(seq uint64) (err error) {
	if b.unchangedChecks == nil {
		policies := b.Checks
		if b.Upsert {
			policies = b.ChangedChecks
		}
		if b.unchangedChecks, err = rowcheck.Compile(b.Table, policies); err != nil {
			return err
		}
	}
	if err := b.unchangedChecks.Row(&b.Env, b.Row.Values); err != nil {
		return err
	}
	p, err := b.part()
	if err != nil {
		return err
	}
	if p.sameRows++; !b.Returns && b.Lease == nil {
		return nil
	}
	encoded := rowcodec.Append(nil, b.Table, &b.Row)
	if b.leased(p, encoded); !b.Returns {
		return nil
	}
	p.same.Rows, p.same.Seqs = append(p.same.Rows, encoded), append(p.same.Seqs, seq)
	return b.count(p, same, len(encoded))
}

// leased has a part tell storage that the writer of its row was heard of.
func (b *Batch) leased(p *Part, encoded []byte) {
	if b.Lease != nil {
		p.Lease = &storagev1.Lease{ColumnId: b.Lease.GetColumnId(), Ms: b.Lease.GetMs(), Row: encoded, Writer: b.Lease.GetWriter()}
	}
}

// count applies the limits to a row of the statement, and notes where RETURNING finds it.
func (b *Batch) count(p *Part, in origin, bytes int) error {
	b.bytes += bytes
	if b.rows++; b.rows > statementRowsMax {
		return dberr.New(dberr.LimitExceeded, "one statement writes at most %d rows (limit statement_rows_max): write them in parts, each with fewer rows "+
			"or with a condition that fewer rows meet, such as WHERE id BETWEEN … AND …", statementRowsMax)
	}
	if b.bytes > statementBytesMax {
		return dberr.New(dberr.LimitExceeded, "one statement writes at most %d bytes of rows (limit statement_bytes_max): write them in parts, "+
			"each with fewer rows or with a condition that fewer rows meet", statementBytesMax)
	}
	if b.Returns {
		p.order = append(p.order, in)
	}
	if b.Added != nil {
		return b.Added(p)
	}
	return nil
}

// Request is the write of one part. A statement is one request in one partition, so its id, or the one derived for the
// partition, is the request's, also when a conflict makes it compute the rows again: a write that failed was not
// remembered.
func (b *Batch) Request(p *Part, id requestid.ID) *storagev1.WriteRequest {
	if b.Table.Partitioned() {
		id = id.Part(uint64(p.Number))
	}
	return &storagev1.WriteRequest{Identity: catalog.IdentityToProto(b.Identity), Shard: p.Place.Shard, UserId: p.Place.Owner,
		Writes: p.Writes, ReturnRows: b.Returns, RequestId: id[:], CatalogVersion: b.CatalogVersion, Lease: p.Lease}
}
