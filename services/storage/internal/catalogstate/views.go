package catalogstate

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tabledef"
)

// A view is a text that the query role has checked. What the catalog sees to is that it keeps its meaning: the tables and columns that it reads stay as long as
// the view does, and no view reads itself.

// bucketViews has the views: id → View. It is made by the first one: see bucketVersions.
var bucketViews = []byte("views")

const (
	// viewDepthMax bounds how many views may read one another in a row: each is a query within the next one.
	viewDepthMax = 16
	// viewsBytesMax bounds the definitions of all views together, which every node has in memory: some 1,000 long ones. One command restores them all.
	viewsBytesMax = 768 << 10
)

// Views are all of them, each behind those that it reads.
func (s *State) Views() []*catalogv1.View {
	m := s.model.Load()
	all := m.sortedViews()
	slices.SortStableFunc(all, func(a, b *catalogv1.View) int { return cmp.Compare(m.viewDepth(a), m.viewDepth(b)) })
	return all
}

func (m *model) sortedViews() []*catalogv1.View {
	all := make([]*catalogv1.View, 0, len(m.views))
	for _, v := range m.views {
		all = append(all, v)
	}
	slices.SortFunc(all, func(a, b *catalogv1.View) int { return cmp.Compare(a.GetId(), b.GetId()) })
	return all
}

func (m *model) viewNamed(namespace, name string) *catalogv1.View {
	namespace, name = catalog.FoldName(namespace), catalog.FoldName(name)
	for _, v := range m.views {
		if v.GetNamespace() == namespace && v.GetName() == name {
			return v
		}
	}
	return nil
}

// viewDepth is how many views read one another below a view, with itself. Beyond viewDepthMax it does not count on: the views may be a loop.
func (m *model) viewDepth(v *catalogv1.View) int {
	return m.depthBelow(v, map[uint32]int{}, viewDepthMax+1)
}

func (m *model) depthBelow(v *catalogv1.View, known map[uint32]int, most int) int {
	if depth, ok := known[v.GetId()]; ok {
		return depth
	}
	known[v.GetId()] = most // until it is known: what comes back here is a loop
	depth := 1
	for _, s := range v.GetSources() {
		if of := m.views[s.GetId()]; of != nil {
			depth = max(depth, min(most, m.depthBelow(of, known, most)+1))
		}
	}
	known[v.GetId()] = depth
	return depth
}

func noView(namespace, name string) error {
	return refuse(dberr.TableNotFound, "view \"%s.%s\" does not exist", catalog.FoldName(namespace), catalog.FoldName(name))
}

func (t *transaction) createView(c *catalogv1.CreateView) (*catalogv1.ApplyResponse, error) {
	p := c.GetView() // decoded from the entry, and not shared
	if p == nil {
		return nil, refuse(dberr.InvalidArgument, "CREATE VIEW without a view")
	}
	p.Namespace, p.Name = catalog.FoldName(p.GetNamespace()), catalog.FoldName(p.GetName())
	if t.model.namespaces[p.GetNamespace()] == nil {
		return nil, refuse(dberr.NamespaceNotFound, "Namespace '%s' does not exist. Create it first with CREATE NAMESPACE %s", p.GetNamespace(), p.GetNamespace())
	}
	if err := t.model.linkTypes(p.GetColumns()...); err != nil {
		return nil, err
	}
	was := t.model.viewNamed(p.GetNamespace(), p.GetName())
	switch {
	case was != nil && c.GetIfNotExists():
		return &catalogv1.ApplyResponse{View: was}, nil
	case was != nil && !c.GetOrReplace():
		return nil, refuse(dberr.AlreadyExists, "View %s already exists", catalog.ViewName(was))
	}
	if e := t.model.byName[p.GetNamespace()+"."+p.GetName()]; e != nil {
		return nil, refuse(dberr.AlreadyExists, "Table %s already exists: a view cannot have the name of a table", e.table.QualifiedName())
	}
	if was == nil {
		if err := t.checkNewName(p.GetNamespace(), p.GetName()); err != nil {
			return nil, err
		}
		if err := tabledef.CheckName("View", p.GetName(), p.GetWrittenName()); err != nil {
			return nil, refusal(err)
		}
		p.Id, p.CreatedAtUs = t.nextTable(), t.now
		if err := putNumber(t.bucket(bucketMeta), keyNextTable, uint64(p.GetId())); err != nil {
			return nil, err
		}
	} else {
		if err := checkReplaced(was, p); err != nil {
			return nil, err
		}
		p.Id, p.CreatedAtUs, p.CreatedBy, p.WrittenName = was.GetId(), was.GetCreatedAtUs(), was.GetCreatedBy(), was.GetWrittenName()
	}
	for i, column := range p.GetColumns() {
		column.Id = uint32(i) + 1
	}
	if err := t.checkSources(p); err != nil {
		return nil, err
	}
	resp := changed()
	resp.View = p
	return resp, t.storeView(p)
}

