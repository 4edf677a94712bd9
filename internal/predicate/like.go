package predicate

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/like"
)

// buildLike makes LIKE, ILIKE and their negations; the third argument is the escape character,
// backslash by default, "" for none.
func buildLike(name string, args []*node) (*node, error) {
	for i, a := range args {
		n, err := resolveText(name, a)
		if err != nil {
			return nil, err
		}
		args[i] = n
	}
	escape := constant(datum.Text(`\`), textType)
	if len(args) == 3 {
		escape = args[2]
	}
	fold := name == "ilike" || name == "not ilike"
	n, err := likeNode(args[0], args[1], escape, fold)
	if err != nil {
		return nil, err
	}
	if name == "not like" || name == "not ilike" {
		return negate(n), nil
	}
	return n, nil
}

func likeNode(text, pattern, escape *node, fold bool) (*node, error) {
	eval := text.eval
	if pattern.isConst && escape.isConst && !pattern.value.IsNull() && !escape.value.IsNull() {
		p, err := like.Compile(pattern.value.AsText(), escape.value.AsText(), fold)
		if err != nil {
			return nil, err
		}
		return testNode(func(env *Env, row RowReader) (truth, error) {
			d, err := eval(env, row)
			if err != nil || d.IsNull() {
				return isUnknown, err
			}
			return truthIf(p.Match(d.AsText())), nil
		}), nil
	}
	parts := []evalFunc{text.eval, pattern.eval, escape.eval}
	return testNode(func(env *Env, row RowReader) (truth, error) {
		var v [3]string
		for i, part := range parts {
			d, err := part(env, row)
			if err != nil || d.IsNull() {
				return isUnknown, err
			}
			v[i] = d.AsText()
		}
		p, err := like.Compile(v[1], v[2], fold)
		if err != nil {
			return isUnknown, err
		}
		return truthIf(p.Match(v[0])), nil
	}), nil
}
