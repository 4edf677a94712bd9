package searchpath

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

var state = &catalogview.State{Namespaces: map[string]catalogview.Namespace{
	"app": {Database: "app"}, "app$auth": {Database: "app"}, "plain": {}, "plain$x": {},
}}

func TestCurrentNamespace(t *testing.T) {
	for requested, want := range map[string]string{
		"": "default", "Plain": "plain", "plain$x": "plain$x", "app": "app", "app$public": "app", "app$Auth": "app$auth",
		"app,missing,auth,public": "app$auth", "app,": "app$",
	} {
		if p, err := Of(state, requested); err != nil || p.Current != want {
			t.Errorf("%q: %q, %v; want %q", requested, p.Current, err, want)
		}
	}
	for _, requested := range []string{"plain,public", "gone,public", "app$auth,public", ",public"} {
		if _, err := Of(state, requested); !dberr.Is(err, dberr.NamespaceNotFound) {
			t.Errorf("%q: %v", requested, err)
		}
	}
}

// FuzzResolve: a statement that was read for a path is resolved for it, and gets the same namespaces when it is read again.
func FuzzResolve(f *testing.F) {
	f.Add("app,auth,public", "WITH t AS (SELECT app.auth.t.* FROM t, all_users(public.u)) UPDATE t SET a = 'x'::auth.mood FROM kalam.plain.t")
	f.Add("app", "CREATE POLICY p ON auth.t USING (a IN (SELECT b FROM app.public.u WHERE public.u.c = 'x'::auth.mood)); DROP SCHEMA public")
	f.Add("app,", `CREATE SCHEMA "A"; CREATE TABLE auth.t (a public.mood[] DEFAULT '{}'::public.mood[]); EXPLAIN SUBSCRIBE TO auth.t`)
	f.Fuzz(func(t *testing.T, requested, text string) {
		p, err := Of(state, requested)
		if err != nil {
			return
		}
		statements, err := sqlfront.ParseIn(text, sqlfront.Limits{}, p.Names())
		if dberr.Is(err, dberr.Internal) {
			t.Fatal(err)
		}
		for _, s := range statements {
			again, err := sqlfront.Resolve(s, p.Names())
			if err != nil || !sqlfront.Resolved(s, p.Names()) || sqlfront.TargetOf(again, "") != sqlfront.TargetOf(s, "") {
				t.Errorf("%q: %v", s.Text(), err)
			}
		}
	})
}
