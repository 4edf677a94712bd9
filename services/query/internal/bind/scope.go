package bind

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/viewquery"
)

// column is a column that can be named.
type column struct {
	name string
	expr *tree.Expr
	// origin is the table column that it shows unchanged, and scan the scan that reads it if this level has one.
	origin *catalog.Column
	scan   *tree.Scan
	// system marks _seq and its kind, which a star may leave out.
	system bool
	// meaning is how the stored query of a view refers to it.
	meaning viewquery.Column
}

// mayBeNull removes the flags of its origin that an outer join or a grouping set makes untrue.
func (c *column) mayBeNull() {
	if c.origin != nil && (c.origin.NotNull || c.origin.PrimaryKey) {
		origin := *c.origin
		origin.NotNull, origin.PrimaryKey, c.origin = false, false, &origin
	}
}

// item is an entry of FROM, by the name that qualifies its columns.
type item struct {
	alias, namespace string
	// table is the name that an alias hides.
	table   string
	columns []*column
	// key are the slots of a table's primary key.
	key []tree.Slot
	// present is NULL if an outer join has padded the item's row. It is only looked at if nullable is set.
	present  *tree.Expr
	nullable bool
	// whole is the value of the item's name, if that is not the record of its columns.
	whole *tree.Expr
}

// names are what a FROM clause, or a part of it, makes visible.
type names struct {
	items []*item
	// columns are those that can be named without a qualifier, in the order of a star.
	columns []*column
}

// scope is one layer of names. Inner layers hide outer ones.
type scope struct {
	names
	parent *scope
	level  *level
	ctes   map[string]*cte
}

// level is one SELECT. It collects the calls that are computed by operators of their own.
type level struct {
	parent *level
	// clause is the name of the clause being bound, if it allows no aggregates.
	clause string
	// allowsWindows and allowsSets say whether window and set-returning functions may stand here.
	allowsWindows, allowsSets bool
	// showsSystem says that a star includes the system columns, as it does in the result of the statement itself.
	showsSystem bool
	// comparesExprs says that GROUP BY or DISTINCT looks for equal expressions, and hasGroupingSets that the query has
	// ROLLUP, CUBE or GROUPING SETS.
	comparesExprs, hasGroupingSets bool

	// reads has the position at which each column is first read outside of aggregates, for the error of an ungrouped one.
	reads map[tree.Slot]int32

	aggregates tree.Node
	groupings  []groupingCall
	windows    []*tree.Node
	windowDefs map[string]*pg.WindowDef
	// expansions are the set-returning calls by their depth of nesting, and setDepth the depth of each result.
	expansions []*tree.Node
	setDepth   map[tree.Slot]int
}

// newLevel starts a SELECT within a scope, which may be nil.
func newLevel(parent *scope) *scope {
	s := &scope{parent: parent, level: &level{reads: map[tree.Slot]int32{}}}
	if parent != nil {
		s.level.parent = parent.level
	}
	return s
}

// with adds a layer of names at the same level.
func (s *scope) with(visible names) *scope { return &scope{names: visible, parent: s, level: s.level} }

// enter starts a clause that allows neither aggregates nor window or set-returning functions. Call the result at its end.
func (l *level) enter(clause string) (leave func()) {
	before, windows, sets := l.clause, l.allowsWindows, l.allowsSets
	l.clause, l.allowsWindows, l.allowsSets = clause, false, false
	return func() { l.clause, l.allowsWindows, l.allowsSets = before, windows, sets }
}

// findColumn looks a name up in one list. Names are compared without regard to case.
func findColumn(columns []*column, name string) (found *column, ambiguous bool) {
	for _, c := range columns {
		if c.name == name || catalog.SameName(c.name, name) || c.system && c.name == catalog.SeqColumn && name == catalog.VersionColumn {
			if found != nil {
				return nil, true
			}
			found = c
		}
	}
	return found, false
}

// findItem looks up a qualifier: an alias, or a table name with its namespace and catalog.
func (s *scope) findItem(qualifier []string) *item {
	alias := qualifier[len(qualifier)-1]
	for ; s != nil; s = s.parent {
		for _, it := range s.items {
			if it.alias == alias && (len(qualifier) == 1 || it.namespace == qualifier[len(qualifier)-2]) {
				return it
			}
		}
	}
	return nil
}

func (b *binder) item(s *scope, qualifier []string, location int32) (*item, error) {
	if it := s.findItem(qualifier); it != nil {
		return it, nil
	}
	name := strings.Join(qualifier, ".")
	for ; s != nil; s = s.parent {
		if i := slices.IndexFunc(s.items, func(it *item) bool { return it.table == name }); i >= 0 {
			return nil, b.errorAt(dberr.InvalidSQL, "42P01", location, "invalid reference to FROM-clause entry for table \"%s\": its name here is \"%s\"", name, s.items[i].alias)
		}
	}
	return nil, b.errorAt(dberr.InvalidSQL, "42P01", location, "missing FROM-clause entry for table \"%s\"", name)
}

