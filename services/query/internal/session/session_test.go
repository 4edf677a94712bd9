package session

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

type fixedCatalog struct{ state catalogview.State }

func (c *fixedCatalog) State() *catalogview.State                       { return &c.state }
func (c *fixedCatalog) CatchUp(_ context.Context, f func() error) error { return f() }

var ann = &catalogv1.Identity{UserId: "ann", Role: catalogv1.Role_ROLE_USER}

// client does a gateway's part, without rows and locks.
type client struct {
	testing.TB
	service         *Service
	session, before *queryv1.Session
}

func connect(t testing.TB, parameters map[string]string) (*client, error) {
	t.Helper()
	s, err := New(Config{Catalog: &fixedCatalog{catalogview.State{Namespaces: map[string]catalogview.Namespace{"app": {}, "default": {}}}},
		Describe: func(context.Context, *queryv1.DescribeRequest) (*queryv1.DescribeResponse, error) {
			return &queryv1.DescribeResponse{}, nil
		}})
	if err != nil {
		t.Fatal(err)
	}
	resp, err := s.Step(t.Context(), &queryv1.StepRequest{Identity: ann, Step: &queryv1.StepRequest_Start{Start: &queryv1.SessionStart{Parameters: parameters}}})
	return &client{TB: t, service: s, session: resp.GetSession()}, err
}

func (c *client) prepare(sql string, run bool) (*queryv1.PrepareResponse, error) {
	return c.service.Prepare(c.Context(), &queryv1.PrepareRequest{Statement: &queryv1.StatementTicket{Identity: ann, Sql: sql},
		State: c.session.GetState(), Script: true, Run: run})
}

// run returns a statement's tag, rows and warnings, its question, or the SQLSTATE of its error.
func (c *client) run(sql string) string {
	given := proto.CloneOf(c.session)
	prepared, err := c.prepare(sql, true)
	if !proto.Equal(given, c.session) {
		c.Errorf("%s has changed the state that it was given", sql)
	}
	resp := prepared.GetStep()
	switch {
	case err != nil:
		return dberr.StateOf(err)
	case resp == nil:
		return "no step"
	case resp.GetBegin():
		c.before = c.session
	case resp.GetEnd().GetCommit():
		c.session = cmp.Or(c.session.GetCommitted(), c.before)
	case resp.GetEnd() != nil:
		c.session = c.before
	}
	c.session = cmp.Or(resp.GetSession(), c.session)
	out := []string{resp.GetTag(), resp.GetEvaluate().GetSql(), resp.GetLock().GetKey(), resp.GetQuery().GetSql(), resp.GetPrepare().GetSql(), resp.GetDeclare().GetSql()}
	for _, row := range resp.GetRows() {
		for _, v := range row.GetValues() {
			out = append(out, v.GetText())
		}
	}
	for _, w := range resp.GetWarnings() {
		out = append(out, "WARNING "+w.GetSqlstate())
	}
	return strings.Join(strings.Fields(strings.Join(out, " ")), " ")
}

func (c *client) check(conversation string) {
	c.Helper()
	for line := range strings.SplitSeq(strings.TrimSpace(conversation), "\n") {
		sql, want, _ := strings.Cut(strings.TrimSpace(line), " -> ")
		if got := c.run(sql); got != want {
			c.Errorf("%s: %s, want %s", sql, got, want)
		}
	}
}

