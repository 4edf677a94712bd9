package sqlfront

// PostgreSQL has one kind of node for DROP and one for RENAME, whatever the object is. This file translates both.

import (
	"cmp"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// nameKinds are the kinds of the names of objects that are dropped or renamed.
var nameKinds = map[pg.ObjectType]NameKind{pg.ObjectType_OBJECT_INDEX: IndexName, pg.ObjectType_OBJECT_TYPE: EnumName}

// drop translates DROP. Nothing depends on an index or a policy, so CASCADE asks for nothing more there.
func (d *translator) drop(n *pg.DropStmt) (Statement, error) {
	src, kind := d.source(), n.GetRemoveType()
	ifExists, cascade := n.GetMissingOk(), n.GetBehavior() == pg.DropBehavior_DROP_CASCADE
	if kind == pg.ObjectType_OBJECT_POLICY {
		parts := stringsOf(n.GetObjects()[0].GetList().GetItems()) // the table's name, then the policy's
		on, err := d.qualified(RelationName, parts[:len(parts)-1]...)
		return &DropPolicy{Source: src, Name: d.asWritten(parts[len(parts)-1]), On: on, IfExists: ifExists}, err
	}
	names, err := d.objectNames(cmp.Or(nameKinds[kind], RelationName), n.GetObjects()...)
	switch {
	case err != nil:
		return nil, err
	case kind == pg.ObjectType_OBJECT_VIEW:
		return &DropView{Source: src, Views: names, IfExists: ifExists, Cascade: cascade}, nil
	case kind == pg.ObjectType_OBJECT_TYPE:
		return &DropType{Source: src, Types: names, IfExists: ifExists, Cascade: cascade}, nil
	case kind == pg.ObjectType_OBJECT_INDEX && len(names) > changesMax:
		return nil, d.failAt(0, dberr.LimitExceeded, "DROP INDEX drops at most %d indexes at once", changesMax)
	case kind == pg.ObjectType_OBJECT_INDEX:
		return &DropIndex{Source: src, Indexes: names, IfExists: ifExists}, nil
	case len(names) > 1:
		return nil, d.failAt(0, dberr.Unsupported, "%s takes one name: use a statement for each", d.command())
	case kind == pg.ObjectType_OBJECT_TABLE:
		return &DropTable{Source: src, Table: names[0], IfExists: ifExists, Cascade: cascade, Kind: tableKinds[d.wordAt(1)]}, nil
	}
	// DROP NAMESPACE drops the contents too, unless it says RESTRICT.
	last := len(d.tokens) - 1
	restrict := d.wordAt(last) == "restrict" && last > 2 && (!ifExists || last > 4)
	namespace, err := d.schemaNamespace(names[0].Name)
	return &DropNamespace{Source: src, Namespace: namespace, IfExists: ifExists, Cascade: cascade,
		Empty: restrict || !cascade && d.wordAt(1) == "schema"}, err
}

// objectNames reads names in the three forms that the tree has for them.
func (d *translator) objectNames(kind NameKind, objects ...*pg.Node) (names []ast.Name, err error) {
	names = make([]ast.Name, len(objects))
	for i, object := range objects {
		parts := []*pg.Node{object}
		if list := object.GetList(); list != nil {
			parts = list.GetItems()
		} else if t := object.GetTypeName(); t != nil {
			if parts = t.GetNames(); len(t.GetArrayBounds())+len(t.GetTypmods()) > 0 {
				return nil, d.failAt(d.tokenAt(t.GetLocation()), dberr.InvalidSQL, "give the name of the type alone")
			}
		}
		if names[i], err = d.qualified(kind, stringsOf(parts)...); err != nil {
			return nil, err
		}
	}
	return names, nil
}

// rename translates RENAME of everything but a table and its columns.
func (d *translator) rename(n *pg.RenameStmt) (Statement, error) {
	src, last := d.source(), len(d.tokens)-1
	if n.GetRenameType() == pg.ObjectType_OBJECT_TYPE {
		names, err := d.objectNames(EnumName, n.GetObject())
		if err != nil {
			return nil, err
		}
		to, err := d.declared("type", n.GetNewname(), last, checkName("type"))
		return &RenameType{Source: src, Type: names[0], To: to}, err
	}
	name, err := d.relation(cmp.Or(nameKinds[n.GetRenameType()], RelationName), n.GetRelation())
	if err != nil {
		return nil, err
	}
	switch n.GetRenameType() {
	case pg.ObjectType_OBJECT_INDEX:
		to, err := d.declared("index", n.GetNewname(), last, catalog.CheckWrittenIndex)
		return &RenameIndex{Source: src, Index: name, IfExists: n.GetMissingOk(), To: to}, err
	case pg.ObjectType_OBJECT_POLICY:
		if n.GetMissingOk() {
			return nil, d.failAt(2, dberr.Unsupported, "ALTER POLICY does not take IF EXISTS")
		}
		to, err := d.declared("policy", n.GetNewname(), last, catalog.CheckWrittenPolicy)
		return &AlterPolicy{Source: src, Name: d.asWritten(n.GetSubname()), On: name, To: to}, err
	case pg.ObjectType_OBJECT_COLUMN:
		to, err := d.declared("column", n.GetNewname(), last, checkColumnName)
		return &AlterView{Source: src, View: name, IfExists: n.GetMissingOk(), Column: d.folded(n.GetSubname()), To: to}, err
	}
	to, err := d.declared("view", n.GetNewname(), last, checkName("view"))
	return &AlterView{Source: src, View: name, IfExists: n.GetMissingOk(), To: to}, err
}
