package sqlfront

import (
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

var tableKinds = map[string]catalog.TableKind{"user": catalog.UserTable, "shared": catalog.SharedTable,
	"stream": catalog.StreamTable}

// tableReader collects a CREATE TABLE from KalamDB's own clauses (tableoption.go) and from the tree.
type tableReader struct {
	*translator
	s *CreateTable
	// positions are those of the columns, by their folded names.
	positions map[string]int
	keyed     bool
	// partitionAt is the token that names the column of PARTITION BY.
	partitionAt int
}

// tableKind takes USER, SHARED or STREAM out of CREATE TABLE and DROP TABLE.
func (d *translator) tableKind() catalog.TableKind {
	kind := tableKinds[d.wordAt(1)]
	if kind != 0 {
		d.hide(1, 2)
	}
	return kind
}

func (d *translator) createTable() (Statement, error) {
	t := tableReader{translator: d, s: &CreateTable{Source: d.source(), Kind: d.tableKind(), SeedGrammar: true},
		positions: map[string]int{}}
	if err := t.respell(); err != nil {
		return nil, err
	}
	stmt, err := d.parse("", 0, len(d.tokens))
	if err != nil {
		return nil, err
	}
	n := stmt.GetCreateStmt()
	t.s.IfNotExists = n.GetIfNotExists()
	if t.s.Table, t.s.Written, err = d.newRelation("table", n.GetRelation()); err != nil {
		return nil, err
	}
	if err := t.elements(n.GetTableElts()); err != nil {
		return nil, err
	}
	if len(t.s.Columns) == 0 {
		return nil, d.failAt(len(d.tokens)-1, dberr.InvalidSQL, "a table needs at least one column")
	}
	if t.s.Partitions > 0 {
		i, err := t.position(t.s.PartitionBy, t.partitionAt)
		if err != nil {
			return nil, err
		}
		t.s.PartitionBy = t.s.Columns[i].Name
	}
	return t.s, nil
}

// respell prepares the list of columns and constraints, and reads the clauses after it.
func (t *tableReader) respell() error {
	for !t.accept("table") {
		t.pos++
	}
	t.ifNotExists()
	if _, err := t.name("the name of a table"); err != nil || t.rawAt(t.pos) != "(" {
		return err
	}
	for _, e := range t.listAt(t.pos) {
		if err := t.respellElement(e); err != nil {
			return err
		}
	}
	t.pos = t.afterParentheses(t.pos)
	return t.clauses()
}

// elements translates the columns, and the constraints in their order. A constraint may name a column that follows it.
func (t *tableReader) elements(list []*pg.Node) error {
	for _, e := range list {
		if n := e.GetColumnDef(); n != nil {
			if err := t.declare(n); err != nil {
				return err
			}
		}
	}
	columns := t.s.Columns
	for _, e := range list {
		var err error
		if n := e.GetColumnDef(); n != nil {
			err, columns = t.columnConstraints(&columns[0], n), columns[1:]
		} else {
			err = t.tableConstraint(e.GetConstraint())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// declare adds a column with its name and type.
func (t *tableReader) declare(n *pg.ColumnDef) error {
	at := t.tokenAt(n.GetLocation())
	name, err := t.declared("column", n.GetColname(), at, checkColumnName)
	if err != nil {
		return err
	}
	if i, ok := t.positions[catalog.FoldName(name)]; ok {
		if other := t.s.Columns[i].Name; other != name {
			return t.failAt(at, dberr.InvalidSQL,
				"columns %q and %q differ only by the case of their letters, and column names are case-insensitive", other, name)
		}
		return t.failAt(at, dberr.InvalidSQL, "column %q is declared more than once", name)
	}
	c := ColumnDefinition{Name: name}
	c.Type, err = t.typeName(n.GetTypeName())
	t.positions[catalog.FoldName(name)] = len(t.s.Columns)
	t.s.Columns = append(t.s.Columns, c)
	return err
}

// typeModifierMax bounds the numbers in a type's parentheses.
const typeModifierMax = 1 << 30

func (d *translator) typeName(n *pg.TypeName) (TypeName, error) {
	at := d.tokenAt(n.GetLocation())
	name, err := d.qualified(EnumName, stringsOf(n.GetNames())...)
	t := TypeName{Place: d.placeAt(at), Schema: name.Namespace, Name: name.Name, ArrayDimensions: len(n.GetArrayBounds())}
	for _, m := range n.GetTypmods() {
		v := m.GetAConst().GetIval()
		if v == nil || v.GetIval() < 0 || v.GetIval() > typeModifierMax {
			return t, d.failAt(at, dberr.InvalidSQL, "a type's parameter must be a whole number from 0 to %d", typeModifierMax)
		}
		t.Modifiers = append(t.Modifiers, int(v.GetIval()))
	}
	return t, err
}

func (t *tableReader) columnConstraints(c *ColumnDefinition, n *pg.ColumnDef) (err error) {
	nullable, notNull := false, c.Type.Serial()
	for _, node := range n.GetConstraints() {
		k := node.GetConstraint()
		at := t.tokenAt(k.GetLocation())
		switch kind := k.GetContype(); kind {
		case pg.ConstrType_CONSTR_NULL:
			nullable = true
		case pg.ConstrType_CONSTR_NOTNULL:
			c.NotNull, notNull = true, true
		case pg.ConstrType_CONSTR_PRIMARY:
			c.PrimaryKey, c.NotNull, notNull = true, true, true
			err = t.onlyKey(at)
		case pg.ConstrType_CONSTR_UNIQUE:
			c.Unique = true
		case pg.ConstrType_CONSTR_CHECK:
			err = t.check(k)
		case pg.ConstrType_CONSTR_DEFAULT, pg.ConstrType_CONSTR_IDENTITY:
			if c.Identity || c.Default != nil {
				return t.failAt(at, dberr.InvalidSQL, "column %q has two DEFAULT clauses", c.Name)
			}
			if c.Identity = kind == pg.ConstrType_CONSTR_IDENTITY; !c.Identity {
				c.Default, err = t.unmaskDefault(k.GetRawExpr())
			}
		}
		if err != nil {
			return err
		}
		if nullable && notNull {
			return t.failAt(at, dberr.InvalidSQL, "column %q is declared NULL and NOT NULL", c.Name)
		}
	}
	return nil
}

func (t *tableReader) onlyKey(at int) error {
	if t.keyed {
		return t.failAt(at, dberr.InvalidSQL, "a table has one PRIMARY KEY")
	}
	t.keyed = true
	return nil
}

func (t *tableReader) check(k *pg.Constraint) error {
	name := t.asWritten(k.GetConname())
	if name != "" {
		if err := catalog.CheckWrittenIndex(name); err != nil {
			return t.failAt(t.tokenAt(k.GetLocation())+1, dberr.CodeOf(err), "%w", err)
		}
	}
	e, err := t.unmask(k.GetRawExpr())
	if err == nil {
		t.s.Checks = append(t.s.Checks, CheckDefinition{Name: name, Condition: e.Text, Expression: e})
	}
	return err
}

// constraintName is the name of a table constraint; "" if it has none.
func (d *translator) constraintName(k *pg.Constraint) (string, error) {
	if k.GetConname() == "" {
		return "", nil
	}
	return d.declared("constraint", k.GetConname(), d.tokenAt(k.GetLocation())+1, catalog.CheckWrittenIndex)
}

// position finds the column that a constraint or a clause names.
func (t *tableReader) position(name string, at int) (int, error) {
	i, ok := t.positions[name]
	if !ok {
		return 0, t.failAt(at, dberr.InvalidSQL, "column %q is not declared in this table", name)
	}
	return i, nil
}

// tableConstraint translates CHECK, PRIMARY KEY and UNIQUE. One column is UNIQUE by itself, several are by an index.
func (t *tableReader) tableConstraint(k *pg.Constraint) error {
	name, err := t.constraintName(k)
	if err != nil {
		return err
	}
	if k.GetContype() == pg.ConstrType_CONSTR_CHECK {
		return t.check(k)
	}
	at, previous := t.tokenAt(k.GetLocation()), -1
	index := IndexDefinition{Name: name, Unique: true}
	for _, key := range stringsOf(k.GetKeys()) {
		i, err := t.position(t.folded(key), t.tokenOf(key, at))
		if err != nil {
			return err
		}
		switch c := &t.s.Columns[i]; {
		case k.GetContype() == pg.ConstrType_CONSTR_UNIQUE:
			c.Unique = c.Unique || len(k.GetKeys()) == 1
			index.Columns = append(index.Columns, IndexColumn{Name: t.folded(key)})
		case i <= previous: // the catalog keeps a key's columns in the order of the table
			return t.failAt(at, dberr.Unsupported, "the columns of a composite PRIMARY KEY must be in the order of the table")
		default:
			c.PrimaryKey, c.NotNull, previous = true, true, i
		}
	}
	if k.GetContype() == pg.ConstrType_CONSTR_PRIMARY {
		return t.onlyKey(at)
	}
	if len(index.Columns) > 1 {
		t.s.Indexes = append(t.s.Indexes, index)
	}
	return nil
}
