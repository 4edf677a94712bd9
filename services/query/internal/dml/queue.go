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

// Statements that compute their rows in the query role read rows and write values that depend on them. When two do so
// with one row at the same time, one has read in vain, and of many that count in one row some would never succeed. So
// the statements of this node that name the same row, or have the same text and parameters, run one after the other.
// The expected versions find the writes of other nodes.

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

// contended names the row that an UPDATE or DELETE is about, or else the statement.
func (r *running) contended(ctx context.Context) []string {
	if r.env.Transaction != nil {
		return nil
	}
	name := queueOf(r.table, r.env.Identity)
	if r.byKey {
		// An error leaves the name shorter, which only lets more statements wait for each other.
		name, _ = proto.MarshalOptions{Deterministic: true}.MarshalAppend(name, r.rows.Filter(ctx, r.rowsEnv, r.Target))
		return []string{string(name)}
	}
	name = append(name, r.statement.Text()...)
	for _, p := range r.env.Params {
		name = datum.Append(name, p)
	}
	return []string{string(name)}
}
