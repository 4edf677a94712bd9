package bind

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// The tables of pg_catalog have types of their own. Here they are a bigint, a text or an array whose CatalogOID says
// which one, so that all functions accept them.

// catalogTypes are those that casts can name. The ones with a CatalogOID are numbers that are shown as names.
var catalogTypes = map[string]types.Type{
	"oid": types.Int8, "xid": types.Int8, "name": types.Text, "regproc": types.Text, "regprocedure": types.Text, "cstring": types.Text,
	"regclass": objectType(2205), "regtype": objectType(2206), "regnamespace": objectType(4089), "regrole": objectType(4096),
}

func objectType(oid uint32) types.Type {
	t := types.Int8
	t.CatalogOID = oid
	return t
}

// objectKind is the name of a type such as regclass; empty for other types.
func objectKind(t types.Type) string {
	if t.CatalogOID == 0 {
		return ""
	}
	for name, other := range catalogTypes {
		if other.CatalogOID == t.CatalogOID {
			return name
		}
	}
	return ""
}

// withoutCatalogName turns name, oid and their kind into text and bigint, as they are outside the query that reads them.
func withoutCatalogName(t types.Type) types.Type {
	if !t.IsArray() && objectKind(t) == "" {
		t.CatalogOID = 0
	}
	return t
}

func textConst(s string) *tree.Expr { return tree.NewConst(datum.Text(s), types.Text) }

// objectNamed looks up the number of an object. With orNull, a name that does not exist is no error.
func (b *binder) objectNamed(name *tree.Expr, to types.Type, orNull bool) (*tree.Expr, error) {
	e, err := b.call("reg_in", textConst(objectKind(to)), name, tree.NewConst(datum.Bool(orNull), types.Bool))
	if err != nil {
		return nil, err
	}
	return relabel(e, to), nil
}

// shown replaces the number of an object by its name, and leaves other expressions as they are.
func (b *binder) shown(e *tree.Expr) (*tree.Expr, error) {
	if kind := objectKind(e.Type); kind != "" {
		return b.call("reg_out", textConst(kind), e)
	}
	return e, nil
}

// coerceObject converts between an object and its name; nil for other conversions.
func (b *binder) coerceObject(e *tree.Expr, to types.Type) (_ *tree.Expr, err error) {
	switch {
	case objectKind(to) != "" && (isUnknown(e) || e.Type.Is(types.Text)):
		return b.objectNamed(e, to, false)
	case to.IsArray() && objectKind(*to.Elem) != "" && isUnknown(e):
		if e, err = b.fromUnknown(e, types.ArrayOf(types.Text)); err != nil {
			return nil, err
		}
		return b.mapArray(e, func(name *tree.Expr) (*tree.Expr, error) { return b.objectNamed(name, *to.Elem, false) })
	case objectKind(e.Type) != "" && to.Is(types.Text):
		return b.shown(e)
	case catalog.IsVector(e.Type.CatalogOID) && to.Is(types.Text):
		return b.call("array_to_string", e, textConst(" "))
	}
	return nil, nil
}

// catalogCall binds the functions whose result the binder itself decides; nil for others.
func (b *binder) catalogCall(name string, args []*tree.Expr) (*tree.Expr, error) {
	to := catalogTypes[strings.TrimPrefix(name, "to_")]
	switch {
	case len(args) == 1 && name == "pg_typeof":
		t := args[0].Type
		for t.IsArray() && t.Elem.IsArray() {
			t = *t.Elem
		}
		if t.Long {
			t = types.Int8
		}
		if t.Base().IsEnum() {
			return tree.NewConst(datum.Int(int64(t.ResultColumn("").Type.OID())), catalogTypes["regtype"]), nil
		}
		return b.objectNamed(textConst(t.String()), catalogTypes["regtype"], false)
	case len(args) == 1 && strings.HasPrefix(name, "to_") && objectKind(to) != "":
		return b.objectNamed(args[0], to, true)
	case len(args) == 2 && name == "generate_subscripts" && catalog.IsVector(args[0].Type.CatalogOID):
		return b.call("vector_subscripts", args...)
	}
	return nil, nil
}

// catalogColumn gives the column of a system table its type. Such tables hold arrays as text.
func catalogColumn(c *column) {
	oid := c.origin.PostgresOID
	if !c.origin.IsArray() {
		if oid != 0 {
			c.expr.Type.CatalogOID = oid
		}
		return
	}
	element := types.Text
	switch catalog.ElementOID(oid) {
	case catalog.OIDInt2:
		element = types.Int2
	case catalog.OIDOID:
		element = types.Int8
	}
	array, origin := types.ArrayOf(element), *c.origin
	array.CatalogOID, origin.Type = oid, catalog.Type{Kind: catalog.JSON}
	c.expr, c.origin = &tree.Expr{Op: tree.ViaText, Type: array, Args: []*tree.Expr{c.expr}}, &origin
}
