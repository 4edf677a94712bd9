package rowwrite

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/snowflake"
	"github.com/kalamdb/kalamdb-go/internal/sql/rowexec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

// A plan of a write arrives with an execution that has begun. This file reads the rows that the plan's root finds,
// evaluates SET for those that the policies allow, and adds them to the batch with the versions that were read.

// Row is a version of a row. It is a predicate.RowReader.
type Row struct {
	rowcodec.Row
	Table   *catalog.Table
	Seq     uint64
	Deleted bool
}

// NewRow makes an empty row.
func NewRow(t *catalog.Table) *Row { return &Row{Row: rowcodec.NewRow(t), Table: t} }

// Column returns a column's value, system columns included.
func (r *Row) Column(id uint32) datum.Datum {
	switch id {
	case catalog.SeqColumnID:
		return datum.Int(int64(r.Seq))
	case catalog.DeletedColumnID:
		return datum.Bool(r.Deleted)
	case catalog.UpdatedColumnID:
		return datum.Timestamp(snowflake.Time(r.Seq, snowflake.SeqEpoch).UnixMicro())
	}
	if i, ok := r.Table.Position(id); ok {
		return r.Values[i]
	}
	return datum.Null
}

// Statement is a running plan of a write.
type Statement struct {
	*tree.Write
	Execution *rowexec.Execution
	// charged are the bytes of rows that the statement's budget knows of.
	charged int
}

// Load gives expressions the columns of a row.
func (s *Statement) Load(slots []tree.RowSlot, row *Row) {
	for _, at := range slots {
		s.Execution.Frame[at.Slot] = row.Column(at.Column)
	}
}

// Change adds the rows of an UPDATE or DELETE to a batch.
func (s *Statement) Change(b *Batch) error {
	if err := s.Execution.Open(); err != nil {
		return err
	}
	old := NewRow(b.Table)
	var seen map[uint64]bool
	if s.Joined {
		seen = map[uint64]bool{}
	}
	for {
		if more, err := s.next(old); !more || err != nil {
			return err
		}
		if seen[old.Seq] {
			continue
		}
		if s.Joined {
			seen[old.Seq] = true
			if err := s.Execution.Env.Budget.Charge(seenBytes); err != nil {
				return err
			}
		}
		if err := s.changeRow(b, old); err != nil {
			return err
		}
	}
}

// seenBytes is the memory of remembering that a row was found.
const seenBytes = 32

// next reads the next row that the root produces.
func (s *Statement) next(row *Row) (bool, error) {
	if more, err := s.Execution.Advance(); !more || err != nil {
		return false, err
	}
	for i, position := range s.Read {
		d, err := s.Execution.Value(i)
		if err != nil {
			return false, err
		}
		row.Put(position, d)
	}
	seq, err := s.Execution.Value(len(s.Read))
	row.Seq = uint64(seq.AsInt())
	return err == nil, err
}

func (s *Statement) changeRow(b *Batch, old *Row) (err error) {
	if allowed, err := b.allows(old); !allowed {
		return err
	}
	if b.Operation == storagev1.Operation_OPERATION_DELETE {
		b.Row = old.Row
		err = b.replace(written, old.Seq)
	} else {
		err = s.set(b, old, written)
	}
	if err != nil {
		return err
	}
	return s.charge(b)
}

func (b *Batch) allows(row *Row) (bool, error) {
	if b.Using == nil {
		return true, nil
	}
	allowed, err := b.Using.Matches(&b.Env, row)
	return allowed && err == nil, err
}

// rowSteps is the work of computing and encoding a row, besides its bytes.
const rowSteps = 8

// charge accounts for the time and the memory of the row that was added last.
func (s *Statement) charge(b *Batch) error {
	env, added := &s.Execution.Env, b.bytes-s.charged
	s.charged = b.bytes
	for range rowSteps {
		if err := env.Step(); err != nil {
			return err
		}
	}
	if err := env.Work(added); err != nil {
		return err
	}
	return env.Budget.Charge(added)
}

// set computes the new values of a row, and adds it if one differs.
func (s *Statement) set(b *Batch, old *Row, to origin) error {
	for i, v := range old.Values {
		b.Row.Put(i, v)
	}
	defaults := false
	for _, a := range s.Sets {
		if a.Output == tree.NoOutput {
			b.Row.Values[a.Column], b.Row.Set[a.Column], defaults = datum.Null, false, true
		} else if err := s.Assign(b, a); err != nil {
			return err
		}
	}
	if defaults {
		if err := b.Fill(b.Table, &b.Row); err != nil {
			return err
		}
	}
	differs := false
	for _, a := range s.Sets {
		if datum.Equal(b.Row.Values[a.Column], old.Values[a.Column]) {
			continue
		}
		if c := &b.Table.Columns[a.Column]; c.PrimaryKey {
			return dberr.New(dberr.InvalidOperation, "UPDATE may not change the primary key column '%s': insert the row under its new key, and delete this one", c.Name)
		}
		differs = true
	}
	if !differs {
		return b.leave(old.Seq)
	}
	return b.replace(to, old.Seq)
}

// Assign evaluates an output into a column of the batch's next row.
func (s *Statement) Assign(b *Batch, a tree.Set) (err error) {
	var v datum.Datum
	if a.AsResult {
		v, err = s.Execution.Result(a.Output)
	} else {
		v, err = s.Execution.Value(a.Output)
	}
	if err != nil {
		return b.ValueError(err, a.Column)
	}
	return b.Put(a.Column, v)
}

// Returned evaluates the entries of RETURNING for a row into values: either the early entries or the others.
func (s *Statement) Returned(row *Row, early bool, values []datum.Datum) (err error) {
	s.Load(s.Written, row)
	size := 0
	for i, r := range s.Returning {
		if r.Early != early {
			continue
		}
		if values[i], err = s.Execution.Result(r.Output); err != nil {
			return err
		}
		// The caller copies the values, and the same large value can stand in many columns.
		if size += values[i].Size(); size > returnedRowBytesMax {
			return dberr.New(dberr.LimitExceeded, "a row of RETURNING has more than %d bytes", returnedRowBytesMax)
		}
	}
	return s.Execution.Env.Work(size)
}

// returnedRowBytesMax bounds one row of RETURNING. No result can be as large.
const returnedRowBytesMax = 256 << 20
