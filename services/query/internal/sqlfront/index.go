package sqlfront

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// CreateIndex is CREATE [UNIQUE] INDEX [CONCURRENTLY] [IF NOT EXISTS] [name] ON table (column, …), and ALTER TABLE table ADD [CONSTRAINT name] UNIQUE (column, …).
// Writes go on while an index is built, with and without CONCURRENTLY.
type CreateIndex struct {
	Source
	Table ast.Name
	IndexDefinition
	IfNotExists bool
	// Constraint: it was written as one.
	Constraint bool
	// IfTableExists is ALTER TABLE IF EXISTS.
	IfTableExists bool `json:",omitempty"`
}

// IndexDefinition is what an index is declared as.
type IndexDefinition struct {
	// Name is as it was written; empty: the catalog gives one.
	Name    string
	Unique  bool
	Columns []IndexColumn
}

// IndexColumn is a column of an index, by its folded name.
type IndexColumn struct {
	Name                   string
	Descending, NullsFirst bool
}

// DropIndex is DROP INDEX [CONCURRENTLY] [IF EXISTS] name, …, and ALTER TABLE table DROP CONSTRAINT [IF EXISTS] name.
type DropIndex struct {
	Source
	Indexes  []ast.Name
	IfExists bool
	// Table is the one whose constraint it is, if it was written as one.
	Table *ast.Name
	// IfTableExists is ALTER TABLE IF EXISTS.
	IfTableExists bool `json:",omitempty"`
}

// RenameIndex is ALTER INDEX [IF EXISTS] name RENAME TO to, which is as it was written.
type RenameIndex struct {
	Source
	Index    ast.Name
	IfExists bool
	To       string
}

// ShowIndexes is SHOW INDEXES [FROM table].
type ShowIndexes struct {
	Source
	// Table is empty for all.
	Table ast.Name
}

func (*ShowIndexes) Command() string { return "SHOW INDEXES" }

func (r *reader) showIndexes(s *ShowIndexes) (Statement, error) {
	if r.accept("from") || r.accept("on") || r.accept("in") {
		var err error
		if s.Table, err = r.name("the name of a table"); err != nil {
			return nil, err
		}
	}
	return r.end(s)
}

// Command names the statement.
func (s *CreateIndex) Command() string {
	if s.Constraint {
		return "ALTER TABLE"
	}
	return "CREATE INDEX"
}

// Command names the statement.
func (s *DropIndex) Command() string {
	if s.Table != nil {
		return "ALTER TABLE"
	}
	return "DROP INDEX"
}

func (*RenameIndex) Command() string { return "ALTER INDEX" }

func (d *translator) createIndex() (Statement, error) {
	on := false
	for i := range d.tokens {
		switch raw := d.rawAt(i); {
		case d.wordAt(i) == "on":
			on = true
		case raw == "." && !on:
			return nil, d.failAt(i, dberr.InvalidSQL, "an index is in the namespace of its table: give its name without a namespace")
		case raw == "(":
			d.respellIndexColumns(i)
			return d.translate()
		}
	}
	return d.translate()
}

// respellIndexColumns lets a reserved word name a column of an index, where PostgreSQL would read USER as a function.
func (d *translator) respellIndexColumns(open int) {
	for _, c := range d.listAt(open) {
		if d.rawAt(c.from+1) != "(" {
			d.forceName(c.from)
		}
	}
}

func (d *translator) index(n *pg.IndexStmt) (_ Statement, err error) {
	s := &CreateIndex{Source: d.source(), IfNotExists: n.GetIfNotExists(), IndexDefinition: IndexDefinition{Unique: n.GetUnique()}}
	if n.GetIdxname() != "" {
		if s.Name, err = d.declared("index", n.GetIdxname(), 2, catalog.CheckWrittenIndex); err != nil {
			return nil, err
		}
	}
	if s.Table, err = d.relation(RelationName, n.GetRelation()); err != nil {
		return nil, err
	}
	if method := n.GetAccessMethod(); d.folded(method) != "btree" {
		return nil, d.failAt(d.tokenOf(method, 2), dberr.Unsupported, "an index of the kind %s is not supported: all are btree",
			strings.ToUpper(d.folded(method)))
	}
	s.Columns, err = d.indexColumns(n)
	return s, err
}

// byteOrders are the operator classes that order texts as every index here does.
var byteOrders = set("text_ops varchar_ops text_pattern_ops varchar_pattern_ops")

func (d *translator) indexColumns(n *pg.IndexStmt) (columns []IndexColumn, err error) {
	for _, param := range n.GetIndexParams() {
		e := param.GetIndexElem()
		if parts := stringsOf(e.GetOpclass()); len(parts) > 0 {
			if class := d.folded(parts[len(parts)-1]); !byteOrders[class] || len(parts) > 2 || len(parts) == 2 && d.folded(parts[0]) != "pg_catalog" {
				return nil, d.failAt(d.tokenOf(parts[0], d.first), dberr.Unsupported, "the operator class %s is not supported", class)
			}
		}
		c := IndexColumn{Name: d.folded(e.GetName()), Descending: e.GetOrdering() == pg.SortByDir_SORTBY_DESC}
		c.NullsFirst = e.GetNullsOrdering() == pg.SortByNulls_SORTBY_NULLS_FIRST ||
			c.Descending && e.GetNullsOrdering() != pg.SortByNulls_SORTBY_NULLS_LAST
		columns = append(columns, c)
	}
	return columns, nil
}

// uniqueColumns reads the list of ADD UNIQUE and takes it out. Unlike PostgreSQL's, it is the column list of an index,
// with DESC and the like, and NULLS DISTINCT may follow it.
func (d *translator) uniqueColumns(open int) ([]IndexColumn, error) {
	end := d.afterParentheses(open)
	if d.wordAt(end) == "nulls" {
		end = len(d.tokens)
	}
	d.respellIndexColumns(open)
	stmt, err := d.parse("CREATE INDEX ON t", open, end)
	if err != nil {
		return nil, err
	}
	columns, err := d.indexColumns(stmt.GetIndexStmt())
	d.hide(open, end)
	d.spelled[open] = "(c)"
	return columns, err
}

// IndexColumnsText are the columns of an index as CREATE INDEX takes them.
func IndexColumnsText(t *catalog.Table, x *catalog.Index) string {
	parts := make([]string, len(x.Columns))
	for i, c := range x.Columns {
		if column, ok := t.AnyColumn(c.ID); ok {
			parts[i] = QuoteName(column.Name)
		}
		if c.Descending {
			parts[i] += " DESC"
		}
		if c.NullsFirst != c.Descending {
			parts[i] += map[bool]string{true: " NULLS FIRST", false: " NULLS LAST"}[c.NullsFirst]
		}
	}
	return strings.Join(parts, ", ")
}
