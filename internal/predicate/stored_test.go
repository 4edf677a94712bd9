package predicate

import (
	"context"
	"encoding/base64"
	"os"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// stored is a line of a fixture.
type stored struct {
	sql, want string
	expr      *exprv1.Expr
}

func storedForms(t testing.TB) (all []stored) {
	for _, file := range []string{"testdata/released.txt", "testdata/typed1.txt"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if fields := strings.Split(strings.TrimSpace(line), "\t"); line[0] != '#' {
				s := stored{sql: fields[0], want: fields[2], expr: new(exprv1.Expr)}
				encoded, err := base64.StdEncoding.DecodeString(fields[1])
				if err != nil || proto.Unmarshal(encoded, s.expr) != nil {
					t.Fatalf("%s: bad fixture", s.sql)
				}
				all = append(all, s)
			}
		}
	}
	return all
}

func TestStoredFormsKeepTheirResults(t *testing.T) {
	r := make(row, len(table.Columns))
	for i, text := range []string{"Grüße", "2024-02-29 12:34:56.789", "7", "19.99", "01234567-89ab-cdef-0123-456789abcdef", "[1,2.5]",
		`{"a": {"b": [1, "x"]}, "n": 1.5}`, "0.1"} {
		var err error
		if r[i], err = datum.ParseText(table.Columns[i].Type, text); err != nil {
			t.Fatal(err)
		}
	}
	env := &Env{NowUS: 1_749_981_600_000_000, UserID: "alice", Role: catalog.RoleService}
	for _, s := range storedForms(t) {
		p, err := Compile(s.expr, table)
		if err != nil {
			t.Errorf("%s: %v", s.sql, err)
			continue
		}
		d, err := p.Eval(env, r)
		got := "NULL"
		if !d.IsNull() {
			got = datum.FormatText(d, p.Type())
		}
		if got = p.Type().String() + " " + got; err != nil || got != s.want {
			t.Errorf("%s: got %s, %v, want %s", s.sql, got, err, s.want)
		}
	}
}

func TestNewerFormsAreRefused(t *testing.T) {
	for _, h := range []string{
		`{"op":"not","type":{"id":"bool"},"args":[{"id":"bool"}],"collation":"x"}`,
		`{"op":"xor","type":{"id":"bool"},"args":[{"id":"bool"}]}`,
		`{"op":"relabel","type":{"id":"point"},"args":[{"id":"bool"}]}`,
		`{"op":"call","type":{"id":"bool"},"func":"later(boolean)","args":[{"id":"bool"}]}`,
	} {
		if _, err := Compile(Call(catalog.TypedCall, Literal(datum.Text(h)), Literal(datum.Bool(true))), table); !dberr.Is(err, dberr.Unsupported) {
			t.Errorf("%s: %v", h, err)
		}
	}
}

// growing is a condition that multiplies the length of a text by 1,000 for each level.
func growing(levels int) *exprv1.Expr {
	e := Column(1)
	for range levels {
		e = Call("replace", e, Literal(datum.Text("a")), Literal(datum.Text(strings.Repeat("a", 1000))))
	}
	return Call(">", Call("length", e), Literal(datum.Int(0)))
}

func TestWorkForOneRowIsLimited(t *testing.T) {
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	long := strings.Repeat("a", 1<<20)
	for name, c := range map[string]struct {
		e     *exprv1.Expr
		value string
		ctx   context.Context
		want  dberr.Code
	}{
		"much work on a short value": {e: growing(2), value: long[:50], want: dberr.LimitExceeded},
		"a huge value":               {e: growing(1), value: long, want: dberr.LimitExceeded},
		"a costly pattern": {e: Call("matches", Column(1), Literal(datum.Text("a{1000}a{1000}b"))), value: long[:20_000],
			want: dberr.LimitExceeded},
		"cancellation": {e: growing(2), value: long[:5], ctx: cancelled, want: dberr.CodeOf(dberr.FromStatus(context.Canceled))},
	} {
		p, err := CompileFilter(c.e, table)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Matches(&Env{Context: c.ctx}, row{datum.Text(c.value)}); err == nil || dberr.CodeOf(err) != c.want {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := p.Matches(&Env{}, row{datum.Text("b")}); err != nil {
			t.Errorf("%s: the next row: %v", name, err)
		}
		if used := budgets.Used(); used != 0 {
			t.Errorf("%s: %d bytes are still charged", name, used)
		}
	}
	p, err := CompileFilter(Call("not", Call("matches", Call("lower", Column(1)), Literal(datum.Text("b+c")))), table)
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if ok, err := p.Matches(&Env{}, row{datum.Text(long)}); !ok || err != nil {
			t.Fatalf("ordinary work on a long value: %v, %v", ok, err)
		}
	}
}

// A policy comes first in a filter. The caller's part must not fail on a row that the policy hides.
func TestHiddenRowsCauseNoErrors(t *testing.T) {
	failing := Call(">", Call("/", Literal(datum.Int(1)), Column(3)), Literal(datum.Int(0)))
	for _, policy := range []*exprv1.Expr{Call("=", Column(1), Call("current_user")), Call("=", Column(1), Literal(datum.Text("alice")))} {
		p, err := CompileFilter(And(policy, failing), table)
		if err != nil {
			t.Fatal(err)
		}
		for _, owner := range []datum.Datum{datum.Text("bob"), datum.Null} {
			if ok, err := p.Matches(&Env{UserID: "alice"}, row{0: owner, 2: datum.Int(0)}); ok || err != nil {
				t.Errorf("%v, owner %v: %v, %v", policy, owner, ok, err)
			}
		}
	}
}

func TestOneProgramServesSeveralCallers(t *testing.T) {
	p, err := CompileFilter(And(Call("=", Column(1), Call("upper", Call("current_user"))), Call("=", Column(2), Call("now"))), table)
	if err != nil {
		t.Fatal(err)
	}
	var callers sync.WaitGroup
	for _, user := range []string{"a", "b", "c"} {
		callers.Go(func() {
			for now := range int64(2000) {
				if ok, err := p.Matches(&Env{UserID: user, NowUS: now / 4}, row{datum.Text(strings.ToUpper(user)), datum.Timestamp(now / 4)}); !ok || err != nil {
					t.Errorf("%s at %d: %v, %v", user, now, ok, err)
					return
				}
			}
		})
	}
	callers.Wait()
}

func TestComputedDefaultsAreSmall(t *testing.T) {
	long := Literal(datum.Text(strings.Repeat("a", 100_000)))
	c := &catalog.Column{Type: catalog.Type{Kind: catalog.Text}, Default: catalog.Default{Expression: long}}
	if d, err := Default(c, &Env{}); err != nil || d.Size() != 100_000 {
		t.Errorf("a long literal: %d bytes, %v", d.Size(), err)
	}
	c.Default.Expression = Call("replace", long, Literal(datum.Text("a")), Call("current_user"))
	if _, err := Default(c, &Env{UserID: "alice"}); !dberr.Is(err, dberr.LimitExceeded) {
		t.Errorf("a long computed value: %v", err)
	}
}
