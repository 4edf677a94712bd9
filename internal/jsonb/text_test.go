package jsonb

import (
	"testing"
)

// FuzzText compares reading in place with the parser. On invalid input, the methods only have to return.
func FuzzText(f *testing.F) {
	for _, seed := range []string{` {"a\\" : [1, "]\"", {}], "b":null,"b":-1.5e3 } `, `[[],"",true]`, `"\u001f"`, `{"a":"`, `[,:}`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, doc string) {
		text := Trusted(doc)
		compact, n, last := text.AppendCompact(nil), text.Len(), text.Child("-1")
		want, err := Parse(doc)
		if err != nil {
			return
		}
		if _, err := Check(string(compact)); err != nil || text.Kind() != want.Kind {
			t.Fatalf("%q has the kind %s and the compact form %q: %v", doc, text.Kind(), compact, err)
		}
		if want.Kind == Array && (n != len(want.Items) || (last == "") != (n == 0)) {
			t.Fatalf("%q has %d elements, and the last is %q", doc, n, last)
		}
		for i := range want.Items {
			part := text.Element(int64(i))
			if want.Kind == Object {
				part = text.Member(want.Keys[i])
			}
			if got, err := Parse(string(part)); err != nil || !got.equal(&want.Items[i]) {
				t.Fatalf("item %d of %q is %q: %v", i, doc, part, err)
			}
		}
	})
}
