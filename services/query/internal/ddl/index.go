package ddl

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// indexOf binds the declaration of an index to its table.
func indexOf(t *catalog.Table, s *sqlfront.IndexDefinition) (catalog.Index, error) {
	x := catalog.Index{Name: s.Name, Unique: s.Unique}
	for _, c := range s.Columns {
		column, ok := t.Column(c.Name)
		if !ok {
			column, ok = catalog.SystemColumn(c.Name)
		}
		switch {
		case !ok:
			return x, dberr.New(dberr.ColumnNotFound, "%s has no column \"%s\" for an index", t.QualifiedName(), c.Name)
		case column.ID == catalog.DeletedColumnID || column.ID == catalog.UpdatedColumnID:
			return x, dberr.New(dberr.Unsupported, "column \"%s\" cannot be in an index: to order by it, use %s", column.Name, catalog.SeqColumn)
		}
		x.Columns = append(x.Columns, catalog.IndexColumn{ID: column.ID, Descending: c.Descending, NullsFirst: c.NullsFirst})
	}
	return x, nil
}

// CreateIndex executes CREATE INDEX in the given default namespace, and ALTER TABLE … ADD UNIQUE. It returns when the index is ready.
func (d *DDL) CreateIndex(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.CreateIndex) (string, error) {
	if s.Table.Namespace != "" {
		namespace = s.Table.Namespace
	}
	if systemtable.IsSystem(namespace) {
		return "", dberr.New(dberr.InvalidOperation, "%s.%s is a system table and has no indexes", namespace, s.Table.Name)
	}
	if s.IfTableExists && d.lacksTable(ctx, namespace, s.Table.Name) {
		return fmt.Sprintf("Table %s.%s does not exist", namespace, s.Table.Name), nil
	}
	return d.rebound(ctx, func(attempt int) (string, error) {
		state := d.Catalog.State()
		t, ok := state.Table(namespace, s.Table.Name)
		if !ok {
			return "", state.NoTable(namespace, s.Table.Name)
		}
		if err := d.mayAlter(ctx, id, t); err != nil {
			return "", err
		}
		if t.Kind == catalog.StreamTable {
			return "", dberr.New(dberr.Unsupported, "%s is a STREAM table, whose rows are few and in memory: it has no indexes", t.QualifiedName())
		}
		if _, x, there := state.Index(namespace, s.Name); there && s.IfNotExists {
			return "Index " + t.ShownNamespace() + "." + x.Name + " already exists (IF NOT EXISTS)", nil
		}
		x, err := indexOf(t, &s.IndexDefinition)
		if err != nil {
			return "", err
		}
		if x.Name == "" && s.Constraint {
			x.Name = constraintName(state, t, &x)
		}
		own := requestid.From(ctx).Derive(fmt.Appendf(nil, "create index, attempt %d", attempt))
		cmd := &catalogv1.AlterTable{Namespace: t.Namespace, Name: t.Name, TableId: t.ID, SchemaVersion: t.SchemaVersion,
			JobId: catalog.JobIndexPrefix + hex.EncodeToString(own[:jobDigits/2]), Change: &catalogv1.AlterTable_CreateIndex{CreateIndex: catalog.IndexToProto(&x)}}
		resp, err := d.apply(ctx, &catalogv1.Command{RequestId: own[:], Command: &catalogv1.Command_AlterTable{AlterTable: cmd}})
		if err != nil {
			return "", err
		}
		name, err := d.awaitIndex(ctx, resp.GetTable(), cmd.GetJobId())
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("Index %s.%s of %s created successfully", t.ShownNamespace(), name, t.QualifiedName()), nil
	})
}

// lacksTable reports whether no table or view has a name, not even one that another node has just created.
func (d *DDL) lacksTable(ctx context.Context, namespace, name string) bool {
	d.catchUp(ctx)
	_, table := d.Catalog.State().Table(namespace, name)
	_, view := d.Catalog.State().View(namespace, name)
	return !table && !view
}

// constraintName is what PostgreSQL calls a UNIQUE constraint without a name. CREATE INDEX leaves the name to the catalog, which has another rule for it.
func constraintName(state *catalogview.State, t *catalog.Table, x *catalog.Index) string {
	var columns []string
	for _, c := range x.Columns {
		if column, ok := t.AnyColumn(c.ID); ok {
			columns = append(columns, column.Name)
		}
	}
	return catalog.IndexName(t.ShownName(), columns, catalog.UniqueLabel, func(name string) bool {
		_, isTable := state.Table(t.Namespace, name)
		_, _, isIndex := state.Index(t.Namespace, name)
		return isTable || isIndex
	})
}

