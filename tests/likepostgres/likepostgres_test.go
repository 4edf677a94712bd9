package likepostgres

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query"
	"github.com/kalamdb/kalamdb-go/tests/cluster"
	"github.com/kalamdb/kalamdb-go/tests/pgserver"
)

var (
	statements   = flag.Int("statements", 0, "compare so many random statements with a PostgreSQL that is installed here")
	seed         = flag.Uint64("seed", 1, "the first seed")
	engine       = flag.String("engine", "auto", "the value of query.engine: auto, rows or duckdb")
	transactions = flag.Bool("transactions", false, "run each statement in a transaction, whose plans run on the query node")
	released     = flag.Bool("released", false, "compare the rows of the released dialect, instead of the rows and types of the PostgreSQL dialect")
	show         = flag.Int("show", 40, "how many differences to show, one of each sort")
)

// statementsOfSeed run on the same tables.
const statementsOfSeed = 100

// seedsOfReport are the seeds between two lines that say how far the run is.
const seedsOfReport = 100

// contender is a database that answers.
type contender interface {
	// fresh makes the tables anew.
	fresh(t *testing.T, seed uint64)
	run(t *testing.T, sql string) answer
}

// TestRandomStatements compares with a server of its own. Without -statements there is nothing to do: recorded_test.go has the short form.
func TestRandomStatements(t *testing.T) {
	if *statements == 0 {
		return
	}
	theirs, generate := startPostgres(t), newGenerator
	var ours contender
	if *released {
		ours = &kalam{c: cluster.Start(t, cluster.Query(func(q *query.Config) { q.Engine = *engine }))}
	} else {
		ours, generate, theirs.exact = startDatabase(t, *engine), newDialectGenerator, true
	}
	found := &findings{seen: map[string]int{}, report: func(text string) { t.Error(text) }, note: func(text string) { t.Log(text) }}
	for s := *seed; found.compared < *statements; s++ {
		compareSeed(t, ours, theirs, s, generate(s), found)
		if (s-*seed+1)%seedsOfReport == 0 {
			t.Log(found)
		}
	}
	t.Log(found)
}

// findings counts, and reports one difference of each sort as soon as it is found.
type findings struct {
	compared, rows, bothRefused, weRefused, theyRefused, long, ties, wrong int

	seen map[string]int
	// report fails the test, note does not.
	report, note func(text string)
}

func (f *findings) String() string {
	return fmt.Sprintf("%d statements: %d rows of answers equal, %d refused by both, %d only by us, %d only by PostgreSQL, "+
		"%d need more than 38 digits, %d show another of equal numerics, %d differ",
		f.compared, f.rows, f.bothRefused, f.weRefused, f.theyRefused, f.long, f.ties, f.wrong)
}

func (f *findings) add(sort, text string) {
	f.seen[sort]++
	if f.seen[sort] == 1 && len(f.seen) <= *show {
		f.report(text)
	}
}

// refused adds a statement that only one has refused. A number that has no room is found or not, depending on which condition is looked at first: both are right.
func (f *findings) refused(by answer, sort, text string) {
	if slices.Contains([]string{string(dberr.ValueOutOfRange), "22003"}, by.code) {
		f.note(text)
		return
	}
	f.add(sort, text)
}

func compareSeed(t *testing.T, ours, theirs contender, seed uint64, g *generator, found *findings) {
	ours.fresh(t, seed)
	theirs.fresh(t, seed)
	for _, tab := range g.tables {
		fill := g.rows(tab, 3+g.rng.IntN(6))
		if a, b := ours.run(t, fill), theirs.run(t, fill); a.refused+b.refused != "" {
			t.Fatalf("seed %d: %s\n%v\n%v", seed, fill, a, b)
		}
	}
	for n := range statementsOfSeed {
		found.compared++
		depth := 1 + n*3/statementsOfSeed // the smallest first
		if !g.chance(4) {
			sql, ordered := g.statement(depth)
			compareOne(t, ours, theirs, sql, ordered, fmt.Sprintf("seed %d, statement %d", seed, n), found)
			continue
		}
		sql, tab := g.change(depth)
		place := fmt.Sprintf("seed %d, statement %d", seed, n)
		if !compareOne(t, ours, theirs, sql, false, place, found) {
			return // the tables are no longer the same
		}
		if !compareOne(t, ours, theirs, "SELECT "+tab.list()+" FROM "+tab.name, false, place+", after "+sql, found) {
			return
		}
	}
}

