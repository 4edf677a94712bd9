package likepostgres

import (
	"fmt"
	"strings"
)

// subqueryCondition is EXISTS, IN or a comparison with a subquery that names columns around it.
func (g *generator) subqueryCondition(depth int) string {
	t, alias := pick(g, g.tables...), g.alias()
	k := pick(g, integer, text)
	outer := g.expr(k, depth-1)
	inner, where := "", ""
	g.within(t.as(alias), func() {
		inner, where = g.expr(k, depth-1), g.expr(boolean, depth)
	})
	from := " FROM " + t.name + " " + alias + " WHERE " + where
	switch g.rng.IntN(5) {
	case 0, 1:
		return pick(g, "", "NOT ") + "EXISTS (SELECT 1" + from + ")"
	case 2, 3:
		return "(" + outer + pick(g, " IN ", " NOT IN ") + "(SELECT " + inner + from + "))"
	}
	return "(" + outer + pick(g, comparisons...) + "(SELECT " + pick(g, "min", "max") + "(" + inner + ")" + from + "))"
}

// aggregate is one over the rows of a group.
func (g *generator) aggregate(k kind, depth int) string {
	filter := ""
	if g.chance(4) {
		filter = " FILTER (WHERE " + g.expr(boolean, depth) + ")"
	}
	switch k {
	case integer:
		return pick(g, "count(*)", "count("+g.expr(pick(g, text, integer, numeric), depth)+")", "count(DISTINCT "+g.expr(text, depth)+")",
			"sum("+g.value(integer)+")", "max("+g.expr(integer, depth)+")") + filter
	case numeric:
		if g.chance(4) {
			return g.quotient("avg(" + g.expr(numeric, depth) + ")" + filter)
		}
		return pick(g, "sum", "min", "max") + "(" + g.expr(numeric, depth) + ")" + filter
	case text:
		if g.chance(2) {
			x := g.expr(text, depth)
			return "string_agg(" + x + ", ',' ORDER BY " + x + ")" + filter
		}
	case boolean:
		return pick(g, "bool_and", "bool_or") + "(" + g.expr(boolean, depth) + ")" + filter
	case jsonb:
		x := g.expr(integer, depth)
		return "jsonb_agg(" + x + " ORDER BY " + x + ")" + filter
	}
	return pick(g, "min", "max") + "(" + g.expr(k, depth) + ")" + filter
}

// shape is the kinds of a query's columns.
type shape []kind

func (g *generator) shape() shape {
	s := make(shape, 1+g.rng.IntN(4))
	for i := range s {
		s[i] = pick(g, integer, integer, text, text, boolean, numeric, double, timestamp, date, jsonb)
	}
	return s
}

// from is a FROM clause and the columns that it brings.
func (g *generator) from(depth int) (string, []column) {
	t, alias := pick(g, g.tables...), g.alias()
	clause, columns := t.name+" "+alias, t.as(alias)
	if g.chance(5) {
		s := g.shape()
		clause = "(" + g.exactly(func() string { return g.query(s, depth-1) }) + ") " + alias + "(" + strings.Join(names(s), ", ") + ")"
		columns = nil
		for i, name := range names(s) {
			columns = append(columns, column{alias + "." + name, s[i]})
		}
	}
	if g.chance(2) {
		return clause, columns
	}
	u, second := pick(g, g.tables...), g.alias()
	columns = append(columns, u.as(second)...)
	join, on := pick(g, "JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN", "CROSS JOIN"), ""
	if join != "CROSS JOIN" {
		on = " ON " + alias + columns[0].name[len(alias):] + " = " + u.as(second)[0].name // FULL JOIN wants an equality
		if columns[0].kind != integer {
			on = " ON " + u.as(second)[0].name + " = 1"
			join = "JOIN"
		}
		if join != "FULL JOIN" && g.chance(2) {
			g.within(columns, func() { on += " AND " + g.expr(boolean, depth-1) })
		}
	}
	return clause + " " + join + " " + u.name + " " + second + on, columns
}

func names(s shape) []string {
	list := make([]string, len(s))
	for i := range s {
		list[i] = fmt.Sprintf("c%d", i+1)
	}
	return list
}