// awaitIndex waits for the job that builds an index, and returns the index's name.
func (d *DDL) awaitIndex(ctx context.Context, altered *catalogv1.Table, job string) (name string, err error) {
	at := slices.IndexFunc(altered.GetIndexes(), func(x *catalogv1.Index) bool { return x.GetJob() == job })
	if d.Catalog.IsDraft() { // the transaction's COMMIT makes the job, if there are rows to look at
		made := altered.GetIndexes()[len(altered.GetIndexes())-1]
		return cmp.Or(made.GetWrittenName(), made.GetName()), nil
	}
	if at < 0 {
		return "", dberr.New(dberr.Internal, "the catalog made no index for job %s", job)
	}
	made := altered.GetIndexes()[at]
	name = cmp.Or(made.GetWrittenName(), made.GetName())
	for {
		state := d.Catalog.State()
		t, ok := state.Tables[altered.GetId()]
		if !ok {
			return "", dberr.New(dberr.TableNotFound, "table %s.%s was dropped while the index was built", altered.GetNamespace(), altered.GetName())
		}
		at := slices.IndexFunc(t.Indexes, func(x catalog.Index) bool { return x.ID == made.GetId() })
		switch {
		case at < 0:
			return "", d.whyNoIndex(ctx, job, name)
		case t.Indexes[at].Ready():
			return t.Indexes[at].Name, nil
		}
		if err := d.Catalog.WaitVersion(ctx, state.Version+1); err != nil {
			return "", dberr.New(dberr.CodeOf(err), "job %s is still building the index '%s', which will be used once it is ready: %w", job, name, err)
		}
	}
}

// whyNoIndex says how a job ended that built no index.
func (d *DDL) whyNoIndex(ctx context.Context, id, name string) error {
	j, err := d.job(ctx, id)
	switch {
	case err != nil:
		return err
	case j == nil:
		return dberr.New(dberr.InvalidOperation, "the index '%s' was dropped meanwhile", name)
	case strings.Contains(j.GetError(), catalog.IndexNotUnique):
		return dberr.New(dberr.UniqueViolation, "%s", j.GetError())
	}
	return dberr.New(dberr.InvalidOperation, "index '%s' was not built, job %s is %s: %s", name, id, catalog.JobStatusName(j.GetStatus()), cmp.Or(j.GetError(), j.GetMessage()))
}

// DropIndex executes DROP INDEX in the given default namespace, and ALTER TABLE … DROP CONSTRAINT. Nothing is dropped when an index is missing.
func (d *DDL) DropIndex(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.DropIndex) (string, error) {
	if s.Table != nil {
		if in := cmp.Or(s.Table.Namespace, namespace); s.IfTableExists && d.lacksTable(ctx, in, s.Table.Name) {
			return fmt.Sprintf("Table %s.%s does not exist", in, s.Table.Name), nil
		}
		if text, err := d.dropCheck(ctx, id, cmp.Or(s.Table.Namespace, namespace), s.Table.Name, s.Indexes[0].Name); text != "" || err != nil {
			return text, err
		}
	}
	changes := make([]indexChange, len(s.Indexes))
	for i, name := range s.Indexes {
		changes[i] = indexChange{name: name, of: s.Table, ifExists: s.IfExists, done: "dropped successfully", command: func(name string) *catalogv1.AlterTable {
			return &catalogv1.AlterTable{Change: &catalogv1.AlterTable_DropIndex{DropIndex: name}}
		}}
		if name.Namespace == "" {
			changes[i].name.Namespace = namespace
		}
		if _, _, err := d.findIndex(ctx, id, &changes[i]); err != nil && !s.IfExists && len(changes) > 1 {
			if _, err := d.alteredBefore(ctx, &changes[i], err); err != nil {
				return "", err
			}
		}
	}
	done := make([]string, len(changes))
	for i := range changes {
		var err error
		if done[i], err = d.alterIndex(ctx, id, &changes[i]); err != nil {
			return "", err
		}
	}
	return strings.Join(done, ", "), nil
}

