package types

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// Bytea is a binary string.
var Bytea = define(Definition{
	ID: "bytea", Name: "bytea", Spellings: []string{"bytes", "blob", "binary", "varbinary"}, OID: catalog.OIDBytea,
	Category: CategoryUser, Kind: datum.KindBytes, Column: catalog.Bytes,
})
