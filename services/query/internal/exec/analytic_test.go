package exec

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/engine"
)

// engines has one fixture for each value of query.engine, over the same rows.
type engines struct{ rows, auto, duckdb *fixture }

func startEngines(t *testing.T, g *generator) engines {
	t.Helper()
	messages := messagesTable()
	f := start(t, memory.DefaultAllocator, messages)
	for i := range 60 {
		f.put(t, messages, "alice", g.messageRow(int64(i))...)
	}
	forced := func(force Force) *fixture {
		cfg := f.Config
		cfg.Force = force
		r, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		return &fixture{Runner: r, storage: f.storage, env: f.env}
	}
	return engines{forced(ForceRows), forced(ForceNone), forced(ForceDuckDB)}
}

// handedOver returns the SQL of the subtrees that DuckDB gets of a statement.
func (f *fixture) handedOver(t *testing.T, sql string, params ...datum.Datum) (texts []string) {
	t.Helper()
	env := f.env
	env.Params = params
	p, err := f.prepare(t.Context(), f.Catalog.State(), &env, parse(t, sql))
	if p == nil || err != nil {
		return nil
	}
	if variant := f.columnar(t.Context(), p).variant; variant != nil {
		for _, s := range variant.subtrees {
			texts = append(texts, s.SQL)
		}
	}
	return texts
}

// agree compares the engines, and reports whether the row executor returned rows. lenient allows an error of range in
// one engine only: it may stop before the row, or the operand, at which the other fails.
func (e engines) agree(t *testing.T, lenient bool, sql string, params ...datum.Datum) bool {
	t.Helper()
	want, wantErr := e.rows.query(t, sql, params...)
	for _, f := range []*fixture{e.auto, e.duckdb} {
		got, err := f.query(t, sql, params...)
		switch {
		case err == nil && wantErr == nil && slices.Equal(got, want):
		case err != nil && wantErr != nil && (dberr.CodeOf(err) == dberr.CodeOf(wantErr) || lenient):
		case lenient && (err == nil) != (wantErr == nil) && dberr.Is(onlyError(err, wantErr), dberr.ValueOutOfRange):
		default:
			t.Errorf("%s\n rows: %q, %v\n %s: %q, %v\n%s", sql, want, wantErr, f.Force, got, err, strings.Join(f.handedOver(t, sql, params...), "\n"))
			return false
		}
	}
	return wantErr == nil
}

