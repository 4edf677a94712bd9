package ddl

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

const (
	// alterAttemptsMax bounds how often an ALTER TABLE is bound again because another one came before it.
	alterAttemptsMax = 12
	// alterWait bounds the wait for the other one. There is none to come when the refusal was remembered.
	alterWait = 200 * time.Millisecond
)

// AlterTable executes ALTER TABLE in the given default namespace. What the change may be is the catalog's to decide, where
// a repeated request finds the answer of the first: here is only decided who may make it.
func (d *DDL) AlterTable(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.AlterTable) (string, error) {
	if s.Table.Namespace != "" {
		namespace = s.Table.Namespace
	}
	if systemtable.IsSystem(namespace) {
		return "", dberr.New(dberr.InvalidOperation, "%s.%s is a system table and cannot be altered", namespace, s.Table.Name)
	}
	return d.rebound(ctx, func(attempt int) (string, error) { return d.alterOnce(ctx, id, namespace, s, attempt) })
}

// rebound makes a change of a table, and binds it again when another one came before it.
func (d *DDL) rebound(ctx context.Context, change func(attempt int) (string, error)) (string, error) {
	for attempt := 1; ; attempt++ {
		state := d.Catalog.State()
		text, err := change(attempt)
		if !dberr.Is(err, dberr.SchemaChanged) || attempt == alterAttemptsMax {
			return text, err
		}
		wait, cancel := context.WithTimeout(ctx, alterWait)
		_ = d.Catalog.WaitVersion(wait, state.Version+1) // the next attempt finds out
		cancel()
		if ctx.Err() != nil {
			return "", err
		}
	}
}

func (d *DDL) alterOnce(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.AlterTable, attempt int) (string, error) {
	t, ok := d.Catalog.State().Table(namespace, s.Table.Name)
	if v, is := d.Catalog.State().View(namespace, s.Table.Name); is {
		return "", dberr.New(dberr.InvalidOperation, "\"%s\" is not a table: it is a view, which ALTER VIEW changes", catalog.ViewName(v))
	}
	if !ok && s.IfExists {
		return fmt.Sprintf("Table %s.%s does not exist", namespace, s.Table.Name), nil
	}
	renamed := !ok && s.Changes[0].To != ""
	if renamed { // perhaps by the first attempt of this request, whose answer the catalog has; no table has this id
		t = &catalog.Table{ID: math.MaxUint32, Namespace: namespace, Name: s.Table.Name}
	} else if !ok {
		return "", d.Catalog.State().NoTable(namespace, s.Table.Name)
	}
	if err := d.mayAlter(ctx, id, t); err != nil && !renamed {
		return "", err
	}
	if err := d.mayAddChecks(id, t, s); err != nil {
		return "", err
	}
	changes, err := d.Changes(namespace, s)
	if err != nil {
		return "", err
	}
	cmd, asking, what, err := d.command(id, t, changes)
	if err != nil {
		return "", err
	}
	if cmd == nil {
		return fmt.Sprintf("Table %s unchanged: %s (version %d - no changes needed)", t.QualifiedName(), what, t.SchemaVersion), nil
	}
	// Attempts have ids of their own, the same in a repeated request: each is answered as it was.
	own := requestid.From(ctx).Derive(fmt.Appendf(nil, "alter table, attempt %d", attempt))
	if asking != nil {
		cmd.JobId = rowsJob(own, asking)
	}
	backfill := d.askForBackfill(cmd, own)
	resp, err := d.apply(ctx, &catalogv1.Command{RequestId: own[:], Command: &catalogv1.Command_AlterTable{AlterTable: cmd}})
	if err != nil {
		return "", err
	}
	version := resp.GetTable().GetSchemaVersion()
	if backfill != "" && !d.Catalog.IsDraft() { // the transaction's COMMIT makes the job
		if version, err = d.awaitBackfill(ctx, resp.GetTable(), backfill); err != nil {
			return "", err
		}
	}
	if asking != nil {
		waited, now, err := d.awaitRows(ctx, resp.GetTable(), asking)
		if err != nil && len(cmd.GetMore()) > 0 {
			err = dberr.New(dberr.CodeOf(err), "%w; the statement's other changes were applied", err)
		}
		if err != nil {
			return "", err
		}
		if waited {
			return fmt.Sprintf("Table %s altered successfully: %s (version %d)", t.QualifiedName(), what, now), nil
		}
	}
	if !resp.GetChanged() {
		return fmt.Sprintf("Table %s unchanged: %s (version %d - no changes needed)", t.QualifiedName(), what, version), nil
	}
	return fmt.Sprintf("Table %s altered successfully: %s (version %d)", t.QualifiedName(), what, version), nil
}

