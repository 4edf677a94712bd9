package datum

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
)

// FuzzParseArray checks that an accepted array is read back from its own text.
func FuzzParseArray(f *testing.F) {
	for _, seed := range []string{`{}`, `{a, "b c" ,NULL,"NULL","\"\\",\{}`, `{{a},{b}}`, `[1:2]={a,b}`, `["a",null,1]`, `{a`, `{"`, `{,}`} {
		f.Add(seed)
	}
	texts := catalog.ArrayOf(catalog.Type{Kind: catalog.Text})
	f.Fuzz(func(t *testing.T, text string) {
		array, err := ParseText(texts, text)
		if err != nil {
			return
		}
		written := AppendArray(nil, array, func(dst []byte, element Datum) []byte { return append(dst, element.AsText()...) })
		if again, err := ParseText(texts, string(written)); err != nil || again != array {
			t.Errorf("%q is written as %q, which gives %v, %v", text, written, again, err)
		}
	})
}
