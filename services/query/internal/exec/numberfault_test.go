package exec

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// Results that aggregates, literals and columns give together: the answers are PostgreSQL's.
func TestExactNumbers(t *testing.T) {
	table := numbersTable()
	f := start(t, memory.DefaultAllocator, table)
	for id := range numberRows {
		f.put(t, table, "alice", numberRow(t, table, id)...)
	}
	for _, c := range []struct{ sql, want string }{
		{"SELECT trunc(19.99 / 0.01), floor(0.3 / 0.1), 19.99 / 0.01, 1e3, 10 % 4, -7 / 2", "1999|3|1999|1000|2|-3"},
		{"SELECT COALESCE(SUM(w), 0.25), COALESCE(SUM(i), 0.25), GREATEST(SUM(w), 0.25) FROM numbers WHERE id > 99", "0.25|0.25|0.25"},
		{"SELECT avg(n), avg(w), avg(i), avg(p) FROM numbers WHERE id IN (0, 4)", "12.12|53|2.5|0.150000000075"},
		{"SELECT sum(i) / count(*), sum(b) / count(*), sum(i) % count(*), 5 / NULL FROM numbers WHERE id > 99", "|||"},
		{"SELECT s + 1, s * 2, s - -1 FROM numbers WHERE id = 1", "32768|65534|32768"},
		{"SELECT sum(b), sum(b) / 2 FROM (SELECT b FROM numbers WHERE id = 1 UNION ALL SELECT b FROM numbers WHERE id = 1) q", "18446744073709551614|9223372036854775807"},
		{"WITH q AS (SELECT s, n, w, sum(w) OVER () AS total FROM numbers WHERE id = 1) SELECT s + 1, avg(n), COALESCE(min(total), 0.25), n * n FROM q GROUP BY s, n",
			"32768|99999999.99|9999999999.00|9999999998000000.0001"},
		{"SELECT x * x, y FROM (SELECT p + 0 AS x, (SELECT max(n) FROM numbers) / 3 AS y FROM numbers WHERE id = 3) q", "0|33333333.33"},
		{"WITH RECURSIVE t(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM t WHERE i < 4) SELECT sum(i), avg(i) FROM t", "10|2.5"},
		{"SELECT v / 2, v + 1 FROM (VALUES (1), (2.5)) t(v)", "0.5|2.0,1.25|3.5"},
		{"SELECT sum(a.b) FROM numbers a, numbers b WHERE a.id = 1", "92233720368547758070"},
		{"SELECT 12345678901234567890, -12345678901234567890, 12345678901234567890 + 1", "12345678901234567890|-12345678901234567890|12345678901234567891"},
		{"SELECT id FROM numbers WHERE w / 0.1 = 1010 ORDER BY id", "4"},
		{"SELECT id FROM (SELECT * FROM numbers) q WHERE w / 0.1 = 1010 ORDER BY id", "4"},
		{"SELECT id FROM numbers WHERE d < -1e-320 AND d > -1e-299", "2"},
		{"SELECT p, p::text, 'x' || p, p * 2 FROM numbers WHERE id = 0", "0.00000000015|0.00000000015|x0.00000000015|0.0000000003"},
		{"SELECT max(d), min(d), max(f), min(f) FROM numbers", "NaN|-0.5|Infinity|-Infinity"},
		{"SELECT id FROM numbers WHERE d >= 'Infinity' ORDER BY d DESC", "8,9"},
		{"SELECT id FROM numbers WHERE d = 'NaN' OR f = '-Infinity' ORDER BY d", "9,8"},
		{"SELECT round(2.5::double precision), round(2.5), 2.5::int, 3.5::double precision::int, round(-1.005, 2)", "2|3|3|4|-1.01"},
		{"SELECT INTERVAL '3 days' / 2, (INTERVAL '1 month' / 2)::text", "1 day 12:00:00|15 days"},
		{"SELECT 99999999.99 * 99999999.99, n * n FROM numbers WHERE id = 1", "9999999998000000.0001|9999999998000000.0001"},
		{"SELECT 2 ^ 10, power(2, 0.5) > 1.41, mod(-7, 3), div(7.5, 2), @ -5.5", "1024|true|-1|3|5.5"},
		{"SELECT sum(d * 2), sum(f), stddev(w) > 1 FROM numbers WHERE id IN (0, 4)", "5.2|2|true"},
		{"SELECT round(avg(n) OVER (), 2), count(*) OVER () FROM numbers WHERE id IN (0, 4)", "12.12|2,12.12|2"},
		{"SELECT avg(DISTINCT n) FILTER (WHERE id < 5) FROM numbers WHERE id IN (0, 4, 8)", "12.12"},
	} {
		got, err := f.query(t, c.sql)
		if s := strings.Join(got, ","); err != nil || s != c.want {
			t.Errorf("%s\n %s, %v\n %s", c.sql, s, err, c.want)
		}
	}
}

// An error about a number says what is wrong in the words of SQL, with the names of its types.
func TestNumberErrors(t *testing.T) {
	table := numbersTable()
	f := start(t, memory.DefaultAllocator, table)
	f.put(t, table, "alice", numberRow(t, table, 1)...)
	for sql, want := range map[string]string{
		"SELECT i + 1 FROM numbers":                                       "INT out of range",
		"SELECT b * 2 FROM numbers":                                       "BIGINT out of range",
		"SELECT s::smallint + s FROM numbers":                             "SMALLINT out of range",
		"SELECT - (s - 65535)::smallint FROM numbers":                     "SMALLINT out of range",
		"SELECT b::int FROM numbers":                                      "9223372036854775807 is out of range for INT",
		"SELECT 3e10::double precision::int":                              "30000000000 is out of range for INT",
		"SELECT 30000000000.5::int":                                       "30000000001 is out of range for INT",
		"SELECT 123456::numeric(5,2)":                                     "123456 is out of range for DECIMAL(5,2)",
		"SELECT 1 / (i - i) FROM numbers":                                 "division by zero",
		"SELECT 1.5 / (n - n) FROM numbers":                               "division by zero",
		"SELECT 1.5 % (n - n) FROM numbers":                               "division by zero",
		"SELECT d / 0 FROM numbers":                                       "division by zero",
		"SELECT 0 ^ -1":                                                   "zero raised to a negative power is undefined",
		"SELECT power(10, 400)":                                           "DOUBLE out of range",
		"SELECT 99999999999999999999999999999999999999. + n FROM numbers": "more than 36 digits before the point and 2 after it",
	} {
		if got, err := f.query(t, sql); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %q, %v; want %s", sql, got, err, want)
		}
	}
	if got, err := f.query(t, "SELECT $1::numeric(10,2)", datum.Text("x")); err == nil {
		t.Errorf("x became %q", got)
	}
}
