package sqlfront

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// AlterTable is ALTER TABLE [IF EXISTS] name with its changes, all of which are made, or none (spec 1.5).
type AlterTable struct {
	Source
	Table    ast.Name
	IfExists bool
	Changes  []TableChange
}

// TableChange is one change: one of the fields is set. If says that a column which is to be added may be there, or one which is to be dropped not.
type TableChange struct {
	If bool
	// Cascade, with Drop, drops the views that name the column, too.
	Cascade   bool `json:",omitempty"`
	AddColumn *ColumnDefinition
	// Add is AddColumn with its type resolved. Package ddl sets it in its copy of the change.
	Add    *catalog.Column `json:"-"`
	Drop   string
	Rename *RenameColumn
	// To is the new name of the table as it was written.
	To      string
	Modify  *ModifyColumn
	NotNull *SetNotNull
	Default *SetDefault
	Access  catalog.AccessLevel
	Storage string
	// RowSecurity is what ENABLE and DISABLE ROW LEVEL SECURITY set; FORCE, which always holds, is Forced.
	RowSecurity catalog.RowSecurity
	Forced      bool
	// Checks are those of the column AddColumn, or without one ADD [CONSTRAINT name] CHECK (condition).
	Checks []CheckDefinition `json:",omitempty"`
}

// RenameColumn is RENAME COLUMN column TO to, which is as it was written.
type RenameColumn struct{ Column, To string }

// ModifyColumn is MODIFY COLUMN column type [NULL | NOT NULL], and ALTER COLUMN column TYPE type; NotNull is nil without the last.
type ModifyColumn struct {
	Column  string
	Type    TypeName
	NotNull *bool
}

// SetNotNull is ALTER COLUMN column SET or DROP NOT NULL.
type SetNotNull struct {
	Column  string
	NotNull bool
}

// SetDefault is ALTER COLUMN column SET DEFAULT, or without a value DROP DEFAULT.
type SetDefault struct {
	Column string
	Value  *Expression
}

func (*AlterTable) Command() string { return "ALTER TABLE" }

// alterTable reads what follows ALTER TABLE.
func (r *reader) alterTable() (Statement, error) {
	s := &AlterTable{Source: r.source()}
	r.pos += 2
	s.IfExists = r.ifExists()
	r.accept("only") // as PostgreSQL's dumps have it
	var err error
	if s.Table, err = r.name("the name of a table"); err != nil {
		return nil, err
	}
	if index := r.vectorIndex(); index != "" {
		return &Later{Source: s.Source, Feature: "ALTER TABLE … " + index}, nil
	}
	if constraint, err := r.constraintChange(s.Source, s.Table); constraint != nil || err != nil {
		return constraint, err
	}
	for {
		if len(s.Changes) == changesMax {
			return nil, r.fail(dberr.LimitExceeded, 0, "ALTER TABLE makes at most %d changes at once", changesMax)
		}
		start := r.pos
		c, err := r.tableChange()
		if err != nil {
			return nil, err
		}
		s.Changes = append(s.Changes, c)
		if alone := c.alone(); alone != "" && (len(s.Changes) > 1 || r.raw(r.at(0)) == ",") {
			return nil, r.fail(dberr.InvalidSQL, start-r.pos, "%s must be the only action in its statement", alone)
		}
		if !r.acceptPunct(",") {
			return s, r.onlyChange()
		}
	}
}

// changesMax bounds the changes of one statement.
const changesMax = 100

// alone names a change that cannot be made together with others, else "".
func (c *TableChange) alone() string {
	switch {
	case c.Rename != nil || c.To != "":
		return "RENAME"
	case c.Storage != "":
		return "SET STORAGE"
	}
	return ""
}

// vectorIndex names a change of an index, else "".
func (r *reader) vectorIndex() string {
	verb := r.word(0)
	if verb != "create" && verb != "drop" {
		return ""
	}
	if r.word(1) == "index" && r.at(2).kind != tokEnd || r.word(1) == "vector" && r.word(2) == "index" {
		return strings.ToUpper(verb) + " INDEX"
	}
	return ""
}

