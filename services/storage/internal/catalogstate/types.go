package catalogstate

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tabledef"
)

// The commands for enum types arrive here. A column carries the whole definition of its enum, so that a table can be
// read without the rest of the catalog. This file keeps those copies current, and keeps a type while it is used.

// bucketTypes has the enum types: id → EnumType. It is made by the first one: see bucketVersions.
var bucketTypes = []byte("types")

const (
	// typesBytesMax bounds all types together, which every node has in memory and one command restores.
	typesBytesMax = 512 << 10
	// ownedTypesBytesMax keeps one account of the role user from taking all of that.
	ownedTypesBytesMax = 16 << 10
)

// Types are all enum types, in the order of their ids.
func (s *State) Types() []*catalogv1.EnumType { return s.model.Load().sortedTypes() }

func (m *model) sortedTypes() []*catalogv1.EnumType {
	return slices.SortedFunc(maps.Values(m.types), func(a, b *catalogv1.EnumType) int { return cmp.Compare(a.GetId(), b.GetId()) })
}

func (m *model) typeNamed(namespace, name string) *catalogv1.EnumType {
	namespace, name = catalog.FoldName(namespace), catalog.FoldName(name)
	for _, p := range m.types {
		if p.GetNamespace() == namespace && p.GetName() == name {
			return p
		}
	}
	return nil
}

func typeName(p *catalogv1.EnumType) string { return catalog.EnumFromProto(p).QualifiedName() }

func noType(namespace, name string) error {
	return refuse(dberr.NotFound, "type \"%s.%s\" does not exist", namespace, name)
}

// hasType reports whether one of some columns holds the values of a type, or arrays of them.
func hasType(columns []*catalogv1.Column, id uint32) bool {
	return slices.ContainsFunc(columns, func(c *catalogv1.Column) bool { return c.GetType().GetEnumType().GetId() == id })
}

// tablesOfType are the tables that have a column of a type, in the order of their ids.
func (m *model) tablesOfType(id uint32) (tables []*entry) {
	for _, table := range slices.Sorted(maps.Keys(m.tables)) {
		if e := m.tables[table]; hasType(e.proto.GetColumns(), id) {
			tables = append(tables, e)
		}
	}
	return tables
}

func (m *model) viewsOfType(id uint32) []*catalogv1.View {
	return slices.DeleteFunc(m.sortedViews(), func(v *catalogv1.View) bool {
		return !hasType(v.GetColumns(), id) && !slices.ContainsFunc(v.GetTypes(), func(t *catalogv1.ViewType) bool { return t.GetId() == id })
	})
}

// linkTypes gives new columns the current definitions of their enums. It finds them by name, because the id of a type
// that a transaction creates is not final before COMMIT.
func (m *model) linkTypes(columns ...*catalogv1.Column) error {
	for _, c := range columns {
		bound := c.GetType().GetEnumType()
		if bound == nil {
			continue
		}
		now := catalog.EnumFromProto(m.typeNamed(bound.GetNamespace(), bound.GetName()))
		if now.IsZero() {
			return noType(bound.GetNamespace(), bound.GetName())
		}
		if !now.Extends(catalog.EnumFromProto(bound)) {
			return refuse(dberr.SchemaChanged, "type %s has other values than column \"%s\" was defined with", now.QualifiedName(), c.GetName())
		}
		c.Type.EnumType = now.Proto()
	}
	return nil
}

func (t *transaction) createType(c *catalogv1.CreateType) (*catalogv1.ApplyResponse, error) {
	p := c.GetType() // decoded from the entry, and not shared
	if p == nil {
		return nil, refuse(dberr.InvalidArgument, "CREATE TYPE without a type")
	}
	p.Namespace, p.Name = catalog.FoldName(p.GetNamespace()), catalog.FoldName(p.GetName())
	if t.model.namespaces[p.GetNamespace()] == nil {
		return nil, refuse(dberr.NamespaceNotFound, "Namespace '%s' does not exist. Create it first with CREATE NAMESPACE %[1]s", p.GetNamespace())
	}
	if err := t.model.checkType(p, 0); err != nil {
		return nil, err
	}
	return changed(), t.addType(p)
}

