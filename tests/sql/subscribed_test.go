package sqltest

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/coder/websocket"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	kalamv1 "github.com/kalamdb/kalamdb-go/proto/kalam/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/tests/client"
	"github.com/kalamdb/kalamdb-go/tests/cluster"
)

// keptPatience is how long a test waits for a result that must come.
const keptPatience = 15 * time.Minute

const keptPassword = "a long password 1"

// keptQueries are subscribed to, and asked for as SELECTs.
var keptQueries = []string{
	"SELECT COUNT(*) FROM app.orders",
	"SELECT COUNT(*) AS open, SUM(qty) AS pieces, AVG(qty) AS mean FROM app.orders WHERE product <> 'tea'",
	"SELECT product, COUNT(*) AS n, COUNT(qty) AS known, SUM(price) AS total, MIN(price) AS low, MAX(price) AS high, AVG(price) AS mean FROM app.orders GROUP BY product",
	"SELECT product, qty AS pieces, SUM(weight) AS kg, AVG(weight) AS mean, COUNT(DISTINCT price) AS prices FROM app.orders GROUP BY 1, pieces",
	"SELECT MIN(at) AS since, MAX(at) AS until, MIN(product) AS first_product, MAX(day) AS last_day, MIN(qty) AS least, MAX(at_utc) AS utc FROM app.orders",
	"SELECT date_trunc('hour', at) AS hour, COUNT(*) FILTER (WHERE qty > 2) AS many, SUM(qty + 1) AS n FROM app.orders GROUP BY date_trunc('hour', at)",
	"SELECT id, product, price FROM app.orders ORDER BY price DESC, product LIMIT 7",
	"SELECT product, weight FROM app.orders WHERE qty > 1 ORDER BY weight NULLS FIRST LIMIT 40",
	"SELECT * FROM app.orders LIMIT 3",
	"SELECT initcap(product) AS name, COUNT(*) AS n FROM app.orders WHERE 't' = ANY (string_to_array(product, NULL)) OR qty & 1 = 1 GROUP BY 1",
	"SELECT COUNT(*) FILTER (WHERE current_user = 'ann' AND qty > 1) AS mine FROM app.orders",
}

// follower is a subscription's client: it has a copy of the result, and changes it only as it is told.
type follower struct {
	sql     string
	as      catalog.Identity
	stream  kalamv1.KalamService_SubscribeClient
	columns []catalog.Column
	rows    map[string]string // by key
}

func follow(ctx context.Context, t *testing.T, c *client.Client, sql string) *follower {
	t.Helper()
	stream, err := c.RPC.Subscribe(ctx, &kalamv1.SubscribeRequest{Sql: sql})
	if err != nil {
		t.Fatal(err)
	}
	f := &follower{sql: sql, as: catalog.Identity{UserID: "ann", Role: catalog.RoleUser}, stream: stream, rows: map[string]string{}}
	for more := true; more; {
		ev, err := stream.Recv()
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		if r := ev.GetInitialRows(); r != nil {
			more = r.GetHasMore()
		}
		f.apply(t, ev)
	}
	return f
}

// apply does what an event says; what is impossible is an error.
func (f *follower) apply(t *testing.T, ev *kalamv1.SubscribeResponse) {
	t.Helper()
	if ev.GetAck().GetReset_() { // the whole result comes again, as after a live node that stood still
		clear(f.rows)
	}
	if r := ev.GetInitialRows(); r != nil {
		f.columns = f.each(t, r.GetArrowIpc(), func(key, row string) { f.rows[key] = row })
	}
	ch := ev.GetChange()
	f.each(t, ch.GetOldArrowIpc(), func(key, _ string) {
		if _, there := f.rows[key]; !there {
			t.Errorf("%s: %s of %q, which is not there", f.sql, ch.GetKind(), key)
		}
		delete(f.rows, key)
	})
	f.each(t, ch.GetArrowIpc(), func(key, row string) {
		if _, there := f.rows[key]; there {
			t.Errorf("%s: %s of %q, which is there", f.sql, ch.GetKind(), key)
		}
		f.rows[key] = row
	})
}