// checkNewName refuses a name that an index or a view has.
func (t *transaction) checkNewName(namespace, name string) error {
	if t.model.indexes[namespace+"."+name] {
		return refuse(dberr.AlreadyExists, "%s.%s is the name of an index", namespace, name)
	}
	if v := t.model.viewNamed(namespace, name); v != nil {
		return refuse(dberr.AlreadyExists, "View %s already exists", catalog.ViewName(v))
	}
	return nil
}

// checkReplaced refuses a view in the place of another one whose readers would miss something. The words are PostgreSQL's.
func checkReplaced(was, p *catalogv1.View) error {
	shown := func(c *catalogv1.Column) string { return cmp.Or(c.GetWrittenName(), c.GetName()) }
	for i, before := range was.GetColumns() {
		if i >= len(p.GetColumns()) {
			return refuse(dberr.InvalidOperation, "cannot drop columns from view: %s has \"%s\"; DROP VIEW first", catalog.ViewName(was), shown(before))
		}
		now := p.GetColumns()[i]
		if shown(now) != shown(before) {
			return refuse(dberr.InvalidOperation, "cannot change name of view column \"%s\" to \"%s\": use ALTER VIEW … RENAME COLUMN … TO …, or DROP VIEW first",
				shown(before), shown(now))
		}
		if !proto.Equal(now.GetType(), before.GetType()) {
			return refuse(dberr.InvalidOperation, "cannot change data type of view column \"%s\" from %s to %s: DROP VIEW first",
				shown(before), catalog.TypeFromProto(before.GetType()), catalog.TypeFromProto(now.GetType()))
		}
	}
	return nil
}

// checkSources refuses a view whose sources have changed since its query was read, or that would read itself.
func (t *transaction) checkSources(p *catalogv1.View) error {
	for _, s := range p.GetSources() {
		e, of := t.model.tables[s.GetId()], t.model.views[s.GetId()]
		if e == nil && of == nil {
			return refuse(dberr.TableNotFound, "relation \"%s.%s\" does not exist", s.GetNamespace(), s.GetName())
		}
		for _, id := range s.GetColumnIds() {
			if e != nil && column(e.proto, id) == nil || e == nil && int(id) > len(of.GetColumns()) {
				return refuse(dberr.SchemaChanged, "%s.%s was changed while the view was read: try again", s.GetNamespace(), s.GetName())
			}
		}
	}
	m := *t.model
	m.views = map[uint32]*catalogv1.View{p.GetId(): p}
	for id, v := range t.model.views {
		if id != p.GetId() {
			m.views[id] = v
		}
	}
	if m.reads(p, p.GetId(), map[uint32]bool{}) {
		return refuse(dberr.InvalidOperation, "infinite recursion detected in rules for relation \"%s\": the view would read itself", catalog.ViewName(p))
	}
	for _, v := range m.sortedViews() {
		if m.viewDepth(v) > viewDepthMax {
			return refuse(dberr.LimitExceeded, "view %s would read more than %d views nested in each other (viewDepthMax): merge some of their queries", catalog.ViewName(v), viewDepthMax)
		}
	}
	return nil
}

// reads reports whether a view reads a table or view, perhaps by way of others.
func (m *model) reads(v *catalogv1.View, id uint32, seen map[uint32]bool) bool {
	for _, s := range v.GetSources() {
		if s.GetId() == id {
			return true
		}
		if of := m.views[s.GetId()]; of != nil && !seen[s.GetId()] {
			seen[s.GetId()] = true
			if m.reads(of, id, seen) {
				return true
			}
		}
	}
	return false
}

