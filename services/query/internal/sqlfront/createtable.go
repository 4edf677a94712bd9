package sqlfront

import (
	"strconv"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

var tableKinds = map[string]catalog.TableKind{"user": catalog.UserTable, "shared": catalog.SharedTable,
	"stream": catalog.StreamTable}

// tableReader reads CREATE TABLE.
type tableReader struct {
	*reader
	s     *CreateTable
	byCol map[string]int
	// keyAt is where the key was declared, to refuse a second declaration.
	keyed bool
	// constraintName is what CONSTRAINT has named the next constraint of a column.
	constraintName string
}

func (r *reader) createTable() (Statement, error) {
	t := tableReader{reader: r, s: &CreateTable{Source: r.source(), SeedGrammar: true}, byCol: map[string]int{}}
	r.pos++
	t.s.Kind = r.tableKind()
	if err := r.expect("table"); err != nil {
		return nil, err
	}
	t.s.IfNotExists = r.ifNotExists()
	var err error
	if t.s.Table, err = r.name("the name of a table"); err != nil {
		return nil, err
	}
	r.pos-- // the last of the names is the table's own
	if t.s.Written, err = r.newName("table", checkTableName); err != nil {
		return nil, err
	}
	if err := t.elements(); err != nil {
		return nil, err
	}
	if err := t.clauses(); err != nil {
		return nil, err
	}
	return t.s, nil
}

func (r *reader) tableKind() catalog.TableKind {
	kind := tableKinds[r.word(0)]
	if kind != 0 {
		r.pos++
	}
	return kind
}

func (r *reader) dropTable() (Statement, error) {
	s := &DropTable{Source: r.source()}
	r.pos++
	s.Kind = r.tableKind()
	if err := r.expect("table"); err != nil {
		return nil, err
	}
	s.IfExists = r.ifExists()
	var err error
	if s.Table, err = r.name("the name of a table"); err != nil {
		return nil, err
	}
	if s.Cascade = r.accept("cascade"); !s.Cascade {
		r.accept("restrict")
	}
	return r.end(s)
}

// elements reads the parenthesized list of columns and table constraints; a trailing comma is fine.
func (t *tableReader) elements() error {
	if err := t.expectPunct("("); err != nil {
		return err
	}
	for !t.acceptPunct(")") {
		if err := t.element(); err != nil {
			return err
		}
		if !t.acceptPunct(",") {
			if err := t.expectPunct(")"); err != nil {
				return err
			}
			break
		}
	}
	if len(t.s.Columns) == 0 {
		return t.fail(dberr.InvalidSQL, -1, "a table needs at least one column")
	}
	return nil
}

func (t *tableReader) element() error {
	name := ""
	if t.word(0) == "constraint" {
		t.pos++
		var err error
		if name, err = t.newName("constraint", catalog.CheckWrittenIndex); err != nil {
			return err
		}
	}
	next := t.raw(t.at(1))
	switch first := t.word(0); {
	case first == "primary" && t.word(1) == "key":
		return t.primaryKeyClause()
	case first == "unique" && next == "(":
		return t.uniqueClause(name)
	case first == "check" && next == "(":
		return t.checkClause(name)
	case first == "exclude" && next != "":
		return t.fail(dberr.Unsupported, 0, "EXCLUDE constraints are not supported: a UNIQUE index refuses equal values")
	case first == "foreign" && t.word(1) == "key":
		return t.fail(dberr.Unsupported, 0, foreignKeys)
	case (first == "index" || first == "key") && next == "(":
		return t.fail(dberr.Unsupported, 0, "CREATE TABLE cannot define indexes: use CREATE INDEX")
	}
	return t.column()
}

// columnList reads (a, b, …) and gives the positions of declared columns.
func (t *tableReader) columnList() ([]int, error) {
	if err := t.expectPunct("("); err != nil {
		return nil, err
	}
	var out []int
	for {
		name, err := t.identifier("the name of a column")
		if err != nil {
			return nil, err
		}
		i, ok := t.byCol[name]
		if !ok {
			return nil, t.fail(dberr.InvalidSQL, -1, "column %q is not declared before this constraint", name)
		}
		out = append(out, i)
		t.accept("asc")
		if t.acceptPunct(")") {
			return out, nil
		}
		if err := t.expectPunct(","); err != nil {
			return nil, err
		}
		if t.acceptPunct(")") {
			return out, nil
		}
	}
}

// primaryKeyClause reads PRIMARY KEY (…). The key's columns are kept in the order of the table, so a
// composite key in another order is refused.
func (t *tableReader) primaryKeyClause() error {
	t.pos += 2
	columns, err := t.columnList()
	if err != nil {
		return err
	}
	if err := t.onlyKey(); err != nil {
		return err
	}
	for n, i := range columns {
		if n > 0 && i <= columns[n-1] {
			return t.fail(dberr.Unsupported, -1, "the columns of a composite PRIMARY KEY must be in the order of the table")
		}
		t.s.Columns[i].PrimaryKey, t.s.Columns[i].NotNull = true, true
	}
	return nil
}

func (t *tableReader) onlyKey() error {
	if t.keyed {
		return t.fail(dberr.InvalidSQL, -1, "a table has one PRIMARY KEY")
	}
	t.keyed = true
	return nil
}

// uniqueClause reads UNIQUE (…). One column is UNIQUE by itself, several are by an index.
func (t *tableReader) uniqueClause(name string) error {
	t.pos++
	columns, err := t.columnList()
	if err != nil {
		return err
	}
	if len(columns) == 1 {
		t.s.Columns[columns[0]].Unique = true
		return nil
	}
	x := IndexDefinition{Name: name, Unique: true}
	for _, i := range columns {
		x.Columns = append(x.Columns, IndexColumn{Name: catalog.FoldName(t.s.Columns[i].Name)})
	}
	t.s.Indexes = append(t.s.Indexes, x)
	return nil
}

// checkClause reads CHECK (condition).
func (t *tableReader) checkClause(name string) error {
	if name != "" {
		if err := catalog.CheckWrittenIndex(name); err != nil {
			return t.fail(dberr.CodeOf(err), -1, "%w", err)
		}
	}
	t.pos++
	condition, err := t.condition()
	if err != nil {
		return err
	}
	t.s.Checks = append(t.s.Checks, CheckDefinition{Name: name, Condition: condition.Text, Expression: condition})
	t.accept("no", "inherit") // no table has children
	return nil
}

func (t *tableReader) column() error {
	name, err := t.newName("column", checkColumnName)
	if err != nil {
		return err
	}
	folded := catalog.FoldName(name)
	if i, ok := t.byCol[folded]; ok {
		if other := t.s.Columns[i].Name; other != name {
			return t.fail(dberr.InvalidSQL, -1, "columns %q and %q differ only by the case of their letters, and column names are case-insensitive", other, name)
		}
		return t.fail(dberr.InvalidSQL, -1, "column %q is declared more than once", name)
	}
	c := ColumnDefinition{Name: name}
	if c.Type, err = t.columnType(name); err != nil {
		return err
	}
	given := map[string]bool{}
	for t.at(0).kind == tokWord {
		if err := t.constraint(&c, given); err != nil {
			return err
		}
	}
	if given["null"] && (c.NotNull || c.Type.Serial()) {
		return t.fail(dberr.InvalidSQL, -1, "column %q is declared NULL and NOT NULL", name)
	}
	t.byCol[folded] = len(t.s.Columns)
	t.s.Columns = append(t.s.Columns, c)
	return nil
}

// constraint reads one constraint of a column; each may be given once.
func (t *tableReader) constraint(c *ColumnDefinition, given map[string]bool) error {
	once := func(what string) error {
		if given[what] {
			return t.fail(dberr.InvalidSQL, -1, "column %q has two %s clauses", c.Name, what)
		}
		given[what] = true
		return nil
	}
	name := t.constraintName
	t.constraintName = ""
	switch {
	case t.accept("constraint"):
		var err error
		t.constraintName, err = t.written("the name of a constraint")
		return err
	case t.word(0) == "check" && t.raw(t.at(1)) == "(":
		return t.checkClause(name)
	case t.accept("not", "null"):
		c.NotNull = true
		return once("NOT NULL")
	case t.accept("null"):
		return once("null")
	case t.accept("primary", "key"):
		c.PrimaryKey, c.NotNull = true, true
		return t.onlyKey()
	case t.accept("unique"):
		t.accept("key")
		c.Unique = true
		return once("UNIQUE")
	case t.accept("default"):
		if err := once("DEFAULT"); err != nil {
			return err
		}
		var err error
		c.Default, err = t.defaultExpression()
		return err
	case t.accept("auto_increment"), t.accept("autoincrement"), t.accept("identity"):
		if err := once("DEFAULT"); err != nil {
			return err
		}
		return t.generated(c)
	case t.accept("generated"):
		if err := once("DEFAULT"); err != nil {
			return err
		}
		return t.identityClause(c)
	}
	if t.word(0) == "references" {
		return t.fail(dberr.Unsupported, 0, foreignKeys)
	}
	if what, ok := refusedConstraints[t.word(0)]; ok {
		return t.fail(dberr.Unsupported, 0, "%s is not supported", what)
	}
	return t.unexpected("a column constraint, \",\" or \")\"")
}

// foreignKeys says what to do without them.
const foreignKeys = "FOREIGN KEY (REFERENCES) is not supported: leave the constraint out (joins need none), and delete the rows that belong together in one transaction"

var refusedConstraints = map[string]string{
	"collate": "COLLATE", "comment": "a COMMENT on a column", "character": "CHARACTER SET", "on": "ON UPDATE",
	"storage": "STORAGE of a column", "compression": "COMPRESSION of a column"}

// identityClause reads what follows GENERATED: ALWAYS or BY DEFAULT, AS IDENTITY, options.
func (t *tableReader) identityClause(c *ColumnDefinition) error {
	if !t.accept("always") && !t.accept("by", "default") {
		return t.unexpected("ALWAYS or BY DEFAULT")
	}
	if t.word(0) == "as" && t.raw(t.at(1)) == "(" {
		return t.fail(dberr.Unsupported, 1, "computed columns are not supported")
	}
	if err := t.expect("as", "identity"); err != nil {
		return err
	}
	return t.generated(c)
}

// generated makes the column's DEFAULT a snowflake id; start and step mean nothing to one.
func (t *tableReader) generated(c *ColumnDefinition) error {
	if t.raw(t.at(0)) == "(" {
		return t.fail(dberr.Unsupported, 0, "options of IDENTITY are not supported: ids are snowflakes")
	}
	c.Identity = true
	return nil
}

// typeTails are the second words of types of several words.
var typeTails = map[string][]string{"double": {"precision"}, "character": {"varying"}, "char": {"varying"},
	"unsigned": {"int", "integer", "bigint", "smallint", "tinyint", "mediumint"}}

// columnType reads a type with its parameters: DECIMAL(10,2), DOUBLE PRECISION, INT UNSIGNED,
// TIMESTAMP(6) WITH TIME ZONE.
func (t *tableReader) columnType(column string) (n TypeName, err error) {
	n.Place = t.placeAt(t.pos)
	name, err := t.name("the type of column " + column)
	if err != nil {
		return n, err
	}
	n.Schema, n.Name = name.Namespace, name.Name
	for _, tail := range typeTails[n.Name] {
		if t.accept(tail) {
			n.Name += " " + tail
			break
		}
	}
	if n.Modifiers, err = t.typeParams(); err != nil {
		return n, err
	}
	switch {
	case t.accept("unsigned"):
		n.Name += " unsigned"
		n.Modifiers = nil // a display width, as in INT(11) UNSIGNED
	case t.accept("with", "time", "zone"):
		n.Name += " with time zone"
	case t.accept("without", "time", "zone"):
		n.Name += " without time zone"
	}
	if t.accept("array") && t.raw(t.at(0)) != "[" {
		n.ArrayDimensions = 1
	}
	for ; err == nil && t.acceptPunct("["); n.ArrayDimensions++ {
		if t.at(0).kind == tokNumber {
			t.pos++
		}
		err = t.expectPunct("]")
	}
	return n, err
}

// typeParams reads (n, …); a type has at most two.
func (t *tableReader) typeParams() ([]int, error) {
	if !t.acceptPunct("(") {
		return nil, nil
	}
	var out []int
	for {
		n, err := t.count("a type's parameter")
		if err != nil {
			return nil, err
		}
		if n > 1<<30 {
			return nil, t.fail(dberr.InvalidSQL, -1, "a type's parameter is too large")
		}
		out = append(out, int(n))
		if t.acceptPunct(")") {
			return out, nil
		}
		if err := t.expectPunct(","); err != nil {
			return nil, err
		}
	}
}

// literal reads a constant.
func (t *tableReader) literal() (datum.Datum, error) {
	switch {
	case t.accept("true"):
		return datum.Bool(true), nil
	case t.accept("false"):
		return datum.Bool(false), nil
	case t.accept("null"):
		return datum.Null, nil
	case t.at(0).kind == tokString:
		s, err := t.text("a default")
		return datum.Text(s), err
	}
	sign := ""
	if t.acceptPunct("-") {
		sign = "-"
	} else {
		t.acceptPunct("+")
	}
	if t.at(0).kind != tokNumber {
		return datum.Null, t.unexpected("a literal or a function for DEFAULT")
	}
	digits := sign + t.raw(t.at(0))
	t.pos++
	if v, err := strconv.ParseInt(digits, 10, 64); err == nil {
		return datum.Int(v), nil
	}
	if d, err := datum.ParseDecimal(digits); err == nil {
		return d, nil
	}
	d, err := datum.ParseText(catalog.Type{Kind: catalog.Double}, digits)
	if err != nil {
		return datum.Null, t.fail(dberr.InvalidSQL, -1, "%w", err)
	}
	return d, nil
}
