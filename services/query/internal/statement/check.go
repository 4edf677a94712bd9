package statement

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/account"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/pgtables"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// checkAll checks every statement before the first one runs (spec 3.3). A table that does not exist
// yet may be created by an earlier statement, so its rights are checked when it is used; execution
// checks everything again.
func (e *Executor) checkAll(ctx context.Context, c call) error {
	statements := c.parsed.statements
	if err := checkTransactions(statements); err != nil {
		return err
	}
	for i, s := range statements {
		if err := e.check(ctx, c, s); err != nil {
			e.noteRefused(ctx, &c, s, err)
			return numbered(err, i, len(statements))
		}
		if use, ok := s.(*sqlfront.UseNamespace); ok {
			c.namespace = use.Namespace
		}
	}
	return nil
}

// check denies what the caller may not do. A kind of statement that it does not know is denied.
func (e *Executor) check(ctx context.Context, c call, s sqlfront.Statement) error {
	switch s := s.(type) {
	case *sqlfront.RestoreUser:
		return access.Can(c.id.Role, access.ManageUsers)
	case *sqlfront.UseNamespace:
		return access.Can(c.id.Role, access.ShowCatalog)
	case *sqlfront.Explain:
		if err := access.Can(c.id.Role, access.Explain); err != nil {
			return err
		}
		return e.check(ctx, c, s.Inner)
	case *sqlfront.ExecuteAs:
		inner, err := e.as(ctx, c, s)
		if err != nil {
			return err
		}
		return e.check(ctx, inner, s.Inner)
	case *sqlfront.Begin, *sqlfront.Commit, *sqlfront.Rollback, *sqlfront.Savepoint:
		return access.Can(c.id.Role, access.UseOwnRows)
	case *sqlfront.Consume, *sqlfront.Ack: // also within what is done for a user: messages are the caller's business
		return access.Can(c.caller.Role, access.ConsumeTopics)
	case *sqlfront.Later:
		// Refused as not supported, whoever asks; in a batch before anything has run.
		return unsupported(s)
	case *sqlfront.Copy:
		return dberr.New(dberr.Unsupported, "COPY needs PostgreSQL's protocol, as psql speaks it: kalam import and kalam export do the same with files")
	}
	if d := e.definition(s); d != nil {
		return d.allowed(ctx, c)
	}
	return e.checkTables(c, s)
}

// checkTables checks the statements that read or write rows.
func (e *Executor) checkTables(c call, s sqlfront.Statement) error {
	if err := checkNoView(e.Catalog.State(), c, s); err != nil {
		return err
	}
	switch s := s.(type) {
	case *sqlfront.Select:
		return e.checkReads(c, s)
	case *sqlfront.Subscribe:
		if err := access.Can(c.id.Role, access.Subscribe); err != nil {
			return err
		}
		return e.checkReads(c, s.Select)
	case *sqlfront.Insert:
		if s.Select != nil {
			if err := e.checkReads(c, s.Select); err != nil {
				return err
			}
		}
		if s.Conflict != nil && s.Conflict.Update {
			return e.checkChange(c, s.Table, s.Tree)
		}
		return e.checkWrite(c, s.Table)
	case *sqlfront.Update:
		return e.checkChange(c, s.Table, s.Tree)
	case *sqlfront.Delete:
		return e.checkChange(c, s.Table, s.Tree)
	case *sqlfront.WithChanges:
		for _, part := range s.Parts {
			if err := e.checkTables(c, part); err != nil {
				return err
			}
		}
		return nil
	case *sqlfront.Truncate:
		for _, table := range s.Tables {
			if err := e.checkWrite(c, table); err != nil {
				return err
			}
		}
		return nil
	}
	return access.Can(c.id.Role, 0)
}

// checkNoView refuses to write the rows of a view, in PostgreSQL's words.
func checkNoView(state *catalogview.State, c call, s sqlfront.Statement) error {
	var name ast.Name
	var what string
	switch s := s.(type) {
	case *sqlfront.Insert:
		name, what = s.Table, "insert into"
	case *sqlfront.Update:
		name, what = s.Table, "update"
	case *sqlfront.Delete:
		name, what = s.Table, "delete from"
	default:
		return nil
	}
	if v, ok := state.View(qualify(c, name), name.Name); ok {
		return dberr.New(dberr.Unsupported, "cannot %s view \"%s\": views are not updatable, write to the table that it reads", what, catalog.ViewName(v))
	}
	return nil
}

