package bind

import (
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Signature is one form in which SQL can call a function, under its name or an alias.
type Signature struct {
	Name string
	*builtin.Function
	// Window marks a function that exists over windows only.
	Window bool
	// Released and InDatabases say which dialects have the signature.
	Released, InDatabases bool
}

// Signatures lists the functions that a query can call by name, ordered by name. Besides the declarations it has the
// functions that the binder or the executor's windows compute themselves.
func Signatures() (all []Signature) {
	for _, name := range builtin.Names() {
		inDatabases := postgresDialect.functions(name)
		own := slices.DeleteFunc(slices.Clone(inDatabases), func(f *builtin.Function) bool { return !f.Postgres })
		for _, f := range slices.Concat(releasedDialect.functions(name), own) {
			if !f.Internal && !isOperator(name) {
				all = append(all, Signature{Name: name, Function: f, Released: !f.Postgres, InDatabases: slices.Contains(inDatabases, f)})
			}
		}
	}
	own := func(name string, f builtin.Function) {
		all = append(all, Signature{Name: name, Function: &f, Released: true, InDatabases: true})
	}
	own("pg_typeof", builtin.Function{Args: builtin.Args(types.Any), Result: catalogTypes["regtype"], Volatility: builtin.Stable, CalledOnNull: true})
	for _, name := range []string{"ifnull", "nvl"} {
		own(name, builtin.Function{Args: builtin.Args(types.AnyElement, types.AnyElement), Result: types.AnyElement, CalledOnNull: true})
	}
	for _, name := range slices.Sorted(maps.Keys(catalogTypes)) {
		if objectKind(catalogTypes[name]) != "" {
			own("to_"+name, builtin.Function{Args: builtin.Args(types.Text), Result: catalogTypes[name], Volatility: builtin.Stable})
		}
	}
	for name, w := range windowFunctions {
		f := builtin.Function{Args: builtin.Args(types.Int4), Result: w.result, CalledOnNull: true}
		if f.Result.ID == "" {
			f.Args, f.Result = builtin.Args(types.AnyElement, types.Int4, types.AnyElement), types.AnyElement
		}
		for n := w.minArgs; n <= w.maxArgs; n++ {
			shorter := f
			shorter.Args = f.Args[:n]
			all = append(all, Signature{Name: name, Function: &shorter, Window: true, Released: true, InDatabases: true})
		}
	}
	slices.SortStableFunc(all, func(a, b Signature) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// isInternal reports whether a name is that of a helper, which SQL cannot call.
func isInternal(name string) bool {
	return slices.ContainsFunc(builtin.Named(name), func(f *builtin.Function) bool { return f.Internal })
}
