package statement

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/audit"
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/account"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ddl"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
	"github.com/kalamdb/kalamdb-go/services/query/internal/transaction"
)

// definition is a statement that is not about rows, but about tables, accounts, jobs, storages and the like: the right that it needs, and what runs
// it. A new one is a type with its grammar in package sqlfront, a line in command or in list, and the function that this line names.
type definition struct {
	right access.Action
	// check is asked instead of right where that depends on more than the kind of the statement.
	check func(ctx context.Context, c call) error
	// One of text and rows answers.
	text func(ctx context.Context, c *call) (string, error)
	rows func(ctx context.Context, c *call) (*systemtable.Stream, error)
}

// definition finds what runs a statement; nil when it is about rows or for the executor itself.
func (e *Executor) definition(s sqlfront.Statement) *definition {
	if d := e.command(s); d != nil {
		return d
	}
	return e.list(s)
}

func (d *definition) allowed(ctx context.Context, c call) error {
	if d.check != nil {
		return d.check(ctx, c)
	}
	return access.Can(c.id.Role, d.right)
}

// command has the statements that change something and answer with a text.
func (e *Executor) command(s sqlfront.Statement) *definition {
	switch s := s.(type) {
	case *sqlfront.CreateNamespace:
		return does(access.ManageNamespaces, e.DDL.CreateNamespace, s)
	case *sqlfront.CreateDatabase:
		return does(access.ManageNamespaces, e.DDL.CreateDatabase, s)
	case *sqlfront.DropDatabase:
		return doesIn(access.ManageNamespaces, e.DDL.DropDatabase, s)
	case *sqlfront.AlterNamespace:
		return does(access.ManageNamespaces, e.DDL.AlterNamespace, s)
	case *sqlfront.DropNamespace:
		return does(access.ManageNamespaces, e.DDL.DropNamespace, s)
	case *sqlfront.CreateTable:
		return doesIn(access.CreateUserTable, e.DDL.CreateTable, s).checkedBy(func(_ context.Context, c call) error { return checkCreate(c, s) })
	case *sqlfront.AlterTable:
		return (&definition{text: func(ctx context.Context, c *call) (string, error) { return e.alterTable(ctx, c, s) }}).
			checkedBy(func(_ context.Context, c call) error { return e.checkAlter(c, s.Table) })
	case *sqlfront.DropTable:
		return doesIn(access.DropTable, e.DDL.DropTable, s)
	case *sqlfront.CreateIndex:
		return (&definition{text: func(ctx context.Context, c *call) (string, error) { return e.createIndex(ctx, c, s) }}).
			checkedBy(func(_ context.Context, c call) error { return e.checkAlter(c, s.Table) })
	case *sqlfront.DropIndex: // whose table it is, is looked up when it runs
		return doesIn(access.AlterTable, e.DDL.DropIndex, s)
	case *sqlfront.RenameIndex:
		return doesIn(access.AlterTable, e.DDL.RenameIndex, s)
	case *sqlfront.CreatePolicy:
		return doesIn(access.AlterTable, e.DDL.CreatePolicy, s).checkedBy(func(_ context.Context, c call) error { return e.checkAlter(c, s.On) })
	case *sqlfront.AlterPolicy:
		return doesIn(access.AlterTable, e.DDL.AlterPolicy, s).checkedBy(func(_ context.Context, c call) error { return e.checkAlter(c, s.On) })
	case *sqlfront.DropPolicy:
		return doesIn(access.AlterTable, e.DDL.DropPolicy, s).checkedBy(func(_ context.Context, c call) error { return e.checkAlter(c, s.On) })
	case *sqlfront.CreateView:
		return &definition{right: access.ManageViews, text: func(ctx context.Context, c *call) (string, error) { return e.createView(ctx, c, s) }}
	case *sqlfront.AlterView:
		return doesIn(access.ManageViews, e.DDL.AlterView, s)
	case *sqlfront.DropView:
		return doesIn(access.ManageViews, e.DDL.DropView, s)
	case *sqlfront.CreateEnum:
		return doesIn(access.ManageTypes, e.DDL.CreateEnum, s)
	case *sqlfront.AddEnumValue:
		return doesIn(access.ManageTypes, e.DDL.AddEnumValue, s)
	case *sqlfront.RenameEnumValue:
		return doesIn(access.ManageTypes, e.DDL.RenameEnumValue, s)
	case *sqlfront.RenameType:
		return doesIn(access.ManageTypes, e.DDL.RenameType, s)
	case *sqlfront.DropType:
		return doesIn(access.ManageTypes, e.DDL.DropType, s)
	}
	return e.serverCommand(s)
}

