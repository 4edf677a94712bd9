package wirestest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/kalamdb/kalamdb-go/tests/cluster"
)

// startDatabases starts a cluster with the databases one and two, the dba admin, and the ordinary account alice.
func startDatabases(t *testing.T) (at *cluster.Cluster, server *pgx.Conn) {
	t.Helper()
	at = start(t)
	run(t, at, "root", "CREATE USER admin WITH PASSWORD '"+password+"' ROLE dba; CREATE DATABASE one; CREATE DATABASE two")
	return at, connectTo(t, at, "admin", "postgres")
}

// converse runs a script, one statement a line. After "->" follow the rows, or the SQLSTATE of an error.
func converse(t *testing.T, c *pgx.Conn, script string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		sql, want, _ := strings.Cut(strings.TrimSpace(line), " -> ")
		var got []string
		rows, err := c.Query(t.Context(), sql, pgx.QueryResultFormats{pgx.TextFormatCode})
		for err == nil && rows.Next() {
			var cells []string
			for _, cell := range rows.RawValues() {
				cells = append(cells, string(cell))
			}
			got = append(got, strings.Join(cells, " "))
		}
		if rows.Close(); rows.Err() != nil {
			got = []string{state(rows.Err())}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q (%v), want %q", sql, strings.Join(got, ", "), rows.Err(), want)
		}
	}
}

func TestDatabasesHaveTheirOwnSchemas(t *testing.T) {
	at, server := startDatabases(t)
	for _, name := range []string{"one", "two"} {
		converse(t, connectTo(t, at, "admin", name), strings.ReplaceAll(`
			CREATE SCHEMA auth
			CREATE TYPE auth.mood AS ENUM ('ok', 'DB')
			CREATE SHARED TABLE public.users (name text PRIMARY KEY, m auth.mood DEFAULT 'DB'::auth.mood)
			CREATE SHARED TABLE DB.auth.users (name text PRIMARY KEY)
			CREATE USER TABLE auth.notes (id int PRIMARY KEY, body text)
			CREATE VIEW both_users AS SELECT public.users.name, a.name AS other FROM public.users, auth.users a
			INSERT INTO users (name) VALUES ('public of DB')
			INSERT INTO auth.users VALUES ('auth of DB')
			CREATE SCHEMA auth -> 42P06
			CREATE SCHEMA public -> 42P06
			CREATE SCHEMA IF NOT EXISTS public`, "DB", name))
	}
	for _, name := range []string{"one", "two"} {
		converse(t, connectTo(t, at, "alice", name), strings.ReplaceAll(`
			SELECT current_database(), current_catalog, current_schema(), current_schemas(true) -> DB DB public {pg_catalog,public}
			SHOW search_path -> "$user", public
			SELECT * FROM users -> public of DB DB
			SELECT DB.auth.users.name FROM DB.auth.users -> auth of DB
			SELECT * FROM both_users -> public of DB auth of DB
			INSERT INTO auth.notes VALUES (1, 'DB') RETURNING body -> DB
			SELECT * FROM app.messages -> 42P01
			SELECT count(*) FROM kalam.app.messages -> 0
			SELECT * FROM other.public.users -> 0A000
			SELECT nspname FROM pg_namespace ORDER BY 1 -> auth, information_schema, pg_catalog, public
			SELECT table_catalog, table_schema, table_name FROM information_schema.tables ORDER BY 2, 3 -> DB auth notes, DB auth users, DB public both_users, DB public users
			SELECT 'auth.users'::regclass::text, 'public.users'::regclass::text, 'auth.mood'::regtype::text -> auth.users users auth.mood
			SELECT 'auth._mood'::regtype::text -> auth.mood[]
			SELECT count(*) FROM pg_enum -> 2
			SELECT datname FROM pg_database ORDER BY 1 -> app, default, kalam, one, two
			CREATE SCHEMA mine -> 42501
			CREATE DATABASE mine -> 42501
			DROP DATABASE one -> 42501`, "DB", name))
	}
	converse(t, server, `
		SELECT name FROM one$auth.users UNION ALL SELECT name FROM two.users -> auth of one, public of two
		EXECUTE AS USER alice (SELECT body FROM two$auth.notes) -> two
		SELECT current_database(), current_schema() -> kalam default`)
	converse(t, server, `ALTER NAMESPACE one SET (user_ddl = false)`)
	converse(t, connectTo(t, at, "alice", "one"), `CREATE USER TABLE auth.mine (a int) -> 42501`)
	converse(t, connectTo(t, at, "alice", "two"), `CREATE USER TABLE auth.mine (a int)`)
	answer := post(t, at, "/v1/api/sql", `{"sql": "SELECT body FROM notes", "namespace_id": "one,public,auth"}`)
	if got := fmt.Sprint(answer); !strings.Contains(got, "[[one]]") {
		t.Errorf("over HTTP: %s", got)
	}
}

