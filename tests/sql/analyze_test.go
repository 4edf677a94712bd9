package sqltest

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query"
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

// In a transaction a join runs on the query node, as it does across storage nodes.
func TestAJoinOnTheQueryNodeLooksUpBatchesOfKeys(t *testing.T) {
	c := cluster.Start(t, cluster.Query(func(q *query.Config) { q.Engine = "rows" }))
	run(t, c, root, `CREATE NAMESPACE app; CREATE USER TABLE app.people (id INT PRIMARY KEY, name TEXT);
		CREATE USER TABLE app.msg (id INT PRIMARY KEY, author INT, body TEXT); CREATE INDEX ON app.msg (author);
		INSERT INTO app.people SELECT i, 'person ' || i FROM generate_series(1, 9000) i;
		INSERT INTO app.msg SELECT i, nullif(i * 37 % 9500, 74), 'message ' || i FROM generate_series(1, 9000) i`)
	inTransaction := func(sql string) string {
		resp, err := c.Query().Execute(t.Context(), &queryv1.ExecuteRequest{Identity: catalog.IdentityToProto(root), Sql: "BEGIN; " + sql + "; COMMIT"})
		if err != nil || resp.GetError() != nil {
			t.Fatal(sql, err, resp.GetError())
		}
		return resultText(t, resp.GetResults()[1])
	}
	for _, sql := range []string{
		"SELECT m.body, p.name FROM app.msg m LEFT JOIN app.people p ON p.id = m.author WHERE m.id <= 400 ORDER BY m.id",
		`SELECT m.body, p.name, o.body FROM app.msg m JOIN app.people p ON p.id = m.author AND p.name < m.body || 'x' IS FALSE
			LEFT JOIN app.msg o ON o.author = p.id + 1 AND o.id > m.id WHERE m.id <= 400 ORDER BY m.id, o.id`,
		"SELECT m.id, p.name FROM app.msg m LEFT JOIN app.people p ON p.id = 10 / (m.id - 5) WHERE m.id < 100 ORDER BY m.id LIMIT 4",
	} {
		want, got := resultText(t, run(t, c, root, sql)), inTransaction(sql)
		if got != want || strings.Count(want, "\n") < 5 {
			t.Errorf("%s\ngot\n%swant\n%s", sql, got, want)
		}
	}
	// EXPLAIN cannot be in a transaction, but snowflake_id also keeps a plan on the query node.
	plan := resultText(t, run(t, c, root, "EXPLAIN ANALYZE SELECT snowflake_id(), p.name FROM app.msg m LEFT JOIN app.people p ON p.id = m.author WHERE m.id <= 50"))
	if !regexp.MustCompile(`read app.people, shard \d+: 49 row`).MatchString(plan) || strings.Count(plan, "read app.people") != 1 {
		t.Errorf("50 messages did not read their 49 authors in one request:\n%s", plan)
	}
}