// compareOne reports whether both did the same.
func compareOne(t *testing.T, ours, theirs contender, sql string, ordered bool, place string, found *findings) bool {
	a, b := ours.run(t, sql), theirs.run(t, sql)
	text := fmt.Sprintf("%s:\n%s\nKalamDB:\n%vPostgreSQL:\n%v", place, sql, a, b)
	switch {
	case a.refused != "" && b.refused != "":
		found.bothRefused++
	case a.refused != "":
		found.weRefused++
		found.refused(a, "refused "+sortOf(a.refused), text)
		return false
	case b.refused != "":
		found.theyRefused++
		found.refused(b, "accepted "+sortOf(b.refused), text)
		return false
	case !a.equal(b, ordered) && a.replaced(longNumber).equal(b.replaced(longNumber), ordered):
		found.long++
	case !a.equal(b, ordered) && choosesAmongEqual.MatchString(sql) &&
		a.replaced(longNumber).replaced(endingZeros).equal(b.replaced(longNumber).replaced(endingZeros), ordered):
		found.ties++
	case !a.equal(b, ordered):
		found.wrong++
		found.add(fmt.Sprint("wrong ", found.wrong), text)
		return false
	default:
		found.rows += len(a.rows)
	}
	return true
}

// choosesAmongEqual matches the statements in which the plan decides whether 1.0 or 1.00 is kept, or comes first.
var choosesAmongEqual = regexp.MustCompile(`DISTINCT [^F]|UNION [^A]|EXCEPT|INTERSECT|ORDER BY|min\(|max\(`)

var endingZeros = regexp.MustCompile(`\.0+\b|(\.\d*[1-9])0+\b`)

// longNumber matches a number that may have been rounded to 38 digits.
var longNumber = regexp.MustCompile(`([\d.]{28})\d{10,}`)

// replaced keeps only the first group of each match.
func (a answer) replaced(pattern *regexp.Regexp) (out answer) {
	for _, row := range a.rows {
		row = slices.Clone(row)
		for i := range row {
			row[i] = pattern.ReplaceAllString(row[i], "$1")
		}
		out.rows = append(out.rows, row)
	}
	return out
}

var particular = regexp.MustCompile(`"[^"]*"|'[^']*'|\d+`)

// sortOf is an error's text without what belongs to the one statement.
func sortOf(message string) string { return particular.ReplaceAllString(message, "…") }

// kalam is a cluster of ours.
type kalam struct {
	c     *cluster.Cluster
	admin bool
	// namespace is app where it is empty.
	namespace string
}

func (k *kalam) fresh(t *testing.T, seed uint64) {
	k.admin = true
	defer func() { k.admin = false }()
	if a := k.run(t, "DROP NAMESPACE IF EXISTS app CASCADE; CREATE NAMESPACE app; "+schemaOf(seed, tables)); a.refused != "" {
		t.Fatal(a)
	}
}

// schemaOf is the DDL for the tables of a seed.
func schemaOf(seed uint64, tables []table) string {
	var definitions []string
	for _, tab := range tables {
		definitions = append(definitions, tab.definition([]string{"USER ", "SHARED "}[seed%2]))
	}
	sql := strings.Join(definitions, "; ")
	if seed%4 >= 2 { // the optimizer then chooses other plans
		sql += `; CREATE INDEX ON msg (room, id); CREATE INDEX ON msg (author DESC, tokens); CREATE INDEX ON msg (cost); CREATE INDEX ON msg (sent_at);
			CREATE INDEX ON room (last_author); CREATE INDEX ON room ("maxSize" NULLS FIRST); CREATE INDEX ON "Order" ("end")`
	}
	return sql
}

func (k *kalam) run(t *testing.T, sql string) answer {
	id := catalog.Identity{UserID: "ann", Role: catalog.RoleUser}
	if k.admin {
		id = catalog.Identity{UserID: "root", Role: catalog.RoleSystem}
	}
	resp, err := k.c.Query().Execute(t.Context(), &queryv1.ExecuteRequest{Identity: catalog.IdentityToProto(id), Sql: sql, Namespace: cmp.Or(k.namespace, "app")})
	if err != nil {
		return answer{refused: err.Error(), code: string(dberr.CodeOf(err))}
	}
	if e := resp.GetError(); e != nil {
		return answer{refused: e.GetMessage(), code: e.GetCode()}
	}
	results := resp.GetResults()
	return answer{rows: decode(t, results[len(results)-1].GetArrowIpc())}
}

