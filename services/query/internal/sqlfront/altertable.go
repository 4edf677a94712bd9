package sqlfront

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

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
	Drop      string
	Rename    *RenameColumn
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

// alterTable gives each action to PostgreSQL's parser by itself, because some actions are KalamDB's own.
func (d *translator) alterTable() (Statement, error) {
	s := &AlterTable{Source: d.source()}
	err := d.expect("alter", "table")
	if err != nil {
		return nil, err
	}
	s.IfExists = d.ifExists()
	d.accept("only")
	if s.Table, err = d.name("the name of a table"); err != nil {
		return nil, err
	}
	if index := d.vectorIndex(); index != "" {
		return &Later{Source: s.Source, Feature: "ALTER TABLE … " + index}, nil
	}
	actions := d.items(d.pos, len(d.tokens))
	if len(actions) > changesMax {
		return nil, d.failAt(actions[changesMax].from, dberr.LimitExceeded, "ALTER TABLE makes at most %d changes at once", changesMax)
	}
	for _, a := range actions {
		d.pos = a.from
		action := tableAction{translator: d, span: a, of: s}
		switch err := action.read(); {
		case err != nil:
			return nil, err
		case action.instead != nil && len(actions) > 1:
			return nil, d.failAt(a.from, dberr.Unsupported, "%s must be the only action in its statement: use a separate statement for the other changes",
				map[string]string{"add": "ADD UNIQUE", "drop": "DROP CONSTRAINT"}[d.wordAt(a.from)])
		case action.instead != nil:
			return action.instead, nil
		case action.change.alone() != "" && len(actions) > 1:
			return nil, d.failAt(a.from, dberr.InvalidSQL, "%s must be the only action in its statement", action.change.alone())
		}
		s.Changes = append(s.Changes, action.change)
	}
	return s, nil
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

// tableAction reads one action of ALTER TABLE.
type tableAction struct {
	*translator
	span
	of *AlterTable
	// The result is a change, or a statement about an index instead.
	change  TableChange
	instead Statement
	// unique are the columns of ADD UNIQUE, and notNull is the NULL or NOT NULL of MODIFY.
	unique  []IndexColumn
	notNull *bool
}

func (a *tableAction) read() (err error) {
	switch {
	case a.accept("set", "storage"):
		a.change.Storage, err = a.nameOrText("the id of a storage")
	case a.word(0) == "set" && (a.word(1) == "access" && a.word(2) != "method" || a.word(1) == "tblproperties"):
		a.pos++
		a.change.Access, err = a.tableAccess()
	default:
		return a.readByPostgres()
	}
	if err == nil && a.pos < a.to {
		err = a.unexpected("the end of the statement")
	}
	return err
}

func (a *tableAction) readByPostgres() error {
	if err := a.respell(); err != nil {
		return err
	}
	stmt, err := a.parse("ALTER TABLE t *", a.from, a.to) // the star ends the name
	if err != nil {
		return err
	}
	n := stmt.GetRenameStmt()
	switch {
	case n == nil:
		return a.translateCommand(stmt.GetAlterTableStmt().GetCmds()[0].GetAlterTableCmd())
	case n.GetRenameType() == pg.ObjectType_OBJECT_TABLE:
		a.change.To, err = a.declared("table", n.GetNewname(), a.to-1, checkName("table"))
		return err
	}
	a.change.Rename = &RenameColumn{Column: a.folded(n.GetSubname())}
	a.change.Rename.To, err = a.declared("column", n.GetNewname(), a.to-1, checkColumnName)
	return err
}

// respell prepares the action for PostgreSQL's parser.
func (a *tableAction) respell() (err error) {
	verb := a.word(0)
	if !a.isName(a.pos+1) || verb == "rename" && a.word(1) == "to" || a.isAboutConstraint() {
		return nil
	}
	if a.pos++; a.word(0) == "column" && a.isName(a.pos+1) {
		a.pos++
	}
	switch verb {
	case "add":
		if at := a.constraintWord(a.pos); at >= 0 && a.wordAt(at) == "unique" && a.rawAt(at+1) == "(" {
			a.unique, err = a.uniqueColumns(at + 1)
			return err
		}
		a.ifNotExists()
		return a.respellElement(span{a.pos, a.to})
	case "drop":
		a.ifExists()
	case "rename", "alter", "modify":
	default:
		return nil
	}
	at := a.pos
	column, err := a.identifier("the name of a column")
	if err == nil && reservedColumns[column] {
		err = a.failAt(at, dberr.InvalidSQL, "column %q is a system column and cannot be altered", column)
	}
	if err != nil {
		return err
	}
	switch a.spellAsName(at, column); {
	case verb == "modify":
		return a.respellModify(column)
	case verb != "alter":
	case a.accept("set", "default"):
		a.mask(a.pos, a.defaultEnd(a.pos, a.to))
	case a.accept("type"), a.accept("set", "data", "type"):
		a.respellNewType(column)
	}
	return nil
}

// isAboutConstraint tells DROP and RENAME CONSTRAINT from the same actions on a column that is named "constraint".
func (a *tableAction) isAboutConstraint() bool {
	if a.word(1) != "constraint" {
		return false
	}
	behavior := a.pos+3 == a.to && (a.word(2) == "cascade" || a.word(2) == "restrict") && len(a.of.Changes) > 0
	return a.word(0) == "drop" && a.pos+2 < a.to && !behavior || a.word(0) == "rename" && a.word(3) == "to"
}

// respellModify turns MODIFY column type [NULL | NOT NULL] into ALTER column TYPE type.
func (a *tableAction) respellModify(column string) error {
	a.spelled[a.from] = "ALTER"
	a.spelled[a.pos-1] += " TYPE"
	for a.pos = a.respellType(a.pos, a.to); a.pos < a.to; a.pos++ {
		switch word := a.word(0); {
		case word == "default":
			return a.fail(dberr.InvalidSQL, 0, "MODIFY takes a type and NULL or NOT NULL: use ALTER COLUMN %s SET DEFAULT", column)
		case word == "first", word == "after":
			return a.fail(dberr.Unsupported, 0, "%s is not supported: a column keeps its position", strings.ToUpper(word))
		case word == "null" && a.notNull == nil:
			notNull := a.word(-1) == "not"
			if a.hide(a.pos, a.pos+1); notNull {
				a.hide(a.pos-1, a.pos)
			}
			a.notNull = &notNull
		}
	}
	return nil
}

// respellNewType takes out USING column::type, which says what happens anyway. ORMs write it with every change of a type.
func (a *tableAction) respellNewType(column string) {
	from := a.pos
	for a.pos = a.respellType(from, a.to); a.pos < a.to && a.word(0) != "using"; {
		a.pos++
	}
	using, end := a.pos, a.to
	if !a.accept("using") {
		return
	}
	a.mask(a.pos, a.to)
	if a.afterParentheses(a.pos) == a.to && a.acceptPunct("(") {
		end--
	}
	name, err := a.identifier("the name of a column")
	same := func(x, y token) bool { return strings.EqualFold(a.raw(x), a.raw(y)) }
	if err == nil && name == column && a.acceptPunct("::") && a.pos <= end && slices.EqualFunc(a.tokens[from:using], a.tokens[a.pos:end], same) {
		a.hide(using, a.to)
	}
}

func (a *tableAction) translateCommand(n *pg.AlterTableCmd) (err error) {
	c, name := &a.change, a.folded(n.GetName())
	switch kind := n.GetSubtype(); kind {
	case pg.AlterTableType_AT_AddColumn:
		t := a.scratchTable()
		if err := t.elements([]*pg.Node{n.GetDef()}); err != nil {
			return err
		}
		c.If, c.AddColumn, c.Checks = n.GetMissingOk(), &t.s.Columns[0], t.s.Checks
	case pg.AlterTableType_AT_DropColumn:
		c.If, c.Drop, c.Cascade = n.GetMissingOk(), name, n.GetBehavior() == pg.DropBehavior_DROP_CASCADE
	case pg.AlterTableType_AT_AlterColumnType:
		c.Modify = &ModifyColumn{Column: name, NotNull: a.notNull}
		if c.Modify.Type, err = a.typeName(n.GetDef().GetColumnDef().GetTypeName()); err == nil && c.Modify.Type.Serial() {
			err = c.Modify.Type.Errorf(dberr.InvalidSQL, "column %q: a column cannot become SERIAL: give the integer type", name)
		}
	case pg.AlterTableType_AT_ColumnDefault:
		if c.Default = (&SetDefault{Column: name}); n.GetDef() != nil {
			c.Default.Value, err = a.unmaskDefault(n.GetDef())
		}
	case pg.AlterTableType_AT_SetNotNull, pg.AlterTableType_AT_DropNotNull:
		c.NotNull = &SetNotNull{Column: name, NotNull: kind == pg.AlterTableType_AT_SetNotNull}
	case pg.AlterTableType_AT_AddConstraint:
		return a.addConstraint(n.GetDef().GetConstraint())
	case pg.AlterTableType_AT_DropConstraint:
		a.instead = &DropIndex{Source: a.of.Source, Table: &a.of.Table, IfTableExists: a.of.IfExists, IfExists: n.GetMissingOk(),
			Indexes: []ast.Name{{Namespace: a.of.Table.Namespace, Name: name}}}
	case pg.AlterTableType_AT_EnableRowSecurity:
		c.RowSecurity = catalog.RowSecurityEnabled
	case pg.AlterTableType_AT_DisableRowSecurity:
		c.RowSecurity = catalog.RowSecurityDisabled
	case pg.AlterTableType_AT_ForceRowSecurity:
		c.Forced = true
	}
	return err
}

// scratchTable lets an added column or constraint be translated as in CREATE TABLE.
func (a *tableAction) scratchTable() *tableReader {
	return &tableReader{translator: a.translator, s: &CreateTable{}, positions: map[string]int{}}
}

func (a *tableAction) addConstraint(k *pg.Constraint) error {
	name, err := a.constraintName(k)
	switch {
	case err != nil:
	case k.GetContype() == pg.ConstrType_CONSTR_PRIMARY:
		err = a.failAt(a.from, dberr.Unsupported, "ADD PRIMARY KEY is not supported: declare the key in CREATE TABLE, or add a UNIQUE constraint")
	case k.GetContype() == pg.ConstrType_CONSTR_CHECK:
		t := a.scratchTable()
		err = t.check(k)
		a.change.Checks = t.s.Checks
	default:
		if a.unique == nil { // UNIQUE NULLS DISTINCT (…)
			for _, key := range stringsOf(k.GetKeys()) {
				a.unique = append(a.unique, IndexColumn{Name: a.folded(key)})
			}
		}
		a.instead = &CreateIndex{Source: a.of.Source, Table: a.of.Table, IfTableExists: a.of.IfExists, Constraint: true,
			IndexDefinition: IndexDefinition{Name: name, Unique: true, Columns: a.unique}}
	}
	return err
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
	level, err := r.accessLevel()
	if err == nil && properties {
		err = r.expectPunct(")")
	}
	return level, err
}
