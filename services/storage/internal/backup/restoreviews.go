package backup

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// restoredView is the first of the ids that views have until they get their own: no table has one so high.
const restoredView = 1 << 31

// views are the views to restore, with the ids that the tables have here, and what is to be said of them. They have no rows, so they are made with the
// command that ends the restore.
func (r *restoringBackup) views() (views []*catalogv1.View, note string, err error) {
	all, err := r.d.DecodeViews()
	if err != nil {
		return nil, "", err
	}
	cluster, _ := r.node.Catalog.Cluster()
	ids := map[uint32]uint32{} // in the backup → here
	for id, t := range r.tables {
		ids[id] = t.ID
	}
	skipped, taken, missing := 0, 0, 0
	for _, v := range all {
		name, asked := r.named(v.GetNamespace())
		if !asked {
			continue
		}
		if there := r.viewNamed(name, v.GetName()); there != nil && r.params.IfNotExists {
			ids[v.GetId()] = there.GetId()
			skipped++
			continue
		}
		if r.params.IfNotExists && r.tableNamed(name, v.GetName()) != nil {
			taken++
			continue
		}
		if !r.readable(v, ids, cluster == r.d.ClusterID) || r.types.linkView(v) != nil {
			missing++
			continue
		}
		id := restoredView + uint32(len(views))
		ids[v.GetId()], v.Id = id, id
		if v.GetNamespace() != name {
			v.Namespace, v.WrittenNamespace = name, r.written(name)
		}
		views = append(views, v)
	}
	if len(views) > 0 {
		note = fmt.Sprintf(", and %d views", len(views))
	}
	if skipped > 0 {
		note += fmt.Sprintf(" (%d views exist and were left as they are)", skipped)
	}
	if taken > 0 {
		note += fmt.Sprintf(" (%d views are missing, as tables with the same names exist)", taken)
	}
	if missing > 0 {
		note += fmt.Sprintf(" (%d views are missing, as the relations they read do not exist: use CREATE VIEW)", missing)
	}
	return views, note, nil
}

// readable gives what a view reads the ids that it has here, and reports whether all of it is here. What is not restored may have been here before.
func (r *restoringBackup) readable(v *catalogv1.View, ids map[uint32]uint32, sameCluster bool) bool {
	for _, s := range v.GetSources() {
		if id, restored := ids[s.GetId()]; restored {
			s.Id = id
			continue
		}
		if !r.findSource(s, sameCluster) {
			return false
		}
	}
	return true
}

// findSource looks for a table or view that is not in the backup: by its id in the cluster that made the backup, else by its name.
func (r *restoringBackup) findSource(s *catalogv1.ViewSource, sameCluster bool) bool {
	if t, there := r.node.Catalog.Table(s.GetId()); there && sameCluster {
		return !slices.ContainsFunc(s.GetColumnIds(), func(id uint32) bool {
			_, kept := t.AnyColumn(id)
			return !kept
		})
	}
	if sameCluster && slices.ContainsFunc(r.node.Catalog.Views(), func(v *catalogv1.View) bool { return v.GetId() == s.GetId() }) {
		return true
	}
	s.Id = cmp.Or(r.tableNamed(s.GetNamespace(), s.GetName()).GetId(), r.viewNamed(s.GetNamespace(), s.GetName()).GetId())
	s.ColumnIds = nil // its columns may have other ids
	return s.GetId() != 0
}

func (r *restoringBackup) tableNamed(namespace, name string) *catalogv1.Table {
	_, tables := r.node.Catalog.Entries(namespace)
	if i := slices.IndexFunc(tables, func(t *catalogv1.Table) bool { return t.GetName() == name }); i >= 0 {
		return tables[i]
	}
	return nil
}

func (r *restoringBackup) viewNamed(namespace, name string) *catalogv1.View {
	for _, v := range r.node.Catalog.Views() {
		if v.GetNamespace() == namespace && v.GetName() == name {
			return v
		}
	}
	return nil
}

// checkViews refuses a restore of views that exist.
func (r *restoringBackup) checkViews() error {
	views, err := r.d.DecodeViews()
	for _, v := range views {
		if name, asked := r.named(v.GetNamespace()); asked && r.viewNamed(name, v.GetName()) != nil {
			return dberr.New(dberr.AlreadyExists, "View %s.%s already exists: restore under another name (AS …), or use IF NOT EXISTS to restore only missing objects", name, v.GetName())
		}
	}
	return err
}
