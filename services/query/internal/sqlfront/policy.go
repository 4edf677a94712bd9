package sqlfront

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// CreatePolicy is CREATE POLICY name ON table [AS …] [FOR …] [TO …] [USING (…)] [WITH CHECK (…)].
type CreatePolicy struct {
	Source
	On     ast.Name
	Policy catalog.Policy
}

// AlterPolicy is ALTER POLICY name ON table with a new name, or with what shall be another.
type AlterPolicy struct {
	Source
	Name, To string
	On       ast.Name
	// Roles is nil where the statement has no TO.
	Roles []string
	// Using and Check are nil where the statement does not have them.
	Using, Check *string
}

// DropPolicy is DROP POLICY [IF EXISTS] name ON table.
type DropPolicy struct {
	Source
	Name     string
	On       ast.Name
	IfExists bool
}

// ShowPolicies is SHOW POLICIES [ON table].
type ShowPolicies struct {
	Source
	// On is empty for all tables.
	On ast.Name
}

func (*CreatePolicy) Command() string { return "CREATE POLICY" }
func (*AlterPolicy) Command() string  { return "ALTER POLICY" }
func (*DropPolicy) Command() string   { return "DROP POLICY" }
func (*ShowPolicies) Command() string { return "SHOW POLICIES" }

// policyCommands are what may follow FOR.
var policyCommands = map[string]catalog.PolicyCommand{"all": catalog.PolicyAll, "select": catalog.PolicySelect, "insert": catalog.PolicyInsert,
	"update": catalog.PolicyUpdate, "delete": catalog.PolicyDelete}

// policy reads CREATE POLICY and ALTER POLICY.
func (d *translator) policy() (Statement, error) {
	for i := 0; i < len(d.tokens); {
		word := d.wordAt(i)
		if i++; word == "using" || word == "check" {
			i = d.maskCondition(i)
		}
	}
	return d.translate()
}

func (d *translator) createPolicy(n *pg.CreatePolicyStmt) (_ Statement, err error) {
	s := &CreatePolicy{Source: d.source(), Policy: catalog.Policy{Command: policyCommands[n.GetCmdName()],
		Restrictive: !n.GetPermissive(), Roles: d.policyRoles(n.GetRoles())}}
	p := &s.Policy
	if p.Name, err = d.declared("policy", n.GetPolicyName(), 2, catalog.CheckWrittenPolicy); err != nil {
		return nil, err
	}
	if s.On, err = d.relation(RelationName, n.GetTable()); err != nil {
		return nil, err
	}
	using, check, err := d.policyConditions(n.GetQual(), n.GetWithCheck())
	if err != nil {
		return nil, err
	}
	if using != nil {
		p.Using = *using
	}
	if check != nil {
		p.Check = *check
	}
	return s, CheckPolicyParts(p.Command, using != nil, check != nil)
}

func (d *translator) alterPolicy(n *pg.AlterPolicyStmt) (_ Statement, err error) {
	s := &AlterPolicy{Source: d.source(), Name: d.asWritten(n.GetPolicyName()), Roles: d.policyRoles(n.GetRoles())}
	if s.On, err = d.relation(RelationName, n.GetTable()); err != nil {
		return nil, err
	}
	s.Using, s.Check, err = d.policyConditions(n.GetQual(), n.GetWithCheck())
	if err == nil && s.Roles == nil && s.Using == nil && s.Check == nil {
		err = d.failAt(len(d.tokens), dberr.InvalidSQL, "expected RENAME TO, TO, USING or WITH CHECK at the end")
	}
	return s, err
}

// CheckPolicyParts refuses conditions that a policy for a command cannot have.
func CheckPolicyParts(c catalog.PolicyCommand, using, check bool) error {
	switch {
	case check && (c == catalog.PolicySelect || c == catalog.PolicyDelete):
		return dberr.New(dberr.InvalidSQL, "WITH CHECK cannot be applied to SELECT or DELETE")
	case using && c == catalog.PolicyInsert:
		return dberr.New(dberr.InvalidSQL, "only WITH CHECK expression allowed for INSERT")
	}
	return nil
}

// policyRoles reads TO role, …; nil without it, and for PUBLIC an empty list.
func (d *translator) policyRoles(list []*pg.Node) (roles []string) {
	for _, n := range list {
		switch role := n.GetRoleSpec(); {
		case role.GetLocation() < 0: // the parser's default
		case role.GetRoletype() == pg.RoleSpecType_ROLESPEC_PUBLIC:
			return []string{}
		case role.GetRoletype() == pg.RoleSpecType_ROLESPEC_CSTRING:
			roles = append(roles, d.asWritten(role.GetRolename()))
		default: // CURRENT_USER and its relatives are ordinary names here
			roles = append(roles, d.wordAt(d.tokenAt(role.GetLocation())))
		}
	}
	slices.Sort(roles)
	return slices.Compact(roles)
}

// policyConditions returns the texts of USING and WITH CHECK; nil for a missing clause.
func (d *translator) policyConditions(usingNode, checkNode *pg.Node) (using, check *string, err error) {
	var texts [2]*string
	for i, n := range []*pg.Node{usingNode, checkNode} {
		if n != nil {
			e, err := d.unmask(n)
			if err != nil {
				return nil, nil, err
			}
			texts[i] = &e.Text
		}
	}
	return texts[0], texts[1], nil
}

