package catalog

import (
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// needsExpressionFormat reports whether a command stores an expression that format 9 added.
func needsExpressionFormat(*catalogv1.Command) bool { return false }
