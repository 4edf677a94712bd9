package pgcatalog

import (
	"cmp"
	"hash/fnv"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// Enum types appear in pg_type, each with its array type, and their labels in pg_enum. Every account sees all of them,
// as in PostgreSQL.

// The storage of an enum and of an array of them, as PostgreSQL describes it.
var (
	enumRow = typeRow{size: datum.Int(4), byValue: datum.Bool(true), align: datum.Text("i"), storage: datum.Text("p"), collation: datum.Int(0)}
	listRow = typeRow{size: datum.Int(-1), byValue: datum.Bool(false), align: datum.Text("i"), storage: datum.Text("x"), collation: datum.Int(0)}
)

// typeRowOf describes the storage of any type that a column can have.
func typeRowOf(oid uint32) *typeRow {
	if row, ok := typeRows()[oid]; ok {
		return row
	}
	if _, array, ok := catalog.EnumOfOID(oid); ok && !array {
		return &enumRow
	}
	return &listRow
}

func (s *Session) enums() []catalogview.Type {
	all := slices.SortedFunc(maps.Values(s.state.Types), func(a, b catalogview.Type) int { return cmp.Compare(a.ID(), b.ID()) })
	return slices.DeleteFunc(all, func(t catalogview.Type) bool { return !s.path.Contains(t.Namespace()) })
}

// types adds the types that rows.txt does not list.
func (s *Session) types(r *rows) error {
	add := func(oid uint32, name string, own []any, common ...any) {
		for _, values := range [][]any{
			append([]any{"oid", oid, "typname", name, "typarray", catalog.ArrayOID(oid), "typsubscript", "-", "typanalyze", "-"}, own...),
			{"oid", catalog.ArrayOID(oid), "typname", "_" + name, "typtype", "b", "typcategory", "A", "typelem", oid,
				"typsubscript", "array_subscript_handler", "typanalyze", "array_typanalyze",
				"typinput", "array_in", "typoutput", "array_out", "typreceive", "array_recv", "typsend", "array_send"},
		} {
			row := typeRowOf(values[1].(uint32))
			r.add(slices.Concat(values, common, []any{"typlen", row.size, "typbyval", row.byValue, "typalign", row.align, "typstorage", row.storage,
				"typisdefined", true, "typdelim", ",", "typtypmod", -1, "typmodin", "-", "typmodout", "-"})...)
		}
	}
	io := func(prefix, kind, category string) []any {
		return []any{"typtype", kind, "typcategory", category, "typinput", prefix + "_in", "typoutput", prefix + "_out",
			"typreceive", prefix + "_recv", "typsend", prefix + "_send"}
	}
	for _, k := range catalog.DerivedKinds() {
		add(k.OID, k.Spellings[0], io(k.Spellings[0], "b", "U"))
	}
	for _, t := range s.enums() {
		add(t.OID(), t.Name(), io("enum", "e", "E"), "typnamespace", nameOID(t.Proto().GetNamespace()), "typowner", s.ownerOID(t.Owner))
	}
	return nil
}

func (s *Session) labels(r *rows) error {
	for _, t := range s.enums() {
		for i, l := range t.Labels() {
			h := fnv.New32a()
			_, _ = h.Write(append(datum.Append(nil, datum.Int(int64(t.ID()))), l.GetRank()...)) // never fails
			r.add("oid", firstHash|h.Sum32()>>2, "enumtypid", t.OID(), "enumsortorder", datum.Float(float64(i+1)), "enumlabel", l.GetLabel())
		}
	}
	return nil
}

// enumName is the name of an enum as format_type writes it: qualified unless it is in the session's namespace.
func (s *Session) enumName(t catalog.EnumType) string {
	if catalog.SameName(t.Namespace(), s.path.Find(sqlfront.EnumName, t.Name())) {
		return sqlfront.QuoteName(t.Name())
	}
	return sqlfront.QuoteName(s.path.Schema(t.Namespace())) + "." + sqlfront.QuoteName(t.Name())
}

// formatType is a type's name in SQL.
func (s *Session) formatType(oid uint32, modifier int64) string {
	id, array, _ := catalog.EnumOfOID(oid)
	t, ok := s.state.Types[id]
	switch {
	case !ok:
		return formatType(oid, modifier)
	case array:
		return s.enumName(t.EnumType) + "[]"
	}
	return s.enumName(t.EnumType)
}

// typeNamed finds a built-in type or an enum by any of its names; 0 when there is none.
func (s *Session) typeNamed(text string) uint32 {
	if oid := typeNamed(text); oid != 0 {
		return oid
	}
	text, array := strings.CutSuffix(text, "[]")
	namespace, name := splitName(text)
	if namespace != "" {
		namespace = s.path.Namespace(namespace)
	}
	t, ok := s.state.Type(cmp.Or(namespace, s.path.Find(sqlfront.EnumName, name)), name)
	if element, marked := strings.CutPrefix(name, "_"); !ok && !array && marked { // the array type's own name
		t, ok = s.state.Type(cmp.Or(namespace, s.path.Find(sqlfront.EnumName, element)), element)
		array = true
	}
	switch {
	case !ok:
		return 0
	case array:
		return catalog.ArrayOID(t.OID())
	}
	return t.OID()
}

func typeIsVisible(s *Session, a []datum.Datum) (datum.Datum, error) {
	id, _, _ := catalog.EnumOfOID(uint32(a[0].AsInt()))
	t, ok := s.state.Types[id]
	return datum.Bool(!ok || catalog.SameName(t.Namespace(), s.path.Find(sqlfront.EnumName, t.Name()))), nil
}