// RenameIndex executes ALTER INDEX … RENAME TO in the given default namespace.
func (d *DDL) RenameIndex(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.RenameIndex) (string, error) {
	c := indexChange{name: s.Index, ifExists: s.IfExists, done: "renamed to " + s.To, command: func(name string) *catalogv1.AlterTable {
		return &catalogv1.AlterTable{Change: &catalogv1.AlterTable_RenameIndex{RenameIndex: &catalogv1.RenameIndex{Name: name, To: catalog.FoldName(s.To),
			WrittenTo: catalog.WrittenName(s.To)}}}
	}}
	if c.name.Namespace == "" {
		c.name.Namespace = namespace
	}
	return d.alterIndex(ctx, id, &c)
}

// indexChange is a change of an index that is there.
type indexChange struct {
	name ast.Name
	// of is the table whose constraint it has to be, nil for any index.
	of       *ast.Name
	ifExists bool
	// command makes the change of an index by its folded name.
	command func(name string) *catalogv1.AlterTable
	done    string
}

// request is the id of an attempt, the same in a repeated request.
func (c *indexChange) request(ctx context.Context, attempt int) requestid.ID {
	return requestid.From(ctx).Derive(fmt.Appendf(nil, "index %s, attempt %d", c.name, attempt))
}

// alterIndex changes the table that has an index.
func (d *DDL) alterIndex(ctx context.Context, id catalog.Identity, c *indexChange) (string, error) {
	return d.rebound(ctx, func(attempt int) (string, error) {
		t, x, err := d.findIndex(ctx, id, c)
		if dberr.Is(err, dberr.NotFound) {
			if c.ifExists {
				return "Index " + c.name.String() + " does not exist", nil
			}
			return d.alteredBefore(ctx, c, err)
		}
		if err != nil {
			return "", err
		}
		cmd, own := c.command(catalog.FoldName(x.Name)), c.request(ctx, attempt)
		cmd.Namespace, cmd.Name, cmd.TableId, cmd.SchemaVersion = t.Namespace, t.Name, t.ID, t.SchemaVersion
		if _, err := d.apply(ctx, &catalogv1.Command{RequestId: own[:], Command: &catalogv1.Command_AlterTable{AlterTable: cmd}}); err != nil {
			return "", err
		}
		return fmt.Sprintf("Index %s.%s %s", t.ShownNamespace(), x.Name, c.done), nil
	})
}

// alteredBefore answers for an index that is not there. Perhaps this request itself has dropped or renamed it, and its answer was lost: the catalog knows.
func (d *DDL) alteredBefore(ctx context.Context, c *indexChange, missing error) (string, error) {
	if !dberr.Is(missing, dberr.NotFound) {
		return "", missing
	}
	own := c.request(ctx, 1)
	cmd := c.command(c.name.Name)
	cmd.Namespace, cmd.Name, cmd.TableId = c.name.Namespace, c.name.Name, math.MaxUint32 // no table has this id
	if _, err := d.apply(ctx, &catalogv1.Command{RequestId: own[:], Command: &catalogv1.Command_AlterTable{AlterTable: cmd}}); err != nil {
		return "", missing
	}
	return "Index " + c.name.String() + " " + c.done, nil
}

// findIndex finds an index that the caller may change. One that another node has just made is found, too.
func (d *DDL) findIndex(ctx context.Context, id catalog.Identity, c *indexChange) (t *catalog.Table, x *catalog.Index, err error) {
	err = d.Catalog.CatchUp(ctx, func() error {
		var ok bool
		t, x, ok = d.Catalog.State().Index(c.name.Namespace, c.name.Name)
		if !ok || c.of != nil && (!x.Unique || t.Name != c.of.Name) {
			return dberr.New(dberr.TableNotFound, "there is none")
		}
		return nil
	})
	_, table := d.Catalog.State().Table(c.name.Namespace, c.name.Name)
	switch {
	case err == nil:
		return t, x, d.mayAlter(ctx, id, t)
	case c.of != nil:
		err = dberr.New(dberr.NotFound, "constraint \"%s\" of relation \"%s.%s\" does not exist", c.name.Name, c.name.Namespace, c.of.Name)
	case table:
		err = dberr.New(dberr.InvalidOperation, "\"%s\" is a table, not an index", c.name)
	default:
		err = dberr.New(dberr.NotFound, "index \"%s\" does not exist", c.name)
	}
	return nil, nil, err
}
