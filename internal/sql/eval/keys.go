package eval

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Keys numbers distinct tuples of values, from 0 in the order in which they are first seen. It is the hash table of
// joins, groups and sets.
type Keys struct {
	call     *builtin.Call
	encoders []func([]byte, datum.Datum) []byte
	key      []byte
	numbers  map[string]int32
}

const (
	// keyOverhead is the memory of a map entry besides the key's bytes, with room for the map's growth.
	keyOverhead = 64
	// keptKeysMax and keptKeyBytesMax bound the memory that a cached plan keeps between executions.
	keptKeysMax     = 128
	keptKeyBytesMax = 1 << 10
)

// NewKeys makes a table for tuples of the types of these expressions. It is emptied when the execution ends.
func (c *Compiler) NewKeys(exprs ...*tree.Expr) *Keys {
	k := &Keys{call: c.NewCall(nil, types.Bytea)}
	for _, e := range exprs {
		k.encoders = append(k.encoders, e.Type.KeyEncoder())
	}
	c.OnReset(k.Clear)
	return k
}

// Len is the number of distinct tuples.
func (k *Keys) Len() int { return len(k.numbers) }

// Clear empties the table.
func (k *Keys) Clear() {
	if len(k.numbers) > keptKeysMax {
		k.numbers = nil
	}
	if cap(k.key) > keptKeyBytesMax {
		k.key = nil
	}
	clear(k.numbers)
	k.call.Reset()
}

// Find returns the number of a tuple; -1 if it is not in the table.
func (k *Keys) Find(values ...datum.Datum) (int, error) {
	k.key = k.key[:0]
	for i, encode := range k.encoders {
		if size := values[i].Size(); size >= largeValue {
			if err := k.call.Grow(len(k.key)+size, size); err != nil {
				return -1, err
			}
		}
		k.key = encode(k.key, values[i])
	}
	if n, ok := k.numbers[string(k.key)]; ok {
		return int(n), nil
	}
	return -1, nil
}

// Add returns the number of a tuple, and whether the tuple is new.
func (k *Keys) Add(values ...datum.Datum) (n int, added bool, err error) {
	if n, err = k.Find(values...); err != nil || n >= 0 {
		return n, false, err
	}
	if err := k.call.Hold(len(k.key) + keyOverhead); err != nil {
		return -1, false, err
	}
	if k.numbers == nil {
		k.numbers = map[string]int32{}
	}
	n = len(k.numbers)
	k.numbers[string(k.key)] = int32(n)
	return n, true, k.call.Step()
}

// Set evaluates IN against many values.
type Set struct {
	keys    *Keys
	hasNull bool
}

// NewSet makes a set of values of one type. It is emptied when the execution ends.
func (c *Compiler) NewSet(t types.Type) *Set {
	s := &Set{keys: c.NewKeys(&tree.Expr{Type: t})}
	c.OnReset(s.Clear)
	return s
}

// Clear empties the set.
func (s *Set) Clear() {
	s.keys.Clear()
	s.hasNull = false
}

// Add inserts a value.
func (s *Set) Add(d datum.Datum) (err error) {
	if d.IsNull() {
		s.hasNull = true
		return nil
	}
	_, _, err = s.keys.Add(d)
	return err
}

// Has is the result of d IN (the values): true, false or NULL.
func (s *Set) Has(d datum.Datum) (datum.Datum, error) {
	if s.keys.Len() == 0 && !s.hasNull {
		return datum.Bool(false), nil
	}
	if d.IsNull() {
		return d, nil
	}
	n, err := s.keys.Find(d)
	if n < 0 && s.hasNull {
		return datum.Null, err
	}
	return datum.Bool(n >= 0), err
}
