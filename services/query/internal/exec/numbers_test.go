package exec

import (
	"bufio"
	"bytes"
	"fmt"
	"math/big"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
)

// numberAnswersFile holds expressions and what PostgreSQL 15 answers to them, a line each: the row, the expression, the answer.
// KALAMDB_POSTGRES=host makes others with KALAMDB_DIFFERENTIAL_SEED and asks the database "numbers" of that server, which it
// fills; with KALAMDB_RECORD=1 they replace the file.
const numberAnswersFile = "recorded/numbers.txt"

func numbersTable() *catalog.Table {
	return &catalog.Table{ID: 9, Namespace: "app", Name: "numbers", Kind: catalog.UserTable, SchemaVersion: 1, Columns: []catalog.Column{
		{ID: 1, Name: "id", Type: typed(catalog.BigInt), PrimaryKey: true, NotNull: true},
		{ID: 2, Name: "s", Type: typed(catalog.SmallInt)}, {ID: 3, Name: "i", Type: typed(catalog.Int)}, {ID: 4, Name: "b", Type: typed(catalog.BigInt)},
		{ID: 5, Name: "n", Type: catalog.Type{Kind: catalog.Decimal, Precision: 10, Scale: 2}},
		{ID: 6, Name: "w", Type: catalog.Type{Kind: catalog.Decimal, Precision: 10}},
		{ID: 7, Name: "p", Type: catalog.Numeric}, {ID: 8, Name: "f", Type: typed(catalog.Float)}, {ID: 9, Name: "d", Type: typed(catalog.Double)},
	}}
}

// numberRows are the values of s, i, b, n, w, p, f and d.
var numberRows = []string{
	"1 2 3 4.25 5 0.00000000015 0.5 0.1",
	"32767 2147483647 9223372036854775807 99999999.99 9999999999 12345678.000000000001 3.25 1e300",
	"-32768 -2147483648 -9223372036854775808 -99999999.99 -9999999999 -0.1 -2.5 -1e-300",
	"0 0 0 0 0 0 0 0",
	"-7 3 10 19.99 101 0.3 1.5 2.5",
	"NULL 10 -3 0.01 7 NULL NULL 3.5",
	"5 NULL 100 NULL 3 2.5 -0.5 NULL",
	"12 -5 NULL 0.05 NULL 1000000 1024 -0.5",
	"2 7 4 1.005 2 0.000001 Infinity NaN",
	"3 8 5 33.33 6 7 -Infinity Infinity",
}

func numberRow(t *testing.T, table *catalog.Table, id int) []datum.Datum {
	t.Helper()
	row := []datum.Datum{datum.Int(int64(id))}
	for i, word := range strings.Fields(numberRows[id]) {
		d := datum.Null
		if word != "NULL" {
			var err error
			if d, err = datum.ParseText(table.Columns[i+1].Type, word); err != nil {
				t.Fatal(err)
			}
		}
		row = append(row, d)
	}
	return row
}

type numberAnswer struct {
	row        int
	expr, want string
}

// TestNumbersAsInPostgreSQL compares what the engine and what the storage role's expressions answer with PostgreSQL's answers.
func TestNumbersAsInPostgreSQL(t *testing.T) {
	answers := recordedAnswers(t)
	if host := os.Getenv("KALAMDB_POSTGRES"); host != "" {
		answers = askPostgreSQL(t, host)
	}
	table := numbersTable()
	f := start(t, memory.DefaultAllocator, table)
	for id := range numberRows {
		f.put(t, table, "alice", numberRow(t, table, id)...)
	}
	alone, failed := 0, 0
	for i, got := range f.numbers(t, answers) {
		a := answers[i]
		if strings.HasPrefix(a.want, "error") {
			failed++
		}
		if beyondDecimal.MatchString(got) {
			failed++
			continue
		}
		if !sameNumber(got, a.want) {
			t.Errorf("row %d: %s\n engine:     %s\n PostgreSQL: %s", a.row, a.expr, got, a.want)
		}
		d, err := evaluate(t, table, a)
		if dberr.Is(err, dberr.Unsupported) {
			continue
		}
		alone++
		if err != nil {
			d = fmt.Sprint("error: ", err)
		}
		if !sameNumber(d, a.want) {
			t.Errorf("row %d: %s\n storage:    %s\n PostgreSQL: %s", a.row, a.expr, d, a.want)
		}
	}
	t.Logf("%d expressions, %d of them also by storage's expressions, %d are errors", len(answers), alone, failed)
	if alone < len(answers)/4 || failed > len(answers)/2 {
		t.Error("too little is compared")
	}
}

