package sqlfront

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// query reads a statement by PostgreSQL's parser.
func (r *reader) query() (Statement, error) {
	tree, err := r.parseResolved("", r.tokens[r.pos:])
	if err != nil {
		return nil, err
	}
	return fromTree(r.source(), tree)
}

// fromTree makes a statement of a tree. src says where it stands in the request.
func fromTree(src Source, tree *ast.Tree) (Statement, error) {
	if s, err := withChanges(src, tree); s != nil || err != nil {
		return s, err
	}
	tree.ListArrays()
	if err := tree.WriteOutRows(); err != nil {
		return nil, err
	}
	switch n := tree.Stmt.GetNode().(type) {
	case *pg.Node_SelectStmt:
		if err := checkSelect(tree); err != nil {
			return nil, err
		}
		return &Select{Source: src, Tree: tree}, nil
	case *pg.Node_InsertStmt:
		return insert(src, tree, n.InsertStmt)
	case *pg.Node_UpdateStmt:
		return update(src, tree, n.UpdateStmt)
	case *pg.Node_DeleteStmt:
		return deletion(src, tree, n.DeleteStmt)
	case *pg.Node_TruncateStmt:
		return truncate(src, tree, n.TruncateStmt)
	}
	return nil, tree.ErrorAt(dberr.InvalidSQL, 0, "this kind of statement is not allowed")
}

// checkSelect refuses what is inside a query but is more than one.
func checkSelect(tree *ast.Tree) error { return checkInner(tree, nil) }

// checkInner is checkSelect for a statement that writes, which is own.
func checkInner(tree *ast.Tree, own proto.Message) error {
	var err error
	ast.Walk(tree.Stmt, func(m proto.Message) bool {
		switch n := m.(type) {
		case *pg.IntoClause:
			err = tree.ErrorAt(dberr.InvalidSQL, n.GetRel().GetLocation(), "SELECT INTO is not allowed")
		case *pg.SelectStmt: // FOR UPDATE: a transaction fails when what it has read was changed before COMMIT, so there is nothing to lock
			tree.Locks = tree.Locks || len(n.GetLockingClause()) > 0
			n.LockingClause = nil
		case *pg.A_Const:
			if n.GetBsval() != nil { // the engine would take it for the text "x1f"
				err = tree.ErrorAt(dberr.Unsupported, n.GetLocation(), `bit strings are not supported; write bytes as '\x1f'::bytea`)
			}
		default:
			if isWriting(m) && m != own {
				err = tree.ErrorAt(dberr.Unsupported, -1, "statements that write are not supported inside a query")
			}
		}
		return err == nil
	})
	return err
}

// tableName reads a table reference.
func tableName(tree *ast.Tree, r *pg.RangeVar) (ast.Name, error) {
	if c := r.GetCatalogname(); c != "" && c != ast.Catalog {
		return ast.Name{}, tree.ErrorAt(dberr.InvalidSQL, r.GetLocation(), "unknown catalog %q", c)
	}
	return ast.Name{Namespace: r.GetSchemaname(), Name: r.GetRelname()}, nil
}

func insert(src Source, tree *ast.Tree, n *pg.InsertStmt) (Statement, error) {
	s := &Insert{Source: src, Returning: n.GetReturningList(), Tree: tree, Alias: n.GetRelation().GetAlias().GetAliasname()}
	var err error
	if s.Table, err = tableName(tree, n.GetRelation()); err != nil {
		return nil, err
	}
	if n.GetOverride() > pg.OverridingKind_OVERRIDING_NOT_SET {
		return nil, tree.ErrorAt(dberr.Unsupported, -1, "OVERRIDING is not supported")
	}
	if s.Columns, err = targetNames(tree, n.GetCols()); err != nil {
		return nil, err
	}
	if s.Conflict, err = onConflict(tree, n.GetOnConflictClause()); err != nil {
		return nil, err
	}
	if err := checkInner(tree, n); err != nil {
		return nil, err
	}
	return s, s.values(tree, withBefore(n.GetWithClause(), n.GetSelectStmt()))
}