// storeView puts a view in the place of what there was.
func (t *transaction) storeView(p *catalogv1.View) error {
	b, err := t.tx.CreateBucketIfNotExists(bucketViews)
	if err != nil {
		return err
	}
	p.UpdatedAtUs = t.now
	t.edit().views[p.GetId()] = p
	t.emit(&catalogv1.WatchResponse{Event: &catalogv1.WatchResponse_ViewChanged{ViewChanged: p}})
	return putMessage(b, idKey(p.GetId()), p)
}

func (t *transaction) alterView(c *catalogv1.AlterView) (*catalogv1.ApplyResponse, error) {
	was := t.model.viewNamed(c.GetNamespace(), c.GetName())
	if was == nil {
		return nil, noView(c.GetNamespace(), c.GetName())
	}
	p := proto.CloneOf(was) // the former one is in other hands
	to := catalog.FoldName(c.GetTo())
	if c.GetColumn() != "" {
		if err := t.renameViewColumn(p, c.GetColumn(), to, c.GetWrittenTo()); err != nil {
			return nil, err
		}
	} else {
		if err := tabledef.CheckName("View", to, c.GetWrittenTo()); err != nil {
			return nil, refusal(err)
		}
		if to != p.GetName() {
			if e := t.model.byName[p.GetNamespace()+"."+to]; e != nil {
				return nil, refuse(dberr.AlreadyExists, "Table %s already exists", e.table.QualifiedName())
			}
			if err := t.checkNewName(p.GetNamespace(), to); err != nil {
				return nil, err
			}
		}
		p.Name, p.WrittenName = to, c.GetWrittenTo()
	}
	resp := changed()
	resp.View = p
	return resp, t.storeView(p)
}

func (t *transaction) renameViewColumn(p *catalogv1.View, column, to, written string) error {
	at := slices.IndexFunc(p.GetColumns(), func(c *catalogv1.Column) bool { return c.GetName() == catalog.FoldName(column) })
	if at < 0 {
		return refuse(dberr.ColumnNotFound, "column \"%s\" does not exist in view %s", column, catalog.ViewName(p))
	}
	if slices.ContainsFunc(p.GetColumns(), func(c *catalogv1.Column) bool { return c.GetName() == to && c != p.GetColumns()[at] }) {
		return refuse(dberr.AlreadyExists, "column \"%s\" of relation \"%s\" already exists", to, catalog.ViewName(p))
	}
	if err := tabledef.CheckName("Column", to, written); err != nil {
		return refusal(err)
	}
	for _, v := range t.model.readersOf(p.GetId(), p.GetColumns()[at].GetId()) {
		return refuse(dberr.InvalidOperation, "cannot rename column \"%s\" of view %s because view %s names it: drop that view first", column, catalog.ViewName(p), catalog.ViewName(v))
	}
	p.Columns[at].Name, p.Columns[at].WrittenName = to, written
	return nil
}

func (t *transaction) dropView(c *catalogv1.DropView) (*catalogv1.ApplyResponse, error) {
	var views []*catalogv1.View
	for _, one := range append([]*catalogv1.DropView{c}, c.GetMore()...) {
		v := t.model.viewNamed(one.GetNamespace(), one.GetName())
		switch e := t.model.byName[catalog.FoldName(one.GetNamespace()+"."+one.GetName())]; {
		case v != nil:
			views = append(views, v)
		case e != nil:
			return nil, refuse(dberr.InvalidOperation, "\"%s\" is not a view: DROP TABLE drops it", e.table.QualifiedName())
		case !c.GetIfExists():
			return nil, noView(one.GetNamespace(), one.GetName())
		}
	}
	for _, v := range views {
		others := slices.DeleteFunc(t.model.readersOf(v.GetId(), 0), func(r *catalogv1.View) bool { return slices.Contains(views, r) })
		if len(others) > 0 && !c.GetCascade() { // before anything is dropped
			return nil, t.dropReaders("view "+catalog.ViewName(v), others, false)
		}
	}
	if len(views) == 0 {
		return unchanged()
	}
	return changed(), t.dropReaders("", views, true)
}

func (t *transaction) removeView(v *catalogv1.View) error {
	if t.model.views[v.GetId()] == nil { // it went with another one
		return nil
	}
	delete(t.edit().views, v.GetId())
	t.emit(&catalogv1.WatchResponse{Event: &catalogv1.WatchResponse_ViewDropped{ViewDropped: v.GetId()}})
	return t.bucket(bucketViews).Delete(idKey(v.GetId()))
}