// each reads rows, without _seq and what was only sent as a key.
func (f *follower) each(t *testing.T, ipc []byte, do func(key, row string)) []catalog.Column {
	if len(ipc) == 0 {
		return nil
	}
	schema, batches, err := rowbatch.Decode(memory.DefaultAllocator, ipc, answerBytesMax)
	if err != nil {
		t.Fatal(err)
	}
	columns := rowbatch.ColumnsOf(schema)
	for _, b := range batches {
		for i := range int(b.NumRows()) {
			var key, row []string
			for n, c := range columns {
				cell := exactCell(c, rowbatch.DatumAt(b.Column(n), i, c.Type))
				if c.PrimaryKey {
					key = append(key, cell)
				}
				row = append(row, cell)
			}
			do(strings.Join(key, "|"), strings.Join(row[:len(row)-1], "|"))
		}
		b.Release()
	}
	return columns[:len(columns)-1]
}

// exactCell writes floats with the digits that a sum in any order has.
func exactCell(c catalog.Column, d datum.Datum) string {
	if d.Kind() == datum.KindFloat {
		return fmt.Sprintf("%.12g", d.AsFloat())
	}
	return cellText(c, d)
}

// settle reads until the copy is what the SELECT answers now.
func (f *follower) settle(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	answer := run(t, c, f.as, f.sql)
	schema, batches, err := rowbatch.Decode(memory.DefaultAllocator, answer.GetArrowIpc(), answerBytesMax)
	if err != nil {
		t.Fatal(err)
	}
	columns, want := rowbatch.ColumnsOf(schema), []string{}
	if len(columns) > len(f.columns) {
		columns = columns[:len(f.columns)] // SELECT * shows system columns
	}
	for i, col := range columns {
		if got := f.columns[i]; got.Name != col.Name || got.Type != col.Type {
			t.Errorf("%s: column %s %s, and a SELECT has %s %s", f.sql, got.Name, got.Type, col.Name, col.Type)
		}
	}
	for _, b := range batches {
		for i := range int(b.NumRows()) {
			var row []string
			for n, col := range columns {
				row = append(row, exactCell(col, rowbatch.DatumAt(b.Column(n), i, col.Type)))
			}
			want = append(want, strings.Join(row, "|"))
		}
		b.Release()
	}
	slices.Sort(want)
	for {
		got := []string{}
		for _, row := range f.rows {
			cells := strings.Split(row, "|")
			got = append(got, strings.Join(cells[:len(columns)], "|")) // the key may stand behind them
		}
		if slices.Sort(got); slices.Equal(got, want) {
			return
		}
		ev, err := f.stream.Recv()
		if err != nil {
			t.Fatalf("%s: %v\ngot  %q\nwant %q", f.sql, err, got, want)
		}
		f.apply(t, ev)
	}
}

// orders makes the table of these tests, and an account that has rows of it.
func orders(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	ordersOf(t, c, "USER", "")
}

func ordersOf(t *testing.T, c *cluster.Cluster, kind, spread string) {
	t.Helper()
	asRoot(t, c, `CREATE NAMESPACE app; CREATE `+kind+` TABLE app.orders (id INT PRIMARY KEY, product TEXT, qty SMALLINT, price DECIMAL(10,2), weight DOUBLE,
		at TIMESTAMP, at_utc DATETIME, day DATE) `+spread+`; CREATE USER 'ann' WITH PASSWORD '`+keptPassword+`' ROLE user`)
}

// change writes some rows: new ones, others, and none any more.
func change(t *testing.T, c *cluster.Cluster, rnd *rand.Rand, first, last int) {
	ann := catalog.Identity{UserID: "ann", Role: catalog.RoleUser}
	value := func(text string) string {
		if rnd.IntN(8) == 0 {
			return "NULL"
		}
		return text
	}
	id := first + rnd.IntN(last-first)
	product := value([]string{"'tea'", "'milk'", "'bread'"}[rnd.IntN(3)])
	qty, price, weight := value(fmt.Sprint(rnd.IntN(6))), value(fmt.Sprintf("%d.%02d", rnd.IntN(50), rnd.IntN(100))), value(fmt.Sprint(rnd.Float64()*100))
	at := value(fmt.Sprintf("TIMESTAMP '2026-01-02 %02d:%02d:00'", rnd.IntN(4), rnd.IntN(60)))
	switch rnd.IntN(5) {
	case 0:
		run(t, c, ann, fmt.Sprint("DELETE FROM orders WHERE id = ", id))
	case 1:
		run(t, c, ann, fmt.Sprintf("UPDATE orders SET product = %s, price = %s, qty = %s WHERE id BETWEEN %d AND %d", product, price, qty, id, min(id+3, last-1)))
	default:
		run(t, c, ann, fmt.Sprintf("INSERT INTO orders VALUES (%d, %s, %s, %s, %s, %s, %[6]s, %[6]s::DATE) ON CONFLICT DO NOTHING", id, product, qty, price, weight, at))
	}
}