// targetNames reads a column list and refuses repetitions.
func targetNames(tree *ast.Tree, cols []*ast.Node) ([]string, error) {
	seen := map[string]bool{}
	var out []string
	for _, c := range cols {
		t := c.GetResTarget()
		if len(t.GetIndirection()) > 0 {
			return nil, tree.ErrorAt(dberr.Unsupported, t.GetLocation(), "writing a part of a column is not supported")
		}
		if seen[t.GetName()] {
			return nil, tree.ErrorAt(dberr.InvalidSQL, t.GetLocation(), "column %q is given more than once", t.GetName())
		}
		seen[t.GetName()] = true
		out = append(out, t.GetName())
	}
	return out, nil
}

// values sets Rows or Select.
func (s *Insert) values(tree *ast.Tree, source *ast.Node) error {
	if source == nil {
		s.Rows = [][]*ast.Node{{}} // DEFAULT VALUES
		return nil
	}
	sel := source.GetSelectStmt()
	if len(sel.GetValuesLists()) == 0 || sel.GetWithClause() != nil || len(sel.GetSortClause()) > 0 ||
		sel.GetLimitCount() != nil || sel.GetLimitOffset() != nil {
		inner := tree.With(source)
		s.Select = &Select{Source: s.Source, Tree: inner, Declared: true}
		return checkSelect(inner)
	}
	width := len(sel.GetValuesLists()[0].GetList().GetItems())
	for i, list := range sel.GetValuesLists() {
		items := list.GetList().GetItems()
		if len(items) != width {
			return tree.ErrorAt(dberr.InvalidSQL, valuesLocation(items), "VALUES lists must all have the same length: row 1 has %d values, row %d has %d",
				width, i+1, len(items))
		}
		if s.Columns != nil && len(items) != len(s.Columns) {
			return tree.ErrorAt(dberr.InvalidSQL, valuesLocation(items), "INSERT names %d columns, row %d has %d values", len(s.Columns), i+1, len(items))
		}
		s.Rows = append(s.Rows, items)
	}
	return nil
}

// valuesLocation finds a place in a row of VALUES.
func valuesLocation(items []*ast.Node) int32 {
	for _, n := range items {
		if at := ast.Location(n); at >= 0 {
			return at
		}
	}
	return -1
}

// restoreUser recognizes UPDATE system.users SET deleted_at = NULL WHERE user_id|username = 'name'.
func restoreUser(s *Update) (Statement, error) {
	if s.Table != (ast.Name{Namespace: "system", Name: "users"}) || len(s.Sets) != 1 || s.Sets[0].Column != "deleted_at" ||
		!s.Sets[0].Value.GetAConst().GetIsnull() || s.Returning != nil {
		return nil, nil
	}
	e := s.Where.GetAExpr()
	column := e.GetLexpr().GetColumnRef().GetFields()
	if e.GetKind() != pg.A_Expr_Kind_AEXPR_OP || ast.OperatorName(e) != "=" || len(column) != 1 {
		return nil, nil
	}
	name, ok := e.GetRexpr().GetAConst().GetVal().(*pg.A_Const_Sval)
	if c := column[0].GetString_().GetSval(); !ok || c != "user_id" && c != "username" {
		return nil, nil
	}
	id := name.Sval.GetSval()
	if err := catalog.CheckUserID(id); err != nil {
		return nil, s.Tree.ErrorAt(dberr.InvalidSQL, e.GetLocation(), "%w", err)
	}
	return &RestoreUser{Source: s.Source, User: id}, nil
}

// withBefore moves the queries of WITH … INSERT … SELECT before the SELECT, where they mean the same.
func withBefore(with *pg.WithClause, source *ast.Node) *ast.Node {
	if with == nil || source.GetSelectStmt() == nil {
		return source
	}
	source = ast.Clone(source)
	query := source.GetSelectStmt()
	all, _ := proto.Clone(with).(*pg.WithClause)
	if own := query.GetWithClause(); own != nil { // its names are looked up first, and may use those before
		all.Ctes, all.Recursive = append(all.Ctes, own.GetCtes()...), all.GetRecursive() || own.GetRecursive()
	}
	query.WithClause = all
	return source
}

