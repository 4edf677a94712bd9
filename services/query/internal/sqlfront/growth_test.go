package sqlfront

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// wrapped applies a format to "a" so many times.
func wrapped(format string, depth int) string {
	text := "a"
	for range depth {
		text = fmt.Sprintf(format, text)
	}
	return text
}

// Parsing has no timeout, so the trees of a request must stay proportional to its text.
func TestTreesGrowWithTheirText(t *testing.T) {
	const nodesPerByte, nodesPerRequest = 16, 100_000
	var parts []string
	for i := range 2000 {
		parts = append(parts, fmt.Sprintf("w%d AS (INSERT INTO t VALUES (1))", i))
	}
	for _, c := range []struct {
		name, sql string
		refused   bool
	}{
		{"subqueries", "SELECT " + wrapped("(SELECT %s)", 40), false},
		{"nullif", "SELECT " + wrapped("nullif(%s, 1)", 30), false},
		{"between", "SELECT " + wrapped("(%s BETWEEN true AND true)", 30), false},
		{"additions", "SELECT 1" + strings.Repeat(" + 1", 890), false},
		{"columns", "SELECT 1" + strings.Repeat(", 1", 30_000), false},
		{"arrays", "SELECT " + wrapped("(%s > ANY(ARRAY[true, false]))", 40), false},
		{"arrays in a batch", strings.Repeat("SELECT "+wrapped("(%s > ANY(ARRAY[true, false]))", 12)+";", 100), false},
		{"rows", "SELECT " + wrapped("((%s, 1) > (true, 1))", 40), true},
		{"rows in a batch", strings.Repeat("SELECT "+wrapped("((%s, 1) > (true, 1))", 9)+";", 100), true},
		{"symmetric", "SELECT " + wrapped("(%s BETWEEN SYMMETRIC true AND true)", 40), true},
		{"writing parts", "WITH " + strings.Join(parts, ", ") + " SELECT 1", true},
	} {
		statements, err := Parse(c.sql, Limits{})
		if c.refused != (err != nil) || err != nil && !dberr.Is(err, dberr.LimitExceeded) {
			t.Errorf("%s: %v", c.name, err)
		}
		nodes := 0
		for _, s := range statements {
			ast.Walk(TreeOf(s).Stmt, func(proto.Message) bool { nodes++; return true })
		}
		if nodes > nodesPerByte*len(c.sql)+nodesPerRequest {
			t.Errorf("%s: %d nodes for %d bytes", c.name, nodes, len(c.sql))
		}
	}
}
