package exec

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/viewquery"
)

// View checks the query of a view by planning it for its author, and says what the catalog keeps of it: the text, what it reads, and its columns.
func (r *Runner) View(ctx context.Context, env plan.Env, s *sqlfront.CreateView) (*catalogv1.View, error) {
	schema, err := r.Describe(ctx, env, s.Query)
	if err != nil {
		return nil, err
	}
	state := r.Catalog.State()
	in := r.bindInput(state, &env, s.Query)
	names := &viewquery.Names{Tables: map[int32]viewquery.Table{}, Columns: map[int32][]viewquery.Column{}}
	in.Names = names
	bound, err := bind.Select(ctx, in, s.Query.Tree)
	if err != nil {
		return nil, err
	}
	v := &catalogv1.View{}
	for _, use := range bound.Enums {
		v.Types = append(v.Types, use.ViewType)
	}
	if v.Query, v.Sources, err = viewquery.Stored(state, s.Stored, names); err != nil {
		return nil, err
	}
	if err := r.checkStored(ctx, env, v.GetQuery()); err != nil {
		return nil, err
	}
	if len(s.Columns) > schema.NumFields() {
		return nil, dberr.New(dberr.InvalidSQL, "CREATE VIEW specifies more column names than columns: %d and %d", len(s.Columns), schema.NumFields())
	}
	for i, f := range schema.Fields() {
		c := viewColumn(f)
		if i < len(s.Columns) {
			c.Name = s.Columns[i]
		}
		p := catalog.ColumnToProto(&c)
		if slices.ContainsFunc(v.GetColumns(), func(o *catalogv1.Column) bool { return o.GetName() == p.GetName() }) {
			return nil, dberr.New(dberr.InvalidSQL, "column \"%s\" specified more than once: name one of them otherwise, by … AS name", c.Name)
		}
		v.Columns = append(v.Columns, p)
	}
	return v, nil
}

// checkStored refuses a view that could not be read. Its text has a table before each column, which fails where a subquery's table hides one of the same alias.
func (r *Runner) checkStored(ctx context.Context, env plan.Env, text string) error {
	tree, err := sqlfront.ParseView(text)
	if err != nil {
		return err
	}
	_, err = r.Describe(ctx, env, &sqlfront.Select{Tree: tree, Declared: true})
	if dberr.Is(err, dberr.ColumnNotFound) {
		return dberr.New(dberr.Unsupported, "a subquery of the view names a column of an outer table that has the alias of its own: give each table another alias")
	}
	return nil // all else was checked with the text as it was written
}

// viewColumn is a result as the column of a view: its name and type. What else is known of a table's column is no rule for the view.
func viewColumn(f arrow.Field) catalog.Column {
	c := catalog.Column{Name: f.Name, Type: rowbatch.TypeOf(f), WithTimeZone: rowbatch.IsZoned(f)}
	switch rowbatch.PostgresOID(f) { // where the engine has a wider type
	case catalog.OIDInt4:
		c.Type = catalog.Type{Kind: catalog.Int}
	case catalog.OIDInt2:
		c.Type = catalog.Type{Kind: catalog.SmallInt}
	}
	if c.Type.Element().Kind == catalog.Text {
		c.Modifier = catalog.Modifier{Length: uint32(rowbatch.LengthOf(f)), Padded: rowbatch.IsPadded(f)}
	}
	return c
}
