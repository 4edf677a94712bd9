package schema

// This file reads enum types and compares them. The server can add and rename values. For any other change the type is
// renamed and created again, so that its columns change their type like any other column.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Enum is an enum type.
type Enum struct {
	// Namespace is empty for the schema's own types.
	Namespace, Name string
	Labels          []string
}

// enumsQuery reads the types of a namespace, and those of other namespaces that its columns may have.
const enumsQuery = `SELECT n.nspname, t.typname, e.enumlabel, e.enumsortorder FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace
	LEFT JOIN pg_enum e ON e.enumtypid = t.oid WHERE t.typtype = 'e' AND (lower(n.nspname) = lower(%[1]s) OR
	n.nspname IN (SELECT udt_schema FROM information_schema.columns WHERE lower(table_schema) = lower(%[1]s))) ORDER BY t.oid, e.enumsortorder`

func (s *Schema) readEnums(rows []map[string]string) {
	for _, r := range rows {
		e, list := Enum{Namespace: r["nspname"], Name: r["typname"]}, &s.ForeignEnums
		if same(e.Namespace, s.Namespace) {
			e.Namespace, list = "", &s.Enums
		}
		if len(*list) == 0 || (*list)[len(*list)-1].sql() != e.sql() {
			*list = append(*list, e)
		}
		if last := &(*list)[len(*list)-1]; r["enumsortorder"] != "" {
			last.Labels = append(last.Labels, r["enumlabel"])
		}
	}
}

// enumType turns the server's name for an enum or an array of one, namespace.name, into SQL. Other types stay.
func (s Schema) enumType(name string) string {
	element, brackets := cutArray(name)
	for _, e := range slices.Concat(s.Enums, s.ForeignEnums) {
		if same(element, cmp.Or(e.Namespace, s.Namespace)+"."+e.Name) {
			return e.sql() + brackets
		}
	}
	return name
}

// cutArray returns the type of the elements and [], or any other type and nothing.
func cutArray(typ string) (element, brackets string) {
	element = strings.TrimSuffix(typ, "[]")
	return element, typ[len(element):]
}

// isEnum tells the names of enums, which are in lower case or quoted, from those of built-in types.
func isEnum(element string) bool { return element != "" && (element[0] < 'A' || element[0] > 'Z') }

func (e Enum) sql() string {
	if e.Namespace != "" {
		return quote(e.Namespace) + "." + quote(e.Name)
	}
	return quote(e.Name)
}

func (e Enum) create() string {
	labels := make([]string, len(e.Labels))
	for i, l := range e.Labels {
		labels[i] = Literal(l)
	}
	return fmt.Sprintf("CREATE TYPE %s AS ENUM (%s)", e.sql(), strings.Join(labels, ", "))
}

func (s Schema) enum(name string) *Enum {
	return find(s.Enums, func(e *Enum) string { return e.Name }, name)
}

// enumChanges are the statements about types. They run before the tables are created and altered, and drops at the end.
type enumChanges struct {
	changes, drops []Change
	// renamed are the types that are renamed, or one of whose values is, by their names in the columns of from.
	renamed []string
}

// compareEnums also gives the columns of from the names that their types have after the changes.
func compareEnums(from *Schema, to Schema) (out enumChanges) {
	for _, old := range from.Enums {
		if to.enum(old.Name) == nil {
			out.drops = append(out.drops, Change{SQL: "DROP TYPE " + old.sql()})
		}
	}
	for _, now := range to.Enums {
		old := from.enum(now.Name)
		if old == nil {
			out.changes = append(out.changes, Change{SQL: now.create()})
			continue
		}
		if changes, ok := alterLabels(*old, now); ok {
			from.retype(old.sql(), now.sql()) // the case may differ
			if out.changes = append(out.changes, changes...); len(changes) > 0 && changes[0].Assumes != "" {
				out.renamed = append(out.renamed, now.sql())
			}
			continue
		}
		aside := Enum{Name: old.Name + "_old"}
		for from.enum(aside.Name) != nil || to.enum(aside.Name) != nil {
			aside.Name += "_"
		}
		from.retype(old.sql(), aside.sql())
		out.renamed = append(out.renamed, aside.sql())
		out.changes = append(out.changes, Change{SQL: fmt.Sprintf("ALTER TYPE %s RENAME TO %s", old.sql(), aside.sql()),
			Note: fmt.Sprintf("ALTER TYPE cannot remove or reorder values, so %s is replaced by a new type.", old.Name)}, Change{SQL: now.create()})
		out.drops = append(out.drops, Change{SQL: "DROP TYPE " + aside.sql()})
	}
	return out
}

func (s *Schema) retype(from, to string) {
	for i := range s.Tables {
		t := &s.Tables[i]
		t.Columns = slices.Clone(t.Columns)
		for n, c := range t.Columns {
			if element, brackets := cutArray(c.Type); element == from {
				t.Columns[n].Type = to + brackets
			}
		}
	}
}

// alterLabels renames and then adds values. A value counts as renamed if a new one stands in its place in a list of the
// same length. ok is false if a value is removed or moved.
func alterLabels(old, now Enum) (changes []Change, ok bool) {
	labels := slices.Clone(old.Labels)
	for i, l := range labels {
		if len(labels) == len(now.Labels) && !slices.Contains(now.Labels, l) && !slices.Contains(labels, now.Labels[i]) {
			labels[i] = now.Labels[i]
			changes = append(changes, Change{SQL: fmt.Sprintf("ALTER TYPE %s RENAME VALUE %s TO %s", now.sql(), Literal(l), Literal(labels[i])),
				Assumes: fmt.Sprintf("the value %q of %s was renamed to %q, in all rows that have it", l, now.Name, labels[i])})
		}
	}
	for _, l := range now.Labels {
		switch {
		case len(labels) == 0:
			changes = append(changes, Change{SQL: fmt.Sprintf("ALTER TYPE %s ADD VALUE %s", now.sql(), Literal(l))})
		case labels[0] == l:
			labels = labels[1:]
		case slices.Contains(labels, l):
			return nil, false
		default:
			changes = append(changes, Change{SQL: fmt.Sprintf("ALTER TYPE %s ADD VALUE %s BEFORE %s", now.sql(), Literal(l), Literal(labels[0]))})
		}
	}
	return changes, len(labels) == 0
}

// dropChecksOf drops the constraints on columns of some types, because the server refuses to rename a type or a value
// that a constraint names. alter adds them again.
func (c *comparison) dropChecksOf(types []string) {
	for _, t := range c.from.Tables {
		before := c.stays(t.Name)
		if before == nil {
			continue
		}
		before.Checks = slices.DeleteFunc(slices.Clone(t.Checks), func(check Check) bool {
			uses := slices.ContainsFunc(t.Columns, func(column Column) bool {
				element, _ := cutArray(column.Type)
				return slices.Contains(types, element) && mentions(check.Condition, column.Name)
			})
			if uses {
				c.add("ALTER TABLE %s DROP CONSTRAINT %s", quote(t.Name), quote(check.Name))
			}
			return uses
		})
	}
}
