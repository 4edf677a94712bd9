package likepostgres

import (
	"fmt"
	"strings"
)

// written is a value that becomes text or a part of a document. Quotients have other digits there, as docs/status.md says, so decimals are rounded.
func (g *generator) written(k kind, depth int) string {
	if k == numeric && !g.dialect {
		return "round(" + g.expr(k, depth) + ", 4)"
	}
	return g.expr(k, depth)
}

// literal is a constant. Integers are small, as their products may be computed for rows that another condition leaves out: whether such a row's overflow is
// an error depends on the order in which a database looks at conditions.
func (g *generator) literal(k kind) string {
	switch k {
	case integer:
		return pick(g, "0", "1", "2", "3", "-1", "7", "100")
	case numeric:
		return pick(g, "0.0", "0.1", "0.25", "2.50", "-1.5", "19.99", "100.0", "3.00")
	case double:
		return pick(g, "0.5::float8", "2e0::float8", "-1.25::float8", "1e-50::float8", "1e20::float8")
	case text:
		return pick(g, "''", "'a'", "'b'", "'B'", "'ann'", "'it''s'", "'$1'", "'100%'", "'a_b'", "'Zoë'", "'12'", "' x '")
	case boolean:
		return pick(g, "true", "false")
	case timestamp:
		return pick(g, "TIMESTAMP '2026-01-31 10:00:00'", "TIMESTAMP '2026-02-28 23:59:59.999999'", "TIMESTAMP '1969-12-31 00:00:00'", "TIMESTAMP '2024-02-29 12:30:00.5'")
	case date:
		return pick(g, "DATE '2026-01-31'", "DATE '2024-02-29'", "DATE '1969-12-31'")
	}
	return pick(g, `'{"a": 1}'::jsonb`, `'{"b": [1, 2], "a": null}'::jsonb`, `'[]'::jsonb`, `'[1, "x", null]'::jsonb`, `'"a"'::jsonb`, `'1.0'::jsonb`, `'{"a": 1, "bb": {"c": true}}'::jsonb`)
}

// typeNames are the types of the kinds.
var typeNames = [...]string{"int", "numeric", "float8", "text", "boolean", "timestamp", "date", "jsonb"}

// null is a NULL of a kind.
func null(k kind) string { return "NULL::" + typeNames[k] }

// value is a column of the scope, or a constant.
func (g *generator) value(k kind) string {
	var fit []string
	for _, c := range g.scope {
		if c.kind == k {
			fit = append(fit, c.name)
		}
	}
	switch {
	case len(fit) > 0 && !g.chance(4):
		return pick(g, fit...)
	case g.chance(8):
		return null(k)
	}
	return g.literal(k)
}

// expr is an expression of a kind whose parts nest at most depth times.
func (g *generator) expr(k kind, depth int) string {
	if depth <= 0 || g.chance(4) {
		return g.value(k)
	}
	if depth--; k != numeric {
		return g.exactly(func() string { return g.compound(k, depth) })
	}
	return g.compound(k, depth)
}

// compound is an expression of others.
func (g *generator) compound(k kind, depth int) string {
	switch g.rng.IntN(12) {
	case 0:
		return fmt.Sprintf("CASE WHEN %s THEN %s ELSE %s END", g.expr(boolean, depth), g.expr(k, depth), g.expr(k, depth))
	case 1:
		return fmt.Sprintf("COALESCE(%s, %s)", g.expr(k, depth), g.expr(k, depth))
	case 2:
		return g.exactly(func() string { return fmt.Sprintf("NULLIF(%s, %s)", g.expr(k, depth), g.expr(k, depth)) })
	case 3:
		if k != jsonb && k != boolean {
			return fmt.Sprintf("%s(%s, %s)", pick(g, "GREATEST", "LEAST"), g.expr(k, depth), g.expr(k, depth))
		}
	}
	switch k {
	case integer:
		return g.integer(depth)
	case numeric:
		return g.numeric(depth)
	case double:
		return g.double(depth)
	case text:
		return g.text(depth)
	case boolean:
		return g.condition(depth)
	case timestamp:
		return g.timestamp(depth)
	case date:
		return pick(g, "("+g.expr(timestamp, depth)+")::date", "("+g.expr(date, depth)+" + "+pick(g, "1", "30", "-7")+")", "("+g.expr(date, depth)+" - 1)")
	}
	return g.json(depth)
}