func (r *reader) tableChange() (s TableChange, err error) {
	if to, ok, err := r.rowSecurity(); ok {
		return TableChange{RowSecurity: to, Forced: to == catalog.RowSecurityUnset}, err
	}
	switch {
	case r.accept("add"):
		if r.word(0) == "foreign" && r.word(1) == "key" || r.word(0) == "constraint" && r.word(2) == "foreign" && r.word(3) == "key" {
			return s, r.fail(dberr.Unsupported, 0, foreignKeys)
		}
		if s.Checks, err = r.addedCheck(); s.Checks != nil || err != nil {
			return s, err
		}
		r.columnWord()
		s.If = r.ifNotExists()
		s.AddColumn, s.Checks, err = r.addedColumn()
	case r.accept("drop"):
		r.columnWord()
		s.If = r.ifExists()
		if s.Drop, err = r.existingColumn(); err == nil {
			if s.Cascade = r.accept("cascade"); !s.Cascade {
				r.accept("restrict")
			}
		}
	case r.accept("rename", "to"):
		s.To, err = r.newName("table", checkTableName)
	case r.accept("rename"):
		s.Rename, err = r.renamedColumn()
	case r.accept("modify"):
		r.columnWord()
		s.Modify, err = r.modifiedColumn()
	case r.accept("alter"):
		r.columnWord()
		err = r.columnSetting(&s)
	case r.accept("set", "storage"):
		s.Storage, err = r.nameOrText("the id of a storage")
	case r.accept("set"):
		s.Access, err = r.tableAccess()
	default:
		err = r.unexpected("ADD, DROP, RENAME, MODIFY, ALTER COLUMN or SET")
	}
	return s, err
}

// columnWord reads COLUMN, which may be left out, unless it is the name of the column itself.
func (r *reader) columnWord() {
	if r.word(0) == "column" && (r.at(1).kind == tokWord || r.at(1).kind == tokQuoted) {
		r.pos++
	}
}

// existingColumn reads the name of a column that is there. Of the server's own none can be altered.
func (r *reader) existingColumn() (string, error) {
	name, err := r.identifier("the name of a column")
	if err == nil && reservedColumns[name] {
		err = r.fail(dberr.InvalidSQL, -1, "column %q is a system column and cannot be altered", name)
	}
	return name, err
}

// addedCheck reads [CONSTRAINT name] CHECK (condition); nil when something else is added.
func (r *reader) addedCheck() ([]CheckDefinition, error) {
	named := r.word(0) == "constraint" && r.word(2) == "check" && r.raw(r.at(3)) == "("
	if !named && (r.word(0) != "check" || r.raw(r.at(1)) != "(") {
		return nil, nil
	}
	t, name := tableReader{reader: r, s: &CreateTable{}}, ""
	if named {
		r.pos++
		var err error
		if name, err = r.newName("constraint", catalog.CheckWrittenIndex); err != nil {
			return nil, err
		}
	}
	if err := t.checkClause(name); err != nil {
		return nil, err
	}
	if r.word(0) == "not" && r.word(1) == "valid" {
		return nil, r.fail(dberr.Unsupported, 0, "NOT VALID is not supported: existing rows must satisfy the condition")
	}
	return t.s.Checks, nil
}

// addedColumn reads a column as CREATE TABLE does.
func (r *reader) addedColumn() (*ColumnDefinition, []CheckDefinition, error) {
	one := *r
	if end := r.changeEnd(); end < len(r.tokens) {
		one.tokens = r.tokens[:end:end] // a constraint's error then says what is wrong with it
	}
	t := tableReader{reader: &one, s: &CreateTable{}, byCol: map[string]int{}}
	err := t.column()
	r.pos = one.pos
	if err != nil {
		return nil, nil, err
	}
	return &t.s.Columns[0], t.s.Checks, nil
}

// changeEnd is the position of what cannot belong to a column's declaration: a comma outside of parentheses, FIRST, AFTER.
func (r *reader) changeEnd() int {
	depth := 0
	for i := r.pos + 2; i < len(r.tokens); i++ {
		t := r.tokens[i]
		text := strings.ToLower(r.raw(t))
		switch {
		case t.kind == tokPunct && text == "(":
			depth++
		case t.kind == tokPunct && text == ")":
			depth--
		case depth == 0 && (t.kind == tokPunct && text == "," || t.kind == tokWord && (text == "first" || text == "after")):
			return i
		}
	}
	return len(r.tokens)
}