// onConflict reads ON CONFLICT; nil without it.
func onConflict(tree *ast.Tree, n *pg.OnConflictClause) (*OnConflict, error) {
	if n == nil {
		return nil, nil
	}
	c := &OnConflict{Constraint: n.GetInfer().GetConname(), Update: n.GetAction() == pg.OnConflictAction_ONCONFLICT_UPDATE, Where: n.GetWhereClause()}
	infer := n.GetInfer()
	if infer.GetWhereClause() != nil {
		return nil, tree.ErrorAt(dberr.Unsupported, infer.GetLocation(), "ON CONFLICT (…) WHERE needs a partial index, and partial indexes are not supported: leave the WHERE out")
	}
	for _, e := range infer.GetIndexElems() {
		if e.GetIndexElem().GetName() == "" {
			return nil, tree.ErrorAt(dberr.Unsupported, infer.GetLocation(), "ON CONFLICT takes a list of columns, no expressions")
		}
		c.Columns = append(c.Columns, e.GetIndexElem().GetName())
	}
	if !c.Update {
		return c, nil
	}
	if infer == nil {
		return nil, tree.ErrorAt(dberr.InvalidSQL, n.GetLocation(), "ON CONFLICT DO UPDATE requires the columns of the conflict: ON CONFLICT (id) DO UPDATE …")
	}
	var err error
	c.Sets, err = assignments(tree, n.GetTargetList())
	return c, err
}

// assignments reads the list of SET.
func assignments(tree *ast.Tree, list []*ast.Node) ([]Assignment, error) {
	if _, err := targetNames(tree, list); err != nil {
		return nil, err
	}
	out := make([]Assignment, 0, len(list))
	for _, t := range list {
		target := t.GetResTarget()
		value := target.GetVal()
		if m := value.GetMultiAssignRef(); m != nil {
			row := m.GetSource().GetRowExpr().GetArgs()
			if row == nil {
				return nil, tree.ErrorAt(dberr.Unsupported, target.GetLocation(), "SET (a, b) = (SELECT …) is not supported: set each column by itself")
			}
			if len(row) != int(m.GetNcolumns()) {
				return nil, tree.ErrorAt(dberr.InvalidSQL, target.GetLocation(), "number of columns does not match number of values: %d for %d", m.GetNcolumns(), len(row))
			}
			value = row[m.GetColno()-1]
		}
		out = append(out, Assignment{Column: target.GetName(), Value: value})
	}
	return out, nil
}

func update(src Source, tree *ast.Tree, n *pg.UpdateStmt) (Statement, error) {
	s := &Update{Source: src, Change: Change{Alias: n.GetRelation().GetAlias().GetAliasname(), With: n.GetWithClause(), From: n.GetFromClause(),
		Where: n.GetWhereClause(), Returning: n.GetReturningList(), Tree: tree}}
	var err error
	if s.Table, err = tableName(tree, n.GetRelation()); err != nil {
		return nil, err
	}
	if s.Sets, err = assignments(tree, n.GetTargetList()); err != nil {
		return nil, err
	}
	if restore, err := restoreUser(s); restore != nil || err != nil {
		return restore, err
	}
	return s, checkInner(tree, n)
}

func deletion(src Source, tree *ast.Tree, n *pg.DeleteStmt) (Statement, error) {
	s := &Delete{Source: src, Change: Change{Alias: n.GetRelation().GetAlias().GetAliasname(), With: n.GetWithClause(), From: n.GetUsingClause(),
		Where: n.GetWhereClause(), Returning: n.GetReturningList(), Tree: tree}}
	var err error
	if s.Table, err = tableName(tree, n.GetRelation()); err != nil {
		return nil, err
	}
	return s, checkInner(tree, n)
}

// truncate reads TRUNCATE. Keys are never counted anew, and no table refers to another: RESTART IDENTITY and CASCADE ask for nothing more.
func truncate(src Source, tree *ast.Tree, n *pg.TruncateStmt) (Statement, error) {
	s := &Truncate{Source: src, Tree: tree}
	for _, ref := range n.GetRelations() {
		name, err := tableName(tree, ref.GetRangeVar())
		if err != nil {
			return nil, err
		}
		s.Tables = append(s.Tables, name)
	}
	return s, nil
}

