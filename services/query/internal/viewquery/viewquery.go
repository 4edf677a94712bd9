// Package viewquery knows what the name of a view stands for. The catalog keeps the text of a view's query. Query reads it, for planning to put it in the place of
// the name. Where the view shows rows of one table, Merged writes the reader's statement as one about that table, so that all that is quick or live for a table is
// so for the view. Stored makes the text that the catalog keeps.
//
// Nothing here is about rights: what comes out is a query of the reader's, who needs the rights to its tables.
package viewquery

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/pgtables"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// Named is the view that a name in FROM means; nil when it means none. The caller knows the names that WITH gives, which come first.
func Named(state *catalogview.State, namespace string, v *pg.RangeVar) *catalogv1.View {
	if c := strings.ToLower(v.GetCatalogname()); len(state.Views) == 0 || c != "" && c != ast.Catalog {
		return nil
	}
	view, _ := state.View(cmp.Or(v.GetSchemaname(), pgtables.SearchPath(namespace, v.GetRelname())), v.GetRelname())
	return view
}

// Reads reports whether a view reads a table, perhaps by way of other views.
func Reads(state *catalogview.State, view *catalogv1.View, table uint32) bool {
	for _, s := range view.GetSources() {
		if of := state.Views[s.GetId()]; s.GetId() == table || of != nil && Reads(state, of, table) {
			return true
		}
	}
	return false
}

// Query is what a view reads, for the caller to change. Its tables have the names that they have now, and its nodes no places: what they say would be
// about another text than the reader's.
func Query(state *catalogview.State, view *catalogv1.View) (*pg.SelectStmt, error) {
	tree, err := sqlfront.ParseView(view.GetQuery())
	if err != nil {
		return nil, dberr.New(dberr.CodeOf(err), "read view %s: %w", catalog.ViewName(view), err)
	}
	q := tree.Stmt.GetSelectStmt()
	ast.Walk(q, func(m proto.Message) bool {
		forgetPlace(m)
		switch n := m.(type) {
		case *pg.RangeVar:
			err = errorOf(err, renameTable(state, view, n))
		case *pg.TypeName:
			renameType(state, view, n)
		case *pg.RangeFunction:
			if call := ast.AllUsersCall(n); call != nil && len(call.GetArgs()) == 1 {
				err = errorOf(err, renameAcross(state, view, call.GetArgs()[0]))
			}
		}
		return err == nil
	})
	return q, err
}

// renameType gives a cast the name that its enum type has now.
func renameType(state *catalogview.State, view *catalogv1.View, n *pg.TypeName) {
	for _, used := range view.GetTypes() {
		if t, ok := state.Types[used.GetId()]; ok && slices.Contains(used.GetNames(), ast.TypeSpelling(n)) {
			n.Names = []*pg.Node{pg.MakeStrNode(t.Namespace()), pg.MakeStrNode(t.Name())}
			return
		}
	}
}

func errorOf(before, now error) error {
	if before != nil {
		return before
	}
	return now
}

// forgetPlace takes from a node where it stands in its text.
func forgetPlace(m proto.Message) {
	r := m.ProtoReflect()
	if f := r.Descriptor().Fields().ByName("location"); f != nil {
		r.Set(f, noPlace)
	}
}

// renameTable gives a table the name that it has now. What the query calls it in other places stays.
func renameTable(state *catalogview.State, view *catalogv1.View, v *pg.RangeVar) error {
	namespace, name, err := nowCalled(state, view, v.GetSchemaname(), v.GetRelname())
	if err != nil {
		return err
	}
	if name != v.GetRelname() && v.GetAlias() == nil {
		v.Alias = &pg.Alias{Aliasname: v.GetRelname()}
	}
	v.Schemaname, v.Relname = namespace, name
	return nil
}

// renameAcross does so for the argument of all_users.
func renameAcross(state *catalogview.State, view *catalogv1.View, arg *pg.Node) error {
	parts, _ := ast.Path(arg.GetColumnRef())
	if len(parts) != 2 {
		return nil
	}
	namespace, name, err := nowCalled(state, view, parts[0], parts[1])
	if err == nil {
		arg.GetColumnRef().Fields = []*pg.Node{pg.MakeStrNode(namespace), pg.MakeStrNode(name)}
	}
	return err
}

// nowCalled finds a source of a view by the name that the query has for it.
func nowCalled(state *catalogview.State, view *catalogv1.View, namespace, name string) (string, string, error) {
	for _, s := range view.GetSources() {
		if namespace == "" || s.GetNamespace() != namespace || s.GetName() != name {
			continue
		}
		if t, ok := state.Tables[s.GetId()]; ok {
			return t.Namespace, t.Name, nil
		}
		if of, ok := state.Views[s.GetId()]; ok {
			return of.GetNamespace(), of.GetName(), nil
		}
		return "", "", dberr.New(dberr.TableNotFound, "relation \"%s.%s\" does not exist: view %s reads it", namespace, name, catalog.ViewName(view))
	}
	return namespace, name, nil
}
