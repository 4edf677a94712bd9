package ast

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// TypeSpelling is the type's name as written, without PostgreSQL's schema.
func TypeSpelling(tn *pg.TypeName) string {
	parts := make([]string, 0, 2)
	for _, n := range tn.GetNames() {
		parts = append(parts, n.GetString_().GetSval())
	}
	if len(parts) == 2 && parts[0] == "pg_catalog" {
		parts = parts[1:]
	}
	return strings.ToLower(strings.Join(parts, "."))
}

// TypeParams reads the numbers in parentheses behind a type.
func TypeParams(tn *pg.TypeName) ([]int, error) {
	var params []int
	for _, m := range tn.GetTypmods() {
		v, ok := Integer(m)
		if !ok || v < 0 || v > 1<<20 {
			return nil, dberr.New(dberr.InvalidSQL, "a type's parameter must be a small integer")
		}
		params = append(params, int(v))
	}
	return params, nil
}
