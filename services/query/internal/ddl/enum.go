package ddl

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/rowpolicy"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// CREATE, ALTER and DROP TYPE arrive here. This file decides who may run them and what the catalog cannot check: the
// texts of policies and constraints, which only the query role parses.

// CreateEnum executes CREATE TYPE … AS ENUM in the given default namespace.
func (d *DDL) CreateEnum(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.CreateEnum) (string, error) {
	namespace = cmp.Or(s.Type.Namespace, namespace)
	if err := cmp.Or(d.mayDefineIn(ctx, id, catalog.FoldName(namespace)), checkTypeName(s.Written), checkLabels(s.Labels...)); err != nil {
		return "", err
	}
	in := d.namespace(namespace).Name
	p := &catalogv1.EnumType{Namespace: catalog.FoldName(in), WrittenNamespace: catalog.WrittenName(in), Name: s.Type.Name,
		WrittenName: catalog.WrittenName(s.Written), Labels: catalog.NewLabels(s.Labels), Owner: id.UserID}
	_, err := d.apply(ctx, &catalogv1.Command{Command: &catalogv1.Command_CreateType{CreateType: &catalogv1.CreateType{Type: p}}})
	return "Type " + in + "." + s.Written + " created successfully", withTypeState(err)
}

// checkTypeName refuses a name that would always mean a built-in type.
func checkTypeName(name string) error {
	_, isBuiltin, _ := types.Named(catalog.FoldName(name), nil) // a missing parameter does not matter
	if isBuiltin || catalog.IsTypeName(name) {
		return dberr.New(dberr.AlreadyExists, "type \"%s\" already exists: it is a built-in type", name).With(dberr.FieldState, "42710")
	}
	return nil
}

func checkLabels(labels ...string) error {
	if len(labels) > catalog.LabelsMax {
		return dberr.New(dberr.LimitExceeded, "an enum has at most %d values, not %d", catalog.LabelsMax, len(labels))
	}
	for _, label := range labels {
		if err := catalog.CheckEnumLabel(label); err != nil {
			return err
		}
	}
	return nil
}

// typeStates are PostgreSQL's SQLSTATEs for the catalog's refusals of a command about types.
var typeStates = map[dberr.Code]string{dberr.AlreadyExists: "42710", dberr.NotFound: "42704", dberr.InvalidArgument: "22023",
	dberr.InvalidOperation: "2BP01"}

func withTypeState(err error) error {
	if err == nil || typeStates[dberr.CodeOf(err)] == "" {
		return err
	}
	return dberr.New(dberr.CodeOf(err), "%w", err).With(dberr.FieldState, typeStates[dberr.CodeOf(err)])
}

// AddEnumValue executes ALTER TYPE … ADD VALUE. The rank is chosen here and not by the catalog, because a transaction
// may write rows with it before COMMIT.
func (d *DDL) AddEnumValue(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.AddEnumValue) (string, error) {
	return d.alterType(ctx, id, namespace, s.Type, func(t catalog.EnumType, c *catalogv1.AlterType) error {
		labels := t.Labels()
		at := len(labels)
		if _, known := t.Rank(s.Label); s.Neighbor != nil && !known {
			if at = slices.IndexFunc(labels, func(l *catalogv1.EnumLabel) bool { return l.GetLabel() == *s.Neighbor }); at < 0 {
				return dberr.New(dberr.InvalidArgument, "\"%s\" is not an existing enum label", *s.Neighbor).With(dberr.FieldState, "22023")
			}
			if !s.Before {
				at++
			}
		}
		var low, high []byte
		if at > 0 {
			low = labels[at-1].GetRank()
		}
		if at < len(labels) {
			high = labels[at].GetRank()
		}
		c.IfNotExists = s.IfNotExists
		c.Change = &catalogv1.AlterType_AddLabel{AddLabel: &catalogv1.EnumLabel{Label: s.Label, Rank: catalog.RankBetween(low, high)}}
		return checkLabels(s.Label)
	})
}

