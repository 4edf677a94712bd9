package dml

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// conflict is ON CONFLICT bound to its table.
type conflict struct {
	table *catalog.Table
	// keys are those that the statement means, of all that no two rows of the table may share: positions of columns.
	keys [][]int
	// named: the statement names the keys, so it asks whether there is a row.
	named bool
	// others says that the table has more of them. A row that meets another one there is an error.
	others bool
	// change is what SET and WHERE mean; nil for DO NOTHING. Its sets and its condition may need the engine.
	change    *change
	sets      []assignment
	condition *predicate.Program
	// once says that values of parameters are part of this.
	once bool
}

// newConflict binds ON CONFLICT; nil without it.
func newConflict(t *catalog.Table, s *sqlfront.Insert, env *plan.Env) (*conflict, error) {
	if s.Conflict == nil {
		return nil, nil
	}
	c := &conflict{table: t}
	if err := c.bindTarget(t, s.Conflict); err != nil || !s.Conflict.Update {
		return c, err
	}
	if t.Kind == catalog.StreamTable {
		return nil, dberr.New(dberr.InvalidOperation, "%s is a STREAM table: its rows are not changed, ON CONFLICT DO UPDATE is not possible", t.QualifiedName())
	}
	ch := &change{target: target{table: t}, env: env, name: nameOf(t), alias: s.Alias, tree: s.Tree, seen: besideExcluded(t)}
	c.change = ch
	named := func(n *ast.Node) (*ast.Node, error) {
		if err := checkAmbiguous(n, t, s.Alias); err != nil {
			return nil, err
		}
		return replaceExcluded(n, t, func(i int) *pg.Node {
			return pg.MakeColumnRefNode([]*pg.Node{pg.MakeStrNode(ch.seen.Columns[len(t.Columns)+i].Name)}, -1)
		})
	}
	sets := slices.Clone(s.Conflict.Sets)
	var err error
	c.once = s.Conflict.Where != nil && ast.HasParams(s.Conflict.Where)
	for i := range sets {
		c.once = c.once || computesWithParams(sets[i].Value)
		if sets[i].Value, err = named(sets[i].Value); err != nil {
			return nil, err
		}
	}
	if ch.where, err = named(s.Conflict.Where); err == nil {
		err = ch.bindWhere()
	}
	if err == nil {
		c.sets, err = ch.assignments(sets)
	}
	if err == nil && ch.filter != nil {
		c.condition = ch.condition
	}
	if ch.engine { // which is told of EXCLUDED by values; the first value it computes is the condition
		ch.where = s.Conflict.Where
		for i, computed := 0, 0; i < len(c.sets); i++ {
			if c.sets[i].kind == cellExpr {
				computed++
				c.sets[i].node, c.sets[i].computed = s.Conflict.Sets[i].Value, computed
			}
		}
	}
	ch.env = nil // each execution has its own
	return c, err
}

// bindTarget finds the keys that the statement names; all when it names none.
func (c *conflict) bindTarget(t *catalog.Table, s *sqlfront.OnConflict) error {
	all, building := uniqueKeys(t)
	if len(s.Columns) == 0 && s.Constraint == "" {
		for _, key := range all {
			c.keys = append(c.keys, key.columns)
		}
		return nil
	}
	c.named = true
	positions := make([]int, len(s.Columns))
	for i, name := range s.Columns {
		var err error
		if positions[i], err = writable(t, name); err != nil {
			return err
		}
	}
	slices.Sort(positions)
	var there []string
	for _, key := range all {
		sorted := slices.Sorted(slices.Values(key.columns))
		if s.Constraint == "" && slices.Equal(sorted, slices.Compact(positions)) || s.Constraint != "" && s.Constraint == catalog.FoldName(key.name) {
			c.keys, c.others = [][]int{key.columns}, len(all) > 1 || building
			return nil
		}
		there = append(there, "("+joined(columnNames(t, key.columns))+")")
	}
	if len(there) == 0 {
		return dberr.New(dberr.InvalidSQL, "there is no unique constraint matching ON CONFLICT: %s has neither PRIMARY KEY nor UNIQUE columns", t.QualifiedName())
	}
	return dberr.New(dberr.InvalidSQL, "there is no unique constraint matching ON CONFLICT: %s has %s", t.QualifiedName(), strings.Join(there, " and "))
}

// uniqueKey are columns that no two rows of a table share, by their positions, and what PostgreSQL calls their constraint.
type uniqueKey struct {
	name    string
	columns []int
}

// uniqueKeys are those of a table: the primary key, then each UNIQUE column, then UNIQUE indexes. Keys that the server makes are not among them. An index
// that is being built refuses rows, but says nothing yet of those there.
func uniqueKeys(t *catalog.Table) (keys []uniqueKey, building bool) {
	if len(t.Key()) > 0 && !t.KeyColumn(0).Hidden {
		keys = append(keys, uniqueKey{t.KeyName(), t.Key()})
	}
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Unique && (!c.PrimaryKey || len(t.Key()) != 1) {
			keys = append(keys, uniqueKey{t.UniqueName(c), []int{i}})
		}
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if !x.Unique || !x.Ready() {
			building = building || x.Unique
			continue
		}
		key := uniqueKey{name: x.Name}
		for _, c := range x.Columns {
			key.columns = append(key.columns, slices.IndexFunc(t.Columns, func(o catalog.Column) bool { return o.ID == c.ID }))
		}
		keys = append(keys, key)
	}
	return keys, building
}