// TestSubscribedResultsEqualTheAnswer: whatever is written, by several at once and while rows move to segments, the copies of
// clients are what SELECT answers, with its names and types.
func TestSubscribedResultsEqualTheAnswer(t *testing.T) {
	t.Run("one partition", func(t *testing.T) { subscribedResults(t, "USER", "") })
	t.Run("eight partitions", func(t *testing.T) { subscribedResults(t, "SHARED", "PARTITION BY HASH (id) PARTITIONS 8") })
}

func subscribedResults(t *testing.T, kind, spread string) {
	c := withGateway(t)
	ordersOf(t, c, kind, spread)
	ann := catalog.Identity{UserID: "ann", Role: catalog.RoleUser}
	run(t, c, ann, `INSERT INTO orders SELECT i, CASE i % 4 WHEN 0 THEN 'tea' WHEN 1 THEN 'milk' WHEN 2 THEN 'bread' END, i % 5, i / 7.0, i / 3.0::DOUBLE,
		TIMESTAMP '2026-01-02 01:00:00', NULL, NULL FROM generate_series(0, 99) AS g(i)`)
	ctx, cancel := context.WithTimeout(t.Context(), keptPatience)
	defer cancel()
	conn, err := client.Dial(c.Gateway.GRPCAddr().String(), "ann", keptPassword)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	var all []*follower
	for _, sql := range keptQueries {
		if spread != "" { // rows of several partitions that are equal in the order come in any
			sql = strings.Replace(strings.Replace(sql, "product LIMIT", "product, id LIMIT", 1), "FIRST LIMIT", "FIRST, id LIMIT", 1)
		}
		all = append(all, follow(ctx, t, conn, sql))
	}
	for round := range 3 {
		var writers sync.WaitGroup
		for w := range 3 {
			writers.Go(func() {
				rnd := rand.New(rand.NewPCG(uint64(round), uint64(w)))
				for range 20 {
					change(t, c, rnd, 40*w, 40*(w+1))
				}
			})
		}
		if round%2 == 1 {
			c.Flush(t)
		}
		writers.Wait()
		for _, f := range all {
			f.settle(t, c)
		}
	}
	run(t, c, ann, "DELETE FROM orders WHERE id >= 0")
	for _, f := range all {
		f.settle(t, c)
	}
}