// RenameEnumValue executes ALTER TYPE … RENAME VALUE.
func (d *DDL) RenameEnumValue(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.RenameEnumValue) (string, error) {
	return d.alterType(ctx, id, namespace, s.Type, func(t catalog.EnumType, c *catalogv1.AlterType) error {
		c.Change = &catalogv1.AlterType_RenameLabel{RenameLabel: &catalogv1.RenameLabel{From: s.Label, To: s.To}}
		return cmp.Or(checkLabels(s.To), d.checkUnnamed(t, fmt.Sprintf("rename value \"%s\" of", s.Label), true, func(n *pg.Node) bool {
			text, ok := ast.TextOf(n)
			return ok && hasLabel(text, s.Label)
		}))
	})
}

// hasLabel reports whether a literal is a label, or an array with it.
func hasLabel(literal, label string) bool {
	array, err := datum.ParseText(catalog.ArrayOf(catalog.Type{Kind: catalog.Text}), literal)
	return literal == label || err == nil && slices.Contains(array.AsList(), datum.Text(label))
}

// RenameType executes ALTER TYPE … RENAME TO.
func (d *DDL) RenameType(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.RenameType) (string, error) {
	return d.alterType(ctx, id, namespace, s.Type, func(t catalog.EnumType, c *catalogv1.AlterType) error {
		c.Change = &catalogv1.AlterType_RenameTo{RenameTo: s.To}
		return cmp.Or(checkTypeName(s.To), d.checkUnnamed(t, "rename", true, castsTo(t)))
	})
}

func castsTo(t catalog.EnumType) func(*pg.Node) bool {
	return func(n *pg.Node) bool {
		spelling := ast.TypeSpelling(n.GetTypeCast().GetTypeName())
		return spelling != "" && (spelling == t.Proto().GetName() || spelling == catalog.FoldName(t.QualifiedName()))
	}
}

// alterType sends the change that bind fills in. If the type is missing, the catalog still gets the command: it may
// have the response to an earlier attempt of the request.
func (d *DDL) alterType(ctx context.Context, id catalog.Identity, namespace string, name ast.Name, bind func(catalog.EnumType, *catalogv1.AlterType) error) (string, error) {
	d.catchUp(ctx)
	namespace = cmp.Or(name.Namespace, namespace)
	return d.rebound(ctx, func(attempt int) (string, error) {
		c := &catalogv1.AlterType{Namespace: namespace, Name: name.Name}
		if t, ok := d.Catalog.State().Type(namespace, name.Name); ok {
			if err := d.mayAlterType(ctx, id, t); err != nil {
				return "", err
			}
			if err := bind(t.EnumType, c); err != nil {
				return "", err
			}
		}
		own := requestid.From(ctx).Derive(fmt.Appendf(nil, "alter type, attempt %d", attempt))
		text, err := d.answer(ctx, &catalogv1.Command{RequestId: own[:], Command: &catalogv1.Command_AlterType{AlterType: c}},
			"Type "+namespace+"."+name.Name+" altered successfully", "Type "+namespace+"."+name.Name+" unchanged")
		return text, withTypeState(err)
	})
}

// mayAlterType allows a change to the owner of the type, if it may also alter every table that the change alters.
func (d *DDL) mayAlterType(ctx context.Context, id catalog.Identity, t catalogview.Type) error {
	if err := access.AlterType(id, t.Owner, t.QualifiedName()); err != nil {
		return err
	}
	for _, table := range d.Catalog.State().Tables {
		if len(columnsOfType(table, t.EnumType)) > 0 && access.Alter(id, table) != nil {
			return dberr.New(dberr.PermissionDenied, "permission denied: type %s is used by a table that role %s may not alter", t.QualifiedName(), id.Role)
		}
	}
	return d.mayDefineIn(ctx, id, t.Proto().GetNamespace())
}

