package catalogstate

import (
	"encoding/json"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/tabledef"
)

// namespaceOptionsMax bounds the options of a namespace, which every node has in memory.
const namespaceOptionsMax = 16 << 10

// alterNamespace lays options over those that a namespace has.
func (t *transaction) alterNamespace(c *catalogv1.AlterNamespace) (*catalogv1.ApplyResponse, error) {
	name := catalog.FoldName(c.GetName())
	n := t.model.namespaces[name]
	if n == nil {
		return nil, refuse(dberr.NamespaceNotFound, "Namespace '%s' does not exist", name)
	}
	options, given := map[string]json.RawMessage{}, map[string]json.RawMessage{}
	if err := json.Unmarshal([]byte(c.GetOptions()), &given); err != nil {
		return nil, refuse(dberr.InvalidArgument, "the options of namespace '%s' are not a JSON object", name)
	}
	if n.GetOptions() != "" {
		if err := json.Unmarshal([]byte(n.GetOptions()), &options); err != nil {
			return nil, dberr.New(dberr.Corrupt, "read the options of namespace %s: %w", name, err)
		}
	}
	maps.Copy(options, given)
	maps.DeleteFunc(options, func(_ string, v json.RawMessage) bool { return string(v) == "null" })
	n = proto.CloneOf(n) // the former one is in other hands
	n.Options = ""
	if len(options) > 0 {
		raw, err := json.Marshal(options) // in order of the keys: the same on every replica
		if err != nil {
			return nil, refuse(dberr.InvalidArgument, "the options of namespace '%s': %s", name, err.Error())
		}
		n.Options = string(raw)
	}
	if err := checkOptionsSize(name, n.GetOptions()); err != nil {
		return nil, err
	}
	if n.GetOptions() == t.model.namespaces[name].GetOptions() {
		return unchanged()
	}
	return changed(), t.addNamespace(n)
}

func checkOptionsSize(namespace, options string) error {
	if len(options) > namespaceOptionsMax {
		return refuse(dberr.LimitExceeded, "the options of namespace '%s' would have %d bytes, the limit is %d (namespaceOptionsMax)", namespace, len(options), namespaceOptionsMax)
	}
	return nil
}

// reservedNamespaces cannot be created.
var reservedNamespaces = map[string]bool{"system": true, "sys": true, "root": true, "kalamdb": true, "kalam": true,
	"main": true, "default": true, "sql": true, "admin": true, "internal": true, "information_schema": true,
	"pg_catalog": true, "datafusion": true}

func (t *transaction) createNamespace(c *catalogv1.CreateNamespace) (*catalogv1.ApplyResponse, error) {
	name := catalog.FoldName(c.GetName())
	database := t.model.databaseOfPublic(name)
	if database.GetPublicDropped() {
		return changed(), t.setPublicDropped(database, false)
	}
	if database != nil || t.model.namespaces[name] != nil {
		if c.GetIfNotExists() {
			return unchanged()
		}
		return nil, refuse(dberr.AlreadyExists, "Namespace '%s' already exists", name)
	}
	if reservedNamespaces[name] {
		return nil, refuse(dberr.InvalidArgument, "Namespace name '%s' is reserved", name)
	}
	if err := tabledef.CheckName("Namespace", name, c.GetWrittenName()); err != nil {
		return nil, refusal(err)
	}
	if err := checkOptionsSize(name, c.GetOptions()); err != nil {
		return nil, err
	}
	n := &catalogv1.Namespace{Name: name, WrittenName: c.GetWrittenName(), CreatedAtUs: t.now, CreatedBy: c.GetCreatedBy(),
		Options: c.GetOptions(), Database: c.GetDatabase()}
	if err := placeNamespace(t.model.namespaces, n); err != nil {
		return nil, err
	}
	return changed(), t.addNamespace(n)
}

func (t *transaction) addNamespace(n *catalogv1.Namespace) error {
	t.edit().namespaces[n.GetName()] = n
	t.emit(&catalogv1.WatchResponse{Event: &catalogv1.WatchResponse_NamespaceCreated{NamespaceCreated: n}})
	return putMessage(t.bucket(bucketNamespaces), []byte(n.GetName()), n)
}

// dropNamespace drops a namespace, a database with its schemas, or the contents of a database's schema public.
func (t *transaction) dropNamespace(c *catalogv1.DropNamespace) (*catalogv1.ApplyResponse, error) {
	name := catalog.FoldName(c.GetName())
	if database := t.model.databaseOfPublic(name); database != nil && !database.GetPublicDropped() {
		if err := t.dropContents([]string{database.GetName()}, c.GetCascade()); err != nil {
			return nil, err
		}
		return changed(), t.setPublicDropped(database, true)
	}
	if t.model.namespaces[name] == nil {
		if c.GetIfExists() {
			return unchanged()
		}
		return nil, refuse(dberr.NamespaceNotFound, "Namespace '%s' does not exist", name)
	}
	if name == catalog.DefaultNamespace {
		return nil, refuse(dberr.InvalidOperation, "Namespace '%s' cannot be dropped", name)
	}
	names := t.model.withSchemas(name)
	if err := t.dropContents(names, c.GetCascade()); err != nil {
		return nil, err
	}
	for _, name := range slices.Backward(names) { // a database after its schemas
		delete(t.edit().namespaces, name)
		t.emit(&catalogv1.WatchResponse{Event: &catalogv1.WatchResponse_NamespaceDropped{NamespaceDropped: name}})
		if err := t.bucket(bucketNamespaces).Delete([]byte(name)); err != nil {
			return nil, err
		}
	}
	return changed(), nil
}

// dropContents empties namespaces whose objects may depend on each other.
func (t *transaction) dropContents(names []string, cascade bool) error {
	for _, name := range names {
		if err := t.eachTypeOf(name, func(p *catalogv1.EnumType) error { return t.model.checkUnused(p, names...) }); err != nil {
			return err
		}
	}
	if err := t.dropViewsOf(names, cascade); err != nil {
		return err
	}
	var tables []*entry
	for _, e := range t.model.tables {
		if slices.Contains(names, e.table.Namespace) {
			tables = append(tables, e)
		}
	}
	slices.SortFunc(tables, func(a, b *entry) int { return int(a.table.ID) - int(b.table.ID) }) // the same on every replica
	for _, e := range tables {
		if err := t.removeTable(e); err != nil {
			return err
		}
	}
	for _, name := range names {
		if err := t.eachTypeOf(name, t.removeType); err != nil {
			return err
		}
		if err := t.dropTopicsOf(name); err != nil {
			return err
		}
	}
	return nil
}