// ParseCondition reads a condition on the rows of a table as the catalog keeps it. It is the result of the SELECT that the tree is.
func ParseCondition(text string) (*ast.Tree, error) {
	tokens, err := lex(text)
	if err != nil {
		return nil, err
	}
	return parseCondition(text, tokens[:len(tokens)-1])
}

// RenameInCondition writes a condition with another name for a column.
func RenameInCondition(text, from, to string) (string, error) {
	tokens, err := lex(text)
	if err != nil {
		return "", err
	}
	tree, err := parseCondition(text, tokens[:len(tokens)-1])
	if err != nil {
		return "", err
	}
	named := map[int]bool{} // where references to the column begin
	ast.Walk(tree.Stmt, func(m proto.Message) bool {
		if ref, ok := m.(*pg.ColumnRef); ok {
			fields := ref.GetFields()
			named[tree.Offset(ref.GetLocation())] = catalog.SameName(fields[len(fields)-1].GetString_().GetSval(), from)
		}
		return true
	})
	var out strings.Builder
	done := 0
	r := newReader(text, tokens)
	for i := 0; i < len(tokens); i++ {
		if !named[tokens[i].start] {
			continue
		}
		for r.raw(tokens[i+1]) == "." { // the table's name stands before it
			i += 2
		}
		out.WriteString(text[done:tokens[i].start] + QuoteName(to))
		done = tokens[i].end
	}
	return out.String() + text[done:], nil
}

// PolicyConditions returns the USING and WITH CHECK conditions of a policy, with the current name of the table's
// namespace in place of the names that it had before RESTORE … AS.
func PolicyConditions(t *catalog.Table, p *catalog.Policy) (using, check string) {
	to := t.ShownNamespace()
	return renameNamespaces(p.Using, p.UsingFormerNamespaces, to), renameNamespaces(p.Check, p.CheckFormerNamespaces, to)
}

// renamedNamespace is the present name of a namespace; "" if it is none of the former ones. A former name that ends
// with the separator of schemas stands for all namespaces of a database.
func renamedNamespace(name string, former []string, to string) string {
	database, schema := catalog.SplitSchema(catalog.FoldName(name))
	if slices.Contains(former, database+catalog.SchemaSeparator) {
		database, _ = catalog.SplitSchema(to)
		return catalog.SchemaNamespace(database, schema)
	}
	if slices.Contains(former, catalog.FoldName(name)) {
		return to
	}
	return ""
}

// renameNamespaces replaces namespaces in the qualified table and column names of a condition. A condition that does
// not parse is returned as it is: binding it reports the error.
func renameNamespaces(text string, from []string, to string) string {
	if len(from) == 0 || text == "" {
		return text
	}
	tokens, err := lex(text)
	if err != nil {
		return text
	}
	tree, err := parseCondition(text, tokens[:len(tokens)-1])
	if err != nil {
		return text
	}
	changed := map[int]requalified{}
	note := func(location int32, qualifiers []string) {
		if n := len(qualifiers); n > 0 {
			if name := renamedNamespace(qualifiers[n-1], from, to); name != "" {
				changed[tree.Offset(location)] = requalified{qualifiers: n, namespace: name}
			}
		}
	}
	ast.Walk(tree.Stmt, func(m proto.Message) bool {
		switch n := m.(type) {
		case *pg.RangeVar:
			note(n.GetLocation(), slices.DeleteFunc([]string{n.GetCatalogname(), n.GetSchemaname()}, func(s string) bool { return s == "" }))
		case *pg.ColumnRef: // namespace.table.column
			note(n.GetLocation(), stringsOf(n.GetFields()[:max(len(n.GetFields())-2, 0)]))
		case *pg.TypeName:
			note(n.GetLocation(), stringsOf(n.GetNames()[:max(len(n.GetNames())-1, 0)]))
		}
		return true
	})
	return requalify(text, tokens[:len(tokens)-1], changed)
}

func parseCondition(request string, tokens []token) (*ast.Tree, error) {
	tree, err := parseTree(request, "SELECT ", tokens)
	if err != nil {
		return nil, err
	}
	if targets := tree.Stmt.GetSelectStmt().GetTargetList(); len(targets) != 1 || len(tree.Stmt.GetSelectStmt().GetFromClause()) > 0 {
		return nil, tree.ErrorAt(dberr.InvalidSQL, 0, "expected one condition")
	}
	if ast.HasParams(tree.Stmt) {
		return nil, dberr.New(dberr.InvalidSQL, "a DDL statement cannot have parameters: write the value as a literal")
	}
	if err := checkInner(tree, (*pg.Node)(nil)); err != nil {
		return nil, err
	}
	tree.ListArrays()
	return tree, tree.WriteOutRows()
}

func (r *reader) showPolicies(src Source) (Statement, error) {
	s := &ShowPolicies{Source: src}
	if r.accept("on") || r.accept("from") || r.accept("for") {
		var err error
		if s.On, err = r.name("the name of a table"); err != nil {
			return nil, err
		}
	}
	return r.end(s)
}