// socket opens a WebSocket as ann.
func socket(ctx context.Context, t *testing.T, c *cluster.Cluster, path string) (send func(string), next func() map[string]any) {
	t.Helper()
	req := http.Request{Header: http.Header{}}
	req.SetBasicAuth("ann", keptPassword)
	conn, _, err := websocket.Dial(ctx, "ws://"+c.Gateway.HTTPAddr().String()+path, &websocket.DialOptions{HTTPHeader: req.Header})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.CloseNow() })
	send = func(text string) {
		if err := conn.Write(ctx, websocket.MessageText, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	next = func() map[string]any {
		t.Helper()
		_, frame, err := conn.Read(ctx)
		if err != nil {
			t.Fatal(err)
		}
		var m map[string]any
		if err := json.Unmarshal(frame, &m); err != nil {
			t.Fatalf("%q: %v", frame, err)
		}
		return m
	}
	return send, next
}

// TestACountOverBothSockets: the frames are those of any subscription; a client that comes back with a position gets the
// present result and is told that it replaces what it had.
func TestACountOverBothSockets(t *testing.T) {
	c := withGateway(t)
	orders(t, c)
	ctx, cancel := context.WithTimeout(t.Context(), keptPatience)
	defer cancel()
	ann := catalog.Identity{UserID: "ann", Role: catalog.RoleUser}
	run(t, c, ann, "INSERT INTO orders (id, product) VALUES (1, 'tea'), (2, 'milk')")
	const sql = "SELECT COUNT(*) AS n FROM app.orders WHERE product = 'tea'"
	send, next := socket(ctx, t, c, "/v1/ws?compress=false")
	send(`{"type":"subscribe","subscription":{"id":"s1","sql":"` + sql + `","options":{}}}`)
	if ack := next(); ack["type"] != "subscription_ack" || ack["reset"] != nil || fmt.Sprint(ack["schema"]) != "[map[data_type:BigInt index:0 name:n]]" {
		t.Errorf("acknowledged with %v", ack)
	}
	cell := func(m map[string]any, list string) any {
		rows, _ := m[list].([]any)
		if len(rows) != 1 {
			t.Fatalf("got %v, want one row in %s", m, list)
		}
		return rows[0].(map[string]any)["n"]
	}
	if first := next(); cell(first, "rows") != "1" {
		t.Errorf("began with %v", first)
	}
	seedSend, seedNext := socket(ctx, t, c, "/ws")
	seedSend(`{"subscriptions":[{"query_id":"q1","sql":"` + sql + `"}]}`)
	if ack := seedNext(); ack["type"] != "subscribed" {
		t.Errorf("acknowledged with %v", ack)
	}
	run(t, c, ann, "INSERT INTO orders (id, product) VALUES (3, 'bread')") // changes nothing
	run(t, c, ann, "UPDATE orders SET product = 'tea' WHERE id = 2")
	if m := next(); m["change_type"] != "update" || cell(m, "rows") != "2" || cell(m, "old_values") != "1" {
		t.Errorf("got %v", m)
	}
	if m := seedNext(); m["type"] != "UPDATE" || fmt.Sprint(m["data"], m["old_values"]) != "map[n:2] map[n:1]" {
		t.Errorf("got %v", m)
	}
	send(`{"type":"subscribe","subscription":{"id":"s2","sql":"` + sql + `","options":{"from":1}}}`)
	if ack := next(); ack["type"] != "subscription_ack" || ack["reset"] != true {
		t.Errorf("resumed with %v", ack)
	}
	if first := next(); cell(first, "rows") != "2" {
		t.Errorf("began again with %v", first)
	}
}

// TestWhatCannotBeKeptSaysWhy: in words of its own for each reason.
func TestWhatCannotBeKeptSaysWhy(t *testing.T) {
	c := cluster.Start(t)
	orders(t, c)
	asRoot(t, c, "CREATE STREAM TABLE app.ticks (id INT PRIMARY KEY) TTL 60")
	for sql, why := range map[string]string{
		"SELECT count(*) FROM app.ticks":                                              "expire",
		"SELECT count(*) FROM app.orders WHERE at > NOW() - INTERVAL '1 day'":         "depends on the time",
		"SELECT date_trunc('day', NOW()) AS d, count(*) FROM app.orders GROUP BY 1":   "depends on the time",
		"SELECT product, count(*) FROM app.orders GROUP BY 1 HAVING count(*) > 1":     "HAVING",
		"SELECT DISTINCT product FROM app.orders":                                     "GROUP BY with the same columns",
		"SELECT id, row_number() OVER (ORDER BY id) FROM app.orders LIMIT 3":          "an expression in place of a column",
		"SELECT product, count(*) OVER () FROM app.orders GROUP BY product":           "window function",
		"SELECT id FROM app.orders ORDER BY id":                                       "without LIMIT",
		"SELECT id FROM app.orders ORDER BY id LIMIT 5 OFFSET 5":                      "OFFSET",
		"SELECT id FROM app.orders ORDER BY id + 1 LIMIT 5":                           "anything other than columns",
		"SELECT product, count(*) FROM app.orders GROUP BY 1 ORDER BY 2 DESC LIMIT 3": "LIMIT of groups",
		"SELECT count(*) FROM app.orders GROUP BY product":                            "SELECT list",
		"SELECT product, qty FROM app.orders GROUP BY product":                        "must appear in GROUP BY",
		"SELECT sum(qty) / count(*) AS mean FROM app.orders GROUP BY product":         "must appear in GROUP BY",
		"SELECT count(*), count(qty) FROM app.orders":                                 "name of its own",
		"SELECT sum(product) FROM app.orders":                                         "SUM of TEXT",
		"SELECT sum(DISTINCT qty) FROM app.orders":                                    "DISTINCT",
		"SELECT count(*) FROM app.orders a JOIN app.orders b ON a.id = b.id":          "JOIN",
	} {
		_, err := c.Query().PlanSubscription(t.Context(), &queryv1.PlanSubscriptionRequest{Sql: sql, Identity: catalog.IdentityToProto(alice)})
		if err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v", sql, err)
		}
	}
}
