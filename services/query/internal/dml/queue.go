package dml

import (
	"context"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
)

// UPDATE, DELETE and ON CONFLICT read rows and write what depends on them: when two do so with one row at the same time, one has read in vain. Many statements that count in one
// row would spend their time on that, and some would never succeed. So those of this node that name the same row, or have the same condition, run one after
// the other, each as long as its deadline allows. What other nodes write meanwhile is found by the expected versions, as ever.

// queue waits for the turn of a statement that changes what keys name; leave lets the next one go on. Statements of a transaction write nothing yet, and do not wait.
func (w *Writer) queue(ctx context.Context, env *plan.Env, keys []string) (leave func(), err error) {
	if env.Transaction != nil || len(keys) == 0 {
		return func() {}, nil
	}
	slices.Sort(keys)
	keys = slices.Compact(keys)
	if _, err := w.queues.Acquire(ctx, keys); err != nil {
		return nil, err
	}
	return func() { w.queues.Release(keys) }, nil
}

// Queue waits for the turn of a transaction that has failed because what it read was changed: those of one user that met each other go on one after the other.
func (w *Writer) Queue(ctx context.Context, id catalog.Identity) (leave func(), err error) {
	return w.queue(ctx, &plan.Env{}, []string{"transaction/" + id.UserID})
}

// queueOf begins the names of a table's queues.
func queueOf(t *catalog.Table, id catalog.Identity) []byte {
	name := strconv.AppendUint(nil, uint64(t.ID), 10)
	if t.Kind.PerUser() {
		name = append(append(name, '/'), id.UserID...)
	}
	return append(name, 0)
}

// contended names the row that an UPDATE or DELETE is about, or else its condition.
func (c *change) contended() []string {
	name := queueOf(c.table, c.id)
	if c.key != nil {
		for _, value := range c.key {
			name = datum.Append(name, value)
		}
		return []string{string(name)}
	}
	// An error leaves the name shorter, which only lets more statements wait for each other.
	name, _ = proto.MarshalOptions{Deterministic: true}.MarshalAppend(append(name, '?'), c.where)
	for _, p := range c.env.Params {
		name = datum.Append(name, p)
	}
	return []string{string(name)}
}
