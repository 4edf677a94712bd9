package wirestest

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/kalamdb/kalamdb-go/services/gateway"
	"github.com/kalamdb/kalamdb-go/tests/cluster"
)

// The rows of open cursors count against a memory budget of the connection, the account and the gateway.
func TestPostgresCursorsHaveAMemoryBudget(t *testing.T) {
	g := gateway.Defaults()
	g.Auth.JWTSecret, g.RateLimit.PGSessionBytesMax = "a secret of this test, long enough", 48<<20
	at := cluster.Start(t, cluster.Gateway(g))
	run(t, at, "root", "CREATE NAMESPACE app")
	for _, user := range []string{"alice", "bob", "eve"} {
		run(t, at, "root", "CREATE USER "+user+" WITH PASSWORD '"+password+"' ROLE user")
	}
	fillCursors := func(c *pgx.Conn) (opened int) {
		t.Helper()
		check(t, c, `BEGIN; SAVEPOINT empty -> BEGIN; SAVEPOINT T`)
		for ; opened < 31; opened++ {
			_, err := c.Exec(t.Context(), fmt.Sprintf("DECLARE c%d CURSOR FOR SELECT repeat('x', 1000000) FROM generate_series(1, 6); MOVE 1 IN c%[1]d", opened))
			if state(err) == "53200" {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		return opened
	}
	var conns []*pgx.Conn
	for i, user := range []string{"alice", "alice", "alice", "bob", "bob", "eve"} {
		conns = append(conns, connect(t, at, user))
		if n, want := fillCursors(conns[i]), []int{2, 2, 0, 2, 2, 1}[i]; n != want {
			t.Errorf("connection %d, of %s, opened %d cursors, want %d", i, user, n, want)
		}
	}
	eve := conns[len(conns)-1]
	check(t, eve, `
		ROLLBACK TO empty -> ROLLBACK T
		DECLARE small CURSOR FOR SELECT 1; FETCH small -> DECLARE CURSOR; 1, FETCH 1 T
		ROLLBACK -> ROLLBACK I`)
	check(t, conns[0], `ROLLBACK TO empty -> ROLLBACK T`)
	if n := fillCursors(eve); n != 2 {
		t.Errorf("%d cursors fit after two were closed", n)
	}
}

// Clients that ask for a huge result and read nothing do not keep other users waiting.
func TestPostgresClientsThatDoNotRead(t *testing.T) {
	at := start(t)
	run(t, at, "root", "CREATE USER bob WITH PASSWORD '"+password+"' ROLE user")
	var stalled []*pgproto3.Frontend
	for range 20 {
		f := connect(t, at, "alice").PgConn().Frontend()
		f.Send(&pgproto3.Query{String: "SELECT repeat('x', 200) FROM generate_series(1, 2000000) a, generate_series(1, 2000000) b"})
		if err := f.Flush(); err != nil {
			t.Fatal(err)
		}
		stalled = append(stalled, f)
	}
	bob := connect(t, at, "bob")
	check(t, bob, `SET statement_timeout = '20s' -> SET I`)
	for _, f := range stalled { // Each statement has started when its first row arrives.
		check(t, bob, `SELECT sum(n) FROM generate_series(1, 3) n -> 6, SELECT 1 I`)
		for started := false; !started && !t.Failed(); {
			msg, err := f.Receive()
			if err != nil {
				t.Fatal(err)
			}
			_, started = msg.(*pgproto3.DataRow)
		}
		if t.Failed() {
			return
		}
	}
	check(t, bob, `SELECT sum(n) FROM generate_series(1, 3) n -> 6, SELECT 1 I`)
}