func TestAnalyticSubtrees(t *testing.T) {
	e := startEngines(t, &generator{rand.New(rand.NewPCG(1, 7))})
	for _, c := range []struct {
		subtrees int
		sql      string
	}{
		{1, "SELECT count(*) FROM messages"},
		{1, "SELECT count(*), sum(id) FROM messages WHERE n BETWEEN 0 AND 300"},
		{1, "SELECT count(*), max(s) FROM (SELECT room, sum(id) AS s FROM messages GROUP BY room) g"},
		{1, "SELECT room, count(DISTINCT n), avg(n), min(ts), max(raw), sum(price), bool_or(ok) FROM messages GROUP BY 1 ORDER BY 1"},
		{1, "SELECT sum(100 / n) FILTER (WHERE n <> 0), count(meta) FROM messages"},
		{1, "SELECT date_trunc('week', ts), count(*) FROM messages WHERE body ILIKE '%a%' AND meta->>'s' IS NULL GROUP BY 1 ORDER BY 1"},
		{1, "SELECT count(*) FROM messages WHERE coalesce(ts, now()) > now() - interval '9 days' AND price + 1 > 1.5"},
		{1, "SELECT * FROM messages ORDER BY length(body) DESC LIMIT 7 OFFSET 2"},
		{1, "SELECT DISTINCT room, ok FROM messages ORDER BY room, ok"},
		{1, "SELECT DISTINCT ON (room) room, id, meta FROM messages ORDER BY room, ok"},
		{1, "SELECT id, row_number() OVER w, rank() OVER w, sum(n) OVER w, lag(body) OVER w FROM messages WINDOW w AS (PARTITION BY room ORDER BY ok)"},
		{1, "SELECT id, sum(price) OVER (ORDER BY room ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING) FROM messages"},
		{1, "SELECT a.room, count(*) FROM messages a JOIN messages b ON b.id = a.n GROUP BY 1 ORDER BY 1"},
		{1, "SELECT a.id, b.id FROM messages a LEFT JOIN messages b ON b.n = a.n AND b.ok AND b.id < a.id ORDER BY 1, 2"},
		{1, "SELECT count(a.id), count(b.id) FROM messages a FULL JOIN messages b ON b.n = a.id"},
		{1, "SELECT count(*) FROM messages a WHERE NOT EXISTS (SELECT FROM messages b WHERE b.n = a.id)"},
		{1, "SELECT count(*) FROM messages WHERE id IN (SELECT n FROM messages)"},
		{1, "SELECT count(*) FROM messages WHERE id > (SELECT max(id) - 9 FROM messages)"},
		{1, "SELECT x, count(*) FROM (SELECT room AS x FROM messages UNION ALL SELECT body FROM messages) u GROUP BY 1 ORDER BY 1"},
		// Only a part qualifies.
		{1, "SELECT id + 1, meta FROM messages WHERE body ILIKE '%a%' AND reverse(room) <> 'a' AND id IN (1, 2, 3, 5, 8, 13, 21, 34, 55)"},
		{1, "SELECT room, count(*), (SELECT min(body) FROM messages b WHERE b.id = length(a.room)) FROM messages a GROUP BY 1 ORDER BY 1"},
		{0, "SELECT (SELECT body FROM messages b WHERE b.id = a.n) FROM messages a ORDER BY room"},
		{1, "SELECT string_agg(room || c, ',') FROM (SELECT room, count(*) AS c FROM messages GROUP BY 1 ORDER BY 1) g"},
		{2, "SELECT (SELECT sum(n) FROM messages), (SELECT min(body) FROM messages)"},
		{0, "SELECT meta, count(*) FROM (SELECT meta::jsonb FROM messages) m GROUP BY 1 ORDER BY 1"},
		{0, "SELECT array_agg(id) FROM messages"},
		{0, "SELECT id, (SELECT count(*) FROM messages b WHERE b.n = a.n) FROM messages a"},
		{0, "SELECT a.id FROM messages a JOIN messages b ON b.id = a.n LIMIT 3"},
	} {
		if got := e.auto.handedOver(t, c.sql); len(got) != c.subtrees {
			t.Errorf("%s\n has %d subtrees, not %d: %q", c.sql, len(got), c.subtrees, got)
		}
		if !e.agree(t, false, c.sql) {
			t.Errorf("%s\n returned no rows to compare", c.sql)
		}
	}
}

func TestAnalyticErrorsAreOurs(t *testing.T) {
	e := startEngines(t, &generator{rand.New(rand.NewPCG(1, 7))})
	for _, sql := range []string{
		"SELECT sum(1 / n) FROM messages",
		"SELECT sum(score / n) FROM messages",
		"SELECT sum(n + 1) FROM messages",
		"SELECT max(id * n * n * n) FROM messages",
		"SELECT sum(score * 1e300::float8) FROM messages",
		"SELECT max(sqrt(score)) FROM messages",
		"SELECT count(*) FROM messages WHERE n = (SELECT id FROM messages)",
		"SELECT count(*) + 1 FROM messages WHERE n = 1 / 0",
		"SELECT room FROM messages GROUP BY 1 LIMIT -1",
	} {
		_, want := e.rows.query(t, sql)
		_, got := e.duckdb.query(t, sql)
		if want == nil || got == nil || got.Error() != want.Error() || dberr.CodeOf(got) != dberr.CodeOf(want) {
			t.Errorf("%s\n rows:   %v\n duckdb: %v", sql, want, got)
		}
	}
	// A value that fails is no error while no row needs it.
	if !e.agree(t, false, "SELECT sum(CASE WHEN id < 0 THEN 1 / $1 ELSE id END) FROM messages", datum.Int(0)) {
		t.Error("the unused division failed")
	}
}

