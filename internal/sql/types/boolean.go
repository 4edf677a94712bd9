package types

import (
	"strconv"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// Bool is boolean.
var Bool = define(Definition{
	ID: "bool", Name: "boolean", Spellings: []string{"boolean"}, OID: catalog.OIDBool,
	Category: CategoryBoolean, Preferred: true, Kind: datum.KindBool, Column: catalog.Boolean,
	AppendJSON: func(dst []byte, _ Type, d datum.Datum) []byte { return strconv.AppendBool(dst, d.AsBool()) },
})
