package sqlfront

// In a database of CREATE DATABASE, statements name schemas instead of namespaces. This file asks Names for the
// namespace of each name while a statement is read, and writes the answers into it. The statement keeps the questions,
// so that a cache can tell whether the catalog still gives the same answers.

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// NameKind is the kind of object that a name refers to.
type NameKind uint8

// The kinds of names.
const (
	// CurrentSchema is no name: it asks for the namespace of the names that stay unqualified.
	CurrentSchema NameKind = iota
	// NewName is the name of an object that the statement creates.
	NewName
	// SchemaName is the schema of CREATE SCHEMA or DROP SCHEMA.
	SchemaName
	RelationName
	IndexName
	TopicName
	EnumName
)

// Reference is a name with the qualifiers that were written, all folded.
type Reference struct {
	Kind                   NameKind
	Database, Schema, Name string
}

// Names resolves references.
type Names interface {
	// Resolve returns the namespace of a reference; "" leaves it unqualified.
	Resolve(Reference) (string, error)
}

// resolution holds the answers that one statement got.
type resolution struct {
	// names is set only while the statement is read, because it holds a version of the catalog.
	names   Names
	asked   []Reference
	answers map[Reference]string
	// key is all answers in their order.
	key string
}

func (n *resolution) resolve(r Reference) (string, error) {
	if answer, ok := n.answers[r]; ok {
		return answer, nil
	}
	answer, err := n.names.Resolve(r)
	n.asked, n.answers[r] = append(n.asked, r), answer
	return answer, err
}

// readStatement reads the tokens of one statement. names may be nil.
func readStatement(request string, tokens []token, names Names) (Statement, error) {
	r := newReader(request, tokens)
	if names == nil {
		return r.statement()
	}
	n := &resolution{names: names, answers: map[Reference]string{}}
	if _, err := n.resolve(Reference{Kind: CurrentSchema}); err != nil {
		return nil, err
	}
	r.resolution = n
	s, err := r.statement()
	var key strings.Builder
	for _, asked := range n.asked {
		key.WriteString(n.answers[asked] + ",")
	}
	n.names, n.key = nil, key.String()
	return s, err
}

// Resolution is the same for two statements of one text exactly if their names have the same namespaces.
func (s Source) Resolution() string {
	if s.resolution == nil {
		return ""
	}
	return s.resolution.key
}

// Resolved reports whether names, which may be nil, would give a statement the namespaces that it has.
func Resolved(s Statement, names Names) bool {
	n := s.place().resolution
	if n == nil || names == nil {
		return n == nil && names == nil
	}
	for _, asked := range n.asked {
		if answer, err := names.Resolve(asked); err != nil || answer != n.answers[asked] {
			return false
		}
	}
	return true
}

// Resolve reads a statement of Parse again, with other names.
func Resolve(s Statement, names Names) (Statement, error) {
	src := s.place()
	tokens, err := lex(src.text)
	if err != nil {
		return nil, err
	}
	for i := range tokens {
		tokens[i].start, tokens[i].end = tokens[i].start+src.offset, tokens[i].end+src.offset
	}
	return readStatement(src.request, tokens[:len(tokens)-1], names)
}

// reference makes a Reference of one to three parts.
func reference(kind NameKind, parts []string) Reference {
	all := append(make([]string, 3-len(parts), 3), parts...)
	return Reference{Kind: kind, Database: all[0], Schema: all[1], Name: all[2]}
}

// resolveName turns the folded parts of a name into a name with its namespace. at is the token for errors.
func (r *reader) resolveName(kind NameKind, parts []string, at int) (ast.Name, error) {
	if len(parts) > 3 || len(parts) == 3 && r.resolution == nil && parts[0] != ast.Catalog {
		return ast.Name{}, r.failAt(at, dberr.InvalidSQL, "a table is named namespace.table, not %s", strings.Join(parts, "."))
	}
	ref := reference(kind, parts)
	if r.resolution == nil {
		return ast.Name{Namespace: ref.Schema, Name: ref.Name}, nil
	}
	namespace, err := r.resolution.resolve(ref)
	return ast.Name{Namespace: namespace, Name: ref.Name}, err
}

// schemaNamespace is the namespace that CREATE SCHEMA and DROP SCHEMA name. It keeps the capital letters of the schema.
func (r *reader) schemaNamespace(schema string) (string, error) {
	if r.resolution == nil || r.wordAt(1) != "schema" {
		return schema, nil
	}
	folded := catalog.FoldName(schema)
	namespace, err := r.resolution.resolve(Reference{Kind: SchemaName, Schema: folded})
	return strings.TrimSuffix(namespace, folded) + schema, err
}

// requalified is a name of a tree whose qualifiers were replaced by a namespace.
type requalified struct {
	qualifiers int
	namespace  string
}

