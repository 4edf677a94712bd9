package pgcatalog

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

func ownerName(s *Session, a []datum.Datum) (datum.Datum, error) {
	return datum.Text(s.userName(a[0].AsInt())), nil
}

func formattedType(s *Session, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Null, nil
	}
	modifier := int64(noModifier)
	if !a[1].IsNull() {
		modifier = a[1].AsInt()
	}
	return datum.Text(s.formatType(uint32(a[0].AsInt()), modifier)), nil
}

func viewDefinition(s *Session, a []datum.Datum) (datum.Datum, error) {
	r := s.relationArgument(a[0])
	if r == nil {
		return datum.Null, nil
	}
	return s.viewText(r)
}

func constraintDefinition(s *Session, a []datum.Datum) (datum.Datum, error) {
	if r := s.find(a[0].AsInt()); r != nil && r.index != nil {
		return datum.TextOrNull(r.constraint()), nil
	}
	for _, rel := range s.all() {
		for _, c := range rel.checks() {
			if int64(partOID(rel.table, c.ID)) == a[0].AsInt() {
				return datum.Text(checkText(&c)), nil
			}
		}
	}
	return datum.Null, nil
}

func tableIsVisible(s *Session, a []datum.Datum) (datum.Datum, error) {
	r := s.find(a[0].AsInt())
	if r == nil {
		return datum.Null, nil
	}
	return datum.Bool(s.visible(r)), nil
}

func currentSetting(s *Session, a []datum.Datum) (datum.Datum, error) {
	value, there := s.settings[strings.ToLower(a[0].AsText())]
	if !there && (len(a) < 2 || !a[1].AsBool()) {
		return datum.Null, dberr.New(dberr.NotFound, "unrecognized configuration parameter \"%s\"", a[0].AsText())
	}
	if !there {
		return datum.Null, nil
	}
	return datum.Text(value), nil
}

func backendPID(s *Session, _ []datum.Datum) (datum.Datum, error) {
	return datum.ParseText(catalog.Type{Kind: catalog.BigInt}, cmp.Or(s.settings["pg_backend_pid"], "0"))
}

func (s *Session) userName(oid int64) string {
	if uint32(oid) == ownerOID {
		return owner
	}
	for _, name := range s.owners() {
		if nameOID(name) == uint32(oid) {
			return name
		}
	}
	return fmt.Sprintf("unknown (OID=%d)", oid)
}

// owners are the accounts that the caller may know and that own something, and the caller.
func (s *Session) owners() []string {
	names := map[string]bool{s.id.UserID: true}
	for _, r := range s.all() {
		names[s.ownerName(r.owner)] = true
	}
	for _, n := range s.state.Namespaces {
		names[s.ownerName(n.CreatedBy)] = true
	}
	out := make([]string, 0, len(names))
	for name := range names {
		out = append(out, name)
	}
	return out
}

// indexDefinition is pg_get_indexdef(index [, column, pretty]).
func indexDefinition(s *Session, a []datum.Datum) (datum.Datum, error) {
	r := s.find(a[0].AsInt())
	switch {
	case r == nil || r.index == nil:
		return datum.Null, nil
	case len(a) < 2 || a[1].AsInt() == 0:
		short := len(a) > 2 && a[2].AsBool() && s.visible(r.index.of)
		return datum.Text(r.definition(short)), nil
	}
	if i := a[1].AsInt(); i > 0 && i <= int64(len(r.index.keys)) {
		return datum.Text(sqlfront.QuoteName(r.index.keys[i-1])), nil
	}
	return datum.Text(""), nil
}

// Kinds of objects that have names and numbers: PostgreSQL's types regclass, regtype and so on.
const (
	regClass     = "regclass"
	regType      = "regtype"
	regNamespace = "regnamespace"
	regRole      = "regrole"
)

// readObject is 'name'::regclass and the like: the number of what has a name. The third argument says that NULL answers for none.
func readObject(s *Session, a []datum.Datum) (datum.Datum, error) {
	kind := a[0].AsText()
	if a[1].Kind() != datum.KindText {
		return a[1], nil
	}
	text := strings.TrimSpace(a[1].AsText())
	if n, err := datum.ParseText(catalog.Type{Kind: catalog.BigInt}, text); err == nil {
		return n, nil
	}
	oid, code, what := uint32(0), dberr.NotFound, strings.TrimPrefix(kind, "reg")
	schema, name := splitName(text)
	switch kind {
	case regClass:
		if r := s.named(schema, name); r != nil {
			oid = r.oid
		}
		code, what = dberr.TableNotFound, "relation"
	case regType:
		oid = s.typeNamed(text)
	case regNamespace:
		oid, code, what = s.schemaOID(name), dberr.NamespaceNotFound, "schema"
	case regRole:
		for _, known := range append(s.owners(), owner) {
			if known == name {
				oid = nameOID(name)
			}
		}
		if name == owner {
			oid = ownerOID
		}
	}
	if oid == 0 && a[2].AsBool() {
		return datum.Null, nil
	}
	if oid == 0 {
		return datum.Null, dberr.New(code, "%s \"%s\" does not exist", what, text)
	}
	return datum.Int(int64(oid)), nil
}

