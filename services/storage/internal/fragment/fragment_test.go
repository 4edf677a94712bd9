package fragment_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/budget"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/fragment"
)

func run(t *testing.T, s *fragment.Server, req *storagev1.PlanRequest) *storagev1.ReadResponse {
	t.Helper()
	resp, err := s.RunPlan(t.Context(), req)
	check(t, err)
	return resp
}

func gauge(t *testing.T, s *fragment.Server, name string) float64 {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.Metrics()...)
	families, err := registry.Gather()
	check(t, err)
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatalf("there is no metric %s", name)
	return 0
}

const (
	memoryGauge = "kalamdb_storage_statement_memory_bytes"
	cacheGauge  = "kalamdb_storage_plan_cache_bytes"
)

// lastAuthors are the ids and the authors' names of a conversation's last two messages.
func lastAuthors(b *builder) (*tree.Node, []*tree.Expr) {
	outer, m := b.scan(messages, id, author)
	inner, p := b.scan(people, text)
	return join(last(where(outer, conversation, parameter), id, 2), where(inner, id, m[1])), []*tree.Expr{m[0], p[0]}
}

func TestACachedPlanSeesWritesFlushesAndPolicies(t *testing.T) {
	c := newChat(t, 3, false)
	s, req := c.server(t, fragment.Config{}), c.request(t, lastAuthors, 1)
	want := func(rows string) {
		t.Helper()
		if got := strings.ReplaceAll(string(run(t, s, req).GetRows()), `"`, ""); got != rows {
			t.Fatalf("got %s, want %s", got, rows)
		}
	}
	want("[[199,person 49],[198,person 48]]")
	c.Put(c.tables[people], []datum.Datum{datum.Int(49), datum.Text("renamed"), datum.Null, datum.Null})
	want("[[199,renamed],[198,person 48]]")
	c.FlushTable(c.tables[messages])
	c.FlushTable(c.tables[people])
	want("[[199,renamed],[198,person 48]]")
	c.Delete(c.tables[people], []datum.Datum{datum.Int(48)})
	want("[[199,renamed]]")
	for limit, rows := range map[int64]string{3: "[[152,person 2],[151,person 1]]", 1: "[[150,person 0],[100,person 0]]"} {
		req.Tables[0].Policy = predicate.Call("<", predicate.Column(author), predicate.Literal(datum.Int(limit)))
		want(rows)
	}
	req.Tables[0].Policy = nil
	want("[[199,renamed]]")
	req.Identity.UserId, req.Tables[0].UserId, req.Tables[1].UserId = "bob", "bob", "bob"
	want("[]")
}

func TestRefusals(t *testing.T) {
	c := newChat(t, 1, false)
	s := c.server(t, fragment.Config{})
	type request = storagev1.PlanRequest
	replan := func(from, to string) func(*request) {
		return func(r *request) {
			r.Plan, r.PlanId = []byte(strings.Replace(string(r.GetPlan()), from, to, 1)), []byte(to)
		}
	}
	for name, test := range map[string]struct {
		change func(*request)
		want   dberr.Code
	}{
		"another user's rows":     {func(r *request) { r.Tables[1].UserId = "bob" }, dberr.PermissionDenied},
		"first shard elsewhere":   {func(r *request) { r.Tables[0].Shard = 1 }, dberr.NotLeader},
		"second shard elsewhere":  {func(r *request) { r.Tables[1].Shard = 1 }, dberr.Unsupported},
		"too few partitions":      {func(r *request) { r.Tables = r.Tables[:1] }, dberr.InvalidArgument},
		"no parameters":           {func(r *request) { r.Params = nil }, dberr.InvalidArgument},
		"malformed parameters":    {func(r *request) { r.Params = []byte{200} }, dberr.InvalidArgument},
		"no plan":                 {func(r *request) { r.Plan, r.PlanId = nil, []byte("new") }, dberr.InvalidArgument},
		"an old schema":           {replan(`"schema_version":1`, `"schema_version":0`), dberr.SchemaChanged},
		"an unknown operator":     {replan(`"op":"join"`, `"op":"zip"`), dberr.Unsupported},
		"an unknown column":       {replan(`"columns":[1,`, `"columns":[77,`), dberr.ColumnNotFound},
		"a panic while compiling": {replan(`"slots":3`, `"slots":1`), dberr.Internal},
		"a panic while running":   {replan(`"op":"=","value"`, `"op":"in","value"`), dberr.Internal},
	} {
		req := c.request(t, lastAuthors, 0)
		req.Params = datum.Append(nil, datum.Int(1))
		test.change(req)
		if _, err := s.RunPlan(t.Context(), req); !dberr.Is(err, test.want) {
			t.Errorf("RunPlan with %s: %v, want %s", name, err, test.want)
		}
		if err := s.StreamPlan(t.Context(), req, &client{}); !dberr.Is(err, test.want) {
			t.Errorf("StreamPlan with %s: %v, want %s", name, err, test.want)
		}
	}
	if rows := run(t, s, c.request(t, lastAuthors, 0)).GetRowCount(); rows != 2 {
		t.Errorf("%d rows after the refusals, want 2", rows)
	}
}

// client receives a stream. It calls received after each message.
type client struct {
	messages []*flight.FlightData
	received func()
}

func (c *client) Send(d *flight.FlightData) error {
	if c.messages = append(c.messages, d); c.received != nil {
		c.received()
	}
	return nil
}

func (c *client) Recv() (*flight.FlightData, error) {
	if len(c.messages) == 0 {
		return nil, io.EOF
	}
	d := c.messages[0]
	c.messages = c.messages[1:]
	return d, nil
}

