package wirestest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// A statement whose result columns have changed fails in the way that makes drivers prepare it again.
func TestPostgresPreparedStatementAfterSchemaChange(t *testing.T) {
	at := start(t)
	fill(t, at, 1, 1)
	c := connect(t, at, "alice")
	texts := map[string]string{"short": "SELECT * FROM messages WHERE id = 1", "streamed": "SELECT m.* FROM messages m, generate_series(1, 2)",
		"write": "INSERT INTO messages (id) SELECT max(id) + 1 FROM messages RETURNING *", "same": "SELECT id FROM messages WHERE id = 1"}
	execute := func(name string) error { return c.PgConn().ExecPrepared(t.Context(), name, nil, nil, nil).Read().Err }
	for name, sql := range texts {
		if _, err := c.PgConn().Prepare(t.Context(), name, sql, nil); err != nil {
			t.Fatal(err)
		}
		if err := execute(name); err != nil {
			t.Fatal(err)
		}
	}
	run(t, at, "root", "ALTER TABLE app.messages DROP COLUMN room; ALTER TABLE app.messages ADD COLUMN author TEXT")
	for _, begin := range []string{"", "BEGIN"} {
		for name := range texts {
			session(t, c, begin)
			var e *pgconn.PgError
			switch err := execute(name); {
			case name == "same" && err != nil:
				t.Errorf("%s %s: %v", begin, name, err)
			case name != "same" && (!errors.As(err, &e) || e.Code != "0A000" || e.Routine != "RevalidateCachedQuery"):
				t.Errorf("%s %s: %v, %+v", begin, name, err, e)
			}
			session(t, c, "ROLLBACK")
		}
	}
	check(t, c, `
		SELECT count(*) FROM messages -> 2, SELECT 1 I
		EXECUTE short -> 0A000 I`)

	run(t, at, "root", "CREATE USER dora WITH PASSWORD '"+password+"' ROLE dba; CREATE NAMESPACE other; CREATE USER TABLE other.messages (id TEXT PRIMARY KEY)")
	check(t, connect(t, at, "dora"), `
		PREPARE p AS SELECT * FROM messages -> PREPARE I
		BEGIN -> BEGIN T
		ALTER TABLE messages ADD COLUMN late INT -> ALTER TABLE T
		EXECUTE p -> 0A000 E
		ROLLBACK -> ROLLBACK I
		EXECUTE p -> SELECT 0 I
		SET search_path TO other -> SET I
		EXECUTE p -> 0A000 I`)
}

// RESET returns to the values that the client connected with.
func TestPostgresResetKeepsConnectionOptions(t *testing.T) {
	at := start(t)
	c, err := pgx.Connect(t.Context(), address(at, "alice")+"?application_name=mine&options=-c%20default_transaction_read_only%3Don")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	for sql, tag := range map[string]string{"DISCARD ALL": "DISCARD ALL", "RESET ALL": "RESET", "RESET default_transaction_read_only": "RESET",
		"SET default_transaction_read_only TO DEFAULT": "SET"} {
		check(t, c, fmt.Sprintf(`
			SET default_transaction_read_only = off -> SET I
			DELETE FROM messages -> DELETE 0 I
			%s -> %s I
			INSERT INTO messages (id) VALUES (1) -> 25006 I
			SHOW application_name -> mine, SHOW I`, sql, tag))
		if got := c.PgConn().ParameterStatus("default_transaction_read_only"); got != "on" {
			t.Errorf("after %s the client was told %q", sql, got)
		}
	}
}

// ROLLBACK TO undoes the settings, cursors and transaction-level locks that came after the savepoint.
func TestPostgresRollbackToUndoesSessionState(t *testing.T) {
	at := start(t)
	c, other := connect(t, at, "alice"), connect(t, at, "alice")
	check(t, c, `
		BEGIN -> BEGIN T
		SET application_name = 'before' -> SET T
		DECLARE early CURSOR FOR SELECT 1 -> DECLARE CURSOR T
		SELECT pg_try_advisory_xact_lock(1) -> t, SELECT 1 T
		SAVEPOINT a -> SAVEPOINT T
		SET application_name = 'after' -> SET T
		SET LOCAL app.tenant = 'x' -> SET T
		SET TRANSACTION READ ONLY -> SET T
		DECLARE late CURSOR FOR SELECT 2 -> DECLARE CURSOR T
		SELECT pg_try_advisory_xact_lock(2) -> t, SELECT 1 T
		ROLLBACK TO a -> ROLLBACK T
		SHOW application_name -> before, SHOW T
		SELECT coalesce(current_setting('app.tenant', true), '') = '' -> t, SELECT 1 T
		INSERT INTO messages (id) VALUES (1) -> INSERT 0 1 T
		FETCH early -> 1, FETCH 1 T
		FETCH late -> 34000 E
		ROLLBACK TO a -> ROLLBACK T`)
	check(t, other, `
		SELECT pg_try_advisory_xact_lock(1) -> f, SELECT 1 I
		SELECT pg_try_advisory_xact_lock(2) -> t, SELECT 1 I`)
	check(t, c, `
		SET statement_timeout = '9s' -> SET T
		RELEASE a -> RELEASE T
		COMMIT -> COMMIT I
		SHOW application_name -> before, SHOW I
		SHOW statement_timeout -> 9s, SHOW I
		BEGIN -> BEGIN T
		DECLARE held CURSOR WITH HOLD FOR SELECT 3 -> DECLARE CURSOR T
		ROLLBACK -> ROLLBACK I
		FETCH held -> 34000 I`)
}

