package sqltest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/config"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query"
	"github.com/kalamdb/kalamdb-go/services/storage"
	"github.com/kalamdb/kalamdb-go/tests/cluster"
)

func nest(depth int, before, innermost, after string) string {
	return strings.Repeat(before, depth) + innermost + strings.Repeat(after, depth)
}

// These statements are short, and take exponential time in a planner that copies subtrees.
func TestDeepStatementsRun(t *testing.T) {
	c := cluster.Start(t)
	run(t, c, root, "CREATE NAMESPACE app; CREATE USER TABLE app.t (id INT PRIMARY KEY)")
	run(t, c, alice, "INSERT INTO t VALUES (1)")
	chain := "WITH c0 AS (SELECT id FROM t)"
	for i := range 40 {
		chain += fmt.Sprintf(", c%d AS (SELECT a.id FROM c%d a JOIN c%d b USING (id))", i+1, i, i)
	}
	for _, tt := range []struct{ name, sql, want string }{
		{"subqueries", "SELECT " + nest(40, "(SELECT ", "1", ")"), "1"},
		{"correlated subqueries", "SELECT " + nest(40, "(SELECT ", "id", ")") + " FROM t", "1"},
		{"nullif", "SELECT " + nest(30, "nullif(", "id", ", 2)") + " FROM t", "1"},
		{"between", "SELECT " + nest(30, "(", "id = 1", " BETWEEN true AND true)") + " FROM t", "true"},
		{"additions", "SELECT sum(id" + strings.Repeat(" + 1", 890) + ") FROM t", "891"},
		{"derived tables", "SELECT id FROM " + nest(40, "(SELECT id + id - id AS id FROM ", "t", ") s") + " WHERE id = 1", "1"},
		{"condition over a union", "SELECT count(*) FROM (SELECT id FROM t" + strings.Repeat(" UNION ALL SELECT 1", 300) + ") u WHERE id IN (1" +
			strings.Repeat(", 2", 1000) + ")", "301"},
		{"common table expressions", chain + " SELECT id FROM c40", "1"},
	} {
		if got := resultText(t, run(t, c, alice, tt.sql)); !strings.HasSuffix(got, "\n"+tt.want+"\n") {
			t.Errorf("%s: got %q, want %s", tt.name, got, tt.want)
		}
	}
}

func TestLargeStatementsAreRefused(t *testing.T) {
	const limit = 16 << 20
	c := cluster.Start(t, cluster.Query(func(q *query.Config) { q.StatementMemoryBytes, q.ResultBytesMax = limit, limit }),
		cluster.Storage(func(s *storage.Config) { s.StatementMemoryBytes = limit }))
	run(t, c, root, "CREATE NAMESPACE app; CREATE USER TABLE app.t (id INT PRIMARY KEY, body TEXT)")
	run(t, c, alice, "INSERT INTO t SELECT i, repeat('x', 200000) FROM generate_series(1, 20) i")
	for name, sql := range map[string]string{
		"columns":          "SELECT 1" + strings.Repeat(", 1", 30000),
		"result":           "SELECT repeat('x', 10000000) FROM generate_series(1, 2000)",
		"self join":        "SELECT a.body, b.body, c.body FROM t a, t b, t c",
		"sorted self join": "SELECT count(*) FROM (SELECT a.body || b.id || c.id AS s FROM t a, t b, t c ORDER BY 1 OFFSET 1) x",
		"one value":        "SELECT length(repeat('x', 2000000000))",
		"doubled value":    "SELECT length(s) FROM " + nest(40, "(SELECT s || s AS s FROM ", "(SELECT 'x' AS s) s", ") s"),
		"doubled record":   "SELECT r FROM " + nest(40, "(SELECT ROW(r, r) AS r FROM ", "(SELECT 1 AS r) s", ") s"),
		"aggregate":        "SELECT length(string_agg(a.body, '')) FROM t a, t b",
		"hash table":       "SELECT count(DISTINCT repeat('x', 1000) || i) FROM generate_series(1, 1000000) i",
		"recursion":        "WITH RECURSIVE r AS (SELECT body FROM t UNION ALL SELECT body FROM r) SELECT count(*) FROM r",
	} {
		if err := execute(t, c, alice, sql); !dberr.Is(err, dberr.LimitExceeded) {
			t.Errorf("%s: got %v, want LimitExceeded", name, err)
		}
	}
	// The refused statements have returned their memory.
	run(t, c, alice, "SELECT length(string_agg(body, '')) FROM t")
}