func (c *client) rows(t *testing.T) (rows int64, first string) {
	reader, err := flight.NewRecordReader(c)
	check(t, err)
	defer reader.Release()
	for reader.Next() {
		rows += reader.RecordBatch().NumRows()
	}
	check(t, reader.Err())
	return rows, reader.Schema().Field(0).Name
}

// noPairs joins all messages with each other and returns none.
func noPairs(b *builder) (*tree.Node, []*tree.Expr) {
	outer, m := b.scan(messages, id)
	inner, other := b.scan(messages, id)
	n := join(outer, inner)
	n.Exprs = []*tree.Expr{tree.NewCondition(tree.Lt, other[0], tree.NewConst(datum.Int(0), types.Int8))}
	return n, m
}

func TestLargePlansAreLeftToStreams(t *testing.T) {
	c := newChat(t, 50, false)
	s := c.server(t, fragment.Config{})
	noAuthor := func(b *builder) (*tree.Node, []*tree.Expr) {
		n, m := b.scan(messages, id)
		return where(n, author, parameter), m
	}
	for _, tier := range []string{"hot", "cold"} {
		for _, test := range []struct {
			name            string
			build           shape
			analytic, large bool
		}{
			{"many rows", allMessages, false, true}, {"much work", noPairs, false, true},
			{"a table scan", noAuthor, false, false}, {"an analytic table scan", noAuthor, true, true},
			{"an analytic index scan", newest, true, false},
		} {
			req := c.request(t, test.build, 7)
			if req.Analytic = test.analytic; run(t, s, req).GetLarge() != test.large {
				t.Errorf("%s, %s: large is not %v", tier, test.name, test.large)
			}
		}
		c.FlushTable(c.tables[messages])
	}
}

// The queue has one turn. While the first stream is in Send, a second one runs from start to end.
func TestAStreamKeepsItsSnapshotAndNoTurnWhileItSends(t *testing.T) {
	c := newChat(t, 50, false)
	queue := longwork.Of(1)
	s, req := c.server(t, fragment.Config{Long: queue}), c.request(t, allMessages, 0)
	req.ColumnNames = []string{"id"}
	var first, second client
	first.received = func() {
		if len(first.messages) == 2 {
			c.Delete(c.tables[messages], []datum.Datum{datum.Int(4999)})
			c.FlushTable(c.tables[messages])
			check(t, s.StreamPlan(t.Context(), req, &second))
		}
	}
	check(t, s.StreamPlan(t.Context(), req, &first))
	if rows, name := first.rows(t); rows != 5000 || name != "id" {
		t.Errorf("the first stream has %d rows and a column %q, want 5000 and id", rows, name)
	}
	if rows, _ := second.rows(t); rows != 4999 {
		t.Errorf("the second stream has %d rows, want 4999", rows)
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(queue.Metrics("storage")[1])
	families, err := registry.Gather()
	if check(t, err); families[0].GetMetric()[0].GetCounter().GetValue() != 0 {
		t.Error("a stream has waited for its turn")
	}
}

func TestAStreamEndsWhenItIsCancelled(t *testing.T) {
	c := newChat(t, 50, false)
	s := c.server(t, fragment.Config{Long: longwork.Of(1)})
	ctx, cancel := context.WithCancel(t.Context())
	if err := s.StreamPlan(ctx, c.request(t, noPairs, 0), &client{received: cancel}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancellation", err)
	}
}

func TestSortingIsChargedToTheBudget(t *testing.T) {
	c := newChat(t, 50, false)
	s := c.server(t, fragment.Config{Memory: budget.Limits{Statement: 1 << 20}})
	sorted := func(limit int64) shape {
		return func(b *builder) (*tree.Node, []*tree.Expr) {
			n, m := b.scan(messages, text)
			return last(n, text, limit), m
		}
	}
	check(t, s.StreamPlan(t.Context(), c.request(t, sorted(100), 0), &client{}))
	if err := s.StreamPlan(t.Context(), c.request(t, sorted(5000), 0), &client{}); !dberr.Is(err, dberr.LimitExceeded) {
		t.Errorf("got %v, want LimitExceeded", err)
	}
	if used := gauge(t, s, memoryGauge); used != 0 {
		t.Errorf("%v bytes are still in use", used)
	}
}

func TestThePlanCacheIsBounded(t *testing.T) {
	const limit = 256 << 10
	c := newChat(t, 1, false)
	s, req := c.server(t, fragment.Config{CacheBytes: limit}), c.request(t, byKey, 1)
	for i := range byte(50) {
		req.PlanId = []byte{i}
		run(t, s, req)
		if size := gauge(t, s, cacheGauge); size == 0 || size > limit {
			t.Fatalf("the cache has %v bytes after plan %d", size, i)
		}
	}
	if s.Forget(); gauge(t, s, cacheGauge) != 0 {
		t.Error("the cache is not empty after Forget")
	}
}

func TestAnExecutionWithALargePolicyIsNotKept(t *testing.T) {
	c := newChat(t, 1, false)
	s, req := c.server(t, fragment.Config{}), c.request(t, byKey, 1)
	sizeAfter := func(literalBytes int) float64 {
		req.Tables[0].Policy = predicate.Call("<", predicate.Column(text), predicate.Literal(datum.Text(strings.Repeat("z", literalBytes))))
		run(t, s, req)
		return gauge(t, s, cacheGauge)
	}
	if small, large := sizeAfter(10), sizeAfter(100<<10); large >= small {
		t.Errorf("the cache has %v bytes after a small policy and %v after a large one; want the execution dropped", small, large)
	}
}