func decode(t *testing.T, data []byte) (rows [][]string) {
	if len(data) == 0 {
		return nil
	}
	schema, batches, err := rowbatch.Decode(memory.DefaultAllocator, data, 64<<20)
	if err != nil {
		t.Fatal(err)
	}
	columns := rowbatch.ColumnsOf(schema)
	for _, b := range batches {
		for i := range int(b.NumRows()) {
			row := make([]string, len(columns))
			for c := range columns {
				row[c] = cell(rowbatch.DatumAt(b.Column(c), i, columns[c].Type), columns[c].Type)
			}
			rows = append(rows, row)
		}
		b.Release()
	}
	return rows
}

func cell(d datum.Datum, of catalog.Type) string {
	if d.IsNull() {
		return nullCell
	}
	k := text
	switch of.Kind {
	case catalog.Decimal:
		k = numeric
	case catalog.Boolean:
		k = boolean
	case catalog.Timestamp, catalog.DateTime:
		k = timestamp
	case catalog.JSON:
		k = jsonb
	}
	return normal(k, datum.FormatText(d, of))
}

// postgres is a server of PostgreSQL.
type postgres struct {
	conn *pgx.Conn
	// exact keeps the text of values, and puts the types of the columns into a first row.
	exact bool
}

func startPostgres(t *testing.T) *postgres {
	t.Helper()
	ctx := context.WithoutCancel(t.Context())
	dir, err := os.MkdirTemp("", "likepostgres") // t.TempDir is closed to the account that PostgreSQL runs as
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	server, err := pgserver.Start(ctx, filepath.Join(dir, "server"), "fsync=off", "jit=off", "timezone=UTC")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := pgx.Connect(ctx, server.ConnString())
	t.Cleanup(func() {
		if conn != nil {
			_ = conn.Close(ctx)
		}
		if err := server.Stop(); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return &postgres{conn: conn}
}

func (p *postgres) fresh(t *testing.T, _ uint64) {
	sql := "DROP SCHEMA IF EXISTS app CASCADE; CREATE SCHEMA app; SET search_path = app; SET timezone = 'UTC'; SET statement_timeout = '20s'"
	for _, tab := range append(slices.Clone(tables), ledger) {
		sql += "; " + tab.definition("")
	}
	if a := p.run(t, sql); a.refused != "" {
		t.Fatal(sql, a)
	}
}

func (p *postgres) run(t *testing.T, sql string) answer {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var fields []pgconn.FieldDescription // which ReadAll leaves out of a result without rows
	var last *pgconn.Result
	results := p.conn.PgConn().Exec(ctx, sql)
	for results.NextResult() {
		fields = slices.Clone(results.ResultReader().FieldDescriptions())
		last = results.ResultReader().Read()
	}
	err := results.Close()
	var refusal *pgconn.PgError
	if errors.As(err, &refusal) {
		return answer{refused: refusal.Message, code: refusal.Code}
	}
	if err != nil {
		t.Fatal(sql, err)
	}
	a := answer{}
	if p.exact {
		first := []string{last.CommandTag.String()}
		for _, f := range fields {
			first = append(first, fmt.Sprintf("%s %d", f.Name, f.DataTypeOID))
		}
		a.rows = append(a.rows, first)
	}
	for _, values := range last.Rows {
		row := make([]string, len(values))
		for i, v := range values {
			switch oid := fields[i].DataTypeOID; {
			case v == nil:
				row[i] = nullCell
			case p.exact:
				row[i] = exactCell(oid, v)
			default:
				row[i] = normal(kindOf(oid), string(v))
			}
		}
		a.rows = append(a.rows, row)
	}
	return a
}

func kindOf(oid uint32) kind {
	switch oid {
	case pgtype.NumericOID:
		return numeric
	case pgtype.BoolOID:
		return boolean
	case pgtype.TimestampOID, pgtype.TimestamptzOID:
		return timestamp
	case pgtype.JSONOID, pgtype.JSONBOID:
		return jsonb
	}
	return text
}

// TestGeneratorRepeatsItself: a seed that is reported can be run again.
func TestGeneratorRepeatsItself(t *testing.T) {
	run := func() (list []string) {
		g := newGenerator(7)
		for range 50 {
			sql, _ := g.statement(3)
			list = append(list, sql)
		}
		return list
	}
	if a, b := run(), run(); !slices.Equal(a, b) {
		t.Errorf("%s\n%s", strings.Join(a, "\n"), strings.Join(b, "\n"))
	}
}
