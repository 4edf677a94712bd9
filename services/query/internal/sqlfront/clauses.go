package sqlfront

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// Every tree of a DDL statement is compared with the table of implemented clauses, so that no clause is ignored in
// silence. To implement a clause, add its field or value to the table, delete its refusal, and translate it.

// implemented lists, for each kind of node, the fields that may be set. "field=A|B" allows only these values. Locations
// are always allowed.
var implemented = fieldsOf(map[string]string{
	"String":   "sval",
	"Integer":  "ival",
	"Float":    "fval",
	"List":     "items",
	"DefElem":  "defname arg defaction=DEFELEM_UNSPEC",
	"TypeName": "names typemod",

	"CreateEnumStmt": "type_name vals",
	"AlterEnumStmt":  "type_name old_val new_val new_val_neighbor new_val_is_after skip_if_new_val_exists",
	"CreatedbStmt":   "dbname options",
	"DropdbStmt":     "dbname missing_ok options",
	"RenameStmt":     "rename_type=OBJECT_TYPE relation_type object newname behavior",
	"DropStmt":       "objects remove_type behavior missing_ok",
})

// refusals explain the nodes ("Node"), fields ("Node.field") and values ("Node.field=value") that are not implemented.
var refusals = map[string]string{
	"CompositeTypeStmt": "composite types are not supported: use a JSONB column, or a column for each field",
	"CreateRangeStmt":   "range types are not supported: use a column for each bound",
}

func fieldsOf(nodes map[string]string) map[string]map[string][]string {
	out := map[string]map[string][]string{}
	for node, fields := range nodes {
		out[node] = map[string][]string{"location": nil, "arg_location": nil}
		for field := range strings.FieldsSeq(fields) {
			name, values, _ := strings.Cut(field, "=")
			out[node][name] = strings.FieldsFunc(values, func(r rune) bool { return r == '|' })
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
		return d.refuse(at, node+"."+string(f.Name()))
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
	if why, ok := refusals[part]; ok {
		return d.failAt(at, dberr.Unsupported, "%s", why)
	}
	return d.failAt(at, dberr.Unsupported, "this form of %s is not supported (%s)", d.command(), part)
}