func (r *reader) renamedColumn() (*RenameColumn, error) {
	r.columnWord()
	from, err := r.existingColumn()
	if err != nil {
		return nil, err
	}
	if err := r.expect("to"); err != nil {
		return nil, err
	}
	to, err := r.newName("column", checkColumnName)
	if err != nil {
		return nil, err
	}
	return &RenameColumn{Column: from, To: to}, nil
}

func (r *reader) modifiedColumn() (*ModifyColumn, error) {
	name, err := r.existingColumn()
	if err != nil {
		return nil, err
	}
	m, err := r.newType(name)
	if err != nil {
		return nil, err
	}
	switch yes, no := true, false; {
	case r.accept("not", "null"):
		m.NotNull = &yes
	case r.accept("null"):
		m.NotNull = &no
	case r.word(0) == "default":
		return nil, r.fail(dberr.InvalidSQL, 0, "MODIFY takes a type and NULL or NOT NULL: use ALTER COLUMN %s SET DEFAULT", name)
	}
	return m, nil
}

// newType reads the type that a column gets.
func (r *reader) newType(name string) (*ModifyColumn, error) {
	t, err := (&tableReader{reader: r}).columnType(name)
	if err == nil && t.Serial() {
		err = r.fail(dberr.InvalidSQL, -1, "column %q: a column cannot become SERIAL: give the integer type", name)
	}
	return &ModifyColumn{Column: name, Type: t}, err
}

// columnSetting reads what follows ALTER COLUMN.
func (r *reader) columnSetting(s *TableChange) error {
	name, err := r.existingColumn()
	if err != nil {
		return err
	}
	switch {
	case r.accept("set", "not", "null"):
		s.NotNull = &SetNotNull{Column: name, NotNull: true}
	case r.accept("drop", "not", "null"):
		s.NotNull = &SetNotNull{Column: name}
	case r.accept("drop", "default"):
		s.Default = &SetDefault{Column: name}
	case r.accept("set", "default"):
		s.Default = &SetDefault{Column: name}
		s.Default.Value, err = r.defaultExpression()
	case r.accept("type"), r.accept("set", "data", "type"):
		from := r.pos
		if s.Modify, err = r.newType(name); err == nil && r.word(0) == "using" && !r.usingItself(name, r.tokens[from:r.pos]) {
			err = r.fail(dberr.Unsupported, 0, "USING is not supported: add a column, fill it by UPDATE, and rename it")
		}
	default:
		err = r.unexpected("TYPE, SET NOT NULL, DROP NOT NULL, SET DEFAULT or DROP DEFAULT")
	}
	return err
}

// usingItself reads USING column::type, or with parentheses around it, which says what happens anyway. Programs write it with every change of a type.
func (r *reader) usingItself(column string, of []token) bool {
	inner := *r
	inner.pos++
	open := inner.acceptPunct("(")
	if name, err := inner.identifier("the name of a column"); err != nil || name != column || !inner.acceptPunct("::") {
		return false
	}
	for i := range of {
		if !strings.EqualFold(r.raw(of[i]), inner.raw(inner.at(0))) {
			return false
		}
		inner.pos++
	}
	if open && !inner.acceptPunct(")") {
		return false
	}
	r.pos = inner.pos
	return true
}

// tableAccess reads ACCESS LEVEL level or TBLPROPERTIES (ACCESS_LEVEL = 'level').
func (r *reader) tableAccess() (catalog.AccessLevel, error) {
	properties := r.accept("tblproperties")
	if properties {
		if err := r.expectPunct("("); err != nil {
			return 0, err
		}
		if r.word(0) != "access_level" {
			return 0, r.fail(dberr.Unsupported, 0, "ACCESS_LEVEL is the only table property that can be set")
		}
		r.pos++
		if err := r.expectPunct("="); err != nil {
			return 0, err
		}
	} else if err := r.expect("access", "level"); err != nil {
		return 0, err
	}
	t := tableReader{reader: r, s: &CreateTable{}}
	err := t.accessLevel()
	if err != nil {
		return 0, err
	}
	if properties {
		err = r.expectPunct(")")
	}
	return t.s.Access, err
}

// onlyChange refuses what follows a change.
func (r *reader) onlyChange() error {
	switch word := r.word(0); {
	case word == "first", word == "after":
		return r.fail(dberr.Unsupported, 0, "%s is not supported in ALTER TABLE", strings.ToUpper(word))
	case !r.done():
		return r.unexpected("the end of the statement")
	}
	return nil
}
