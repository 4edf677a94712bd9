package bind

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
)

func TestTheManualListsEveryFunctionThatDiffers(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/sql/dialect.md")
	if err != nil {
		t.Fatal(err)
	}
	manual := strings.ReplaceAll(string(page), `\|`, "|")
	for _, name := range builtin.Names() {
		for _, f := range slices.Concat(builtin.Named(name), builtin.NamedInPostgres(name)) {
			if (f.Postgres || f.ReleasedOnly) && !strings.Contains(manual, "`"+f.Name+"`") {
				t.Errorf("docs/sql/dialect.md does not list %s", f.Signature())
			}
		}
	}
}
