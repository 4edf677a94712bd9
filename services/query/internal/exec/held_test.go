package exec

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/services/query/internal/engine"
)

// More clients than the engine has connections ask for a large result and read nothing. Another account is served
// meanwhile, and every one of them gets all its rows in the end.
func TestSlowClientsLeaveEngineConnectionsFree(t *testing.T) {
	const clients, rowCount, connections = 20, 6000, 16
	table := &catalog.Table{ID: 1, Namespace: "app", Name: "notes", Kind: catalog.UserTable, SchemaVersion: 1, Columns: []catalog.Column{
		{ID: 1, Name: "id", Type: typed(catalog.BigInt), PrimaryKey: true, NotNull: true}, {ID: 2, Name: "body", Type: typed(catalog.Text)}}}
	f := start(t, memory.DefaultAllocator, table)
	eng, err := engine.New(engine.Config{Connections: connections, StatementTimeout: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := eng.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	f.Engine, f.Force, f.held = eng, ForceDuckDB, newHeldConnections(connections)
	for i := range rowCount {
		for _, user := range []string{"alice", "bob"} {
			f.put(t, table, user, datum.Int(int64(i)), datum.Text(strings.Repeat("x", 300)))
		}
	}
	f.env.Streamed = true
	const large = "SELECT body FROM notes ORDER BY length(body), id DESC"
	// open skips the check for congestion, which all statements of a burst have passed.
	open := func(user, sql string) func() Rows {
		env, state := f.env, f.Catalog.State()
		env.Identity.UserID = user
		p, err := f.prepare(t.Context(), state, &env, parse(t, sql))
		if err != nil {
			t.Fatal(err)
		}
		rows, err := f.openLocal(t.Context(), state, &env, f.columnar(t.Context(), p).variant, nil)
		if err != nil {
			t.Fatal(err)
		}
		return func() Rows {
			if first, err := rows.Next(t.Context()); err != nil {
				t.Error(err)
			} else {
				first.Release()
			}
			return rows
		}
	}
	readRest := func(rows Rows, want int) {
		defer rows.Release()
		if got, err := readAll(t.Context(), rows); len(got) != want || err != nil {
			t.Errorf("%d rows after the first batch, want %d: %v", len(got), want, err)
		}
	}
	opened := make(chan Rows, clients)
	for range clients {
		begin := open("alice", large)
		go func() { opened <- begin() }()
	}
	var unread []Rows
	for range f.held.accountMax {
		unread = append(unread, <-opened)
	}

	readRest(open("bob", "SELECT sum(id) FROM notes")(), 0)
	readRest(open("bob", large)(), rowCount-firstBatchRows)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if f.held.wait(ended, "alice") == nil || len(opened) > 0 {
		t.Error("one account holds more than its share")
	}

	for i := range clients {
		if i >= len(unread) {
			unread = append(unread, <-opened)
		}
		readRest(unread[i], rowCount-firstBatchRows)
	}
	if f.held.total != 0 {
		t.Errorf("%d connections are still counted", f.held.total)
	}
}

func TestHeldConnectionsOfAllAccounts(t *testing.T) {
	h := newHeldConnections(16)
	for _, c := range []struct {
		account string
		want    int
	}{{"alice", 12}, {"bob", 2}, {"eve", 0}} {
		got := 0
		for h.try(c.account) == nil {
			got++
		}
		if got != c.want {
			t.Errorf("%s holds %d connections, want %d", c.account, got, c.want)
		}
	}
}
