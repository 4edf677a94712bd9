// Package tabledef has the rules for the definitions of tables: what a valid one is, and what ALTER TABLE makes of one. It is given definitions and
// changes them; it knows no rows, no other tables and no storage. Every replica of the catalog applies these rules to the same commands and must
// come to the same result, so a change here is one of the log's format: give the command a field that says which rule it was made for.
package tabledef

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

const (
	// nameBytesMax bounds a name.
	nameBytesMax = 64
	// columnsMax bounds a table; PostgreSQL's limit, and far above what rows are made for.
	columnsMax = 1600
)

// reservedColumns cannot be declared.
var reservedColumns = map[string]bool{"_seq": true, "_deleted": true, "_id": true, "_row_id": true, "_rowid": true,
	"_key": true, "_updated": true, "_created": true, "_timestamp": true, "_version": true, "_hash": true}

func validName(name string) bool {
	if name == "" || len(name) > nameBytesMax || name[0] == '_' || name[0] >= '0' && name[0] <= '9' {
		return false
	}
	for _, c := range []byte(name) {
		if c != '_' && (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') {
			return false
		}
	}
	return true
}

// CheckName checks a name by the rules of its command: written is empty in those that older versions log, too.
func CheckName(what, name, written string) error {
	if written != "" {
		return checkWritten(what, name, written)
	}
	if validName(name) {
		return nil
	}
	return dberr.New(dberr.InvalidArgument, "%s name %q is not valid: up to %d letters, digits and underscores, starting with a letter", what, name, nameBytesMax)
}

// checkWritten checks a name that is kept as it was written, and its folded form.
func checkWritten(what, name, written string) error {
	err := catalog.CheckWrittenName(strings.ToLower(what), written)
	if what == "Column" {
		err = catalog.CheckWrittenColumn(written)
		if name == catalog.UserIDColumn { // no other version needs a rule: no name began with _
			return dberr.New(dberr.InvalidArgument, "Column name '%s' is reserved", name)
		}
	}
	if err != nil {
		return err
	}
	if catalog.FoldName(written) != name {
		return dberr.New(dberr.InvalidArgument, "%s name %q is not what %q is found by", what, name, written)
	}
	return nil
}

// Check checks what every table must have, new or restored, and fills in what was left open.
func Check(p *catalogv1.Table) error {
	if err := CheckName("Table", p.GetName(), p.GetWrittenName()); err != nil {
		return err
	}
	kind := catalog.TableKind(p.GetKind())
	if kind < catalog.UserTable || kind > catalog.StreamTable {
		return dberr.New(dberr.InvalidArgument, "Table %s.%s is of no known kind", p.GetNamespace(), p.GetName())
	}
	if p.GetOptions() == nil {
		p.Options = &catalogv1.TableOptions{}
	}
	if stream := kind == catalog.StreamTable; stream != (p.GetOptions().GetTtlSeconds() > 0) {
		return dberr.New(dberr.InvalidArgument, "a time to live is required for STREAM tables, and not allowed for other tables")
	}
	if kind == catalog.SharedTable && p.GetAccessLevel() == catalogv1.AccessLevel_ACCESS_LEVEL_UNSPECIFIED {
		p.AccessLevel = catalogv1.AccessLevel_ACCESS_LEVEL_PRIVATE
	}
	return checkColumns(p)
}

// CheckPartitions runs when the columns have their ids.
func CheckPartitions(p *catalogv1.Table) error {
	if err := partition.Check(catalog.TableFromProto(p)); err != nil {
		return err
	}
	return nil
}

func checkColumns(p *catalogv1.Table) error {
	if n := len(p.GetColumns()); n == 0 || n > columnsMax {
		return dberr.New(dberr.InvalidArgument, "Table %s.%s has %d columns, 1 to %d are possible", p.GetNamespace(), p.GetName(), n, columnsMax)
	}
	seen := map[string]bool{}
	key := false
	for _, c := range p.GetColumns() {
		name := catalog.FoldName(c.GetName())
		if hiddenKey := c.GetHidden() && c.GetPrimaryKey() && name == catalog.HiddenKeyColumn; !hiddenKey {
			if reservedColumns[name] {
				return dberr.New(dberr.InvalidArgument, "Column name '%s' is reserved", name)
			}
			if err := CheckName("Column", name, c.GetWrittenName()); err != nil {
				return err
			}
		}
		if seen[name] {
			return dberr.New(dberr.InvalidArgument, "Column '%s' is declared twice", name)
		}
		seen[name] = true
		c.Name = name
		if err := checkType(name, c.GetType()); err != nil {
			return err
		}
		if c.GetPrimaryKey() && c.GetType().GetKind() == catalogv1.TypeKind_TYPE_KIND_EMBEDDING {
			return dberr.New(dberr.InvalidArgument, "Column '%s' is an EMBEDDING and cannot be a key", name)
		}
		key = key || c.GetPrimaryKey()
	}
	if !key {
		return dberr.New(dberr.InvalidArgument, "Table %s.%s has no key column", p.GetNamespace(), p.GetName())
	}
	return nil
}