// WithChanges is a statement behind queries of WITH that write: WITH moved AS (DELETE … RETURNING *) INSERT INTO … SELECT * FROM moved.
type WithChanges struct {
	Source
	Tree *ast.Tree
	// Parts are the queries that write, in their order, and at the end the statement itself, as they are before any of them has run.
	Parts []Statement
	// names are what WITH calls these queries.
	names []string
}

// Command is that of the statement behind WITH.
func (s *WithChanges) Command() string { return s.Parts[len(s.Parts)-1].Command() }

// withOf is the WITH of a statement; nil without one.
func withOf(stmt *ast.Node) *pg.WithClause {
	switch n := stmt.GetNode().(type) {
	case *pg.Node_SelectStmt:
		return n.SelectStmt.GetWithClause()
	case *pg.Node_InsertStmt:
		return n.InsertStmt.GetWithClause()
	case *pg.Node_UpdateStmt:
		return n.UpdateStmt.GetWithClause()
	case *pg.Node_DeleteStmt:
		return n.DeleteStmt.GetWithClause()
	}
	return nil
}

func setWith(stmt *ast.Node, with *pg.WithClause) {
	switch n := stmt.GetNode().(type) {
	case *pg.Node_SelectStmt:
		n.SelectStmt.WithClause = with
	case *pg.Node_InsertStmt:
		n.InsertStmt.WithClause = with
	case *pg.Node_UpdateStmt:
		n.UpdateStmt.WithClause = with
	case *pg.Node_DeleteStmt:
		n.DeleteStmt.WithClause = with
	}
}

func writes(n *ast.Node) bool {
	return n.GetInsertStmt() != nil || n.GetUpdateStmt() != nil || n.GetDeleteStmt() != nil
}

// Each part of a statement whose WITH writes is made of a copy of the whole statement. These bound the copies.
const (
	writingPartsMax = 100
	partsBytesMax   = 4 << 20
)

// withChanges reads such a statement; nil when its WITH only reads.
func withChanges(src Source, tree *ast.Tree) (Statement, error) {
	s := &WithChanges{Source: src, Tree: tree}
	for _, n := range withOf(tree.Stmt).GetCtes() {
		if c := n.GetCommonTableExpr(); writes(c.GetCtequery()) {
			s.names = append(s.names, c.GetCtename())
		}
	}
	if len(s.names) == 0 {
		return nil, nil
	}
	if n := len(s.names); n > writingPartsMax || (n+1)*tree.RequestBytes() > partsBytesMax {
		return nil, tree.ErrorAt(dberr.LimitExceeded, 0, "WITH has too many queries that write (%d): at most %d are allowed, and fewer in a long SQL text",
			n, writingPartsMax)
	}
	nothing := make([]*ast.Node, len(s.names))
	for i := range nothing {
		nothing[i] = &ast.Node{Node: &pg.Node_SelectStmt{SelectStmt: &pg.SelectStmt{Op: pg.SetOperation_SETOP_NONE, LimitOption: pg.LimitOption_LIMIT_OPTION_DEFAULT,
			TargetList: []*ast.Node{pg.MakeResTargetNodeWithVal(&ast.Node{Node: &pg.Node_AConst{AConst: &pg.A_Const{Isnull: true}}}, -1)}}}}
	}
	for i := range len(s.names) + 1 {
		part, err := s.Part(i, nothing[:i])
		if err == nil {
			err = s.checkReads(part)
		}
		if err != nil {
			return nil, err
		}
		s.Parts = append(s.Parts, part)
	}
	return s, nil
}