// set_config and the advisory lock functions work in any spelling that calls them exactly once.
func TestPostgresSessionFunctions(t *testing.T) {
	at := start(t)
	fill(t, at, 1, 3)
	c, other := connect(t, at, "alice"), connect(t, at, "alice")
	check(t, c, `
		SELECT set_config('app.a', 'one', false), PG_CATALOG.Set_Config('app.b', upper('t' || 'wo'), false) -> one TWO, SELECT 1 I
		SELECT current_setting('app.a') || set_config('app.a', 'new', false) || current_setting('app.a') -> onenewnew, SELECT 1 I
		SET app.b = 5s; SHOW app.b -> SET; 5s, SHOW I
		SELECT set_config('app.c', 'brief', true) -> brief, SELECT 1 I
		SELECT set_config('app.c', 'local', true); SELECT current_setting('app.c') -> local, SELECT 1; local, SELECT 1 I
		SELECT set_config('app.a', 'lost', false), 1 / 0 -> 22012 I
		SHOW app.a -> new, SHOW I
		(SELECT /* why not */ "pg_try_advisory_lock"((3 + 4)::bigint) AS got) -> t, SELECT 1 I
		SELECT * FROM pg_try_advisory_lock((SELECT max(id) FROM messages)) -> t, SELECT 1 I
		WITH l AS (SELECT pg_try_advisory_lock(1, 2) AS got) SELECT CASE WHEN got THEN 'mine' END FROM l -> mine, SELECT 1 I
		SELECT pg_advisory_lock_shared(9) IS NULL -> f, SELECT 1 I
		SELECT pg_try_advisory_lock(NULL) IS NULL -> t, SELECT 1 I
		SELECT pg_advisory_lock(1, 2, 3) -> 42883 I
		SELECT 'pg_advisory_lock(1)' AS set_config -> pg_advisory_lock(1), SELECT 1 I`)
	check(t, other, `
		SELECT pg_try_advisory_lock(7), pg_try_advisory_lock(3), pg_try_advisory_lock(1, 2), pg_try_advisory_lock(0, 7) -> f f f t, SELECT 1 I
		SELECT pg_try_advisory_lock_shared(9), pg_try_advisory_lock(9) -> t f, SELECT 1 I
		SET lock_timeout = 1 -> SET I
		SELECT pg_advisory_lock(7) -> 55P03 I`)
	// PostgreSQL runs these, and calls the function for each row, or not at all.
	check(t, c, `
		SELECT pg_advisory_lock(id) FROM messages -> 0A000 I
		SELECT false AND pg_try_advisory_lock(5) -> 0A000 I`)
	var got bool
	if err := other.QueryRow(t.Context(), "SELECT NOT pg_try_advisory_lock($1::bigint + $2::bigint) AND $3::boolean", 3, 4, true).Scan(&got); err == nil {
		t.Error("a call under AND was made")
	}
	if err := other.QueryRow(t.Context(), "SELECT pg_try_advisory_lock($1::bigint + $2::bigint) = $3::boolean", 3, 4, false).Scan(&got); err != nil || !got {
		t.Errorf("with parameters: %t, %v", got, err)
	}
}

// A cursor returns the rows of the moment when it was declared, and takes parameters.
func TestPostgresCursorSnapshot(t *testing.T) {
	at := start(t)
	fill(t, at, 1, 3)
	c := connect(t, at, "alice")
	check(t, c, `BEGIN -> BEGIN T`)
	if _, err := c.Exec(t.Context(), `DECLARE "Mine" CURSOR FOR SELECT id FROM messages WHERE id > $1 ORDER BY id`, 1); err != nil {
		t.Fatal(err)
	}
	check(t, c, `
		DELETE FROM messages -> DELETE 3 T
		FETCH ALL "Mine" -> 2, 3, FETCH 2 T
		ROLLBACK -> ROLLBACK I`)
}

// A cursor WITH HOLD streams the rows that DECLARE has not read ahead.
func TestPostgresLargeHeldCursor(t *testing.T) {
	check(t, connect(t, start(t), "alice"), `
		DECLARE c CURSOR WITH HOLD FOR SELECT n, repeat('x', 1000) FROM generate_series(1, 40000) n -> DECLARE CURSOR I
		MOVE 30000 IN c -> MOVE 30000 I
		BEGIN; ROLLBACK -> BEGIN; ROLLBACK I
		MOVE ALL IN c -> MOVE 10000 I`)
}

// The position of an error counts characters from the start of the client's text, wherever the statement is in it.
func TestPostgresErrorPositionsInScripts(t *testing.T) {
	c := connect(t, start(t), "alice")
	for _, sql := range []string{"SET application_name = 'é';\nSELECT id,\n nope FROM messages", "RESET ALL; PREPARE p AS\nSELECT nope FROM messages",
		"DECLARE c CURSOR WITH HOLD FOR SELECT nope FROM messages", "RESET ALL; SET jit TO off nope"} {
		before, _, _ := strings.Cut(sql, "nope")
		var e *pgconn.PgError
		if _, err := c.Exec(t.Context(), sql); !errors.As(err, &e) || int(e.Position) != utf8.RuneCountInString(before)+1 {
			t.Errorf("%q: %+v", sql, e)
		}
	}
}
