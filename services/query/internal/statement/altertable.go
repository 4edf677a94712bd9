package statement

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ddl"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// ALTER TABLE and CREATE INDEX arrive here before they reach package ddl, which does not see rows. This file refuses
// the changes that existing rows rule out.

// alterTable also starts the move that SET STORAGE asks for.
func (e *Executor) alterTable(ctx context.Context, c *call, s *sqlfront.AlterTable) (string, error) {
	changes, err := e.DDL.Changes(c.namespace, s)
	if err != nil {
		return "", err
	}
	before, ok := e.Catalog.State().Table(qualify(*c, s.Table), s.Table.Name)
	if ok && slices.ContainsFunc(changes, func(change ddl.Change) bool { return e.restructures(before, &change) }) {
		if err := e.checkSoleUser(ctx, c, before); err != nil {
			return "", err
		}
	}
	for i := range changes {
		if err := e.wantRows(ctx, c, s.Table, &changes[i]); err != nil {
			return "", err
		}
	}
	if err := e.tryAlter(ctx, c, s); err != nil {
		return "", err
	}
	text, err := e.DDL.AlterTable(ctx, c.id, c.namespace, s)
	if err != nil || s.Changes[0].Storage == "" {
		return text, err
	}
	t, ok := e.Catalog.State().Table(qualify(*c, s.Table), s.Table.Name)
	if !ok {
		return "", dberr.New(dberr.TableNotFound, "%s; the table was dropped meanwhile", text)
	}
	job, err := e.Jobs.Move(ctx, c.id, t)
	return ddl.Moved(text, job, err)
}

// wantRows refuses a change that rows of the table stand against, before anything is changed: a column that they would have no value in, or a
// length that some exceed. That no row comes meanwhile is for the job to find out that a NOT NULL column makes: asking it alone would have every
// INSERT refused for so long.
func (e *Executor) wantRows(ctx context.Context, c *call, name ast.Name, change *ddl.Change) error {
	t, ok := e.Catalog.State().Table(qualify(*c, name), name.Name)
	if !ok || access.Alter(c.id, t) != nil {
		return nil // as is said without looking at rows
	}
	if e.DDL.NeedsNoRows(change) {
		if _, there := t.Column(change.Add.Name); there {
			return nil // also when an earlier attempt of the request has added it
		}
		some, err := e.hasRow(ctx, c, t, "", "")
		if some {
			err = dberr.New(dberr.InvalidOperation, "column \"%s\": %s has rows, which would have no value in it: give a literal as its DEFAULT, or add it without NOT NULL",
				change.Add.Name, t.QualifiedName())
		}
		return err
	}
	m := change.Retyped
	if m == nil {
		return nil
	}
	column, there := t.Column(m.Name)
	if !there || column.Type != m.Type || !shortens(column, m) {
		return nil
	}
	some, err := e.hasRow(ctx, c, t, "", fmt.Sprintf(` WHERE length("%s") > %d`, strings.ReplaceAll(column.Name, `"`, `""`), m.Modifier.Length))
	if some {
		err = dberr.New(dberr.ValueOutOfRange, "column \"%s\": %s has rows with more than %d characters in it", column.Name, t.QualifiedName(), m.Modifier.Length)
	}
	return err
}

// tryAlter refuses a statement of several changes when rows stand against one of them. A draft of the catalog tells what the table
// would be. Within a transaction the rows may yet change, and its COMMIT finds out.
func (e *Executor) tryAlter(ctx context.Context, c *call, s *sqlfront.AlterTable) error {
	before, ok := e.Catalog.State().Table(qualify(*c, s.Table), s.Table.Name)
	if !ok || e.Catalog.IsDraft() || !ddl.MayFailPartly(s) {
		return nil
	}
	id := requestid.New()
	draft, err := e.Within(e.Catalog.Draft(id[:]))
	if err != nil {
		return err
	}
	if _, err := draft.DDL.AlterTable(ctx, c.id, c.namespace, s); err != nil {
		return nil // the statement itself says so, or an earlier attempt of the request has made the changes
	}
	next, ok := draft.Catalog.State().Tables[before.ID]
	if !ok {
		return nil
	}
	obstacle, err := ddl.ObstacleTo(before, next)
	if err != nil || obstacle == nil {
		return err
	}
	switch some, err := e.hasRow(ctx, c, before, obstacle.Columns, " WHERE "+obstacle.Where); {
	case some:
		return obstacle.Err
	case err != nil && !dberr.Is(err, dberr.Unsupported): // its text may quote a row of another user
		return dberr.New(dberr.CodeOf(err), "nothing was changed, as not all rows of %s could be validated: make the column NOT NULL, or add the CHECK, in a separate statement", before.QualifiedName())
	}
	return nil
}

