package schema

// This file decides what happens to the columns of a table that is altered. No values are dropped until every statement
// that the rows can violate has succeeded, so a migration that fails has lost nothing.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/script"
)

// alterColumns adds, changes and drops columns. Renamed columns have their new names in from.
func (c *comparison) alterColumns(from, to *Table) {
	for _, now := range to.Columns {
		switch old := from.column(now.Name); {
		case old == nil:
			c.addColumn(to, now)
		case widens(old.Type, now.Type):
			c.alterColumn(quote(to.Name), *old, now)
		default:
			c.replaceColumn(from, to, *old, now)
		}
	}
	for _, old := range from.Columns {
		if to.column(old.Name) != nil {
			continue
		}
		drop := c.dropColumn(to, old)
		drop.Loses = fmt.Sprintf("the values of the column %s.%s", to.Name, old.Name)
		if slices.ContainsFunc(to.Columns, func(now Column) bool { return from.column(now.Name) == nil }) {
			drop.Note = fmt.Sprintf("If %s was renamed, use ALTER TABLE %s RENAME COLUMN %s TO … instead of adding one column and dropping the other.",
				old.Name, quote(to.Name), quote(old.Name))
		}
	}
}

// required reports whether existing rows would violate the column if it were added.
func (c Column) required() bool { return c.NotNull && (c.Default == "" || generates(c.Default)) }

// generates reports whether a DEFAULT makes another value for each row, which rows from before the column do not get.
func generates(value string) bool {
	return slices.Contains([]string{"SNOWFLAKE_ID()", "UUID_V7()", "ULID()", "GEN_RANDOM_UUID()"}, value)
}

func (c *comparison) addColumn(t *Table, column Column) {
	required := column.required()
	column.NotNull = column.NotNull && !required
	c.add("ALTER TABLE %s ADD COLUMN %s", quote(t.Name), column.definition())
	if required {
		c.addLast("ALTER TABLE %s ALTER COLUMN %s SET NOT NULL", quote(t.Name), quote(column.Name)).Note =
			fmt.Sprintf("Existing rows of %s need a value for %s: add an UPDATE before this statement, or give the column a constant DEFAULT.", t.Name, column.Name)
	}
}

// dropColumn makes the column optional at once, so that rows can be written without it, and drops it at the very end.
func (c *comparison) dropColumn(t *Table, old Column) *Change {
	if old.NotNull && old.Default == "" {
		c.add("ALTER TABLE %s ALTER COLUMN %s DROP NOT NULL", quote(t.Name), quote(old.Name))
	}
	c.drops = append(c.drops, Change{SQL: fmt.Sprintf("ALTER TABLE %s DROP COLUMN %s", quote(t.Name), quote(old.Name))})
	return &c.drops[len(c.drops)-1]
}

// replaceColumn changes a type that ALTER COLUMN cannot change. The old column keeps its values under another name until
// the new one is complete.
func (c *comparison) replaceColumn(from, to *Table, old, now Column) {
	table, name := quote(to.Name), quote(now.Name)
	aside := old
	aside.Name += "_old"
	for from.column(aside.Name) != nil || to.column(aside.Name) != nil {
		aside.Name += "_"
	}
	c.add("ALTER TABLE %s RENAME COLUMN %s TO %s", table, quote(old.Name), quote(aside.Name)).Note =
		fmt.Sprintf("ALTER COLUMN cannot change %s to %s, so %s is replaced by a new column.", old.Type, now.Type, now.Name)
	// An UPDATE of a USER table reaches only the rows of the account that runs it.
	if to.Kind != shared || !castable(old.Type, now.Type) {
		c.addColumn(to, now)
		drop := c.dropColumn(to, aside)
		drop.Loses = fmt.Sprintf("the values of the column %s.%s", to.Name, old.Name)
		drop.Note = fmt.Sprintf("To keep the values, copy them from %s to %s with UPDATE first (in a USER table, with EXECUTE AS USER for each user).", aside.Name, now.Name)
		return
	}
	// The DEFAULT is set afterwards, so that NULL marks the rows that still need their value.
	empty := Column{Name: now.Name, Type: now.Type}
	c.addColumn(to, empty)
	target, brackets := cutArray(now.Type)
	if family(target) == "text" {
		target = "TEXT" // a cast to VARCHAR(n) would cut long values, where the assignment refuses them
	}
	value := quote(aside.Name)
	if isEnum(target) { // which may not exist yet, so there is no trial
		value = fmt.Sprintf("CAST(%s AS TEXT%s)", value, brackets)
	} else {
		c.trials = append(c.trials, Change{SQL: fmt.Sprintf("SELECT count(CAST(%s AS %s)) FROM %s", quote(old.Name), target+brackets, table),
			Note: fmt.Sprintf("Stops the migration before it changes anything if a value of %s cannot be cast.", old.Name)})
	}
	c.addLast("UPDATE %s SET %s = CAST(%s AS %s) WHERE %[2]s IS NULL AND %[5]s IS NOT NULL", table, name, value, target+brackets, quote(aside.Name))
	c.alterColumn(table, empty, now)
	c.dropColumn(to, aside).Loses = fmt.Sprintf("the original values of the column %s.%s, after they are cast to %s", to.Name, old.Name, now.Type)
}