// serverCommand is command for topics, storages, accounts and jobs.
func (e *Executor) serverCommand(s sqlfront.Statement) *definition {
	switch s := s.(type) {
	case *sqlfront.CreateTopic:
		return doesIn(access.ManageTopics, e.DDL.CreateTopic, s)
	case *sqlfront.AlterTopic:
		return doesIn(access.ManageTopics, e.DDL.AlterTopic, s)
	case *sqlfront.GrantTopic:
		return doesIn(access.ManageTopics, e.DDL.GrantTopic, s)
	case *sqlfront.DropTopic:
		return doesIn(access.ManageTopics, e.DDL.DropTopic, s)
	case *sqlfront.ClearTopic:
		return doesIn(access.ManageTopics, e.Topics.Clear, s)
	case *sqlfront.ResetGroup:
		return doesIn(access.ConsumeTopics, e.Topics.Reset, s)
	case *sqlfront.CreateStorage:
		return does(access.ManageStorages, e.DDL.CreateStorage, s)
	case *sqlfront.AlterStorage:
		return does(access.ManageStorages, e.DDL.AlterStorage, s)
	case *sqlfront.DropStorage:
		return does(access.ManageStorages, e.DDL.DropStorage, s)
	case *sqlfront.CreateUser:
		return does(access.ManageUsers, e.createUser, s).checkedBy(func(_ context.Context, c call) error { return account.MayCreate(c.id, s) })
	case *sqlfront.AlterUser:
		return does(access.ManageUsers, e.Accounts.Alter, s).checkedBy(func(ctx context.Context, c call) error { return e.checkAlterUser(ctx, c, s) })
	case *sqlfront.DropUser:
		return does(access.ManageUsers, e.Accounts.Drop, s)
	case *sqlfront.EraseUser:
		return does(access.ManageUsers, e.eraseUser, s)
	case *sqlfront.Flush:
		return doesIn(access.FlushTables, e.Jobs.Flush, s)
	case *sqlfront.Compact:
		return doesIn(access.FlushTables, e.Jobs.Compact, s)
	case *sqlfront.Backup:
		return does(access.ManageBackups, e.Jobs.Backup, s)
	case *sqlfront.Restore:
		return does(access.ManageBackups, e.Jobs.Restore, s)
	case *sqlfront.RestoreUserRows:
		return does(access.ManageBackups, e.Jobs.RestoreUser, s)
	case *sqlfront.KillJob:
		return does(access.KillJob, e.Jobs.Kill, s)
	case *sqlfront.KillLiveQuery:
		return does(access.KillLiveQuery, e.kill, s)
	}
	return nil
}

