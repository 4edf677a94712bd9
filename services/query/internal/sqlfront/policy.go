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

func (r *reader) createPolicy() (Statement, error) {
	s := &CreatePolicy{Source: r.source(), Policy: catalog.Policy{Command: catalog.PolicyAll}}
	r.pos += 2
	p := &s.Policy
	var err error
	if p.Name, err = r.newName("policy", catalog.CheckWrittenPolicy); err != nil {
		return nil, err
	}
	if s.On, err = r.onTable(); err != nil {
		return nil, err
	}
	if r.accept("as") && !r.accept("permissive") {
		if err := r.expect("restrictive"); err != nil {
			return nil, err
		}
		p.Restrictive = true
	}
	if r.accept("for") {
		known := false
		if p.Command, known = policyCommands[r.word(0)]; !known {
			return nil, r.unexpected("ALL, SELECT, INSERT, UPDATE or DELETE")
		}
		r.pos++
	}
	if p.Roles, err = r.policyRoles(); err != nil {
		return nil, err
	}
	using, check, err := r.policyConditions()
	if err != nil {
		return nil, err
	}
	if err := CheckPolicyParts(p.Command, using != nil, check != nil); err != nil {
		return nil, err
	}
	if using != nil {
		p.Using = *using
	}
	if check != nil {
		p.Check = *check
	}
	return r.end(s)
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

func (r *reader) onTable() (ast.Name, error) {
	if err := r.expect("on"); err != nil {
		return ast.Name{}, err
	}
	return r.name("the name of a table")
}

// policyRoles reads TO role, …; nil without it, and for PUBLIC an empty list.
func (r *reader) policyRoles() ([]string, error) {
	if !r.accept("to") {
		return nil, nil
	}
	roles := []string{}
	for public := false; ; {
		if r.accept("public") {
			public = true
		} else {
			role, err := r.written("a role, an account or PUBLIC")
			if err != nil {
				return nil, err
			}
			roles = append(roles, role)
		}
		if !r.acceptPunct(",") {
			if public {
				return []string{}, nil
			}
			slices.Sort(roles)
			return slices.Compact(roles), nil
		}
	}
}

// policyConditions reads USING (…) and WITH CHECK (…).
func (r *reader) policyConditions() (using, check *string, err error) {
	text := func() (*string, error) {
		e, err := r.condition()
		if err != nil {
			return nil, err
		}
		return &e.Text, nil
	}
	if r.accept("using") {
		if using, err = text(); err != nil {
			return nil, nil, err
		}
	}
	if r.accept("with", "check") {
		check, err = text()
	}
	return using, check, err
}

// condition reads a condition in parentheses.
func (r *reader) condition() (*Expression, error) {
	from, end := r.pos+1, r.closing(r.pos)
	if r.raw(r.at(0)) != "(" || end < 0 {
		return nil, r.unexpected(`a condition in parentheses`)
	}
	r.pos = end + 1
	return r.expression(from, end)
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

// renameNamespaces replaces namespaces in the qualified table and column names of a condition. A condition that does
// not parse is returned as it is: binding it reports the error.
func renameNamespaces(text string, from []string, to string) string {
	if len(from) == 0 {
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
	before := map[int]int{} // offset of a qualified name → number of parts before its namespace
	ast.Walk(tree.Stmt, func(m proto.Message) bool {
		switch n := m.(type) {
		case *pg.RangeVar:
			if slices.Contains(from, catalog.FoldName(n.GetSchemaname())) {
				before[tree.Offset(n.GetLocation())] = min(len(n.GetCatalogname()), 1)
			}
		case *pg.ColumnRef:
			at := len(n.GetFields()) - 3 // namespace.table.column
			if at >= 0 && slices.Contains(from, catalog.FoldName(n.GetFields()[at].GetString_().GetSval())) {
				before[tree.Offset(n.GetLocation())] = at
			}
		}
		return true
	})
	var out strings.Builder
	done := 0
	for i, t := range tokens {
		if parts, ok := before[t.start]; ok {
			name := tokens[i+2*parts] // each part is followed by a dot
			out.WriteString(text[done:name.start] + QuoteName(to))
			done = name.end
		}
	}
	return out.String() + text[done:]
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

func (r *reader) alterPolicy() (Statement, error) {
	s := &AlterPolicy{Source: r.source()}
	r.pos += 2
	var err error
	if s.Name, err = r.written("the name of a policy"); err != nil {
		return nil, err
	}
	if s.On, err = r.onTable(); err != nil {
		return nil, err
	}
	if r.accept("rename", "to") {
		if s.To, err = r.newName("policy", catalog.CheckWrittenPolicy); err != nil {
			return nil, err
		}
		return r.end(s)
	}
	if s.Roles, err = r.policyRoles(); err != nil {
		return nil, err
	}
	if s.Using, s.Check, err = r.policyConditions(); err != nil {
		return nil, err
	}
	if s.Roles == nil && s.Using == nil && s.Check == nil {
		return nil, r.unexpected("RENAME TO, TO, USING or WITH CHECK")
	}
	return r.end(s)
}

func (r *reader) dropPolicy() (Statement, error) {
	s := &DropPolicy{Source: r.source()}
	r.pos += 2
	s.IfExists = r.ifExists()
	var err error
	if s.Name, err = r.written("the name of a policy"); err != nil {
		return nil, err
	}
	if s.On, err = r.onTable(); err != nil {
		return nil, err
	}
	if !r.accept("cascade") { // nothing depends on a policy
		r.accept("restrict")
	}
	return r.end(s)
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

// rowSecurity reads what follows ALTER TABLE table: ENABLE, DISABLE or FORCE ROW LEVEL SECURITY. ok is false when something else does.
func (r *reader) rowSecurity() (to catalog.RowSecurity, ok bool, err error) {
	is := func(words ...string) bool { return r.accept(append(words, "row", "level", "security")...) }
	switch {
	case is("enable"):
		return catalog.RowSecurityEnabled, true, nil
	case is("disable"):
		return catalog.RowSecurityDisabled, true, nil
	case is("force"): // it always is
		return catalog.RowSecurityUnset, true, nil
	case is("no", "force"):
		return 0, true, r.fail(dberr.Unsupported, -5, "policies are always forced: the roles user and service are subject to those of their own tables, too")
	}
	return 0, false, nil
}

// PolicyText is the statement that makes a policy.
func PolicyText(t *catalog.Table, p *catalog.Policy) string {
	var b strings.Builder
	b.WriteString("CREATE POLICY " + QuoteName(p.Name) + " ON " + QuoteName(t.ShownNamespace()) + "." + QuoteName(t.ShownName()))
	if p.Restrictive {
		b.WriteString(" AS RESTRICTIVE")
	}
	if p.Command != catalog.PolicyAll {
		b.WriteString(" FOR " + p.Command.String())
	}
	for i, role := range p.Roles {
		b.WriteString(map[bool]string{true: " TO ", false: ", "}[i == 0] + QuoteName(role))
	}
	using, check := PolicyConditions(t, p)
	if using != "" {
		b.WriteString(" USING (" + using + ")")
	}
	if check != "" {
		b.WriteString(" WITH CHECK (" + check + ")")
	}
	return b.String()
}
