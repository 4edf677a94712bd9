package sqlfront

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// Every tree of a DDL statement is compared with the table of implemented clauses, so that no clause is ignored in
// silence. To implement a clause, add its field or value to the table, delete its refusal, and translate it.

// implemented lists, for each kind of node, the fields that may be set. "field=A|B" allows only these values, and
// "field=*" leaves the field's content to the translation. Locations are always allowed.
var implemented = fieldsOf(map[string]string{
	"String":   "sval",
	"Integer":  "ival",
	"Float":    "fval",
	"List":     "items",
	"ParamRef": "number",
	"DefElem":  "defname arg defaction=DEFELEM_UNSPEC",
	"TypeName": "names typemod typmods=* array_bounds",
	"RoleSpec": "roletype rolename",
	// No table has children, so ONLY and NO INHERIT always hold.
	"RangeVar": "catalogname schemaname relname inh relpersistence=p",

	"CreateStmt": "relation table_elts if_not_exists oncommit=ONCOMMIT_NOOP",
	"ColumnDef":  "colname type_name is_local constraints",
	// As in the released versions, GENERATED ALWAYS means BY DEFAULT, and only a CHECK or a UNIQUE of several columns
	// keeps its name.
	"Constraint": `conname raw_expr keys generated_when initially_valid is_no_inherit
		contype=CONSTR_NULL|CONSTR_NOTNULL|CONSTR_DEFAULT|CONSTR_IDENTITY|CONSTR_CHECK|CONSTR_PRIMARY|CONSTR_UNIQUE`,
	"AlterTableStmt": "relation cmds objtype=OBJECT_TABLE",
	"AlterTableCmd": `name def behavior missing_ok
		subtype=AT_AddColumn|AT_DropColumn|AT_AlterColumnType|AT_ColumnDefault|AT_SetNotNull|AT_DropNotNull
		subtype=AT_AddConstraint|AT_DropConstraint|AT_EnableRowSecurity|AT_DisableRowSecurity|AT_ForceRowSecurity`,

	// Writes go on while an index is built or dropped, with and without CONCURRENTLY.
	"IndexStmt": "idxname relation access_method index_params unique concurrent if_not_exists",
	"IndexElem": "name opclass ordering nulls_ordering",

	"ViewStmt":         "view aliases query=* replace options with_check_option=NO_CHECK_OPTION",
	"CreatePolicyStmt": "policy_name table cmd_name permissive roles qual with_check",
	"AlterPolicyStmt":  "policy_name table roles qual with_check",
	"CreateSchemaStmt": "schemaname if_not_exists",
	"CreateEnumStmt":   "type_name vals",
	"AlterEnumStmt":    "type_name old_val new_val new_val_neighbor new_val_is_after skip_if_new_val_exists",
	"CreatedbStmt":     "dbname options",
	"DropdbStmt":       "dbname missing_ok options",
	"RenameStmt": `relation_type relation object subname newname behavior missing_ok
		rename_type=OBJECT_TABLE|OBJECT_COLUMN|OBJECT_INDEX|OBJECT_VIEW|OBJECT_POLICY|OBJECT_TYPE`,
	"DropStmt": `objects behavior missing_ok concurrent
		remove_type=OBJECT_TABLE|OBJECT_INDEX|OBJECT_VIEW|OBJECT_POLICY|OBJECT_SCHEMA|OBJECT_TYPE`,
})

const (
	noCollate    = "COLLATE is not supported: strings are ordered by their bytes"
	noDeferral   = "DEFERRABLE and INITIALLY are not supported: every statement checks the constraints"
	noInclude    = "INCLUDE is not supported: leave it out, or add its columns at the end of the index's column list"
	noEqualNulls = "NULLS NOT DISTINCT is not supported: NULL equals nothing"
	noTablespace = "an index has no TABLESPACE: it is stored with its table"
)

