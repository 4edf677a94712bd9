package bind

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// This file finds the enum types that a statement names, and records its uses of them. A cached plan is outdated when
// one of them changes, and a view keeps them from being dropped.

// EnumUses are the enum types that a statement names in casts, or whose labels it has as literals.
type EnumUses []*EnumUse

// EnumUse is one of them. ViewType says how the text uses it.
type EnumUse struct {
	Type catalog.EnumType
	*catalogv1.ViewType
}

// Current reports whether the types are still as they were when the statement was bound.
func (uses EnumUses) Current(state *catalogview.State) bool {
	return !slices.ContainsFunc(uses, func(u *EnumUse) bool { return state.Types[u.Type.ID()].EnumType != u.Type })
}

func (b *binder) enumUse(e catalog.EnumType) *EnumUse {
	i := slices.IndexFunc(b.out.Enums, func(u *EnumUse) bool { return u.Type.ID() == e.ID() })
	if i < 0 {
		i, b.out.Enums = len(b.out.Enums), append(b.out.Enums, &EnumUse{Type: e, ViewType: &catalogv1.ViewType{Id: e.ID()}})
	}
	return b.out.Enums[i]
}

func addOnce(list []string, s string) []string {
	if slices.Contains(list, s) {
		return list
	}
	return append(list, s)
}

// enumNamed finds a type by the result of ast.TypeSpelling.
func (b *binder) enumNamed(spelling string) (types.Type, bool) {
	if b.State == nil {
		return types.Type{}, false
	}
	namespace, name, qualified := strings.Cut(spelling, ".")
	if !qualified {
		namespace, name = b.Namespace, spelling
	}
	t, ok := b.State.Type(namespace, name)
	if ok {
		use := b.enumUse(t.EnumType)
		use.Names = addOnce(use.Names, spelling)
	}
	return types.EnumOf(t.EnumType), ok
}

// noteLabels records the labels in a literal.
func (b *binder) noteLabels(d datum.Datum, t types.Type) {
	switch {
	case d.Kind() == datum.KindEnum:
		use := b.enumUse(t.Enum)
		use.Labels = addOnce(use.Labels, string(t.Format(nil, d)))
	case t.IsArray() && t.Base().IsEnum():
		for _, element := range d.Elements() {
			b.noteLabels(element, *t.Elem)
		}
	}
}