// checkChange checks a statement that writes a table and reads it, and perhaps others.
func (e *Executor) checkChange(c call, table ast.Name, tree *ast.Tree) error {
	if err := e.checkWrite(c, table); err != nil {
		return err
	}
	return e.checkReads(c, &sqlfront.Select{Tree: tree})
}

func (e *Executor) checkWrite(c call, name ast.Name) error {
	namespace := qualify(c, name)
	if v, ok := e.Catalog.State().View(namespace, name.Name); ok {
		return e.Catalog.State().NoTable(namespace, v.GetName())
	}
	if systemtable.IsSystem(namespace) {
		return dberr.New(dberr.PermissionDenied, "permission denied: %s.%s is a system table and cannot be written", namespace, name.Name)
	}
	t, ok := e.Catalog.State().Table(namespace, name.Name)
	if !ok {
		return access.Can(c.id.Role, access.UseOwnRows)
	}
	return access.Write(c.id, t)
}

func (e *Executor) checkReads(c call, s *sqlfront.Select) error {
	if err := access.Can(c.id.Role, access.UseOwnRows); err != nil {
		return err
	}
	if s.Tree.SpansUsers() {
		if err := access.Can(c.id.Role, access.AcrossUsers); err != nil {
			return err
		}
	}
	for _, name := range s.Tree.Reads() {
		if err := e.checkRead(c, name); err != nil {
			return err
		}
	}
	return nil
}

func (e *Executor) checkRead(c call, name ast.Name) error {
	namespace := cmp.Or(name.Namespace, pgtables.SearchPath(c.namespace, name.Name))
	if systemtable.IsSystem(namespace) {
		if t, ok := e.Listings.Tables.Lookup(namespace, name.Name); ok {
			return systemtable.CanRead(c.id, t)
		}
		return access.Can(c.id.Role, access.ReadSystemTables)
	}
	if t, ok := e.Catalog.State().Table(namespace, name.Name); ok {
		return access.Read(c.id, t)
	}
	return nil // planning says that it does not exist
}

// as gives the call that the inner statement of EXECUTE AS USER runs with.
func (e *Executor) as(ctx context.Context, c call, s *sqlfront.ExecuteAs) (call, error) {
	if err := actable(s.Inner); err != nil {
		return call{}, err
	}
	var err error
	c.id, err = e.actor(ctx, c.id, s.User, s.Quoted)
	return c, err
}

// actAs makes a whole request run as another user, as if EXECUTE AS USER stood before each of its statements.
func (e *Executor) actAs(ctx context.Context, c *call, user string) (err error) {
	for i, s := range c.parsed.statements {
		switch s.(type) {
		case *sqlfront.Begin, *sqlfront.Commit, *sqlfront.Rollback, *sqlfront.UseNamespace:
		default:
			if err := actable(s); err != nil {
				return numbered(err, i, len(c.parsed.statements))
			}
		}
	}
	c.id, err = e.actor(ctx, c.id, user, true)
	return err
}

// actable limits what may run as another user: the right to act on a user's rows is a right to rows.
func actable(s sqlfront.Statement) error {
	switch s.(type) {
	case *sqlfront.Select, *sqlfront.Insert, *sqlfront.Update, *sqlfront.Delete, *sqlfront.WithChanges, *sqlfront.Truncate, *sqlfront.Subscribe, *sqlfront.Export, *sqlfront.Ack:
		return nil
	}
	return dberr.New(dberr.InvalidOperation, "EXECUTE AS USER takes SELECT, INSERT, UPDATE, DELETE, TRUNCATE, SUBSCRIBE or EXPORT USER DATA, not %s", s.Command())
}

// actor is the identity with which id acts as the named user.
func (e *Executor) actor(ctx context.Context, id catalog.Identity, name string, quoted bool) (catalog.Identity, error) {
	user, err := account.Named(ctx, e.Catalog, name, quoted)
	if err != nil {
		return catalog.Identity{}, err
	}
	role, err := account.TargetRole(ctx, e.Catalog, user)
	if err != nil {
		return catalog.Identity{}, err
	}
	return access.As(id, user, role)
}

func unsupported(s sqlfront.Statement) error {
	return dberr.New(dberr.Unsupported, "%s is not supported yet", s.Command())
}

func qualify(c call, name ast.Name) string {
	if name.Namespace != "" {
		return name.Namespace
	}
	return c.namespace
}
