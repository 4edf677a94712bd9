package pgcatalog

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/pgtables"
	"github.com/kalamdb/kalamdb-go/services/query/internal/searchpath"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// Session is the catalog as one caller sees it at one moment. It serves one statement.
type Session struct {
	c   *Catalog
	ctx context.Context //nolint:containedctx // the statement's
	id  catalog.Identity
	// path says which namespaces are listed, under which names, and where unqualified names are looked up.
	path  searchpath.Path
	state *catalogview.State
	// admin: the caller may list accounts, and so know the owners of things.
	admin bool
	// settings are those of the client's connection.
	settings map[string]string
	// wants says of a table whether its rows may matter; nil: all do.
	wants func(*catalog.Table) bool

	relationsOnce func() []*relation
	byOIDOnce     func() map[uint32]*relation
}

// Session begins one. Unqualified names are looked for in the namespace.
func (c *Catalog) Session(ctx context.Context, id catalog.Identity, namespace string) *Session {
	s := &Session{c: c, ctx: ctx, id: id, state: c.View.State(), admin: access.Can(id.Role, access.ShowUsers) == nil}
	s.path = searchpath.FromContext(ctx, s.state, namespace)
	s.relationsOnce, s.byOIDOnce = sync.OnceValue(s.list), sync.OnceValue(s.index)
	return s
}

// list finds what pg_class lists: the tables that the caller may see, with their indexes, and the system tables.
func (s *Session) list() []*relation {
	var out []*relation
	for _, t := range systemtable.Visible(s.state, s.id) {
		if s.path.Contains(t.Namespace) && (s.wants == nil || s.wants(t)) {
			out = append(out, relationsOf(t, s.path.Schema(t.ShownNamespace()))...)
		}
	}
	for i, t := range systemtable.Builtin() {
		if s.path.Database == "" && systemtable.CanRead(s.id, t) == nil {
			out = append(out, &relation{oid: systemTableOID + uint32(i), schemaOID: systemOID, schema: t.Namespace, name: t.Name, kind: "v", columns: t.Columns})
		}
	}
	for _, d := range definitions() {
		schema := pgCatalogOID
		if d.schema == systemtable.InformationSchema {
			schema = infoSchemaOID
		}
		out = append(out, &relation{oid: d.oid, schemaOID: schema, schema: d.schema, name: d.name, kind: d.kind, columns: d.columns})
	}
	slices.SortFunc(out, func(a, b *relation) int { return cmp.Compare(a.oid, b.oid) })
	return out
}

func (s *Session) index() map[uint32]*relation {
	out := map[uint32]*relation{}
	for _, r := range s.all() {
		out[r.oid] = r
	}
	return out
}

func (s *Session) all() []*relation { return s.relationsOnce() }

// find is a relation by its oid; nil when the caller sees none.
func (s *Session) find(oid int64) *relation { return s.byOIDOnce()[uint32(oid)] }

// named finds a relation by a name that may be qualified.
func (s *Session) named(schema, name string) *relation {
	for _, r := range s.all() {
		if catalog.SameName(r.name, name) && (schema == "" && s.visible(r) || schema != "" && catalog.SameName(r.schema, schema)) {
			return r
		}
	}
	return nil
}

// visible reports whether a relation is found by its name alone.
func (s *Session) visible(r *relation) bool {
	if r.table == nil {
		return r.schema == systemtable.PGCatalog || r.schema == s.path.Current
	}
	kind := sqlfront.RelationName
	if r.index != nil {
		kind = sqlfront.IndexName
	}
	return r.table.Namespace == pgtables.SearchPath(s.path.Find(kind, r.name), r.name)
}

// typeRow is what functions need of pg_type.
type typeRow struct {
	name                                     string
	element, array                           uint32
	size, byValue, align, storage, collation datum.Datum
}

var typeRows = sync.OnceValue(func() map[uint32]*typeRow {
	d := definitions()["pg_type"]
	out := map[uint32]*typeRow{}
	for _, row := range d.fixed {
		at := func(name string) datum.Datum { return row[d.places[name]] }
		out[uint32(at("oid").AsInt())] = &typeRow{name: at("typname").AsText(), element: uint32(at("typelem").AsInt()), array: uint32(at("typarray").AsInt()),
			size: at("typlen"), byValue: at("typbyval"), align: at("typalign"), storage: at("typstorage"), collation: at("typcollation")}
	}
	for _, k := range catalog.DerivedKinds() {
		scalar, array := *out[k.Physical.Info().OID], listRow
		scalar.name, scalar.array, array.name, array.element = k.Spellings[0], k.ArrayOID, "_"+k.Spellings[0], k.OID
		out[k.OID], out[k.ArrayOID] = &scalar, &array
	}
	return out
})

// operatorClass is the btree class by which an index sorts a type.
func operatorClass(of uint32) int { return operatorClasses()[of] }

var operatorClasses = sync.OnceValue(func() map[uint32]int {
	d := definitions()["pg_opclass"]
	out := map[uint32]int{}
	for _, row := range d.fixed {
		at := func(name string) datum.Datum { return row[d.places[name]] }
		if in := uint32(at("opcintype").AsInt()); at("opcdefault").AsBool() {
			out[in] = int(at("oid").AsInt())
		}
	}
	out[catalog.OIDVarchar] = out[catalog.OIDText]
	return out
})
