package types

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// Unknown is the type of a string literal, of NULL and of a text parameter until the context decides. Values are text.
var Unknown = define(Definition{ID: "unknown", Name: "unknown", OID: 705, Category: CategoryUnknown, Kind: datum.KindText})

// The pseudo-types stand in function declarations only.
var (
	// Any accepts every type as it is, independently of other arguments. An unknown literal becomes text.
	Any = define(Definition{ID: "any", Name: `"any"`, OID: 2276, Category: CategoryPseudo})
	// AnyNonArray is Any without arrays.
	AnyNonArray = define(Definition{ID: "anynonarray", Name: "anynonarray", OID: 2776, Category: CategoryPseudo})
	// AnyElement and AnyArray are polymorphic: the binder converts all such arguments of a call to one common type, or
	// to arrays of it, as it does for PostgreSQL's anycompatible. As a result type they stand for that common type.
	AnyElement = define(Definition{ID: "anyelement", Name: "anyelement", OID: 2283, Category: CategoryPseudo})
	AnyArray   = define(Definition{ID: "anyarray", Name: "anyarray", OID: 2277, Category: CategoryPseudo})
)
