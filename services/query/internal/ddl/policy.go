package ddl

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/account"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/rowpolicy"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// CreatePolicy executes CREATE POLICY in the given default namespace.
func (d *DDL) CreatePolicy(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.CreatePolicy) (string, error) {
	p := s.Policy
	if err := d.checkRoles(ctx, p.Roles); err != nil {
		return "", err
	}
	return d.changePolicies(ctx, id, namespace, s.On, func(t *catalog.Table) (*catalogv1.AlterTable, string, error) {
		p.Table, p.Namespace = t.Name, namespace
		if err := d.checkPolicy(ctx, id, t, &p); err != nil {
			return nil, "", err
		}
		return &catalogv1.AlterTable{Change: &catalogv1.AlterTable_CreatePolicy{CreatePolicy: catalog.PolicyToProto(&p)}}, "Policy \"" + p.Name + "\" created on " + t.QualifiedName(), nil
	})
}

// AlterPolicy executes ALTER POLICY in the given default namespace.
func (d *DDL) AlterPolicy(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.AlterPolicy) (string, error) {
	if err := d.checkRoles(ctx, s.Roles); err != nil {
		return "", err
	}
	return d.changePolicies(ctx, id, namespace, s.On, func(t *catalog.Table) (*catalogv1.AlterTable, string, error) {
		change := &catalogv1.AlterPolicy{Name: catalog.FoldName(s.Name), SetRoles: s.Roles != nil, Roles: s.Roles, Using: s.Using, Check: s.Check}
		if s.To != "" {
			change.To, change.WrittenTo = catalog.FoldName(s.To), catalog.WrittenName(s.To)
		}
		if now, ok := t.PolicyNamed(s.Name); ok { // one that is missing is the catalog's to refuse
			if err := sqlfront.CheckPolicyParts(now.Command, s.Using != nil, s.Check != nil); err != nil {
				return nil, "", err
			}
			p := *now
			if s.Using != nil {
				p.Using, p.UsingFormerNamespaces = *s.Using, nil
			}
			if s.Check != nil {
				p.Check, p.CheckFormerNamespaces = *s.Check, nil
			}
			if err := d.checkPolicy(ctx, id, t, &p); err != nil {
				return nil, "", err
			}
		}
		return &catalogv1.AlterTable{Change: &catalogv1.AlterTable_AlterPolicy{AlterPolicy: change}}, "Policy \"" + s.Name + "\" of " + t.QualifiedName() + " altered", nil
	})
}

// DropPolicy executes DROP POLICY in the given default namespace.
func (d *DDL) DropPolicy(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.DropPolicy) (string, error) {
	text, err := d.changePolicies(ctx, id, namespace, s.On, func(t *catalog.Table) (*catalogv1.AlterTable, string, error) {
		return &catalogv1.AlterTable{Change: &catalogv1.AlterTable_DropPolicy{DropPolicy: catalog.FoldName(s.Name)}},
			"Policy \"" + s.Name + "\" of " + t.QualifiedName() + " dropped", nil
	})
	if s.IfExists && (dberr.Is(err, dberr.NotFound) || dberr.Is(err, dberr.TableNotFound)) {
		return "Policy \"" + s.Name + "\" does not exist", nil
	}
	return text, err
}

// changePolicies makes one change of a table's policies, and answers with its text.
func (d *DDL) changePolicies(ctx context.Context, id catalog.Identity, namespace string, on ast.Name,
	change func(*catalog.Table) (*catalogv1.AlterTable, string, error)) (string, error) {
	if on.Namespace != "" {
		namespace = on.Namespace
	}
	if systemtable.IsSystem(namespace) {
		return "", dberr.New(dberr.InvalidOperation, "%s.%s is a system table and has no policies", namespace, on.Name)
	}
	return d.rebound(ctx, func(attempt int) (string, error) {
		t, ok := d.Catalog.State().Table(namespace, on.Name)
		if !ok {
			return "", d.Catalog.State().NoTable(namespace, on.Name)
		}
		if err := access.Alter(id, t); err != nil {
			return "", err
		}
		cmd, text, err := change(t)
		if err != nil {
			return "", err
		}
		cmd.Namespace, cmd.Name, cmd.TableId, cmd.SchemaVersion = t.Namespace, t.Name, t.ID, t.SchemaVersion
		own := requestid.From(ctx).Derive(fmt.Appendf(nil, "policy, attempt %d", attempt))
		_, err = d.apply(ctx, &catalogv1.Command{RequestId: own[:], Command: &catalogv1.Command_AlterTable{AlterTable: cmd}})
		return text, err
	})
}

// checkPolicy refuses a policy that could not be applied. Its author needs to be able to read the tables that its subqueries read: what others see of this one
// would tell of them.
func (d *DDL) checkPolicy(ctx context.Context, id catalog.Identity, t *catalog.Table, p *catalog.Policy) error {
	if t.Kind != catalog.SharedTable {
		return dberr.New(dberr.InvalidOperation, "policies are for SHARED tables: in %s every user has rows of their own", t.QualifiedName())
	}
	reads, typed, err := rowpolicy.Check(d.Catalog.State(), t, p)
	if err != nil {
		return err
	}
	for _, other := range reads {
		if err := access.Read(id, other); err != nil {
			return err
		}
	}
	if typed {
		return d.useFormat(ctx, catalog.FormatExpressions)
	}
	return nil
}

// useFormat ends the possibility of a downgrade, or fails while an older storage node is registered. A policy is stored
// as text, so its own command does not show that it needs a format.
func (d *DDL) useFormat(ctx context.Context, format uint32) error {
	view := d.Catalog
	if view.IsDraft() {
		view = view.Base()
	}
	own := requestid.From(ctx).Derive([]byte("use format"))
	_, err := view.Apply(ctx, &catalogv1.Command{RequestId: own[:], TimeUs: d.Now().UnixMicro(),
		Command: &catalogv1.Command_UseFormat{UseFormat: &catalogv1.UseFormat{Format: format}}})
	return err
}

// checkRoles refuses names that are neither roles nor accounts.
func (d *DDL) checkRoles(ctx context.Context, roles []string) error {
	for _, role := range roles {
		if catalog.IsRoleName(role) {
			continue
		}
		user, err := account.Named(ctx, d.Catalog, role, true)
		if err != nil {
			return err
		}
		if u, err := d.Catalog.User(ctx, user); err != nil {
			return err
		} else if u == nil {
			return dberr.New(dberr.UserNotFound, "role \"%s\" does not exist: name user, service, an account or PUBLIC", role)
		}
	}
	return nil
}

// checkUnused refuses a change that would leave a policy without what it names.
func (d *DDL) checkUnused(t *catalog.Table, c *sqlfront.TableChange) error {
	name := c.Drop
	switch {
	case c.To != "":
		return rowpolicy.CheckUnused(d.Catalog.State(), t, 0)
	case c.Rename != nil:
		name = c.Rename.Column
	case c.Modify != nil:
		name = c.Modify.Column
	}
	if column, ok := t.Column(name); ok {
		return rowpolicy.CheckUnused(d.Catalog.State(), t, column.ID)
	}
	return nil
}
