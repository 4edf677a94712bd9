package statement

import (
	"context"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/searchpath"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
	"github.com/kalamdb/kalamdb-go/services/query/internal/topics"
)

// Prepared says what a statement is before its parameters are there.
type Prepared struct {
	Command string
	// Params are the types that the parameters stand for; the zero type where nothing tells.
	Params []catalog.Type
	// Inferred has PostgreSQL's OIDs for some parameters that have no type in Params, and 0 for the others. It may be nil.
	Inferred []uint32
	// Schema is as Describe returns it. Returning is that of the rows of RETURNING, nil without it.
	Schema, Returning *arrow.Schema
	// Copy is set for COPY.
	Copy *queryv1.CopyPlan
}

// Prepare describes a statement. Parameters that are missing count as NULL, those that it does not have for nothing.
func (e *Executor) Prepare(ctx context.Context, t *queryv1.StatementTicket) (*Prepared, error) {
	e.awaitDatabase(ctx, t.GetNamespace())
	path, err := searchpath.Of(e.Catalog.State(), t.GetNamespace())
	if err != nil {
		return nil, err
	}
	p, err := e.parseIn(path, t.GetSql())
	if err != nil {
		return nil, err
	}
	if n := len(p.statements); n != 1 {
		return nil, notOne(n)
	}
	s := p.statements[0]
	if sqlfront.Bindable(s) {
		return e.prepareUnbound(ctx, t, s)
	}
	out := &Prepared{Command: s.Command(), Params: make([]catalog.Type, sqlfront.ParamsOf(s))}
	switch s := s.(type) {
	case *sqlfront.Begin, *sqlfront.Commit, *sqlfront.Rollback, *sqlfront.Savepoint: // whose transaction is not in this text
		out.Schema = arrow.NewSchema(nil, nil)
		return out, nil
	case *sqlfront.Copy:
		out.Schema = arrow.NewSchema(nil, nil)
		err = e.Catalog.CatchUp(ctx, func() error {
			out.Copy, err = e.planCopy(t, path.Current, s)
			return err
		})
		e.auditRefusal(&call{caller: catalog.IdentityFromProto(t.GetIdentity()), namespace: path.Current}, s, err)
		return out, path.Explain(err)
	}
	t = proto.CloneOf(t)
	t.Params = t.Params[:min(len(t.GetParams()), len(out.Params))]
	for len(t.GetParams()) < len(out.Params) {
		t.Params = append(t.Params, &queryv1.Param{Value: &queryv1.Param_Null{Null: true}})
	}
	if out.Schema, err = e.Describe(ctx, t); err != nil {
		return nil, err
	}
	ctx, cancel := e.withTimeout(ctx)
	defer cancel()
	err = e.Catalog.CatchUp(ctx, func() error { return e.describeWrite(ctx, t, out) })
	return out, timeoutError(ctx, path.Explain(err))
}

// describeWrite finds the types of parameters, and the rows of RETURNING.
func (e *Executor) describeWrite(ctx context.Context, t *queryv1.StatementTicket, out *Prepared) error {
	c, s, err := e.ticket(ctx, t)
	if err != nil {
		return err
	}
	state := e.Catalog.State()
	f := paramForms{placed: make([]*catalog.Column, len(out.Params))}
	if err := f.inStatement(state, c, s); err != nil {
		return err
	}
	for i, column := range f.placed {
		if column != nil {
			if out.Params[i] = column.Type; column.WithTimeZone {
				out.Params[i] = column.Type.WithElement(catalog.DateTime)
			}
		}
	}
	for _, statement := range c.parsed.statements {
		if tree := sqlfront.TreeOf(statement); tree != nil {
			declaredTypes(tree.Stmt, out.Params)
		}
	}
	if query, ok := s.(*sqlfront.Select); ok {
		return e.describeSelect(ctx, c, query, out)
	}
	if _, ok := s.(*sqlfront.Ack); ok { // which changes something, so that its rows are no stream, as those of RETURNING
		rows, err := systemtable.OneShot(topics.AckColumns, nil)
		if err != nil {
			return err
		}
		defer rows.Release()
		out.Returning = rows.Schema()
		return nil
	}
	if with, ok := s.(*sqlfront.WithChanges); ok {
		out.Returning, err = e.returnedBehind(ctx, c, with)
		return err
	}
	return e.describeChange(ctx, c, s, out)
}

// declaredTypes finds the parameters whose type the text says: $1::int, LIMIT $2.
func declaredTypes(root *ast.Node, types []catalog.Type) {
	note := func(n *pg.Node, t catalog.Type) {
		if i := int(n.GetParamRef().GetNumber()); i >= 1 && i <= len(types) {
			types[i-1] = t
		}
	}
	ast.Walk(root, func(m proto.Message) bool {
		switch m := m.(type) {
		case *pg.TypeCast:
			names := m.GetTypeName().GetNames()
			if len(names) == 0 || len(m.GetTypeName().GetArrayBounds()) > 0 {
				break
			}
			if t, err := catalog.ParseType(names[len(names)-1].GetString_().GetSval(), nil); err == nil {
				note(m.GetArg(), t)
			}
		case *pg.SelectStmt:
			note(m.GetLimitCount(), catalog.Type{Kind: catalog.BigInt})
			note(m.GetLimitOffset(), catalog.Type{Kind: catalog.BigInt})
		}
		return true
	})
}

// planCopy finds what the rows of a COPY are. Whether the caller may read them is checked when the query runs.
func (e *Executor) planCopy(t *queryv1.StatementTicket, namespace string, s *sqlfront.Copy) (*queryv1.CopyPlan, error) {
	out := &queryv1.CopyPlan{From: s.From, Query: s.Query, Options: s.Options}
	if s.Query != "" {
		return out, nil
	}
	c := call{id: catalog.IdentityFromProto(t.GetIdentity()), namespace: namespace}
	out.Namespace, out.Table = qualify(c, s.Table), s.Table.Name
	if s.From {
		if err := e.checkWrite(c, s.Table); err != nil {
			return nil, err
		}
	} else if err := e.checkRead(c, s.Table); err != nil {
		return nil, err
	}
	table, ok := e.Catalog.State().Table(out.GetNamespace(), out.GetTable())
	if v, isView := e.Catalog.State().View(out.GetNamespace(), out.GetTable()); isView && !s.From {
		return nil, dberr.New(dberr.InvalidOperation, "cannot copy from view \"%s\": write COPY (SELECT * FROM %s) TO …", catalog.ViewName(v), catalog.ViewName(v))
	}
	if !ok {
		return nil, e.Catalog.State().NoTable(out.GetNamespace(), out.GetTable())
	}
	listed := s.Columns
	if listed == nil {
		for _, column := range table.VisibleColumns() {
			listed = append(listed, column.Name)
		}
	}
	names := make([]string, len(listed))
	for i, name := range listed {
		column, ok := table.Column(name)
		if !ok {
			return nil, dberr.New(dberr.ColumnNotFound, "column \"%s\" of relation \"%s\" does not exist", name, table.Name)
		}
		out.Columns, out.Types = append(out.Columns, column.Name), append(out.Types, catalog.TypeToProto(column.Type))
		names[i] = sqlfront.QuoteName(column.Name)
	}
	if !s.From {
		out.Query = "SELECT " + strings.Join(names, ", ") + " FROM " + ast.Catalog + "." + sqlfront.QuoteName(out.GetNamespace()) + "." + sqlfront.QuoteName(out.GetTable())
	}
	return out, nil
}
