package bind

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// noSuchFunction explains a call that matches no declaration, or several, and says what would help.
func (b *binder) noSuchFunction(name string, args []*tree.Expr, ambiguous bool) error {
	list := make([]string, len(args))
	for i, e := range args {
		list[i] = e.Type.String()
	}
	problem, state := "does not exist", "42883"
	if ambiguous {
		problem, state = "is not unique", "42725"
	}
	declared := builtin.Named(name)
	switch {
	case isOperator(name) && len(declared) == 0:
		return b.errorAt(dberr.Unsupported, state, -1, "operator %s is not supported", name)
	case isOperator(name):
		hint := "cast one of them"
		if len(args) == 1 {
			hint = "cast the operand"
		}
		return b.errorAt(dberr.InvalidSQL, state, -1, "operator %s: %s: %s", problem, strings.Join(slices.Insert(list, len(list)-1, name), " "), hint)
	case name == "subscript" || name == "slice":
		if len(args) > 1 && !args[0].Type.IsArray() && !args[0].Type.IsDocument() {
			return b.errorAt(dberr.InvalidSQL, "42804", -1, "cannot subscript type %s because it does not support subscripting", args[0].Type)
		}
	}
	return b.errorAt(dberr.InvalidSQL, state, -1, "function %s(%s) %s%s", name, strings.Join(list, ", "), problem, callHint(declared, len(args), ambiguous))
}

func callHint(declared []*builtin.Function, given int, ambiguous bool) string {
	takesThem := func(f *builtin.Function) bool {
		return given <= len(f.Args) && given >= len(f.Args)-len(f.Defaults) || f.Variadic && given >= len(f.Args)-1
	}
	switch {
	case len(declared) == 0:
		return ""
	case ambiguous:
		return ": cast the arguments to the intended types"
	case slices.ContainsFunc(declared, takesThem):
		return ": no function of this name takes these types; cast the arguments"
	case declared[0].OrderedSet:
		return ": an ordered-set aggregate needs WITHIN GROUP (ORDER BY …)"
	case !slices.ContainsFunc(declared, func(f *builtin.Function) bool { return len(f.Args) < given }):
		return ": it takes more arguments"
	}
	return ": it takes another number of arguments"
}