// DuckDB's planner takes exponential time for these shapes, so they must stay in the row executor.
func TestDeepExpressionsStayInRows(t *testing.T) {
	e := startEngines(t, &generator{rand.New(rand.NewPCG(1, 7))})
	nested := func(template, innermost string) string {
		for range 30 {
			innermost = fmt.Sprintf(template, innermost)
		}
		return innermost
	}
	for _, sql := range []string{
		"SELECT max(" + nested("nullif(%s, 1)", "id") + ") FROM messages",
		"SELECT count(*) FROM messages WHERE " + nested("(%s BETWEEN false AND true)", "ok"),
		"SELECT sum(id" + strings.Repeat(" + id", 200) + ") FROM messages",
		"SELECT max(x) FROM " + nested("(SELECT x + x AS x FROM %s) s", "(SELECT id AS x FROM messages) s") + " WHERE x > 0",
	} {
		if got := e.auto.handedOver(t, sql); len(got) > 0 {
			t.Errorf("%s\n was handed over as %q", sql, got)
		}
		if !e.agree(t, false, sql) {
			t.Errorf("%s\n returned no rows to compare", sql)
		}
	}
}

func TestUnreadResultsDoNotBlockOthers(t *testing.T) {
	e := startEngines(t, &generator{rand.New(rand.NewPCG(1, 7))})
	eng, err := engine.New(engine.Config{Connections: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := eng.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	f := e.auto
	f.Engine = eng
	// Both subtrees are open at the same time.
	both := "SELECT a.id, (SELECT max(id) FROM messages) FROM messages a, messages b, messages c ORDER BY a.room, b.room, c.room"
	if got := f.handedOver(t, both); len(got) != 2 {
		t.Fatalf("handed over as %q", got)
	}
	if rows, err := f.query(t, both); err != nil || len(rows) != 60*60*60 {
		t.Fatalf("%d rows, %v", len(rows), err)
	}
	unread, err := f.Select(t.Context(), f.env, parse(t, "SELECT a.id, b.id, c.id FROM messages a, messages b, messages c"))
	if err != nil {
		t.Fatal(err)
	}
	if !eng.Congested() {
		t.Error("the unread result does not hold the connection")
	}
	if rows, err := f.query(t, "SELECT max(id) FROM messages WHERE ok IS NULL OR true"); err != nil || rows[0] != "59" {
		t.Errorf("%q, %v", rows, err)
	}
	if unread.Release(); eng.Congested() {
		t.Error("the released result still counts")
	}
}

// The conditions that become the filter of a scan request select the same rows there.
func TestStorageFiltersAgree(t *testing.T) {
	e := startEngines(t, &generator{rand.New(rand.NewPCG(1, 7))})
	for _, condition := range []string{
		`body LIKE '%\_%'`, "body NOT ILIKE 'ä%'", "lower(body) = 'äö' OR upper(room) = 'B'", "length(body) > 3", "strpos(body, 'a') = 1",
		"starts_with(body, room)", "meta->>'k' = '1'", "meta->>'0' IS NULL", "meta->'k'->>'a' IS NOT NULL", "meta->'s' IS NULL",
		"NOT (n IN (1, NULL))", "NOT (id = ANY('{}'))", "NOT (id = ANY(NULL::bigint[]))", "price <> 1.005", "score <> 0.5",
		`raw <> '\x61'`, "ts <> now()", "room IS DISTINCT FROM body", "n <> NULL",
	} {
		sql := "SELECT id, n FROM messages WHERE " + condition
		if !e.agree(t, false, sql) {
			t.Errorf("%s\n returned no rows to compare", sql)
		}
		e.auto.lastScans()
		if _, err := e.auto.query(t, sql); err != nil || e.auto.lastScans()[0].GetFilter() == nil {
			t.Errorf("%s\n has no filter in storage: %v", sql, err)
		}
	}
}

func TestEnginesAgree(t *testing.T) {
	g := &generator{rand.New(rand.NewPCG(seed(), 11))}
	e := startEngines(t, g)
	compared, statements := 0, runs(t)/2
	for range statements {
		sql := g.analytic()
		if e.agree(t, true, sql) && len(e.duckdb.handedOver(t, sql)) > 0 {
			compared++
		}
	}
	t.Logf("DuckDB computed %d of %d statements", compared, statements)
	if compared < statements/3 {
		t.Error("too few statements were compared")
	}
}

// analytic makes a statement with a total order, whose expressions DuckDB evaluates.
func (g *generator) analytic() string {
	value := func() string {
		return pick(g, g.number(2), g.number(1), g.text(1), g.time(2), "("+g.condition(1)+")", g.scalar())
	}
	where := pick(g, "", " WHERE "+g.condition(1))
	limit := pick(g, "", " LIMIT 5", " LIMIT 9 OFFSET 3", " OFFSET 50")
	direction := pick(g, "", " DESC", " NULLS FIRST", " DESC NULLS LAST")
	aggregate := pick(g, "count(*)", "count(DISTINCT "+value()+")", "min("+value()+")", "max("+value()+")", "sum(n)", "sum(price * n)", "avg(n)",
		"sum(id) FILTER (WHERE "+g.condition(0)+")", "bool_and(ok)")
	switch g.IntN(7) {
	case 0:
		return "SELECT id, max(" + value() + ") FROM messages GROUP BY id ORDER BY id"
	case 1:
		return "SELECT x, " + aggregate + " FROM (SELECT *, " + value() + " AS x FROM messages" + where + ") m GROUP BY x ORDER BY x" + direction + limit
	case 2:
		return "SELECT id, meta FROM (SELECT *, " + value() + " AS x FROM messages" + where + ") m ORDER BY x" + direction + limit
	case 3:
		return "SELECT DISTINCT " + value() + " FROM messages" + where + " ORDER BY 1" + direction + limit
	case 4:
		call := pick(g, "row_number()", "rank()", "dense_rank()", "ntile(3)", "lag(body)", "lead(n, 2, 7)", "first_value(id)", "last_value(id)",
			"count(*)", "sum(price)", "max(ts)", "cume_dist()", "percent_rank()")
		frame := pick(g, "", " ROWS 2 PRECEDING", " ROWS BETWEEN 1 FOLLOWING AND UNBOUNDED FOLLOWING", " RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING")
		return "SELECT id, " + call + " OVER (" + pick(g, "", "PARTITION BY room ") + "ORDER BY " + pick(g, "n", "ok", "body") + direction + frame + ") FROM messages" + where + limit
	case 5:
		return "SELECT a.id, b.id, b.x FROM (SELECT * FROM messages" + where + ") a " + pick(g, "JOIN", "LEFT JOIN", "FULL JOIN") + " (SELECT id, n, room, " + value() +
			" AS x FROM messages) b ON " + pick(g, "b.id = a.n", "b.n = a.id", "b.room = a.room AND b.id < a.id") + " ORDER BY 1, 2" + limit
	}
	list, rest := g.statement()
	return "SELECT " + list + " FROM messages WHERE " + rest
}

// scalar calls the functions with a template that the other generators leave out.
func (g *generator) scalar() string {
	field := pick(g, "year", "quarter", "month", "week", "day", "hour", "minute", "dow", "isodow", "doy", "isoyear")
	text, number := pick(g, "room", "body"), pick(g, "n", "id", "price", "score")
	return pick(g, "extract("+field+" FROM ts)", "date_part('"+field+"', ts)", "ts::date", "ts::date::timestamp", "md5("+text+")", "md5(raw)",
		"strpos("+text+", 'a')", "octet_length("+text+")", "length(raw)", "starts_with("+text+", room)", "sign("+number+")", "trunc("+number+")",
		"ceil("+number+")", "round(price, 1)", "sqrt(abs(score))", "(id & n)", "(id | 5)", "(~ n)", number+"::bigint", number+"::float8", number+"::real",
		number+"::numeric(12, 1)", "ok::int", "n::boolean", "(score / "+number+")", "(price * "+number+")", "(n % 7)", "id::text")
}