func (g *generator) integer(depth int) string {
	a, b := g.expr(integer, depth), g.expr(integer, depth)
	switch g.rng.IntN(13) {
	case 0, 1, 2:
		return "(" + a + pick(g, " + ", " - ", " * ") + b + ")"
	case 3:
		return "(" + a + " / NULLIF(" + b + ", 0))"
	case 4:
		return "(" + a + " % NULLIF(" + b + ", 0))"
	case 5:
		return "abs(" + a + ")"
	case 6:
		return pick(g, "length", "octet_length", "char_length", "ascii") + "(" + g.expr(text, depth) + ")"
	case 7:
		return "(" + g.expr(numeric, depth) + ")::int"
	case 8:
		return "(" + g.expr(boolean, depth) + ")::int"
	case 9:
		return "-(" + a + ")"
	case 10:
		return "EXTRACT(" + pick(g, "year", "month", "day", "hour", "dow", "doy") + " FROM " + g.expr(timestamp, depth) + ")::int"
	case 11:
		return "(" + g.expr(date, depth) + " - " + g.expr(date, depth) + ")"
	}
	return "strpos(" + g.expr(text, depth) + ", " + g.literal(text) + ")"
}

func (g *generator) numeric(depth int) string {
	form := g.rng.IntN(9)
	if form > 4 && !g.exact {
		return g.exactly(func() string { return g.numericOf(form, depth) })
	}
	return g.numericOf(form, depth)
}

func (g *generator) numericOf(form, depth int) string {
	a, b := g.expr(numeric, depth), g.expr(pick(g, numeric, integer), depth)
	switch form {
	case 0, 1, 2:
		return "(" + a + pick(g, " + ", " - ", " * ") + b + ")"
	case 3, 4:
		return g.quotient("(" + a + " / NULLIF(" + b + ", 0))")
	case 5:
		return "round(" + a + ", " + pick(g, "0", "1", "2", "-1") + ")"
	case 6:
		return pick(g, "trunc", "floor", "ceil", "abs", "round") + "(" + a + ")"
	case 7:
		return "(" + g.expr(integer, depth) + ")::numeric"
	}
	return "(" + a + " % NULLIF(" + b + ", 0))"
}

func (g *generator) double(depth int) string {
	a := g.expr(double, depth)
	switch g.rng.IntN(6) {
	case 0, 1:
		return "(" + a + pick(g, " + ", " - ", " * ") + g.expr(double, depth) + ")"
	case 2:
		return "(" + a + " / NULLIF(" + g.expr(double, depth) + ", 0))"
	case 3:
		return pick(g, "floor", "ceil", "abs", "trunc") + "(" + a + ")"
	case 4:
		return "sqrt(abs(" + a + "))"
	}
	return "(" + g.expr(pick(g, integer, numeric), depth) + ")::float8"
}

func (g *generator) text(depth int) string {
	a := g.expr(text, depth)
	switch g.rng.IntN(14) {
	case 0, 1:
		return "(" + a + " || " + g.expr(text, depth) + ")"
	case 2:
		return pick(g, "upper", "lower", "trim", "ltrim", "rtrim", "reverse", "initcap", "md5") + "(" + a + ")"
	case 3:
		return fmt.Sprintf("substr(%s, %s, %s)", a, pick(g, "0", "1", "2", "-1"), pick(g, "0", "1", "3"))
	case 4:
		return fmt.Sprintf("replace(%s, %s, %s)", a, g.literal(text), g.literal(text))
	case 5:
		return fmt.Sprintf("%s(%s, %s)", pick(g, "left", "right"), a, pick(g, "0", "1", "2", "-1", "9"))
	case 6, 7:
		return "(" + g.written(pick(g, integer, numeric, boolean, date, timestamp, double, jsonb), depth) + ")::text"
	case 8:
		return fmt.Sprintf("concat(%s, %s)", g.written(pick(g, text, integer, boolean, numeric, timestamp), depth), a)
	case 9:
		return "(" + g.expr(jsonb, depth) + " ->> " + pick(g, "'a'", "'b'", "0", "-1") + ")"
	case 10:
		return fmt.Sprintf("split_part(%s, %s, %s)", a, pick(g, "' '", "'a'", "'_'"), pick(g, "1", "2", "-1"))
	case 11:
		return fmt.Sprintf("%s(%s, %s, %s)", pick(g, "lpad", "rpad"), a, pick(g, "0", "2", "5"), pick(g, "'*'", "'ab'"))
	case 12:
		return fmt.Sprintf("to_char(%s, %s)", g.expr(timestamp, depth), pick(g, "'YYYY-MM-DD'", "'HH24:MI:SS'", "'Mon DD, YYYY'", "'Day'", "'HH12 AM'"))
	}
	return "concat_ws('-', " + a + ", " + g.expr(text, depth) + ")"
}