// command puts what a statement says into one command, and names it. The command is nil when nothing is left to do. asking is the change for which a job has
// to look at the rows: that makes a column NOT NULL, or adds a constraint.
func (d *DDL) command(id catalog.Identity, t *catalog.Table, changes []Change) (cmd, asking *catalogv1.AlterTable, what string, err error) {
	var parts []string
	add := func(one *catalogv1.AlterTable, text string, asks bool) error {
		parts = append(parts, text)
		if asks {
			if asking != nil {
				return dberr.New(dberr.Unsupported, "one statement can validate only one column or constraint: use a separate statement for each column that becomes NOT NULL, and for each CHECK")
			}
			asking = one
		}
		if cmd == nil {
			cmd = &catalogv1.AlterTable{Namespace: t.Namespace, Name: t.Name, TableId: t.ID, SchemaVersion: t.SchemaVersion, Change: one.GetChange()}
		} else {
			cmd.More = append(cmd.More, one)
		}
		return nil
	}
	next := t // with the columns and constraints that the statement has added and dropped so far
	for i := range changes {
		c := &changes[i]
		if text := needless(t, c); text != "" {
			parts = append(parts, text)
			continue
		}
		if _, there := t.Column(changedDefault(c)); changedDefault(c) != "" && !there && len(changes) > 1 {
			return nil, nil, "", dberr.New(dberr.ColumnNotFound, "Table %s has no column '%s': for a column that this statement adds, give the DEFAULT in ADD COLUMN",
				t.QualifiedName(), changedDefault(c))
		}
		if c.Storage != "" {
			if err := access.Can(id.Role, access.ManageStorages); err != nil {
				return nil, nil, "", err
			}
		}
		if err := d.checkUnused(t, &c.TableChange); err != nil {
			return nil, nil, "", err
		}
		if c.Add != nil || len(c.Checks) == 0 {
			one := &catalogv1.AlterTable{}
			text, err := d.change(one, id, t, c)
			if err != nil {
				return nil, nil, "", err
			}
			if !d.Catalog.Reads(catalog.FormatNames) {
				catalog.OlderChange(one)
			}
			if err := add(one, text, d.asksForNotNull(c)); err != nil {
				return nil, nil, "", err
			}
			next = withColumns(next, c)
		}
		for j := range c.Checks {
			changed := *next
			check, err := addCheck(d.Catalog.State(), &changed, &c.Checks[j])
			if err != nil {
				return nil, nil, "", err
			}
			next = &changed
			one := &catalogv1.AlterTable{Change: &catalogv1.AlterTable_AddCheck{AddCheck: catalog.CheckToProto(check)}}
			if err := add(one, "ADD CONSTRAINT "+check.Name, true); err != nil {
				return nil, nil, "", err
			}
		}
		cmd.Cascade = cmd.GetCascade() || d.cascades(c.Cascade)
	}
	return cmd, asking, strings.Join(parts, ", "), nil
}

// changedDefault is the column whose DEFAULT a change sets, else "".
func changedDefault(c *Change) string {
	if c.Default == nil || c.Default.Value == nil {
		return ""
	}
	return c.Default.Column
}

// needless names a change that IF [NOT] EXISTS makes none, else "".
func needless(t *catalog.Table, c *Change) string {
	if c.Forced {
		return "policies are always forced"
	}
	if !c.If {
		return ""
	}
	if c.Add != nil {
		if there, ok := t.Column(c.Add.Name); ok {
			return "column " + there.Name + " exists"
		}
		return ""
	}
	if _, ok := t.Column(c.Drop); !ok {
		return "column " + c.Drop + " does not exist"
	}
	return ""
}

// change puts one change into a command, and names it.
func (d *DDL) change(cmd *catalogv1.AlterTable, id catalog.Identity, t *catalog.Table, s *Change) (what string, err error) {
	switch {
	case s.Add != nil:
		c := *s.Add
		if err := checkColumn(t.Kind, &c); err != nil {
			return "", err
		}
		if c.Missing, err = d.missing(id, &c); err != nil {
			return "", err
		}
		cmd.Change = &catalogv1.AlterTable_AddColumn{AddColumn: catalog.ColumnToProto(&c)}
		return "ADD COLUMN " + c.Name + " " + c.TypeText(), nil
	case s.Drop != "":
		cmd.Change = &catalogv1.AlterTable_DropColumn{DropColumn: s.Drop}
		return "DROP COLUMN " + s.Drop, nil
	case s.Rename != nil:
		checks, err := renamedInChecks(t, s.Rename.Column, s.Rename.To)
		if err != nil {
			return "", err
		}
		cmd.Change = &catalogv1.AlterTable_RenameColumn{RenameColumn: &catalogv1.RenameColumn{Column: s.Rename.Column, To: catalog.FoldName(s.Rename.To),
			WrittenTo: catalog.WrittenName(s.Rename.To), Checks: checks}}
		return "RENAME COLUMN " + s.Rename.Column + " TO " + s.Rename.To, nil
	case s.To != "":
		cmd.Change = &catalogv1.AlterTable_RenameTable{RenameTable: &catalogv1.RenameTable{To: catalog.FoldName(s.To), WrittenTo: catalog.WrittenName(s.To)}}
		return "RENAME TO " + s.To, nil
	case s.Modify != nil:
		if err := checkNewType(d.Catalog.State(), t, s.Modify.Column, s.Retyped.Type); err != nil {
			return "", err
		}
		c := *s.Retyped
		c.WithTimeZone = false                                                                                       // a column keeps its own
		if now, ok := t.Column(s.Modify.Column); ok && c.Type.Kind == catalog.JSON && now.Type.Kind == c.Type.Kind { // the documents stay as they are
			c.Type = now.Type
		}
		cmd.Change = &catalogv1.AlterTable_ModifyColumn{ModifyColumn: &catalogv1.ModifyColumn{Column: s.Modify.Column,
			Type: catalog.ColumnTypeToProto(&c), NotNull: s.Modify.NotNull}}
		return "MODIFY COLUMN " + s.Modify.Column + " " + c.TypeText(), nil
	}
	return d.scope(t.Namespace).changeSetting(cmd, t, s)
}