// checkType checks the definition that a type is to have. id is the type's own, or zero for a new one.
func (m *model) checkType(p *catalogv1.EnumType, id uint32) error {
	if err := tabledef.CheckEnum(p); err != nil {
		return refusal(err)
	}
	if other := m.typeNamed(p.GetNamespace(), p.GetName()); other != nil && other.GetId() != id {
		return refuse(dberr.AlreadyExists, "type \"%s\" already exists", typeName(other))
	}
	return nil
}

func (t *transaction) addType(p *catalogv1.EnumType) error {
	p.Id = t.nextTable()
	if err := putNumber(t.bucket(bucketMeta), keyNextTable, uint64(p.GetId())); err != nil {
		return err
	}
	return t.storeType(p)
}

func (t *transaction) storeType(p *catalogv1.EnumType) error {
	b, err := t.tx.CreateBucketIfNotExists(bucketTypes)
	if err != nil {
		return err
	}
	t.edit().types[p.GetId()] = p
	t.emit(&catalogv1.WatchResponse{Event: &catalogv1.WatchResponse_TypeChanged{TypeChanged: p}})
	return putMessage(b, idKey(p.GetId()), p)
}

func (t *transaction) alterType(c *catalogv1.AlterType) (*catalogv1.ApplyResponse, error) {
	was := t.model.typeNamed(c.GetNamespace(), c.GetName())
	if was == nil {
		return nil, noType(c.GetNamespace(), c.GetName())
	}
	p := proto.CloneOf(was) // the former one is in other hands
	labeled := func(label string) int {
		return slices.IndexFunc(p.GetLabels(), func(l *catalogv1.EnumLabel) bool { return l.GetLabel() == label })
	}
	switch k := c.GetChange().(type) {
	case *catalogv1.AlterType_AddLabel:
		known := labeled(k.AddLabel.GetLabel()) >= 0
		if known && c.GetIfNotExists() {
			return unchanged()
		}
		at, taken := slices.BinarySearchFunc(p.GetLabels(), k.AddLabel, func(a, b *catalogv1.EnumLabel) int { return bytes.Compare(a.GetRank(), b.GetRank()) })
		if taken && !known {
			return nil, refuse(dberr.SchemaChanged, "type %s has got another value meanwhile: try again", typeName(p))
		}
		p.Labels = slices.Insert(p.Labels, at, k.AddLabel)
	case *catalogv1.AlterType_RenameLabel:
		at := labeled(k.RenameLabel.GetFrom())
		if at < 0 {
			return nil, refuse(dberr.InvalidArgument, "\"%s\" is not an existing enum label", k.RenameLabel.GetFrom())
		}
		if err := t.checkUnnamed(p, k.RenameLabel.GetFrom()); err != nil {
			return nil, err
		}
		p.Labels[at].Label = k.RenameLabel.GetTo()
	case *catalogv1.AlterType_RenameTo:
		p.Name, p.WrittenName = catalog.FoldName(k.RenameTo), catalog.WrittenName(k.RenameTo)
	}
	if err := t.model.checkType(p, p.GetId()); err != nil {
		return nil, err
	}
	if proto.Equal(p, was) {
		return unchanged()
	}
	return changed(), t.replaceType(p)
}

// checkUnnamed refuses to rename a label that the text of a view has.
func (t *transaction) checkUnnamed(p *catalogv1.EnumType, label string) error {
	for _, v := range t.model.viewsOfType(p.GetId()) {
		for _, used := range v.GetTypes() {
			if used.GetId() == p.GetId() && slices.Contains(used.GetLabels(), label) {
				return refuse(dberr.InvalidOperation, "cannot rename value \"%s\" of type %s because view %s names it: drop the view first", label, typeName(p), catalog.ViewName(v))
			}
		}
	}
	return nil
}