// Part is the i-th of Parts behind those before it: returned has a query for each with the rows that it returned.
func (s *WithChanges) Part(i int, returned []*ast.Node) (Statement, error) {
	main := ast.Clone(s.Tree.Stmt)
	with := withOf(main)
	part, before := main, []*ast.Node{}
	for _, n := range with.GetCtes() {
		c := n.GetCommonTableExpr()
		if at := slices.Index(s.names, c.GetCtename()); writes(c.GetCtequery()) {
			if at == i {
				part = c.GetCtequery()
				break
			}
			c.Ctequery = ast.Clone(returned[at])
		}
		before = append(before, n)
	}
	if own := withOf(part); part != main && own != nil {
		before = append(before, own.GetCtes()...)
	}
	if len(before) == 0 {
		with = nil
	} else {
		with.Ctes = before
	}
	setWith(part, with)
	return fromTree(Source{offset: s.Offset()}, s.Tree.With(part))
}

// checkReads refuses a part that reads a table which one before it writes: PostgreSQL shows all parts the table as it was, and they run one after
// the other here.
func (s *WithChanges) checkReads(part Statement) error {
	tables, reads := ast.Tables(TreeOf(part).Stmt), readBy(part)
	for i, before := range s.Parts {
		named := func(r *pg.RangeVar) bool { return r.GetSchemaname() == "" && r.GetRelname() == s.names[i] }
		if !returns(before) && slices.ContainsFunc(tables, named) {
			return dberr.New(dberr.InvalidSQL, "WITH query \"%s\" does not have a RETURNING clause", s.names[i])
		}
		written := writtenBy(before)
		for _, read := range reads {
			if read.Name == written.Name && (read.Namespace == written.Namespace || read.Namespace == "" || written.Namespace == "") {
				return dberr.New(dberr.Unsupported, "WITH: %s is written by one part of the statement and read by a later one, which is not supported: "+
					"take its rows from the first part's RETURNING, or write two statements between BEGIN and COMMIT", read.Name)
			}
		}
	}
	return nil
}

func returns(s Statement) bool {
	switch s := s.(type) {
	case *Insert:
		return len(s.Returning) > 0
	case *Update:
		return len(s.Returning) > 0
	case *Delete:
		return len(s.Returning) > 0
	}
	return false
}

func writtenBy(s Statement) ast.Name {
	switch s := s.(type) {
	case *Insert:
		return s.Table
	case *Update:
		return s.Table
	case *Delete:
		return s.Table
	}
	return ast.Name{}
}

// readBy are the tables that a statement reads. Of an INSERT without ON CONFLICT its own table is none of them.
func readBy(s Statement) []ast.Name {
	tree := TreeOf(s)
	insert, ok := s.(*Insert)
	if !ok || insert.Conflict != nil {
		return tree.Reads()
	}
	stmt := ast.Clone(tree.Stmt)
	stmt.GetInsertStmt().Relation = nil
	return tree.With(stmt).Reads()
}

// isWriting reports whether m is a statement that writes.
func isWriting(m proto.Message) bool {
	switch m.(type) {
	case *pg.InsertStmt, *pg.UpdateStmt, *pg.DeleteStmt, *pg.MergeStmt:
		return true
	}
	return false
}

// Size estimates the memory of a statement's trees, as ast.Tree.Size does.
func Size(s Statement) int {
	switch s := s.(type) {
	case *Explain:
		return Size(s.Inner)
	case *ExecuteAs:
		return Size(s.Inner)
	case *Subscribe:
		return Size(s.Select)
	case *WithChanges:
		size := s.Tree.Size()
		for _, part := range s.Parts {
			size += Size(part)
		}
		return size
	}
	if tree := TreeOf(s); tree != nil {
		return tree.Size()
	}
	return len(s.Text())
}

// TreeOf is the parse tree of a statement that can have parameters; nil for others.
func TreeOf(s Statement) *ast.Tree {
	switch s := s.(type) {
	case *Select:
		return s.Tree
	case *Insert:
		return s.Tree
	case *Update:
		return s.Tree
	case *Delete:
		return s.Tree
	case *WithChanges:
		return s.Tree
	case *ExecuteAs:
		return TreeOf(s.Inner)
	case *Explain:
		return TreeOf(s.Inner)
	}
	return nil
}

// ParamsOf returns the highest number of a bind parameter in a statement that can have some.
func ParamsOf(s Statement) int {
	if tree := TreeOf(s); tree != nil {
		return ast.Params(tree.Stmt)
	}
	return 0
}
