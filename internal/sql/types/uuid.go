package types

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// UUID is uuid.
var UUID = define(Definition{
	ID: "uuid", Name: "uuid", OID: catalog.OIDUUID, Category: CategoryUser, Kind: datum.KindUUID, Column: catalog.UUID,
})
