package jsonb

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// equal compares as jsonb does.
func (v *Value) equal(o *Value) bool {
	if v.Kind != o.Kind || len(v.Items) != len(o.Items) {
		return false
	}
	switch v.Kind {
	case Number:
		a, b := readNumber(v.Text), readNumber(o.Text)
		return a.negative == b.negative && a.exponent == b.exponent && a.digits == b.digits
	case Array, Object:
		if !slices.Equal(v.Keys, o.Keys) {
			return false
		}
		for i := range v.Items {
			if !v.Items[i].equal(&o.Items[i]) {
				return false
			}
		}
		return true
	}
	return v.Text == o.Text
}

// Contains is v @> part.
func (v *Value) Contains(part *Value) bool {
	found, _ := v.ContainsUntil(part, func() error { return nil })
	return found
}

// ContainsUntil is Contains for large documents, whose arrays take quadratic time. It calls stop before each comparison
// and ends with its error.
func (v *Value) ContainsUntil(part *Value, stop func() error) (bool, error) {
	if v.Kind == Array && part.Kind < Array { // an exception of PostgreSQL's, at the top only
		return v.anyContains(part, stop)
	}
	return v.contains(part, stop)
}

func (v *Value) contains(part *Value, stop func() error) (found bool, err error) {
	if err := stop(); err != nil || v.Kind != part.Kind {
		return false, err
	}
	if v.Kind < Array {
		return v.equal(part), nil
	}
	for i := range part.Items {
		if v.Kind == Array {
			found, err = v.anyContains(&part.Items[i], stop)
		} else if at := v.find(part.Keys[i]); at >= 0 {
			found, err = v.Items[at].contains(&part.Items[i], stop)
		} else {
			found = false
		}
		if !found {
			return false, err
		}
	}
	return true, nil
}

func (v *Value) anyContains(part *Value, stop func() error) (bool, error) {
	for i := range v.Items {
		if found, err := v.Items[i].contains(part, stop); found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// Concat is v || o.
func (v Value) Concat(o Value) Value {
	if v.Kind == Object && o.Kind == Object {
		out := Value{Kind: Object, Keys: slices.Concat(v.Keys, o.Keys), Items: slices.Concat(v.Items, o.Items)}
		out.arrange()
		return out
	}
	return Value{Kind: Array, Items: slices.Concat(v.list(), o.list())}
}

// list is an array's elements, or the value by itself.
func (v Value) list() []Value {
	if v.Kind == Array {
		return v.Items
	}
	return []Value{v}
}

// Delete is v - keys: without those members, or those strings.
func (v Value) Delete(keys ...string) (Value, error) {
	if v.Kind < Array {
		return v, dberr.New(dberr.InvalidArgument, "cannot delete from scalar")
	}
	keys = slices.Sorted(slices.Values(keys))
	listed := func(key string) bool { _, found := slices.BinarySearch(keys, key); return found }
	out := Value{Kind: v.Kind}
	for i, item := range v.Items {
		switch {
		case v.Kind == Object && listed(v.Keys[i]), v.Kind == Array && item.Kind == String && listed(item.Text):
			continue
		case v.Kind == Object:
			out.Keys = append(out.Keys, v.Keys[i])
		}
		out.Items = append(out.Items, item)
	}
	return out, nil
}

// DeleteAt is v - i: without that element.
func (v Value) DeleteAt(i int64) (Value, error) {
	switch v.Kind {
	case Array:
	case Object:
		return v, dberr.New(dberr.InvalidArgument, "cannot delete from object using integer index")
	default:
		return v, dberr.New(dberr.InvalidArgument, "cannot delete from scalar")
	}
	if i < 0 {
		i += int64(len(v.Items))
	}
	if i >= 0 && i < int64(len(v.Items)) {
		v.Items = slices.Concat(v.Items[:i], v.Items[i+1:])
	}
	return v, nil
}

// StripNulls drops the members that are null, at every level.
func (v Value) StripNulls() Value {
	out := Value{Kind: v.Kind, Text: v.Text}
	for i, item := range v.Items {
		if v.Kind == Object && item.Kind == Null {
			continue
		}
		if v.Kind == Object {
			out.Keys = append(out.Keys, v.Keys[i])
		}
		out.Items = append(out.Items, item.StripNulls())
	}
	return out
}

// Member is the value of an object's member.
func (v *Value) Member(key string) (Value, bool) {
	if i := v.find(key); i >= 0 {
		return v.Items[i], true
	}
	return Value{}, false
}