// treeResolver writes namespaces into a query or an expression.
type treeResolver struct {
	*resolution
	tree *ast.Tree
	// withQueries are the references to a query of WITH, and written the tables that are written.
	withQueries, written map[*pg.RangeVar]bool
	// changed is by the offset of the name in the request.
	changed map[int]requalified
	err     error
}

// resolveTree does nothing outside a database.
func (r *reader) resolveTree(tree *ast.Tree) (map[int]requalified, error) {
	if r.resolution == nil {
		return nil, nil
	}
	t := treeResolver{resolution: r.resolution, tree: tree, withQueries: map[*pg.RangeVar]bool{}, written: map[*pg.RangeVar]bool{},
		changed: map[int]requalified{}}
	ast.Walk(tree.Stmt, func(m proto.Message) bool { t.noteWith(m); return true })
	ast.Walk(tree.Stmt, func(m proto.Message) bool { return t.err == nil && t.visit(m) })
	return t.changed, t.err
}

// noteWith finds the references to the queries of a statement's WITH. Without RECURSIVE, a query sees only earlier ones.
func (t *treeResolver) noteWith(m proto.Message) {
	if n, ok := m.(interface{ GetRelation() *pg.RangeVar }); ok {
		t.written[n.GetRelation()] = true
	}
	owner, ok := m.(interface{ GetWithClause() *pg.WithClause })
	if !ok || owner.GetWithClause() == nil {
		return
	}
	with, visible := owner.GetWithClause(), map[string]bool{}
	mark := func(within proto.Message) {
		ast.Walk(within, func(m proto.Message) bool {
			if v, ok := m.(*pg.RangeVar); ok && visible[v.GetRelname()] {
				t.withQueries[v] = true
			}
			return m != proto.Message(with) || with.GetRecursive()
		})
	}
	for _, node := range with.GetCtes() {
		if !with.GetRecursive() {
			mark(node)
		}
		visible[node.GetCommonTableExpr().GetCtename()] = true
	}
	mark(m)
}

// visit returns false when it has dealt with the children of a node.
func (t *treeResolver) visit(m proto.Message) bool {
	switch n := m.(type) {
	case *pg.RangeVar:
		if n.GetSchemaname() != "" || t.written[n] || !t.withQueries[n] {
			parts := slices.DeleteFunc([]string{n.GetCatalogname(), n.GetSchemaname(), n.GetRelname()}, func(s string) bool { return s == "" })
			n.Catalogname, n.Schemaname = "", t.namespace(RelationName, parts, n.GetLocation())
		}
	case *pg.LockingClause: // FOR UPDATE OF names aliases
		return false
	case *pg.ColumnRef:
		if fields := n.GetFields(); len(fields) > 2 {
			n.Fields = append(t.qualify(RelationName, fields[:len(fields)-1], n.GetLocation()), fields[len(fields)-1])
		}
	case *pg.TypeName:
		if names := stringsOf(n.GetNames()); len(names) > 0 && names[0] != "pg_catalog" {
			n.Names = t.qualify(EnumName, n.GetNames(), n.GetLocation())
		}
	case *pg.RangeFunction:
		if call := ast.AllUsersCall(n); len(call.GetArgs()) == 1 && call.GetArgs()[0].GetColumnRef() != nil {
			table := call.GetArgs()[0].GetColumnRef()
			table.Fields = t.qualify(RelationName, table.GetFields(), table.GetLocation())
			return false
		}
	}
	return true
}

// qualify returns the parts of a name with its namespace in the place of the qualifiers.
func (t *treeResolver) qualify(kind NameKind, parts []*pg.Node, location int32) []*pg.Node {
	if len(parts) <= 3 { // the binder refuses others
		if namespace := t.namespace(kind, stringsOf(parts), location); namespace != "" {
			return []*pg.Node{pg.MakeStrNode(namespace), parts[len(parts)-1]}
		}
	}
	return slices.Clone(parts)
}

func (t *treeResolver) namespace(kind NameKind, parts []string, location int32) string {
	namespace, err := t.resolve(reference(kind, parts))
	if err != nil {
		t.err = t.tree.ErrorAt(dberr.CodeOf(err), location, "%w", err)
	}
	if namespace != "" && location >= 0 && (len(parts) != 2 || parts[0] != namespace) {
		t.changed[t.tree.Offset(location)] = requalified{qualifiers: len(parts) - 1, namespace: namespace}
	}
	return namespace
}

// requalify writes the text of tokens with the namespaces that their names have got.
func requalify(request string, tokens []token, changed map[int]requalified) string {
	var out strings.Builder
	done := tokens[0].start
	for i, t := range tokens {
		if c, ok := changed[t.start]; ok && t.start >= done && i+2*c.qualifiers < len(tokens) {
			out.WriteString(request[done:t.start] + QuoteName(c.namespace) + ".")
			done = tokens[i+2*c.qualifiers].start // each qualifier is followed by a dot
		}
	}
	return out.String() + request[done:tokens[len(tokens)-1].end]
}