// The connection caches its prepared statements, and the server its plans. Both must follow the path and the catalog.
func TestSearchPath(t *testing.T) {
	at, _ := startDatabases(t)
	c := connectTo(t, at, "admin", "one")
	converse(t, c, `
		CREATE TABLE t (v text PRIMARY KEY)
		INSERT INTO t VALUES ('public')
		CREATE INDEX by_v ON t (v DESC)
		SET search_path = first, public
		SELECT current_schema() -> public
		SELECT v FROM t -> public
		SELECT v FROM t -> public
		CREATE SCHEMA first
		SELECT current_schema() -> first
		SELECT v FROM t -> public
		SELECT v FROM t -> public
		WITH t AS (SELECT v || '!' AS v FROM t) SELECT v FROM t -> public!
		WITH a AS (SELECT v FROM t), t AS (SELECT 1) SELECT v FROM a -> public
		SELECT (WITH t AS (SELECT 'inner' AS v) SELECT v FROM t), (SELECT v FROM t) -> inner public
		DROP INDEX by_v
		BEGIN
		CREATE TABLE t (v text PRIMARY KEY)
		INSERT INTO t VALUES ('first')
		SELECT v FROM t -> first
		COMMIT
		SELECT v FROM t -> first
		SELECT 'public.t'::regclass::text, 'first.t'::regclass::text -> public.t t
		DROP TABLE t
		SELECT v FROM t -> public
		SET search_path = ''
		SELECT v FROM t -> 42P01
		CREATE TABLE u (a int) -> 3F000
		SELECT v FROM public.t -> public
		RESET search_path
		CREATE SCHEMA admin
		SELECT current_schemas(false) -> {admin,public}
		CREATE SCHEMA one
		CREATE TABLE one.t (v text)
		SELECT count(*) FROM one.t -> 0
		SET search_path = later, public`)
	if _, err := c.Exec(t.Context(), "CREATE SCHEMA later; CREATE TABLE t (v text); INSERT INTO t VALUES ('later')"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.CopyFrom(t.Context(), pgx.Identifier{"public", "t"}, []string{"v"}, pgx.CopyFromRows([][]any{{"copied"}})); err != nil {
		t.Fatal(err)
	}
	converse(t, c, `SELECT v FROM later.t UNION ALL (SELECT v FROM public.t ORDER BY 1) -> later, copied, public`)
}

func TestPoliciesAndSubscriptionsInADatabase(t *testing.T) {
	at, _ := startDatabases(t)
	admin := connectTo(t, at, "admin", "one")
	converse(t, admin, `
		CREATE SCHEMA auth
		CREATE SHARED TABLE auth.members (room int, member text, PRIMARY KEY (room, member))
		CREATE SHARED TABLE rooms (id int PRIMARY KEY)
		CREATE POLICY mine ON public.rooms FOR SELECT USING (id IN (SELECT room FROM auth.members WHERE member = current_user))
		INSERT INTO auth.members VALUES (1, 'alice'), (3, 'alice')
		INSERT INTO rooms VALUES (1), (2)
		CREATE TOPIC auth.changes
		ALTER TOPIC auth.changes ADD SOURCE public.rooms ON INSERT
		DROP SCHEMA auth CASCADE -> 42809`)
	alice := connectTo(t, at, "alice", "one")
	converse(t, alice, `SELECT id FROM rooms -> 1`)
	rows, stop := follow(t, alice.PgConn(), "SUBSCRIBE TO SELECT id FROM public.rooms")
	defer stop()
	if got, _ := rows.next(); got != "1 initial" {
		t.Errorf("first row: %q", got)
	}
	converse(t, admin, `INSERT INTO rooms VALUES (3)`)
	if got, _ := rows.next(); got != "3 insert" {
		t.Errorf("change: %q", got)
	}
}

func TestCreateAndDropDatabase(t *testing.T) {
	at, server := startDatabases(t)
	c := connectTo(t, at, "admin", "one")
	converse(t, c, `
		CREATE SCHEMA auth
		CREATE TABLE old (a int)
		DROP SCHEMA public -> 2BP01
		DROP SCHEMA public CASCADE
		CREATE TABLE public.t (a int) -> 3F000
		SELECT schema_name FROM information_schema.schemata ORDER BY 1 -> auth, information_schema, pg_catalog
		CREATE SCHEMA public
		SELECT * FROM old -> 42P01
		CREATE TYPE mood AS ENUM ('ok')
		CREATE TABLE auth.t (m mood)
		CREATE VIEW v AS SELECT * FROM auth.t
		DROP DATABASE one -> 55006`)
	converse(t, server, `
		SELECT set_config('search_path', '', false) IS NOT NULL -> t
		CREATE DATABASE one -> 42P04
		CREATE DATABASE "Three" OWNER alice ENCODING 'UTF8' TEMPLATE template0 LOCALE 'C'
		SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = 'Three' -> alice
		CREATE DATABASE four OWNER nobody -> 42704
		CREATE DATABASE four TEMPLATE one -> 0A000
		CREATE DATABASE four LOCALE 'de_DE' -> 0A000
		CREATE NAMESPACE four$x
		CREATE DATABASE four -> 42809
		DROP DATABASE app -> 42809
		DROP DATABASE four -> 3D000
		BEGIN
		DROP DATABASE one -> 25001
		ROLLBACK
		DROP DATABASE one WITH (FORCE)
		DROP DATABASE IF EXISTS one
		CREATE NAMESPACE two$x
		DROP NAMESPACE two
		SELECT nspname FROM pg_namespace WHERE nspname ~ '^(one|two)'`)
	converse(t, c, `SELECT * FROM app.messages -> 3D000`)
	converse(t, connectTo(t, at, "alice", "Three"), `SELECT current_database() -> Three`)
}

func TestNumericParametersKeepTheirDigits(t *testing.T) {
	_, server := startDatabases(t)
	const digits = "1234567890123456.78"
	r := server.PgConn().ExecParams(t.Context(), "SELECT $1::numeric(30,2)", [][]byte{[]byte(digits)}, []uint32{pgtype.NumericOID}, nil, nil).Read()
	if r.Err != nil || string(r.Rows[0][0]) != digits {
		t.Errorf("%q, %v", r.Rows, r.Err)
	}
}

func TestAStoredConditionKeepsTheEnumOfItsSearchPath(t *testing.T) {
	at, _ := startDatabases(t)
	converse(t, connectTo(t, at, "admin", "one"), `
		CREATE SCHEMA other
		CREATE TYPE level AS ENUM ('a', 'b')
		CREATE TYPE other.level AS ENUM ('b', 'a')
		CREATE TABLE other.t (s text PRIMARY KEY CHECK (s::level <= 'a'::level), l level DEFAULT 'a'::level)
		INSERT INTO other.t (s) VALUES ('a') RETURNING l -> a
		INSERT INTO other.t (s) VALUES ('b') -> 23514`)
}
