package builtin

import (
	"context"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/budget"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Env is the state of one execution of a statement, for one goroutine.
type Env struct {
	Context   context.Context
	Identity  catalog.Identity
	Namespace string
	// NowUS is the statement's timestamp, in microseconds since 1970.
	NowUS int64
	// Session serves the functions that declare NeedsSession. It is nil on storage nodes.
	Session any
	Budget  budget.Statement
	// Checkpoint, if set, is called after every CheckpointSteps steps with the steps so far. It may wait so that other
	// statements can run, and its error ends the statement.
	Checkpoint func(steps int64) error

	steps, checked int64
}

const (
	// CheckpointSteps is about 100 µs of work.
	CheckpointSteps = 1024
	// bytesPerStep converts the size of a value into work.
	bytesPerStep = 256
	// ValueBytesMax bounds one computed value. It is far above the size of a row.
	ValueBytesMax = 256 << 20
)

// Step counts one unit of work, such as a row. Every loop whose length depends on data calls it, or Work, and stops at
// its error: this is how statements are cancelled.
func (e *Env) Step() error {
	if e.steps++; e.steps-e.checked < CheckpointSteps {
		return nil
	}
	return e.checkpoint()
}

// Steps is the work so far.
func (e *Env) Steps() int64 { return e.steps }

// Work counts the work of processing so many bytes.
func (e *Env) Work(bytes int) error {
	e.steps += int64(bytes / bytesPerStep)
	return e.Step()
}

func (e *Env) checkpoint() error {
	e.checked = e.steps
	if err := e.Context.Err(); err != nil {
		return dberr.FromStatus(err)
	}
	if e.Checkpoint == nil {
		return nil
	}
	return e.Checkpoint(e.steps)
}

// Call is one place in a plan that calls a function. It serves one execution at a time.
type Call struct {
	*Env
	// Args and Result are the types at this place, with their modifiers and without pseudo-types.
	Args   []types.Type
	Result types.Type
	// Cache belongs to the function, for example for a compiled pattern. It outlives an execution, so it must be keyed
	// by the arguments, and must clone them.
	Cache any

	reserved, held int
}

// Reserve must precede the allocation of a result or of scratch memory that can be much larger than the arguments. The
// statement is charged for the largest reservation of each place.
func (c *Call) Reserve(bytes int) error { return c.Grow(bytes, bytes) }

// Grow is Reserve for a value that is built piece by piece: it has reached a size, and only the added bytes are work.
func (c *Call) Grow(bytes, added int) error {
	if bytes < 0 || bytes > ValueBytesMax {
		return dberr.New(dberr.LimitExceeded, "a computed value would be larger than the limit of %d MiB", ValueBytesMax>>20)
	}
	if bytes > c.reserved {
		if err := c.Budget.Charge(bytes - c.reserved); err != nil {
			return err
		}
		c.reserved = bytes
	}
	return c.Work(added)
}

// Hold charges memory that an accumulator keeps, until the executor discards the groups.
func (c *Call) Hold(bytes int) error {
	if err := c.Budget.Charge(bytes); err != nil {
		return err
	}
	c.held += bytes
	return nil
}

// Reset releases what was reserved and held.
func (c *Call) Reset() {
	c.Budget.Release(c.reserved + c.held)
	c.reserved, c.held = 0, 0
}
