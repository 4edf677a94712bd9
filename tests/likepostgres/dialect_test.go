package likepostgres

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"unicode"

	"github.com/cockroachdb/datadriven"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/gateway"
	"github.com/kalamdb/kalamdb-go/services/query"
	"github.com/kalamdb/kalamdb-go/tests/cluster"
)

// database is a database of the PostgreSQL dialect. An ordinary account uses it over the PostgreSQL protocol.
type database struct {
	admin *kalam
	postgres
}

func startDatabase(t *testing.T, engine string) *database {
	t.Helper()
	cfg := gateway.Defaults()
	cfg.Auth.JWTSecret = "a secret of this test, long enough"
	cfg.RateLimit.QueriesPerSec, cfg.RateLimit.RequestsPerIPPerSec = 0, 0
	c := cluster.Start(t, cluster.Gateway(cfg), cluster.Query(func(q *query.Config) { q.Engine = engine }))
	d := &database{admin: &kalam{c: c, admin: true, namespace: "default"}, postgres: postgres{exact: true}}
	if a := d.admin.run(t, "CREATE DATABASE app; CREATE USER ann WITH PASSWORD 'a long password 1' ROLE user"); a.refused != "" {
		t.Fatal(a)
	}
	d.admin.namespace = "app"
	var err error
	if d.conn, err = pgx.Connect(t.Context(), "user=ann password='a long password 1' dbname=app sslmode=disable host=127.0.0.1 port="+
		strings.TrimPrefix(c.Gateway.PGAddr().String(), "127.0.0.1:")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.conn.Close(context.WithoutCancel(t.Context())) })
	return d
}

func (d *database) fresh(t *testing.T, seed uint64) {
	all, drop := newDialectGenerator(seed).tables, ""
	for _, tab := range all {
		drop += "DROP TABLE IF EXISTS " + tab.name + "; "
	}
	if a := d.admin.run(t, drop+schemaOf(seed, all)); a.refused != "" {
		t.Fatal(a)
	}
}

func (d *database) run(t *testing.T, sql string) answer {
	if *transactions {
		d.postgres.run(t, "BEGIN")
		defer d.postgres.run(t, "COMMIT")
	}
	return d.postgres.run(t, sql)
}

// exactCell is a value with its type, so that only equal texts are alike. Floats may differ in their last digits.
func exactCell(oid uint32, value []byte) string {
	if oid == pgtype.Float8OID {
		return string(value)
	}
	return "'" + strings.ReplaceAll(string(value), "\n", `\n`) + "'"
}

// TestDialectConversations compares with results that PostgreSQL gave, in the text and in the binary format. The first row
// of each result has its command tag, and the names and OIDs of its columns. With -rewrite, PostgreSQL must be installed, and gives the results.
func TestDialectConversations(t *testing.T) {
	for _, engine := range []string{"auto", "duckdb"} {
		t.Run(engine, func(t *testing.T) { runDialectConversations(t, startDatabase(t, engine)) })
	}
}

func runDialectConversations(t *testing.T, ours *database) {
	var theirs *postgres
	whole := t
	datadriven.RunTest(t, filepath.Join("testdata", "dialect.txt"), func(t *testing.T, d *datadriven.TestData) string {
		judged := &ours.postgres
		if d.Rewrite {
			if theirs == nil {
				theirs = &postgres{conn: startPostgres(whole).conn, exact: true}
			}
			judged = theirs
		}
		if d.Cmd == "define" && !d.Rewrite {
			return ours.admin.run(t, strings.ReplaceAll(d.Input, "CREATE TABLE", "CREATE USER TABLE")).String()
		}
		a := judged.run(t, d.Input)
		switch {
		case d.Cmd == "define":
			return ""
		case a.refused != "":
			return "error " + a.code
		case d.Cmd == "binary":
			return a.String() + judged.binary(t, d.Input)
		}
		return a.String()
	})
}

// binary returns the values of a query in the binary format, in hexadecimal.
func (p *postgres) binary(t *testing.T, sql string) (out string) {
	result := p.conn.PgConn().ExecParams(t.Context(), sql, nil, nil, nil, []int16{pgtype.BinaryFormatCode}).Read()
	if result.Err != nil {
		return result.Err.Error()
	}
	for _, row := range result.Rows {
		out += fmt.Sprintf("%x\n", row)
	}
	return out
}

// TestResultTypesOfFunctions describes a call of every declaration that PostgreSQL has too. It runs with -statements.
func TestResultTypesOfFunctions(t *testing.T) {
	if *statements == 0 {
		return
	}
	ours, theirs, compared := startDatabase(t, "auto"), startPostgres(t), 0
	describe := func(conn *pgx.Conn, sql string) (uint32, error) {
		d, err := conn.PgConn().Prepare(t.Context(), "", sql, nil)
		if err != nil {
			return 0, err
		}
		return d.Fields[0].DataTypeOID, nil
	}
	for _, name := range builtin.Names() {
		for _, f := range builtin.NamedInPostgres(name) {
			sql := callOf(name, f)
			want, err := describe(theirs.conn, sql)
			if err != nil {
				continue
			}
			compared++
			if got, err := describe(ours.conn, sql); got != want && !knownDifference(got, want) {
				t.Errorf("%s has the type %d (%v), but %d in PostgreSQL", sql, got, err, want)
			}
		}
	}
	t.Log(compared, "calls compared")
}

// knownDifference has the result types that docs/sql/dialect.md lists as different.
func knownDifference(got, want uint32) bool {
	isText := got == pgtype.TextOID || got == pgtype.TextArrayOID
	return isText && (want == pgtype.NameOID || want == pgtype.NameArrayOID || want == pgtype.IntervalArrayOID)
}

func callOf(name string, f *builtin.Function) string {
	args := make([]string, len(f.Args))
	for i, t := range f.Args {
		switch {
		case t.Is(types.AnyArray):
			args[i] = "NULL::int[]"
		case t.Category() == types.CategoryPseudo:
			args[i] = "NULL::int"
		default:
			args[i] = "NULL::" + t.String()
		}
	}
	switch last := len(args) - 1; {
	case f.OrderedSet:
		return fmt.Sprintf("SELECT %s(%s) WITHIN GROUP (ORDER BY %s)", name, strings.Join(args[:last], ", "), args[last])
	case unicode.IsLetter(rune(name[0])):
		return fmt.Sprintf(`SELECT "%s"(%s)`, name, strings.Join(args, ", "))
	default:
		return fmt.Sprintf("SELECT %s %s %s", strings.Join(args[:last], ""), name, args[last])
	}
}