func (s *Session) schemaOID(name string) uint32 {
	switch name {
	case systemtable.PGCatalog:
		return pgCatalogOID
	case systemtable.InformationSchema:
		return infoSchemaOID
	case systemtable.System:
		return systemOID
	}
	if _, there := s.state.Namespaces[s.path.Namespace(name)]; there {
		return nameOID(s.path.Namespace(name))
	}
	return 0
}

// splitName reads a name that may be qualified and quoted.
func splitName(text string) (schema, name string) {
	parts := []string{""}
	quoted := false
	for _, r := range text {
		switch {
		case r == '"':
			quoted = !quoted
		case r == '.' && !quoted:
			parts = append(parts, "")
		default:
			parts[len(parts)-1] += string(r)
		}
	}
	if len(parts) > 1 {
		schema = parts[len(parts)-2]
	}
	return schema, parts[len(parts)-1]
}

// typeNamed finds a type by any of its names; 0 when there is none.
func typeNamed(text string) uint32 {
	text = strings.TrimPrefix(strings.ToLower(strings.TrimSpace(text)), systemtable.PGCatalog+".")
	text = strings.TrimPrefix(text, `"`+systemtable.PGCatalog+`".`)
	if element, array := strings.CutSuffix(text, "[]"); array {
		if t := typeRows()[typeNamed(element)]; t != nil {
			return t.array
		}
		return 0
	}
	for oid, t := range typeRows() {
		if t.name == strings.Trim(text, `"`) || formatType(oid, noModifier) == text {
			return oid
		}
	}
	if t, err := catalog.ParseType(text, nil); err == nil {
		return t.OID()
	}
	return 0
}

// objectText is the name of what a number stands for, and the number itself where there is none.
func objectText(s *Session, a []datum.Datum) (datum.Datum, error) {
	oid := a[1].AsInt()
	text := ""
	switch a[0].AsText() {
	case regClass:
		if r := s.find(oid); r != nil {
			if text = r.qualified(); s.visible(r) {
				text = sqlfront.QuoteName(r.name)
			}
		}
	case regType:
		if text = s.formatType(uint32(oid), noModifier); text == "???" {
			text = ""
		}
	case regNamespace:
		r := rows{of: definitions()["pg_namespace"]}
		if err := s.namespaces(&r); err != nil {
			return datum.Null, err
		}
		for _, row := range r.all {
			if row[0].AsInt() == oid {
				text = sqlfront.QuoteName(row[1].AsText())
			}
		}
	case regRole:
		if text = s.userName(oid); strings.HasPrefix(text, "unknown") {
			text = ""
		}
	}
	switch {
	case text != "":
		return datum.Text(text), nil
	case oid == 0:
		return datum.Text("-"), nil
	}
	return datum.Text(fmt.Sprint(oid)), nil
}

// relationArgument finds the table that a function is asked about, by number or name.
func (s *Session) relationArgument(d datum.Datum) *relation {
	if d.Kind() == datum.KindText {
		return s.named(splitName(d.AsText()))
	}
	return s.find(d.AsInt())
}

// tablePrivilege is has_table_privilege([user,] table, [column,] privilege) about the caller.
func tablePrivilege(s *Session, a []datum.Datum) (datum.Datum, error) {
	var r *relation
	for _, d := range a[:len(a)-1] {
		if r = s.relationArgument(d); r != nil {
			break
		}
	}
	if r == nil {
		return datum.Null, nil
	}
	for privilege := range strings.SplitSeq(strings.ToUpper(a[len(a)-1].AsText()), ",") {
		reads := strings.HasPrefix(strings.TrimSpace(privilege), "SELECT")
		if reads || r.table != nil && access.Write(s.id, r.table) == nil {
			return datum.Bool(true), nil
		}
	}
	return datum.Bool(false), nil
}

func schemaPrivilege(s *Session, a []datum.Datum) (datum.Datum, error) {
	if strings.EqualFold(a[len(a)-1].AsText(), "usage") {
		return datum.Bool(true), nil
	}
	return datum.Bool(access.Can(s.id.Role, access.CreateUserTable) == nil), nil
}

func relationSize(s *Session, a []datum.Datum) (datum.Datum, error) {
	r := s.relationArgument(a[0])
	if r == nil || r.table != nil && r.table.Guards(s.id.Role) { // which would tell of rows that the caller does not see
		return datum.Null, nil
	}
	if r.table == nil || r.index != nil || r.table.Kind == catalog.StreamTable || r.table.Kind == catalog.View { // indexes count with their table
		return datum.Int(0), nil
	}
	n, err := s.c.Size(s.ctx, s.id, r.table)
	return datum.Int(n), err
}
