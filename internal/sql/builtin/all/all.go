// Package all registers every built-in function. Packages that bind or decode plans import it.
package all

import (
	_ "github.com/kalamdb/kalamdb-go/internal/sql/builtin/aggregatefn"
	_ "github.com/kalamdb/kalamdb-go/internal/sql/builtin/arrayfn"
	_ "github.com/kalamdb/kalamdb-go/internal/sql/builtin/enumfn"
	_ "github.com/kalamdb/kalamdb-go/internal/sql/builtin/idfn"
	_ "github.com/kalamdb/kalamdb-go/internal/sql/builtin/jsonfn"
	_ "github.com/kalamdb/kalamdb-go/internal/sql/builtin/mathfn"
	_ "github.com/kalamdb/kalamdb-go/internal/sql/builtin/textfn"
	_ "github.com/kalamdb/kalamdb-go/internal/sql/builtin/timefn"
)