func (in scope) changeSetting(cmd *catalogv1.AlterTable, t *catalog.Table, s *Change) (what string, err error) {
	switch {
	case s.NotNull != nil:
		cmd.Change = &catalogv1.AlterTable_SetNotNull{SetNotNull: &catalogv1.SetNotNull{Column: s.NotNull.Column, NotNull: s.NotNull.NotNull}}
		if s.NotNull.NotNull {
			return "ALTER COLUMN " + s.NotNull.Column + " SET NOT NULL", nil
		}
		return "ALTER COLUMN " + s.NotNull.Column + " DROP NOT NULL", nil
	case s.Default != nil:
		return in.changeDefault(cmd, t, s.Default)
	case s.Storage != "":
		cmd.Change = &catalogv1.AlterTable_SetStorage{SetStorage: s.Storage}
		return "SET STORAGE '" + s.Storage + "'", nil
	case s.RowSecurity != catalog.RowSecurityUnset:
		cmd.Change = &catalogv1.AlterTable_RowSecurity{RowSecurity: catalogv1.RowSecurity(s.RowSecurity)}
		return map[bool]string{true: "ENABLE", false: "DISABLE"}[s.RowSecurity == catalog.RowSecurityEnabled] + " ROW LEVEL SECURITY", nil
	}
	cmd.Change = &catalogv1.AlterTable_SetAccessLevel{SetAccessLevel: catalogv1.AccessLevel(s.Access)}
	return "SET ACCESS LEVEL " + strings.ToUpper(s.Access.String()), nil
}

// missing is what the rows there are show in a column that is added: its DEFAULT as of now. Generated ids have no value that all of them could
// show: see backfill.go.
func (d *DDL) missing(id catalog.Identity, c *catalog.Column) ([]byte, error) {
	var v datum.Datum
	switch c.Default.Kind {
	case catalog.DefaultLiteral:
		return c.Default.Literal, nil
	case catalog.DefaultNow:
		v = datum.Timestamp(d.Now().UnixMicro())
	case catalog.DefaultCurrentUser:
		v = datum.Text(id.UserID)
	case catalog.DefaultExpression:
		v, err := predicate.Default(c, &predicate.Env{NowUS: d.Now().UnixMicro(), UserID: id.UserID, Role: id.Role})
		if err != nil || v.IsNull() {
			return nil, err
		}
		return datum.Append(nil, v), nil
	default:
		return nil, nil
	}
	v, err := datum.Assign(v, c)
	return datum.Append(nil, v), err
}

// changeDefault reads the value as the column's type. A column that is not there is the catalog's to refuse: it may have
// been there for the first attempt of a repeated request.
func (in scope) changeDefault(cmd *catalogv1.AlterTable, t *catalog.Table, s *sqlfront.SetDefault) (what string, err error) {
	set := &catalogv1.SetDefault{Column: s.Column}
	cmd.Change = &catalogv1.AlterTable_SetDefault{SetDefault: set}
	if s.Value == nil {
		return "ALTER COLUMN " + s.Column + " DROP DEFAULT", nil
	}
	what = "ALTER COLUMN " + s.Column + " SET DEFAULT " + s.Value.Text
	c, ok := t.Column(s.Column)
	if !ok {
		return what, nil
	}
	now := *c
	if now.Default, err = in.columnDefault(c, s.Value); err != nil {
		return "", err
	}
	if err := checkColumn(t.Kind, &now); err != nil {
		return "", err
	}
	if now.Type != c.Type { // generated ids widen a new column, and would change an old one's type unasked
		return "", dberr.New(dberr.InvalidOperation, "column \"%s\" is %s: a generated id needs BIGINT, use MODIFY COLUMN first", c.Name, c.Type)
	}
	set.Default = catalog.ColumnToProto(&now).GetDefault()
	return what, nil
}
