package wirestest

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

const moodTable = `CREATE TYPE app.mood AS ENUM ('sad', 'ok', 'glad');
	CREATE USER TABLE app.diary (id INT PRIMARY KEY, m app.mood, ms app.mood[], tags VARCHAR(5)[], n BIGINT[], at TIMESTAMPTZ[], raw BYTES[])`

// diaryRow is a row of moodTable as a program has it.
type diaryRow struct {
	ID   int32
	M    string
	Ms   []string
	Tags []*string
	N    []int64
	At   []time.Time
	Raw  [][]byte
}

// A driver loads an enum from the catalog, and sends and receives its own slices in every mode and by COPY.
func TestDriversUseArraysAndEnums(t *testing.T) {
	c, ctx := connect(t, startWith(t, moodTable), "alice"), t.Context()
	for _, name := range []string{"mood", "_mood"} {
		loaded, err := c.LoadType(ctx, name)
		if err != nil {
			t.Fatal(name, err)
		}
		c.TypeMap().RegisterType(loaded)
	}
	row := diaryRow{M: "ok", Ms: []string{"glad", "sad"}, Tags: []*string{ptr(`a,"\`), nil, ptr("NULL"), ptr("")}, N: []int64{},
		At: []time.Time{time.UnixMicro(1_700_000_000_000_001)}, Raw: [][]byte{{0, '\\'}, {}}}
	values := func() []any { row.ID++; return []any{row.ID, row.M, row.Ms, row.Tags, row.N, row.At, row.Raw} }
	check := func(how string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", how, err)
		}
		rows, _ := c.Query(ctx, "SELECT id, m, ms, tags, n, at, raw FROM diary WHERE id = $1 AND m = $2 AND ms @> $3 AND m <> ALL ($3) AND tags = $4", row.ID, row.M, row.Ms, row.Tags)
		if got, err := pgx.CollectExactlyOneRow(rows, pgx.RowToStructByPos[diaryRow]); err != nil || !reflect.DeepEqual(got, row) {
			t.Errorf("%s: got %v, %v; want %v", how, got, err, row)
		}
	}
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
		_, err := c.Exec(ctx, "INSERT INTO diary VALUES ($1, $2, $3, $4, $5, $6, $7)", append([]any{mode}, values()...)...)
		check(mode.String(), err)
	}
	_, err := c.CopyFrom(ctx, pgx.Identifier{"diary"}, []string{"id", "m", "ms", "tags", "n", "at", "raw"}, pgx.CopyFromRows([][]any{values()}))
	check("binary COPY", err)
	for _, format := range []string{"text", "csv"} {
		var data bytes.Buffer
		row.ID++
		_, err := c.PgConn().CopyTo(ctx, &data, fmt.Sprintf("COPY (SELECT %d, m, ms, tags, n, at, raw FROM diary WHERE id = 1) TO STDOUT (FORMAT %s)", row.ID, format))
		if err == nil {
			_, err = c.PgConn().CopyFrom(ctx, &data, "COPY diary (id, m, ms, tags, n, at, raw) FROM STDIN (FORMAT "+format+")")
		}
		check(format+" COPY", err)
	}
	if _, err := c.PgConn().CopyFrom(ctx, strings.NewReader("99\tangry\n"), "COPY diary (id, m) FROM STDIN"); state(err) != "22P02" {
		t.Errorf("COPY of an unknown label: %v", err)
	}
}

// A live query filters by an enum's order and by elements, and goes on when the type changes.
func TestLiveQueriesOfArraysAndEnums(t *testing.T) {
	at := startWith(t, moodTable)
	run(t, at, "alice", "INSERT INTO app.diary (id, m, tags) VALUES (1, 'glad', '{a}'), (2, 'sad', '{a}'), (3, 'glad', '{b}')")
	c := &client{}
	c.connect(t, at)
	c.say(`{"type":"subscribe","subscription":{"id":"s","sql":"SELECT id, m, tags FROM app.diary WHERE m >= 'ok' AND 'a' = ANY (tags)","options":{}}}`)
	const described = "map[data_type:map[Enum:app.mood] index:1 labels:[sad ok glad] name:m]"
	if got := fmt.Sprint(c.hear("subscription_ack")["schema"].([]any)[1]); got != described {
		t.Errorf("the column is described as %s", got)
	}
	expect := func(kind, want string) {
		t.Helper()
		m := c.hear(kind)
		var got []string
		for _, row := range m["rows"].([]any) {
			r := row.(map[string]any)
			got = append(got, fmt.Sprintf("%v %v %v", r["id"], r["m"], r["tags"]))
		}
		if strings.Join(got, "; ") != want {
			t.Fatalf("got %v, want %s", m, want)
		}
	}
	expect("initial_data_batch", "1 glad [a]")
	run(t, at, "alice", "INSERT INTO app.diary (id, m, tags) VALUES (4, 'sad', '{a}'), (5, 'ok', '{NULL,a}')")
	expect("change", "5 ok [<nil> a]")
	run(t, at, "root", "ALTER TYPE app.mood ADD VALUE 'wild'")
	run(t, at, "alice", "INSERT INTO app.diary (id, m, tags) VALUES (6, 'wild', '{a}')")
	if got := fmt.Sprint(c.hear("schema_change")["schema"]); !strings.Contains(got, "labels:[sad ok glad wild]") {
		t.Errorf("the new columns are %s", got)
	}
	expect("change", "6 wild [a]")
	run(t, at, "root", "ALTER TYPE app.mood RENAME VALUE 'glad' TO 'fine'")
	run(t, at, "alice", "INSERT INTO app.diary (id, m, tags) VALUES (7, 'fine', '{a}')")
	c.hear("schema_change")
	expect("change", "7 fine [a]")
	run(t, at, "root", "ALTER TYPE app.mood RENAME VALUE 'ok' TO 'fair'") // which the query names
	run(t, at, "alice", "INSERT INTO app.diary (id) VALUES (8)")
	if m := c.hear("error"); m["sqlstate"] != "22P02" {
		t.Errorf("the subscription ends with %v", m)
	}
}
