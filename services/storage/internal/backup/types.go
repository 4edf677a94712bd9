package backup

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/backup/archive"
)

// A backup has the enum types of its namespaces, and those of other namespaces that its tables and views use. This file
// chooses them, and decides which of them a restore creates and which it finds in the catalog.

// addTypes describes the types that the tables and views of the backup need, and raises its format if they need that.
func (b *backingUp) addTypes(views []*catalogv1.View, covered func(namespace string) bool) error {
	used := map[uint32]*catalogv1.EnumType{}
	note := func(columns []*catalogv1.Column) {
		for _, c := range columns {
			if p := c.GetType().GetEnumType(); p != nil {
				used[p.GetId()] = p
			}
			if catalog.TypeKind(c.GetType().GetKind()).Info().Format > 0 {
				b.d.Format = archive.FormatTypes
			}
		}
	}
	for _, t := range b.tables {
		note(t.GetColumns())
	}
	for _, v := range views {
		note(v.GetColumns())
	}
	for _, p := range b.node.Catalog.Types() {
		named := slices.ContainsFunc(views, func(v *catalogv1.View) bool {
			return slices.ContainsFunc(v.GetTypes(), func(t *catalogv1.ViewType) bool { return t.GetId() == p.GetId() })
		})
		if named || used[p.GetId()] != nil || covered(p.GetNamespace()) {
			used[p.GetId()] = p
		}
	}
	for _, id := range slices.Sorted(maps.Keys(used)) {
		raw, err := archive.Encode(used[id])
		if err != nil {
			return err
		}
		b.d.Types, b.d.Format = append(b.d.Types, raw), archive.FormatTypes
	}
	return nil
}

// restoredTypes are the types of a backup, by the ids that they have in it.
type restoredTypes map[uint32]*restoredType

type restoredType struct {
	// saved is the definition in the backup, with the namespace that it has here. here is the type of that name, if any.
	saved, here *catalogv1.EnumType
	// wanted says that the type is in a namespace which is restored, or that a restored column or view uses it.
	wanted bool
}

func (r *restoringBackup) readTypes() (restoredTypes, error) {
	all, err := r.d.DecodeTypes()
	types, existing := restoredTypes{}, r.node.Catalog.Types()
	for _, p := range all {
		t := &restoredType{saved: p}
		var name string
		if name, t.wanted = r.named(p.GetNamespace()); t.wanted && name != p.GetNamespace() {
			p.Namespace, p.WrittenNamespace = name, r.written(name)
		}
		for _, other := range existing {
			if other.GetNamespace() == p.GetNamespace() && other.GetName() == p.GetName() {
				t.here = other
			}
		}
		types[p.GetId()] = t
		p.Id |= restoredView // an id that nothing has here
	}
	return types, err
}

// use returns the type that a restored column or view gets. An existing type must store its values alike.
func (types restoredTypes) use(id uint32) (*catalogv1.EnumType, error) {
	t := types[id]
	if t == nil {
		return nil, dberr.New(dberr.Corrupt, "the backup lacks the definition of type %d", id)
	}
	t.wanted = true
	if t.here == nil {
		return t.saved, nil
	}
	if here := catalog.EnumFromProto(t.here); !here.Extends(catalog.EnumFromProto(t.saved)) {
		return nil, dberr.New(dberr.AlreadyExists, "type %s already exists with other values than in the backup: rename it, or restore under another name (AS …)",
			here.QualifiedName())
	}
	return t.here, nil
}

// link gives restored columns the types that they have here.
func (types restoredTypes) link(columns []*catalogv1.Column) error {
	for _, c := range columns {
		if saved := c.GetType().GetEnumType(); saved != nil {
			p, err := types.use(saved.GetId())
			if err != nil {
				return err
			}
			c.Type.EnumType = catalog.EnumFromProto(p).Proto()
		}
	}
	return nil
}

func (types restoredTypes) linkView(v *catalogv1.View) error {
	for _, used := range v.GetTypes() {
		p, err := types.use(used.GetId())
		if err != nil {
			return err
		}
		used.Id = p.GetId()
	}
	return types.link(v.GetColumns())
}

// addTo has the end of a restore create the missing types, and their namespaces where those are missing too.
func (types restoredTypes) addTo(finish *catalogv1.FinishRestore) {
	for _, id := range slices.Sorted(maps.Keys(types)) {
		t := types[id]
		if !t.wanted || t.here != nil {
			continue
		}
		finish.Types = append(finish.Types, proto.CloneOf(t.saved))
		if !slices.ContainsFunc(finish.GetNamespaces(), func(n *catalogv1.Namespace) bool { return n.GetName() == t.saved.GetNamespace() }) {
			finish.Namespaces = append(finish.Namespaces, &catalogv1.Namespace{Name: t.saved.GetNamespace(), WrittenName: t.saved.GetWrittenNamespace()})
		}
	}
}
