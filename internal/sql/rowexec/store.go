package rowexec

import (
	"slices"
	"unsafe"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

const (
	// chunkBytes is the largest unit in which a store allocates memory for strings. Chunks start small and double,
	// because a plan can have thousands of stores with one value each. A cached plan keeps one chunk.
	chunkBytes = 16 << 10
	// cellBytes is charged for each stored value: a Datum, and as much again for the growth of its slice.
	cellBytes = 2 * int(unsafe.Sizeof(datum.Datum{}))
	// keptCellsMax bounds the cells that a cached plan keeps between executions.
	keptCellsMax = 512
)

// store holds copies of rows under the statement's budget.
type store struct {
	env     *builtin.Env
	width   int
	rows    int
	cells   []datum.Datum
	chunk   []byte
	charged int
}

func (x *Execution) newStore(width int) *store {
	s := &store{env: &x.Env, width: width}
	x.OnReset(s.clear)
	return s
}

// add copies a row. Rows that were added before stay where they are.
func (s *store) add(row []datum.Datum) error {
	size := cellBytes * max(s.width, 1)
	for _, d := range row {
		size += d.Size()
	}
	if err := s.env.Budget.Charge(size); err != nil {
		return err
	}
	s.charged += size
	for _, d := range row {
		switch n := d.Size(); {
		case n > chunkBytes/8:
			d = d.Clone()
		case n > cap(s.chunk)-len(s.chunk):
			d, s.chunk = d.CopyTo(make([]byte, 0, min(2*max(cap(s.chunk), n), chunkBytes)))
		default:
			d, s.chunk = d.CopyTo(s.chunk)
		}
		s.cells = append(s.cells, d)
	}
	s.rows++
	return s.env.Work(size)
}

func (s *store) row(i int) []datum.Datum { return s.cells[i*s.width : (i+1)*s.width] }

// clear invalidates all values that were read from the store.
func (s *store) clear() {
	if cap(s.cells) > keptCellsMax {
		s.cells = nil
	}
	clear(s.cells)
	s.env.Budget.Release(s.charged)
	s.cells, s.chunk, s.rows, s.charged = s.cells[:0], s.chunk[:0], 0, 0
}

// trimmed empties a slice of positions, and drops it if it is too large to keep between executions.
func trimmed[T any](list []T) []T {
	if cap(list) > keptCellsMax {
		return nil
	}
	clear(list)
	return list[:0]
}

// outerValues tells whether a cached result is still good: whether the outer slots that it was computed from have the
// same values as then.
type outerValues struct {
	slots slots
	last  *store
	row   []datum.Datum
}

func (x *Execution) newOuterValues(set tree.SlotSet) *outerValues {
	list := x.slots(set.List())
	return &outerValues{slots: list, last: x.newStore(len(list)), row: x.scratch(len(list))}
}

// refresh calls compute unless it was last called with the same values in this execution.
func (o *outerValues) refresh(compute func() error) error {
	if o.slots.save(o.row); o.last.rows > 0 && slices.Equal(o.row, o.last.row(0)) {
		return nil
	}
	o.last.clear()
	if err := compute(); err != nil {
		return err
	}
	return o.last.add(o.row)
}