// hasRow reports whether a table has a row that matches, of whatever user. columns, if not empty, is a select list whose results the condition names.
func (e *Executor) hasRow(ctx context.Context, c *call, t *catalog.Table, columns, where string) (bool, error) {
	stored := e.Catalog.Stored(t)
	if stored != nil && stored.SchemaVersion != t.SchemaVersion { // the transaction has altered the table, which storage does not know yet
		outside, err := e.Within(e.Catalog.Base())
		if err != nil {
			return false, err
		}
		return outside.hasRow(ctx, c, stored, columns, where)
	}
	from := fmt.Sprintf(`"%s"."%s"`, t.Namespace, t.Name)
	made := stored == nil // only the transaction has the table, and nothing in it but its own rows
	switch {
	case made && !c.transaction.Wrote(func(table uint32) bool { return table == t.ID }):
		return false, nil
	case t.Kind == catalog.UserTable && !made:
		from = "all_users(" + from + ")"
	}
	if columns != "" {
		from = "(SELECT " + columns + " FROM " + from + `) AS "` + t.Name + `"`
	}
	// Within this statement's place: another one may not come free before this one ends.
	p, err := e.texts.parse("SELECT 1 AS one FROM " + from + where + " LIMIT 1")
	if err != nil {
		return false, err
	}
	query, ok := p.statements[0].(*sqlfront.Select)
	if !ok {
		return false, dberr.New(dberr.Internal, "ask for a row: not a SELECT")
	}
	server := &call{id: catalog.Identity{UserID: c.id.UserID, Role: catalog.RoleSystem}, namespace: c.namespace, rowsMax: 1, bytesLeft: c.bytesLeft, parsed: p}
	if made {
		server.transaction = c.transaction
	}
	result, err := e.selectRows(ctx, server, query)
	if err != nil {
		return false, err
	}
	return result.GetRowCount() > 0, nil
}

// createIndex treats a unique index as a restructuring: a failure would reveal duplicates in other accounts' rows.
func (e *Executor) createIndex(ctx context.Context, c *call, s *sqlfront.CreateIndex) (string, error) {
	t, ok := e.Catalog.State().Table(qualify(*c, s.Table), s.Table.Name)
	if ok && s.Unique {
		if _, there := t.IndexNamed(s.Name); !there {
			if err := e.checkSoleUser(ctx, c, t); err != nil {
				return "", err
			}
		}
	}
	return e.DDL.CreateIndex(ctx, c.id, c.namespace, s)
}

// restructures reports whether a change loses stored values or their names, or succeeds depending on the values.
func (e *Executor) restructures(t *catalog.Table, change *ddl.Change) bool {
	setsNotNull := func(name string) bool {
		column, there := t.Column(name)
		return there && !column.NotNull
	}
	switch m := change.Retyped; {
	case change.Add != nil:
		_, there := t.Column(change.Add.Name)
		return !there && e.DDL.NeedsNoRows(change)
	case change.Drop != "":
		_, there := t.Column(change.Drop)
		return there
	case change.NotNull != nil:
		return change.NotNull.NotNull && setsNotNull(change.NotNull.Column)
	case m != nil:
		column, there := t.Column(m.Name)
		notNull := change.Modify.NotNull
		toText := there && column.Type.Kind != catalog.Text && m.Type.Kind == catalog.Text // cannot be undone
		return toText || there && shortens(column, m) || notNull != nil && *notNull && setsNotNull(m.Name)
	}
	return change.Rename != nil || change.To != ""
}

// shortens reports whether a new type allows fewer characters than the column has room for.
func shortens(column, m *catalog.Column) bool {
	return m.Modifier.Length > 0 && (column.Modifier.Length == 0 || m.Modifier.Length < column.Modifier.Length)
}

// checkSoleUser lets the end user who created a USER table restructure it only while no other account has rows in it.
// A transaction repeats the check at COMMIT, when the change takes effect.
func (e *Executor) checkSoleUser(ctx context.Context, c *call, t *catalog.Table) error {
	if access.Can(c.id.Role, access.AlterOthersValues) == nil || t.Kind != catalog.UserTable || e.Catalog.Stored(t) == nil {
		return nil
	}
	if err := access.Alter(c.id, t); err != nil {
		return err
	}
	if tx := c.transaction; tx != nil && e.Catalog.IsDraft() {
		tx.restructured = append(tx.restructured, restructuring{table: t.ID, after: tx.defined()})
	}
	others := fmt.Sprintf(" WHERE %s <> '%s'", catalog.UserIDColumn, strings.ReplaceAll(c.id.UserID, "'", "''"))
	some, err := e.hasRow(ctx, c, t, "", others)
	if some {
		return dberr.New(dberr.PermissionDenied, "permission denied: other accounts have rows in %s, so only a dba may rename it, "+
			"drop, rename, shorten or convert its columns, or add constraints", t.QualifiedName())
	}
	return err
}

// restructuring is a change that passed checkSoleUser in a transaction, after a number of other DDL statements.
type restructuring struct {
	table uint32
	after int
}

// recheckSoleUser covers rows that other accounts wrote while the transaction was open.
func (e *Executor) recheckSoleUser(ctx context.Context, c *call) error {
	for _, r := range c.transaction.restructured {
		if t, there := e.Catalog.State().Tables[r.table]; there {
			if err := e.checkSoleUser(ctx, c, t); err != nil {
				return err
			}
		}
	}
	return nil
}
