// Package likepostgres compares answers with PostgreSQL's: generator.go, expression.go and query.go make random statements, the test runs them.
package likepostgres

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// kind is a family of types whose values can stand for each other in the statements.
type kind int

const (
	integer kind = iota
	numeric
	double
	text
	boolean
	timestamp
	date
	jsonb
)

// column is one that an expression can name.
type column struct {
	name string // as it is written, in quotes where it must be
	kind kind
}

// table is one of the tables that every seed makes. Its first column is the primary key.
type table struct {
	name    string
	columns []column
	types   []string
}

var tables = []table{
	{name: "room", columns: []column{{"id", integer}, {"title", text}, {"last_author", text}, {`"maxSize"`, integer}, {"price", numeric}, {"open", boolean}, {"made", timestamp}},
		types: []string{"INT PRIMARY KEY", "TEXT", "TEXT", "SMALLINT", "NUMERIC(10,2)", "BOOLEAN", "TIMESTAMP"}},
	{name: "msg", columns: []column{{"id", integer}, {"room", integer}, {"author", text}, {"body", text}, {"tokens", integer}, {"cost", numeric}, {"score", double}, {"seen", boolean}, {"sent_at", timestamp}, {"day", date}, {"meta", jsonb}},
		types: []string{"BIGINT PRIMARY KEY", "INT", "TEXT", "TEXT", "BIGINT", "NUMERIC(12,4)", "DOUBLE PRECISION", "BOOLEAN", "TIMESTAMP", "DATE", "JSONB"}},
	{name: `"Order"`, columns: []column{{`"userId"`, integer}, {`"from"`, text}, {`"end"`, integer}, {"rate", numeric}},
		types: []string{"INT PRIMARY KEY", "TEXT", "INT", "NUMERIC(10,0)"}},
}

// definition is the table's CREATE TABLE with the words between CREATE and TABLE.
func (t table) definition(sort string) string {
	columns := make([]string, len(t.columns))
	for i, c := range t.columns {
		columns[i] = c.name + " " + t.types[i]
	}
	return fmt.Sprintf("CREATE %sTABLE %s (%s)", sort, t.name, strings.Join(columns, ", "))
}

// list names all columns.
func (t table) list() string {
	names := make([]string, len(t.columns))
	for i, c := range t.columns {
		names[i] = c.name
	}
	return strings.Join(names, ", ")
}

// generator makes statements. It repeats itself for a seed.
type generator struct {
	rng *rand.Rand
	// scope are the columns that an expression may name here, qualified where it matters.
	scope []column
	// aliases counts those given in a statement.
	aliases int
	// exact: what is made now must not depend on how many digits a quotient has; see quotient.
	exact bool
	// dialect says that the statements run in the PostgreSQL dialect.
	dialect bool
	tables  []table
}

func newGenerator(seed uint64) *generator {
	return &generator{rng: rand.New(rand.NewPCG(seed, 15)), tables: tables}
}

// chance is true once in n times.
func (g *generator) chance(n int) bool { return g.rng.IntN(n) == 0 }

func pick[T any](g *generator, list ...T) T { return list[g.rng.IntN(len(list))] }

// alias makes a name for a table.
func (g *generator) alias() string {
	g.aliases++
	return fmt.Sprintf("t%d", g.aliases)
}

// within runs f with further columns in scope.
func (g *generator) within(columns []column, f func()) {
	before := g.scope
	g.scope = append(columns[:len(columns):len(columns)], before...)
	f()
	g.scope = before
}

// exactly runs f with exact set.
func (g *generator) exactly(f func() string) string {
	before := g.exact
	g.exact = true
	defer func() { g.exact = before }()
	return f()
}

// quotient rounds a decimal that PostgreSQL calculates to other digits than we do, as docs/status.md says. Results may differ in their last digits, but
// one more digit can turn a comparison, floor() or % round.
func (g *generator) quotient(sql string) string {
	if g.exact && !g.dialect {
		return "round(" + sql + ", 4)"
	}
	return sql
}

// as are the table's columns under an alias.
func (t table) as(alias string) []column {
	columns := make([]column, len(t.columns))
	for i, c := range t.columns {
		columns[i] = column{alias + "." + c.name, c.kind}
	}
	return columns
}

// rows makes an INSERT of n new rows, keys from 1 on.
func (g *generator) rows(t table, n int) string {
	tuples := make([]string, n)
	for i := range tuples {
		values := []string{fmt.Sprint(i + 1)}
		for _, c := range t.columns[1:] {
			values = append(values, g.stored(c))
		}
		tuples[i] = "(" + strings.Join(values, ", ") + ")"
	}
	return fmt.Sprintf("INSERT INTO %s (%s) VALUES %s", t.name, t.list(), strings.Join(tuples, ", "))
}

// stored is a value of a column, often NULL, from few, so that rows are alike.
func (g *generator) stored(c column) string {
	if g.chance(4) {
		return "NULL"
	}
	if c.name == `"maxSize"` { // a SMALLINT
		return pick(g, "0", "1", "2", "3", "-1", "7")
	}
	return g.literal(c.kind)
}
