package exec

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// nearestRoots are the cube roots whose last digit PostgreSQL's C library gets wrong. We return the nearest double.
var nearestRoots = map[string]string{
	"||/ 27": "3", "cbrt(1.5::float8)": "1.1447142425533319", "cbrt(-2.5::float8)": "-1.3572088082974534",
}

// TestFunctionsAnswerLikePostgreSQL compares expressions with what PostgreSQL 15 answered, which recorded/*.tsv holds:
// the expression, and its text, ∅ for NULL, or its error: its text, or its SQLSTATE. Lines of text are joined by ⏎.
func TestFunctionsAnswerLikePostgreSQL(t *testing.T) {
	files, err := filepath.Glob("recorded/*.tsv")
	if err != nil || len(files) == 0 {
		t.Fatal("nothing to compare with", err)
	}
	f := start(t, memory.DefaultAllocator)
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(string(text)) {
				expression, want, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
				want = cmp.Or(nearestRoots[expression], want)
				rows, err := f.query(t, "SELECT coalesce(("+expression+")::text, '∅')")
				got := strings.ReplaceAll(strings.Join(rows, "⏎"), "\n", "⏎")
				if refused := strings.HasPrefix(want, "ERROR"); refused != (err != nil) || !refused && got != want {
					t.Errorf("%s\n got  %s %v\n want %s", expression, got, err, want)
				}
				if state, ok := strings.CutPrefix(want, "ERROR "); ok && len(state) == 5 && err != nil && dberr.StateOf(err) != state {
					t.Errorf("%s: SQLSTATE %s for %v, want %s", expression, dberr.StateOf(err), err, state)
				}
			}
		})
	}
}