func columnsOfType(table *catalog.Table, t catalog.EnumType) (ids []uint32) {
	for i := range table.Columns {
		if c := &table.Columns[i]; c.Type.Enum.ID() == t.ID() {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// checkUnnamed refuses a change that would break the text of a policy, a CHECK constraint or a DEFAULT. Only a policy
// can read other tables, so the other texts count in tables that have a column of the type, unless they go with it.
func (d *DDL) checkUnnamed(t catalog.EnumType, change string, keepsColumns bool, names func(*pg.Node) bool) error {
	for _, table := range d.Catalog.State().Tables {
		texts := map[string]string{}
		for _, p := range table.Policies {
			texts[p.Using], texts[p.Check] = "policy "+p.Name, "policy "+p.Name
		}
		if keepsColumns && len(columnsOfType(table, t)) > 0 {
			for _, c := range table.Checks {
				texts[c.Condition] = "constraint " + c.Name
			}
			for _, c := range table.Columns {
				texts[c.Default.Text] = "the DEFAULT of column " + c.Name
			}
		}
		for text, user := range texts {
			if strings.TrimSpace(text) == "" {
				continue
			}
			tree, err := sqlfront.ParseCondition(text)
			if err != nil {
				return err
			}
			if hasNode(tree.Stmt, names) {
				return dberr.New(dberr.InvalidOperation, "cannot %s type %s because %s of table %s names it: drop that first",
					change, t.QualifiedName(), user, table.QualifiedName()).With(dberr.FieldState, "2BP01")
			}
		}
	}
	return nil
}

func hasNode(root *pg.Node, matches func(*pg.Node) bool) (found bool) {
	ast.Walk(root, func(m proto.Message) bool {
		n, ok := m.(*pg.Node)
		found = found || ok && matches(n)
		return !found
	})
	return found
}

// DropType executes DROP TYPE in the given default namespace.
func (d *DDL) DropType(ctx context.Context, id catalog.Identity, namespace string, s *sqlfront.DropType) (string, error) {
	d.catchUp(ctx)
	c := &catalogv1.DropType{IfExists: s.IfExists, Cascade: s.Cascade}
	var names []string
	for _, name := range s.Types {
		name.Namespace = cmp.Or(name.Namespace, namespace)
		names, c.Types = append(names, name.String()), append(c.Types, &catalogv1.EnumType{Namespace: name.Namespace, Name: name.Name})
		if t, ok := d.Catalog.State().Type(name.Namespace, name.Name); ok {
			if err := d.mayDropType(ctx, id, t, s.Cascade); err != nil {
				return "", err
			}
		}
	}
	// The role user cannot drop tables, nor columns with other accounts' values. Its CASCADE drops an unused type.
	c.Cascade = c.GetCascade() && access.Can(id.Role, access.DropTable) == nil
	what := "Type " + strings.Join(names, ", ")
	text, err := d.answer(ctx, &catalogv1.Command{Command: &catalogv1.Command_DropType{DropType: c}}, what+" dropped successfully", what+" does not exist")
	if s.Cascade && !c.GetCascade() && dberr.Is(err, dberr.InvalidOperation) {
		return "", dberr.New(dberr.PermissionDenied, "permission denied: role %s may not drop the columns and views that use a type", id.Role)
	}
	return text, withTypeState(err)
}

func (d *DDL) mayDropType(ctx context.Context, id catalog.Identity, t catalogview.Type, cascade bool) error {
	if err := d.mayAlterType(ctx, id, t); err != nil {
		return err
	}
	state := d.Catalog.State()
	for _, table := range state.Tables {
		for _, column := range columnsOfType(table, t.EnumType) {
			if !cascade {
				return nil // the catalog refuses
			}
			if err := rowpolicy.CheckUnused(state, table, column); err != nil {
				return err
			}
		}
	}
	return d.checkUnnamed(t.EnumType, "drop", false, castsTo(t.EnumType))
}
