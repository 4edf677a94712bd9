package bind

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// This file has what JSON needs beyond its declarations: the row type of a table, for jsonb_populate_record, and the
// mixtures of documents and other types that released versions accept.

// rowType is the type that a table's name stands for in a cast, as in NULL::messages.
func (b *binder) rowType(s *scope, n *pg.TypeName) (types.Type, error) {
	parts := slices.Concat([]string{""}, ast.Names(n.GetNames()))
	v := &pg.RangeVar{Schemaname: parts[len(parts)-2], Relname: parts[len(parts)-1], Location: n.GetLocation()}
	t, err := b.findTable(v)
	if err != nil {
		return types.Type{}, err
	}
	if t.Stored == nil {
		return types.Type{}, b.unsupported(n.GetLocation(), "the row type of a system table")
	}
	// The scan is never run. It lists the table among those by which a cached plan is authorized and invalidated.
	if _, err := b.scan(s, t, v); err != nil {
		return types.Type{}, err
	}
	var fields []types.Field
	for _, c := range t.Stored.VisibleColumns() {
		field := types.Field{Name: c.Name, Type: types.Declared(&c)}
		field.Type.DateTime = false
		if kind := c.Type.Kind; kind == catalog.Text || kind == catalog.Embedding || kind == catalog.File {
			field.Type = types.Text // the column that the value is written to checks it
		}
		fields = append(fields, field)
	}
	return types.RecordOf(fields...), nil
}

// castTarget is the type of a cast. Only NULL can be cast to the row type of a table.
func (b *binder) castTarget(s *scope, c *pg.TypeCast) (types.Type, error) {
	t, err := b.typeName(c.GetTypeName())
	if err == nil || !ast.IsNull(c.GetArg()) || len(c.GetTypeName().GetArrayBounds()) > 0 {
		return t, err
	}
	row, rowErr := b.rowType(s, c.GetTypeName())
	if dberr.Is(rowErr, dberr.TableNotFound) {
		return t, err
	}
	return row, rowErr
}

func isDocument(e *tree.Expr) bool { return e.Type.IsDocument() }

// asDocuments casts the texts, numbers and booleans that meet a document to its type, in place, as in
// coalesce(meta->'n', 0).
func (b *binder) asDocuments(exprs []*tree.Expr) (err error) {
	first := slices.IndexFunc(exprs, isDocument)
	for i := 0; first >= 0 && i < len(exprs) && err == nil; i++ {
		switch exprs[i].Type.Category() {
		case types.CategoryString, types.CategoryNumeric, types.CategoryBoolean:
			exprs[i], err = b.cast(exprs[i], exprs[first].Type)
		}
	}
	return err
}

// documentOperands prepares a comparison in place. A document is compared with a text as text, and with a number or a
// boolean as jsonb, as in meta->'n' > 5.
func (b *binder) documentOperands(pair []*tree.Expr) (err error) {
	for i, e := range pair {
		if isDocument(e) && pair[1-i].Type.Is(types.Text) {
			pair[i], err = b.cast(e, types.Text)
			return err
		}
	}
	return b.asDocuments(pair)
}