func checkType(column string, p *catalogv1.Type) error {
	t := catalog.TypeFromProto(p)
	if catalogv1.TypeKind(t.Kind) != p.GetKind() || t.Check() != nil {
		return dberr.New(dberr.InvalidArgument, "Column '%s' is of no known type", column)
	}
	return nil
}

// CheckRestored checks a definition that comes from a file.
func CheckRestored(p *catalogv1.Table) error {
	if err := CheckName("Namespace", p.GetNamespace(), p.GetWrittenNamespace()); err != nil {
		return err
	}
	if err := Check(p); err != nil {
		return err
	}
	if p.GetSchemaVersion() == 0 {
		return dberr.New(dberr.InvalidArgument, "Table %s.%s has no schema version", p.GetNamespace(), p.GetName())
	}
	seen := map[uint32]bool{}
	for _, col := range p.GetColumns() {
		if id := col.GetId(); id == 0 || id >= p.GetNextColumnId() || seen[id] {
			return dberr.New(dberr.InvalidArgument, "Column '%s' has the id %d: they are distinct, and below %d", col.GetName(), id, p.GetNextColumnId())
		}
		seen[col.GetId()] = true
	}
	for _, x := range p.GetIndexes() {
		if id := x.GetId(); id == 0 || id >= p.GetNextColumnId() || seen[id] {
			return dberr.New(dberr.InvalidArgument, "Index '%s' has the id %d: it is distinct from those of columns, and below %d", x.GetName(), id, p.GetNextColumnId())
		}
		seen[x.GetId()] = true
		if err := checkIndexName(x.GetName(), x.GetWrittenName()); err != nil {
			return err
		}
		if err := checkIndex(p, x); err != nil {
			return err
		}
	}
	for _, c := range p.GetChecks() {
		if id := c.GetId(); id == 0 || id >= p.GetNextColumnId() || seen[id] {
			return dberr.New(dberr.InvalidArgument, "Constraint '%s' has the id %d: it is distinct from those of columns, and below %d", c.GetName(), id, p.GetNextColumnId())
		}
		seen[c.GetId()] = true
	}
	if err := checkPolicies(p); err != nil {
		return err
	}
	if err := checkChecks(p); err != nil {
		return err
	}
	return CheckPartitions(p)
}

// Settle leaves out of a definition what only a job of this cluster could end. An index of a restored table is whole, as writing the rows makes its entries;
// for a UNIQUE one that was not, the rows may not be such that it can be.
func Settle(p *catalogv1.Table) {
	p.Indexes = slices.DeleteFunc(p.GetIndexes(), func(x *catalogv1.Index) bool { return x.GetUnique() && x.GetJob() != "" })
	for _, x := range p.GetIndexes() {
		x.Job = ""
	}
	p.Checks = slices.DeleteFunc(p.GetChecks(), func(c *catalogv1.Check) bool { return c.GetJob() != "" })
	for _, c := range p.GetColumns() {
		c.NotNullJob, c.NotNullType, c.NotNullAdded = "", nil, false
		c.BackfillJob, c.Backfill, c.BackfillExpression = "", 0, nil
	}
}

// EndJob makes of a definition what the end of a job does: the column that the job was for becomes NOT NULL, the constraint valid or the index ready, if the
// job is done; if not, the table is what it was before. What was dropped or made nullable meanwhile does not refer to the job any more: then nothing
// changes. removed is the id of an index that goes.
func EndJob(p *catalogv1.Table, job string, done bool) (changed bool, removed uint32) {
	for _, c := range p.GetColumns() {
		if c.GetBackfillJob() == job { // the column stays, also if some rows have no value
			c.BackfillJob, c.Backfill, c.BackfillExpression, changed = "", 0, nil, true
		}
	}
	if changed {
		return true, 0
	}
	for i, c := range p.GetColumns() {
		if c.GetNotNullJob() != job {
			continue
		}
		if done {
			c.NotNull = true
			if to := c.GetNotNullType(); to != nil && widens(catalog.TypeFromProto(c.GetType()), catalog.TypeFromProto(to)) {
				c.Type = to
			}
		} else if c.GetNotNullAdded() {
			p.Columns = slices.Delete(p.Columns, i, i+1)
		}
		c.NotNullJob, c.NotNullType, c.NotNullAdded = "", nil, false
		return true, 0
	}
	if i := slices.IndexFunc(p.GetChecks(), func(c *catalogv1.Check) bool { return c.GetJob() == job }); i >= 0 {
		if p.Checks[i].Job = ""; !done {
			p.Checks = slices.Delete(p.GetChecks(), i, i+1)
		}
		return true, 0
	}
	i := slices.IndexFunc(p.GetIndexes(), func(x *catalogv1.Index) bool { return x.GetJob() == job })
	if i < 0 {
		return false, 0
	}
	if done {
		p.Indexes[i].Job = ""
		return true, 0
	}
	removed = p.GetIndexes()[i].GetId()
	p.Indexes = slices.Delete(p.Indexes, i, i+1)
	return true, removed
}
