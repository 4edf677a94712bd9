package sqltest

import (
	"regexp"
	"testing"

	"github.com/kalamdb/kalamdb-go/tests/cluster"
)

// TestExplainAnalyze: the statement runs, with all its effects, and every scan is told with its rows.
func TestExplainAnalyze(t *testing.T) {
	c := cluster.Start(t)
	run(t, c, root, "CREATE NAMESPACE app; CREATE USER TABLE app.t (id INT PRIMARY KEY, n INT); INSERT INTO app.t SELECT i, i FROM generate_series(1, 10) AS g(i)")
	figures := regexp.MustCompile(`\d+\.\d+ ms|shard \d+`)
	for _, s := range []struct{ sql, want string }{
		{"EXPLAIN ANALYZE SELECT id FROM app.t WHERE id > 4", "plan:TEXT\nstorage: scan app.t (user)\n   filter id > 4\nread app.t, …: 6 row(s)\nSELECT: 6 row(s) in …\n"},
		{"EXPLAIN ANALYZE UPDATE app.t SET n = 0 WHERE id = 2", "plan:TEXT\nread app.t, …: 1 row(s)\nUPDATE: 1 row(s) in …\n"},
		{"EXPLAIN ANALYZE DELETE FROM app.t WHERE n = 0", "plan:TEXT\nread app.t, …: 1 row(s)\nDELETE: 1 row(s) in …\n"},
		{"EXPLAIN ANALYZE INSERT INTO app.t VALUES (11, 0)", "plan:TEXT\nINSERT: 1 row(s) in …\n"},
		{"SELECT count(*) AS n, min(n) AS least FROM app.t", "n:BIGINT | least:INT\n10 | 0\n"},
	} {
		if got := figures.ReplaceAllString(resultText(t, run(t, c, root, s.sql)), "…"); got != s.want {
			t.Errorf("%s\ngot\n%swant\n%s", s.sql, got, s.want)
		}
	}
}
