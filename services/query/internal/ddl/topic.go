package ddl

import (
	"context"
	"fmt"
	"strings"
	"time"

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

// What topics keep when nothing is said.
const (
	topicRetention    = 7 * 24 * time.Hour
	topicMaxBytes     = 1 << 30
	topicRetentionMax = 100 * 365 * 24 * time.Hour
)

// in names something that a statement names, in a default namespace.
func in(namespace string, name ast.Name) ast.Name {
	if name.Namespace == "" {
		name.Namespace = namespace
	}
	return name
}

// CreateTopic executes CREATE TOPIC in the given default namespace.
func (d *DDL) CreateTopic(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.CreateTopic) (string, error) {
	if err := access.Can(id.Role, access.ManageTopics); err != nil {
		return "", err
	}
	name := in(namespace, s.Topic)
	if systemtable.IsSystem(name.Namespace) {
		return "", dberr.New(dberr.InvalidOperation, "%s is a system namespace", name.Namespace)
	}
	keeps, err := retention(s.Retention)
	if err != nil {
		return "", err
	}
	t := &catalogv1.Topic{Namespace: name.Namespace, Name: name.Name, WrittenName: catalog.WrittenName(s.Written), Partitions: s.Partitions, CreatedBy: id.UserID,
		RetentionSeconds: uint64(topicRetention / time.Second), RetentionMaxBytes: topicMaxBytes}
	if keeps.Seconds != nil {
		t.RetentionSeconds = keeps.GetSeconds()
	}
	if keeps.MaxBytes != nil {
		t.RetentionMaxBytes = keeps.GetMaxBytes()
	}
	if d.Catalog.Reads(catalog.FormatPrivileges) { // older storage nodes cannot withhold messages
		t.Grants = &catalogv1.TopicGrants{}
	}
	shown := name.Namespace + "." + s.Written
	return d.answer(ctx, &catalogv1.Command{Command: &catalogv1.Command_CreateTopic{CreateTopic: &catalogv1.CreateTopic{Topic: t, IfNotExists: s.IfNotExists}}},
		"Topic "+shown+" created", "Topic "+shown+" already exists (IF NOT EXISTS)")
}

func retention(r sqlfront.TopicRetention) (*catalogv1.TopicRetention, error) {
	if most := uint64(topicRetentionMax / time.Second); r.Seconds != nil && *r.Seconds > most {
		return nil, dberr.New(dberr.InvalidArgument, "retention_seconds = %d: the limit is %d; 0 keeps messages forever", *r.Seconds, most)
	}
	return &catalogv1.TopicRetention{Seconds: r.Seconds, MaxBytes: r.MaxBytes}, nil
}

// AlterTopic executes ALTER TOPIC in the given default namespace.
func (d *DDL) AlterTopic(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.AlterTopic) (string, error) {
	if err := access.Can(id.Role, access.ManageTopics); err != nil {
		return "", err
	}
	name := in(namespace, s.Topic)
	cmd := &catalogv1.AlterTopic{Namespace: name.Namespace, Name: name.Name}
	shown := name.Namespace + "." + name.Name
	if s.Add == nil && s.Drop == nil {
		keeps, err := retention(s.Retention)
		if err != nil {
			return "", err
		}
		cmd.Change = &catalogv1.AlterTopic_SetRetention{SetRetention: keeps}
		return d.alterTopic(ctx, cmd, 1, "Topic "+shown+" altered")
	}
	return d.rebound(ctx, func(attempt int) (string, error) {
		if s.Drop != nil {
			t, err := d.sourceTable(namespace, s.Drop.Table)
			if err != nil {
				return "", err
			}
			cmd.Change = &catalogv1.AlterTopic_DropSource{DropSource: &catalogv1.TopicSource{TableId: t.ID, Operation: s.Drop.Operation}}
			return d.alterTopic(ctx, cmd, attempt, "Topic "+shown+" altered: it no longer receives changes of "+t.QualifiedName())
		}
		t, err := d.sourceTable(namespace, s.Add.Table)
		if err != nil {
			return "", err
		}
		source := &catalogv1.TopicSource{TableId: t.ID, Operation: s.Add.Operation, Payload: s.Add.Payload, Condition: s.Add.Condition}
		if s.Add.Condition != "" {
			if source.Filter, _, err = rowpolicy.RowCondition(d.Catalog.State(), t, s.Add.Condition, "a topic"); err != nil {
				return "", err
			}
		}
		cmd.Change, cmd.SchemaVersion = &catalogv1.AlterTopic_AddSource{AddSource: source}, t.SchemaVersion
		return d.alterTopic(ctx, cmd, attempt, "Topic "+shown+" altered: it receives changes of "+t.QualifiedName())
	})
}

// GrantTopic executes GRANT CONSUME and REVOKE CONSUME in the given default namespace.
func (d *DDL) GrantTopic(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.GrantTopic) (string, error) {
	if err := access.Can(id.Role, access.ManageTopics); err != nil {
		return "", err
	}
	grants := &catalogv1.TopicGrants{}
	for _, written := range s.Grantees {
		grantee, err := d.grantee(ctx, written, s.Revoke)
		if err != nil {
			return "", err
		}
		grants.Grantees = append(grants.Grantees, grantee)
	}
	name := in(namespace, s.Topic)
	cmd := &catalogv1.AlterTopic{Namespace: name.Namespace, Name: name.Name, Change: &catalogv1.AlterTopic_Grant{Grant: grants}}
	verb := "granted to "
	if s.Revoke {
		cmd.Change, verb = &catalogv1.AlterTopic_Revoke{Revoke: grants}, "revoked from "
	}
	return d.alterTopic(ctx, cmd, 1, "CONSUME on topic "+name.String()+" "+verb+strings.Join(grants.GetGrantees(), ", "))
}

// grantee resolves a name in GRANT or REVOKE. REVOKE also takes an account that no longer exists.
func (d *DDL) grantee(ctx context.Context, name string, revoke bool) (string, error) {
	if name == catalog.RoleService.String() {
		return name, nil
	}
	if catalog.IsRoleName(name) || name == "public" {
		return "", dberr.New(dberr.InvalidArgument, "CONSUME is granted to a service account or to the role service, not to %s", name)
	}
	name, err := account.Named(ctx, d.Catalog, name, true)
	if err != nil || revoke {
		return name, err
	}
	u, err := d.Catalog.User(ctx, name)
	switch {
	case err != nil:
		return "", err
	case u == nil || u.GetDeletedAtUs() != 0:
		return "", dberr.New(dberr.UserNotFound, "account \"%s\" does not exist", name)
	case access.Can(catalog.Role(u.GetRole()), access.ConsumeTopics) != nil:
		return "", dberr.New(dberr.InvalidArgument, "account \"%s\" has the role user, which cannot consume topics: use a service account", name)
	}
	return name, nil
}

// alterTopic makes one attempt of a change. Each has an id of its own, the same in a repeated request.
func (d *DDL) alterTopic(ctx context.Context, cmd *catalogv1.AlterTopic, attempt int, done string) (string, error) {
	own := requestid.From(ctx).Derive(fmt.Appendf(nil, "alter topic, attempt %d", attempt))
	_, err := d.apply(ctx, &catalogv1.Command{RequestId: own[:], Command: &catalogv1.Command_AlterTopic{AlterTopic: cmd}})
	return done, err
}

func (d *DDL) sourceTable(namespace string, name ast.Name) (*catalog.Table, error) {
	name = in(namespace, name)
	if systemtable.IsSystem(name.Namespace) {
		return nil, dberr.New(dberr.InvalidOperation, "%s.%s is a system table: a topic takes changes of USER and SHARED tables", name.Namespace, name.Name)
	}
	t, ok := d.Catalog.State().Table(name.Namespace, name.Name)
	if !ok {
		return nil, d.Catalog.State().NoTable(name.Namespace, name.Name)
	}
	return t, nil
}

// DropTopic executes DROP TOPIC in the given default namespace.
func (d *DDL) DropTopic(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.DropTopic) (string, error) {
	if err := access.Can(id.Role, access.ManageTopics); err != nil {
		return "", err
	}
	name := in(namespace, s.Topic)
	shown := name.Namespace + "." + name.Name
	return d.answer(ctx, &catalogv1.Command{Command: &catalogv1.Command_DropTopic{DropTopic: &catalogv1.DropTopic{Namespace: name.Namespace, Name: name.Name, IfExists: s.IfExists}}},
		"Topic "+shown+" dropped", "Topic "+shown+" does not exist")
}