func columnNames(t *catalog.Table, positions []int) []string {
	names := make([]string, len(positions))
	for i, p := range positions {
		names[i] = t.Columns[p].Name
	}
	return names
}

func joined(names []string) string { return strings.Join(names, ", ") }

// looks reports whether the statement has to know which rows are there before it writes. The storage role itself leaves out what would violate any key.
func (c *conflict) looks(env *plan.Env) bool {
	return c != nil && (c.change != nil || c.others || env.Transaction != nil)
}

// raced turns the refusal of a row whose key was free when the statement looked into a Conflict: another request was faster, and the
// statement looks again.
func (c *conflict) raced(err error) error {
	if c == nil {
		return err
	}
	values := dberr.FieldOf(err, dberr.FieldUnique)
	for _, key := range c.keys {
		primary := slices.Equal(key, c.table.Key())
		if dberr.Is(err, dberr.PrimaryKeyViolation) && primary || dberr.Is(err, dberr.UniqueViolation) && !primary && values == joined(columnNames(c.table, key)) {
			return dberr.New(dberr.Conflict, "another request inserted a row with the same key: %w", err)
		}
	}
	return err
}

// In ON CONFLICT DO UPDATE, t.c is the column of the row that is there and EXCLUDED.c that of the row that was to be inserted.

const (
	excludedTable = "excluded"
	// excludedIDs is added to the ids of EXCLUDED's columns. Those of a table count from 1.
	excludedIDs = 1 << 30
)

// besideExcluded is t with the columns of EXCLUDED behind its own.
func besideExcluded(t *catalog.Table) *catalog.Table {
	both := &catalog.Table{ID: t.ID, Namespace: t.Namespace, Name: t.Name, Kind: t.Kind, Columns: make([]catalog.Column, 0, 2*len(t.Columns))}
	both.Columns = append(both.Columns, t.Columns...)
	for _, c := range t.Columns {
		both.Columns = append(both.Columns, catalog.Column{ID: excludedIDs + c.ID, Name: excludedTable + "." + c.Name, Type: c.Type})
	}
	return both.Index()
}

// replaceExcluded copies an expression with something else in the place of EXCLUDED's columns, which are given by their positions.
func replaceExcluded(n *ast.Node, t *catalog.Table, by func(position int) *pg.Node) (*ast.Node, error) {
	if n == nil {
		return nil, nil
	}
	var err error
	n = ast.Clone(n)
	ast.Walk(n, func(m proto.Message) bool {
		node, ok := m.(*pg.Node)
		if !ok {
			return err == nil
		}
		fields := node.GetColumnRef().GetFields()
		if len(fields) != 2 || fields[0].GetString_().GetSval() != excludedTable {
			return err == nil
		}
		name := fields[1].GetString_().GetSval()
		position, unknown := writable(t, name)
		if unknown != nil {
			err = dberr.New(dberr.ColumnNotFound, "column excluded.%s does not exist: EXCLUDED has the columns of %s", name, t.QualifiedName())
			return false
		}
		node.Node = by(position).GetNode()
		return false
	})
	return n, err
}

// checkAmbiguous refuses a column without its table's name: there are two rows that have it.
func checkAmbiguous(n *ast.Node, t *catalog.Table, alias string) (err error) {
	if alias == "" {
		alias = t.Name
	}
	ast.Walk(n, func(m proto.Message) bool {
		if _, query := m.(*pg.SubLink); query {
			return false // its own tables come first
		}
		if ref, ok := m.(*pg.ColumnRef); ok && len(ref.GetFields()) == 1 {
			name := ref.GetFields()[0].GetString_().GetSval()
			if _, known := t.Column(name); known && err == nil {
				err = dberr.New(dberr.InvalidSQL, "column reference \"%s\" is ambiguous: write %s.%s for the existing row, or EXCLUDED.%s for the proposed row",
					name, alias, name, name)
			}
		}
		return err == nil
	})
	return err
}

// constant writes a value as SQL.
func constant(d datum.Datum, t catalog.Type) *pg.Node {
	value := pg.MakeAConstStrNode(datum.FormatText(d, t), -1)
	if d.IsNull() {
		value = &pg.Node{Node: &pg.Node_AConst{AConst: &pg.A_Const{Isnull: true, Location: -1}}}
	}
	name, _, _ := strings.Cut(t.String(), "(")
	typ := &pg.TypeName{Names: []*pg.Node{pg.MakeStrNode(strings.ToLower(name))}, Typemod: -1, Location: -1}
	switch t.Kind {
	case catalog.Decimal:
		typ.Typmods = []*pg.Node{pg.MakeAConstIntNode(int64(t.Precision), -1), pg.MakeAConstIntNode(int64(t.Scale), -1)}
	case catalog.Embedding:
		typ.Typmods = []*pg.Node{pg.MakeAConstIntNode(int64(t.Dimension), -1)}
	}
	return &pg.Node{Node: &pg.Node_TypeCast{TypeCast: &pg.TypeCast{Arg: value, TypeName: typ, Location: -1}}}
}
