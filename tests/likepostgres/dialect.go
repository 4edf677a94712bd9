package likepostgres

import (
	"slices"
	"strings"
)

// This file has the tables and statements that agree with PostgreSQL only in the PostgreSQL dialect.

var ledger = table{
	name:    "ledger",
	columns: []column{{"id", integer}, {"amount", numeric}, {"label", text}, {"ratio", double}, {"booked", timestamp}},
	types:   []string{"INT PRIMARY KEY", "NUMERIC", "VARCHAR(200)", "FLOAT", "TIMESTAMP"},
}

// newDialectGenerator makes statements whose types and digits must all be PostgreSQL's.
func newDialectGenerator(seed uint64) *generator {
	g := newGenerator(seed)
	g.dialect, g.tables = true, append(slices.Clone(tables), ledger)
	return g
}

// typed is a query of one table whose columns have many result types.
func (g *generator) typed(depth int) (sql string) {
	t := pick(g, g.tables...)
	g.within(t.as("t"), func() {
		key := "t." + t.columns[0].name
		grouped := g.chance(3)
		list := make([]string, 1+g.rng.IntN(3))
		for i := range list {
			switch {
			case grouped:
				list[i] = g.typedAggregate(key, depth-1)
			case g.chance(4):
				list[i] = g.window(key, depth-1)
			default:
				list[i] = g.typedScalar(depth - 1)
			}
		}
		sql = "SELECT " + strings.Join(list, ", ") + " FROM " + t.name + " t"
	})
	return sql
}

func (g *generator) typedScalar(depth int) string {
	n, k := g.expr(numeric, depth), pick(g, integer, numeric, text, boolean, timestamp, date, double, jsonb)
	typed := func() string { return "(" + g.expr(k, depth) + ")::" + typeNames[k] }
	return pick(g,
		"sqrt(abs("+n+"))", "ln(abs("+n+") + 0.5)", "log(abs("+n+") + 2)", "exp("+n+" % 20)", "power("+n+" % 10, 3)", "power(abs("+n+") + 1, 0.5)",
		"sign("+g.expr(pick(g, integer, numeric, double), depth)+")", "round("+n+", "+g.value(integer)+"::int % 8)", "div("+n+", 3)",
		"("+g.expr(integer, depth)+" / 3.0)::real", "("+g.expr(text, depth)+")::varchar", "("+g.expr(text, depth)+")::char(3)",
		"EXTRACT("+pick(g, "epoch", "second", "milliseconds", "year", "week")+" FROM "+g.expr(timestamp, depth)+")",
		"("+g.expr(timestamp, depth)+" - "+g.expr(timestamp, depth)+")", "("+g.expr(timestamp, depth)+")::timestamptz",
		"ARRAY["+typed()+", "+typed()+"]", "ROW("+typed()+", "+g.expr(text, depth)+"::text)", "to_json("+typed()+")",
		"json_build_object('k', "+typed()+")", "string_to_array("+g.expr(text, depth)+", ' ')")
}

func (g *generator) typedAggregate(key string, depth int) string {
	k := pick(g, integer, numeric, text, timestamp, date, boolean)
	value := "(" + g.expr(k, depth) + ")::" + typeNames[k]
	return pick(g,
		pick(g, "avg", "sum", "stddev", "variance", "var_pop")+"("+g.expr(pick(g, integer, numeric), depth)+")",
		"array_agg("+value+" ORDER BY "+key+")", "json_agg("+value+" ORDER BY "+key+")")
}

func (g *generator) window(key string, depth int) string {
	number := g.expr(pick(g, integer, numeric), depth)
	call := pick(g, "row_number()", "rank()", "ntile(2)", "percent_rank()", "lag("+number+")", "sum("+number+")", "avg("+number+")", "count(*)")
	return call + " OVER (" + pick(g, "", "PARTITION BY "+key+" % 2 ") + "ORDER BY " + key +
		pick(g, "", " ROWS 1 PRECEDING", " ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING", " ROWS BETWEEN 1 FOLLOWING AND UNBOUNDED FOLLOWING") + ")"
}