// readersOf are the views that read a table or view themselves; with a column only those that name it.
func (m *model) readersOf(id, column uint32) (readers []*catalogv1.View) {
	if len(m.views) == 0 {
		return nil
	}
	for _, v := range m.sortedViews() {
		if slices.ContainsFunc(v.GetSources(), func(s *catalogv1.ViewSource) bool {
			return s.GetId() == id && (column == 0 || slices.Contains(s.GetColumnIds(), column))
		}) {
			readers = append(readers, v)
		}
	}
	return readers
}

// dropReaders drops views with all that read them, or refuses to drop what they read. Nothing has been changed then.
func (t *transaction) dropReaders(what string, readers []*catalogv1.View, cascade bool) error {
	if len(readers) == 0 {
		return nil
	}
	if !cascade {
		return refuse(dberr.InvalidOperation, "cannot drop %s because other objects depend on it: view %s does; use DROP … CASCADE to drop it, too", what, catalog.ViewName(readers[0]))
	}
	for _, v := range readers {
		if err := t.dropReaders("", t.model.readersOf(v.GetId(), 0), true); err != nil {
			return err
		}
		if err := t.removeView(v); err != nil {
			return err
		}
	}
	return nil
}

// checkViews refuses a change of a table that takes a column from a view. With CASCADE it returns the views that go with the columns.
func (t *transaction) checkViews(was, p *catalogv1.Table, cascade bool) (dropped []*catalogv1.View, err error) {
	for _, before := range was.GetColumns() {
		readers := t.model.readersOf(p.GetId(), before.GetId())
		if len(readers) == 0 {
			continue
		}
		now, of := column(p, before.GetId()), fmt.Sprintf("column \"%s\" of table %s.%s", before.GetName(), was.GetNamespace(), was.GetName())
		switch {
		case now == nil && !cascade:
			return nil, t.dropReaders(of, readers, false)
		case now == nil:
			dropped = append(dropped, readers...)
		case now.GetName() != before.GetName():
			return nil, refuse(dberr.InvalidOperation, "cannot rename %s because view %s names it: drop the view first", of, catalog.ViewName(readers[0]))
		case !proto.Equal(now.GetType(), before.GetType()):
			return nil, refuse(dberr.Unsupported, "cannot alter type of a column used by a view or rule: view %s depends on %s; drop the view first", catalog.ViewName(readers[0]), of)
		}
	}
	return dropped, nil
}

// dropViewsOf drops the views of a namespace. Those of others that read something in it are dropped, too, or keep it.
func (t *transaction) dropViewsOf(namespaces []string, cascade bool) error {
	var own, others []*catalogv1.View
	for _, v := range t.model.sortedViews() {
		if slices.Contains(namespaces, v.GetNamespace()) {
			own = append(own, v)
			continue
		}
		if slices.ContainsFunc(v.GetSources(), func(s *catalogv1.ViewSource) bool {
			e := t.model.tables[s.GetId()]
			return e != nil && slices.Contains(namespaces, e.table.Namespace) || slices.Contains(namespaces, t.model.views[s.GetId()].GetNamespace())
		}) {
			others = append(others, v)
		}
	}
	if err := t.dropReaders("namespace "+namespaces[0], others, cascade); err != nil {
		return err
	}
	return t.dropReaders("", own, true)
}

// hasRoomForViews refuses definitions that every node would have in memory.
func (m *model) hasRoomForViews(c *catalogv1.Command) error {
	all := proto.Size(c)
	for _, v := range m.views {
		all += proto.Size(v)
	}
	if all > viewsBytesMax {
		return dberr.New(dberr.LimitExceeded, "the definitions of all views would have %d bytes, the limit is %d (viewsBytesMax): drop some", all, viewsBytesMax)
	}
	return nil
}

// restoreViews makes the views of a restore, whose tables are there now. A view among them is known by the id that it comes with until it has its own.
func (t *transaction) restoreViews(views []*catalogv1.View) error {
	ids := map[uint32]uint32{}
	for _, p := range views {
		former := p.GetId()
		for _, s := range p.GetSources() {
			s.Id = cmp.Or(ids[s.GetId()], s.GetId())
		}
		p.Id = t.nextTable()
		if err := putNumber(t.bucket(bucketMeta), keyNextTable, uint64(p.GetId())); err != nil {
			return err
		}
		ids[former] = p.GetId()
		if err := t.storeView(p); err != nil {
			return err
		}
	}
	return nil
}