// replaceType stores a changed type, and a new version of every table and view that has a copy of it.
func (t *transaction) replaceType(p *catalogv1.EnumType) error {
	tables := t.model.tablesOfType(p.GetId())
	for _, e := range tables {
		if e.table.SchemaVersion >= versionsMax {
			return refuse(dberr.LimitExceeded, "Table %s, which uses the type, has %d versions, which is the limit (versionsMax)", e.table.QualifiedName(), versionsMax)
		}
	}
	if err := t.storeType(p); err != nil {
		return err
	}
	replace := func(columns []*catalogv1.Column) {
		for _, c := range columns {
			if c.GetType().GetEnumType().GetId() == p.GetId() {
				c.Type.EnumType = catalog.EnumFromProto(p).Proto()
			}
		}
	}
	for _, e := range tables {
		table := proto.CloneOf(e.proto)
		replace(table.GetColumns())
		if err := t.newVersion(e, table); err != nil {
			return err
		}
	}
	for _, v := range t.model.viewsOfType(p.GetId()) {
		v = proto.CloneOf(v)
		replace(v.GetColumns())
		if err := t.storeView(v); err != nil {
			return err
		}
	}
	return nil
}

func (t *transaction) dropType(c *catalogv1.DropType) (*catalogv1.ApplyResponse, error) {
	if r := t.refused[t.index]; r != nil {
		return nil, r
	}
	resp := &catalogv1.ApplyResponse{}
	for _, named := range c.GetTypes() {
		p := t.model.typeNamed(named.GetNamespace(), named.GetName())
		var err error
		switch {
		case p == nil && c.GetIfExists():
			continue
		case p == nil:
			err = noType(named.GetNamespace(), named.GetName())
		case c.GetCascade():
			err = t.dropUsers(p)
		default:
			err = t.model.checkUnused(p)
		}
		if r, ok := err.(*refused); ok && (resp.GetChanged() || c.GetCascade()) { // some columns or types may have gone
			return nil, &undone{t.index, r}
		}
		if err == nil {
			resp.Changed, err = true, t.removeType(p)
		}
		if err != nil {
			return nil, err
		}
	}
	return resp, nil
}

// checkUnused refuses to drop a type that a table or a view uses, unless that is in the namespace which is dropped too.
func (m *model) checkUnused(p *catalogv1.EnumType, dropped ...string) error {
	const text = "cannot drop type %s because other objects depend on it: %s %s does; use DROP TYPE … CASCADE to drop its columns and views, too"
	for _, e := range m.tablesOfType(p.GetId()) {
		if !slices.Contains(dropped, e.table.Namespace) {
			return refuse(dberr.InvalidOperation, text, typeName(p), "table", e.table.QualifiedName())
		}
	}
	for _, v := range m.viewsOfType(p.GetId()) {
		if !slices.Contains(dropped, v.GetNamespace()) {
			return refuse(dberr.InvalidOperation, text, typeName(p), "view", catalog.ViewName(v))
		}
	}
	return nil
}

// dropUsers drops the views that use a type, and the columns that have it.
func (t *transaction) dropUsers(p *catalogv1.EnumType) error {
	if err := t.dropReaders("", t.model.viewsOfType(p.GetId()), true); err != nil {
		return err
	}
	for _, e := range t.model.tablesOfType(p.GetId()) {
		drop := &catalogv1.AlterTable{Namespace: e.table.Namespace, Name: e.table.Name, Cascade: true}
		for _, c := range e.proto.GetColumns() {
			if c.GetType().GetEnumType().GetId() != p.GetId() {
				continue
			}
			if c.GetPrimaryKey() {
				return refuse(dberr.InvalidOperation, "cannot drop type %s because column %s is part of the primary key of %s: drop the table first",
					typeName(p), c.GetName(), e.table.QualifiedName())
			}
			drop.More = append(drop.More,
				&catalogv1.AlterTable{Change: &catalogv1.AlterTable_SetNotNull{SetNotNull: &catalogv1.SetNotNull{Column: c.GetName()}}},
				&catalogv1.AlterTable{Change: &catalogv1.AlterTable_DropColumn{DropColumn: c.GetName()}})
		}
		drop.Change, drop.More = drop.More[0].GetChange(), drop.More[1:]
		if _, err := t.alterTable(drop); err != nil {
			return err
		}
	}
	return nil
}