// refusals explain the nodes ("Node"), fields ("Node.field") and values ("Node.field=value") that are not implemented.
// The entry of a command serves for all its other forms.
var refusals = map[string]string{
	"RangeVar.relpersistence=t": "temporary tables are not supported: create an ordinary table and drop it",
	"RangeVar.relpersistence=u": "UNLOGGED is not supported: leave it out, or use a STREAM table for short-lived rows",
	"CreateTableAsStmt":         "CREATE TABLE AS is not supported: use CREATE TABLE, then INSERT … SELECT",
	"TableLikeClause":           "LIKE is not supported in CREATE TABLE: list the columns",
	"CreateStmt.inh_relations":  "INHERITS and PARTITION OF are not supported: PARTITION BY HASH (column) PARTITIONS n creates its own partitions",
	"CreateStmt.of_typename":    "CREATE TABLE … OF is not supported: list the columns",
	"CreateStmt.tablespacename": "TABLESPACE is not supported: STORAGE chooses where a table's files are kept",
	"ColumnDef.coll_clause":     noCollate,
	"ColumnDef.storage_name":    "STORAGE of a column is not supported",
	"ColumnDef.compression":     "COMPRESSION of a column is not supported: use the table option COMPRESSION",
	"ColumnDef.raw_default":     "USING is not supported: add a column, fill it by UPDATE, and rename it",

	"Constraint.contype=CONSTR_FOREIGN": "FOREIGN KEY (REFERENCES) is not supported: leave the constraint out (joins need none), " +
		"and delete the rows that belong together in one transaction",
	"Constraint.contype=CONSTR_EXCLUSION":           "EXCLUDE constraints are not supported: a UNIQUE index refuses equal values",
	"Constraint.contype=CONSTR_GENERATED":           "computed columns are not supported",
	"Constraint.contype=CONSTR_ATTR_DEFERRABLE":     noDeferral,
	"Constraint.contype=CONSTR_ATTR_DEFERRED":       noDeferral,
	"Constraint.contype=CONSTR_ATTR_NOT_DEFERRABLE": noDeferral,
	"Constraint.contype=CONSTR_ATTR_IMMEDIATE":      noDeferral,
	"Constraint.deferrable":                         noDeferral,
	"Constraint.skip_validation":                    "NOT VALID is not supported: existing rows must satisfy the condition",
	"Constraint.nulls_not_distinct":                 noEqualNulls,
	"Constraint.including":                          noInclude,
	"Constraint.options":                            "options of IDENTITY or of a constraint's index are not supported: ids are snowflakes, and an index has no parameters",
	"Constraint.indexname":                          "USING INDEX is not supported: a unique index already acts as a constraint",
	"Constraint.indexspace":                         noTablespace,

	"RenameStmt.rename_type=OBJECT_TABCONSTRAINT": "RENAME CONSTRAINT is not supported: drop it, and add it under the new name",
	"AlterTableCmd.subtype=AT_NoForceRowSecurity": "policies are always forced: the roles user and service are subject to those of their own tables, too",
	"ALTER TABLE": "this form of ALTER TABLE is not supported: it can add, drop, rename and alter columns (TYPE, DEFAULT, NOT NULL), " +
		"add and drop CHECK and UNIQUE constraints, rename the table, and set its storage, access level and row level security",

	"IndexStmt.index_including_params": noInclude,
	"IndexStmt.where_clause":           "a partial index (WHERE) is not supported: leave out the condition",
	"IndexStmt.options":                "an index has no parameters (WITH)",
	"IndexStmt.table_space":            noTablespace,
	"IndexStmt.nulls_not_distinct":     noEqualNulls,
	"IndexElem.expr":                   "an index of an expression is not supported: give columns",
	"IndexElem.collation":              noCollate,
	"ALTER INDEX":                      "ALTER INDEX can only RENAME TO a new name",

	"ALTER VIEW":                   "ALTER VIEW supports only RENAME [COLUMN … ] TO: use CREATE OR REPLACE VIEW for other changes",
	"CreateSchemaStmt.authrole":    "AUTHORIZATION is not supported: namespaces are managed by the roles dba and system",
	"CreateSchemaStmt.schema_elts": "CREATE SCHEMA cannot contain other statements: send them after it",
	"CompositeTypeStmt":            "composite types are not supported: use a JSONB column, or a column for each field",
	"CREATE TYPE":                  "CREATE TYPE supports only AS ENUM",
	"ALTER TYPE":                   "ALTER TYPE supports only ADD VALUE, RENAME VALUE and RENAME TO",
}