// lookUp finds a column by its name and qualifier; nil if there is none.
func (b *binder) lookUp(s *scope, parts []string, location int32) (*column, error) {
	name := parts[len(parts)-1]
	var found *column
	var ambiguous bool
	if len(parts) > 1 {
		it, err := b.item(s, parts[:len(parts)-1], location)
		if err != nil {
			return nil, err
		}
		found, ambiguous = findColumn(it.columns, name)
	}
	for at := s; len(parts) == 1 && at != nil && found == nil && !ambiguous; at = at.parent {
		found, ambiguous = findColumn(at.columns, name)
	}
	if ambiguous {
		return nil, b.errorAt(dberr.InvalidSQL, "42702", location, "column reference \"%s\" is ambiguous: write the table before it, and give each column its own name", name)
	}
	return found, nil
}

// columnRef binds the name of a column or of a whole row.
func (b *binder) columnRef(s *scope, ref *pg.ColumnRef) (*column, error) {
	parts, star := ast.Path(ref)
	location := ref.GetLocation()
	if star {
		if len(parts) == 0 {
			return nil, b.errorAt(dberr.InvalidSQL, "42601", location, "* is not allowed here")
		}
		it, err := b.item(s, parts, location)
		if err != nil {
			return nil, err
		}
		return b.wholeRow(it, location)
	}
	c, err := b.lookUp(s, parts, location)
	switch {
	case err != nil:
		return nil, err
	case c != nil:
		b.noteColumn(c, location)
		if c.system && c.name == catalog.DeletedColumn && b.owners[c.expr.Slot].clause == "WHERE" {
			c.scan.IncludeDeleted = true
		}
		return c, nil
	case len(parts) == 1 && s.findItem(parts) != nil:
		return b.wholeRow(s.findItem(parts), location)
	case len(parts) == 1:
		return nil, b.errorAt(dberr.ColumnNotFound, "42703", location, "column \"%s\" does not exist", parts[0])
	}
	return nil, b.errorAt(dberr.ColumnNotFound, "42703", location, "column %s does not exist", strings.Join(parts, "."))
}

// wholeRow is the record of an item's declared columns.
func (b *binder) wholeRow(it *item, location int32) (*column, error) {
	for _, c := range it.columns {
		b.noteColumn(c, location)
	}
	if it.whole != nil {
		return &column{name: it.alias, expr: it.whole}, nil
	}
	row, err := record(slices.DeleteFunc(slices.Clone(it.columns), func(c *column) bool { return c.system }))
	if err == nil && it.nullable && it.present != nil {
		padded := tree.NewCondition(tree.IsNull, it.present)
		row = &tree.Expr{Op: tree.Case, Type: row.Type, Args: []*tree.Expr{padded, tree.NewConst(datum.Null, row.Type), row}}
	}
	return &column{name: it.alias, expr: row}, err
}

func record(columns []*column) (*tree.Expr, error) {
	row, fields := &tree.Expr{Op: tree.List}, make([]types.Field, len(columns))
	for i, c := range columns {
		row.Args, fields[i] = append(row.Args, c.expr), types.Field{Name: c.name, Type: c.expr.Type}
	}
	row.Type = types.RecordOf(fields...)
	return row, checkColumns(fieldCount(row.Type, 0))
}

// fieldCount adds the fields of a type and its parts to n. It stops counting above columnsMax, because records of
// records can double with every level.
func fieldCount(t types.Type, n int) int {
	if t.Elem != nil {
		return fieldCount(*t.Elem, n)
	}
	for i := 0; i < len(t.Fields) && n <= columnsMax; i++ {
		n = fieldCount(t.Fields[i].Type, n+1)
	}
	return n
}

// star expands * or t.*.
func (b *binder) star(s *scope, ref *pg.ColumnRef) ([]*column, error) {
	columns := s.columns
	if parts, _ := ast.Path(ref); len(parts) > 0 {
		it, err := b.item(s, parts, ref.GetLocation())
		if err != nil {
			return nil, err
		}
		columns = it.columns
	} else if len(s.items) == 0 {
		return nil, b.errorAt(dberr.InvalidSQL, "42601", ref.GetLocation(), "SELECT * with no tables specified is not valid")
	}
	var out []*column
	for _, c := range columns {
		if !c.system || s.level.showsSystem {
			b.noteColumn(c, ref.GetLocation())
			out = append(out, &column{name: c.name, expr: c.expr, origin: c.origin})
		}
	}
	return out, b.growBy(out)
}