func (t *transaction) removeType(p *catalogv1.EnumType) error {
	delete(t.edit().types, p.GetId())
	t.emit(&catalogv1.WatchResponse{Event: &catalogv1.WatchResponse_TypeDropped{TypeDropped: p.GetId()}})
	return t.bucket(bucketTypes).Delete(idKey(p.GetId()))
}

// eachTypeOf calls visit for the types of a namespace, in the order of their ids.
func (t *transaction) eachTypeOf(namespace string, visit func(*catalogv1.EnumType) error) error {
	for _, p := range t.model.sortedTypes() {
		if p.GetNamespace() != namespace {
			continue
		}
		if err := visit(p); err != nil {
			return err
		}
	}
	return nil
}

// disownTypes gives the types of an erased account to root.
func (t *transaction) disownTypes(user string) error {
	for _, p := range t.model.sortedTypes() {
		if p.GetOwner() != user {
			continue
		}
		p = proto.CloneOf(p)
		p.Owner = RootUser
		if err := t.storeType(p); err != nil {
			return err
		}
	}
	return nil
}

// checkRestoredTypes refuses a restore whose tables and views would not find their types.
func (t *transaction) checkRestoredTypes(c *catalogv1.FinishRestore, tables []*catalogv1.Table) error {
	m := *t.model
	m.types = maps.Clone(m.types)
	for _, p := range c.GetTypes() {
		if err := m.checkType(p, 0); err != nil {
			return err
		}
		m.types[p.GetId()] = p
	}
	return m.linkRestored(c, tables)
}

// restoreTypes makes the types of a restore. Views know them by the ids that they come with until they have their own.
func (t *transaction) restoreTypes(c *catalogv1.FinishRestore, tables []*catalogv1.Table) error {
	ids := map[uint32]uint32{}
	for _, p := range c.GetTypes() {
		former := p.GetId()
		if err := t.addType(p); err != nil {
			return err
		}
		ids[former] = p.GetId()
	}
	for _, v := range c.GetViews() {
		for _, used := range v.GetTypes() {
			used.Id = cmp.Or(ids[used.GetId()], used.GetId())
		}
	}
	return t.model.linkRestored(c, tables)
}

func (m *model) linkRestored(c *catalogv1.FinishRestore, tables []*catalogv1.Table) error {
	var columns []*catalogv1.Column
	for _, p := range tables {
		columns = append(columns, p.GetColumns()...)
	}
	for _, v := range c.GetViews() {
		columns = append(columns, v.GetColumns()...)
	}
	return m.linkTypes(columns...)
}

// hasRoomForType refuses a new type or label beyond the limits of types, or of the tables that have copies of it.
func (s *State) hasRoomForType(m *model, c *catalogv1.Command) error {
	p, grows := c.GetCreateType().GetType(), proto.Size(c.GetCreateType())
	if alter := c.GetAlterType(); alter != nil {
		p, grows = m.typeNamed(alter.GetNamespace(), alter.GetName()), proto.Size(alter.GetAddLabel())
		if p == nil || grows == 0 {
			return nil
		}
		for _, e := range m.tablesOfType(p.GetId()) {
			if err := s.hasRoom(m, e.proto.GetOwner(), e.bytes, grows); err != nil {
				return err
			}
		}
	}
	all, owned := grows, grows
	for _, other := range m.types {
		if all += proto.Size(other); other.GetOwner() == p.GetOwner() {
			owned += proto.Size(other)
		}
	}
	if all > typesBytesMax {
		return dberr.New(dberr.LimitExceeded, "the definitions of all types would have %d bytes, the limit is %d (typesBytesMax): drop some", all, typesBytesMax)
	}
	if owned <= ownedTypesBytesMax {
		return nil
	}
	u, err := s.User(p.GetOwner())
	if err != nil || u.GetRole() != catalogv1.Role_ROLE_USER {
		return err
	}
	return dberr.New(dberr.LimitExceeded, "the types of '%s' would have %d bytes, the limit for a user is %d (ownedTypesBytesMax): drop some",
		p.GetOwner(), owned, ownedTypesBytesMax)
}