// beyondDecimal are the errors of numbers that PostgreSQL's NUMERIC holds and ours does not.
var beyondDecimal = regexp.MustCompile(`digits before the point|(NaN|Infinity) is out of range for DECIMAL`)

// numbers computes expressions in the engine: those of a row that give values together, which is quicker.
func (f *fixture) numbers(t *testing.T, questions []numberAnswer) []string {
	t.Helper()
	out := make([]string, len(questions))
	ask := func(which []int) bool {
		list := make([]string, len(which))
		for i, w := range which {
			list[i] = questions[w].expr
		}
		got, err := f.query(t, fmt.Sprintf("SELECT %s FROM numbers WHERE id = %d", strings.Join(list, ", "), questions[which[0]].row))
		if err != nil || len(got) != 1 {
			out[which[0]] = fmt.Sprint("error: ", err)
			return false
		}
		for i, cell := range strings.Split(got[0], "|") {
			out[which[i]] = cell
		}
		return true
	}
	for row := range numberRows {
		var together []int
		for i, q := range questions {
			if q.row == row && strings.HasPrefix(q.want, "error") {
				ask([]int{i})
			} else if q.row == row {
				together = append(together, i)
			}
		}
		for part := range slices.Chunk(together, 20) {
			if !ask(part) {
				for _, i := range part {
					ask([]int{i})
				}
			}
		}
	}
	return out
}

type valuesByID []datum.Datum

func (r valuesByID) Column(id uint32) datum.Datum { return r[id-1] }

// evaluate computes an expression as a constraint, a policy and a subscription do.
func evaluate(t *testing.T, table *catalog.Table, a numberAnswer) (string, error) {
	tree := parse(t, "SELECT "+a.expr).Tree
	value := tree.Stmt.GetSelectStmt().GetTargetList()[0].GetResTarget().GetVal()
	e, err := bind.RowScope{Row: bind.Row{Table: table}, Source: tree, Clause: "a filter"}.Expr(value)
	if err != nil {
		return "", err
	}
	p, err := predicate.Compile(e, table)
	if err != nil {
		return "", err
	}
	d, err := p.Eval(&predicate.Env{}, valuesByID(numberRow(t, table, a.row)))
	return datum.FormatText(d, p.Type()), err
}

// sameNumber compares texts of numbers: a NUMERIC of ours has 18 digits behind the point, and floats differ in their last digit.
func sameNumber(got, want string) bool {
	if strings.HasPrefix(got, "error") || strings.HasPrefix(want, "error") {
		return strings.HasPrefix(got, "error") && strings.HasPrefix(want, "error")
	}
	a, _, errA := big.ParseFloat(got, 10, 300, big.ToNearestEven)
	b, _, errB := big.ParseFloat(want, 10, 300, big.ToNearestEven)
	if got == want || errA != nil || errB != nil || a.IsInf() || b.IsInf() {
		return got == want
	}
	difference := new(big.Float).Sub(a, b)
	difference.Abs(difference)
	allowed := new(big.Float).Mul(new(big.Float).Abs(b), big.NewFloat(1e-14))
	return difference.Cmp(allowed) <= 0 || difference.Cmp(big.NewFloat(1e-17)) <= 0
}

func recordedAnswers(t *testing.T) (out []numberAnswer) {
	raw, err := os.ReadFile(numberAnswersFile)
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(bytes.NewReader(raw))
	for lines.Scan() {
		part := strings.SplitN(lines.Text(), "\t", 3)
		row, err := strconv.Atoi(part[0])
		if err != nil || len(part) != 3 {
			t.Fatalf("%s: %q", numberAnswersFile, lines.Text())
		}
		out = append(out, numberAnswer{row, part[1], part[2]})
	}
	return out
}

