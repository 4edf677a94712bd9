package wirestest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/coder/websocket"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	kalamv1 "github.com/kalamdb/kalamdb-go/proto/kalam/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	clienttest "github.com/kalamdb/kalamdb-go/tests/client"
	"github.com/kalamdb/kalamdb-go/tests/cluster"
)

// edges has a column of every type, and values that are easily changed on the way. They are written as SQL's quoted literals.
var edges = []struct {
	column string
	values []string
}{
	{"b BOOLEAN", []string{"true", "false"}},
	{"si SMALLINT", []string{"-32768", "32767", "0"}},
	{"i INT", []string{"-2147483648", "2147483647"}},
	{"n BIGINT", []string{"-9223372036854775808", "9223372036854775807", "9007199254740993"}},
	{"f FLOAT", []string{"0.1", "-0", "3.4028235e38", "1e-45", "16777217", "NaN", "Infinity", "-Infinity"}},
	{"d DOUBLE", []string{"0.1", "-0", "0.30000000000000004", "1.7976931348623157e308", "5e-324", "1e20", "123456789012345678", "-1e21", "NaN", "Infinity", "-Infinity"}},
	{"wide DECIMAL(38,10)", []string{"9999999999999999999999999999.9999999999", "-0.0000000001", "1234567890123.4567", "0"}},
	{"money DECIMAL(18,2)", []string{"12345678901234.56", "-9999999999999999.99", "0.10"}},
	{"whole DECIMAL(38,0)", []string{"99999999999999999999999999999999999999", "-9223372036854775809", "7"}},
	{"num NUMERIC", []string{"12345678901234567890.123456789012345678", "-0.000000000000000001", "7"}},
	{"t TEXT", []string{"", " ", `it's "quoted"`, `back\slash \\ \x41 \101`, "line\nbreak\r\n\ttab", "\x01\x1f\x7f", "👩‍👩‍👧‍👦 é \u2028 \ufeff", "$1", "NULL", "null", "dGVzdA==", `{"a":1}`, "[1,2]"}},
	{"bs BYTES", []string{`\x`, `\x00`, `\xff00ff`, `\x74657374`, `\x5c78`, `\x000102030405060708090a0b0c0d0e0f101112`}},
	{"j JSON", []string{"null", "true", "12345678901234567890123", "1e400", `"text"`, `"\"\\x\u00e9😀"`, "[]", "[1, 2]", "{}", `{"b": 1, "a": [1, null, {"$1": "'"}]}`, " 7 "}},
	{"ts TIMESTAMP", []string{"1969-12-31 23:59:59.999999", "0001-01-01 00:00:00", "9999-12-31 23:59:59.999999", "200000-02-29 00:00:00", "0044-03-15 12:00:00 BC", "2026-12-22 01:02:03"}},
	{"tz TIMESTAMPTZ", []string{"1969-12-31 23:59:59.999999+00", "2026-12-22 01:02:03.5+05:30"}},
	{"da DATE", []string{"1969-12-31", "0001-01-01", "9999-12-31", "200000-02-29", "0044-03-15 BC"}},
	{"ti TIME", []string{"00:00:00", "23:59:59.999999", "12:00:00.1"}},
	{"u UUID", []string{"00000000-0000-0000-0000-000000000000", "ffffffff-ffff-ffff-ffff-ffffffffffff", "0190b5c0-7e7a-7cc3-98c4-dc0c0c07398f"}},
	{"e EMBEDDING(3)", []string{"[0.1,-2,3.4e38]", "[0,0,0]", "[1,2,255]", "[1e-45,300,-0]"}},
	{"m app.mood", []string{"sad", "", `"it's" [1]`}},
	{"ms app.mood[]", []string{"{sad,NULL,sad}", "{}", `{""}`}},
	{"bools BOOLEAN[]", []string{"{t,f,NULL}"}},
	{"ns BIGINT[]", []string{"{}", "{NULL}", "{9007199254740993,-9223372036854775808}"}},
	{"fs FLOAT[]", []string{"{0.1,NaN,-Infinity}"}},
	{"moneys DECIMAL(20,2)[]", []string{"{123456789012345678.90,0.10}"}},
	{"texts TEXT[]", []string{`{"",NULL,"NULL","a,b","\"\\","{}","[1]",dGVzdA==}`}},
	{"blobs BYTES[]", []string{`{"\\x","\\x5c78ff",NULL,"\\x74657374"}`}},
	{"js JSONB[]", []string{`{"null",NULL,"\"text\"","[1, 2]","{\"a\": 1}"}`}},
	{"tzs TIMESTAMPTZ[]", []string{`{"1969-12-31 23:59:59.999999+00","2026-12-22 01:02:03.5+05:30"}`}},
	{"das DATE[]", []string{"{1969-12-31,9999-12-31}"}},
	{"tis TIME[]", []string{"{23:59:59.999999,00:00}"}},
	{"us UUID[]", []string{"{0190b5c0-7e7a-7cc3-98c4-dc0c0c07398f,NULL}"}},
}