// clauseWords are the keywords at which errors point, for refused clauses that have no location in the tree.
var clauseWords = map[string]string{
	"CreateStmt.inh_relations": "inherits", "CreateStmt.tablespacename": "tablespace", "CreateSchemaStmt.authrole": "authorization",
	"IndexStmt.index_including_params": "include", "IndexStmt.where_clause": "where", "IndexStmt.options": "with",
	"IndexStmt.table_space": "tablespace", "IndexStmt.nulls_not_distinct": "not", "IndexElem.collation": "collate",
}

func fieldsOf(nodes map[string]string) map[string]map[string][]string {
	out := map[string]map[string][]string{}
	for node, fields := range nodes {
		out[node] = map[string][]string{"location": nil, "arg_location": nil}
		for field := range strings.FieldsSeq(fields) {
			name, values, _ := strings.Cut(field, "=")
			out[node][name] = append(out[node][name], strings.FieldsFunc(values, func(r rune) bool { return r == '|' })...)
		}
	}
	return out
}

// checkImplemented refuses the first part of a tree that is not in the table. at is the token of the nearest enclosing
// node that has a location.
func (d *translator) checkImplemented(m protoreflect.Message, at int) error {
	node := string(m.Descriptor().Name())
	if node == "Node" { // the union of all kinds
		if f := m.WhichOneof(m.Descriptor().Oneofs().Get(0)); f != nil {
			return d.checkImplemented(m.Get(f).Message(), at)
		}
		return nil
	}
	fields := m.Descriptor().Fields()
	if f := fields.ByName("location"); f != nil && m.Get(f).Int() > 0 {
		at = d.tokenAt(int32(m.Get(f).Int()))
	}
	if implemented[node] == nil {
		return d.refuse(at, node)
	}
	for i := range fields.Len() {
		if f := fields.Get(i); m.Has(f) {
			if err := d.checkField(node, f, m.Get(f), at); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *translator) checkField(node string, f protoreflect.FieldDescriptor, v protoreflect.Value, at int) error {
	values, ok := implemented[node][string(f.Name())]
	switch {
	case !ok:
		if f.Message() != nil && !f.IsList() {
			if n, ok := v.Message().Interface().(*pg.Node); ok && ast.Location(n) > 0 {
				at = d.tokenAt(ast.Location(n))
			}
		}
		return d.refuse(at, node+"."+string(f.Name()))
	case slices.Contains(values, "*"):
	case len(values) > 0:
		value := v.String()
		if f.Enum() != nil {
			value = string(f.Enum().Values().ByNumber(v.Enum()).Name())
		}
		if !slices.Contains(values, value) {
			return d.refuse(at, node+"."+string(f.Name())+"="+value)
		}
	case f.IsList():
		for i := range v.List().Len() {
			if err := d.checkImplemented(v.List().Get(i).Message(), at); err != nil {
				return err
			}
		}
	case f.Message() != nil:
		return d.checkImplemented(v.Message(), at)
	}
	return nil
}

func (d *translator) refuse(at int, part string) error {
	if word, ok := clauseWords[part]; ok {
		at = d.tokenOf(word, d.first)
	}
	why := cmp.Or(refusals[part], refusals[d.command()], "this form of "+d.command()+" is not supported")
	return d.failAt(at, dberr.Unsupported, "%s", why)
}