// query is a SELECT without an order, with columns of the shape.
func (g *generator) query(s shape, depth int) string {
	if depth > 1 && g.chance(8) {
		return g.exactly(func() string {
			return "(" + g.query(s, depth-1) + ")" + pick(g, " UNION ", " UNION ALL ", " EXCEPT ", " INTERSECT ") + "(" + g.query(s, depth-1) + ")"
		})
	}
	out := "SELECT "
	if g.chance(6) {
		out += "DISTINCT "
	}
	from, columns := g.from(depth)
	g.within(columns, func() {
		list := make([]string, len(s))
		tail := ""
		if !g.chance(3) {
			tail = " WHERE " + g.expr(boolean, depth)
		}
		if g.chance(4) {
			tail += g.grouped(s, list, depth)
		} else {
			for i, k := range s {
				list[i] = g.expr(k, depth)
			}
		}
		out += strings.Join(list, ", ") + " FROM " + from + tail
	})
	return out
}

// grouped fills the list with a group's column and aggregates, and returns GROUP BY and HAVING.
func (g *generator) grouped(s shape, list []string, depth int) string {
	key := g.value(text)
	if !strings.Contains(key, ".") || strings.Contains(key, "'") {
		key = "" // a constant: all rows are one group
	}
	for i, k := range s {
		if key != "" && k == text && g.chance(2) {
			list[i] = key
			continue
		}
		list[i] = g.aggregate(k, depth-1)
	}
	if key == "" {
		return ""
	}
	having := ""
	if g.chance(3) {
		having = " HAVING " + g.aggregate(integer, 0) + pick(g, comparisons...) + "1"
	}
	return " GROUP BY " + key + having
}

// statement is a SELECT. When it is ordered, then by all columns, so that the order of its rows is one.
func (g *generator) statement(depth int) (sql string, ordered bool) {
	if g.aliases = 0; g.dialect && g.chance(4) {
		return g.typed(depth), false
	}
	s := g.shape()
	sql = g.query(s, depth)
	if strings.HasPrefix(sql, "(") || g.chance(3) {
		return sql, false
	}
	order := make([]string, len(s))
	for i := range s {
		order[i] = fmt.Sprint(i+1) + pick(g, "", "", " DESC", " NULLS FIRST", " DESC NULLS LAST")
	}
	sql += " ORDER BY " + strings.Join(order, ", ")
	if g.chance(2) {
		sql += fmt.Sprintf(" LIMIT %d", g.rng.IntN(6))
		if g.chance(2) {
			sql += fmt.Sprintf(" OFFSET %d", g.rng.IntN(4))
		}
	}
	return sql, true
}

// change is an UPDATE, DELETE or INSERT of a table.
func (g *generator) change(depth int) (string, table) {
	g.aliases = 0
	t := pick(g, g.tables...)
	sql := ""
	plain := make([]column, len(t.columns))
	for i, c := range t.columns {
		plain[i] = column{t.name + "." + c.name, c.kind}
	}
	g.within(plain, func() {
		c := t.columns[1+g.rng.IntN(len(t.columns)-1)]
		switch g.rng.IntN(7) {
		case 0, 1, 2:
			sql = "UPDATE " + t.name + " SET " + c.name + " = " + g.expr(c.kind, depth-1) + " WHERE " + g.expr(boolean, depth)
		case 3, 4:
			sql = "DELETE FROM " + t.name + " WHERE " + g.expr(boolean, depth)
		case 5:
			row := t
			sql = g.rows(row, 1+g.rng.IntN(4)) + " ON CONFLICT DO NOTHING"
		case 6:
			sql = g.rows(t, 1+g.rng.IntN(4)) + " ON CONFLICT (" + t.columns[0].name + ") DO UPDATE SET " + c.name + " = " +
				pick(g, "EXCLUDED."+c.name, "COALESCE("+t.name+"."+c.name+", EXCLUDED."+c.name+")")
			if g.chance(2) {
				sql += " WHERE " + t.name + "." + c.name + " IS DISTINCT FROM EXCLUDED." + c.name
			}
		}
	})
	return sql, t
}
