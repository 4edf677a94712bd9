package statement

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/kalamdb/kalamdb-go/internal/audit"
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/account"
	"github.com/kalamdb/kalamdb-go/services/query/internal/dml"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/rowpolicy"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// Erasure leaves the rows of SHARED tables alone, and policies give privileges by the names in them. Before a new
// account takes an erased name, this file gives those rows a pseudonym, so that the account inherits nothing.

// detachRowsMax bounds the rows that one statement renames, well below the limits of a write.
const detachRowsMax = 2000

// DetachName replaces the name of an erased account wherever it would give a privilege. A retry continues the work.
func (e *Executor) DetachName(ctx context.Context, user string) error {
	if err := e.checkErased(ctx, user); err != nil {
		return err
	}
	if some, err := e.hasUserRows(ctx, user); err != nil {
		return err
	} else if some { // earlier releases allowed EXECUTE AS USER after an erasure
		return nameUnavailable(user, "rows were stored under it after the erasure. Run ERASE USER again")
	}
	state, pseudonym := e.Catalog.State(), uuid.NewString() // a UUID fits both TEXT and UUID columns
	if err := e.detachRows(ctx, rowpolicy.NameTests(state), user, pseudonym); err != nil {
		return err
	}
	inTable := func(t *catalog.Table) bool { return t.Names(user) }
	inTopic := func(t *catalogv1.Topic) bool { return catalog.GrantsTo(t, user) }
	ownsType := slices.ContainsFunc(slices.Collect(maps.Values(state.Types)), func(t catalogview.Type) bool { return t.Owner == user })
	if !ownsType && !slices.ContainsFunc(slices.Collect(maps.Values(state.Tables)), inTable) &&
		!slices.ContainsFunc(slices.Collect(maps.Values(state.Topics)), inTopic) {
		return nil
	}
	// The audit record of the statement goes with the command that creates the account.
	_, err := e.Catalog.Apply(audit.NewContext(ctx, nil), &catalogv1.Command{TimeUs: e.Now().UnixMicro(),
		Command: &catalogv1.Command_DisownUser{DisownUser: &catalogv1.DisownUser{UserId: user, Pseudonym: pseudonym}}})
	return err
}

// checkErased asks the catalog's leader, and waits for its policies, because another request may have taken the name.
func (e *Executor) checkErased(ctx context.Context, user string) error {
	resp, err := e.Catalog.Client().GetUser(ctx, &catalogv1.GetUserRequest{UserId: user})
	if err != nil {
		return err
	}
	if !resp.GetErased() {
		return dberr.New(dberr.AlreadyExists, "User '%s' already exists", user)
	}
	return e.Catalog.WaitVersion(ctx, resp.GetVersion())
}

func nameUnavailable(user, reason string) error {
	return dberr.New(dberr.AlreadyExists, "The name '%s' belonged to an erased account and cannot be reused yet: %s", user, reason)
}

// detachRows renames the user in the columns that hold names. Then it checks that no policy treats the name specially
// on any row, which covers names inside paths, documents and other expressions.
func (e *Executor) detachRows(ctx context.Context, tests []rowpolicy.NameTest, user, pseudonym string) error {
	for _, test := range tests {
		for _, column := range test.NameColumns() {
			err := e.renameInColumn(ctx, test.Table, column, user, pseudonym)
			if err != nil && (dberr.Retryable(err) || ctx.Err() != nil || dberr.Is(err, dberr.AlreadyExists)) {
				return err
			}
			if err != nil {
				return nameUnavailable(user, fmt.Sprintf("change or delete the rows of %s that have it in column \"%s\" (%v)", test.Table.QualifiedName(), column.Name, err))
			}
		}
	}
	stranger := uuid.NewString()
	if _, err := strconv.ParseUint(user, 10, 64); err == nil { // a policy may cast the name to an integer
		stranger = "-1"
	}
	for _, test := range tests {
		some, err := e.hasMatch(ctx, test.Table, test.Differs(user, stranger))
		if err != nil {
			return err
		}
		if some {
			return nameUnavailable(user, fmt.Sprintf("policy \"%s\" would give the new account access through rows of %s. Change or delete those rows",
				test.Policy, test.Table.QualifiedName()))
		}
	}
	return nil
}

// hasMatch reports whether a SHARED table has a row that meets a filter.
func (e *Executor) hasMatch(ctx context.Context, t *catalog.Table, filter *exprv1.Expr) (bool, error) {
	env := &plan.Env{Identity: catalog.Identity{UserID: account.Root, Role: catalog.RoleSystem}, NowUS: e.Now().UnixMicro()}
	rows, err := e.Runner.ScanAll(ctx, env, t, &storagev1.ScanRequest{Filter: filter, ColumnIds: []uint32{catalog.SeqColumnID}, Limit: 1, NowUs: env.NowUS})
	if err != nil {
		return false, err
	}
	defer rows.Release()
	for {
		batch, err := rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		some := batch.NumRows() > 0
		if batch.Release(); some {
			return true, nil
		}
	}
}

