package explain

import (
	"cmp"
	"strconv"
	"strings"
	"unicode"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// exprBytesMax keeps a line readable when a statement has very long constants or lists.
const exprBytesMax = 400

func (w *writer) list(exprs []*tree.Expr, separator string) string {
	var parts []string
	size := 0
	for _, e := range exprs {
		if size > exprBytesMax && !e.HasSubquery() {
			if parts[len(parts)-1] != "…" {
				parts = append(parts, "…")
			}
			continue
		}
		parts = append(parts, w.expr(e))
		size += len(parts[len(parts)-1])
	}
	return strings.Join(parts, separator)
}

func (w *writer) assignments(slots []tree.Slot, exprs []*tree.Expr) string {
	parts := make([]string, len(exprs))
	for i, e := range exprs {
		if parts[i] = w.expr(e); i < len(slots) {
			parts[i] = w.names[slots[i]] + " = " + parts[i]
		}
	}
	return strings.Join(parts, ", ")
}

func (w *writer) folds(n *tree.Node) string {
	parts := make([]string, len(n.Calls))
	for i, call := range n.Calls {
		name, args := call.Name, w.list(call.Args, ", ")
		if call.Func != nil {
			name, args = call.Func.Name, cmp.Or(args, "*")
		}
		if call.Distinct {
			args = "DISTINCT " + args
		}
		parts[i] = w.names[n.Slots[len(n.Slots)-len(n.Calls)+i]] + " = " + name + "(" + args + prefixed(" ORDER BY ", w.order(call.Order)) + ")" +
			prefixed(" FILTER ", w.expr(call.Filter))
	}
	return strings.Join(parts, ", ")
}

func direction(descending, nullsFirst bool) (s string) {
	if descending {
		s = " desc"
	}
	switch {
	case nullsFirst && !descending:
		s += " nulls first"
	case !nullsFirst && descending:
		s += " nulls last"
	}
	return s
}

func (w *writer) order(keys []tree.SortKey) string {
	parts := make([]string, len(keys))
	for i, key := range keys {
		parts[i] = w.expr(key.Expr) + direction(key.Descending, key.NullsFirst)
	}
	return strings.Join(parts, ", ")
}

var infixes = map[tree.ExprOp]string{
	tree.Eq: "=", tree.Ne: "<>", tree.Lt: "<", tree.Le: "<=", tree.Gt: ">", tree.Ge: ">=",
	tree.NotDistinct: "IS NOT DISTINCT FROM", tree.And: "AND", tree.Or: "OR", tree.In: "IN",
}

// expr writes an expression in a form close to SQL; the empty string for nil.
func (w *writer) expr(e *tree.Expr) string {
	if e == nil {
		return ""
	}
	if e.Query != nil {
		w.pending = append(w.pending, e.Query)
		w.subqueries++
		name := "subquery " + strconv.Itoa(w.subqueries)
		if e.Op == tree.InRows {
			return w.expr(e.Args[1]) + " IN (" + name + ": " + w.expr(e.Args[0]) + ")"
		}
		return string(e.Op) + "(" + name + prefixed(": ", w.list(e.Args, ", ")) + ")"
	}
	switch e.Op {
	case tree.Const:
		return constant(e.Value.Datum, e.Type)
	case tree.Param:
		return "$" + strconv.Itoa(e.Index+1)
	case tree.Column:
		return cmp.Or(w.names[e.Slot], "#"+strconv.Itoa(int(e.Slot)))
	case tree.Relabel:
		return w.expr(e.Args[0])
	case tree.Fit, tree.ViaText:
		return w.expr(e.Args[0]) + "::" + string(e.Type.ID)
	case tree.IsNull:
		return w.expr(e.Args[0]) + " IS NULL"
	case tree.List:
		return "(" + w.list(e.Args, ", ") + ")"
	case tree.And, tree.Or:
		if len(e.Args) == 1 {
			return w.expr(e.Args[0])
		}
		return "(" + w.list(e.Args, " "+infixes[e.Op]+" ") + ")"
	case tree.Call:
		if len(e.Args) == 2 && !unicode.IsLetter(rune(e.Func.Name[0])) {
			return "(" + w.list(e.Args, " "+e.Func.Name+" ") + ")"
		}
		return e.Func.Name + "(" + w.list(e.Args, ", ") + ")"
	}
	if infix := infixes[e.Op]; infix != "" {
		return w.list(e.Args, " "+infix+" ")
	}
	return string(e.Op) + "(" + w.list(e.Args, ", ") + ")"
}

func constant(d datum.Datum, t types.Type) string {
	if d.IsNull() {
		return "NULL"
	}
	text := string(t.Format(nil, d))
	if len(text) > exprBytesMax {
		text = strings.ToValidUTF8(text[:exprBytesMax], "") + "…"
	}
	if category := t.Category(); category == types.CategoryNumeric || category == types.CategoryBoolean {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", "''") + "'"
}