// list has the statements that answer with rows.
func (e *Executor) list(s sqlfront.Statement) *definition {
	type run = func(ctx context.Context, c *call) (*systemtable.Stream, error)
	rows := func(right access.Action, run run) *definition { return &definition{right: right, rows: run} }
	all := func(right access.Action, run func(catalog.Identity) (*systemtable.Stream, error)) *definition {
		return rows(right, func(_ context.Context, c *call) (*systemtable.Stream, error) { return run(c.id) })
	}
	l := e.Listings
	switch s := s.(type) {
	case *sqlfront.ShowNamespaces:
		return all(access.ShowCatalog, l.Namespaces)
	case *sqlfront.ShowStorages:
		return all(access.ShowCatalog, e.DDL.ShowStorages)
	case *sqlfront.ShowTopics:
		return all(access.ConsumeTopics, l.Topics)
	case *sqlfront.ShowUsers:
		return all(access.ShowUsers, l.Users)
	case *sqlfront.ShowJobs:
		return all(access.ReadSystemTables, l.Jobs)
	case *sqlfront.ShowLiveQueries:
		return all(access.ReadSystemTables, l.LiveQueries)
	case *sqlfront.ShowManifest:
		return all(access.ReadSystemTables, l.Manifest)
	case *sqlfront.ShowTables:
		return rows(access.ShowCatalog, func(_ context.Context, c *call) (*systemtable.Stream, error) { return l.ShowTables(c.id, s.In) })
	case *sqlfront.ShowIndexes:
		return rows(access.ShowCatalog, func(_ context.Context, c *call) (*systemtable.Stream, error) {
			return l.ShowIndexes(c.id, qualify(*c, s.Table), s.Table.Name)
		})
	case *sqlfront.ShowPolicies:
		return rows(access.ShowCatalog, func(_ context.Context, c *call) (*systemtable.Stream, error) {
			return l.ShowPolicies(c.id, qualify(*c, s.On), s.On.Name)
		})
	case *sqlfront.Describe:
		return rows(access.ShowCatalog, func(ctx context.Context, c *call) (*systemtable.Stream, error) {
			return l.Describe(ctx, c.id, qualify(*c, s.Table), s.Table.Name, s.History)
		})
	case *sqlfront.ShowStats:
		return rows(access.ShowCatalog, func(ctx context.Context, c *call) (*systemtable.Stream, error) {
			return l.Stats(ctx, c.id, qualify(*c, s.Table), s.Table.Name)
		})
	case *sqlfront.CheckStorage:
		return rows(access.ManageStorages, func(_ context.Context, c *call) (*systemtable.Stream, error) { return e.DDL.CheckStorage(c.id, s) })
	case *sqlfront.ShowReceipt:
		return rows(access.ReadSystemTables, func(ctx context.Context, c *call) (*systemtable.Stream, error) { return l.Receipt(ctx, c.id, s.ID) })
	case *sqlfront.ShowBackup:
		return rows(access.ManageBackups, func(ctx context.Context, c *call) (*systemtable.Stream, error) { return l.Backup(ctx, c.id, s.Path) })
	case *sqlfront.ShowBackups:
		return rows(access.ManageBackups, func(ctx context.Context, c *call) (*systemtable.Stream, error) {
			return l.Backups(ctx, c.id, s.Namespace)
		})
	case *sqlfront.Export:
		return rows(access.UseOwnRows, func(_ context.Context, c *call) (*systemtable.Stream, error) { return l.Export(c.id, e.Now()) })
	case *sqlfront.Cluster:
		return rows(access.ManageCluster, func(_ context.Context, c *call) (*systemtable.Stream, error) { return e.Cluster.Run(c.id, s) })
	}
	return nil
}

// does is a statement that f executes.
func does[S any](right access.Action, f func(context.Context, catalog.Identity, S) (string, error), s S) *definition {
	return &definition{right: right, text: func(ctx context.Context, c *call) (string, error) { return f(ctx, c.id, s) }}
}

// doesIn is does for statements that name things in a default namespace.
func doesIn[S any](right access.Action, f func(context.Context, catalog.Identity, string, S) (string, error), s S) *definition {
	return &definition{right: right, text: func(ctx context.Context, c *call) (string, error) { return f(ctx, c.id, c.namespace, s) }}
}

func (d *definition) checkedBy(check func(ctx context.Context, c call) error) *definition {
	d.check = check
	return d
}

func checkCreate(c call, s *sqlfront.CreateTable) error {
	if s.Kind == 0 {
		return access.Can(c.id.Role, access.CreateUserTable)
	}
	return access.Create(c.id.Role, s.Kind, s.Options.StorageID)
}

func (e *Executor) checkAlter(c call, name ast.Name) error {
	if t, ok := e.Catalog.State().Table(qualify(c, name), name.Name); ok {
		return access.Alter(c.id, t)
	}
	return access.Can(c.id.Role, access.AlterTable)
}

// checkAlterUser lets users change their own account.
func (e *Executor) checkAlterUser(ctx context.Context, c call, s *sqlfront.AlterUser) error {
	if user, err := account.Named(ctx, e.Catalog, s.User, s.Quoted); err != nil || user == c.id.UserID {
		return cmp.Or(err, access.Can(c.id.Role, access.UseOwnRows))
	}
	return access.Can(c.id.Role, access.ManageUsers)
}

func (e *Executor) createView(ctx context.Context, c *call, s *sqlfront.CreateView) (string, error) {
	v, err := e.Runner.View(ctx, c.env(), s)
	if err != nil {
		return "", err
	}
	return e.DDL.CreateView(ctx, c.id, c.namespace, s, v)
}

