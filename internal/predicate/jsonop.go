package predicate

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
)

var jsonBuilders = map[string]builder{
	"->":  {least: 2, most: 2, build: buildJSONGet},
	"->>": {least: 2, most: 2, build: buildJSONGet},
	"?":   {least: 2, most: 2, build: buildJSONHas},
	"@>":  {least: 2, most: 2, build: buildJSONContains},
}

func jsonOperand(name string, n *node) (*node, error) {
	n, err := resolve(n, jsonType)
	if err != nil {
		return nil, err
	}
	if familyOf(n.typ) != textFamily {
		return nil, dberr.New(dberr.InvalidArgument, "%s needs JSON, not %s", name, typeName(n.typ))
	}
	return n, nil
}

// buildJSONGet makes -> (the member as it is written) and ->> (as text). A text selects a member of an object,
// an integer an element of an array, from the end when negative; what is not there is NULL.
// A scalar of the type JSONB counts as an array of one.
func buildJSONGet(name string, args []*node) (*node, error) {
	doc, err := jsonOperand(name, args[0])
	if err != nil {
		return nil, err
	}
	key, err := resolve(args[1], textType)
	if err != nil {
		return nil, err
	}
	if !isInteger(key.typ) && key.typ.Kind != catalog.Text {
		return nil, dberr.New(dberr.InvalidArgument, "%s needs a TEXT or INTEGER key, not %s", name, typeName(key.typ))
	}
	result, binary := jsonType, doc.typ.Canonical()
	if binary {
		result = doc.typ
	}
	if name == "->>" {
		result = textType
	}
	return strict2(result, doc, key, func(x, k datum.Datum) (datum.Datum, error) {
		var raw string
		var ok bool
		var err error
		switch {
		case k.Kind() == datum.KindText && binary: // valid, and without duplicate names
			raw = string(jsonb.Trusted(x.AsText()).FirstMember(k.AsText()))
			ok = raw != ""
		case k.Kind() == datum.KindText:
			raw, ok, err = jsonb.Get(x.AsText(), k.AsText())
		case binary:
			raw, ok, err = jsonb.At(jsonb.Container(x.AsText()), k.AsInt())
		default:
			raw, ok, err = jsonb.At(x.AsText(), k.AsInt())
		}
		if ok && name == "->>" {
			raw, ok = jsonb.AsText(raw)
		}
		if err != nil || !ok {
			return datum.Null, err
		}
		return datum.Text(raw), nil
	}), nil
}

// buildJSONHas makes j ? 'k': is there a member, or an element that is this string?
func buildJSONHas(name string, args []*node) (*node, error) {
	doc, err := jsonOperand(name, args[0])
	if err != nil {
		return nil, err
	}
	key, err := resolveText(name, args[1])
	if err != nil {
		return nil, err
	}
	return strict2(boolType, doc, key, func(x, k datum.Datum) (datum.Datum, error) {
		has, err := jsonb.Has(x.AsText(), k.AsText())
		return datum.Bool(has), err
	}), nil
}

// buildJSONContains makes j @> part. A constant part is read once.
func buildJSONContains(name string, args []*node) (*node, error) {
	doc, err := jsonOperand(name, args[0])
	if err != nil {
		return nil, err
	}
	part, err := jsonOperand(name, args[1])
	if err != nil {
		return nil, err
	}
	var constantPart *jsonb.Value
	if part.isConst && !part.value.IsNull() {
		v, err := jsonb.Parse(part.value.AsText())
		if err != nil {
			return nil, err
		}
		constantPart = &v
	}
	return strict2(boolType, doc, part, func(x, y datum.Datum) (datum.Datum, error) {
		v, err := jsonb.Parse(x.AsText())
		if err != nil {
			return datum.Null, err
		}
		if constantPart != nil {
			return datum.Bool(v.Contains(constantPart)), nil
		}
		p, err := jsonb.Parse(y.AsText())
		return datum.Bool(v.Contains(&p)), err
	}), nil
}

// jsonConcat is || of two documents.
func jsonConcat(x, y datum.Datum) (datum.Datum, error) {
	v, err := jsonb.Parse(x.AsText())
	if err != nil {
		return datum.Null, err
	}
	w, err := jsonb.Parse(y.AsText())
	if err != nil {
		return datum.Null, err
	}
	v = v.Concat(w)
	return datum.Text(string(v.Append(nil))), nil
}

// buildJSONDelete makes j - 'key' and j - 1.
func buildJSONDelete(doc, key *node) (*node, error) {
	key, err := resolve(key, textType)
	if err != nil {
		return nil, err
	}
	if !isInteger(key.typ) && key.typ.Kind != catalog.Text {
		return nil, dberr.New(dberr.InvalidArgument, "JSON - … needs a TEXT or INTEGER key, not %s", typeName(key.typ))
	}
	return strict2(jsonType, doc, key, func(x, k datum.Datum) (datum.Datum, error) {
		v, err := jsonb.Parse(x.AsText())
		if err != nil {
			return datum.Null, err
		}
		if k.Kind() == datum.KindText {
			v, err = v.Delete(k.AsText())
		} else {
			v, err = v.DeleteAt(k.AsInt())
		}
		return datum.Text(string(v.Append(nil))), err
	}), nil
}

// comparedJSON lets two documents compare as jsonb does: by their keys, which are bytes.
func comparedJSON(a, b *node) (*node, *node, error) {
	a, err := jsonKey(a)
	if err != nil {
		return nil, nil, err
	}
	b, err = jsonKey(b)
	return a, b, err
}

func jsonKey(n *node) (*node, error) {
	t := catalog.Type{Kind: catalog.Bytes}
	if n.isConst {
		d, err := documentKey(n.value)
		return constant(d, t), err
	}
	eval := n.eval
	out := valueNode(t, func(env *Env, row RowReader) (datum.Datum, error) {
		d, err := eval(env, row)
		if err != nil {
			return datum.Null, err
		}
		return documentKey(d)
	})
	out.volatile = n.volatile
	return out, nil
}

func documentKey(d datum.Datum) (datum.Datum, error) {
	if d.IsNull() {
		return d, nil
	}
	k, err := jsonb.Key(d.AsText())
	return datum.Bytes([]byte(k)), err
}