// doors are the ways in which a client reads rows and writes them back. Each copies app.src to the table named.
var doors = map[string]func(*testing.T, *cluster.Cluster, string){
	"REST": func(t *testing.T, at *cluster.Cluster, to string) {
		answer := post(t, at, "/v1/api/sql", `{"sql":"SELECT * FROM app.src"}`)
		result := answer["results"].([]any)[0].(map[string]any)
		var columns []string
		for _, c := range result["schema"].([]any) {
			columns = append(columns, c.(map[string]any)["name"].(string))
		}
		for _, row := range result["rows"].([]any) {
			writeBack(t, at, "/v1/api/sql", to, columns, row.([]any))
		}
	},
	"REST of the seed": func(t *testing.T, at *cluster.Cluster, to string) {
		for _, row := range post(t, at, "/api/sql", `{"sql":"SELECT * FROM app.src"}`)["results"].([]any) {
			writeObject(t, at, "/api/sql", to, row.(map[string]any))
		}
	},
	"WebSocket": func(t *testing.T, at *cluster.Cluster, to string) {
		c := &client{rows: map[string]string{}}
		c.connect(t, at)
		c.say(`{"type":"subscribe","subscription":{"id":"s","sql":"SELECT * FROM app.src","options":{}}}`)
		c.hear("subscription_ack")
		for _, row := range c.hear("initial_data_batch")["rows"].([]any) {
			writeObject(t, at, "/v1/api/sql", to, row.(map[string]any))
		}
	},
	"WebSocket, MessagePack": func(t *testing.T, at *cluster.Cluster, to string) {
		token := post(t, at, "/v1/api/auth/login", `{"user":"alice","password":"`+password+`"}`)["access_token"]
		s := dial(t, at, "/v1/ws")
		s.say(`{"type":"authenticate","method":"jwt","token":%q,"protocol":{"serialization":"msgpack","compression":"none"}}`, token)
		s.hear("auth_success") // what follows is binary
		ask, err := msgpack.Marshal(map[string]any{"type": "subscribe", "subscription": map[string]any{"id": "s", "sql": "SELECT * FROM app.src", "options": map[string]any{}}})
		if err == nil {
			err = s.conn.Write(t.Context(), websocket.MessageBinary, ask)
		}
		var batch struct {
			Type string           `msgpack:"type"`
			Rows []map[string]any `msgpack:"rows"`
		}
		for err == nil && batch.Type != "initial_data_batch" {
			var frame []byte
			if _, frame, err = s.conn.Read(t.Context()); err == nil {
				err = msgpack.Unmarshal(frame, &batch)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range batch.Rows {
			writeObject(t, at, "/v1/api/sql", to, row)
		}
	},
	"WebSocket of the seed": func(t *testing.T, at *cluster.Cluster, to string) {
		token := post(t, at, "/v1/api/auth/login", `{"user":"alice","password":"`+password+`"}`)["access_token"]
		s := dial(t, at, fmt.Sprint("/ws?token=", token))
		s.say(`{"subscriptions":[{"query_id":"a","sql":"SELECT * FROM app.src","options":{"last_rows":1000}}]}`)
		s.hear("subscribed")
		for _, row := range s.hear("initial_data")["rows"].([]any) {
			writeObject(t, at, "/api/sql", to, row.(map[string]any))
		}
	},
	"gRPC":       copyByGRPC,
	"Flight SQL": copyByFlight,
}

func writeObject(t *testing.T, at *cluster.Cluster, path, to string, row map[string]any) {
	t.Helper()
	var columns []string
	var values []any
	for name, v := range row {
		columns, values = append(columns, name), append(values, v)
	}
	writeBack(t, at, path, to, columns, values)
}

// writeBack sends the values as they came, as parameters.
func writeBack(t *testing.T, at *cluster.Cluster, path, to string, columns []string, values []any) {
	t.Helper()
	var names, marks []string
	var params []any
	for i, name := range columns {
		if strings.HasPrefix(name, "_") {
			continue // the server's own
		}
		params = append(params, values[i])
		names, marks = append(names, name), append(marks, fmt.Sprint("$", len(params)))
	}
	body, err := json.Marshal(map[string]any{"params": params,
		"sql": fmt.Sprintf("INSERT INTO app.%s (%s) VALUES (%s)", to, strings.Join(names, ","), strings.Join(marks, ","))})
	if err != nil {
		t.Fatal(err)
	}
	post(t, at, path, string(body))
}

func copyByGRPC(t *testing.T, at *cluster.Cluster, to string) {
	c, err := clienttest.Dial(at.Gateway.GRPCAddr().String(), "alice", password)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	resp, err := c.RPC.Execute(t.Context(), &kalamv1.ExecuteRequest{Sql: "SELECT * FROM app.src"})
	if err != nil {
		t.Fatal(err)
	}
	w, err := c.RPC.Write(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Send(&kalamv1.WriteRequest{NamespaceId: "app", Table: to, Rows: &kalamv1.WriteRequest_ArrowIpc{ArrowIpc: resp.GetResults()[0].GetArrowIpc()}}); err != nil {
		t.Fatal(err)
	}
	if ack, err := w.Recv(); err != nil || ack.GetError() != nil {
		t.Fatal(err, ack.GetError())
	}
}

func copyByFlight(t *testing.T, at *cluster.Cluster, to string) {
	c, ctx := flightClient(t, at, "alice")
	info, err := c.Execute(ctx, "SELECT * FROM app.src")
	if err != nil {
		t.Fatal(err)
	}
	rows, err := c.DoGet(ctx, info.GetEndpoint()[0].GetTicket())
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Release()
	if _, err := c.ExecuteIngest(ctx, rows, &flightsql.ExecuteIngestOpts{Table: to, Schema: ptr("app"),
		TableDefinitionOptions: &flightsql.TableDefinitionOptions{IfNotExist: flightsql.TableDefinitionOptionsTableNotExistOptionFail,
			IfExists: flightsql.TableDefinitionOptionsTableExistsOptionAppend}}); err != nil {
		t.Fatal(err)
	}
}

func ptr[T any](v T) *T { return &v }

// TestValuesComeBackAsTheyWent: whatever a SELECT returns can be written back through the same door, and is equal.
func TestValuesComeBackAsTheyWent(t *testing.T) {
	const seed, rowCount = 1, 40
	columns := []string{"id BIGINT PRIMARY KEY"}
	for _, e := range edges {
		columns = append(columns, e.column)
	}
	at := startWith(t, `CREATE TYPE app.mood AS ENUM ('sad', '', '"it''s" [1]'); `+"CREATE USER TABLE app.src ("+strings.Join(columns, ", ")+")")
	random := rand.New(rand.NewPCG(seed, 0))
	for id := range rowCount {
		row := []string{fmt.Sprint(id)}
		for _, e := range edges {
			value := "NULL"
			if id < len(e.values) { // each at least once
				value = quote(e.values[id])
			} else if n := random.IntN(len(e.values) + 1); n < len(e.values) {
				value = quote(e.values[n])
			}
			row = append(row, value)
		}
		run(t, at, "alice", "INSERT INTO app.src VALUES ("+strings.Join(row, ", ")+")")
	}
	want := stored(t, at, "src")
	if want.NumRows() != rowCount {
		t.Fatalf("%d rows are stored", want.NumRows())
	}
	t.Run("short reads", func(t *testing.T) { shortReadsAreEqual(t, at) })
	n := 0
	for name, copyRows := range doors {
		n++
		to := fmt.Sprint("copy", n)
		run(t, at, "root", "CREATE USER TABLE app."+to+" ("+strings.Join(columns, ", ")+")")
		t.Run(name, func(t *testing.T) {
			copyRows(t, at, to)
			compare(t, stored(t, at, to), want)
		})
	}
}

// shortReadsAreEqual: the gateway gets the rows of a short read as JSON, and those within a transaction as Arrow. Clients see no difference.
func shortReadsAreEqual(t *testing.T, at *cluster.Cluster) {
	for _, sql := range []string{"SELECT * FROM app.src ORDER BY id", `SELECT t, id AS t, n AS "a""b" FROM app.src ORDER BY id DESC LIMIT 3`, "SELECT t FROM app.src WHERE id = -1",
		"SELECT count(*) FROM app.src", `SELECT 1, 9007199254740993, 1.50, 'it''s "quoted"', true, NULL AS nothing, 1e300`} {
		for _, path := range []string{"/v1/api/sql", "/api/sql"} {
			ask := func(sql string) any {
				body, err := json.Marshal(map[string]string{"sql": sql})
				if err != nil {
					t.Fatal(err)
				}
				return post(t, at, path, string(body))["results"]
			}
			want := ask("BEGIN; " + sql + "; COMMIT").([]any)[1].(map[string]any)
			for range 2 { // its text is known the second time
				got := ask(sql)
				if path == "/api/sql" {
					got = map[string]any{"command": "SELECT", "results": got, "rows_affected": nil}
				} else {
					got = got.([]any)[0]
				}
				if !reflect.DeepEqual(got, any(want)) {
					t.Errorf("%s, %s:\n%v, within a transaction\n%v", path, sql, got, want)
				}
			}
		}
	}
}

func quote(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// stored reads a table past the gateway.
func stored(t *testing.T, at *cluster.Cluster, table string) arrow.RecordBatch {
	t.Helper()
	resp, err := at.Query().Execute(t.Context(), &queryv1.ExecuteRequest{Sql: "SELECT * FROM app." + table + " ORDER BY id",
		Identity: catalog.IdentityToProto(catalog.Identity{UserID: "alice", Role: catalog.RoleUser})})
	if err != nil || resp.GetError() != nil {
		t.Fatal(err, resp.GetError())
	}
	r, err := ipc.NewReader(bytes.NewReader(resp.GetResults()[0].GetArrowIpc()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Release)
	rec, err := r.Read()
	if err != nil {
		t.Fatal(err)
	}
	rec.Retain()
	t.Cleanup(rec.Release)
	if _, err := r.Read(); !errors.Is(err, io.EOF) {
		t.Fatalf("more than one batch: %v", err)
	}
	return rec
}

func compare(t *testing.T, got, want arrow.RecordBatch) {
	t.Helper()
	if got.NumRows() != want.NumRows() {
		t.Fatalf("%d rows of %d came back", got.NumRows(), want.NumRows())
	}
	for i, column := range want.Columns() {
		name := want.ColumnName(i)
		for row := range int(want.NumRows()) {
			a, b := array.NewSlice(got.Column(i), int64(row), int64(row)+1), array.NewSlice(column, int64(row), int64(row)+1)
			if !strings.HasPrefix(name, "_") && !array.ApproxEqual(a, b, array.WithNaNsEqual(true), array.WithAbsTolerance(0)) {
				t.Errorf("%s: %v went, %v came back", name, b, a)
			}
			a.Release()
			b.Release()
		}
	}
}
