package viewquery

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// Names are what the names in a query mean, by their places in its text.
type Names struct {
	Tables  map[int32]Table
	Columns map[int32][]Column
}

// Table is a table or view in FROM. ID is 0 for a system table.
type Table struct {
	ID              uint32
	Namespace, Name string
	// Renamed are the ids of the columns that a list of aliases covers. It goes by places, so none of them may go.
	Renamed []uint32
}

// Column is a column that a name means; a star means several.
type Column struct {
	// Alias is what the query calls the table.
	Alias, Name string
	// Merged: USING has made one of two, which has no table.
	Merged bool
	// Of and ID are the table or view and the number of its column; 0 where it is none of theirs.
	Of, ID uint32
}

// Stored is the text of a query as the catalog keeps it, and what it reads. Every name means there what it means now, whoever reads it, and
// whatever columns the tables get: tables have their namespaces before them, columns their tables where there are several, and stars are written out.
func Stored(state *catalogview.State, tree *ast.Tree, names *Names) (string, []*catalogv1.ViewSource, error) {
	w := writer{tree: tree, names: names, several: entries(tree.Stmt) > 1}
	ast.Walk(tree.Stmt, func(m proto.Message) bool {
		w.message(m)
		return w.err == nil
	})
	if w.err != nil {
		return "", nil, w.err
	}
	w.common(state)
	for _, s := range w.sources {
		slices.Sort(s.ColumnIds)
		s.ColumnIds = slices.Compact(s.ColumnIds)
	}
	text, err := ast.QueryText(tree.Stmt)
	return text, w.sources, err
}

// entries counts what stands in FROM anywhere in a statement.
func entries(root proto.Message) (n int) {
	ast.Walk(root, func(m proto.Message) bool {
		switch m.(type) {
		case *pg.RangeVar, *pg.RangeSubselect, *pg.RangeFunction:
			n++
		}
		return true
	})
	return n
}

type writer struct {
	tree    *ast.Tree
	names   *Names
	several bool
	sources []*catalogv1.ViewSource
	// using are the columns that USING names.
	using []string
	err   error
}

func (w *writer) message(m proto.Message) {
	switch n := m.(type) {
	case *pg.SelectStmt:
		w.results(n)
		w.groups(n)
	case *pg.ColumnRef:
		w.column(n)
	case *pg.RangeVar:
		if t, ok := w.names.Tables[n.GetLocation()]; ok {
			n.Catalogname, n.Schemaname, n.Relname = "", t.Namespace, t.Name
			w.source(t)
		}
	case *pg.RangeFunction:
		if call := ast.AllUsersCall(n); call != nil {
			if t, ok := w.names.Tables[call.GetLocation()]; ok {
				call.Args = []*pg.Node{ast.Column(t.Namespace, t.Name)}
				w.source(t)
			}
		}
	case *pg.JoinExpr:
		w.using = append(w.using, ast.Names(n.GetUsingClause())...)
		if n.GetIsNatural() {
			w.err = w.tree.ErrorAt(dberr.Unsupported, ast.Location(n.GetRarg()), "NATURAL JOIN is not supported in a view, as its columns would change with the tables: write USING (…)")
		}
	}
}

func (w *writer) source(t Table) {
	if t.ID == 0 {
		return
	}
	s := w.sourceOf(t.ID)
	if s == nil {
		s = &catalogv1.ViewSource{Id: t.ID, Namespace: t.Namespace, Name: t.Name}
		w.sources = append(w.sources, s)
	}
	s.ColumnIds = append(s.ColumnIds, t.Renamed...)
}

func (w *writer) sourceOf(id uint32) *catalogv1.ViewSource {
	for _, s := range w.sources {
		if s.GetId() == id {
			return s
		}
	}
	return nil
}

// use notes that the query names a column. Its table may stand behind it in the text.
func (w *writer) use(c Column) {
	if c.Of == 0 || c.ID == 0 {
		return
	}
	for _, t := range w.names.Tables {
		if t.ID == c.Of {
			w.source(t)
		}
	}
	if s := w.sourceOf(c.Of); s != nil {
		s.ColumnIds = append(s.ColumnIds, c.ID)
	}
}

// results writes stars out.
func (w *writer) results(q *pg.SelectStmt) {
	var list []*pg.Node
	for _, n := range q.GetTargetList() {
		ref := n.GetResTarget().GetVal().GetColumnRef()
		columns := w.names.Columns[ref.GetLocation()]
		if _, star := ast.Path(ref); ref == nil || !star || len(columns) == 0 {
			list = append(list, n)
			continue
		}
		for _, c := range columns {
			w.use(c)
			list = append(list, pg.MakeResTargetNodeWithVal(w.reference(c), -1))
		}
	}
	q.TargetList = list
}

// groups has GROUP BY name results by their numbers: a column of the same name that a table gets later would come first.
func (w *writer) groups(q *pg.SelectStmt) {
	for i, n := range q.GetGroupClause() {
		ref := n.GetColumnRef()
		if at := resultMeant(q, n); at >= 0 && ref != nil && len(w.names.Columns[ref.GetLocation()]) == 0 {
			q.GroupClause[i] = ast.Number(int64(at) + 1)
		}
	}
}

func (w *writer) reference(c Column) *pg.Node {
	if c.Merged || !w.several || c.Alias == "" {
		return ast.Column(c.Name)
	}
	return ast.Column(c.Alias, c.Name)
}

// column puts the table before a name. What means a whole row, or the name of a result, stays.
func (w *writer) column(ref *pg.ColumnRef) {
	if ref.GetLocation() < 0 {
		return
	}
	columns := w.names.Columns[ref.GetLocation()]
	for _, c := range columns {
		w.use(c)
	}
	parts, star := ast.Path(ref)
	if star || len(columns) == 0 || !catalog.SameName(parts[len(parts)-1], columns[0].Name) || slices.ContainsFunc(columns, func(c Column) bool { return c != columns[0] }) {
		return
	}
	if len(parts) > 2 || len(parts) == 1 {
		ref.Fields = w.reference(columns[0]).GetColumnRef().GetFields()
	}
}

// common notes the columns that USING names in all tables that have them.
func (w *writer) common(state *catalogview.State) {
	for _, name := range w.using {
		for _, s := range w.sources {
			if t, ok := state.Tables[s.GetId()]; ok {
				if c, ok := t.Column(name); ok {
					s.ColumnIds = append(s.ColumnIds, c.ID)
				}
			}
			for _, c := range state.Views[s.GetId()].GetColumns() {
				if c.GetName() == catalog.FoldName(name) {
					s.ColumnIds = append(s.ColumnIds, c.GetId())
				}
			}
		}
	}
}
