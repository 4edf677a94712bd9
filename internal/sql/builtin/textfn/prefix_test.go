package textfn

import (
	"testing"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/sql/like"
)

// FuzzLikeBounds checks that every match of a pattern lies within its bounds.
func FuzzLikeBounds(f *testing.F) {
	for _, seed := range [][2]string{
		{"ab%", "abz"}, {"%", "\U0010FFFF"}, {`a\%_`, "a%b"}, {`\\%`, `\x`}, {"a\U0010FFFF%", "a\U0010FFFFz"}, {"\uD7FF%", "\uD7FFz"}, {"", ""},
	} {
		f.Add(seed[0], seed[1])
	}
	f.Fuzz(func(t *testing.T, source, s string) {
		pattern, err := like.Compile(source, `\`, false)
		if err != nil || !utf8.ValidString(source) || !utf8.ValidString(s) {
			return
		}
		matches, _ := pattern.Search(s, func(int) error { return nil })
		if matches && (s < likeStart(source) || s >= likeEnd(source)) {
			t.Errorf("%q matches %q, but is not from %q to %q", s, source, likeStart(source), likeEnd(source))
		}
	})
}
