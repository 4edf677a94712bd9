package wirestest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// answerOf sends one statement as drivers send it, with texts for parameters and results.
func answerOf(t *testing.T, c *pgconn.PgConn, sql string, values ...string) *pgconn.Result {
	t.Helper()
	params := make([][]byte, len(values))
	for i, v := range values {
		params[i] = []byte(v)
	}
	return c.ExecParams(t.Context(), sql, params, nil, nil, nil).Read()
}

// What drivers and ORMs rely on beside the rows themselves: types, the fields of errors, and the texts that they send by themselves.
func TestPostgresAsAppsUseIt(t *testing.T) {
	at := startWith(t, `CREATE SHARED TABLE app.rooms (id BIGINT PRIMARY KEY, name VARCHAR NOT NULL UNIQUE, t TIMESTAMP, z TIMESTAMPTZ)`)
	c := connect(t, at, "alice").PgConn()

	if r := answerOf(t, c, "INSERT INTO rooms (id, name) VALUES (5, 'five')"); r.Err != nil {
		t.Fatal(r.Err)
	}
	for _, test := range []struct {
		sql, value, want string
		oid              uint32
	}{
		{"SELECT $1", "hello", "hello", pgtype.TextOID},
		{"SELECT length($1::text)", "hello", "5", pgtype.Int4OID},
		{"SELECT $1::interval", "14 months -1 day", "1 year 2 mons -1 days", pgtype.IntervalOID},
		{"SELECT array_upper(current_schemas(false), $1::int)", "1", "1", pgtype.Int4OID},
		{"SELECT id FROM rooms WHERE id = ANY($1::bigint[])", "{0,5}", "5", pgtype.Int8OID},
		{"SELECT name FROM rooms WHERE id = $1", "5", "five", pgtype.VarcharOID},
		{"SELECT * FROM (SELECT CASE WHEN true THEN (SELECT array_agg(oid) FROM pg_class WHERE relname = $1) END AS a) x", "no such", "", pgtype.OIDArrayOID},
		{"SELECT array_agg(relname) FROM pg_class WHERE relname = $1", "rooms", "{rooms}", pgtype.NameArrayOID},
	} {
		r := answerOf(t, c, test.sql, test.value)
		got := ""
		if len(r.Rows) > 0 {
			got = string(r.Rows[0][0])
		}
		if r.Err != nil || len(r.FieldDescriptions) != 1 || got != test.want || r.FieldDescriptions[0].DataTypeOID != test.oid {
			t.Errorf("%s: %q %v %v, want %q of type %d", test.sql, got, r.FieldDescriptions, r.Err, test.want, test.oid)
		}
	}

	// A storage node writes this row. The integer is a BIGINT on the other protocols.
	if r := c.ExecParams(t.Context(), "SELECT length(name) FROM rooms", nil, nil, nil, []int16{pgtype.BinaryFormatCode}).Read(); r.Err != nil ||
		string(r.Rows[0][0]) != "\x00\x00\x00\x04" {
		t.Errorf("a binary integer: %x, %v", r.Rows, r.Err)
	}

	const local = "2026-01-01T07:00:00.000-05:00"
	if r := answerOf(t, c, "INSERT INTO rooms VALUES (1, 'lobby', $1, $2) RETURNING t, z", local, local); r.Err != nil ||
		string(r.Rows[0][0]) != "2026-01-01 07:00:00" || string(r.Rows[0][1]) != "2026-01-01 12:00:00+00" {
		t.Errorf("a time with a zone: %q %v", r.Rows, r.Err)
	}

	for sql, want := range map[string]pgconn.PgError{
		"INSERT INTO rooms (id, name) VALUES (1, 'x')": {Message: `duplicate key value violates unique constraint "rooms_pkey"`, TableName: "rooms", SchemaName: "app",
			ConstraintName: "rooms_pkey", Detail: "Key (id)=(1) already exists."},
		"INSERT INTO rooms (id, name) VALUES (2, 'lobby')": {Message: `duplicate key value violates unique constraint "rooms_name_key"`, TableName: "rooms", SchemaName: "app",
			ConstraintName: "rooms_name_key", Detail: "Key (name)=(lobby) already exists."},
		"INSERT INTO rooms (id) VALUES (2)": {Message: `null value in column "name" of relation "rooms" violates not-null constraint`, TableName: "rooms", SchemaName: "app",
			ColumnName: "name"},
	} {
		var got *pgconn.PgError
		if r := answerOf(t, c, sql); !errors.As(r.Err, &got) {
			t.Fatal(sql, r.Err)
		}
		if (pgconn.PgError{Message: got.Message, TableName: got.TableName, SchemaName: got.SchemaName, ConstraintName: got.ConstraintName, Detail: got.Detail, ColumnName: got.ColumnName}) != want {
			t.Errorf("%s: %+v", sql, got)
		}
	}

	for _, sql := range []string{
		"SET client_min_messages TO warning;SET TIME ZONE INTERVAL '+00:00' HOUR TO MINUTE", // Sequelize
		"SET client_encoding = 'utf-8'", // asyncpg, and what its pool sends when a connection comes back
		"SELECT current_setting('jit') AS cur, set_config('jit', 'off', false) AS new",
		"SELECT pg_advisory_unlock_all();\nCLOSE ALL;\nUNLISTEN *;\nRESET ALL;",
		"BEGIN; SELECT id FROM rooms FOR UPDATE; COMMIT",
	} {
		if _, err := c.Exec(t.Context(), sql).ReadAll(); err != nil {
			t.Errorf("%s: %v", sql, err)
		}
	}
}

// One program at a time has an advisory lock: until it gives it back, its transaction ends, or it leaves.
func TestPostgresAdvisoryLocks(t *testing.T) {
	at := startWith(t, "")
	first, second := connect(t, at, "alice"), connect(t, at, "alice")
	free := func(want bool) {
		t.Helper()
		var got bool
		if err := second.QueryRow(t.Context(), "SELECT pg_try_advisory_xact_lock($1)", 7).Scan(&got); err != nil || got != want {
			t.Fatalf("free: %t %v, want %t", got, err, want)
		}
	}
	run := func(sql string) {
		t.Helper()
		if _, err := first.Exec(t.Context(), sql); err != nil {
			t.Fatal(sql, err)
		}
	}
	free(true)
	run("with set_timeout as (select set_config('lock_timeout', '5000', true) as config_val) select pg_advisory_lock(7) from set_timeout") // Kysely
	free(false)
	run("SELECT pg_advisory_unlock(7)")
	free(true)
	run("BEGIN")
	run("SELECT pg_advisory_xact_lock(7)")
	free(false)
	run("ROLLBACK")
	free(true)

	run("SELECT pg_advisory_lock(7)")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	got := make(chan error, 1)
	go func() {
		_, err := second.Exec(ctx, "SELECT pg_advisory_lock(7)")
		got <- err
	}()
	if err := first.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := <-got; err != nil {
		t.Fatal("a lock whose holder has left:", err)
	}
}
