package rowwrite

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowcheck"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// The rows that an INSERT … ON CONFLICT proposes arrive encoded and complete. This file decides for each whether it is
// inserted, left out, or changes the stored row that has one of its unique keys.

// Lookup returns the stored row that has the values of row in the key at a position of tree.Conflict.Keys, whatever the
// table's policies say; nil if there is none. None of these values is NULL.
type Lookup func(key int, row *rowcodec.Row) (*Row, error)

// AppendKey appends a name for the values that a row has in one of a conflict's keys. ok is false if one is NULL, and
// then the row conflicts with no other.
func AppendKey(dst []byte, c *tree.Conflict, key int, values []datum.Datum) (_ []byte, ok bool) {
	dst = append(dst, byte(key>>8), byte(key))
	for _, position := range c.Keys[key] {
		if values[position].IsNull() {
			return dst, false
		}
		dst = datum.Append(dst, values[position])
	}
	return dst, true
}

// upsert is the state of Statement.Upsert.
type upsert struct {
	*Statement
	batch    *Batch
	lookup   Lookup
	proposed *Row
	// written are the keys of the rows that the statement has inserted or changed, and freed those that changed rows had
	// before. Both are nil for a single row.
	written, freed map[string]bool
	name           []byte
}

// Upsert adds to a batch the inserts and updates for the proposed rows, in their order.
func (s *Statement) Upsert(b *Batch, proposed [][]byte, lookup Lookup) error {
	if err := s.OpenRow(); err != nil {
		return err
	}
	u := upsert{Statement: s, batch: b, lookup: lookup, proposed: NewRow(b.Table)}
	if len(proposed) > 1 {
		u.written, u.freed = map[string]bool{}, map[string]bool{}
	}
	for i, encoded := range proposed {
		if _, err := rowcodec.DecodeShared(encoded, b.Table, &u.proposed.Row); err != nil {
			return err
		}
		if err := u.decide(encoded, i+1); err != nil {
			return err
		}
		if err := s.charge(b); err != nil {
			return err
		}
	}
	return nil
}

// OpenRow starts the plan of an INSERT, so that its subqueries can read the queries of WITH.
func (s *Statement) OpenRow() error {
	if err := s.Execution.Open(); err != nil {
		return err
	}
	_, err := s.Execution.Advance()
	return err
}

// decide handles the n-th proposed row.
func (u *upsert) decide(encoded []byte, n int) error {
	old, own, err := u.meets()
	switch {
	case err != nil:
		return err
	case old == nil && !own:
		return u.insert(encoded)
	case len(u.Sets) == 0: // DO NOTHING
		return nil
	case own:
		return dberr.New(dberr.InvalidOperation, "ON CONFLICT DO UPDATE command cannot affect row a second time: row %d of the statement has the same %s as one before it",
			n, KeyText(u.batch.Table, u.Conflict.Keys[0]))
	}
	return u.update(old)
}

// meets finds the row that has a key of the proposed one: a stored row, or one that the statement has written.
func (u *upsert) meets() (old *Row, own bool, err error) {
	for key := range u.Conflict.Keys {
		var ok bool
		if u.name, ok = AppendKey(u.name[:0], u.Conflict, key, u.proposed.Values); !ok {
			continue
		}
		if u.written[string(u.name)] {
			return nil, true, nil
		}
		if old == nil && !u.freed[string(u.name)] {
			if old, err = u.lookup(key, &u.proposed.Row); err != nil {
				return nil, false, err
			}
		}
	}
	return old, false, nil
}

// note adds the keys of a row to a set.
func (u *upsert) note(set map[string]bool, values []datum.Datum) {
	for key := 0; set != nil && key < len(u.Conflict.Keys); key++ {
		var ok bool
		if u.name, ok = AppendKey(u.name[:0], u.Conflict, key, values); ok {
			set[string(u.name)] = true
		}
	}
}

func (u *upsert) insert(encoded []byte) error {
	b := u.batch
	for i, v := range u.proposed.Values {
		b.Row.Put(i, v)
	}
	p, err := b.part()
	if err != nil {
		return err
	}
	u.note(u.written, b.Row.Values)
	return b.appendEncoded(p, written, encoded)
}

// update is DO UPDATE for a stored row.
func (u *upsert) update(old *Row) error {
	b, c := u.batch, u.Conflict
	if allowed, err := b.allows(old); err != nil {
		return err
	} else if !allowed {
		return rowcheck.Hidden(b.Table)
	}
	u.Load(c.Existing, old)
	u.Load(c.Excluded, u.proposed)
	if c.Where != tree.NoOutput {
		if wanted, err := u.Execution.Value(c.Where); err != nil || !wanted.AsBool() {
			return err
		}
	}
	if err := u.set(b, old, changed); err != nil {
		return err
	}
	u.note(u.freed, old.Values)
	u.note(u.written, b.Row.Values)
	return nil
}

// KeyText lists the names of a key's columns.
func KeyText(t *catalog.Table, key []int) string {
	names := make([]string, len(key))
	for i, position := range key {
		names[i] = t.Columns[position].Name
	}
	return strings.Join(names, ", ")
}

// Raced turns the refusal of a row whose key was free when an upsert looked into a Conflict: another request was faster,
// and the statement has to look again. c may be nil.
func Raced(t *catalog.Table, c *tree.Conflict, err error) error {
	if c == nil {
		return err
	}
	for _, key := range c.Keys {
		primary := slices.Equal(key, t.Key())
		if dberr.Is(err, dberr.PrimaryKeyViolation) && primary ||
			dberr.Is(err, dberr.UniqueViolation) && !primary && dberr.FieldOf(err, dberr.FieldUnique) == KeyText(t, key) {
			return dberr.New(dberr.Conflict, "another request inserted a row with the same key: %w", err)
		}
	}
	return err
}