func askPostgreSQL(t *testing.T, host string) (out []numberAnswer) {
	seed, err := strconv.ParseUint(os.Getenv("KALAMDB_DIFFERENTIAL_SEED"), 10, 64)
	if err != nil {
		seed = 1
	}
	g := &numberGenerator{generator: generator{rand.New(rand.NewPCG(seed, 7))}}
	var sql strings.Builder
	sql.WriteString(`SET client_min_messages = error;
DROP TABLE IF EXISTS numbers; CREATE TABLE numbers (id bigint, s smallint, i int, b bigint, n numeric(10,2), w numeric(10,0), p numeric, f real, d double precision);
CREATE OR REPLACE FUNCTION answer(q text) RETURNS text LANGUAGE plpgsql AS $f$
DECLARE r text; BEGIN EXECUTE q INTO r; RETURN coalesce(r, ''); EXCEPTION WHEN OTHERS THEN RETURN 'error: ' || SQLERRM; END $f$;
`)
	for id, row := range numberRows {
		fmt.Fprintf(&sql, "INSERT INTO numbers VALUES (%d, '%s');\n", id, strings.ReplaceAll(row, " ", "', '"))
	}
	for range runs(t) {
		a := numberAnswer{row: g.IntN(len(numberRows))}
		if a.expr = g.value(1); a.row != 1 && a.row != 2 { // whose numbers are too great to go on with
			a.expr = g.value(3)
		}
		out = append(out, a)
		fmt.Fprintf(&sql, "SELECT answer($q$SELECT (%s)::text FROM numbers WHERE id = %d$q$);\n", a.expr, a.row)
	}
	cmd := exec.Command("psql", "-h", host, "-U", "postgres", "-qAt", "numbers")
	cmd.Stdin, cmd.Stderr = strings.NewReader(strings.ReplaceAll(sql.String(), "'NULL'", "NULL")), os.Stderr
	raw, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSuffix(string(raw), "\n"), "\n")
	if len(lines) != len(out) {
		t.Fatalf("%d answers to %d questions", len(lines), len(out))
	}
	var record strings.Builder
	for i := range out {
		out[i].want = lines[i]
		if strings.HasPrefix(lines[i], "error") && strings.Contains(out[i].expr, "CASE") {
			out[i].expr, out[i].want = "1", "1" // PostgreSQL computes constants in branches that it does not take
			continue
		}
		fmt.Fprintf(&record, "%d\t%s\t%s\n", out[i].row, out[i].expr, out[i].want)
	}
	if os.Getenv("KALAMDB_RECORD") != "" {
		if err := os.WriteFile(numberAnswersFile, []byte(record.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return out
}

type numberGenerator struct {
	generator
	noFloat int // above 0 inside of comparisons
}

// value makes an expression that is a number or a truth value.
func (g *numberGenerator) value(depth int) string {
	if g.IntN(4) == 0 {
		return g.comparison(depth - 1)
	}
	return g.number(depth)
}

// comparison leaves FLOAT out: f = 0.1 is true here, as PostgreSQL users expect and PostgreSQL does not say.
func (g *numberGenerator) comparison(depth int) string {
	g.noFloat++
	defer func() { g.noFloat-- }()
	return g.number(depth) + pick(&g.generator, " = ", " < ", " >= ", " <> ", " IS DISTINCT FROM ") + g.number(depth)
}

func (g *numberGenerator) number(depth int) string {
	if depth == 0 && g.noFloat == 0 && g.IntN(10) == 0 {
		return "f"
	}
	if depth <= 0 || g.IntN(5) == 0 {
		return pick(&g.generator, "s", "i", "b", "n", "w", "p", "d", "s", "i", "b", "n", "w", "p", "d",
			"0", "1", "2", "-7", "10", "0.1", "0.25", "2.5", "19.99", "1e3", "3000000000", "0.01")
	}
	a, b := g.number(depth-1), g.number(depth-1)
	switch g.IntN(12) {
	case 0, 1, 2, 3, 4:
		return "(" + a + pick(&g.generator, " + ", " - ", " * ", " / ", " / ") + b + ")"
	case 5:
		return "(" + pick(&g.generator, "i", "s", "b", "n", "w", "p") + " % " + pick(&g.generator, "3", "i", "n", "0.7", "s") + ")"
	case 6, 7:
		return pick(&g.generator, "abs", "floor", "ceil", "round", "trunc") + "(" + a + ")"
	case 8:
		return pick(&g.generator, "COALESCE", "greatest", "least") + "(" + a + ", " + b + ")"
	case 9:
		return "CAST(" + a + " AS " + pick(&g.generator, "int", "bigint", "smallint", "numeric", "numeric(12,2)", "double precision") + ")"
	case 10:
		return "CASE WHEN " + g.comparison(depth-1) + " THEN " + g.number(depth-1) + " ELSE " + g.number(depth-1) + " END"
	}
	return "(- " + a + ")"
}