const conversation = `
	SET client_encoding TO 'UTF-8' -> SET
	set names 'utf8'; -> SET
	SET client_encoding = latin1 -> 0A000
	SET TIME ZONE INTERVAL '+00:00' HOUR TO MINUTE -> SET
	SET TIME ZONE 0 -> SET
	SET timezone = 'Europe/Berlin' -> 0A000
	SHOW TIME ZONE -> SHOW UTC
	SET nonsense = 1 -> 42704
	SHOW nonsense -> 42704
	/* a */ SET SESSION application_name = 'it''s' -- b -> SET
	SHOW application_name -> SHOW it's
	SET application_name = $1 -> 42601
	SET statement_timeout = 120000 -> SET
	SHOW statement_timeout -> SHOW 2min
	SET statement_timeout = x -> 22023
	SET statement_timeout = '999999999d' -> 22023
	SET statement_timeout TO DEFAULT -> SET
	SHOW statement_timeout -> SHOW 0
	SET extra_float_digits = -3 -> SET
	SHOW extra_float_digits -> SHOW -3
	SET DateStyle = ISO, DMY -> SET
	SHOW "DateStyle" -> SHOW ISO, DMY
	SET DateStyle TO German -> 0A000
	SET standard_conforming_strings = true -> SET
	SET standard_conforming_strings = off -> 0A000
	SET app.user = 'zoe' -> SET
	SHOW app.user -> SHOW zoe
	SHOW stats.user -> 42704
	SET LOCAL app.user = 'eve' -> SET WARNING 25P01
	SHOW app.user -> SHOW zoe
	SET LOCAL ROLE root -> 42501
	RESET ALL -> RESET
	SHOW app.user -> 42704
	SET search_path TO "$user", nowhere, app -> SET
	SHOW search_path -> SHOW app
	SET SCHEMA 'public' -> SET
	SHOW search_path -> SHOW default
	SET search_path TO nowhere -> 3F000
	SET ROLE ann -> SET
	SET ROLE NONE -> SET
	RESET SESSION AUTHORIZATION -> RESET
	SET ROLE root -> 42501
	SET SESSION AUTHORIZATION root -> 42501
	SELECT set_config('role', 'root', false) -> 42501
	SET is_superuser = on -> 42501
	SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE, READ ONLY -> SET
	SHOW TRANSACTION ISOLATION LEVEL -> SHOW serializable
	SET TRANSACTION READ WRITE, DEFERRABLE -> SET WARNING 25P01
	START TRANSACTION READ WRITE -> START TRANSACTION
	RESET ALL -> RESET
	SHOW transaction_isolation -> SHOW serializable
	BEGIN -> BEGIN WARNING 25001
	SAVEPOINT a -> SAVEPOINT
	SET TRANSACTION READ ONLY -> SET
	SET TRANSACTION READ WRITE -> 25001
	RELEASE a -> RELEASE
	SHOW transaction_read_only -> SHOW off
	RELEASE a -> 3B001
	DISCARD ALL -> 25001
	COMMIT AND CHAIN -> 0A000
	ABORT -> ROLLBACK
	SHOW transaction_read_only -> SHOW on
	END -> COMMIT WARNING 25P01
	DISCARD TEMPORARY -> DISCARD TEMP
	DISCARD ALL -> DISCARD ALL
	SHOW transaction_read_only -> SHOW off
	PREPARE p (numeric(5, 2), text) AS EXECUTE AS USER 'a' (SELECT $1) -> PREPARE EXECUTE AS USER 'a' (SELECT $1)
	PREPARE TRANSACTION 'x' -> 0A000
	DEALLOCATE PREPARE ALL -> DEALLOCATE ALL
	DECLARE c CURSOR FOR SELECT 1 -> 25P01
	DECLARE c NO SCROLL CURSOR WITH HOLD FOR SELECT 1 FOR UPDATE -> DECLARE CURSOR SELECT 1 FOR UPDATE
	DECLARE c SCROLL CURSOR WITH HOLD FOR SELECT 1 -> 0A000
	FETCH PRIOR FROM c -> 55000
	MOVE -1 IN c -> 55000
	LISTEN news -> 0A000
	UNLISTEN * -> UNLISTEN
	SELECT current_setting('jit') AS cur, set_config('jit', 'off', false) AS new -> SELECT 1 off off
	SELECT set_config('app.a', 'x' || 1, true) -> SELECT 'x' || 1
	SELECT length(set_config('app.a', 'x', true)) -> SELECT length($1::text)
	SELECT pg_advisory_lock('07'::bigint) -> default,7
	SELECT pg_advisory_lock(99999999999999999999) -> 22P02
	SELECT pg_advisory_lock(1) WHERE false -> 0A000
	SELECT pg_advisory_lock(1) UNION SELECT '' -> 0A000
	WITH unused AS (SELECT pg_advisory_lock(1)) SELECT 1 -> 0A000
	WITH t AS (SELECT * FROM t) SELECT pg_advisory_lock(1) FROM t -> 0A000
	WITH w AS (DELETE FROM t) SELECT pg_advisory_lock(1) -> 0A000
	SELECT pg_advisory_lock(CASE WHEN true THEN 1 ELSE length(set_config('a.b', '', false)) END) -> 0A000
	SELECT app.set_config('a.b', '', false) -> no step
	SELECT 'SET x = 1', current_setting('jit') -> no step
	SHOW TABLES -> no step
	RESET CONSUMER GROUP g ON t TO EARLIEST -> no step
	EXECUTE AS USER 'a' (SELECT 1) -> no step`

func TestStatements(t *testing.T) {
	c, _ := connect(t, nil)
	c.check(conversation)
}

func TestStart(t *testing.T) {
	c, err := connect(t, map[string]string{"options": `-c statement_timeout=5s --application-name=my\ tool -cDateStyle=DMY`, "TimeZone": "Asia/Tokyo",
		"datestyle": "YMD", "database": "app"})
	if err != nil || c.session.GetStatementTimeoutMs() != 5000 || c.session.GetNamespace() != "app" {
		t.Fatal(c.session, err)
	}
	c.check(`
		SET application_name = other -> SET
		DISCARD ALL -> DISCARD ALL
		SHOW application_name -> SHOW my tool
		SHOW DateStyle -> SHOW ISO, YMD`)
	for _, parameters := range []map[string]string{{"options": "-c"}, {"options": "-c nonsense=1"}, {"options": "x"}, {"database": "none"}, {"replication": "true"}} {
		if _, err := connect(t, parameters); err == nil {
			t.Errorf("%v was accepted", parameters)
		}
	}
}

