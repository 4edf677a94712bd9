package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/partition"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// INSERT, UPDATE and DELETE have no plan of operators. Package dml describes their steps with the functions here, in
// the same form.

// Step returns the lines of a step above those of its inputs. The hints of the inputs come last.
func Step(title string, details []string, inputs ...[]string) []string {
	lines, margin := []string{title}, "   "
	if len(inputs) > 0 {
		margin = "│  "
	}
	for _, detail := range details {
		lines = append(lines, margin+detail)
	}
	var hints []string
	for i, input := range inputs {
		prefix, below := "├─ ", "│  "
		if i == len(inputs)-1 {
			prefix, below = "└─ ", "   "
		}
		for _, line := range input {
			if !strings.HasPrefix(line, HintPrefix) {
				lines, prefix = append(lines, prefix+line), below
			} else if !slices.Contains(hints, line) {
				hints = append(hints, line)
			}
		}
	}
	return append(lines, hints...)
}

// TableName names a table with its kind.
func TableName(t *catalog.Table) string { return t.QualifiedName() + " (" + t.Kind.String() + ")" }

// Partitions says how many partitions of a partitioned table a filter reads.
func Partitions(t *catalog.Table, filter *exprv1.Expr) string {
	chosen, all, err := partition.Matching(t, filter)
	if all || err != nil {
		return fmt.Sprintf("all %d partitions", t.Partitions)
	}
	return fmt.Sprintf("partitions: %d of %d", len(chosen), t.Partitions)
}

// Scan returns the lines of a scan request. It adds to details the index that storage chooses for the filter.
func Scan(t *catalog.Table, filter *exprv1.Expr, details ...string) []string {
	var hints []string
	if t.Kind != catalog.StreamTable {
		r := &reading{table: t, filter: filter}
		if use := r.use(t); use.Index != nil {
			details = append(details, fmt.Sprintf("by index %s: saves %s", use, use.Saves()))
		}
		if hint := r.hint(); hint != "" {
			hints = append(hints, HintPrefix+hint)
		}
	}
	return append(Step("storage: scan "+TableName(t), details), hints...)
}