func (e *Executor) kill(ctx context.Context, id catalog.Identity, s *sqlfront.KillLiveQuery) (string, error) {
	if err := access.Can(id.Role, access.KillLiveQuery); err != nil {
		return "", err
	}
	if err := e.Live.KillLiveQuery(ctx, s.ID); err != nil {
		return "", err
	}
	return "Live query " + s.ID + " killed", nil
}

// Definitions within transactions (ADR 0017). They wait in a view of the catalog that only the transaction's statements have. COMMIT makes them, as one
// command of the catalog, and then writes the rows.

// defines reports whether a statement is a definition that a transaction may hold.
func defines(s sqlfront.Statement) bool {
	switch s.(type) {
	case *sqlfront.CreateNamespace, *sqlfront.AlterNamespace, *sqlfront.DropNamespace, *sqlfront.CreateTable, *sqlfront.AlterTable, *sqlfront.DropTable,
		*sqlfront.CreateIndex, *sqlfront.DropIndex, *sqlfront.RenameIndex, *sqlfront.CreatePolicy, *sqlfront.AlterPolicy, *sqlfront.DropPolicy,
		*sqlfront.CreateTopic, *sqlfront.AlterTopic, *sqlfront.GrantTopic, *sqlfront.DropTopic, *sqlfront.CreateView, *sqlfront.AlterView, *sqlfront.DropView,
		*sqlfront.CreateEnum, *sqlfront.AddEnumValue, *sqlfront.RenameEnumValue, *sqlfront.RenameType, *sqlfront.DropType:
		return true
	}
	return false
}

// on is what runs the next statement: it sees what those before it have defined.
func (t *openTransaction) on(e *Executor) *Executor {
	if t.defining == nil {
		return e
	}
	t.defining.Catalog.Refresh()
	return t.defining
}

// runWithin runs a statement of a transaction.
func (e *Executor) runWithin(ctx context.Context, c *call, s sqlfront.Statement) (*queryv1.StatementResult, error) {
	t := c.transaction
	if defines(s) && t.defining == nil {
		var err error
		if t.defining, err = e.Within(e.Catalog.Draft(t.id[:])); err != nil {
			return nil, err
		}
	}
	on := t.on(e)
	if !defines(s) {
		return on.run(ctx, c, s)
	}
	first, uses := on.Catalog.FirstMade(), t.Wrote(on.Catalog.Made)
	result, err := on.run(ctx, c, s)
	if err == nil && uses && on.Catalog.FirstMade() != first {
		err = dberr.New(dberr.Conflict, "another table was created meanwhile: nothing was done, begin the transaction again")
	}
	if err == nil {
		err = t.Follow(on.Catalog.State().Tables, false)
	}
	return result, err
}

// defined is the number of definitions.
func (t *openTransaction) defined() int {
	if t.defining == nil {
		return 0
	}
	return t.defining.Catalog.Defined()
}

// definedRecord is the record of a definition, and how many definitions there were with it.
type definedRecord struct {
	audit.Record
	defined int
}

// undefine forgets all definitions but the first n.
func (t *openTransaction) undefine(n int) error {
	if t.defined() == n {
		return nil
	}
	t.defining.Catalog.Back(n)
	t.records = slices.DeleteFunc(t.records, func(r definedRecord) bool { return r.defined > n })
	t.restructured = slices.DeleteFunc(t.restructured, func(r restructuring) bool { return r.after >= n })
	return t.Follow(t.defining.Catalog.State().Tables, true)
}