func TestScripts(t *testing.T) {
	c, _ := connect(t, nil)
	check := func(scripts map[string]string) {
		t.Helper()
		for sql, want := range scripts {
			resp, err := c.prepare(sql, false)
			got := fmt.Sprint(resp.GetTogether())
			for _, part := range resp.GetParts() {
				got += "|" + sql[part.GetStart():part.GetEnd()]
			}
			if got != want || err != nil {
				t.Errorf("%q: %q %v, want %q", sql, got, err, want)
			}
		}
	}
	check(map[string]string{
		" ; ;-- a; b\n;":                    "false",
		`SELECT ';''', ";" ; SHOW TABLES;`:  `true|SELECT ';''', ";"|SHOW TABLES`,
		"SELECT $$;$$, $a$;$$;$a$;b":        "true|SELECT $$;$$, $a$;$$;$a$|b",
		`SELECT E'\';' /* ; /* ; */ ; */;x`: `true|SELECT E'\';'|x`,
		"CLUSTER PURGE --upto 5; x":         "true|CLUSTER PURGE --upto 5|x",
		"BEGIN; x; COMMIT; y":               "true|BEGIN|x|COMMIT|y",
		"BEGIN; x":                          "false|BEGIN|x",
		"COMMIT; x":                         "false|COMMIT|x",
		"BEGIN; ROLLBACK TO a":              "false|BEGIN|ROLLBACK TO a",
		"x; FETCH c":                        "false|x|FETCH c",
		"x; COPY t TO STDOUT":               "false|x|COPY t TO STDOUT",
	})
	c.run("BEGIN")
	check(map[string]string{"x; y": "true|x|y", "x; COMMIT": "false|x|COMMIT", "BEGIN; COMMIT": "false|BEGIN|COMMIT"})
}

// The list of changes behaves like a model that copies all values at each savepoint.
func TestSettingsFollowSavepoints(t *testing.T) {
	type values struct{ now, lasting map[string]string }
	clone := func(v values) values { return values{maps.Clone(v.now), maps.Clone(v.lasting)} }
	initial := values{map[string]string{"a.x": "initial", "a.y": "initial"}, map[string]string{"a.x": "initial", "a.y": "initial"}}
	c, _ := connect(t, initial.now)
	random, model := rand.New(rand.NewPCG(1, 2)), clone(initial)
	saved := []values{clone(model)}
	c.run("BEGIN")
	for i := range 3000 {
		name, value, at := []string{"a.x", "a.y"}[random.IntN(2)], fmt.Sprint(i), random.IntN(len(saved))
		switch n := random.IntN(20); {
		case n < 4:
			c.run("SET " + name + " = " + value)
			model.now[name], model.lasting[name] = value, value
		case n < 8:
			c.run("SET LOCAL " + name + " = " + value)
			model.now[name] = value
		case n < 9:
			c.run("RESET ALL")
			model = clone(initial)
		case n < 13:
			c.run(fmt.Sprint("SAVEPOINT s", len(saved)))
			saved = append(saved, clone(model))
		case n < 15 && at > 0:
			c.run(fmt.Sprint("ROLLBACK TO s", at))
			model, saved = clone(saved[at]), saved[:at+1]
		case n < 18 && at > 0:
			c.run(fmt.Sprint("RELEASE s", at))
			saved = saved[:at]
		case n >= 18:
			if c.run([]string{"COMMIT", "ROLLBACK"}[n-18]); n == 19 {
				model = saved[0]
			}
			model.now = maps.Clone(model.lasting)
			saved = []values{clone(model)}
			c.run("BEGIN")
		}
		all := (&step{state: c.session.GetState()}).allSettings()
		if got := c.run("SHOW " + name); got != "SHOW "+model.now[name] || all[name] != model.now[name] {
			t.Fatalf("step %d: %s and %s, want %s", i, got, all[name], model.now[name])
		}
	}
}

func TestStateIsBounded(t *testing.T) {
	c, _ := connect(t, nil)
	large := " = '" + strings.Repeat("x", stateBytesMax/3) + "'"
	c.run("BEGIN")
	for range 4 {
		c.check("SAVEPOINT s -> SAVEPOINT\nSET a.x" + large + " -> SET\nRELEASE s -> RELEASE")
	}
	c.check("SET a.y" + large + " -> SET\nSET a.z" + large + " -> 54000")
}

// FuzzStatement: no text causes a fault or an internal error, inside or outside a transaction.
func FuzzStatement(f *testing.F) {
	for line := range strings.SplitSeq(conversation+releasedConversation, "\n") {
		sql, _, _ := strings.Cut(line, " -> ")
		f.Add(sql)
	}
	f.Add("EXECUTE p(1, 'a'); SELECT * FROM pg_try_advisory_lock($1::int[]) l")
	c, _ := connect(f, nil)
	outside := c.session
	c.run("BEGIN")
	inside := c.session
	f.Fuzz(func(t *testing.T, sql string) {
		for _, session := range []*queryv1.Session{outside, inside} {
			if got := (&client{TB: t, service: c.service, session: session}).run(sql); got == "XX000" {
				t.Errorf("%q: internal error", sql)
			}
		}
		_ = (&step{state: outside.GetState(), catalog: c.service.cfg.Catalog.State(), resp: &queryv1.StepResponse{}}).options(sql) // It may refuse them.
	})
}
