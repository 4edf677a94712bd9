package bind_test

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// grammar has the forms of expressions by a letter for their type. $X is a hole for an expression of the type X.
var grammar = map[string]string{
	"B": `ok; true; $N = $N; $N < $N; $T >= $T; $S < $S; $J = $J; $I BETWEEN $I AND $N; $I IN ($I, $N, 3); $T NOT IN ('a', NULL); $T LIKE $T;
		$T !~* 'g'; $T LIKE ANY (ARRAY[$T, 'G%']); $B AND $B; $B OR $B; NOT $B; $N IS NULL; $B IS NOT FALSE; $N IS DISTINCT FROM $N; $J ? 'a';
		$J @> $J; $I = ANY ($L); $I < ALL ($L); $L && $L; $L = $L`,
	"I": `small; i; big; 1; 5000000000; $I + $I; $I / $I; -$I; length($T); $N::int; $N::bigint; coalesce($I, $I); nullif($I, $I);
		CASE $I WHEN 1 THEN 2 WHEN 7 THEN $I END; cardinality($L)`,
	"N": `f; d; price; free; 0.1; 2.50; $I; $I; $N + $N; $N * $N; $N / $N; $N % $N; round($N); round($N, 1); abs($N); sqrt($N); $N::numeric;
		$N::numeric(10,1); $N::float8; $N::real; $T::numeric; extract(hour from $S); extract(second from $S); extract(epoch from $S);
		date_part('year', $S); least($N, $N); CASE WHEN $B THEN $N ELSE $N END`,
	"T": `name; stamp; padded; 'a'; '12'; current_user; lower($T); md5($T); left($T, $I); $T || $T; $T || $N; concat($N, $B); $N::text; $S::text;
		$J::text; $L::text; $J->>'a'; coalesce($T, $T); $T::varchar(2); jsonb_typeof($J)`,
	"S": `ts; tz; day; now(); current_date; localtimestamp; $S + interval '1 day'; date_trunc('day', $S); $S::date; $S::timestamp; $S::timestamptz;
		greatest($S, $S); stamp::timestamp`,
	"J": `doc; bin; '{"a": 1}'::jsonb; $J->'a'; $J->0; $J || $J; $J - 'a'; $J::jsonb; $J::json; coalesce($J, $J)`,
	"L": `list; '{1,7}'::int[]; ARRAY[$I, $I]; $L || $L; $L::bigint[]`,
}

var hole = regexp.MustCompile(`\$[A-Z]`)

func generate(r *rand.Rand, letter string, depth int) string {
	for forms := strings.Split(grammar[letter], ";"); ; {
		switch form := strings.TrimSpace(forms[r.IntN(len(forms))]); {
		case !strings.Contains(form, "$"):
			return form
		case depth > 0:
			return "(" + hole.ReplaceAllStringFunc(form, func(h string) string { return generate(r, h[1:], depth-1-r.IntN(2)) }) + ")"
		}
	}
}

// randomTable returns the table of the grammar in a namespace, and its rows. The last row is all NULL.
func randomTable(t *testing.T, in bind.Input) (*catalog.Table, []textRow) {
	table, rows := &catalog.Table{Namespace: in.Namespace, Name: "t"}, []textRow{{}, {}, {}}
	for i, def := range [][4]string{
		{"ok", "boolean", "true", "false"}, {"small", "smallint", "3", "0"}, {"i", "int", "7", "-7"}, {"big", "bigint", "100", "1"},
		{"f", "real", "0.1", "2.5"}, {"d", "double", "2.5", "-1"}, {"price", "decimal", "19.99", "1.50"}, {"free", "numeric", "10.50", "9"},
		{"name", "text", "Grüße", "12"}, {"stamp", "text", "2024-02-29 23:00+02", "2025-01-01"}, {"padded", "text", "a", "ab"},
		{"ts", "timestamp", "2024-02-29 12:34:56.789", "2025-06-15"}, {"tz", "timestamptz", "2024-02-29 12:34:56.789", "2025-06-15"},
		{"day", "date", "2024-02-29", "2025-06-15"}, {"doc", "json", `{"a":{"b":1}}`, `[1,2]`}, {"bin", "jsonb", `{"a": 1}`, `5`},
		{"list", "int", "{7,NULL}", "{}"},
	} {
		c := catalog.Column{ID: uint32(i + 1), Name: def[0], WithTimeZone: def[0] == "tz"}
		var err error
		if c.Type, err = bind.ColumnType(in.State, in.Namespace, def[1], map[string][]int{"price": {10, 2}}[c.Name]); err != nil {
			t.Fatal(err)
		}
		switch c.Name {
		case "list":
			c.Type = catalog.ArrayOf(c.Type)
		case "padded":
			c.Modifier = catalog.Modifier{Length: 5, Padded: true}
		}
		for j, text := range def[2:] {
			if rows[j][c.ID], err = datum.ParseText(c.Type, text); err != nil {
				t.Fatal(err)
			}
		}
		table.Columns = append(table.Columns, c)
	}
	return table.Index(), rows
}

// Whichever calls Encode chooses, other nodes must compute the value that a query computes.
func TestPortableFormsAgreeWithQueries(t *testing.T) {
	state := &catalogview.State{Namespaces: map[string]catalogview.Namespace{"postgres": {Name: "postgres", Database: "postgres"}}}
	for _, namespace := range []string{"released", "postgres"} {
		in, r, compared := bind.Input{State: state, Namespace: namespace}, rand.New(rand.NewPCG(1, 2)), 0
		table, rows := randomTable(t, in)
		for range 5000 {
			compared += comparePortable(t, in, table, rows, generate(r, string("BBINTSJ"[r.IntN(7)]), 1+r.IntN(3)))
		}
		if compared < 10_000 {
			t.Errorf("%s: only %d values were compared", namespace, compared)
		}
	}
}

func comparePortable(t *testing.T, in bind.Input, table *catalog.Table, rows []textRow, text string) (compared int) {
	source, err := sqlfront.ParseCondition(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	node := source.Stmt.GetSelectStmt().GetTargetList()[0].GetResTarget().GetVal()
	bound, err := bind.Scalar(t.Context(), in, source, node, bind.Place{Rows: []bind.Row{{Table: table}}})
	if err != nil {
		return 0
	}
	portable, err := bound.Portable(table, "a test")
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	program, err := predicate.Compile(portable, table)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	query := &eval.Compiler{Frame: make([]datum.Datum, bound.Slots),
		Env: builtin.Env{Context: t.Context(), NowUS: evalNowUS, Identity: catalog.Identity{UserID: "alice"}}}
	compute, err := query.Compile(bound.Expr)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	for _, row := range rows {
		for _, read := range bound.Reads {
			query.Frame[read.Slot] = row[read.Column]
		}
		want, err := compute()
		if err != nil {
			continue
		}
		got, err := program.Eval(&predicate.Env{NowUS: evalNowUS, UserID: "alice"}, row)
		if order, ok := datum.Compare(got, want); err != nil || got != want && (!ok || order != 0) {
			t.Errorf("%s: %s is %v, %v; a query gives %v", in.Namespace, text, got, err, want)
			break
		}
		compared++
	}
	return compared
}
