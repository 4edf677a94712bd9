package like

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// matchSlowly is LIKE by definition: try everything.
func matchSlowly(text, pattern []rune) bool {
	switch {
	case len(pattern) == 0:
		return len(text) == 0
	case pattern[0] == '%':
		for i := range len(text) + 1 {
			if matchSlowly(text[i:], pattern[1:]) {
				return true
			}
		}
		return false
	case pattern[0] == '\\' && len(pattern) > 1:
		return len(text) > 0 && text[0] == pattern[1] && matchSlowly(text[1:], pattern[2:])
	}
	return len(text) > 0 && (pattern[0] == '_' || pattern[0] == text[0]) && matchSlowly(text[1:], pattern[1:])
}

func TestLikeAgreesWithItsDefinition(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(alphabet []rune, n int) []rune {
		out := make([]rune, random.IntN(n))
		for i := range out {
			out[i] = alphabet[random.IntN(len(alphabet))]
		}
		return out
	}
	matches := 0
	for range 200_000 {
		text, pattern := pick([]rune("abé%"), 9), pick([]rune(`abé%%_\`), 8)
		p, err := Compile(string(pattern), `\`, false)
		if err != nil {
			continue
		}
		got, want := p.Match(string(text)), matchSlowly(text, pattern)
		if got != want {
			t.Fatalf("%q LIKE %q: got %v", string(text), string(pattern), got)
		}
		if want {
			matches++
		}
		if prefix, _ := p.LiteralPrefix(); want && !strings.HasPrefix(string(text), prefix) {
			t.Fatalf("%q LIKE %q matches outside the prefix %q", string(text), string(pattern), prefix)
		}
	}
	if matches < 1000 {
		t.Fatalf("only %d matches: the test shows nothing", matches)
	}
}

func FuzzLike(f *testing.F) {
	f.Add("abc", "a%c", `\`)
	f.Add("größe", "%ö_", "!")
	f.Add("\xff", "_\xff%", "")
	f.Fuzz(func(t *testing.T, text, pattern, escape string) {
		for _, fold := range []bool{false, true} {
			p, err := Compile(pattern, escape, fold)
			if err != nil {
				if c := dberr.CodeOf(err); c != dberr.InvalidArgument && c != dberr.LimitExceeded {
					t.Fatalf("%v", err)
				}
				continue
			}
			p.Match(text)
		}
	})
}