// family groups the types that can be cast to each other. It is empty for types that are never converted automatically.
func family(typ string) string {
	switch element, brackets := cutArray(typ); {
	case brackets != "":
		return ""
	case isEnum(element):
		return "enum"
	}
	name, _, _ := strings.Cut(typ, "(")
	return map[string]string{"TEXT": "text", "VARCHAR": "text", "CHAR": "text", "JSON": "json", "JSONB": "json",
		"SMALLINT": "number", "INT": "number", "BIGINT": "number", "FLOAT": "number", "DOUBLE": "number", "DECIMAL": "number",
		"DATE": "date", "TIMESTAMP": "date", "TIMESTAMPTZ": "date", "TIME": "time", "UUID": "uuid", "BOOLEAN": "boolean"}[name]
}

func castable(from, to string) bool {
	if strings.HasSuffix(from, "[]") && strings.HasSuffix(to, "[]") {
		from, to = strings.TrimSuffix(from, "[]"), strings.TrimSuffix(to, "[]")
	}
	a, b := family(from), family(to)
	return a != "" && b != "" && (a == b || a == "text" || b == "text")
}

func (c *comparison) alterColumn(table string, old, now Column) {
	change := func(format string, args ...any) {
		c.add("ALTER TABLE %s ALTER COLUMN %s %s", table, quote(now.Name), fmt.Sprintf(format, args...))
	}
	if old.Name != now.Name { // only the case differs
		c.add("ALTER TABLE %s RENAME COLUMN %s TO %s", table, quote(old.Name), quote(now.Name))
	}
	if old.Type != now.Type {
		change("TYPE %s", now.Type)
	}
	switch {
	case old.Default != now.Default && now.Default == "":
		change("DROP DEFAULT")
	case old.Default != now.Default:
		change("SET DEFAULT %s", now.Default)
	}
	switch {
	case now.NotNull && !old.NotNull:
		c.addLast("ALTER TABLE %s ALTER COLUMN %s SET NOT NULL", table, quote(now.Name))
	case old.NotNull && !now.NotNull:
		change("DROP NOT NULL")
	}
}

// rename is a column that has another name in the new schema.
type rename struct{ from, to string }

// renamedColumns pairs removed and added columns where a rename is the only plausible reading. It never chooses between
// candidates: such columns are added and dropped, which needs a confirmation.
func renamedColumns(from, to *Table) (found []rename) {
	removed, added := unmatched(from, to), unmatched(to, from)
	taken := map[string]bool{}
	pair := func(old, now Column) {
		found = append(found, rename{old.Name, now.Name})
		taken[old.Name], taken[now.Name] = true, true
	}
	free := func(columns []placedColumn, fits func(placedColumn) bool) []placedColumn {
		return slices.DeleteFunc(slices.Clone(columns), func(p placedColumn) bool { return taken[p.Name] || !fits(p) })
	}
	// The same definition in the same place.
	for _, old := range removed {
		twin := func(p placedColumn) bool { p.Name = old.Name; return p == old }
		if olds, news := free(removed, twin), free(added, twin); len(olds) == len(news) {
			for i := range olds {
				pair(olds[i].Column, news[i].Column)
			}
		}
	}
	// A column that could not be added to a table with rows, and the only NOT NULL column that could have become it.
	becomes := func(old, now placedColumn) bool {
		return old.Key == now.Key && (now.Key || old.NotNull && now.required()) && widens(old.Type, now.Type)
	}
	for _, old := range removed {
		news := free(added, func(now placedColumn) bool { return becomes(old, now) })
		if !taken[old.Name] && len(news) == 1 && len(free(removed, func(other placedColumn) bool { return becomes(other, news[0]) })) == 1 {
			pair(old.Column, news[0].Column)
		}
	}
	return found
}

// placedColumn is a column with the nearest column before it that both versions of the table have.
type placedColumn struct {
	Column
	after string
}

// unmatched returns the columns of t that other does not have.
func unmatched(t, other *Table) (columns []placedColumn) {
	after := ""
	for _, c := range t.Columns {
		if other.column(c.Name) != nil {
			after = strings.ToLower(c.Name)
		} else {
			columns = append(columns, placedColumn{c, after})
		}
	}
	return columns
}

// withRenames returns a copy of the table as RENAME COLUMN leaves it.
func (t *Table) withRenames(renames []rename) Table {
	out := *t
	out.Columns, out.Indexes, out.Checks = slices.Clone(t.Columns), slices.Clone(t.Indexes), slices.Clone(t.Checks)
	for _, r := range renames {
		out.column(r.from).Name = r.to
		if same(out.PartitionBy, r.from) {
			out.PartitionBy = r.to
		}
		for i := range out.Indexes {
			out.Indexes[i].Columns = r.apply(out.Indexes[i].Columns)
		}
		for i := range out.Checks {
			out.Checks[i].Condition = r.apply(out.Checks[i].Condition)
		}
	}
	return out
}

func (r rename) apply(sql string) string {
	tokens := script.SQL(script.Tokens(sql))
	for i, t := range tokens {
		if same(t.Name(), r.from) {
			tokens[i].Text = quote(r.to)
		}
	}
	return tokens.All()
}

// mentions reports whether SQL contains a name. Something else may have the same name: then an object is recreated needlessly.
func mentions(sql, name string) bool {
	return slices.ContainsFunc(script.Tokens(sql), func(t script.Token) bool { return same(t.Name(), name) })
}

// usesChangedColumn reports whether a condition names a column of the table that gets another type or spelling. The server
// refuses such a change while a policy or a topic uses the column.
func (c *comparison) usesChangedColumn(condition, table string) bool {
	from, to := c.stays(table), c.to.table(table)
	return from != nil && slices.ContainsFunc(from.Columns, func(old Column) bool {
		now := to.column(old.Name)
		return now != nil && (now.Type != old.Type || now.Name != old.Name) && mentions(condition, old.Name)
	})
}