// commitDefined commits a transaction with definitions. What can be refused is refused before them: rows in the way of the transaction's, and reads that are
// outdated. Something may still come in between the two steps; then the definitions are undone, if they can be.
func (t *openTransaction) commitDefined(ctx context.Context, tx *transaction.Transaction, returnRows bool) (*storagev1.WriteResponse, bool, error) {
	e, draft := t.defining, t.defining.Catalog
	if err := e.Writer.Check(ctx, tx); err != nil {
		return nil, false, err
	}
	if t.defined() == 0 { // they were undone by ROLLBACK TO
		return e.Writer.Commit(ctx, tx, returnRows)
	}
	var records []audit.Record
	for _, r := range t.records {
		records = append(records, r.Record)
	}
	before := draft.Base().State().Namespaces
	waits := e.Audit.Wait(records...)
	made, err := draft.Define(audit.NewContext(ctx, waits), e.Now().UnixMicro(), tx.Wrote(draft.Made))
	if err != nil {
		return nil, false, err
	}
	if !waits.Stored {
		t.audit(nil)
	}
	tx.Depends(made.GetVersion())
	resp, remembered := tx.Answered(&storagev1.WriteResponse{}), false
	if tx.Writes() || tx.Acknowledges() {
		if resp, remembered, err = e.Writer.Commit(ctx, tx, returnRows); err != nil {
			t.audit(err)
			return nil, false, t.withoutRows(ctx, err, before)
		}
	}
	last := map[uint32]*catalogv1.Table{}
	for _, change := range draft.Changes() {
		if p := change.GetTableChanged(); p != nil {
			last[p.GetId()] = p
		}
	}
	base := &ddl.DDL{Catalog: draft.Base(), Now: e.Now}
	for id, p := range last {
		if _, there := base.Catalog.State().Tables[id]; !there || draft.Made(id) {
			continue // dropped, or made without rows that a job would look at
		}
		if err := base.Await(ctx, p); err != nil {
			return nil, false, dberr.New(dberr.ResultLost, "the transaction is committed, but this step failed: %w", err)
		}
	}
	return resp, remembered, nil
}

// audit notes what became of the definitions.
func (t *openTransaction) audit(err error) {
	for _, r := range t.records {
		t.defining.Audit.Add(r.With(err))
	}
}

// withoutRows ends a transaction whose definitions are made and whose rows were refused. before are the namespaces
// from before it: one that it has only altered is not dropped.
func (t *openTransaction) withoutRows(ctx context.Context, refused error, before map[string]catalogview.Namespace) error {
	switch dberr.CodeOf(refused) {
	case dberr.Timeout, dberr.Canceled, dberr.Unavailable, dberr.Internal, dberr.NotLeader:
		return dberr.New(dberr.ResultLost, "the transaction's DDL is committed, but whether its rows were written is unknown: %w", refused)
	}
	draft := t.defining.Catalog
	undo := &catalogv1.Define{}
	for _, change := range slices.Backward(draft.Changes()) {
		table, topic, namespace, view := change.GetTableChanged(), change.GetTopicChanged(), change.GetNamespaceCreated(), change.GetViewChanged()
		switch {
		case view != nil && view.GetId() >= draft.FirstMade():
			undo.Commands = append(undo.Commands, &catalogv1.Command{Command: &catalogv1.Command_DropView{
				DropView: &catalogv1.DropView{Namespace: view.GetNamespace(), Name: view.GetName(), IfExists: true}}})
		case table != nil && draft.Made(table.GetId()):
			undo.Commands = append(undo.Commands, &catalogv1.Command{Command: &catalogv1.Command_DropTable{
				DropTable: &catalogv1.DropTable{Namespace: table.GetNamespace(), Name: table.GetName(), IfExists: true}}})
		case topic != nil && draft.MadeTopic(topic):
			undo.Commands = append(undo.Commands, &catalogv1.Command{Command: &catalogv1.Command_DropTopic{
				DropTopic: &catalogv1.DropTopic{Namespace: topic.GetNamespace(), Name: topic.GetName(), IfExists: true}}})
		case change.GetTypeChanged().GetId() >= draft.FirstMade():
			undo.Commands = append(undo.Commands, &catalogv1.Command{Command: &catalogv1.Command_DropType{
				DropType: &catalogv1.DropType{Types: []*catalogv1.EnumType{change.GetTypeChanged()}, IfExists: true}}})
		case namespace != nil && before[namespace.GetName()].Name == "":
			undo.Commands = append(undo.Commands, &catalogv1.Command{Command: &catalogv1.Command_DropNamespace{
				DropNamespace: &catalogv1.DropNamespace{Name: namespace.GetName(), IfExists: true}}})
		default:
			return dberr.New(dberr.ResultLost, "the transaction's DDL is committed, but its rows were not written: %w", refused)
		}
	}
	if _, err := draft.Base().Apply(context.WithoutCancel(ctx), &catalogv1.Command{TimeUs: t.defining.Now().UnixMicro(), Command: &catalogv1.Command_Define{Define: undo}}); err != nil {
		return dberr.New(dberr.ResultLost, "the transaction's DDL is committed, but its rows were not written: %w", errors.Join(refused, err))
	}
	return refused
}