func (g *generator) timestamp(depth int) string {
	a := g.expr(timestamp, depth)
	switch g.rng.IntN(5) {
	case 0, 1:
		return "(" + a + pick(g, " + ", " - ") + "INTERVAL " + pick(g, "'1 day'", "'1 month'", "'90 minutes'", "'1 year 2 days'", "'0.5 seconds'") + ")"
	case 2, 3:
		return "date_trunc(" + pick(g, "'day'", "'month'", "'hour'", "'week'", "'year'") + ", " + a + ")"
	}
	return "(" + g.expr(date, depth) + ")::timestamp"
}

func (g *generator) json(depth int) string {
	a := g.expr(jsonb, depth)
	switch g.rng.IntN(9) {
	case 0, 1:
		return "(" + a + " || " + g.expr(jsonb, depth) + ")"
	case 2, 3:
		return "(" + a + " -> " + pick(g, "'a'", "'b'", "0", "1", "-1") + ")"
	case 4:
		return "(" + a + " #> " + pick(g, "'{bb,c}'", "'{b,0}'", "'{a}'") + ")"
	case 5:
		return "jsonb_build_object('k', " + g.written(pick(g, text, integer, boolean, numeric, jsonb), depth) + ")"
	case 6:
		return "jsonb_build_array(" + g.expr(pick(g, text, integer, boolean, jsonb), depth) + ", " + g.expr(pick(g, text, integer), depth) + ")"
	case 7:
		k := pick(g, text, integer, boolean, numeric)
		return "to_jsonb(" + g.written(k, depth) + "::" + typeNames[k] + ")" // a literal has no type of its own
	}
	// Of an object and an array: a scalar is an error, which comes or not, as the rows are computed that WHERE leaves out.
	return pick(g, "jsonb_set(jsonb_build_object('a', "+a+"), '{a}', ", "jsonb_set(jsonb_build_array("+a+"), '{0}', ") + g.expr(jsonb, depth) + ")"
}

var comparisons = []string{" = ", " <> ", " < ", " <= ", " > ", " >= "}

func (g *generator) condition(depth int) string {
	k := pick(g, integer, integer, numeric, double, text, text, boolean, timestamp, date, jsonb)
	a := g.expr(k, depth)
	switch g.rng.IntN(17) {
	case 0, 1, 2:
		return "(" + a + pick(g, comparisons...) + g.expr(k, depth) + ")"
	case 3, 4:
		return "(" + g.expr(boolean, depth) + pick(g, " AND ", " OR ") + g.expr(boolean, depth) + ")"
	case 5:
		return "NOT " + g.expr(boolean, depth)
	case 6:
		return "(" + a + pick(g, " IS NULL", " IS NOT NULL") + ")"
	case 7:
		return "(" + a + pick(g, " IS DISTINCT FROM ", " IS NOT DISTINCT FROM ") + g.expr(k, depth) + ")"
	case 8:
		return "(" + a + pick(g, " IN ", " NOT IN ") + "(" + g.expr(k, depth) + ", " + g.value(k) + ", " + g.value(k) + "))"
	case 9, 10:
		return g.rowComparison(depth)
	case 11:
		return "(" + a + pick(g, " BETWEEN ", " NOT BETWEEN ") + g.value(k) + " AND " + g.value(k) + ")"
	case 12:
		return "(" + g.expr(text, depth) + pick(g, " LIKE ", " NOT LIKE ", " ILIKE ", " ~ ") + pick(g, "'a%'", "'%b'", "'_'", "'%'", "''", "'A'") + ")"
	case 13:
		return "(" + g.expr(boolean, depth) + pick(g, " IS TRUE", " IS NOT TRUE", " IS FALSE", " IS UNKNOWN") + ")"
	case 14:
		return "(" + g.expr(jsonb, depth) + pick(g, " @> "+g.literal(jsonb), " ? 'a'", " <@ "+g.literal(jsonb)) + ")"
	case 15:
		return "(" + g.value(integer) + pick(g, " = ANY ", " <> ALL ") + "(ARRAY[" + g.value(integer) + ", " + g.value(integer) + "]))"
	}
	return g.subqueryCondition(depth)
}

// rowComparison compares two or three values at once.
func (g *generator) rowComparison(depth int) string {
	kinds := []kind{pick(g, integer, text, timestamp), pick(g, integer, numeric, text), integer}[:2+g.rng.IntN(2)]
	row := func() string {
		values := make([]string, len(kinds))
		for i, k := range kinds {
			values[i] = g.expr(k, depth-1)
		}
		return "(" + strings.Join(values, ", ") + ")"
	}
	if g.chance(4) {
		return "(" + row() + pick(g, " IN ", " NOT IN ") + "(" + row() + ", " + row() + "))"
	}
	return "(" + row() + pick(g, comparisons...) + row() + ")"
}