// renameInColumn replaces a name by a pseudonym in one column.
func (e *Executor) renameInColumn(ctx context.Context, t *catalog.Table, c *catalog.Column, user, pseudonym string) error {
	match := sqlfront.QuoteName(c.Name) + " = $1"
	if c.Type.Kind == catalog.UUID { // the name may be no UUID
		match = "CAST(" + sqlfront.QuoteName(c.Name) + " AS TEXT) = $1"
	}
	for {
		left, err := e.asServer(ctx, account.Root, "SELECT 1 FROM "+quotedName(t)+" WHERE "+match+" LIMIT 1", user)
		if left == 0 || err != nil {
			return err
		}
		if err := e.checkErased(ctx, user); err != nil {
			return err
		}
		for _, sql := range renameStatements(t, c, match, pseudonym) {
			if _, err := e.asServer(ctx, account.Root, sql, user); err != nil {
				return err
			}
		}
	}
}

// renameStatements give some of the matching rows the pseudonym.
func renameStatements(t *catalog.Table, c *catalog.Column, match, pseudonym string) []string {
	table, column := quotedName(t), sqlfront.QuoteName(c.Name)
	some := fmt.Sprintf("%s AND _seq IN (SELECT _seq FROM %s WHERE %[1]s ORDER BY _seq LIMIT %[3]d)", match, table, detachRowsMax)
	if !c.PrimaryKey {
		return []string{fmt.Sprintf("UPDATE %s SET %s = '%s' WHERE %s", table, column, pseudonym, some)}
	}
	// UPDATE cannot change a key.
	var values []string
	for _, other := range t.VisibleColumns() {
		values = append(values, sqlfront.QuoteName(other.Name))
	}
	names := strings.Join(values, ", ")
	values[slices.Index(values, column)] = "'" + pseudonym + "'"
	insert := fmt.Sprintf("INSERT INTO %s (%s) SELECT %s FROM ", table, names, strings.Join(values, ", "))
	if t.Partitioned() { // No transaction spans partitions. Copying first loses no row when the second statement fails.
		return []string{insert + table + " WHERE " + match, "DELETE FROM " + table + " WHERE " + match}
	}
	return []string{fmt.Sprintf("WITH moved AS (DELETE FROM %s WHERE %s RETURNING %s) %smoved", table, some, names, insert)}
}

// eraseUser also erases a name without an account, for which EXECUTE AS USER has stored rows.
func (e *Executor) eraseUser(ctx context.Context, id catalog.Identity, s *sqlfront.EraseUser) (string, error) {
	return e.Accounts.Erase(ctx, id, s, e.hasUserRows)
}

// createUser lets a backend create the account for rows that it has stored, but not a stranger who signs up.
func (e *Executor) createUser(ctx context.Context, id catalog.Identity, s *sqlfront.CreateUser) (string, error) {
	if id.UserID == catalog.SignUpActor {
		if taken, err := e.hasUserRows(ctx, s.User); err != nil {
			return "", err
		} else if taken {
			return "", dberr.New(dberr.AlreadyExists, "The name '%s' is not available", s.User)
		}
	}
	return e.Accounts.Create(ctx, id, s, e.DetachName)
}

// hasUserRows reports whether some USER table holds a row under a name.
func (e *Executor) hasUserRows(ctx context.Context, user string) (bool, error) {
	for _, t := range e.Catalog.State().Tables {
		if t.Kind != catalog.UserTable {
			continue
		}
		// Naming _deleted includes deleted rows, which are kept for a time.
		n, err := e.asServer(ctx, user, "SELECT _deleted FROM "+quotedName(t)+" WHERE _deleted IS NOT NULL LIMIT 1")
		if n > 0 || err != nil && !dberr.Is(err, dberr.TableNotFound) {
			return n > 0, err
		}
	}
	return false, nil
}

// asServer runs a statement with all privileges on the rows of an owner, and returns its row count. It runs
// within the calling statement's place in admission, since another place may not come free.
func (e *Executor) asServer(ctx context.Context, owner, sql string, texts ...string) (uint64, error) {
	var params []*queryv1.Param
	for _, text := range texts {
		params = append(params, &queryv1.Param{Value: &queryv1.Param_Text{Text: text}})
	}
	c, err := e.begin(catalog.Identity{UserID: owner, Role: catalog.RoleSystem}, "", sql, params)
	if err != nil {
		return 0, err
	}
	c.sent = dml.NewSent()
	result, err := e.execute(requestid.With(ctx, requestid.New()), c, c.parsed.statements[0])
	return result.GetRowCount(), err
}

func quotedName(t *catalog.Table) string {
	return sqlfront.QuoteName(t.Namespace) + "." + sqlfront.QuoteName(t.Name)
}