// The plans of these statements would be far larger or deeper than their text.
func TestLargePlansAreRefused(t *testing.T) {
	c := cluster.Start(t)
	wide := " FROM (SELECT 1" + strings.Repeat(", 1", 1500) + ") t"
	chain := "WITH c0 AS (SELECT 1 AS n)"
	for i := range 30 {
		chain += fmt.Sprintf(", c%d AS (SELECT %s(SELECT n FROM c%d) AS n)", i+1, strings.Repeat("- ", 200), i)
	}
	for name, sql := range map[string]string{
		"expanded rows":  "SELECT " + nest(40, "ROW((", "ROW(1, 2)", ").*)"),
		"whole rows":     "SELECT coalesce(t" + strings.Repeat(", t", 1000) + ") IS NULL" + wide,
		"converted rows": "SELECT cardinality(ARRAY[t" + strings.Repeat(", NULL", 1000) + "])" + wide,
		"null test":      "SELECT t IS NULL" + wide,
		"named windows": "SELECT " + nest(30, "(SELECT sum(1) OVER w + count(*) OVER w WINDOW w AS (ORDER BY ", "1",
			" + length('"+strings.Repeat("x", 20000)+"')))"),
		"grouping sets": "SELECT 1 FROM (SELECT 1 AS n) t GROUP BY CUBE (n" + strings.Repeat(", n", 11) + "), (n" + strings.Repeat(", n", 500) + ")",
		"depth":         chain + " SELECT n FROM c30",
	} {
		if err := execute(t, c, alice, sql); !dberr.Is(err, dberr.LimitExceeded) || !strings.Contains(err.Error(), "too complex") {
			t.Errorf("%s: got %v, want LimitExceeded", name, err)
		}
	}
}

// Each of these would run for hours. If one ignored its timeout, the test would not end.
func TestEndlessStatementsTimeOut(t *testing.T) {
	c := cluster.Start(t, cluster.Query(func(q *query.Config) { q.StatementTimeout = config.Duration(time.Second) }))
	for _, step := range []func() error{
		func() error { return execute(t, c, root, "CREATE NAMESPACE IF NOT EXISTS app") },
		func() error { return execute(t, c, root, "CREATE USER TABLE IF NOT EXISTS app.t (id INT PRIMARY KEY)") },
		func() error {
			return execute(t, c, alice, "INSERT INTO t SELECT generate_series(1, 100) ON CONFLICT DO NOTHING")
		},
	} {
		err := step()
		for dberr.Is(err, dberr.Timeout) { // a busy machine
			err = step()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	var running sync.WaitGroup
	for name, sql := range map[string]string{
		"series":   "SELECT count(*) FROM generate_series(1, 1000000000000)",
		"join":     "SELECT count(*) FROM t a, t b, t c, t d, t e, t f WHERE a.id + b.id + c.id + d.id + e.id + f.id < 0",
		"window":   "SELECT max(length(s)) FROM (SELECT string_agg(repeat('x', 100), ',') OVER (ORDER BY g) s FROM generate_series(1, 100000) g) x",
		"subquery": "SELECT count(*) FROM t WHERE EXISTS (SELECT FROM generate_series(1, 1000000000000) g WHERE g < -id)",
	} {
		running.Go(func() {
			if err := execute(t, c, alice, sql); !slices.Contains([]dberr.Code{dberr.Timeout, dberr.LimitExceeded}, dberr.CodeOf(err)) {
				t.Errorf("%s: got %v, want Timeout", name, err)
			}
		})
	}
	running.Wait()
}
